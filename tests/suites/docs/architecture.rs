//! The page "Architecture" says what `cargo metadata` says.

use super::top;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The arrows between groups that the page lists as exceptions.
const EXCEPTIONS: [(&str, &str); 9] = [
    ("calls", "operations"),
    ("calls", "backup"),
    ("pages", "backup"),
    ("pages", "store"),
    ("calls", "agent"),
    ("product", "agent"),
    ("central", "legacy"),
    ("central", "backup"),
    ("conformance", "product"),
];

struct Crate {
    group: String,
    uses: BTreeSet<String>,
}

fn metadata() -> serde_json::Value {
    let mut cargo = Command::new(env!("CARGO"));
    let output = cargo.current_dir(top()).args(["metadata", "--no-deps", "--format-version=1"]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

fn crates() -> BTreeMap<String, Crate> {
    let metadata = metadata();
    let name = |of: &serde_json::Value| of["name"].as_str().unwrap().trim_start_matches("licraft-").to_owned();
    let tools = ["fixtures", "testkit", "simulation", "simulator", "preload", "signed-postgres"];
    let packages = metadata["packages"].as_array().unwrap().iter().filter(|package| !tools.contains(&&*name(package)));
    let crates = packages.map(|package| {
        let manifest = Path::new(package["manifest_path"].as_str().unwrap());
        let folder = manifest.strip_prefix(metadata["workspace_root"].as_str().unwrap()).unwrap();
        let group = folder.iter().nth(1).map_or("app", |group| group.to_str().unwrap()).to_owned();
        let all = package["dependencies"].as_array().unwrap().iter();
        let uses = all.filter(|used| used["path"].is_string() && used["kind"].is_null()).map(name).collect();
        (name(package), Crate { group, uses })
    });
    crates.collect()
}

fn reaches(crates: &BTreeMap<String, Crate>, from: &str, to: &str) -> bool {
    crates[from].uses.iter().any(|next| next == to || reaches(crates, next, to))
}

/// With a second one, `cargo install --git` demands the name of a package.
#[test]
fn licraft_is_the_only_binary() {
    let metadata = metadata();
    let packages = metadata["packages"].as_array().unwrap();
    let targets = packages.iter().flat_map(|package| package["targets"].as_array().unwrap());
    let binaries = targets.filter(|target| target["kind"][0] == "bin").map(|target| &target["name"]);
    assert_eq!(binaries.collect::<Vec<_>>(), ["licraft"]);
}

#[test]
fn the_drawing_has_the_arrows_of_cargo_and_no_others() {
    let page = std::fs::read_to_string(top().join("docs/architecture.md")).unwrap();
    let lines = page.lines().filter_map(|line| line.trim().split_once(" --> "));
    let drawn: BTreeSet<_> = lines.flat_map(|(from, to)| to.split(" & ").map(move |to| (from, to))).collect();
    let crates = crates();
    let all = crates.iter().flat_map(|(from, one)| one.uses.iter().map(move |to| (from.as_str(), to.as_str())));
    let direct = all.filter(|(from, to)| !crates[*from].uses.iter().any(|other| reaches(&crates, other, to)));
    assert_eq!(drawn, direct.collect());
}

#[test]
fn each_group_uses_only_the_groups_below_it() {
    let crates = crates();
    let mut others = BTreeSet::new();
    for (from, one) in &crates {
        for to in &one.uses {
            let allowed = match (one.group.as_str(), crates[to].group.as_str()) {
                ("app", _) | ("node", "server" | "cluster") | ("sdk", "agent") => true,
                ("agent" | "sdk", "base") if from != "conformance" => to == "crypto" || to == "input",
                (own, used) => own == used || used == "base",
            };
            others.extend((!allowed).then_some((from.as_str(), to.as_str())));
        }
    }
    assert_eq!(others, EXCEPTIONS.into());
    let above_raft: Vec<_> = crates.keys().filter(|name| reaches(&crates, name, "raft")).collect();
    assert_eq!(above_raft, ["ha", "licraft", "node"]);
}

/// A subject of central uses only the subjects before it, and none uses the layers above them.
#[test]
fn the_subjects_of_central_have_no_import_cycle() {
    let layers = [
        "store",
        "events",
        "access",
        "sales",
        "servers",
        "hosting",
        "customers",
        "import",
        "api",
        "admin",
        "shared",
        "jobs",
        "rest",
        "pages",
    ];
    for (n, subject) in layers.iter().enumerate().take_while(|(_, name)| **name != "admin") {
        let files = std::fs::read_dir(format!("src/central/{subject}")).unwrap().map(|entry| entry.unwrap().path());
        for file in files.filter(|file| file.is_file()) {
            let text = std::fs::read_to_string(&file).unwrap();
            for above in &layers[n + 1..] {
                assert!(!text.contains(&format!("crate::{above}")), "{} uses {above}", file.display());
            }
        }
    }
}

pub(super) fn sources(path: &Path) -> Vec<PathBuf> {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| sources(&entry.unwrap().path())).collect(),
        Err(_) => vec![path.with_extension("rs")],
    }
}

#[test]
fn a_subject_of_ha_uses_only_those_that_are_declared_before_it() {
    let directory = top().join("src/cluster/ha");
    let root = std::fs::read_to_string(directory.join("lib.rs")).unwrap();
    let declared = root.lines().filter_map(|line| line.trim_start_matches("pub ").strip_prefix("mod "));
    let subjects: Vec<_> = declared.map(|name| name.trim_end_matches(';')).collect();
    assert!(subjects.contains(&"member"), "{subjects:?}");
    for (position, subject) in subjects.iter().enumerate() {
        for file in sources(&directory.join(subject)) {
            let text = std::fs::read_to_string(&file).unwrap();
            for path in text.split("crate::").skip(1) {
                let used = path.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap();
                assert!(subjects[..=position].contains(&used), "{} uses `{used}`", file.display());
            }
        }
    }
}
