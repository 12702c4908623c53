//! The waits of a pair, and the relations between them that make it safe.

use std::time::Duration;

/// A node watches the link from this long after it has asked for the last report in which its peer stood with it. The
/// next report is due after 500 ms.
pub const WATCH_AFTER: Duration = Duration::from_millis(600);
/// The time between two rounds of a close watch. A round is one request, and one more packet during a claim.
pub const ROUND: Duration = Duration::from_millis(260);
/// The same for a loose watch.
pub const LOOSE_ROUND: Duration = Duration::from_secs(1);
/// The first look for the answer to a round.
pub const ANSWER: Duration = Duration::from_millis(25);
/// The longest time between two views of a close watch. An answer is noticed up to this much late.
pub const VIEW: Duration = Duration::from_millis(130);
/// A node that has heard no answer for longer may have missed a claim. Grows with the patience.
pub const LONGEST_GAP: Duration = Duration::from_millis(625);
/// A claim is won when two of its rounds, this far apart, were answered. Grows with the patience.
pub const CLAIM: Duration = Duration::from_millis(780);
/// A claim begins again after this time without an answer, because the peer may have missed it too. Grows with the
/// patience.
pub const LONGEST_GAP_IN_CLAIM: Duration = Duration::from_millis(600);
/// After the lease has ended, the kernel of a frozen node answers for the virtual IP for less than this.
pub const LINGER: Duration = Duration::from_millis(1_400);
/// The wait of a standby that has followed its peer, after the lease has ended. By then, an active node that runs has
/// claimed. Grows with the patience.
pub const FOLLOWER_WAIT: Duration = Duration::from_millis(1_130);
/// The same for a node that knows no leader, or whose peer may have an older release.
pub const STANDBY_WAIT: Duration = Duration::from_millis(1_600);
/// Of such nodes, the one with the higher id waits this much longer.
pub const STAGGER: Duration = Duration::from_millis(450);
/// A node waits this much longer if it has a problem, or has just been paused or cut off. Grows with the patience.
pub const HANDICAP: Duration = Duration::from_secs(3);
/// A node without a carrier on the cluster network lets its peer fence first. On a direct cable, both lose the carrier.
pub const UNPLUGGED_WAIT: Duration = Duration::from_secs(30);
/// After this time without service, a node that has no claim to look out for watches loosely.
pub const CLOSE_WATCH: Duration = Duration::from_secs(10);
/// What is asked once a second is missing after this time: the tiebreaker, or the peer's report.
pub const LOOSE_GAP: Duration = Duration::from_millis(3_500);
/// A node is cut off when this many rounds in a row have had no answer.
pub const MISSED_ROUNDS: u32 = 3;

const fn ms(time: Duration) -> u128 {
    time.as_millis()
}

const _: () = {
    assert!(ms(CLAIM) > ms(LONGEST_GAP) + ms(VIEW), "a claim must not fit into a gap");
    assert!(ms(LONGEST_GAP) > 2 * ms(ROUND), "one lost packet must not blind a node");
    assert!(ms(LONGEST_GAP_IN_CLAIM) > 2 * ms(ROUND), "nor must it restart a claim");
    assert!(ms(LONGEST_GAP_IN_CLAIM) < ms(CLAIM), "a claim needs more than its first and its last round");
    assert!(
        ms(FOLLOWER_WAIT) + ms(CLAIM) > ms(LINGER) + ms(ROUND) + ms(VIEW),
        "a claim must still probe when only a node that serves would answer"
    );
    assert!(ms(FOLLOWER_WAIT) > ms(WATCH_AFTER) + 2 * ms(ROUND), "the standby must see the active node's claim first");
    assert!(ms(STANDBY_WAIT) > ms(FOLLOWER_WAIT) + ms(ROUND) + ms(VIEW), "a candidate must see its follower's claim");
    assert!(ms(STAGGER) > ms(ROUND) + ms(VIEW), "the later node must see the claim of the earlier one");
    assert!(
        ms(HANDICAP) > ms(STANDBY_WAIT) + ms(STAGGER) + ms(ROUND) + ms(VIEW),
        "a node with a problem must see the claim of a healthy one"
    );
    assert!(ms(LOOSE_GAP) > 3 * ms(LOOSE_ROUND), "two lost packets must not end the tiebreaker mode");
    let rounds_in_a_second = 1_000 / ms(ROUND) + 1;
    assert!(2 * rounds_in_a_second < vip::MAX_ARP_PER_SECOND as u128, "a claim must leave room in the ARP budget");
};
