//! The addresses that get central's events. Each has its own place in the list of events, so there is no second queue.

use super::{SKIPPED_EVENTS, event_kinds, events_after};
use crate::refusal::{Refusal, Result, check_name, invalid, refused};
use crate::service::Service;
use crate::settings::load_sealer;
use crate::store::{Batch, CentralEvent, Change, Snapshot, key};
use connectors::settings::unseal;
use documents::RefusalReason;
use license::{Millis, Sealed};
use pki::PkiError;
use pki::seal::Sealer;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use zeroize::Zeroizing;

const TABLE: &str = "webhook";
/// Each has a task of its own.
const MAX_WEBHOOKS: usize = 20;
/// What common web servers take.
const MAX_URL: usize = 2_000;
/// So many events are searched for the next one of a wanted kind at a time.
const AT_ONCE: u64 = 50;

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AddWebhook {
    pub name: String,
    pub url: String,
    /// Empty: all, also those of later versions.
    #[schemars(extend("items" = {"type": "string", "enum": event_kinds()}))]
    #[serde(default)]
    pub kinds: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NewWebhook {
    pub name: String,
    /// It is shown only once.
    pub secret: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Webhook")]
pub struct WebhookRow {
    pub name: String,
    pub url: String,
    pub kinds: Vec<String>,
    pub created: Millis,
    /// The number of the last event that needs no more sending.
    pub after: u64,
    /// When the receiver last took one.
    pub delivered: Option<Millis>,
    /// Why the last attempt failed.
    pub failure: Option<String>,
    /// The receiver has answered 410.
    pub stopped: bool,
    /// The events that central had dropped before they could be sent.
    pub missed: u64,
}

impl WebhookRow {
    #[must_use]
    pub const fn status(&self) -> &'static str {
        match self {
            Self { stopped: true, .. } => "stopped",
            Self { failure: Some(_), .. } => "failing",
            Self { delivered: None, .. } => "new",
            _ => "working",
        }
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Webhook {
    pub row: WebhookRow,
    /// It also tells this webhook from an earlier one with the same name.
    pub sealed_secret: WebhookSecret,
}

/// The signing key of a webhook, encrypted with central's sealing key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookSecret(Sealed);

impl WebhookSecret {
    const CONTEXT: &str = "central webhook secret";

    pub fn seal(snapshot: &Snapshot, secret: &str) -> Result<Self> {
        Ok(Self(load_sealer(snapshot)?.seal(Self::CONTEXT, secret.as_bytes())))
    }

    pub fn open(&self, sealer: &Sealer) -> std::result::Result<Zeroizing<String>, PkiError> {
        unseal(sealer, Self::CONTEXT, Some(&self.0))
    }
}

/// Encrypts the secrets that format 2 of the store has in plain text: in webhooks, and in kept idempotent replies.
pub fn seal_webhook_secrets(snapshot: &Snapshot, change: &mut Change) -> Result<()> {
    for (table, pointer) in [(TABLE, "/secret"), ("kept-reply", "/reply/shop/webhook/secret")] {
        for key in snapshot.keys(&[table])? {
            let mut record: Value = snapshot.require(&key)?;
            if let Some(Value::String(secret)) = record.pointer_mut(pointer)
                && !secret.is_empty()
            {
                let sealed = WebhookSecret::seal(snapshot, &std::mem::take(secret))?;
                record["sealed_secret"] = json!(sealed);
                change.batch.put(&key, &record);
            }
        }
    }
    Ok(())
}

fn check_url(text: &str) -> Result<String> {
    match reqwest::Url::parse(input::typed::trim(text)) {
        Ok(url) if !url.username().is_empty() || url.password().is_some() => Err(invalid(
            "url",
            "the address must not contain a login, because it is shown; let the receiver check the signature instead",
        )),
        Ok(url) if url.scheme() == "https" && url.as_str().len() <= MAX_URL => Ok(url.into()),
        _ => Err(invalid("url", format!("the address must begin with https://, and have at most {MAX_URL} bytes"))),
    }
}

pub fn all_webhooks(snapshot: &Snapshot) -> Result<Vec<Webhook>> {
    Ok(snapshot.scan(&[TABLE])?)
}

pub fn list_webhooks(snapshot: &Snapshot) -> Result<Vec<WebhookRow>> {
    Ok(all_webhooks(snapshot)?.into_iter().map(|hook| hook.row).collect())
}

pub fn find_webhook(snapshot: &Snapshot, name: &str) -> Result<Webhook> {
    let unknown = format!("there is no webhook {name:?}; see `licraft central webhook list`");
    snapshot.get(&key(&[TABLE, name]))?.ok_or_else(|| refused(RefusalReason::NotFound, unknown))
}

pub fn add_webhook(snapshot: &Snapshot, asked: AddWebhook, change: &mut Change) -> Result<NewWebhook> {
    let (AddWebhook { name, url, mut kinds }, known) = (asked, snapshot.names(&[TABLE])?);
    check_name("name", &name)?;
    let url = check_url(&url)?;
    if let Some(kind) = kinds.iter().find(|kind| !event_kinds().contains(&kind.as_str())) {
        return Err(invalid("kinds", format!("there is no event {kind:?}; choose from {}", event_kinds().join(", "))));
    }
    if known.iter().any(|known| input::name::same(known, &name)) {
        let message = format!("there already is a webhook {name}; choose another name");
        return Err(Refusal { reason: RefusalReason::Exists, message, field: "name" }.into());
    }
    if known.len() >= MAX_WEBHOOKS {
        return Err(refused(RefusalReason::InUse, format!("there already are {MAX_WEBHOOKS} webhooks; delete one")));
    }
    kinds.sort();
    kinds.dedup();
    change.audit("webhook-add", &format!("{name}: {url}"));
    let (created, after, secret) = (change.now, change.meta.last_event, connectors::notice::new_secret());
    let row = WebhookRow { name: name.clone(), url, kinds, created, after, ..WebhookRow::default() };
    change.batch.put(&key(&[TABLE, &name]), &Webhook { row, sealed_secret: WebhookSecret::seal(snapshot, &secret)? });
    Ok(NewWebhook { name, secret })
}

pub fn delete_webhook(snapshot: &Snapshot, name: &str, change: &mut Change) -> Result<String> {
    find_webhook(snapshot, name)?;
    change.batch.remove(&key(&[TABLE, name]));
    change.audit("webhook-delete", name);
    Ok(format!("Webhook {name} is deleted."))
}

/// What `hook` is now. `None` if it was deleted.
pub fn webhook_now(snapshot: &Snapshot, hook: &Webhook) -> Result<Option<Webhook>> {
    Ok(snapshot.get::<Webhook>(&key(&[TABLE, &hook.row.name]))?.filter(|now| now.sealed_secret == hook.sealed_secret))
}

pub fn update_webhook(service: &Service, hook: &Webhook, update: impl FnOnce(&mut WebhookRow)) -> Result<()> {
    let _one_at_a_time = service.writer.lock();
    let Some(mut hook) = webhook_now(&service.snapshot()?, hook)? else { return Ok(()) };
    update(&mut hook.row);
    let mut batch = Batch::default();
    batch.put(&key(&[TABLE, &hook.row.name]), &hook);
    Ok(service.store.commit(batch)?)
}

/// The next event to send. The place of `hook` moves past those that it does not want.
pub fn next_event(service: &Service, hook: &Webhook) -> Result<Option<CentralEvent>> {
    let WebhookRow { mut after, ref kinds, ref name, .. } = hook.row;
    loop {
        let events = events_after(&service.snapshot()?, after, AT_ONCE)?;
        let (Some(first), Some(last)) = (events.first(), events.last()) else { return Ok(None) };
        let missed = (first.seq - after - 1) % SKIPPED_EVENTS;
        if missed > 0 {
            tracing::warn!(webhook = name, missed, "events were dropped before the receiver took them");
        }
        let wanted = events.iter().find(|event| kinds.is_empty() || kinds.contains(&event.kind));
        let passed = wanted.map_or(last.seq, |event| event.seq - 1);
        if passed != after {
            after = passed;
            update_webhook(service, hook, |row| (row.after, row.missed) = (passed, row.missed + missed))?;
        }
        if wanted.is_some() {
            return Ok(wanted.cloned());
        }
    }
}
