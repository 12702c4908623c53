//! Gray failures: the leader runs, but cannot do its work, so it hands over to another node. It detects a disk that
//! hangs, an interface that is down, and a listener that no longer answers.

use super::address::event;
use super::certificates::authorities;
use super::facts::look;
use super::failed::Failed;
use super::identity::NodeIdentity;
use super::judge::Member;
use super::shared::Shared;
use super::switchover::{ready, released};
use calls::FailedAction;
use license::{Millis, Severity};
use pki::tls;
use raft::{Ledger, Replica};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio_rustls::TlsConnector;
use tokio_util::sync::CancellationToken;
use vip::Holding;

/// How often this node checks for trouble.
const LOOK: Duration = Duration::from_millis(100);
/// Trouble that ends within this time needs no hand-over, for example a cable that is moved to another socket.
const PATIENCE: Duration = Duration::from_millis(300);
/// The wait after a failed hand-over, before the next attempt.
const RETRY: Duration = Duration::from_secs(3);
/// How long a hand-over waits for its event to be recorded.
const RECORD: Duration = Duration::from_millis(50);
/// How often a node requests its own `/readyz`, the timeout, and how many failures mean trouble.
const PROBE_EVERY: Duration = Duration::from_secs(1);
const PROBE_PATIENCE: Duration = Duration::from_secs(2);
const PROBES: u32 = 3;

/// The known trouble of this node and its peers.
#[derive(Clone)]
pub struct Trouble {
    holding: watch::Receiver<Holding>,
    /// Why the listeners do not answer.
    silent: watch::Receiver<Option<String>>,
}

impl Trouble {
    pub(super) const fn new(holding: watch::Receiver<Holding>, silent: watch::Receiver<Option<String>>) -> Self {
        Self { holding, silent }
    }

    /// The trouble that prevents this node from serving, except the trouble that Raft and the store report.
    #[must_use]
    pub fn here(&self) -> Option<String> {
        let address = self.holding.borrow().trouble.as_ref().map(|why| format!("virtual address: {why}"));
        address.or_else(|| self.silent.borrow().clone())
    }
}

/// Watches for trouble and publishes it. Hands over when the trouble of this node lasts, or when this
/// node will soon be offline.
pub(super) async fn watch_trouble(
    shared: Arc<Shared>,
    replica: Arc<Replica>,
    holding: watch::Receiver<Holding>,
    failed: Arc<Failed>,
    stop: CancellationToken,
) {
    let mut since: BTreeMap<(String, String), (Millis, Instant)> = BTreeMap::new();
    let mut tried: Option<Instant> = None;
    while !stop.is_cancelled() {
        let trying_address = shared.trying_address.try_lock().is_err();
        let facts = look(&replica);
        let troubled = facts.members.iter().filter(|m| m.here && !m.retired);
        let all: Vec<_> = troubled.filter_map(|m| Some((m.name.clone(), m.trouble.clone()?))).collect();
        since.retain(|trouble, _| all.contains(trouble));
        for trouble in all {
            since.entry(trouble).or_insert_with(|| ((shared.clock)(), Instant::now()));
        }
        let actions = since.iter().map(|((node, why), (at, _))| FailedAction {
            at: *at,
            node: node.clone(),
            what: "serving".into(),
            why: why.clone(),
        });
        failed.set("trouble", actions.collect());
        let lasts = |why: &String| since.get(&(shared.config.name.clone(), why.clone())).is_some_and(lasting);
        let trouble = facts.this().and_then(|this| this.trouble.clone()).filter(lasts).filter(|_| !trying_address);
        let leaves = facts.this().is_some_and(Member::leaves);
        if facts.active == Some(facts.me)
            && (leaves || trouble.is_some())
            && tried.is_none_or(|at| at.elapsed() > RETRY)
            && let Some(successor) = facts.successor()
        {
            tried = Some(Instant::now());
            hand_over(&replica, trouble, successor, holding.clone()).await;
        }
        tokio::select! {
            () = tokio::time::sleep(LOOK) => {}
            () = stop.cancelled() => {}
        }
    }
}

fn lasting((_, at): &(Millis, Instant)) -> bool {
    at.elapsed() >= PATIENCE
}

