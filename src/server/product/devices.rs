//! Blanks around a product ID or a serial number do not make another device. Earlier releases stored them, and those
//! devices keep their stored spelling.

use super::request::Registration;
use super::service::account_of;
use input::typed::trim;
use license::{AccountId, Instance, Report, State, Udi};

fn trimmed(udi: &Udi) -> Udi {
    Udi::new(trim(&udi.pid), trim(&udi.sn))
}

/// How a device may be stored: as sent, trimmed, or with one stray space. The index finds only exact spellings, and a
/// request must not scan all instances.
fn spellings(sent: &Udi) -> Vec<Udi> {
    let pid = trim(&sent.pid);
    let sn = trim(&sent.sn);
    let mut all = vec![
        sent.clone(),
        Udi::new(pid, sn),
        Udi::new(pid, format!("{sn} ")),
        Udi::new(pid, format!(" {sn}")),
        Udi::new(format!("{pid} "), sn),
        Udi::new(format!(" {pid}"), sn),
    ];
    all.dedup();
    all
}

fn is_known(state: &State, account: AccountId, udi: &Udi) -> bool {
    state.instance_by_udi(account, udi).is_some() || state.reporter(account, udi).is_some()
}

/// Gives each device its stored spelling, or the trimmed one if the device is new.
pub(super) fn respell_registration(state: &State, account: AccountId, mut registration: Registration) -> Registration {
    let stored = |sent: &Udi| {
        spellings(sent).into_iter().find(|udi| is_known(state, account, udi)).unwrap_or_else(|| trimmed(sent))
    };
    registration.udi = stored(&registration.udi);
    for device in &mut registration.devices {
        device.udi = stored(&device.udi).into();
    }
    registration
}

/// The same for a report, whose account can depend on the device.
pub(super) fn respell_report(state: &State, report: &mut Report) {
    for udi in spellings(&report.udi) {
        report.udi = udi;
        let account = state.place_of(report).ok().and_then(|(va, _)| account_of(state, va));
        if account.is_some_and(|account| is_known(state, account.id, &report.udi)) {
            return;
        }
    }
    report.udi = trimmed(&report.udi);
}

/// The same for the device of a cluster that sends a request.
pub(super) fn respell_sender(instance: &Instance, device: &mut Udi) {
    let exact = instance.udis().find(|udi| ***udi == *device);
    let stored = exact.or_else(|| instance.udis().find(|udi| trimmed(udi) == trimmed(device)));
    if let Some(stored) = stored {
        *device = Udi::clone(stored);
    }
}
