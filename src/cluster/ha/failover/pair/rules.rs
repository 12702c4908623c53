//! The rules by which one of two data nodes continues without the other. They are pure. `docs/failover.md` says why they
//! are safe, and `exhaustive` checks that.

use super::agreement::{Agreement, Terms};
use super::times::{
    ANSWER, CLAIM, CLOSE_WATCH, FOLLOWER_WAIT, HANDICAP, LINGER, LONGEST_GAP, LONGEST_GAP_IN_CLAIM, LOOSE_GAP,
    LOOSE_ROUND, MISSED_ROUNDS, ROUND, STAGGER, STANDBY_WAIT, UNPLUGGED_WAIT, VIEW, WATCH_AFTER,
};
use super::view::{Orders, Responder, Round, View};
use crate::judge::{PairReport, Standing};
use crate::observation::facts::whole_ms;
use operations::PairMode;
use std::time::{Duration, Instant};

/// A reason why the peer may have continued alone. A later report in which it stands with this node refutes it.
#[derive(Clone, Debug)]
struct Doubt {
    at: Instant,
    why: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Claim {
    /// The peer can still get a report in which this node stands with it.
    Announced,
    /// The peer watches `from` this time. `first` is the first round since then that was answered.
    Running {
        from: Instant,
        first: Option<Instant>,
    },
    Won,
}

/// The memory of one node, since its start or since the cluster became a pair.
#[derive(Clone, Debug)]
pub(super) struct Rules {
    viewed: Instant,
    next_view: Instant,
    agreement: Agreement,
    /// When this node has asked for the last report in which the peer stood with it.
    proof: Option<Instant>,
    /// What this node has seen of the peer.
    sighting: Option<Doubt>,
    /// When this node could not have seen it.
    blind_spot: Option<Doubt>,
    /// When this node has seen that the peer's process has ended. The next one needs a report before it can act.
    peer_ended: Option<Instant>,
    /// When this node was last paused or cut off during a watch.
    hindered: Option<Instant>,
    /// The last round, and its time.
    round: Option<(Round, Instant)>,
    answered: Option<Instant>,
    /// The requests since the last answer.
    unanswered: u32,
    is_watching: bool,
    /// When `is_watching` has last changed.
    phase_began: Instant,
    misses_tiebreaker: bool,
    stalled_since: Option<Instant>,
    claim: Option<Claim>,
}

impl Rules {
    pub fn new(now: Instant) -> Self {
        Self {
            viewed: now,
            next_view: now,
            agreement: Agreement::new(now),
            proof: None,
            sighting: None,
            blind_spot: None,
            peer_ended: None,
            hindered: None,
            round: None,
            answered: None,
            unanswered: 0,
            is_watching: false,
            phase_began: now,
            misses_tiebreaker: false,
            stalled_since: None,
            claim: None,
        }
    }

    /// The tiebreaker whose answers matter at present.
    pub const fn tiebreaker(&self, setting: PairMode) -> Option<std::net::IpAddr> {
        if self.is_watching { self.agreement.offer.mode.tiebreaker() } else { setting.tiebreaker() }
    }

