//! The notices that wait for receivers. [`Server::run`] also checks that the changed records give the same state.

use super::directory::person;
use super::policy::Server;
use fixtures::rig::*;
use license::*;
use std::assert_matches;
use std::collections::BTreeMap;

pub fn receiver(name: &str) -> Receiver {
    let [from, to, user, report, report_every] = Default::default();
    let (name, url, secret, severity) = (name.into(), "https://a.example".into(), Some(sealed(2)), Severity::Minor);
    Receiver {
        name,
        url,
        from,
        to,
        user,
        secret,
        severity,
        kinds: vec![],
        report,
        report_every,
        delivered: 0,
        reported: Millis(0),
        progress: ChannelProgress::default(),
    }
}

fn server(receivers: impl IntoIterator<Item = Receiver>) -> Server {
    let mut server = Server::with(Policy::default());
    for receiver in receivers {
        assert_eq!(server.run(Command::SetReceiver { receiver }), Outcome::Done);
    }
    server
}

fn key(node: u64) -> AlertKey {
    AlertKey { kind: AlertKind::DiskSpace, source: node.to_string() }
}

fn raise(node: u64, severity: Severity) -> Command {
    let (key, message, action, raised) = (key(node), format!("Disk {node} is full."), String::new(), Millis(START));
    Command::RaiseAlert {
        alert: Alert {
            key,
            severity,
            account: None,
            raised,
            due: None,
            message,
            action,
            acknowledged: None,
            values: None,
        },
    }
}

fn deliver(server: &mut Server, name: &str, sent: Sent, error: &str) {
    let delivery = DeliveryAttempt { receiver: name.into(), error: error.into(), ..DeliveryAttempt::default() };
    server.run(Command::NoteDelivery { delivery, sent, progress: None });
}

fn waiting(server: &Server, name: &str) -> Vec<u64> {
    server.state.waiting(server.state.receiver(name).unwrap()).map(|notice| notice.seq).collect()
}

#[test]
fn an_alert_has_one_notice_when_it_is_raised_and_one_when_it_is_cleared() {
    let mut server = server([receiver("ops")]);
    for count in [11, 12, 10] {
        server.ask_as(0, &[("BASE", count)], Sender::default());
    }
    let notices = server.state.waiting(server.state.receiver("ops").unwrap());
    let told: Vec<_> = notices.map(|notice| (notice.alert.key.kind, notice.cleared)).collect();
    assert_eq!(told, [false, true].map(|cleared| (AlertKind::InsufficientLicenses, cleared)));
}

#[test]
fn a_shortage_is_reported_again_when_it_grows_but_not_when_it_swings() {
    let mut server = server([receiver("ops")]);
    for (missing, news) in
        [(1, true), (5, false), (1_883, true), (1_000, false), (2_000, false), (3, false), (90, true)]
    {
        let before = waiting(&server, "ops").len();
        server.ask_as(0, &[("BASE", 10 + missing)], Sender::default());
        let alert = server.state.alerts().find(|a| a.key.kind == AlertKind::InsufficientLicenses).unwrap().clone();
        let told: Vec<_> = server.state.waiting(server.state.receiver("ops").unwrap()).skip(before).collect();
        assert_eq!((told.len(), alert.acknowledged.is_none()), (usize::from(news), news), "{missing}");
        assert!(told.iter().all(|notice| notice.alert.message.contains(&format!("uses {} ", 10 + missing))));
        server.run(Command::AcknowledgeAlert { key: alert.key });
    }
}

#[test]
fn a_receiver_gets_only_its_severities_and_kinds() {
    let major = Receiver { severity: Severity::Major, ..receiver("major") };
    let buyer = Receiver { kinds: vec![AlertKind::InsufficientLicenses], ..receiver("buyer") };
    let mut server = server([receiver("ops"), major, buyer]);
    for severity in [Severity::Informational, Severity::Minor, Severity::Major] {
        server.run(raise(1, severity));
    }
    server.ask_as(0, &[("BASE", 11)], Sender::default());
    assert_eq!(["ops", "major", "buyer"].map(|name| waiting(&server, name)), [&[1, 2, 3][..], &[2, 3], &[3]]);
}

#[test]
fn a_notice_waits_for_each_receiver_until_it_is_delivered() {
    let mut server = server(["ops", "down"].map(receiver));
    for node in 1..=3 {
        server.run(raise(node, Severity::Major));
    }
    for (sent, error) in [
        (Sent::Notice(2), ""),
        (Sent::Notice(1), ""),
        (Sent::Notice(3), "no answer"),
        (Sent::Test, ""),
        (Sent::Report, ""),
    ] {
        deliver(&mut server, "ops", sent, error);
        assert_eq!(waiting(&server, "ops"), [3], "{sent:?}");
    }
    assert_eq!(server.state.deliveries().count(), 5);
    // A changed receiver keeps its place, and a new one starts now. A restart changes neither.
    for name in ["ops", "new"] {
        server.run(Command::SetReceiver { receiver: Receiver { url: "https://b.example".into(), ..receiver(name) } });
    }
    server.state = State::from_records(server.state.records());
    server.run(Command::ClearAlert { key: key(1) });
    assert_eq!(["down", "ops", "new"].map(|name| waiting(&server, name)), [&[1, 2, 3, 4][..], &[3, 4], &[4]]);
}

