//! `licraft ha set-aside`.

use super::super::Context;
use super::super::error::CliError;
use super::super::output::{Row, cell, print_list, text_or_none};
use super::super::terminal::Yes;
use clap::Subcommand;
use proto::admin::{ClusterClient, ListSetAsideRequest, SetAside, SetAsideRef};
use std::process::ExitCode;

/// Manage set-aside data: old data that this node kept when it joined again or was promoted, or when another node was
/// promoted.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft ha set-aside list
  licraft ha set-aside delete 2026-11-23T10:00:00Z")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// List set-aside data.
    #[command(after_help = "Examples:
  licraft ha set-aside list
  licraft ha set-aside list -o json")]
    List,
    /// Restore set-aside data. The current data is set aside.
    #[command(after_help = "Examples:
  licraft ha set-aside restore 2026-11-23T10:00:00Z")]
    Restore(Named),
    /// Delete set-aside data permanently.
    #[command(after_help = "Examples:
  licraft ha set-aside delete 2026-11-23T10:00:00Z --yes")]
    Delete(Named),
}

#[derive(clap::Args, Debug)]
struct Named {
    /// Name from `licraft ha set-aside list`.
    name: String,
    #[command(flatten)]
    yes: Yes,
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    match args.verb {
        Verb::List => list(context).await?,
        Verb::Restore(Named { name, yes }) => {
            yes.confirm(&format!(
                "This node will stop, and start again with the data of {name}. Its current data is set aside. \
                 Continue?"
            ))?;
            let done = format!("This node now uses the data of {name}.");
            context.operate("restoring", SetAsideRef { name }, ClusterClient::restore_set_aside).await?;
            context.done(&done, &());
        }
        Verb::Delete(Named { name, yes }) => {
            yes.confirm(&format!("The data of {name} will be deleted permanently. Continue?"))?;
            context.direct(SetAsideRef { name: name.clone() }, ClusterClient::delete_set_aside).await?;
            context.done(&format!("{name} was deleted."), &());
        }
    }
    Ok(ExitCode::SUCCESS)
}

async fn list(context: &Context) -> Result<(), CliError> {
    let reply = context.direct(ListSetAsideRequest {}, ClusterClient::list_set_aside).await?;
    let row = |kept: SetAside| {
        Row::new()
            .with("name", cell(kept.name))
            .with("node", text_or_none(&kept.node))
            .with("epoch", cell(kept.epoch))
            .with("bytes", cell(kept.bytes))
            .with("why", cell(kept.why))
    };
    print_list(context.format, "set-aside data", &reply.kept.into_iter().map(row).collect::<Vec<_>>());
    Ok(())
}
