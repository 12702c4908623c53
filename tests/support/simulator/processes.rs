//! The table of simulated processes and threads.

use crate::protocol::{self, Blocker, Call, HostId, Namespace};
use crate::timeline::Ticket;
use anyhow::{Context, Result, bail, ensure};
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::retry_on_intr;
use rustix::net::sockopt::{Timeout, set_socket_timeout};
use rustix::net::{SocketFlags, SocketType};
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use std::collections::BTreeMap;
use std::os::fd::OwnedFd;
use std::time::Duration;

/// In real time. A thread that takes longer spins, or blocks in a call that is not simulated.
const WATCHDOG: Duration = Duration::from_secs(120);

/// Counts the threads of a run. Unlike a process id, it is the same in each replay.
pub type ThreadId = u64;

pub struct Thread {
    pub connection: OwnedFd,
    pub pid: i32,
    pub host: HostId,
    /// Its `pthread_t`.
    pub handle: u64,
    pub blocker: Option<Blocker>,
    /// When it resumes, and with which result.
    pub ticket: Option<Ticket>,
    pub result: i64,
    pub is_worker: bool,
}

impl Thread {
    pub fn unblock(&mut self) {
        self.blocker = None;
        self.result = 0;
    }
}

struct Process {
    pid: i32,
    pidfd: OwnedFd,
    parent: i32,
    host: HostId,
}

pub struct Processes {
    listener: OwnedFd,
    /// Oldest first.
    processes: Vec<Process>,
    pub threads: BTreeMap<ThreadId, Thread>,
    last_id: ThreadId,
}

impl Processes {
    pub fn new(namespace: &Namespace) -> Result<Self> {
        let listener = protocol::unix_socket(SocketType::SEQPACKET, SocketFlags::empty())?;
        rustix::net::bind(&listener, &namespace.scheduler()?)?;
        rustix::net::listen(&listener, 1)?;
        set_socket_timeout(&listener, Timeout::Recv, Some(WATCHDOG))?;
        Ok(Self { listener, processes: Vec::new(), threads: BTreeMap::new(), last_id: 0 })
    }

    /// Waits until a process that was just spawned has connected.
    pub fn add_process(&mut self, parent: i32) -> Result<ThreadId> {
        let connection = self.accept().context("a new process has not loaded the preload library")?;
        let Some(Call::Hello { pid, host, handle }) = protocol::receive(&connection)? else {
            bail!("a process sent no hello")
        };
        let pidfd = pidfd_open(Pid::from_raw(pid).context("not a process id")?, PidfdFlags::empty());
        let pidfd = pidfd.context("the simulator needs Linux 5.3 or later")?;
        self.processes.push(Process { pid, pidfd, parent, host });
        Ok(self.insert(connection, pid, host, handle))
    }

    pub fn add_thread(&mut self, pid: i32, host: HostId, handle: u64) -> Result<ThreadId> {
        Ok(self.insert(self.accept()?, pid, host, handle))
    }

    fn accept(&self) -> Result<OwnedFd> {
        let connection = retry_on_intr(|| rustix::net::accept_with(&self.listener, SocketFlags::CLOEXEC))?;
        set_socket_timeout(&connection, Timeout::Recv, Some(WATCHDOG))?;
        Ok(connection)
    }

    fn insert(&mut self, connection: OwnedFd, pid: i32, host: HostId, handle: u64) -> ThreadId {
        self.last_id += 1;
        let thread = Thread { connection, pid, host, handle, blocker: None, ticket: None, result: 0, is_worker: false };
        self.threads.insert(self.last_id, thread);
        self.last_id
    }

    pub fn thread(&mut self, id: ThreadId) -> Result<&mut Thread> {
        self.threads.get_mut(&id).context("the thread has ended")
    }

    pub fn find(&self, matches: impl Fn(&Thread) -> bool) -> Vec<ThreadId> {
        self.threads.iter().filter(|(_, thread)| matches(thread)).map(|(id, _)| *id).collect()
    }

    pub fn newest_on(&self, host: HostId) -> Option<i32> {
        self.processes.iter().rfind(|process| process.host == host).map(|process| process.pid)
    }

    /// Kills a process and its descendants, and waits until their descriptors are closed. A process that is already
    /// exiting keeps its exit code.
    pub fn kill(&mut self, pid: i32) -> Result<()> {
        while let Some(child) = self.processes.iter().rfind(|process| process.parent == pid) {
            self.kill(child.pid)?;
        }
        let Some(index) = self.processes.iter().position(|process| process.pid == pid) else { return Ok(()) };
        let Process { pidfd, .. } = self.processes.remove(index);
        match pidfd_send_signal(&pidfd, Signal::KILL) {
            Ok(()) | Err(rustix::io::Errno::SRCH) => {}
            Err(error) => return Err(error.into()),
        }
        let timeout = WATCHDOG.try_into()?;
        let ended = retry_on_intr(|| poll(&mut [PollFd::new(&pidfd, PollFlags::IN)], Some(&timeout)))?;
        ensure!(ended == 1, "process {pid} does not end");
        self.threads.retain(|_, thread| thread.pid != pid);
        Ok(())
    }
}
