//! Events and alerts are stored as values. Erasure and scope hold for every kind of them.

use super::privacy::{erase, run_checked};
use fixtures::rig::*;
use fixtures::samples::{self, ADDRESS, HOST, USER, VIRTUAL_ACCOUNT};
use fixtures::workloads::JobPool;
use license::*;

/// A server with an event of each kind in the virtual account of the samples, and a cleared alert and a notice of each
/// kind that a node can raise.
fn server() -> (JobPool, VirtualAccountId) {
    let mut pool = JobPool::new(1);
    let account = pool.state.virtual_account(pool.va).unwrap().account;
    let Outcome::Created(id) = pool.run(Command::CreateVirtualAccount { account, name: VIRTUAL_ACCOUNT.into() }) else {
        panic!()
    };
    let va = VirtualAccountId(id);
    pool.run(Command::SetReceiver { receiver: super::notices::receiver("all") });
    for values in samples::events(va) {
        // Without a sentence, as the state itself makes them.
        let event = NewEvent {
            severity: Severity::Minor,
            account: Some(account),
            kind: values.kind().into(),
            message: String::new(),
        };
        let options = CommandOptions { event: Some(values.into()), ..CommandOptions::default() };
        pool.run(pool.state.command_with(Command::NoteEvent { event }, options));
    }
    for values in samples::alerts(va) {
        // A node's kind stands in for those that only the state can raise.
        let mut alert = NewAlert::new("sample", Severity::Major, values).of_account(account);
        alert.key.kind = AlertKind::DiskSpace;
        pool.run(alert.command(&pool.state));
        pool.run(Command::ClearAlert { key: alert.key });
    }
    (pool, va)
}

/// All that is stored or shown.
fn everything(state: &State) -> String {
    let records = state.records().map(|(_, record)| format!("{record:?}"));
    let events = state
        .events(0)
        .map(|event| format!("{} {:?}", event.message, event.values.as_ref().map(|values| values.json())));
    let past = state.past_alerts(0).map(|past| state.cleared_view(past));
    let notices =
        state.receivers().flat_map(|receiver| state.waiting(receiver)).map(|notice| state.notice_view(notice));
    let alerts = past
        .chain(notices)
        .map(|view| format!("{} {} {:?}", view.message, view.action, view.values.map(AlertValues::json)));
    Vec::from_iter(records.chain(events).chain(alerts)).join("\n")
}

#[test]
fn no_sentence_is_stored_and_each_comes_back_when_it_is_read() {
    let (mut pool, va) = server();
    let open = NewAlert::new("a", Severity::Major, AlertValues::BackupOutdated {});
    let command = open.command(&pool.state);
    run_checked(&mut pool, command);

    let stored = Vec::from_iter(pool.state.records().map(|(_, record)| format!("{record:?}"))).join("\n");
    let alerts = samples::alerts(va).into_iter().map(|values| values.text());
    for sentence in samples::events(va).iter().map(EventValues::message).chain(alerts.map(|text| text.message)) {
        // The others were stored before the version was raised, or are nothing but a diagnosis.
        let is_old = pool.state.events(0).any(|event| event.values.is_none() && event.message == sentence);
        assert!(is_old || sentence.starts_with("Sample") || !stored.contains(&sentence), "{sentence}");
        assert!(sentence.ends_with('.') || sentence == "Sample", "{sentence}");
        assert!(!sentence.contains("..") && !sentence.contains("  "), "{sentence}");
    }
    let read = State::from_records(pool.state.records());
    assert_eq!(everything(&read), everything(&pool.state));
    assert_eq!(read.alert(&open.key).unwrap().action, open.values.text().action);
}

#[test]
fn erasure_reaches_every_kind_of_event_and_alert() {
    let (mut pool, _) = server();
    let shown = everything(&pool.state);
    assert!([USER, HOST, ADDRESS].iter().all(|name| shown.contains(name)));

    let traces = erase(&mut pool, USER);

    let shown = everything(&pool.state);
    for name in [USER, HOST, ADDRESS] {
        assert_eq!(shown.lines().find(|line| line.contains(name)), None);
    }
    assert_eq!((traces.hosts, traces.remaining.len()), (vec![HOST.to_owned()], 0));
}

#[test]
fn the_retention_period_reaches_every_kind_of_event_and_alert() {
    let (mut pool, _) = server();
    pool.pass(3 * Millis::DAY);
    let mut settings = pool.state.settings().clone();
    settings.named.insert(Settings::NAME_RETENTION.into(), "1".into());
    run_checked(&mut pool, Command::SetSettings { settings });

    // What an administrator has written stays.
    let shown = everything(&pool.state).replace(&format!("desk of {USER}"), "");
    for name in [USER, HOST, ADDRESS] {
        assert_eq!(shown.lines().find(|line| line.contains(name)), None);
    }
}

#[test]
fn a_reader_of_one_virtual_account_learns_of_no_other() {
    let (pool, va) = server();
    let state = &pool.state;
    let reader = |va| User { role: Role::AccountReadOnly, virtual_accounts: vec![va], ..user("reader") }.rights();
    let named = |rights: &Rights| {
        let values = |event| rights.event_values(event, state).map(|values| values.json());
        let events = state.events(0).map(|event| format!("{} {:?}", rights.event_text(event, state), values(event)));
        let alerts =
            state.past_alerts(0).map(|past| state.cleared_view(past)).filter(|view| rights.sees_view(*view, state));
        let count = |texts: Vec<String>| texts.iter().filter(|text| text.contains(VIRTUAL_ACCOUNT)).count();
        (count(events.collect()), count(alerts.map(|view| view.message.clone()).collect()))
    };

    assert_eq!(named(&reader(pool.va)), (0, 0));
    let (events, alerts) = named(&reader(va));
    assert!(events >= 9 && alerts >= 10, "{events} {alerts}");
}

#[test]
fn a_stored_transfer_that_cannot_be_split_names_neither_side() {
    let (pool, va) = server();
    let own = User { role: Role::AccountReadOnly, virtual_accounts: vec![pool.va], ..user("reader") }.rights();
    let event = Event {
        kind: "license-transferred".into(),
        message: format!("2 moved to {VIRTUAL_ACCOUNT}."),
        concerns: [pool.va, va].map(Subject::VirtualAccount).into_iter().collect(),
        values: None,
        ..pool.state.events(0).last().unwrap().clone()
    };
    assert_eq!(
        own.event_text(&event, &pool.state),
        "Licenses were transferred from \"Default\" to another virtual account."
    );
}

#[test]
fn options_are_one_wrapper_from_version_11_on_and_have_the_same_effect_before() {
    let tokens = [10, DATA_VERSION].map(|version| {
        let mut pool = JobPool::of_version(version, 1);
        let options =
            CommandOptions { is_for_jobs: true, never_expires: true, user: "ann".into(), ..CommandOptions::default() };
        let plain = create_token(pool.va, [9; 32], 30, 0, false);
        let command = pool.state.command_with(plain.clone(), options.clone());
        assert_eq!(matches!(&command, Command::WithOptions { command, .. } if **command == plain), version > 10);
        assert_eq!(
            (pool.state.knows(&command), command.parts()),
            (Ok(()), (&plain, std::borrow::Cow::Borrowed(&options)))
        );
        let Outcome::Created(id) = pool.run(command) else { panic!() };
        (pool.state.token(TokenId(id)).unwrap().clone(), pool.state.audit(0).last().unwrap().detail.clone())
    });
    assert_eq!(tokens[0], tokens[1]);
    assert!(tokens[0].1.ends_with("(for jobs) (user ann) (no expiry)"), "{}", tokens[0].1);
}
