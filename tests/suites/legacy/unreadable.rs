//! Data that cannot be read is named for what it is: older, newer or damaged.

use super::site::Site;
use central::{Batch, Store};
use std::fs;

/// Checks that an error has exactly these of the three words.
fn names(error: &str, what: &[&str]) {
    let words: Vec<&str> = error.split(|c: char| !c.is_alphabetic()).collect();
    let found: Vec<&str> = ["older", "newer", "damaged"].into_iter().filter(|word| words.contains(word)).collect();
    assert_eq!(found, what, "{error}");
}

fn flip(site: &Site, file: &str, at: usize) {
    let mut bytes = fs::read(site.path(file)).unwrap();
    bytes[at] ^= 4;
    fs::write(site.path(file), bytes).unwrap();
}

#[test]
fn a_damaged_older_folder_is_left_as_it_is() {
    let damages: [fn(&Site); 5] = [
        |site| site.shell("truncate -s 600 single/raft/log/0000000000000001.wal"),
        |site| flip(site, "single/raft/log/0000000000000001.wal", 600),
        |site| flip(site, "single/sealing.key", 40),
        |site| site.shell("rm single/cluster-ca.key"),
        |site| site.shell("rm -r single/raft/image/* single/raft/snapshots/*"),
    ];
    for damage in damages {
        let site = Site::committed();
        damage(&site);
        let before = site.files("single");
        names(&site.refused(&site.node_words("single")), &["older", "damaged"]);
        assert_eq!(site.files("single"), before);
    }
}

#[test]
fn an_older_folder_that_is_in_use_is_not_converted() {
    let site = Site::committed();
    let lock = fs::File::open(site.path("single/raft/LOCK")).unwrap();
    lock.lock().unwrap();
    assert!(site.refused(&site.node_words("single")).contains("another licraft process uses it"));
}

#[test]
fn a_present_folder_is_newer_or_damaged() {
    let site = Site::committed();
    drop(site.serving("single"));
    site.shell("rm -r single/set-aside; mv single good");
    let newer = "echo 'licraft data, format 2' > raft/FORMAT";
    for (change, what) in [
        (newer, "newer"),
        (&format!("{newer}; echo '[]' > node.json"), "newer"),
        (&format!("{newer}; echo other > node.pem"), "newer"),
        ("echo rubbish > raft/FORMAT", "damaged"),
        ("echo '{' > node.json", "damaged"),
        ("sed -i '/BEGIN PRIVATE KEY/,/END PRIVATE KEY/d' node.pem", "damaged"),
        ("truncate -s 20 cluster-ca.key", "damaged"),
        ("truncate -s 20 sealing.key", "damaged"),
    ] {
        site.shell(&format!("rm -rf single; cp -a --sparse=always good single; cd single; {change}"));
        names(&site.refused(&site.node_words("single")), &[what]);
    }
}

#[test]
fn a_backup_is_newer_or_damaged() {
    let site = Site::committed();
    let verify = || site.refused("backup verify cluster.backup --passphrase-file password");
    // Byte 9 is in the format number, and the checksum of the head still fits the old number.
    for (places, what) in [(&[9][..], "damaged"), (&[9, 12], "newer"), (&[20_000], "damaged")] {
        places.iter().for_each(|at| flip(&site, "cluster.backup", *at));
        names(&verify(), &[what]);
        places.iter().for_each(|at| flip(&site, "cluster.backup", *at));
    }
    site.shell("truncate -s -1 cluster.backup");
    names(&verify(), &["damaged"]);
}

#[test]
fn centrals_folder_and_its_backup_are_newer_or_damaged() {
    let site = Site::committed();
    let put = |dir: &str, key: &str, value: &str| {
        let mut batch = Batch::default();
        batch.put_bytes(key, value.into());
        Store::open(&site.path(dir)).unwrap().commit(batch).unwrap();
    };
    let list = |dir: &str| site.refused(&format!("central --dir {dir} customer list"));
    site.shell("cp -a central old");
    put("old", "server\0broken", "{");
    names(&list("old"), &["older", "damaged"]);

    site.json("central --dir central customer list");
    site.shell("cp -a central good");
    let renew = || site.shell("rm -rf copy; cp -a good copy");
    let terms = r#"{"license":{"terms":[{"billing":"barter"}]}}"#;
    for (key, value, what) in [
        ("meta", r#"{"format":99,"counters":[]}"#, "newer"),
        ("entitlement\0Example\0Main\0X", terms, "newer"),
        ("meta", r#"{"format":1,"issuing":2,"copy":false}"#, "damaged"),
        ("smart-account\0Example", "{", "damaged"),
    ] {
        renew();
        put("copy", key, value);
        names(&list("copy"), &[what]);
    }
    for change in ["truncate -s 5000 store.redb", "echo rubbish > store.redb", "truncate -s 9 signer-2.key"] {
        renew();
        site.shell(&format!("cd copy; {change}"));
        names(&list("copy"), &["damaged"]);
    }
}

#[test]
fn an_agents_folder_is_newer_or_damaged() {
    let site = Site::committed();
    for (product, change, what) in [
        ("plain", r#"sed -i 's/"format": 1/"format": 3/' agent.json"#, &["newer"][..]),
        ("moved", "truncate -s 99 agent.json", &["damaged"]),
        ("stack", "rm key.pk8", &["older", "damaged"]),
    ] {
        site.shell(&format!("cd products/{product}; {change}"));
        names(&site.refused(&format!("agent status --dir products/{product}")), what);
    }
}
