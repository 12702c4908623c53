//! The past of a scope: what was deleted there, and which rows are no longer kept.

use super::{Scope, links};
use license::{
    AccountId, Action, Deleted, DeletedKind, HISTORY_DAYS, LicenseId, MAX_DENIALS_PER_POOL, MAX_EVENTS, MAX_OLD_AUDIT,
    MAX_OLD_EVENTS, MAX_PAST_ALERTS, MAX_USAGE_DAYS, Millis, Place, State, Topic, VirtualAccountId,
};
use std::collections::{BTreeMap, BTreeSet};
use web::cell::Cell;
use web::view::{counted, number};

/// A license in a virtual account, now or earlier. Both may be deleted.
#[derive(Clone, Copy)]
pub(crate) struct Held<'a> {
    pub account: AccountId,
    pub va: VirtualAccountId,
    pub license: LicenseId,
    pub name: &'a str,
    pub tag: &'a str,
}

impl<'a> Held<'a> {
    /// `None` if the license was deleted so long ago that its name is gone.
    pub fn of(state: &'a State, account: AccountId, va: VirtualAccountId, license: LicenseId) -> Option<Self> {
        let (name, tag) = match (state.license(license), state.deleted(license.0)) {
            (Some(known), _) => (&known.name, &known.tag),
            (_, Some(Deleted { name, was: DeletedKind::License { tag }, .. })) => (name, tag),
            _ => return None,
        };
        Some(Self { account, va, license, name, tag })
    }

    /// Whether the filter `license` lets it pass. The filter is empty, a tag or a name.
    pub fn matches_license(&self, filter: &str) -> bool {
        ["", self.tag, self.name].contains(&filter)
    }

    /// The day of its oldest daily summary.
    pub fn first_summary(&self, state: &State) -> Option<u64> {
        state.pool_days(self.va, self.license, 0..=state.today()).next().map(|summary| summary.day)
    }

    pub fn license_link(&self, state: &State) -> Cell {
        let plain = || Cell::from(if self.name.is_empty() { self.tag } else { self.name });
        state.license(self.license).map_or_else(plain, links::license)
    }

    /// With the day of a deletion, because names are used again.
    pub fn va_link(&self, scope: &Scope<'_>) -> Cell {
        let Some(Deleted { name, at, .. }) = scope.state.deleted(self.va.0) else {
            return scope.state.virtual_account(self.va).map(|va| scope.va_link(va)).into();
        };
        format!("{} / {name} (deleted {})", scope.state.account_name(self.account).unwrap_or_default(), at.day()).into()
    }
}

fn date(day: u64) -> String {
    Millis(day * Millis::DAY).day()
}

fn days() -> String {
    counted(HISTORY_DAYS, "day", "days")
}

/// How long the audit log is kept, as a sentence.
#[must_use]
pub fn audit_retention() -> String {
    format!("The audit log keeps {}, or about {}.", days(), counted(MAX_OLD_AUDIT, "entry", "entries"))
}

/// Says which audit entries are no longer kept, if they may be from `since` or later.
#[must_use]
pub fn audit_gap(state: &State, since: Millis) -> Option<String> {
    let first = state.audit(0).next().filter(|first| first.seq > 1 && since <= first.at)?;
    Some(format!("Audit entries before number {} of {} are missing.", first.seq, first.at.day()))
}

impl<'a> Scope<'a> {
    /// The virtual accounts, including deleted ones.
    pub(crate) fn places_with_history(&self) -> impl Iterator<Item = (AccountId, VirtualAccountId)> {
        let deleted = self.state.deleted_virtual_accounts().map(|(account, va, _)| (account, va));
        let deleted = deleted.filter(|(account, _)| self.has_whole(*account));
        self.vas.iter().map(|(account, va)| (account.id, va.id)).chain(deleted)
    }

