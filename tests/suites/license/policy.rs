//! The policy of a license: over-use, seats, attributes, and one answer for each license.

use fixtures::rig::*;
use fixtures::steps::steps;
use license::*;
use proptest::prelude::*;
use std::collections::BTreeMap;

/// A server with the newest data version, one account and four products. Each command is checked, and so is its image.
#[derive(Clone)]
pub struct Server {
    pub state: State,
    pub now: u64,
    pub account: AccountId,
    pub vas: [VirtualAccountId; 2],
    pub products: [InstanceId; 4],
    pub token: Digest32,
}

pub fn checked(state: &mut State, at: u64, request: &Request) -> Outcome {
    let (mut image, mut changes): (BTreeMap<_, _>, _) = (state.records().collect(), Changes::new());
    let outcome = state.apply(Stamp::at(Millis(at)), request, &mut changes);
    assert_eq!(state.check(), [""; 0], "{request:?}");
    image.retain(|key, _| !changes.contains(key));
    image.extend(changes.into_iter().filter_map(|key| Some((key.clone(), state.record(&key)?))));
    assert!(State::from_records(image) == *state, "the image differs after {request:?}");
    outcome
}

impl Server {
    /// Ten of each license are purchased. BASE has the policy.
    pub fn with(policy: Policy) -> Self {
        Self::of_version(DATA_VERSION, policy)
    }

    pub fn of_version(version: u64, policy: Policy) -> Self {
        let mut rig = Rig::of_version(version);
        let account = rig.active_account("one", catalog(10));
        let lab = VirtualAccountId(rig.created(Command::CreateVirtualAccount { account, name: "Lab".into() }));
        let va = rig.state.account(account).unwrap().default_va;
        let token = rig.token(va, 0, false);
        let products = [0, 1, 2, 3].map(|device| rig.registered(token, device, 1).instance);
        let mut server = Self { state: rig.state, now: START, account, vas: [va, lab], products, token };
        server.sell(|base| base.policy = policy);
        server
    }

    pub fn run(&mut self, command: Command) -> Outcome {
        self.state.knows(&command).unwrap();
        checked(&mut self.state, self.now, &Request { id: None, actor: "test".into(), command })
    }

    pub fn sell(&mut self, change: impl FnOnce(&mut Entitlement)) {
        let mut entitlements = catalog(10);
        entitlements[0].policy = self.state.license(self.base()).unwrap().policy.clone();
        change(&mut entitlements[0]);
        self.sell_all(entitlements);
    }

    pub fn sell_all(&mut self, entitlements: Vec<Entitlement>) {
        let Outcome::SyncBegun { seq } = self.run(Command::BeginSync { account: self.account }) else { panic!() };
        assert_eq!(self.run(complete(self.account, seq, entitlements)), Outcome::Done);
    }

    pub fn base(&self) -> LicenseId {
        self.state.license_by_tag(self.account, "BASE").unwrap().id
    }

    pub fn in_use(&self) -> u64 {
        self.vas.iter().filter_map(|va| self.state.pool(*va, self.base())).map(|pool| pool.in_use).sum()
    }

    pub fn number(&self, product: usize) -> u64 {
        self.state.instance(self.products[product]).map_or(0, Instance::number)
    }

    pub fn send(&mut self, product: usize, number: u64, usage: &[(&str, u64)], sender: Sender) -> Outcome {
        let (instance, action) = (self.products[product], authorize(usage));
        self.run(Command::Numbered { instance, number, digest: [0; 32], action, sender })
    }

    pub fn ask_as(&mut self, product: usize, usage: &[(&str, u64)], sender: Sender) -> Authorization {
        granted(self.send(product, self.number(product) + 1, usage, sender))
    }

    /// Requests BASE. Returns how many the product has then, and why it has no more.
    pub fn ask(&mut self, product: usize, count: u64) -> (u64, Option<Denial>) {
        short(&self.ask_as(product, &[("BASE", count)], holding(0)))
    }

    fn complies(&self) -> [bool; 4] {
        self.products.map(|id| self.state.authorization(id).unwrap().in_compliance())
    }

    fn silent(&mut self, product: usize, number: u64, term: u64, for_ms: u64) {
        self.run(Command::EndLeases {
            term,
            silent: vec![Silent { instance: self.products[product], number, for_ms }],
        });
    }

