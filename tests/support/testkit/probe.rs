//! Asks nodes from within the test process. Waits repeat these requests many times a second, and starting `licraft` or
//! `curl` that often would starve the cluster.

use crate::wait::PATIENCE;
use operations::ClusterStatus;
use proto::admin::StatusRequest;
use proto::admin::cluster_client::ClusterClient;
use serde_json::Value;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;
use tokio::runtime::Runtime;

fn runtime() -> Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

/// What `licraft ha status -o json` prints for the node at an admin socket. `None` if the node does not respond.
pub fn status(socket: &Path) -> Option<Value> {
    let response = runtime().block_on(async {
        let mut client = ClusterClient::new(net::socket_channel(socket.to_owned()));
        tokio::time::timeout(PATIENCE, client.status(StatusRequest {})).await.ok()?.ok()
    })?;
    Some(serde_json::to_value(ClusterStatus::from(response.into_inner())).unwrap())
}

/// A client for `/readyz` on the product port of one address. It connects from the host of the calling thread.
pub struct Readiness {
    runtime: Runtime,
    client: reqwest::Client,
    url: String,
}

impl Readiness {
    pub fn new(address: IpAddr, timeout: Duration) -> Self {
        // This fails only if a provider is installed already.
        _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let client = reqwest::Client::builder()
            // Central's certificate may replace the cluster's one at any time.
            .tls_danger_accept_invalid_certs(true)
            // An open connection would hide a listener that has closed.
            .pool_max_idle_per_host(0)
            .http1_only()
            .no_proxy()
            .timeout(timeout);
        let url = format!("https://{}/readyz", SocketAddr::new(address, 443));
        Self { runtime: runtime(), client: client.build().unwrap(), url }
    }

    /// The HTTP status. `None` without a response.
    pub fn check(&self) -> Option<u16> {
        let response = self.runtime.block_on(async { self.client.get(&self.url).send().await });
        Some(response.ok()?.status().as_u16())
    }
}
