//! `licraft central legacy-license`.

use super::super::conversion::{Old, old_licenses};
use super::super::error::CliError;
use super::super::output::Format;
use super::ask;
use super::entitle::PolicyArgs;
use super::print::{done, list};
use central::admin::{Day, Reply, Request, SetOldLicense};
use documents::Digest;
use std::path::{Path, PathBuf};

/// Manage the legacy licenses that customers can convert.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:\n  licraft central legacy-license list")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(clap::Subcommand, Debug)]
enum Verb {
    /// Define what a legacy license converts to. To convert it to several licenses, run this once for each.
    #[command(after_help = "Examples:
  licraft central legacy-license set --serial PAK-4711 --license LIC_BASE --name Base --quantity 25 --perpetual")]
    Set(Box<SetArgs>),
    /// List the legacy licenses, and who has converted them.
    #[command(after_help = "Examples:\n  licraft central legacy-license list -o json")]
    List,
}

#[derive(clap::Args, Debug)]
#[command(group(clap::ArgGroup::new("old").required(true)))]
struct SetArgs {
    /// Identify the legacy license by this serial number or text.
    #[arg(long, value_name = "TEXT", group = "old")]
    serial: Option<String>,
    /// Identify the legacy license by this file.
    #[arg(long, group = "old")]
    file: Option<PathBuf>,
    /// Identify the legacy license by the SHA-256 of its file.
    #[arg(long, value_name = "HEX", group = "old")]
    sha256: Option<Digest>,
    /// Only this customer can convert it. Use this if serial numbers are easy to guess.
    #[arg(long, value_name = "NAME")]
    smart_account: Option<String>,
    /// Entitlement tag of the new license.
    #[arg(long, value_name = "TAG")]
    license: String,
    /// Name of the new license. If the customer already has it, its name and policy stay.
    #[arg(long)]
    name: String,
    /// Quantity that the conversion adds to the customer's licenses. 0 removes the license from the catalog.
    #[arg(long, value_name = "N")]
    quantity: u64,
    /// Last day of the term (YYYY-MM-DD, UTC).
    #[arg(long, value_name = "DATE", value_parser = super::booking::last_day)]
    term_end: Option<Day>,
    /// The new license never expires. Required without --term-end.
    #[arg(long, conflicts_with = "term_end")]
    perpetual: bool,
    /// The new license is export-controlled.
    #[arg(long)]
    export_controlled: bool,
    #[command(flatten)]
    policy: PolicyArgs,
}

/// A file that is in the catalog with other line ends keeps its entry, so that it is converted once.
async fn known_as(dir: &Path, old: &Old) -> Result<Digest, CliError> {
    if old.others.is_empty() {
        return Ok(old.hash);
    }
    let Reply::OldLicenses(all) = ask(dir, Request::OldLicenses).await? else {
        return Err(super::unexpected());
    };
    let mut hashes = std::iter::once(&old.hash).chain(&old.others);
    Ok(*hashes.find(|hash| all.iter().any(|known| known.sha256 == **hash)).unwrap_or(&old.hash))
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    let Verb::Set(args) = args.verb else { return list(format, ask(dir, Request::OldLicenses).await?) };
    let SetArgs {
        serial,
        file,
        sha256,
        smart_account,
        license: tag,
        name,
        quantity,
        term_end,
        perpetual,
        export_controlled,
        policy,
    } = *args;
    let given = match old_licenses(file.as_slice(), serial.as_slice())?.pop() {
        Some(old) => Some((known_as(dir, &old).await?, old.name)),
        None => None,
    };
    let (sha256, description) = given.or(sha256.map(|hash| (hash, format!("sha256:{hash}")))).unwrap_or_default();
    let asked = SetOldLicense {
        sha256,
        description,
        smart_account,
        tag,
        name,
        quantity,
        term_end: term_end.map(Day::end),
        perpetual,
        export_controlled,
        policy: policy.into(),
    };
    done(format, ask(dir, Request::SetOldLicense(asked)).await?)
}
