//! `licraft central invitation`.

use super::super::error::CliError;
use super::super::output::Format;
use super::super::terminal::Yes;
use super::ask;
use super::print::{done, list};
use central::admin::Request;
use clap::Subcommand;
use std::path::Path;

/// List and revoke invitations, and approve accounts that came without one.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central invitation list
  licraft central invitation revoke 7K3M-9QWX")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// List invitations, and accounts that are waiting for approval.
    #[command(after_help = "Examples:
  licraft central invitation list -o json")]
    List,
    /// Approve an account without an invitation. First ask the customer if it is theirs.
    #[command(after_help = "Examples:
  licraft central invitation approve 5f0c1a2b3c4d5e6f --yes")]
    Approve {
        /// ID from `invitation list`.
        id: String,
        #[command(flatten)]
        yes: Yes,
    },
    /// Revoke an invitation, or the approval of an account that has not registered yet.
    #[command(after_help = "Examples:
  licraft central invitation revoke 7K3M-9QWX --yes")]
    Revoke {
        /// ID from `invitation list`.
        id: String,
        #[command(flatten)]
        yes: Yes,
    },
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    match args.verb {
        Verb::List => list(format, ask(dir, Request::ListRegistrations).await?),
        Verb::Approve { id, yes } => {
            yes.confirm(&format!(
                "Approve this request only if the customer's server shows the ID {id}, because that server gets the \
                 licenses. Continue?"
            ))?;
            done(format, ask(dir, Request::ApproveRegistration { id }).await?)
        }
        Verb::Revoke { id, yes } => {
            yes.confirm(&format!("Revoke {id}?"))?;
            done(format, ask(dir, Request::RevokeRegistration { id }).await?)
        }
    }
}
