//! A product that holds a license: `LICRAFT_CONNECTION=... checkout FOLDER`.

use licraft_client::{Checkout, Product, Settings, Setup};
use std::path::PathBuf;
use std::time::Duration;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let folder = std::env::args_os().nth(1).map(PathBuf::from);
    let setup = Setup::new(Settings::default(), Some(Product::new("EXAMPLE-RUST", "1.0")));
    let checkout = Checkout::new(folder.as_deref(), setup, vec!["ESSENTIAL=1".parse()?], Duration::from_secs(60))?;
    println!("ESSENTIAL: {}", checkout.status().count("ESSENTIAL"));
    Ok(())
}
