//! `licraft central invitation`.

use super::super::error::CliError;
use super::super::files;
use super::super::output::{Format, Row, cell, print_one, put};
use super::super::terminal::Yes;
use super::print::{done, list};
use super::{ask, unexpected, vendor_string};
use central::Keys;
use central::admin::{AdminReply, AdminRequest};
use clap::Subcommand;
use documents::Digest;
use input::shell::word;
use pki::registration::RegistrationCode;
use std::path::Path;
use upstream::VendorRoot;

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
    /// Create a registration code for one on-prem account. It is shown only once.
    #[command(after_help = "Examples:
  licraft central invitation create --smart-account Example --virtual-account Default --days 7

The customer runs the printed command on their server, or enters the code on the Accounts page.")]
    Create {
        /// The customer.
        #[arg(long, value_name = "NAME")]
        smart_account: String,
        /// The customer's virtual account.
        #[arg(long, value_name = "NAME")]
        virtual_account: String,
        /// Number of days the code is valid.
        #[arg(long, value_name = "DAYS", default_value_t = 30)]
        days: u64,
    },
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

/// A name for the account on the customer's server.
fn local_name(dir: &Path, virtual_account: &str) -> Result<String, CliError> {
    let file = Keys::root_file(dir);
    let vendor = VendorRoot::from_file(&file).map_err(|why| files::unusable(&file, why))?.vendor_name();
    let name = if virtual_account == "Default" { vendor } else { format!("{vendor} {virtual_account}") };
    let name = name.replace('/', " ");
    Ok(name[..name.floor_char_boundary(license::MAX_NAME)].trim().to_owned())
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    match args.verb {
        Verb::List => list(format, ask(dir, AdminRequest::ListRegistrations).await?),
        Verb::Create { smart_account, virtual_account, days } => {
            let code = RegistrationCode::generate();
            let (id, key) = (code.name(), Digest(code.key().0));
            let (smart, va) = (word(&smart_account), word(&virtual_account));
            // The server may have accounts of other vendors, and most virtual accounts are named Default.
            let local = word(local_name(dir, &virtual_account)?);
            let vendor = Digest::of(&vendor_string::root(dir)?);
            // Older releases ignore the variable, but would reject `--vendor`.
            let line = format!(
                "LICRAFT_REGISTRATION_CODE={code} LICRAFT_REGISTRATION_VENDOR=sha256:{vendor} licraft account request \
                 {local} --smart-account {smart} --virtual-account {va}"
            );
            let request = AdminRequest::CreateRegistration { smart_account, virtual_account, id, key, days };
            let AdminReply::Done(sentence) = ask(dir, request).await? else { return Err(unexpected()) };
            match format {
                Format::Table => {
                    put(&format!("{sentence} The code is shown only once. Run on the customer's server:\n  {line}\n"))
                }
                _ => print_one(format, &Row::new().with("id", cell(code.name())).with("code", cell(code.to_string()))),
            }
            Ok(())
        }
        Verb::Approve { id, yes } => {
            yes.confirm(&format!(
                "Approve this request only if the customer's server shows the ID {id}, because that server gets the \
                 licenses. Continue?"
            ))?;
            done(format, ask(dir, AdminRequest::ApproveRegistration { id }).await?)
        }
        Verb::Revoke { id, yes } => {
            yes.confirm(&format!("Revoke {id}?"))?;
            done(format, ask(dir, AdminRequest::RevokeRegistration { id }).await?)
        }
    }
}
