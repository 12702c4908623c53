//! The rules by which one of two data nodes continues without the other. They are pure, and `docs/failover.md` says why
//! they are safe.

use super::view::{Orders, View};
use crate::judge::{PairReport, SelfReport, Standing};
use operations::PairMode;
use std::time::{Duration, Instant};

/// A node watches the link from this long after it has asked for the last report in which its peer stood with it. The
/// next report is due after 500 ms.
const WATCH_AFTER: Duration = Duration::from_millis(600);
/// The time between two probes of a close watch.
const PROBE_EVERY: Duration = Duration::from_millis(100);
/// A node that has not run or has heard no answer for longer may have missed a claim.
const LONGEST_GAP: Duration = Duration::from_millis(450);
/// A claim lasts this long after the peer has begun to watch, so that it cannot fit into a gap.
const CLAIM: Duration = Duration::from_millis(700);
/// A claim begins again after this time without an answer, because the peer may have missed it too.
const LONGEST_GAP_IN_CLAIM: Duration = Duration::from_millis(250);
/// After the lease has ended, the kernel of a frozen node answers for the virtual IP for less than this.
const LINGER: Duration = Duration::from_millis(1_400);
/// The standby's wait after the lease has ended. By then, an active node that runs has claimed.
const STANDBY_WAIT: Duration = Duration::from_millis(1_600);
/// The node with the higher id waits this much longer, in case neither has won the last election.
const STAGGER: Duration = Duration::from_millis(300);
/// A node waits this much longer if it has a problem, or has just been paused or cut off.
const HANDICAP: Duration = Duration::from_secs(3);
/// A node without a carrier on the cluster network lets its peer fence first. On a direct cable, both lose the carrier.
const UNPLUGGED_WAIT: Duration = Duration::from_secs(30);
/// A peer that has not claimed by then is dead or cut off. Without a tiebreaker, a loose watch is then enough.
const CLOSE_WATCH: Duration = Duration::from_secs(10);
/// The same as [`PROBE_EVERY`] and [`LONGEST_GAP`] for a loose watch.
const LOOSE_PROBE_EVERY: Duration = Duration::from_secs(1);
const LOOSE_GAP: Duration = Duration::from_millis(3_500);

/// A reason why the peer may have continued alone. A later report in which it stands with this node refutes it.
#[derive(Clone, Debug)]
struct Doubt {
    at: Instant,
    why: String,
}

#[derive(Clone, Copy, Debug)]
struct Claim {
    /// `None` until the peer can no longer get a report in which this node stands with it.
    ends: Option<Instant>,
    is_won: bool,
}

/// The memory of one node, since its start or since the cluster became a pair.
#[derive(Debug)]
pub(super) struct Rules {
    viewed: Instant,
    /// The mode that this node offers.
    offer: PairMode,
    offered: Instant,
    /// When this node has asked for the last report in which the peer stood with it.
    proof: Option<Instant>,
    /// What this node has seen of the peer.
    sighting: Option<Doubt>,
    /// When this node could not have seen it.
    blind_spot: Option<Doubt>,
    answered: Option<Instant>,
    is_watching: bool,
    /// When `is_watching` has last changed.
    phase_began: Instant,
    misses_tiebreaker: bool,
    stalled_since: Option<Instant>,
    claim: Option<Claim>,
}

impl Rules {
    pub const fn new(now: Instant) -> Self {
        Self {
            viewed: now,
            offer: PairMode::Strict,
            offered: now,
            proof: None,
            sighting: None,
            blind_spot: None,
            answered: None,
            is_watching: false,
            phase_began: now,
            misses_tiebreaker: false,
            stalled_since: None,
            claim: None,
        }
    }

    /// The host that this node must reach, or `None` for any host.
    pub const fn tiebreaker(&self, setting: PairMode) -> Option<std::net::IpAddr> {
        if self.is_watching { self.offer.tiebreaker() } else { setting.tiebreaker() }
    }

