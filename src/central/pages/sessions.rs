//! The sessions of signed-in users. Central is one process, so sessions end when it stops.

use license::{Digest32, MAX_SESSIONS_PER_USER, Session};
use machine::Clock;
use parking_lot::Mutex;
use pki::{random, sha256};
use std::collections::HashMap;
use std::net::IpAddr;

/// The sessions, by the hash of their token.
pub struct Sessions {
    clock: Clock,
    table: Mutex<HashMap<Digest32, Session>>,
}

impl Sessions {
    pub fn new(clock: Clock) -> Self {
        Self { clock, table: Mutex::default() }
    }

    /// Starts a session and returns its token: 256 random bits in base64url.
    pub fn begin(&self, user: &str, source: IpAddr) -> String {
        let (token, now) = (random::token(), (self.clock)());
        let id = sha256(token.as_bytes());
        let mut table = self.table.lock();
        table.retain(|_, session| session.live(now));
        // If the user has too many sessions, the one that was unused for the longest time ends.
        let own = table.values().filter(|session| session.user == user);
        let mut own: Vec<_> = own.map(|session| (session.used, session.id)).collect();
        own.sort_unstable();
        for (_, stalest) in own.iter().take((own.len() + 1).saturating_sub(MAX_SESSIONS_PER_USER)) {
            table.remove(stalest);
        }
        table.insert(id, Session { id, user: user.to_owned(), source: source.to_string(), begun: now, used: now });
        token
    }

    /// The valid session with this token. Resets its idle time.
    pub fn touch(&self, token: &str) -> Option<Session> {
        let now = (self.clock)();
        let mut table = self.table.lock();
        let session = table.get_mut(&sha256(token.as_bytes())).filter(|session| session.live(now))?;
        session.used = now;
        Some(session.clone())
    }

    /// Whether the user has a session that began at `since` or later.
    pub fn has(&self, user: &str, since: license::Millis) -> bool {
        let now = (self.clock)();
        self.table.lock().values().any(|session| session.user == user && session.begun >= since && session.live(now))
    }

    pub fn end(&self, token: &str) {
        self.table.lock().remove(&sha256(token.as_bytes()));
    }
}
