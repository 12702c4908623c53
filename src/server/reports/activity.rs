//! Who did what: events, the audit log and alerts in one list, newest first. The other logs are filters of it.

use super::Scope;
use license::{
    AccountId, Action, Alert, BACKUP_SAVED, CLUSTER_OPERATION, DRILL_PASSED, Event, InstanceId, Millis, Place,
    RESERVED_ACTORS, Severity, Subject,
};
use proto::folded;
use std::borrow::Cow;
use std::collections::BTreeSet;
use web::cell::{link, linked};
use web::cells;
use web::list::{Asked, href};
use web::table::{Column, Row, Table, column, sentences};
use web::view::{Badge, Time, severity};

/// Filters for the source of entries.
pub const EVENTS: &str = "events";
pub const AUDIT: &str = "audit";
pub const BY_PEOPLE: &str = "people";

/// The kinds of entries: a stable name, a title, and how the names of their events and actions begin. The first match
/// counts.
const KINDS: [(&str, &str, &[&str]); 13] = [
    ("refusal", "Refusals", &["license-refused"]),
    ("license", "Licenses", &["license-", "terms-", "seat", "conversion-"]),
    ("usage", "Usage", &["usage-", "report-", "first-report"]),
    ("instance", "Product instances", &["instance-"]),
    ("token", "Tokens", &["token-"]),
    ("virtual-account", "Virtual accounts", &["virtual-account-"]),
    ("synchronization", "Synchronization", &["sync", "account-certified"]),
    ("account", "Accounts", &["account-"]),
    ("user", "Users", &["user-", "api-client-", "admin-identity-"]),
    ("sign-in", "Sign-ins", &["session-", "sign-in-", "access-token-"]),
    ("settings", "Settings", &["settings-", "receiver-"]),
    ("alert", "Alerts", &["alert-"]),
    ("cluster", "Cluster", &[""]),
];

/// The words before the details of audit entries that have no event of their own.
const ACTIONS: [(&str, &str); 17] = [
    ("settings-set", ""),
    (BACKUP_SAVED, ""),
    (DRILL_PASSED, ""),
    (CLUSTER_OPERATION, ""),
    ("session-begin", "Signed in:"),
    ("sign-in-failed", "Sign-in failed:"),
    ("user-sign-out", "Signed out everywhere:"),
    ("access-token-issue", "Access token for"),
    ("token-show", "Registration tokens shown:"),
    ("pairing-open", "Pairing code created for this many nodes:"),
    ("user-role", "Role of"),
    ("account-contact", "Contact of"),
    ("instance-location", "Location of"),
    ("sync-schedule", "Schedule of"),
    ("alert-acknowledge", "Alert acknowledged:"),
    ("receiver-set", "Receiver"),
    ("receiver-delete", "Receiver deleted:"),
];

const COLUMNS: &[Column] = &[
    column("Time").by("time"),
    column("Kind"),
    sentences("Event"),
    column("Account"),
    column("By"),
    column("Severity"),
    column("Name").optional(),
];

fn kind(name: &str) -> (&'static str, &'static str) {
    KINDS
        .iter()
        .find(|(.., beginnings)| beginnings.iter().any(|first| name.starts_with(first)))
        .map_or(("", ""), |kind| (kind.0, kind.1))
}

pub struct Entry<'a> {
    at: Millis,
    severity: Badge,
    name: &'a str,
    text: Cow<'a, str>,
    actor: &'a str,
    pub account: Option<AccountId>,
    account_name: &'a str,
    pub concerns: &'a [Subject],
    /// Only for alerts.
    pub source: &'a str,
}

