//! The notice that the leader's process has crashed. Its supervisor sends it from the same host.
//!
//! It is the same message with which openraft hands over leadership, and it contains the crashed leader's vote. A
//! node that still follows this vote ends its lease, and the successor starts an election at once. A node that
//! knows a newer vote ignores the message, so it may arrive late or twice. Receivers accept it only with the
//! certificate of this leader.

use super::config::{CAUGHT_UP_WITHIN, Timings};
use super::grpc::GrpcConnect;
use super::peer::{Connect, Header, Lane, Peer, PeerError, Transfer};
use super::replica::Replica;
use super::status::PeerStatus;
use futures::future::join_all;
use pki::tls::{Expected, MemberKeys, NodeTls};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use store::{Epoch, NodeInfo, Vote};

/// The timeout for the notice. A node that does not receive it detects the crash later, when the
/// leader's heartbeats are missing.
const PATIENCE: Duration = Duration::from_millis(500);

/// A leader gives this to its supervisor while it leads. It says which nodes to notify, and what to send.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CrashNotice {
    node_id: u64,
    cluster_id: String,
    epoch: Epoch,
    timings: Timings,
    vote: Vote,
    /// The other voters.
    voters: Vec<(u64, NodeInfo)>,
    /// The keys with which the members have joined.
    keys: BTreeMap<u64, [u8; 32]>,
    /// The node that should lead next.
    successor: u64,
}

impl Replica {
    /// The notice for a crash of this node. `None` if it does not lead, or if no other data node could.
    #[must_use]
    pub fn crash_notice(&self) -> Option<CrashNotice> {
        let (options, status) = (self.options(), self.status());
        let vote = self.vote();
        let leads = vote.committed && vote.leader_id.node_id == options.node_id;
        let voters = status.peers.iter().filter(|peer| peer.voter);
        let data = voters.clone().filter(|peer| !peer.info.witness);
        // Prefer a node that keeps up, even if another one has one more entry now. A node with a problem is better than
        // none, because the report may be old.
        let late = |peer: &PeerStatus| peer.behind.is_none_or(|behind| behind > CAUGHT_UP_WITHIN);
        let successor = data.min_by_key(|peer| (peer.trouble.is_some(), late(peer)))?;
        leads.then(|| CrashNotice {
            node_id: options.node_id,
            cluster_id: options.cluster_id.clone(),
            epoch: options.epoch,
            timings: options.timings,
            vote,
            voters: voters.map(|peer| (peer.node_id, resolved(&peer.info))).collect(),
            keys: self.ledger().state().members().map(|member| (member.node_id, member.key_hash)).collect(),
            successor: successor.node_id,
        })
    }
}

/// The node with an IP address for its name. The supervisor has no last answer to use while the resolver is down.
fn resolved(info: &NodeInfo) -> NodeInfo {
    let place = &info.cluster_address;
    let named = place.rsplit_once(':').filter(|_| place.parse::<SocketAddr>().is_err());
    let found =
        named.and_then(|(host, port)| Some(SocketAddr::new(*net::last_known(host).first()?, port.parse().ok()?)));
    NodeInfo { cluster_address: found.map_or_else(|| place.clone(), |found| found.to_string()), ..info.clone() }
}

impl CrashNotice {
    /// Identifies the other voters by their keys.
    #[must_use]
    pub fn keys(&self) -> MemberKeys {
        let keys = self.keys.clone();
        Arc::new(move |node| keys.get(&node).map_or(Expected::Nobody, |key| Expected::Key(*key)))
    }
}

/// Connections to the voters. They stay open, so that the notice needs only one round trip.
pub struct CrashNotifier {
    notice: CrashNotice,
    voters: Vec<(String, Arc<dyn Peer>)>,
}

impl CrashNotifier {
    /// `tls` is the identity of the leader itself, and `local` is the source address of the connections.
    #[must_use]
    pub fn new(notice: CrashNotice, tls: NodeTls, local: Option<IpAddr>) -> Self {
        let header = Header {
            from: notice.node_id,
            to: notice.node_id,
            cluster: Arc::from(&*notice.cluster_id),
            epoch: notice.epoch,
            timings: notice.timings,
        };
        let connect = GrpcConnect::new(tls, local, header);
        let peers = notice.voters.iter();
        let voters = peers.map(|(id, info)| (info.name.clone(), connect.peer(*id, info, Lane::Main))).collect();
        Self { notice, voters }
    }

    /// Opens the connections. If one fails, it is opened when the notice is sent.
    pub async fn prepare(&self) {
        join_all(self.voters.iter().map(|(_, peer)| tokio::time::timeout(PATIENCE, peer.report()))).await;
    }

    /// Notifies all voters of the crash. Returns the names of those that have received it.
    ///
    /// The process must have ended, because a leader that still runs would lose its followers. The virtual
    /// address must also be removed.
    pub async fn tell(&self) -> Vec<String> {
        let told = self.voters.iter().map(|(name, peer)| async move {
            // Send no log id: the log of a crashed leader is not known, and the election decides.
            let message = Transfer::new(self.notice.vote, self.notice.successor, None);
            let told = async {
                match peer.transfer(message.clone()).await {
                    // The other end may have just closed this connection, or a handshake that was left unfinished.
                    Err(PeerError::Broken(_) | PeerError::Unreachable(_)) => peer.transfer(message).await,
                    told => told,
                }
            };
            let why = match tokio::time::timeout(PATIENCE, told).await {
                Ok(Ok(Ok(()))) => return Some(name.clone()),
                Ok(Ok(Err(newer))) => newer.to_string(),
                Ok(Err(error)) => error.to_string(),
                Err(_) => "no answer in time".to_owned(),
            };
            tracing::warn!(to = name, why, "could not report that the process of this node has ended");
            None
        });
        join_all(told).await.into_iter().flatten().collect()
    }
}
