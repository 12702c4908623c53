//! The event loop: it resumes one thread at a time, and serves its calls until it blocks.

use crate::Outcome;
use crate::clock::Clock;
use crate::disk::Disk;
use crate::lan::FIRST_DEVICE;
use crate::network::{EndId, Network};
use crate::processes::{Processes, Thread, ThreadId};
use crate::protocol::{self, Blocker, Call, Control, HostId, Namespace, Reply};
use crate::timeline::{Event, Timeline};
use anyhow::{Context, Result, bail, ensure};
use rand::RngExt;
use rustix::buffer::spare_capacity;
use rustix::event::{Timespec, epoll};
use rustix::io::Errno;
use rustix::process::Signal;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::SocketAddrV4;
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{PoisonError, RwLock};
use std::time::Duration;

/// Computing takes no time, but each wake-up takes between one and two of these. So their order varies.
const WAKE_UP: Duration = Duration::from_micros(20);
/// How long a host may need after a freeze to notice that time has passed.
const THAW: Duration = Duration::from_millis(20);
/// A thread's thread-local variables lie within this many bytes of its `pthread_t`.
const THREAD_LOCALS: u64 = 8_192;
const MAX_READY: usize = 1_024;

/// Until its `exec`, a new scenario has copies of the sockets of all parallel runs. Closing one would then have no effect.
static SPAWNING: RwLock<()> = RwLock::new(());

#[derive(Default)]
struct Host {
    clock: Clock,
    disk: Disk,
    scheduling_delay: Duration,
    /// While it is frozen: the threads that would have run.
    frozen: Option<Vec<ThreadId>>,
    thawed: Duration,
    /// The same while only its workers are stalled.
    stalled: Option<Vec<ThreadId>>,
}

pub struct Kernel {
    namespace: Namespace,
    epoll: OwnedFd,
    timeline: Timeline,
    processes: Processes,
    network: Network,
    hosts: BTreeMap<HostId, Host>,
    exclusive: Option<SocketAddrV4>,
    schedule: DefaultHasher,
}

impl Kernel {
    pub fn new(seed: u64) -> Result<Self> {
        let namespace = Namespace(format!("licraft-{:016x}", rand::random::<u64>()));
        let epoll = epoll::create(epoll::CreateFlags::empty())?;
        Ok(Self {
            timeline: Timeline::new(seed),
            processes: Processes::new(&namespace)?,
            network: Network::new(namespace.clone(), epoll.try_clone()?)?,
            hosts: BTreeMap::new(),
            exclusive: None,
            schedule: DefaultHasher::new(),
            namespace,
            epoll,
        })
    }

    pub fn run(mut self, mut scenario: Command, preload: &Path) -> Result<Outcome> {
        scenario.env("LD_PRELOAD", preload);
        scenario.env(protocol::NAMESPACE_VARIABLE, &self.namespace.0);
        scenario.env(protocol::EPOLL_VARIABLE, format!("{:04}", self.epoll.as_raw_fd()));
        // Keeps AWS-LC from using the CPU's random number instructions.
        scenario.env("OPENSSL_ia32cap", "~0x4000000000000000:~0x40000").env("OPENSSL_armcap", "~0x20000");
        let spawning = SPAWNING.write().unwrap_or_else(PoisonError::into_inner);
        let mut child = scenario.spawn().context("starting the scenario")?;
        let first = self.processes.add_process(0);
        drop(spawning);
        let result = first.and_then(|first| self.run_events(first));
        self.processes.kill(child.id().cast_signed())?;
        child.kill()?;
        let status = child.wait()?;
        let result = result.and_then(|()| {
            ensure!(status.success(), "the scenario failed ({status})");
            Ok(())
        });
        Ok(Outcome { result, simulated: self.timeline.now, schedule: self.schedule.finish() })
    }

