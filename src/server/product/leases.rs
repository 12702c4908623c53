//! When the active node has last heard from each holder of seats, waiter and job. Only its memory has this, so after a
//! failover or an outage every lease starts again.

use super::Code;
use super::context::{ProductContext, Serving};
use super::copies::Copies;
use super::idle::IdleReports;
use super::queue::{Pace, Ranks};
use super::sightings::Sightings;
use license::{Command, InstanceId, LEASES_PER_COMMAND, Millis, Seat, Silent, State, UPKEEP};
use net::Problem;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

/// The time between two searches for silent holders.
const LOOK: Duration = Duration::from_secs(1);
/// A search that is this late shows that the process was frozen, and could not hear anybody.
const FROZEN: Duration = Duration::from_secs(2);
/// How many holders a search checks before it lets requests in.
const AT_ONCE: usize = 1_024;
/// How long a request waits while seats of its instance are freed.
const WAIT: Duration = Duration::from_secs(1);

pub struct Leases {
    context: ProductContext,
    /// A holder that is missing counts as heard when the next search finds it.
    holders: Mutex<BTreeMap<InstanceId, Holder>>,
    freed: Notify,
    /// Seats or places may have become free.
    pub(super) moved: Notify,
    pub(super) ranks: Ranks,
    pub(super) copies: Copies,
    pub(super) idle: IdleReports,
    pub(super) sightings: Sightings,
}

struct Holder {
    heard: Instant,
    /// The request number and the counter of the last renewal.
    renewal: (u64, u64),
    /// A command that frees its seats has no outcome yet.
    freeing: bool,
    pace: Pace,
}

impl Holder {
    fn new() -> Self {
        Self { heard: Instant::now(), renewal: (0, 0), freeing: false, pace: Pace::default() }
    }
}

impl Leases {
    pub(super) fn new(context: ProductContext) -> Self {
        Self {
            context,
            holders: Mutex::default(),
            freed: Notify::new(),
            moved: Notify::new(),
            ranks: Ranks::default(),
            copies: Copies::default(),
            idle: IdleReports::default(),
            sightings: Sightings::default(),
        }
    }

    /// Starts the leases of an instance again. The seats that it has after this are safe for one lease.
    pub(super) async fn hear(&self, id: InstanceId) -> Result<(), Problem> {
        loop {
            let freed = self.freed.notified();
            match self.holders.lock().get_mut(&id) {
                Some(Holder { freeing: true, .. }) => {}
                Some(holder) => {
                    holder.heard = Instant::now();
                    return Ok(());
                }
                None => return Ok(()),
            }
            let detail = "seats of this instance are being freed; repeat the request";
            timeout(WAIT, freed).await.map_err(|_| Problem::new(Code::Unavailable, detail).retry_after(500))?;
        }
    }

    /// Whether a renewal is newer than all others. If not, it was replayed, or it comes from a copy.
    pub(super) fn advance(&self, id: InstanceId, renewal: (u64, u64)) -> bool {
        let mut holders = self.holders.lock();
        let last = &mut holders.entry(id).or_insert_with(Holder::new).renewal;
        std::mem::replace(last, renewal.max(*last)) < renewal
    }

    /// How long a waiter pauses before it asks for its place again.
    pub(super) fn pause_ms(&self, id: InstanceId, rank: u64, longest: u64) -> u64 {
        self.holders.lock().entry(id).or_insert_with(Holder::new).pace.pause_ms(rank, longest)
    }

    /// Frees the seats of silent holders, chooses idle ones and counts stranded products, while this node is active.
    /// Never returns.
    pub async fn watch(self: Arc<Self>) {
        tokio::join!(
            self.watch_silence(),
            self.idle.watch(&self.context),
            super::stranded::watch(&self.context, &self.sightings)
        );
    }

    async fn watch_silence(&self) {
        // The node has listened without a break since then, in this term and after this resumption.
        let (mut since, mut service) = (Instant::now(), None::<(u64, Millis)>);
        let mut looked = since;
        loop {
            sleep(LOOK).await;
            let (now, state) = (Instant::now(), self.context.ledger.state());
            let term = state.meta().last_batch.0;
            // Without a quorum, a load balancer lets no renewal through.
            let is_ready = self.context.serving.serving() == Serving::Active && self.context.serving.has_quorum();
            let present = is_ready.then_some((term, state.meta().resumed_at));
            if present != service || now - looked > LOOK + FROZEN {
                (since, service) = (now, present);
            }
            looked = now;
            self.copies.retain(|id| service.is_some() && state.instance(id).is_some_and(|i| i.duplicate.is_some()));
            if service.is_none() {
                self.holders.lock().clear();
                continue;
            }
            for silent in self.silent(&state, since, now).await.chunks(LEASES_PER_COMMAND) {
                self.free(term, silent).await;
            }
        }
    }

    /// Finds the holders whose lease has ended. Their requests wait from now on.
    async fn silent(&self, state: &State, since: Instant, now: Instant) -> Vec<Silent> {
        let (mut silent, mut from) = (Vec::new(), InstanceId(0));
        let mut seated = state.leases().peekable();
        while from.0 < u64::MAX {
            let some: Vec<_> = seated.by_ref().take(AT_ONCE).collect();
            let to = seated.peek().map_or(InstanceId(u64::MAX), |(id, _)| *id);
            {
                let mut holders = self.holders.lock();
                if !holders.range(from..to).map(|(id, _)| id).eq(some.iter().map(|(id, _)| id)) {
                    holders
                        .extract_if(from..to, |id, _| some.binary_search_by_key(id, |(id, _)| *id).is_err())
                        .for_each(drop);
                    for (id, _) in &some {
                        holders.entry(*id).or_insert_with(Holder::new);
                    }
                }
                for ((id, holder), (_, lease)) in holders.range_mut(from..to).zip(&some) {
                    let for_ms = u64::try_from((now - holder.heard.max(since)).as_millis()).unwrap_or(u64::MAX);
                    if for_ms >= Seat::patience(*lease)
                        && let Some(instance) = state.instance(*id)
                    {
                        holder.freeing = true;
                        silent.push(Silent { instance: *id, number: instance.number(), for_ms });
                    }
                }
            }
            from = to;
            tokio::task::yield_now().await;
        }
        silent
    }

    /// Repeats the command until it has an outcome, or its term has ended.
    async fn free(&self, term: u64, silent: &[Silent]) {
        let ledger = &self.context.ledger;
        while ledger.state().meta().last_batch.0 == term
            && let Err(error) = ledger.propose(0, UPKEEP, Command::EndLeases { term, silent: silent.to_vec() }).await
        {
            tracing::debug!(%error, "seats were not freed yet");
            sleep(LOOK).await;
        }
        let mut holders = self.holders.lock();
        for Silent { instance, .. } in silent {
            holders.entry(*instance).and_modify(|holder| holder.freeing = false);
        }
        self.freed.notify_waiters();
        self.moved.notify_waiters();
    }
}
