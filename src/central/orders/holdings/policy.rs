//! The rules that an order line has sold. While the line runs, they replace those of the catalog and of the customer's
//! exceptions. A license has one policy at a time, so the newest sale decides between lines that set the same rule.
//! Of several dates of maintenance, the latest one counts.

use crate::book::{Book, Context};
use crate::catalog::{Catalog, PolicyChange, Rule};
use crate::line::{Edit, LineRules, OrderLine, Replacement, with_rule};
use crate::refusal::{Refusal, Result};
use documents::{LicenseTerms, RefusalReason};
use license::{Millis, OverUse, Policy};
use std::collections::{BTreeMap, BTreeSet};

/// A longer term is no trial, even without a grace period.
const LONGEST_TRIAL: u64 = 92 * Millis::DAY;

/// The policy at `at` of a license that has these `lines`, and `base` without them.
pub(crate) fn policy_at<'a>(base: &Policy, lines: impl Iterator<Item = &'a OrderLine>, at: Millis) -> Policy {
    let mut lines: Vec<_> = lines.filter(|line| !line.is_void()).collect();
    lines.sort_by_key(|line| (line.series, line.start));
    let any_runs = lines.iter().any(|line| line.is_in_force(at));
    // A suspension withdraws rules as a cancellation does.
    let ends = |line: &OrderLine| line.paused_since(at).into_iter().chain(line.ends()).min();
    let last_end = lines.iter().filter_map(|line| ends(line)).filter(|end| *end <= at).max();
    let mut policy = base.clone();
    for (line, rules) in lines.iter().filter_map(|line| Some((line, line.rules.as_ref()?))) {
        let expired = line.is_over(at) && ends(line) == line.ordered_end();
        // While no line runs, the last one still decides what products may do, or else the coming ones.
        let is_nearest = !any_runs && (last_end.is_none() || ends(line) == last_end);
        let in_grace = is_nearest && expired && grace_end(base, line).is_some_and(|end| at < end);
        for &rule in &rules.named {
            let with = with_rule(policy.clone(), rule, &rules.policy);
            let grants = rule == Rule::Attributes || !with.is_stricter_than(&policy) && policy.is_stricter_than(&with);
            // The releases of a paid maintenance period stay paid for.
            let lasts = rule == Rule::Maintenance && expired && grants && with.maintenance_until.is_some();
            if line.is_in_force(at) || in_grace || lasts || is_nearest && !grants {
                policy = with;
            }
        }
    }
    let maintained = lines.iter().filter(|line| line.is_in_force(at) && sells_maintenance(line));
    if let Some(latest) = maintained.map(|line| line.maintenance()).max_by_key(|day| (day.is_none(), *day)) {
        policy.maintenance_until = latest.map(String::from);
    }
    policy
}

fn sells_maintenance(line: &OrderLine) -> bool {
    line.rules.as_ref().is_some_and(|rules| rules.named.contains(&Rule::Maintenance))
}

fn grace_end(base: &Policy, line: &OrderLine) -> Option<Millis> {
    Some(line.ends()?.plus(line.rules.as_ref()?.applied_to(base.clone()).grace()))
}

impl Book {
    /// The policy without the rules of lines.
    pub(crate) fn base_policy(&self, tag: &str) -> Policy {
        self.held.get(tag).map(|license| license.policy.clone()).unwrap_or_default()
    }

    pub fn policy(&self, tag: &str, at: Millis) -> Policy {
        policy_at(&self.base_policy(tag), self.lines(tag).map(|(_, line)| line), at)
    }

    /// Whether a line was sold as a trial, compared with the policy `usual`: an attribute says so, or it is a short term
    /// of days that has given up the grace period.
    pub(crate) fn is_trial(&self, line: &OrderLine, usual: &Policy) -> bool {
        let base = self.base_policy(&line.tag);
        let policy = line.rules.iter().fold(base, |policy, rules| rules.applied_to(policy));
        let says_so = |policy: &Policy| policy.attributes.values().any(|value| value.eq_ignore_ascii_case("trial"));
        let is_short = (line.end().ordered())
            .is_some_and(|expiry| expiry.anniversary.is_none() && expiry.at <= line.start.plus(LONGEST_TRIAL));
        (says_so(&policy) && !says_so(usual)) || (is_short && policy.grace() == 0 && usual.grace() > 0)
    }

    /// Whether a line is a trial, by its kind or by the rules that it and the first term of its item were sold with.
    pub(crate) fn is_trial_term(&self, line: &OrderLine) -> bool {
        let has_trial_rules = |line: &OrderLine| self.is_trial(line, &self.base_policy(&line.tag));
        line.is_trial() || has_trial_rules(line) && self.series(line).take(1).all(|(_, first)| has_trial_rules(first))
    }