    pub fn decide(&mut self, view: &View) -> Orders {
        self.stalled_since = view.is_stalled.then(|| self.stalled_since.unwrap_or(view.now));
        // A watch in `continue` mode hears any host, and this view may end it.
        let heard_tiebreaker = view.heard.answer && self.tiebreaker(view.setting).is_some();
        self.read_report(view);
        self.watch(view);
        self.choose_offer(view, heard_tiebreaker);
        let mode = self.agreed_mode(view);
        let obstacle = self.obstacle(view, mode);
        let may_claim = obstacle.is_none() && mode.is_some_and(|mode| self.is_turn(view, mode));
        self.claim = may_claim.then(|| self.continue_claim(view)).flatten();
        self.viewed = view.now;

        let has_won = self.claim.is_some_and(|claim| claim.is_won);
        let awaits_claim = view.has_fence && mode.is_some_and(|mode| needs_claim(view, mode)) && !has_won;
        // Only an operator can have promoted the peer then.
        let is_strict = view.setting == PairMode::Strict;
        let report = PairReport {
            mode: self.offer,
            standing: match self.claim {
                _ if !view.peer_has_all => Standing::Alone,
                Some(_) => Standing::Claiming,
                None => Standing::Together,
            },
            is_ready: self.is_ready(mode),
            misses_tiebreaker: self.misses_tiebreaker,
            lacks: if is_strict { None } else { self.doubt(view).map(|doubt| doubt.why.clone()) },
            is_unsettled: self.is_unsettled(view),
            obstacle: obstacle
                .or_else(|| awaits_claim.then(|| "it has not claimed the virtual IP yet".to_owned()))
                .or_else(|| self.fallback_obstacle(view, mode)),
            peer_has_fence: peer(view).is_some_and(|peer| peer.has_fence),
            peer_may_fence: view.peer_port.fences.is_some_and(|at| view.now - at < LOOSE_GAP && at >= self.phase_began),
        };
        Orders {
            report,
            watches: self.is_watching,
            claims: self.claim.is_some(),
            has_won,
            next_view: self.next_view(view),
        }
    }

    fn read_report(&mut self, view: &View) {
        let Some((asked, report)) = &view.peer_report else { return };
        // An older version never continues alone.
        let standing = report.as_ref().map_or(Some(Standing::Together), |report| Some(report.pair.as_ref()?.standing));
        match standing {
            Some(Standing::Together) => {
                self.proof = Some(*asked);
                self.sighting.take_if(|doubt| doubt.at < *asked);
                self.blind_spot.take_if(|doubt| doubt.at < *asked);
            }
            // In a strict pair, a node loses its vote only with its consent.
            Some(Standing::Alone | Standing::Claiming) if view.setting != PairMode::Strict => {
                let at = self.sighting.as_ref().map_or(*asked, |doubt| doubt.at.max(*asked));
                self.sighting = Some(Doubt { at, why: format!("{} was seen to continue alone", view.peer_name) });
            }
            Some(Standing::Alone | Standing::Claiming) | None => {}
        }
    }

    fn watch(&mut self, view: &View) {
        let View { now, heard, peer_name, .. } = view;
        let due = self.proof.map(|proof| proof + WATCH_AFTER).filter(|due| due <= now);
        let watches = view.needs_peer && (due.is_some() || view.is_stalled || !view.peer_is_able);
        if watches != self.is_watching {
            self.is_watching = watches;
            self.phase_began = if watches { due.unwrap_or(*now).max(self.viewed) } else { *now };
        }
        let doubt = |why: String| Some(Doubt { at: *now, why });
        // Before that, the peer has promised not to finish a claim.
        if let Some(due) = due.filter(|_| watches) {
            let start = due.max(self.phase_began);
            let is_blind_since = |last: Option<Instant>| *now - last.unwrap_or(start).max(start) > self.longest_gap();
            let unseen = format!("so {peer_name} may have continued alone unseen");
            if is_blind_since(Some(self.viewed)) {
                self.blind_spot = doubt(format!("this node was paused, {unseen}"));
            } else if is_blind_since(self.answered) {
                self.blind_spot = doubt(format!("{}, {unseen}", self.no_answer("did not answer")));
            }
        }
        if heard.answer {
            self.answered = Some(*now);
        }
        let has_holder = heard.holder && self.stalled_since.is_some_and(|since| view.leads || *now - since > LINGER);
        let has_left = view.setting != PairMode::Strict && view.peer_port.left > self.proof;
        if heard.claim || has_holder || has_left {
            self.sighting = doubt(format!("{peer_name} was seen to continue alone"));
        }
    }

    /// For how long no answer has arrived in this phase.
    fn silence(&self, view: &View) -> Duration {
        view.now - self.answered.map_or(self.phase_began, |at| at.max(self.phase_began))
    }

