//! Customers on the vendor's own cluster: by REST, and by the released command.

use super::{asks, paste, register};
use rustix::process::Signal;
use serde_json::{Value, json};
use std::process::Command;
use testkit::demo::{Lab, PRIMARY, SECONDARY, port, until};

/// A standby, which forwards the calls.
pub fn endpoint() -> String {
    format!("https://127.0.0.10:{}", port(3))
}

/// Returns the files of the identity and of the cluster CA.
pub fn identity(lab: &Lab, name: &str, role: &str) -> [String; 2] {
    let files = [format!("{name}.pem"), "cluster-ca.pem".into()].map(|file| lab.path(&file).display().to_string());
    lab.run(PRIMARY, &["admin-identity", "create", name, "--role", role, "--out", &files[0], "--ca-out", &files[1]]);
    files
}

/// Runs a command of central, which may fail.
fn central(lab: &Lab, line: &str) -> String {
    paste(&format!("licraft central {line} --dir {}", lab.folder().join("central").display()))
}

fn set_cluster(lab: &Lab, name: &str, role: &str) -> String {
    let [identity, ca] = identity(lab, name, role);
    central(lab, &format!("hosting set --endpoint {} --identity {identity} --cluster-ca {ca}", endpoint()))
}

fn state(lab: &Lab) -> Value {
    serde_json::from_str(&central(lab, "hosting show -o json")).unwrap()
}

fn until_delivered(lab: &Lab) {
    until("the delivery", || state(lab)["pending"] == json!([]));
}

struct Api<'a> {
    lab: &'a Lab,
    token: String,
}

impl<'a> Api<'a> {
    fn new(lab: &'a Lab, role: &str) -> Self {
        let made: Value = serde_json::from_str(&central(lab, &format!("token create {role} -o json"))).unwrap();
        Self { lab, token: made["token"].as_str().unwrap().into() }
    }

    /// The body of the response. That of an error has a `status`.
    fn call(&self, method: &str, path: &str, body: &Value) -> Value {
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--noproxy", "*", "-X", method, "--oauth2-bearer", &self.token, "-d", &body.to_string()]);
        curl.arg("--cacert").arg(self.lab.folder().join("central/vendor-root.pem"));
        let output = curl.arg(self.lab.at_central(&format!("/api/v1{path}"))).output().unwrap();
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"))
    }

    fn subscribe(&self, status: &str, quantity: u64) {
        let state = json!({
            "customer": "cus_1", "customer_name": "R&D / West", "status": status, "paid_until": "2090-01-31",
            "items": [{"tag": "STUDIO", "quantity": quantity}],
        });
        let response = self.call("PUT", "/subscriptions/sub_1", &state);
        assert_eq!(response["subscription"]["status"], "active", "{response}");
    }

    fn host(&self) -> Value {
        self.call("POST", "/hosting/customers", &json!({"customer": "cus_1"}))
    }
}

#[test]
fn a_website_hosts_a_trial_and_each_change_reaches_the_cluster() {
    let lab = Lab::start();
    lab.central(&["catalog", "set", "STUDIO", "--name", "Studio"]);
    let website = Api::new(&lab, "--billing");
    website.subscribe("trial", 2);
    assert_eq!(website.host()["status"], 409, "central has no cluster yet");

    let said = set_cluster(&lab, "viewer", "read-only");
    assert!(said.contains("--role system-administrator"), "{said}");
    assert_eq!(state(&lab)["endpoints"], json!([]));
    let said = set_cluster(&lab, "hosting", "system-operator");
    assert!(said.starts_with("Central hosts customers on"), "{said}");
    assert_eq!(website.call("DELETE", "/hosting", &json!({}))["status"], 403);
    let customer = Api::new(&lab, "--smart-account 'R&D / West'");
    assert_eq!(customer.host()["status"], 403);

    let [first, second] = std::thread::scope(|scope| {
        [(); 2]
            .map(|()| scope.spawn(|| website.call("POST", "/hosting/customers", &json!({"customer": "cus_1"}))))
            .map(|call| call.join().unwrap())
    });
    assert_eq!(first, second, "a double click must not create two accounts or tokens");
    let connection = first["hosted"]["connection"].as_str().unwrap_or_else(|| panic!("{first}"));
    register(&lab, "west", &format!("LICRAFT_CONNECTION='{connection}' licraft agent register"));
    asks(&lab, "west", 2, "Authorized");
    asks(&lab, "west", 5, "Out of Compliance");

    website.subscribe("active", 5);
    until_delivered(&lab);
    asks(&lab, "west", 5, "Authorized");
    lab.central(&["catalog", "set", "STUDIO", "--name", "Studio Max", "--yes"]);
    until_delivered(&lab);
    let account = first["hosted"]["account"].as_str().unwrap();
    assert!(lab.run(PRIMARY, &["license", "list", "--account", account]).contains("Studio Max"));

    survives_an_outage(&lab, &website);
    assert_eq!(website.host(), first);
    let tokens = lab.json(PRIMARY, &["token", "list", "--account", account]);
    lab.run(PRIMARY, &["token", "revoke", &tokens[0]["id"].to_string(), "--yes"]);
    let replaced = website.host();
    assert!(replaced["hosted"]["connection"].as_str().is_some_and(|new| new != connection), "{replaced}");
    resumes_an_interrupted_setup(&lab);

    let key = std::fs::read_to_string(lab.path("hosting.pem")).unwrap();
    let key_line = key.lines().skip_while(|line| !line.contains("PRIVATE KEY")).nth(1).unwrap();
    let store =
        std::fs::read_dir(lab.folder().join("central")).unwrap().flat_map(|file| std::fs::read(file.unwrap().path()));
    let stored: String = store.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).collect();
    assert!(stored.contains("hosting-add") && !stored.contains(key_line) && !stored.contains(connection));
    lab.central(&["hosting", "remove", "--yes"]);
    assert_eq!(website.host()["status"], 409);
}

fn survives_an_outage(lab: &Lab, website: &Api) {
    lab.signal(SECONDARY, Signal::STOP);
    website.subscribe("active", 9);
    until("the failure", || state(lab)["pending"][0]["failure"].is_string());
    lab.signal(SECONDARY, Signal::CONT);
    until_delivered(lab);
    asks(lab, "west", 9, "Authorized");
    assert_eq!(central(lab, "server events -o plain").matches("hosting-failed").count(), 1);
}

fn resumes_an_interrupted_setup(lab: &Lab) {
    let sell = |quantity: u64| {
        central(lab, &format!("subscription set SUB-2 --customer South --item STUDIO={quantity} --perpetual"))
    };
    sell(2);
    let host = || central(lab, "hosting add South");
    // The first run stops half way.
    lab.run(PRIMARY, &["settings", "set", "central-url", ""]);
    let said = host();
    assert!(said.contains("repeat this command"), "{said}");
    lab.run(PRIMARY, &["settings", "set", "central-url", &lab.at_central("")]);
    let said = host();
    assert!(said.starts_with("Your cluster serves South/"), "{said}");
    register(lab, "south", &format!("{} licraft agent register", said.lines().nth(1).unwrap()));
    assert!(lab.run(PRIMARY, &["sync", "schedule", "--account", "South"]).contains("daily"));
    sell(4);
    until_delivered(lab);
    asks(lab, "south", 4, "Authorized");
}
