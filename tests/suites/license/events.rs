//! Events: their subjects and actors. Preferences of users create no events.

use fixtures::rig::*;
use license::*;

fn about(rig: &Rig, subject: Subject) -> Vec<&str> {
    rig.state.events(0).filter(|event| event.is_about(subject)).map(|event| event.kind.as_str()).collect()
}

#[test]
fn events_name_what_they_are_about() {
    let mut rig = Rig::initialized();
    let account = rig.active_account("one", catalog(5));
    let default = rig.state.account(account).unwrap().default_va;
    let lab = VirtualAccountId(rig.created(Command::CreateVirtualAccount { account, name: "Lab".into() }));
    let license = |rig: &Rig, tag| rig.state.license_by_tag(account, tag).unwrap().id;
    let (base, lifecycle) = (license(&rig, "BASE"), license(&rig, "LIFECYCLE"));
    rig.run(Command::TransferLicense { license: base, from: default, to: lab, quantity: 2 });
    rig.run(Command::LabelLicense { license: base, add: vec!["voice".into()], remove: vec![] });
    rig.run(Command::LabelLicense { license: base, add: vec!["voice".into()], remove: vec![] });
    let token = rig.token(default, 0, false);
    let instance = rig.registered(token, 1, 1).instance;
    rig.authorize(instance, 1, &[("BASE", 2), ("LIFECYCLE", 1)]);
    rig.authorize(instance, 2, &[("BASE", 2)]);
    rig.run(Command::SetLocation { instance, location: "Berlin".into() });
    rig.run(Command::TransferInstance { instance, to: lab });
    rig.run(Command::RemoveInstance { instance });
    assert_eq!(about(&rig, Subject::License(base)), ["license-transferred", "license-labelled", "usage-changed"]);
    assert_eq!(about(&rig, Subject::License(lifecycle)), ["usage-changed", "usage-changed"]);
    let life = ["instance-registered", "usage-changed", "usage-changed", "instance-location-changed"];
    let end = ["instance-transferred", "instance-removed"];
    assert_eq!(about(&rig, Subject::Instance(instance)), [&life[..], &end].concat());
    let in_lab = ["virtual-account-created", "license-transferred", "instance-transferred", "instance-removed"];
    assert_eq!(about(&rig, Subject::VirtualAccount(lab)), in_lab);
    let labelled = rig.state.events(0).find(|event| event.kind == "license-labelled").unwrap();
    assert_eq!(
        (labelled.message.as_str(), labelled.actor.as_str()),
        ("License BASE now has the label voice.", "admin")
    );
}

#[test]
fn a_changed_contact_of_an_account_is_an_event() {
    let mut rig = Rig::initialized();
    let account = rig.active_account("one", catalog(1));
    let set = |contact: &str| Command::SetContact { account, contact: contact.into() };
    for contact in ["Ann, 555 0100", "Ann, 555 0100", ""] {
        rig.run(set(contact));
    }
    let events = rig.state.events(0).filter(|event| event.kind == "account-contact-changed");
    let said: Vec<_> = events.map(|event| event.message.as_str()).collect();
    assert_eq!(
        said,
        ["The contact of account \"one\" is Ann, 555 0100.", "The contact of account \"one\" was removed."]
    );
    let entry = rig.state.audit(0).last().unwrap();
    assert_eq!(entry.action, "account-contact");
    assert!(entry.detail.starts_with("one") && entry.detail.contains("Ann, 555 0100"), "{}", entry.detail);
    assert_eq!(rig.refused(set(&"x".repeat(MAX_TEXT + 1))), Reason::Invalid);
    let nowhere = Command::SetContact { account: AccountId(999), contact: String::new() };
    assert_eq!(rig.refused(nowhere), Reason::NotFound);
}