#[test]
fn a_channel_keeps_its_progress_through_an_edit_and_a_restart() {
    let mut server = server([receiver("ops")]);
    for node in 1..=3 {
        server.run(raise(node, Severity::Major));
    }
    let progress = ChannelProgress { ahead: [2].into(), incidents: Some([7].into()) };
    for (error, expected) in [("no answer", &[1, 2, 3][..]), ("", &[1, 3])] {
        let delivery = DeliveryAttempt { receiver: "ops".into(), error: error.into(), ..DeliveryAttempt::default() };
        let command =
            Command::NoteDelivery { delivery, sent: Sent::Notice(0), progress: Some(progress.clone().into()) };
        assert!(Rig::of_version(OLDEST_DATA_VERSION).state.knows(&command).is_err());
        server.run(command);
        assert_eq!(waiting(&server, "ops"), expected);
    }
    server.run(Command::SetReceiver { receiver: receiver("ops") });
    server.state = State::from_records(server.state.records());
    assert_eq!(server.state.receiver("ops").unwrap().progress, progress);
}

#[test]
fn the_log_names_notices_that_were_dropped_before_they_were_sent() {
    let mut server = server(["ops", "down"].map(receiver));
    // A check after each of so many commands would be slow.
    let flood = |state: &mut State, notices: u64| {
        let (mut image, mut changes): (BTreeMap<_, _>, _) = (state.records().collect(), Changes::new());
        for command in (0..notices / 2).flat_map(|n| [raise(n, Severity::Major), Command::ClearAlert { key: key(n) }]) {
            state.apply(Stamp::at(Millis(START)), &Request { id: None, actor: "test".into(), command }, &mut changes);
        }
        image.retain(|key, _| !changes.contains(key));
        image.extend(changes.into_iter().filter_map(|key| Some((key.clone(), state.record(&key)?))));
        assert!(State::from_records(image) == *state, "the changed records are the state");
    };
    flood(&mut server.state, MAX_NOTICES);
    deliver(&mut server, "ops", Sent::Notice(1), "");
    server.run(raise(7, Severity::Major));
    let failed = server.state.deliveries().filter(|attempt| attempt.error.starts_with("dropped"));
    assert_eq!(failed.map(|one| (&*one.receiver, &*one.subject)).collect::<Vec<_>>(), [("down", "Disk Space: 0")]);
    assert!(waiting(&server, "down").into_iter().eq(2..=MAX_NOTICES + 1));
    flood(&mut server.state, MAX_DELIVERIES);
    assert_eq!(server.state.deliveries().count() as u64, MAX_DELIVERIES);
}

#[test]
fn the_secrets_of_receivers_settings_and_directory_users_are_resealed() {
    let mut server = server([]);
    let settings = Settings { secrets: [("ldap-bind-password".into(), sealed(3))].into(), ..Settings::default() };
    let commands = [
        Command::SetReceiver { receiver: receiver("ops") },
        Command::SetSettings { settings },
        Command::AdmitUser { user: person("ann", Directory::OpenId, "1") },
    ];
    for command in commands.clone() {
        assert_eq!(server.run(command), Outcome::Done);
    }
    let key = [7; 8];
    let new = |secret: u8| Sealed([&[secret][..], &key].concat());
    let cluster_ca = ClusterCa { certificate: vec![1], bridges: vec![vec![1]], key: new(9) };
    let begin = Command::BeginResealing {
        key,
        previous: [0; 8],
        cluster_ca,
        server_key: None,
        node_keys: Default::default(),
        ca_link: None,
    };
    assert_eq!(server.run(begin), Outcome::Done);
    let secrets = server
        .state
        .sealed_before()
        .map(|(place, old)| Resealed { place, old: old.clone(), new: new(old.0[0]) })
        .collect();
    assert_eq!(
        [Command::Reseal { secrets }, Command::EndResealing { key }].map(|command| server.run(command)),
        [Outcome::Done, Outcome::Done]
    );
    assert_eq!(server.state.receiver("ops").unwrap().secret, Some(new(2)));
    assert_eq!(server.state.settings().secrets["ldap-bind-password"], new(3));
    assert_eq!(server.state.user("ann").unwrap().directory.as_ref().unwrap().token, Some(new(4)));
    for command in commands {
        assert_matches!(server.run(command.clone()), Outcome::Refused(_), "the old key is gone: {command:?}");
    }
}
