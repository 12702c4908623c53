//! Runs on the active node. It starts the synchronizations that are due, and completes those that were interrupted by a
//! lost connection, a crash or a change of the active node.

use super::client::{Upstream, UpstreamError};
use super::schedule;
use license::{AccountId, AccountStatus};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// How often the accounts are checked. Each check reads their terms and recent denials.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How often the accounts' certificates are checked. They end only once in years.
const RENEW_EVERY: Duration = Duration::from_secs(60);
/// The wait after a failure doubles from the first value to the last.
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const LAST_PAUSE: Duration = Duration::from_secs(15 * 60);
/// How many accounts synchronize at the same time. Central handles them one after the other.
const AT_ONCE: usize = 4;
/// The wait between two starts. Central accepts only ten requests a second from one server, and products need
/// their share of the processors.
const PACE: Duration = Duration::from_millis(100);
/// The name of this service in events.
const ACTOR: &str = "synchronization service";

/// Runs the registrations and synchronizations of one vendor while its node is active.
#[derive(Debug)]
pub struct SyncService {
    upstream: Arc<Upstream>,
    active: watch::Receiver<bool>,
    waiting: HashMap<AccountId, Wait>,
}

#[derive(Debug)]
struct Wait {
    until: Instant,
    pause: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Work {
    Register,
    Synchronize,
    /// Synchronize, because the cluster's time is ahead of the clock, and central can tell which is right.
    CheckTime,
}

impl SyncService {
    /// `active` says whether this node serves now.
    #[must_use]
    pub fn new(upstream: Arc<Upstream>, active: watch::Receiver<bool>) -> Self {
        Self { upstream, active, waiting: HashMap::new() }
    }

    /// Runs until the sender of `active` is dropped.
    pub async fn run(mut self) {
        while self.active.wait_for(|active| *active).await.is_ok() {
            // An exchange that failed on another node may succeed from here.
            self.waiting.clear();
            let mut active = self.active.clone();
            tokio::select! {
                ended = active.wait_for(|active| !*active) => {
                    if ended.is_err() {
                        return;
                    }
                }
                () = self.work() => {}
            }
        }
    }

    /// Handles all work that is due, again and again. When the node is no longer active, this future is dropped. This
    /// is safe, because every step can be repeated.
    async fn work(&mut self) {
        let mut renewed: Option<Instant> = None;
        let mut was_behind = false;
        loop {
            // Central may have been out of reach only because of the clock, which has just been set.
            let is_behind = self.upstream.ledger().state().meta().clock_behind > 0;
            if std::mem::replace(&mut was_behind, is_behind) != is_behind {
                self.waiting.clear();
            }
            if renewed.is_none_or(|at| at.elapsed() >= RENEW_EVERY) {
                renewed = Some(Instant::now());
                if let Err(error) = self.upstream.renew_certificates(ACTOR).await {
                    tracing::warn!(%error, "the accounts' certificates could not be renewed; trying again");
                }
            }
            let mut due = self.due();
            let mut running = JoinSet::new();
            while !due.is_empty() || !running.is_empty() {
                while running.len() < AT_ONCE {
                    let Some((account, work)) = due.pop() else { break };
                    let upstream = self.upstream.clone();
                    tokio::time::sleep(PACE).await;
                    running.spawn(async move { (account, work, carry_out(&upstream, account, work).await) });
                }
                match running.join_next().await {
                    Some(Ok((account, work, result))) => self.note(account, work, result),
                    Some(Err(error)) => tracing::error!(%error, "an exchange with central failed"),
                    None => {}
                }
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    fn due(&self) -> Vec<(AccountId, Work)> {
        let state = self.upstream.ledger().state();
        let (now, wall) = (Instant::now(), self.upstream.now());
        let unfinished = state.accounts_of(self.upstream.vendor).filter_map(|account| {
            let work = match account.status {
                _ if state.central_url(account.id).is_empty() => return None,
                AccountStatus::Approved => Work::Register,
                _ if state.meta().clock_behind > 0 && schedule::next(&state, account).is_some() => Work::CheckTime,
                _ if schedule::is_due(&state, account, wall) => Work::Synchronize,
                _ => return None,
            };
            Some((account.id, work))
        });
        unfinished.filter(|(id, _)| self.waiting.get(id).is_none_or(|w| w.until <= now)).collect()
    }

    fn note(&mut self, account: AccountId, work: Work, result: Result<(), UpstreamError>) {
        let is_clock_behind = self.upstream.ledger().state().meta().clock_behind > 0;
        if result.is_ok() && !is_clock_behind {
            self.waiting.remove(&account);
            return;
        }
        let last = self.waiting.get(&account).map_or(FIRST_PAUSE / 2, |w| w.pause);
        // After a refusal, wait for the longest time.
        let is_refused = result.as_ref().is_err_and(|error| !error.may_pass());
        let pause = if is_refused { LAST_PAUSE } else { (last * 2).min(LAST_PAUSE) };
        if let Err(error) = result {
            tracing::warn!(account = account.0, ?work, %error, retry_s = pause.as_secs(), "central refused or was not reached");
        }
        self.waiting.insert(account, Wait { until: Instant::now() + pause, pause });
    }
}

async fn carry_out(upstream: &Upstream, account: AccountId, work: Work) -> Result<(), UpstreamError> {
    match work {
        Work::Register => upstream.register(account, ACTOR).await,
        Work::Synchronize => upstream.synchronize_if_due(account, ACTOR).await,
        Work::CheckTime => upstream.synchronize(account, ACTOR).await.map(drop),
    }
}
