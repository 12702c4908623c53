//! What all parts of a scenario share: the nodes, the seeded choices, the trace, and access to the simulator.

use crate::agents::Agents;
use crate::balancer::Balancer;
use crate::gaps::Gaps;
use crate::history::History;
use crate::node::Node;
use crate::setup::{Access, PairMode};
use anyhow::{Context, Result, ensure};
use futures::stream::{FuturesUnordered, StreamExt};
use proto::admin::{ClusterStatus, NodeRole};
use rand::RngExt;
use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::SliceRandom;
use simulator::protocol::{self, Call, Control, HostId, Reply};
use std::cell::{Cell, RefCell};
use std::fmt::Display;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::{BorrowedFd, RawFd};
use std::process::{Output, Stdio};
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use tokio::process::Command;
use tokio::time::{sleep, timeout};

/// The host of the scenario itself, with the products and the CLI.
pub const CLIENT_HOST: HostId = 9;
pub const PUBLIC_NETWORK: u8 = 0;
pub const PRIVATE_NETWORK: u8 = 1;
pub const VIP: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::new(10, PUBLIC_NETWORK, 0, 100), 443);
pub const BINARY: &str = "./licraft";
/// It exists only with `--older`.
pub const OLDER_BINARY: &str = "./licraft-older";
/// Separates a node's name from its log line in the trace.
pub const LOG_MARK: &str = " | ";
pub const SECOND: Duration = Duration::from_secs(1);
/// For a failover without an operator, with the slowest timing that the simulation sets.
pub const FAILOVER_LIMIT: Duration = Duration::from_secs(20);
/// The same with a fence command, which may need the standby's turn and 20 s.
const FENCE_LIMIT: Duration = Duration::from_secs(50);
/// For the status or an alert to show a cause.
pub const REPORT_LIMIT: Duration = Duration::from_secs(45);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(90);

pub struct World {
    pub nodes: Vec<Node>,
    pub history: History,
    pub gaps: Gaps,
    /// Only for the choice of faults, so that a change in licraft alters a seed's faults as little as possible.
    pub rng: RefCell<Xoshiro256PlusPlus>,
    pub https: reqwest::Client,
    /// The same with the timeout of an agent for its connections.
    pub product_https: reqwest::Client,
    pub access: Access,
    /// The mode with which a pair is deployed.
    pub pair: Option<PairMode>,
    pub has_fence: bool,
    pub agents: Agents,
    pub balancer: Balancer,
    /// Whether products and administrators pause.
    pub is_idle: Cell<bool>,
}

impl World {
    pub fn chance(&self, probability: f64) -> bool {
        self.rng.borrow_mut().random_bool(probability)
    }

    pub fn shuffled<T>(&self, items: impl IntoIterator<Item = T>) -> Vec<T> {
        let mut items = Vec::from_iter(items);
        items.shuffle(&mut self.rng.borrow_mut());
        items
    }

    pub fn pick<T>(&self, items: impl IntoIterator<Item = T>) -> T {
        self.shuffled(items).swap_remove(0)
    }

    /// A duration in which each order of magnitude is equally likely.
    pub fn millis(&self, shortest: u32, longest: u32) -> Duration {
        let exponent = self.rng.borrow_mut().random_range(f64::from(shortest).ln()..=f64::from(longest).ln());
        Duration::from_millis(exponent.exp() as u64)
    }

    pub fn node(&self, name: &str) -> Result<&Node> {
        self.nodes.iter().find(|node| node.name == name).with_context(|| format!("there is no node {name}"))
    }

