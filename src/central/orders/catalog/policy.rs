//! Changes to the policy of a license.

use super::{Counting, Rule, attribute_warnings};
use crate::day::Day;
use crate::refusal::{Result, invalid, refused};
use documents::RefusalReason;
use license::{Copies, CountedBy, Meter, OverUse, Policy, REPORT_DAYS};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The holding time of a new license for named users. People cannot take turns, and a successor waits at most a month.
pub const HOLD_DAYS: u64 = 30;

/// New rules for a license. `None`: no change.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PolicyChange {
    pub over_use: Option<OverUse>,
    pub lease_seconds: Option<u64>,
    pub copies: Option<Copies>,
    pub attributes: Option<BTreeMap<String, String>>,
    pub borrow_days: Option<u64>,
    pub counted_by: Option<Counting>,
    /// `UNIT/PERIOD`, or `none`.
    pub meter: Option<String>,
    pub first_report_days: Option<u64>,
    pub report_days: Option<u64>,
    pub grace_days: Option<Grace>,
    /// A range such as `2..4`, or `any`.
    pub versions: Option<String>,
    /// `YYYY-MM-DD`, or `none`.
    pub maintenance_until: Option<String>,
    /// For a license that is counted by `user`: the days for which it stays with its user. 0: it does not stay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold_days: Option<u64>,
}

/// A number of days, or `default`. The word is not `none`, which people would read as 0 days.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase", expecting = "the grace is a number of days, or \"default\"")]
pub enum Grace {
    Default,
    #[serde(untagged)]
    Days(u64),
}

impl std::str::FromStr for Grace {
    type Err = &'static str;

    fn from_str(text: &str) -> std::result::Result<Self, Self::Err> {
        match text.trim() {
            "default" => Ok(Self::Default),
            days => days.parse().map(Self::Days).map_err(|_| "the grace is a number of days (0 for none), or default"),
        }
    }
}

impl PolicyChange {
    /// Warnings about values that have no effect.
    pub fn warnings(&self) -> Vec<String> {
        self.attributes.iter().flat_map(attribute_warnings).collect()
    }

    /// This change for a license that is not sold yet, and has the policy `old`. Unless the vendor says otherwise, a
    /// floating seat is counted by run, a license for each user stays with that user, and both refuse overage. Otherwise
    /// one job array could take any number of seats, and any number of people could take turns.
    #[must_use]
    pub fn for_new_license(mut self, old: &Policy) -> Self {
        let is_floating = self.lease_seconds.unwrap_or(old.lease_seconds) > 0;
        let becomes_floating = is_floating && old.lease_seconds == 0;
        if becomes_floating && old.counted_by == CountedBy::Instance {
            self.counted_by.get_or_insert(Counting::Run);
        }
        let is_by_user = self.counted_by == Some(Counting::User);
        let was_by_user = old.counted_by == CountedBy::User;
        // With a lease, it limits concurrent users.
        let gets_holding_time = is_by_user && !was_by_user && !is_floating;
        if is_by_user {
            self.hold_days.get_or_insert(if gets_holding_time { HOLD_DAYS } else { old.hold_days });
        }
        let becomes_named = old.hold_days == 0 && self.hold_days.is_some_and(|days| days > 0);
        if (becomes_floating || gets_holding_time || becomes_named) && old.over_use == OverUse::Allow {
            self.over_use.get_or_insert(OverUse::Refuse);
        }
        self
    }

    /// The rules for which it has a value.
    pub(crate) fn named(&self) -> BTreeSet<Rule> {
        let all = [
            (Rule::OverUse, self.over_use.is_some()),
            (Rule::Lease, self.lease_seconds.is_some()),
            (Rule::Copies, self.copies.is_some()),
            (Rule::Attributes, self.attributes.is_some()),
            (Rule::Borrow, self.borrow_days.is_some()),
            (Rule::CountedBy, self.counted_by.is_some() || self.hold_days.is_some()),
            (Rule::Meter, self.meter.is_some() || self.first_report_days.or(self.report_days).is_some()),
            (Rule::Grace, self.grace_days.is_some()),
            (Rule::Versions, self.versions.is_some()),
            (Rule::Maintenance, self.maintenance_until.is_some()),
        ];
        all.into_iter().filter_map(|(rule, given)| given.then_some(rule)).collect()
    }

