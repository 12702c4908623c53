//! The time in which no server responds: what the user is told about it, and when a checkout gives up.
//!
//! A round reports an outage only at its end, which can take half a minute. Somebody who sits in front of the product
//! must know sooner, so this also counts the attempt that is still under way.

use crate::{AgentError, Core, Now};

/// A silence is reported after this time. A standby holds a request for less, and so does a failover with a witness.
const REPORT_AFTER: u64 = 1_500;
/// Even the shortest time limit leaves a server this long to respond.
const SHORTEST_SILENCE: u64 = 2_000;
/// The same after a node has said that another one is about to serve. It outlasts a failover.
pub(super) const SHORTEST_WAIT: u64 = 5_000;
/// The last attempt gets at least this time, so that it shows more than its own timeout.
const LAST_ATTEMPT: u64 = 300;

/// The attempts since the last trusted response.
pub(super) struct Silence {
    /// An uptime.
    since: u64,
    /// The same moment by the server's time.
    date: u64,
    /// The last failure of each URL.
    failures: Vec<(String, String)>,
    attempts: u32,
    /// Even the shortest time limit lasts this long.
    shortest: u64,
}

/// When the calls of a product give up on a silent server. All times are uptimes or durations in milliseconds.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct TimeLimit {
    /// An earlier silence counts only from here.
    begins: u64,
    ends: u64,
    longest_silence: u64,
}

impl TimeLimit {
    /// Gives up after `total`, or when no server has responded for `longest_silence`.
    #[must_use]
    pub const fn new(now: Now, total: u64, longest_silence: u64) -> Self {
        Self { begins: now.uptime, ends: now.uptime.saturating_add(total), longest_silence }
    }

    /// Makes one short attempt if the server is known to be silent.
    #[must_use]
    pub const fn brief(now: Now) -> Self {
        Self { begins: 0, ends: now.uptime, longest_silence: u64::MAX }
    }
}

impl Core {
    /// Starts to count the silence at the uptime `since`, unless it is counted already.
    #[doc(hidden)]
    pub fn await_response(&mut self, since: u64, now: Now) {
        let date = self.record.time.at(now);
        self.silence.get_or_insert(Silence {
            since,
            date,
            failures: Vec::new(),
            attempts: 0,
            shortest: SHORTEST_SILENCE,
        });
    }

    /// Extends a short time limit for the present silence, because a node has shown that the service is near.
    pub(super) fn wait_for_server_at_least(&mut self, ms: u64) {
        if let Some(silence) = &mut self.silence {
            silence.shortest = silence.shortest.max(ms);
        }
    }

    pub(super) fn note_failure(&mut self, why: String) {
        let url = self.url().to_owned();
        let was_cut_short = self.patience_left(self.now) == 0;
        let Some(silence) = &mut self.silence else { return };
        silence.attempts += 1;
        match silence.failures.iter_mut().find(|(failed, _)| *failed == url) {
            // The earlier reason says more than the timeout of the last attempt.
            Some(_) if was_cut_short => {}
            Some((_, last)) => *last = why,
            None => silence.failures.push((url, why)),
        }
    }

    /// The servers that the agent has tried, each with its last failure.
    pub(super) fn failures(&self) -> String {
        let host = |url: &str| url.split('/').nth(2).unwrap_or(url).to_owned();
        let failures = self.silence.iter().flat_map(|silence| &silence.failures);
        let mut hosts_by_reason: Vec<(String, &String)> = Vec::new();
        for (url, why) in failures {
            match hosts_by_reason.iter_mut().find(|(_, reason)| *reason == why) {
                Some((hosts, _)) => *hosts = format!("{hosts}, {}", host(url)),
                None => hosts_by_reason.push((host(url), why)),
            }
        }
        let lines: Vec<String> = hosts_by_reason.iter().map(|(hosts, why)| format!("{hosts}: {why}")).collect();
        if lines.is_empty() { format!("{}: no answer yet", host(self.url())) } else { lines.join("; ") }
    }

    /// The milliseconds for which no server has responded, if that is long enough to report.
    #[doc(hidden)]
    #[must_use]
    pub fn reported_silence(&self, now: Now) -> Option<u64> {
        let length = now.uptime.saturating_sub(self.silence.as_ref()?.since);
        (length >= REPORT_AFTER).then_some(length)
    }

    /// The server's time at which that silence began.
    pub(super) fn silent_since(&self, now: Now) -> Option<u64> {
        self.reported_silence(now).and(self.silence.as_ref()).map(|silence| silence.date)
    }

    /// What to tell a user who waits for a silent server.
    #[doc(hidden)]
    #[must_use]
    pub fn outage_notice(&self, now: Now) -> Option<String> {
        self.reported_silence(now)?;
        let cause = self.end_of_borrowing(now).map(|cause| cause + ". ").unwrap_or_default();
        Some(format!("{cause}No license server can be reached ({}). Check the network or VPN.", self.failures()))
    }

    /// The error for a silence of this length.
    #[doc(hidden)]
    #[must_use]
    pub fn unreachable(&self, ms: u64) -> AgentError {
        let attempts = self.silence.as_ref().map_or(0, |silence| silence.attempts);
        let cause = self.end_of_borrowing(self.now).map(|cause| cause + "; ").unwrap_or_default();
        AgentError::Unreachable { seconds: ms.saturating_add(500) / 1_000, attempts, last: cause + &self.failures() }
    }

    #[doc(hidden)]
    pub const fn set_time_limit(&mut self, limit: Option<TimeLimit>) {
        self.time_limit = limit;
    }

    /// The milliseconds until the time limit ends the present silence.
    #[doc(hidden)]
    #[must_use]
    pub fn patience_left(&self, now: Now) -> u64 {
        let (Some(limit), Some(silence)) = (self.time_limit, &self.silence) else { return u64::MAX };
        let since = silence.since.max(limit.begins);
        let end = limit.ends.min(since.saturating_add(limit.longest_silence)).max(since + silence.shortest);
        end.saturating_sub(now.uptime)
    }

    /// The error of a call whose time limit has ended a silence.
    #[doc(hidden)]
    #[must_use]
    pub fn timed_out(&self, now: Now) -> Option<AgentError> {
        let since = self.silence.as_ref()?.since.max(self.time_limit?.begins);
        (self.patience_left(now) == 0).then(|| self.unreachable(now.uptime.saturating_sub(since)))
    }

    /// How long the time limit allows the next attempt to take.
    pub(super) fn attempt_limit(&self) -> u64 {
        // A limit of zero asks for a single request, which must also work on a slow line.
        let is_single_request = self.time_limit.is_some_and(|limit| limit.begins == limit.ends);
        if is_single_request { u64::MAX } else { self.patience_left(self.now).max(LAST_ATTEMPT) }
    }

    /// Whether a server has responded since the operator last changed its address or CA.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_reached_server(&self) -> bool {
        self.record.last_contact.is_some() && !self.record.has_untried_server
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn is_job(&self) -> bool {
        self.record.job.is_some()
    }

    /// Whether it was opened with a token for jobs, and so runs unattended. A run can be a desktop's first start.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_batch_job(&self) -> bool {
        self.is_job() && !self.record.local.run.is_without_job_token
    }
}