    /// Registers a product again, with this key and these other devices.
    pub fn register(&mut self, product: usize, key: u64, more: Vec<Device>) {
        let mut command = register(self.token, product as u64, Rig::new().certificate(key));
        if let Command::Register { devices, former_key, .. } = &mut command {
            (*devices, *former_key) = (more, Some(Rig::digest(1)));
        }
        let Outcome::Registered(registered) = self.run(command) else { panic!("not registered") };
        self.products[product] = registered.instance;
    }
}

pub fn granted(outcome: Outcome) -> Authorization {
    let Outcome::Authorized(authorization) = outcome else { panic!("{outcome:?}") };
    authorization
}

pub fn short(answer: &Authorization) -> (u64, Option<Denial>) {
    (answer.licenses.first().map_or(0, |license| license.count), answer.refused.first().map(|one| one.reason))
}

pub fn holding(seats: u64) -> Sender {
    Sender { seats: Some((seats > 0).then(|| ("BASE".into(), seats)).into_iter().collect()), ..Sender::default() }
}

pub fn seats() -> Policy {
    Policy { over_use: OverUse::Refuse, lease_seconds: 60, ..Policy::default() }
}

pub const fn because(free: u64, cause: Cause) -> Option<Denial> {
    Some(Denial::Unavailable { free, cause })
}

pub const fn only(free: u64) -> Option<Denial> {
    Some(Denial::NotEnough { free })
}

#[test]
fn a_count_is_granted_whole_or_not_at_all_and_holders_keep_theirs() {
    let mut server = Server::with(seats());
    assert_eq!([server.ask(0, 6), server.ask(1, 5), server.ask(1, 3)], [(6, None), (0, only(4)), (3, None)]);
    assert_eq!(server.ask(1, 5), (3, only(1)));
    server.sell(|base| base.terms = vec![perpetual(2)]);
    assert_eq!([server.ask(0, 6), server.ask(0, 5), server.ask(2, 1)], [(6, None), (5, None), (0, only(0))]);
}

#[test]
fn over_use_is_tolerated_up_to_its_percentage() {
    let mut server = Server::with(Policy { over_use: OverUse::Tolerate(25), ..Policy::default() });
    assert_eq!([server.ask(0, 10), server.ask(1, 3), server.ask(1, 2)], [(10, None), (0, only(2)), (2, None)]);
    assert_eq!(server.complies(), [true, false, true, true]);
}

#[test]
fn licenses_that_cover_a_limited_one_are_free_too() {
    let mut server = Server::with(seats());
    server.sell(|base| base.covered_by = vec!["ENHANCED".into()]);
    server.ask_as(1, &[("ENHANCED", 7)], Sender::default());
    assert_eq!([server.ask(0, 14), server.ask(0, 13)], [(0, only(13)), (13, None)]);
}

#[test]
fn a_refused_license_does_not_spoil_the_others() {
    let attributes = BTreeMap::from([("edition".to_owned(), "pro".to_owned())]);
    let mut server = Server::with(Policy { attributes: attributes.clone(), ..Policy::default() });
    let asked = [("BASE", 1), ("EXPORT", 1), ("TYPO", 1)];
    let answer = server.ask_as(0, &asked, Sender::default());
    assert_eq!((answer.licenses.len(), &answer.licenses[0].attributes), (1, &attributes));
    assert!(answer.refused.iter().map(|one| one.reason).eq([Denial::ExportControlled, Denial::Unknown]));
    assert_eq!(granted(server.send(0, 1, &asked, Sender::default())), answer, "a repeat");
    server.ask_as(0, &asked, Sender::default());
    assert_eq!(server.state.events(0).filter(|event| event.kind == "license-refused").count(), 1);
}

#[test]
fn only_the_product_that_over_uses_is_out_of_compliance_and_its_date_does_not_move() {
    let mut server = Server::with(Policy::default());
    server.ask(0, 8);
    let first = server.ask_as(1, &[("BASE", 5)], Sender::default()).enforce_from.unwrap();
    server.now += Millis::DAY;
    server.ask(0, 8);
    assert_eq!(server.ask_as(1, &[("BASE", 5)], Sender::default()).enforce_from, Some(first));
    assert_eq!(server.complies(), [true, false, true, true]);
    server.ask(0, 5);
    server.ask(2, 1);
    assert_eq!(server.complies(), [true, true, false, true]);
    // No product has caused this shortage.
    server.sell(|base| base.terms.clear());
    assert_eq!(server.complies(), [false, false, false, true]);
}

