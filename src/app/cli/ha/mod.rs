//! `licraft ha`: the commands for the cluster.

mod depart;
mod deploy;
mod drill;
mod history;
mod keys;
mod power;
mod promote;
mod provision;
mod render;
mod set_address;
mod set_aside;
pub mod status;
mod summary;
mod switchover;
mod upgrade;

use super::Context;
use super::error::CliError;
use clap::Subcommand;
use std::process::ExitCode;

/// Manage the high availability cluster: setup, status, switchover and upgrade.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft ha status
  licraft ha invite
  licraft ha switchover --to secondary-node")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    Status(status::Args),
    Invite(keys::Args),
    Join(provision::JoinArgs),
    Deploy(deploy::Args),
    Stop(power::StopArgs),
    Start(power::StartArgs),
    Switchover(switchover::Args),
    History(history::Args),
    Promote(promote::Args),
    Resolve(promote::ResolveArgs),
    Remove(depart::RemoveArgs),
    Teardown(depart::TeardownArgs),
    SetAddress(set_address::Args),
    SetAside(set_aside::Args),
    Drill(drill::Args),
    Upgrade(upgrade::Args),
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    match args.verb {
        Verb::Invite(args) => keys::run(&args, context).await,
        Verb::Join(args) => provision::run(args, context).await,
        Verb::Deploy(args) => deploy::run(args, context).await,
        Verb::Status(_) => status::run(context).await,
        Verb::Stop(args) => power::stop(args, context).await,
        Verb::Start(_) => power::start(context).await,
        Verb::Switchover(args) => switchover::run(args, context).await,
        Verb::History(_) => history::run(context).await,
        Verb::Promote(args) => promote::promote(args, context).await,
        Verb::Resolve(args) => promote::resolve(args, context).await,
        Verb::Remove(args) => depart::remove(args, context).await,
        Verb::Teardown(args) => depart::teardown(args, context).await,
        Verb::SetAddress(args) => set_address::run(args, context).await,
        Verb::SetAside(args) => set_aside::run(args, context).await,
        Verb::Drill(args) => drill::run(args, context).await,
        Verb::Upgrade(args) => upgrade::run(args, context).await,
    }
}
