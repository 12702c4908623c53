//! The pool of connections to PostgreSQL.

use anyhow::{Context, Result, ensure};
use std::num::NonZeroUsize;
use tokio_postgres::{Client, NoTls, Statement};

/// Open connections, each with the prepared statement.
pub struct Database(Vec<(Client, Statement)>);

impl Database {
    pub async fn connect(url: &str, connections: NonZeroUsize, statement: &str) -> Result<Self> {
        let mut clients = Vec::new();
        for _ in 0..connections.get() {
            let (client, connection) = tokio_postgres::connect(url, NoTls).await.context("connecting to PostgreSQL")?;
            // If the connection fails, so does the next statement.
            tokio::spawn(connection);
            let prepared = client.prepare(statement).await?;
            clients.push((client, prepared));
        }
        Ok(Self(clients))
    }

    /// Returns after the commit. Instances that share a connection are pipelined, so that its backend stays busy.
    pub async fn check_out(&self, pool: i32, instance: usize) -> Result<()> {
        let (client, statement) = &self.0[instance % self.0.len()];
        let rows = client.execute(statement, &[&pool, &i64::try_from(instance)?]).await?;
        ensure!(rows == 1, "the statement wrote {rows} rows instead of one");
        Ok(())
    }
}
