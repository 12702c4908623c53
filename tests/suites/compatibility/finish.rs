//! Today's program keeps the data of release 0.1 in its version until the upgrade is finished.

use super::story;
use testkit::pins::{NODES, RELEASES, Site};
use testkit::wait::until;

/// A running site, and when its upgrade finishes.
fn upgraded() -> (Site, String) {
    let mut site = Site::unpack(testkit::program().as_ref(), &story::pinned(&RELEASES[0]));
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
    assert_eq!(backup::Backup::read("", copy).unwrap().state.data_version(), 2);
    assert!(!site.path("witness/backups").exists());
}

#[track_caller]
fn refused(site: &mut Site, line: &str, why: &str) {
    let said = site.attempt(line).1;
    assert!(said.as_ref().is_some_and(|said| said.contains(why)), "{line}: {said:?}");
}

#[test]
fn what_needs_the_new_data_waits_for_the_operator_and_says_so() {
    let (mut site, _) = upgraded();
    site.play(&story::part("go on"));
    site.play("central entitle --smart-account Example --virtual-account Headquarters --license LATE --name Late --quantity 1 --grace 5");
    site.play("central init --dir other-central --name Other");
    let new = [
        "settings set failover-timing moderate",
        "sync now --account TEST",
        "vendor add @other-central/vendor-root.pem",
    ];
    new.iter().for_each(|line| refused(&mut site, line, "`licraft ha upgrade --finish`"));
    site.play("sync export-request new.request --account TEST\ncentral respond new.request new.response");
    refused(&mut site, "sync import-response new.response --dry-run", "`licraft ha upgrade --finish`");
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
    site.play(&new.join("\n"));
    assert_copy_from_before(&site);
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
