//! What has happened: numbered events, their webhooks, and the audit log.

mod audit;
mod feed;
mod webhooks;

pub use audit::{
    AuditCheck, AuditRow, forget_audit_entries, last_audit, list_audit, note_failed_sign_in, note_sign_in,
    unroll_audit_ring, verify_audit,
};
pub use feed::{EVENT_GROUPS, SKIPPED_EVENTS, event_kinds, events_after, newest_if_dropped, skip_event_numbers};
pub use webhooks::{
    AddWebhook, NewWebhook, Webhook, WebhookRow, WebhookSecret, add_webhook, all_webhooks, delete_webhook,
    find_webhook, list_webhooks, next_event, seal_webhook_secrets, update_webhook, webhook_now,
};
