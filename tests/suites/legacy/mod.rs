//! Data of licraft `37524fa` has a way in. The real program has made the data: see `golden/37524fa/make.py`.

mod live;
mod requests;
mod shown;
mod site;
mod unreadable;

use serde_json::json;
use shown::Words;
use site::{Site, VIP};
use std::fs;

#[test]
fn a_single_server_converts_when_it_starts_with_all_that_is_only_in_its_log() {
    let site = Site::committed();
    // Some keep the node file or a note in the data folder.
    fs::write(site.path("single/notes.txt"), "mine").unwrap();
    let before = site.files("single");
    let node = site.serving("single");
    shown::compare(&site.shown["single"], Words::Today, |words| node.json(words));
    assert!(node.signs_in("late") && node.json("event list").to_string().contains("Pair standbys and witnesses again"));
    let (Ok(doctor) | Err(doctor)) = node.output("doctor");
    assert!(doctor.contains("all totals equal a recount over 2 product instances"), "{doctor}");
    for product in ["newest", "readmitted"] {
        node.agent(testkit::program(), "renew", product);
    }

    let kept = node.json("ha set-aside list");
    assert!(kept[1]["why"].as_str().unwrap().contains("was converted"), "{kept}");
    let mut now = site.files(&format!("single/set-aside/{}", kept[1]["name"].as_str().unwrap()));
    now.retain(|name, _| name != "why.txt" && name != "label.json");
    now.insert("notes.txt".into(), site.files("single")["notes.txt"]);
    assert_eq!(now, before, "the old data is set aside as it was");

    node.json("virtual-account create After --account BRANCH");
    drop(node);
    let node = site.serving("single");
    assert_eq!(node.json("ha set-aside list"), kept, "it converts once");
    node.json("virtual-account delete After --account BRANCH --yes");
}

#[test]
fn a_crash_at_any_step_of_the_conversion_loses_nothing() {
    let done = Site::committed();
    let name = done.serving("single").json("ha set-aside list")[1]["name"].as_str().unwrap().to_owned();
    // Each step puts the files where a crash would have left them.
    let old = format!("set-aside/{name}");
    let new = "cluster-ca.* node.* sealing.key raft store.made";
    let back = format!("mkdir set-aside/upgrade.restoring; mv {new} set-aside/upgrade.restoring");
    for step in [
        format!(
            "mkdir -p set-aside/upgrade.copying set-aside/image.copying/half; mv {new} set-aside/upgrade.copying; rm {old}/why.txt {old}/label.json; mv {old}/* .; rmdir {old}"
        ),
        format!(
            "{back}; rm {old}/why.txt {old}/label.json; mv {old}/node.json {old}/raft .; mv {old} {old}.unfinished"
        ),
        back.clone(),
        "mkdir set-aside/upgrade.returning; mv raft sealing.key set-aside/upgrade.returning".to_owned(),
    ] {
        let site = Site::committed();
        site.shell(&format!(
            "rm -r single; cp -a --sparse=always {} .; cd single; rm -f last-service; {step}",
            done.path("single").display()
        ));
        let node = site.serving("single");
        assert_eq!(node.json("instance list").as_array().unwrap().len(), 2, "{step}");
        let kept = node.json("ha set-aside list");
        assert_eq!(kept.as_array().unwrap().len(), 2, "{step}: {kept}");
        let kept = site.files(&format!("single/set-aside/{}", kept[1]["name"].as_str().unwrap()));
        let mut both = [kept, done.files(&format!("single/{old}"))];
        // The label has the name of its folder.
        assert!(both.iter_mut().all(|files| files.remove("label.json").is_some()), "{step}");
        assert_eq!(both[0], both[1], "{step}");
    }
}

#[test]
fn the_chosen_node_of_a_cluster_converts_and_its_products_and_accounts_go_on() {
    let site = Site::committed();
    let node = site.waiting("primary-node", "This one was active until");
    assert!(node.refused("account list").contains("an older version of licraft (37524fa)"));
    assert!(node.refused("ha start").contains("licraft ha promote"));
    assert!(node.json("ha promote --yes").is_object());
    shown::compare(&site.shown["cluster"], Words::Then, |words| node.json(words));
    assert_eq!(node.json("ha status")["vip"], json!({ "addresses": [VIP], "holder": "primary-node" }));
    assert!(node.signs_in("admin") && node.signs_in("bob") && !node.signs_in("tom"));

    // Before central has certified the account again, after that, and with all new keys.
    node.agent(testkit::program(), "request --license BASE=1", "plain");
    let certified = node.json("cert show")["expires"].clone();
    for before in ["cert show", "cert rotate-keys --yes"] {
        node.json(before);
        node.synchronize_by_file("TEST");
        node.agent(testkit::program(), "renew", "plain");
    }
    assert_ne!(node.json("cert show")["expires"], certified, "central has issued a new certificate for products");
    node.agent(testkit::program(), "renew --id --new-key", "stack");
    let state = fs::read_to_string(site.path("products/plain/agent.json")).unwrap();
    assert!(state.contains("licraft:account:"), "the product has learned its account");
    node.register_new_product();
    node.synchronize_by_file("PAUSED");
}

