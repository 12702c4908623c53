//! `licraft init`.

use super::Context;
use super::connect::when_started;
use super::error::CliError;
use super::output::{Format, Row, cell, print_one, put};
use super::password::PasswordFile;
use proto::admin::{ClusterClient, ClusterState, InitializeRequest, StatusRequest};
use std::process::ExitCode;

/// Set up a new server on this node: create its keys and the first administrator.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft init
  licraft init --name node-a --administrator ops --password-file ops.password
  echo -n 'secret words' | licraft init --password-file -")]
pub struct Args {
    /// Name of the first administrator.
    #[arg(long, value_name = "NAME", default_value = "admin")]
    administrator: String,
    /// Name of this node. Default: the name in the configuration file, or primary-node.
    #[arg(long = "name", value_name = "NAME")]
    node_name: Option<String>,
    #[command(flatten)]
    password: PasswordFile,
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    // Connect first, so that the user does not type a password when no node answers.
    let client = when_started(async || context.client().await).await?;
    // A node with data will refuse, so the user need not type a password for it either.
    let is_new = client.direct(StatusRequest {}, ClusterClient::status).await?.cluster() == ClusterState::Uninitialised;
    let password =
        if is_new { args.password.password(&args.administrator)? } else { args.password.without_prompt()? };
    let request = InitializeRequest {
        administrator: args.administrator.clone(),
        password: password.text.to_string(),
        must_change: password.made,
        node_name: args.node_name.unwrap_or_default(),
    };
    let reply = client.direct(request, ClusterClient::initialize).await?;
    if context.format == Format::Table {
        let status = client.direct(StatusRequest {}, ClusterClient::status).await?;
        put(&format!("{}\nWeb UI: {}\n", status.verdict, reply.pages));
        put(&format!("Administrator: {}\n{}", args.administrator, password.line()));
        put("Next: `licraft connect INVITATION`, with the invitation from your vendor.\n");
    } else {
        let row = Row::new()
            .with("serverUid", cell(reply.server_uid))
            .with("administrator", cell(args.administrator))
            .with("password", password.cell())
            .with("pages", cell(reply.pages));
        print_one(context.format, &row);
    }
    Ok(ExitCode::SUCCESS)
}
