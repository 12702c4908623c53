//! What this node knows about itself and its peers: the facts for the judge, and the details for the status.

use super::control::Control;
use super::identity::NodeFile;
use super::judge::{Facts, Member};
use super::running::Running;
use super::status::{self, Answer, Mode};
use license::{Millis, State};
use raft::{Agreement, Ledger, PeerStatus, REPORT_FRESH, Replica, ReplicaStatus};
use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

/// The cluster as `replica` knows it, for the judge.
pub(super) fn look(replica: &Replica) -> Facts {
    look_since(replica, None)
}

/// As [`look`]. A member that has acknowledged the entry `present` counts as up to date, because under load no
/// member has the newest entry.
pub(super) fn look_since(replica: &Replica, present: Option<u64>) -> Facts {
    let (status, state) = (replica.status(), replica.ledger().state());
    let me = status.node_id;
    let newest = status.peers.iter().filter(|p| is_fresh(p)).filter_map(|p| p.last_log).map(|log| log.index).max();
    let newest = newest.max(status.last_log).unwrap_or(0);
    let agreement = replica.agreement_by(&status);
    let differing = if let Agreement::Differs { peers, .. } = &agreement { peers.as_slice() } else { &[] };
    let leads = status.role.leader == Some(me);
    let view = View { leads, newest, present: present.unwrap_or(newest), differing, state: &state };
    let mut members = vec![this(replica, &status, &state, newest, agreement != Agreement::Equal)];
    members.extend(status.peers.iter().map(|peer| view.peer(peer)));
    let joined = state.members().filter(|m| !m.is_retired() && members.iter().all(|known| known.id != m.node_id));
    let joined =
        joined.map(|m| Member { id: m.node_id, name: m.name.clone(), witness: m.witness, ..Member::default() });
    members.extend(joined.collect::<Vec<_>>());
    members.sort_by_key(|member| member.id);
    let voters = replica.membership().voter_sets();
    let serves = |peer: &&PeerStatus| is_fresh(peer) && peer.serving;
    let other = || status.peers.iter().find(serves).map(|peer| peer.node_id);
    Facts {
        me,
        members,
        // A witness reads no settings. Before it votes, it has nothing to do.
        deployed: !state.settings().vip.is_empty() || (replica.options().info.witness && voters.len() > 1),
        voters,
        active: if status.serving { Some(me) } else { other() },
        learning: replica.learning(),
    }
}

fn this(replica: &Replica, status: &ReplicaStatus, state: &State, newest: u64, differs: bool) -> Member {
    let (options, me) = (replica.options(), status.node_id);
    Member {
        id: me,
        name: options.info.name.clone(),
        witness: options.info.witness,
        replicates: replica.membership().members().contains_key(&me),
        here: true,
        stuck: status.stuck,
        seen: true,
        behind: newest.saturating_sub(status.last_log.unwrap_or(0)),
        in_step: true,
        unconfirmed: false,
        trouble: status.trouble.clone(),
        differs,
        leaving: (options.leaving)(),
        retired: state.member(me).is_some_and(license::Member::is_retired),
    }
}

/// The data from which the position of a peer is calculated.
struct View<'a> {
    leads: bool,
    newest: u64,
    present: u64,
    differing: &'a [u64],
    state: &'a State,
}

impl View<'_> {
    fn peer(&self, peer: &PeerStatus) -> Member {
        // A report is up to half a second old, so a later acknowledgement is newer.
        let has = peer.last_log.max(peer.matched).map_or(0, |log| log.index);
        Member {
            id: peer.node_id,
            name: peer.info.name.clone(),
            witness: peer.info.witness,
            replicates: true,
            here: is_fresh(peer),
            stuck: peer.stuck,
            seen: peer.last_contact.is_some(),
            behind: self.newest.saturating_sub(has),
            in_step: peer.matched.is_some_and(|matched| matched.index >= self.present),
            unconfirmed: self.leads && peer.matched.is_none(),
            trouble: peer.own_trouble.clone(),
            differs: self.differing.contains(&peer.node_id),
            leaving: peer.leaving,
            retired: self.state.member(peer.node_id).is_some_and(license::Member::is_retired),
        }
    }
}

