//! Finds out whether another host has the address of the products. A node that cannot reach the others on the cluster
//! network learns only in this way that one of them serves.

use super::ingress::{CLUSTER_HEADER, cluster_tag};
use super::probe::{PEER_PATIENCE, READY, request_by_name};
use crate::judge::{Holder, Standing};
use crate::observation::facts::look;
use crate::observation::own_report::OwnReport;
use config::{Config, VipDriver, with_port};
use futures::stream::{FuturesUnordered, StreamExt};
use raft::{Pace, Replica};
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

/// The time between two searches, and before the first one. An election is over by then.
const SEARCH_EVERY: Duration = Duration::from_secs(1);
/// An address counts as free after this many probes, because one may be lost.
const PROBES: usize = 3;

/// The search of one data node.
pub(crate) struct Search<'a> {
    pub config: &'a Config,
    pub replica: &'a Replica,
    pub own_report: &'a OwnReport,
    pub connector: &'a TlsConnector,
}

impl Search<'_> {
    /// Keeps the result in this node's report while it knows no active node.
    pub async fn watch(&self) {
        let mut changes = self.replica.changes(Pace::Normal);
        let mut due: Option<Instant> = None;
        loop {
            changes.next_or(due).await;
            if !self.is_needed() {
                due = None;
                self.publish(None);
                continue;
            }
            let now = Instant::now();
            if now < *due.get_or_insert(now + SEARCH_EVERY) {
                continue;
            }
            due = Some(now + SEARCH_EVERY);
            let report = self.own_report.get();
            // A claim is a probe too, and needs the ARP budget.
            let is_claiming = report.pair.is_some_and(|pair| pair.standing == Standing::Claiming);
            if !is_claiming && !self.replica.guard().is_held() {
                self.publish(self.find(if report.holder.is_some() { PROBES } else { 1 }).await);
            }
        }
    }

    /// Searches now and thoroughly, and puts the result into this node's report.
    pub async fn refresh(&self) -> Option<Holder> {
        let holder = if self.is_needed() { self.find(PROBES).await } else { None };
        self.publish(holder.clone());
        holder
    }

    fn is_needed(&self) -> bool {
        look(self.replica).active.is_none()
    }

    fn publish(&self, holder: Option<Holder>) {
        self.own_report.publish(self.replica, |report| report.holder = holder);
    }

    async fn find(&self, probes: usize) -> Option<Holder> {
        let state = self.replica.ledger().state();
        let port = self.config.https.product.port();
        let vip = state.settings().vip.first().and_then(|vip| vip.parse::<IpAddr>().ok());
        let name = state.settings().names().into_iter().next();
        let address = vip.map(|vip| vip.to_string()).or(name.clone());
        let shared = vip.map(|vip| SocketAddr::new(vip, port).to_string()).or(name);
        if let Some(vip) = vip.filter(|_| self.config.vip.driver == VipDriver::Netlink) {
            match self.ask_link(vip, probes).await {
                Ok(hardware) => {
                    let hardware = Some(hardware?);
                    let tag = self.ready_cluster(&SocketAddr::new(vip, port).to_string()).await;
                    return Some(self.describe(vip.to_string(), hardware, tag));
                }
                Err(error) => tracing::debug!(%error, "only the product ports can show who holds the virtual IP"),
            }
        }
        // This host may route the shared address to itself, so the other nodes are asked too.
        let me = self.replica.options().node_id;
        let others = state.members().filter(|member| member.node_id != me && !member.witness && !member.is_retired());
        let places = others.map(|member| with_port(&member.public_address, port));
        let ask = |place: String| async move { (self.ready_cluster(&place).await, place) };
        let mut requests: FuturesUnordered<_> = places.chain(shared).map(ask).collect();
        while let Some((response, place)) = requests.next().await {
            if response.is_some() {
                return Some(self.describe(address.unwrap_or(place), None, response));
            }
        }
        None
    }

    async fn ask_link(&self, vip: IpAddr, probes: usize) -> std::io::Result<Option<String>> {
        let (interface, own) = (self.config.vip.interface.clone(), self.config.address);
        tokio::task::spawn_blocking(move || vip::find_holder(interface.as_deref(), own, vip, probes)).await?
    }

    /// The tag of the cluster whose node is ready at `place`. A load balancer also answers without any node.
    async fn ready_cluster(&self, place: &str) -> Option<String> {
        let response = timeout(PEER_PATIENCE, request_by_name(self.connector, place, READY, &[])).await.ok()?.ok()?;
        if response.is_ok() { response.header(CLUSTER_HEADER).map(str::to_owned) } else { None }
    }

    fn describe(&self, address: String, hardware: Option<String>, tag: Option<String>) -> Holder {
        let serves = tag == Some(cluster_tag(&self.replica.options().cluster_id));
        Holder { address, hardware, serves, is_other_cluster: tag.is_some() && !serves }
    }
}
