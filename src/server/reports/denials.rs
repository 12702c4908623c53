//! The report of denials and waits.

use super::seats::duration;
use super::{Scope, links, seat_history};
use license::{
    AccountId, DenialOutcome, DenialReason, DenialRecord, Event, Millis, Requester, Severity, State, Subject, Topic,
    VirtualAccountId,
};
use proto::folded;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use web::cell::{Cell, link, prose};
use web::cells;
use web::list::{Asked, href};
use web::table::{Column, Table, column, numbers, sentences};
use web::view::{Badge, Time, Tone, severity};

const COLUMNS: &[Column] = &[
    column("Time").by("time"),
    column("User"),
    column("Host"),
    column("Address").optional(),
    column("Product").optional(),
    column("Product Instance").optional(),
    column("License"),
    column("Virtual Account").minor(),
    numbers("Count"),
    column("Outcome"),
    numbers("Denied attempts").detail(),
    numbers("Wait (min)").detail(),
    column("Reason").optional(),
    sentences("Rule").optional(),
    numbers("Token").optional(),
    sentences("Detail"),
];

/// Those of the report `refusals`, which scripts read by their position.
const EVENT_COLUMNS: &[Column] = &[
    column("Time").by("time"),
    column("Kind"),
    sentences("Event"),
    column("Account"),
    column("By"),
    column("Severity"),
    column("Name"),
];

/// A row of the report.
#[derive(Clone, Copy)]
enum Item<'a> {
    Record(AccountId, &'a DenialRecord),
    /// From before the first record.
    Event(&'a Event),
}

impl Item<'_> {
    const fn at(&self) -> Millis {
        match self {
            Self::Record(_, record) => record.at,
            Self::Event(event) => event.at,
        }
    }

    /// Whether it matches a quick filter.
    fn is(&self, wanted: &str) -> bool {
        match (wanted, self) {
            ("denied", Self::Record(_, record)) => record.denials > 0,
            ("waited", Self::Record(_, record)) => record.waited > 0 || record.outcome == DenialOutcome::Waiting,
            _ => wanted != "waited",
        }
    }

    fn actor(&self) -> String {
        match self {
            Self::Record(_, DenialRecord { reason: DenialReason::Token(_), .. }) => "product".into(),
            Self::Record(_, record) => format!("instance {}", record.requester.instance),
            Self::Event(event) => event.actor.to_string(),
        }
    }
}

/// The records that the user sees in the chosen place, the newest first.
pub fn all<'a>(scope: &Scope<'a>) -> impl Iterator<Item = (AccountId, &'a DenialRecord)> + use<'a> {
    let accounts: BTreeMap<VirtualAccountId, _> =
        scope.places_with_history().map(|(account, va)| (va, account)).collect();
    scope.state.denials().rev().filter_map(move |record| Some((*accounts.get(&record.va)?, record)))
}

/// Whether a name or the address of its requester contains a folded text.
#[must_use]
pub fn is_by(record: &DenialRecord, search: &str) -> bool {
    let Requester { name, user, host, address, .. } = &record.requester;
    [user, host, name, address].into_iter().any(|text| folded(text).contains(search))
}

/// As in "ann on lab-7".
#[must_use]
pub fn who(record: &DenialRecord) -> String {
    let Requester { name, user, host, .. } = &record.requester;
    let host = if host.is_empty() { name } else { host };
    // Either may have been erased.
    if user.is_empty() || host.is_empty() { format!("{user}{host}") } else { format!("{user} on {host}") }
}

/// The reason with its rule.
#[must_use]
pub fn why(state: &State, record: &DenialRecord) -> String {
    state.record_text(record, web::preferences::role_allows)
        + &record.rule.as_ref().map(|rule| format!(" Rule: {rule}.")).unwrap_or_default()
}

/// In milliseconds, also for a wait that goes on.
#[must_use]
pub fn waited(state: &State, record: &DenialRecord) -> u64 {
    if record.outcome == DenialOutcome::Waiting { state.now().0 - record.at.0 } else { record.waited }
}

/// The newest record of each user, license and reason, so that one flood does not hide the others. It leaves out
/// plain waits that go on or have succeeded.
pub fn latest<'a>(records: impl Iterator<Item = &'a DenialRecord>) -> Vec<&'a DenialRecord> {
    let mut latest = BTreeMap::new();
    for record in records.filter(|record| record.denials > 0 || record.outcome == DenialOutcome::GaveUp) {
        let Requester { user, name, .. } = &record.requester;
        let key = (if user.is_empty() { name } else { user }, record.va, &record.tag, record.reason.as_str());
        let known = latest.entry(key).or_insert(record);
        if record.last_attempt > known.last_attempt {
            *known = record;
        }
    }
    let mut latest = Vec::from_iter(latest.into_values());
    latest.sort_by_key(|record| Reverse(record.last_attempt));
    latest
}

