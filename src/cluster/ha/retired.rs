//! A node that was removed from its cluster. It no longer has the keys of the cluster. It shows its last data on its
//! own address, and changes nothing.

use super::control::{Control, internal};
use super::identity::{self, IdentityError, NodeFile, NodeIdentity, read_whole, write_whole};
use super::ports::{Ports, listen, own_address};
use super::set_aside;
use anyhow::{Context, Result};
use config::{Config, NodeRole};
use ledger::Ledger;
use license::{Retirement, Settings, State, User};
use machine::rfc3339;
use net::{AdminError, Limits, Problem, serve_tls};
use pki::passwords;
use pki::tls::Identity as TlsIdentity;
use product::Code;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use store::{Store, StoreOptions};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// This file in the data directory exists if the node is retired.
const RETIRED: &str = "retired";
const WHY: &str = "this node is retired; to use it, provision this node again";
/// When the pages end, open connections are closed after this time.
const CLOSE: Duration = Duration::from_secs(3);
const LOOK: Duration = Duration::from_millis(10);

/// The pages of a retired node.
pub(super) struct Pages {
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl Pages {
    pub(super) async fn close(self) {
        self.stop.cancel();
        self.tasks.close();
        if tokio::time::timeout(CLOSE, self.tasks.wait()).await.is_err() {
            tracing::warn!("the pages of the retired node did not close within {CLOSE:?}");
        }
    }
}

impl Control {
    pub(super) fn retired_file(&self) -> PathBuf {
        self.data_dir().join(RETIRED)
    }

    /// Whether this node is retired and can show its last data.
    #[must_use]
    pub fn shows_last_state(&self) -> bool {
        self.retired_pages.lock().is_some()
    }

    /// When this node was removed, and by whom. `None` if it was not removed.
    pub(super) fn why_retired(&self) -> Option<String> {
        let end: Retirement = read_whole(&self.retired_file()).ok().flatten()?;
        Some(format!("removed on {} by {}", rfc3339(end.at), end.by))
    }

    /// Retires this node permanently. Its data can be read, but it loses the keys of the cluster.
    pub(super) async fn retire(&self, end: &Retirement) -> Result<(), AdminError> {
        if let Some(running) = self.current() {
            let kept = self.keep_for_pages(&running.identity);
            if let Err(error) = kept {
                tracing::error!(error = format!("{error:#}"), "this node will not show its pages");
            }
        }
        write_whole(self.data_dir(), RETIRED, end).map_err(internal)?;
        // Delete the keys before the node appears as retired.
        self.forget_keys().map_err(internal)?;
        self.stop_running(WHY).await;
        self.stay_retired().await.map_err(internal)
    }

    /// Deletes the keys of the cluster, also those in old copies, and shows the pages.
    pub(super) async fn stay_retired(&self) -> Result<()> {
        self.shared.ledger.off(WHY);
        self.forget_keys()?;
        if self.shared.config.role == NodeRole::Data
            && let Err(error) = self.show().await
        {
            tracing::error!(error = format!("{error:#}"), "this retired node cannot show its pages");
        }
        Ok(())
    }

    fn forget_keys(&self) -> Result<(), IdentityError> {
        set_aside::forget_keys(self.data_dir(), &NodeFile::load(self.data_dir())?)?;
        identity::forget_keys(self.data_dir())
    }

    /// Stores what the pages need: a last certificate from the cluster CA that contains only this node's
    /// address, and the password hashes.
    fn keep_for_pages(&self, identity: &NodeIdentity) -> Result<()> {
        let config = &self.shared.config;
        if config.role == NodeRole::Witness {
            return Ok(());
        }
        let alone = Settings { vip: Vec::new(), host_common_name: String::new(), ..Settings::default() };
        let cert = Ports::certificate(identity, config.address, &alone, (self.shared.clock)())?;
        identity::keep_page_key(self.data_dir(), &cert)?;
        let state = self.shared.ledger.state();
        let hash =
            |user: &User| Some((user.name.clone(), passwords::open(identity.sealer.as_ref()?, &user.password_hash)?));
        Ok(identity::keep_passwords(self.data_dir(), &state.users().filter_map(hash).collect())?)
    }

    async fn show(&self) -> Result<()> {
        let config = &self.shared.config;
        let cert = identity::page_key(self.data_dir()).context("the certificate of the pages")?;
        self.shared.ledger.keep(last_state(config).await?);
        let ports = self.serve(&cert).await?;
        if let Some(before) = self.retired_pages.lock().replace(ports) {
            before.stop.cancel();
        }
        tracing::info!(address = %config.address, "this retired node shows its last data");
        Ok(())
    }

    async fn serve(&self, cert: &TlsIdentity) -> Result<Pages> {
        let config = &self.shared.config;
        let tls = Ports::tls(cert)?;
        let pages = Pages { stop: CancellationToken::new(), tasks: TaskTracker::new() };
        let vip = self.shared.ledger.state().settings().vip.join(", ");
        let products = product::out_of_service(Problem::new(
            Code::Unavailable,
            match vip.as_str() {
                "" => "this node is retired and issues no licenses".to_owned(),
                vip => format!("this node is retired and issues no licenses; the virtual address was {vip}"),
            },
        ));
        let mut listeners = Vec::new();
        for (port, router) in [(config.https.product, products), (config.https.gui, self.shared.pages(None))] {
            let address = (own_address(port.ip(), config.address), port.port());
            listeners.push((listen_when_free(address.into()).await?, router));
        }
        for (listener, router) in listeners {
            pages.tasks.spawn(serve_tls(listener, tls.clone(), router, Limits::default(), pages.stop.child_token()));
        }
        Ok(pages)
    }
}

/// The running part has only just closed its ports.
async fn listen_when_free(address: SocketAddr) -> std::io::Result<TcpListener> {
    let until = Instant::now() + CLOSE;
    loop {
        match listen(address) {
            Err(error) if error.kind() == std::io::ErrorKind::AddrInUse && Instant::now() < until => {
                tokio::time::sleep(LOOK).await;
            }
            listening => return listening,
        }
    }
}

/// The last state in the store of this node, which was closed in order when the node was retired.
async fn last_state(config: &Config) -> Result<Arc<State>> {
    let dir = config.data_dir.join(set_aside::STORE);
    let opened = tokio::task::spawn_blocking(move || {
        let (_log, _machine, store) = Store::open(&dir, StoreOptions::default())?;
        let state = store.state();
        store.close();
        Ok::<_, store::StoreError>(state)
    });
    opened.await?.context("opening the store")
}
