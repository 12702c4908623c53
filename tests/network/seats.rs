//! Floating seats from the vendor's order to a failover.

use super::cluster::{Cluster, PRIMARY, SECONDARY, VIP, text, until};

#[test]
fn seats_stay_with_running_products_through_a_failover() {
    let Some(mut cluster) = Cluster::deployed(VIP) else { return };
    cluster.licensed();
    let order = "central entitle --smart-account Corp --virtual-account TEST-1 --license BASE --name Base --quantity 2 \
                 --over-use refuse --lease 15 --attribute edition=pro";
    cluster.central(&order.split(' ').collect::<Vec<_>>());
    cluster.run(PRIMARY, &["sync", "now", "--account", "TEST-1"]);
    assert!(cluster.run(PRIMARY, &["license", "show", "BASE"]).contains("edition=pro"));
    for product in ["stays", "dies"] {
        cluster.register(product);
        assert!(cluster.agent(product, "request", &["--license", "BASE=1"]).contains("edition=pro"));
        cluster.run_agent(product);
    }
    cluster.register("waits");
    let refused = cluster.try_agent("waits", "request", &["--license", "BASE=1"]);
    assert!(!refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("free: 0"), "{refused:?}");
    cluster.run_agent("waits");
    let before = cluster.json(PRIMARY, &["seat", "list"]);

    cluster.kill("dies");
    cluster.kill(PRIMARY);
    cluster.held_by(SECONDARY, SECONDARY);
    let holders = |cluster: &Cluster| {
        let seats = cluster.json(SECONDARY, &["seat", "list"]);
        seats.as_array().unwrap().iter().map(|seat| text(seat, "instance")).collect::<Vec<_>>()
    };
    until("the seat is free", || !holders(&cluster).contains(&"dies".to_owned()));
    until("the waiting product has it", || holders(&cluster) == ["stays", "waits"]);
    assert_eq!(cluster.json(SECONDARY, &["seat", "list"])[0], before[0], "it was never without its seat");

    assert_eq!(cluster.terminate("stays"), Some(0));
    cluster.kill("waits");
    cluster.run(SECONDARY, &["seat", "free", "waits", "Base", "--yes"]);
    assert_eq!(holders(&cluster), [""; 0]);
    assert!(!cluster.run(SECONDARY, &["alert", "list"]).to_lowercase().contains("duplicate"));
}
