//! Records each gap in the service that this node ends: why it came about, and how long no node has served. Most end
//! with a change of the role, but a node can also be paused or unreachable, and stay active.

use super::last_service::LastService;
use super::signs::{Evidence, Signs};
use crate::epoch::Life;
use crate::member::LocalMember;
use crate::observation::facts::{active_node, look, whole_ms};
use license::{Command, Millis, UPKEEP};
use operations::CAUSE_PAUSED;
use pki::random;
use raft::{Pace, Replica, Role};
use std::sync::Arc;
use std::time::Duration;
use telemetry::Metrics;
use tokio::sync::watch::Receiver;
use tokio::task::JoinSet;
use tokio::time::Instant;
use vip::Holding;

/// The wait before a take-over that could not be recorded is tried again.
const RECORD_AGAIN: Duration = Duration::from_secs(1);
/// The active node looks this often whether it still runs, which is the precision of a pause in the history.
const TICK: Duration = Duration::from_millis(300);
/// A shorter gap without a change of the role is taken for load.
const SHORTEST_GAP: Duration = Duration::from_secs(1);
/// A shorter wait for the virtual IP is not worth a second command.
const SLOW_RAISE: Duration = Duration::from_millis(100);
/// After this time, the node has reported its problem with the virtual IP and handed over.
const LONGEST_RAISE: Duration = Duration::from_mins(2);

/// Follows the role of this node. `promotion` is the reason for the first take-over, if it is known.
pub async fn watch(local: &LocalMember, metrics: &Metrics, promotion: Option<Life>) {
    let holding = local.health.holding.subscribe();
    // A promoted node may commit its first command before this task runs.
    let started = local.last_change_at_start;
    let following = |last| follow_roles(&local.replica, metrics, promotion, last, started, holding);
    match LastService::open(&local.config.data_dir).await {
        Ok((last, saving)) => drop(tokio::join!(following(last), saving)),
        Err(error) => {
            tracing::warn!(%error, "after a restart, the history may overstate the interruption");
            following(LastService::default()).await;
        }
    }
}

async fn follow_roles(
    replica: &Arc<Replica>,
    metrics: &Metrics,
    mut promotion: Option<Life>,
    mut last_service: LastService,
    started: Millis,
    holding: Receiver<Holding>,
) {
    let mut roles = replica.roles();
    let mut changes = replica.changes(Pace::Slow);
    let mut records = JoinSet::new();
    let mut was_active = false;
    let mut led_term = None;
    // Why this node has stopped serving.
    let mut lost = None;
    // The node that was active last.
    let mut before = None;
    let mut signs = Signs::default();
    let mut looked = Instant::now();
    let mut unrecorded = Unrecorded::default();
    loop {
        let role = roles.borrow_and_update().clone();
        let term = role.term;
        let last_look = std::mem::replace(&mut looked, Instant::now());
        let was_paused = was_active && looked - last_look >= SHORTEST_GAP;
        // After a pause, the role may be as old as the last look.
        let active = role.role == Role::Active && (!was_paused || replica.serves());
        let sign = match (was_active, active) {
            (true, true) => Some(looked),
            (true, false) => {
                signs.stop_serving(&Evidence::of(replica, None));
                Some(if was_paused { last_look } else { last_grant(replica) })
            }
            (false, _) => signs.last(&Evidence::of(replica, before)),
        };
        let impairment = last_service.impairment();
        match was_active == active {
            true => last_service.observe(&look(replica), !replica.ledger().state().settings().vip.is_empty(), sign),
            false => last_service.note(sign),
        }
        while records.try_join_next().is_some() {}
        if was_active && active && last_service.impairment().is_none() {
            let gap = impairment.or(was_paused.then_some((CAUSE_PAUSED, last_look)));
            if let Some((cause, since)) = gap.filter(|(_, since)| looked - *since >= SHORTEST_GAP) {
                last_service.resume(Duration::ZERO);
                let gap_ms = unrecorded.extend(replica, whole_ms(looked - since));
                records.spawn(record_interruption(replica.clone(), cause, term, gap_ms));
            }
        }
        if was_active && !active {
            let why = if replica.status().draining { "hand-over" } else { "lease-lost" };
            metrics.lost_address(why);
            lost = Some(if was_paused { CAUSE_PAUSED } else { why });
        }
        if active && (led_term != Some(term) || lost.is_some()) {
            let same = lost.take().filter(|_| led_term == Some(term));
            led_term = Some(term);
            tracing::info!(term, "this node is active");
            // The reason at the start does not matter any more after another node was active.
            let Cause { word, text: cause, planned } = match promotion.take().filter(|_| before.is_none()) {
                Some(life) => Cause { word: "promotion", planned: life.is_planned(), text: life.why },
                None => Cause::seen(replica, before, term, same),
            };
            metrics.became_active(word);
            let gap_ms = unrecorded.extend(replica, gap_ms(replica, &mut last_service, sign, started, term));
            let command = Command::Resume { node_id: replica.options().node_id, term, cause, planned, gap_ms };
            // The command `ha switchover` measures its interruption itself.
            let holding = (word != "hand-over" && gap_ms > 0).then(|| holding.clone());
            records.spawn(record_takeover(replica.clone(), command, term, gap_ms, holding));
        }
        was_active = active;
        before = active_node(replica, active, role.leader).or(before);
        let tick = (role.role == Role::Active).then(|| (looked + TICK).into_std());
        tokio::select! {
            changed = roles.changed() => if changed.is_err() { return },
            () = changes.next_or(tick) => {}
        }
    }
}