    pub fn decide(&mut self, view: &View) -> Orders {
        self.stalled_since = view.is_stalled.then(|| self.stalled_since.unwrap_or(view.now));
        let has_answer = view.heard.answer_of(self.responder(view));
        self.read_report(view);
        self.watch(view, has_answer);
        self.note_end_of_peer(view);
        self.choose_offer(view);
        let obstacle = self.obstacle(view);
        let may_claim = obstacle.is_none() && self.turn(view).is_some_and(|turn| view.now >= turn);
        self.claim = if may_claim { self.continue_claim(view, has_answer) } else { None };
        let round = self.start_round(view);
        self.viewed = view.now;
        self.next_view = self.plan_next_view(view);

        let report = PairReport {
            mode: self.agreement.offer.mode,
            patience_ms: whole_ms(self.agreement.offer.patience),
            standing: match self.claim {
                _ if !view.peer_has_all => Standing::Alone,
                Some(_) => Standing::Claiming,
                None => Standing::Together,
            },
            is_ready: self.is_ready(),
            misses_tiebreaker: self.misses_tiebreaker,
            lacks: self.lacks(view),
            is_unsettled: self.is_unsettled(view),
            obstacle: self.fallback_obstacle(view).or(obstacle),
            peer_has_fence: view.peer().is_some_and(|peer| peer.has_fence || peer.has_spare_fence),
            peer_may_fence: view.peer_port.fences.is_some_and(|at| view.now - at < LOOSE_GAP && at >= self.phase_began),
            lost_requests: view.heard.lost_requests,
            has_worse_link: view.has_worse_link(),
        };
        Orders {
            report,
            fences: self.fences(view),
            watches: self.is_watching,
            round,
            has_won: self.claim == Some(Claim::Won),
            next_view: self.next_view,
        }
    }

    /// Whether this node turns its peer off before it continues alone. The tiebreaker makes that unnecessary, and a fence
    /// device may well have died with its host.
    const fn fences(&self, view: &View) -> bool {
        view.has_fence && self.agreement.offer.mode.tiebreaker().is_none()
    }

    /// Whether the peer would continue alone without turning this node off first.
    fn peer_acts_unasked(&self, view: &View) -> bool {
        let peer_fences = view.peer().is_some_and(|peer| peer.has_fence);
        match self.agreement.mode() {
            Some(PairMode::Tiebreaker(_)) => true,
            _ if self.peer_ended.is_some_and(|at| view.reported < Some(at)) => false,
            Some(PairMode::Strict) => false,
            Some(PairMode::Continue) => !view.leads && !peer_fences,
            // Without an agreement, the peer may still follow an earlier one.
            None => true,
        }
    }

    /// Whose answers show this node that its link works.
    ///
    /// To rule out an unseen claim, it must be a host whose answers prove that the peer's packets would arrive. The
    /// operator has promised that for the tiebreaker. Any other host may be on this side of a cut between two rooms.
    fn responder(&self, view: &View) -> Responder {
        if !self.is_watching {
            return if view.setting.tiebreaker().is_some() { Responder::Tiebreaker } else { Responder::AnyHost };
        }
        match self.agreement.mode() {
            Some(PairMode::Tiebreaker(_)) => Responder::Tiebreaker,
            _ if self.peer_acts_unasked(view) => Responder::Peer,
            _ => Responder::AnyHost,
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
                self.hindered.take_if(|at| *at < *asked);
            }
            // In a strict pair, a node loses its vote only with its consent.
            Some(Standing::Alone | Standing::Claiming) if view.setting != PairMode::Strict => {
                let at = self.sighting.as_ref().map_or(*asked, |doubt| doubt.at.max(*asked));
                self.sighting = Some(Doubt { at, why: format!("{} was seen to continue alone", view.peer_name) });
            }
            Some(Standing::Alone | Standing::Claiming) | None => {}
        }
    }

    /// Since when the peer may be claiming. Before that, it has promised not to.
    fn promise_ended(&self, view: &View) -> Option<Instant> {
        self.proof.map(|proof| proof + WATCH_AFTER).filter(|end| *end <= view.now)
    }

