//! Story B with a browser: products through failover and fallback.

use super::person::{Person, Rows};
use super::scene::Scene;
use std::collections::BTreeMap;
use testkit::cluster::{Cluster, FQDN, PRIMARY, SECONDARY, VIP, until};

/// Licenses of which the site has purchased none: tag, name, purchased.
const NOTHING: [(&str, &str, u64); 8] = [
    ("ASSURANCE", "Assurance", 0),
    ("BASE", "Base", 0),
    ("LIFECYCLE", "Lifecycle", 0),
    ("BASIC", "Basic", 0),
    ("ENHANCED", "Enhanced", 0),
    ("ENHANCED_PLUS", "Enhanced Plus", 0),
    ("ESSENTIAL", "Essential", 0),
    ("TELEPRESENCE_ROOM", "Telepresence Room", 0),
];
/// The licenses in use of two products, and of all four.
const FIRST: [(&str, u64); 5] =
    [("Base", 1), ("Lifecycle", 34), ("Enhanced", 3), ("Enhanced Plus", 1), ("Telepresence Room", 1)];
const ALL: [(&str, u64); 8] = [
    ("Assurance", 2),
    ("Base", 2),
    ("Lifecycle", 48),
    ("Basic", 2),
    ("Enhanced", 47),
    ("Enhanced Plus", 1),
    ("Essential", 4),
    ("Telepresence Room", 1),
];

#[test]
fn products_through_failover_and_fallback() {
    let mut scene = Scene::new("story-b", &NOTHING);
    let person = Person::new(&scene);
    person.begins(VIP, &scene.cluster.first_password);
    named(&person);
    scene.cluster.token = token(&person);
    let cluster = &scene.cluster;

    // 2. Two products use licenses through the virtual address that were not purchased. They are
    // granted, but out of compliance.
    bring_in(cluster, "infra-1", &[("BASE", 1), ("LIFECYCLE", 34)]);
    bring_in(cluster, "calls-1", &[("ENHANCED", 3), ("ENHANCED_PLUS", 1), ("TELEPRESENCE_ROOM", 1)]);
    totals(&person, &FIRST);
    person.station("04-two-products");
    let before = products(&person, &["calls-1", "infra-1"]);
    renamed_in_vain(&person);

    // 3. The primary is stopped; two more register during the outage.
    cluster.run(PRIMARY, &["ha", "stop", "--yes"]);
    bring_in(cluster, "infra-2", &[("ASSURANCE", 2), ("BASE", 1), ("LIFECYCLE", 14)]);
    bring_in(cluster, "calls-2", &[("BASIC", 2), ("ENHANCED", 44), ("ESSENTIAL", 4)]);

    // 4. Four products; the older two keep their last contact; the totals are exact.
    totals(&person, &ALL);
    person.until_says("Showing Page 1 of 1 (8 Records)");
    person.station_after_outage("06-failover-licenses");
    let during = products(&person, &["calls-1", "calls-2", "infra-1", "infra-2"]);
    person.station("07-failover-products");
    assert!(before.iter().all(|(name, row)| during[name] == *row), "{before:#?}\n{during:#?}");
    person.sees_cluster(&["Degraded The cluster is degraded. One of the cluster nodes is offline."]);

    // 5. The primary is back, then fallback: the same four, the same totals.
    cluster.run(PRIMARY, &["ha", "start"]);
    cluster.normal();
    cluster.run(SECONDARY, &["ha", "stop", "--yes"]);
    cluster.held_by(PRIMARY, PRIMARY);
    totals(&person, &ALL);
    person.station_after_outage("08-fallback-licenses");
    assert_eq!(products(&person, &["calls-1", "calls-2", "infra-1", "infra-2"]), during);
    person.station("09-fallback-products");
}

/// Step 1: the host common name is set on the security page, and is used at once.
fn named(person: &Person) {
    person.synchronizes("TEST-1");
    person.goes_to(&["Security"]);
    assert_eq!(person.facts("Host common name"), [VIP]);
    person.follows("Change host common name");
    person.enter("New host common name", FQDN);
    person.press("Save");
    person.until_says("Setting saved.");
    assert_eq!(person.facts("Host common name"), [FQDN]);
    assert!(person.facts("Pending").is_empty());
    person.station("02-name-in-force");
}

/// The page warns before it saves a name that products do not use.
fn renamed_in_vain(person: &Person) {
    person.goes_to(&["Security"]);
    person.follows("Change host common name");
    person.enter("New host common name", "other.lab.example");
    person.press("Save");
    person.until_says(&format!("The new certificate for other.lab.example will not contain {FQDN}."));
    person.until_says("Registered products (2): ");
    person.station("05-name-warning");
    person.follows("Cancel");
    assert_eq!(person.facts("Host common name"), [FQDN]);
    assert!(person.facts("Pending").is_empty());
}

/// Creates a registration token on the page of a virtual account, and copies it.
fn token(person: &Person) -> String {
    person.goes_to(&["Inventory"]);
    person.follows("Default");
    person.follows("New token");
    person.enter("Description", "the story's products");
    person.press("Create token");
    person.until_says("Waiting for the first product…");
    person.station("03-token");
    let permissions = serde_json::json!({ "permissions": ["clipboardReadWrite", "clipboardSanitizedWrite"] });
    person.devtools("Browser.grantPermissions", permissions);
    person.press("Copy Token");
    person.until_says("Copied");
    let copied = "navigator.clipboard.readText().then(arguments[0])";
    let copied = person.run_async(copied, vec![]).as_str().unwrap().to_owned();
    person.until_says(&copied);
    copied
}

/// A product registers and requests its licenses. Its status shows that it has them, and that they were not purchased.
fn bring_in(cluster: &Cluster, product: &str, licenses: &[(&str, u64)]) {
    cluster.register_at(product, FQDN);
    cluster.request_all(product, licenses);
    let status = cluster.agent(product, "status", &[]);
    assert!(status.contains("Registered") && status.contains("Out of Compliance"), "{status}");
}

/// Checks that the license page shows exactly these licenses in use, and that none of them is covered by a purchase.
fn totals(person: &Person, expected: &[(&str, u64)]) {
    person.goes_to(&["Inventory", "Licenses"]);
    let wanted: Rows = expected.iter().map(|(name, count)| ((*name).to_owned(), license(*count))).collect();
    until("the licenses in use", || {
        let mut shown = person.table(["License", "Balance"]);
        shown.retain(|_, row| row["In Use"] != "0");
        shown.values_mut().for_each(|row| row.retain(|column, _| COLUMNS.contains(&column.as_str())));
        shown == wanted
    });
}

const COLUMNS: [&str; 4] = ["Purchased", "In Use", "Balance", "Alerts"];

fn license(in_use: u64) -> BTreeMap<String, String> {
    let cells = ["0".into(), in_use.to_string(), format!("-{in_use}"), "Insufficient Licenses".into()];
    COLUMNS.map(str::to_owned).into_iter().zip(cells).collect()
}

/// Checks that the page lists exactly these product instances.
fn products(person: &Person, expected: &[&str]) -> Rows {
    person.goes_to(&["Inventory", "Product Instances"]);
    person.until_says(&format!("({} Records)", expected.len()));
    let rows = person.table(["Name", "Last Contact"]);
    assert!(rows.keys().eq(expected), "{rows:#?}");
    rows
}
