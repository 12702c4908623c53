//! The events of central. Their numbers only grow, so a program can ask for those after the last one that it knows.

use crate::refusal::Result;
use crate::store::{CentralEvent, Change, Snapshot};

/// The kinds that a webhook can choose, in groups: the kinds with spaces between them, and what they are about.
pub const EVENT_GROUPS: [(&str, &str); 7] = [
    (
        "customer-created customer-renamed customer-changed customer-deleted virtual-account-created \
         virtual-account-renamed virtual-account-moved virtual-account-deleted",
        "Customers: a customer or virtual account is created, changed, moved or deleted",
    ),
    (
        "order-added order-renewed order-changed order-cancelled order-reactivated order-suspended order-resumed",
        "Orders: each sale, renewal, change, cancellation or suspension, as its own kind of event",
    ),
    (
        "subscription-changed term-ended",
        "Subscriptions: one kind of event for all those changes, and one for a term that expires",
    ),
    (
        "license-file-issued license-file-replaced license-file-withdrawn",
        "License files: a file is issued, replaced or withdrawn",
    ),
    (
        "license-changed catalog-changed old-license-converted imported",
        "Licenses: changes to the catalog, totals and exceptions; conversions and imports",
    ),
    (
        "registration-waits reconnection-waits account-registered account-reconnected account-closed \
         account-released freed-early old-usage-repeated server-silent server-readopted server-revoked twin-refused \
         fork-refused tls-issuer-lost",
        "Servers: a customer's server connects, waits for approval, is inactive or is refused",
    ),
    (
        "hosting-failed issuing-ca-changed backup-saved backup-failed restored upgraded",
        "Central: backups, restores, upgrades, a new issuing CA, and hosting failures",
    ),
];

pub fn event_kinds() -> Vec<&'static str> {
    EVENT_GROUPS.into_iter().flat_map(|(kinds, _)| kinds.split(' ')).collect()
}

/// The numbers that a restored central leaves out. With whole rounds of the ring, the next event has the next place.
pub const SKIPPED_EVENTS: u64 = 100 * CentralEvent::RING;

/// Oldest first.
pub fn events_after(snapshot: &Snapshot, after: u64, limit: u64) -> Result<Vec<CentralEvent>> {
    let last = snapshot.meta()?.last_event;
    // Events from before a restore have lower numbers than their places, so the first one is searched.
    let (mut low, mut high) = (last.saturating_sub(CentralEvent::RING).max(after).min(last) + 1, last + 1);
    while low < high {
        let middle = low.midpoint(high);
        match event_at(snapshot, middle)?.is_some_and(|event| event.seq > after) {
            true => high = middle,
            false => low = middle + 1,
        }
    }
    (low..=last).zip(0..limit).filter_map(|(place, _)| event_at(snapshot, place).transpose()).collect()
}

/// The number of the newest event, if events after the number `after` were dropped. 0 asks for all that are kept.
pub fn newest_if_dropped(snapshot: &Snapshot, after: u64) -> Result<Option<u64>> {
    let newest = snapshot.meta()?.last_event;
    if after == 0 || newest <= CentralEvent::RING {
        return Ok(None);
    }
    // A restore also leaves out numbers. But this place is empty until the ring is full.
    let oldest = event_at(snapshot, newest + 1 - CentralEvent::RING)?;
    Ok(oldest.is_some_and(|oldest| oldest.seq - 1 > after).then_some(newest))
}

/// An event of release 0.1 has no number but its place.
fn event_at(snapshot: &Snapshot, place: u64) -> Result<Option<CentralEvent>> {
    let mut event = snapshot.get::<CentralEvent>(&CentralEvent::key(place))?;
    if let Some(old) = event.as_mut().filter(|event| event.seq == 0) {
        old.seq = place;
    }
    Ok(event)
}

/// After a restore. A shop has seen numbers that the copy does not have, and would miss new events with them. An
/// earlier restore of the same copy has used further numbers, so the gap grows with the age of the copy.
pub fn skip_event_numbers(snapshot: &Snapshot, age_in_seconds: u64, change: &mut Change) -> Result<()> {
    for event in events_after(snapshot, 0, u64::MAX)? {
        change.batch.put(&CentralEvent::key(event.seq), &event);
    }
    change.meta.last_event += SKIPPED_EVENTS * (1 + age_in_seconds / 60);
    Ok(())
}
