//! Gray failures: the leader runs, but cannot do its work, so it hands over to another node. It detects a disk that
//! hangs, an interface that is down, a listener that no longer answers, a public network that others find dead, and a link
//! that loses packets.

use super::brake::Brake;
use super::probation::Probation;
use crate::commands::record_event;
use crate::judge::{Facts, Member, Reach};
use crate::member::LocalMember;
use crate::observation::facts::look;
use crate::observation::failed::Failed;
use crate::observation::health::Health;
use crate::observation::sightings::Sightings;
use crate::probing::probe::time_to_move;
use license::{EventValues, Millis, Severity, Text};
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
pub async fn watch_member(local: &LocalMember) {
    Watcher::new(local).run(&local.failed, &local.clock).await;
}

struct Watcher<'a> {
    replica: &'a Replica,
    health: &'a Health,
    sightings: &'a Sightings,
    local: &'a LocalMember,
    since: BTreeMap<Problem, (Millis, Instant)>,
    tried: Option<Instant>,
    /// While this node is active: since when.
    tenure: Option<(Instant, Probation)>,
    better_reached: BTreeSet<u64>,
    brake: Brake,
}

impl<'a> Watcher<'a> {
    fn new(local: &'a LocalMember) -> Self {
        let LocalMember { replica, health, sightings, .. } = local;
        Self {
            replica,
            health,
            sightings,
            local,
            since: BTreeMap::new(),
            tried: None,
            tenure: None,
            better_reached: BTreeSet::new(),
            brake: Brake::default(),
        }
    }

    async fn run(mut self, failed: &Failed, clock: &Clock) {
        let mut changes = self.replica.changes(Pace::Normal);
        let mut holding = self.health.holding.subscribe();
        loop {
            let now = Instant::now();
            let trying_address = self.health.trying_address.try_lock().is_err();
            let facts = look(self.replica);
            let unserved = facts.active.is_none().then(|| self.health.unserved_since.lock().unwrap_or_else(|| clock()));
            *self.health.unserved_since.lock() = unserved;
            self.publish_problems(&facts, failed, clock);
            self.remember(&facts, now).await;
            if self.tried.is_none_or(|at| at.elapsed() >= RETRY) {
                self.hand_over_if_due(&facts, trying_address).await;
            }
            let due = self.since.values().map(|(_, at)| *at + PATIENCE).chain(self.tried.map(|at| at + RETRY));
            tokio::select! {
                () = changes.next_or(due.filter(|due| *due > now).min()) => {}
                Ok(()) = holding.changed() => {}
            }
        }
    }

    fn publish_problems(&mut self, facts: &Facts, failed: &Failed, clock: &Clock) {
        let all = problems(facts);
        self.since.retain(|problem, _| all.contains(problem));
        for problem in all {
            self.since.entry(problem).or_insert_with(|| (clock(), Instant::now()));
        }
        let actions = self.since.iter().map(|((node, what, why), (at, _))| FailedAction {
            at: *at,
            node: node.clone(),
            what: (*what).into(),
            why: why.clone(),
        });
        failed.set("trouble", actions.collect());
    }

    async fn remember(&mut self, facts: &Facts, now: Instant) {
        note_better_reached(facts, &mut self.better_reached);
        let this = facts.active_member().filter(|active| active.id == facts.me);
        self.tenure = this.map(|_| self.tenure.take().unwrap_or((now, Probation::default())));
        let local = self.local;
        self.brake.observe(facts, time_to_move(&local.config), now);
        local.own_report.publish(self.replica, |report| report.hand_overs = self.brake.changes());
        if let (Some(this), Some((since, probation))) = (this, &mut self.tenure) {
            probation.observe(local, facts, this, now - *since).await;
        }
    }

    async fn hand_over_if_due(&mut self, facts: &Facts, trying_address: bool) {
        let (Some(this), Some((since, probation)), Some(successor)) = (facts.this(), &self.tenure, facts.successor())
        else {
            return;
        };
        let lasts = |why: &String| self.since.get(&(this.name.clone(), SERVING, why.clone())).is_some_and(lasting);
        let is_reached = facts.reach(successor) == Reach::Reached || self.better_reached.contains(&successor.id);
        // Another machine that claims the address would claim it from the next node, too.
        let move_helps = since.elapsed() >= FRESH_PROBES && is_reached && self.sightings.present_stranger().is_none();
        let trouble = this.trouble.clone().filter(lasts).or_else(|| facts.unreached(this).filter(|_| move_helps));
        // A bad link still serves better than a doubtful successor.
        let trouble =
            if facts.doubt(successor).is_none() { trouble.or_else(|| facts.lossy_link(this)) } else { trouble };
        let is_braked = since.elapsed() < self.brake.wait(facts.failed_takeover(successor).is_some());
        let trouble = if trying_address || is_braked { None } else { trouble };
        if trouble.is_none() && !this.leaves() {
            return;
        }
        if trouble.is_some() && !this.leaves() && !self.is_still_due(successor).await {
            return;
        }
        if let Some(why) = &trouble {
            probation.note_problem(self.local, facts, this, why).await;
        }
        self.tried = Some(Instant::now());
        // Old evidence counts only once, so two nodes cannot keep handing over to each other.
        self.better_reached.clear();
        let is_automatic = trouble.is_some();
        let released = self.health.address_released(self.local.hook_time());
        if hand_over(self.replica, trouble, successor, released).await && is_automatic {
            self.brake.note_change();
        }
    }

    /// Whether `successor` answers now, and this node still has a problem. A hand-over cannot be taken back. If it began
    /// while a switch restarts, it would interrupt the service once more when the network is back.
    async fn is_still_due(&self, successor: &Member) -> bool {
        let Some(info) = self.replica.membership().members().remove(&successor.id) else { return false };
        let asked = tokio::time::timeout(self.replica.timing().lease(), self.replica.ask(successor.id, &info)).await;
        let facts = look(self.replica);
        let has_problem = |this: &Member| {
            this.trouble.is_some() || facts.unreached(this).is_some() || facts.lossy_link(this).is_some()
        };
        matches!(asked, Ok(Ok(_))) && facts.this().is_some_and(has_problem)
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

/// Hands over to `successor`, because of `trouble` or because this node will be offline. Returns whether it has.
async fn hand_over(
    replica: &Replica,
    trouble: Option<String>,
    successor: &Member,
    released: impl Future<Output = ()> + Send,
) -> bool {
    if let Some(why) = trouble {
        let values = EventValues::NodeUnhealthy {
            node: Text::new(&replica.options().info.name),
            problem: Text::new(&why),
            successor: Text::new(&successor.name),
        };
        tracing::error!(message = values.message(), "gray failure");
        // The disk may hang, so the hand-over does not wait long for the event.
        let ledger = replica.ledger();
        let record = record_event(&*ledger, Severity::Major, values);
        if tokio::time::timeout(RECORD, record).await.is_err() {
            tracing::info!("handing over before the event is recorded");
        }
    }
    let transferred = replica.transfer_to(successor.id, released).await;
    match &transferred {
        Ok(_) => tracing::info!(to = successor.name, "handed over"),
        Err(error) => tracing::error!(%error, "the hand-over failed; trying again soon"),
    }
    transferred.is_ok()
}
