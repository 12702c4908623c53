//! Synchronization with files: a site without a connection to central, and a change of the active node in between.

use serde_json::json;
use std::path::{Path, PathBuf};
use std::process::Command;
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, VIP, path};
use testkit::lab::succeeded;
use testkit::program;

/// The vendor, without a connection to the site.
struct Vendor(PathBuf);

impl Vendor {
    fn run(&self, args: &[&str]) -> String {
        let output = Command::new(program()).args(args).args(["--dir", &path(&self.0)]).output().unwrap();
        succeeded(&args.join(" "), output)
    }

    fn answer(&self, request: &Path, response: &Path) {
        self.run(&["central", "respond", &path(request), &path(response)]);
    }
}

#[test]
fn accounts_work_with_files_only_and_the_active_node_may_change_in_between() {
    let cluster = Cluster::deployed(VIP);
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str| dir.path().join(name);
    let vendor = Vendor(file("vendor"));
    vendor.run(&["central", "init", "--name", "Vendor"]);
    vendor.run(&["central", "customer", "create", "Corp", "--virtual-account", "TEST-1"]);
    let entitle = |quantity: &str| {
        let what = ["central", "entitle", "--license", "BASE", "--name", "Base", "--quantity", quantity, "--perpetual"];
        vendor.run(&[&what[..], &["--smart-account", "Corp", "--virtual-account", "TEST-1"]].concat())
    };
    entitle("5");
    let root = format!("@{}", path(&vendor.0.join("vendor-root.pem")));
    cluster.run(PRIMARY, &["settings", "set", "vendor-root", &root]);
    let bound = ["--smart-account", "Corp", "--virtual-account", "TEST-1"];
    vendor.run(&["central", "settings", "set", "public-host", "central.example.com"]);
    let made = vendor.run(&["central", "invite", "Corp", "-o", "json"]);
    let made: serde_json::Value = serde_json::from_str(&made).unwrap();
    let request = ["account", "request", "TEST-1", "--code", made["code"].as_str().unwrap()];
    cluster.run(PRIMARY, &[&request[..], &bound].concat());
    let said = cluster.run(PRIMARY, &["account", "approve", "TEST-1"]);
    assert!(said.contains("was approved") && said.contains("sync export-request"), "{said}");

    // The account is registered with files.
    let export = |node: &str, name: &str| cluster.run(node, &["sync", "export-request", &path(&file(name))]);
    let said = export(PRIMARY, "registration");
    assert!(said.contains("for the registration of account TEST-1"), "{said}");
    let again = cluster.refused(PRIMARY, &["sync", "export-request", &path(&file("registration"))]);
    assert!(again.contains("cannot be written") && again.contains("choose another name"), "{again}");
    vendor.answer(&file("registration"), &file("registered"));
    let import = |node: &str, name: &str| cluster.run(node, &["sync", "import-response", &path(&file(name))]);
    let preview =
        |node: &str, name: &str| cluster.json(node, &["sync", "import-response", &path(&file(name)), "--dry-run"]);
    let changes = preview(PRIMARY, "registered");
    assert_eq!((&changes[0]["license"], &changes[0]["purchasedAfter"]), (&json!("Base"), &json!(5)), "{changes}");
    assert_eq!(cluster.json(PRIMARY, &["account", "list"])[0]["status"], "approved", "a preview changed it");
    import(PRIMARY, "registered");
    assert_eq!(cluster.json(PRIMARY, &["account", "list"])[0]["status"], "active");

    // A synchronization starts with an export, survives a change of the active node, and ends with an import there.
    export(PRIMARY, "first");
    cluster.run(PRIMARY, &["ha", "switchover"]);
    cluster.held_by(SECONDARY, SECONDARY);
    export(SECONDARY, "same");
    assert_eq!(std::fs::read(file("first")).unwrap(), std::fs::read(file("same")).unwrap(), "another request");
    entitle("7");
    let next_year = machine::now().plus(365 * license::Millis::DAY).day();
    let order = ["central", "order", "add", "--license", "BASE=3", "--first-day", &next_year, "--days", "1", "--yes"];
    vendor.run(&[&order[..], &bound].concat());
    vendor.answer(&file("first"), &file("answer"));
    let changes = preview(SECONDARY, "answer");
    assert_eq!((&changes[0]["purchased"], &changes[0]["purchasedAfter"]), (&json!(5), &json!(7)), "{changes}");
    let table = cluster.run(SECONDARY, &["sync", "import-response", &path(&file("answer")), "--dry-run"]);
    let later = ["Base", &next_year, &next_year, "5", "10"];
    assert!(table.lines().any(|line| line.split_whitespace().eq(later)), "{table}");
    let said = import(SECONDARY, "answer");
    assert!(said.contains("Account TEST-1 is synchronized"), "{said}");
    assert_eq!(cluster.json(SECONDARY, &["license", "list"])[0]["purchased"], 7);

    // Only the answer to the outstanding request is accepted. Other files are refused and change nothing.
    let refused = |name: &str, says: &str| {
        let said = cluster.refused(SECONDARY, &["sync", "import-response", &path(&file(name))]);
        assert!(said.contains("nothing has changed") && said.contains(says), "no {says:?} in\n{said}");
    };
    refused("answer", "no synchronization is pending");
    export(SECONDARY, "second");
    refused("answer", "another request");
    refused("second", "this is a synchronization request, not a response");
    std::fs::write(file("noise"), "what is this").unwrap();
    refused("noise", "not a licraft document");
    let mut forged = std::fs::read_to_string(file("answer")).unwrap();
    forged = forged.replace("\"payload\":\"", "\"payload\":\"A");
    std::fs::write(file("forged"), forged).unwrap();
    refused("forged", "");
    assert_eq!(cluster.json(SECONDARY, &["license", "list"])[0]["purchased"], 7);
    vendor.answer(&file("second"), &file("third"));
    import(SECONDARY, "third");
}
