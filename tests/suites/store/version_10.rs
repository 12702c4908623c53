//! The pinned requests of data version 10: those of version 9, then a renewal after a bridge. While the version is open,
//! add a request for each new effect here.

use super::results::{Requests, pinned};
use super::version_6::Server;
use fixtures::rig::{complete, entitlement, perpetual};
use license::*;

pub fn requests() -> Vec<Requests> {
    vec![bridged(10).0]
}

/// Also returns how much of the renewal is in the virtual account that had the term before.
fn bridged(version: u64) -> (Requests, u64) {
    let mut server = Server::after(pinned(9).pop().unwrap());
    server.run(Command::UseDataVersion { version });
    let Account { id: account, default_va, .. } = *server.state.accounts().next().unwrap();
    let other = server.state.virtual_accounts(account).map(|va| va.id).find(|va| *va != default_va).unwrap();
    let start = server.state.now();
    let day = |day: u64| start.plus(day * Millis::DAY);
    let term = |first, end, series| Term { start: day(first), end: Some(day(end)), series, ..perpetual(5) };
    let synchronize = |server: &mut Server, terms: Vec<Term>| {
        let Outcome::SyncBegun { seq } = server.run(Command::BeginSync { account }) else { panic!() };
        assert_eq!(server.run(complete(account, seq, vec![entitlement("BRIDGED", terms)])), Outcome::Done);
    };

    synchronize(&mut server, vec![term(0, 3, 1)]);
    let license = server.state.license_by_tag(account, "BRIDGED").unwrap().id;
    assert_eq!(server.run(Command::transfer(license, [default_va, other], 5, None)), Outcome::Done);
    synchronize(&mut server, vec![term(0, 3, 1), term(3, 33, 2), term(20, 385, 1)]);
    let renewed = server.state.pool(other, license).unwrap().purchased_at(day(100));
    (server.requests, renewed)
}

#[test]
fn a_bridge_takes_the_place_of_a_renewal_only_before_version_10() {
    assert_eq!([9, 10].map(|version| bridged(version).1), [0, 5]);
}
