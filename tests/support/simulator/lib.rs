//! A deterministic simulator for unchanged Linux processes. It knows nothing about licraft.
//!
//! The library in `preload` replaces the functions of libc for time, randomness, threads, TCP, ARP and disk syncs. A thread
//! that would block calls the simulator instead, which lets exactly one thread of all processes run at a time. Pipes,
//! Unix sockets, epoll and files stay real: with one running thread, they are deterministic.

mod clock;
mod disk;
mod kernel;
mod lan;
mod network;
mod processes;
pub mod protocol;
mod timeline;

use anyhow::Result;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// The end of a run.
pub struct Outcome {
    pub result: Result<()>,
    pub simulated: Duration,
    /// A hash of which thread ran at which time.
    pub schedule: u64,
}

/// Runs `scenario` and all its descendants until it exits. Its environment must name its host.
///
/// The processes inherit the CPU affinity of the calling thread, which must be a single CPU.
pub fn run(scenario: Command, preload: &Path, seed: u64) -> Result<Outcome> {
    kernel::Kernel::new(seed)?.run(scenario, preload)
}
