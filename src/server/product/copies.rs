//! Which copy of a duplicated instance has its limited seats. Copies have one identity, so only their links tell them
//! apart. As with leases, only the memory of the active node has this.

use agent::message::{AnswerBody, RefusedLicense};
use license::{Authorization, Instance, InstanceId, Link, Millis, OverUse, Seat, Sender, State, Udi};
use parking_lot::Mutex;
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Copies(Mutex<BTreeMap<InstanceId, Holders>>);

struct Holders {
    /// The oldest is first.
    places: Vec<Place>,
    /// Until then, a copy that this node has not heard yet can have a lease.
    unknown_until: Millis,
}

struct Place {
    last: Asker,
    heard: Millis,
    patience: u64,
}

/// What a request shows about the copy that sends it.
pub(super) struct Asker {
    number: u64,
    link: Link,
    device: Option<Box<Udi>>,
    has_lease: bool,
    /// The instance had seats before this request.
    was_seated: bool,
}

impl Asker {
    /// `None` for an agent without links.
    pub(super) fn of(number: u64, sender: &Sender, instance: &Instance) -> Option<Self> {
        Some(Self {
            number,
            link: sender.link?,
            device: sender.device.clone(),
            has_lease: sender.seats.as_ref().is_some_and(|seats| !seats.is_empty()),
            was_seated: instance.leased().next().is_some(),
        })
    }
}

/// How many copies can have the seats: as many as are counted and paid for. `None`: no seat has a limit.
fn room(state: &State, instance: &Instance) -> Option<usize> {
    let doubled = &instance.duplicate.as_ref()?.doubled;
    let paid_twice = |id| doubled.contains(&id) && state.pool(instance.va, id).is_some_and(|pool| pool.shortage() == 0);
    let licenses = instance.leased().filter_map(|seat| state.license(seat.license));
    licenses.filter(|l| l.policy.over_use != OverUse::Allow).map(|l| 1 + usize::from(paid_twice(l.id))).min()
}

impl Copies {
    /// Whether this copy gets the seats that its instance has after the request.
    pub(super) fn admit(&self, state: &State, instance: &Instance, asker: Asker, now: Millis) -> bool {
        if instance.duplicate.is_none() {
            return true;
        }
        let patience = Seat::patience(instance.leased().map(|seat| seat.lease_seconds).max().unwrap_or_default());
        let unknown_until = if asker.was_seated { now.plus(patience) } else { Millis(0) };
        let mut all = self.0.lock();
        let Holders { places, unknown_until } =
            all.entry(instance.id).or_insert(Holders { places: Vec::new(), unknown_until });
        places.retain(|place| now < place.heard.plus(place.patience));
        // The devices of a cluster share the seats.
        let same_device = |place: &Place| place.last.device == asker.device;
        let own = places.iter().position(|place| same_device(place) && asker.link.continues(place.last.link));
        let held = own.map(|own| places.remove(own)).is_some();
        let Some(room) = room(state, instance) else { return true };
        let at = own.unwrap_or(places.len());
        let ahead = places[..at].iter().filter(|place| same_device(place)).count();
        let admitted = ahead < room && (held || asker.has_lease || *unknown_until <= now);
        if admitted {
            places.insert(at, Place { last: asker, heard: now, patience });
        }
        admitted
    }

    /// Seats were renewed with the key of this request.
    pub(super) fn renewed(&self, id: InstanceId, number: u64, now: Millis) {
        if let Some(holders) = self.0.lock().get_mut(&id) {
            holders.places.iter_mut().filter(|place| place.last.number == number).for_each(|place| place.heard = now);
        }
    }

    pub(super) fn retain(&self, keep: impl Fn(InstanceId) -> bool) {
        self.0.lock().retain(|id, _| keep(*id));
    }
}

/// Takes the seats out of an authorization. The copy asks again after one lease.
pub(super) fn withhold(authorization: &mut Authorization, now: Millis) -> Vec<RefusedLicense> {
    let seats = authorization.licenses.extract_if(.., |l| l.lease_seconds > 0 && l.borrowed_until.is_none());
    let refuse = |seat: license::LicenseStatus| {
        authorization.next_contact = authorization.next_contact.min(now.plus(seat.lease_seconds * 1_000));
        let detail = format!(
            "A copy of this product has the seat of \"{}\". Register each copy with its own serial number.",
            seat.name
        );
        let code = "seat-held-by-copy".into();
        RefusedLicense { tag: seat.tag, count: seat.count, code, detail, free: None, cause: None }
    };
    seats.map(refuse).collect()
}

/// The answer with these refusals, in place of others for the same licenses.
pub(super) fn refusing(mut body: AnswerBody<'_>, withheld: Vec<RefusedLicense>) -> AnswerBody<'_> {
    if let AnswerBody::Authorized(answer) = &mut body {
        answer.refused.retain(|other| withheld.iter().all(|seat| seat.tag != other.tag));
        answer.refused.extend(withheld);
    }
    body
}
