//! A license with a holding time stays with its user.

mod model;

use super::policy::{Server, because, holding, seats, short};
use fixtures::rig::*;
use license::*;
use std::assert_matches;

const DAY: u64 = Millis::DAY;
const HOLD_DAYS: u64 = 10;
const ASSIGNED: (u64, Option<Denial>) = (0, because(0, Cause::Assigned));

fn named() -> Policy {
    Policy { counted_by: CountedBy::User, hold_days: HOLD_DAYS, borrow_days: Some(30), ..seats() }
}

fn with_and_without_lease() -> [Policy; 2] {
    [named(), Policy { lease_seconds: 0, ..named() }]
}

fn sender(user: &str) -> Sender {
    Sender { user: user.into(), ..holding(0) }
}

fn ask(server: &mut Server, product: usize, user: &str, count: u64) -> (u64, Option<Denial>) {
    short(&server.ask_as(product, &[("BASE", count)], sender(user)))
}

fn wait(server: &mut Server, product: usize, user: &str, count: u64) -> (u64, Option<Denial>) {
    short(&server.ask_as(product, &[("BASE", count)], Sender { waits: true, ..sender(user) }))
}

/// The user starts a product and exits it.
#[track_caller]
fn use_once(server: &mut Server, user: &str, count: u64) {
    assert_eq!(ask(server, 0, user, count), (count, None), "{user}");
    ask(server, 0, user, 0);
}

fn pass(server: &mut Server, ms: u64) {
    server.now += ms;
    server.run(Command::PassTime);
}

fn free(server: &mut Server, user: &str) -> Outcome {
    let va = server.vas[0];
    let name = server.state.named_user_called(va, server.base(), user).unwrap().id;
    server.run(Command::FreeName { va, name })
}

fn is_freed(server: &mut Server, user: &str) -> bool {
    free(server, user) == Outcome::Done
}

fn names(server: &Server) -> Vec<(&str, u64)> {
    server.state.named_users(server.vas[0], server.base()).map(|name| (name.user(), name.count)).collect()
}

fn set_rule(server: &mut Server, kind: RuleKind, target: RuleTarget, count: u64) {
    let command =
        Command::SetAllocationRule { va: server.vas[0], license: server.base(), kind, target, count: Some(count) };
    assert_eq!(server.run(command), Outcome::Done);
}

fn group(server: &mut Server, users: &[&str]) -> RuleTarget {
    let add = users.iter().map(|user| (MemberKind::User, (*user).to_owned())).collect();
    let command =
        Command::ChangeGroup { va: server.vas[0], name: "design".into(), add, remove: vec![], replace: false };
    let Outcome::Created(id) = server.run(command) else { panic!("no group") };
    RuleTarget::Group(GroupId(id))
}

fn transfer(server: &mut Server, vas: [VirtualAccountId; 2], quantity: u64) {
    assert_eq!(server.run(Command::transfer(server.base(), vas, quantity, None)), Outcome::Done);
}

fn erase(server: &mut Server, user: &str) {
    let UserTraces { records, hosts, .. } = server.state.user_traces(user).unwrap();
    for (number, records) in records.chunks(20).enumerate() {
        let records = records.to_vec();
        let command = Command::EraseUser { user: user.into(), records, is_continued: number > 0, hosts: hosts.clone() };
        assert_eq!(server.run(command), Outcome::Done);
    }
}

/// Sells `lasting` licenses, and `ending` ones that stop after a day.
fn sell_with_reduction(server: &mut Server, lasting: u64, ending: u64) {
    let end = Some(Millis(server.now + DAY));
    server.sell(|base| {
        base.policy.grace_days = Some(0);
        base.terms = vec![perpetual(lasting), Term { end, ..perpetual(ending) }];
    });
}