    /// The moments after `now` at which the policy of a license changes, in order.
    pub fn rule_changes(&self, now: Millis) -> Vec<Millis> {
        let lines = self.orders().iter().flat_map(|order| &order.lines);
        let tags: BTreeSet<_> = lines.filter(|line| line.rules.is_some()).map(|line| &line.tag).collect();
        let mut moments = BTreeSet::new();
        for tag in tags {
            let base = self.base_policy(tag);
            let edges = self.lines(tag).flat_map(|(_, line)| [Some(line.start), line.ends(), grace_end(&base, line)]);
            let edges: BTreeSet<_> = edges.flatten().filter(|at| *at > now).collect();
            moments.extend(edges.into_iter().filter(|at| self.policy(tag, *at) != self.policy(tag, Millis(at.0 - 1))));
        }
        moments.into_iter().collect()
    }

    /// Gives a sale the defaults of [`PolicyChange::for_new_license`]. A license that the customer already has keeps its
    /// overage and its counting.
    pub(crate) fn with_defaults(
        &self,
        catalog: &Catalog,
        tag: &str,
        mut sold: PolicyChange,
        at: Millis,
    ) -> PolicyChange {
        let Some(own) = self.held.get(tag) else {
            return sold.for_new_license(&catalog.get(tag).map(|listed| listed.policy.clone()).unwrap_or_default());
        };
        let defaults = sold.clone().for_new_license(&own.policy);
        // Most sales need no default, and computing the policy reads all lines.
        if defaults.named() == sold.named() {
            return sold;
        }
        // A default that an earlier line has would end with that line.
        let present = self.policy(tag, at);
        if present.over_use == OverUse::Refuse {
            sold.over_use = defaults.over_use;
        }
        if present.is_counted_by_run() {
            sold.counted_by = defaults.counted_by;
        }
        sold
    }

    /// The rules of a line. They must not restrict what other subscriptions than that with the order `first` have sold
    /// for the same days.
    pub(crate) fn rules_for(
        &self,
        new: &OrderLine,
        sold: PolicyChange,
        first: Option<usize>,
        now: Millis,
    ) -> Result<Option<Box<LineRules>>> {
        let named = sold.named();
        if named.is_empty() {
            return Ok(None);
        }
        let tag = &new.tag;
        let from = new.start.max(now);
        let rules = LineRules { named, policy: sold.applied_to(self.policy(tag, from))? };
        let others = self.lines(tag).filter(|(_, other)| !other.is_over(from) && new.runs(other.start.max(from)));
        let mut overlaps = BTreeMap::<_, Vec<_>>::new();
        for (id, other) in others {
            overlaps.entry((other.start.max(from), sells_maintenance(other))).or_default().push(id);
        }
        for ((at, has_maintenance), ids) in overlaps {
            let old = self.policy(tag, at);
            let mut with = rules.applied_to(old.clone());
            if has_maintenance {
                with.maintenance_until.clone_from(&old.maintenance_until);
            }
            if with.is_stricter_than(&old) && ids.iter().any(|id| Some(self.first_order(id.order)) != first) {
                let message = format!(
                    "this policy would also restrict the earlier orders of {tag}; leave it out, sell another license, \
                     or first change the policy for all with `licraft central entitle`"
                );
                let field = if with.maintenance_until == old.maintenance_until { "" } else { "maintenance" };
                return Err(Refusal { reason: RefusalReason::InUse, message, field });
            }
        }
        Ok(Some(rules.into()))
    }

    /// Changes the policy of a license for all of its orders. A rule that stays as it is today stays with its line.
    pub fn set_policy(&mut self, catalog: &Catalog, tag: &str, new: PolicyChange, context: &Context) -> Result<()> {
        let Some(old) = self.held.get(tag).cloned() else { return Ok(()) };
        let today = LicenseTerms { policy: self.policy(tag, context.now), ..old.clone() };
        let wanted = LicenseTerms { policy: new.applied_to(today.policy.clone())?, ..old.clone() };
        let changed = Rule::differing(&today, &wanted);
        let mut agreed = old.clone();
        changed.iter().for_each(|rule| rule.copy(&wanted, &mut agreed));
        self.agree(catalog, &old, agreed);
        for id in self.lines(tag).map(|(id, _)| id).collect::<Vec<_>>() {
            self.edit(id, Edit::Replace(Replacement::Rules(&changed)), context);
        }
        Ok(())
    }
}
