//! A product that holds a license: `LICRAFT_CONNECTION=... VENDOR_ROOT=... checkout [FOLDER]`.

use licraft_client::{Checkout, Product, RootPin, Settings, Setup};
use std::path::PathBuf;
use std::time::Duration;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = std::env::args_os().nth(1).map(PathBuf::from);
    // A real product has its vendor root built in, so that no customer can replace it.
    let root = RootPin::read(&std::env::var("VENDOR_ROOT").unwrap_or_default()).map_err(|error| error.to_string())?;
    let settings = Settings { root: Some(root), ..Settings::default() };
    let mut setup = Setup::new(settings, Some(Product::new("EXAMPLE-RUST", "1.0")));
    setup.server_wait_ms = Some(10_000);
    let checkout = Checkout::new(folder.as_deref(), setup, vec!["ESSENTIAL=1".parse()?], Duration::MAX);
    let checkout = checkout.map_err(|error| error.to_string())?;
    println!("ESSENTIAL: {}", checkout.status().count("ESSENTIAL"));
    Ok(())
}
