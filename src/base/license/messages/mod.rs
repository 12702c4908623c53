//! The values of events and alerts, and their wording.
//!
//! From data format version 11 on, the state stores what has happened as typed values, and no sentence. The sentence is
//! made when a record is created or read from disk, and exists only in memory. So a release can improve the wording
//! without a new data format version. Older records keep the sentences with which they were stored.
//!
//! Each value has a type of `fields.rs`, which says whether it is personal data or names a virtual account. Erasure and
//! a reader's scope follow from these types, so a new kind of event or alert needs no code for either.

mod alert_texts;
mod alerts;
mod causes;
mod commands;
mod denial_texts;
mod event_texts;
mod events;
mod fields;
mod stored;

pub use alert_texts::{AlertText, token_effect, token_extension};
pub use alerts::{AlertValues, Credential, DenialRemedy, Grace};
pub use causes::{AlertCause, AlertCauses, AlertGroup};
pub use commands::NewAlert;
pub use events::{CopyEffect, EventValues, LicenseCount, SeatEnding, Spelling};
pub use fields::{Address, GroupEntry, Host, Note, Product, ProductUser, Rule, RuleText, Text, VirtualAccountName};
pub(crate) use fields::{ERASED, Field, check_size};

/// As in `1 day` and `2 days`.
fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// As in `5 Base licenses`, `1 Base license` and `no Base licenses`.
fn licenses(count: u64, name: &Text) -> String {
    match count {
        0 => format!("no {name} licenses"),
        _ => counted(count, &format!("{name} license")),
    }
}

/// As in `a, b and c`.
fn listed(items: impl IntoIterator<Item = impl ToString>) -> String {
    let mut items = Vec::from_iter(items.into_iter().map(|item| item.to_string()));
    let last = items.pop().unwrap_or_default();
    if items.is_empty() { last } else { format!("{} and {last}", items.join(", ")) }
}

/// A text from elsewhere, with exactly one period at its end.
fn sentence(text: &Text) -> String {
    format!("{}.", text.trim_end_matches('.'))
}

/// Products choose their own names and tags, which must not start a new line in a log.
fn printable(text: String) -> String {
    if text.contains(char::is_control) { text.replace(char::is_control, "?") } else { text }
}