proto::row!(Entry<'_>: severity, name, text, actor, account_name);

impl<'a> Scope<'a> {
    fn entry(
        &self,
        at: Millis,
        name: &'a str,
        text: Cow<'a, str>,
        actor: &'a str,
        account: Option<AccountId>,
    ) -> Entry<'a> {
        let account_name = account.and_then(|id| self.state.account(id)).map_or("", |account| &account.name);
        Entry {
            at,
            severity: severity(Severity::Informational),
            name,
            text,
            actor,
            account,
            account_name,
            concerns: &[],
            source: "",
        }
    }

    fn seen_events(&self) -> impl Iterator<Item = &'a Event> {
        let chosen = |event: &Event| match self.place {
            Place::Server => true,
            Place::Account(id) => event.account == Some(id),
            Place::VirtualAccount(id) => event.is_about(Subject::VirtualAccount(id)),
        };
        self.state.events(0).filter(move |event| chosen(event) && self.rights.sees_event(event, self.state))
    }

    fn event(&self, e: &'a Event) -> Entry<'a> {
        Entry {
            severity: severity(e.severity),
            concerns: &e.concerns,
            ..self.entry(e.at, &e.kind, (&e.message).into(), &e.actor, e.account)
        }
    }

    fn events(&self) -> impl Iterator<Item = Entry<'a>> {
        self.seen_events().map(|event| self.event(event))
    }

    fn audited(&self) -> impl Iterator<Item = Entry<'a>> {
        let may = self.place == Place::Server && self.may(Action::ReadAudit, Place::Server);
        self.state.audit(0).take_while(move |_| may).map(|entry| {
            let text = match ACTIONS.iter().find(|(action, _)| *action == entry.action) {
                Some((_, "")) => (&entry.detail).into(),
                Some((_, words)) => format!("{words} {}", entry.detail.trim_start_matches("for ")).into(),
                None => format!("{}: {}", entry.action, entry.detail).into(),
            };
            self.entry(entry.at, &entry.action, text, &entry.actor, None)
        })
    }

    /// Without the message of an alert, which has its newest numbers, and not those of that time.
    fn alerts(&self) -> impl Iterator<Item = Entry<'a>> {
        let raised = |alert: &'a Alert| (alert, alert.raised, "alert-raised", "");
        let past = self.state.past_alerts(0).flat_map(move |past| {
            [raised(&past.alert), (&past.alert, past.cleared, "alert-cleared", past.cleared_by.as_str())]
        });
        past.chain(self.state.alerts().map(raised)).filter(|(alert, ..)| self.has_alert(alert)).map(
            |(alert, at, name, by)| {
                let text =
                    format!("{} {}: {}", alert.key.kind.title(), name.trim_start_matches("alert-"), alert.key.source);
                let level = if name == "alert-raised" { alert.severity } else { Severity::Informational };
                Entry {
                    severity: severity(level),
                    source: &alert.key.source,
                    ..self.entry(at, name, text.into(), by, alert.account)
                }
            },
        )
    }

    /// A change is listed once: from the audit log if that has the old value, and otherwise as its event.
    fn everything(&self) -> Vec<Entry<'a>> {
        let key = |entry: &Entry<'a>| (entry.at, entry.actor, kind(entry.name).0);
        let (mut all, mut audited): (Vec<_>, Vec<_>) = (self.events().collect(), self.audited().collect());
        let has_old = |entry: &&Entry<'a>| {
            ["settings-set", "user-role", "account-contact", "instance-location", "sync-schedule"].contains(&entry.name)
        };
        let (times, better): (BTreeSet<_>, BTreeSet<_>) =
            (audited.iter().map(|entry| entry.at).collect(), audited.iter().filter(has_old).map(key).collect());
        all.retain(|event| !times.contains(&event.at) || !better.contains(&key(event)));
        let told: BTreeSet<_> = all.iter().filter(|event| times.contains(&event.at)).map(key).collect();
        audited.retain(|entry| !told.contains(&key(entry)));
        all.extend(audited.into_iter().chain(self.alerts()));
        all
    }

    fn row(&self, entry: Entry<'_>) -> Row {
        let mut names = self.source(entry.source);
        names.extend(
            entry
                .concerns
                .iter()
                .filter_map(|subject| self.subject(*subject))
                .chain(entry.account.and_then(|id| self.account(id))),
        );
        let (kind, title) = kind(entry.name);
        if matches!(kind, "user" | "sign-in") {
            names.extend(entry.text.split([' ', '"', ':', ',']).filter_map(|word| self.user(word)));
        } else if let ("settings-set", Some((key, _))) = (entry.name, entry.text.split_once(':')) {
            names.push((key.to_owned(), format!("/settings#{key}")));
        }
        let product = entry
            .actor
            .strip_prefix("instance ")
            .and_then(|id| self.subject(Subject::Instance(InstanceId(id.parse().ok()?))));
        let by = product.unwrap_or_else(|| (entry.actor.to_owned(), href("/activity", [("by", entry.actor)])));
        let by = (!entry.actor.is_empty()).then(|| link(by.0, by.1));
        cells![
            Time(entry.at),
            web::cell::Cell::from(title).class("whole"),
            linked(&entry.text, &names),
            self.account_link(entry.account),
            by,
            entry.severity,
            entry.name
        ]
        .into()
    }
}

