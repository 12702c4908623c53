//! A product that registers and gets a license: `product FOLDER URL CA TOKEN`.

use licraft_client::{Call, Client, Product, Settings};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let [folder, url, ca, token] = args.try_into().map_err(|_| "usage: product FOLDER URL CA TOKEN")?;
    let product = Product {
        pid: "EXAMPLE-RUST".into(),
        sn: "1".into(),
        product_type: "Example".into(),
        software_version: "1.0".into(),
        ..Product::default()
    };
    let settings = Settings { urls: vec![url], tls_ca_pem: Some(ca), ..Settings::default() };
    let client = Client::open(folder.as_ref(), settings, Some(product))?;
    if client.status().instance.is_none() {
        client.call(Call::Register { token, new_key: false })?;
    }
    client.call(Call::Request(vec!["ESSENTIAL=1".parse()?]))?;
    println!("ESSENTIAL: {}", client.status().count("ESSENTIAL"));
    Ok(())
}
