//! Carries out a request once for each `Idempotency-Key`. The reply is committed together with the change.

use super::{Plan, Reply};
use crate::caller::Caller;
use crate::events::WebhookSecret;
use crate::refusal::{Result, check_text, refused};
use crate::settings::load_sealer;
use crate::store::{Change, Snapshot, key};
use documents::{Digest, RefusalReason};
use license::Millis;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub struct KeptReply {
    at: Millis,
    request: Digest,
    reply: Reply,
    /// The secret of a new webhook, which is left empty in `reply`.
    #[serde(skip_serializing_if = "Option::is_none")]
    sealed_secret: Option<WebhookSecret>,
}

impl KeptReply {
    pub const TABLE: &str = "kept-reply";
    /// Shops repeat a call for a few days.
    pub const KEPT: u64 = 30 * Millis::DAY;

    fn new(snapshot: &Snapshot, at: Millis, request: Digest, mut reply: Reply) -> Result<Self> {
        let sealed_secret = match &mut reply {
            Reply::Webhook(new) => Some(WebhookSecret::seal(snapshot, &std::mem::take(&mut new.secret))?),
            _ => None,
        };
        Ok(Self { at, request, reply, sealed_secret })
    }

    fn repeat(mut self, snapshot: &Snapshot) -> Result<Reply> {
        match (&mut self.reply, self.sealed_secret) {
            (Reply::Order(order), _) => order.repeated = true,
            (Reply::Webhook(new), Some(sealed)) => {
                new.secret = sealed.open(&load_sealer(snapshot)?)?.to_string();
            }
            _ => {}
        }
        Ok(self.reply)
    }
}

/// Runs `plan`, the plan of the request with this digest, unless the caller has used the key before.
pub fn once<'a>(key: &'a str, request: Digest, plan: Plan<'a>) -> Plan<'a> {
    Plan::write(plan.access.wrapped(), move |snapshot, caller, change| {
        run_once(snapshot, caller, key, request, plan, change)
    })
}

fn run_once(
    snapshot: &Snapshot,
    caller: &Caller,
    name: &str,
    digest: Digest,
    plan: Plan,
    change: &mut Change,
) -> Result<Reply> {
    let bare = input::idempotency::key(name);
    check_text("Idempotency-Key", &bare)?;
    let mut kept: Option<KeptReply> = None;
    for spelling in input::idempotency::spellings(name) {
        kept = kept.or(snapshot.get(&key(&[KeptReply::TABLE, &caller.actor, &spelling]))?);
    }
    let Some(kept) = kept else {
        let key = key(&[KeptReply::TABLE, &caller.actor, &bare]);
        let reply = plan.run(snapshot, caller, change)?;
        // A preview or a refused file leaves the key free for the import itself.
        if !matches!(&reply, Reply::Import(report) if !report.imported) {
            change.batch.put(&key, &KeptReply::new(snapshot, change.now, digest, reply.clone())?);
        }
        return Ok(reply);
    };
    if kept.request != digest {
        let message = "this Idempotency-Key was used for another request. Nothing was changed; use a new key";
        return Err(refused(RefusalReason::IdempotencyKeyReused, message));
    }
    kept.repeat(snapshot)
}
