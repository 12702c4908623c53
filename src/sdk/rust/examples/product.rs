//! A product that registers and gets a license: `VENDOR_ROOT=... product FOLDER URL CA TOKEN`.

use licraft_client::{Call, Client, Product, RootPin, Settings};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let [folder, url, ca, token] = args.try_into().map_err(|_| "usage: VENDOR_ROOT=... product FOLDER URL CA TOKEN")?;
    let product = Product {
        pid: "EXAMPLE-RUST".into(),
        sn: "1".into(),
        product_type: "Example".into(),
        software_version: "1.0".into(),
        ..Product::default()
    };
    // A real product has its vendor root built in, so that no customer can replace it.
    let root = RootPin::read(&std::env::var("VENDOR_ROOT").unwrap_or_default()).map_err(|error| error.to_string())?;
    let settings = Settings { urls: vec![url], tls_ca_pem: Some(ca), root: Some(root), ..Settings::default() };
    let client = Client::open(folder.as_ref(), settings, Some(product))?;
    if client.status().instance.is_none() {
        client.call(Call::Register { token, new_key: false })?;
    }
    client.call(Call::Request(vec!["ESSENTIAL=1".parse()?]))?;
    println!("ESSENTIAL: {}", client.status().count("ESSENTIAL"));
    Ok(())
}
