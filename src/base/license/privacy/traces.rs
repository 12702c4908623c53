//! The search for everything that names one product user.

use super::eraser::Eraser;
use super::{PastKey, PastTable};
use crate::allocation::{MemberKind, RuleTarget, SeatRule};
use crate::basics::{Refusal, names};
use crate::products::Instance;
use crate::state::State;
use std::collections::BTreeMap;

/// A kind of row that can name a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Trace {
    Denials,
    Holds,
    SeatSums,
    Events,
    /// With their notifications.
    Alerts,
    /// The products that tokens have rejected, and those that have bypassed a rule.
    ProductNotes,
    /// Registered products, and removed ones whose licenses are not free yet.
    Products,
    /// Unmet demand, and the denials of products that are still asking.
    Requests,
    Rules,
    Groups,
    Tokens,
    AuditEntries,
}

names!(Trace {
    Self::Denials => "denials",
    Self::Holds => "holds",
    Self::SeatSums => "seat-sums",
    Self::Events => "events",
    Self::Alerts => "alerts",
    Self::ProductNotes => "product-notes",
    Self::Products => "products",
    Self::Requests => "requests",
    Self::Rules => "rules",
    Self::Groups => "groups",
    Self::Tokens => "tokens",
    Self::AuditEntries => "audit-entries",
});

/// The rows that name a user. A kind without rows is left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct UserTraces {
    /// For [`crate::Command::EraseUser`].
    pub records: Vec<PastKey>,
    /// How many rows these records have that lose the name.
    pub erasable: BTreeMap<Trace, u64>,
    /// How many rows keep it.
    pub remaining: BTreeMap<Trace, u64>,
}

impl PastTable {
    const fn trace(self) -> Trace {
        match self {
            Self::Denials => Trace::Denials,
            Self::Holds => Trace::Holds,
            Self::SeatSums => Trace::SeatSums,
            Self::Events => Trace::Events,
            Self::ClearedAlerts | Self::Notices | Self::Deliveries => Trace::Alerts,
            Self::TokenRejections | Self::Bypasses => Trace::ProductNotes,
        }
    }
}

impl State {
    /// Finds a product user. It reads all products and all past records, so no command may call it.
    ///
    /// # Errors
    /// If `user` cannot be the name of a user.
    pub fn user_traces(&self, user: &str) -> Result<UserTraces, Refusal> {
        let eraser = Eraser::of_user(self, user)?;
        let mut traces = UserTraces { remaining: self.lasting_traces(&eraser), ..UserTraces::default() };
        let first = self.next_past_record(PastKey::FIRST, &eraser);
        for key in std::iter::successors(first, |key| self.next_past_record(key.successor(), &eraser)) {
            let rows = self.edits(key, &eraser).iter().flatten().count() as u64;
            if rows > 0 {
                traces.records.push(key);
                *traces.erasable.entry(key.table.trace()).or_default() += rows;
            }
        }
        Ok(traces)
    }

    fn lasting_traces(&self, eraser: &Eraser) -> BTreeMap<Trace, u64> {
        let is_own = |product: &&Instance| {
            let names = [Some(product.name_for(SeatRule::Cap)), product.host(), product.host_name.as_deref()];
            names.into_iter().flatten().any(|name| eraser.is_user(name))
        };
        let products = self.instances.rows().chain(self.unreturned.rows().map(|kept| &kept.product)).filter(is_own);
        let demands = self.unmet_demands.rows().filter(|demand| {
            eraser.is_user(&demand.user) || demand.rule.as_ref().is_some_and(|rule| eraser.rules(rule) != *rule)
        });
        let denials =
            self.denials.rows().filter(|record| eraser.is_user(&record.requester.user) && self.is_open_denial(record));
        let rules = self.allocation_rules.rows().filter(|rule| match &rule.target {
            RuleTarget::User(name) => eraser.is_user(name),
            _ => false,
        });
        let members =
            self.group_members.rows().filter(|member| member.kind == MemberKind::User && eraser.is_user(&member.value));
        let tokens =
            self.tokens.rows().filter(|token| eraser.is_user(&token.user) || eraser.is_word_in(&token.description));
        let alerts = self.alerts.rows().filter(|alert| eraser.is_word_in(&alert.message));
        let events = self.events(0).filter(|event| {
            eraser.is_user(&event.actor)
                || (eraser.is_word_in(&event.message) && eraser.is_word_in(&eraser.event_message(event)))
        });
        let audit = self.audit(0).filter(|entry| eraser.is_user(&entry.actor) || eraser.is_word_in(&entry.detail));
        let counts = [
            (Trace::Products, products.count()),
            (Trace::Requests, demands.count().max(denials.count())),
            (Trace::Rules, rules.count()),
            (Trace::Groups, members.count()),
            (Trace::Tokens, tokens.count()),
            (Trace::Alerts, alerts.count()),
            (Trace::Events, events.count()),
            (Trace::AuditEntries, audit.count()),
        ];
        counts.into_iter().filter(|(_, count)| *count > 0).map(|(trace, count)| (trace, count as u64)).collect()
    }
}
