//! A server that starts with a wrong clock, and a customer who turns the clock back.

use super::rig::{Product, Rig, counts, purchase};
use super::{DAY, HOUR};
use agent::Call;
use central::admin::{Grace, NewLine, PolicyChange};
use license::{AlertKind, Command, Millis, Outcome, OverUse, RecordKey};
use std::assert_matches;

const TERM: u64 = 60 * DAY;

/// Two licenses `CAD` and two seats `SEAT` for [`TERM`], and one license `BASE` without an end.
fn site() -> Rig {
    let rig = Rig::new();
    let strict =
        PolicyChange { over_use: Some(OverUse::Refuse), grace_days: Some(Grace::Days(0)), ..PolicyChange::default() };
    let floating = PolicyChange { lease_seconds: Some(600), borrow_days: Some(30), ..strict.clone() };
    let line = |tag: &str, days: Option<u64>, policy| NewLine {
        tag: tag.into(),
        name: Some(tag.into()),
        quantity: 2,
        days,
        perpetual: days.is_none(),
        policy,
        ..NewLine::default()
    };
    let days = Some(TERM / DAY);
    let lines = vec![line("CAD", days, strict), line("SEAT", days, floating.clone()), line("BASE", None, floating)];
    rig.order(purchase("order", lines));
    rig.synchronize();
    rig
}

impl Rig {
    fn gets(&mut self, product: &mut Product, tag: &str) -> bool {
        self.tick();
        self.call(product, Call::Request(counts(tag, 1))).unwrap();
        self.status(product).count(tag) == 1
    }

    fn accept_clock(&self) -> Outcome {
        self.ledger.apply(Command::AcceptClock { time: self.ledger.now() })
    }

    fn purchased(&self, tag: &str) -> u64 {
        self.state().pool(self.places[0], self.license(tag)).unwrap().purchased
    }
}

#[test]
fn products_that_have_met_the_wrong_time_work_again() {
    let cures: [fn(&mut Rig); 3] = [
        |rig| {
            rig.correct_clock();
            rig.synchronize();
        },
        |rig| {
            rig.correct_clock();
            assert_eq!(rig.accept_clock(), Outcome::Done);
        },
        |rig| {
            rig.synchronize();
            rig.go_to(rig.now() + HOUR / 2);
            assert_eq!((rig.state().now().0, rig.purchased("CAD")), (rig.now(), 2), "with a clock that is still wrong");
            assert!(rig.state().alerts().any(|alert| alert.key.kind == AlertKind::ClockSkew));
            rig.correct_clock();
        },
    ];
    for (error, cure) in [3 * HOUR, 10 * DAY, 300 * DAY].into_iter().flat_map(|error| cures.map(|cure| (error, cure))) {
        let mut rig = site();
        let mut running = rig.install(0, &[]);
        let mut borrower = rig.install(0, &[]);
        assert!(rig.gets(&mut running, "CAD"));
        rig.call(&mut borrower, Call::Borrow { licenses: counts("SEAT", 1), days: 10 }).unwrap();

        rig.start_with_clock_ahead(error);
        assert_eq!(rig.gets(&mut running, "CAD"), error < TERM, "it may have been a real outage");
        let mut new = rig.install(0, &[]);
        assert_eq!(rig.gets(&mut new, "CAD"), error < TERM);

        cure(&mut rig);
        assert_eq!(rig.state().now().0, rig.now());
        assert!(rig.gets(&mut running, "CAD") && rig.gets(&mut new, "CAD"), "after an error of {error} ms");
        assert_eq!(rig.in_use(0, "SEAT"), 1, "the borrowed seat");
        assert_eq!(Vec::from_iter(rig.state().alerts().map(|alert| &alert.message)), Vec::<&String>::new());
        assert_eq!(rig.state().check(), Vec::<String>::new());

        rig.go_to(rig.now() + TERM + DAY);
        assert_eq!(rig.purchased("CAD"), 0, "the term ends when it should");
    }
}

