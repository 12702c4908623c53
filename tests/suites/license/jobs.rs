//! Jobs, the queue for seats, and their sums.

use super::policy::{Server, because, holding, seats, short};
use fixtures::rig::*;
use license::*;
use std::assert_matches;

const fn queued(place: u64) -> (u64, Option<Denial>) {
    (0, Some(Denial::Queued { place }))
}

fn waiting(name: &str) -> Sender {
    Sender { waits: true, user: name.into(), label: name.into(), ..holding(0) }
}

impl Server {
    fn wait(&mut self, product: usize, count: u64, name: &str) -> (u64, Option<Denial>) {
        short(&self.ask_as(product, &[("BASE", count)], waiting(name)))
    }

    fn places(&self) -> [u64; 4] {
        self.products.map(|id| self.state.waits_at(id, Millis(self.now)).unwrap_or(0))
    }

    fn no_word(&mut self, product: usize, for_ms: u64) {
        let silent = vec![Silent { instance: self.products[product], number: self.number(product), for_ms }];
        self.run(Command::EndLeases { term: 0, silent });
    }

    fn seat_rule(&mut self, rule: SeatRule, name: &str, count: u64) {
        let (va, license, name, count) = (self.vas[0], self.base(), name.into(), Some(count));
        assert_eq!(self.run(Command::SetSeatRule { va, license, rule, name, count }), Outcome::Done);
    }

    fn for_jobs(at_once: u64) -> Self {
        let mut server = Self { token: [77; 32], ..Self::with(seats()) };
        server.run(for_jobs(create_token(server.vas[0], server.token, 30, at_once, false)));
        server
    }

    /// All jobs name the serial number of a registered device.
    fn job(&self, key: u64) -> Command {
        let mut key_hash = [7; 32];
        key_hash[..8].copy_from_slice(&key.to_be_bytes());
        let (not_before, not_after) = (Millis(START), Millis(START + CERTIFICATE_LIFE));
        register(
            self.token,
            0,
            IdCertificate { serial: u128::from(key).to_le_bytes(), key_hash, not_before, not_after },
        )
    }

    fn start_job(&mut self, product: usize) -> Result<(), Reason> {
        match self.run(self.job(product as u64)) {
            Outcome::Registered(job) => self.products[product] = job.instance,
            Outcome::Refused(refusal) => return Err(refusal.reason),
            other => panic!("{other:?}"),
        }
        Ok(())
    }
}

#[test]
fn the_small_requests_of_a_user_stay_behind_their_large_one() {
    let mut server = Server::with(seats());
    assert_eq!(
        [server.wait(0, 8, "ann"), server.wait(1, 6, "ann"), server.wait(2, 1, "ann")],
        [(8, None), queued(1), queued(2)]
    );
    assert_eq!(server.ask(3, 1), (0, because(0, Cause::Queue)));
    assert_eq!(server.wait(3, 11, "ann"), (0, because(0, Cause::NeverEnough)), "it would wait for ever");
    server.ask(0, 4);
    assert_eq!((server.places(), server.wait(2, 1, "ann")), ([0, 0, 2, 0], queued(2)));
    assert_eq!((server.wait(1, 6, "ann"), server.places()), ((6, None), [0, 0, 1, 0]));
    assert_eq!(
        [server.wait(3, 1, "ann"), server.wait(2, 2, "ann")],
        [queued(2), queued(2)],
        "another count goes to the end"
    );
    server.no_word(3, 66_999);
    assert_eq!(server.places(), [0, 0, 2, 1]);
    server.no_word(3, 67_000);
    assert_eq!(server.places(), [0, 0, 1, 0]);
    server.sell(|base| base.terms = vec![perpetual(1)]);
    assert_eq!((server.places(), server.wait(2, 2, "ann")), ([0; 4], (0, because(0, Cause::NeverEnough))));
}

#[test]
fn seats_of_several_licenses_come_together_and_none_is_lent_past_its_queue() {
    let (mut server, mut all) = (Server::with(seats()), catalog(10));
    all.iter_mut().for_each(|one| (one.policy, one.covered_by) = (seats(), Vec::new()));
    all[2].covered_by = vec![TAGS[1].into()];
    server.sell_all(all);
    let both = [("BASE", 1), (TAGS[1], 10)];
    server.ask(0, 10);
    let answer = server.ask_as(1, &both, waiting(""));
    assert_eq!((answer.licenses.len(), answer.refused.len()), (0, 2));
    assert_eq!(short(&server.ask_as(2, &[(TAGS[2], 11)], holding(0))), (0, because(10, Cause::Queue)));
    server.ask(0, 0);
    assert_eq!(server.ask_as(1, &both, waiting("")).licenses.len(), 2);
}

#[test]
fn a_cap_holds_up_only_its_user_and_a_reservation_has_its_own_order() {
    let mut server = Server::with(seats());
    server.seat_rule(SeatRule::Cap, "ann", 2);
    let asked =
        [server.wait(0, 1, "ann"), server.wait(1, 2, "ann"), server.wait(2, 1, "ann"), server.wait(3, 9, "bob")];
    assert_eq!(asked, [(1, None), queued(1), queued(2), (9, None)]);

    let mut server = Server::with(seats());
    server.seat_rule(SeatRule::Reservation, "night", 2);
    let asked = [server.wait(0, 8, ""), server.wait(1, 3, ""), server.wait(2, 1, "night"), server.wait(3, 2, "night")];
    assert_eq!(asked, [(8, None), queued(1), (1, None), queued(2)]);
    server.ask(2, 0);
    assert_eq!([server.wait(2, 1, "night"), server.wait(3, 2, "night")], [queued(3), (2, None)]);
}

