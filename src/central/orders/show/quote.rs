//! What a request changes for the customer. A confirmation shows it, and then books exactly that.

use crate::book::{Book, LineId};
use crate::catalog::{Catalog, Rule};
use crate::day::Day;
use crate::fingerprint::fingerprint;
use crate::line::{OrderLine, with_rule};
use documents::TagUsage;
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// The result of a request that changes orders.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Quote {
    /// A request with this id is refused if its result would be different.
    pub id: String,
    pub effects: Vec<Effect>,
    pub warnings: Vec<String>,
    /// A whole state leaves out a license that is paid for, or takes paid days from it. A person should confirm that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ends_paid_licenses: bool,
}

/// What the customer has of one license by all orders, on a day on which the order starts, changes or ends.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Effect {
    pub tag: String,
    pub from: Day,
    pub before: u64,
    pub after: u64,
    pub rules_before: Vec<String>,
    pub rules_after: Vec<String>,
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} from {}: {} before, {} after", self.tag, self.from, self.before, self.after)
    }
}

impl Book {
    fn quantity(&self, tag: &str, at: Millis) -> u64 {
        self.lines(tag).map(|(_, line)| line.granted(at)).sum()
    }

    /// Compares the book with the one `before` the request. `warnings` are those that the request itself has given.
    pub fn quote(&self, before: &Self, usage: &[TagUsage], mut warnings: Vec<String>, now: Millis) -> Quote {
        let mut moments = BTreeSet::new();
        for (id, line) in self.all_lines() {
            let old = before.find_line(id);
            if old.is_some_and(|old| old == line || old.tag == line.tag && old.terms() == line.terms()) {
                continue;
            }
            for version in old.into_iter().chain([line]) {
                let edges = version.steps().map(|(at, _)| at).chain([now, version.start]).chain(version.ends());
                moments.extend(edges.map(|at| (&version.tag, at.max(now))));
            }
            let gap = self.gaps(line, now).first().and_then(|gap| gap.start.zip(gap.end)).map(|(start, end)| {
                let [first, last] = [start.day(), end.last_day()];
                format!(
                    "The subscription to {} has a gap from {first} to {last}. A renewal with these days closes it.",
                    line.tag
                )
            });
            warnings.extend(gap);
            if old.is_none() {
                warnings.extend(before.sale_warnings(line, self.first_order(id.order), now));
            }
        }
        let effect = |(tag, at): (&String, Millis)| Effect {
            tag: tag.clone(),
            from: Day::of(at),
            before: before.quantity(tag, at),
            after: self.quantity(tag, at),
            rules_before: before.policy(tag, at).in_words(),
            rules_after: self.policy(tag, at).in_words(),
        };
        let effects: Vec<_> = moments.into_iter().map(effect).collect();
        for own in effects.chunk_by(|a, b| a.tag == b.tag) {
            warnings.extend(usage.iter().find(|used| used.tag == own[0].tag).and_then(|used| shortage(own, used)));
            if let Some(Effect { tag, from, after, .. }) =
                own.iter().find(|one| one.before.min(one.after) > 0 && one.rules_before != one.rules_after)
            {
                warnings.push(format!("The rules change for all {after} of {tag} from {from}."));
            }
        }
        let mut seen = BTreeSet::new();
        warnings.retain(|warning| seen.insert(warning.clone()));
        let changed = self
            .orders()
            .iter()
            .enumerate()
            .filter(|(n, order)| before.orders().get(*n).is_none_or(|old| old.lines != order.lines));
        let lines: Vec<_> = changed.map(|(_, order)| order.row(now).lines).collect();
        // Usage changes with each synchronization. That needs a new confirmation only if it adds a warning.
        let shown = fingerprint(&(self.owner.virtual_account_id, lines, &effects, warnings.len()));
        Quote { id: hex::encode(&shown.0[..16]), effects, warnings, ends_paid_licenses: false }
    }

    /// Says where the rules of the orders that are new since `before` are not those of the catalog.
    pub(crate) fn rule_warnings(&self, before: &Self, catalog: &Catalog) -> Vec<String> {
        let mut warnings = self.new_exceptions(before);
        for line in self.orders()[before.orders().len()..].iter().flat_map(|order| &order.lines) {
            let tag = &line.tag;
            let Some(old) = before.series(line).map(|(_, old)| old).filter(|old| old.tag == *tag).last() else {
                // A date of maintenance is always that of one subscription.
                let usual = self.base_policy(tag);
                let differs = with_rule(self.policy(tag, line.start), Rule::Maintenance, &usual) != usual;
                let rules = if differs { line.rules.as_ref() } else { None };
                warnings.extend(rules.map(|rules| {
                    let rules = rules.in_words().join("; ");
                    format!("This order and its renewals have an exception from the catalog for {tag} ({rules}).")
                }));
                continue;
            };
            let listed = catalog.get(tag).map(|license| license.policy.clone()).unwrap_or_default();
            if !before.is_trial(old, &listed) {
                continue;
            }
            let mut as_trial = old.clone();
            as_trial.rules.clone_from(&line.rules);
            warnings.push(match (self.is_trial(&as_trial, &listed), line.rules.is_some()) {
                (false, _) => format!("The trial of {tag} ends: the renewal has the rules of the catalog."),
                (true, true) => format!(
                    "The renewal of {tag} keeps the rules of the trial. For a paid term, choose the rules of the catalog."
                ),
                (true, false) => format!(
                    "The rules of the trial of {tag} stay, as an exception of this customer. For a paid term, remove \
                     it with `licraft central catalog follow`."
                ),
            });
        }
        warnings
    }

    /// `first` is the first order of the subscription that gets the `new` line.
    fn sale_warnings(&self, new: &OrderLine, first: usize, now: Millis) -> impl Iterator<Item = String> {
        let tag = &new.tag;
        let is_renewal = self.series(new).next().is_some();
        let past = match new.ordered_end() {
            Some(end) if end <= now => Some(format!("The term of {tag} has already ended, on {}.", end.last_day())),
            _ if is_renewal && Day::of(new.start) < Day::of(now) => {
                Some(format!("The renewal of {tag} starts in the past, on {}.", new.start.day()))
            }
            _ => None,
        };
        // The subscriptions that have run side by side so far are no news at a renewal.
        let from = new.start.max(now);
        let adds_to = |(id, other): &(LineId, &OrderLine)| {
            let is_known = is_renewal && (other.start != new.start || self.item_of(*id) != *id);
            !is_known && !other.is_over(from) && new.runs(other.start.max(from)) && self.first_order(id.order) != first
        };
        let twice = self.lines(tag).find(adds_to).map(|(id, other)| {
            let name = self.orders()[self.first_order(id.order)].name();
            let quantity = other.level(from);
            format!("Subscription {name} already has {quantity} of {tag}, and the customer gets both.")
        });
        let suspended = new.is_suspended().then(|| format!("{tag} stays suspended until you resume the subscription."));
        past.into_iter().chain(twice).chain(suspended)
    }
}

/// A warning for the first day on which the request leaves fewer licenses than are in use.
fn shortage(effects: &[Effect], used: &TagUsage) -> Option<String> {
    let needed = used.in_use.saturating_sub_signed(used.substitution);
    let Effect { tag, from, after, .. } = effects.iter().find(|one| one.after != one.before && one.after < needed)?;
    Some(format!(
        "{needed} of {tag} were in use at the last synchronization, but the customer has only {after} from {from}."
    ))
}
