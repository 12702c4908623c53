//! Runs the rules of both nodes against each other, through every fault of a grid: its kind, its start and its length.
//! A node that wins dies at once, so that the other one learns nothing more from it.

use super::rules::Rules;
use super::view::{Heard, PeerPort, Responder, Round, View};
use crate::judge::SelfReport;
use operations::PairMode;
use std::time::{Duration, Instant};

const ACTIVE: usize = 0;
const STANDBY: usize = 1;
const TIEBREAKER: PairMode = PairMode::Tiebreaker(std::net::IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 1)));
const HEARTBEAT: Duration = ms(100);
const REPORT: Duration = ms(500);
const MODERATE: Duration = ms(1_800);
const FOR_EVER: Duration = Duration::from_hours(1);

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fault {
    /// Only the cluster network is cut.
    ClusterCut,
    Off(usize),
    /// Its process has ended.
    Crashed(usize),
    /// Its kernel still answers.
    Frozen(usize),
    /// The public link of a node.
    Unplugged(usize),
    /// The public link between two rooms. Both have other hosts, and this node has the tiebreaker.
    Rooms(usize),
    TiebreakerDown,
}

#[derive(Clone)]
struct Node {
    rules: Rules,
    report: SelfReport,
    peer_report: Option<(Instant, Option<SelfReport>)>,
    reported: Option<Instant>,
    heard: Heard,
    next_view: Instant,
    next_report: Instant,
    won: Option<Instant>,
    /// The times at which the switch has received its ARP packets.
    sent: Vec<Instant>,
}

#[derive(Clone)]
struct World {
    mode: PairMode,
    patience: Duration,
    has_fence: bool,
    is_upgraded: bool,
    lower_id: usize,
    now: Instant,
    next_heartbeat: Instant,
    /// When a heartbeat was last acknowledged.
    contact: Instant,
    nodes: [Node; 2],
    /// With their start and their end.
    faults: Vec<(Fault, Instant, Instant)>,
}

impl World {
    /// A pair that has been in contact for some seconds.
    fn new(mode: PairMode, patience: Duration, has_fence: bool) -> Self {
        let now = Instant::now();
        let node = |first_report| Node {
            rules: Rules::new(now),
            report: SelfReport::default(),
            peer_report: None,
            reported: None,
            heard: Heard::default(),
            next_view: now,
            next_report: now + first_report,
            won: None,
            sent: Vec::new(),
        };
        let nodes = [node(ms(70)), node(ms(310))];
        let mut world = Self {
            mode,
            patience,
            has_fence,
            is_upgraded: true,
            lower_id: ACTIVE,
            now,
            next_heartbeat: now,
            contact: now,
            nodes,
            faults: Vec::new(),
        };
        world.run(ms(3_000));
        assert!(world.nodes.iter().all(|node| node.report.pair.as_ref().unwrap().is_ready));
        world
    }

    fn with(&self, faults: &[(Fault, Duration, Duration)]) -> Self {
        let timed = |&(fault, start, length)| (fault, self.now + start, self.now + start + length);
        Self { faults: faults.iter().map(timed).collect(), ..self.clone() }
    }

    fn has(&self, fault: Fault) -> bool {
        self.faults.iter().any(|(kind, start, end)| *kind == fault && (*start..*end).contains(&self.now))
    }

    fn is_on(&self, id: usize) -> bool {
        !self.has(Fault::Off(id)) && self.nodes[id].won.is_none()
    }

    fn runs(&self, id: usize) -> bool {
        self.is_on(id) && !self.has(Fault::Frozen(id)) && !self.has(Fault::Crashed(id))
    }

    fn is_in_contact(&self) -> bool {
        self.runs(ACTIVE) && self.runs(STANDBY) && !self.has(Fault::ClusterCut)
    }

    fn reaches(&self, id: usize, responder: Responder) -> bool {
        let peer = 1 - id;
        !self.has(Fault::Unplugged(id))
            && match responder {
                Responder::AnyHost => true,
                Responder::Tiebreaker => !self.has(Fault::TiebreakerDown) && !self.has(Fault::Rooms(peer)),
                Responder::Peer => {
                    let is_cut =
                        [Fault::Unplugged(peer), Fault::Rooms(id), Fault::Rooms(peer)].map(|fault| self.has(fault));
                    self.is_on(peer) && is_cut == [false; 3]
                }
            }
    }

    fn run(&mut self, duration: Duration) {
        let end = self.now + duration;
        while self.now < end {
            if self.now >= self.next_heartbeat {
                self.next_heartbeat += HEARTBEAT;
                if self.is_in_contact() {
                    self.contact = self.now;
                }
            }
            for id in [ACTIVE, STANDBY] {
                self.ask_for_report(id);
                if self.now >= self.nodes[id].next_view {
                    self.nodes[id].next_view = if self.runs(id) { self.view(id) } else { self.now + ms(50) };
                }
            }
            let due = self.nodes.iter().flat_map(|node| [node.next_view, node.next_report]);
            self.now = due.fold(self.next_heartbeat, Instant::min);
        }
    }

