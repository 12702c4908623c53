//! Alerts about nodes. The active node raises and clears them. It also lets the state time pass when
//! there are no other commands.

use super::steps::{self, CHECK_NAME, CHECK_TIEBREAKER};
use super::verdict::without_tiebreaker;
use crate::epoch::Conflict;
use crate::joining::discovery::REPLACED;
use crate::judge::{Facts, Member, Problem};
use crate::member::LocalMember;
use crate::observation::closed_ports;
use crate::observation::facts::{is_deployed, is_fresh, look};
use crate::observation::peer_errors::{self, Diagnosis};
use crate::observation::sightings::{CopiedNode, Sightings, Stranger};
use crate::twins::Twins;
use license::{AlertKey, AlertKind, AlertValues, Command, Millis, NewAlert, Settings, Severity, State, Text, UPKEEP};
use parking_lot::Mutex;
use pki::random;
use proto::admin::PeerCause;
use raft::Pace;
use raft::{CLOCK_TOLERANCE_MS, PeerStatus, Replica};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A problem that ends within this time is no alert, for example a restart or a change of roles.
const PATIENCE: Duration = Duration::from_secs(3);
/// After this time without a command, the state time is updated, so that everything that is due is reported.
const QUIET: Duration = Duration::from_mins(10);
/// This many unplanned changes of the active node within this many milliseconds are an alert.
const LOSSES: usize = 3;
const LOSSES_WITHIN: u64 = Millis::HOUR;
/// A member that has just started needs this long to find that the tiebreaker does not answer.
const TIEBREAKER_CHECK: Duration = Duration::from_secs(5);
/// The source of the alert about the tiebreaker.
const TIEBREAKER: &str = "tiebreaker";
/// A copy of a node sends a request about every second.
const COPY_GONE: Duration = Duration::from_mins(2);
/// Free space is reported in steps of this many MiB, so that not every change is a new message.
const SPACE_STEP: u64 = 64;
const MIB: u64 = 1 << 20;
/// These kinds are raised only here.
const KINDS: [AlertKind; 7] = [
    AlertKind::ClusterDegraded,
    AlertKind::WitnessLost,
    AlertKind::DiskSpace,
    AlertKind::ClockSkew,
    AlertKind::Conflict,
    AlertKind::NodeMoved,
    AlertKind::PortUnavailable,
];

/// The alerts that must be open. One without content stays as it is.
type Wanted = BTreeMap<AlertKey, Option<NewAlert>>;

/// Checks the nodes while this one is active.
pub async fn watch(local: &LocalMember) {
    let LocalMember { replica, conflict, sightings, twins, .. } = local;
    let name = &replica.options().info.name;
    let started = Instant::now();
    let time = (Millis(0), started);
    let mut observer = Observer { name, replica, conflict, sightings, twins, started, since: BTreeMap::new(), time };
    let mut changes = replica.changes(Pace::Slow);
    loop {
        match replica.serves() {
            true => observer.look().await,
            false => observer.since.clear(),
        }
        changes.next().await;
    }
}

struct Observer<'a> {
    name: &'a str,
    replica: &'a Replica,
    conflict: &'a Mutex<Option<Conflict>>,
    sightings: &'a Sightings,
    twins: &'a Twins,
    started: Instant,
    /// Since when each alert is needed.
    since: BTreeMap<AlertKey, Instant>,
    /// The state time, and since when it has this value.
    time: (Millis, Instant),
}

