//! Builds a licensed cluster with the commands of the manual.

use crate::episodes::Episode;
use crate::history::History;
use crate::named_users::NAMED;
use crate::node::{Node, WITNESS};
use crate::products::{COUNTED, SEAT_LEASE, SEATS, SPARE};
use crate::queue::{MESHER, SOLVER};
use crate::runs::{MODULE, TOKENS};
use crate::world::{CLIENT_HOST, SECOND, VIP, World, command, control, field, licraft, note, spawn};
use crate::{Options, agents, balancer, dns, operator};
use anyhow::{Result, anyhow};
use rand::SeedableRng;
use simulator::protocol::{Control, GATEWAY, PROC_DIRECTORY};
use std::cell::RefCell;
use std::process::Stdio;
use std::time::Duration;

pub const VENDOR_ROOT: &str = "central/vendor-root.pem";
pub const DISK_LATENCY: Duration = Duration::from_millis(1);
const CENTRAL: &str = "10.0.0.9:8444";

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Topology {
    /// Two data nodes and a witness
    Witness,
    Two,
    Three,
}

/// How products reach the active node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Access {
    /// A virtual IP with the default driver, and ARP
    Vip,
    /// A virtual IP with the driver `bind`, which is quicker to simulate
    Bind,
    /// A virtual IP that commands move through a cloud API
    Hook,
    /// A load balancer, and DNS names for the nodes
    Balancer,
    /// The same, but each node routes the balancer's address to itself
    Passthrough,
    /// No shared address. The products are older than the cluster, and have been given only the first node
    Direct,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum PairMode {
    Strict,
    Continue,
    Tiebreaker,
}

impl Access {
    pub const fn has_balancer(self) -> bool {
        matches!(self, Self::Balancer | Self::Passthrough)
    }

    pub const fn has_hook(self) -> bool {
        matches!(self, Self::Hook)
    }

    /// Whether the nodes alone decide when products are served.
    pub const fn is_under_control(self) -> bool {
        matches!(self, Self::Vip | Self::Bind | Self::Direct)
    }

    /// The host that products are given.
    pub fn host(self) -> String {
        match self {
            Self::Balancer | Self::Passthrough => dns::NAME.to_owned(),
            Self::Vip | Self::Bind | Self::Hook => VIP.ip().to_string(),
            Self::Direct => "10.0.0.1".to_owned(),
        }
    }

    pub fn deploy_command(self) -> String {
        if self == Self::Direct {
            return "ha deploy --yes".to_owned();
        }
        format!("ha deploy --yes --{} {}", if self.has_balancer() { "name" } else { "vip" }, self.host())
    }

    fn configuration(self, node: &str) -> String {
        match self {
            Self::Vip | Self::Direct => String::new(),
            Self::Bind => "vip.driver = 'bind'".to_owned(),
            Self::Hook => {
                let [add, remove] = ["add", "remove"].map(agents::command);
                format!("vip = {{ driver = 'hook', add_command = {add}, remove_command = {remove} }}")
            }
            Self::Balancer | Self::Passthrough => format!("host = '{node}.test'\nraft.host = '{node}.private'"),
        }
    }
}

pub fn gateway() -> String {
    format!("10.0.0.{GATEWAY}")
}

/// Writes what the nodes read about their network: a default route, and the products' host as a neighbour.
fn describe_network() -> Result<()> {
    std::fs::create_dir(PROC_DIRECTORY)?;
    let gateway = u32::from_ne_bytes([10, 0, 0, GATEWAY]);
    let files = [
        ("route", format!("Iface Destination Gateway\neth0 00000000 {gateway:08X}\n")),
        ("arp", format!("10.0.0.{CLIENT_HOST} 0x1 0x2 02:00:00:00:00:09 * eth0\n")),
        ("status", "CapEff: 3400\n".to_owned()),
    ];
    Ok(files.iter().try_for_each(|(name, text)| std::fs::write(format!("{PROC_DIRECTORY}/{name}"), text))?)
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
    let client = || reqwest::Client::builder().tls_danger_accept_invalid_certs(true).http1_only().no_proxy();
    let rng = RefCell::new(SeedableRng::seed_from_u64(options.seed));
    let mut world = World {
        nodes: Vec::new(),
        history: History::default(),
        rng,
        gaps: Default::default(),
        https: client().build()?,
        product_https: client().connect_timeout(Duration::from_millis(400)).build()?,
        access: Access::Vip,
        pair: None,
        has_fence: false,
        agents: Default::default(),
        balancer: Default::default(),
        is_idle: false.into(),
    };
    let topology = choose_cluster(&mut world, options);
    describe_network()?;
    control(Control::BehindRouter(CLIENT_HOST));
    let fence = if world.has_fence { format!("fence.command = {}", agents::command("fence")) } else { String::new() };
    let node = |(name, host): (&&'static str, u8)| {
        Node::new(name, host, format!("{}\n{fence}", world.access.configuration(name)))
    };
    world.nodes = topology.names().iter().zip(1..).map(node).collect::<Result<_>>()?;
    let mut environment = vec![("TOKIO_WORKER_THREADS", if world.chance(0.15) { "2" } else { "1" })];
    environment.extend(world.chance(0.7).then_some(("LICRAFT_TEST_SMALL_LIMITS", "1")));
    // Coarse timers save most idle wake-ups.
    let timers = Duration::from_millis(if world.chance(0.15) { 1 } else { 30 });
    note(format!(
        "seed {}, topology {topology:?}, {:?}, pair {:?}, fence {}, timers {timers:?}, {environment:?}",
        options.seed, world.access, world.pair, world.has_fence
    ));
    let world = &*Box::leak(Box::new(world));
    for node in &world.nodes {
        control(Control::DiskLatency(node.host, DISK_LATENCY));
        control(Control::TimerResolution(node.host, timers.mul_f64(1.0 + f64::from(node.host) / 100.0)));
        spawn(node.keep_running(environment.clone()));
    }
    agents::serve(world)?;
    if world.access == Access::Passthrough {
        let address = format!("{}:443", balancer::ADDRESS).parse()?;
        world.data_nodes().for_each(|node| control(Control::LocalRoute(node.host, address)));
    }
    if world.access.has_balancer() {
        dns::set(dns::NAME, balancer::ADDRESS)?;
        spawn(balancer::forward(world));
        world.data_nodes().for_each(|node| spawn(balancer::check(world, node)));
    }
    Ok(world)
}

