//! Carries out a request once for each `Idempotency-Key`. The reply is committed together with the change.

use super::{Plan, Reply};
use crate::caller::Caller;
use crate::events::{NewWebhook, WebhookSecret};
use crate::hosting::Hosted;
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
    /// The secret of a new webhook or the connection string of a hosted customer, which is left empty in `reply`.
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
            Reply::Hosted(hosted) => Some(WebhookSecret::seal(snapshot, &std::mem::take(&mut hosted.connection))?),
            _ => None,
        };
        Ok(Self { at, request, reply, sealed_secret })
    }

    fn repeat(mut self, snapshot: &Snapshot) -> Result<Reply> {
        match (&mut self.reply, self.sealed_secret) {
            (Reply::Order(order), _) => order.repeated = true,
            (
                Reply::Webhook(NewWebhook { secret, .. }) | Reply::Hosted(Hosted { connection: secret, .. }),
                Some(sealed),
            ) => {
                *secret = sealed.open(&load_sealer(snapshot)?)?.to_string();
            }
            _ => {}
        }
        Ok(self.reply)
    }
}

/// The idempotency key of a caller, with the request that it came with.
#[derive(Clone)]
pub struct IdempotencyKey {
    actor: String,
    header: String,
    request: Digest,
}

impl IdempotencyKey {
    pub fn new(caller: &Caller, header: &str, request: Digest) -> Self {
        Self { actor: caller.actor.clone(), header: header.to_owned(), request }
    }

    /// Where its reply is stored.
    pub fn record(&self) -> String {
        key(&[KeptReply::TABLE, &self.actor, &input::idempotency::key(&self.header)])
    }

    /// The reply to the first request with this key. It refuses a key that came with another request.
    pub fn first_reply(&self, snapshot: &Snapshot) -> Result<Option<Reply>> {
        check_text("Idempotency-Key", &input::idempotency::key(&self.header))?;
        let mut kept: Option<KeptReply> = None;
        for spelling in input::idempotency::spellings(&self.header) {
            kept = kept.or(snapshot.get(&key(&[KeptReply::TABLE, &self.actor, &spelling]))?);
        }
        if kept.as_ref().is_some_and(|kept| kept.request != self.request) {
            let message = "this Idempotency-Key was used for another request. Nothing was changed; use a new key";
            return Err(refused(RefusalReason::IdempotencyKeyReused, message));
        }
        kept.map(|kept| kept.repeat(snapshot)).transpose()
    }

    pub fn keep(&self, snapshot: &Snapshot, reply: &Reply, change: &mut Change) -> Result<()> {
        change.batch.put(&self.record(), &KeptReply::new(snapshot, change.now, self.request, reply.clone())?);
        Ok(())
    }
}

/// Runs `plan`, the plan of the request with this digest, unless the caller has used the key before.
pub fn once<'a>(header: &'a str, request: Digest, plan: Plan<'a>) -> Plan<'a> {
    Plan::write(plan.access.wrapped(), move |snapshot, caller, change| {
        let key = IdempotencyKey::new(caller, header, request);
        if let Some(reply) = key.first_reply(snapshot)? {
            return Ok(reply);
        }
        let reply = plan.run(snapshot, caller, change)?;
        // A preview or a refused file leaves the key free for the import itself.
        if !matches!(&reply, Reply::Import(report) if !report.imported) {
            key.keep(snapshot, &reply, change)?;
        }
        Ok(reply)
    })
}