impl Observer<'_> {
    async fn look(&mut self) {
        let state = self.replica.ledger().state();
        if state.now() != self.time.0 {
            self.time = (state.now(), Instant::now());
        }
        if !state.is_initialized() {
            return;
        }
        if self.replica.clock_news() || self.time.1.elapsed() >= QUIET {
            self.propose(Command::PassTime).await;
        }
        let wanted = self.wanted(&state);
        self.since.retain(|key, _| wanted.contains_key(key));
        for command in changes(&state, &wanted, |key| {
            self.since.entry(key.clone()).or_insert_with(Instant::now).elapsed() >= PATIENCE
        }) {
            self.propose(command).await;
        }
    }

    async fn propose(&self, command: Command) {
        if let Err(error) = self.replica.ledger().propose(random::u128(), UPKEEP, command).await {
            tracing::info!(%error, "an alert could not be recorded; it is tried again");
        }
    }

    fn wanted(&self, state: &State) -> Wanted {
        let is_member = |peer: &&PeerStatus| state.member(peer.node_id).is_some_and(|member| !member.is_retired());
        let status = self.replica.status();
        let facts = look(self.replica);
        let absent = peer_errors::of(self.replica, &facts);
        let members = about_members(&facts, &absent, !state.settings().vip.is_empty());
        let peers = status.peers.iter().filter(is_member).filter(|peer| is_fresh(peer)).flat_map(about_machine);
        let here = self.replica.disk_low().map(|free| disk(self.name, free));
        let lost = address_lost(state);
        let conflict = self.conflict.lock().as_ref().map(|conflict| conflict_alert(self.name, &conflict.name));
        let stranger = self.sightings.present_stranger().as_ref().map(stranger_alert);
        let copy = self.sightings.copy.lock().as_ref().filter(|copy| copy.at.elapsed() < COPY_GONE).map(copy_alert);
        let replaced = state.alerts().filter(|alert| {
            alert.key.kind == AlertKind::NodeMoved
                && alert.key.source.starts_with(REPLACED)
                && alert.acknowledged.is_none()
        });
        let twin = self.twins.current().map(|twin| {
            let values = AlertValues::RestoreConflict {
                diagnosis: Text::new(twin.describe()),
                step: Text::new(twin.instruction()),
            };
            NewAlert::new("restore", Severity::Major, values)
        });
        let names = state.settings().names();
        let failing = facts.failing_names().filter_map(|(index, why)| Some(name_alert(names.get(index)?, why)));
        let here = here.into_iter().chain(lost).chain(conflict).chain(stranger).chain(copy);
        let here = here.chain(tiebreaker_alert(&facts)).chain(role_loop(&facts));
        let here = here.chain(NewAlert::standstill(state.now(), (self.replica.options().clock)()));
        let here = here.chain(closed_ports::alerts(&facts));
        let observed = peers.chain(here).chain(twin).chain(failing).chain(members);
        let kept =
            state.unconfirmed_moves().chain(replaced).map(|alert| alert.key.clone()).chain(self.kept_tiebreaker(state));
        kept.map(|key| (key, None)).chain(observed.map(|alert| (alert.key.clone(), Some(alert)))).collect()
    }

    /// A promotion starts the member anew, which must not clear the alert about the tiebreaker.
    fn kept_tiebreaker(&self, state: &State) -> Option<AlertKey> {
        let key = AlertKey { kind: AlertKind::ClusterDegraded, source: TIEBREAKER.to_owned() };
        let is_unchecked = self.started.elapsed() < self.replica.timing().extended(TIEBREAKER_CHECK);
        (is_unchecked && state.alert(&key).is_some()).then_some(key)
    }
}

fn tiebreaker_alert(facts: &Facts) -> Option<NewAlert> {
    let values = AlertValues::TiebreakerFailing {
        diagnosis: Text::new(without_tiebreaker(facts)?),
        step: Text::new(CHECK_TIEBREAKER),
    };
    Some(NewAlert::new(TIEBREAKER, Severity::Major, values))
}

fn name_alert(name: &str, why: &str) -> NewAlert {
    let values =
        AlertValues::NameFailing { name: Text::new(name), diagnosis: Text::new(why), step: Text::new(CHECK_NAME) };
    NewAlert::new(Settings::host_of(name), Severity::Major, values)
}

/// Why a node is out of reach and what to do, if starting the node is not the remedy.
fn known_cause(diagnosis: &Diagnosis) -> Option<(&str, &str)> {
    let Diagnosis { error, advice, instruction: Some(instruction), .. } = diagnosis else { return None };
    // A node that returns looks like this for a moment, and the plain alert names the network too.
    if advice.action == operations::Remedy::CheckNetwork {
        return None;
    }
    // The text of a broken connection changes all the time, and each new message is a command.
    let cause = if error.cause() == PeerCause::ConnectionBroken { "its connections break" } else { &error.detail };
    Some((cause, instruction))
}

/// The alert for a virtual IP that was lost several times within [`LOSSES_WITHIN`], without a planned change.
fn address_lost(state: &State) -> Option<NewAlert> {
    let since = Millis(state.now().0.saturating_sub(LOSSES_WITHIN));
    let losses = state.role_changes().filter(|change| !change.planned && change.at >= since).count();
    let settings = state.settings();
    // The pauses of a stand-alone server are in the history too, but it has no cluster that could be degraded.
    if losses < LOSSES || !is_deployed(settings) {
        return None;
    }
    let has_virtual_ip = !settings.vip.is_empty() || !is_deployed(settings);
    let source = if has_virtual_ip { "virtual address" } else { "active node" };
    Some(NewAlert::new(
        source,
        Severity::Major,
        AlertValues::RepeatedFailovers { count: losses as u64, has_virtual_ip },
    ))
}

/// The alert for hand-overs that have not brought a healthy active node.
fn role_loop(facts: &Facts) -> Option<NewAlert> {
    let hand_overs: u32 = facts.members.iter().filter_map(|member| Some(member.report()?.hand_overs)).sum();
    (hand_overs as usize >= LOSSES)
        .then(|| NewAlert::new("role changes", Severity::Major, AlertValues::SwitchoversDelayed {}))
}

