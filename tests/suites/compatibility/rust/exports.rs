//! The exports of the root crate keep their names, signatures, fields and variants.

use super::modules::{ROOT, Read, Workspace};
use super::{api, source};
use std::path::Path;
use testkit::pins::{self, Facts, RELEASES, Release, assert_breaks, assert_grows, broken, changed};

const PIN: &str = "exports.txt";

/// Changed so that they also serve callers of an older release. `callers.rs` calls them as each release did.
const WIDENED: [&str; 4] = [
    "gone: calls::backup_data: ",
    "gone: grpc::serve: ",
    "new: pki::import::ImportError needs LeafNotFirst",
    "new: pki::import::ImportError needs Order",
];

fn facts(read: Read) -> Facts {
    api::facts(&Workspace::read(Path::new(""), read))
}

/// openraft has changed this type, so `Ballot` is our own now. `callers.rs` uses it as before.
const RELEASED_BALLOT: &str = "openraft::raft::VoteRequest<TypeConfig>";

/// Rewrites the facts of a release in which `Ballot` was openraft's type.
fn with_own_ballot(pinned: &Facts) -> Facts {
    if !pinned.contains(&format!("raft::Ballot = {RELEASED_BALLOT}")) {
        return pinned.clone();
    }
    let renamed = pinned.iter().map(|fact| fact.replace(RELEASED_BALLOT, "Ballot"));
    let mut pinned: Facts = renamed.filter(|fact| fact != "raft::Ballot = Ballot").collect();
    pinned.extend(["vote", "last_log_id", "leadership_transfer"].map(|field| format!("raft::Ballot needs {field}")));
    pinned
}

fn breaks(pinned: &Facts, today: &Facts) -> Vec<String> {
    let pinned = with_own_ballot(pinned);
    // Callers cannot name the judge's `Facts`, so they have no literal of it that a new field would break.
    // The trait `Ring` was private in every release.
    let is_unnamed = |line: &str| line == "new: _::Facts needs left_behind" || line.ends_with(": is Ring");
    let harmless = |line: &str| WIDENED.iter().any(|start| line.starts_with(start)) || is_unnamed(line);
    broken(&pinned, today).into_iter().filter(|line| !harmless(line)).collect()
}

/// One test, because reading the workspace takes seconds.
#[test]
fn the_exports_keep_their_promises() {
    let workspace = Workspace::read(Path::new(""), &source);
    let today = api::facts(&workspace);
    the_exports_only_grow(&today);
    the_list_of_exports_is_frozen(&workspace);
    the_upgrade_guide_lists_each_change_since_release_0_1(&today);
    only_generated_modules_are_exported_whole(&workspace);
}

fn the_exports_only_grow(today: &Facts) {
    for release in &RELEASES[1..] {
        release.pin(PIN, |directory| pins::write(&directory.join(PIN), today));
        assert_eq!(breaks(&release.facts(PIN), today).join("\n"), "", "this breaks {}", release.file(PIN).display());
    }
}

/// They follow their `.proto` files.
const GENERATED: [&str; 4] = ["proto::admin", "proto::calls", "proto::pairing", "raft::proto"];

/// The exported paths that are not in `pinned`. Existing types may still get methods.
fn new_exports(pinned: &Facts, workspace: &Workspace) -> Vec<String> {
    let is_generated = |path: &str| GENERATED.iter().any(|module| path.starts_with(&format!("{module}::")));
    let paths = api::paths(workspace).into_keys();
    paths.filter(|path| !pinned.contains(path) && !is_generated(path)).collect()
}

fn the_list_of_exports_is_frozen(workspace: &Workspace) {
    let mut pinned = Release::named("ad3da48c").facts(PIN);
    assert_eq!(new_exports(&pinned, workspace), [""; 0], "import these from their own crates");
    assert!(pinned.remove("cli::run"));
    assert_eq!(new_exports(&pinned, workspace), ["cli::run"]);
}

