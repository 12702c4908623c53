//! Examples of identities, and of rules on each way to a seat. The model tries their combinations with the queue.

use super::*;
use MemberKind::{Host, User};
use RuleKind::{Allow, Cap, Deny, DenyUnidentified, IdleTimeout, Keep, MaxBorrow, Reserve};

fn user(name: &str) -> RuleTarget {
    RuleTarget::User(name.into())
}

/// The second license can stand in for the first.
fn with_substitute([first, second]: [u64; 2]) -> Farm {
    let mut farm = Farm::empty(DATA_VERSION, 4);
    let covered = Entitlement { covered_by: vec!["B".into()], ..seat(0, first, OverUse::Refuse) };
    farm.sell(vec![covered, seat(1, second, OverUse::Refuse), seat(2, 1, OverUse::Refuse)]);
    farm
}

impl Farm {
    fn borrows(&mut self, n: usize, wanted: Counts, user: &str) -> bool {
        self.request(n, wanted, Sender { borrow_days: Some(30), ..once(user) }, false).borrowed.contains(&true)
    }

    fn warnings(&self) -> String {
        let state = &self.server.state;
        state.allocation_rules(self.server.vas[0]).filter_map(|rule| state.rule_warning(rule)).collect()
    }
}

#[test]
fn a_host_matches_with_or_without_its_domain_in_both_directions() {
    let mut farm = Farm::with([1, 1, 1], OverUse::Refuse);
    farm.group("site", &[(Host, "lab-7.corp.example"), (Host, "cad-*.corp.example"), (Host, "*.hpc.example")]);
    let is_member = |farm: &Farm, host: &str| !farm.explain(0, |inquiry| inquiry.host = host.into()).groups.is_empty();
    assert!(["LAB-7", "lab-7.local", "lab-7.corp.example.", "cad-1"].iter().all(|host| is_member(&farm, host)));
    assert!(!["lab-70", "lab-7.other.example", "n1"].iter().any(|host| is_member(&farm, host)));
    farm.set_domains("CORP,hpc.example");
    assert!(is_member(&farm, "n1"));
}

#[test]
fn the_sites_domains_join_the_users_of_existing_rules_and_holders() {
    let mut farm = Farm::empty(DATA_VERSION, 4);
    let mut sold = Vec::from_iter((0..LICENSES).map(|n| seat(n, 9, OverUse::Refuse)));
    sold[1].policy.counted_by = CountedBy::User;
    farm.sell(sold);
    farm.allocate(0, Cap, &user("ann"), Some(4));
    farm.allocate(0, Cap, &user("CORP\\Ann"), Some(3));
    for (n, name) in ["ann", "corp\\ann", "Ann@corp.example", "ann@corp.other"].into_iter().enumerate() {
        farm.request(n, [1, 1, 0], once(name), false);
    }
    farm.set_domains("corp.example");
    assert_eq!((farm.held_under_rules(), farm.pool(1).unwrap().in_use), (vec![3], 2));
    farm.set_domains("elsewhere.example");
    assert_eq!((farm.held_under_rules(), farm.pool(1).unwrap().in_use), (vec![1], 4));
    farm.check_indexes();
}

#[test]
fn a_product_that_hides_a_name_does_not_escape_a_deny_rule_or_a_cap() {
    for (kind, count) in [(Deny, 0), (Cap, 1), (RuleKind::DenyBorrow, 0)] {
        for (missing, member) in [(User, "eve"), (Host, "lab-*")] {
            let mut farm = Farm::with([4, 1, 1], OverUse::Refuse);
            let interns = farm.group("interns", &[(missing, member)]);
            farm.allocate(ALL, kind, &interns, Some(count));
            let is_denied = |hidden: Option<MemberKind>, borrow_days| {
                let name = |part, name: &str| if hidden == Some(part) { String::new() } else { name.to_owned() };
                let describe = |inquiry: &mut Inquiry| {
                    inquiry.user = name(User, "ann");
                    inquiry.host = name(Host, "desk");
                    inquiry.borrow_days = borrow_days;
                };
                farm.explain(0, describe).denial.is_some()
            };
            let other = if missing == User { Host } else { User };
            let denials = [None, Some(other), Some(missing)].map(|hidden| is_denied(hidden, Some(3)));
            assert_eq!(denials, [false, false, true], "{kind} {member}");
            assert_eq!(is_denied(Some(missing), None), kind != RuleKind::DenyBorrow, "{kind} {member}");
        }
    }
    let mut farm = with_substitute([1, 4]);
    farm.allocate(1, Deny, &user("eve"), Some(0));
    assert_eq!([0, 1].map(|n| farm.ask_as(n, 1, "").0), [1, 0], "the rule of a substitute");
}

