//! The resources that processes use: CPU time, packets, memory and disk space. A MB has 10^6 bytes.

use super::traffic;
use super::turns::Figure;
use anyhow::{Context, Result, ensure};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, Instant};

/// What a group of processes uses per second. Packets and connections are those of the whole network namespace.
pub struct Rates {
    pub cores: f64,
    packets: f64,
    connections: f64,
}

impl Rates {
    pub fn idle_figures(&self) -> Vec<Figure> {
        vec![
            Figure::new("idle: share of one core", "%", self.cores * 100.0),
            Figure::new("idle: packets", "/s", self.packets),
            Figure::new("idle: new connections", "/s", self.connections),
        ]
    }
}

/// The result of `work`, and the CPU time of the processes meanwhile, in seconds.
pub fn during<T>(pids: &[u32], work: impl FnOnce() -> Result<T>) -> Result<(T, f64)> {
    let cpu = || pids.iter().copied().map(processor_seconds).sum::<Result<f64>>();
    let before = cpu()?;
    let result = work()?;
    Ok((result, cpu()? - before))
}

pub fn watch(pids: &[u32], time: Duration) -> Result<Rates> {
    let packets = traffic::loopback_packets()?;
    let connections = traffic::accepted_connections()?;
    let began = Instant::now();
    let (seconds, cpu_seconds) = during(pids, || {
        std::thread::sleep(time);
        Ok(began.elapsed().as_secs_f64())
    })?;
    Ok(Rates {
        cores: cpu_seconds / seconds,
        packets: (traffic::loopback_packets()? - packets) / seconds,
        connections: (traffic::accepted_connections()? - connections) / seconds,
    })
}

/// The CPU time of a process, in user and kernel mode. The ticks of `/proc` are too coarse for an idle process.
#[allow(unsafe_code, reason = "rustix cannot read the clock of another process")]
pub fn processor_seconds(pid: u32) -> Result<f64> {
    let pid = pid.try_into()?;
    let mut clock = 0;
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: each call only writes to a local variable of the expected type.
    let is_read =
        unsafe { libc::clock_getcpuclockid(pid, &mut clock) == 0 && libc::clock_gettime(clock, &mut time) == 0 };
    ensure!(is_read, "process {pid} has exited");
    Ok(time.tv_sec as f64 + time.tv_nsec as f64 / 1e9)
}

/// Resident memory in MB.
pub fn rss(pid: u32) -> Result<f64> {
    Ok(field(&fs::read_to_string(format!("/proc/{pid}/status"))?, "VmRSS:")? * 1024.0 / 1e6)
}

/// The disk space that the files under a directory occupy, in MB.
pub fn disk(directory: &Path) -> Result<f64> {
    let mut total = 0.0;
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        // A running node deletes old files.
        let Ok(metadata) = entry.metadata() else { continue };
        total += if metadata.is_dir() { disk(&entry.path())? } else { metadata.blocks() as f64 * 512.0 / 1e6 };
    }
    Ok(total)
}

/// The number after `name` in a file of `/proc`.
pub fn field(text: &str, name: &str) -> Result<f64> {
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next());
    Ok(value.with_context(|| format!("/proc has no {name}"))?.parse()?)
}
