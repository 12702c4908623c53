//! Sets the state time back, after a clock that was ahead.
//!
//! What has happened during the wrong time is dated now, which keeps the order of all records. A deadline that was
//! counted from such a date moves with it. Only the audit log keeps its dates, because they are part of its hashes.

use crate::alerts::{Alert, AlertKind};
use crate::basics::{AUTHORIZATION_LIFE, Millis};
use crate::demand::{Need, Sequel};
use crate::history::Severity;
use crate::messages::EventValues;
use crate::products::Instance;
use crate::server::{AddressNote, JobHosts};
use crate::state::{Apply, Index};
use crate::synchronization::{SYNC_DROPPED, SYNC_DUE};
use crate::tokens::Token;
use std::sync::Arc;

/// The new state time, which is the latest date of anything that has happened.
#[derive(Clone, Copy)]
struct Present(Millis);

impl Present {
    const fn day(self) -> u64 {
        self.0.0 / Millis::DAY
    }

    /// Brings each of these dates back to the present.
    fn date<'a>(self, dates: impl IntoIterator<Item = &'a mut Millis>) {
        for date in dates {
            *date = self.0.min(*date);
        }
    }

    /// The same for one date, together with the deadline that was counted from it.
    fn date_with(self, date: &mut Millis, deadline: Option<&mut Millis>) {
        if let Some(deadline) = deadline {
            deadline.0 = deadline.0.saturating_sub(date.0.saturating_sub(self.0.0));
        }
        self.date([date]);
    }

    fn date_alert(self, alert: &mut Alert) {
        self.date([&mut alert.raised]);
        self.date(alert.acknowledged.as_mut().map(|acknowledged| &mut acknowledged.at));
    }

    fn date_instance(self, instance: &mut Instance) {
        let has_future_contact = instance.last_contact > self.0;
        self.date([&mut instance.registered, &mut instance.last_contact]);
        self.date(instance.last_request.as_mut().map(|last| &mut last.at));
        self.date(instance.duplicate.as_mut().map(|duplicate| &mut duplicate.seen));
        Self(self.0.plus(AUTHORIZATION_LIFE)).date(&mut instance.authorized_until);
        let mut seats = instance.seats.to_vec();
        for seat in &mut seats {
            // Borrowing begins a new hold.
            self.date_with(&mut seat.counted_from(), seat.until.as_mut());
            self.date([&mut seat.since, &mut seat.summed]);
        }
        instance.seats = seats.into_iter().collect();
        if has_future_contact {
            instance.away_until = instance.away_until.min(instance.borrowed().max().unwrap_or(self.0));
        }
    }
}