#[test]
fn four_people_cannot_take_turns_with_two_licenses() {
    for policy in with_and_without_lease() {
        let mut server = Server::with(policy);
        server.sell(|base| base.terms = vec![perpetual(2)]);
        use_once(&mut server, "ann", 1);
        use_once(&mut server, "bob", 1);
        pass(&mut server, 3 * HOLD_DAYS * DAY);
        assert_eq!([ask(&mut server, 0, "cy", 1), wait(&mut server, 1, "dee", 1)], [ASSIGNED; 2]);
        assert_eq!(server.state.waiters().count(), 0);
        assert_eq!(ask(&mut server, 0, "", 1), (0, Some(Denial::UserMissing)));
        assert_eq!([ask(&mut server, 2, "Ann", 1), wait(&mut server, 3, "ann", 1)], [(1, None); 2]);
        assert_eq!(ask(&mut server, 3, "cy", 1), ASSIGNED, "a product takes nothing along to its next user");
        assert_eq!((names(&server), server.in_use()), (vec![("ann", 1), ("bob", 1)], 2));
    }
}

#[test]
fn a_denied_user_is_not_told_to_try_again() {
    let mut server = Server::with(named());
    use_once(&mut server, "ann", 10);
    let denied = server.ask_as(1, &[("BASE", 1)], sender("bob")).refused.remove(0);
    let product = server.state.instance(server.products[1]).unwrap();
    // With this cause, a checkout shows the server's text.
    assert_eq!(server.state.denial_cause(product, &denied), Some("other"));
    assert!(server.state.denial_text(product, &denied).contains("assigned to named users; ask an administrator"));
}

#[test]
fn a_name_is_freed_after_its_holding_time_unless_it_is_in_use() {
    let mut server = Server::with(named());
    let until = Millis(server.now + HOLD_DAYS * DAY);
    use_once(&mut server, "ann", 10);
    pass(&mut server, HOLD_DAYS * DAY - 1);
    assert_matches!(free(&mut server, "ann"), Outcome::Refused(refusal) if refusal.message.contains(&until.day()));
    pass(&mut server, 1);

    server.ask_as(0, &[("BASE", 1)], Sender { borrow_days: Some(2), ..sender("ann") });
    assert!(!is_freed(&mut server, "ann"));
    server.run(Command::RemoveInstance { instance: server.products[0] });
    assert!(!is_freed(&mut server, "ann"), "the removed product still has its borrowed license");
    pass(&mut server, 4 * DAY);
    assert!(is_freed(&mut server, "ann"));
    assert_eq!(server.state.audit(0).last().unwrap().action, "name-free");
    assert_eq!(ask(&mut server, 1, "bob", 10), (10, None));
}

#[test]
fn names_follow_the_present_policy() {
    let mut server = Server::with(Policy { hold_days: 0, ..named() });
    ask(&mut server, 1, "bob", 2);
    server.sell(|base| base.policy = named());
    ask(&mut server, 1, "bob", 2);
    use_once(&mut server, "ann", 1);
    assert_eq!(names(&server), [("ann", 1), ("bob", 2)]);

    pass(&mut server, HOLD_DAYS * DAY);
    server.sell(|base| base.policy.hold_days = HOLD_DAYS + 1);
    assert!(!is_freed(&mut server, "ann"));
    server.sell(|base| base.policy.hold_days = 1);
    assert!(is_freed(&mut server.clone(), "ann"));

    for policy in [Policy { hold_days: 0, ..named() }, Policy { counted_by: CountedBy::Instance, ..named() }] {
        let mut server = server.clone();
        server.sell(|base| base.policy = policy);
        assert_eq!((names(&server), server.in_use()), (vec![], 2), "Bob's product keeps its seats");
        assert_eq!(ask(&mut server, 2, "cy", 8), (8, None));
    }
}

