//! What a product is told to be available: a checkout gets that count without overage, and no more.

use super::policy::{Server, granted, holding, seats};
use super::terms::{day, limited, term};
use fixtures::rig::*;
use license::*;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

const SOLD: [&str; 2] = ["BASE", "ENHANCED"];
const NAMES: [&str; 3] = ["ann", "bob", "eve"];

/// A checkout of a user, with the label and the machine of the same name as `place`.
fn checkout(user: usize, place: usize) -> Sender {
    let place = NAMES[place];
    Sender { user: NAMES[user].into(), label: place.into(), machine: Some(place.into()), enforces: true, ..holding(0) }
}

impl Server {
    fn id_of(&self, tag: &str) -> LicenseId {
        self.state.license_by_tag(self.account, tag).unwrap().id
    }

    fn token_holder(&self) -> Applicant {
        Applicant::Token(self.state.token_by_hash(&self.token).unwrap().id)
    }

    /// How many of a license are available and owned. `None` if it is not listed.
    fn available(&self, applicant: Applicant, tag: &str, sender: &Sender) -> Option<(u64, u64)> {
        let all = self.state.availability(applicant, sender, Millis(self.now)).unwrap();
        all.iter().find(|one| one.license == self.id_of(tag)).map(|one| (one.available, one.owned))
    }

    fn admitted(&mut self, command: impl FnOnce(IdCertificate) -> Command) -> InstanceId {
        let certificate = certificate_at(self.now, 1_000 + self.state.meta().last_id);
        let Outcome::Registered(registered) = self.run(command(certificate)) else { panic!("not registered") };
        registered.instance
    }

    /// Changes the count of one license, and keeps the others.
    fn set_count(&mut self, instance: InstanceId, tag: &str, count: u64, sender: Sender) -> Authorization {
        let known = self.state.instance(instance).unwrap();
        let usage = SOLD.map(|sold| (sold, if sold == tag { count } else { known.count(self.id_of(sold)) }));
        let number = known.number() + 1;
        granted(self.run(Command::Numbered { instance, number, digest: [0; 32], action: authorize(&usage), sender }))
    }

    fn total_shortage(&self) -> u64 {
        SOLD.iter().filter_map(|tag| self.state.pool(self.vas[0], self.id_of(tag))).map(Pool::shortage).sum()
    }

    /// Whether a real checkout gets `count` without overage of its own, and whether any license is shorter then.
    fn try_checkout(&self, applicant: Applicant, tag: &str, count: u64, sender: &Sender) -> (bool, bool) {
        let mut server = self.clone();
        let license = self.id_of(tag);
        let is_by_run = self.state.license(license).unwrap().policy.is_counted_by_run();
        let instance = match applicant {
            Applicant::Token(_) => server.admitted(|certificate| register(self.token, 99, certificate)),
            Applicant::Instance(product) if is_by_run => {
                server.admitted(|certificate| register_run(run_of(&self.state, product), certificate))
            }
            Applicant::Instance(product) => product,
        };
        server.set_count(instance, tag, count, sender.clone());
        let holder = server.state.instance(instance).unwrap();
        let is_short = |pool: &Pool| pool.shortage() > 0 && holder.over_used_in(license) == Some(pool.shortages);
        let is_overage = server.state.pool(self.vas[0], license).is_some_and(is_short);
        (holder.count(license) == count && !is_overage, server.total_shortage() > self.total_shortage())
    }
}

#[test]
fn a_product_shares_its_own_licenses_but_a_run_does_not_share_its_seats() {
    let mut server = Server::with(seats());
    let sender = checkout(0, 0);
    let product = server.products[0];
    server.set_count(product, "BASE", 4, sender.clone());
    assert_eq!(server.available(Applicant::Instance(product), "BASE", &sender), Some((10, 10)));
    assert_eq!(server.available(server.token_holder(), "BASE", &sender), Some((6, 10)));

    server.set_count(product, "BASE", 0, sender.clone());
    server.sell(|base| base.policy.counts_runs = true);
    let origin = run_of(&server.state, product);
    let run = server.admitted(|certificate| register_run(origin, certificate));
    let as_run = Sender { run_lease: 60, ..sender.clone() };
    server.set_count(run, "BASE", 4, as_run.clone());
    server.set_count(run, "ENHANCED", 10, as_run);
    for applicant in [run, product].map(Applicant::Instance) {
        assert_eq!(server.available(applicant, "BASE", &sender), Some((6, 10)));
        assert_eq!(server.available(applicant, "ENHANCED", &sender), Some((10, 10)), "one installation");
    }
    assert_eq!(server.available(server.token_holder(), "ENHANCED", &sender), Some((0, 10)));
}

#[test]
fn a_license_is_listed_while_its_grace_period_or_a_substitute_lasts() {
    let mut server = Server::selling(limited(5), &[term(4, 0, 2, 1)]);
    let sender = checkout(0, 0);
    // No command has told the state of these days.
    for (on, expected) in [(1, Some((4, 4))), (3, Some((4, 4))), (8, None)] {
        server.now = day(on).0;
        assert_eq!(server.available(server.token_holder(), "BASE", &sender), expected, "day {on}");
    }
    server.sell(|base| {
        base.terms = Vec::new();
        base.covered_by = vec!["ENHANCED".into()];
    });
    server.set_count(server.products[0], "ENHANCED", 3, sender.clone());
    assert_eq!(server.available(server.token_holder(), "BASE", &sender), Some((7, 10)));
}

