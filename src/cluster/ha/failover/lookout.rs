//! The thread of a data node that keeps time when the workers cannot. It applies the rules of a pair, notices stuck
//! workers, and measures the distance to the other nodes.

use super::pair::{self, Pair, Shared};
use crate::member::LocalMember;
use crate::observation::facts::{look, whole_ms};
use crate::observation::finding::Reporter;
use raft::{Pace, PeerView};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::Thread;
use std::time::{Duration, Instant};
use tokio_rustls::TlsConnector;

/// The longest wait of the thread.
const IDLE: Duration = Duration::from_secs(1);
/// The workers wake the thread after each round of reports. They are stuck if they have not for this long.
const STUCK: Duration = Duration::from_secs(4);
/// A node is distant if this many round trips in a row are too long. A busy node is slow only at times.
const ROUND_TRIPS: usize = 8;
/// Round-trip times are reported in steps of this many milliseconds, so that not every change is a new alert.
const ROUND_TRIP_STEP: u64 = 50;

/// Ends the thread when it is dropped.
pub struct Lookout {
    local: Arc<LocalMember>,
    signals: Arc<Signals>,
    thread: Thread,
}

#[derive(Default)]
struct Signals {
    pair: Shared,
    workers_ran: AtomicBool,
    has_ended: AtomicBool,
}

impl Lookout {
    /// # Errors
    /// When the thread cannot be started.
    pub fn start(local: Arc<LocalMember>) -> std::io::Result<Self> {
        let signals = Arc::<Signals>::default();
        let (member, shared) = (local.clone(), signals.clone());
        let thread = std::thread::Builder::new().name("lookout".to_owned()).spawn(move || {
            machine::make_urgent();
            keep_watch(&member, &shared);
        })?;
        Ok(Self { local, signals, thread: thread.thread().clone() })
    }

    /// The part that runs on the workers.
    pub async fn run(self, reporter: Reporter, connector: TlsConnector) {
        let wake = async {
            let mut changes = self.local.replica.changes(Pace::Normal);
            loop {
                changes.next().await;
                self.signals.workers_ran.store(true, Ordering::Relaxed);
                self.thread.unpark();
            }
        };
        let (local, shared) = (&*self.local, &self.signals.pair);
        tokio::join!(wake, pair::act(local, shared, &reporter), pair::ask_lost_peer(local, shared, &connector));
    }
}

impl Drop for Lookout {
    fn drop(&mut self) {
        self.signals.has_ended.store(true, Ordering::Release);
        self.thread.unpark();
    }
}

fn keep_watch(local: &LocalMember, signals: &Signals) {
    let LocalMember { replica, own_report, .. } = local;
    let mut pair: Option<Pair<'_>> = None;
    let mut round_trips = RoundTrips::default();
    let mut without_workers = Duration::ZERO;
    let mut woken = Instant::now();
    while !signals.has_ended.load(Ordering::Acquire) {
        // A pause of the whole process does not count against the workers.
        let slept = std::mem::replace(&mut woken, Instant::now()).elapsed().min(IDLE);
        let workers_ran = signals.workers_ran.swap(false, Ordering::Relaxed);
        without_workers = if workers_ran { Duration::ZERO } else { without_workers + slept };
        own_report.workers_are_stuck.store(without_workers >= replica.timing().extended(STUCK), Ordering::Relaxed);

        let views = replica.peer_views();
        let distant = round_trips.longer_than(replica.timing().longest_round_trip(), &views);
        own_report.publish(replica, |report| report.distant = distant);

        let mut next = woken + IDLE;
        let facts = look(replica);
        pair.take_if(|pair| Some(pair.peer) != facts.peer().map(|peer| peer.id));
        if let Some((this, peer)) = facts.this().zip(facts.peer()) {
            let pair = pair.get_or_insert_with(|| Pair::new(local, &signals.pair, peer.id));
            next = next.min(pair.step(&facts, this, peer, views.get(&peer.id)));
        }
        std::thread::park_timeout(next.saturating_duration_since(Instant::now()));
    }
}

/// The last round-trip times to each node, with the arrival of their reports.
#[derive(Default)]
struct RoundTrips(BTreeMap<u64, VecDeque<(Instant, Duration)>>);

impl RoundTrips {
    /// The nodes whose last round trips all took longer than `limit`, with the shortest one in milliseconds.
    fn longer_than(&mut self, limit: Duration, views: &BTreeMap<u64, PeerView>) -> BTreeMap<u64, u64> {
        self.0.retain(|id, _| views.contains_key(id));
        for (id, view) in views {
            let Some((_, arrived)) = &view.report else { continue };
            let last = self.0.entry(*id).or_default();
            if last.back().is_none_or(|(known, _)| known != arrived) {
                last.push_back((*arrived, view.round_trip));
                last.drain(..last.len().saturating_sub(ROUND_TRIPS));
            }
        }
        let distant = |(id, last): (&u64, &VecDeque<(Instant, Duration)>)| {
            let shortest = last.iter().map(|(_, round_trip)| *round_trip).min()?;
            let is_distant = last.len() == ROUND_TRIPS && shortest > limit;
            is_distant.then(|| (*id, whole_ms(shortest) / ROUND_TRIP_STEP * ROUND_TRIP_STEP))
        };
        self.0.iter().filter_map(distant).collect()
    }
}