#[test]
fn after_a_reduction_the_oldest_names_keep_working_and_the_surplus_is_freed_at_once() {
    for policy in with_and_without_lease() {
        let mut server = Server::with(policy);
        sell_with_reduction(&mut server, 2, 2);
        let users = ["dee", "cy", "bob", "ann"];
        for (product, user) in users.into_iter().enumerate() {
            ask(&mut server, product, user, 1);
        }
        pass(&mut server, 2 * DAY);
        // First while they run, and then at their next start.
        for _ in 0..2 {
            assert_eq!([0, 1, 2, 3].map(|product| ask(&mut server, product, users[product], 1).0), [1, 1, 0, 0]);
            for (product, user) in users.into_iter().enumerate() {
                ask(&mut server, product, user, 0);
            }
        }
        assert_eq!(["dee", "bob", "cy"].map(|user| is_freed(&mut server, user)), [true, true, false]);
        assert_eq!(ask(&mut server, 3, "ann", 1), (1, None));
    }
}

#[test]
fn many_names_keep_their_order_and_end_with_the_policy() {
    let mut server = Server::with(named());
    sell_with_reduction(&mut server, 66, 4);
    for number in 0..70 {
        ask(&mut server, 0, &format!("user-{number}"), 1);
    }
    pass(&mut server, 2 * DAY);
    assert_eq!(["user-0", "user-65", "user-66"].map(|user| ask(&mut server, 0, user, 1).0), [1, 1, 0]);
    server.sell(|base| base.policy.hold_days = 0);
    pass(&mut server, 1);
    assert_eq!(server.in_use(), 0);
}

#[test]
fn overage_stays_with_its_user_and_frees_no_name() {
    let mut server = Server::with(Policy { over_use: OverUse::Tolerate(20), ..named() });
    use_once(&mut server, "ann", 10);
    use_once(&mut server, "bob", 1);
    assert_eq!(["ann", "bob"].map(|user| is_freed(&mut server, user)), [false; 2]);
    assert!(server.ask_as(1, &[("BASE", 10)], sender("ann")).in_compliance());
    assert!(!server.ask_as(2, &[("BASE", 1)], sender("bob")).in_compliance());
}

#[test]
fn a_transfer_of_licenses_frees_no_name() {
    let mut server = Server::with(named());
    let [default, lab] = server.vas;
    use_once(&mut server, "ann", 10);
    transfer(&mut server, [default, lab], 5);
    assert!(!is_freed(&mut server, "ann"));
    server.run(Command::TransferInstance { instance: server.products[1], to: lab });
    assert_eq!([ask(&mut server, 1, "bob", 1).0, wait(&mut server, 1, "bob", 1).0], [0, 0]);
    assert_eq!(server.state.waiters().count(), 0);
}

#[test]
fn a_user_moves_to_another_virtual_account_with_product_and_license() {
    let mut server = Server::with(named());
    let [default, lab] = server.vas;
    ask(&mut server, 0, "ann", 10);
    server.run(Command::TransferInstance { instance: server.products[0], to: lab });
    assert_eq!(server.state.named_user_count(lab, server.base()), 1);
    transfer(&mut server, [default, lab], 10);
    assert!(is_freed(&mut server, "ann"));
    assert_eq!((ask(&mut server, 0, "ann", 10), server.in_use()), ((10, None), 10));
}

#[test]
fn a_virtual_account_is_deleted_only_after_the_holding_time() {
    let mut server = Server::with(named());
    let [default, lab] = server.vas;
    let instance = server.products[0];
    transfer(&mut server, [default, lab], 1);
    server.run(Command::TransferInstance { instance, to: lab });
    use_once(&mut server, "ann", 1);
    server.run(Command::TransferInstance { instance, to: default });
    transfer(&mut server, [lab, default], 1);
    let outcome = server.run(Command::DeleteVirtualAccount { va: lab });
    assert_matches!(outcome, Outcome::Refused(Refusal { reason: Reason::NotEmpty, .. }));
    pass(&mut server, HOLD_DAYS * DAY);
    assert_eq!(server.run(Command::DeleteVirtualAccount { va: lab }), Outcome::Done);
    assert_eq!(ask(&mut server, 0, "bob", 10), (10, None));
}

