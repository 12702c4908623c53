//! Limits the ARP packets of this process. A switch with dynamic ARP inspection shuts down a port that sends more than
//! 15 in a second.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::io;
use std::time::{Duration, Instant};

/// The most packets in any second. The kernel adds up to three while it looks for a lost node and for the virtual IP.
pub const MAX_ARP_PER_SECOND: usize = 9;
/// The same for packets that can wait. This leaves room for the kernel's replies to a peer that watches this host.
const MAX_ROUTINE_PER_SECOND: usize = 6;
const WINDOW: Duration = Duration::from_secs(1);
/// The least time between routine packets in the first second. The probes of a search are further apart.
const FIRST_SPACING: Duration = Duration::from_millis(190);

/// All sockets share it, because they share the port.
static BUDGET: Mutex<Budget> = Mutex::new(Budget::new());

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Urgency {
    /// A request or a claim of a node that has lost its peer.
    Watch,
    /// A failover waits for it.
    Urgent,
    Routine,
}

struct Budget {
    /// The packets of the last second.
    sent: VecDeque<(Instant, Urgency)>,
    /// When this process sent its first packet.
    first: Option<Instant>,
}

impl Budget {
    const fn new() -> Self {
        Self { sent: VecDeque::new(), first: None }
    }

    fn take(&mut self, now: Instant, urgency: Urgency) -> bool {
        while self.sent.front().is_some_and(|(sent, _)| now - *sent > WINDOW) {
            self.sent.pop_front();
        }
        // The previous process may have just sent its share, so a new one sends no burst. It cannot stay silent
        // either, because it must learn the tiebreaker's hardware address before it can lose its peer.
        let is_first_second = now - *self.first.get_or_insert(now) <= WINDOW;
        let follows_closely = self.sent.iter().any(|(at, kind)| *kind == Urgency::Routine && now - *at < FIRST_SPACING);
        if urgency == Urgency::Routine && is_first_second && follows_closely {
            return false;
        }
        let limit = match urgency {
            Urgency::Watch | Urgency::Urgent => MAX_ARP_PER_SECOND,
            Urgency::Routine => MAX_ROUTINE_PER_SECOND,
        };
        let has_room = self.sent.len() < limit;
        if has_room {
            self.sent.push_back((now, urgency));
        }
        has_room
    }

    fn beside_watch(&self, now: Instant) -> usize {
        self.sent.iter().filter(|(sent, urgency)| now - *sent <= WINDOW && *urgency != Urgency::Watch).count()
    }
}

/// Counts one packet.
///
/// # Errors
/// [`io::ErrorKind::WouldBlock`] if the packet must wait.
pub(super) fn take(urgency: Urgency) -> io::Result<()> {
    if BUDGET.lock().take(Instant::now(), urgency) {
        return Ok(());
    }
    Err(io::Error::new(io::ErrorKind::WouldBlock, "the limit for ARP packets is reached"))
}

/// The packets of the last second that belong to no watch or claim.
#[must_use]
pub fn packets_beside_watch() -> usize {
    BUDGET.lock().beside_watch(Instant::now())
}

/// Whether a packet was sent. False if it must wait.
pub(super) fn was_sent(result: io::Result<()>) -> io::Result<bool> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(false),
        result => result.map(|()| true),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_second_has_more_than_the_limit_and_none_is_wasted() {
        let (start, mut budget) = (Instant::now(), Budget::new());
        let attempts = (0..1_000).map(|step| start + Duration::from_millis(7) * step);
        let sent: Vec<Instant> = attempts.filter(|now| budget.take(*now, Urgency::Urgent)).collect();
        assert!(sent.windows(MAX_ARP_PER_SECOND + 1).all(|run| run[MAX_ARP_PER_SECOND] - run[0] > WINDOW));
        assert_eq!(sent.len(), 7 * MAX_ARP_PER_SECOND);
    }

    #[test]
    fn other_packets_are_counted_apart_from_a_watch_for_one_second() {
        let (now, mut budget) = (Instant::now(), Budget::new());
        for urgency in [Urgency::Watch, Urgency::Routine, Urgency::Urgent] {
            assert!(budget.take(now, urgency));
        }
        assert_eq!([1, 2].map(|windows| budget.beside_watch(now + windows * WINDOW)), [2, 0]);
    }

    #[test]
    fn routine_packets_leave_room_for_a_failover() {
        let (start, mut budget) = (Instant::now(), Budget::new());
        let mut sent = |now, urgency| (0..20).filter(|_| budget.take(now, urgency)).count();
        assert_eq!(sent(start, Urgency::Routine), 1, "a new process sends no burst");
        assert_eq!([Urgency::Routine, Urgency::Urgent].map(|urgency| sent(start + 2 * WINDOW, urgency)), [6, 3]);
    }
}