/// Whether a peer answers now.
pub(super) fn is_fresh(peer: &PeerStatus) -> bool {
    peer.last_contact.is_some_and(|age| age < REPORT_FRESH)
}

/// Whether the member with this name answers at its address.
pub(super) fn is_here(replica: &Replica, name: &str) -> bool {
    replica.status().peers.iter().any(|peer| peer.info.name == name && is_fresh(peer))
}

impl Control {
    pub(super) fn facts(&self, running: Option<&Running>) -> status::Facts {
        let config = &self.shared.config;
        let state = self.shared.ledger.state();
        let mut facts = status::Facts {
            mode: Mode::Running,
            this_node: config.name.clone(),
            version: env!("CARGO_PKG_VERSION").into(),
            epoch: 0,
            judged: Facts::default(),
            details: BTreeMap::new(),
            leader: None,
            changing_since: None,
            vip: state.settings().vip.clone(),
            vip_held: false,
            sync_enabled: !state.settings().central_url.is_empty(),
            failed_actions: Vec::new(),
            differing: Vec::new(),
            conflict: None,
            stranded: None,
            halted: None,
            older: None,
        };
        // Check the disk only in this case. While the node runs, a disk that hangs would block this.
        let Some(running) = running else {
            facts.mode = self.mode_without_running();
            facts.older = self.waiting().map(|waiting| waiting.in_words());
            facts.halted = self.halted().or_else(|| self.why_retired());
            if let Ok(file) = NodeFile::load(self.data_dir()) {
                facts.judged.me = file.node_id;
                facts.epoch = file.epoch_counter;
            }
            return facts;
        };
        let role = running.replica.roles().borrow().clone();
        facts.judged = look(&running.replica);
        facts.details = self.details(running, &state);
        facts.epoch = running.identity.file.epoch_counter;
        facts.leader = role.leader;
        facts.changing_since = facts.judged.active.is_none().then(|| millis(role.since));
        facts.differing = running.replica.differing();
        facts.failed_actions = running.failed.all();
        facts.conflict = running.conflict.borrow().as_ref().map(|c| (c.name.clone(), c.yields));
        facts.stranded = running.stranded.borrow().clone();
        facts.vip_held = !running.holding.borrow().held.is_empty();
        facts
    }

    /// The addresses and the last answer of each member.
    fn details(&self, running: &Running, state: &State) -> BTreeMap<u64, status::Details> {
        let status = running.replica.status();
        let mut infos = running.replica.membership().members();
        infos.insert(status.node_id, running.replica.options().info.clone());
        let recorded = state.members().filter(|m| !m.is_retired()).map(|m| (m.node_id, super::deploy::node_info(m)));
        infos.extend(recorded);
        let answer = |id| match id == status.node_id {
            true => Some(self.own_answer(&status)),
            false => status.peers.iter().find(|p| p.node_id == id).and_then(peer_answer),
        };
        let detail = |(id, info): (u64, store::NodeInfo)| {
            let cluster_address = host_of(&info.cluster_address);
            (id, status::Details { public_address: info.public_address, cluster_address, answer: answer(id) })
        };
        infos.into_iter().map(detail).collect()
    }

    fn own_answer(&self, status: &ReplicaStatus) -> Answer {
        Answer {
            version: env!("CARGO_PKG_VERSION").into(),
            term: status.last_applied.map_or(0, |id| id.term),
            index: status.last_applied.map_or(0, |id| id.index),
            write_lag_ms: None,
            flush_lag_ms: None,
            replay_lag_ms: None,
            contact_ms: 0,
            connected_since: None,
            resources: Some(self.shared.host.load().resources),
        }
    }
}

fn peer_answer(peer: &PeerStatus) -> Option<Answer> {
    let contact = peer.last_contact.filter(|age| *age < REPORT_FRESH)?;
    Some(Answer {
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
    address.parse::<std::net::SocketAddr>().map_or_else(|_| address.to_owned(), |a| a.ip().to_string())
}

fn millis(at: SystemTime) -> Millis {
    let since = at.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    Millis(whole_ms(since))
}

/// Whole milliseconds, as people and programs see them.
pub(super) fn whole_ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