#[test]
fn an_account_is_deleted_with_its_names() {
    let mut server = Server::with(named());
    let account = server.account;
    use_once(&mut server, "ann", 1);
    for instance in server.products {
        server.run(Command::RemoveInstance { instance });
    }
    server.run(Command::DeactivateAccount { account, reason: "closed".into() });
    assert_eq!(server.run(Command::AbandonAccount { account }), Outcome::Done);
    assert!(server.state.records().all(|(_, record)| !matches!(record, Record::NamedUser(_))));
}

#[test]
fn names_follow_the_domains_of_the_site() {
    let mut server = Server::with(named());
    ask(&mut server, 1, "CORP\\ann", 3);
    ask(&mut server, 2, "CORP\\bob", 5);
    use_once(&mut server, "ann", 2);
    let mut settings = server.state.settings().clone();
    settings.named.insert(Settings::SITE_DOMAINS.into(), "corp.example".into());
    server.run(Command::SetSettings { settings });
    assert_eq!((names(&server), server.in_use()), (vec![("CORP\\ann", 3), ("CORP\\bob", 5)], 8));
    assert_eq!(server.state.pool(server.vas[0], server.base()).unwrap().shortages, 0, "nobody has counted twice");
    assert_eq!(ask(&mut server, 3, "bob@corp.example", 5), (5, None));
}

#[test]
fn rules_assign_names_beforehand() {
    let mut server = Server::with(named());
    server.sell(|base| base.terms = vec![perpetual(2)]);
    let mut by_allow_rule = server.clone();

    set_rule(&mut server, RuleKind::Reserve, RuleTarget::User("ann".into()), 1);
    use_once(&mut server, "bob", 1);
    assert_eq!([ask(&mut server, 1, "cy", 1).0, wait(&mut server, 1, "cy", 1).0], [0, 0]);
    assert_eq!(server.state.waiters().count(), 0);
    use_once(&mut server, "ann", 1);

    let design = group(&mut by_allow_rule, &["ann", "bob"]);
    set_rule(&mut by_allow_rule, RuleKind::Allow, design, 0);
    assert_eq!(ask(&mut by_allow_rule, 1, "cy", 1), (0, Some(Denial::ByRule)));
    use_once(&mut by_allow_rule, "ann", 1);
    assert_eq!(names(&by_allow_rule), [("ann", 1)]);
}

#[test]
fn a_name_fills_the_reservation_and_the_cap_of_its_group() {
    let mut server = Server::with(named());
    use_once(&mut server, "ann", 2);
    let design = group(&mut server, &["ann", "bob"]);
    set_rule(&mut server, RuleKind::Reserve, design.clone(), 3);
    set_rule(&mut server, RuleKind::Cap, design, 3);
    assert_eq!(ask(&mut server, 1, "bob", 2), (0, Some(Denial::UserCapped { cap: 3 })));
    assert_eq!([ask(&mut server, 2, "cy", 8).0, ask(&mut server, 2, "cy", 7).0], [0, 7]);
    assert_eq!([ask(&mut server, 0, "ann", 2), ask(&mut server, 1, "bob", 1)], [(2, None), (1, None)]);
}

#[test]
fn a_reservation_has_a_warning_while_names_have_its_licenses() {
    let mut server = Server::with(named());
    let warnings = |server: &Server| {
        server.state.allocation_rules(server.vas[0]).filter_map(|rule| server.state.name_warning(rule)).count()
    };
    use_once(&mut server, "ann", 9);
    use_once(&mut server, "bob", 1);
    set_rule(&mut server, RuleKind::Reserve, RuleTarget::User("ann".into()), 1);
    assert_eq!(warnings(&server), 0, "her name fills it");
    set_rule(&mut server, RuleKind::Reserve, RuleTarget::User("cy".into()), 1);
    assert_eq!((warnings(&server), ask(&mut server, 1, "cy", 1).0), (1, 0));

    pass(&mut server, (HOLD_DAYS + 1) * DAY);
    assert!(is_freed(&mut server, "bob"));
    assert_eq!((warnings(&server), ask(&mut server, 1, "cy", 1).0), (0, 1));
}