/// The license of a record, or the tag that was requested.
#[must_use]
pub fn license(state: &State, record: &DenialRecord) -> Cell {
    record.license.and_then(|id| state.license(id)).map_or_else(|| record.tag.as_str().into(), links::license)
}

/// A link to those who held the seats at the first attempt. Empty unless the license is floating.
#[must_use]
pub fn holders_link(state: &State, record: &DenialRecord) -> Cell {
    let license = record.license.and_then(|id| state.license(id));
    let Some(license) = license.filter(|license| license.policy.lease_seconds > 0) else { return Cell::default() };
    // A deleted virtual account cannot be chosen, but its account includes it.
    let place = state.virtual_account(record.va).map_or(license.account.0, |va| va.id.0).to_string();
    let at = machine::rfc3339(record.at);
    let filters = [("va", place.as_str()), ("license", &license.tag), ("at", &at)];
    link("Seat holders", href(&format!("/reports/{}", seat_history::NAME), filters))
}

#[must_use]
pub fn outcome(name: &str) -> Badge {
    match name {
        "waiting" => Badge(Tone::Warn, "Waiting"),
        "granted" => Badge(Tone::Good, "Granted later"),
        "gave-up" => Badge(Tone::Bad, "Gave up"),
        _ => Badge(Tone::Bad, "Denied"),
    }
}

fn matches(state: &State, item: Item<'_>, search: &str) -> bool {
    let has = |text: &str| folded(text).contains(search);
    match item {
        Item::Event(event) => has(&event.message),
        Item::Record(account, record) => {
            let license = record.license.and_then(|id| state.license(id)).map_or("", |license| &license.name);
            let account = state.account_name(account).unwrap_or_default();
            is_by(record, search)
                || [&record.tag, license, account, &record.requester.product, record.reason.as_str()]
                    .into_iter()
                    .any(has)
                || has(&why(state, record))
        }
    }
}

/// The rows that match the URL, without its quick filter.
fn matching<'a>(scope: &Scope<'a>, asked: &Asked) -> Vec<Item<'a>> {
    let state = scope.state;
    let first = state.denials().next().map_or(Millis(u64::MAX), |record| record.at);
    let events = scope.visible_events().take_while(|event| event.at < first);
    let events = Vec::from_iter(events.filter(|event| event.topic() == Topic::Refusals).map(Item::Event));
    let period = asked.period();
    let search = folded(&asked.search);
    let tag = asked.filter("license");
    let license_of = |event: &'a Event| {
        event
            .concerns
            .iter()
            .filter_map(|subject| if let Subject::License(id) = subject { state.license(*id) } else { None })
    };
    let is_wanted = |item: &Item<'a>| {
        let (until, has_tag) = match item {
            Item::Record(_, record) => (record.lasted_until(state.now()), record.tag == tag),
            Item::Event(event) => (event.at, license_of(event).any(|license| license.tag == tag)),
        };
        let is_in_period = item.at() < period.end && period.start <= until;
        is_in_period && (tag.is_empty() || has_tag) && (search.is_empty() || matches(state, *item, &search))
    };
    let records = all(scope).map(|(account, record)| Item::Record(account, record));
    let mut items = Vec::from_iter(records.chain(events.into_iter().rev()).filter(is_wanted));
    if asked.sort == "time" {
        items.reverse();
    }
    items
}

