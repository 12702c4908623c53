//! How long to wait for an address. A dead address must not hold up the others, and an address that comes back must be
//! noticed at once.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The timeout to connect, and for each read. It is short: after a failover, the agent gives up a dead connection soon,
/// because another node may already serve.
pub(super) const SILENCE: Duration = Duration::from_secs(2);
/// After this time without a connection or a response, the next address is tried too (RFC 8305, section 5).
pub(super) const HEAD_START: Duration = Duration::from_millis(250);
/// The same at most for a server that has been slow.
const LONGEST_HEAD_START: Duration = Duration::from_secs(1);
/// A company's firewall drops packets silently. After this time, its proxy can still respond before the user is told of
/// an outage.
const BEFORE_PROXY: Duration = Duration::from_millis(900);
/// How often the agent tries to reach a host that has just fallen silent, beside two round trips.
pub(super) const RECONNECT_EVERY: Duration = Duration::from_millis(50);
/// A takeover ends within this time. After that, the round trip itself may have changed.
const TAKEOVER: Duration = Duration::from_secs(15);

/// What the connections have shown about the addresses.
#[derive(Default)]
pub(super) struct Experience {
    /// That of the last connection.
    round_trip: Option<Duration>,
    /// How long the last response took.
    response_time: Duration,
    /// Since when each URL has been silent in the present outage.
    silent: BTreeMap<String, Instant>,
    /// A direct connection has succeeded.
    has_connected: bool,
    /// The last connection through the company's proxy has succeeded.
    has_used_proxy: bool,
}

impl Experience {
    pub fn note_service(&mut self, response_time: Duration) {
        self.response_time = response_time;
        self.silent.clear();
    }

    pub fn note_connection(&mut self, url: &str, round_trip: Duration) {
        self.silent.remove(url);
        self.round_trip = Some(round_trip);
        self.has_connected = true;
    }

    pub fn note_silence(&mut self, url: &str) {
        self.silent.entry(url.to_owned()).or_insert_with(Instant::now);
    }

    pub const fn note_proxy(&mut self, has_worked: bool) {
        self.has_used_proxy = has_worked;
    }

    pub fn is_silent(&self, url: &str) -> bool {
        self.silent.contains_key(url)
    }

    /// Whether the direct way is still more promising than a proxy, after it has failed for `url`: another node may
    /// respond, or take over any moment.
    pub fn expects_direct_way(&self, url: &str, all: &[String]) -> bool {
        let Some(since) = self.silent.get(url) else { return false };
        self.has_connected && since.elapsed() < TAKEOVER || all.iter().any(|other| !self.is_silent(other))
    }

    /// The timeout for a direct connection to a server that the company's proxy may reach instead.
    pub fn before_proxy(&self, url: &str) -> Duration {
        match (self.has_connected, self.is_silent(url)) {
            (false, false) => BEFORE_PROXY,
            // The proxy has led to a standby. The active node is behind the same firewall.
            (false, true) if self.has_used_proxy => RECONNECT_EVERY,
            _ => SILENCE,
        }
    }

    /// How often to repeat a connection attempt to `url`, which may be a virtual IP that is about to move.
    pub fn reconnect_every(&self, url: &str) -> Duration {
        match self.silent.get(url).zip(self.round_trip) {
            Some((since, round_trip)) if since.elapsed() < TAKEOVER => RECONNECT_EVERY + 2 * round_trip,
            _ => HEAD_START,
        }
    }

    /// How long a request has the race to itself. Another address may lead to the same node, so a slow server must not
    /// get each request twice.
    pub fn head_start(&self, round_trip: Duration) -> Duration {
        (2 * self.response_time).clamp(HEAD_START, LONGEST_HEAD_START) + 2 * round_trip
    }
}