#[test]
fn after_a_loss_of_data_the_holders_come_before_the_queue() {
    let mut server = Server::with(seats());
    assert_eq!([server.ask(0, 10), server.wait(1, 1, "")], [(10, None), queued(1)]);
    server.run(Command::SkipIds { ids: 5 });
    assert_eq!(server.wait(1, 1, ""), queued(1));
    assert_eq!(short(&server.ask_as(0, &[("BASE", 10)], holding(10))), (10, None));
}

#[test]
fn time_is_summed_by_day_and_user() {
    let mut server = Server::with(seats());
    server.now = START.next_multiple_of(Millis::DAY) + 23 * Millis::HOUR;
    for (hours, product, count, name) in [
        (0, 0, 10, "ann"),
        (0, 1, 2, "bob"),
        (0, 2, 9, "bob"),
        (2, 0, 3, "ann"),
        (0, 1, 2, "bob"),
        (1, 0, 0, "ann"),
        (0, 2, 0, "bob"),
    ] {
        server.now += hours * Millis::HOUR;
        server.wait(product, count, name);
    }
    server.run(Command::RemoveInstance { instance: server.products[1] });
    let sums = server
        .state
        .seat_use(0)
        .map(|s| (&*s.names.0, s.waits, s.given_up, [s.held, s.waited, s.longest_wait].map(|ms| ms / Millis::HOUR)));
    assert_eq!(Vec::from_iter(sums), [("ann", 0, 0, [10, 0, 0]), ("ann", 0, 0, [13, 0, 0]), ("bob", 2, 1, [2, 5, 3])]);
    server.now += 402 * Millis::DAY;
    server.run(Command::PassTime);
    assert_eq!(server.state.seat_use(0).count(), 0);
}

#[test]
fn a_token_limits_the_jobs_at_once_which_hold_only_seats_and_vanish() {
    let mut server = Server::for_jobs(2);
    assert_eq!([0, 1, 1, 2].map(|n| server.start_job(n)), [Ok(()), Ok(()), Ok(()), Err(Reason::TokenExhausted)]);
    assert_eq!(short(&server.ask_as(0, &[("BASE", 3), (TAGS[1], 1)], holding(0))), (3, Some(Denial::NotASeat)));
    let borrowed = server.send(0, 2, &[("BASE", 3)], Sender { borrow_days: Some(1), ..holding(3) });
    assert_matches!(borrowed, Outcome::Refused(_));
    for (silence, left) in [(66_999, (6, 3)), (67_000, (4, 0))] {
        [0, 1].into_iter().for_each(|job| server.no_word(job, silence));
        assert_eq!((server.state.instance_count(), server.in_use()), left);
    }
    assert_eq!((server.start_job(2), server.ask(2, 1), server.state.alerts().count()), (Ok(()), (1, None), 0));
    server.sell(|base| base.policy.lease_seconds = 0);
    assert_eq!(server.ask(2, 1), (0, Some(Denial::NotASeat)));
}

/// Each job has its own user. Half of them are killed.
fn jobs_leave_only_sums(jobs: u64) {
    let mut server = Server::for_jobs(1);
    let before = server.state.clone();
    for n in 0..jobs {
        let job = server.job(n);
        let mut run = |ms, command| {
            let request = Request { id: None, actor: "product".into(), command };
            server.state.apply(Stamp::at(Millis(START + n + ms)), &request, &mut Changes::new())
        };
        let Outcome::Registered(Registered { instance, .. }) = run(0, job) else { panic!("job {n}") };
        let numbered = |number, action| Command::Numbered {
            instance,
            number,
            digest: [0; 32],
            action,
            sender: waiting(&n.to_string()),
        };
        run(0, numbered(1, authorize(&[("BASE", 1)])));
        let killed = Command::EndLeases { term: 0, silent: vec![Silent { instance, number: 1, for_ms: 67_000 }] };
        run(1, if n % 2 == 0 { killed } else { numbered(2, InstanceAction::Deregister) });
    }
    let others = |state: &State| {
        let sums = |key: &RecordKey| matches!(key, RecordKey::Meta | RecordKey::Pool(..) | RecordKey::SeatUse(..));
        let demand = |key: &RecordKey| {
            use RecordKey::{DemandBlock, DemandTotals, LastHold, PoolDay};
            matches!(key, DemandTotals(..) | DemandBlock(..) | PoolDay(..) | LastHold)
        };
        let without_last_use = |(_, record)| match record {
            Record::Token(token) => Record::Token(Token { last_used: None, ..token }),
            other => other,
        };
        Vec::from_iter(state.records().filter(|(key, _)| !sums(key) && !demand(key)).map(without_last_use))
    };
    assert!(others(&server.state) == others(&before) && server.state.check().is_empty());
    let held: Vec<u64> = server.state.seat_use(0).map(|sum| sum.held).collect();
    assert_eq!((held.len(), held.iter().sum()), (SEAT_USERS_PER_DAY + 1, jobs));
}

#[test]
fn thousands_of_jobs_leave_only_their_sums() {
    jobs_leave_only_sums(2_000);
}

#[test]
#[ignore = "long: three million commands"]
fn a_million_jobs_leave_only_their_sums() {
    jobs_leave_only_sums(1_000_000);
}
