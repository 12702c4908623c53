//! Runs a story: a fixed series of faults, commands and expectations, under the usual workload and checks.
//! `docs/simulation.md` lists the steps.

use crate::Options;
use crate::dns::{self, Resolver};
use crate::faults::{PARTITION, routes};
use crate::node::{Node, Outage};
use crate::operator;
use crate::setup::DISK_LATENCY;
use crate::world::{
    CLIENT_HOST, FAILOVER_LIMIT, PRIVATE_NETWORK, PUBLIC_NETWORK, REPORT_LIMIT, World, control, note, output,
};
use anyhow::{Context, Result, anyhow, bail, ensure};
use clap::ValueEnum;
use proto::admin::ClusterState;
use simulator::protocol::{Control, Link, Route};
use std::collections::BTreeSet;
use std::os::unix::net::UnixStream;
use std::process::Output;
use std::time::Duration;
use tokio::task::JoinHandle;

/// The story's name in the directory of a run.
pub const FILE: &str = "story";

/// The lines of a story file, without comments.
pub struct Story(Vec<String>);

/// The faults that a story has begun.
struct Stage<'a> {
    world: &'a World,
    outages: Vec<Outage<'a>>,
    repairs: Vec<Control>,
    /// The last command that was started in the background.
    background: Option<JoinHandle<Result<Output>>>,
    /// Connections to admin sockets that send nothing.
    stalled_clients: Vec<UnixStream>,
}

impl Story {
    pub fn load() -> Result<Option<Self>> {
        if !std::fs::exists(FILE)? {
            return Ok(None);
        }
        let text = std::fs::read_to_string(FILE)?;
        Ok(Some(Self(
            text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned).collect(),
        )))
    }

    /// The first line is `TOPOLOGY ACCESS`.
    pub fn options(&self, options: &Options) -> Result<Options> {
        let (topology, access) =
            self.0.first().and_then(|line| line.split_once(' ')).context("the story names no cluster")?;
        let topology = Some(ValueEnum::from_str(topology, false).map_err(|error| anyhow!(error))?);
        let access = Some(ValueEnum::from_str(access, false).map_err(|error| anyhow!(error))?);
        Ok(Options { topology, access, episodes: 0, ..options.clone() })
    }

    pub async fn tell(&self, world: &World) -> Result<()> {
        let mut stage =
            Stage { world, outages: Vec::new(), repairs: Vec::new(), background: None, stalled_clients: Vec::new() };
        for line in &self.0[1..] {
            note(format!("> {line}"));
            stage.step(line).await.with_context(|| line.clone())?;
        }
        world.is_idle.set(false);
        stage.step("heal").await
    }
}

impl<'a> Stage<'a> {
    async fn step(&mut self, line: &str) -> Result<()> {
        let world = self.world;
        match Vec::from_iter(line.splitn(3, ' '))[..] {
            ["normal"] => self.until_normal().await?,
            ["heal"] => self.repairs.drain(..).for_each(control),
            ["accept-data-loss"] => world.history.accept_data_loss(BTreeSet::new()),
            ["allow-split-brain"] => world.history.allow_split_brain(),
            ["no-workload"] => world.is_idle.set(true),
            ["wait", seconds] => tokio::time::sleep(Duration::from_secs_f64(seconds.parse()?)).await,
            ["background", verb @ ("succeeds" | "fails"), ref text @ ..] => {
                let output = self.background.take().context("no command runs in the background")?.await??;
                let printed = printed_by(&output);
                let status_fits = output.status.success() == (verb == "succeeds");
                ensure!(status_fits && printed.contains(&text.concat()), "the command printed: {printed}");
            }
            [nodes, verb, ref rest @ ..] => {
                for node in self.nodes(nodes).await? {
                    self.step_on(node, verb, &rest.concat()).await?;
                }
            }
            _ => bail!("unknown step"),
        }
        Ok(())
    }