    fn run_events(&mut self, first: ThreadId) -> Result<()> {
        self.start(first)?;
        let mut ready = Vec::with_capacity(MAX_READY);
        while self.processes.threads.contains_key(&first) {
            let _no_spawn = SPAWNING.read().unwrap_or_else(PoisonError::into_inner);
            let event = self.timeline.advance().context("deadlock: all threads wait without a timeout")?;
            (self.timeline.now, event).hash(&mut self.schedule);
            match event {
                Event::Resume(thread) => self.resume(thread)?,
                Event::Deliver(end) => self.network.deliver(end, &mut self.timeline)?,
            }
            self.poll(&mut ready)?;
            self.check_exclusive()?;
        }
        Ok(())
    }

    /// Finds the descriptors that the last event has made ready. Linux may report them in any order.
    fn poll(&mut self, ready: &mut Vec<epoll::Event>) -> Result<()> {
        ready.clear();
        epoll::wait(&self.epoll, spare_capacity(ready), Some(&Timespec::default()))?;
        if ready.is_empty() {
            return Ok(());
        }
        let mut keys: Vec<u64> = ready.iter().map(|event| event.data.u64()).collect();
        keys.sort_unstable();
        for end in keys.iter().filter_map(|key| EndId::try_from(*key).ok()) {
            match end {
                FIRST_DEVICE.. => self.network.broadcast(end, &mut self.timeline)?,
                _ => self.network.collect(end, &mut self.timeline)?,
            }
        }
        self.wake(|thread| {
            matches!(thread.blocker, Some(Blocker::Epoll(fd)) if keys.contains(&protocol::epoll_key(thread.pid, fd)))
        })
    }

    fn check_exclusive(&mut self) -> Result<()> {
        let Some(address) = self.exclusive else { return Ok(()) };
        let runs = |host: &Host| host.frozen.is_none() && host.thawed + THAW < self.timeline.now;
        match self.network.rivals(address, self.timeline.now, |host| self.hosts.get(&host).is_some_and(runs))? {
            Some(hosts) => bail!("the hosts {hosts:?} listen on {address} at the same time"),
            None => Ok(()),
        }
    }

    fn resume(&mut self, id: ThreadId) -> Result<()> {
        let Some(thread) = self.processes.threads.get_mut(&id) else { return Ok(()) };
        let pid = thread.pid;
        let host = self.hosts.entry(thread.host).or_default();
        if let Some(waiting) = host.frozen.as_mut().or(host.stalled.as_mut().filter(|_| thread.is_worker)) {
            waiting.push(id);
            return Ok(());
        }
        let result = match thread.blocker.take() {
            Some(Blocker::DiskSync(fd)) if host.disk.sync(&descriptor(pid, fd))? => 0,
            Some(Blocker::DiskSync(_)) => failure(Errno::NOSPC),
            Some(_) => failure(Errno::TIMEDOUT),
            None => thread.result,
        };
        self.reply(id, result)?;
        loop {
            let thread = self.processes.thread(id)?;
            let call = protocol::receive(&thread.connection);
            match call.with_context(|| format!("a thread on host {} spins or blocks in real time", thread.host))? {
                None => return self.processes.kill(pid),
                Some(Call::Wait { on, timeout }) => return self.block(id, on, timeout),
                Some(Call::ThreadExits) => {
                    let join = Blocker::Join(thread.handle);
                    self.processes.threads.remove(&id);
                    return self.wake(|other| other.pid == pid && other.blocker == Some(join));
                }
                Some(Call::IsWorker) => {
                    thread.is_worker = true;
                    self.reply(id, 0)?;
                }
                Some(Call::FutexWake { address, count }) => return self.wake_futex(id, address, count),
                Some(call) => {
                    let host = thread.host;
                    let result = self.serve(call, pid, host)?;
                    self.reply(id, result)?;
                }
            }
        }
    }

    fn reply(&mut self, id: ThreadId, result: i64) -> Result<()> {
        let thread = self.processes.thread(id)?;
        let (monotonic, wall) = self.hosts.entry(thread.host).or_default().clock.read(self.timeline.now);
        let reply = Reply::Run { result, monotonic_ns: monotonic.as_nanos() as u64, wall_ns: wall.as_nanos() as u64 };
        Ok(protocol::send(&thread.connection, reply)?)
    }

