//! Gray failures: the leader runs, but cannot do its work, so it hands over to another node. It detects a disk that
//! hangs, an interface that is down, a listener that no longer answers, and a public network that others find dead.

use crate::commands::event;
use crate::judge::{Facts, Member, Reach};
use crate::observation::facts::look;
use crate::observation::failed::Failed;
use crate::observation::health::Health;
use crate::observation::sightings::Sightings;
use license::{Millis, Severity};
use machine::Clock;
use operations::FailedAction;
use raft::{Outcome, Pace, Replica, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Trouble that ends within this time needs no hand-over, for example a cable that is moved to another socket.
const PATIENCE: Duration = Duration::from_millis(300);
/// Two rounds of reports. Until then, a new active node may know older probes than the node that chose it.
const FRESH_PROBES: Duration = Duration::from_secs(1);
/// The wait after a failed hand-over, before the next attempt.
const RETRY: Duration = Duration::from_secs(3);
/// How long a hand-over waits for its event to be recorded.
const RECORD: Duration = Duration::from_millis(50);
const SERVING: &str = "serving";

/// The name of a node, what fails there, and why.
type Problem = (String, &'static str, String);

/// Watches for trouble and publishes it. Hands over when the trouble of this node lasts, or when this
/// node will soon be offline.
pub async fn watch(replica: &Replica, health: &Health, failed: &Failed, sightings: &Sightings, clock: &Clock) {
    let name = &replica.options().info.name;
    let mut changes = replica.changes(Pace::Normal);
    let mut holding = health.holding.subscribe();
    let mut since: BTreeMap<Problem, (Millis, Instant)> = BTreeMap::new();
    let mut tried: Option<Instant> = None;
    let mut active_since: Option<Instant> = None;
    let mut better_reached = BTreeSet::new();
    loop {
        let now = Instant::now();
        let trying_address = health.trying_address.try_lock().is_err();
        let facts = look(replica);
        let unserved = facts.active.is_none().then(|| health.unserved_since.lock().unwrap_or_else(|| clock()));
        *health.unserved_since.lock() = unserved;
        active_since = (facts.active == Some(facts.me)).then(|| active_since.unwrap_or(now));
        let informed = active_since.is_some_and(|since| since.elapsed() >= FRESH_PROBES);
        note_better_reached(&facts, &mut better_reached);
        let all = problems(&facts);
        since.retain(|problem, _| all.contains(problem));
        for problem in all {
            since.entry(problem).or_insert_with(|| (clock(), Instant::now()));
        }
        let actions = since.iter().map(|((node, what, why), (at, _))| FailedAction {
            at: *at,
            node: node.clone(),
            what: (*what).into(),
            why: why.clone(),
        });
        failed.set("trouble", actions.collect());
        if let Some(this) =
            facts.this().filter(|this| facts.active == Some(this.id) && tried.is_none_or(|at| at.elapsed() >= RETRY))
            && let Some(successor) = facts.successor()
        {
            let lasts = |why: &String| since.get(&(name.clone(), SERVING, why.clone())).is_some_and(lasting);
            let is_reached = facts.reach(successor) == Reach::Reached || better_reached.contains(&successor.id);
            // Another machine that claims the address would claim it from the next node, too.
            let helps = |_: &String| informed && is_reached && sightings.present_stranger().is_none();
            let trouble = this.trouble.clone().filter(lasts).or_else(|| facts.unreached(this).filter(helps));
            let trouble = trouble.filter(|_| !trying_address);
            if this.leaves() || trouble.is_some() {
                tried = Some(Instant::now());
                // Old evidence counts only once, so two nodes cannot keep handing over to each other.
                better_reached.clear();
                hand_over(replica, trouble, successor, health).await;
            }
        }
        let due = since.values().map(|(_, at)| *at + PATIENCE).chain(tried.map(|at| at + RETRY));
        tokio::select! {
            () = changes.next_or(due.filter(|due| *due > now).min()) => {}
            Ok(()) = holding.changed() => {}
        }
    }
}

/// Remembers the nodes that products have reached while they did not reach this one. After the third node has failed,
/// the probes between the other two no longer show which of them is cut off.
fn note_better_reached(facts: &Facts, nodes: &mut BTreeSet<u64>) {
    match facts.this().map(|this| facts.reach(this)) {
        Some(Reach::Reached) => nodes.clear(),
        Some(Reach::Unreached(_)) => {
            nodes.extend(facts.others().filter(|other| facts.reach(other) == Reach::Reached).map(|other| other.id));
        }
        Some(Reach::Unprobed | Reach::Pending | Reach::Unknown(_)) | None => {}
    }
}

fn problems(facts: &Facts) -> Vec<Problem> {
    let problem = |member: &Member| {
        let (what, why) =
            match (member.trouble.clone().or_else(|| facts.unreached(member)), facts.seen(member, Target::Admin)) {
                (Some(why), _) => (SERVING, why),
                (None, Some(Outcome::Fails(why))) => ("passing on commands", why),
                (None, _) => return None,
            };
        Some((member.name.clone(), what, why))
    };
    facts.members.iter().filter(|m| m.here && !m.retired).filter_map(problem).collect()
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
