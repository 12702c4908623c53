//! What a release has promised, in `tests/data/golden/RELEASE`: the stored data of every release, and the interfaces of
//! the last one. An interface is a set of facts, one on each line, and today's facts must include the pinned ones. A line
//! with the word `needs` is a demand on the user: it may go, but nothing that was released may get a new one.
//!
//! To pin a release, check out its commit, add it to [`RELEASES`], and run the tests of `compatibility` and
//! `agents::pins` with `LICRAFT_WRITE_GOLDEN=1`. That makes the missing files, and never replaces one. Then delete the
//! interfaces of the release before it. `tests/data/golden/make-killed.py BINARY tests/data/golden/RELEASE` makes the
//! pin of a server that was killed under load, and must run before those tests.

mod site;
pub mod versions;

pub use site::{NODES, Site};

/// The script with which each site starts.
pub const FIRST_DAY: &str = include_str!("pins/first-day.txt");

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

pub struct Release {
    pub name: &'static str,
    pub commit: &'static str,
    /// The pins that this release is the first to have.
    introduces: &'static [&'static str],
}

/// The last release before today's minor version. A cluster is upgraded from it node by node. `tests/runner` reads it
/// from here.
const PREVIOUS: &str = "2487c5e9";

/// Oldest first.
pub const RELEASES: &[Release] = &[
    Release { name: "0.1", commit: "2a76b35", introduces: &[] },
    Release { name: "ac8f484f", commit: "ac8f484f", introduces: &["shown-jobs.txt", "shown-sales.txt"] },
    Release { name: "ad3da48c", commit: "ad3da48c", introduces: &["shown-allocation.txt"] },
    Release { name: "32ffe58e", commit: "32ffe58e", introduces: &["pair.tar.gz"] },
    Release { name: "7dbed239", commit: "7dbed239", introduces: &["hosting.tar.gz", "dotnet agent"] },
    Release { name: "2487c5e9", commit: "2487c5e9", introduces: &[] },
    Release { name: "173bcf53", commit: "173bcf53", introduces: &["selling.tar.gz"] },
];

pub type Facts = BTreeSet<String>;

/// Between the things that a demand is about, and the demand.
const NEEDS: &str = " needs ";
/// Between those things.
const AND: &str = " & ";

impl Release {
    pub fn last() -> &'static Self {
        &RELEASES[RELEASES.len() - 1]
    }

    pub fn previous() -> &'static Self {
        Self::named(PREVIOUS)
    }

    /// Whether it is older than [`Self::previous`], so that today's program converts its data.
    pub fn is_converted(&self) -> bool {
        RELEASES.iter().take_while(|release| release.name != PREVIOUS).any(|release| release.name == self.name)
    }

    pub fn named(name: &str) -> &'static Self {
        RELEASES.iter().find(|release| release.name == name).unwrap_or_else(|| panic!("{name} is not pinned"))
    }

    pub fn file(&self, name: &str) -> PathBuf {
        Path::new("tests/data/golden").join(self.name).join(name)
    }

    pub fn has(&self, pin: &str) -> bool {
        let mut later = RELEASES.iter().rev().take_while(|release| release.name != self.name);
        !later.any(|release| release.introduces.contains(&pin))
    }

    /// The pin `name`. If it is missing and may be written, `make` writes it into a folder, and others that go with it.
    pub fn pin(&self, name: &str, make: impl FnOnce(&Path)) -> PathBuf {
        let file = self.file(name);
        if std::env::var_os("LICRAFT_WRITE_GOLDEN").is_some() {
            fs::create_dir_all(self.file("")).unwrap();
            // Another test may be making the same files.
            let lock = File::open(self.file("")).unwrap();
            lock.lock().unwrap();
            if !file.exists() {
                let made = tempfile::tempdir().unwrap();
                make(made.path());
                self.keep(made.path());
            }
        }
        assert!(file.exists(), "{} is missing; tests/support/testkit/pins.rs says how pins are made", file.display());
        file
    }

    fn keep(&self, made: &Path) {
        let names: Vec<_> = fs::read_dir(made).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        let pins: Vec<_> = names.iter().map(|name| self.file(name.to_str().unwrap())).collect();
        assert!(!pins.iter().any(|pin| pin.exists()), "a pin is never replaced, and one of these exists: {pins:?}");
        for (name, pin) in names.iter().zip(pins) {
            fs::write(pin, fs::read(made.join(name)).unwrap()).unwrap();
        }
    }

    pub fn facts(&self, name: &str) -> Facts {
        let facts: Facts = fs::read_to_string(self.file(name)).unwrap().lines().map(str::to_owned).collect();
        assert!(!facts.is_empty(), "{name} of release {} is empty", self.name);
        facts
    }

    /// Fails if `today` breaks a promise in the pin `name`.
    #[track_caller]
    pub fn holds(&self, name: &str, today: &Facts) {
        let broken = broken(&self.facts(name), today);
        assert!(broken.is_empty(), "this breaks {}:\n{}", self.file(name).display(), broken.join("\n"));
    }
}

pub fn write(file: &Path, facts: &Facts) {
    fs::write(file, facts.iter().map(|fact| format!("{fact}\n")).collect::<String>()).unwrap();
}

/// Checks an interface against the last release, apart from what the changelog has withdrawn.
#[track_caller]
pub fn check(name: &str, today: &Facts) {
    let pin = Release::last().pin(name, |folder| write(&folder.join(name), today));
    let mut promised = Release::last().facts(name);
    promised.retain(|fact| !withdrawn().any(|words| has_words(fact, words)));
    let broken = broken(&promised, today);
    assert!(broken.is_empty(), "this breaks {}:\n{}", pin.display(), broken.join("\n"));
}

/// The lines of `tests/data/withdrawn.txt`.
pub fn withdrawn() -> impl Iterator<Item = &'static str> {
    include_str!("../../data/withdrawn.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// Whether a fact has these words in a row. The facts about JSON omit `licraft` before their command.
pub fn has_words(fact: &str, words: &str) -> bool {
    format!(" licraft {} ", fact.replace(": ", " ")).contains(&format!(" {words} "))
}

/// What is gone from `pinned`, and the new demands on what was pinned.
pub fn broken(pinned: &Facts, today: &Facts) -> Vec<String> {
    let gone = pinned.difference(today).filter(|fact| !fact.contains(NEEDS));
    let about_pinned = |fact: &&String| {
        fact.split_once(NEEDS).is_some_and(|(things, _)| things.split(AND).all(|thing| pinned.contains(thing)))
    };
    let demanded = today.difference(pinned).filter(about_pinned);
    gone.map(|fact| format!("gone: {fact}")).chain(demanded.map(|fact| format!("new: {fact}"))).collect()
}

/// Shows that a pin is sharp: the change from `before` to `after` breaks a promise that has these words.
#[track_caller]
pub fn assert_breaks(before: &Facts, after: &Facts, words: &str) {
    let broken = broken(before, after);
    assert!(broken.iter().any(|line| line.contains(words)), "`{words}` is not in {broken:#?}");
}

/// Shows that an interface can grow from `before` to `after`.
#[track_caller]
pub fn assert_grows(before: &Facts, after: &Facts) {
    assert_ne!(before, after);
    assert_eq!(broken(before, after), [""; 0]);
}

/// `text` with a change that must find its place.
#[track_caller]
pub fn changed(text: &str, from: &str, to: &str) -> String {
    assert!(text.contains(from), "`{from}` is not there");
    text.replacen(from, to, 1)
}
