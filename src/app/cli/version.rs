//! `licraft version`.

use super::console::outln;
use super::error::CliError;
use super::output::{Format, Row, cell, print_one};
use calls::Build;
use std::process::ExitCode;

/// Show the version, commit and build profile.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft version
  licraft version -o json")]
pub struct Args {}

pub const VERSION: &str = env!("CARGO_PKG_VERSION");

pub fn run(format: Format) -> Result<ExitCode, CliError> {
    let warning = machine::development_warning();
    let row = Row::new()
        .with("version", cell(VERSION))
        .json_only("dataVersion", cell(license::DATA_VERSION))
        .json_only("development", cell(warning.is_some()));
    match (format, Build::this()) {
        (Format::Table, None) => outln!("licraft {VERSION}"),
        (Format::Table, Some(build)) => outln!("licraft {VERSION} ({build})"),
        (_, None) => print_one(format, &row),
        (_, Some(Build { commit, profile, optimized })) => {
            // Scripts take the whole plain output as the version.
            let row = row.json_only("commit", cell(commit)).json_only("profile", cell(profile));
            print_one(format, &row.json_only("optimized", cell(optimized)));
        }
    }
    if let (Format::Table, Some(warning)) = (format, warning) {
        outln!("{warning}");
    }
    Ok(ExitCode::SUCCESS)
}
