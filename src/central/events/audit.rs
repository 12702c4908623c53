//! Reads, checks and shortens the audit log.

use crate::refusal::Result;
use crate::service::Service;
use crate::store::{Audit, Change, Meta, Snapshot, decode};
use documents::Digest;
use license::{Access, AuditEntry, Millis};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// An entry of the audit log.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "AuditEntry")]
pub struct AuditRow {
    pub seq: u64,
    pub at: Millis,
    pub actor: String,
    pub action: String,
    pub detail: String,
    #[schemars(with = "String")]
    pub hash: Digest,
}

/// The highest number of entries in one answer, about 300 KB.
const AT_ONCE: u64 = 1_000;
/// The actor in an entry when the user is not yet known.
const ACTOR: &str = "session";

pub fn list_audit(snapshot: &Snapshot, after: u64) -> Result<Vec<AuditRow>> {
    let meta = snapshot.meta()?;
    let first = first_held(&meta).max(after.saturating_add(1));
    let last = meta.last_audit.min(first.saturating_add(AT_ONCE - 1));
    let row = |entry: AuditEntry| {
        let AuditEntry { seq, at, actor, action, detail, hash } = entry;
        AuditRow { seq, at, actor, action, detail, hash: Digest(hash) }
    };
    Ok(audit_entries(snapshot, first, last)?.into_iter().map(row).collect())
}

/// The number of the newest entry. The page shows it first.
pub fn last_audit(snapshot: &Snapshot) -> Result<u64> {
    Ok(snapshot.meta()?.last_audit)
}

/// The range of the checked entries, the newest hash, and the first invalid entry (0: none) with the reason.
pub struct AuditCheck {
    pub first: u64,
    pub last: u64,
    pub head: Digest,
    pub fault: u64,
    pub why: String,
}

pub fn verify_audit(snapshot: &Snapshot) -> Result<AuditCheck> {
    let meta = snapshot.meta()?;
    let (first, last) = (first_held(&meta), meta.last_audit);
    // The entry before the oldest one is known only if the oldest is the first of all.
    let mut previous = (first <= 1).then_some((0, [0; 32]));
    let mut fault = None;
    // The log of many years may not fit into memory.
    for seq in first..=last {
        let Some(entry) = snapshot.get::<AuditEntry>(&Audit::key(seq))? else { continue };
        fault = fault.or_else(|| AuditEntry::first_fault([&entry], previous));
        previous = Some((entry.seq, entry.hash));
    }
    // The hash of the newest entry is also stored separately, so that it is detected when the
    // newest entries are removed.
    let cut = || match previous.map_or([0; 32], |(_, hash)| hash) {
        hash if hash == meta.audit_head.0 => None,
        _ => Some((last, "the newest entries are missing")),
    };
    let (fault, why) = fault.or_else(cut).unwrap_or_default();
    Ok(AuditCheck { first, last, head: meta.audit_head, fault, why: why.to_owned() })
}

/// Records a sign-in.
pub fn note_sign_in(service: &Service, user: &str, source: IpAddr) -> Result<()> {
    let _one_at_a_time = service.writer.lock();
    let mut change = service.begin(user)?;
    change.audit("session-begin", &format!("{user} from {source}"));
    service.finish(change)
}

/// Records a failed sign-in.
pub fn note_failed_sign_in(service: &Service, user: Option<String>, source: IpAddr) -> Result<()> {
    let _one_at_a_time = service.writer.lock();
    let mut change = service.begin(ACTOR)?;
    let last = change.meta.last_audit;
    let newest = audit_entries(&service.snapshot()?, first_held(&change.meta).max(last.saturating_sub(AT_ONCE)), last)?;
    let failed = Access::SignInFailed { user, source: source.to_string() };
    let Some((action, detail)) = failed.audit_line(ACTOR, change.now, newest.iter().rev()) else { return Ok(()) };
    change.audit(action, &detail);
    service.finish(change)
}

/// The entries that exist. The check of the chain detects missing ones.
fn audit_entries(snapshot: &Snapshot, first: u64, last: u64) -> Result<Vec<AuditEntry>> {
    let mut entries = Vec::new();
    for seq in first..=last {
        entries.extend(snapshot.get(&Audit::key(seq))?);
    }
    Ok(entries)
}

const fn first_held(meta: &Meta) -> u64 {
    meta.forgotten_audit + 1
}

/// Removes the oldest entries, up to the first one from `keep_from` on. The newest always stays, as the end of the
/// chain.
pub fn forget_audit_entries(snapshot: &Snapshot, keep_from: Millis, change: &mut Change) -> Result<()> {
    for seq in first_held(&change.meta)..change.meta.last_audit {
        // A missing entry is evidence, so the removal stops there too.
        if snapshot.get::<AuditEntry>(&Audit::key(seq))?.is_none_or(|entry| entry.at >= keep_from) {
            break;
        }
        change.batch.remove(&Audit::key(seq));
        change.meta.forgotten_audit = seq;
    }
    Ok(())
}

/// Up to format 6, a new entry took the key of the one that was 100,000 entries older. This gives each its own key.
pub fn unroll_audit_ring(snapshot: &Snapshot, change: &mut Change) -> Result<()> {
    const RING: u64 = 100_000;
    Ok(snapshot.each(&[Audit::TABLE], |key, value| {
        let AuditEntry { seq, .. } = decode(key, value)?;
        if key != Audit::key(seq) {
            change.batch.remove(key);
            change.batch.put_bytes(&Audit::key(seq), value.to_vec());
            change.meta.forgotten_audit = change.meta.forgotten_audit.max(seq.saturating_sub(RING));
        }
        Ok(())
    })?)
}