#[test]
fn a_waiter_for_a_substitute_leaves_the_queue_when_names_have_taken_it() {
    let mut server = Server::with(named());
    let mut sold = catalog(1);
    sold[0].policy = named();
    sold[0].covered_by = vec!["ENHANCED".into()];
    sold[3].policy = seats();
    server.sell_all(sold);
    use_once(&mut server, "ann", 1);
    server.ask_as(0, &[("ENHANCED", 1)], holding(0));
    assert_eq!(wait(&mut server, 1, "bob", 1), (0, Some(Denial::Queued { place: 1 })));
    assert_eq!(wait(&mut server, 2, "cy", 1), (0, Some(Denial::Queued { place: 2 })));
    assert_eq!(wait(&mut server, 3, "ann", 1), (1, None), "a named user waits for nobody");

    server.ask_as(0, &[], holding(0));
    assert_eq!(wait(&mut server, 1, "bob", 1), (1, None));
    assert_eq!(server.state.waits_at(server.products[2], Millis(server.now)), None);
    assert_eq!(wait(&mut server, 2, "cy", 1), ASSIGNED);
}

#[test]
fn erasure_removes_the_name_and_frees_nothing_early() {
    let mut server = Server::with(named());
    let remaining = |server: &Server| server.state.user_traces("ann").unwrap().remaining;
    ask(&mut server, 0, "ann", 10);
    erase(&mut server, "ann");
    assert!(remaining(&server).contains_key(&Trace::NamedUsers), "her product still runs");

    ask(&mut server, 0, "", 0);
    pass(&mut server, 3 * DAY);
    erase(&mut server, "ann");
    assert_eq!(names(&server), [("", 10)]);
    assert!(!remaining(&server).contains_key(&Trace::NamedUsers));
    assert!(server.state.charges(0..=server.state.today()).all(|charge| charge.payer.user.is_empty()));
    assert_eq!(ask(&mut server, 1, "bob", 1), ASSIGNED);

    let va = server.vas[0];
    let name = server.state.named_users(va, server.base()).next().unwrap().id;
    assert_matches!(server.run(Command::FreeName { va, name }), Outcome::Refused(_));
    pass(&mut server, HOLD_DAYS * DAY);
    assert_eq!(server.run(Command::FreeName { va, name }), Outcome::Done);
}

#[test]
fn a_clock_that_was_ahead_does_not_prolong_the_holding_time() {
    let mut server = Server::with(named());
    let time = Millis(server.now);
    // The clock is behind, and is then set too far ahead.
    for now in [0, time.0 + 20 * DAY] {
        server.now = now;
        server.run(Command::PassTime);
    }
    use_once(&mut server, "ann", 1);
    server.now = time.0;
    assert_eq!(server.run(Command::AcceptClock { time }), Outcome::Done);
    pass(&mut server, HOLD_DAYS * DAY);
    assert!(is_freed(&mut server, "ann"));
}

#[test]
fn a_user_is_charged_for_the_whole_assignment_of_a_seat() {
    let mut server = Server::with(named());
    ask(&mut server, 0, "ann", 2);
    pass(&mut server, Millis::HOUR);
    ask(&mut server, 0, "ann", 0);
    pass(&mut server, 3 * Millis::HOUR);
    let running: u64 = server.state.seat_use(0).map(|sum| sum.held).sum();
    let charges = server.state.charges(0..=server.state.today());
    let idle: u64 = charges.filter(|charge| charge.payer.user == "ann").map(|charge| charge.held).sum();
    assert_eq!([running, idle], [2 * Millis::HOUR, 6 * Millis::HOUR]);
}

#[test]
fn the_advice_counts_idle_names_as_needed() {
    for policy in with_and_without_lease() {
        let mut server = Server::with(policy);
        use_once(&mut server, "ann", 4);
        use_once(&mut server, "bob", 3);
        pass(&mut server, 35 * DAY);
        let license = server.state.license(server.base()).unwrap();
        assert_eq!(server.state.requirement(server.vas[0], license).quantity, 7);
    }
}
