//! The identity of a node that begins a cluster.

use super::certificate::{node_certificate, node_hosts, node_life};
use super::{CLUSTER_CA_DAYS, ClusterCa, NodeFile, NodeIdentity};
use arc_swap::ArcSwap;
use config::Config;
use license::Millis;
use pki::ca::Authority;
use pki::jws::{Algorithm, SigningKey};
use pki::seal::Sealer;
use pki::tls::Identity as TlsIdentity;
use pki::{ca, random};
use raft::Timings;
use std::sync::Arc;

/// A cluster CA is valid from 2026 on, because a host's clock may be ahead at its first start.
const EARLIEST_START: Millis = Millis(20_454 * Millis::DAY);

/// Creates the identity of the first node in a new cluster with the CA `ca`.
pub fn identity(
    config: &Config,
    now: Millis,
    node_id: u64,
    ca: Arc<Authority>,
    sealer: Sealer,
) -> anyhow::Result<NodeIdentity> {
    let Timings { heartbeat_ms, election_min_ms, election_max_ms } = Timings::default();
    let name = &config.name;
    let key = SigningKey::generate(Algorithm::Es256)?;
    let cluster_id = hex::encode(random::bytes::<16>());
    let hosts = node_hosts(config.public_address(), config.cluster_host(), name);
    let cert = node_certificate(node_id, &cluster_id, name, hosts, node_life(now, now));
    let cert = ca.issue_leaf(&ca::csr(&key, name)?, &cert)?;
    Ok(NodeIdentity {
        file: NodeFile {
            node_id,
            name: name.clone(),
            witness: false,
            cluster_id,
            epoch_counter: 1,
            epoch_id: hex::encode(random::bytes::<16>()),
            heartbeat_ms,
            election_min_ms,
            election_max_ms,
        },
        ca: ArcSwap::from_pointee(ClusterCa {
            certificate: ca.cert_der().to_vec(),
            bridges: Vec::new(),
            authority: Some(ca),
        }),
        sealer: Some(sealer),
        tls: ArcSwap::from_pointee(TlsIdentity { chain: vec![cert], key_pkcs8: key.to_pkcs8_der()? }),
    })
}

/// The same with a new CA and a new sealing key.
pub fn fresh_identity(config: &Config, now: Millis) -> anyhow::Result<NodeIdentity> {
    let backdated_days = now.0.saturating_sub(EARLIEST_START.0) / Millis::DAY;
    let since = Millis(now.0 - backdated_days * Millis::DAY);
    let ca = Authority::self_signed(&format!("{} cluster CA", config.name), backdated_days + CLUSTER_CA_DAYS, since)?;
    identity(config, now, 1, Arc::new(ca), Sealer::generate())
}
