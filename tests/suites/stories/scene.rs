//! The place of a story: a real cluster with central, and a host with browsers.

use std::sync::{Mutex, MutexGuard, PoisonError};
use testkit::cluster::{CLIENT, Cluster, FQDN, Topology, VIP};
use testkit::driver::Driver;

/// Two cores are enough for only one cluster and one browser at a time.
static TURN: Mutex<()> = Mutex::new(());

pub struct Scene {
    /// The prefix of its picture names.
    pub story: &'static str,
    // Before the cluster, because fields are dropped in order and the browsers must end before their host.
    pub driver: Driver,
    pub cluster: Cluster,
    _turn: MutexGuard<'static, ()>,
}

impl Scene {
    /// Two data nodes and a witness, central on a separate host, and an account that is bound to it with these
    /// entitlements: tag, name and purchased quantity.
    pub fn new(story: &'static str, entitlements: &[(&str, &str, u64)]) -> Self {
        let turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);
        let mut cluster = Cluster::of(Topology::WithWitness);
        cluster.licensed_for(entitlements);
        // Programs read the names only when they start.
        cluster.lab.name(FQDN, VIP);
        Self { story, driver: Driver::new(&cluster), cluster, _turn: turn }
    }

    /// Blocks the client's connections to the virtual address during `work`, so that open pages lose the server. A
    /// planned change of the active node is too short for this.
    pub fn out_of_reach(&self, work: impl FnOnce()) {
        let client = self.cluster.host(CLIENT);
        client.nft("add table inet reach");
        client.nft("add chain inet reach out { type filter hook output priority 0; }");
        client.nft(&format!("add rule inet reach out ip daddr {VIP} tcp dport 8443 reject with tcp reset"));
        work();
        client.nft("delete table inet reach");
    }
}
