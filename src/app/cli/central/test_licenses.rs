//! `licraft central test-licenses`.

use super::super::error::CliError;
use super::super::output::{Format, Row, cell, print_one, put};
use super::license_file::is_license_file;
use central::CentralError;
use central::admin::{Attributes, TestLicenses, attribute, is_test_root, tag_and_quantity, test_licenses};
use std::path::{Path, PathBuf};

const ROOT: &str = "test-root.pem";

/// Write a test root and license files for the tests of your product. This needs no central.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central test-licenses BASE=1 CORES=8 --out tests/licenses
  licraft central test-licenses BASE=1 --attribute edition=pro --out tests/licenses

It writes test-root.pem, valid.lic, trial.lic, grace.lic and expired.lic. They work on any machine,
but only for a product that trusts test-root.pem. No key is kept, so you can commit the files.")]
pub struct Args {
    /// The licenses of each file, with their counts.
    #[arg(required = true, value_name = "TAG=N", value_parser = tag_and_quantity)]
    licenses: Vec<(String, u64)>,
    /// The directory for the files. Those of an earlier run are replaced.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// An attribute of each license; may be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = attribute)]
    attribute: Vec<(String, String)>,
}

/// Whether an earlier run has written this file.
fn is_ours(path: &Path) -> bool {
    if path.ends_with(ROOT) {
        return input::file::bytes(path, input::pem::MAX_FILE).is_ok_and(|pem| is_test_root(&pem));
    }
    is_license_file(path, |block| block.is_for(None))
}

pub fn run(args: Args, format: Format) -> Result<(), CliError> {
    let attributes: Attributes = args.attribute.into_iter().collect();
    let made = test_licenses(&args.licenses, &attributes, machine::now()).map_err(|error| match error {
        CentralError::Refused(refusal) => CliError::usage(refusal.message),
        other => super::failed(&other),
    });
    let TestLicenses { root, valid, trial, grace, expired } = made?;
    let files = [
        ("root", ROOT, root, "the root that your product trusts in its tests"),
        ("valid", "valid.lic", valid, "perpetual"),
        ("trial", "trial.lic", trial, "a trial that ends in 100 years"),
        ("grace", "grace.lic", grace, "expired, with a grace period of 100 years"),
        ("expired", "expired.lic", expired, "expired, and so is its grace period"),
    ];
    let mut paths = files.iter().map(|(_, name, ..)| args.out.join(name));
    if let Some(foreign) = paths.find(|path| path.symlink_metadata().is_ok() && !is_ours(path)) {
        return Err(CliError::failed(format!("{} already exists", foreign.display()))
            .because("this command has not written it, so nothing was changed")
            .hint("move it away, or choose another directory with --out"));
    }
    let unwritable = |path: &Path, error: std::io::Error| {
        CliError::failed(format!("{} cannot be written", path.display())).because(error.to_string())
    };
    std::fs::create_dir_all(&args.out).map_err(|error| unwritable(&args.out, error))?;
    let mut row = Row::new();
    let mut lines = vec![format!("Wrote these files to {}:", args.out.display())];
    for (key, name, content, meaning) in files {
        let path = args.out.join(name);
        std::fs::write(&path, content).map_err(|error| unwritable(&path, error))?;
        row = row.with(key, cell(path.display().to_string()));
        lines.push(format!("  {name:<15}{meaning}"));
    }
    lines.push(
        "In a test, set LICRAFT_LICENSE to one of the license files. Never release a product with this root.".into(),
    );
    if format == Format::Table {
        put(&(lines.join("\n") + "\n"));
    } else {
        print_one(format, &row);
    }
    Ok(())
}
