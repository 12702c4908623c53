//! Chooses the server and the token of a command, so that both belong to the same vendor.

use super::connection::root_pin;
use super::{CliError, Connection, FOLDER, directory, secret};
use crate::cli::console::errln;
use agent::{AgentError, ConnectionString, token_mark};
use client::environment::{Connections, ignores, registered_urls, vendor_mark};
use client::{Client, SEATS_VARIABLE};
use std::path::Path;

/// The result of the search for a connection string.
#[derive(Default)]
pub(super) struct Choice {
    pub connection: Option<ConnectionString>,
    /// Why the environment has none to use. A registered product can go on without one.
    pub missing: Option<CliError>,
    /// Several strings are set, and nothing tells the vendor.
    is_ambiguous: bool,
}

impl Connection {
    /// The value of `--connection`. Standard input is read only once.
    pub(super) fn given_string(&mut self) -> Result<Option<ConnectionString>, CliError> {
        self.connection_string = self.connection_string.take().map(secret).transpose()?;
        Ok(self.connection_string.as_deref().map(str::parse).transpose()?)
    }

    /// Finds the connection string for a command with this `--token`, and with this state directory unless it is a job.
    pub(super) fn choose(&mut self, token: Option<&str>, folder: Option<&Path>) -> Result<Choice, CliError> {
        let token = token.map(input::typed::token);
        let token_vendor = token.as_deref().and_then(token_mark);
        let root_vendor = vendor_mark(root_pin(&self.root)?.as_ref(), folder)?;
        same_vendor(token_vendor, root_vendor.as_deref(), "the vendor root of this product").map_err(|error| {
            error.hint("give each vendor's product its own --dir, or use a token of this product's vendor")
        })?;
        if let Some(given) = self.given_string()? {
            same_vendor(token_vendor, token_mark(&given.token), "--connection")?;
            return Ok(Choice { connection: Some(given), ..Choice::default() });
        }
        if !self.url.is_empty() {
            return Ok(Choice::default());
        }

        let vendor = root_vendor.as_deref().or(token_vendor);
        let environment = Connections::read(vendor.map(str::to_owned));
        if let Some(own) = environment.own()? {
            return Ok(Choice { connection: Some(own), ..Choice::default() });
        }
        let valid: Vec<_> = environment.valid().collect();
        match valid.first() {
            // An agent without a root would take the server from this variable.
            Some(&(name @ ConnectionString::VARIABLE, plain)) if root_vendor.is_none() && self.to_file.is_none() => {
                same_vendor(token_vendor, token_mark(&plain.token), name)?;
            }
            // Nothing shows that a token from elsewhere belongs to the server of such a string.
            Some(&(_, first)) if vendor.is_none() && token.is_none() => {
                if valid.iter().all(|(_, other)| *other == first) {
                    return Ok(Choice { connection: Some(first.clone()), ..Choice::default() });
                }
                let names: Vec<_> = valid.iter().map(|(name, _)| *name).collect();
                let several = CliError::usage(format!("several connection strings are set: {}", names.join(", ")))
                    .hint("choose the vendor with --root FILE, or the string with --connection");
                return Ok(Choice { connection: None, missing: Some(several), is_ambiguous: true });
            }
            _ => {}
        }
        let missing = environment.all_skipped().map(|error| match error {
            AgentError::Mismatch(why) => CliError::failed(why),
            other => CliError::usage(other.to_string()),
        });
        Ok(Choice { connection: None, missing, is_ambiguous: false })
    }

    /// The token for a command that runs without a state directory unless `--dir` is given. It is `token`, or else that of
    /// a connection string that `fits`. Sets the server that belongs to it.
    pub(super) fn stateless_token(
        &mut self,
        token: Option<String>,
        fits: fn(&ConnectionString) -> bool,
    ) -> Result<Option<String>, CliError> {
        if self.dir.as_os_str() != FOLDER {
            return self.given_string().map(|_| None);
        }
        let token = token.map(secret).transpose()?;
        let Choice { connection, missing, is_ambiguous } = self.choose(token.as_deref(), None)?;
        let has_product = token.is_none() && Client::exists(&directory::resolve(&self.dir));
        // The outer job may have all the seats.
        let may_inherit = !is_ambiguous && std::env::var_os(SEATS_VARIABLE).is_some();
        if let Some(error) = missing
            && !has_product
            && !may_inherit
        {
            return Err(error);
        }
        self.chosen = match (&token, self.url.first()) {
            // The mark of the token tells the agent whose seats it may inherit.
            (Some(token), Some(url)) => Some(ConnectionString::new(url.as_str(), "", token, true)),
            (Some(_), None) => connection,
            (None, _) => connection.filter(fits),
        };
        Ok(token.or_else(|| self.chosen.as_ref().map(|chosen| chosen.token.clone())))
    }

