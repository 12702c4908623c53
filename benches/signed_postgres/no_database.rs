//! Replaces `database.rs` in a build without the driver, so that the test build can lint the rest of the service.

use anyhow::{Result, bail};
use std::num::NonZeroUsize;

pub enum Database {}

impl Database {
    pub async fn connect(_url: &str, _connections: NonZeroUsize, _statement: &str) -> Result<Self> {
        bail!("this binary has no PostgreSQL driver; build it with `--features signed-postgres/driver`")
    }

    pub async fn check_out(&self, _pool: i32, _instance: usize) -> Result<()> {
        match *self {}
    }
}