#[test]
fn a_product_that_bypasses_a_borrowing_period_is_reported_and_can_be_denied() {
    let mut farm = Farm::with([4, 1, 1], OverUse::Refuse);
    let interns = farm.group("interns", &[]);
    farm.allocate(0, MaxBorrow, &interns, Some(3_600));
    farm.group("interns", &[(User, "eve")]);
    assert!(farm.borrows(0, [1, 0, 0], ""));
    assert!(farm.warnings().starts_with("host-100 bypassed it"), "{}", farm.warnings());
    assert_eq!(farm.server.state.bypassed_rules(Millis(farm.server.now).plus(9 * Millis::DAY)).count(), 0);
    farm.allocate(ALL, DenyUnidentified, &RuleTarget::Everyone, Some(0));
    assert!(!farm.borrows(1, [1, 0, 0], ""));
    assert_eq!(farm.ask_as(1, 1, "").0, 1);
    assert_eq!(farm.warnings(), "");
}

#[test]
fn a_rule_knows_when_it_last_matched() {
    let mut farm = Farm::with([4, 1, 1], OverUse::Refuse);
    ["eve", "typo"].iter().for_each(|name| _ = farm.allocate(0, Deny, &user(name), Some(0)));
    for _ in 0..2 {
        farm.server.now += Millis::HOUR;
        farm.ask_as(0, 1, "Eve");
        let state = &farm.server.state;
        let matches = state.allocation_rules(farm.server.vas[0]).map(|rule| state.last_match(rule));
        assert_eq!(Vec::from_iter(matches), [Some(state.now()), None]);
    }
}

#[test]
fn a_rule_without_an_effect_says_why() {
    for (kind, target, count, words) in [
        (Allow, user("eve"), 0, "\"deny group interns\" overrides it"),
        (Reserve, RuleTarget::Label("interns".into()), 1, "not for the group"),
        (Reserve, RuleTarget::Label("eve".into()), 1, "not for the user"),
        (Cap, user("ann,bob"), 1, "several users"),
        (Deny, user("CORP\\joe"), 0, "site-domains"),
        (MaxBorrow, RuleTarget::Everyone, 31 * 86_400, "limit of 30d"),
    ] {
        let mut farm = Farm::with([4, 1, 1], OverUse::Refuse);
        let interns = farm.group("interns", &[(User, "eve")]);
        farm.allocate(ALL, Deny, &interns, Some(0));
        farm.allocate(0, kind, &target, Some(count));
        assert!(farm.warnings().contains(words), "{words}: {}", farm.warnings());
    }
}

#[test]
fn a_holder_cannot_escape_a_new_rule_by_borrowing() {
    for (kind, name, count) in [(Deny, "leo", 0), (Allow, "ann", 0), (Cap, "leo", 1), (Reserve, "ann", 1)] {
        let mut farm = Farm::empty(DATA_VERSION, 1);
        farm.buy([2, 1, 1], OverUse::Refuse);
        farm.ask_as(0, 2, "leo");
        farm.allocate(0, kind, &user(name), Some(count));
        assert_eq!((farm.borrows(0, [2, 0, 0], "leo"), farm.pool(0).unwrap().in_use), (false, 2), "{kind}");
    }
}

#[test]
fn the_rules_of_a_substitute_bind() {
    let mut farm = with_substitute([1, 4]);
    farm.allocate(1, Deny, &user("eve"), Some(0));
    farm.allocate(1, Cap, &user("bob"), Some(1));
    farm.allocate(1, Keep, &RuleTarget::Everyone, Some(3));
    assert_eq!(farm.ask_as(0, 1, "eve").0, 1);
    assert_eq!(farm.ask_as(0, 2, "eve"), (1, "deny user eve (\"B\")".into()));
    assert_eq!(farm.request(1, [1, 1, 0], once("bob"), false).held, [1, 0, 0]);
    assert_eq!([3, 2].map(|count| farm.borrows(2, [count, 0, 0], "ann")), [false, true]);
}

