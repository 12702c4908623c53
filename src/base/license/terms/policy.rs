//! The vendor's rules for the use of a license. Central stores and sends them as JSON, with the names that they have
//! here.

use super::{
    ENFORCE_AFTER, LEASE_SECONDS, MAX_ATTRIBUTE_BYTES, MAX_ATTRIBUTES, MAX_BORROW_DAYS, MAX_GRACE_DAYS, MAX_HOLD_DAYS,
    MAX_LABEL, MAX_REPORT_DAYS, MAX_TOLERATED, Versions,
};
use crate::basics::{AUTHORIZATION_LIFE, Denial, Millis, Refusal, inputs, invalid, names};
use schemars::JsonSchema;
use serde::ser::SerializeStruct;
use serde::{Deserialize, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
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
    /// The license is counted by run, if it has a lease. `counted_by` is then `instance`, which is how a server of
    /// release 0.7.0 counts it.
    #[schemars(skip_serializing_if = "is_zero")]
    pub counts_runs: bool,
    /// For named users: the days for which a license stays with its user. 0: it does not stay.
    #[schemars(skip_serializing_if = "is_zero")]
    pub hold_days: u64,
}

fn is_zero<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// JSON omits the fields that release 0.7.0 lacks while they are zero, so that its policies keep their bytes in replies,
/// documents and proofs. A derived implementation would also omit them in a node's store, which has no field names.
impl Serialize for Policy {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        const RELEASED_FIELDS: usize = 10;
        let Self {
            over_use,
            lease_seconds,
            copies,
            attributes,
            borrow_days,
            counted_by,
            meter,
            grace_days,
            versions,
            maintenance_until,
            counts_runs,
            hold_days,
        } = self;
        let has_counts_runs = *counts_runs || !serializer.is_human_readable();
        let has_hold_days = *hold_days > 0 || !serializer.is_human_readable();
        let length = RELEASED_FIELDS + usize::from(has_counts_runs) + usize::from(has_hold_days);
        let mut fields = serializer.serialize_struct("Policy", length)?;
        fields.serialize_field("over_use", over_use)?;
        fields.serialize_field("lease_seconds", lease_seconds)?;
        fields.serialize_field("copies", copies)?;
        fields.serialize_field("attributes", attributes)?;
        fields.serialize_field("borrow_days", borrow_days)?;
        fields.serialize_field("counted_by", counted_by)?;
        fields.serialize_field("meter", meter)?;
        fields.serialize_field("grace_days", grace_days)?;
        fields.serialize_field("versions", versions)?;
        fields.serialize_field("maintenance_until", maintenance_until)?;
        if has_counts_runs {
            fields.serialize_field("counts_runs", counts_runs)?;
        }
        if has_hold_days {
            fields.serialize_field("hold_days", hold_days)?;
        }
        fields.end()
    }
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
    /// The attribute with which a vendor denies products that send no release date. Released servers and centrals
    /// exchange and store it under this name.
    pub const RELEASE_DATE_REQUIRED: (&str, &str) = ("licraft.release-date", "required");

    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// For how many days a product can use the license without a network.
    #[must_use]
    pub fn longest_borrow(&self) -> u64 {
        self.borrow_days.unwrap_or(if self.lease_seconds == 0 { AUTHORIZATION_LIFE / Millis::DAY } else { 0 })
    }

    /// Whether each run of a product holds its own seats, instead of sharing those of its state directory.
    #[must_use]
    pub fn is_counted_by_run(&self) -> bool {
        self.counts_runs && self.lease_seconds > 0 && self.counted_by == CountedBy::Instance
    }

    /// For named users: the milliseconds for which a license stays with its user before an administrator can free it.
    #[must_use]
    pub fn holding_time(&self) -> Option<u64> {
        (self.counted_by == CountedBy::User && self.hold_days > 0).then(|| self.hold_days.saturating_mul(Millis::DAY))
    }

    /// The value of `--counted-by`.
    #[must_use]
    pub fn counting(&self) -> &'static str {
        if self.is_counted_by_run() { "run" } else { self.counted_by.as_str() }
    }

    /// For how many milliseconds products may go on after a term has ended.
    #[must_use]
    pub fn grace(&self) -> u64 {
        self.grace_days.map_or(ENFORCE_AFTER, |days| days.saturating_mul(Millis::DAY))
    }

    /// Whether the terms of each virtual account decide when its products stop. Otherwise those of the whole account do.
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
            || self.is_counted_by_run() && !old.is_counted_by_run()
            || self.holding_time() > old.holding_time()
            || range.from > before.from
            || !range.below.is_empty() && (before.below.is_empty() || range.below < before.below)
            || self.maintenance_until.as_ref().is_some_and(shorter)
    }

    pub(crate) fn requires_release_date(&self) -> bool {
        let (name, value) = Self::RELEASE_DATE_REQUIRED;
        self.maintenance_until.is_some() && self.attributes.get(name).is_some_and(|given| given == value)
    }

    /// The first moment after the last day of the maintenance.
    pub(crate) fn maintenance_end(&self) -> Option<Millis> {
        let last_day: jiff::civil::Date = self.maintenance_until.as_deref()?.parse().ok()?;
        let since_epoch = last_day.duration_since(jiff::civil::date(1970, 1, 1));
        Some(Millis(u64::try_from(since_epoch.as_millis()).ok()?).plus(Millis::DAY))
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
        let in_days = |days: u64| format!("{days} {}", if days == 1 { "day" } else { "days" });
        let rules = [
            (*over_use != OverUse::Allow).then(|| format!("over-use: {over_use}")),
            (*lease_seconds > 0).then(|| format!("lease: {lease_seconds} s")),
            (*copies != Copies::Warn).then(|| format!("copies: {copies}")),
            borrow_days.map(|days| format!("borrow: {}", in_days(days))),
            (*counted_by != CountedBy::Instance || self.is_counted_by_run())
                .then(|| format!("counted by: {}", self.counting())),
            self.holding_time().map(|_| format!("holding time: {}", in_days(self.hold_days))),
            meter.as_ref().map(|meter| format!("meter: {meter}")),
            self.grace_days.map(|days| format!("grace: {}", in_days(days))),
            self.versions.as_ref().map(|range| format!("versions: {range}")),
            self.maintenance_until.as_ref().map(|day| format!("maintenance until: {day}")),
        ];
        rules.into_iter().flatten().chain(attributes.iter().map(|(name, value)| format!("{name}={value}"))).collect()
    }

    /// # Errors
    /// When a value is out of range.
    pub fn check(&self) -> Result<(), Refusal> {
        if matches!(self.over_use, OverUse::Tolerate(percent) if !(1..=MAX_TOLERATED).contains(&percent)) {
            return Err(invalid(format!("Tolerated overage is 1 to {MAX_TOLERATED} percent.")));
        }
        if self.lease_seconds > 0 && !LEASE_SECONDS.contains(&self.lease_seconds) {
            let (shortest, longest) = LEASE_SECONDS.into_inner();
            return Err(invalid(format!("A lease is {shortest} to {longest} seconds, or 0 for none.")));
        }
        if self.longest_borrow() > MAX_BORROW_DAYS {
            return Err(invalid(format!("A license can be borrowed for at most {MAX_BORROW_DAYS} days.")));
        }
        if self.hold_days > MAX_HOLD_DAYS {
            return Err(invalid(format!("A holding time has at most {MAX_HOLD_DAYS} days.")));
        }
        if self.grace_days > Some(MAX_GRACE_DAYS) {
            return Err(invalid(format!("A grace period has at most {MAX_GRACE_DAYS} days.")));
        }
        if let Some(range) = self.versions.as_ref().filter(|range| !range.is_sound()) {
            return Err(invalid(format!("{range} is no range of versions; write it like 2..4.")));
        }
        self.maintenance_until.iter().try_for_each(|until| inputs::day("end of the maintenance", until))?;
        if let Some(Meter { unit, first_report_days, report_days, .. }) = &self.meter {
            inputs::name("unit of the meter", unit)?;
            inputs::text("unit of the meter", unit, MAX_LABEL)?;
            if [first_report_days, report_days].iter().any(|days| !(1..=MAX_REPORT_DAYS).contains(days)) {
                return Err(invalid(format!("A report is due after 1 to {MAX_REPORT_DAYS} days.")));
            }
        }
        let bytes: usize = self.attributes.iter().map(|(name, value)| name.len() + value.len()).sum();
        if bytes > MAX_ATTRIBUTE_BYTES || self.attributes.len() > MAX_ATTRIBUTES {
            return Err(invalid(format!(
                "A license has at most {MAX_ATTRIBUTES} attributes, with {MAX_ATTRIBUTE_BYTES} bytes together."
            )));
        }
        self.attributes.iter().try_for_each(|(key, value)| {
            if key.is_empty() || !key.bytes().all(|c| c.is_ascii_alphanumeric() || b"_-.".contains(&c)) {
                return Err(invalid(format!(
                    "{key:?} is no name for an attribute; use letters, digits, _, - and dots."
                )));
            }
            inputs::text("value of an attribute", value, MAX_ATTRIBUTE_BYTES)
        })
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
            text => percent(text).map(Self::Tolerate).ok_or("overage is allow, refuse, or a percentage such as 10%"),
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

impl OverUse {
    /// How many more licenses than `purchased` products can use. `None`: no limit.
    pub(crate) const fn beyond(self, purchased: u64) -> Option<u64> {
        match self {
            Self::Allow => None,
            Self::Tolerate(percent) => Some(purchased.saturating_mul(percent) / 100),
            Self::Refuse => Some(0),
        }
    }

    pub(crate) fn is_stricter_than(self, other: Self) -> bool {
        self.beyond(100).unwrap_or(u64::MAX) < other.beyond(100).unwrap_or(u64::MAX)
    }
}

names!(Copies {
    Self::Warn => "warn",
    Self::CountBoth => "count-both",
    Self::RegisterAgain => "register-again",
});

names!(CountedBy {
    Self::Instance => "instance",
    Self::Device => "device",
    Self::User => "user",
});

names!(Period {
    Self::Hour => "hour",
    Self::Day => "day",
    Self::Month => "month",
});
