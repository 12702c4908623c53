//! The golden files of data version 2: commands with all that is new in it, and the records that they leave.

use super::golden::golden;
use super::results::{Requests, pinned};
use fixtures::rig::{self, Rig, START, TAGS, lively, sealed};
use fixtures::steps::steps;
use license::*;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};
use store::codec;

/// A server that gets random commands.
struct Server {
    state: State,
    past: Requests,
    now: Millis,
    random: StdRng,
    /// The links in the answers to each product.
    links: BTreeMap<InstanceId, Vec<Link>>,
}

impl Server {
    fn after(rig: Rig, seed: u64) -> Self {
        let (random, now) = (StdRng::seed_from_u64(seed), Millis(rig.now));
        let mut server = Self { state: State::default(), past: Vec::new(), now, random, links: BTreeMap::new() };
        let mut past = rig.past;
        let command = Command::UseDataVersion { version: 2 };
        past.insert(1, (START, Request { id: None, actor: String::new(), command }));
        past.into_iter().for_each(|(at, request)| server.apply(Millis(at), request));
        server
    }

    fn apply(&mut self, at: Millis, request: Request) {
        if let Outcome::Authorized(answer) = self.state.apply(Stamp::at(at), &request, &mut Changes::new()) {
            self.links.entry(answer.instance).or_default().extend(answer.link);
        }
        self.past.push((at, request));
    }

    fn run(&mut self, command: Command) {
        self.now = self.now.plus([1, 1, 900, 40_000, 40_000, Millis::HOUR, Millis::DAY][self.below(7)]);
        self.apply(self.now, Request { id: None, actor: "test".into(), command });
    }

    fn below(&mut self, end: usize) -> usize {
        self.random.random_range(0..end)
    }

    fn pick<T: Clone>(&mut self, things: &[T]) -> T {
        things[self.below(things.len())].clone()
    }

    fn entitlements(&mut self) -> Vec<Entitlement> {
        let meter = Meter { unit: "GB".into(), period: self.pick(Period::ALL), first_report_days: 7, report_days: 3 };
        let (over_use, copies) = (self.pick(&[OverUse::Refuse, OverUse::Tolerate(40)]), self.pick(Copies::ALL));
        let policies = [
            Policy { over_use, copies, attributes: [("edition".into(), "pro".into())].into(), ..Policy::default() },
            Policy { over_use, lease_seconds: 30, borrow_days: Some(7), ..Policy::default() },
            Policy { counted_by: self.pick(CountedBy::ALL), copies, ..Policy::default() },
            Policy { meter: Some(meter), ..Policy::default() },
            Policy::default(),
        ];
        let catalog = rig::catalog(self.pick(&[4, 9])).into_iter().zip(policies);
        catalog.map(|(entitlement, policy)| Entitlement { policy, ..entitlement }).collect()
    }

    fn synchronize(&mut self, account: AccountId) {
        self.run(Command::BeginSync { account });
        let mut command = rig::complete(account, self.state.account(account).unwrap().sync.seq, self.entitlements());
        let verdict = |conversion: &Conversion| {
            let converts = conversion.verdict.status.question()?;
            let status = if converts { ConversionStatus::Converted } else { ConversionStatus::Ready };
            Some(Verdict { status, detail: "5 Base".into() })
        };
        if let Command::CompleteSync { receipts, .. } = &mut command {
            receipts.conversions = self.state.conversions(account).filter_map(verdict).collect();
            receipts.totals = self.state.reporters(account).flat_map(Reporter::sent).map(|sent| sent.amount).collect();
        }
        self.run(command);
    }

