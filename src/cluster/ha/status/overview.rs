//! Collects what `ha status` shows.

use super::{Details, Facts, LastReport, Mode};
use crate::identity::NodeFile;
use crate::judge;
use crate::member::LocalMember;
use crate::observation::closed_ports;
use crate::observation::facts::{look, node_info, whole_ms};
use config::Config;
use license::{AlertKind, AlertValues, Millis, State};
use machine::Resources;
use proto::admin::{NameCheck, NameState};
use raft::{Leaving, Outcome, PeerStatus, REPORT_FRESH, Replica, ReplicaStatus};
use std::collections::BTreeMap;
use std::time::SystemTime;

/// The roles change within this many milliseconds, even if the witness must lead first.
const ELECTION: u64 = 5_000;

/// The facts of a node that takes part in its cluster. This reads no file, because the disk may hang.
pub fn of_member(member: &LocalMember, resources: Resources) -> Facts {
    let replica = &member.replica;
    let state = member.state();
    let role = replica.roles().borrow().clone();
    let mut judged = look(replica);
    if *member.health.stopped_with_all.lock() {
        judged.members.iter_mut().filter(|m| m.replicates && !m.seen).for_each(|m| m.leaving = Leaving::Stops);
    }
    // Not in the expression below: its guards live until its end, and `differing` reads `holding` again. With a writer
    // waiting in between, that blocks for ever.
    let vip_held = !member.health.holding.borrow().held.is_empty();
    let conflict = member.conflict.lock().as_ref().map(|conflict| (conflict.name.clone(), conflict.yields));
    let stranded = member.stranded.lock().clone();
    let now = (member.clock)();
    let changing_since = judged.active.is_none().then(|| member.health.unserved_since.lock().unwrap_or(now));
    let absent = crate::observation::peer_errors::of(replica, &judged);
    let name_checks = name_checks(member, &judged, state.settings().names());
    let twin = member.twins.current().map(|twin| twin.given(judged.active.is_some()));
    let own = replica.options();
    let has_moved = replica.membership().members().get(&own.node_id).is_some_and(|known| *known != own.info);
    let mut failed_actions = [member.failed.all(), closed_ports::failed_actions(&judged)].concat();
    failed_actions.sort_by_key(|action| action.at);
    judged.active.take_if(|_| member.twins.yields());
    Facts {
        absent,
        name_checks,
        twin,
        set_aside: member.set_aside.clone(),
        epoch: member.identity.file.epoch_counter,
        details: details(replica, &state, resources),
        leader: role.leader,
        changing_since,
        overdue: changing_since.is_some_and(|since| since.plus(ELECTION) < now),
        moves: has_moved || state.unconfirmed_moves().next().is_some(),
        judged,
        vip_held,
        failed_actions,
        differing: replica.differing(),
        conflict,
        stranded,
        ..in_mode(Mode::Running, &member.config, &state)
    }
}

fn name_checks(member: &LocalMember, judged: &judge::Facts, names: Vec<String>) -> Vec<NameCheck> {
    let check = |(index, name): (usize, String)| {
        let (state, detail) = match judged.name_outcome(index) {
            Some(Outcome::Fails(why)) => (NameState::Failing, why.clone()),
            Some(_) => (NameState::Verified, String::new()),
            None => (
                NameState::Unverified,
                member.ingress.name_error(&name).unwrap_or_else(|| "no node has reached it yet".into()),
            ),
        };
        NameCheck { name, state: state.into(), detail }
    };
    names.into_iter().enumerate().map(check).collect()
}

/// The facts of a node on which nothing runs. `halted` and `older` are those of [`Facts`].
pub fn of_idle(mode: Mode, config: &Config, state: &State, halted: Option<String>, older: Option<String>) -> Facts {
    let mut facts = Facts { halted, older, ..in_mode(mode, config, state) };
    if let Ok(file) = NodeFile::load(&config.data_dir) {
        facts.judged.me = file.node_id;
        facts.epoch = file.epoch_counter;
    }
    facts
}

fn in_mode(mode: Mode, config: &Config, state: &State) -> Facts {
    Facts {
        mode,
        this_node: config.name.clone(),
        version: env!("CARGO_PKG_VERSION").into(),
        epoch: 0,
        judged: judge::Facts::default(),
        details: BTreeMap::new(),
        leader: None,
        changing_since: None,
        overdue: false,
        moves: false,
        vip: state.settings().vip.clone(),
        vip_held: false,
        names: state.settings().names(),
        sync_enabled: !state.settings().central_url.is_empty() || state.vendors().any(|vendor| !vendor.url.is_empty()),
        failed_actions: Vec::new(),
        differing: Vec::new(),
        conflict: None,
        stranded: None,
        halted: None,
        older: None,
        absent: BTreeMap::new(),
        name_checks: Vec::new(),
        twin: None,
        newest_change: state.now(),
        set_aside: None,
        product_alerts: state
            .alerts()
            .filter(|alert| {
                alert.key.kind == AlertKind::ProductsStranded
                    || matches!(alert.values.as_deref(), Some(AlertValues::TimeStandsStill { is_long: true, .. }))
            })
            .map(|alert| alert.message.clone())
            .collect(),
    }
}

/// The addresses and the last report of each member.
fn details(replica: &Replica, state: &State, resources: Resources) -> BTreeMap<u64, Details> {
    let status = replica.status();
    let mut infos = replica.membership().members();
    infos.insert(status.node_id, replica.options().info.clone());
    infos.extend(state.members().filter(|m| !m.is_retired()).map(|m| (m.node_id, node_info(m))));
    let report = |id| match id == status.node_id {
        true => Some(own_report(&status, resources)),
        false => status.peers.iter().find(|p| p.node_id == id).and_then(peer_report),
    };
    let detail = |(id, info): (u64, store::NodeInfo)| {
        let cluster_address = host_of(&info.cluster_address);
        (id, Details { public_address: info.public_address, cluster_address, report: report(id) })
    };
    infos.into_iter().map(detail).collect()
}

fn own_report(status: &ReplicaStatus, resources: Resources) -> LastReport {
    LastReport {
        version: env!("CARGO_PKG_VERSION").into(),
        term: status.last_applied.map_or(0, |id| id.term),
        index: status.last_applied.map_or(0, |id| id.index),
        resources: Some(resources),
        ..LastReport::default()
    }
}

fn peer_report(peer: &PeerStatus) -> Option<LastReport> {
    let contact = peer.last_contact?;
    // The rest of an old report may no longer be true.
    if contact >= REPORT_FRESH {
        return Some(LastReport { contact_ms: whole_ms(contact), ..LastReport::default() });
    }
    Some(LastReport {
        version: peer.version.clone().unwrap_or_default(),
        term: peer.last_applied.map_or(0, |id| id.term),
        // A report is up to half a second old, so a later acknowledgement is newer.
        index: peer.last_applied.max(peer.matched).map_or(0, |id| id.index),
        write_lag_ms: peer.write_lag.map(whole_ms),
        flush_lag_ms: peer.flush_lag.map(whole_ms),
        replay_lag_ms: peer.replay_lag.map(whole_ms),
        contact_ms: whole_ms(contact),
        connected_since: peer.connected_since.map(millis),
        resources: peer.resources,
    })
}

/// `10.0.0.5` for `10.0.0.5:7441`, because addresses are shown without the port.
fn host_of(address: &str) -> String {
    crate::addresses::moved::cluster_host(address).unwrap_or_else(|| address.to_owned())
}

fn millis(at: SystemTime) -> Millis {
    let since = at.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Millis(whole_ms(since))
}
