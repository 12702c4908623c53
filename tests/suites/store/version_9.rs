//! The pinned requests of data version 9: those of version 8, then three shortages that date from the end of a term.

use super::results::{Requests, pinned};
use super::version_6::Server;
use fixtures::rig::{Rig, authorize, complete, create_token, entitlement, perpetual, register};
use license::*;

pub fn requests() -> Vec<Requests> {
    vec![shortages(9).0]
}

struct Site {
    server: Server,
    account: AccountId,
    start: Millis,
}

impl Site {
    fn day(&self, day: u64) -> Millis {
        self.start.plus(day * Millis::DAY)
    }

    fn term(&self, quantity: u64, first_day: u64, end: u64) -> Term {
        Term { start: self.day(first_day), end: Some(self.day(end)), ..perpetual(quantity) }
    }

    /// `UPPER` covers `LOWER`.
    fn synchronize(&mut self, day: u64, terms: [&[Term]; 2]) {
        self.server.run_at(self.day(day), Command::PassTime);
        let policy = Policy { over_use: OverUse::Refuse, grace_days: Some(20), ..Policy::default() };
        let upper = Entitlement { policy: policy.clone(), ..entitlement("UPPER", terms[0].into()) };
        let lower = Entitlement { policy, covered_by: vec!["UPPER".into()], ..entitlement("LOWER", terms[1].into()) };
        let Outcome::SyncBegun { seq } = self.server.run(Command::BeginSync { account: self.account }) else {
            panic!()
        };
        assert_eq!(self.server.run(complete(self.account, seq, vec![upper, lower])), Outcome::Done);
    }

    fn register(&mut self, key: u64) -> InstanceId {
        let now = self.server.state.now();
        let certificate =
            IdCertificate { not_before: now, not_after: now.plus(CERTIFICATE_LIFE), ..Rig::new().certificate(key) };
        let Outcome::Registered(registered) = self.server.run(register([99; 32], key, certificate)) else { panic!() };
        registered.instance
    }

    fn request(&mut self, instance: InstanceId, tag: &str, count: u64) {
        let number = self.server.state.instance(instance).unwrap().number() + 1;
        let (action, sender) = (authorize(&[(tag, count)]), Sender::default());
        self.server.run(Command::Numbered { instance, number, digest: [9; 32], action, sender });
        let answer = self.server.state.authorization(instance).unwrap();
        assert_eq!(answer.licenses.iter().map(|license| license.count).sum::<u64>(), count);
    }

    fn short_since(&self) -> u64 {
        let state = &self.server.state;
        let license = state.license_by_tag(self.account, "LOWER").unwrap().id;
        let pool = state.pool(state.account(self.account).unwrap().default_va, license).unwrap();
        (pool.out_of_compliance_since.unwrap().0 - self.start.0) / Millis::DAY
    }
}

/// Also returns the day from which `LOWER` is short, for each shortage.
pub fn shortages(version: u64) -> (Requests, [u64; 3]) {
    let mut server = Server::after(pinned(8).pop().unwrap());
    server.run(Command::UseDataVersion { version });
    let Account { id: account, default_va: va, .. } = *server.state.accounts().next().unwrap();
    server.run(create_token(va, [99; 32], 30, 0, false));
    let mut site = Site { account, start: server.state.now(), server };
    let [lower, upper] = [90, 91].map(|key| site.register(key));

    site.synchronize(35, [&[site.term(3, 0, 60), site.term(2, 0, 30)], &[]]);
    site.request(lower, "LOWER", 3);
    site.request(upper, "UPPER", 2);
    let displaced = site.short_since();
    site.request(upper, "UPPER", 0);

    site.synchronize(55, [&[site.term(1, 0, 60)], &[site.term(2, 55, 99), site.term(1, 55, 98)]]);
    site.synchronize(59, [&[site.term(1, 0, 60)], &[site.term(2, 55, 56), site.term(1, 55, 58)]]);
    let cancelled = site.short_since();
    site.request(lower, "LOWER", 0);

    let renewed = [site.term(1, 100, 130), site.term(1, 130, 160), site.term(1, 135, 160)];
    site.synchronize(135, [&renewed, &[site.term(1, 100, 120)]]);
    site.request(lower, "LOWER", 3);
    let days = [displaced, cancelled, site.short_since()];
    (site.server.requests, days)
}

#[test]
fn from_version_9_on_a_shortage_dates_from_the_end_that_caused_it() {
    assert_eq!([8, 9].map(|version| shortages(version).1), [[35, 58, 130], [30, 56, 120]]);
}