    pub fn others(&self, node: &Node) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(move |other| other.host != node.host)
    }

    pub fn data_nodes(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| !node.is_witness())
    }

    /// The status of each node that responds.
    pub async fn statuses(&self) -> Vec<(&Node, ClusterStatus)> {
        let requests = self.nodes.iter().map(async |node| Some((node, node.status().await?)));
        futures::future::join_all(requests).await.into_iter().flatten().collect()
    }

    /// The nodes that call themselves active.
    pub async fn all_active(&self) -> impl Iterator<Item = (&Node, ClusterStatus)> {
        self.statuses().await.into_iter().filter(|(node, status)| {
            status.nodes.iter().any(|member| member.name == node.name && member.role() == NodeRole::Active)
        })
    }

    pub async fn active(&self) -> Option<(&Node, ClusterStatus)> {
        self.all_active().await.next()
    }

    pub async fn need_active(&self) -> Result<&Node> {
        Ok(self.active().await.context("no node is active")?.0)
    }

    /// The active node, and another data node.
    pub async fn active_and_standby(&self) -> Result<(&Node, &Node)> {
        let active = self.need_active().await?;
        Ok((active, self.pick(self.others(active).filter(|node| !node.is_witness()))))
    }

    pub async fn is_ready(&self, host: &str) -> bool {
        let ready = self.https.get(format!("https://{host}/readyz")).timeout(2 * SECOND).send().await;
        ready.is_ok_and(|response| response.status().is_success())
    }

    /// Whether the way of the products leads to a node that is ready.
    pub async fn is_reachable(&self) -> bool {
        if self.access != Access::Direct {
            return self.is_ready(&self.access.host()).await;
        }
        let mut checks: FuturesUnordered<_> =
            self.data_nodes().map(async |node| self.is_ready(&node.public_ip()).await).collect();
        while let Some(is_ready) = checks.next().await {
            if is_ready {
                return true;
            }
        }
        false
    }

    pub async fn while_idle(&self) {
        while self.is_idle.get() {
            sleep(SECOND).await;
        }
    }

    pub const fn failover_limit(&self) -> Duration {
        if self.has_fence { FENCE_LIMIT } else { FAILOVER_LIMIT }
    }

    /// How often any node has become active.
    pub fn activations(&self) -> u32 {
        self.nodes.iter().map(|node| node.activations.get()).sum()
    }

    /// Waits for the service, without an operator.
    pub async fn until_served(&self, what: &str) -> Result<()> {
        self.eventually(what, self.failover_limit(), async || Ok(self.serves().await)).await
    }

    pub async fn until_status(&self, node: &Node, what: &str, is: impl Fn(&ClusterStatus) -> bool) -> Result<()> {
        let goal = async || Ok(node.status().await.is_some_and(|status| is(&status)));
        self.eventually(&format!("{node} shows {what}"), REPORT_LIMIT, goal).await
    }

    pub async fn until_verdict(&self, node: &Node, text: &str) -> Result<()> {
        self.until_status(node, &format!("`{text}`"), |status| status.verdict.contains(text)).await
    }

    /// Waits until an open alert contains `text`, or until none does.
    pub async fn until_alert(&self, node: &Node, text: &str, open: bool) -> Result<()> {
        let goal = async || {
            Ok(node
                .alerts()
                .await
                .is_some_and(|alerts| alerts.iter().any(|alert| alert.message.contains(text)) == open))
        };
        self.eventually(&format!("{} alert `{text}`", if open { "the" } else { "no" }), REPORT_LIMIT, goal).await
    }

    /// Whether the products' address is ready, and a change commits.
    pub async fn serves(&self) -> bool {
        if !self.is_reachable().await {
            return false;
        }
        let Some((active, _)) = self.active().await else { return false };
        self.history.write(active).await
    }

    /// Fails with the verdicts of all nodes unless `goal` is reached in time.
    pub async fn eventually(
        &self,
        what: &str,
        limit: Duration,
        mut goal: impl AsyncFnMut() -> Result<bool>,
    ) -> Result<()> {
        let deadline = Instant::now() + limit;
        while !goal().await? {
            if Instant::now() > deadline {
                for (node, status) in self.statuses().await {
                    note(format!("status of {node}: {}", status.verdict));
                }
                anyhow::bail!("expected within {limit:?}: {what}");
            }
            sleep(SECOND).await;
        }
        note(format!("ok: {what}"));
        Ok(())
    }
}

pub fn note(event: impl Display) {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    println!("{:8.3} {event}", START.elapsed().as_secs_f64());
}

pub fn or_fail<T>(result: Result<T>) -> T {
    result.unwrap_or_else(|error| {
        note(format!("FAILED: {error:#}"));
        std::process::exit(1)
    })
}

/// Runs a task in the background. Its error or panic fails the run.
pub fn spawn(task: impl Future<Output = Result<()>> + 'static) {
    let task = tokio::task::spawn_local(task);
    tokio::task::spawn_local(async { or_fail(task.await.unwrap_or_else(|panic| Err(panic.into()))) });
}

pub fn control(control: Control) {
    // SAFETY: the preload library exports this function, and the descriptor is open while this thread runs.
    #[allow(unsafe_code)]
    let connection = unsafe {
        let symbol = libc::dlsym(libc::RTLD_DEFAULT, c"licraft_simulator_connection".as_ptr());
        let function = std::mem::transmute::<*mut libc::c_void, Option<extern "C" fn() -> RawFd>>(symbol);
        BorrowedFd::borrow_raw(or_fail(function.context("this process is not simulated"))())
    };
    let reply =
        protocol::send(connection, Call::Control(control)).and_then(|()| protocol::receive::<Reply>(connection));
    or_fail(reply.map_err(Into::into));
}

/// `licraft` with arguments that are separated by spaces.
pub fn command(arguments: &str) -> Command {
    command_of(BINARY, arguments)
}

pub fn command_of(binary: &str, arguments: &str) -> Command {
    let mut command = Command::new(binary);
    command.args(arguments.split_whitespace()).stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// Runs the CLI. A usage error fails the run, because such a command would silently test nothing.
pub async fn output(arguments: &str) -> Result<Output> {
    let output = timeout(COMMAND_TIMEOUT, command(arguments).output()).await.context("the command hangs")??;
    if output.stderr.starts_with(b"error: ") {
        or_fail::<()>(Err(anyhow::anyhow!("`{arguments}`: {}", String::from_utf8_lossy(&output.stderr))));
    }
    Ok(output)
}

/// Runs the CLI, and returns its output.
pub async fn licraft(arguments: &str) -> Result<String> {
    let output = output(arguments).await?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{}", Vec::from_iter(errors.split_whitespace()).join(" "));
    Ok(String::from_utf8(output.stdout)?)
}

/// A text field in the JSON output of a command.
pub fn field(output: &str, name: &str) -> Result<String> {
    let json: serde_json::Value = serde_json::from_str(output)?;
    Ok(json[name].as_str().with_context(|| format!("no {name} in {output}"))?.to_owned())
}