    async fn nodes(&self, list: &str) -> Result<Vec<&'a Node>> {
        match list {
            "all" => Ok(self.world.nodes.iter().collect()),
            "active" => Ok(vec![self.world.need_active().await?]),
            "standby" => Ok(vec![self.world.active_and_standby().await?.1]),
            _ => list.split(',').map(|name| self.world.node(name)).collect(),
        }
    }

    async fn step_on(&mut self, node: &'a Node, verb: &str, rest: &str) -> Result<()> {
        let world = self.world;
        let host = node.host;
        match verb {
            "$" | "!" | "?" => self.command(node, verb, rest).await?,
            "&" => {
                let arguments = format!("--socket {node}.sock {rest}");
                self.background = Some(tokio::task::spawn_local(async move { output(&arguments).await }));
            }
            "has-stalled-client" => self.stalled_clients.push(UnixStream::connect(format!("{node}.sock"))?),
            "says" => world.until_verdict(node, rest).await?,
            "alerts" | "clears" => world.until_alert(node, rest, verb == "alerts").await?,
            "serves" => {
                let serves = async || Ok(world.is_ready(&node.public_ip()).await && world.serves().await);
                world.eventually("it serves", FAILOVER_LIMIT, serves).await?;
            }
            "is-ready" => ensure!(world.is_ready(&node.public_ip()).await, "{node} is not ready"),
            "idles" => ensure!(!world.is_ready(&node.public_ip()).await, "{node} serves"),
            "reports-gap" => reports_gap(node, rest).await?,
            "dies" => self.outages.push(node.power_off()),
            "crashes" => self.outages.push(node.crash()),
            "terminates" => self.outages.push(node.terminate().await?),
            "starts" => {
                self.outages.retain(|outage| outage.0.host != host);
                tokio::task::yield_now().await;
            }
            "retires" => node.discarded.set(true),
            "joins" => operator::provision(node, world.need_active().await?).await?,
            "moves" => node.move_to(rest.parse()?)?,
            "announces" => node.announce(true)?,
            "resolver" => dns::set_resolver(node, if rest == "down" { Resolver::Down } else { Resolver::Healthy })?,
            "syncs" => self.begin(
                Control::DiskLatency(host, Duration::from_millis(rest.parse()?)),
                Control::DiskLatency(host, DISK_LATENCY),
            ),
            "freezes" => self.begin(Control::Freeze(host, true), Control::Freeze(host, false)),
            "clock" => self.begin(
                Control::ClockOffset { host, seconds: rest.parse()? },
                Control::ClockOffset { host, seconds: 0 },
            ),
            "loses" => {
                let network = if rest == "public" { PUBLIC_NETWORK } else { PRIVATE_NETWORK };
                for route in routes(network, host, world.others(node).map(|other| other.host).chain([CLIENT_HOST])) {
                    self.begin(Control::Link(route, PARTITION), Control::Link(route, Link::default()));
                }
            }
            "cannot-send-to" => {
                for receiver in self.nodes(rest).await? {
                    let route = Route { network: PRIVATE_NETWORK, from: host, to: receiver.host };
                    self.begin(Control::Link(route, PARTITION), Control::Link(route, Link::default()));
                }
            }
            "blocks" => {
                let (port, sources) = rest.split_once(" from ").context("expected PORT from NODES")?;
                let port = port.parse()?;
                for source in self.nodes(sources).await? {
                    for network in [PUBLIC_NETWORK, PRIVATE_NETWORK] {
                        let route = Route { network, from: source.host, to: host };
                        self.begin(Control::Block(route, port, true), Control::Block(route, port, false));
                    }
                }
            }
            _ => bail!("unknown step"),
        }
        Ok(())
    }

    fn begin(&mut self, fault: Control, repair: Control) {
        control(fault);
        self.repairs.push(repair);
    }

    /// `line` is the arguments, then each expected text after ` => `.
    async fn command(&self, node: &Node, verb: &str, line: &str) -> Result<()> {
        let mut parts = line.split(" => ");
        let arguments = format!("--socket {node}.sock {}", parts.next().unwrap_or_default());
        let mut printed = String::new();
        let mut is_as_expected = async || {
            let output = output(&arguments).await?;
            printed = printed_by(&output);
            let has = |text: &str| {
                text.strip_prefix("NOT ").map_or(printed.contains(text), |absent| !printed.contains(absent))
            };
            Ok((verb == "?" || output.status.success() == (verb == "$")) && parts.clone().all(has))
        };
        let passed = match verb {
            "?" => self.world.eventually("this output", REPORT_LIMIT, is_as_expected).await.is_ok(),
            _ => is_as_expected().await?,
        };
        ensure!(passed, "{node} printed: {printed}");
        Ok(())
    }

    /// Without an operator.
    async fn until_normal(&self) -> Result<()> {
        let world = self.world;
        let is_normal = async || {
            let statuses = world.statuses().await;
            let normal = statuses.iter().filter(|(_, status)| status.cluster() == ClusterState::Normal);
            Ok(normal.count() == world.nodes.len() && world.serves().await)
        };
        world.eventually("the cluster is normal", REPORT_LIMIT, is_normal).await
    }
}

/// Checks that the last interruption in the history is within `FROM..TO` seconds.
async fn reports_gap(node: &Node, range: &str) -> Result<()> {
    let (from, to) = range.split_once("..").context("expected FROM..TO")?;
    let history: Vec<serde_json::Value> = serde_json::from_str(&node.run("ha history -o json").await?)?;
    let last = history.iter().max_by_key(|change| change["time"].as_str()).context("the history is empty")?;
    let seconds = last["gapMs"].as_f64().context("no gap")? / 1e3;
    ensure!((from.parse()?..to.parse()?).contains(&seconds), "the history shows {seconds} s");
    Ok(())
}

/// Both output streams of a command, as one line.
fn printed_by(output: &Output) -> String {
    let bytes = [output.stdout.as_slice(), output.stderr.as_slice()].concat();
    Vec::from_iter(String::from_utf8_lossy(&bytes).split_whitespace()).join(" ")
}