    fn watch(&mut self, view: &View, has_answer: bool) {
        let View { now, heard, peer_name, .. } = view;
        let ended = self.promise_ended(view);
        let watches = view.needs_peer && (ended.is_some() || view.is_stalled || !view.peer_is_able);
        if watches != self.is_watching {
            self.is_watching = watches;
            self.phase_began = if watches { ended.unwrap_or(*now).max(self.viewed) } else { *now };
            self.unanswered = 0;
        }
        let was_paused = now.saturating_duration_since(self.next_view) > self.longest_gap();
        if let Some(ended) = ended.filter(|_| watches && self.peer_acts_unasked(view)) {
            let last_sight = self.answered.map_or(ended, |at| at.max(ended)).max(self.phase_began);
            if *now - last_sight > self.longest_gap() {
                // The first cause is the true one, because a blind node stops asking.
                let why = self.blind_spot.take().map_or_else(|| self.why_blind(view, was_paused), |doubt| doubt.why);
                self.blind_spot = Some(Doubt { at: *now, why });
            }
        }
        if heard.was_withheld {
            self.unanswered = self.unanswered.saturating_sub(1);
        }
        if watches && (was_paused || self.is_cut_off()) {
            self.hindered = Some(*now);
        }
        if has_answer {
            self.answered = Some(*now);
            self.unanswered = 0;
        }
        let has_holder = heard.holder && self.stalled_since.is_some_and(|since| view.leads || *now - since > LINGER);
        let has_left = view.setting != PairMode::Strict && view.peer_port.left > self.proof;
        if heard.claim || has_holder || has_left {
            self.sighting = Some(Doubt { at: *now, why: format!("{peer_name} was seen to continue alone") });
        }
    }

    /// The operator may then turn the peer's host off without making a promotion risky.
    fn note_end_of_peer(&mut self, view: &View) {
        // A firewall can refuse connections too, but a node behind it would have claimed by now.
        let overdue = self.stalled_since.map(|since| since + STANDBY_WAIT + HANDICAP);
        let is_in_sight = self.responder(view) == Responder::Peer && self.doubt(view).is_none();
        if is_in_sight && overdue.is_some_and(|overdue| view.peer_port.refused >= Some(overdue)) {
            self.peer_ended = view.peer_port.refused.max(self.peer_ended);
        }
    }

    fn why_blind(&self, view: &View, was_paused: bool) -> String {
        let name = &view.peer_name;
        match self.agreement.mode().and_then(PairMode::tiebreaker) {
            _ if was_paused => format!("this node was paused, so {name} may have continued alone unseen"),
            Some(address) => {
                format!("the tiebreaker {address} did not answer, so {name} may have continued alone unseen")
            }
            None => format!("{name} is out of sight, so it may have continued alone"),
        }
    }

    fn longest_gap(&self) -> Duration {
        LONGEST_GAP + self.agreement.patience()
    }

    /// The last round may still be answered.
    const fn is_cut_off(&self) -> bool {
        self.unanswered > MISSED_ROUNDS
    }

    /// The nodes change their offers only while they are in contact.
    fn choose_offer(&mut self, view: &View) {
        let silence = view.now - self.answered.map_or(self.phase_began, |at| at.max(self.phase_began));
        if view.setting.tiebreaker().is_none() || view.heard.tiebreaker && !self.is_watching {
            self.misses_tiebreaker = false;
        } else if !self.is_watching && silence > LOOSE_GAP + view.patience {
            self.misses_tiebreaker = true;
        }
        let is_in_contact = view.peer_report.as_ref().is_some_and(|(asked, _)| view.now - *asked < LOOSE_GAP);
        // A peer that is alone returns the vote only after an agreement.
        let is_left = view.peer_pair().is_some_and(|pair| pair.standing == Standing::Alone);
        let keeps_offer = self.is_watching && self.proof.is_some() && !is_left || !is_in_contact && view.needs_peer;
        if !keeps_offer {
            self.agreement.make_offer(Terms::wanted(view, self.misses_tiebreaker), view.now);
        }
        self.agreement.read_report(view);
    }

    fn doubt(&self, view: &View) -> Option<&Doubt> {
        self.sighting.as_ref().or_else(|| self.blind_spot.as_ref().filter(|_| self.peer_acts_unasked(view)))
    }

    /// Why the peer may have made changes without this node.
    fn lacks(&self, view: &View) -> Option<String> {
        let is_unproven = self.proof.is_none() && view.setting != PairMode::Strict;
        let unproven = || format!("this node has not been in step with {} since it started", view.peer_name);
        self.doubt(view).map(|doubt| doubt.why.clone()).or_else(|| is_unproven.then(unproven))
    }

