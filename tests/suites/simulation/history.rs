//! Checks that nothing acknowledged is lost. Each write creates a virtual account with a new name, through any node.
//! A read must return every name that was acknowledged or read before it began.

use crate::moments::Moment;
use crate::node::Node;
use crate::world::{SECOND, VIP, World, control, note};
use anyhow::{Result, ensure};
use proto::admin::virtual_accounts_client::VirtualAccountsClient;
use proto::admin::{CreateVirtualAccountRequest, ListVirtualAccountsRequest};
use simulator::protocol::Control;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use tokio::time::{sleep, timeout};

/// Leaves room below the limit of 1,000 virtual accounts for the writes that test for service.
const MAX_BACKGROUND_WRITES: u32 = 800;

#[derive(Default)]
pub struct History {
    writes: Cell<u32>,
    durable: RefCell<BTreeSet<String>>,
    /// The durable writes when the replicas were last compared.
    on_all_disks: RefCell<BTreeSet<String>>,
    /// Counts the times that an operator has given up data.
    generation: Cell<u32>,
    suspended: Cell<bool>,
}

impl History {
    /// A response counts only if this was the same before its request. `None` while no promise holds.
    pub fn generation(&self) -> Option<u32> {
        (!self.suspended.get()).then(|| self.generation.get())
    }

    pub fn is_current(&self, generation: Option<u32>) -> bool {
        generation.is_some() && generation == self.generation()
    }

    pub fn durable(&self) -> BTreeSet<String> {
        self.durable.borrow().clone()
    }

    pub fn on_all_disks(&self) -> BTreeSet<String> {
        self.on_all_disks.borrow().clone()
    }

    pub fn note_on_all_disks(&self, writes: BTreeSet<String>) {
        self.on_all_disks.replace(writes);
    }

    /// Excuses the loss of all changes except `kept`, and the licenses that were granted by them.
    pub fn accept_data_loss(&self, kept: BTreeSet<String>) {
        self.generation.update(|generation| generation + 1);
        self.durable.replace(kept);
    }

    /// Suspends the safety checks, because nodes run although an operator has declared them lost.
    pub fn allow_split_brain(&self) {
        note("a split-brain is possible until the cluster is normal");
        self.accept_data_loss(BTreeSet::new());
        self.suspended.set(true);
        control(Control::Exclusive(None));
    }

    pub fn forbid_split_brain(&self) {
        self.suspended.set(false);
        control(Control::Exclusive(Some(VIP)));
    }

    /// Returns whether the write was acknowledged.
    pub async fn write(&self, node: &Node) -> bool {
        let generation = self.generation();
        let name = format!("write-{}", self.writes.replace(self.writes.get() + 1));
        let request = CreateVirtualAccountRequest { name: name.clone(), ..Default::default() };
        let mut client = VirtualAccountsClient::new(node.admin.clone());
        let acknowledged = matches!(timeout(6 * SECOND, client.create(request)).await, Ok(Ok(_)));
        if acknowledged && self.is_current(generation) && !node.runs_old_image.get() {
            self.durable.borrow_mut().insert(name);
            Moment::Commit.signal(node);
        }
        acknowledged
    }

    /// Returns whether the node has responded with data that it calls current.
    pub async fn read(&self, node: &Node) -> Result<bool> {
        let generation = self.generation();
        let expected = self.durable();
        let request = ListVirtualAccountsRequest { limit: 1_000, ..Default::default() };
        let mut client = VirtualAccountsClient::new(node.admin.clone());
        let Ok(Ok(response)) = timeout(6 * SECOND, client.list(request)).await else { return Ok(false) };
        if response.metadata().contains_key("licraft-may-be-old") {
            return Ok(false);
        }
        // A retired node shows its last data.
        if self.is_current(generation) && !node.discarded.get() {
            let found = response.into_inner().virtual_accounts.into_iter().map(|account| account.name).collect();
            let lost: Vec<_> = expected.difference(&found).collect();
            ensure!(lost.is_empty(), "a read on {node} lacks the acknowledged {lost:?}");
            self.durable.borrow_mut().extend(found);
        }
        Ok(true)
    }
}

/// The writes that a node shows, even if it says that they may be out of date.
pub async fn stored_on(node: &Node) -> BTreeSet<String> {
    let request = ListVirtualAccountsRequest { limit: 1_000, ..Default::default() };
    let mut client = VirtualAccountsClient::new(node.admin.clone());
    let Ok(Ok(response)) = timeout(SECOND, client.list(request)).await else { return BTreeSet::new() };
    response.into_inner().virtual_accounts.into_iter().map(|account| account.name).collect()
}

/// An administrator who keeps working on one node.
pub async fn administer(world: &World, node: &Node) -> Result<()> {
    loop {
        sleep(SECOND.mul_f64(rand::random_range(0.0..3.0))).await;
        world.while_idle().await;
        if rand::random_bool(0.2) {
            world.history.read(node).await?;
        } else if world.history.writes.get() < MAX_BACKGROUND_WRITES {
            world.history.write(node).await;
        }
    }
}
