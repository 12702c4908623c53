//! What the manual promises about named users, in any order of events.

use super::{DAY, erase, named, pass, sender, set_rule};
use crate::policy::{Server, short};
use fixtures::rig::*;
use license::*;
use proptest::prelude::*;
use std::assert_matches;

const USERS: [&str; 5] = ["ann", "bob", "cy", "dee", "eve"];
const PURCHASED: u64 = 4;
const SUBSTITUTES: u64 = 2;
/// A reservation for one user.
const RESERVED: (&str, u64) = ("dee", 2);

#[derive(Clone, Debug, PartialEq, Eq)]
struct Name {
    /// Empty after an erasure.
    user: String,
    count: u64,
    since: u64,
    id: InstanceId,
}

#[derive(Clone)]
struct Model {
    server: Server,
    capacity: u64,
    reserved: u64,
    is_floating: bool,
    names: Vec<Name>,
    /// Assigned licenses times their milliseconds.
    charged: u64,
}

impl Model {
    fn new(is_floating: bool, has_substitutes: bool, has_reservation: bool) -> Self {
        let policy = Policy { hold_days: 1, lease_seconds: if is_floating { 60 } else { 0 }, ..named() };
        let mut server = Server::with(policy.clone());
        let mut sold = catalog(SUBSTITUTES);
        sold[0].policy = policy;
        sold[0].terms = vec![perpetual(PURCHASED)];
        sold[0].covered_by.extend(has_substitutes.then(|| "ENHANCED".to_owned()));
        server.sell_all(sold);
        if has_reservation {
            set_rule(&mut server, RuleKind::Reserve, RuleTarget::User(RESERVED.0.into()), RESERVED.1);
        }
        let capacity = PURCHASED + if has_substitutes { SUBSTITUTES } else { 0 };
        let reserved = if has_reservation { RESERVED.1 } else { 0 };
        Self { server, capacity, reserved, is_floating, names: Vec::new(), charged: 0 }
    }

    fn assigned(&self) -> u64 {
        self.names.iter().map(|name| name.count).sum()
    }

    fn count_of(&self, user: &str) -> u64 {
        self.names.iter().find(|name| name.user == user).map_or(0, |name| name.count)
    }

    /// Whether a product has the license for this user, even a removed one.
    fn is_in_use(&self, user: &str) -> bool {
        let state = &self.server.state;
        let mut products = state.instances(None).chain(state.unreturned());
        products.any(|product| product.user().to_lowercase() == user && product.count(self.server.base()) > 0)
    }

    /// A user always gets what is assigned, and more only if it is neither assigned to others nor reserved for them.
    fn request(&mut self, product: usize, count: u64, sender: Sender) {
        let user = sender.user.to_lowercase();
        let more = count.saturating_sub(self.count_of(&user));
        let kept = if user == RESERVED.0 { 0 } else { self.reserved.saturating_sub(self.count_of(RESERVED.0)) };
        let is_due = more == 0 || self.assigned() + kept + more <= self.capacity;
        let (granted, denial) = short(&self.server.ask_as(product, &[("BASE", count)], sender));
        assert_eq!(granted == count, is_due, "{user} asks for {count}, and is told {denial:?}");
        if !is_due && self.assigned() + more > self.capacity && self.reserved == 0 {
            assert_matches!(denial, Some(Denial::Unavailable { cause: Cause::Assigned, .. }));
        }
        if !is_due || more == 0 {
            return;
        }
        match self.names.iter_mut().find(|name| name.user == user) {
            Some(name) => name.count = count,
            None => {
                let Server { state, vas, now, .. } = &self.server;
                let id = state.named_user_called(vas[0], self.server.base(), &user).unwrap().id;
                self.names.push(Name { user, count, since: *now, id });
            }
        }
    }

