//! Builds a licensed cluster with the commands of the manual.

use crate::episodes::Episode;
use crate::history::History;
use crate::node::{Node, WITNESS};
use crate::products::{COUNTED, SEAT_LEASE, SEATS, SPARE};
use crate::queue::{MESHER, SOLVER};
use crate::world::{SECOND, VIP, World, command, control, field, licraft, note, spawn};
use crate::{Options, balancer, dns, operator};
use anyhow::{Result, anyhow};
use rand::SeedableRng;
use simulator::protocol::Control;
use std::cell::RefCell;
use std::process::Stdio;
use std::time::Duration;

pub const VENDOR_ROOT: &str = "central/vendor-root.pem";
pub const DISK_LATENCY: Duration = Duration::from_millis(1);
const CENTRAL: &str = "10.0.0.9:8444";

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum Topology {
    /// Two data nodes and a witness
    Witness,
    Two,
    Three,
}

/// How products reach the active node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Access {
    Vip,
    /// A load balancer, and DNS names for the nodes
    Balancer,
}

impl Access {
    pub fn host(self) -> String {
        match self {
            Self::Vip => VIP.ip().to_string(),
            Self::Balancer => dns::NAME.to_owned(),
        }
    }

    pub fn deploy_command(self) -> String {
        format!("ha deploy --yes --{} {}", if self == Self::Vip { "vip" } else { "name" }, self.host())
    }
}

impl Topology {
    fn names(self) -> &'static [&'static str] {
        match self {
            Self::Witness => &["node-1", "node-2", WITNESS],
            Self::Two => &["node-1", "node-2"],
            Self::Three => &["node-1", "node-2", "node-3"],
        }
    }
}

/// Starts nodes without data. They live as long as the process.
pub fn start_nodes(options: &Options) -> Result<&'static World> {
    rustls::crypto::aws_lc_rs::default_provider().install_default().map_err(|_| anyhow!("TLS is already set up"))?;
    // The agents verify the signature of each response.
    let https = reqwest::Client::builder().tls_danger_accept_invalid_certs(true).http1_only().no_proxy().build()?;
    let rng = RefCell::new(SeedableRng::seed_from_u64(options.seed));
    let mut world = World {
        nodes: Vec::new(),
        history: History::default(),
        rng,
        https,
        access: Access::Vip,
        balancer: Default::default(),
        is_idle: false.into(),
    };
    let topology =
        options.topology.unwrap_or(world.pick([Topology::Witness, Topology::Witness, Topology::Two, Topology::Three]));
    let access = options.access.or(options.episode.and_then(Episode::access));
    world.access = access.unwrap_or(world.pick([Access::Vip, Access::Vip, Access::Balancer]));
    world.nodes = topology
        .names()
        .iter()
        .zip(1..)
        .map(|(name, host)| Node::new(name, host, world.access))
        .collect::<Result<_>>()?;
    let mut environment = vec![("TOKIO_WORKER_THREADS", if world.chance(0.15) { "2" } else { "1" })];
    environment.extend(world.chance(0.7).then_some(("LICRAFT_TEST_SMALL_LIMITS", "1")));
    // Coarse timers save most idle wake-ups.
    let timers = Duration::from_millis(if world.chance(0.15) { 1 } else { 30 });
    note(format!(
        "seed {}, topology {topology:?}, {:?}, timers {timers:?}, {environment:?}",
        options.seed, world.access
    ));
    let world = &*Box::leak(Box::new(world));
    for node in &world.nodes {
        control(Control::DiskLatency(node.host, DISK_LATENCY));
        control(Control::TimerResolution(node.host, timers.mul_f64(1.0 + f64::from(node.host) / 100.0)));
        spawn(node.keep_running(environment.clone()));
    }
    if world.access == Access::Balancer {
        dns::set(dns::NAME, balancer::ADDRESS)?;
        spawn(balancer::forward(world));
        world.data_nodes().for_each(|node| spawn(balancer::check(world, node)));
    }
    Ok(world)
}

/// Returns a registration token.
pub async fn deploy(world: &World, with_queue: bool) -> Result<String> {
    let first = &world.nodes[0];
    let registration_code = sell(with_queue).await?;
    let mut serve = command(&format!("central serve --dir central --listen {CENTRAL}"));
    let _central = serve.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    world
        .eventually("all nodes run", 10 * SECOND, async || Ok(world.statuses().await.len() == world.nodes.len()))
        .await?;
    first.run("init").await?;
    for node in world.others(first) {
        operator::provision(node, first).await?;
    }
    first.run(&world.access.deploy_command()).await?;
    first.run(&format!("settings set vendor-root @{VENDOR_ROOT}")).await?;
    first.run(&format!("settings set central-url https://{CENTRAL}")).await?;
    let customer = "--smart-account Corp --virtual-account Site --requested-by admin";
    first.run(&format!("account request Site {customer} --code {registration_code}")).await?;
    first.run("account approve Site").await?;
    field(&first.run("token create -o json").await?, "token")
}

/// Returns the customer's registration code.
async fn sell(with_queue: bool) -> Result<String> {
    let central = async |arguments: &str| licraft(&format!("central {arguments} --dir central")).await;
    let customer = "--smart-account Corp --virtual-account Site";
    central("init --name Vendor").await?;
    central("account create Corp --virtual-account Site").await?;
    let seat_rules = format!("--over-use refuse --lease {}", SEAT_LEASE.as_secs());
    let limited = [(COUNTED, "--over-use refuse"), (SEATS, &*seat_rules), (SPARE, "--lease 60")];
    let queued = [(SOLVER, "--lease 60 --borrow 1"), (MESHER, "--lease 60")];
    for (license, rules) in limited.into_iter().chain(queued.into_iter().filter(|_| with_queue)) {
        let order = format!("--license {0} --name {0} --quantity {1}", license.tag, license.quantity);
        central(&format!("entitle {customer} {order} {rules}")).await?;
    }
    field(&central(&format!("registration create {customer} -o json")).await?, "code")
}
