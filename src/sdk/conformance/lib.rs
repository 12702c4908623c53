//! Checks an agent in any language against `proto/product.md`. The README in this folder has the convention.

mod network;
mod rules;
mod run;
pub mod server;

use anyhow::Result;
pub use rules::rules;
use run::Run;
use serde::Serialize;

/// A rule of the document, and a scenario in which an agent could break it.
#[derive(Clone, Copy, Serialize)]
pub struct Rule {
    /// A group, a dot, and a name.
    pub id: &'static str,
    pub says: &'static str,
    #[serde(skip)]
    scenario: fn(&mut Run) -> Result<()>,
}

#[derive(Serialize)]
pub struct Broken {
    pub why: String,
    /// The last commands, requests and faults.
    pub log: Vec<String>,
}

impl Rule {
    /// Whether `name` is its id or its group.
    #[must_use]
    pub fn is(&self, name: &str) -> bool {
        self.id.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    }

    /// Plays the scenario to a new agent and a new server. `driver` is a program with its arguments.
    ///
    /// # Errors
    /// When the driver does not start, or does not follow the convention.
    pub fn check(&self, driver: &[String]) -> Result<Option<Broken>> {
        let mut run = Run::new(driver)?;
        Ok((self.scenario)(&mut run).err().map(|error| Broken { why: format!("{error:#}"), log: run.last_lines() }))
    }
}
