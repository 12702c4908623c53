//! How long to wait for a TCP connection. A dead address must not hold up the others, and an address that comes back
//! must be noticed at once.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The timeout to connect, and for each read. It is short: after a failover, the agent gives up a dead connection soon,
/// because another node may already serve.
pub(super) const SILENCE: Duration = Duration::from_secs(2);
/// The timeout for the first connection to one of several addresses, beside two round trips. A server that is farther
/// away gets [`SILENCE`] in the next pass.
pub(super) const FIRST_TRY: Duration = Duration::from_millis(400);
/// A company's firewall drops packets silently. After this time, its proxy can still respond before the user is told of
/// an outage.
const BEFORE_PROXY: Duration = Duration::from_millis(900);
/// How often the agent tries to reach a host that has just fallen silent, beside two round trips. TCP alone would try
/// once a second, and miss the moment at which another node takes the address.
pub(super) const RECONNECT_EVERY: Duration = Duration::from_millis(50);
/// A takeover ends within this time. After that, the round trip itself may have changed.
const TAKEOVER: Duration = Duration::from_secs(15);

/// The limits for one connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Patience {
    pub total: Duration,
    /// A new connection starts after this time.
    pub each: Duration,
}

impl Patience {
    pub const FULL: Self = Self::once(SILENCE);

    pub const fn once(total: Duration) -> Self {
        Self { total, each: total }
    }
}

/// What the connections have shown about the addresses.
#[derive(Default)]
pub(super) struct Experience {
    /// The URL that has served last, and its round trip.
    last: Option<(String, Duration)>,
    /// Since when each URL has been silent in the present outage.
    silent: BTreeMap<String, Instant>,
    /// A direct connection has succeeded.
    has_connected: bool,
    /// The last connection through the company's proxy has succeeded.
    has_used_proxy: bool,
}

impl Experience {
    pub fn note_service(&mut self, url: &str, round_trip: Duration) {
        self.last = Some((url.to_owned(), round_trip));
        self.silent.clear();
    }

    pub fn note_connection(&mut self, url: &str) {
        self.silent.remove(url);
        self.has_connected = true;
    }

    pub fn note_silence(&mut self, url: &str) {
        self.silent.entry(url.to_owned()).or_insert_with(Instant::now);
    }

    /// Whether the direct way is still more promising than a proxy, after it has failed for `url`: another node may
    /// respond, or take over any moment.
    pub fn expects_direct_way(&self, url: &str, all: &[String]) -> bool {
        let Some(since) = self.silent.get(url) else { return false };
        self.has_connected && since.elapsed() < TAKEOVER || all.iter().any(|other| !self.silent.contains_key(other))
    }

    /// Shortens a direct attempt at a server that the company's proxy may reach instead.
    pub fn before_proxy(&self, url: &str, usual: Patience) -> Patience {
        let is_first = !self.has_connected && !self.silent.contains_key(url);
        if is_first {
            return Patience::once(usual.total.min(BEFORE_PROXY));
        }
        // The proxy has led to a standby. The active node is behind the same firewall.
        if self.has_used_proxy && !self.has_connected { Patience::once(RECONNECT_EVERY) } else { usual }
    }

    pub const fn note_proxy(&mut self, has_worked: bool) {
        self.has_used_proxy = has_worked;
    }

    /// The limits for `url`, which is one of `all`.
    pub fn patience(&self, url: &str, all: &[String]) -> Patience {
        let mut others = all.iter().filter(|other| *other != url).peekable();
        let has_others = others.peek().is_some();
        match (self.silent.get(url), &self.last) {
            (Some(since), Some((last, round_trip))) if since.elapsed() < TAKEOVER => {
                let each = RECONNECT_EVERY + 2 * *round_trip;
                // A firewall may hide the nodes, so that only the virtual IP can come back.
                let is_best_hope = url == last && others.all(|other| self.silent.contains_key(other));
                Patience { total: if is_best_hope { SILENCE } else { each }, each }
            }
            (None, last) if has_others => {
                let round_trip = last.as_ref().map_or(Duration::ZERO, |(_, round_trip)| *round_trip);
                Patience::once(SILENCE.min(FIRST_TRY + 2 * round_trip))
            }
            _ => Patience::FULL,
        }
    }
}
