//! How the running program was built.

use std::fmt;
use std::sync::OnceLock;

static THIS: OnceLock<Build> = OnceLock::new();

/// Only the binary knows these facts, so that a new commit compiles no library again.
#[derive(Clone, Copy, Debug)]
pub struct Build {
    /// The hash, or `unknown` if the sources came without their repository.
    pub commit: &'static str,
    pub profile: &'static str,
    pub optimized: bool,
}

impl Build {
    /// Makes this the build of the process. The first call counts.
    pub fn declare(self) {
        THIS.get_or_init(|| self);
    }

    /// `None` in a program that only uses the libraries.
    #[must_use]
    pub fn this() -> Option<Self> {
        THIS.get().copied()
    }

    /// Why this build should not run a node, and what to do.
    #[must_use]
    pub fn warning(self) -> Option<&'static str> {
        (!self.optimized).then_some(
            "a binary that is not optimized is several times slower; install the package, or build with \
             `cargo build --release`",
        )
    }
}

impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let slow = if self.optimized { "" } else { ", not optimized" };
        write!(f, "commit {:.12}, profile {}{slow}", self.commit, self.profile)
    }
}
