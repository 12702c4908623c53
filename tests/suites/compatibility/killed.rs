//! Today's binary recovers a single server of each release that was killed under load, and shows what the release
//! itself has recovered. `tests/data/golden/make-killed.py` makes these pins.

use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use store::inspect;
use testkit::pins::{RELEASES, Release, Site};
use testkit::wait::{PATIENCE, poll};

const STORE: &str = "primary-node/raft";

fn last_log_index(store: &Path) -> u64 {
    inspect(store).unwrap().log.unwrap().unwrap().last.unwrap().index
}

/// Unpacks the pin, and checks that its log has entries that its image lacks.
fn unpack(release: &Release) -> Site {
    let site = Site::unpack(testkit::program().as_ref(), &release.file("killed.tar.gz"));
    let image = inspect(&site.path(STORE)).unwrap().image.unwrap().unwrap().unwrap();
    let applied = image.position.applied.unwrap().index;
    assert!(applied < last_log_index(&site.path(STORE)), "the log of {} has no tail", release.name);
    site
}

/// Whether `today` has the pinned values. Objects may have more fields, and the order of a list does not matter.
fn includes(today: &Value, pinned: &Value) -> bool {
    match (today, pinned) {
        (Value::Object(today), Value::Object(pinned)) => {
            pinned.iter().all(|(name, value)| today.get(name).is_some_and(|found| includes(found, value)))
        }
        (Value::Array(today), Value::Array(pinned)) => {
            today.len() == pinned.len() && pinned.iter().all(|row| today.iter().any(|found| includes(found, row)))
        }
        _ => today == pinned,
    }
}

/// Starts the server, and compares the rows of each pinned command.
fn assert_recovers(mut site: Site, release: &Release) {
    let mut pinned = BTreeMap::<String, Vec<Value>>::new();
    for line in release.facts("shown-killed.txt") {
        let (command, row) = line.split_once(": ").unwrap();
        pinned.entry(command.to_owned()).or_default().push(serde_json::from_str(row).unwrap());
    }
    let last_index = last_log_index(&site.path(STORE));

    site.play("start primary-node\nuntil cluster=standalone ha status");
    for (command, rows) in pinned {
        let rows = Value::Array(rows);
        let mut today = Value::Null;
        let recovered = poll(PATIENCE, || {
            today = site.attempt(&command).0;
            includes(&today, &rows).then_some(())
        });
        assert!(recovered.is_some(), "`{command}` of {}\npinned: {rows}\ntoday: {today}", release.name);
    }

    if release.is_converted() {
        site.play("until upgrade=null ha status\nkept = ha set-aside list\nstop primary-node");
        let original = site.path(&site.fill("primary-node/set-aside/$kept.0.name/raft"));
        assert_eq!(last_log_index(&original), last_index, "the original of {}", release.name);
    }
}

#[test]
fn the_tail_of_the_log_of_a_killed_release_is_replayed() {
    for release in RELEASES {
        assert_recovers(unpack(release), release);
    }
}

#[test]
fn the_damaged_image_of_a_killed_release_is_rebuilt_from_its_log() {
    for release in RELEASES {
        let site = unpack(release);
        let images = site.path(STORE).join("image");
        let generation = fs::read_to_string(images.join("CURRENT")).unwrap();
        fs::write(images.join(generation.trim_end()).join("db"), [0xA5_u8; 9_000]).unwrap();
        let image = inspect(&site.path(STORE)).unwrap().image.unwrap();
        assert!(image.is_err(), "the image of {} is not damaged: {image:?}", release.name);
        assert_recovers(site, release);
    }
}
