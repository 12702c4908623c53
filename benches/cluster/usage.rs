//! The resources that processes use: CPU time, context switches, memory and disk space. A MB has 10^6 bytes.

use super::turns::Figure;
use anyhow::{Context, Result, ensure};
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Ticks per second in the times of `/proc` (USER_HZ). They are the same on all our platforms.
const TICKS: f64 = 100.0;

/// What a group of processes used in a period.
pub struct Usage {
    pub seconds: f64,
    pub cpu_seconds: f64,
    /// Voluntary and involuntary context switches of the threads that exist at the end.
    pub switches: f64,
}

/// The result of `work`, and what the processes used meanwhile.
pub fn during<T>(pids: &[u32], work: impl FnOnce() -> Result<T>) -> Result<(T, Usage)> {
    let cpu = || pids.iter().copied().map(processor_seconds).sum::<Result<f64>>();
    let switches_before = switches(pids)?;
    let cpu_before = cpu()?;
    let began = Instant::now();
    let result = work()?;
    let seconds = began.elapsed().as_secs_f64();
    let cpu_seconds = cpu()? - cpu_before;
    let switches =
        switches(pids)?.iter().map(|(thread, count)| count - switches_before.get(thread).unwrap_or(&0.0)).sum();
    Ok((result, Usage { seconds, cpu_seconds, switches }))
}

/// Watches processes that have no work.
pub fn idle(pids: &[u32], time: Duration) -> Result<Vec<Figure>> {
    let ((), usage) = during(pids, || {
        std::thread::sleep(time);
        Ok(())
    })?;
    Ok(vec![
        Figure::new("idle: CPU time", "% of a core", usage.cpu_seconds / usage.seconds * 100.0),
        Figure::new("idle: context switches", "/s", usage.switches / usage.seconds),
    ])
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

/// The CPU time of this process and of its children that have exited, which covers every load generator.
pub fn own_seconds() -> Result<f64> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    // After the name in parentheses, utime, stime, cutime and cstime are the fields 12 to 15.
    let times = stat.rsplit(')').next().unwrap_or_default().split_whitespace().skip(11).take(4);
    Ok(times.map(str::parse::<f64>).sum::<Result<f64, _>>()? / TICKS)
}

/// The context switches of each thread so far.
fn switches(pids: &[u32]) -> Result<BTreeMap<PathBuf, f64>> {
    let mut threads = BTreeMap::new();
    for pid in pids {
        for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
            let path = thread?.path();
            // The thread may have exited.
            let Ok(status) = fs::read_to_string(path.join("status")) else { continue };
            let count = field(&status, "voluntary_ctxt_switches:")? + field(&status, "nonvoluntary_ctxt_switches:")?;
            threads.insert(path, count);
        }
    }
    Ok(threads)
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