    /// A name can be freed after its holding time, unless it is in use.
    fn free(&mut self, choice: usize) {
        let Some(name) = self.names.get(choice).cloned() else { return };
        let is_due = name.since + DAY <= self.server.now && !self.is_in_use(&name.user);
        let outcome = self.server.run(Command::FreeName { va: self.server.vas[0], name: name.id });
        assert_eq!(outcome == Outcome::Done, is_due, "{name:?}: {outcome:?}");
        if is_due {
            self.names.remove(choice);
        }
    }

    /// Erasure removes a name that is not in use, and keeps its licenses.
    fn erase(&mut self, user: &str) {
        if !self.is_in_use(user) {
            self.names.iter_mut().filter(|name| name.user == user).for_each(|name| name.user.clear());
        }
        erase(&mut self.server, user);
    }

    fn replace_product(&mut self, product: usize, key: u64) {
        let server = &mut self.server;
        server.run(Command::RemoveInstance { instance: server.products[product] });
        let certificate = IdCertificate {
            serial: u128::from(key).to_le_bytes(),
            key_hash: Rig::digest(key),
            not_before: Millis(server.now),
            not_after: Millis(server.now + 300 * DAY),
        };
        let Outcome::Registered(new) = server.run(register(server.token, key, certificate)) else { panic!() };
        server.products[product] = new.instance;
    }

    fn pass(&mut self, ms: u64) {
        self.charged += ms * self.assigned();
        pass(&mut self.server, ms);
    }

    /// A restored server has the names of its backup.
    fn restore(&mut self, backup: &Self) {
        let now = self.server.now;
        self.clone_from(backup);
        let member = Member {
            node_id: 1,
            name: "restored".into(),
            public_address: "10.0.0.5".into(),
            cluster_address: "10.0.0.5:7441".into(),
            witness: false,
            key_hash: [1; 32],
            joined: Millis(0),
            retired: None,
        };
        self.server.state = self.server.state.clone().restored(Millis(now), 1, member);
        // Seats are granted again after one lease.
        self.pass(now - self.server.now + Seat::patience(60));
    }

    fn check(&self) {
        let Server { state, vas, .. } = &self.server;
        let name = |name: &NamedUser| Name {
            user: name.user().to_lowercase(),
            count: name.count,
            since: name.since.0,
            id: name.id,
        };
        let mut listed = Vec::from_iter(state.named_users(vas[0], self.server.base()).map(name));
        listed.sort_by_key(|name| name.id);
        assert_eq!(listed, self.names, "no name comes or goes by itself");
        assert_eq!(self.server.in_use(), self.assigned());
        assert!(self.assigned() <= self.capacity);
        assert_eq!(state.waiters().count(), 0, "nobody waits for a name");
        if !self.is_floating {
            assert_eq!(state.charges(0..=state.today()).map(|charge| charge.held).sum::<u64>(), self.charged);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_license_stays_with_its_user_until_an_administrator_frees_it(
        (is_floating, has_substitutes, has_reservation) in any::<(bool, bool, bool)>(),
        steps in prop::collection::vec((0..17u8, 0..4usize, 0..USERS.len(), 1..4u64), 60),
    ) {
        let mut model = Model::new(is_floating, has_substitutes, has_reservation);
        let mut backup = model.clone();
        for (key, (what, product, choice, count)) in (1_000..).zip(steps) {
            let user = USERS[choice];
            let online = Sender { ends_borrowing: true, ..sender(user) };
            match what {
                0 | 1 => model.request(product, count, online),
                2 => model.request(product, count, Sender { user: user.to_uppercase(), ..online }),
                3 | 4 => model.request(product, count, Sender { waits: true, ..online }),
                5 => model.request(product, count, Sender { borrow_days: Some(1), ..sender(user) }),
                6 | 7 => model.request(product, 0, online),
                8..=10 => model.free(product),
                11 | 12 => model.pass(count * 6 * Millis::HOUR),
                13 => model.erase(user),
                14 => model.replace_product(product, key),
                15 => backup = model.clone(),
                _ => model.restore(&backup),
            }
            model.check();
        }
    }
}
