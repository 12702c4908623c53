//! `licraft central server`.

use super::super::error::CliError;
use super::super::output::{Format, print_list};
use super::super::terminal::Yes;
use super::print::{done, event_row, list};
use super::{ask, unexpected};
use central::admin::{Reply, Request, ServerRow};
use clap::Subcommand;
use std::path::Path;

/// Manage on-prem servers.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central server list
  licraft central server readopt 6f1c…")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// List on-prem servers and their accounts.
    #[command(after_help = "Examples:
  licraft central server list
  licraft central server list --closed")]
    List {
        /// Also list closed accounts.
        #[arg(long)]
        closed: bool,
    },
    /// Accept an inactive server again, or one copy of a contested server. Central then rejects every other copy.
    #[command(after_help = "Examples:
  licraft central server readopt 6f1c…
  licraft central server readopt 6f1c… --copy 09e1f2a4b5c6")]
    Readopt {
        /// Server UID from `server list`.
        server: String,
        /// Name of the copy, as the correct server shows it when it synchronizes. Only needed for a contested server.
        #[arg(long, value_name = "NAME")]
        copy: Option<String>,
        #[command(flatten)]
        yes: Yes,
    },
    /// Revoke a server. Central then refuses it.
    #[command(after_help = "Examples:
  licraft central server revoke 6f1c…")]
    Revoke {
        /// Server UID from `server list`.
        server: String,
        #[command(flatten)]
        yes: Yes,
    },
    /// Free the virtual account that a lost server used.
    #[command(after_help = "Examples:
  licraft central server release 6f1c… --account TEST")]
    Release {
        /// Server UID from `server list`.
        server: String,
        /// The account's name on the server.
        #[arg(long, value_name = "NAME")]
        account: String,
        #[command(flatten)]
        yes: Yes,
    },
    /// After a restore of central, accept the servers that have synchronized since its backup.
    #[command(after_help = "Examples:
  licraft central server resume")]
    Resume {
        #[command(flatten)]
        yes: Yes,
    },
    /// Show events: registrations, refused copies, actions of operators.
    #[command(after_help = "Examples:
  licraft central server events")]
    Events,
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    match args.verb {
        Verb::List { closed } => list(format, ask(dir, Request::ListServers { closed }).await?),
        Verb::Events => {
            let Reply::EventFeed(events) = ask(dir, Request::EventFeed { after: 0, limit: u64::MAX }).await? else {
                return Err(unexpected());
            };
            print_list(format, "events", &events.into_iter().map(event_row).collect::<Vec<_>>());
            Ok(())
        }
        Verb::Readopt { server, copy, yes } => {
            let Reply::Servers(mut rows) = ask(dir, Request::ListServers { closed: true }).await? else {
                return Err(CliError::failed("central did not list its servers"));
            };
            rows.retain(|row| row.server == server);
            let which = copy.as_ref().map_or_else(String::new, |copy| format!(", copy {copy}"));
            yes.confirm(&[ServerRow::readoption_note(&rows), format!("Re-adopt server {server}{which}?")].join("\n"))?;
            done(format, ask(dir, Request::Readopt { server, copy }).await?)
        }
        Verb::Resume { yes } => {
            yes.confirm(
                "Enter all orders and conversions since the backup first. Servers lose the licenses of any that are \
                 missing, and the customer's transfers of those licenses are discarded permanently. Continue?",
            )?;
            done(format, ask(dir, Request::ResumeServers).await?)
        }
        Verb::Revoke { server, yes } => {
            let Reply::Servers(mut rows) = ask(dir, Request::ListServers { closed: false }).await? else {
                return Err(unexpected());
            };
            rows.retain(|row| row.server == server);
            let warning = ServerRow::revocation_warning(&rows).map_or_else(String::new, |text| format!(" {text}"));
            yes.confirm(&format!("Central will refuse server {server} permanently.{warning} Continue?"))?;
            done(format, ask(dir, Request::Revoke { server }).await?)
        }
        Verb::Release { server, account, yes } => {
            yes.confirm(&format!("Release the virtual account of account {account} on server {server}?"))?;
            done(format, ask(dir, Request::Release { server, account }).await?)
        }
    }
}
