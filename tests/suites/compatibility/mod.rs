//! What was released keeps working: the last release's interfaces, and the data that each release has written.
//! `testkit::pins` says how a release is pinned. What needs Go, Java or Python is in `agents/pins.rs`.

mod answers;
mod commands;
mod conversion;
mod counting;
mod data;
mod declarations;
mod finish;
mod killed;
mod rust;
mod schemas;
mod sites;
mod story;
mod update;
mod version_number;

use testkit::pins::{Facts, RELEASES, Release, broken, has_words, withdrawn};

#[test]
fn facts_can_only_be_added_and_demands_only_be_dropped() {
    let facts = |text: &str| text.split(", ").map(str::to_owned).collect::<Facts>();
    let pinned = facts("a, b, a needs x");
    assert_eq!(broken(&pinned, &facts("a, b, c, c needs x, a & c needs x")), [""; 0]);
    assert_eq!(broken(&pinned, &facts("a, a needs x")), ["gone: b"]);
    assert_eq!(broken(&pinned, &facts("a, b, b needs x, a & b needs x")), ["new: a & b needs x", "new: b needs x"]);
}

#[test]
fn each_release_that_has_pins_is_checked() {
    let folders =
        std::fs::read_dir("tests/data/golden").unwrap().map(Result::unwrap).filter(|entry| entry.path().is_dir());
    let names = folders.map(|folder| folder.file_name().into_string().unwrap());
    // The suite `legacy` checks the data without versions.
    let releases: Facts = names.filter(|name| name != "37524fa").collect();
    assert_eq!(releases, RELEASES.iter().map(|release| release.name.to_owned()).collect());
}

#[test]
fn only_interfaces_of_the_last_release_are_withdrawn() {
    assert!(has_words("licraft seat list --va: repeats", "--va") && !has_words("licraft seat list --value", "--va"));
    let pins = ["commands.txt", "central-openapi.txt", "grpc.txt"];
    let pinned: Facts = pins.iter().flat_map(|name| Release::last().facts(name)).collect();
    for words in withdrawn() {
        assert!(pinned.iter().any(|fact| has_words(fact, words)), "`{words}` is in none of {pins:?}");
    }
}