#[test]
fn the_reservations_of_a_substitute_leave_a_product_its_own() {
    let mut farm = with_substitute([2, 1]);
    farm.ask_as(0, 2, "joe");
    for (license, name) in [(0, "ann"), (0, "bob"), (1, "bob")] {
        assert_eq!(farm.allocate(license, Reserve, &user(name), Some(1)), Outcome::Done);
    }
    farm.ask_as(0, 1, "joe");
    assert_eq!(farm.ask_as(1, 1, "ann").0, 1);
}

#[test]
fn a_waiter_outlasts_the_gap_between_two_allow_rules() {
    let mut farm = Farm::with([1, 1, 1], OverUse::Refuse);
    ["ann", "eve", "bob"].iter().enumerate().for_each(|(n, name)| _ = farm.wait_as(n, [1, 0, 0], name));
    farm.allocate(0, Allow, &user("ann"), Some(0));
    farm.ask_as(0, 0, "ann");
    assert_eq!(farm.wait_as(2, [1, 0, 0], "bob").denials[0], Some(Denial::Queued { place: 2 }));
    assert_eq!(farm.wait_as(3, [1, 0, 0], "joe").denials[0], Some(Denial::ByRule));
    farm.allocate(0, Allow, &user("bob"), Some(0));
    assert_eq!(farm.wait_as(2, [1, 0, 0], "bob").held[0], 1);
    farm.server.now += Millis::MINUTE;
    assert_eq!(farm.wait_as(1, [1, 0, 0], "eve").denials[0], Some(Denial::ByRule));
}

#[test]
fn only_the_longest_idle_seats_that_a_waiter_needs_are_reclaimed() {
    let mut farm = Farm::with([2, 1, 1], OverUse::Allow);
    farm.allocate(ALL, IdleTimeout, &RuleTarget::Everyone, Some(60));
    (0..3).for_each(|n| _ = farm.ask_as(n, 1, "ann"));
    let chosen = |farm: &Farm, seconds: [u64; 3]| {
        let idle = (0..3)
            .map(|n| IdleSeat {
                instance: farm.products[n],
                license: farm.license(0).id,
                count: 1,
                seconds: seconds[n],
            })
            .collect();
        Vec::from_iter(
            farm.server.state.seats_to_reclaim(idle, Millis(farm.server.now)).iter().map(|seat| seat.seconds),
        )
    };
    assert_eq!(chosen(&farm, [90, 70, 80]), [0; 0]);
    // One seat is overage, so the waiter needs two.
    farm.wait_as(3, [1, 0, 0], "bob");
    assert_eq!(chosen(&farm, [90, 70, 80]), [80, 90]);
    assert_eq!(chosen(&farm, [90, 10, 10]), [0; 0]);
}

#[test]
fn each_denied_user_gets_one_idle_seat_until_the_demand_expires() {
    let mut farm = Farm::with([3, 1, 1], OverUse::Refuse);
    farm.allocate(ALL, IdleTimeout, &RuleTarget::Everyone, Some(60));
    (0..3).for_each(|n| _ = farm.ask_as(n, 1, "ann"));
    let chosen = |farm: &Farm| {
        let idle = (0..3)
            .map(|n| IdleSeat {
                instance: farm.products[n],
                license: farm.license(0).id,
                count: 1,
                seconds: 70 + n as u64,
            })
            .collect();
        Vec::from_iter(
            farm.server.state.seats_to_reclaim(idle, Millis(farm.server.now)).iter().map(|seat| seat.seconds),
        )
    };
    farm.ask_as(5, 4, "joe");
    assert_eq!(chosen(&farm), [0; 0], "no release is enough for this request");
    farm.ask_as(3, 1, "bob");
    assert_eq!(chosen(&farm), [72]);
    farm.ask_as(4, 1, "eve");
    farm.run(Command::RemoveInstance { instance: farm.products[4] });
    assert_eq!(chosen(&farm), [72, 71], "a user counts after the denied program has ended");
    farm.server.now += Millis::HOUR;
    assert_eq!(chosen(&farm), [0; 0]);
}

/// The only seat of the first product is freed. Returns what its request gets, with or without the seat in `seats`.
fn freed_and_requested(believes_in_seat: bool) -> (Farm, Response) {
    let mut farm = Farm::empty(DATA_VERSION, 2);
    farm.buy([1, 1, 1], OverUse::Refuse);
    farm.request(0, [1, 1, 0], once("ann"), false);
    assert_eq!(farm.run(Command::FreeSeat { instance: farm.products[0], license: farm.license(0).id }), Outcome::Done);
    let seats = Some(Vec::from_iter(believes_in_seat.then(|| ("A".to_owned(), 1))));
    let response = farm.request(0, [1, 1, 0], Sender { seats, ..once("ann") }, false);
    (farm, response)
}

