//! Keeps this node's certificate up to date. A witness does not have the key of the cluster CA, so it asks a data node.
//! Each request also reports the addresses of the node. So a node sends one at every start, after it has moved, and
//! when it lacks the present sealing key.

use crate::addresses::moved::{has_moved, record_addresses};
use crate::identity::own_certificate::{OwnCertificate, is_outdated, lacks_key};
use crate::identity::replace_sealing_key;
use crate::member::member_channel;
use crate::observation::health::Health;
use anyhow::{Context, Result, anyhow};
use operations::on_behalf;
use pki::seal::Sealer;
use pki::tls::NodeTls;
use proto::admin::cluster_client::ClusterClient;
use proto::admin::{CertifyNodeReply, CertifyNodeRequest};
use raft::{Pace, Replica};
use std::sync::Arc;
use std::time::Duration;
use store::NodeInfo;
use tonic::Code;

/// How often the end date is checked, and how soon a failed renewal is tried again.
const CHECK_END: Duration = Duration::from_secs(60);
/// The shortest time between two attempts.
const PAUSE: Duration = Duration::from_millis(500);
/// The timeout for the answer of one node.
const ANSWER: Duration = Duration::from_secs(2);

pub struct Renewal<'a> {
    pub certificate: &'a OwnCertificate,
    pub node_tls: &'a NodeTls,
    pub replica: &'a Replica,
    pub health: &'a Health,
}

impl Renewal<'_> {
    pub async fn run(self) {
        tokio::join!(self.keep_certificate(), self.announce_to_other_epochs());
    }

    /// A node that has moved and was promoted has recorded the move only in its own epoch. The others would never
    /// find it, and both sides would serve.
    async fn announce_to_other_epochs(&self) {
        loop {
            tokio::time::sleep(ANSWER).await;
            for (name, _) in self.replica.other_branches() {
                let announcement = async {
                    let channel = member_channel(&self.certificate.config, self.replica, self.node_tls, &name)
                        .context("it has no address")?;
                    let request = on_behalf(self.request()?, "renewal");
                    anyhow::Ok(tokio::time::timeout(ANSWER, ClusterClient::new(channel).certify_node(request)).await??)
                };
                if let Err(error) = announcement.await {
                    tracing::debug!(name, %error, "a node of another epoch has not taken this node's addresses");
                }
            }
        }
    }

    fn request(&self) -> Result<CertifyNodeRequest> {
        let NodeInfo { public_address, cluster_address, .. } = self.replica.options().info.clone();
        Ok(CertifyNodeRequest { csr: self.certificate.request()?.into(), public_address, cluster_address })
    }

    async fn keep_certificate(&self) {
        let Self { certificate: OwnCertificate { identity, .. }, node_tls, replica, health } = self;
        // False until the first report after the start. A copy of this node may have taken its place while it was off.
        let mut told = false;
        let mut complained = String::new();
        let mut changes = replica.changes(Pace::Normal);
        loop {
            let before = (identity.tls.load_full(), identity.ca.load_full());
            let renewed = self.renew(told).await.map_err(|error| format!("{error:#}"));
            if renewed.is_ok() {
                told = true;
                *health.displaced.lock() = None;
            }
            if let Err(error) = &renewed
                && *error != complained
            {
                tracing::warn!(
                    error,
                    "the other nodes did not accept this node's certificate or addresses; trying again"
                );
            }
            complained = renewed.err().unwrap_or_default();
            let after = (identity.tls.load_full(), identity.ca.load_full());
            if !Arc::ptr_eq(&before.0, &after.0) || !Arc::ptr_eq(&before.1, &after.1) {
                match node_tls.renew(&after.1.certificate, &identity.shown()) {
                    Ok(()) => tracing::info!("this node's certificate was renewed"),
                    Err(error) => tracing::error!(%error, "the renewed certificate cannot be used; the old one stays"),
                }
                replica.announce_change();
            }
            let needed = async {
                while told && !has_moved(replica) && !is_outdated(identity, &replica.ledger().state()) {
                    changes.next().await;
                }
                tokio::time::sleep(PAUSE).await;
            };
            tokio::time::timeout(CHECK_END, needed).await.unwrap_or_default();
        }
    }

    async fn renew(&self, told: bool) -> Result<()> {
        let Self { certificate, replica, .. } = self;
        let state = replica.ledger().state();
        let lacks_key = lacks_key(&certificate.identity, &state);
        if !lacks_key {
            certificate.follow_ca(&state)?;
            certificate.renew()?;
        }
        if told && !lacks_key && !has_moved(replica) && !certificate.is_due()? {
            return Ok(());
        }
        if replica.serves() {
            let info = &replica.options().info;
            record_addresses(replica, &info.name, &info.public_address, &info.cluster_address).await?;
            return Ok(());
        }
        self.request_from_others().await
    }

    /// Asks a data node to certify this one again. A node that has moved does not know which node is active,
    /// because no node can call it.
    async fn request_from_others(&self) -> Result<()> {
        let Self { certificate: own, node_tls, replica, health } = self;
        let OwnCertificate { config, identity, .. } = own;
        let info = &replica.options().info;
        let request = self.request()?;
        // If this node knows no other node, it has already recorded its own addresses.
        let mut asked = Ok(());
        let mut nodes: Vec<_> = replica.membership().members().into_values().filter(|node| !node.witness).collect();
        // Ask the old address of this node last: a machine that answers there has the same key.
        nodes.sort_by_key(|node| node.name == info.name);
        for other in nodes.into_iter().filter(|node| node.name != info.name || has_moved(replica)) {
            let Some(channel) = member_channel(config, replica, node_tls, &other.name) else { continue };
            let mut client = ClusterClient::new(channel);
            let reply = client.certify_node(on_behalf(request.clone(), "renewal"));
            asked = match tokio::time::timeout(ANSWER, reply).await {
                Ok(Ok(reply)) => {
                    let CertifyNodeReply { certificate, sealing_key } = reply.into_inner();
                    if let Some(sealer) =
                        identity.sealer.as_ref().filter(|_| lacks_key(identity, &replica.ledger().state()))
                    {
                        sealer.learn(&Sealer::from_bytes(&sealing_key)?);
                        replace_sealing_key(&config.data_dir, sealer)?;
                    }
                    return own.take(certificate.to_vec());
                }
                Ok(Err(status)) => {
                    let why = format!("{} says: {}", other.name, status.message());
                    if status.code() == Code::PermissionDenied {
                        *health.displaced.lock() = Some(why.clone());
                        replica.announce_change();
                    }
                    let cause = Some(net::AdminError::from(status).why).filter(|cause| !cause.is_empty());
                    Err(anyhow!("{why}{}", cause.map(|cause| format!(": {cause}")).unwrap_or_default()))
                }
                Err(_) => Err(anyhow!("{} does not answer", other.name)),
            };
        }
        asked
    }
}
