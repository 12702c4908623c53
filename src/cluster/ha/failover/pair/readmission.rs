//! When a standby with a bad link loses its vote, and when it gets the vote back. Each loss of contact stops the service,
//! so the contact must have been steady first.
//!
//! If the bad link is the active node's own, the standby keeps its vote, so that the service can move there.

use crate::member::LocalMember;
use crate::observation::facts::look;
use operations::PairMode;
use raft::{Pace, Replica, Role};
use std::time::{Duration, Instant};

/// The steady period after a single loss.
const FIRST_PERIOD: Duration = Duration::from_secs(2);
/// Meanwhile changes are on one disk only, so the period does not grow beyond this.
const LONGEST_PERIOD: Duration = Duration::from_secs(32);
/// A loss within this time after the last vote is a relapse.
const RELAPSE: Duration = Duration::from_mins(1);
/// After a lapse of the lease, the contact is watched for this long.
const AFTER_LAPSE: Duration = Duration::from_secs(10);
/// The time between two samples of the contact.
const SAMPLE: Duration = Duration::from_millis(50);
/// A late heartbeat costs this many times its duration. A link that loses packets never gathers the period, while a
/// busy machine that is late now and then does.
const PENALTY: u32 = 10;

/// The memory of the losses of one peer.
#[derive(Default)]
pub(super) struct Readmission {
    /// The last period, and when it ended.
    last: Option<(Duration, Instant)>,
}

impl Readmission {
    fn period(&self, now: Instant) -> Duration {
        match self.last {
            Some((period, ended)) if now - ended < RELAPSE => (period * 2).min(LONGEST_PERIOD),
            _ => FIRST_PERIOD,
        }
    }

    /// Waits until the lease has lapsed, and the contact with the peer is late again soon after. Such a peer returns before
    /// a claim is won, so the rules of the pair never take its vote. Returns its id.
    pub async fn until_unsteady(&mut self, local: &LocalMember) -> u64 {
        let replica = &local.replica;
        loop {
            until_lapse_is_over(replica).await;
            let now = Instant::now();
            let Some(peer) = look(replica).peer().map(|peer| peer.id) else { continue };
            let is_strict = PairMode::of(local.state().settings()) == PairMode::Strict;
            if !is_strict && is_late_soon(replica, peer).await && !has_worse_link(local) {
                // The lapse counts as a loss, so the period is that of a relapse.
                self.last = Some((self.period(now), now));
                return peer;
            }
        }
    }

    /// Waits until the peer `id` would not stop the service again as soon as it votes. The caller withholds the vote.
    pub async fn until_steady(&mut self, local: &LocalMember, id: u64) {
        let LocalMember { replica, own_report, .. } = local;
        let period = self.period(Instant::now());
        own_report.publish(replica, |report| report.probation_seconds = Some(period.as_secs()));
        let mut steadiness = Steadiness::new(Instant::now());
        let mut changes = replica.changes(Pace::Prompt);
        while steadiness.gathered < period && !has_worse_link(local) {
            let facts = look(replica);
            let Some(peer) = facts.peer().filter(|peer| peer.id == id && !facts.votes(id)) else { break };
            let is_fit = peer.is_able() && peer.slow_disk().is_none() && !own_report.get().distant.contains_key(&id);
            let contact = if is_fit { contact(replica, id) } else { None };
            steadiness.sample(Instant::now(), replica.timing().lease(), contact);
            if is_fit { tokio::time::sleep(SAMPLE).await } else { changes.next().await }
        }
        own_report.publish(replica, |report| report.probation_seconds = None);
        self.last = Some((period, Instant::now()));
    }
}

pub(super) fn has_worse_link(local: &LocalMember) -> bool {
    local.own_report.get().pair.is_some_and(|pair| pair.has_worse_link)
}

/// Waits until this node has stopped serving without a hand-over, and serves again.
async fn until_lapse_is_over(replica: &Replica) {
    let mut roles = replica.roles();
    let mut was_active = false;
    let mut has_lapsed = false;
    loop {
        let role = roles.borrow_and_update().role;
        match role {
            Role::Active if has_lapsed => return,
            Role::Changing => has_lapsed |= was_active && !replica.status().draining,
            Role::Active | Role::Standby | Role::Witness => has_lapsed = false,
        }
        was_active = role == Role::Active;
        if roles.changed().await.is_err() {
            return std::future::pending().await;
        }
    }
}

