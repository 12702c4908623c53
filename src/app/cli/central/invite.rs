//! `licraft central invite`.

use super::super::console::errln;
use super::super::error::CliError;
use super::super::output::{Format, Row, cell, print_one, put, time};
use super::{ask, unexpected};
use central::admin::{INVITATION_DAYS, Invited, NewInvitation, Reply, Request, Site};
use documents::Invitation;
use std::path::Path;

/// Create an invitation, with which a customer connects one server. A first sale already prints one.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central invite Example
  licraft central invite Example --virtual-account Lab --days 30

The customer runs `licraft connect INVITATION`, or enters it in the web UI of their server.
To withdraw it, run `licraft central invitation revoke ID`.")]
pub struct Args {
    #[command(flatten)]
    site: SiteArgs,
    /// Number of days the invitation is valid, up to 365.
    #[arg(long, value_name = "DAYS", default_value_t = INVITATION_DAYS)]
    days: u64,
}

#[derive(clap::Args, Debug)]
pub struct SiteArgs {
    /// The customer's name.
    customer: String,
    /// The customer's virtual account, if there are several.
    #[arg(long, value_name = "NAME")]
    virtual_account: Option<String>,
}

impl From<SiteArgs> for Site {
    fn from(args: SiteArgs) -> Self {
        Self::named(args.customer, args.virtual_account)
    }
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    let new = NewInvitation { site: args.site.into(), days: Some(args.days) };
    let invited = invitation(dir, Request::Invite(new)).await?.ok_or_else(unexpected)?;
    invited.warning.iter().for_each(|warning| errln!("Warning: {warning}"));
    if format == Format::Table {
        put(&text(&invited));
        return Ok(());
    }
    let code = invited.invitation.parse::<Invitation>().map_err(|_| unexpected())?.code;
    let row = Row::new()
        .with("invitation", cell(invited.invitation))
        .json_only("code", cell(code.to_string()))
        .json_only("id", cell(invited.id))
        .json_only("smartAccount", cell(invited.smart_account))
        .json_only("virtualAccount", cell(invited.virtual_account))
        .json_only("expires", time(invited.expires.0));
    print_one(format, &row);
    Ok(())
}

pub async fn invitation(dir: &Path, request: Request) -> Result<Option<Invited>, CliError> {
    let Reply::Invitation(invited) = ask(dir, request).await? else { return Err(unexpected()) };
    Ok(invited)
}

pub fn text(invited: &Invited) -> String {
    format!("{}\nSend the customer this command, and keep it secret:\n{}\n", invited.in_words(), invited.command())
}

/// Adds the invitation of a first sale to its JSON.
pub fn with_invitation(row: Row, invited: Option<Invited>) -> Row {
    match invited {
        Some(invited) => row.with("invitation", cell(invited.invitation)).with("invitationId", cell(invited.id)),
        None => row,
    }
}
