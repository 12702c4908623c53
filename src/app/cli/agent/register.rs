//! `licraft agent register`, which restores the state directory if a new vendor root turns out to be wrong.

use super::connection::{open_with, registered_with_another_root, root_change};
use super::identity::SOFTWARE_VERSION;
use super::server::Choice;
use super::{CliError, Connection, Identity, directory, secret, setup};
use crate::cli::console::errln;
use agent::{root_mark, token_mark};
use client::environment::is_registered;
use client::{Agent, AgentError, DeviceMember, Setup};

#[derive(clap::Args, Debug)]
#[command(mut_arg("software_version", |arg| arg.default_value(SOFTWARE_VERSION).help("Version of the product's software")))]
pub(super) struct RegisterArgs {
    #[command(flatten)]
    pub connection: Connection,
    /// Registration token; `-` reads it from standard input, so that other users cannot see it.
    #[arg(long, env = "LICRAFT_TOKEN", hide_env_values = true, help_heading = "Advanced")]
    token: Option<String>,
    #[command(flatten)]
    identity: Identity,
    /// Another device of this product, if the product itself is a cluster; may be repeated.
    #[arg(long = "device", value_name = "PID:SN[=HOST]", help_heading = "Advanced")]
    devices: Vec<DeviceMember>,
    /// Register again with a new key, as a new instance that replaces the old one.
    #[arg(long)]
    force: bool,
}

pub(super) async fn register(mut args: RegisterArgs) -> Result<Agent, CliError> {
    let token = args.token.map(secret).transpose()?;
    let dir = directory::resolve(&args.connection.dir);
    let Choice { connection, missing, .. } = args.connection.choose(token.as_deref(), Some(&dir))?;
    // Unlike other commands, this one moves a registered product to the server in the environment.
    args.connection.chosen.clone_from(&connection);
    let Some(token) = token.or(connection.map(|connection| connection.token)) else {
        let required = "a token is required: set LICRAFT_CONNECTION, or give --connection or --token";
        return Err(missing.unwrap_or_else(|| CliError::usage(required)));
    };
    if !args.force && is_registered(&dir)? {
        args.identity.keep_serial_number();
    }
    let product = args.identity.product(&mut args.connection, args.devices);
    let setup = setup(&args.connection, Some(product))?;
    let root_vendor = setup.settings.root.as_ref().and_then(root_mark);
    let token = input::typed::token(&token);
    let token_fits_root = token_mark(&token).zip(root_vendor.as_deref()).map(|(token, root)| token == root);
    if token_fits_root == Some(false) {
        let mismatch = AgentError::Mismatch("the token and the vendor root belong to different vendors".into());
        return Err(CliError::from(mismatch).hint("check --root or --root-fingerprint, and the token"));
    }
    let change = root_change(&args.connection, &setup)?;
    let ends_registration = change.as_ref().is_some_and(|change| change.ends_registration);
    let is_deliberate = args.force || token_fits_root == Some(true);
    if ends_registration && !is_deliberate {
        return Err(registered_with_another_root());
    }

    let result = open_and_register(&args.connection, setup, &token, args.force).await;
    // After an outage, a new product keeps its registration pending, and the next command completes it.
    let is_abandoned = result.as_ref().is_err_and(|error| ends_registration || error.code != "unreachable");
    if is_abandoned
        && let Some(change) = change
        && let Err(why) = change.undo()
    {
        errln!("Warning: the state directory keeps the new vendor root: {why}");
    }
    result
}

async fn open_and_register(connection: &Connection, setup: Setup, token: &str, force: bool) -> Result<Agent, CliError> {
    let mut agent = open_with(connection, setup)?;
    if force {
        agent.register_anew(token).await?;
    } else {
        agent.register(token).await?;
    }
    Ok(agent)
}
