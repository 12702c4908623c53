//! `licraft central issuing-ca`.

use super::super::error::CliError;
use super::super::output::{Format, Row, cell, print_one, time};
use super::super::terminal::Yes;
use super::print::done;
use super::{ask, unexpected};
use central::Keys;
use central::admin::{IssuingRow, Reply, Request};
use clap::Subcommand;
use machine::wall_clock;
use std::path::{Path, PathBuf};

/// Show or replace the issuing certificate authority (CA), which signs everything that central issues.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central issuing-ca show
  licraft central issuing-ca rollover --root-key /media/safe/root-key.pem")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// Show the current issuing CA.
    #[command(after_help = "Examples:
  licraft central issuing-ca show")]
    Show,
    /// Replace the issuing CA. Everything that the old one signed stays valid.
    #[command(after_help = "Examples:
  licraft central issuing-ca rollover --root-key /media/safe/root-key.pem")]
    Rollover {
        /// File with the private key of the vendor root.
        #[arg(long, value_name = "FILE")]
        root_key: PathBuf,
        #[command(flatten)]
        yes: Yes,
    },
}

pub async fn run(dir: &Path, args: Args, format: Format) -> Result<(), CliError> {
    let Reply::Issuing(now) = ask(dir, Request::ShowIssuing).await? else { return Err(unexpected()) };
    match args.verb {
        Verb::Show => {
            print_one(format, &row(now));
            Ok(())
        }
        Verb::Rollover { root_key, yes } => {
            let unusable = |e: pki::PkiError| {
                CliError::failed(format!("{} cannot be used", root_key.display())).because(e.to_string()).hint(format!(
                    "use the root key that `licraft central init` created with the vendor root {}",
                    now.root_fingerprint
                ))
            };
            let root = Keys::root_authority(dir, &root_key).map_err(unusable)?;
            let number = now.number + 1;
            yes.confirm(&format!("Use issuing CA {number} instead of issuing CA {}?", now.number))?;
            let made = Keys::issue(dir, &root, number, &now.vendor, wall_clock()());
            made.map_err(|e| CliError::failed("the new issuing CA could not be created").because(e.to_string()))?;
            done(format, ask(dir, Request::UseIssuing { number }).await?)
        }
    }
}

fn row(issuing: IssuingRow) -> Row {
    Row::new()
        .with("number", cell(issuing.number))
        .with("fingerprint", cell(issuing.fingerprint))
        .with("ends", time(issuing.not_after.0))
        .with("vendorRoot", cell(issuing.root_fingerprint))
}
