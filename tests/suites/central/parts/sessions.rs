//! The sessions of the web UI.

use central::internals::Sessions;
use license::MAX_SESSIONS_PER_USER;
use license::{Millis, SESSION_IDLE, SESSION_LIFE};
use std::net::IpAddr;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

fn sessions() -> (Sessions, Arc<AtomicU64>) {
    let now = Arc::new(AtomicU64::new(1));
    let clock = now.clone();
    (Sessions::new(Arc::new(move || Millis(clock.load(Ordering::SeqCst)))), now)
}

const SOURCE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

#[test]
fn a_session_ends_when_unused_too_old_or_signed_out() {
    let (sessions, now) = sessions();
    let (idle, busy) = (sessions.begin("ann", SOURCE), sessions.begin("ann", SOURCE));
    for passed in (0..SESSION_LIFE).step_by(usize::try_from(SESSION_IDLE / 2).unwrap()) {
        now.store(1 + passed, Ordering::SeqCst);
        assert_eq!(sessions.touch(&busy).unwrap().user, "ann");
    }
    assert!(sessions.touch(&idle).is_none());
    now.store(1 + SESSION_LIFE, Ordering::SeqCst);
    assert!(sessions.touch(&busy).is_none());
    let token = sessions.begin("ann", SOURCE);
    sessions.end(&token);
    assert!(sessions.touch(&token).is_none() && sessions.touch("guess").is_none());
}

#[test]
fn a_new_session_ends_the_longest_unused_one_of_the_same_user() {
    let (sessions, now) = sessions();
    let other = sessions.begin("bob", SOURCE);
    let tokens: Vec<String> = (0..=MAX_SESSIONS_PER_USER)
        .map(|_| {
            now.fetch_add(1, Ordering::SeqCst);
            sessions.begin("ann", SOURCE)
        })
        .collect();
    assert!(sessions.touch(&tokens[0]).is_none() && sessions.touch(&other).is_some());
    assert!(tokens[1..].iter().all(|token| sessions.touch(token).is_some()));
}