/// Completes the options with seeded choices.
fn choose_cluster(world: &mut World, options: &Options) -> Topology {
    use Access::{Balancer, Bind, Direct, Hook, Passthrough, Vip};
    use PairMode::{Continue, Strict, Tiebreaker};
    let any = world.pick([Topology::Witness, Topology::Witness, Topology::Two, Topology::Two, Topology::Three]);
    let needs_pair = options.pair.is_some() || options.episode.is_some_and(Episode::needs_pair);
    let topology = options.topology.unwrap_or(if needs_pair { Topology::Two } else { any });
    let is_pair = topology == Topology::Two;
    let any = match options.pair {
        Some(Tiebreaker) => Vip,
        _ if is_pair => world.pick([Vip, Vip, Vip, Vip, Vip, Hook, Balancer, Passthrough, Direct]),
        _ => world.pick([Vip, Vip, Bind, Bind, Hook, Balancer, Balancer, Passthrough, Direct]),
    };
    world.access = options.access.or(options.episode.and_then(Episode::access)).unwrap_or(any);
    let any = world.pick([Strict, Continue, Continue, Tiebreaker, Tiebreaker]);
    let any = if any == Tiebreaker && world.access != Vip { Continue } else { any };
    world.pair = is_pair.then_some(options.pair.unwrap_or(any));
    world.has_fence = is_pair && options.fence.unwrap_or(world.chance(0.15));
    world.agents.fence_time.set(world.millis(100, 20_000));
    world.agents.add_time.set(world.millis(20, 1_000));
    world.agents.remove_time.set(world.millis(20, 2_000));
    topology
}

/// Sets up the first node, and returns a registration token.
pub async fn license(world: &World, options: &Options) -> Result<String> {
    let first = &world.nodes[0];
    let registration_code = sell(options).await?;
    let mut serve = command(&format!("central serve --dir central --listen {CENTRAL}"));
    let _central = serve.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    world
        .eventually("all nodes run", 10 * SECOND, async || Ok(world.statuses().await.len() == world.nodes.len()))
        .await?;
    first.run("init").await?;
    first.run(&format!("settings set vendor-root @{VENDOR_ROOT}")).await?;
    first.run(&format!("settings set central-url https://{CENTRAL}")).await?;
    let customer = "--smart-account Corp --virtual-account Site --requested-by admin";
    first.run(&format!("account request Site {customer} --code {registration_code}")).await?;
    first.run("account approve Site").await?;
    field(&first.run("token create -o json").await?, "token")
}

pub async fn deploy(world: &World) -> Result<()> {
    let first = &world.nodes[0];
    for node in world.others(first) {
        operator::provision(node, first).await?;
    }
    let mut deploy = world.access.deploy_command();
    match world.pair {
        Some(PairMode::Strict) => drop(first.run("settings set pair-mode strict").await?),
        Some(PairMode::Tiebreaker) => deploy += &format!(" --tiebreaker {}", gateway()),
        Some(PairMode::Continue) | None => {}
    }
    first.run(&deploy).await.map(drop)
}

/// Returns the customer's registration code.
async fn sell(options: &Options) -> Result<String> {
    let central = async |arguments: &str| licraft(&format!("central {arguments} --dir central")).await;
    let customer = "--smart-account Corp --virtual-account Site";
    central("init --name Vendor").await?;
    central("customer create Corp --virtual-account Site").await?;
    let seat_rules = format!("--overage refuse --lease {}", SEAT_LEASE.as_secs());
    let run_rules = format!("{seat_rules} --counted-by run --borrow 1");
    let mut sold = vec![(COUNTED, "--overage refuse"), (SEATS, &*seat_rules), (SPARE, "--overage allow --lease 60")];
    if options.queue {
        sold.extend([(SOLVER, "--overage allow --lease 60 --borrow 1"), (MESHER, "--overage allow --lease 60")]);
    }
    if options.counting {
        let named_rules = "--overage refuse --counted-by user --hold 30";
        sold.extend([(TOKENS, &*run_rules), (MODULE, "--overage refuse"), (NAMED, named_rules)]);
    }
    for (license, rules) in sold {
        let order = format!("--license {0} --name {0} --quantity {1}", license.tag, license.quantity);
        central(&format!("entitle {customer} {order} --perpetual {rules}")).await?;
    }
    central(&format!("settings set public-host {CENTRAL}")).await?;
    field(&central("invite Corp -o json").await?, "code")
}
