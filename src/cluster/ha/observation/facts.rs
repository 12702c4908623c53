//! What this node knows about itself and its peers: the facts for the judge.

use crate::judge::{Facts, Member};
use license::{Settings, State};
use raft::{Agreement, Leaving, PeerStatus, REPORT_FRESH, Replica, ReplicaStatus};
use std::time::Duration;
use store::NodeInfo;

/// Nodes that signals end within this time count as one shutdown. A UPS or a hypervisor stops its machines one by one.
const SHUTDOWN_WINDOW: Duration = Duration::from_mins(5);
/// An election ends within this many leases, even if the witness must lead first.
const ELECTION_LEASES: u32 = 8;
/// A cluster that has no active node after this time waits for an operator or a fence command.
const LONGEST_FAILOVER: Duration = Duration::from_secs(10);

/// The cluster as `replica` knows it, for the judge.
pub fn look(replica: &Replica) -> Facts {
    look_since(replica, None)
}

/// As [`look`]. A member that has acknowledged the entry `present` counts as up to date, because under load no
/// member has the newest entry.
pub(crate) fn look_since(replica: &Replica, present: Option<u64>) -> Facts {
    let (status, state) = (replica.status(), replica.ledger().state());
    let me = status.node_id;
    let newest = status.peers.iter().filter(|p| is_fresh(p)).filter_map(|p| p.last_log).map(|log| log.index).max();
    let newest = newest.max(status.last_log).unwrap_or(0);
    let agreement = replica.agreement_by(&status);
    let differing = if let Agreement::Differs { peers, .. } = &agreement { peers.as_slice() } else { &[] };
    let leads = status.role.leader == Some(me);
    // A member that has just lost its vote still seems to answer, and has all earlier entries.
    let present = present.unwrap_or(newest).max(replica.membership().index());
    let view = View { leads, newest, present, differing, state: &state };
    let mut members = vec![this(replica, &status, &state, newest, agreement != Agreement::Equal)];
    members.extend(status.peers.iter().map(|peer| view.peer(peer)));
    let joined = state.members().filter(|m| !m.is_retired() && members.iter().all(|known| known.id != m.node_id));
    let joined =
        joined.map(|m| Member { id: m.node_id, name: m.name.clone(), witness: m.witness, ..Member::default() });
    members.extend(joined.collect::<Vec<_>>());
    members.sort_by_key(|member| member.id);
    if !members.iter().any(|member| member.here && Some(member.id) == status.role.leader) {
        // Nobody sends changes.
        members.iter_mut().for_each(|member| member.late = None);
    }
    let membership = replica.membership();
    // Only the active node is sure to know what is committed.
    let voters = if status.serving { membership.voter_sets_for_failover() } else { membership.voter_sets() };
    let serves = |peer: &&PeerStatus| is_fresh(peer) && peer.serving;
    let other = || status.peers.iter().find(serves).map(|peer| peer.node_id);
    Facts {
        me,
        members,
        // A witness reads no settings. Before it votes, it has nothing to do.
        deployed: is_deployed(state.settings()) || (replica.options().info.witness && voters.len() > 1),
        voters,
        active: if status.serving { Some(me) } else { other() },
        learning: replica.learning(),
        left_behind: status.late > Some(replica.timing().lease() * ELECTION_LEASES),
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
        late: status.late,
        in_step: true,
        unconfirmed: false,
        trouble: status.trouble.clone(),
        differs,
        leaving: (options.leaving)(),
        leader: status.role.leader,
        probing: replica.probing(),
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
            leaving: match peer.leaving {
                Leaving::Ends if peer.last_contact > Some(SHUTDOWN_WINDOW) => Leaving::Stays,
                leaving => leaving,
            },
            late: peer.late,
            leader: peer.leader,
            probing: peer.probing.clone(),
            retired: self.state.member(peer.node_id).is_some_and(license::Member::is_retired),
        }
    }
}

/// Whether a peer answers now.
pub(crate) fn is_fresh(peer: &PeerStatus) -> bool {
    peer.last_contact.is_some_and(|age| age < REPORT_FRESH)
}

/// Whether a peer has the committed entry with this index. Only the leader receives acknowledgements, and it can change
/// while a command waits, so the peer's own report counts too.
pub(crate) fn has_entry(peer: &PeerStatus, index: Option<u64>) -> bool {
    peer.matched.max(peer.last_applied).map(|position| position.index) >= index
}

/// Whether the member with this name answers at its address.
pub(crate) fn is_here(replica: &Replica, name: &str) -> bool {
    replica.status().peers.iter().any(|peer| peer.info.name == name && is_fresh(peer))
}

/// The name of the data node that leads, if it is not this one.
#[must_use]
pub fn active_name(replica: &Replica) -> Option<String> {
    // Raft still names a dead leader until there is a new one.
    let active = active_node(replica, false, replica.roles().borrow().leader)?;
    replica.status().peers.into_iter().find(|peer| peer.node_id == active && is_fresh(peer)).map(|peer| peer.info.name)
}

/// The active data node. A leader is active only when it serves, and a witness never is.
pub(crate) fn active_node(replica: &Replica, serving: bool, leader: Option<u64>) -> Option<u64> {
    let (leader, me) = (leader?, replica.options().node_id);
    let witness = || replica.membership().members().get(&leader).is_some_and(|info| info.witness);
    (if leader == me { serving } else { !witness() }).then_some(leader)
}

/// The entry of a member in the Raft membership.
pub(crate) fn node_info(member: &license::Member) -> NodeInfo {
    NodeInfo {
        name: member.name.clone(),
        public_address: member.public_address.clone(),
        cluster_address: member.cluster_address.clone(),
        witness: member.witness,
    }
}

/// Whole milliseconds, as people and programs see them.
pub(crate) fn whole_ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// Whether the cluster has been formed, so that each node that joins becomes a full member.
#[must_use]
pub fn is_deployed(settings: &Settings) -> bool {
    has_shared_address(settings) || settings.named.contains_key(Settings::DIRECT)
}

/// Whether one address leads to whichever node is active.
#[must_use]
pub fn has_shared_address(settings: &Settings) -> bool {
    !settings.vip.is_empty() || settings.named.contains_key(Settings::NAMES)
}

/// Whether this node has lately lost sight of an active node, so that it may be the next one.
#[must_use]
pub fn is_failing_over(replica: &Replica) -> bool {
    let timing = replica.timing();
    let window = timing.extended(LONGEST_FAILOVER);
    let role = replica.roles().borrow().clone();
    match active_node(replica, false, role.leader).and_then(|active| replica.inbound().heard(active)) {
        Some(heard) => (timing.lease() / 3..window).contains(&heard.elapsed()),
        None => role.since.elapsed().is_ok_and(|age| age < window),
    }
}