fn is_person(actor: &str) -> bool {
    !RESERVED_ACTORS.contains(&actor)
        && !actor.is_empty()
        && !["instance ", "node "].iter().any(|first| actor.starts_with(first))
}

/// The entries of a kind or a source that match the URL, oldest first.
fn matching<'a>(scope: &Scope<'a>, asked: &Asked, wanted: &str) -> Vec<Entry<'a>> {
    let mut entries = match wanted {
        EVENTS => scope.events().collect(),
        AUDIT => scope.audited().collect(),
        _ => scope.everything(),
    };
    let (period, by) = (asked.period(), folded(asked.filter("by")));
    entries.retain(|entry| {
        let chosen = match wanted {
            "" | EVENTS | AUDIT => true,
            BY_PEOPLE => is_person(entry.actor) && entry.source.is_empty() && kind(entry.name).0 != "sign-in",
            "cluster" if !entry.source.is_empty() => entry.account.is_none(),
            _ => kind(entry.name).0 == wanted,
        };
        chosen && period.contains(&entry.at) && (by.is_empty() || folded(entry.actor).contains(&by))
    });
    entries.sort_by_key(|entry| entry.at);
    asked.found(entries)
}

/// Newest first, unless the user wants the oldest first.
fn turned<T>(asked: &Asked, mut entries: Vec<T>) -> Vec<T> {
    if asked.sort != "time" {
        entries.reverse();
    }
    entries
}

/// `fixed` is the kind or the source of a saved filter. If it is empty, the user chooses.
#[must_use]
pub fn table(scope: &Scope<'_>, asked: &Asked, fixed: &str) -> Table {
    let wanted = if fixed.is_empty() { asked.filter("kind") } else { fixed };
    let table = if wanted == EVENTS && ["q", "by", "from", "until"].iter().all(|name| asked.filter(name).is_empty()) {
        // The log is already sorted by time, so only the events of the page are read.
        Table::found(asked, COLUMNS, turned(asked, scope.seen_events().collect()), |event| {
            scope.row(scope.event(event))
        })
    } else {
        Table::found(asked, COLUMNS, turned(asked, matching(scope, asked, wanted)), |entry| scope.row(entry))
    };
    let audit = scope.may(Action::ReadAudit, Place::Server).then_some((AUDIT, "Audit log"));
    let kinds =
        [(BY_PEOPLE, "Changes by people")].into_iter().chain(audit).chain(KINDS.map(|(name, title, _)| (name, title)));
    let table = table.search("Event, account or user").empty("No events.");
    table.choice("kind", "All kinds", kinds.filter(|_| fixed.is_empty())).input("by", "By", "text").period("From")
}

/// The newest events and alerts about one thing.
pub fn recent(scope: &Scope<'_>, about: impl Fn(&Entry<'_>) -> bool) -> Table {
    const SHOWN: usize = 20;
    let mut entries: Vec<_> = scope.events().chain(scope.alerts()).filter(about).collect();
    entries.sort_by_key(|entry| entry.at);
    Table::small(COLUMNS, entries.into_iter().rev().take(SHOWN).map(|entry| scope.row(entry)))
        .empty("No recent events.")
}
