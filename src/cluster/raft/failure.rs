//! Why the calls to a peer fail.

use super::peer::PeerError;
use super::transport::Certified;
use pki::tls::UntrustedNode;
use std::io::{self, ErrorKind};

/// The cause of the last failed call to a peer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    /// With the resolver's error.
    Unresolved(String),
    ConnectionRefused,
    TimedOut,
    /// There is no route, or a firewall rejects the packets.
    Unreachable,
    OtherCluster,
    /// This other node of the cluster answers at the peer's address.
    OtherNode(u64),
    /// The peer shows another key than the one in the records.
    UnknownKey,
    /// The peer does not accept the key of this node.
    KeyRejected,
    /// The peer runs, and refuses the calls for this reason.
    Rejected(String),
    /// The handshake fails, or the connection breaks.
    Broken(String),
}

/// A verified member that is not the one which was called.
#[derive(Debug, thiserror::Error)]
#[error(
    "{place} is node {} of cluster {}, not node {} of cluster {}; check the cluster addresses",
    found.node, found.cluster, expected.node, expected.cluster
)]
pub(super) struct WrongNode {
    pub place: String,
    pub found: Certified,
    pub expected: Certified,
}

impl Failure {
    pub(super) fn of_dial(error: &io::Error, place: &str, expected: &Certified) -> Self {
        let untrusted = UntrustedNode::in_error(error).map(|found| (found.node, &found.cluster));
        let wrong = error.get_ref().and_then(|inner| inner.downcast_ref::<WrongNode>());
        match untrusted.or(wrong.map(|wrong| (wrong.found.node, &wrong.found.cluster))) {
            Some((_, cluster)) if *cluster != expected.cluster => return Self::OtherCluster,
            Some((node, _)) if node != expected.node => return Self::OtherNode(node),
            Some(_) => return Self::UnknownKey,
            None if pki::tls::is_rejection(error) => return Self::KeyRejected,
            None => {}
        }
        // Silence at the last known address means little while the name does not resolve.
        let host = place.rsplit_once(':').map_or(place, |(host, _)| host);
        match (error.kind(), net::lookup_error(host)) {
            (ErrorKind::ConnectionRefused, _) => Self::ConnectionRefused,
            (_, Some(lookup)) => Self::Unresolved(lookup.to_string()),
            (ErrorKind::TimedOut, _) if !host.starts_with('[') && net::last_known(host).is_empty() => {
                Self::Unresolved(format!("{host} does not resolve: the resolver does not answer"))
            }
            (ErrorKind::TimedOut, _) => Self::TimedOut,
            (ErrorKind::HostUnreachable | ErrorKind::NetworkUnreachable | ErrorKind::PermissionDenied, _) => {
                Self::Unreachable
            }
            _ => Self::Broken(error.to_string()),
        }
    }

    pub(super) const fn is_refusal(&self) -> bool {
        matches!(self, Self::Rejected(_) | Self::KeyRejected | Self::UnknownKey)
    }

    pub(super) fn of_call(error: &PeerError) -> Self {
        match error {
            PeerError::Refused(refusal) => Self::Rejected(refusal.to_string()),
            PeerError::Unreachable(why) | PeerError::Broken(why) => Self::Broken(why.clone()),
            PeerError::Timeout => Self::TimedOut,
        }
    }
}