    /// Serves a call that does not block.
    fn serve(&mut self, call: Call, pid: i32, host: HostId) -> Result<i64> {
        match call {
            Call::ProcessSpawned => {
                let thread = self.processes.add_process(pid)?;
                self.network.power_on(self.processes.thread(thread)?.host);
                self.start(thread)?;
            }
            Call::ThreadSpawned { handle } => {
                let thread = self.processes.add_thread(pid, host, handle)?;
                self.start(thread)?;
            }
            Call::Kill { pid, signal } => self.signal(pid, signal)?,
            Call::Listen(address) => self.network.listen(host, address),
            Call::StopListening(address) => self.network.stop_listening(host, address),
            Call::Connect(address) => self.network.connect(host, address, &mut self.timeline)?,
            Call::Open(device) => self.network.lan.open(host, device)?,
            Call::Netlink => self.network.lan.serve_netlink(host, self.timeline.now)?,
            Call::BeforeWrite { fd, offset, length } => {
                self.host(host).disk.before_write(&descriptor(pid, fd), offset, length)?;
            }
            Call::FreeSpace => return Ok(self.host(host).disk.free_space.try_into()?),
            Call::Control(control) => self.control(control)?,
            other => bail!("unexpected call {other:?}"),
        }
        Ok(0)
    }

    fn control(&mut self, control: Control) -> Result<()> {
        let now = self.timeline.now;
        match control {
            Control::Freeze(host, true) => _ = self.host(host).frozen.get_or_insert_default(),
            Control::Freeze(host, false) => {
                for thread in self.host(host).frozen.take().unwrap_or_default() {
                    self.host(host).thawed = now;
                    self.resume_after(thread, Duration::ZERO);
                }
            }
            Control::StallWorkers(host, true) => _ = self.host(host).stalled.get_or_insert_default(),
            Control::StallWorkers(host, false) => {
                for thread in self.host(host).stalled.take().unwrap_or_default() {
                    self.resume_after(thread, Duration::ZERO);
                }
            }
            Control::PowerOn(host) => self.network.power_on(host),
            Control::Number(host, number) => _ = self.network.lan.numbers.insert(host, number),
            Control::BehindRouter(host) => _ = self.network.lan.routed.insert(host),
            Control::Impostor(host, true) => _ = self.network.lan.beside_impostor.insert(host),
            Control::Impostor(host, false) => _ = self.network.lan.beside_impostor.remove(&host),
            Control::Assign(address, host) => self.network.lan.assign(address, host),
            Control::LocalRoute(host, address) => _ = self.network.lan.local_routes.insert((host, address)),
            Control::Crash(host) => self.processes.newest_on(host).map_or(Ok(()), |pid| self.processes.kill(pid))?,
            Control::PowerOff(host) => {
                while let Some(pid) = self.processes.newest_on(host) {
                    self.processes.kill(pid)?;
                }
                self.network.power_off(host);
                self.host(host).disk.lose_power()?;
            }
            Control::SchedulingDelay(host, delay) => self.host(host).scheduling_delay = delay,
            Control::TimerResolution(host, resolution) => self.host(host).clock.resolution = resolution,
            Control::Block(route, port, blocked) => drop(self.network.blocked.insert((route, port), blocked)),
            Control::Link(route, link) => _ = self.network.links.insert(route, link),
            Control::DiskLatency(host, latency) => {
                self.host(host).disk.latency = latency;
                let syncs =
                    |thread: &Thread| thread.host == host && matches!(thread.blocker, Some(Blocker::DiskSync(_)));
                for thread in self.processes.find(syncs) {
                    self.resume_after(thread, latency);
                }
            }
            Control::FreeSpace(host, bytes) => self.host(host).disk.free_space = bytes,
            Control::ClockDrift { host, ppm } => self.host(host).clock.set_drift(now, ppm),
            Control::ClockOffset { host, seconds } => self.host(host).clock.set_offset(now, seconds),
            Control::Exclusive(address) => self.exclusive = address,
        }
        Ok(())
    }