    fn ask_for_report(&mut self, id: usize) {
        if self.now < self.nodes[id].next_report {
            return;
        }
        self.nodes[id].next_report += REPORT;
        if self.is_in_contact() {
            self.nodes[id].peer_report = Some((self.now, Some(self.nodes[1 - id].report.clone())));
            self.nodes[id].next_view = self.now;
            self.nodes[1 - id].reported = Some(self.now);
        }
    }

    /// Returns the time of the next view.
    fn view(&mut self, id: usize) -> Instant {
        let lease_end = self.contact + ms(600) + self.patience;
        let is_refused = self.has(Fault::Crashed(1 - id)) && self.reaches(id, Responder::Peer);
        let node = &mut self.nodes[id];
        let orders = node.rules.decide(&View {
            now: self.now,
            setting: self.mode,
            patience: self.patience,
            has_fence: self.has_fence,
            leads: id == ACTIVE,
            follows_peer: id == STANDBY,
            is_upgraded: self.is_upgraded,
            is_leader: id == ACTIVE,
            has_lower_id: id == self.lower_id,
            is_needed: true,
            needs_peer: true,
            peer_has_all: true,
            is_stalled: self.now >= lease_end,
            is_unplugged: false,
            has_trouble: false,
            is_able: true,
            peer_name: String::new(),
            peer_is_able: self.now < self.contact + raft::REPORT_FRESH,
            peer_report: node.peer_report.clone(),
            reported: node.reported,
            heard: std::mem::take(&mut node.heard),
            peer_port: PeerPort { refused: is_refused.then_some(self.now), ..PeerPort::default() },
        });
        assert!(orders.next_view > self.now, "the thread would spin");
        let is_promotable = orders.report.lacks.is_none() && !orders.report.is_unsettled;
        node.report = SelfReport { has_fence: orders.fences, pair: Some(orders.report), ..SelfReport::default() };
        node.won = orders.has_won.then_some(self.now);
        if self.nodes[1 - id].won.is_some() {
            assert!(!orders.has_won, "split-brain: {}", self.story());
            assert!(!is_promotable, "a plain promotion would drop changes: {}", self.story());
        }
        match orders.round {
            Some(round) => self.send(id, round),
            None if !orders.watches => self.nodes[id].heard.tiebreaker = self.reaches(id, Responder::Tiebreaker),
            None => {}
        }
        if lease_end > self.now { orders.next_view.min(lease_end) } else { orders.next_view }
    }

    fn send(&mut self, id: usize, Round { responder, claims }: Round) {
        self.nodes[1 - id].heard.claim |= claims && self.reaches(id, Responder::Peer);
        let is_answered = self.reaches(id, responder);
        if is_answered && responder == Responder::Peer {
            self.count(1 - id, 1);
        }
        if !self.has(Fault::Unplugged(id)) {
            self.count(id, 1 + usize::from(claims));
        }
        let heard = &mut self.nodes[id].heard;
        match responder {
            Responder::Tiebreaker => heard.tiebreaker = is_answered,
            Responder::Peer => heard.peer = is_answered,
            Responder::AnyHost => heard.any_host = is_answered,
        }
    }

    fn count(&mut self, id: usize, packets: usize) {
        let (now, sent) = (self.now, &mut self.nodes[id].sent);
        sent.retain(|at| now - *at <= ms(1_000));
        sent.extend(std::iter::repeat_n(now, packets));
        // The manual allows 12, and the search for the holder may add one.
        assert!(sent.len() <= 11, "too many ARP packets from node {id}: {}", self.story());
    }

    fn story(&self) -> String {
        let began = self.faults.iter().map(|(_, start, _)| *start).min().unwrap_or(self.now);
        let faults: Vec<_> =
            self.faults.iter().map(|(fault, start, end)| (fault, *start - began, *end - *start)).collect();
        format!("{:?}, patience {:?}, {faults:?}, after {:?}", self.mode, self.patience, self.now - began)
    }

    /// The node that continues after these faults, and how long that takes from now.
    fn winner(&self, faults: &[(Fault, Duration, Duration)]) -> Option<(usize, Duration)> {
        let mut world = self.with(faults);
        world.run(ms(8_000) + 5 * self.patience);
        world.nodes.iter().enumerate().find_map(|(id, node)| Some((id, node.won? - self.now)))
    }
}

