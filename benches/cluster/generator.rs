//! Runs the load generator, `licraft agent simulate`, in the same way for licraft and for signed PostgreSQL.

use super::system::report;
use anyhow::Result;
use serde_json::Value;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

/// The load generator, set up for one server.
pub struct Generator {
    pub program: PathBuf,
    pub url: String,
    pub ca: PathBuf,
    pub root: PathBuf,
    pub token: String,
}

impl Generator {
    /// Starts a load of products that use `licenses` (`TAG=COUNT`).
    pub fn start(&self, licenses: &[String], args: &[&str]) -> Result<Child> {
        let child = Command::new(&self.program)
            .args(["agent", "simulate", "-o", "json", "--url", &self.url, "--token", &self.token])
            .args(licenses.iter().flat_map(|license| ["--license", license]))
            .arg("--ca")
            .arg(&self.ca)
            .arg("--root")
            .arg(&self.root)
            .args(args)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        Ok(child)
    }

    /// The report of a load in which each client is one product with its own connection. Every load uses the same
    /// products, so that the data does not grow.
    pub fn authorize(&self, clients: usize, options: &str) -> Result<Value> {
        let args = format!("--instances {clients} --connections {clients} --serial-prefix A- {options}");
        let result = report(self.start(&["BASE=1".to_owned()], &Vec::from_iter(args.split_whitespace()))?)?;
        if result["errors"].as_object().is_some_and(|errors| !errors.is_empty()) {
            eprintln!("warning: failed attempts at {} with {args}: {}", self.url, result["errors"]);
        }
        Ok(result)
    }
}

/// A process that ends when this value is dropped.
pub struct Background(pub Child);

impl Drop for Background {
    fn drop(&mut self) {
        if let Err(error) = self.0.kill().and_then(|()| self.0.wait()) {
            eprintln!("warning: process {} could not be stopped: {error}", self.0.id());
        }
    }
}
