//! What a request changes for the customer. A confirmation shows it, and then books exactly that.

use super::{Book, OrderLine};
use crate::day::Day;
use crate::fingerprint::fingerprint;
use documents::TagUsage;
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// The result of a request that changes orders.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Quote {
    /// A request with this id is refused if its result would be different.
    pub id: String,
    pub effects: Vec<Effect>,
    pub warnings: Vec<String>,
}

/// What the customer has of one license by all orders, on a day on which the order starts, changes or ends.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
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
        self.lines(tag).filter(|(_, line)| line.runs(at)).map(|(_, line)| line.level(at)).sum()
    }

    /// Compares the order at `index` with the book `before` the request.
    pub(super) fn quote(&self, before: &Self, index: usize, usage: &[TagUsage], now: Millis) -> Quote {
        let order = &self.orders[index];
        let old_lines = before.orders.get(index).map_or(&[][..], |old| &old.lines);
        let mut moments = BTreeSet::new();
        let mut warnings = Vec::new();
        for (n, line) in order.lines.iter().enumerate().filter(|(n, line)| old_lines.get(*n) != Some(line)) {
            for version in old_lines.get(n).into_iter().chain([line]) {
                let edges = version.steps().map(|(at, _)| at).chain([now, version.start]).chain(version.ends());
                moments.extend(edges.map(|at| (&line.tag, at.max(now))));
            }
            warnings.extend(self.gaps(line, now).first().map(|gap| {
                let [first, last] = [gap.start.day(), gap.end.last_day()];
                format!(
                    "The subscription to {} has a gap from {first} to {last}. A renewal with these days closes it.",
                    line.tag
                )
            }));
            if old_lines.is_empty() {
                warnings.extend(before.sale_warnings(line, now));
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
        // Usage changes with each synchronization. That needs a new confirmation only if it adds a warning.
        let shown = fingerprint(&(self.account.id, order.row(now).lines, &effects, warnings.len()));
        Quote { id: hex::encode(&shown.0[..16]), effects, warnings }
    }

    fn sale_warnings(&self, new: &OrderLine, now: Millis) -> impl Iterator<Item = String> {
        let tag = &new.tag;
        let is_renewal = self.lines(tag).any(|(_, line)| line.series == new.series);
        let past = match new.end {
            Some(end) if end <= now => Some(format!("The term of {tag} has already ended, on {}.", end.last_day())),
            _ if is_renewal && Day::of(new.start) < Day::of(now) => {
                Some(format!("The renewal of {tag} starts in the past, on {}.", new.start.day()))
            }
            _ => None,
        };
        let subscribes = self.lines(tag).last().is_some_and(|(_, line)| line.end.is_some());
        let perpetual = (new.end.is_none() && subscribes)
            .then(|| format!("This line of {tag} is perpetual, but the last order of it had a term."));
        let is_first = |line: &OrderLine| {
            self.lines(tag).all(|(_, other)| other.series != line.series || other.start >= line.start)
        };
        let twin = self
            .lines(tag)
            .find(|(_, line)| is_renewal && line.start == new.start && !line.is_void() && is_first(line));
        let twice = twin.map(|((order, _), _)| {
            format!(
                "Order {} already sells {tag} from {}. This renewal adds to it.",
                self.orders[order].id(),
                new.start.day()
            )
        });
        past.into_iter().chain(perpetual).chain(twice)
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
