//! Runs real `licraft` processes in the simulator; see `docs/simulation.md`.
//!
//! This binary has three roles. Outside the simulator it is the `runner`, which starts it again inside as the scenario.
//! Nodes start it as their fence command and their hook.

mod agents;
mod balancer;
mod clocks;
mod disasters;
mod dns;
mod durability;
mod episodes;
mod faults;
mod gaps;
mod history;
mod leases;
mod losses;
mod moments;
mod named_users;
mod names;
mod node;
mod notifications;
mod operator;
mod partitions;
mod products;
mod queue;
mod runner;
mod runs;
mod setup;
mod story;
mod unattended;
mod world;

use clap::{Parser, ValueEnum};
use std::path::PathBuf;
use std::process::ExitCode;

/// Simulate a cluster under random faults. A seed repeats its run exactly, with the same binary.
#[derive(Clone, Parser)]
struct Options {
    /// The first seed
    seed: u64,
    /// The number of seeds
    #[arg(long, default_value_t = 1)]
    seeds: u64,
    /// The number of episodes for each seed
    #[arg(long, default_value_t = 3)]
    episodes: u32,
    /// Run only this kind of episode
    #[arg(long)]
    episode: Option<episodes::Episode>,
    /// Check the queue for seats through two failovers, before the episodes
    #[arg(long)]
    queue: bool,
    /// Check licenses that are counted by run, and named users, through two failovers, before the episodes
    #[arg(long)]
    counting: bool,
    /// Run these story files instead of episodes, each with every seed
    #[arg(long, num_args = 1..)]
    story: Vec<PathBuf>,
    /// Use only this topology
    #[arg(long)]
    topology: Option<setup::Topology>,
    /// Use only this way to the active node
    #[arg(long)]
    access: Option<setup::Access>,
    /// Use only this mode for a pair
    #[arg(long)]
    pair: Option<setup::PairMode>,
    /// Whether a pair has fence commands
    #[arg(long)]
    fence: Option<bool>,
    /// Run each seed twice, and fail if its trace or its thread schedule differs
    #[arg(long)]
    twice: bool,
    /// Print the whole trace, with the logs of the nodes. LICRAFT_LOG sets their level
    #[arg(long)]
    trace: bool,
    /// The binary under test. Default: the one of the same build
    #[arg(long)]
    binary: Option<PathBuf>,
    /// The binary of an older release for the first node, as during an upgrade
    #[arg(long)]
    older: Option<PathBuf>,
}

impl Options {
    fn runs(&self) -> u64 {
        self.seeds * self.story.len().max(1) as u64
    }

    /// The arguments that replay one seed.
    fn arguments(&self, seed: u64) -> Vec<String> {
        let mut arguments = vec![seed.to_string(), format!("--episodes={}", self.episodes)];
        let episode = self.episode.and_then(|episode| episode.to_possible_value());
        let topology = self.topology.and_then(|topology| topology.to_possible_value());
        let access = self.access.and_then(|access| access.to_possible_value());
        arguments.extend(access.map(|value| format!("--access={}", value.get_name())));
        arguments.extend(episode.map(|value| format!("--episode={}", value.get_name())));
        arguments.extend(topology.map(|value| format!("--topology={}", value.get_name())));
        let pair = self.pair.and_then(|pair| pair.to_possible_value());
        arguments.extend(pair.map(|value| format!("--pair={}", value.get_name())));
        arguments.extend(self.fence.map(|fence| format!("--fence={fence}")));
        arguments.extend(self.queue.then(|| "--queue".to_owned()));
        arguments.extend(self.counting.then(|| "--counting".to_owned()));
        arguments
    }
}

fn main() -> anyhow::Result<ExitCode> {
    let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build();
    if let [program, verb, ..] = &Vec::from_iter(std::env::args())[..]
        && program.ends_with(agents::PROGRAM)
    {
        return runtime()?.block_on(agents::run(verb)).map(|()| ExitCode::SUCCESS);
    }
    let options = Options::parse();
    if std::env::var_os(simulator::protocol::HOST_VARIABLE).is_none() {
        return runner::run(&options);
    }
    tokio::task::LocalSet::new().block_on(&runtime()?, async {
        world::or_fail(episodes::run(&options).await);
        // The simulator ends all other processes.
        std::process::exit(0)
    })
}
