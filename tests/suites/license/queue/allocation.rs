//! Examples of groups and allocation rules. The model tries their combinations with the queue.

use super::*;
use MemberKind::{Host, Subnet, User};
use RuleKind::{Allow, Cap, Deny, Reserve};

impl Farm {
    /// Requests seats of the first license. Returns how many the product has then, and the rule that has denied more.
    pub(super) fn ask_as(&mut self, n: usize, count: u64, user: &str) -> (u64, String) {
        let held = self.request(n, [count, 0, 0], once(user), false).held[0];
        let state = &self.server.state;
        let demand =
            state.unmet_demands_of(state.instance(self.products[n]).unwrap()).find(|demand| demand.is_standing);
        (held, demand.and_then(|demand| demand.rule.clone()).unwrap_or_default())
    }

    pub(super) fn refusal(&mut self, command: Command) -> String {
        let Outcome::Refused(refusal) = self.run(command) else { panic!("not refused") };
        refusal.message
    }

    pub(super) fn held_under_rules(&self) -> Vec<u64> {
        let state = &self.server.state;
        state.allocation_rules(self.server.vas[0]).map(|rule| state.held_under(rule)).collect()
    }
}

fn id(target: &RuleTarget) -> GroupId {
    let RuleTarget::Group(id) = target else { panic!() };
    *id
}

#[test]
fn a_denial_by_a_rule_does_not_block_the_license() {
    for (kind, user, count) in [(Deny, "eve", 0), (Allow, "ann", 0), (Cap, "eve", 0), (Reserve, "ann", 4)] {
        let mut farm = Farm::with([4, 1, 1], OverUse::Refuse);
        farm.allocate(0, kind, &RuleTarget::User(user.into()), Some(count));
        assert_eq!(farm.ask_as(0, 1, "eve").0, 0);
        assert_eq!(farm.server.state.blocked_licenses(farm.server.vas[0]).count(), 0, "{kind}");
    }
}

#[test]
fn deny_wins_and_a_denial_names_its_rule() {
    let mut farm = Farm::with([4, 1, 1], OverUse::Allow);
    let design = farm.group("Design", &[(User, "Ann"), (User, "bob"), (User, "Mu\u{308}ller")]);
    farm.allocate(0, Allow, &design, Some(0));
    farm.allocate(0, Cap, &design, Some(2));
    farm.allocate(0, Deny, &RuleTarget::User("Bob".into()), Some(0));
    assert_eq!(farm.ask_as(0, 1, "ANN").0, 1);
    assert_eq!(farm.ask_as(1, 1, "bob"), (0, "deny user Bob".into()));
    assert_eq!(farm.ask_as(2, 1, ""), (0, "only allow group Design".into()));
    assert_eq!(farm.ask_as(3, 2, "MÜLLER"), (0, "cap group Design at 2".into()));
    assert!(
        farm.server
            .state
            .events(0)
            .any(|event| event.message.contains("(user bob)") && event.message.ends_with("Rule: deny user Bob."))
    );
    for (kind, name) in [(Deny, "a,b"), (Deny, "student*"), (Deny, "@users.txt"), (Allow, "bob")] {
        assert_ne!(farm.allocate(0, kind, &RuleTarget::User(name.into()), Some(0)), Outcome::Done, "{name}");
    }
    // A seat does not pass to another user.
    assert_eq!(farm.ask_as(0, 1, "bob").0, 0);
    assert!(farm.refusal(Command::DeleteGroup { group: id(&design) }).contains("cap group Design at 2"));
}

#[test]
fn hosts_and_addresses_match_as_administrators_write_them() {
    let mut farm = Farm::with([1, 1, 1], OverUse::Refuse);
    let members = [
        (Host, "WS1"),
        (Host, "lab-*"),
        (Host, "*.hpc.example.com."),
        (Subnet, "192.0.2.*"),
        (Subnet, "2001:DB8::/32"),
        (Subnet, "198.51.100.7"),
    ];
    farm.group("site", &members);
    for (host, is_member) in [
        ("ws1.example.com", true),
        ("ws10", false),
        ("LAB-7", true),
        ("lab", false),
        ("n1.HPC.example.com", true),
        ("läb-ü", false),
    ] {
        assert_eq!(
            farm.explain(0, |inquiry| inquiry.host = host.into()).groups.len(),
            usize::from(is_member),
            "{host}"
        );
    }
    for (address, is_member) in [
        ("192.0.2.255", true),
        ("192.0.3.1", false),
        ("::ffff:192.0.2.1", true),
        ("2001:db8::1", true),
        ("198.51.100.7", true),
        ("198.51.100.70", false),
    ] {
        assert_eq!(
            farm.explain(0, |inquiry| inquiry.address = address.into()).groups.len(),
            usize::from(is_member),
            "{address}"
        );
    }
    for (kind, text, advice) in [
        (Subnet, "192.0.2.7/24", "192.0.2.0/24 or 192.0.2.7"),
        (Subnet, "192.*.2.1", "not a subnet"),
        (Host, "192.0.2.*", "as a subnet"),
        (Host, "*lab*", "use one"),
        (User, "a*", "each user"),
        (User, "CN=Ann", "login name"),
        (Host, "n[1-4]", "with commas"),
        (User, " ", "1 to 128"),
    ] {
        let add = vec![(User, "ann".into()), (kind, text.into())];
        let message = farm.refusal(Command::ChangeGroup {
            va: farm.server.vas[0],
            name: "new".into(),
            add,
            remove: Vec::new(),
            replace: false,
        });
        assert!(message.contains(advice), "{message}");
    }
    assert_eq!(farm.server.state.allocation_groups(farm.server.vas[0]).count(), 1);
}