/// Hands over to `successor`, because of `trouble` or because this node will be offline.
async fn hand_over(
    replica: &Arc<Replica>,
    trouble: Option<String>,
    successor: &Member,
    holding: watch::Receiver<Holding>,
) {
    if let Some(why) = trouble {
        let message =
            format!("{} has a problem ({why}). Switching over to {}", replica.options().info.name, successor.name);
        tracing::error!(message, "gray failure");
        // The disk may hang, so the hand-over does not wait long for the event.
        let ledger = replica.ledger();
        let record = event(&*ledger, Severity::Major, "failed-action", message);
        if tokio::time::timeout(RECORD, record).await.is_err() {
            tracing::info!("handing over before the event is recorded");
        }
    }
    match replica.transfer_to(successor.id, released(holding)).await {
        Ok(_) => tracing::info!(to = successor.name, "handed over"),
        Err(error) => tracing::error!(%error, "the hand-over failed; trying again soon"),
    }
}

/// Checks this node's own port. On the virtual address, while it is held, it checks whether licenses are
/// served. Otherwise it checks whether the own address answers, so that a standby that could not serve is
/// known before it is needed.
pub(super) struct SelfProbe {
    /// The identity with the cluster CA. This CA issues the certificate until central has issued one.
    pub identity: Arc<NodeIdentity>,
    pub ledger: Arc<dyn Ledger>,
    pub port: u16,
    pub own: IpAddr,
    pub holding: watch::Receiver<Holding>,
    /// Why the listeners do not answer.
    pub silent: watch::Sender<Option<String>>,
}

impl SelfProbe {
    pub(super) async fn run(mut self, stop: CancellationToken) {
        let mut failures = 0;
        while !stop.is_cancelled() {
            let held = self.holding.borrow_and_update().held.first().copied();
            let answers = self.answers(held).await;
            // If the address was removed during the check, the result does not count.
            let still = self.holding.borrow().held.first().copied() == held;
            failures = if answers || !still { 0 } else { failures + 1 };
            let trouble = (failures >= PROBES).then(|| format!("its own port {} does not answer", self.port));
            self.silent.send_if_modified(|before| {
                let change = *before != trouble;
                *before = trouble;
                change
            });
            tokio::select! {
                () = tokio::time::sleep(PROBE_EVERY) => {}
                () = stop.cancelled() => {}
            }
        }
    }

    async fn answers(&self, held: Option<IpAddr>) -> bool {
        let roots = authorities(&self.identity.ca.load().certificate, &self.ledger.state());
        let connector = match tls::client_config(roots.iter().map(Vec::as_slice)) {
            Ok(config) => TlsConnector::from(Arc::new(config)),
            Err(error) => {
                tracing::error!(%error, "this node cannot check its own port");
                return true;
            }
        };
        let address = SocketAddr::new(held.unwrap_or(self.own), self.port);
        let load = Load::begin();
        // Use the same source address, so that the port recognises this host, which always gets a place.
        match tokio::time::timeout(PROBE_PATIENCE, ready(&connector, address, held)).await {
            Ok(Ok(ready)) => ready || held.is_none(),
            // The certificate may contain only the virtual address.
            Ok(Err(error)) => held.is_none() && error.kind() == ErrorKind::InvalidData,
            // A busy node answers late. A hand-over would only move the load to the next node.
            Err(_) => load.is_high(),
        }
    }
}

/// Measures how busy this process is.
struct Load {
    began: Instant,
    worked: Duration,
}

impl Load {
    fn begin() -> Self {
        Self { began: Instant::now(), worked: Self::worked() }
    }

    /// Whether its threads were busy for more than half of the time.
    fn is_high(&self) -> bool {
        let workers = u32::try_from(Handle::current().metrics().num_workers()).unwrap_or(u32::MAX);
        (Self::worked() - self.worked) * 2 > self.began.elapsed() * workers
    }

    /// The total busy time of all threads since the start.
    fn worked() -> Duration {
        let metrics = Handle::current().metrics();
        (0..metrics.num_workers()).map(|worker| metrics.worker_total_busy_duration(worker)).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn the_load_is_high_while_the_threads_work_and_not_while_they_wait() {
        let load = Load::begin();
        tokio::time::sleep(Duration::from_millis(50)).await;
        assert!(!load.is_high());
        let works = tokio::spawn(async {
            loop {
                std::thread::sleep(Duration::from_millis(1));
                tokio::task::yield_now().await;
            }
        });
        let load = Load::begin();
        let deadline = Instant::now() + Duration::from_secs(20);
        while !load.is_high() {
            assert!(Instant::now() < deadline);
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        works.abort();
    }
}
