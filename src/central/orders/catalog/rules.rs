//! The rules of a license, in the catalog or at one customer.

use super::PolicyChange;
use crate::refusal::{Refusal, Result, check_text, invalid};
use documents::{LicenseTerms, RefusalReason};
use license::{MAX_COVERS, MAX_TAG, Policy};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// By their tags, without terms.
pub type Licenses = BTreeMap<String, LicenseTerms>;

macro_rules! rules {
    ($($rule:ident $words:literal $($($field:ident).+)&+,)+) => {
        /// A part of a license for which a customer can have an exception.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum Rule {
            $($rule),+
        }

        impl Rule {
            pub const ALL: &[Self] = &[$(Self::$rule),+];

            pub const fn in_words(self) -> &'static str {
                match self {
                    $(Self::$rule => $words),+
                }
            }

            pub fn same(self, a: &LicenseTerms, b: &LicenseTerms) -> bool {
                match self {
                    $(Self::$rule => $(a.$($field).+ == b.$($field).+)&&+),+
                }
            }

            pub fn copy(self, from: &LicenseTerms, to: &mut LicenseTerms) {
                match self {
                    $(Self::$rule => { $(to.$($field).+.clone_from(&from.$($field).+);)+ })+
                }
            }
        }
    };
}

rules! {
    Name "name" name,
    ExportControl "export control" export_controlled,
    Substitution "substitution" covered_by,
    OverUse "over-use" policy.over_use,
    Lease "lease" policy.lease_seconds,
    Copies "copies" policy.copies,
    Attributes "attributes" policy.attributes,
    Borrow "borrow" policy.borrow_days,
    // These depend on each other, so an exception or an order has all of them.
    CountedBy "counted by" policy.counted_by & policy.counts_runs & policy.hold_days,
    Meter "meter" policy.meter,
    Grace "grace" policy.grace_days,
    Versions "versions" policy.versions,
    Maintenance "maintenance" policy.maintenance_until,
}

impl Rule {
    /// Names what has changed of a rule that differs. [`Self::CountedBy`] includes the holding time.
    #[must_use]
    pub fn change_in_words(self, old: &Policy, new: &Policy) -> &'static str {
        let counts_alike = old.counted_by == new.counted_by && old.counts_runs == new.counts_runs;
        if self == Self::CountedBy && counts_alike { "holding time" } else { self.in_words() }
    }

    pub fn differing(a: &LicenseTerms, b: &LicenseTerms) -> BTreeSet<Self> {
        // A new part of the policy stops the build here: without a rule, the catalog would overwrite its exceptions.
        let Policy {
            over_use: _,
            lease_seconds: _,
            copies: _,
            attributes: _,
            borrow_days: _,
            counted_by: _,
            meter: _,
            grace_days: _,
            versions: _,
            maintenance_until: _,
            counts_runs: _,
            hold_days: _,
        } = a.policy;
        Self::ALL.iter().copied().filter(|rule| !rule.same(a, b)).collect()
    }
}

/// Export control, substitution and policy, where they differ from the default.
#[must_use]
pub fn rules_in_words(license: &LicenseTerms) -> Vec<String> {
    let control = license.export_controlled.then(|| "export-controlled".to_owned());
    let covers = (!license.covered_by.is_empty()).then(|| format!("covered by {}", license.covered_by.join(", then ")));
    control.into_iter().chain(license.policy.in_words()).chain(covers).collect()
}

/// What a request says about a license itself. `None`: no change.
pub struct Description {
    pub name: Option<String>,
    pub export_controlled: Option<bool>,
    pub covered_by: Option<Vec<String>>,
    pub policy: PolicyChange,
}

impl Description {
    /// `all` are the licenses of the `owner`.
    pub(crate) fn applied_to(self, old: LicenseTerms, all: &Licenses, owner: &str) -> Result<LicenseTerms> {
        let name = self.name.unwrap_or(old.name);
        check_license(&old.tag, &name)?;
        self.covered_by.iter().try_for_each(|tags| check_covers(all, owner, &old.tag, tags))?;
        Ok(LicenseTerms {
            tag: old.tag,
            name,
            export_controlled: self.export_controlled.unwrap_or(old.export_controlled),
            terms: Vec::new(),
            covered_by: self.covered_by.unwrap_or(old.covered_by),
            policy: self.policy.applied_to(old.policy)?,
        })
    }
}

/// Checks the rule that `tags` cover `tag`. They must be among `all`, and `tag` must not cover them.
fn check_covers(all: &Licenses, owner: &str, tag: &str, tags: &[String]) -> Result<()> {
    let field = "covers";
    if tags.len() > MAX_COVERS {
        return Err(invalid(field, format!("a license can be covered by at most {MAX_COVERS} others")));
    }
    for (n, cover) in tags.iter().enumerate() {
        if tags[..n].contains(cover) {
            return Err(invalid(field, format!("{cover} is named twice; name each license once")));
        }
        if !all.contains_key(cover) {
            let message = format!("{owner} has no license {cover} that could cover {tag}; add that license first");
            return Err(Refusal { reason: RefusalReason::NotFound, message, field });
        }
        if with_covers(all, cover).contains(&tag) {
            return Err(invalid(field, format!("{tag} would cover itself; remove one of the rules")));
        }
    }
    Ok(())
}

/// `tag`, and all licenses that can cover it, also through others.
pub fn with_covers<'a>(all: &'a Licenses, tag: &'a str) -> Vec<&'a str> {
    let (mut tags, mut next) = (vec![tag], 0);
    while let Some(tag) = tags.get(next).copied() {
        for cover in all.get(tag).into_iter().flat_map(|license| &license.covered_by) {
            if !tags.contains(&cover.as_str()) {
                tags.push(cover);
            }
        }
        next += 1;
    }
    tags
}

pub fn check_license(tag: &str, name: &str) -> Result<()> {
    check_text("license tag", tag)?;
    if tag.len() > MAX_TAG {
        return Err(invalid("license tag", format!("a tag has at most {MAX_TAG} bytes")));
    }
    check_text("license name", name)
}
