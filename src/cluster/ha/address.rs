//! The virtual address of this node. It starts the driver from the node file, and turns the
//! driver's findings into events.

use super::ports::Ports;
use super::running::Served;
use anyhow::{Context, Result};
use config::{Config, VipDriver};
use ledger::Ledger;
use license::{Command, NewEvent, Severity, UPKEEP};
use pki::random;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;
use vip::{Bind, Driver, Finding, Holder, Holding, Hook, Netlink};

/// A finding that stays true becomes an event again only after this time.
const REPEAT: Duration = Duration::from_secs(600);

/// The channels of the holder.
pub(super) struct Address {
    pub wanted: watch::Receiver<Vec<IpAddr>>,
    pub report: watch::Sender<Holding>,
    pub stop: CancellationToken,
}

/// Starts the holder with the driver from the node file. The receiver completes when all addresses are removed.
///
/// # Errors
/// When the driver cannot work on this host.
pub(super) fn hold(
    config: &Config,
    served: Served,
    ports: Arc<Ports>,
    address: Address,
) -> Result<(oneshot::Receiver<()>, mpsc::UnboundedReceiver<Finding>)> {
    let (findings, found) = mpsc::unbounded_channel();
    let Address { wanted, report, stop } = address;
    let holder = Holder { guard: Arc::new(served), stage: ports, addresses: wanted, report, findings, stop };
    let end = vip::hold(holder, driver(config)?, Handle::current());
    Ok((end.context("starting the thread of the virtual address")?, found))
}

/// # Errors
/// When the kernel cannot be reached.
pub(super) fn driver(config: &Config) -> Result<Box<dyn Driver>> {
    Ok(match &config.vip.driver {
        VipDriver::Bind => Box::new(Bind),
        VipDriver::Hook { add, remove } => Box::new(Hook::new(add.clone(), remove.clone())),
        VipDriver::Netlink => {
            let own = vec![config.address, config.raft.listen.ip()];
            let netlink = Netlink::new(config.vip.interface.clone(), own);
            Box::new(netlink.context("asking the kernel for interfaces")?)
        }
    })
}

/// Another machine that answers for a virtual address.
#[derive(Clone, Debug)]
pub(super) struct Stranger {
    pub address: IpAddr,
    pub hardware: String,
    /// The time of its last answer.
    pub at: Instant,
}

/// Records findings as events of this node, until the holder has ended.
pub(super) async fn note(
    name: String,
    ledger: Arc<dyn Ledger>,
    mut findings: mpsc::UnboundedReceiver<Finding>,
    stranger: watch::Sender<Option<Stranger>>,
) {
    let mut noted: BTreeMap<String, Instant> = BTreeMap::new();
    while let Some(finding) = findings.recv().await {
        if let Finding::Stranger { address, hardware } = &finding {
            let (address, hardware) = (*address, hardware.clone());
            stranger.send_replace(Some(Stranger { address, hardware, at: Instant::now() }));
        }
        let (severity, message) = describe(&name, &finding);
        noted.retain(|_, at| at.elapsed() < REPEAT);
        if noted.contains_key(&message) {
            continue;
        }
        tracing::warn!(message, "virtual address");
        noted.insert(message.clone(), Instant::now());
        event(&*ledger, severity, "virtual-address", message).await;
    }
}

/// Records an event. If this node does not lead, the event is only in its log.
pub(super) async fn event(ledger: &dyn Ledger, severity: Severity, kind: &str, message: String) {
    let event = NewEvent { severity, account: None, kind: kind.to_owned(), message };
    if let Err(error) = ledger.propose(random::u128(), UPKEEP, Command::NoteEvent { event }).await {
        tracing::info!(%error, "the event is only in this log");
    }
}

fn describe(name: &str, finding: &Finding) -> (Severity, String) {
    match finding {
        Finding::PutBack(address) => {
            (Severity::Minor, format!("{address} was removed from the active node {name}, and has been set again"))
        }
        Finding::Stranger { address, hardware } => (
            Severity::Major,
            format!(
                "address conflict: another machine ({hardware}) uses the virtual address {address}. {name} keeps the \
                 address. Change the address of the other machine"
            ),
        ),
        Finding::Stray(address) => {
            (Severity::Minor, format!("{address} was on {name}, which is not active; it has been removed"))
        }
    }
}