    fn no_answer(&self, verb: &str) -> String {
        match self.offer.tiebreaker() {
            Some(address) => format!("the tiebreaker {address} {verb}"),
            None => format!("the other hosts on the public link {verb}"),
        }
    }

    /// While the tiebreaker is down, both nodes fall back to [`PairMode::Continue`]. They change only while in contact.
    fn choose_offer(&mut self, view: &View, heard_tiebreaker: bool) {
        let is_in_contact = view.peer_report.as_ref().is_some_and(|(asked, _)| view.now - *asked < LOOSE_GAP);
        if view.setting.tiebreaker().is_none() || heard_tiebreaker && !self.is_watching {
            self.misses_tiebreaker = false;
        } else if !self.is_watching && self.silence(view) > LOOSE_GAP {
            self.misses_tiebreaker = true;
        }
        if self.is_watching && self.proof.is_some() || !is_in_contact && view.needs_peer {
            return;
        }
        let peer_misses_it = peer_pair(view).is_some_and(|pair| pair.misses_tiebreaker);
        let mode = match view.setting {
            _ if matches!(view.peer_report, Some((_, None))) => PairMode::Strict,
            PairMode::Tiebreaker(_) if self.misses_tiebreaker || peer_misses_it => PairMode::Continue,
            setting => setting,
        };
        if mode != self.offer {
            self.offer = mode;
            self.offered = view.now;
        }
    }

    /// The offer, if the peer has reported the same one since it was made.
    fn agreed_mode(&self, view: &View) -> Option<PairMode> {
        let mode = self.offer;
        let (asked, report) = view.peer_report.as_ref()?;
        let Some(report) = report else { return (mode == PairMode::Strict).then_some(mode) };
        (*asked > self.offered && report.pair.as_ref()?.mode == mode).then_some(mode)
    }

    /// Why the peer may have made changes without this node.
    fn doubt(&self, view: &View) -> Option<&Doubt> {
        self.sighting.as_ref().or_else(|| self.blind_spot.as_ref().filter(|_| self.peer_acts_unasked(view)))
    }

    /// Whether the peer would continue alone without turning this node off first.
    fn peer_acts_unasked(&self, view: &View) -> bool {
        let acts_in = |mode| mode != PairMode::Strict && (mode != PairMode::Continue || !view.leads);
        let peer_mode = peer_pair(view).map(|pair| pair.mode);
        peer(view).is_some_and(|peer| !peer.has_fence) && (acts_in(self.offer) || peer_mode.is_some_and(acts_in))
    }

    fn obstacle(&self, view: &View, mode: Option<PairMode>) -> Option<String> {
        let peer_name = &view.peer_name;
        if !self.is_watching || !view.has_fence && mode.unwrap_or(view.setting) == PairMode::Strict {
            return None;
        }
        if self.proof.is_none() {
            return Some(format!("it has not been in step with {peer_name} since it started"));
        }
        let Some(mode) = mode else { return Some(format!("it has lost {peer_name} during a change of the mode")) };
        if let Some(doubt) = self.doubt(view) {
            return Some(doubt.why.clone());
        }
        if mode == PairMode::Continue && !view.leads && view.has_fence && self.peer_acts_unasked(view) {
            return Some(format!("{peer_name} has no fence command, so it may have continued alone"));
        }
        // Without a fence command of its own, this node relies on its claim.
        if let Some(doubt) = self.blind_spot.as_ref().filter(|_| mode.tiebreaker().is_some() && !view.has_fence) {
            return Some(doubt.why.clone());
        }
        if view.is_unplugged && view.now - self.phase_began < UNPLUGGED_WAIT {
            return Some("the interface of its cluster address is down".to_owned());
        }
        let is_cut_off = self.silence(view) > self.longest_gap();
        is_cut_off.then(|| self.no_answer("cannot be reached"))
    }

    /// Why a standby waits although the setting has a tiebreaker.
    fn fallback_obstacle(&self, view: &View, mode: Option<PairMode>) -> Option<String> {
        let address = view.setting.tiebreaker()?;
        let waits = self.is_watching && mode == Some(PairMode::Continue) && !view.leads && !view.has_fence;
        waits.then(|| format!("the tiebreaker {address} was not answering when it lost {}", view.peer_name))
    }

