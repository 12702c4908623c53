//! The wrapper and the probe. Both only report their signals to the keeper, which makes all decisions.

use super::system::{self, Inherited, Signals, is_closed};
use super::tree::{Process, Tree};
use super::{Exit, say};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::{Errno, retry_on_intr};
use rustix::process::{Pid, WaitOptions, getpid, set_child_subreaper, wait, waitpid};
use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// The wrapper continues a stopped keeper or probe after this time. A scheduler that suspends the whole job has stopped
/// the wrapper by then.
const REVIVE_AFTER: Duration = Duration::from_millis(500);

/// What the keeper tells the wrapper to do.
#[derive(Clone, Copy, serde::Serialize, serde::Deserialize)]
pub enum Order {
    Stop(i32),
    /// Exit without waiting for the keeper.
    ExitNow(Exit),
    ExitAfterKeeper(Exit),
}

impl Order {
    /// All messages have this length, so they need no framing.
    const BYTES: usize = 64;

    pub fn send(self, socket: &UnixStream) -> io::Result<()> {
        let mut message = [b' '; Self::BYTES];
        serde_json::to_writer(&mut message[..], &self)?;
        write(socket, &message)
    }

    /// `None` if the keeper has closed the socket.
    fn receive(mut socket: &UnixStream) -> io::Result<Option<Self>> {
        let mut message = [0; Self::BYTES];
        match socket.read_exact(&mut message) {
            Ok(()) => Ok(Some(serde_json::from_slice(&message)?)),
            Err(error) if is_closed(&error) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// The next read notices a closed socket.
fn write(mut socket: &UnixStream, bytes: &[u8]) -> io::Result<()> {
    socket.write_all(bytes).or_else(|error| if is_closed(&error) { Ok(()) } else { Err(error) })
}

/// The keeper's connections to the other two processes.
pub struct Links {
    pub(super) wrapper_pid: Pid,
    pub(super) wrapper: UnixStream,
    pub(super) probe: UnixStream,
    pub(super) inherited: Inherited,
}

/// What a process is after [`split`].
pub enum Role {
    Keeper(Links),
    /// The wrapper or the probe, whose work is done.
    Finished(ExitCode),
}

/// Forks the probe and the keeper, and returns in all three processes. Call it before the first thread starts.
pub fn split() -> io::Result<Role> {
    let mut tree = Tree::new()?;
    // A script can have started other programs before its `exec`.
    if wait(WaitOptions::NOHANG).is_ok() {
        tree.exclude_present()?;
    }
    let inherited = Inherited::block_signals()?;
    let wrapper_pid = getpid();
    // Emulators such as qemu-user lack this call, and jobs must still run there.
    let adopts_orphans = set_child_subreaper(Some(wrapper_pid))
        .inspect_err(|error| say(format!("processes that outlive their parent cannot be tracked here: {error}")))
        .is_ok();

    let (probe, socket) = UnixStream::pair()?;
    let Some(probe_pid) = system::fork(c"signal-probe")? else {
        drop(probe);
        let reporter = Reporter::new(socket, wrapper_pid)?;
        while !reporter.wait(None)? {
            reporter.report()?;
        }
        return Ok(Role::Finished(ExitCode::SUCCESS));
    };
    drop(socket);

    let (wrapper, socket) = UnixStream::pair()?;
    let Some(keeper) = system::fork(c"seat-keeper")? else {
        if adopts_orphans {
            set_child_subreaper(Some(getpid()))?;
        }
        return Ok(Role::Keeper(Links { wrapper_pid, wrapper, probe, inherited }));
    };
    drop((wrapper, probe));
    let mut wrapper = Wrapper { keeper, keeper_exit: None, probe: Some(probe_pid), revive_at: None, tree };
    let exit = wrapper.serve(&Reporter::new(socket, keeper)?)?;
    wrapper.exit(exit).map(Role::Finished)
}

/// The sender of reports to the keeper: first the number of this process, then one byte for each signal.
struct Reporter {
    socket: UnixStream,
    signals: Signals,
    /// Its signals are not meant for the command.
    relative: Pid,
}

impl Reporter {
    fn new(socket: UnixStream, relative: Pid) -> io::Result<Self> {
        system::release_descriptors(|descriptor| descriptor != libc::STDERR_FILENO)?;
        let signals = Signals::open()?;
        write(&socket, &Process::this()?.0.to_ne_bytes())?;
        Ok(Self { socket, signals, relative })
    }

    /// Waits for a signal or the keeper. Returns whether the socket has an order or is closed.
    fn wait(&self, deadline: Option<Instant>) -> io::Result<bool> {
        let left = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
        let timeout = left.map(Timespec::try_from).transpose().map_err(io::Error::other)?;
        let mut sources = [PollFd::new(&self.socket, PollFlags::IN), PollFd::new(&self.signals.0, PollFlags::IN)];
        retry_on_intr(|| poll(&mut sources, timeout.as_ref()))?;
        Ok(!sources[0].revents().is_empty())
    }

    fn report(&self) -> io::Result<Vec<i32>> {
        let signals = self.signals.take(self.relative)?;
        for &signal in &signals {
            write(&self.socket, &[u8::try_from(signal).map_err(io::Error::other)?])?;
        }
        Ok(signals)
    }
}

/// The process that the caller has started.
struct Wrapper {
    keeper: Pid,
    keeper_exit: Option<Exit>,
    /// `None` once it is reaped.
    probe: Option<Pid>,
    revive_at: Option<Instant>,
    tree: Tree,
}

impl Wrapper {
    fn serve(&mut self, reporter: &Reporter) -> io::Result<Exit> {
        let mut ordered = None;
        loop {
            let has_order = reporter.wait(self.revive_at)?;
            let is_continued = reporter.report()?.contains(&libc::SIGCONT);
            if has_order {
                match Order::receive(&reporter.socket)? {
                    // The order is outdated. The keeper repeats it if the command stays stopped.
                    Some(Order::Stop(_)) if is_continued => {}
                    Some(Order::Stop(signal)) => system::obey(signal)?,
                    Some(Order::ExitNow(exit)) => return Ok(exit),
                    Some(Order::ExitAfterKeeper(exit)) => ordered = Some(exit),
                    None => break,
                }
            }
            while self.reap(WaitOptions::NOHANG | WaitOptions::UNTRACED)? {}
            if self.revive_at.take_if(|time| *time <= Instant::now()).is_some() {
                self.probe.into_iter().chain([self.keeper]).try_for_each(|pid| system::send(pid, libc::SIGCONT))?;
            }
        }
        while self.keeper_exit.is_none() && self.reap(WaitOptions::empty())? {}
        if let (Some(exit), _) | (None, Some(exit @ Exit::Code(_))) = (ordered, self.keeper_exit) {
            return Ok(exit);
        }
        self.tree.kill()?;
        say("the process seat-keeper was killed, so the command is killed; the seats are free after their lease");
        Ok(Exit::Signal(libc::SIGKILL))
    }

    /// Returns whether a child had news. As process 1, the wrapper also gets the orphans of others.
    fn reap(&mut self, options: WaitOptions) -> io::Result<bool> {
        let (pid, status) = match wait(options) {
            Ok(Some(news)) => news,
            Ok(None) | Err(Errno::CHILD) => return Ok(false),
            Err(error) => return Err(error.into()),
        };
        if status.stopped() {
            self.revive_at = Some(Instant::now() + REVIVE_AFTER);
        } else if pid == self.keeper {
            self.keeper_exit = Exit::of(status);
        } else if Some(pid) == self.probe {
            self.probe = None;
        }
        Ok(true)
    }

    fn exit(self, exit: Exit) -> io::Result<ExitCode> {
        if let Some(probe) = self.probe {
            system::send(probe, libc::SIGKILL)?;
            waitpid(Some(probe), WaitOptions::empty())?;
        }
        match exit {
            Exit::Code(code) => Ok(code.into()),
            // After Ctrl-C, a shell script ends only if its command has died of the signal.
            Exit::Signal(signal) => {
                system::die_by(signal)?;
                Ok(u8::try_from(128 + signal).unwrap_or(u8::MAX).into())
            }
        }
    }
}
