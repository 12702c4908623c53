//! `licraft central catalog`.

use super::super::error::CliError;
use super::super::output::{Format, Row, cell, print_list, print_one, put};
use super::super::terminal::Yes;
use super::entitle::LicenseArgs;
use super::print::{done, for_people, policy, rules_cell, still_shared, warn_of_sharing};
use super::{ask, release_date, unexpected};
use central::admin::{CatalogRow, Exception, Reach, Reply, Request, SetCatalog, rules_in_words};
use clap::Subcommand;
use serde_json::json;
use std::path::Path;

/// Manage the license catalog: names, policies and substitution rules.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central catalog set LIC_BASE --name \"Base License\"
  licraft central catalog list")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// List the licenses, and how many customers have each.
    #[command(after_help = "Examples:\n  licraft central catalog list -o json")]
    List,
    Set(Box<SetArgs>),
    /// Remove a license that no customer has.
    #[command(after_help = "Examples:\n  licraft central catalog remove LIC_TEST --yes")]
    Remove {
        /// Entitlement tag of the license.
        tag: String,
        #[command(flatten)]
        yes: Yes,
    },
    /// Remove a customer's exceptions for a license, so that the catalog's policy applies.
    #[command(after_help = "Examples:
  licraft central catalog follow LIC_BASE --smart-account Example --virtual-account Default --yes")]
    Follow {
        /// Entitlement tag of the license.
        tag: String,
        /// The customer.
        #[arg(long, value_name = "NAME")]
        smart_account: String,
        /// The virtual account that has the license.
        #[arg(long, value_name = "NAME")]
        virtual_account: String,
        #[command(flatten)]
        yes: Yes,
    },
}

/// Add a license, or change it for all customers. Asks for confirmation if customers are affected.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central catalog set LIC_SEAT --name \"Floating Seat\" --lease 300
  licraft central catalog set LIC_USER --name \"Named User\" --counted-by user --hold 30
  licraft central catalog set LIC_SEAT --grace 30 --dry-run

Options that you omit keep their values. `licraft central entitle` makes an exception for one customer.")]
struct SetArgs {
    /// Entitlement tag that products ask for.
    tag: String,
    /// Preview the change and the number of affected customers.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    yes: Yes,
    #[command(flatten)]
    rules: LicenseArgs,
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    let request = match args.verb {
        Verb::List => {
            let Reply::Catalog(all) = ask(dir, Request::Catalog).await? else { return Err(unexpected()) };
            print_list(format, "licenses", &all.iter().cloned().map(|listed| row(format, listed)).collect::<Vec<_>>());
            warn_of_sharing(format, all.iter().flat_map(|listed| &listed.still_shared));
            return Ok(());
        }
        Verb::Set(args) => return set(dir, *args, format).await,
        Verb::Remove { tag, yes } => {
            yes.confirm(&format!("Remove {tag} from the catalog?"))?;
            Request::RemoveFromCatalog { tag }
        }
        Verb::Follow { tag, smart_account, virtual_account, yes } => {
            yes.confirm(&format!("Remove the exceptions of {smart_account}/{virtual_account} for {tag}?"))?;
            Request::FollowCatalog { smart_account, virtual_account, tag }
        }
    };
    done(format, ask(dir, request).await?)
}

async fn reach(dir: &Path, asked: SetCatalog) -> Result<Reach, CliError> {
    let Reply::Reach(reach) = ask(dir, Request::SetCatalog(asked)).await? else { return Err(unexpected()) };
    Ok(reach)
}

async fn set(dir: &Path, SetArgs { tag, dry_run, yes, rules }: SetArgs, format: Format) -> Result<(), CliError> {
    let (export_controlled, covered_by) = (rules.export_controlled(), rules.covered_by());
    let mut policy = rules.policy.into();
    release_date::add_to(&mut policy, rules.release_date, dir, (None, &tag)).await?;
    let asked = SetCatalog { tag, name: rules.name, export_controlled, covered_by, policy, dry_run };
    if !dry_run && !yes.yes {
        let preview = reach(dir, SetCatalog { dry_run: true, ..asked.clone() }).await?;
        if preview.customers > 0 {
            yes.confirm(&format!("{}\nContinue?", for_people(&preview.done)))?;
        }
    }
    let Reach { customers, excepted, done } = reach(dir, asked).await?;
    if format == Format::Table {
        put(&format!("{}\n{}", for_people(&done), if dry_run { "Nothing was changed.\n" } else { "" }));
    } else {
        let row = Row::new().with("customers", cell(customers)).with("excepted", cell(excepted));
        print_one(format, &row.json_only("done", cell(done)));
    }
    Ok(())
}

fn row(format: Format, listed: CatalogRow) -> Row {
    let rules = rules_cell(format, &rules_in_words(&listed.license()));
    Row::new()
        .with("license", cell(listed.tag))
        .with("name", cell(listed.name))
        .with("customers", cell(listed.customers))
        .with("withExceptions", cell(listed.exceptions.len()))
        .with("rules", rules)
        .json_only("policy", policy(&listed.policy))
        .json_only("coveredBy", cell(listed.covered_by))
        .json_only("exportControlled", cell(listed.export_controlled))
        .json_only("exceptions", listed.exceptions.into_iter().map(|own| json!(exception_row(own))).collect())
        .json_only("stillShared", still_shared(&listed.still_shared))
}

pub fn exception_row(own: Exception) -> Row {
    Row::new()
        .with("smartAccount", cell(own.smart_account))
        .with("virtualAccount", cell(own.virtual_account))
        .with("license", cell(own.tag))
        .with("rules", cell(own.rules))
}
