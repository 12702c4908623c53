//! The alert about the end of a license's maintenance. The auditor knows no policies, so these tests run without it.

use fixtures::rig::{Rig, START, complete, entitlement, perpetual};
use license::*;

/// The first moment of a day, counted from the start of the tests.
const fn day(number: u64) -> Millis {
    Millis((START / Millis::DAY + number) * Millis::DAY)
}

fn term_through(last_day: u64) -> Term {
    Term { end: Some(day(last_day + 1)), ..perpetual(5) }
}

struct Server {
    state: State,
    account: AccountId,
}

impl Server {
    fn of_version(version: u64) -> Self {
        let mut rig = Rig::of_version(version);
        let account = rig.active_account("one", Vec::new());
        Self { state: rig.state, account }
    }

    /// A server with a perpetual license, whose maintenance has day 100 as its last.
    fn maintained() -> Self {
        let mut server = Self::of_version(DATA_VERSION);
        server.sell(vec![perpetual(5)], Some(100));
        server
    }

    fn run_at(&mut self, at: Millis, command: Command) -> Outcome {
        let request = Request { id: None, actor: "admin".into(), command };
        let outcome = self.state.apply(Stamp::at(at), &request, &mut Changes::new());
        assert!(!matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
        assert_eq!(self.state.check(), [""; 0]);
        outcome
    }

    fn run(&mut self, command: Command) -> Outcome {
        self.run_at(self.state.now(), command)
    }

    fn on(&mut self, number: u64) -> &mut Self {
        self.run_at(day(number), Command::PassTime);
        self
    }

    fn sell(&mut self, terms: Vec<Term>, maintained_through: Option<u64>) {
        let account = self.account;
        let mut sold = entitlement("BASE", terms);
        sold.policy.maintenance_until = maintained_through.map(|number| day(number).day());
        let Outcome::SyncBegun { seq } = self.run(Command::BeginSync { account }) else { panic!() };
        self.run(complete(account, seq, vec![sold]));
    }

    fn expiring(&self) -> Vec<Alert> {
        self.state.alerts().filter(|alert| is_expiring(alert)).cloned().collect()
    }

    fn sources(&self) -> Vec<String> {
        self.expiring().into_iter().map(|alert| alert.key.source).collect()
    }
}

fn is_expiring(alert: &Alert) -> bool {
    alert.key.kind == AlertKind::LicensesExpiring
}

const MAINTENANCE: &str = "one/Default/BASE: maintenance";
const NO_ALERT: [&str; 0] = [];

#[test]
fn time_alone_raises_the_alert_before_the_last_day_and_clears_it_30_days_after() {
    let mut server = Server::maintained();
    assert_eq!(server.on(70).sources(), NO_ALERT);
    assert_eq!(server.on(71).sources(), [MAINTENANCE]);
    let alert = server.on(100).expiring().remove(0);
    assert_eq!(
        alert.message,
        "The maintenance for License BASE in Default expires on 2025-09-23. Versions released by that day keep running, \
         but later releases will be denied."
    );
    assert_eq!(alert.action, "Renew the maintenance with the vendor, then run `licraft sync now`.");
    assert_eq!((alert.severity, alert.due), (Severity::Minor, Some(day(101))));

    server.run(Command::AcknowledgeAlert { key: alert.key });
    let alert = server.on(101).expiring().remove(0);
    assert!(alert.message.contains(" expired on 2025-09-23."), "{}", alert.message);
    assert!(alert.acknowledged.is_some());
    assert_eq!(server.on(130).sources(), [MAINTENANCE]);
    assert_eq!(server.on(131).sources(), NO_ALERT);
}

#[test]
fn the_alert_follows_the_vendors_date_and_the_setting() {
    let mut server = Server::maintained();
    assert_eq!(server.on(80).sources(), [MAINTENANCE]);
    server.sell(vec![perpetual(5)], Some(200));
    assert_eq!(server.sources(), NO_ALERT);
    assert_eq!(server.on(171).sources(), [MAINTENANCE]);

    let settings = Settings { licenses_expiring_days: 7, ..server.state.settings().clone() };
    server.run(Command::SetSettings { settings });
    assert_eq!(server.sources(), NO_ALERT);
    assert_eq!(server.on(194).sources(), [MAINTENANCE]);
    server.sell(vec![perpetual(5)], None);
    assert_eq!(server.sources(), NO_ALERT);
}

#[test]
fn a_term_that_ends_with_the_maintenance_has_only_its_own_alert() {
    let mut server = Server::of_version(DATA_VERSION);
    server.sell(vec![term_through(100)], Some(100));
    assert_eq!(server.on(80).sources(), ["one/Default/BASE"]);
}

#[test]
fn the_alerts_about_a_term_and_the_maintenance_do_not_hide_each_other() {
    let mut server = Server::of_version(DATA_VERSION);
    server.sell(vec![perpetual(5), term_through(100)], Some(100));
    assert_eq!(server.on(80).sources(), ["one/Default/BASE", MAINTENANCE]);
    assert_eq!(server.state.alert_groups(is_expiring).len(), 2);
}

#[test]
fn the_alert_follows_the_licenses_to_a_virtual_account_and_its_new_name() {
    let mut server = Server::maintained();
    let account = server.account;
    let from = server.state.account(account).unwrap().default_va;
    let license = server.state.license_by_tag(account, "BASE").unwrap().id;
    let Outcome::Created(id) = server.on(80).run(Command::CreateVirtualAccount { account, name: "Lab".into() }) else {
        panic!()
    };
    let to = VirtualAccountId(id);
    server.run(Command::TransferLicense { license, from, to, quantity: 2 });
    assert_eq!(server.sources(), [MAINTENANCE, "one/Lab/BASE: maintenance"]);
    assert_eq!(server.state.alert_groups(is_expiring).len(), 1, "both have one cause");

    server.run(Command::RenameVirtualAccount { va: to, name: "Plant".into() });
    server.run(Command::TransferLicense { license, from, to, quantity: 3 });
    assert_eq!(server.sources(), ["one/Plant/BASE: maintenance"]);
}

#[test]
fn the_alert_waits_until_the_upgrade_is_finished() {
    let mut server = Server::of_version(OLDEST_DATA_VERSION);
    server.sell(vec![perpetual(5)], Some(100));
    assert_eq!(server.on(80).sources(), NO_ALERT);
    server.run(Command::UseDataVersion { version: DATA_VERSION });
    assert_eq!(server.sources(), [MAINTENANCE]);
    assert_eq!(server.on(131).sources(), NO_ALERT);
}