    fn authorize(&mut self, instance: InstanceId, number: u64) -> Command {
        let usage: Vec<_> =
            TAGS[..3].iter().map(|tag| (*tag, self.below(4) as u64)).filter(|use_| use_.1 > 0).collect();
        // An older link makes a fork.
        let (links, back) = (self.links.get(&instance).cloned().unwrap_or_default(), self.pick(&[0, 0, 0, 1, 2]));
        let sender = Sender {
            link: Some(links.iter().rev().nth(back).copied().unwrap_or_default()),
            seats: self.pick(&[None, Some(vec![]), Some(vec![]), Some(vec![(TAGS[1].to_owned(), 1)])]),
            device: self.pick(&[None, None, None, Some(Box::new(Udi::new("PI-SOFTWARE", "SN1")))]),
            borrow_days: self.pick(&[None, None, None, None, Some(3), Some(60)]),
            user: self.pick(&["", "ann", "bob"]).into(),
            label: self.pick(&["", "night"]).into(),
            ..Sender::default()
        };
        Command::Numbered { instance, number, digest: Rig::digest(number), action: rig::authorize(&usage), sender }
    }

    fn report(&mut self, va: VirtualAccountId, udi: Udi) -> Command {
        let first = self.below(3) as u64 + 1;
        let record = |sequence| {
            let (from, to) = (Millis(START + sequence), Millis(START + 2 * sequence));
            UsageRecord { sequence, tag: TAGS[3].into(), amount: 10 * sequence, from, to }
        };
        let (records, by_file) = ((first..first + 2).map(record).collect(), self.pick(&[false, true]));
        let (host_name, product_type) = (Some("meter".into()), "Meter".into());
        let (key_hash, request, va) = ([5; 32], Rig::digest(first), Some(va));
        Command::Report(Box::new(Report {
            udi,
            key_hash,
            host_name,
            product_type,
            records,
            request,
            by_file,
            token_hash: None,
            va,
        }))
    }

    fn notice(&mut self) -> Command {
        let name = self.pick(&["team", "tickets"]).to_owned();
        let receiver = Receiver {
            name: name.clone(),
            url: "smtp://mail.example.com".into(),
            from: "licraft@example.com".into(),
            to: "ops@example.com".into(),
            user: "mailer".into(),
            secret: Some(sealed(4)),
            severity: self.pick(&[Severity::Informational, Severity::Major]),
            kinds: self.pick(&[vec![], vec![AlertKind::DuplicateInstance, AlertKind::LicensesRunningOut]]),
            report: "licenses".into(),
            report_every: "weekly".into(),
            delivered: 0,
            reported: Millis(0),
            progress: license::ChannelProgress::default(),
        };
        let (id, subject, error) = ("7".into(), "Subject".into(), self.pick(&["", "refused"]).into());
        let delivery = DeliveryAttempt { receiver: name.clone(), id, subject, error, ..DeliveryAttempt::default() };
        match self.below(7) {
            0 => Command::DeleteReceiver { name },
            1..4 => Command::SetReceiver { receiver },
            _ => Command::NoteDelivery { delivery, sent: self.pick(&[Sent::Test, Sent::Report, Sent::Notice(1)]) },
        }
    }

    fn other(&mut self, account: AccountId) -> Command {
        let entry = |directory| DirectoryEntry { directory, subject: "uid=dan".into(), token: Some(sealed(5)) };
        let directory = Some(entry(self.pick(&[Directory::Ldap, Directory::OpenId])));
        let (named, secrets) =
            ([("backup-keep".into(), "3".into())].into(), [("backup-passphrase".into(), sealed(6))].into());
        let user = User { role: Role::AccountReadOnly, accounts: vec![account], directory, ..rig::user("dan") };
        let commands = [
            Command::AdmitUser { user },
            Command::SetSettings { settings: Settings { named, secrets, ..self.state.settings().clone() } },
            Command::Resume {
                node_id: 1,
                term: self.past.len() as u64,
                cause: "start".into(),
                planned: false,
                gap_ms: 700,
            },
        ];
        self.pick(&commands)
    }

