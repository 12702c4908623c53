//! The program that a node runs, and the one that its next start would run.

use license::Millis;
use serde::Serialize;

/// What a node reports about its program, beside the version. Release 0.1 reports none of it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Program {
    pub commit: Option<String>,
    pub installed: Option<Installed>,
    /// Since when the node has run a program that knows a newer version of the data than the cluster uses.
    pub upgraded: Option<Millis>,
}

/// The file at the path by which the node was started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Installed {
    /// Empty if it does not tell.
    pub version: String,
    pub commit: Option<String>,
    /// The newest version of the data that it reads. 0 if it does not tell its version.
    pub data_version: u64,
    /// Whether it is another file than the one that runs. Versions cannot tell: many releases have the same.
    pub needs_restart: bool,
    /// Why the node could not start with it.
    pub problem: Option<String>,
}

impl Installed {
    #[must_use]
    pub fn release(&self) -> String {
        release(&self.version, self.commit.as_deref())
    }
}

/// The name of a release for people, as in `0.1.0 (da59de6)`.
#[must_use]
pub fn release(version: &str, commit: Option<&str>) -> String {
    commit.map_or_else(|| version.to_owned(), |commit| format!("{version} ({commit:.7})"))
}

/// What operators must know about a development build, whose version has a pre-release part, as in `1.2.0-dev`. `None` in
/// a release.
#[must_use]
pub const fn development_warning() -> Option<&'static str> {
    if env!("CARGO_PKG_VERSION_PRE").is_empty() {
        return None;
    }
    Some("This is a development build. Its data may not open in the next build, so use a release in production.")
}
