//! `licraft seat`.

use super::Context;
use super::error::CliError;
use super::instance::Named;
use super::place::{Place, Search};
use super::terminal::Yes;
use clap::Subcommand;
use proto::admin::seats_client::SeatsClient;
use proto::admin::{FreeSeatRequest, InstanceRef, ListSeatsRequest, VirtualAccountRef};
use std::process::ExitCode;

const COLUMNS: &[&str] = &["license", "instance", "account", "virtualAccount", "count", "since"];

/// Floating seats: who holds which, and since when.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:\n  licraft seat list\n  licraft seat free desk-7 'Operator Console'")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// List the seats that products hold.
    #[command(after_help = "Examples:\n  licraft seat list --license 'Operator Console'")]
    List {
        #[command(flatten)]
        place: Place,
        #[command(flatten)]
        search: Search,
        /// Only this license: name, entitlement tag or id:ID.
        #[arg(long)]
        license: Option<String>,
    },
    /// Free the seats of a product that hangs. A product that still runs can take them again.
    #[command(after_help = "Examples:\n  licraft seat free desk-7 'Operator Console' --yes")]
    Free {
        #[command(flatten)]
        named: Named,
        /// Name, entitlement tag or id:ID.
        license: String,
        #[command(flatten)]
        yes: Yes,
    },
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    match args.verb {
        Verb::List { place, search: Search { search }, license } => {
            let (VirtualAccountRef { account, virtual_account }, license) = (place.into(), license.unwrap_or_default());
            let asked = ListSeatsRequest { account, virtual_account, license, search, ..Default::default() };
            let reply = context.call(asked, |c, r| async move {
                SeatsClient::new(c).max_decoding_message_size(usize::MAX).list(r).await
            });
            context.list("seats in use", &reply.await?.seats, COLUMNS);
        }
        Verb::Free { named, license, yes } => {
            let InstanceRef { account, instance } = named.into();
            yes.confirm(&format!("Free the seats that {instance} has of {license}?"))?;
            let done = format!("{instance} no longer has a seat of {license}.");
            let asked = FreeSeatRequest { account, instance, license };
            context.change(&done, asked, |c, r| async move { SeatsClient::new(c).free(r).await }).await?;
        }
    }
    Ok(ExitCode::SUCCESS)
}
