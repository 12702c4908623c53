//! The content of a node's certificate.

use super::NODE_CERTIFICATE_DAYS;
use license::{CERTIFICATE_BACKDATE, Millis};
use pki::ca::{Leaf, Purpose};
use pki::random;
use pki::tls::{CLUSTER_URI, NODE_URI};
use std::fmt::Display;
use std::ops::Range;

/// The names of a node: its public address, its Raft address and its name.
#[must_use]
pub fn node_hosts(public: impl Display, cluster: impl Display, name: &str) -> Vec<String> {
    let mut hosts = vec![public.to_string(), cluster.to_string(), name.to_owned()];
    hosts.dedup();
    hosts
}

/// The content of the certificate for node `node_id`.
pub fn node_certificate(node_id: u64, cluster_id: &str, name: &str, hosts: Vec<String>, life: Range<Millis>) -> Leaf {
    Leaf {
        common_name: name.to_owned(),
        purpose: Purpose::Node,
        hosts,
        uris: vec![format!("{NODE_URI}{node_id}"), format!("{CLUSTER_URI}{cluster_id}")],
        crl: None,
        serial: random::bytes(),
        not_before: life.start,
        not_after: life.end,
    }
}

/// The validity of a certificate that is issued at `now` for a node that has joined at `since`. A renewed certificate
/// starts no later than the first one. So other nodes accept it even if the clock was far ahead.
pub fn node_life(since: Millis, now: Millis) -> Range<Millis> {
    since.min(Millis(now.0.saturating_sub(CERTIFICATE_BACKDATE)))..now.plus(NODE_CERTIFICATE_DAYS * Millis::DAY)
}