/// These changes were released before signatures were pinned, so undoing them would break later programs.
fn the_upgrade_guide_lists_each_change_since_release_0_1(today: &Facts) {
    let guide = source("docs/upgrade-older.md".as_ref());
    let section = guide.split_once("\n## Rust programs").unwrap().1;
    let listed: Vec<_> = section.split('`').skip(1).step_by(2).filter(|code| code.contains("::")).collect();
    let is_listed = |fact: &str| {
        let mut rests = listed.iter().filter_map(|path| fact.strip_prefix(path));
        rests.any(|rest| rest.is_empty() || rest.starts_with([':', '.', ' ']))
    };
    let mut missing = breaks(&RELEASES[0].facts(PIN), today);
    missing.retain(|line| {
        let fact = line.split_once(": ").unwrap().1;
        let has_no_public_name = fact.starts_with("_::") || fact.ends_with("From<EntitleArgs>");
        !has_no_public_name && !is_listed(fact)
    });
    assert_eq!(missing.join("\n"), "");
}

fn only_generated_modules_are_exported_whole(workspace: &Workspace) {
    let mut whole = api::paths(workspace);
    whole.retain(|_, definition| definition[0] != ROOT && workspace.is_public_module(definition));
    assert_eq!(Vec::from_iter(whole.keys()), GENERATED);
    for (path, module) in workspace.modules.iter().filter(|(path, _)| path[0] == ROOT) {
        assert!(!module.bindings.iter().any(|binding| binding.public && binding.name == "*"), "{path:?}");
    }
}

#[test]
fn changed_exports_are_noticed() {
    const INNER: &str = "use std::io::Error;
        type Reply<T> = Result<T, Error>;
        pub fn open(options: Options) -> Reply<Handle> {}
        pub struct Options { pub size: u8 }
        pub struct Handle(u8);
        impl Handle { pub fn close<T>(self) where T: Send {} }
        pub enum Mode { Fast, Slow(u8) }
        #[derive(Deserialize)] pub struct Stored { pub old: u8 }
        pub trait Port { fn send(&self); }";
    let with = |inner: &str| {
        facts(&|file| match file.to_str().unwrap() {
            "Cargo.toml" => "[lib]\npath = \"lib.rs\"\ninner = { package = \"i\", path = \"src/inner\" }".into(),
            "lib.rs" => "pub use inner::{Mode, Options, Port, Stored, open};".into(),
            _ => inner.into(),
        })
    };
    let before = with(INNER);
    let after = |from, to| with(&changed(INNER, from, to));
    for (from, to, report) in [
        ("options: Options", "options: &Options", "gone: open: fn"),
        ("std::io::Error", "std::fmt::Error", "gone: open: fn"),
        ("size: u8", "size: u16", "gone: Options.size"),
        ("size: u8", "size: u8, pub more: u8", "new: Options needs more"),
        ("size: u8", "size: u8, private: u8", "gone: Options: has literals"),
        ("T: Send", "T: Send + Sync", "gone: _::Handle::close"),
        ("Fast, ", "", "gone: Mode::Fast"),
        ("Slow(u8)", "Slow", "gone: Mode::Slow.0"),
        ("Slow(u8)", "Slow(u8), Off", "new: Mode needs Off"),
        ("pub enum", "#[non_exhaustive] pub enum", "gone: Mode: is exhaustive"),
        ("fn send(&self);", "fn send(&self); fn flush(&self);", "new: Port needs flush"),
    ] {
        assert_breaks(&before, &after(from, to), report);
    }
    assert_grows(&before, &after("old: u8", "old: u8, pub new: u8"));
    assert_grows(&before, &after("fn send(&self);", "fn send(&self); fn flush(&self) {}"));
    assert_eq!(before, after("Reply<Handle>", "Result<Handle, std::io::Error>"));
    assert_eq!(before, after("pub fn open", "pub fn internal() {} pub fn open"));
}