#[test]
fn a_member_of_two_groups_leaves_each_reservation_usable() {
    for other in ["bob", "eve"] {
        let mut farm = Farm::with([2, 1, 1], OverUse::Refuse);
        for name in ["bob", "eve"] {
            let group = farm.group(name, &[(User, "ann"), (User, name)]);
            farm.allocate(0, Reserve, &group, Some(1));
        }
        assert_eq!(farm.ask_as(0, 1, "ann").0, 1);
        assert_eq!(farm.ask_as(1, 1, "joe"), (0, "reserve 1 for group bob, reserve 1 for group eve".into()));
        assert_eq!(farm.ask_as(2, 1, other).0, 1);
    }
}

#[test]
fn the_waiters_of_a_capped_team_leave_the_cap_of_their_department_to_others() {
    let mut farm = Farm::with([9, 1, 1], OverUse::Refuse);
    let department = farm.group("department", &[(User, "ann"), (User, "bob")]);
    let team = farm.group("team", &[(User, "ann")]);
    farm.allocate(0, Cap, &department, Some(4));
    farm.allocate(0, Cap, &team, Some(3));
    assert_eq!([0, 1, 2].map(|n| farm.wait_as(n, [2, 0, 0], "ann").held[0]), [2, 0, 0]);
    assert_eq!(farm.wait_as(3, [2, 0, 0], "bob").held[0], 2);
}

#[test]
fn a_token_fixes_the_user_or_the_group() {
    let mut farm = Farm::with([4, 1, 1], OverUse::Refuse);
    let design = farm.group("design", &[(User, "ann")]);
    let guests = farm.group("guests", &[]);
    farm.allocate(0, Allow, &design, Some(0));
    for (n, user, group, claimed, held) in [
        (10, "eve", None, "ann", 0),
        (11, "", Some(&guests), "ann", 0),
        (12, "", Some(&design), "eve", 1),
        (13, "Ann", None, "", 1),
    ] {
        farm.server.token = [n as u8; 32];
        let command = create_token(farm.server.vas[0], farm.server.token, 30, 0, false);
        farm.run(held_by(user, group.map(id), command));
        farm.products[0] = farm.register(n);
        assert_eq!(farm.ask_as(0, 1, claimed).0, held, "{n}");
    }
    assert!(farm.refusal(Command::DeleteGroup { group: id(&guests) }).contains("revoke it first"));
}

#[test]
fn the_stricter_overage_limit_applies() {
    let mut farm = Farm::with([10, 1, 1], OverUse::Tolerate(50));
    let license = farm.license(0).id;
    let limit = |limit| Command::LimitOverage { license, limit };
    assert!(farm.refusal(limit(OverUse::Tolerate(60))).contains("only be stricter"));
    farm.run(limit(OverUse::Tolerate(20)));
    farm.buy([10, 1, 1], OverUse::Allow);
    assert_eq!(farm.ask_as(0, 13, "ann"), (0, "overage limit (tolerate 20 %)".into()));
    assert_eq!(farm.ask_as(0, 11, "ann").0, 11);
    farm.buy([10, 1, 1], OverUse::Refuse);
    assert_eq!(farm.ask_as(1, 1, "ann"), (0, String::new()));
    farm.buy([10, 1, 1], OverUse::Allow);
    farm.run(limit(OverUse::Allow));
    assert_eq!(farm.ask_as(1, 100, "ann").0, 100);
}

#[test]
fn holders_follow_their_groups_through_changes_transfers_and_deletion() {
    let mut farm = Farm::with([4, 1, 1], OverUse::Refuse);
    let [default, lab] = farm.server.vas;
    farm.ask_as(0, 2, "ann");
    let hosts = farm.group("hosts", &[(Host, "host-100")]);
    farm.allocate(0, Cap, &hosts, Some(2));
    assert_eq!(farm.held_under_rules(), [2]);
    farm.run(Command::TransferInstance { instance: farm.products[0], to: lab });
    assert_eq!(farm.held_under_rules(), [0]);
    farm.server.vas.reverse();
    let users = farm.group("users", &[(User, "ann")]);
    farm.allocate(0, Deny, &users, Some(0));
    assert_eq!(farm.ask_as(0, 3, "ann"), (2, "deny group users".into()));
    farm.server.vas.reverse();
    farm.run(Command::TransferInstance { instance: farm.products[0], to: default });
    assert_eq!(farm.run(Command::DeleteVirtualAccount { va: lab }), Outcome::Done);
    assert_eq!((farm.held_under_rules(), farm.pool(0).unwrap().unmet), (vec![2], 1));
}

#[test]
fn a_large_virtual_account_is_regrouped_in_steps() {
    let mut farm = Farm { checks: false, ..Farm::empty(DATA_VERSION, 10_200) };
    farm.buy([4, 1, 1], OverUse::Refuse);
    farm.ask_as(10_199, 1, "ann");
    let users = farm.group("users", &[(User, "ann")]);
    farm.allocate(0, Deny, &users, Some(0));
    assert_eq!(farm.ask_as(10_198, 1, "ann").0, 0);
    assert!(farm.server.state.has_allocation_upkeep(Millis(0)));
    farm.run(Command::PassTime);
    assert_eq!((farm.held_under_rules(), farm.server.state.has_allocation_upkeep(Millis(0))), (vec![1], false));
}
