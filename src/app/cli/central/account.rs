//! `licraft central account`.

use super::super::error::CliError;
use super::super::output::Format;
use super::super::terminal::Yes;
use super::ask;
use super::print::{done, list};
use central::admin::{AdminRequest, OfflineTerms};
use clap::Subcommand;
use std::path::Path;

/// Manage customers (smart accounts) and their virtual accounts.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central account create Example --virtual-account Default
  licraft central account list")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// Create a smart account, or more virtual accounts in it.
    #[command(after_help = "Examples:
  licraft central account create Example --virtual-account Default --virtual-account Lab")]
    Create {
        /// Name of the smart account.
        smart_account: String,
        /// Virtual account to create in it; may be repeated.
        #[arg(long = "virtual-account", value_name = "NAME")]
        virtual_accounts: Vec<String>,
    },
    /// List smart accounts, virtual accounts and what they purchased.
    #[command(after_help = "Examples:
  licraft central account list -o json")]
    List,
    /// Show a customer's licenses, usage, orders, servers, registration codes, users and history.
    #[command(after_help = "Examples:
  licraft central account show Example")]
    Show {
        /// Name of the smart account.
        smart_account: String,
    },
    /// Rename a smart account or a virtual account. Its servers and registration codes keep working.
    #[command(after_help = "Examples:
  licraft central account rename Example Sample
  licraft central account rename Example --virtual-account Lab Laboratory")]
    Rename {
        /// Name of the smart account.
        smart_account: String,
        /// Virtual account to rename. Default: rename the smart account itself.
        #[arg(long, value_name = "NAME")]
        virtual_account: Option<String>,
        /// The new name.
        name: String,
    },
    /// Show or set how long an air-gapped customer may go without synchronizing.
    #[command(after_help = "Examples:
  licraft central account offline Example --virtual-account Default --days 400
  licraft central account offline Example --virtual-account Default --permanent-proof true")]
    Offline {
        /// Name of the smart account.
        smart_account: String,
        /// Name of the virtual account.
        #[arg(long, value_name = "NAME")]
        virtual_account: String,
        /// Maximum time between synchronizations: 90 (initial value) to 3650. The validity of proofs grows accordingly.
        #[arg(long, value_name = "N")]
        days: Option<u64>,
        /// Sign permanent proofs for perpetual licenses. A delivered proof cannot be revoked.
        #[arg(long, value_name = "BOOL")]
        permanent_proof: Option<bool>,
    },
    /// Delete an empty smart account or virtual account: no on-prem account uses it, and it has no purchased licenses.
    #[command(after_help = "Examples:
  licraft central account delete Example --virtual-account Lab --yes
  licraft central account delete Example --yes")]
    Delete {
        /// Name of the smart account.
        smart_account: String,
        /// Virtual account to delete. Default: delete the smart account itself.
        #[arg(long, value_name = "NAME")]
        virtual_account: Option<String>,
        #[command(flatten)]
        yes: Yes,
    },
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    let request = match args.verb {
        Verb::Create { smart_account, virtual_accounts } => {
            AdminRequest::CreateAccount { smart_account, virtual_accounts }
        }
        Verb::Offline { smart_account, virtual_account, days, permanent_proof } => {
            let mut terms = OfflineTerms::default();
            terms.days = days;
            terms.permanent_proof = permanent_proof;
            AdminRequest::SetOfflineTerms { smart_account, virtual_account, terms }
        }
        Verb::List => return list(format, ask(dir, AdminRequest::ListAccounts).await?),
        Verb::Show { smart_account } => return super::overview::show(dir, smart_account, format).await,
        Verb::Rename { smart_account, virtual_account: None, name } => {
            AdminRequest::RenameAccount { smart_account, name }
        }
        Verb::Rename { smart_account, virtual_account: Some(virtual_account), name } => {
            AdminRequest::RenameVirtualAccount { smart_account, virtual_account, name }
        }
        Verb::Delete { smart_account, virtual_account: None, yes } => {
            yes.confirm(&format!("Delete smart account {smart_account}?"))?;
            AdminRequest::DeleteAccount { smart_account }
        }
        Verb::Delete { smart_account, virtual_account: Some(virtual_account), yes } => {
            yes.confirm(&format!("Delete virtual account {smart_account}/{virtual_account}?"))?;
            AdminRequest::DeleteVirtualAccount { smart_account, virtual_account }
        }
    };
    done(format, ask(dir, request).await?)
}