    pub fn applied_to(self, old: Policy) -> Result<Policy> {
        let counted_by = self.counted_by.map_or(old.counted_by, Counting::counted_by);
        let counts_runs = self.counts_runs(&old)?;
        let hold_days = self.hold_days(counted_by, &old)?;
        let meter = self.meter(old.meter).map_err(|why| refused(RefusalReason::Invalid, why))?;
        let new = Policy {
            over_use: self.over_use.unwrap_or(old.over_use),
            lease_seconds: self.lease_seconds.unwrap_or(old.lease_seconds),
            copies: self.copies.unwrap_or(old.copies),
            attributes: self.attributes.unwrap_or(old.attributes),
            borrow_days: self.borrow_days.or(old.borrow_days),
            counted_by,
            meter,
            grace_days: match self.grace_days {
                None => old.grace_days,
                Some(Grace::Default) => None,
                Some(Grace::Days(days)) => Some(days),
            },
            versions: match self.versions.as_deref().map(str::trim) {
                None => old.versions,
                Some("any" | "none") => None,
                Some(range) => Some(range.parse().map_err(|why: &str| invalid("versions", why))?),
            },
            maintenance_until: match self.maintenance_until.as_deref().map(str::trim) {
                None => old.maintenance_until,
                Some("none") => None,
                Some(day) => {
                    let wrong = |why| invalid("maintenance", format!("the end of maintenance: {why}"));
                    Some(day.parse::<Day>().map_err(wrong)?.into())
                }
            },
            counts_runs,
            hold_days,
        };
        new.check().map(|()| new).map_err(|refusal| refused(RefusalReason::Invalid, refusal.message))
    }

    fn counts_runs(&self, old: &Policy) -> Result<bool> {
        match self.counted_by {
            Some(Counting::Run) if self.lease_seconds.unwrap_or(old.lease_seconds) == 0 => Err(invalid(
                "counting",
                "only a floating seat can be counted by run; give the license a lease, or count it by instance",
            )),
            Some(counting) => Ok(counting == Counting::Run),
            // Counting by run ends with the lease, so that a later lease does not bring it back unasked.
            None => Ok(old.counts_runs && self.lease_seconds != Some(0)),
        }
    }

    fn hold_days(&self, counted_by: CountedBy, old: &Policy) -> Result<u64> {
        match self.hold_days {
            days if counted_by == CountedBy::User => Ok(days.unwrap_or(old.hold_days)),
            None | Some(0) => Ok(0),
            Some(_) => Err(invalid(
                "holding time",
                "a holding time is only for a license per user; count it by user, or remove the holding time",
            )),
        }
    }

    fn meter(&self, old: Option<Meter>) -> std::result::Result<Option<Meter>, &'static str> {
        let text = self.meter.clone().or(old.as_ref().map(Meter::to_string)).filter(|text| text != "none");
        let Some(text) = text else {
            return self.first_report_days.or(self.report_days).map_or(Ok(None), |_| {
                Err("only a license with a meter has reports; set a meter, for example GB/month")
            });
        };
        let (unit, period) = text.split_once('/').unwrap_or_default();
        let (first, next) = old.map_or((REPORT_DAYS, REPORT_DAYS), |old| (old.first_report_days, old.report_days));
        Ok(Some(Meter {
            unit: unit.trim().to_owned(),
            period: period.trim().parse()?,
            first_report_days: self.first_report_days.unwrap_or(first),
            report_days: self.report_days.unwrap_or(next),
        }))
    }
}

/// Reads an attribute as people write it.
///
/// # Errors
/// When it has no value.
pub fn attribute(text: &str) -> std::result::Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("an attribute is NAME=VALUE, for example edition=pro")?;
    Ok((name.trim().to_owned(), value.trim().to_owned()))
}

impl JsonSchema for Grace {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Grace".into()
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({"anyOf": [{"type": "integer", "format": "uint64"}, {"const": "default"}]})
    }
}
