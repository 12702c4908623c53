//! What a customer has by all orders, and the reply to a request about an order.

#![allow(clippy::disallowed_types)] // The code for `#[serde(flatten)]` names the float types.

use super::{OrderRow, QuantityFrom, Quote};
use crate::book::Book;
use crate::day::Day;
use crate::line::OrderLine;
use license::{Millis, OverUse};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;

/// What a customer has of one license, by all orders.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Holding {
    pub tag: String,
    pub name: String,
    pub export_controlled: bool,
    /// The policy in words.
    pub rules: Vec<String>,
    pub today: u64,
    pub next_change: Option<QuantityFrom>,
    /// The day on which products stop if nothing more is ordered, after any grace period. `None`: perpetual, or it has
    /// no term.
    #[serde(default)]
    pub products_stop: Option<Day>,
}

impl fmt::Display for Holding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} ({}) today", self.today, self.tag, self.name)?;
        self.next_change.iter().try_for_each(|next| write!(f, ", and {next}"))?;
        let control = self.export_controlled.then(|| "export-controlled".to_owned());
        let rules: Vec<_> = control.into_iter().chain(self.rules.clone()).collect();
        if rules.is_empty() { f.write_str(".") } else { write!(f, ". Rules: {}.", rules.join("; ")) }
    }
}

/// An order, and what its customer has of its licenses.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct OrderReply {
    #[serde(flatten)]
    pub order: OrderRow,
    pub holdings: Vec<Holding>,
    /// The request had been carried out before.
    pub repeated: bool,
    /// Lines for people.
    pub done: String,
    /// The orders that renew its lines, oldest first.
    #[serde(default)]
    pub renewals: Vec<OrderRow>,
    /// What the request has changed, or would change.
    pub quote: Option<Quote>,
}

impl OrderReply {
    /// When products stop, as sentences. A license that they lost before the request is left out.
    #[must_use]
    pub fn stops_in_words(&self, now: Millis) -> Vec<String> {
        let is_affected =
            |tag: &str| self.quote.iter().flat_map(|quote| &quote.effects).any(|effect| effect.tag == tag);
        let stops = self.holdings.iter().filter_map(|Holding { tag, products_stop, .. }| match (*products_stop)? {
            day if day > Day::of(now) => Some(format!("As it stands, products stop using {tag} on {day} (UTC).")),
            _ => is_affected(tag)
                .then(|| format!("Products stop using {tag} as soon as the customer's server has synchronized.")),
        });
        stops.collect()
    }
}

impl Book {
    pub fn holdings(&self, tags: &[&String], now: Millis) -> Vec<Holding> {
        let mut licenses = self.licenses(now);
        licenses.retain(|license| tags.contains(&&license.tag));
        let stops = self.stops(now);
        licenses.iter_mut().for_each(|license| license.terms.retain(|term| !term.has_ended(now)));
        let holdings = licenses.into_iter().map(|license| Holding {
            products_stop: stops.get(&license.tag).copied().map(Day::of),
            today: license.purchased_at(now),
            next_change: license.next_change(now).map(Into::into),
            rules: license.policy.in_words(),
            export_controlled: license.export_controlled,
            tag: license.tag,
            name: license.name,
        });
        holdings.collect()
    }

    /// A sale also names the two defaults that decide what a customer can use without paying. `starts` tells when the
    /// sold licenses of a tag do.
    pub fn spell_out_rules(&self, holdings: &mut [Holding], starts: impl Fn(&str) -> Millis) {
        for holding in holdings {
            let policy = self.policy(&holding.tag, starts(&holding.tag));
            let grace = policy.grace_days.is_none().then(|| format!("grace: {} days", policy.grace() / Millis::DAY));
            holding.rules = policy.in_words().into_iter().chain(grace).collect();
            self.spell_out_overage(holding, starts(&holding.tag));
        }
    }

    pub fn spell_out_overage(&self, holding: &mut Holding, at: Millis) {
        if self.policy(&holding.tag, at).over_use == OverUse::Allow {
            holding.rules.insert(0, "over-use: allow (no limit)".to_owned());
        }
    }

    pub fn confirmation(&self, done: &str, holdings: &[Holding]) -> String {
        let has = holdings.iter().map(|holding| format!("{} has {holding}", self.customer()));
        done.lines().map(str::to_owned).chain(has).collect::<Vec<_>>().join("\n")
    }

    pub fn reply(&self, order: usize, done: &str, now: Millis) -> Box<OrderReply> {
        let order = &self.orders()[order];
        let items: BTreeSet<_> = order.lines.iter().map(OrderLine::item).collect();
        let series = self.all_lines().filter(|(_, line)| items.contains(&line.item()));
        let holdings = self.holdings(&series.map(|(_, line)| &line.tag).collect::<Vec<_>>(), now);
        let done = self.confirmation(done, &holdings);
        let renewals = self.orders_of(order).skip(1).map(|other| other.row(now)).collect();
        Box::new(OrderReply { order: order.row(now), holdings, repeated: false, done, renewals, quote: None })
    }
}