/// Whether a heartbeat to the peer `id` is late within [`AFTER_LAPSE`], while it votes and this node leads.
async fn is_late_soon(replica: &Replica, id: u64) -> bool {
    let began = Instant::now();
    let mut shortest_round_trip = Duration::MAX;
    while began.elapsed() < AFTER_LAPSE && replica.was_elected_last() && replica.membership().needs(id) {
        let asleep = Instant::now();
        tokio::time::sleep(SAMPLE).await;
        // A pause of this node says nothing about the peer.
        if asleep.elapsed() > 3 * SAMPLE {
            return false;
        }
        // On a lossy link, the peer's reports are often stale, but an old round trip is good enough.
        let round_trip = replica.peer_views().get(&id).map_or(Duration::ZERO, |view| view.round_trip);
        shortest_round_trip = shortest_round_trip.min(round_trip);
        let lease = replica.timing().lease();
        let has_lapsed = replica.lease_left().is_zero();
        if has_lapsed || heartbeat_age(replica, id).is_some_and(|age| is_late(age, lease, shortest_round_trip)) {
            return true;
        }
    }
    false
}

/// The age of the last acknowledged heartbeat, and the last round-trip time. `None` without a fresh report.
fn contact(replica: &Replica, id: u64) -> Option<(Duration, Duration)> {
    let round_trip = replica.peer_views().get(&id).filter(|view| view.fresh().is_some())?.round_trip;
    Some((heartbeat_age(replica, id)?, round_trip))
}

fn heartbeat_age(replica: &Replica, id: u64) -> Option<Duration> {
    replica.status().peers.iter().find(|peer| peer.node_id == id)?.last_contact
}

fn is_late(age: Duration, lease: Duration, shortest_round_trip: Duration) -> bool {
    age > lease / 2 + 2 * shortest_round_trip
}

/// How long the contact has been steady.
struct Steadiness {
    gathered: Duration,
    sampled: Instant,
    shortest_round_trip: Duration,
}

impl Steadiness {
    const fn new(now: Instant) -> Self {
        Self { gathered: Duration::ZERO, sampled: now, shortest_round_trip: Duration::MAX }
    }

    fn sample(&mut self, now: Instant, lease: Duration, contact: Option<(Duration, Duration)>) {
        // A pause of this node says nothing about the peer.
        let elapsed = (now - self.sampled).min(2 * SAMPLE);
        self.sampled = now;
        let Some((age, round_trip)) = contact.filter(|(age, _)| *age < lease) else {
            self.gathered = Duration::ZERO;
            return;
        };
        self.shortest_round_trip = self.shortest_round_trip.min(round_trip);
        let is_late = is_late(age, lease, self.shortest_round_trip);
        self.gathered = if is_late { self.gathered.saturating_sub(elapsed * PENALTY) } else { self.gathered + elapsed };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_period_doubles_with_each_relapse_and_is_forgotten_after_a_calm_minute() {
        let now = Instant::now();
        let mut readmission = Readmission::default();
        let periods = [0; 6].map(|_| {
            let period = readmission.period(now);
            readmission.last = Some((period, now));
            period.as_secs()
        });
        assert_eq!(periods, [2, 4, 8, 16, 32, 32]);
        assert_eq!(readmission.period(now + RELAPSE), FIRST_PERIOD);
    }

    #[test]
    fn a_lossy_link_is_never_steady_but_a_busy_or_distant_peer_is() {
        let most = |late_every: u32, age_ms: u64, round_trip_ms: u64| {
            let start = Instant::now();
            let mut steadiness = Steadiness::new(start);
            let gathered = (1..2_000).map(|step| {
                let age = Duration::from_millis(if step % late_every == 0 { age_ms } else { 50 });
                let contact = Some((age, Duration::from_millis(round_trip_ms)));
                steadiness.sample(start + SAMPLE * step, Duration::from_millis(600), contact);
                steadiness.gathered
            });
            gathered.max().unwrap()
        };
        assert!(most(5, 400, 1) < FIRST_PERIOD);
        assert!(most(100, 400, 1) > LONGEST_PERIOD && most(1, 450, 200) > LONGEST_PERIOD);
        assert!(most(100, 700, 1) < 3 * FIRST_PERIOD, "a lost lease starts the period again");
    }
}