    /// The connection string for products that the environment has for a registered product, and whether the product
    /// ignores it. What cannot be read is left to the command to report.
    fn offered_string(&self) -> Option<(ConnectionString, bool)> {
        let is_named_by_option = self.connection_string.is_some() || !self.url.is_empty();
        if is_named_by_option || self.to_file.is_some() {
            return None;
        }
        let folder = directory::resolve(&self.dir);
        let vendor = vendor_mark(root_pin(&self.root).ok()?.as_ref(), Some(&folder)).ok()?;
        let offered = Connections::read(vendor).own().ok()?.filter(|offered| !offered.ephemeral)?;
        let is_ignored = ignores(&folder, offered.clone()).ok()?;
        Some((offered, is_ignored))
    }

    /// The token with which a registered product can register again.
    pub(super) fn spare_token(&mut self) -> Result<Option<String>, CliError> {
        let given = self.given_string()?.filter(|given| !given.ephemeral);
        let offered = || self.offered_string().filter(|(_, is_ignored)| !is_ignored).map(|(offered, _)| offered);
        Ok(given.or_else(offered).map(|string| string.token))
    }

    /// The URLs of a registered product, and those of a connection string in the environment that it ignores.
    fn other_server(&self) -> Option<(Vec<String>, Vec<String>)> {
        let stored = registered_urls(&directory::resolve(&self.dir)).ok()?.filter(|urls| !urls.is_empty())?;
        let (offered, is_ignored) = self.offered_string()?;
        is_ignored.then_some((stored, offered.urls))
    }

    /// Whether the command names no product, and the environment has strings only for other vendors than that of the
    /// default directory.
    fn skips_other_vendor(&self) -> bool {
        let names_product = self.dir.as_os_str() != FOLDER || !matches!(root_pin(&self.root), Ok(None));
        if names_product || self.connection_string.is_some() || !self.url.is_empty() {
            return false;
        }
        let vendor = vendor_mark(None, Some(&directory::resolve(&self.dir)));
        vendor.is_ok_and(|vendor| matches!(Connections::read(vendor).all_skipped(), Some(AgentError::Mismatch(_))))
    }

    /// A registered product keeps its server, because the environment's string may be meant for another product.
    pub(super) fn warn_of_other_server(&self) {
        if self.skips_other_vendor() {
            errln!(
                "Warning: the product in {} does not use the connection string in the environment, which is for \
                 another vendor. Give each vendor's product its own --dir.",
                directory::resolve(&self.dir).display()
            );
        }
        let Some((stored, offered)) = self.other_server() else { return };
        errln!(
            "Warning: this product is registered with {}. It does not trust the connection string for {} in the \
             environment, which names another CA. To move it, for example to a reinstalled server, run `licraft agent \
             register`.",
            stored.join(", "),
            offered.join(", ")
        );
    }
}

/// A malformed `LICRAFT_CONNECTION_NAME` is no error, because it may be meant for another vendor's product.
pub(super) fn warn_of_malformed_variables() {
    let environment = Connections::read(None);
    for (name, why) in environment.malformed().filter(|(name, _)| name.as_str() != ConnectionString::VARIABLE) {
        errln!("Warning: {name} is ignored: {why}");
    }
}

/// Compares two vendor marks, if both are known.
fn same_vendor(of_token: Option<&str>, of_other: Option<&str>, other: &str) -> Result<(), CliError> {
    if of_token.zip(of_other).is_none_or(|(token, other)| token == other) {
        return Ok(());
    }
    Err(CliError::failed("the token was not sent")
        .because(format!("the token in --token or LICRAFT_TOKEN and {other} belong to different vendors"))
        .hint("use a token of the product's vendor, or unset LICRAFT_TOKEN and use that vendor's connection string"))
}