#[test]
fn the_over_use_of_another_product_does_not_shorten_the_time_until_enforcement() {
    let mut server = Server::with(Policy::default());
    let date =
        |server: &mut Server, product, count| server.ask_as(product, &[("BASE", count)], holding(0)).enforce_from;
    server.ask(0, 8);
    let first = date(&mut server, 1, 5);
    server.now += 10 * Millis::DAY;
    server.sell(|base| base.terms = vec![perpetual(7)]);
    let later = Some(Millis(server.now).plus(ENFORCE_AFTER));
    assert_eq!([date(&mut server, 0, 8), date(&mut server, 1, 5)], [later, first]);
    // Licenses that are taken and given back do not move it.
    server.now += Millis::DAY;
    server.ask(2, 9);
    server.ask(2, 0);
    assert_eq!(date(&mut server, 0, 8), later);
}

#[test]
fn seats_also_wait_if_the_lost_data_had_their_policy() {
    let mut server = Server::with(Policy::default());
    server.run(Command::SkipIds { ids: 100 });
    server.sell(|base| base.policy = seats());
    assert_eq!(server.ask(0, 1), (0, Some(Denial::SeatsRecovering)));
}

#[test]
fn a_seat_is_freed_only_after_its_lease_and_by_the_node_that_has_listened() {
    let mut server = Server::with(seats());
    assert_eq!(short(&server.ask_as(0, &[("BASE", 1)], Sender::default())), (0, Some(Denial::SeatsUnsupported)));
    server.ask(0, 1);
    server.sell(|base| base.policy.lease_seconds = 5);
    server.ask(0, 1);
    for (number, term, for_ms) in [(3, 0, 60_000), (2, 0, 70_000), (3, 9, 70_000)] {
        server.silent(0, number, term, for_ms);
        assert_eq!(server.in_use(), 1);
    }
    server.silent(0, 3, 0, 70_000);
    let repeated = granted(server.send(0, 3, &[("BASE", 1)], holding(0)));
    assert_eq!((server.in_use(), short(&repeated)), (0, (0, Some(Denial::SeatFreed))));
}

#[test]
fn after_a_loss_of_data_only_holders_receive_seats_for_one_lease() {
    let mut server = Server::with(seats());
    server.ask(0, 10);
    server.sell(|base| base.policy.lease_seconds = 5);
    // In the lost data, the first product has given its seats back, and the second one has taken some.
    server.run(Command::SkipIds { ids: 100 });
    assert_eq!(server.ask(0, 10), (0, Some(Denial::SeatsRecovering)));
    assert_eq!(short(&server.ask_as(1, &[("BASE", 4)], holding(4))), (4, None));
    assert_eq!(short(&server.ask_as(2, &[("BASE", 3)], holding(2))), (2, Some(Denial::SeatsRecovering)));
    server.now += Seat::patience(5);
    assert_eq!(server.ask(0, 4), (0, Some(Denial::SeatsRecovering)), "holders have the longer lease");
    server.now += Seat::patience(60);
    assert_eq!(server.ask(0, 4), (4, None));
}

#[test]
fn a_license_that_becomes_a_seat_is_freed_only_when_its_product_knows_of_the_lease() {
    let mut server = Server::with(Policy::default());
    server.ask(0, 1);
    server.sell(|base| base.policy = seats());
    for (number, named, left) in [(2, 0, 1), (3, 1, 0)] {
        server.ask_as(0, &[("BASE", 1)], holding(named));
        server.silent(0, number, 0, 70_000);
        assert_eq!(server.in_use(), left);
    }
}

#[test]
fn seats_that_are_still_held_after_their_transfer_cover_nothing() {
    let mut server = Server::with(seats());
    server.ask(0, 10);
    let (mut all, account, [from, to]) = (catalog(10), server.account, server.vas);
    (all[0].policy, all[1].policy, all[1].covered_by) = (seats(), seats(), vec!["BASE".into()]);
    all[1].terms.clear();
    server.run(Command::BeginSync { account });
    server.run(complete(account, 2, all));
    server.run(Command::TransferLicense { license: server.base(), from, to, quantity: 10 });
    server.run(Command::TransferInstance { instance: server.products[1], to });
    assert_eq!(short(&server.ask_as(1, &[("LIFECYCLE", 1)], holding(0))), (0, because(0, Cause::HeldAfterTransfer)));
}

#[test]
fn a_reinstalled_device_spends_no_second_use_of_its_token() {
    let mut server = Server::with(Policy::default());
    server.register(0, 2, vec![]);
    assert_eq!(server.state.token_by_hash(&server.token).unwrap().uses, 4);
}

impl Server {
    pub fn borrow(&mut self, product: usize, count: u64, days: u64) -> Authorization {
        self.ask_as(product, &[("BASE", count)], Sender { borrow_days: Some(days), ..holding(0) })
    }

