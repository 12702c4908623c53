//! What twins tell each other, and which of them serves.

use super::Side;
use config::with_port;
use license::{Millis, RESTORE_MARK_SHIFT, State};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A data node's description of itself and its cluster.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Card {
    pub cluster_id: String,
    pub node: String,
    pub public_address: String,
    pub active: bool,
    /// The time of `init`, or of the restore.
    pub founded: Millis,
    /// False for a restored server, until central accepts it, its name has led to it, or it has a virtual IP.
    pub adopted: bool,
    /// The names and addresses of the cluster and its nodes.
    pub hosts: BTreeSet<String>,
    /// The product ports of its data nodes.
    pub places: Vec<String>,
    /// 0 from release 0.6, which sends none of the following fields.
    pub node_id: u64,
    pub epoch: u64,
    /// The highest node id that its cluster has used.
    pub last_member: u64,
    /// The ids of the nodes that are not retired.
    pub members: BTreeSet<u64>,
}

impl Card {
    pub fn of(local: &Side<'_>) -> Self {
        let state = local.state();
        let founded = founded(&state);
        let settings = state.settings();
        let nodes = state.members().filter(|member| !member.is_retired()).map(|member| member.public_address.clone());
        let hosts = nodes.chain(settings.shared_hosts()).chain([settings.host_common_name.clone()]);
        let is_restored = state.meta().incarnation >> RESTORE_MARK_SHIFT != 0;
        let synchronized = state.accounts().any(|account| account.sync.last_success > Some(founded));
        let mut places = places(&state, local.config.https.product.port());
        let peers = local.replica.probing_of_data_nodes().into_iter().filter_map(|(_, probing)| probing.product);
        places.extend(peers.map(|address| address.to_string()).chain(own_places(local)));
        places.sort();
        places.dedup();
        Self {
            cluster_id: local.identity.file.cluster_id.clone(),
            node: local.identity.file.name.clone(),
            public_address: local.config.public_address(),
            active: local.replica.serves(),
            founded,
            adopted: !is_restored || synchronized || local.ingress.has_verified_name() || !settings.vip.is_empty(),
            hosts: hosts.filter(|host| !host.is_empty()).collect(),
            places,
            node_id: local.identity.file.node_id,
            epoch: local.identity.file.epoch_counter,
            last_member: state.members().map(|member| member.node_id).max().unwrap_or_default(),
            members: state.members().filter(|member| !member.is_retired()).map(|member| member.node_id).collect(),
        }
    }

    /// Whether products could reach either server. A copy with names and addresses of its own is a separate server.
    pub fn competes_with(&self, other: &Self) -> bool {
        self.cluster_id != other.cluster_id && !self.hosts.is_disjoint(&other.hosts)
    }

    /// Whether this node serves from an old disk image, although its cluster has gone on with `other`.
    pub fn is_old_image_beside(&self, other: &Self) -> bool {
        if self.cluster_id != other.cluster_id || !self.active {
            return false;
        }
        match (self.node_id, other.node_id) {
            (_, 0) => false,
            (0, _) => other.active && !self.hosts.contains(&other.public_address),
            _ => self.has_missed_change_of(other) && !other.has_missed_change_of(self),
        }
    }

    /// Whether `other` has joined, or this node was removed, without the knowledge of this node. A promotion may forget
    /// such a change on purpose, so a later epoch has missed nothing.
    fn has_missed_change_of(&self, other: &Self) -> bool {
        let was_removed = self.node_id <= other.last_member && !other.members.contains(&self.node_id);
        self.epoch <= other.epoch && (self.last_member < other.node_id || was_removed)
    }

    pub fn is_younger_than(&self, other: &Self) -> bool {
        (self.founded, &self.cluster_id) > (other.founded, &other.cluster_id)
    }

    /// Whether this server would stop for `other`. Removed nodes and old backups have replaced keys, so such a key can
    /// stop only a restored server that is not adopted.
    pub fn trusts(&self, other: &Self, has_current_key: bool) -> bool {
        has_current_key || self.is_younger_than(other) && !self.adopted
    }

    /// Whether this server stops serving while `other` is active. The original keeps serving until the restored
    /// one is adopted, so a trial restore cannot stop production.
    pub fn yields_to(&self, other: &Self, trusts: bool, is_trusted: bool) -> bool {
        let is_preferred = if self.is_younger_than(other) { self.adopted } else { !other.adopted };
        trusts && !(is_preferred && is_trusted)
    }
}

/// After a restore at another site, this node's name may lead to its replacement.
pub(super) fn own_places(local: &Side<'_>) -> [String; 2] {
    let config = &local.config;
    [config.public_address(), config.address.to_string()].map(|host| with_port(host, config.https.product.port()))
}

pub(super) fn founded(state: &State) -> Millis {
    state.members().map(|member| member.joined).min().unwrap_or_default()
}

pub(super) fn places(state: &State, port: u16) -> Vec<String> {
    let data_nodes = state.members().filter(|member| !member.is_retired() && !member.witness);
    data_nodes.map(|member| with_port(&member.public_address, port)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_serving_node_that_has_missed_a_join_or_its_removal_is_an_old_image() {
        let card = |node_id, epoch, last_member, members: &[u64]| {
            let members = members.iter().copied().collect();
            Card { node_id, epoch, last_member, members, active: true, ..Card::default() }
        };
        let sides = |one: &Card, other: &Card| (one.is_old_image_beside(other), other.is_old_image_beside(one));
        let (alone, pair) = (card(1, 1, 1, &[1]), card(2, 1, 2, &[1, 2]));
        assert_eq!(sides(&alone, &pair), (true, false));
        assert_eq!(sides(&card(1, 1, 2, &[1, 2]), &card(2, 1, 2, &[2])), (true, false), "it was removed");
        assert_eq!(sides(&card(1, 1, 2, &[1, 2]), &pair), (false, false), "an ordinary peer");
        assert_eq!(sides(&Card { active: false, ..card(3, 1, 0, &[]) }, &pair), (false, false), "it catches up");
        assert_eq!(sides(&card(1, 2, 1, &[1]), &pair), (false, false), "it was promoted");
        assert_eq!(sides(&card(1, 2, 2, &[1]), &card(2, 2, 2, &[2])), (false, false), "each has removed the other");
    }

    #[test]
    fn exactly_one_yields_and_an_old_key_never_stops_the_original() {
        for case in 0..8 {
            let [adopted, original_rotated, restored_rotated] = [1, 2, 4].map(|bit| case & bit != 0);
            let original = Card { founded: Millis(1), adopted: true, ..Card::default() };
            let restored = Card { founded: Millis(2), adopted, ..Card::default() };
            let original_trusts = original.trusts(&restored, !original_rotated);
            let restored_trusts = restored.trusts(&original, !restored_rotated);
            let original_yields = original.yields_to(&restored, original_trusts, restored_trusts);
            let restored_yields = restored.yields_to(&original, restored_trusts, original_trusts);
            assert_eq!(original_yields, adopted && !original_rotated);
            let no_trust = adopted && original_rotated && restored_rotated;
            assert_eq!(restored_yields, !original_yields && !no_trust);
        }
    }
}
