//! Registers a product when it first requests a license, as the SDKs do.

use super::connection::open_setup;
use super::identity::default_product;
use super::{CliError, Connection, directory, setup};
use agent::ConnectionString;
use client::environment::is_registered;
use client::{Agent, Client};

/// The connection string with which a product that is not registered will register.
#[derive(Debug)]
pub(super) struct FirstUse(ConnectionString);

impl FirstUse {
    /// `None` if the product is registered, or has no connection string for products.
    pub fn find(connection: &mut Connection) -> Result<Option<Self>, CliError> {
        let dir = directory::resolve_for_first_use(&connection.dir);
        let exists = Client::exists(&dir);
        if connection.to_file.is_some() || exists && is_registered(&dir)? {
            return Ok(None);
        }
        let choice = connection.choose(None, exists.then_some(&dir))?;
        let Some(string) = choice.connection.filter(|string| !string.ephemeral) else { return Ok(None) };
        if dir != directory::resolve(&connection.dir) {
            connection.dir = dir;
        }
        Ok(Some(Self(string)))
    }

    pub fn token(&self) -> &str {
        &self.0.token
    }

    /// Opens the state directory, or creates it. A product that it already has keeps its identity.
    pub fn open(&self, connection: &Connection) -> Result<Agent, CliError> {
        let dir = directory::resolve(&connection.dir);
        let is_new = !Client::exists(&dir);
        let product = is_new.then(|| default_product(&dir, connection.software_version.as_deref()));
        let mut setup = setup(connection, product)?;
        setup.connection = Some(self.0.clone());
        setup.local.host_is_default = is_new;
        setup.local.sn_is_default = is_new;
        open_setup(connection, setup)
    }

    pub async fn register(&self, connection: &Connection) -> Result<Agent, CliError> {
        let mut agent = self.open(connection)?;
        agent.register(self.token()).await?;
        Ok(agent)
    }
}