#[test]
fn changes_caused_by_time_have_no_user_as_actor() {
    let mut rig = Rig::initialized();
    let end = Some(Millis(START + 40 * Millis::DAY));
    let term = Term { quantity: 5, start: Millis(START), end, billing: Billing::Prepaid, series: 0 };
    let account = rig.active_account("one", vec![entitlement("BASE", vec![term])]);
    let va = rig.state.account(account).unwrap().default_va;
    rig.now += 20 * Millis::DAY;
    rig.run(Command::PassTime);
    rig.now += 20 * Millis::DAY;
    // The next command triggers the change, but its user is not the actor.
    rig.token(va, 0, false);
    let changed = rig.state.events(0).find(|event| event.kind == "terms-changed").unwrap();
    let base = rig.state.license_by_tag(account, "BASE").unwrap().id;
    assert!(changed.is_about(Subject::License(base)) && changed.is_about(Subject::VirtualAccount(va)));
    assert_eq!(changed.actor, "time");
    assert_eq!(rig.state.events(0).last().unwrap().actor, "admin");
    let cleared: Vec<_> =
        rig.state.past_alerts(0).map(|past| (past.alert.key.kind.title(), past.cleared_by.as_str())).collect();
    assert_eq!(cleared, [("Account Pending", "admin"), ("Licenses Expiring", "time")]);
}

#[test]
fn only_users_set_their_own_preferences_and_this_ends_no_session() {
    let mut rig = Rig::initialized();
    rig.run(Command::CreateUser {
        user: User { preferences: Preferences { live: false, ..Preferences::INITIAL }, ..user("ann") },
    });
    assert_eq!(rig.state.user("ann").unwrap().preferences, Preferences::INITIAL, "only the user sets them");
    rig.run(Command::BeginSession { id: [1; 32], user: "ann".into(), source: "192.0.2.1".into() });
    let (events, entries) = (rig.state.meta().last_event, rig.state.meta().last_audit);
    let wanted =
        Preferences { rows: 250, start: StartPage::Administration, time_zone: "Europe/Berlin".into(), live: false };
    let set =
        |preferences: &Preferences| Command::SetPreferences { name: "ann".into(), preferences: preferences.clone() };
    rig.run(set(&wanted));
    assert_eq!(
        (rig.state.user("ann").unwrap().preferences.clone(), rig.state.sessions_of("ann", Millis(rig.now)).count()),
        (wanted.clone(), 1)
    );
    assert_eq!((rig.state.meta().last_event, rig.state.meta().last_audit), (events, entries));
    for wrong in [
        Preferences { rows: 51, ..wanted.clone() },
        Preferences { time_zone: "x".repeat(MAX_TIME_ZONE + 1), ..wanted.clone() },
        Preferences { time_zone: "a\nb".into(), ..wanted.clone() },
    ] {
        assert_eq!(rig.refused(set(&wrong)), Reason::Invalid);
    }
    assert_eq!(
        rig.refused(Command::SetPreferences { name: "nobody".into(), preferences: wanted.clone() }),
        Reason::NotFound
    );
    rig.run(Command::ChangeUser { name: "ann".into(), change: UserChange::Disabled(true) });
    assert_eq!(rig.state.user("ann").unwrap().preferences, wanted, "other changes keep them");
}

#[test]
fn the_audit_log_has_failed_sign_ins_and_shown_tokens_and_cannot_be_flooded() {
    let mut rig = Rig::initialized();
    let failed = |user: Option<&str>, source: u8| Command::NoteAccess {
        access: Access::SignInFailed { user: user.map(str::to_owned), source: format!("192.0.2.{source}") },
    };
    let shown = || Command::NoteAccess { access: Access::TokensShown { of: "one/Default".into() } };
    let [user, client, source] = ["admin", "c1", "192.0.2.1"].map(String::from);
    let issued = Command::NoteAccess { access: Access::TokenIssued { user, client, source } };
    let noted = |rig: &Rig| -> Vec<String> {
        rig.state.audit(0).skip(1).map(|entry| format!("{} {}", entry.action, entry.detail)).collect()
    };
    for command in [failed(Some("admin"), 1), failed(None, 1), shown(), failed(Some("admin"), 1), shown()] {
        rig.run(command);
    }
    let [admin, unknown, token] =
        ["sign-in-failed admin from 192.0.2.1", "sign-in-failed unknown user from 192.0.2.1", "token-show one/Default"];
    assert_eq!(noted(&rig), [admin, unknown, token], "each once an hour");
    (2..=200).for_each(|source| drop(rig.run(failed(None, source))));
    let all = noted(&rig);
    assert_eq!(all.len(), 12);
    assert_eq!(all[11], "sign-in-failed more of them; the server's log names each");

    rig.now += Millis::HOUR;
    rig.run(shown());
    rig.run(failed(Some("admin"), 1));
    rig.run(issued.clone());
    rig.run(issued);
    assert_eq!(noted(&rig)[12..], [token, admin, "access-token-issue admin with API client c1 from 192.0.2.1"]);
}