impl Apply<'_> {
    pub(super) fn rewind(&mut self, time: Millis) {
        let present = Present(time);
        let wrong_time = self.now;
        let vas = Vec::from_iter(self.state.virtual_accounts.keys().map(|va| (*va, self.state.failure_counts(*va))));
        let grown = self.state.pools.values().filter(|pool| pool.excess_grew > time);
        let grown = Vec::from_iter(grown.map(|pool| (pool.va, pool.license, self.state.shortage_by_term(pool))));
        self.now = time;
        self.before = time;
        self.redate_server(present);
        self.redate_history(present);
        self.redate_accounts(present);
        self.redate_products(present);
        self.redate_demand(present);
        self.redate_pools(present);
        self.rewind_charges();
        self.state.index = Index::of(self.state);

        self.evaluate_anew();
        // The excess may have come from an end that is in the future again.
        for (va, license, by_term) in grown {
            self.reduce_excess(va, license, by_term);
        }
        self.settle_pools();
        for (va, failures) in vas {
            self.alert_instances(va, failures);
        }
        self.change_server_certificate(|_| ());
        self.review_browser_certificate();
        self.event(Severity::Minor, None, EventValues::TimeSetBack { wrong_time });
    }

    fn redate_server(&mut self, present: Present) {
        let Self { state, changes, .. } = self;
        let meta = &mut state.meta;
        meta.clock_behind = 0;
        // Products could not rely on the server, as in an outage.
        meta.resumed_at = present.0;
        present.date([&mut meta.now, &mut meta.expiry, &mut meta.left_at, &mut meta.changed]);
        present.date([&mut meta.seats_forgotten, &mut meta.orders_since]);
        state.members.revise(changes, |member| present.date([&mut member.joined]));
        state.role_changes.revise(changes, |change| present.date([&mut change.at]));
        state.host_periods.revise(changes, |period| present.date([&mut period.since]));
        state.requests.revise(changes, |request| present.date([&mut request.at]));
        state.sessions.revise(changes, |session| present.date([&mut session.begun, &mut session.used]));
        state.users.revise(changes, |user| present.date([&mut user.password_changed]));
        state.receivers.revise(changes, |receiver| present.date([&mut receiver.reported]));
        if let Some(sealing) = state.sealing.edit(changes) {
            present.date([&mut Arc::make_mut(sealing).since]);
        }
    }

    fn redate_history(&mut self, present: Present) {
        let Self { state, changes, .. } = self;
        state.events.revise(changes, |event| present.date([&mut event.at]));
        state.old_events.revise(changes, |event| present.date([&mut event.at]));
        state.deleted.revise(changes, |deleted| present.date([&mut deleted.at]));
        state.alerts.revise(changes, |alert| present.date_alert(alert));
        state.past_alerts.revise(changes, |past| {
            present.date_alert(&mut past.alert);
            present.date([&mut past.cleared]);
        });
        state.notices.revise(changes, |notice| {
            present.date_alert(&mut notice.alert);
            present.date([&mut notice.at]);
        });
        state.deliveries.revise(changes, |delivery| present.date([&mut delivery.at]));
    }

    /// An outstanding request keeps its date, because its bytes must not change.
    fn redate_accounts(&mut self, present: Present) {
        let Self { state, changes, .. } = self;
        let mut no_longer_overdue = Vec::new();
        state.accounts.revise(changes, |account| {
            let sync = &mut account.sync;
            if let Some(last) = &mut sync.last_success {
                present.date_with(last, sync.due.as_mut());
            }
            present.date(sync.last_failure.as_mut().map(|(at, _)| at));
            present.date([&mut sync.scheduled_since, &mut account.changed_at]);
            let passed = sync.due.map(|due| due.plus(if sync.dropped { SYNC_DROPPED - SYNC_DUE } else { 0 }));
            if sync.overdue && passed > Some(present.0) {
                sync.overdue = false;
                sync.dropped = false;
                no_longer_overdue.push(account.id);
            }
        });
        state.virtual_accounts.revise(changes, |va| present.date([&mut va.created]));
        state.rule_revisions.revise(changes, |revision| present.date([&mut revision.settles]));
        state.rule_uses.revise(changes, |rule_use| present.date(&mut rule_use.matched));
        state.conversions.revise(changes, |conversion| present.date([&mut conversion.changed]));
        state.kept_usage.revise(changes, |kept| present.date([&mut kept.acknowledged]));
        state.tokens.revise(changes, |token| {
            present.date_with(&mut token.created, (token.expires != Token::NEVER).then_some(&mut token.expires));
            present.date(&mut token.last_used);
            present.date(token.rejections.iter_mut().map(|rejection| &mut rejection.at));
        });
        for account in no_longer_overdue {
            self.drop_account_alert(AlertKind::SynchronizationOverdue, account);
        }
    }

    fn redate_products(&mut self, present: Present) {
        let Self { state, changes, .. } = self;
        state.meta.marks = state.meta.marks.until(present.day());
        state.instances.revise(changes, |instance| present.date_instance(instance));
        state.licenses.revise(changes, |license| {
            license.sharing_products.values_mut().for_each(|day| *day = present.day().min(*day));
        });
        state.unreturned.revise(changes, |kept| {
            present.date_instance(&mut kept.product);
            kept.until = kept.product.borrowed().fold(kept.until, Millis::min);
        });
        state.named_users.revise(changes, |name| present.date([&mut name.since]));
        state.reporters.revise(changes, |reporter| {
            present.date([&mut reporter.first_report, &mut reporter.last_report]);
            present.date(&mut reporter.last_acknowledgement);
        });
        state.address_notes.revise(changes, |stored| match &mut stored.note {
            AddressNote::Jobs(JobHosts { seen: date, .. }) | AddressNote::Dismissed { last_contact: date } => {
                present.date([date]);
            }
            AddressNote::BorrowsOnline => {}
        });
        state.waiters.revise(changes, |waiter| present.date([&mut waiter.since]));
        state.separate_waits.revise(changes, |wait| present.date(wait.parts.iter_mut().map(|part| &mut part.since)));
        state.past_waits.revise(changes, |wait| present.date(&mut wait.expires));
        // A list has the certificates that were revoked before it.
        let just_before = Present(Millis(present.0.0.saturating_sub(1)));
        state.revoked.revise(changes, |block| just_before.date(block.revoked.iter_mut().map(|one| &mut one.at)));
        let list = state.revocation_list.edit(changes);
        if list.issued > present.0 {
            list.number += 1;
            present.date([&mut list.issued, &mut list.before]);
        }
    }

    fn redate_demand(&mut self, present: Present) {
        let Self { state, changes, .. } = self;
        state.unmet_demands.revise(changes, |demand| {
            present.date_with(&mut demand.attempted.max(demand.since), demand.expires.as_mut());
            present.date([&mut demand.since, &mut demand.attempted]);
        });
        state.denials.revise(changes, |denial| {
            present.date([&mut denial.at, &mut denial.last_attempt]);
            denial.waited = denial.waited.min(present.0.0 - denial.at.0);
            if let Sequel::NextStart { after, .. } = &mut denial.sequel {
                present.date([after]);
            }
        });
        state.demand_blocks.revise(changes, |block| {
            present.date(block.entries.iter_mut().map(|entry| &mut entry.at));
            present.date(block.holds.iter_mut().flat_map(|hold| [&mut hold.start, &mut hold.end]));
        });
        state.demand_totals.revise(changes, |totals| present.date(&mut totals.holds_missing_until));
        state.hold_notes.revise(changes, |note| {
            present.date([&mut note.start]);
            present.date(&mut note.reclaimed);
        });
        if let Some(start) = state.history_start.edit(changes) {
            present.date([&mut Arc::make_mut(start).at]);
        }
    }

    /// The sums of days that have not come yet are removed.
    fn redate_pools(&mut self, present: Present) {
        let Self { state, changes, .. } = self;
        let today = present.day();
        state.seat_use.retain(changes, |sum| sum.day <= today);
        state.pool_days.retain(changes, |summary| summary.day <= today);
        state.pool_days.revise(changes, |summary| {
            if summary.day == today {
                let elapsed = (present.0.0 % Millis::DAY) as u32;
                summary.changed = summary.changed.map(|changed| changed.min(elapsed));
                summary.full = summary.full.min(elapsed);
                summary.need = summary.need.map(|need| Need { is_final: false, ..need });
            }
        });
        let pools = &state.pools;
        state.usage.revise(changes, |history| {
            history.end_on(today, !pools.contains_key(&(history.va, history.license)));
        });
        state.usage.retain(changes, |history| history.days().next().is_some());
        let usage = &state.usage;
        state.pools.revise(changes, |pool| {
            if pool.last_day.is_some_and(|last| last.day > today) {
                pool.last_day = usage.row(&(pool.va, pool.license)).and_then(|history| history.days().last());
            }
            present.date(&mut pool.out_of_compliance_since);
            present.date([&mut pool.excess_grew]);
            present.date(pool.excess.as_mut().map(|excess| &mut excess.since));
        });
    }

    /// Brings the terms back into force, and lets the products that were denied ask again.
    fn evaluate_anew(&mut self) {
        for pool in Vec::from_iter(self.state.pools.values().cloned()) {
            self.set_terms(pool.va, pool.license, pool.terms.clone());
        }
        self.settle_pools();
        self.state.licenses.revise(self.changes, |license| license.revision += 1);
        for account in Vec::from_iter(self.state.accounts.keys().copied()) {
            let tags = Vec::from_iter(self.state.licenses(account).map(|license| license.tag.clone()));
            self.forget_denials(account, &tags);
        }
    }
}
