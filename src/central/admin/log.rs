//! Reads and checks the audit log.

use super::{AdminReply, AuditRow};
use crate::records::{Audit, Meta};
use crate::refusal::Result;
use crate::service::Service;
use documents::Digest;
use license::{Access, AuditEntry};
use std::net::IpAddr;

/// The highest number of entries in one answer, about 300 KB.
const AT_ONCE: u64 = 1_000;
/// The actor in an entry when the user is not yet known.
const ACTOR: &str = "session";

impl Service {
    pub(super) fn list_audit(&self, after: u64) -> Result<AdminReply> {
        let meta = self.meta()?;
        let first = first_held(&meta).max(after.saturating_add(1));
        let last = meta.last_audit.min(first.saturating_add(AT_ONCE - 1));
        let row = |entry: AuditEntry| {
            let AuditEntry { seq, at, actor, action, detail, hash } = entry;
            AuditRow { seq, at, actor, action, detail, hash: Digest(hash) }
        };
        Ok(AdminReply::Audit(self.audit_entries(first, last)?.into_iter().map(row).collect()))
    }

    /// The number of the newest entry. The page shows it first.
    pub(crate) fn last_audit(&self) -> Result<u64> {
        Ok(self.meta()?.last_audit)
    }

    pub(super) fn verify_audit(&self) -> Result<AdminReply> {
        let meta = self.meta()?;
        let (first, last) = (first_held(&meta), meta.last_audit);
        let entries = self.audit_entries(first, last)?;
        // The entry before the oldest one is known only if the oldest is the first of all.
        let before = (first <= 1).then_some((0, [0; 32]));
        let fault = AuditEntry::first_fault(&entries, before);
        // The hash of the newest entry is also stored separately, so that it is detected when the
        // newest entries are removed.
        let cut = || match entries.last().map_or([0; 32], |newest| newest.hash) {
            hash if hash == meta.audit_head.0 => None,
            _ => Some((last, "the newest entries are missing")),
        };
        let (fault, why) = fault.or_else(cut).unwrap_or_default();
        Ok(AdminReply::AuditVerdict { first, last, head: meta.audit_head, fault, why: why.to_owned() })
    }

    /// Records a sign-in.
    pub(crate) fn note_sign_in(&self, user: &str, source: IpAddr) -> Result<()> {
        let _one_at_a_time = self.writer.lock();
        let mut change = self.begin(user)?;
        change.audit("session-begin", &format!("{user} from {source}"));
        self.finish(change)
    }

    /// Records a failed sign-in.
    pub(crate) fn note_failed_sign_in(&self, user: Option<String>, source: IpAddr) -> Result<()> {
        let _one_at_a_time = self.writer.lock();
        let mut change = self.begin(ACTOR)?;
        let last = change.meta.last_audit;
        let newest = self.audit_entries(first_held(&change.meta).max(last.saturating_sub(AT_ONCE)), last)?;
        let failed = Access::SignInFailed { user, source: source.to_string() };
        let Some((action, detail)) = failed.audit_line(ACTOR, change.now, newest.iter().rev()) else { return Ok(()) };
        change.audit(action, &detail);
        self.finish(change)
    }

    /// The entries that exist. The check of the chain detects missing ones.
    fn audit_entries(&self, first: u64, last: u64) -> Result<Vec<AuditEntry>> {
        let mut entries = Vec::new();
        for seq in first..=last {
            entries.extend(self.store.get(&Audit::key(seq))?);
        }
        Ok(entries)
    }
}

fn first_held(meta: &Meta) -> u64 {
    meta.last_audit.saturating_sub(Audit::RING) + 1
}
