//! Data that is older than the last release's is converted, as `docs/upgrade.md` says.

use super::{data, story};
use std::process::Command;
use testkit::pins::{Facts, NODES, Release, Site, broken, versions};

/// Starts central and these nodes of a pinned site, and waits until the primary serves.
pub fn start(site: &mut Site, release: &Release, nodes: &[&str]) {
    site.play(&format!("start central {}", nodes.join(" ")));
    if release.is_converted() {
        site.play("retry ha promote --yes\nuntil vip.holder=primary-node ha status");
    } else {
        story::activate(site, NODES[0]);
    }
}

/// Lets the other nodes join the converted one.
pub fn pair_again(site: &mut Site, release: &Release, nodes: &[&str]) {
    if !release.is_converted() {
        return;
    }
    for node in &nodes[1..] {
        let role = if *node == NODES[2] { "--witness" } else { "" };
        site.play("pairing = ha invite");
        site.play(&format!("@{node} ha join $pairing.joinAddress --code $pairing.code {role} --replace --yes"));
    }
    site.play(&format!("until failure_tolerance={} ha status", nodes.len() - 2));
    story::activate(site, NODES[0]);
}

/// Checks the pinned values, apart from what the newest data format version changes on purpose.
#[track_caller]
pub fn holds(release: &Release, pin: &str, today: &Facts) {
    let mut pinned = release.facts(pin);
    if release.is_converted() {
        pinned = pinned.into_iter().filter_map(after_conversion).collect();
    }
    if pin == "shown-pair.txt" {
        pinned = pinned.into_iter().map(compliance_by_use).collect();
    }
    assert_eq!(broken(&pinned, today), [""; 0], "{}", release.file(pin).display());
}

/// Nobody uses this license. Releases up to 0.7.0 called it out of compliance because a request was denied.
fn compliance_by_use(fact: String) -> String {
    let rows = ["6", "RECORDING", "Recording"];
    let is_status = rows.iter().any(|row| fact.starts_with(&format!("license list [{row}/2].status = ")));
    if is_status { fact.replace("out-of-compliance", "in-compliance") } else { fact }
}

fn after_conversion(fact: String) -> Option<String> {
    // An account with the former default schedule gets the new one.
    if fact.starts_with("sync status") {
        return (!fact.contains(".next = ")).then(|| fact.replace("on Sundays at 02:00 UTC", "daily at 02:00 UTC"));
    }
    // The standby is not paired again yet.
    if fact.starts_with("cert show .names[]") && (fact.ends_with(".10\"") || fact.contains(NODES[1])) {
        return None;
    }
    // Only a rule has denied this license, which raises no alert since version 10.
    let is_seat = ["7", "SEAT", "Seat"].iter().any(|row| fact.starts_with(&format!("license list [{row}/2].alerts[]")));
    (!(is_seat && fact.ends_with("\"Licenses Denied\""))).then_some(fact)
}

fn site_of_0_6_0(name: &str) -> (&'static Release, Site) {
    let release = Release::named("7dbed239");
    (release, Site::unpack(testkit::program().as_ref(), &release.file(&format!("{name}.tar.gz"))))
}

#[test]
fn only_data_that_is_older_than_the_previous_release_is_converted() {
    let row = versions::table().into_iter().find(|row| row.commit == Some(Release::previous().commit));
    assert_eq!(row.unwrap().data_version, Some(license::OLDEST_DATA_VERSION));
}

#[test]
fn members_wait_with_their_data_unchanged_and_a_standby_is_converted_only_on_request() {
    let (release, mut site) = site_of_0_6_0("pair");
    site.play("start primary-node secondary-node");
    for (node, role) in [("primary-node", "was active until"), ("secondary-node", "was a standby")] {
        testkit::wait::until(role, || site.attempt(&format!("@{node} ha status")).0.to_string().contains(role));
        assert!(site.attempt(&format!("@{node} account list")).1.unwrap().contains("data format 10"));
    }
    assert!(site.attempt("@secondary-node ha promote --yes").1.unwrap().contains("--accept-data-loss"));
    site.play("stop primary-node secondary-node");
    release.holds("pair-records.txt", &data::records(&site));

    site.play(
        "start secondary-node
         retry @secondary-node ha promote --yes --accept-data-loss
         until vip.holder=secondary-node @secondary-node ha status
         until upgrade=null @secondary-node ha status",
    );
    // Their holders may be unknown here.
    assert!(site.attempt("agent request --dir laptop --license SOLVER=1").1.unwrap().contains("seats-recovering"));
}

#[test]
fn a_single_server_converts_from_its_log_alone_and_again_from_the_original() {
    let (release, mut site) = site_of_0_6_0("hosting");
    let damage = "for file in primary-node/raft/image/*/db; do head -c 9000 /dev/urandom >$file; done";
    assert!(Command::new("sh").args(["-ec", damage]).current_dir(site.path("")).status().unwrap().success());
    site.play("start central primary-node\nuntil cluster=standalone ha status\nuntil upgrade=null ha status");
    let mut pinned = release.facts("shown-hosting.txt");
    // Replayed events have today's words.
    pinned.retain(|fact| !(fact.starts_with("event list") && fact.contains(".message = ")));
    assert_eq!(broken(&pinned, &data::shown(&mut site, "hosting")), [""; 0]);

    site.play(
        "virtual-account create Later --account TEST
         kept = ha set-aside list
         ha set-aside restore $kept.0.name --yes
         until cluster=standalone ha status
         until upgrade=null ha status
         audit verify",
    );
    assert!(!site.json("virtual-account list").to_string().contains("Later"));
    assert!(site.json("instance list").to_string().contains("desk"));
}