fn cells(scope: &Scope<'_>, item: Item<'_>) -> Vec<Cell> {
    let state = scope.state;
    let record = match item {
        Item::Record(_, record) => record,
        Item::Event(event) => {
            let mut cells = cells![Time(event.at)];
            cells.resize(COLUMNS.len() - 1, Cell::default());
            cells.push(prose(&event.message));
            return cells;
        }
    };
    let Requester { instance, name, user, host, address, product, token, .. } = &record.requester;
    let page = scope.subject(Subject::Instance(*instance));
    let deleted = || state.deleted(record.va.0).map(|va| format!("{} (deleted)", va.name)).into();
    let waited = waited(state, record);
    cells![
        Cell::from(Time(record.at)).below(holders_link(state, record)),
        user.as_str(),
        if host.is_empty() { name.as_str() } else { host },
        address.as_str(),
        product.as_str(),
        page.map_or_else(|| Cell::from(name.as_str()), |(_, href)| link(name.as_str(), href)),
        license(state, record),
        state.virtual_account(record.va).map_or_else(deleted, |va| scope.va_link(va)),
        (record.count > 0).then_some(record.count),
        outcome(record.outcome.as_str()),
        record.denials,
        (waited > 0).then(|| duration(waited, Millis::MINUTE)),
        record.reason.as_str(),
        record.rule.as_ref(),
        (token.0 > 0).then_some(token.0),
        prose(&why(state, record))
    ]
}

pub(crate) fn report(scope: &Scope<'_>, asked: &Asked) -> Table {
    let mut items = matching(scope, asked);
    let quick = [("", "All"), ("denied", "Denied"), ("waited", "Waited")]
        .map(|(name, text)| (name, text, items.iter().filter(|item| item.is(name)).count() as u64));
    items.retain(|item| item.is(asked.filter("show")));
    let licenses = all(scope).filter_map(|(_, record)| scope.state.license(record.license?));
    let licenses: BTreeMap<_, _> = licenses.map(|license| (&license.tag, links::license_name(license))).collect();
    Table::found(asked, COLUMNS, items, |item| cells(scope, item).into())
        .search("User, host, address, license or rule")
        .empty("No request was denied, or had to wait.")
        .quick(quick)
        .choice("license", "All licenses", licenses)
        .period("From")
}

/// The denials with the columns of the activity log first.
pub(crate) fn as_events(scope: &Scope<'_>, asked: &Asked) -> Table {
    let mut items = matching(scope, asked);
    items.retain(|item| item.is("denied") && item.actor().contains(asked.filter("by")));
    let row = |item: Item<'_>| {
        let (text, account, name) = match item {
            Item::Event(event) => (event.message.clone(), event.account, event.kind.as_str()),
            Item::Record(account, record) => {
                let Requester { name, user, .. } = &record.requester;
                let name = if name.is_empty() { "A product" } else { name };
                let user = if user.is_empty() { String::new() } else { format!(" (user {user})") };
                let (failure, kind) = match record.reason {
                    DenialReason::Token(_) => ("could not register", "token-rejected"),
                    DenialReason::License(_) => ("was denied a license", "license-refused"),
                };
                (format!("{name}{user} {failure}. {}", why(scope.state, record)), Some(account), kind)
            }
        };
        let mut row = cells![
            Time(item.at()),
            "Refusals",
            text,
            scope.account_link(account),
            item.actor(),
            severity(Severity::Minor),
            name
        ];
        row.extend(cells(scope, item).into_iter().skip(1));
        row.into()
    };
    Table::found(asked, &[EVENT_COLUMNS, &COLUMNS[1..]].concat(), items, row).period("From")
}
