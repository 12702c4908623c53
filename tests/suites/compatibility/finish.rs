//! Today's program keeps the data of the last release in its version until the upgrade is finished.

use super::story;
use testkit::pins::{NODES, Release, Site};
use testkit::wait::until;

/// A running site, and when its upgrade finishes.
fn upgraded() -> (Site, String) {
    let mut site = Site::unpack(testkit::program().as_ref(), &story::pinned(Release::previous()));
    story::start(&mut site);
    site.play("settings set upgrade-days 2");
    let mut finishes = None;
    until("a time for the end", || {
        finishes = site.json("ha status")["upgrade"]["finishes"].as_str().map(str::to_owned);
        finishes.is_some()
    });
    (site, finishes.unwrap())
}

/// The node that has finished the upgrade has the data in its old format.
fn assert_copy_from_before(site: &Site) {
    let files = NODES.map(|node| site.path(node).join("backups/before-upgrade.backup"));
    let copy = files.iter().find_map(|file| std::fs::File::open(file).ok()).expect("a copy from before the upgrade");
    assert_eq!(backup::Backup::read("", copy).unwrap().state.data_version(), license::OLDEST_DATA_VERSION);
    assert!(!site.path("witness/backups").exists());
}

fn until_purged(site: &Site, version: u64) {
    let is_purged = |node: &&str| store::Store::base_version(&site.path(node).join("raft")).unwrap() == Some(version);
    until("logs that begin at this version", || NODES.iter().all(is_purged));
}

#[track_caller]
fn refused(site: &mut Site, line: &str, why: &str) {
    let said = site.attempt(line).1;
    assert!(said.as_ref().is_some_and(|said| said.contains(why)), "{line}: {said:?}");
}

#[test]
fn the_operator_finishes_an_upgrade_and_no_log_keeps_its_old_entries() {
    let (mut site, _) = upgraded();
    until_purged(&site, license::OLDEST_DATA_VERSION);
    refused(&mut site, "ha upgrade --finish", "only by restoring a backup");
    refused(&mut site, "@witness ha upgrade --finish --yes", "a witness cannot make changes");
    site.play("ha upgrade --finish --dry-run\nstop witness\nuntil upgrade.waits_for.0=witness ha status");
    refused(&mut site, "ha upgrade --finish --yes", "cannot be finished yet");
    site.play(
        "start witness
         until upgrade.waits_for=[] ha status
         @secondary-node ha upgrade --finish --yes
         until upgrade=null ha status",
    );
    assert_copy_from_before(&site);

    until_purged(&site, license::DATA_VERSION);
    let instances = site.json("instance list");
    site.play("stop witness secondary-node primary-node");
    for node in NODES {
        let store = site.path(node).join("raft");
        let found = store::inspect(&store).unwrap();
        let snapshots = std::fs::read_dir(store.join("snapshots")).unwrap().map(|file| file.unwrap().path());
        let (meta, state) = store::read_snapshot(std::fs::File::open(snapshots.max().unwrap()).unwrap()).unwrap();
        assert_eq!(state.data_version(), license::DATA_VERSION, "{node}");
        // The first start has purged less, and the operations since then have taken more than five entries.
        let purged = found.log.unwrap().unwrap().purged.unwrap();
        assert!(purged.index + 5 >= meta.last_log_id.unwrap().index, "{node}: {purged}, {meta}");
        std::fs::remove_dir_all(store.join("image")).unwrap();
    }
    site.play("start primary-node secondary-node witness\nuntil cluster=normal ha status");
    assert_eq!(site.json("instance list").as_array().unwrap().len(), instances.as_array().unwrap().len());
}

#[test]
fn the_period_outlives_restarts_and_a_change_of_the_active_node() {
    let (mut site, finishes) = upgraded();
    site.pass_a_day();
    site.play("start primary-node secondary-node witness");
    story::activate(&mut site, "secondary-node");
    site.play(&format!("until upgrade.finishes={finishes} @secondary-node ha status"));
    site.pass_a_day();
    site.play(
        "start primary-node secondary-node witness\nuntil cluster=normal ha status\nuntil upgrade=null ha status",
    );
    assert!(site.json("event list").to_string().contains("An older licraft can no longer read"));
    assert_copy_from_before(&site);
}
