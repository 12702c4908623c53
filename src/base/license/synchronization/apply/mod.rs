//! Synchronization with central. Sequence numbers ensure that each one has its effect exactly once.

mod conversions;
mod entitlements;
mod sharing_products;

use super::{
    CONVERSIONS_AT_ONCE, OVERDUE_PER_APPLY, SYNC_DROPPED, SYNC_DUE, Schedule, SentAdvice, SyncOutstanding, VendorAdvice,
};
use crate::accounts::{AccountCertificates, AccountKeys, AccountStatus};
use crate::alerts::AlertKind;
use crate::basics::{AccountId, LicenseId, MAX_MESSAGE, MAX_TEXT, Millis, Reason, Refusal, inputs, refuse};
use crate::command::Command;
use crate::history::Severity;
use crate::messages::{AlertValues, EventValues, Text};
use crate::server::Meta;
use crate::state::{Apply, Done, Outcome};
use std::collections::BTreeMap;

impl Apply<'_> {
    /// Stores the usage to send. Until it is answered, the request does not change.
    pub fn begin_sync(&mut self, id: AccountId) -> Done {
        let account = self.account(id)?;
        if !matches!(account.status, AccountStatus::Active | AccountStatus::Inactive) {
            let message = format!("Account \"{}\" is {}; it has nothing to synchronize.", account.name, account.status);
            return Err(refuse(Reason::AccountInactive, message));
        }
        if account.sync.closed {
            let message = format!("Central has closed account \"{}\"; delete it.", account.name);
            return Err(refuse(Reason::State, message));
        }
        match &account.sync.outstanding {
            Some(outstanding) => Ok(Outcome::SyncBegun { seq: outstanding.seq }),
            None => self.freeze(id, false),
        }
    }

    /// Stores the last request. It does not change, and products can no longer register.
    pub fn close_account(&mut self, id: AccountId) -> Done {
        self.require_status(id, &[AccountStatus::Inactive], "closed")?;
        self.require_empty(id)?;
        let account = self.account(id)?;
        match &account.sync.outstanding {
            _ if account.sync.closed => Ok(Outcome::Done),
            Some(outstanding) if outstanding.closing => Ok(Outcome::SyncBegun { seq: outstanding.seq }),
            Some(outstanding) => {
                let (name, seq) = (&account.name, outstanding.seq);
                let message = format!("Synchronization {seq} of account \"{name}\" is not finished; finish it first.");
                Err(refuse(Reason::State, message))
            }
            None if self.state.waiting_reporters(id).next().is_some() || self.state.lost_usage(id).next().is_some() => {
                Err(refuse(Reason::NotEmpty, "Usage records wait for central; synchronize first."))
            }
            None => self.freeze(id, true),
        }
    }

    fn freeze(&mut self, id: AccountId, closing: bool) -> Done {
        let account = self.account(id)?;
        let seq = account.sync.seq + 1;
        let instances = account.instances;
        let mut usage = BTreeMap::new();
        for va in self.state.virtual_accounts(id) {
            for pool in self.state.pools(va.id).filter(|p| p.in_use > 0 || p.substitution != 0) {
                if let Some(license) = self.state.license(pool.license) {
                    let (in_use, substitution): &mut (u64, i64) = usage.entry(license.tag.clone()).or_default();
                    *in_use += pool.in_use;
                    *substitution += pool.substitution;
                }
            }
        }
        let usage = usage.into_iter().map(|(tag, (in_use, substitution))| (tag, in_use, substitution)).collect();
        let Meta { incarnation, incarnation_since, .. } = self.state.meta;
        let begun = self.now;
        let previous = account.sync.last_response;
        let server = self.server_request(id).filter(|_| !closing);
        let renews_keys = self.account(id)?.next_keys.is_some();
        let questions =
            self.state.conversions(id).filter_map(|known| Some((known.old, known.verdict.status.question()?)));
        let conversions: Vec<_> = questions.take(if closing { 0 } else { CONVERSIONS_AT_ONCE }).collect();
        let backlog = self.send_records(id) || conversions.len() == CONVERSIONS_AT_ONCE;
        let untold = self.state.licenses(id).filter(|license| license.freed_early != license.freed_early_sent);
        for license in untold.map(|license| license.id).collect::<Vec<_>>() {
            self.change_license(license, |license| license.freed_early_sent = license.freed_early);
        }
        self.freeze_shortfalls(id);
        self.freeze_sharing_products(id);
        let outstanding = SyncOutstanding {
            seq,
            begun,
            incarnation,
            incarnation_since,
            previous,
            usage,
            instances,
            server,
            closing,
            renews_keys,
            conversions,
            counts_runs: self.state.is_upgraded(),
        };
        self.change_account(id, |account| {
            (account.sync.seq, account.sync.backlog) = (seq, backlog);
            account.sync.outstanding = Some(outstanding);
        });
        Ok(Outcome::SyncBegun { seq })
    }

    pub fn complete_sync(&mut self, command: &Command) -> Done {
        let Command::CompleteSync {
            account: id,
            seq,
            entitlements,
            response,
            signed,
            certified,
            receipts,
            lost_after,
            ..
        } = command
        else {
            unreachable!("dispatched by carry_out")
        };
        let (id, seq) = (*id, *seq);
        let outstanding = self.outstanding(id, seq)?;
        let (request, closing) = (outstanding.server.clone(), outstanding.closing);
        self.check_entitlements(id, entitlements)?;
        signed.iter().try_for_each(|signed| inputs::chain(&signed.chain))?;
        if outstanding.renews_keys != certified.is_some() {
            return Err(refuse(Reason::Invalid, "Central certifies new keys of the account if it was asked to."));
        }
        if let Some(certified) = certified {
            inputs::chain(&certified.ca_chain)?;
            inputs::blob("signer certificate", &certified.signer_cert)?;
        }
        let conversions = outstanding.conversions.clone();
        self.take_verdicts(id, &conversions, &receipts.conversions);
        if let Some(after) = *lost_after {
            self.lose_usage(id, after);
        }
        let acknowledged = self.acknowledge_records(id, seq, &receipts.totals);
        let since = self.account(id)?.sync.last_success.unwrap_or(self.now);
        let now = self.now;
        self.change_account(id, |account| {
            account.code = None;
            let sync = &mut account.sync;
            sync.backlog &= acknowledged;
            sync.outstanding = None;
            sync.last_response = *response;
            sync.last_success = Some(now);
            sync.last_failure = None;
            sync.due = (!closing).then(|| now.plus(SYNC_DUE));
            (sync.overdue, sync.dropped) = (false, false);
            sync.closed = closing;
            // Keys that are newer than this synchronization must wait for the next one.
            if let Some(AccountCertificates { ca_chain, signer_cert }) = certified.clone()
                && let Some(keys) = account.next_keys.take()
            {
                account.keys = Some(AccountKeys { ca_chain, signer_cert, ..keys });
            }
        });
        self.drop_account_alert(AlertKind::SynchronizationFailed, id);
        self.drop_account_alert(AlertKind::SynchronizationOverdue, id);
        self.set_entitlements(id, entitlements, since);
        if let (Some(request), Some(signed)) = (&request, signed) {
            self.take_server_certificate(id, request, signed);
        }
        self.inform(id, EventValues::Synchronized { number: seq });
        if certified.is_some() {
            self.inform(id, EventValues::AccountCertified {});
        }
        if closing {
            self.inform(id, EventValues::AccountClosed {});
        }
        Ok(Outcome::Done)
    }

    /// If the same failure occurs again, only its time changes, and there is no new event.
    pub fn fail_sync(&mut self, id: AccountId, seq: u64, reason: &str) -> Done {
        self.outstanding(id, seq)?;
        inputs::text("reason", reason, MAX_TEXT)?;
        let now = self.now;
        let mut new = true;
        self.change_account(id, |account| {
            new = account.sync.last_failure.as_ref().is_none_or(|(_, r)| r != reason);
            account.sync.last_failure = Some((now, reason.to_owned()));
        });
        self.alert_account(id, Severity::Major, |account| AlertValues::SynchronizationFailed {
            account,
            reason: Text::new(reason),
        });
        if new {
            self.event(Severity::Major, Some(id), EventValues::SynchronizationFailed { reason: Text::new(reason) });
        }
        Ok(Outcome::Done)
    }

    /// Moves both overdue alerts, so that they keep their distance from the day on which central refuses the server.
    pub fn set_offline_period(&mut self, id: AccountId, days: u64) -> Done {
        let sync = &self.account(id)?.sync;
        let Some(last) = sync.last_success.filter(|_| sync.due.is_some() && !sync.overdue) else {
            return Err(refuse(Reason::State, "The account has not synchronized recently; synchronize it first."));
        };
        let extension = days.saturating_mul(Millis::DAY).saturating_sub(SYNC_DROPPED);
        self.change_account(id, |account| account.sync.due = Some(last.plus(SYNC_DUE).plus(extension)));
        Ok(Outcome::Done)
    }

    pub fn set_sync_schedule(&mut self, id: AccountId, schedule: Schedule) -> Done {
        self.account(id)?;
        if !schedule.is_sound() {
            return Err(refuse(
                Reason::Invalid,
                "A schedule needs a weekday or a day from 1 to 28, and a time of the day.",
            )
            .at("day"));
        }
        let now = self.now;
        self.change_account(id, |account| {
            account.sync.schedule = schedule;
            account.sync.scheduled_since = now;
        });
        self.inform(id, EventValues::ScheduleChanged { schedule });
        Ok(Outcome::Done)
    }

    /// The keys in an outstanding synchronization stay.
    pub fn renew_account_keys(&mut self, id: AccountId, keys: &AccountKeys) -> Done {
        self.check_fresh_keys(keys)?;
        self.certified(id)?;
        if self.account(id)?.next_keys.is_none() {
            self.change_account(id, |account| {
                let same = account.keys.as_ref().is_some_and(|known| known.ca_csr == keys.ca_csr);
                account.next_keys = Some(keys.clone());
                account.sync.renew_keys &= same;
            });
        }
        Ok(Outcome::Done)
    }

    /// The keys of an account must be certified by central.
    fn certified(&self, id: AccountId) -> Result<(), Refusal> {
        let account = self.account(id)?;
        if account.keys.as_ref().is_some_and(|keys| !keys.ca_chain.is_empty()) {
            return Ok(());
        }
        let message = format!("Account \"{}\" is {}; central has not certified it.", account.name, account.status);
        Err(refuse(Reason::State, message))
    }

    /// Marks accounts whose synchronization is now overdue, a few at a time.
    pub fn mark_overdue(&mut self) {
        for _ in 0..OVERDUE_PER_APPLY {
            let Some(&(due, id)) = self.state.index.syncs_due.get_min() else { break };
            if due > self.state.meta.expiry {
                break;
            }
            let mut again = false;
            let mut extension = 0;
            self.change_account(id, |account| {
                let sync = &mut account.sync;
                again = sync.overdue;
                (sync.overdue, sync.dropped) = (true, again);
                if let Some((due, last)) = sync.due.zip(sync.last_success) {
                    extension = due.0.saturating_sub(last.plus(SYNC_DUE).0) / Millis::DAY;
                }
            });
            let limit_days = SYNC_DROPPED / Millis::DAY + extension;
            let (severity, days) = if again {
                (Severity::Major, limit_days)
            } else {
                (Severity::Minor, SYNC_DUE / Millis::DAY + extension)
            };
            self.alert_account(id, severity, |account| AlertValues::SynchronizationOverdue {
                account,
                days,
                limit_days,
            });
            self.event(severity, Some(id), EventValues::SynchronizationOverdue { days });
        }
    }

    /// The outstanding synchronization, if it has this number.
    fn outstanding(&self, id: AccountId, seq: u64) -> Result<&SyncOutstanding, Refusal> {
        let sync = &self.account(id)?.sync;
        let current = sync.seq;
        if seq > current {
            let message = format!("Synchronization {seq} was never started; the newest is {current}.");
            return Err(refuse(Reason::Invalid, message));
        }
        let answered = || {
            let message = format!("Synchronization {seq} is not open; the newest one is {current}.");
            refuse(Reason::StaleRequest { current }, message)
        };
        sync.outstanding.as_ref().filter(|o| o.seq == seq).ok_or_else(answered)
    }

    /// An outstanding request must keep its bytes.
    pub fn note_advice(&mut self, all: &[(LicenseId, VendorAdvice)]) -> Done {
        all.iter().try_for_each(|(_, advice)| inputs::text("reason", &advice.reason, MAX_MESSAGE))?;
        for (license, advice) in all.iter().cloned() {
            let account = self.state.license(license).and_then(|license| self.state.account(license.account));
            if account.is_some_and(|account| account.sync.outstanding.is_none()) {
                self.state.sent_advice.put(SentAdvice { license, advice }, self.changes);
            }
        }
        Ok(Outcome::Done)
    }

    /// Stores what the next synchronization tells the vendor, so that every leader sends the same bytes.
    pub fn freeze_shortfalls(&mut self, account: AccountId) {
        let all = self.state.licenses(account).map(|license| (license, self.state.shortfall(license)));
        let changed = all.filter(|(license, shortfall)| license.shortfall_sent != *shortfall);
        for (id, shortfall) in Vec::from_iter(changed.map(|(license, shortfall)| (license.id, shortfall))) {
            self.change_license(id, |license| license.shortfall_sent = shortfall);
        }
        // Otherwise outdated advice could be sent when the demand is shared again.
        if self.state.account(account).is_some_and(|account| !self.state.shares_demand(account.vendor)) {
            for license in Vec::from_iter(self.state.licenses(account).map(|license| license.id)) {
                if self.state.sent_advice(license).is_some() {
                    self.state.sent_advice.remove(&license, self.changes);
                }
            }
        }
    }
}