    fn step(&mut self) {
        let Account { id: account, default_va: va, .. } = *self.state.accounts().next().unwrap();
        let license = self.state.license_by_tag(account, TAGS[1]).unwrap().id;
        let token = self.state.tokens(va).next().unwrap().hash;
        let last = |instance: &Instance| (instance.id, instance.last_request.as_ref().map_or(0, |last| last.number));
        let products: Vec<_> = self.state.instances(None).map(last).chain([(InstanceId(999), 0)]).collect();
        let ((instance, number), old) = (self.pick(&products), Rig::digest(self.below(3) as u64));
        let udi = Udi::new("METER", self.pick(&["1", "2"]));
        let command = match self.below(28) {
            0..10 => self.authorize(instance, number + 1),
            10 | 11 => return self.synchronize(account),
            12 => Command::EndLeases { term: 0, silent: vec![Silent { instance, number, for_ms: 90_000 }] },
            13 => Command::FreeSeat { instance, license },
            14 => {
                let (rule, name) = self.pick(&[(SeatRule::Reservation, "night"), (SeatRule::Cap, "ann")]);
                Command::SetSeatRule {
                    va,
                    license,
                    rule,
                    name: name.into(),
                    count: self.pick(&[None, Some(1), Some(2)]),
                }
            }
            15 | 16 => self.report(va, udi),
            17 => Command::RemoveReporter { account, udi },
            18 => Command::CheckOldLicenses { account, old: vec![(old, "OLD-1".into())] },
            19 => Command::ConvertOldLicenses { account, old: vec![old] },
            20 => Command::RemoveInstance { instance },
            21 | 22 => {
                let (serial, not_after) = ((self.past.len() as u128).to_be_bytes(), self.now.plus(CERTIFICATE_LIFE));
                let certificate = IdCertificate { serial, key_hash: Rig::digest(1), not_before: self.now, not_after };
                rig::register(token, self.below(6) as u64, certificate)
            }
            23..26 => self.notice(),
            _ => self.other(account),
        };
        self.run(command);
    }
}

/// Some servers with the commands of version 1, whose effects can differ now, and some with the new ones.
pub fn random() -> Vec<Requests> {
    let mut runner = TestRunner::new_with_rng(Config::default(), TestRng::from_seed(RngAlgorithm::ChaCha, &[2; 32]));
    let servers = (0..12).map(|seed| {
        let mut rig = lively();
        if seed < 6 {
            steps(160).new_tree(&mut runner).unwrap().current().iter().for_each(|step| rig.step(step).unwrap());
            return Server::after(rig, seed).past;
        }
        let mut server = Server::after(rig, seed);
        let account = server.state.accounts().next().unwrap().id;
        server.synchronize(account);
        (0..160).for_each(|_| server.step());
        server.past
    });
    servers.collect()
}

#[test]
fn the_commands_and_records_of_version_2() {
    let (servers, mut done, mut records) = (pinned(2), BTreeSet::new(), Vec::new());
    assert_eq!(codec::encode(&servers).unwrap(), golden("commands-2.bin", || unreachable!()));
    for requests in &servers {
        let mut state = State::default();
        for (at, request) in requests {
            let outcome = state.apply(Stamp::at(*at), request, &mut Changes::new());
            if request.command.data_version() == 2 && !matches!(outcome, Outcome::Refused(_)) {
                done.insert(rig::kind(&request.command, &outcome).split(':').next().unwrap().to_owned());
            }
        }
        assert_eq!(state.data_version(), 2);
        // The logs are long, and have no new fields.
        let kept = state.records().filter(|(key, _)| !matches!(key, RecordKey::Events(_) | RecordKey::Audit(_)));
        records.extend(kept.map(|(_, record)| record));
    }
    let new = "AdmitUser CheckOldLicenses CompleteSync ConvertOldLicenses DeleteReceiver EndLeases FreeSeat NoteDelivery \
               Numbered RemoveReporter Report Resume SetReceiver SetSeatRule SetSettings";
    assert_eq!(Vec::from_iter(done).join(" "), new);
    let tables: BTreeSet<_> = records.iter().map(|record| record.key().to_bytes()[0]).collect();
    assert!(tables.is_superset(&(27..=33).collect()), "the tables of version 2 are not all in {tables:?}");
    let bytes = golden("records-2.bin", || codec::encode(&records).unwrap());
    assert!(codec::decode::<Vec<Record>>(&bytes).unwrap() == records);
    assert!(codec::encode(&records).unwrap() == bytes);
}