#[test]
fn the_log_alone_gives_what_the_old_program_showed() {
    let site = Site::committed();
    fs::remove_dir_all(site.path("cluster/secondary-node/raft/image/1")).unwrap();
    let node = site.waiting("secondary-node", "This one was a standby");
    assert!(node.refused("ha promote --yes").contains("--accept-data-loss"));
    node.json("ha promote --yes --accept-data-loss");
    shown::compare(&site.shown["cluster"], Words::Today, |words| node.json(words));
    assert!(node.signs_in("ann"));
}

#[test]
fn a_witness_says_what_it_has_and_keeps_it() {
    let site = Site::committed();
    let before = site.files("cluster/witness");
    let node = site.waiting("witness", "--witness");
    assert!(node.refused("ha promote --yes --accept-data-loss").contains("a witness has no keys"));
    drop(node);
    assert_eq!(site.files("cluster/witness"), before);
}

#[test]
fn a_backup_verifies_and_restores() {
    let site = Site::committed();
    let file = "cluster.backup --passphrase-file password";
    shown::compare(&json!({ "backup verify": site.shown["backup"] }), Words::Then, |words| {
        site.json(&format!("{words} {file}"))
    });
    let said = site.output(testkit::program(), &format!("backup verify {file}")).unwrap();
    assert!(said.contains("An older version of licraft (37524fa) saved it"), "{said}");

    let node = site.waiting("primary-node", "licraft ha promote");
    node.json(&format!("backup restore {file} --replace --yes"));
    let mut expected = site.shown["cluster"].clone();
    // A restore keeps no history of the nodes, and no virtual address.
    expected["settings get"].as_array_mut().unwrap().retain(|row| row["setting"] != "vip");
    expected.as_object_mut().unwrap().remove("ha history");
    // So the name in the certificate becomes the address of the node.
    let mut settings = expected["settings get"].as_array_mut().unwrap().iter_mut();
    settings.find(|row| row["setting"] == "host-common-name").unwrap()["value"] = json!("127.0.37.5");
    expected["cert show"]["common_name"] = json!("127.0.37.5");
    shown::compare(&expected, Words::Then, |words| node.json(words));
    assert!(node.signs_in("ann"));
    node.agent(testkit::program(), "renew", "moved");

    node.json("sync export-request refused.json --account TEST");
    let refusal = site.refused("central --dir central respond refused.json none.json");
    let readopt = refusal.split('`').find_map(|part| part.strip_prefix("licraft central ")).unwrap();
    site.json(&format!("central --dir central {readopt} --yes"));
    node.synchronize_by_file("TEST");
    node.agent(testkit::program(), "renew", "moved");
}

#[test]
fn centrals_folder_opens_once_with_all_records_and_its_old_store_is_kept() {
    let site = Site::committed();
    site.shell("mkdir central/backups; echo half > central/backups/before-upgrade.backup1.unfinished");
    shown::compare(&site.shown["central"], Words::Then, |words| {
        let words = words.replace("account list", "customer list").replace("order list", "order changes");
        site.json(&format!("central --dir central {words}"))
    });
    site.json("central --dir central audit verify");
    assert!(!site.path("central/backups/before-upgrade.backup1.unfinished").exists());
    site.json("central --dir before restore central/backups/before-upgrade.backup");
    let meta = central::Store::open(&site.path("before")).unwrap().bytes("meta").unwrap().unwrap();
    assert!(!String::from_utf8(meta).unwrap().contains("copy"), "it is the old store");

    let central = site.central();
    assert!(central.signs_in("seller") && central.signs_in("buyer") && !central.signs_in("nobody"));
    let refusal = site.refused("central --dir central respond request.json response.json");
    assert!(refusal.contains("an older version of licraft (37524fa) has written the request"), "{refusal}");
}

#[test]
fn an_exported_audit_log_still_verifies() {
    let site = Site::committed();
    let mut entries = site.shown["cluster"]["audit export"].as_array().unwrap().clone();
    let write = |entries: &[serde_json::Value]| {
        fs::write(site.path("audit"), entries.iter().map(|entry| format!("{entry}\n")).collect::<String>()).unwrap();
    };
    write(&entries);
    assert_eq!(site.json("audit verify --file audit")["last"], entries.len());
    entries[3]["at_ms"] = 1.into();
    write(&entries);
    assert!(site.refused("audit verify --file audit").contains("at entry 4"));
}
