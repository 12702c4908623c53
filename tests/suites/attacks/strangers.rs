//! Attackers who know only names, serial numbers or a registration token.

use std::process::{Child, Command, Stdio};
use testkit::demo::{ACCOUNT, Lab, PRIMARY, port, until};

const STRANGER: &str = "stranger";

/// The server of another customer, next to the real one.
struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Server {
    fn start(lab: &Lab) -> Self {
        let folder = lab.folder().join(STRANGER);
        std::fs::create_dir(&folder).unwrap();
        // The node file of the primary, but with another address.
        let text = std::fs::read_to_string(lab.folder().join(PRIMARY).join("node.toml")).unwrap();
        let file = folder.join("node.toml");
        std::fs::write(&file, text.replace(PRIMARY, STRANGER).replace("127.0.0.5", "127.0.0.40")).unwrap();
        let log = std::fs::File::create(folder.join("log")).unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_licraft"));
        command.args(["node", "--config"]).arg(file).stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
        let server = Self(command.spawn().unwrap());
        until("the stranger's server", || lab.command(STRANGER, &["init"]).output().unwrap().status.success());
        server
    }
}

#[test]
fn names_and_a_leaked_token_give_no_access_to_a_customer() {
    let lab = Lab::start();
    purchased_licenses(&lab);
    places_of_products(&lab);
}

/// The names of smart accounts and virtual accounts are not secret.
fn purchased_licenses(lab: &Lab) {
    let _server = Server::start(lab);
    let central = lab.folder().join("central");
    for (key, value) in [
        ("vendor-root", format!("@{}", central.join("vendor-root.pem").display())),
        ("central-url", format!("https://127.0.0.20:{}", port(5))),
    ] {
        lab.run(STRANGER, &["settings", "set", key, &value]);
    }
    let names = ["--smart-account", "Example Corp", "--virtual-account", "Headquarters"];
    lab.run(STRANGER, &[&["account", "request", "MINE", "--requested-by", "admin"][..], &names].concat());
    for _ in 0..4 {
        let _ = lab.command(STRANGER, &["account", "approve", "MINE"]).output().unwrap();
    }
    let accounts = lab.json(STRANGER, &["account", "list"]);
    assert_eq!(accounts[0]["status"], "approved", "{accounts}");
    assert_eq!(lab.json(STRANGER, &["license", "list"]).as_array().unwrap().len(), 0);
    // Others cannot disturb the customer.
    lab.run(PRIMARY, &["sync", "now", "--account", ACCOUNT]);
    let servers = lab.json(PRIMARY, &["central", "server", "list", "--dir", central.to_str().unwrap()]);
    assert!(servers.as_array().unwrap().iter().all(|server| server["status"] == "active"), "{servers}");
    assert_eq!(servers.as_array().unwrap().len(), 1, "{servers}");
}

/// Serial numbers are printed on the devices, and a token was leaked.
fn places_of_products(lab: &Lab) {
    let products = || {
        let products = lab.json(PRIMARY, &["instance", "list", "--account", ACCOUNT]);
        products.as_array().unwrap().iter().map(|product| product["id"].to_string()).collect::<Vec<_>>()
    };
    let before = products();
    assert_eq!(before.len(), 4);
    let token = lab.json(PRIMARY, &["token", "create", "--account", ACCOUNT, "--description", "leaked"]);
    for number in 1..=4 {
        let serial = format!("DEMO{number:04}");
        let dir = lab.path(&serial);
        let mut command = lab.command(PRIMARY, &["agent", "register", "--pid", "DEMO-SW", "--sn", &serial]);
        command.arg("--dir").arg(dir).arg("--ca").arg(lab.ca());
        command.arg("--root").arg(lab.folder().join("central").join("vendor-root.pem"));
        command.args(["--url", &lab.product_port("/SmartTransport"), "--timeout", "1"]);
        let said = command.args(["--token", token["token"].as_str().unwrap()]).output().unwrap();
        assert!(!said.status.success(), "{serial} has another key now");
        let said = String::from_utf8_lossy(&said.stderr);
        assert!(said.contains("with another key"), "{said}");
    }
    assert_eq!(products(), before);
}