    fn is_turn(&self, view: &View, mode: PairMode) -> bool {
        let Some(stalled_since) = self.stalled_since else { return false };
        // Any other node holds an election instead while its peer can vote.
        let may_act = view.is_leader || (view.leads || mode.tiebreaker().is_some()) && !view.peer_is_able;
        if !(needs_claim(view, mode) && may_act && view.is_needed && view.needs_peer && view.is_able) {
            return false;
        }
        let wait = match (view.leads, view.has_lower_id) {
            (true, _) => Duration::ZERO,
            (false, true) => STANDBY_WAIT,
            (false, false) => STANDBY_WAIT + STAGGER,
        };
        let turn = stalled_since + wait + if view.has_trouble { HANDICAP } else { Duration::ZERO };
        view.now >= turn && self.blind_spot.as_ref().is_none_or(|doubt| view.now >= doubt.at + HANDICAP)
    }

    /// A node that nobody hears must not claim: its peer could hear the claim all the same, and would then stand back.
    fn continue_claim(&self, view: &View) -> Option<Claim> {
        let is_heard = self.answered.is_some_and(|at| at >= self.phase_began && view.now - at <= LONGEST_GAP_IN_CLAIM);
        let has_run = view.now - self.viewed <= LONGEST_GAP_IN_CLAIM;
        match self.claim {
            Some(claim) if claim.is_won => Some(claim),
            _ if !is_heard => None,
            Some(Claim { ends: Some(ends), .. }) if has_run => {
                Some(Claim { ends: Some(ends), is_won: view.now >= ends && view.heard.answer })
            }
            // The claim has been in the report since the last view, so `reported` covers all reports without it.
            Some(Claim { ends: None, .. }) if has_run => {
                let peer_watches = view.reported.map_or(self.viewed, |at| self.viewed.max(at + WATCH_AFTER));
                Some(Claim { ends: Some(peer_watches + CLAIM), is_won: false })
            }
            _ => Some(Claim { ends: None, is_won: false }),
        }
    }

    fn is_ready(&self, mode: Option<PairMode>) -> bool {
        let Some(mode) = mode else { return false };
        let has_tiebreaker = mode.tiebreaker().is_none() || self.answered.is_some_and(|at| at >= self.offered);
        self.proof.is_some() && self.sighting.is_none() && self.blind_spot.is_none() && has_tiebreaker
    }

    fn is_unsettled(&self, view: &View) -> bool {
        let is_silent = view.peer_report.as_ref().is_some_and(|(asked, _)| view.now - *asked > WATCH_AFTER);
        let may_still_claim = self.stalled_since.is_none_or(|since| view.now - since < STANDBY_WAIT);
        is_silent && may_still_claim && self.peer_acts_unasked(view) && self.doubt(view).is_none()
    }

    fn is_close_watch(&self) -> bool {
        let is_candidate = self.sighting.is_none() && self.blind_spot.is_none() && self.proof.is_some();
        let began = self.stalled_since.map_or(self.phase_began, |since| since.max(self.phase_began));
        let is_recent = |since: Instant| self.viewed.saturating_duration_since(since) < CLOSE_WATCH;
        self.claim.is_some() || is_recent(began) || is_candidate && self.offer.tiebreaker().is_some()
    }

    fn longest_gap(&self) -> Duration {
        if self.is_close_watch() { LONGEST_GAP } else { LOOSE_GAP }
    }

    fn next_view(&self, view: &View) -> Instant {
        let latest = view.now + LOOSE_PROBE_EVERY;
        match self.is_watching {
            true if self.is_close_watch() || self.continues_now(view) => view.now + PROBE_EVERY,
            true => latest,
            false => self.proof.map(|at| at + WATCH_AFTER).filter(|due| *due > view.now).unwrap_or(latest),
        }
    }

    /// Whether this node would claim as soon as it is heard.
    fn continues_now(&self, view: &View) -> bool {
        view.heard.answer && view.leads && self.offer == PairMode::Continue && self.sighting.is_none()
    }
}

/// Whether a node must claim the virtual IP before it continues alone. Two fence commands make that unnecessary.
fn needs_claim(view: &View, mode: PairMode) -> bool {
    match mode {
        PairMode::Continue => !view.has_fence,
        PairMode::Tiebreaker(_) => !view.has_fence || peer(view).is_some_and(|peer| !peer.has_fence),
        _ => false,
    }
}

fn peer(view: &View) -> Option<&SelfReport> {
    view.peer_report.as_ref()?.1.as_ref()
}

fn peer_pair(view: &View) -> Option<&PairReport> {
    peer(view)?.pair.as_ref()
}
