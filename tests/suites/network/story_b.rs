//! Story B: products through failover and fallback.

use super::story_a::served_by;
use serde_json::Value;
use std::collections::BTreeMap;
use testkit::cluster::{Cluster, FQDN, PRIMARY, SECONDARY, Topology, VIP, text, until};
use testkit::observer::Observer;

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

#[test]
fn products_through_failover_and_fallback() {
    for topology in Topology::wanted() {
        let mut cluster = Cluster::of(*topology);
        let observer = Observer::start(&cluster);
        play(&mut cluster);
        observer.end().one_by_one(&[PRIMARY, SECONDARY, PRIMARY]);
    }
}

/// [`VIP`] is the virtual address of the cluster, or its balancer.
pub fn play(cluster: &mut Cluster) {
    cluster.licensed_for(&NOTHING);

    named(cluster);

    // 2. Two products use licenses through the virtual address that were not purchased. They are
    // granted, but out of compliance.
    bring_in(cluster, "infra-1", &[("BASE", 1), ("LIFECYCLE", 34)]);
    bring_in(cluster, "calls-1", &[("ENHANCED", 3), ("ENHANCED_PLUS", 1), ("TELEPRESENCE_ROOM", 1)]);
    let first = [("Base", 1), ("Lifecycle", 34), ("Enhanced", 3), ("Enhanced Plus", 1), ("Telepresence Room", 1)];
    totals(cluster, PRIMARY, &first);
    let before = instances(cluster, PRIMARY);

    // 3. The primary is stopped; two more register during the outage.
    cluster.run(PRIMARY, &["ha", "stop", "--yes"]);
    bring_in(cluster, "infra-2", &[("ASSURANCE", 2), ("BASE", 1), ("LIFECYCLE", 14)]);
    bring_in(cluster, "calls-2", &[("BASIC", 2), ("ENHANCED", 44), ("ESSENTIAL", 4)]);

    // 4. Four products; the older two keep their last contact; the totals are exact.
    let all = [
        ("Assurance", 2),
        ("Base", 2),
        ("Lifecycle", 48),
        ("Basic", 2),
        ("Enhanced", 47),
        ("Enhanced Plus", 1),
        ("Essential", 4),
        ("Telepresence Room", 1),
    ];
    totals(cluster, SECONDARY, &all);
    let during = instances(cluster, SECONDARY);
    assert_eq!(during.len(), 4);
    assert!(before.iter().all(|(name, row)| during[name] == *row), "{before:#?}\n{during:#?}");

    // 5. The primary is back, then fallback: the same four, the same totals.
    cluster.run(PRIMARY, &["ha", "start"]);
    cluster.normal();
    cluster.run(SECONDARY, &["ha", "stop", "--yes"]);
    served_by(cluster, PRIMARY, PRIMARY);
    totals(cluster, PRIMARY, &all);
    assert_eq!(instances(cluster, PRIMARY), during);
    // The products continue without any action.
    cluster.agent("infra-1", "renew", &["--timeout", "30"]);
    cluster.run(SECONDARY, &["ha", "start"]);
    cluster.normal();
    totals(cluster, PRIMARY, &all);
}

/// Step 1: the host common name is the virtual address. Then it is changed to a name, which needs no synchronization.
fn named(cluster: &Cluster) {
    let certificate = || cluster.json(PRIMARY, &["cert", "show"]);
    assert_eq!(text(&certificate(), "commonName"), VIP);

    cluster.lab.name(FQDN, VIP);
    let said = cluster.register_refused("too-early", FQDN);
    assert!(said.contains(FQDN) && said.contains(VIP), "both names should be in: {said}");

    cluster.run(PRIMARY, &["cert", "set-common-name", FQDN]);
    assert_eq!(text(&certificate(), "commonName"), FQDN);
    assert!(!cluster.run(PRIMARY, &["alert", "list"]).contains("common-name-pending"));
    // The name works as soon as the listeners have the new certificate.
    until("an answer under the new name", || cluster.ready(FQDN) == Some(200));
}

/// A product registers and requests its licenses. Its status shows the result.
fn bring_in(cluster: &Cluster, product: &str, licenses: &[(&str, u64)]) {
    cluster.register(product);
    cluster.request_all(product, licenses);
    let status = cluster.agent(product, "status", &[]);
    for (what, says) in
        [("Registration", "Registered"), ("Authorization", "Out of Compliance"), ("Local Account", "TEST-1")]
    {
        assert!(status.lines().any(|line| line.contains(what) && line.contains(says)), "no {what} {says} in\n{status}");
    }
}

/// The licenses in use are exactly these. None is covered, and each has an alert.
fn totals(cluster: &Cluster, node: &str, expected: &[(&str, u64)]) {
    let rows = cluster.json(node, &["license", "list"]);
    let used = rows.as_array().unwrap().iter().filter(|row| row["inUse"] != 0);
    let used: BTreeMap<String, (i64, i64)> =
        used.map(|row| (text(row, "license"), (number(row, "inUse"), number(row, "balance")))).collect();
    let wanted = expected.iter().map(|(name, count)| ((*name).to_owned(), (*count as i64, -(*count as i64)))).collect();
    assert_eq!(used, wanted, "{rows:#}");
    let alerts = cluster.run(node, &["alert", "list"]);
    assert_eq!(alerts.matches("insufficient-licenses").count(), expected.len(), "{alerts}");
}

fn number(row: &Value, member: &str) -> i64 {
    row[member].as_i64().unwrap_or_else(|| panic!("no {member} in {row}"))
}

/// The product instances, by name.
fn instances(cluster: &Cluster, node: &str) -> BTreeMap<String, Value> {
    let rows = cluster.json(node, &["instance", "list"]);
    rows.as_array().unwrap().iter().map(|row| (text(row, "name"), row.clone())).collect()
}