fn stranger_alert(stranger: &Stranger) -> NewAlert {
    let address = stranger.address.to_string();
    let values = AlertValues::VirtualIpConflict {
        virtual_ip: Text::new(&address),
        hardware_address: Text::new(&stranger.hardware),
    };
    NewAlert::new(address, Severity::Major, values)
}

fn copy_alert(copy: &CopiedNode) -> NewAlert {
    let CopiedNode { name, places: [place, other], .. } = copy;
    let values = AlertValues::NodeCopied {
        node: Text::new(name),
        node_address: Text::new(place),
        copy_address: Text::new(other),
    };
    NewAlert::new(other, Severity::Major, values)
}

/// The commands after which exactly these alerts exist. A new alert must be `lasting`.
fn changes(state: &State, wanted: &Wanted, mut lasting: impl FnMut(&AlertKey) -> bool) -> Vec<Command> {
    let is_due = |alert: &&NewAlert| match state.alert(&alert.key) {
        Some(_) => !alert.is_open(state),
        None => lasting(&alert.key),
    };
    let raise = wanted.values().flatten().filter(is_due).map(|alert| alert.command());
    let gone = state.alerts().map(|alert| &alert.key);
    let gone = gone.filter(|key| KINDS.contains(&key.kind) && !wanted.contains_key(key) && !State::keeps_alert(key));
    raise.chain(gone.map(|key| Command::ClearAlert { key: key.clone() })).collect()
}

/// The alerts about the clock and the disk of a peer that answers.
fn about_machine(peer: &PeerStatus) -> Vec<NewAlert> {
    let name = &peer.info.name;
    let skewed = peer.clock_offset_ms.is_some_and(|ms| ms.unsigned_abs() > CLOCK_TOLERANCE_MS);
    skewed.then(|| clock(name)).into_iter().chain(peer.disk_low.map(|free| disk(name, free))).collect()
}

/// An alert for each member that is absent, or that products, changes or votes do not reach.
pub(super) fn about_members(facts: &Facts, absent: &BTreeMap<u64, Diagnosis>, has_vip: bool) -> Vec<NewAlert> {
    let about = |member: &Member, problem: Problem| {
        let name = &member.name;
        let node = Text::new(name);
        let step = || steps::for_problem(facts, member, &problem, None, has_vip).words;
        let (cause, remedy) = absent.get(&member.id).and_then(known_cause).unzip();
        let (diagnosis, has_one_copy, step) = match &problem {
            Problem::Offline | Problem::Stopped => {
                let restart = if problem == Problem::Stopped { Some(step()?) } else { None };
                let step = remedy.or(restart.as_deref()).map(Text::new);
                let diagnosis = cause.map(Text::new);
                return Some(if member.witness {
                    let tolerates_failure = facts.tolerated() > 0;
                    NewAlert::new(
                        name,
                        Severity::Minor,
                        AlertValues::WitnessOffline { node, tolerates_failure, diagnosis, step },
                    )
                } else {
                    let has_one_copy = facts.has_one_copy();
                    NewAlert::new(
                        name,
                        Severity::Major,
                        AlertValues::NodeOffline { node, has_one_copy, diagnosis, step },
                    )
                });
            }
            Problem::Trouble(_) | Problem::SlowDisk(_) if facts.has_one_copy() => {
                (format!("{name} cannot store changes"), true, "Run `licraft ha status`.".to_owned())
            }
            Problem::Probation(_) => (format!("the contact with {name} is not steady"), true, step()?),
            Problem::LossyLink(_) => (format!("{name} {problem}"), facts.has_one_copy(), step()?),
            Problem::Unreached(_) | Problem::Distant(_) | Problem::FailedTakeover(_) => {
                (format!("{name} {problem}"), false, step()?)
            }
            Problem::Starves(_) => (format!("changes do not reach {name}"), false, step()?),
            Problem::BrokenLink(why) => (why.clone(), false, step()?),
            _ => return None,
        };
        let diagnosis = Text::new(cause.map(|cause| format!("{diagnosis}. Cause: {cause}")).unwrap_or(diagnosis));
        let step = Text::new(remedy.unwrap_or(&step));
        Some(NewAlert::new(name, Severity::Major, AlertValues::NodeImpaired { node, has_one_copy, diagnosis, step }))
    };
    let members = facts.members.iter().filter(|member| !member.retired);
    members.filter_map(|member| facts.problems(member).into_iter().find_map(|problem| about(member, problem))).collect()
}

fn conflict_alert(name: &str, other: &str) -> NewAlert {
    NewAlert::new(
        other,
        Severity::Major,
        AlertValues::SplitBrain { node: Text::new(name), other_node: Text::new(other) },
    )
}

