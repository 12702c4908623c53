//! `licraft central vendor-string`.

use super::super::error::CliError;
use super::super::files;
use super::super::output::{Format, Row, cell, print_one};
use central::Keys;
use documents::VendorString;
use std::path::Path;

/// Print the string with which customers add you to their servers. It contains no secret.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central vendor-string --url https://central.example.com:9444

The customer runs `licraft vendor add STRING`, or enters the string on the Vendors page.")]
pub struct Args {
    /// The URL at which the customers' servers reach central.
    #[arg(long, value_parser = central_url)]
    url: String,
}

fn central_url(text: &str) -> Result<String, String> {
    match calls::settings::CENTRAL_URL.checked(text)? {
        url if url.is_empty() => Err("it is empty".to_owned()),
        url => Ok(url),
    }
}

/// The vendor root of the central in `dir`, as DER.
pub fn root(dir: &Path) -> Result<Vec<u8>, CliError> {
    let file = Keys::root_file(dir);
    files::certificates(&file)?.pop().ok_or_else(|| files::unusable(&file, "it has no certificate"))
}

pub fn run(dir: &Path, args: &Args, format: Format) -> Result<(), CliError> {
    let string = VendorString::new(&args.url, &root(dir)?).to_string();
    let format = if format == Format::Table { Format::Plain } else { format };
    print_one(format, &Row::new().with("vendorString", cell(string)));
    Ok(())
}
