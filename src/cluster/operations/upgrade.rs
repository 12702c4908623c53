//! What the status says about programs and about an upgrade.

use super::status::NodeStatus;
use license::{Millis, Settings};
use machine::{Installed, release, rfc3339, seconds};
use proto::admin as pb;
use serde::{Serialize, Serializer};
use std::fmt;

/// An upgrade that is not finished: a node knows a newer version of the data than the cluster uses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Upgrade {
    pub data_version: u64,
    pub new_data_version: u64,
    /// The nodes that do not answer, or have an older program, running or installed.
    pub waits_for: Vec<String>,
    /// When it finishes by itself. `None` while it waits for a node.
    #[serde(serialize_with = "as_rfc3339")]
    pub finishes: Option<Millis>,
}

impl Upgrade {
    /// The setting with the days for which the way back stays open.
    pub const SETTING: &str = "upgrade-days";
    /// A week has each day's kind of work.
    pub const DEFAULT_DAYS: &str = "7";

    /// How long the way back stays open, in milliseconds. `None` if the setting cannot be read.
    #[must_use]
    pub fn period(settings: &Settings) -> Option<u64> {
        let days = settings.named.get(Self::SETTING).map_or(Self::DEFAULT_DAYS, String::as_str);
        days.parse::<u64>().ok()?.checked_mul(Millis::DAY)
    }
}

impl fmt::Display for Upgrade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("The upgrade is not finished: you can roll back, and new features that store data are off. ")?;
        match self.finishes {
            _ if !self.waits_for.is_empty() => write!(f, "It waits for {}.", self.waits_for.join(", ")),
            Some(at) => {
                write!(f, "It finishes automatically after {}, or now with `licraft ha upgrade --finish`.", seconds(at))
            }
            None => f.write_str("Finish it with `licraft ha upgrade --finish`."),
        }
    }
}

impl NodeStatus {
    /// The running program, for people. Empty if it is not known.
    #[must_use]
    pub fn release(&self) -> String {
        release(&self.version, self.commit.as_deref())
    }

    /// The installed program, for people.
    #[must_use]
    pub fn installed_release(&self) -> Option<String> {
        self.installed.as_ref().map(|installed| match &installed.problem {
            Some(problem) => format!("unusable: {problem}"),
            None if installed.needs_restart => format!("{}, not started yet", installed.release()),
            None => installed.release(),
        })
    }
}

fn as_rfc3339<S: Serializer>(at: &Option<Millis>, serializer: S) -> Result<S::Ok, S::Error> {
    at.map(rfc3339).serialize(serializer)
}

impl From<Upgrade> for pb::Upgrade {
    fn from(Upgrade { data_version, new_data_version, waits_for, finishes }: Upgrade) -> Self {
        Self { data_version, new_data_version, waits_for, finishes_ms: finishes.map_or(0, |at| at.0) }
    }
}

impl From<pb::Upgrade> for Upgrade {
    fn from(pb::Upgrade { data_version, new_data_version, waits_for, finishes_ms }: pb::Upgrade) -> Self {
        Self { data_version, new_data_version, waits_for, finishes: (finishes_ms > 0).then_some(Millis(finishes_ms)) }
    }
}

pub(super) fn installed_to_pb(installed: Installed) -> pb::InstalledProgram {
    let Installed { version, commit, data_version, needs_restart, problem } = installed;
    pb::InstalledProgram { version, commit, data_version, needs_restart, problem }
}

pub(super) fn installed_from_pb(installed: pb::InstalledProgram) -> Installed {
    let pb::InstalledProgram { version, commit, data_version, needs_restart, problem } = installed;
    Installed { version, commit, data_version, needs_restart, problem }
}