/// The last gap that this node has tried to record: its start, and the newest row of the history at that time.
#[derive(Default)]
struct Unrecorded(Option<(Instant, Option<Millis>)>);

impl Unrecorded {
    /// Returns the gap that ends now. If the last one has not reached the history, nothing was committed since, so
    /// the service has not really returned in between.
    fn extend(&mut self, replica: &Replica, gap_ms: u64) -> u64 {
        let newest = replica.ledger().state().role_changes().last().map(|change| change.at);
        let gap_ms = match self.0 {
            Some((began, known)) if known == newest && gap_ms > 0 => gap_ms.max(whole_ms(began.elapsed())),
            _ => gap_ms,
        };
        let began = Instant::now().checked_sub(Duration::from_millis(gap_ms));
        self.0 = began.map(|began| (began, newest));
        gap_ms
    }
}

async fn record_interruption(replica: Arc<Replica>, cause: &str, term: u64, gap_ms: u64) {
    tracing::warn!(cause, gap_ms, "the service was interrupted");
    let command =
        Command::NoteInterruption { node_id: replica.options().node_id, term, cause: cause.to_owned(), gap_ms };
    record(&replica, command, term).await;
}

/// When this node, which has stopped serving, could last grant a license. That ends with its quorum, not its lease.
fn last_grant(replica: &Replica) -> Instant {
    let status = replica.status();
    let age = if status.draining { None } else { status.quorum_ack_age };
    Instant::now() - age.unwrap_or_default()
}

/// How long no node has served before `term`. `heard` is the last sign that the former active node served, and
/// `started` the time of the last change when this replica started.
fn gap_ms(
    replica: &Replica,
    last_service: &mut LastService,
    heard: Option<Instant>,
    started: Millis,
    term: u64,
) -> u64 {
    let state = replica.ledger().state();
    let is_from_predecessor = state.meta().last_batch.0 < term;
    let last_change = if is_from_predecessor { state.now() } else { started };
    let since_last_change = Duration::from_millis(state.time(machine::now()).0.saturating_sub(last_change.0));
    let mut gap = last_service.resume(since_last_change);
    // If this node was cut off, the log shows that the other one served for longer. The lease allows for clock skew.
    let lease = replica.timing().lease();
    if is_from_predecessor && heard.is_some_and(|at| at.elapsed() > since_last_change + lease) {
        gap = gap.min(since_last_change.max(lease));
    }
    if state.role_changes().next().is_none() { 0 } else { whole_ms(gap) }
}

/// Records `resume`. With `holding`, it then adds the time until the virtual IP was set, which takes seconds with a hook.
async fn record_takeover(
    replica: Arc<Replica>,
    resume: Command,
    term: u64,
    gap_ms: u64,
    holding: Option<Receiver<Holding>>,
) {
    let began = Instant::now();
    let has_vip = !replica.ledger().state().settings().vip.is_empty();
    let raised = async {
        let mut holding = holding.filter(|_| has_vip)?;
        let held = holding.wait_for(|holding| !holding.held.is_empty());
        tokio::time::timeout(LONGEST_RAISE, held).await.ok()?.ok().map(|_| began.elapsed())
    };
    let ((), delay) = tokio::join!(record(&replica, resume, term), raised);
    let Some(delay) = delay.filter(|delay| *delay >= SLOW_RAISE) else { return };
    let correction = Command::NoteGap { term, gap_ms: gap_ms + whole_ms(delay) };
    record(&replica, correction, term).await;
}

/// Records the take-over in `term`. Nothing expires before this is done, so it is repeated until it
/// succeeds or the term ends.
async fn record(replica: &Replica, command: Command, term: u64) {
    let id = random::u128();
    while replica.roles().borrow().term == term {
        match replica.ledger().propose(id, UPKEEP, command.clone()).await {
            Ok(_) => return,
            Err(error) => tracing::warn!(%error, "the change of roles could not be recorded yet"),
        }
        tokio::time::sleep(RECORD_AGAIN).await;
    }
}

/// Why this node is active now.
struct Cause {
    /// For metrics.
    word: &'static str,
    /// For people. It is stored, and the web UI sums the downtime by its first words.
    text: String,
    planned: bool,
}

impl Cause {
    /// The reason, as far as this node can see it. `before` is the node that was active before. `lost` says why this
    /// node did not serve for a moment in the same `term`.
    fn seen(replica: &Replica, before: Option<u64>, term: u64, lost: Option<&str>) -> Self {
        let name =
            |id| replica.membership().members().remove(&id).map_or_else(|| format!("node {id}"), |info| info.name);
        let (word, text, planned) = match before.filter(|other| *other != replica.options().node_id) {
            _ if lost == Some("hand-over") => ("hand-over", "no other node took over".into(), true),
            _ if lost == Some(CAUSE_PAUSED) => ("lost-contact", CAUSE_PAUSED.into(), false),
            _ if lost.is_some() => ("lost-contact", "it had lost contact with the other nodes".into(), false),
            Some(other) if replica.inbound().handed_by(term) == Some(other) => {
                ("hand-over", format!("took over from {} in a switchover", name(other)), true)
            }
            Some(other) => ("take-over", format!("took over from {}", name(other)), false),
            None if before.is_some() => ("election", "elected again".into(), false),
            None => ("start", "start".into(), true),
        };
        Self { word, text, planned }
    }
}