fn disk(name: &str, free: u64) -> NewAlert {
    let mebibytes = free / MIB / SPACE_STEP * SPACE_STEP + SPACE_STEP;
    NewAlert::new(name, Severity::Major, AlertValues::DiskSpaceLow { node: Text::new(name), mebibytes })
}

fn clock(name: &str) -> NewAlert {
    let values = AlertValues::ClockSkewed { node: Text::new(name), seconds: CLOCK_TOLERANCE_MS / 1_000 };
    NewAlert::new(name, Severity::Minor, values)
}

#[cfg(test)]
mod tests {
    use super::*;
    use license::{Changes, Outcome, Request, Role, Stamp, User};

    fn apply(state: &mut State, command: Command) {
        let request = Request { id: None, actor: "test".into(), command };
        assert_eq!(state.apply(Stamp::at(Millis(1)), &request, &mut Changes::new()), Outcome::Done);
    }

    #[test]
    fn alerts_follow_the_observations_and_new_ones_need_a_lasting_problem() {
        for data_version in [license::OLDEST_DATA_VERSION, license::DATA_VERSION] {
            let mut state = State::default();
            let administrator = User::new("admin".into(), Role::SystemAdministrator, license::Sealed(vec![1]), true);
            apply(&mut state, Command::Initialize { server_uid: "00ff".into(), administrator, data_version });
            let wanted =
                |alerts: Vec<NewAlert>| alerts.into_iter().map(|alert| (alert.key.clone(), Some(alert))).collect();
            let off = wanted(vec![conflict_alert("a", "b"), clock("w"), disk("b", 200 * MIB)]);
            assert_eq!(changes(&state, &off, |_| false), [], "a restart is no alert");
            let raised = changes(&state, &off, |_| true);
            assert_eq!(raised.len(), 3);
            raised.into_iter().for_each(|command| apply(&mut state, command));
            assert_eq!(changes(&state, &off, |_| true), [], "they stand");

            // A little less space does not change the alert. Much less changes it at once.
            let less = |mib| wanted(vec![conflict_alert("a", "b"), disk("b", mib * MIB)]);
            let gone = Command::ClearAlert { key: clock("w").key };
            assert_eq!(changes(&state, &less(193), |_| false), std::slice::from_ref(&gone));
            let alert = disk("b", 100 * MIB);
            assert!(alert.values.text().message.starts_with("Less than 128 MiB are free on the data disk of b."));
            assert_eq!(changes(&state, &less(100), |_| false), [alert.command(), gone]);
            for command in changes(&state, &BTreeMap::new(), |_| true) {
                apply(&mut state, command);
            }
            assert_eq!((state.alerts().count(), state.past_alerts(0).count()), (0, 3));
        }
    }

    #[test]
    fn repeated_losses_of_the_address_are_an_alert_but_planned_changes_are_not() {
        let mut state = State::default();
        let administrator = User::new("admin".into(), Role::SystemAdministrator, license::Sealed(vec![1]), true);
        apply(
            &mut state,
            Command::Initialize { server_uid: "00ff".into(), administrator, data_version: license::DATA_VERSION },
        );
        let settings = license::Settings { vip: vec!["192.0.2.1".into()], ..state.settings().clone() };
        apply(&mut state, Command::SetSettings { settings });
        let mut change = |term, planned| {
            apply(&mut state, Command::Resume { node_id: 1, term, cause: "test".into(), planned, gap_ms: 0 });
            address_lost(&state).map(|alert| alert.values)
        };
        for term in 1..9 {
            assert_eq!(change(term, term > 2), None);
        }
        assert_eq!(change(9, false).unwrap(), AlertValues::RepeatedFailovers { count: 3, has_virtual_ip: true });
        state.apply(
            Stamp::at(Millis(2 * Millis::HOUR)),
            &Request { id: None, actor: "test".into(), command: Command::PassTime },
            &mut Changes::new(),
        );
        assert_eq!(address_lost(&state), None);
    }

    #[test]
    fn alerts_of_the_state_itself_are_not_changed() {
        let mut state = State::default();
        let administrator = User::new("admin".into(), Role::SystemAdministrator, license::Sealed(vec![1]), true);
        apply(
            &mut state,
            Command::Initialize { server_uid: "00ff".into(), administrator, data_version: license::DATA_VERSION },
        );
        let request = Request { id: None, actor: "test".into(), command: Command::PassTime };
        let stamp = Stamp { at: Millis(1), wall: Millis(Millis::DAY) };
        state.apply(stamp, &request, &mut Changes::new());
        assert_eq!(state.alerts().count(), 1);
        assert_eq!(changes(&state, &BTreeMap::new(), |_| true), []);
    }
}