    /// Requests BASE with this name as the user and the label.
    pub fn ask_for(&mut self, product: usize, name: &str, count: u64) -> (u64, Option<Denial>) {
        short(&self.ask_as(product, &[("BASE", count)], Sender { user: name.into(), label: name.into(), ..holding(0) }))
    }

    pub fn rule(&mut self, rule: SeatRule, name: &str, count: u64) -> bool {
        self.run(Command::SetSeatRule {
            va: self.vas[0],
            license: self.base(),
            rule,
            name: name.into(),
            count: Some(count),
        }) == Outcome::Done
    }

    pub fn in_use_after(&mut self, ms: u64) -> u64 {
        self.now += ms;
        self.run(Command::PassTime);
        self.in_use()
    }
}

#[test]
fn only_its_date_or_the_product_frees_a_borrowed_seat() {
    let mut server = Server::with(seats());
    assert_eq!(short(&server.borrow(0, 4, 5)), (0, Some(Denial::NotBorrowable)));
    server.sell(|base| base.policy.borrow_days = Some(200));
    let until = Millis(server.now + 200 * Millis::DAY);
    assert_eq!(
        [server.borrow(0, 4, 300).expires, server.borrow(0, 4, 1).expires, server.borrow(1, 3, 200).expires],
        [until; 3]
    );
    server.silent(0, 3, 0, u64::MAX);
    server.run(Command::FreeSeat { instance: server.products[0], license: server.base() });
    server.run(Command::SkipIds { ids: 100 });
    assert!(server.state.alerts().any(|alert| alert.message.contains("Up to 10 licenses")));
    server.run(Command::RemoveInstance { instance: server.products[1] });
    assert_eq!(server.in_use_after(200 * Millis::DAY), 7);
    assert_eq!(server.in_use_after(BORROW_MARGIN), 0);
    assert!(
        server
            .state
            .failures(server.state.instance(server.products[0]).unwrap())
            .all(|kind| kind != AlertKind::FailedToConnect)
    );
}

#[test]
fn a_lost_answer_frees_no_plain_license_that_the_product_still_uses() {
    let mut server = Server::with(Policy { borrow_days: Some(7), ..Policy::default() });
    server.ask_for(0, "", 1);
    server.borrow(0, 1, 30);
    server.borrow(1, 2, 30);
    assert_eq!([server.in_use_after(30 * Millis::DAY), server.in_use_after(BORROW_MARGIN)], [1, 0]);
}

#[test]
fn a_new_registration_or_a_plain_request_does_not_change_what_is_borrowed() {
    let mut server = Server::with(Policy::default());
    server.ask(0, 10);
    server.ask(1, 5);
    assert_eq!(server.borrow(1, 5, 9).expires.0, server.now + 9 * Millis::DAY);
    assert_eq!(server.ask(1, 6), (5, Some(Denial::AlreadyBorrowed)));
    server.register(1, 2, vec![]);
    assert_eq!((server.in_use(), server.complies()), (15, [true; 4]));
}

#[test]
fn the_over_use_of_a_user_stays_with_that_user() {
    let mut server = Server::with(Policy { counted_by: CountedBy::User, ..Policy::default() });
    for (product, user, count) in [(0, "ann", 10), (1, "bob", 1), (2, "bob", 1), (1, "bob", 0)] {
        server.ask_for(product, user, count);
    }
    assert_eq!(server.complies(), [true, true, false, true]);
}

#[test]
fn a_user_is_counted_once() {
    let mut server = Server::with(Policy { counted_by: CountedBy::User, ..seats() });
    assert_eq!(server.ask(0, 1), (0, Some(Denial::UserMissing)));
    assert_eq!(
        [server.ask_for(0, "ann", 8), server.ask_for(1, "ann", 9), server.ask_for(2, "bob", 2)],
        [(8, None), (9, None), (0, only(1))]
    );
    assert_eq!(server.ask_for(1, "bob", 9), (0, only(2)), "bob does not inherit what ann had");
    server.ask_for(1, "ann", 3);
    server.ask_for(0, "ann", 0);
    assert_eq!(server.in_use(), 3);
}

#[test]
fn two_products_on_one_device_are_counted_once() {
    let mut server = Server::with(Policy { counted_by: CountedBy::Device, ..seats() });
    let mut second = register(server.token, 0, Rig::new().certificate(9));
    if let Command::Register { udi, .. } = &mut second {
        udi.pid = "OTHER".into();
    }
    let Outcome::Registered(second) = server.run(second) else { panic!() };
    server.products[1] = second.instance;
    assert_eq!([server.ask(0, 10), server.ask(1, 10), server.ask(2, 1)], [(10, None), (10, None), (0, only(0))]);
}

