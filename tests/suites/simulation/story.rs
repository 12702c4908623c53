//! Runs a story: a fixed series of faults, commands and expectations, under the usual workload and checks.
//!
//! In these steps, `NODES` is a comma-separated list, `all`, `active` or `standby`:
//!
//! - `NODES $ ARGUMENTS => TEXT => NOT TEXT`: runs a command that must succeed, and checks its output. Use `!` instead
//!   of `$` to expect failure, or `?` to retry until the output matches.
//! - `NODE & ARGUMENTS`; `background succeeds TEXT`, `background fails TEXT`: starts a command in the background; waits
//!   for its result. `TEXT` is optional.
//! - `NODES has-stalled-client`: opens a connection to the admin socket, which sends nothing until the scenario ends.
//! - `NODES says`, `alerts`, `clears` `TEXT`: waits for the status verdict, for an alert, or for the alert to clear.
//! - `NODES serves`; `NODES is-ready`, `idles`; `normal`: waits until a node serves; checks whether it serves right
//!   now; waits for all nodes to become normal without operator action.
//! - `NODE reports-gap FROM..TO`; `no-workload`: checks the last interruption in `ha history`, in seconds; pauses the
//!   products and administrators until the scenario ends.
//! - `NODES dies`, `crashes`, `terminates`, `starts`, `joins`: a power cut, `kill -9`, SIGTERM, a start, provisioning.
//! - `NODES moves NUMBER`, `announces`, `resolver down`: new addresses, their DNS records, a dead resolver until
//!   `resolver healthy`.
//! - `NODES freezes`, `clock SECONDS`, `syncs MILLISECONDS`, `loses public`, `loses private`, `loses both`,
//!   `cannot-send-to NODES`, `cannot-reach NODE`, `is-away MILLISECONDS`, `meets-impostor`,
//!   `drops PERCENT % public|private|both in|out|both`,
//!   `stalls`, `commands fail`, `commands lie`, `blocks PORT from NODES`; `gateway dies`, `products miss NODE`: faults
//!   that last until `heal`. An impostor is a second machine with the gateway's address.
//! - `fence takes SECONDS`, `add takes SECONDS`, `remove takes SECONDS`: sets how long the fence command or a hook
//!   needs.
//! - `served within SECONDS`, `fencings COUNT`, `activations at-most COUNT`, `NODES keeps-aside COUNT`: checks the
//!   interruption, how often a node was fenced or has become active, and the set-aside data.
//! - `add-channel`; `notified COUNT TEXT`: adds a syslog channel; waits until exactly so many notifications have this
//!   text.
//! - `repeat COUNT STEP; STEP`: repeats steps.
//! - `accept-data-loss`, `allow-split-brain`, `NODES retires`; `wait SECONDS`: declares an exception to the checks;
//!   lets virtual time pass.

use crate::Options;
use crate::dns::{self, Resolver};
use crate::faults::{PARTITION, all_routes, isolation, public_routes, routes};
use crate::node::{Node, Outage};
use crate::notifications::Channel;
use crate::setup::{DISK_LATENCY, PairMode};
use crate::world::{PRIVATE_NETWORK, PUBLIC_NETWORK, REPORT_LIMIT, World, control, note, output};
use crate::{losses, operator};
use anyhow::{Context, Result, anyhow, bail, ensure};
use clap::ValueEnum;
use proto::admin::ClusterState;
use simulator::protocol::{Control, GATEWAY, Link, Route};
use std::collections::BTreeSet;
use std::os::unix::net::UnixStream;
use std::process::Output;
use std::time::{Duration, Instant};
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
    /// The activations before the story.
    activations: u32,
    channel: Channel,
}

