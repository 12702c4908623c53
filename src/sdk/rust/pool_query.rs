//! Sends the pool query of [`agent::pools`].

use crate::{Client, Inner};
use agent::message::RefusedAnswer;
use agent::pools::{Detail, Pools};
use agent::{AgentError, Event, Failure, Request};
use std::time::{Duration, Instant};

/// The pause after all URLs have failed. A failover takes about a second.
const RETRY: Duration = Duration::from_millis(500);
/// As in a checkout, even the shortest limit leaves a server this long to respond.
const SHORTEST_LIMIT: Duration = Duration::from_secs(2);

impl Client {
    /// The pools of the virtual account of this product, or of `token`. With a `tag`, only that license.
    ///
    /// # Errors
    /// When the server refuses, or no server responds in time.
    #[doc(hidden)]
    pub fn pools(&self, token: Option<&str>, tag: Option<&str>) -> Result<Pools, AgentError> {
        self.query(token, Detail::Seats(tag), Duration::MAX)
    }

    /// Tries for one timeout, but no longer than `limit`.
    pub(super) fn query(&self, token: Option<&str>, detail: Detail<'_>, limit: Duration) -> Result<Pools, AgentError> {
        let begun = Instant::now();
        let timeout = Duration::from_millis(self.inner.lock().core.timeout_ms).min(limit.max(SHORTEST_LIMIT));
        let mut attempts = 0;
        let mut has_asked_time = false;
        loop {
            let mut query = self.read_core(|core, now| core.pool_query(token, detail, now))?;
            let left = timeout.saturating_sub(begun.elapsed()).max(RETRY);
            query.timeout_ms = query.timeout_ms.min(crate::milliseconds(left));
            attempts += 1;
            let event = self.race(&query).event;
            if !has_asked_time && shows_wrong_clock(&event) {
                has_asked_time = true;
                self.learn_time(token, query.timeout_ms)?;
                continue;
            }
            if let Event::Answer { status: 503, body } = &event {
                self.inner.lock().core.take_hints(body);
            }
            let last = match read(event)? {
                Ok(pools) => return Ok(pools),
                Err(why) => why,
            };
            if begun.elapsed() + RETRY >= timeout {
                return Err(AgentError::Unreachable { seconds: timeout.as_secs(), attempts, last });
            }
            self.interrupt.sleep(RETRY)?;
        }
    }

    /// After a temporary failure, the next query reports what is wrong.
    fn learn_time(&self, token: Option<&str>, timeout_ms: u64) -> Result<(), AgentError> {
        let (request, hash) = {
            let Inner { core, clock, .. } = &mut *self.inner.lock();
            core.time_query(token, clock())?
        };
        let event = self.race(&Request { timeout_ms, ..request }).event;
        let Event::Answer { status: 200, body } = &event else { return read(event).map(drop) };
        let Inner { core, clock, .. } = &mut *self.inner.lock();
        core.take_time(body, &hash, clock())
    }
}

fn shows_wrong_clock(event: &Event) -> bool {
    match event {
        Event::Failed(failure, _) => *failure == Failure::Dates,
        Event::Answer { body, .. } => {
            serde_json::from_slice::<RefusedAnswer<'static>>(body).is_ok_and(|problem| problem.code == "clock-skew")
        }
        _ => false,
    }
}

/// The inner error is temporary.
fn read(event: Event) -> Result<Result<Pools, String>, AgentError> {
    match event {
        Event::Answer { status: 200, body } => {
            Ok(serde_json::from_slice(&body).map_err(|error| format!("the response is not a list of pools: {error}")))
        }
        Event::Answer { status, body } => match serde_json::from_slice::<RefusedAnswer<'static>>(&body) {
            Ok(problem) if status == 429 || status >= 500 => Ok(Err(problem.to_string())),
            Ok(problem) => Err(AgentError::Unsigned(problem)),
            Err(_) => Ok(Err(format!("HTTP status {status}"))),
        },
        Event::Failed(Failure::Network, why) => Ok(Err(why)),
        Event::Failed(_, why) => Err(AgentError::Mismatch(why)),
        _ => Ok(Err("no response".into())),
    }
}
