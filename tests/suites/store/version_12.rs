//! The pinned requests of data version 12: those of version 11, then the upgrade. While the version is open, add a request
//! for each new effect here.

use super::results::{Requests, pinned};
use super::version_6::Server;
use license::*;

pub fn requests() -> Vec<Requests> {
    let mut server = Server::after(pinned(11).pop().unwrap());
    server.run(Command::UseDataVersion { version: 12 });
    assert_eq!(server.state.data_version(), 12);
    channel_progress(&mut server);
    vec![server.requests]
}

/// A channel gets its second notice before the first one, and has an incident.
fn channel_progress(server: &mut Server) {
    let [from, to, user, report, report_every] = Default::default();
    let receiver = Receiver {
        name: "duty".into(),
        url: "pagerduty://events.example".into(),
        from,
        to,
        user,
        secret: None,
        severity: Severity::Major,
        kinds: vec![AlertKind::DiskSpace],
        report,
        report_every,
        delivered: 0,
        reported: Millis(0),
        progress: ChannelProgress::default(),
    };
    server.run(Command::SetReceiver { receiver });
    for node in ["a", "b"] {
        let values = AlertValues::DiskSpaceLow { node: Text::new(node), mebibytes: 64 };
        server.run(NewAlert::new(node, Severity::Major, values).command(&server.state));
    }
    let delivered = server.state.receiver("duty").unwrap().delivered;
    let progress = ChannelProgress { ahead: [delivered + 2].into(), incidents: Some([7].into()) };
    let options = CommandOptions { progress: Some(Box::new(progress)), ..CommandOptions::default() };
    let delivery = DeliveryAttempt { receiver: "duty".into(), ..DeliveryAttempt::default() };
    server.run(server.state.command_with(Command::NoteDelivery { delivery, sent: Sent::Notice(delivered) }, options));
}
