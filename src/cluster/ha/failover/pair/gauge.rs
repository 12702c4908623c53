//! Measures this node's public link against a third party. The contact between the nodes cannot tell whose link is bad.

use raft::Losses;
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// A host on the link answers within this time.
const ANSWER: Duration = Duration::from_millis(200);

/// The requests to one host, whatever they were sent for.
pub(super) struct Gauge {
    pub host: IpAddr,
    pub asked: Option<Instant>,
    is_answered: bool,
    pub losses: Losses,
}

impl Gauge {
    pub fn new(host: IpAddr) -> Self {
        Self { host, asked: None, is_answered: true, losses: Losses::default() }
    }

    pub fn note_request(&mut self, now: Instant) {
        if !self.is_answered && self.asked.is_some_and(|asked| now - asked >= ANSWER) {
            self.losses.note_silence();
        }
        self.asked = Some(now);
        self.is_answered = false;
    }

    pub fn note_answer(&mut self, now: Instant) {
        self.is_answered = true;
        // Nothing repeats a lost request, so an answer is never late.
        self.losses.note_response(Duration::ZERO, now);
    }
}