#[test]
fn no_node_continues_or_is_promoted_plainly_after_the_other_one_has_continued() {
    use Fault::{ClusterCut, Frozen, Rooms, TiebreakerDown, Unplugged};
    let finer = if std::env::var_os("LICRAFT_TEST_ALL").is_some() { 6 } else { 2 };
    let mut winners = [0; 2];
    let fast = World::new(TIEBREAKER, Duration::ZERO, false);
    let during_upgrade = World { is_upgraded: false, ..fast.clone() };
    let moderate = World::new(TIEBREAKER, MODERATE, false);
    for world in [World::new(PairMode::Continue, Duration::ZERO, false), fast, during_upgrade, moderate] {
        let patience = world.patience;
        let step = (ms(140) + patience / 4) / finer;
        let starts = (0..).map(|n| step * n).take_while(|start| *start < ms(4_000) + 3 * patience);
        let near_the_gap = (0..7 * finer).map(|n| patience + ms(250) + ms(130) * n / finer);
        let lengths: Vec<Duration> = near_the_gap.chain([ms(100), ms(3_000), FOR_EVER]).collect();
        for start in starts {
            for &length in &lengths {
                let each = [ACTIVE, STANDBY].into_iter().flat_map(|id| [Frozen(id), Unplugged(id), Rooms(id)]);
                for fault in each.chain([TiebreakerDown]) {
                    let faults = [(ClusterCut, ms(250), FOR_EVER), (fault, start, length)];
                    if let Some((id, _)) = world.winner(&faults) {
                        winners[id] += 1;
                    }
                }
            }
        }
    }
    assert!(winners[ACTIVE] > 2_000 && winners[STANDBY] > 50, "too few takeovers were tried: {winners:?}");
}

#[test]
fn the_survivor_continues_as_soon_as_its_mode_promises() {
    let cases = [
        (PairMode::Strict, Duration::ZERO, false, [None, None]),
        (PairMode::Continue, Duration::ZERO, false, [None, Some(ms(1_800))]),
        (PairMode::Continue, Duration::ZERO, true, [None, None]),
        (TIEBREAKER, Duration::ZERO, false, [Some(ms(2_700)), Some(ms(1_800))]),
        (TIEBREAKER, Duration::ZERO, true, [Some(ms(2_700)), Some(ms(1_800))]),
        (TIEBREAKER, MODERATE, false, [Some(ms(8_200)), Some(ms(5_500))]),
    ];
    for (mode, patience, has_fence, limits) in cases {
        let world = World::new(mode, patience, has_fence);
        for start in (0..50).map(|n| ms(10) * n) {
            for (victim, limit) in limits.into_iter().enumerate() {
                for fault in [Fault::Off(victim), Fault::Frozen(victim)] {
                    let winner = world.winner(&[(fault, start, FOR_EVER)]);
                    let in_time = winner.map(|(id, after)| id != victim && Some(after - start) <= limit);
                    assert_eq!(in_time, limit.map(|_| true), "{mode:?}, {fault:?} after {start:?}: {winner:?}");
                }
            }
        }
    }
}

#[test]
fn the_standby_keeps_the_waits_of_the_last_release_until_the_upgrade_is_finished() {
    for (lower_id, earliest) in [(STANDBY, ms(2_900)), (ACTIVE, ms(3_350))] {
        let world = World { is_upgraded: false, lower_id, ..World::new(TIEBREAKER, Duration::ZERO, false) };
        let (id, after) = world.winner(&[(Fault::Off(ACTIVE), Duration::ZERO, FOR_EVER)]).unwrap();
        assert!(id == STANDBY && after >= earliest, "{after:?}");
    }
}

#[test]
fn a_slower_timing_lets_the_standby_take_over_although_it_has_paused() {
    let faults = [(Fault::Off(ACTIVE), Duration::ZERO, FOR_EVER), (Fault::Frozen(STANDBY), ms(1_000), ms(1_500))];
    let winner = |patience| World::new(TIEBREAKER, patience, false).winner(&faults).map(|(id, _)| id);
    assert_eq!([Duration::ZERO, MODERATE].map(winner), [None, Some(STANDBY)]);
}

#[test]
fn without_a_tiebreaker_a_standby_has_every_change_only_if_it_has_seen_what_became_of_the_active_node() {
    let has_all = |fault, powered_off| {
        let faults = [(fault, Duration::ZERO, FOR_EVER), (Fault::Off(ACTIVE), powered_off, FOR_EVER)];
        let mut world = World::new(PairMode::Continue, Duration::ZERO, false).with(&faults);
        world.run(ms(30_000));
        world.nodes[STANDBY].report.pair.as_ref().unwrap().lacks.is_none()
    };
    let (frozen, crashed) = (Fault::Frozen(ACTIVE), Fault::Crashed(ACTIVE));
    assert!(has_all(frozen, FOR_EVER) && has_all(crashed, FOR_EVER) && has_all(crashed, ms(10_000)));
    assert!(!has_all(frozen, ms(10_000)) && !has_all(crashed, Duration::ZERO));
}
