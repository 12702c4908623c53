//! The effects of time. They are applied together with commands, but not while the clock is in doubt, or within a day
//! after a server outage.

use crate::alerts::about_clock;
use crate::basics::{Millis, Reason, refuse};
use crate::command::Stamp;
use crate::history::Severity;
use crate::messages::{AlertValues, EventValues, NewAlert};
use crate::server::CLOCK_JUMP;
use crate::state::{Apply, Done, Outcome};

impl Apply<'_> {
    /// Applies the time of a stamp. If the wall clock is far ahead of it, the clock is in doubt, and nothing expires.
    pub fn take_time(&mut self, stamp: Stamp) {
        let ahead = stamp.wall.0.saturating_sub(self.now.0);
        let doubted = self.state.meta.clock_ahead > 0;
        if self.state.is_upgraded() {
            self.note_unconfirmed(stamp);
        }
        let meta = &mut self.state.meta;
        meta.now = self.now;
        meta.clock_ahead = if ahead > CLOCK_JUMP { ahead } else { 0 };
        if meta.clock_ahead > 0 {
            self.doubt_clock(!doubted);
        } else {
            meta.expiry = self.now;
            // Only a jump that other nodes have confirmed can make such a difference.
            let confirmed = doubted && self.now > self.before.plus(CLOCK_JUMP);
            if doubted {
                self.settle_clock(confirmed, false);
            }
        }
        self.pass_time();
    }

    /// No monotonic clock vouches for the time before a start, or for a clock that was behind and has been set.
    fn note_unconfirmed(&mut self, stamp: Stamp) {
        let meta = &mut self.state.meta;
        if meta.resuming || meta.clock_behind > 0 {
            meta.skip_to(self.now);
        }
        let behind = self.now.0.saturating_sub(stamp.wall.0);
        meta.clock_behind = if behind > CLOCK_JUMP { behind } else { 0 };
    }

    /// Applies everything that is due, a few records at a time.
    fn pass_time(&mut self) {
        self.cross_term_boundaries();
        self.mark_overdue();
        self.mark_expiring();
        self.mark_browser_expiring();
    }

    /// Sets the state time to the time of the wall clock.
    pub fn accept_clock(&mut self, time: Millis) -> Done {
        let Some(wall) = self.state.meta.deviating_clock() else {
            return Err(refuse(Reason::State, "The clock of the active node is correct. There is nothing to accept."));
        };
        if wall.0.abs_diff(time.0) > CLOCK_JUMP {
            let hours = wall.0.abs_diff(time.0) / Millis::HOUR;
            let message = format!(
                "The clock of the active node is {hours} h away from the confirmed time; check it again (`licraft \
                 clock show`)."
            );
            return Err(refuse(Reason::Invalid, message));
        }
        if wall < self.now {
            return self.accept_earlier_clock(wall);
        }
        self.now = wall;
        let meta = &mut self.state.meta;
        (meta.now, meta.expiry, meta.clock_ahead) = (wall, wall, 0);
        meta.unconfirmed = 0;
        self.settle_clock(true, true);
        self.pass_time();
        Ok(Outcome::Done)
    }

    /// An administrator cannot undo a confirmed time, because that would prolong licenses.
    fn accept_earlier_clock(&mut self, wall: Millis) -> Done {
        let has_licenses = self.state.accounts().any(|account| account.sync.last_success.is_some());
        let confirmed = if has_licenses { self.state.meta.confirmed() } else { wall };
        if wall.plus(CLOCK_JUMP) < confirmed {
            let message = format!(
                "The time cannot go back to {}, because {} is confirmed. If the clock is behind, correct it. \
                 Otherwise, synchronize with central, if necessary with `licraft sync export-request`.",
                wall.day(),
                confirmed.day()
            );
            return Err(refuse(Reason::State, message));
        }
        self.state.meta.unconfirmed = wall.0.saturating_sub(confirmed.0);
        self.rewind(wall);
        Ok(Outcome::Done)
    }

    /// See [`crate::Command::ConfirmTime`].
    pub fn confirm_time(&mut self, time: Millis, requested: Millis) -> Done {
        // The response may have been held back for all the time since its request.
        let latest = time.plus(self.now.0.saturating_sub(requested.0));
        // One vendor's central must not prolong the licenses of another.
        let overrules = !self.state.has_several_vendors() && latest < self.state.meta.confirmed();
        let possible = latest.max(self.state.meta.confirmed());
        if self.state.meta.deviating_clock().is_none() && possible.plus(CLOCK_JUMP) < self.now {
            self.refute_clock(possible, time);
            return Ok(Outcome::Done);
        }
        let earliest_clock = if overrules { latest } else { self.state.meta.confirmed() };
        let clock = self.state.meta.deviating_clock();
        let right_clock = clock.filter(|wall| *wall < self.now && wall.plus(CLOCK_JUMP) >= earliest_clock.max(time));
        let confirmed = if right_clock.is_some() { earliest_clock } else { self.state.meta.confirmed() }.max(time);
        let unconfirmed = right_clock.unwrap_or(self.state.meta.expiry).0.saturating_sub(confirmed.0);
        self.state.meta.unconfirmed = if unconfirmed > CLOCK_JUMP { unconfirmed } else { 0 };
        if let Some(wall) = right_clock {
            self.rewind(wall);
        }
        Ok(Outcome::Done)
    }

    /// The clock is still ahead. The state goes on from the latest `possible` time, as after a jump.
    fn refute_clock(&mut self, possible: Millis, central: Millis) {
        let error = self.now.0 - possible.0;
        self.state.meta.unconfirmed = possible.0.saturating_sub(self.state.meta.confirmed().max(central).0);
        self.rewind(possible);
        self.state.meta.refuted = error;
        self.state.meta.clock_ahead = error;
        self.doubt_clock(true);
    }

    fn doubt_clock(&mut self, new: bool) {
        let hours = self.state.meta.clock_ahead / Millis::HOUR;
        self.put_alert(NewAlert::new(about_clock().source, Severity::Major, AlertValues::ClockJumped { hours }));
        if new {
            self.event(Severity::Major, None, EventValues::ClockJumped { hours });
        }
    }

    /// Ends the doubt. If the jump was real, the skipped time counts as a server outage.
    fn settle_clock(&mut self, skipped: bool, is_accepted: bool) {
        if skipped {
            self.state.meta.note_absence(self.before);
            self.state.meta.resumed_at = self.now;
        }
        self.state.meta.refuted = 0;
        self.drop_alert(&about_clock());
        self.inform(None, EventValues::ClockSettled { is_accepted });
    }
}