    fn obstacle(&self, view: &View) -> Option<String> {
        let peer_name = &view.peer_name;
        if !self.is_watching || !view.has_fence && self.agreement.mode().unwrap_or(view.setting) == PairMode::Strict {
            return None;
        }
        if self.proof.is_none() {
            return Some(format!("it has not been in step with {peer_name} since it started"));
        }
        if self.agreement.mode().is_none() {
            return Some(format!("it has lost {peer_name} during a change of the mode"));
        }
        if let Some(doubt) = self.doubt(view) {
            return Some(doubt.why.clone());
        }
        if self.fences(view) && self.peer_acts_unasked(view) {
            return Some(format!("{peer_name} has no fence command, so it may have continued alone"));
        }
        if self.fences(view) && view.is_unplugged && view.now - self.phase_began < UNPLUGGED_WAIT {
            return Some("the interface of its cluster address is down".to_owned());
        }
        let is_cut_off = self.responder(view) == Responder::AnyHost && self.is_cut_off();
        is_cut_off.then(|| "the other hosts on the public link cannot be reached".to_owned())
    }

    /// Why a standby waits although the setting has a tiebreaker.
    fn fallback_obstacle(&self, view: &View) -> Option<String> {
        let address = view.setting.tiebreaker()?;
        let has_fallen_back = self.agreement.mode() == Some(PairMode::Continue);
        let waits = self.is_watching && has_fallen_back && !view.leads && !view.has_fence;
        waits.then(|| format!("the tiebreaker {address} was not answering when it lost {}", view.peer_name))
    }

    /// From when this node may claim, if it may at all.
    fn turn(&self, view: &View) -> Option<Instant> {
        let (mode, stalled_since) = self.agreement.mode().zip(self.stalled_since)?;
        // Any other node holds an election instead while its peer can vote.
        let may_act = view.is_leader || (view.leads || mode.tiebreaker().is_some()) && !view.peer_is_able;
        let acts_by_claim = mode != PairMode::Strict && !self.fences(view);
        if !(acts_by_claim && may_act && view.is_needed && view.needs_peer && view.is_able) {
            return None;
        }
        let wait = match view {
            View { leads: true, .. } => Duration::ZERO,
            // The peer has voted for itself in this term, so it cannot be a follower too.
            View { follows_peer: true, is_upgraded: true, .. } => FOLLOWER_WAIT + self.agreement.patience(),
            View { has_lower_id: true, .. } => STANDBY_WAIT + self.agreement.patience(),
            View { has_lower_id: false, .. } => STANDBY_WAIT + STAGGER + self.agreement.patience(),
        };
        let handicap = HANDICAP + self.agreement.patience();
        let turn =
            stalled_since + wait + if view.has_trouble || view.has_worse_link() { handicap } else { Duration::ZERO };
        // Meanwhile the operator may have promoted the peer, which shows within this time.
        let is_recovering = mode == PairMode::Continue && self.hindered.is_some_and(|at| view.now < at + handicap);
        (!is_recovering).then_some(turn)
    }

