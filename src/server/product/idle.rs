//! The seats that products report as idle, and those of them that others need. Only the active node's memory has
//! this. Each renewal repeats its report, so a failover loses nothing.

use super::context::{ProductContext, Serving};
use super::service::{Service, account_of};
use super::{Code, Leases};
use agent::renewal::{IdleSeats, idle_seats};
use license::{Command, IdleSeat, InstanceId, MAX_LICENSES_PER_INSTANCE, State, UPKEEP};
use net::Problem;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The time between two choices.
const INTERVAL: Duration = Duration::from_secs(1);

/// The last report of each product that has idle seats.
#[derive(Default)]
pub(super) struct IdleReports(Mutex<BTreeMap<InstanceId, Report>>);

/// What one product has said in its last renewal.
struct Report {
    /// The product's next numbered request makes the report obsolete.
    number: u64,
    at: Instant,
    seats: Vec<IdleSeat>,
    /// Its next renewal tells it to release these.
    chosen: Vec<IdleSeat>,
}

/// The idle seats in the payload of a renewal.
pub(super) fn read(payload: &[u8]) -> Result<Vec<IdleSeats>, Problem> {
    let mut idle =
        idle_seats(payload).map_err(|error| Problem::new(Code::MalformedRequest, format!("idle: {error}")))?;
    idle.truncate(MAX_LICENSES_PER_INSTANCE);
    Ok(idle)
}

impl IdleReports {
    /// Never returns.
    pub async fn watch(&self, context: &ProductContext) {
        loop {
            sleep(INTERVAL).await;
            if context.serving.serving() != Serving::Active {
                self.0.lock().clear();
                continue;
            }
            let state = context.ledger.state();
            let mut seats = self.current(&state);
            seats.retain(|seat| state.may_reclaim(seat));
            if !seats.is_empty() {
                let now = state.time((context.clock)());
                let chosen = tokio::task::spawn_blocking(move || state.seats_to_reclaim(seats, now)).await;
                seats = chosen
                    .inspect_err(|error| tracing::error!(%error, "no idle seats were chosen"))
                    .unwrap_or_default();
            }
            let mut reports = self.0.lock();
            reports.values_mut().for_each(|report| report.chosen.clear());
            for seat in seats {
                reports.entry(seat.instance).and_modify(|report| report.chosen.push(seat));
            }
        }
    }

    /// Drops obsolete reports. Returns the seats of the others, with their idle time until now.
    fn current(&self, state: &State) -> Vec<IdleSeat> {
        let mut reports = self.0.lock();
        reports.retain(|id, report| {
            state.instance(*id).is_some_and(|known| known.number() <= report.number && state.renews(known))
        });
        let aged = |(report, mut seat): (&Report, IdleSeat)| {
            seat.seconds = seat.seconds.saturating_add(report.at.elapsed().as_secs());
            seat
        };
        reports.values().flat_map(|report| report.seats.iter().map(move |seat| (report, *seat))).map(aged).collect()
    }

    /// Replaces the report of an instance. Returns what was chosen of its last one.
    fn replace(&self, id: InstanceId, number: u64, seats: Vec<IdleSeat>) -> Vec<IdleSeat> {
        let last = if seats.is_empty() {
            self.0.lock().remove(&id)
        } else {
            self.0.lock().insert(id, Report { number, at: Instant::now(), seats, chosen: Vec::new() })
        };
        last.filter(|last| last.number == number).map(|last| last.chosen).unwrap_or_default()
    }
}

impl Leases {
    /// The seats that products have reported as idle in their last renewal.
    #[must_use]
    pub fn idle_seats(&self, state: &State) -> Vec<IdleSeat> {
        self.idle.current(state)
    }
}

impl Service {
    /// Takes the report of a renewal, and returns the seats that the product must release.
    pub(super) async fn reclaim(&self, id: InstanceId, number: u64, idle: Vec<IdleSeats>) -> Vec<IdleSeats> {
        let state = self.context.ledger.state();
        let with_seat = |entry: IdleSeats| {
            let license = state.license_by_tag(account_of(&state, state.instance(id)?.va)?.id, &entry.tag)?;
            Some((IdleSeat { instance: id, license: license.id, count: entry.count, seconds: entry.seconds }, entry))
        };
        let mut reported: Vec<_> = idle.into_iter().filter_map(with_seat).collect();
        let mut reclaimed = Vec::new();
        for chosen in self.leases.idle.replace(id, number, reported.iter().map(|(seat, _)| *seat).collect()) {
            // The product may have worked since its last report.
            let is_due = |seat: &IdleSeat| {
                (seat.license, seat.count) == (chosen.license, chosen.count) && state.may_reclaim(seat)
            };
            reclaimed.extend(reported.iter().position(|(seat, _)| is_due(seat)).map(|index| reported.remove(index)));
        }
        for license in BTreeSet::from_iter(reclaimed.iter().map(|(seat, _)| seat.license)) {
            if let Err(error) =
                self.context.ledger.propose(0, UPKEEP, Command::NoteReclaim { instance: id, license }).await
            {
                tracing::info!(%error, "the event about a reclaimed seat was not recorded");
            }
        }
        reclaimed.into_iter().map(|(_, entry)| entry).collect()
    }
}
