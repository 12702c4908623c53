//! License models from the vendor's order to a failover.

use testkit::cluster::{Cluster, PRIMARY, SECONDARY, VIP, text, until};

#[test]
fn seats_stay_with_running_products_through_a_failover() {
    let mut cluster = Cluster::deployed(VIP);
    cluster.licensed();
    let order = "central entitle --smart-account Corp --virtual-account TEST-1 --license BASE --name Base --quantity 2 \
                 --perpetual --overage refuse --lease 15 --borrow 7 --attribute edition=pro";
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

    cluster.register("travels");
    let job = ["--timeout", "5", "--license", "BASE=1", "--", "true"];
    let before_trip = cluster.agent_command("travels", "run", &job).env("LICRAFT_BORROW", "3").output().unwrap();
    assert!(String::from_utf8_lossy(&before_trip.stderr).contains("BASE is borrowed until"), "{before_trip:?}");
    cluster.kill(SECONDARY);
    let on_trip = cluster.try_agent("travels", "run", &job);
    assert!(on_trip.status.success(), "{on_trip:?}");
}

#[test]
fn reports_files_and_conversions_survive_a_failover_and_a_new_address() {
    let mut cluster = Cluster::deployed(VIP);
    cluster.licensed();
    let stick = tempfile::tempdir().unwrap();
    let [request, answer, report, done, authority] = ["1.json", "1.answer.json", "2.json", "3.json", "ca.pem"]
        .map(|name| testkit::cluster::path(&stick.path().join(name)));
    cluster.register("online");
    cluster.agent("online", "measure", &["BASE=40"]);
    cluster.agent("online", "report", &[]);
    cluster.agent("online", "request", &["--license", "BASE=3", "--to-file", &request]);
    cluster.run(SECONDARY, &["instance", "respond", &request]);
    assert!(cluster.agent("online", "import", &[&answer]).contains("borrowed until"));
    cluster.agent("offline", "measure", &["BASE=2", "--sn", "2", "--host-name", "offline"]);
    cluster.agent("offline", "report", &["--to-file", &report]);
    assert!(cluster.ends(PRIMARY, &["instance", "respond", &report]).1.contains("name the account"));
    cluster.run(PRIMARY, &["instance", "respond", &report, "--account", "TEST-1"]);
    cluster.central(&[
        "central",
        "legacy-license",
        "set",
        "--file",
        &request,
        "--license",
        "NEW",
        "--name",
        "New",
        "--quantity",
        "7",
        "--perpetual",
    ]);

    cluster.kill(PRIMARY);
    cluster.held_by(SECONDARY, SECONDARY);
    let records = |cluster: &Cluster, product, verb, args: &[&str]| {
        let status = cluster.agent(product, verb, &[args, &["-o", "json"]].concat());
        serde_json::from_str::<serde_json::Value>(&status).unwrap()["usageRecords"].clone()
    };
    assert_eq!((records(&cluster, "online", "report", &[]), cluster.in_use(SECONDARY)), (1.into(), 3));
    let add = ["conversion", "add", &request, "--account", "TEST-1"];
    assert!(cluster.run(SECONDARY, &add).contains("New (7 perpetual)"));
    cluster.run(SECONDARY, &["conversion", "start", "--account", "TEST-1", "--yes"]);
    assert_eq!(cluster.ends(SECONDARY, &add).0, Some(1));
    cluster.run(SECONDARY, &["report", "download", "offline", &done]);
    assert_eq!([records(&cluster, "online", "report", &[]), records(&cluster, "offline", "import", &[&done])], [0, 0]);
    assert!(cluster.central(&["central", "usage"]).contains(" 42 "));

    // Without central, a product reaches the new address.
    cluster.kill(testkit::cluster::CENTRAL);
    cluster.start(PRIMARY);
    cluster.normal();
    std::fs::write(&authority, text(&cluster.json(SECONDARY, &["cert", "show"]), "authorities")).unwrap();
    cluster.run(SECONDARY, &["ha", "deploy", "--vip", "10.77.0.13", "--yes"]);
    cluster.agent("online", "release", &["--url", "https://10.77.0.13/SmartTransport", "--ca", &authority]);
}