    /// A real signal would arrive at an unknown moment, so a thread of the target raises it.
    fn signal(&mut self, pid: i32, signal: i32) -> Result<()> {
        let Some(thread) = self.processes.threads.values().find(|thread| thread.pid == pid) else { return Ok(()) };
        if signal != Signal::KILL.as_raw() {
            protocol::send(&thread.connection, Reply::Raise(signal))?;
            if let Some(Call::SignalHandled) = protocol::receive(&thread.connection)? {
                return Ok(());
            }
        }
        self.processes.kill(pid)
    }

    /// The first result of a thread is the seed of its random numbers.
    fn start(&mut self, id: ThreadId) -> Result<()> {
        self.processes.thread(id)?.result = self.timeline.rng.random();
        self.resume_after(id, Duration::ZERO);
        Ok(())
    }

    fn block(&mut self, id: ThreadId, blocker: Blocker, timeout: Option<Duration>) -> Result<()> {
        let thread = self.processes.thread(id)?;
        thread.blocker = Some(blocker);
        let pid = thread.pid;
        let host = self.hosts.entry(thread.host).or_default();
        let delay = match blocker {
            Blocker::DiskSync(_) => Some(host.disk.latency / 2 + self.timeline.up_to(host.disk.latency)),
            Blocker::Join(handle) => {
                let ended = self.processes.find(|other| other.pid == pid && other.handle == handle).is_empty();
                ended.then_some(Duration::ZERO)
            }
            _ => timeout.map(|timeout| host.clock.true_length(self.timeline.now, timeout)),
        };
        if let Some(delay) = delay {
            self.resume_after(id, delay);
        }
        Ok(())
    }

    /// The woken threads run before any other. Otherwise it would matter whether `parking_lot` unlocks fairly, which
    /// it decides by the address of the lock.
    fn wake_futex(&mut self, waker: ThreadId, address: usize, count: u32) -> Result<()> {
        let pid = self.processes.thread(waker)?.pid;
        let waits = |thread: &Thread| thread.blocker == Some(Blocker::Futex(address));
        // A thread joins the queue of a condition variable before it unlocks the mutex, and may be paused in between.
        let is_about_to_wait =
            |thread: &Thread| thread.blocker.is_none() && thread.handle.abs_diff(address as u64) < THREAD_LOCALS;
        let mut woken = self.processes.find(|thread| thread.pid == pid && waits(thread));
        woken.truncate(count as usize);
        self.processes.thread(waker)?.result = woken.len().try_into()?;
        self.resume_after(waker, Duration::ZERO);
        if woken.is_empty() {
            woken = self.processes.find(|thread| thread.pid == pid && is_about_to_wait(thread));
        }
        for id in woken {
            match self.processes.threads.get_mut(&id) {
                Some(thread) if waits(thread) => thread.unblock(),
                Some(thread) if is_about_to_wait(thread) => {}
                _ => continue,
            }
            self.timeline.cancel(self.processes.thread(id)?.ticket.take());
            self.resume(id)?;
        }
        Ok(())
    }

    fn wake(&mut self, waits: impl Fn(&Thread) -> bool) -> Result<()> {
        for id in self.processes.find(waits) {
            self.processes.thread(id)?.unblock();
            self.resume_after(id, Duration::ZERO);
        }
        Ok(())
    }

    fn resume_after(&mut self, id: ThreadId, delay: Duration) {
        let Some(thread) = self.processes.threads.get_mut(&id) else { return };
        let wake_up =
            WAKE_UP + self.timeline.up_to(WAKE_UP + self.hosts.entry(thread.host).or_default().scheduling_delay);
        self.timeline.cancel(thread.ticket);
        thread.ticket = Some(self.timeline.schedule(delay.saturating_add(wake_up), Event::Resume(id)));
    }

    fn host(&mut self, id: HostId) -> &mut Host {
        self.hosts.entry(id).or_default()
    }
}

fn descriptor(pid: i32, fd: i32) -> PathBuf {
    format!("/proc/{pid}/fd/{fd}").into()
}

fn failure(error: Errno) -> i64 {
    (-error.raw_os_error()).into()
}
