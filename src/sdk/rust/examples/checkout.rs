//! A product that holds a license: `LICRAFT_CONNECTION=... checkout [FOLDER]`.

use licraft_client::{Checkout, Product, Settings, Setup};
use std::path::PathBuf;
use std::time::Duration;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = std::env::args_os().nth(1).map(PathBuf::from);
    let mut setup = Setup::new(Settings::default(), Some(Product::new("EXAMPLE-RUST", "1.0")));
    setup.server_wait_ms = Some(10_000);
    let checkout = Checkout::new(folder.as_deref(), setup, vec!["ESSENTIAL=1".parse()?], Duration::MAX);
    let checkout = checkout.map_err(|error| error.to_string())?;
    println!("ESSENTIAL: {}", checkout.status().count("ESSENTIAL"));
    Ok(())
}
