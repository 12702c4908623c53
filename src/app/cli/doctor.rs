//! `licraft doctor`.

use super::Context;
use super::checks::Checks;
use super::console::errln;
use super::error::{CliError, FAILED};
use super::terminal::Spinner;
use proto::admin::DoctorClient;
use std::fs;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::process::ExitCode;

/// Check the data and the cluster: recount all totals, and compare the data of all nodes. Exit code 1: a check failed.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft doctor
  licraft doctor -o json
  licraft doctor --bundle diagnostics.json")]
pub struct Args {
    /// Also write a support bundle, without secrets, to this new file.
    #[arg(long, value_name = "FILE")]
    bundle: Option<PathBuf>,
}

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    let client = context.client().await?;
    if let Some(file) = &args.bundle {
        // Create the file before the checks, so that an unusable name is reported at once.
        let mut out = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(file).map_err(|error| {
            let error = CliError::failed(format!("{} cannot be written", file.display())).because(error.to_string());
            error.hint("use a new file name")
        })?;
        let bundled = async {
            let reply = client.call((), DoctorClient::bundle).await?;
            out.write_all(reply.json.as_bytes()).and_then(|()| out.sync_all()).map_err(|error| {
                CliError::failed(format!("{} cannot be written", file.display())).because(error.to_string())
            })
        };
        if let Err(error) = bundled.await {
            // Delete an incomplete file.
            drop(fs::remove_file(file));
            return Err(error);
        }
        errln!("{} contains the diagnostics of the active node.", file.display());
    }
    let spinner = Spinner::new("checking");
    let reply = client.call((), DoctorClient::check).await?;
    drop(spinner);
    let mut checks = Checks::new(context.format);
    for check in reply.checks {
        checks.add(check);
    }
    Ok(if checks.finish() == 0 { ExitCode::SUCCESS } else { ExitCode::from(FAILED) })
}