#[test]
fn each_end_of_all_sessions_has_a_later_time() {
    let mut rig = Rig::initialized();
    rig.run(Command::CreateUser { user: user("ann") });
    let change = |change| Command::ChangeUser { name: "ann".into(), change };
    let mut last = Millis(0);
    for command in [
        change(UserChange::Disabled(true)),
        change(UserChange::Disabled(false)),
        Command::EndSessions { name: "ann".into() },
    ] {
        // All at the same time.
        rig.run(command);
        let ended = rig.state.user("ann").unwrap().sessions_ended;
        assert!(ended > last && ended >= Millis(rig.now), "{ended:?}");
        last = ended;
    }
}

#[test]
fn two_user_names_cannot_differ_only_in_case() {
    let mut rig = Rig::initialized();
    assert_eq!(rig.refused(Command::CreateUser { user: user("Admin") }), Reason::Exists);
}

/// A state that is checked only on request, because these tests need many commands.
struct Busy {
    state: State,
    start: State,
    changes: Changes,
}

impl Busy {
    fn new(state: State) -> Self {
        Self { start: state.clone(), state, changes: Changes::new() }
    }

    fn run(&mut self, day: u64, actor: &str, command: Command) {
        let request = Request { id: None, actor: actor.into(), command };
        let outcome = self.state.apply(Stamp::at(Millis(START + day * Millis::DAY)), &request, &mut self.changes);
        assert!(!matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
    }

    fn note(&mut self, times: u64, actor: &str, kind: &str) {
        let event = NewEvent {
            severity: Severity::Minor,
            account: None,
            kind: kind.into(),
            message: String::new(),
            values: None,
        };
        (0..times).for_each(|_| self.run(0, actor, Command::NoteEvent { event: event.clone() }));
    }

    fn missing(&self) -> Vec<Topic> {
        Topic::EVENTS.into_iter().filter(|topic| self.state.missing_until(Place::Server, *topic).is_some()).collect()
    }

    /// Also checks that an image with only the changed records has the same state.
    fn check(&mut self) {
        assert_eq!(self.state.check(), [""; 0]);
        let same = self.start.records().filter(|(key, _)| !self.changes.contains(key));
        let changed = self.changes.iter().filter_map(|key| Some((key.clone(), self.state.record(key)?)));
        assert!(State::from_records(same.chain(changed)) == self.state);
        *self = Self::new(self.state.clone());
    }
}

#[test]
fn events_and_audit_entries_outlive_their_rings_until_their_time_is_over() {
    let mut busy = Busy::new(Rig::initialized().state);
    let after = busy.state.meta().last_event;
    let kept = [
        ("ann", "seat-freed"),
        ("ann", "license-freed-early"),
        ("instance 1", "license-refused"),
        ("time", "terms-changed"),
    ];
    for (actor, kind) in [(UPKEEP, "seat-freed"), ("ann", "instance-registered")].into_iter().chain(kept) {
        busy.note(1, actor, kind);
    }
    busy.note(MAX_EVENTS, "ann", BACKUP_SAVED);
    busy.run(HISTORY_DAYS, UPKEEP, Command::PassTime);
    assert!(busy.state.events(after).map(|event| (&*event.actor, &*event.kind)).take(4).eq(kept));
    assert_eq!((busy.missing(), busy.state.audit(0).next().unwrap().seq), (vec![Topic::Traffic], 1));
    assert!(busy.state.audit(0).count() as u64 > MAX_AUDIT);
    busy.check();
    let forged = busy.state.records().map(|(key, record)| match record {
        Record::OldAudit(entry) => (key, Record::OldAudit(AuditEntry { actor: "eve".into(), ..entry })),
        record => (key, record),
    });
    assert_eq!(State::from_records(forged).audit_fault().map(|(seq, _)| seq), Some(1));

    busy.run(HISTORY_DAYS + 1, UPKEEP, Command::PassTime);
    assert_eq!((busy.state.events(0).count() as u64, busy.state.audit(0).count() as u64), (MAX_EVENTS, MAX_AUDIT));
    assert_eq!(busy.missing(), Topic::EVENTS);
    busy.check();
}

#[test]
fn too_many_refusals_push_out_only_refusals() {
    let mut busy = Busy::new(Rig::initialized().state);
    busy.note(1, "ann", "license-transferred");
    let room = MAX_EVENTS + MAX_OLD_EVENTS as u64;
    busy.note(room + 1, "instance 1", "license-refused");
    let count = |kind| busy.state.events(0).filter(|event| event.kind == kind).count() as u64;
    assert_eq!(
        (count("license-transferred"), count("license-refused"), busy.missing()),
        (1, room, vec![Topic::Refusals])
    );
}

#[test]
fn removed_reporters_leave_their_sums_and_silent_ones_and_deleted_places_are_forgotten() {
    let mut rig = Rig::initialized();
    let account = rig.active_account("one", vec![entitlement("BASE", vec![perpetual(1)])]);
    let (va, udi) = (rig.state.account(account).unwrap().default_va, |sn| Udi::new("P", sn));
    let waiting = UsageRecord { sequence: 1, tag: "BASE".into(), amount: 1, from: Millis(1), to: Millis(2) };
    let reporters =
        [("removed", None), ("silent", None), ("waiting", Some(waiting)), ("back", None)].map(|(sn, record)| {
            let (records, totals) =
                (record.into_iter().map(|record| (record, Delivery::default())).collect(), [("BASE".into(), 7)].into());
            Record::Reporter(Reporter {
                account,
                va,
                udi: udi(sn),
                last_report: Millis(START),
                records,
                totals,
                ..Reporter::default()
            })
        });
    let mut busy =
        Busy::new(State::from_records(rig.state.records().chain(reporters.map(|record| (record.key(), record)))));
    let report = Report {
        udi: udi("back"),
        key_hash: [0; 32],
        host_name: None,
        product_type: String::new(),
        records: vec![],
        request: [0; 32],
        by_file: false,
        token_hash: None,
        va: None,
    };
    busy.run(1, "product", Command::Report(report.into()));
    busy.run(HISTORY_DAYS, "ann", Command::RemoveReporter { account, udi: udi("removed") });
    assert_eq!(busy.state.reporters(account).count(), 3);
    busy.run(HISTORY_DAYS + 1, "ann", Command::DeactivateAccount { account, reason: String::new() });
    assert!(busy.state.reporters(account).map(|reporter| &*reporter.udi.sn).eq(["back", "waiting"]));
    busy.check();

    busy.run(HISTORY_DAYS + 1, "ann", Command::AbandonAccount { account });
    let sums = busy.state.events(0).filter_map(|event| Some(event.message.split_once("has counted ")?.1));
    assert!(sums.eq(["7 of BASE.", "14 of BASE."]));
    assert_eq!((busy.state.account_name(account), busy.state.licenses_with_usage(va).len()), (Some("one"), 1));
    busy.check();
    busy.run(2 * HISTORY_DAYS + 2, UPKEEP, Command::PassTime);
    assert!(!busy.state.records().any(|(key, _)| matches!(key, RecordKey::Deleted(_) | RecordKey::Usage(..))));
    busy.check();
}
