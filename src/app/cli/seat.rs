//! `licraft seat`.

use super::Context;
use super::error::CliError;
use super::instance::Named;
use super::place::{Place, Search};
use super::terminal::Yes;
use clap::Subcommand;
use proto::admin::{FreeSeatRequest, InstanceRef, ListSeatsRequest, SeatsClient, VirtualAccountRef, WaitersClient};
use std::process::ExitCode;

const COLUMNS: &[&str] = &[
    "license",
    "instance",
    "account",
    "virtualAccount",
    "count",
    "since",
    "user",
    "borrowedUntil",
    "heldBackUntil",
    "idleSince",
    "instanceId",
    "productType",
    "softwareVersion",
];

/// Manage floating seats, borrowed licenses and the queue.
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
    List(Filter),
    /// List the products that are waiting for seats, in order of arrival.
    #[command(after_help = "Examples:\n  licraft seat queue --license 'Operator Console'")]
    Queue(Filter),
    /// Remove a waiting product from the queue.
    ///
    /// The product keeps the seats that it holds. Retries of its request are denied with wait-cancelled.
    #[command(after_help = "Examples:\n  licraft seat cancel ci-4711 --yes")]
    Cancel {
        #[command(flatten)]
        named: Named,
        #[command(flatten)]
        yes: Yes,
    },
    /// Release the seats of an unresponsive product, or the licenses held back for a removed product.
    ///
    /// A hung product does not get the seats back by itself, and a job follows its --on-lost. If several products have
    /// the same name, use id:ID with the instance ID from `licraft seat list`. For licenses with a limit, the vendor
    /// sees how many were released.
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

#[derive(clap::Args, Debug)]
pub struct Filter {
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    search: Search,
    /// Only this license: name, entitlement tag or id:ID.
    #[arg(long)]
    license: Option<String>,
}

impl From<Filter> for ListSeatsRequest {
    fn from(Filter { place, search: Search { search }, license }: Filter) -> Self {
        let (VirtualAccountRef { account, virtual_account }, license) = (place.into(), license.unwrap_or_default());
        Self { account, virtual_account, license, search, ..Default::default() }
    }
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    match args.verb {
        Verb::List(filter) => {
            let reply = context.call(ListSeatsRequest::from(filter), SeatsClient::list).await?;
            context.list("seats in use", &reply.seats, COLUMNS);
        }
        Verb::Queue(filter) => {
            let reply = context.call(ListSeatsRequest::from(filter), SeatsClient::queue).await?;
            let columns = [
                "license",
                "place",
                "instance",
                "account",
                "virtualAccount",
                "count",
                "since",
                "user",
                "label",
                "instanceId",
            ];
            context.list("waiting products", &reply.waiters, &columns);
        }
        Verb::Cancel { named, yes } => {
            let request = InstanceRef::from(named);
            yes.confirm(&format!("Remove {} from the queue?", request.instance))?;
            let done = format!("{} was removed from the queue.", request.instance);
            context.change(&done, request, WaitersClient::cancel).await?;
        }
        Verb::Free { named, license, yes } => {
            let InstanceRef { account, instance } = named.into();
            yes.confirm(&format!("Free the {license} seats held by {instance}?"))?;
            let done = format!("{instance} no longer has a seat of {license}.");
            context.change(&done, FreeSeatRequest { account, instance, license }, SeatsClient::free).await?;
        }
    }
    Ok(ExitCode::SUCCESS)
}