fn parse<T: ValueEnum>(word: &str) -> Result<T> {
    T::from_str(word, false).map_err(|error| anyhow!(error))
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

    /// The first line is `TOPOLOGY ACCESS [PAIR-MODE] [fence]`.
    pub fn options(&self, options: &Options) -> Result<Options> {
        let words = Vec::from_iter(self.0.first().context("the story is empty")?.split(' '));
        let [topology, access, ref rest @ ..] = words[..] else { bail!("the story names no cluster") };
        let pair = Some(rest.iter().find(|word| **word != "fence").map_or(Ok(PairMode::Continue), |word| parse(word))?);
        let fence = Some(rest.contains(&"fence"));
        Ok(Options {
            topology: Some(parse(topology)?),
            access: Some(parse(access)?),
            pair,
            fence,
            episodes: 0,
            ..options.clone()
        })
    }

    pub async fn tell(&self, world: &World) -> Result<()> {
        let mut stage = Stage {
            world,
            outages: Vec::new(),
            repairs: Vec::new(),
            background: None,
            stalled_clients: Vec::new(),
            activations: world.activations(),
            channel: Channel::default(),
        };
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
            ["heal"] => {
                self.repairs.drain(..).for_each(control);
                world.agents.failing.take();
                world.agents.lying.take();
            }
            ["accept-data-loss"] => world.history.accept_data_loss(BTreeSet::new()),
            ["allow-split-brain"] => world.history.allow_split_brain(),
            ["gateway", "dies"] => self.begin(Control::PowerOff(GATEWAY), Control::PowerOn(GATEWAY)),
            ["products", "miss", node] => {
                world.gaps.lose_sight();
                let route =
                    Route { network: PUBLIC_NETWORK, from: world.node(node)?.host, to: crate::world::CLIENT_HOST };
                self.begin(Control::Link(route, PARTITION), Control::Link(route, Link::default()));
            }
            [command @ ("fence" | "add" | "remove"), "takes", seconds] => {
                let time = match command {
                    "fence" => &world.agents.fence_time,
                    "add" => &world.agents.add_time,
                    _ => &world.agents.remove_time,
                };
                time.set(Duration::from_secs_f64(seconds.parse()?));
            }
            ["fencings", count] => {
                ensure!(world.agents.fencings.get() == count.parse::<u32>()?, "{:?}", world.agents.fencings)
            }
            ["activations", "at-most", count] => {
                let activations = world.activations() - self.activations;
                ensure!(activations <= count.parse()?, "a node has become active {activations} times");
            }
            ["served", "within", seconds] => served_within(world, Duration::from_secs_f64(seconds.parse()?)).await?,
            ["repeat", count, steps] => {
                for step in (0..count.parse()?).flat_map(|_: u32| steps.split("; ")) {
                    note(format!("> {step}"));
                    Box::pin(self.step(step)).await.with_context(|| step.to_owned())?;
                }
            }
            ["add-channel"] => self.channel.add(world).await?,
            ["notified", count, text] => self.channel.expect(world, count.parse()?, text).await?,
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
                world.eventually("it serves", world.failover_limit(), serves).await?;
            }
            "is-ready" => ensure!(world.is_ready(&node.public_ip()).await, "{node} is not ready"),
            "idles" => ensure!(!world.is_ready(&node.public_ip()).await, "{node} serves"),
            "reports-gap" => reports_gap(node, rest).await?,
            "dies" => self.outages.push(node.power_off()),
            "crashes" => self.outages.push(node.crash()),
            "terminates" => self.outages.push(node.terminate().await?),
            "stalls" => self.begin(Control::StallWorkers(host, true), Control::StallWorkers(host, false)),
            "commands" if rest == "fail" => drop(world.agents.failing.borrow_mut().insert(host)),
            "commands" if rest == "lie" => drop(world.agents.lying.borrow_mut().insert(host)),
            "keeps-aside" => {
                let list: Vec<serde_json::Value> = serde_json::from_str(&node.run("ha set-aside list -o json").await?)?;
                ensure!(list.len() == rest.parse::<usize>()?, "{list:?}");
            }
            "is-away" => {
                let distant = Link { latency: Duration::from_millis(rest.parse()?) / 2, ..Link::default() };
                self.impair(isolation(world, node), distant);
            }
            "drops" => {
                let [percent, "%", networks, direction] = Vec::from_iter(rest.split(' '))[..] else {
                    bail!("expected PERCENT % NETWORKS DIRECTION")
                };
                world.gaps.lose_sight();
                let lossy = Link { loss: percent.parse::<f64>()? / 100.0, ..Link::default() };
                self.impair(losses::routes(world, node, parse(networks)?, parse(direction)?), lossy);
            }
            "meets-impostor" => self.begin(Control::Impostor(host, true), Control::Impostor(host, false)),
            "cannot-reach" => {
                let other = world.node(rest)?.host;
                self.impair(
                    [PUBLIC_NETWORK, PRIVATE_NETWORK]
                        .map(|network| routes(network, host, [other].into_iter()))
                        .concat(),
                    PARTITION,
                );
            }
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
            "loses" if rest == "public" => self.impair(public_routes(world, node), PARTITION),
            "loses" if rest == "private" => self.impair(isolation(world, node), PARTITION),
            "loses" if rest == "both" => self.impair(all_routes(world, node), PARTITION),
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

    fn impair(&mut self, routes: Vec<Route>, link: Link) {
        for route in routes {
            self.begin(Control::Link(route, link), Control::Link(route, Link::default()));
        }
    }

    fn begin(&mut self, fault: Control, repair: Control) {
        control(fault);
        self.repairs.push(repair);
    }

    /// `line` is the arguments, then each expected text after ` => `.
    async fn command(&self, node: &Node, verb: &str, line: &str) -> Result<()> {
        let mut parts = line.split(" => ");
        let arguments = format!("--socket {node}.sock {}", parts.next().unwrap_or_default());
        if verb == "$" && arguments.contains("--accept-data-loss") {
            // The server then does not know who holds seats (docs/licenses.md). All writes must still be there.
            self.world.history.accept_data_loss(self.world.history.durable());
        }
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

/// Checks how soon after a fault products are served again.
async fn served_within(world: &World, limit: Duration) -> Result<()> {
    const STEP: Duration = Duration::from_millis(100);
    let began = Instant::now();
    // The old lease must end first.
    tokio::time::sleep(limit.min(7 * STEP)).await;
    while tokio::time::timeout(STEP, world.is_reachable()).await != Ok(true) {
        ensure!(began.elapsed() < limit, "no node serves");
        tokio::time::sleep(STEP / 5).await;
    }
    note(format!("ok: served after {:?}", began.elapsed()));
    Ok(())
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
