//! Gray failures: the leader runs, but cannot do its work, so it hands over to another node. It detects a disk that
//! hangs, an interface that is down, and a listener that no longer answers.

use super::commands::event;
use super::facts::look;
use super::failed::Failed;
use super::health::Health;
use super::judge::Member;
use license::{Millis, Severity};
use machine::Clock;
use operations::FailedAction;
use raft::{Pace, Replica};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Trouble that ends within this time needs no hand-over, for example a cable that is moved to another socket.
const PATIENCE: Duration = Duration::from_millis(300);
/// The wait after a failed hand-over, before the next attempt.
const RETRY: Duration = Duration::from_secs(3);
/// How long a hand-over waits for its event to be recorded.
const RECORD: Duration = Duration::from_millis(50);
/// Watches for trouble and publishes it. Hands over when the trouble of this node lasts, or when this
/// node will soon be offline.
pub async fn watch(replica: &Replica, health: &Health, failed: &Failed, clock: &Clock) {
    let name = &replica.options().info.name;
    let mut changes = replica.changes(Pace::Normal);
    let mut holding = health.holding.subscribe();
    let mut since: BTreeMap<(String, String), (Millis, Instant)> = BTreeMap::new();
    let mut tried: Option<Instant> = None;
    loop {
        let now = Instant::now();
        let trying_address = health.trying_address.try_lock().is_err();
        let facts = look(replica);
        let troubled = facts.members.iter().filter(|m| m.here && !m.retired);
        let all: Vec<_> = troubled.filter_map(|m| Some((m.name.clone(), m.trouble.clone()?))).collect();
        since.retain(|trouble, _| all.contains(trouble));
        for trouble in all {
            since.entry(trouble).or_insert_with(|| (clock(), Instant::now()));
        }
        let actions = since.iter().map(|((node, why), (at, _))| FailedAction {
            at: *at,
            node: node.clone(),
            what: "serving".into(),
            why: why.clone(),
        });
        failed.set("trouble", actions.collect());
        let lasts = |why: &String| since.get(&(name.clone(), why.clone())).is_some_and(lasting);
        let trouble = facts.this().and_then(|this| this.trouble.clone()).filter(lasts).filter(|_| !trying_address);
        let leaves = facts.this().is_some_and(Member::leaves);
        if facts.active == Some(facts.me)
            && (leaves || trouble.is_some())
            && tried.is_none_or(|at| at.elapsed() >= RETRY)
            && let Some(successor) = facts.successor()
        {
            tried = Some(Instant::now());
            hand_over(replica, trouble, successor, health).await;
        }
        let due = since.values().map(|(_, at)| *at + PATIENCE).chain(tried.map(|at| at + RETRY));
        tokio::select! {
            () = changes.next_or(due.filter(|due| *due > now).min()) => {}
            Ok(()) = holding.changed() => {}
        }
    }
}

fn lasting((_, at): &(Millis, Instant)) -> bool {
    at.elapsed() >= PATIENCE
}

/// Hands over to `successor`, because of `trouble` or because this node will be offline.
async fn hand_over(replica: &Replica, trouble: Option<String>, successor: &Member, health: &Health) {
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
    match replica.transfer_to(successor.id, health.address_released()).await {
        Ok(_) => tracing::info!(to = successor.name, "handed over"),
        Err(error) => tracing::error!(%error, "the hand-over failed; trying again soon"),
    }
}