#[test]
fn reservations_and_caps_hold() {
    let mut server = Server::with(seats());
    assert!(server.rule(SeatRule::Reservation, "ann", 6) && !server.rule(SeatRule::Reservation, "bob", 5));
    assert_eq!(
        [server.ask(0, 5), server.ask_for(1, "ann", 2), server.ask(0, 4)],
        [(0, because(4, Cause::Reserved)), (2, None), (4, None)]
    );
    assert_eq!(server.ask_for(1, "bob", 2), (0, because(0, Cause::Reserved)));
    assert!(server.rule(SeatRule::Cap, "*", 3));
    assert_eq!(server.ask(3, 1), (0, Some(Denial::UserMissing)));
    assert_eq!(
        [server.ask_for(1, "ann", 2), server.ask_for(2, "ann", 2)],
        [(2, None), (0, Some(Denial::UserCapped { cap: 3 }))]
    );
    assert!(server.rule(SeatRule::Cap, "ann", 6));
    assert_eq!(server.ask_for(2, "ann", 4), (4, None));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_transfer_lets_products_hold_more_than_is_purchased(steps in prop::collection::vec((0..8u8, 0..4usize, 0..8u64), 60)) {
        let mut server = Server::with(seats());
        for (what, product, count) in steps {
            let (instance, license, side) = (server.products[product], server.base(), count as usize % 2);
            let (from, to) = (server.vas[side], server.vas[1 - side]);
            match what {
                0 => _ = server.run(Command::TransferInstance { instance, to }),
                1 => _ = server.run(Command::TransferLicense { license, from, to, quantity: count }),
                2 => _ = server.run(Command::FreeSeat { instance, license }),
                3 => server.sell(|base| base.terms[0].start = Millis(count)),
                _ => _ = server.ask(product, count),
            }
            prop_assert!(server.in_use() <= 10);
        }
    }

    #[test]
    fn shared_and_borrowed_licenses_add_up(steps in prop::collection::vec((0..16u8, 0..4usize, 0..8u64, 0..3usize), 100)) {
        let mut server = Server::with(Policy { counted_by: CountedBy::User, borrow_days: Some(3), ..Policy::default() });
        for (what, product, count, pick) in steps {
            let (instance, name) = (server.products[product], ["ann", "bob", ""][pick]);
            match what {
                0 => _ = server.run(Command::TransferInstance { instance, to: server.vas[pick % 2] }),
                1 => server.sell(|base| base.policy.counted_by = CountedBy::ALL[pick]),
                2 => server.sell(|base| base.policy.over_use = [OverUse::Allow, OverUse::Refuse][pick % 2]),
                3 => server.sell(|base| base.policy.lease_seconds = pick as u64 * 60),
                4 => _ = server.rule([SeatRule::Cap, SeatRule::Reservation][product % 2], name, count),
                5 => _ = server.in_use_after(Millis::DAY),
                6 if count == 0 => _ = server.run(Command::RemoveInstance { instance }),
                _ => {
                    let borrow_days = (what > 12).then_some(count % 3);
                    let sender = Sender { user: name.into(), label: name.into(), borrow_days, ..holding(0) };
                    server.send(product, server.number(product) + 1, &[("BASE", count)], sender);
                }
            }
        }
    }

    #[test]
    fn random_commands_keep_the_state_consistent_under_each_policy(steps in steps(120), first in 0..6usize) {
        let mut rig = lively();
        steps.iter().for_each(|step| rig.step(step).unwrap());
        let mut state = State::default();
        for (at, mut request) in rig.past {
            match &mut request.command {
                Command::ActivateAccount { entitlements, .. } | Command::CompleteSync { entitlements, .. } => {
                    for (n, license) in (first..).zip(entitlements) {
                        license.policy.over_use = [OverUse::Allow, OverUse::Tolerate(50), OverUse::Refuse][n % 3];
                        license.policy.lease_seconds = n as u64 % 2 * 60;
                        license.policy.counts_runs = n % 4 == 1;
                    }
                }
                Command::Numbered { sender, number, .. } => {
                    *sender = Sender { run_lease: if number.is_multiple_of(3) { 0 } else { 60 }, ..holding(0) };
                }
                _ => {}
            }
            checked(&mut state, at, &request);
        }
    }
}
