//! Acknowledged usage records, which a restored central gets again. Before data format version 10, none are kept.

use crate::basics::{AccountId, Millis};
use crate::metering::limits::{KEPT_DAYS, MAX_KEPT_RECORDS};
use crate::metering::{KeptUsage, SYNC_RECORD_BYTES, Stage, UsageRecord};
use crate::products::Udi;
use crate::state::Apply;

impl Apply<'_> {
    pub(super) fn keep_records(&mut self, account: AccountId, seq: u64, udi: &Udi, records: Vec<UsageRecord>) {
        let number = self.state.kept_usage(account).next_back().map_or(0, |newest| newest.number + 1);
        let stage = Stage::Acknowledged;
        let kept = KeptUsage { account, number, udi: udi.clone(), records, seq, acknowledged: self.now, stage };
        self.state.kept_usage.put(kept, self.changes);
    }

    /// Makes the records wait again that central has acknowledged after the synchronization `after`.
    pub fn lose_usage(&mut self, account: AccountId, after: u64) {
        let lost = self.state.kept_usage(account).filter(|kept| kept.stage == Stage::Acknowledged && kept.seq > after);
        for number in Vec::from_iter(lost.map(|kept| kept.number)) {
            self.set_stage(account, number, Stage::Waiting);
            self.change_account(account, |account| account.sync.backlog = true);
        }
    }

    /// Adds lost records to a new synchronization that already has `bytes`. Returns the bytes that all would need.
    pub(super) fn resend_usage(&mut self, account: AccountId, mut bytes: usize) -> usize {
        let mut changed = Vec::new();
        for kept in self.state.lost_usage(account) {
            bytes += kept.records.iter().map(|record| record.request_bytes(&kept.udi)).sum::<usize>();
            let stage = if bytes > SYNC_RECORD_BYTES { Stage::Waiting } else { Stage::Sent };
            if stage != kept.stage {
                changed.push((kept.number, stage));
            }
        }
        changed.into_iter().for_each(|(number, stage)| self.set_stage(account, number, stage));
        bytes
    }

    pub(super) fn acknowledge_resent_usage(
        &mut self,
        account: AccountId,
        seq: u64,
        mut totals: impl Iterator<Item = u64>,
    ) {
        for kept in Vec::from_iter(self.state.resent_usage(account).cloned()) {
            let mut reporter = self.state.reporters.edit(&(account, kept.udi.clone()), self.changes);
            for (record, total) in kept.records.iter().zip(totals.by_ref()) {
                if let Some(reporter) = &mut reporter {
                    reporter.set_total(&record.tag, total);
                }
            }
            // The new number matters if central is restored again, from a backup before this synchronization.
            let kept = KeptUsage { seq, acknowledged: self.now, stage: Stage::Acknowledged, ..kept };
            self.state.kept_usage.put(kept, self.changes);
        }
    }

    /// Forgets the records that are too old or too many. Only a synchronization does this, so that a server that is
    /// offline for long still has the records when it learns of a restore.
    pub(super) fn trim_kept_usage(&mut self, account: AccountId) {
        let mut count: usize = self.state.kept_usage(account).map(|kept| kept.records.len()).sum();
        let mut forgotten = Vec::new();
        let life = KEPT_DAYS * Millis::DAY + self.state.meta.unconfirmed;
        // Lost records stay, because nobody else has them. They were within the limit when they were lost.
        for kept in self.state.kept_usage(account).filter(|kept| kept.stage == Stage::Acknowledged) {
            if count > MAX_KEPT_RECORDS || kept.acknowledged.plus(life) < self.now {
                count -= kept.records.len();
                forgotten.push(kept.number);
            }
        }
        for number in forgotten {
            self.state.kept_usage.remove(&(account, number), self.changes);
        }
    }

    pub(super) fn drop_kept_usage(&mut self, account: AccountId) {
        for number in Vec::from_iter(self.state.kept_usage(account).map(|kept| kept.number)) {
            self.state.kept_usage.remove(&(account, number), self.changes);
        }
    }

    fn set_stage(&mut self, account: AccountId, number: u64, stage: Stage) {
        if let Some(kept) = self.state.kept_usage.edit(&(account, number), self.changes) {
            kept.stage = stage;
        }
    }
}
