//! The load of this machine: processors, memory, disk and network.

use super::program::Program;
use parking_lot::{Mutex, MutexGuard};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};
use sysinfo::{Networks, System};

/// Loads and rates are measured over at least this time. Shorter measurements vary too much.
const WINDOW: Duration = Duration::from_secs(1);
/// Memory and disk fill slowly, and a measurement reads dozens of files.
const RESOURCES_MAX_AGE: Duration = Duration::from_secs(5);

/// Memory and disk of a machine, in bytes. The disk is the file system with the data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Resources {
    pub memory_used: u64,
    pub memory_total: u64,
    pub disk_used: u64,
    pub disk_total: u64,
}

/// The memory of this machine or container, in bytes. 0 if it is unknown.
#[must_use]
pub fn memory_limit() -> u64 {
    let Ok(mut system) = System::new() else { return 0 };
    system.refresh_memory();
    match system.total_memory() {
        0 => 0,
        total => system.cgroup_limits().map_or(total, |limits| limits.total_memory.min(total)),
    }
}

/// Stores the last measurement. A separate thread measures, so that a disk that hangs delays no caller.
pub struct Host(Arc<Shared>);

struct Shared {
    /// The file system of this folder is measured.
    data_dir: PathBuf,
    started: Instant,
    looking: AtomicBool,
    last: Mutex<Look>,
    program: Mutex<Program>,
}

struct Look {
    at: Instant,
    /// The counters of the last measurement. `None` while the next one uses them.
    counters: Option<(System, Networks)>,
    load: Load,
}

/// One measurement.
#[derive(Clone, Debug, Default)]
pub struct Load {
    /// Of all processors together. `None` before the second measurement.
    pub cpu_percent: Option<u8>,
    pub resources: Resources,
    /// Interfaces that are up, with bytes received and sent per second.
    pub interfaces: Vec<Interface>,
}

#[derive(Clone, Debug)]
pub struct Interface {
    pub name: String,
    pub addresses: Vec<String>,
    pub hardware: String,
    /// `None` before the second measurement.
    pub rates: Option<(u64, u64)>,
}

impl std::fmt::Debug for Host {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Host")
    }
}

impl Host {
    /// Measures the machine once. `data_dir` is the folder with its data.
    #[must_use]
    pub fn new(data_dir: PathBuf) -> Self {
        let mut look = Look { at: Instant::now(), counters: None, load: Load::default() };
        look.again(&data_dir, None);
        let (looking, last) = (AtomicBool::new(false), Mutex::new(look));
        Self(Arc::new(Shared { data_dir, started: Instant::now(), looking, last, program: Mutex::default() }))
    }

    /// What was last found out about the program on this machine.
    #[must_use]
    pub fn program(&self) -> Program {
        self.0.program.lock().clone()
    }

    pub fn change_program(&self, change: impl FnOnce(&mut Program)) {
        change(&mut self.0.program.lock());
    }

    /// How long this process has run.
    #[must_use]
    pub fn uptime(&self) -> Duration {
        self.0.started.elapsed()
    }

    /// The last measurement. If it is old, this call also starts a new one for the next caller.
    #[must_use]
    pub fn load(&self) -> Load {
        self.last(WINDOW).load.clone()
    }

    /// As [`Self::load`], but for callers that ask all the time.
    #[must_use]
    pub fn resources(&self) -> Resources {
        self.last(RESOURCES_MAX_AGE).load.resources
    }

    fn last(&self, max_age: Duration) -> MutexGuard<'_, Look> {
        let last = self.0.last.lock();
        if last.at.elapsed() >= max_age && !self.0.looking.swap(true, Ordering::AcqRel) {
            let shared = self.0.clone();
            let begun = thread::Builder::new().name("host".into()).spawn(move || shared.look());
            if let Err(error) = begun {
                tracing::warn!(%error, "the load of this machine could not be measured");
                self.0.looking.store(false, Ordering::Release);
            }
        }
        last
    }
}

impl Shared {
    fn look(&self) {
        let (mut look, before) = {
            let mut last = self.last.lock();
            (Look { at: Instant::now(), counters: last.counters.take(), load: Load::default() }, last.at)
        };
        look.again(&self.data_dir, Some(look.at.duration_since(before)));
        *self.last.lock() = look;
        self.looking.store(false, Ordering::Release);
    }
}

impl Look {
    /// Measures `load`. The rates need the time since a measurement `before`.
    fn again(&mut self, data_dir: &Path, before: Option<Duration>) {
        let counters =
            self.counters.take().map_or_else(|| Ok::<_, sysinfo::Error>((System::new()?, Networks::new()?)), Ok);
        let (system, networks) = match counters {
            Ok(counters) => self.counters.insert(counters),
            Err(error) => return tracing::warn!(%error, "the load of this machine could not be measured"),
        };
        system.refresh_memory();
        system.refresh_cpu_usage();
        networks.refresh(true);
        let (disk_used, disk_total) = disk(data_dir);
        self.load = Load {
            cpu_percent: before.map(|_| system.global_cpu_usage().round().clamp(0.0, 100.0) as u8),
            resources: Resources {
                memory_used: system.used_memory(),
                memory_total: system.total_memory(),
                disk_used,
                disk_total,
            },
            interfaces: interfaces(networks, before),
        };
    }
}

/// Used and total bytes of the file system that contains `dir`, as `df` counts them. Zeros if they cannot be read.
fn disk(dir: &Path) -> (u64, u64) {
    match rustix::fs::statvfs(dir) {
        Ok(fs) => {
            let used = fs.f_blocks.saturating_sub(fs.f_bfree).saturating_mul(fs.f_frsize);
            (used, used.saturating_add(fs.f_bavail.saturating_mul(fs.f_frsize)))
        }
        Err(error) => {
            tracing::debug!(%error, dir = %dir.display(), "the size of the disk could not be read");
            (0, 0)
        }
    }
}

fn interfaces(networks: &Networks, since: Option<Duration>) -> Vec<Interface> {
    let rate = |bytes: u64| since.map(|since| (bytes as f64 / since.as_secs_f64()).round() as u64);
    let mut all: Vec<_> = networks
        .iter()
        .filter(|(name, data)| *name != "lo" && !data.ip_networks().is_empty())
        .map(|(name, data)| Interface {
            name: name.to_string_lossy().into_owned(),
            addresses: data.ip_networks().iter().map(|net| format!("{}/{}", net.addr, net.prefix)).collect(),
            hardware: data.mac_address().to_string(),
            rates: rate(data.received()).zip(rate(data.transmitted())),
        })
        .collect();
    all.sort_by(|a, b| a.name.cmp(&b.name));
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_machine_has_memory_and_a_disk() {
        let load = Host::new("/".into()).load();
        let Resources { memory_used, memory_total, disk_used, disk_total } = load.resources;
        assert!(memory_total > 0 && memory_used <= memory_total, "{load:?}");
        assert!(disk_used <= disk_total && load.cpu_percent.is_none(), "{load:?}");
    }
}