#[test]
fn nothing_is_deleted_on_an_unconfirmed_time_and_no_date_of_it_stays() {
    const ERROR: u64 = 3_000 * DAY;
    let mut rig = site();
    let mut silent = rig.install(0, &["user=ann"]);
    assert!(rig.gets(&mut silent, "SEAT"));
    rig.call(&mut silent, Call::Request(Vec::new())).unwrap();
    assert!(rig.gets(&mut silent, "CAD"));
    rig.go_to(rig.now() + 2 * DAY);
    let before = rig.state();

    rig.start_with_clock_ahead(ERROR);
    for _ in 0..3 {
        rig.go_to(rig.now() + DAY);
    }
    rig.correct_clock();
    assert_eq!(rig.accept_clock(), Outcome::Done);
    let after = rig.state();
    let lost = before.records().map(|(key, _)| key).filter(|key| after.record(key).is_none());
    assert_eq!(Vec::from_iter(lost), []);
    assert_eq!(rig.in_use(0, "CAD"), 1, "the absent product keeps its license");
    assert!(format!("{:?}", Vec::from_iter(after.demand_log(rig.places[0], rig.license("SEAT")))).contains("Taken"));
    assert!(after.seat_use(0).any(|sum| sum.names.0 == "ann"), "a name was erased early");

    // Within the life of the certificates, so that products can leave their traces.
    rig.start_with_clock_ahead(300 * DAY);
    let mut products = [(); 4].map(|()| rig.install(0, &["user=bob", "require_proof=false"]));
    rig.call(&mut products[0], Call::Borrow { licenses: counts("BASE", 1), days: 10 }).unwrap();
    assert!(rig.gets(&mut products[1], "BASE") && !rig.gets(&mut products[2], "BASE"));
    rig.call(&mut products[1], Call::Request(Vec::new())).unwrap();
    assert!(rig.gets(&mut products[3], "BASE"));
    rig.ledger.must(Command::RemoveInstance { instance: products[0].id });
    let wrong = rig.ledger.now().0 - HOUR..rig.ledger.now().0 + 40 * DAY;
    rig.correct_clock();
    rig.synchronize();
    for (key, record) in rig.state().records().filter(|(key, _)| !matches!(key, RecordKey::Audit(_))) {
        let text = format!("{record:?}");
        let times = text.split("Millis(").skip(1).map(|rest| rest.split(')').next().unwrap().parse().unwrap());
        let is_report = matches!(key, RecordKey::Events(_)) && text.contains("TimeSetBack");
        assert_eq!(times.filter(|time| wrong.contains(time)).count(), usize::from(is_report), "{text}");
    }
    assert_eq!(rig.state().check(), Vec::<String>::new());
}

#[test]
fn turning_the_clock_back_prolongs_nothing() {
    // The term ends while the server runs, or while it is off. Central has confirmed the outage.
    let ends: [fn(&mut Rig); 2] = [
        |rig| rig.go_to(rig.now() + TERM + DAY),
        |rig| {
            rig.start_after(TERM + DAY);
            // The first one only repeats the response that was held back.
            rig.synchronize();
            rig.synchronize();
        },
    ];
    for end in ends {
        let mut rig = site();
        let request = rig.runtime.block_on(rig.upstream.request(rig.account, "admin")).unwrap();
        let held_back = rig.central.answer(&request.document).unwrap();
        let early = Millis(rig.now());
        end(&mut rig);

        assert_matches!(rig.ledger.apply_at(early, Command::AcceptClock { time: early }), Outcome::Refused(_));
        rig.ledger.apply_at(early, Command::ConfirmTime { time: early, requested: early });
        rig.ledger.apply_at(early, Command::ConfirmTime { time: Millis(rig.now()), requested: Millis(rig.now()) });
        rig.runtime.block_on(rig.upstream.import(&held_back, false, "admin")).ok();
        assert_eq!((rig.state().now().0, rig.purchased("CAD")), (rig.now(), 0));
    }
}

#[test]
fn central_sets_back_a_wrong_time_that_an_administrator_has_accepted() {
    let rig = site();
    rig.doubt_clock(300 * DAY);
    assert_eq!(rig.accept_clock(), Outcome::Done);
    rig.correct_clock();
    assert_eq!(rig.purchased("CAD"), 0);
    assert_matches!(rig.accept_clock(), Outcome::Refused(_));
    rig.synchronize();
    assert_eq!(rig.purchased("CAD"), 2);
}