    /// The licenses that each virtual account has or had, by name.
    pub(crate) fn with_history(&self) -> Vec<Held<'a>> {
        let state = self.state;
        let mut all = Vec::new();
        for (account, va) in self.places_with_history() {
            let licenses = state.licenses_with_usage(va).into_iter();
            all.extend(licenses.filter_map(|license| Held::of(state, account, va, license)));
        }
        all.sort_by_cached_key(|held| proto::natural(held.name));
        all
    }

    /// The floating licenses that each virtual account has or had, by name.
    pub(crate) fn floating_pools(&self) -> Vec<Held<'a>> {
        let state = self.state;
        let accounts: BTreeMap<_, _> = self.places_with_history().map(|(account, va)| (va, account)).collect();
        let is_floating = |id: &LicenseId| state.license(*id).is_some_and(|license| license.policy.lease_seconds > 0);
        let mut pools = BTreeSet::from_iter(state.logged_pools());
        for &va in accounts.keys() {
            let present = state.pools(va).map(|pool| pool.license).filter(is_floating);
            pools.extend(present.chain(state.summarized_licenses(va)).map(|license| (va, license)));
        }
        let seen = pools.into_iter().filter_map(|(va, license)| Held::of(state, *accounts.get(&va)?, va, license));
        let mut all = Vec::from_iter(seen);
        all.sort_by_cached_key(|held| proto::natural(held.name));
        all
    }

    /// Those of [`Self::with_history`] whose name or tag contains this text.
    pub(crate) fn searched(&self, search: &str) -> Vec<Held<'a>> {
        let (search, mut all) = (proto::folded(search), self.with_history());
        all.retain(|held| [held.name, held.tag].iter().any(|text| proto::folded(text).contains(&search)));
        all
    }

    fn has_whole(&self, account: AccountId) -> bool {
        [Place::Server, Place::Account(account)].contains(&self.place)
            && self.may(Action::Look, Place::Account(account))
    }

    /// [`State::missing_until`] for all that the user sees here.
    fn missing_until(&self, topic: Topic) -> Option<u64> {
        if self.may(Action::Look, self.place) {
            return self.state.missing_until(self.place, topic);
        }
        let places = self.vas.iter().map(|(account, va)| match self.has_whole(account.id) {
            true => Place::Account(account.id),
            false => Place::VirtualAccount(va.id),
        });
        places.filter_map(|place| self.state.missing_until(place, topic)).max()
    }

    /// Says until when this topic has lost rows, if that is `since` or later.
    pub(crate) fn gap(&self, topic: Topic, since: Millis) -> Option<String> {
        let day = self.missing_until(topic).filter(|day| since.0 / Millis::DAY <= *day)?;
        let long = || format!("{}, or about {}", days(), counted(MAX_OLD_EVENTS, "row", "rows"));
        let (what, kept) = match topic {
            Topic::Traffic => {
                ("Registrations, usage and seats", format!("them for {}", counted(MAX_EVENTS, "event", "events")))
            }
            Topic::Refusals => ("Denials", format!("{}, and {} for one license", long(), number(MAX_DENIALS_PER_POOL))),
            Topic::Changes => ("Changes", long()),
            Topic::Operation => ("Server events", long()),
            Topic::Usage => ("Deleted virtual accounts", days()),
        };
        Some(format!("{what}: rows up to {} are missing. The server keeps {kept}.", date(day)))
    }

    /// The same for cleared alerts. Their date would tell of the alerts in other places.
    pub(crate) fn alerts_gap(&self, since: Millis) -> Option<String> {
        let oldest = self.state.past_alerts(0).next().filter(|oldest| oldest.seq > 1)?;
        let kept = format!("The server keeps {}.", counted(MAX_PAST_ALERTS, "cleared alert", "cleared alerts"));
        if !self.may(Action::Look, Place::Server) {
            return Some(format!("Alerts: older rows may be missing. {kept}"));
        }
        (since <= oldest.cleared).then(|| format!("Alerts: rows up to {} are missing. {kept}", oldest.cleared.day()))
    }

    /// Says when the seat history of these pools began, if they were used before, and that is after `since`.
    pub(crate) fn history_gap(&self, pools: &[Held<'_>], since: Millis) -> Option<String> {
        let start = pools.iter().filter_map(|pool| self.state.history_start(pool.va, pool.license)).max()?;
        (since < start).then(|| format!("The seat history began on {}, with an upgrade.", start.day()))
    }

    /// The same for the usage history from this day on.
    pub(crate) fn usage_gaps(&self, since: u64) -> Vec<String> {
        let deleted = self.gap(Topic::Usage, Millis(since * Millis::DAY));
        if since + MAX_USAGE_DAYS as u64 > self.state.now().0 / Millis::DAY {
            return deleted.into_iter().collect();
        }
        let histories = self.with_history().into_iter().map(|held| self.state.usage_days(held.va, held.license));
        let first = histories.filter(|days| days.len() >= MAX_USAGE_DAYS).map(|days| days[0].day).max();
        let cut = first.filter(|first| since < *first).map(|first| {
            format!("Rows before {} may be missing. For each license, the server keeps {MAX_USAGE_DAYS} days with a change.", date(first))
        });
        cut.into_iter().chain(deleted).collect()
    }
}
