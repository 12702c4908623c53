//! One call, from the wait for its turn to its result. The blocking and the asynchronous client add network and sleep.

use crate::{Client, Inner};
use agent::{Action, AgentError, Call, Core, Event};
use std::time::{Duration, Instant};

/// How often a call tries to get the turn, in milliseconds.
const POLL_TURN: u64 = 10;

/// A call in progress. Dropping it ends its turn.
pub(super) struct RunningCall<'a> {
    client: &'a Client,
    first: Event,
    wait: Option<Duration>,
    begun: Instant,
    has_started: bool,
    has_lost_turn: bool,
}

impl<'a> RunningCall<'a> {
    pub fn new(client: &'a Client, first: Event, wait: Option<Duration>) -> Self {
        Self { client, first, wait, begun: Instant::now(), has_started: false, has_lost_turn: false }
    }

    /// Takes the result of the last action. The first call takes [`Event::Waited`].
    pub fn step(&mut self, event: Event) -> Action {
        let inner = &mut *self.client.inner.lock();
        if !self.has_started {
            return self.start(inner);
        }
        if inner.sharing.as_mut().is_none_or(crate::Sharing::has_turn) {
            return self.advance(inner, event);
        }
        // Another process goes on from the saved state. For this one, that is like a lost response.
        self.has_started = false;
        let was_saved = matches!(event, Event::Saved);
        match &self.first {
            Event::Call(Call::Maintain) => Action::Done(Ok(())),
            Event::Call(Call::Measure { .. } | Call::Import(_)) if was_saved => Action::Done(Ok(())),
            _ if std::mem::replace(&mut self.has_lost_turn, true) => Action::Done(Err(AgentError::Unreachable {
                seconds: self.begun.elapsed().as_secs(),
                attempts: 2,
                last: "another process of the product goes on with the request".into(),
            })),
            _ => self.start(inner),
        }
    }

    fn start(&mut self, inner: &mut Inner) -> Action {
        let Inner { core, sharing, seat_files, clock } = inner;
        let _mutex = sharing.as_mut().map(|sharing| sharing.prepare_call(core, clock));
        seat_files.refresh(core, clock);
        let now = clock();
        let is_complete = matches!(&self.first, Event::Call(call) if core.complete_locally(call, now));
        if let Some(sharing) = sharing {
            sharing.describe(core, now);
        }
        if is_complete {
            return Action::Done(Ok(()));
        }
        if self.needs_connection_string(core)
            && let Some(error) = self.client.connections.all_skipped()
        {
            return Action::Done(Err(error));
        }
        if let Some(sharing) = sharing {
            if sharing.reads_only() {
                return Action::Done(sharing.read_only_result(core, &self.first, self.wait.is_some(), now));
            }
            let is_routine = matches!(self.first, Event::Call(Call::Maintain));
            let is_busy = sharing.turn_free_in(core, is_routine, now) > 0;
            if is_routine && (is_busy || !core.has_work(now)) {
                return Action::Done(Ok(()));
            }
            if is_busy && self.begun.elapsed() < Duration::from_millis(core.timeout_ms) && core.patience_left(now) > 0 {
                // The other process may be waiting for a silent server.
                core.await_response(now.uptime, now);
                return Action::Wait(POLL_TURN);
            }
        }
        self.has_started = true;
        self.advance(inner, self.first.clone())
    }

    /// Whether the call has no other source for its token or its server.
    fn needs_connection_string(&self, core: &Core) -> bool {
        let (urls, ..) = core.transport();
        match &self.first {
            Event::Call(Call::Register { token, .. }) => {
                token.is_empty() && !core.is_run_of_product() || urls.is_empty()
            }
            Event::Export(Call::Register { token, .. }) => token.is_empty(),
            Event::Call(Call::Report { .. }) => urls.is_empty(),
            _ => false,
        }
    }

    fn advance(&self, inner: &mut Inner, event: Event) -> Action {
        let Inner { core, sharing, seat_files, clock } = inner;
        let now = clock();
        if let Some(sharing) = sharing {
            sharing.take_turn(core, now);
        }
        let left = self.wait.map(|limit| limit.saturating_sub(self.begun.elapsed()));
        let wait_ms = left.map(|left| left.as_micros().div_ceil(1_000).try_into().unwrap_or(u64::MAX));
        let action = core.step_waiting(event, wait_ms, now);
        if let Some(sharing) = sharing {
            sharing.describe(core, now);
            sharing.publish_leases(core);
        }
        seat_files.hand_down(core, now);
        action
    }

    /// Carries out [`Action::Save`]. The status does not wait for the disk.
    pub fn save(&self) -> Result<Event, AgentError> {
        let inner = self.client.inner.lock();
        let Some((folder, slot)) =
            inner.sharing.as_ref().map(|sharing| (sharing.folder.clone(), sharing.slot_number()))
        else {
            return Ok(Event::Saved);
        };
        let state = inner.core.state()?;
        drop(inner);
        if let Err(why) = folder.save(slot, &state) {
            return Ok(Event::NotSaved(why));
        }
        if let Some(sharing) = &mut self.client.inner.lock().sharing {
            sharing.state = Some(state);
        }
        Ok(Event::Saved)
    }
}

impl Drop for RunningCall<'_> {
    fn drop(&mut self) {
        if let Inner { core, sharing: Some(sharing), clock, .. } = &mut *self.client.inner.lock() {
            sharing.end_turn(core, clock());
        }
    }
}