#[test]
fn a_freed_seat_returns_only_after_a_release_or_a_restart() {
    let (mut farm, response) = freed_and_requested(true);
    assert_eq!((response.held, response.denials[0].map(|denial| denial.as_str())), ([0, 1, 0], Some("seat-freed")));
    for _ in 0..5 {
        farm.server.now += Millis::MINUTE;
        assert_eq!(farm.wait_as(0, [1, 1, 0], "ann").held, [0, 1, 0]);
    }
    assert_eq!((farm.pool(0).unwrap().unmet, farm.position(0)), (0, None));
    assert_eq!(farm.clone().ask_as(1, 1, "bob").0, 1);

    let mut later = farm.clone();
    later.server.now += 3 * Millis::MINUTE;
    assert_eq!(later.ask_as(0, 1, "ann").0, 1, "it had stopped asking");
    farm.ask_as(0, 0, "ann");
    assert_eq!(farm.ask_as(0, 1, "ann").0, 1, "it has released the license");
    assert_eq!(freed_and_requested(false).1.held, [1, 1, 0], "it had crashed");
}

/// The first license is counted by user.
fn counted_by_user(quantity: u64) -> Farm {
    let mut farm = Farm::empty(DATA_VERSION, 5);
    let mut sold = Vec::from_iter((0..LICENSES).map(|n| seat(n, quantity, OverUse::Refuse)));
    sold[0].policy.counted_by = CountedBy::User;
    farm.sell(sold);
    farm
}

#[test]
fn a_second_window_on_one_seat_leaves_the_reservation_to_the_group() {
    let mut farm = counted_by_user(3);
    let design = farm.group("design", &[(User, "ann"), (User, "bob")]);
    farm.allocate(0, Reserve, &design, Some(2));
    (0..2).for_each(|n| _ = farm.ask_as(n, 1, "ann"));
    assert_eq!(farm.held_under_rules(), [1]);
    let held = [(2, "eve"), (3, "joe"), (4, "bob")].map(|(n, name)| farm.ask_as(n, 1, name).0);
    assert_eq!(held, [1, 0, 1]);
}

/// By Hall's theorem, the unused seats are the most by which a set of reservations exceeds the seats of its products.
#[test]
fn reservations_count_shared_seats_as_the_pool_does() {
    const NAMES: [&str; 2] = ["ann", "bob"];
    let targets = [user("ann"), user("bob"), RuleTarget::Label("ann".into()), RuleTarget::Label("bob".into())];
    let mut farm = counted_by_user(30);
    let mut reserved = [0_u64; 4];
    // The user, the label and the count of each product.
    let mut products = [(0, 0, 0_u64); 5];
    let mut random = 1_u64;
    let mut below = |end: usize| {
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (random >> 33) as usize % end
    };
    for step in 0..150 {
        if below(6) == 0 {
            let rule = below(4);
            reserved[rule] = 1 + below(3) as u64;
            assert_eq!(farm.allocate(0, Reserve, &targets[rule], Some(reserved[rule])), Outcome::Done);
        } else {
            let n = below(5);
            products[n] = (below(2), below(2), below(4) as u64);
            let (user, label, count) = products[n];
            let sender = Sender { label: NAMES[label].into(), ..once(NAMES[user]) };
            assert_eq!(farm.request(n, [count, 0, 0], sender, false).held[0], count);
        }
        let excess = |set: usize| {
            let is_chosen = |rule: usize| (set >> rule) & 1 == 1 && reserved[rule] > 0;
            let matching = || products.iter().filter(|(user, label, _)| is_chosen(*user) || is_chosen(2 + label));
            let seats = |user: usize| matching().filter(|product| product.0 == user).map(|product| product.2).max();
            let total: u64 = (0..4).filter(|rule| is_chosen(*rule)).map(|rule| reserved[rule]).sum();
            total.saturating_sub((0..2).filter_map(seats).sum())
        };
        let unused = farm.server.state.reserved_unused(farm.server.vas[0], farm.license(0).id);
        assert_eq!(Some(unused), (0..16).map(excess).max(), "step {step}: {reserved:?}, {products:?}");
    }
}
