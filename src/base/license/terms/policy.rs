//! The vendor's rules for the use of a license. Central stores and sends them as JSON, with the names that they have here.

use super::Versions;
use crate::basics::{AUTHORIZATION_LIFE, Denial, ENFORCE_AFTER, Millis};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Policy {
    pub over_use: OverUse,
    /// The license is a floating seat, which is free again when its holder was silent this long. 0: it is not.
    pub lease_seconds: u64,
    pub copies: Copies,
    /// Data for products, which they receive in the signed answer: for example, the edition.
    pub attributes: BTreeMap<String, String>,
    /// See [`Self::longest_borrow`].
    pub borrow_days: Option<u64>,
    pub counted_by: CountedBy,
    pub meter: Option<Meter>,
    /// See [`Self::grace`].
    pub grace_days: Option<u64>,
    pub versions: Option<Versions>,
    /// The last release date of a version that may run, as `2030-12-31`.
    #[schemars(extend("format" = "date"))]
    pub maintenance_until: Option<String>,
}

/// Product instances with the same device or user share a license: only the highest of their counts is in use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum CountedBy {
    #[default]
    Instance,
    /// By the serial number.
    Device,
    User,
}

/// Products measure their use, and report it later.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Meter {
    pub unit: String,
    /// Central has one sum for each period.
    pub period: Period,
    /// The first records are due this long after the first contact.
    pub first_report_days: u64,
    /// The next report is due this long after the last one.
    pub report_days: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum Period {
    Hour,
    Day,
    #[default]
    Month,
}

/// What happens when products ask for more licenses than there are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum OverUse {
    /// They receive them, and are Out of Compliance.
    #[default]
    Allow,
    /// The same, up to this percentage of the purchased quantity.
    Tolerate(u64),
    /// They receive nothing more, and keep what they have until the grace is over.
    Refuse,
}

/// What happens when two copies of one product instance run. There is always an alert.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum Copies {
    #[default]
    Warn,
    /// The license is counted twice.
    CountBoth,
    /// The instance is removed.
    RegisterAgain,
}

impl Policy {
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// For how many days a product can use the license without a network.
    #[must_use]
    pub fn longest_borrow(&self) -> u64 {
        self.borrow_days.unwrap_or(if self.lease_seconds == 0 { AUTHORIZATION_LIFE / Millis::DAY } else { 0 })
    }

    /// For how many milliseconds products may go on after a term has ended.
    #[must_use]
    pub fn grace(&self) -> u64 {
        self.grace_days.map_or(ENFORCE_AFTER, |days| days.saturating_mul(Millis::DAY))
    }

    /// Whether products lose the license after the grace. Otherwise they only may restrict their functions.
    #[must_use]
    pub fn ends(&self) -> bool {
        self.over_use != OverUse::Allow || self.grace_days.is_some()
    }

    /// Whether it has a rule that release 0.1 does not know.
    #[must_use]
    pub const fn has_time_rules(&self) -> bool {
        self.grace_days.is_some() || self.versions.is_some() || self.maintenance_until.is_some()
    }

    /// Whether it takes away a use that `old` has allowed.
    #[must_use]
    pub fn is_stricter_than(&self, old: &Self) -> bool {
        let [range, before] = [self, old].map(|policy| policy.versions.clone().unwrap_or_default());
        let shorter = |day: &String| old.maintenance_until.as_ref().is_none_or(|before| day < before);
        self.over_use.is_stricter_than(old.over_use)
            || self.grace() < old.grace()
            || range.from > before.from
            || !range.below.is_empty() && (before.below.is_empty() || range.below < before.below)
            || self.maintenance_until.as_ref().is_some_and(shorter)
    }

    /// Why this version may not run. An empty release date is before all others.
    pub(crate) fn bars(&self, version: &str, release_date: &str) -> Option<Denial> {
        if self.versions.as_ref().is_some_and(|range| !range.contains(version)) {
            return Some(Denial::VersionNotAllowed);
        }
        (release_date > self.maintenance_until.as_deref()?).then_some(Denial::MaintenanceEnded)
    }

    /// The rules that differ from the default, as text.
    #[must_use]
    pub fn in_words(&self) -> Vec<String> {
        let Self { over_use, lease_seconds, copies, attributes, borrow_days, counted_by, meter, .. } = self;
        let rules = [
            (*over_use != OverUse::Allow).then(|| format!("over-use: {over_use}")),
            (*lease_seconds > 0).then(|| format!("lease: {lease_seconds} s")),
            (*copies != Copies::Warn).then(|| format!("copies: {copies}")),
            borrow_days.map(|days| format!("borrow: {days} days")),
            (*counted_by != CountedBy::Instance).then(|| format!("counted by: {counted_by}")),
            meter.as_ref().map(|meter| format!("meter: {meter}")),
            self.grace_days.map(|days| format!("grace: {days} days")),
            self.versions.as_ref().map(|range| format!("versions: {range}")),
            self.maintenance_until.as_ref().map(|day| format!("maintenance until: {day}")),
        ];
        rules.into_iter().flatten().chain(attributes.iter().map(|(name, value)| format!("{name}={value}"))).collect()
    }
}

impl fmt::Display for OverUse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Allow => f.pad("allow"),
            Self::Tolerate(percent) => write!(f, "tolerate {percent} %"),
            Self::Refuse => f.pad("refuse"),
        }
    }
}

impl std::str::FromStr for OverUse {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let percent = |text: &str| text.trim_start_matches("tolerate").strip_suffix('%')?.trim().parse().ok();
        match text.trim() {
            "allow" => Ok(Self::Allow),
            "refuse" => Ok(Self::Refuse),
            text => percent(text).map(Self::Tolerate).ok_or("over-use is allow, refuse, or a percentage such as 10%"),
        }
    }
}

impl fmt::Display for Meter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.unit, self.period)
    }
}

/// Lists the values of a rule, and reads them by their names.
macro_rules! choices {
    ($type:ident: $($value:ident),+; $error:literal) => {
        impl $type {
            pub const ALL: &[Self] = &[$(Self::$value),+];
        }

        impl std::str::FromStr for $type {
            type Err = &'static str;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                Self::ALL.iter().copied().find(|value| value.as_str() == text).ok_or($error)
            }
        }
    };
}

choices!(Copies: Warn, CountBoth, RegisterAgain; "the rule for copies is warn, count-both or register-again");
choices!(CountedBy: Instance, Device, User; "a license is counted by instance, device or user");
choices!(Period: Hour, Day, Month; "a meter is UNIT/hour, UNIT/day or UNIT/month, for example GB/month");
