//! Carries out a request once for each `Idempotency-Key`. The reply is committed together with the change.

use super::{AdminReply, AdminRequest, ShopReply, carry_out};
use crate::caller::Caller;
use crate::fingerprint::fingerprint;
use crate::refusal::{Result, check_text, refused};
use crate::store::{Change, Snapshot, key};
use documents::{Digest, RefusalReason};
use license::Millis;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub struct KeptReply {
    pub at: Millis,
    request: Digest,
    reply: AdminReply,
}

impl KeptReply {
    pub const TABLE: &str = "kept-reply";
    /// Shops repeat a call for a few days.
    pub const KEPT: u64 = 30 * Millis::DAY;
}

pub fn carry_out_once(
    snapshot: &Snapshot,
    caller: &Caller,
    name: &str,
    request: AdminRequest,
    change: &mut Change,
) -> Result<AdminReply> {
    let bare = input::idempotency::key(name);
    check_text("Idempotency-Key", &bare)?;
    let digest = fingerprint(&request);
    let mut kept: Option<KeptReply> = None;
    for spelling in input::idempotency::spellings(name) {
        kept = kept.or(snapshot.get(&key(&[KeptReply::TABLE, &caller.actor, &spelling]))?);
    }
    let Some(KeptReply { request: first, mut reply, .. }) = kept else {
        let key = key(&[KeptReply::TABLE, &caller.actor, &bare]);
        let reply = carry_out(snapshot, caller, request, change)?;
        // A preview or a refused file leaves the key free for the import itself.
        if !matches!(&reply, AdminReply::Shop(ShopReply::Import(report)) if !report.imported) {
            change.batch.put(&key, &KeptReply { at: change.now, request: digest, reply: reply.clone() });
        }
        return Ok(reply);
    };
    if first != digest {
        let message = "this Idempotency-Key was used for another request. Nothing was changed; use a new key";
        return Err(refused(RefusalReason::IdempotencyKeyReused, message));
    }
    if let AdminReply::Order(order) = &mut reply {
        order.repeated = true;
    }
    Ok(reply)
}