    /// A node that nobody hears must not claim: its peer could hear the claim all the same, and would then stand back.
    fn continue_claim(&self, view: &View, has_answer: bool) -> Option<Claim> {
        let longest_gap = LONGEST_GAP_IN_CLAIM + self.agreement.patience();
        let is_heard = self.answered.is_some_and(|at| at >= self.phase_began && view.now - at <= longest_gap);
        let has_run = view.now - self.viewed <= longest_gap;
        // Requests that the ARP budget withholds would leave a gap in which the peer could claim. A peer that
        // cannot claim asks this host instead, and the kernel's replies need room too.
        let must_wait = view.heard.other_packets > if self.peer_acts_unasked(view) { 1 } else { 4 };
        let (from, first) = match self.claim {
            Some(Claim::Won) => return Some(Claim::Won),
            _ if !is_heard => return None,
            // The claim has been in the report since the last view, so `reported` covers all reports without it.
            Some(Claim::Announced) if has_run && !must_wait => {
                (view.reported.map_or(self.viewed, |at| self.viewed.max(at + WATCH_AFTER)), None)
            }
            Some(Claim::Running { from, first }) if has_run => (from, first),
            _ => return Some(Claim::Announced),
        };
        // The claim has left together with the request, so an answer shows that it was on the link.
        let answered = self.round.filter(|(round, at)| has_answer && round.claims && *at >= from).map(|(_, at)| at);
        match first.zip(answered) {
            Some((first, last)) if last - first >= CLAIM + self.agreement.patience() => Some(Claim::Won),
            _ => Some(Claim::Running { from, first: first.or(answered) }),
        }
    }

    /// The time between two rounds, if any are needed.
    fn pace(&self, view: &View) -> Option<Duration> {
        let responder = self.responder(view);
        let has_doubt = self.doubt(view).is_some();
        // The peer's kernel would answer each request, and its replies count against its own ARP limit.
        if !self.is_watching || responder == Responder::Peer && has_doubt {
            return None;
        }
        let looks_out = self.peer_acts_unasked(view) && self.promise_ended(view).is_some();
        let is_news = self.stalled_since.is_some_and(|since| view.now - since < CLOSE_WATCH);
        let is_close = self.claim.is_some() || !has_doubt && (looks_out || is_news && responder != Responder::Peer);
        Some(if is_close { ROUND } else { LOOSE_ROUND })
    }

    fn start_round(&mut self, view: &View) -> Option<Round> {
        let pace = self.pace(view)?;
        let claims = match self.claim {
            Some(Claim::Running { from, .. }) => view.now >= from,
            Some(Claim::Won) => true,
            Some(Claim::Announced) | None => false,
        };
        // Products wait for the claim, so its first round does not.
        let is_due = self.round.is_none_or(|(last, at)| view.now >= at + pace || claims && !last.claims);
        if !is_due {
            return None;
        }
        let round = Round { responder: self.responder(view), claims };
        self.round = Some((round, view.now));
        self.unanswered += 1;
        Some(round)
    }

    fn plan_next_view(&self, view: &View) -> Instant {
        let promise_ends = self.proof.map(|at| at + WATCH_AFTER).filter(|end| *end > view.now);
        let turn = self.turn(view).filter(|turn| *turn > view.now);
        let latest = promise_ends.unwrap_or(view.now + LOOSE_ROUND);
        let latest = turn.map_or(latest, |turn| latest.min(turn));
        let Some((pace, (_, asked))) = self.pace(view).zip(self.round) else { return latest };
        let look = match self.claim {
            Some(Claim::Running { from, .. }) if from > view.now => (from - view.now).min(VIEW),
            Some(Claim::Announced) => ANSWER,
            _ if asked == view.now => ANSWER,
            _ if pace == ROUND => VIEW,
            _ => pace,
        };
        latest.min(asked + pace).min(view.now + look)
    }

    fn is_ready(&self) -> bool {
        let has_tiebreaker = self.agreement.offer.mode.tiebreaker().is_none()
            || self.answered.is_some_and(|at| at >= self.agreement.offered);
        self.agreement.mode().is_some()
            && self.proof.is_some()
            && self.sighting.is_none()
            && self.blind_spot.is_none()
            && has_tiebreaker
    }

    fn is_unsettled(&self, view: &View) -> bool {
        let is_silent = view.peer_report.as_ref().is_some_and(|(asked, _)| view.now - *asked > WATCH_AFTER);
        let may_still_claim =
            self.stalled_since.is_none_or(|since| view.now - since < STANDBY_WAIT + self.agreement.patience());
        is_silent && may_still_claim && self.peer_acts_unasked(view) && self.doubt(view).is_none()
    }
}