#[test]
fn a_release_beyond_the_maintenance_and_a_server_that_recovers_have_nothing_available() {
    let mut server = Server::with(Policy { maintenance_until: Some("2025-01-31".into()), ..seats() });
    let released = |date: &str| Sender { release_date: date.into(), ..checkout(0, 0) };
    assert_eq!(server.available(server.token_holder(), "BASE", &released("2025-01-31")), Some((10, 10)));
    assert_eq!(server.available(server.token_holder(), "BASE", &released("2025-02-01")), Some((0, 10)));
    assert!(server.state.availability(server.token_holder(), &released("soon"), Millis(server.now)).is_err());
    server.run(Command::SkipIds { ids: 100 });
    assert_eq!(server.available(server.token_holder(), "BASE", &released("2025-01-31")), Some((0, 10)));
}

#[test]
fn a_token_decides_the_user_and_whether_only_seats_are_available() {
    let mut server = Server::with(seats());
    let va = server.vas[0];
    let target = RuleTarget::User("eve".into());
    server.run(Command::SetAllocationRule { va, license: server.base(), kind: RuleKind::Cap, target, count: Some(3) });
    server.token = [77; 32];
    server.run(for_jobs(held_by("eve", None, create_token(va, server.token, 30, 1, false))));
    let sender = checkout(0, 0);
    assert_eq!(server.available(server.token_holder(), "BASE", &sender), Some((3, 10)));
    assert_eq!(server.available(server.token_holder(), "ENHANCED", &sender), Some((0, 10)));
    let token = server.token;
    server.admitted(|certificate| register(token, 99, certificate));
    assert_eq!(server.available(server.token_holder(), "BASE", &sender), Some((0, 10)), "it allows one job at a time");
}

fn policies() -> impl Strategy<Value = Policy> {
    (0..4usize, any::<bool>(), 0..5u8).prop_map(|(limit, has_lease, counting)| Policy {
        over_use: [OverUse::Refuse, OverUse::Refuse, OverUse::Tolerate(50), OverUse::Allow][limit],
        lease_seconds: if has_lease { 60 } else { 0 },
        counted_by: match counting {
            0 | 1 => CountedBy::Instance,
            2 => CountedBy::Device,
            _ => CountedBy::User,
        },
        counts_runs: has_lease && counting == 1,
        hold_days: if counting == 4 { 30 } else { 0 },
        ..Policy::default()
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 40,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn a_checkout_gets_what_is_available_without_overage_and_no_more(
        licenses in prop::collection::vec((policies(), 1..7u64), 2),
        has_substitute in any::<bool>(),
        steps in prop::collection::vec((0..10u8, 0..4usize, 0..2usize, 0..5u64), 12),
    ) {
        let mut server = Server::with(seats());
        let mut sold = Vec::from_iter(SOLD.iter().zip(&licenses).map(|(tag, (policy, quantity))| Entitlement {
            policy: policy.clone(),
            ..entitlement(tag, vec![perpetual(*quantity)])
        }));
        if has_substitute {
            sold[0].covered_by = vec![SOLD[1].into()];
        }
        server.sell_all(sold);
        let is_soft = licenses.iter().any(|(policy, _)| policy.over_use != OverUse::Refuse);
        let mut has_reservations = false;
        for (what, product, license, count) in steps {
            let tag = SOLD[license];
            let instance = server.products[product];
            let sender = checkout(product % 3, product / 2);
            let rule = match what {
                0 => Some((RuleKind::Reserve, RuleTarget::Label(sender.label.as_str().into()), count + 1)),
                1 => Some((RuleKind::Cap, RuleTarget::User(sender.user.as_str().into()), count + 1)),
                2 if count == 0 => Some((RuleKind::Deny, RuleTarget::User(sender.user.as_str().into()), 0)),
                _ => None,
            };
            if let Some((kind, target, count)) = rule {
                let license = server.id_of(tag);
                server.run(Command::SetAllocationRule { va: server.vas[0], license, kind, target, count: Some(count) });
                has_reservations |= kind == RuleKind::Reserve;
            } else {
                server.set_count(instance, tag, count, Sender { waits: what < 5, ..sender.clone() });
            }

            // A soft limit grants what is kept for others, who then cause the overage.
            let may_take_kept = is_soft && (has_reservations || server.state.waiters().next().is_some());
            let stranger = checkout(usize::from(what) % 3, product % 3);
            for (applicant, sender) in [(Applicant::Instance(instance), sender), (server.token_holder(), stranger)] {
                let (available, owned) = server.available(applicant, tag, &sender).unwrap();
                if available > 0 {
                    let outcome = server.try_checkout(applicant, tag, available, &sender);
                    prop_assert_eq!(outcome, (true, false), "{} of {} for {:?}", available, tag, applicant);
                }
                if available < owned && !may_take_kept {
                    let outcome = server.try_checkout(applicant, tag, available + 1, &sender);
                    prop_assert_ne!(outcome, (true, false), "more than {} of {} for {:?}", available, tag, applicant);
                }
            }
        }
    }
}
