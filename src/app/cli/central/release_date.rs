//! `--release-date`. Central stores this option as an attribute, and a request replaces all attributes together. So the
//! option and `--attribute` each read the present attributes, to keep what the other one has set.

use super::super::error::CliError;
use super::overview::customer;
use super::{ask, unexpected};
use central::admin::{Attributes, PolicyChange, Reply, Request, requires_release_date, set_release_date_required};
use license::Policy;
use std::path::Path;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum ReleaseDate {
    Required,
    Optional,
}

/// The smart account and the virtual account whose license a command changes. `None`: it changes the catalog.
pub type Owner<'a> = Option<(&'a str, &'a str)>;

/// Puts the option into the attributes of `policy`.
pub async fn add_to(
    policy: &mut PolicyChange,
    option: Option<ReleaseDate>,
    dir: &Path,
    (owner, tag): (Owner<'_>, &str),
) -> Result<(), CliError> {
    let (name, _) = Policy::RELEASE_DATE_REQUIRED;
    match (option, &mut policy.attributes) {
        (Some(option), Some(given)) => set_release_date_required(given, option == ReleaseDate::Required),
        (Some(option), None) => {
            let mut attributes = present_attributes(dir, owner, tag).await?;
            set_release_date_required(&mut attributes, option == ReleaseDate::Required);
            policy.attributes = Some(attributes);
        }
        // `--no-attributes` removes the option too.
        (None, Some(given)) if !given.is_empty() && !given.contains_key(name) => {
            set_release_date_required(given, requires_release_date(&present_attributes(dir, owner, tag).await?));
        }
        (None, _) => {}
    }
    Ok(())
}

async fn present_attributes(dir: &Path, owner: Owner<'_>, tag: &str) -> Result<Attributes, CliError> {
    if let Some((smart_account, virtual_account)) = owner {
        let mut accounts = customer(dir, smart_account).await?.accounts;
        accounts.retain(|account| account.virtual_account.as_deref() == Some(virtual_account));
        let mut licenses = accounts.into_iter().flat_map(|account| account.licenses);
        if let Some(own) = licenses.find(|license| license.tag == tag) {
            return Ok(own.policy.attributes);
        }
    }
    let Reply::Catalog(all) = ask(dir, Request::Catalog).await? else { return Err(unexpected()) };
    Ok(all.into_iter().find(|listed| listed.tag == tag).map(|listed| listed.policy.attributes).unwrap_or_default())
}
