//! The keeper's view of the wrapper: its state, its signals, and who else has received them.

use super::system::{self, Signals, is_closed};
use super::tree::{Process, State};
use super::wrapper::{Links, Order};
use rustix::process::Pid;
use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::time::{Duration, Instant};
use tokio::io::unix::AsyncFd;

/// The time in which a sender such as Slurm or systemd is expected to get from one process of a job to the next.
pub const SPREAD: Duration = Duration::from_millis(100);
/// `timeout` signals its child and then the group. The kernel merges such repeats, except for real-time signals.
const MERGE: Duration = Duration::from_millis(5);
const FIRST_REAL_TIME_SIGNAL: i32 = 32;
pub const TERMINAL_STOPS: [i32; 3] = [libc::SIGTSTP, libc::SIGTTIN, libc::SIGTTOU];

/// To whom a signal was sent.
#[derive(Clone, Copy)]
pub enum Audience {
    Wrapper,
    Group,
    EveryProcess,
}

/// The recent signals of one process, the oldest first.
#[derive(Default)]
struct Arrivals(VecDeque<(i32, Instant)>);

impl Arrivals {
    fn add(&mut self, signal: i32) {
        // As in the kernel, CONT cancels a stop that has not happened yet.
        self.0.retain(|(earlier, _)| signal != libc::SIGCONT || !TERMINAL_STOPS.contains(earlier));
        let is_repeat = self.0.iter().any(|(earlier, time)| *earlier == signal && time.elapsed() < MERGE);
        if !is_repeat || signal >= FIRST_REAL_TIME_SIGNAL {
            self.0.push_back((signal, Instant::now()));
        }
    }

    fn position(&self, signal: i32) -> Option<usize> {
        self.0.iter().position(|(arrived, _)| *arrived == signal)
    }

    fn take(&mut self, signal: i32) -> bool {
        self.position(signal).and_then(|index| self.0.remove(index)).is_some()
    }
}

/// The wrapper or the probe.
struct Peer {
    socket: AsyncFd<UnixStream>,
    process: Process,
    /// A signal wakes the process at once. So if it was asleep, `arrivals` has all its signals, even on a busy host.
    state: State,
    arrivals: Arrivals,
}

impl Peer {
    fn new(mut socket: UnixStream) -> io::Result<Self> {
        let mut number = [0; 4];
        socket.read_exact(&mut number)?;
        socket.set_nonblocking(true)?;
        Ok(Self {
            socket: system::register_socket(socket)?,
            process: Process(u32::from_ne_bytes(number)),
            state: State::Busy,
            arrivals: Arrivals::default(),
        })
    }

    fn refresh(&mut self) -> io::Result<()> {
        if self.state != State::Ended {
            self.state = self.process.state()?;
        }
        self.read_reports()
    }

    fn read_reports(&mut self) -> io::Result<()> {
        let mut signal = [0];
        while self.state != State::Ended {
            match self.socket.get_ref().read_exact(&mut signal) {
                Ok(()) => self.arrivals.add(signal[0].into()),
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) if is_closed(&error) => self.state = State::Ended,
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// The keeper's end of the [`Links`].
pub struct Relay {
    pub wrapper_pid: Pid,
    wrapper: Peer,
    probe: Peer,
    signals: AsyncFd<Signals>,
    own: Arrivals,
    refreshed: Instant,
}

impl Relay {
    pub fn new(links: Links) -> io::Result<Self> {
        Ok(Self {
            wrapper_pid: links.wrapper_pid,
            wrapper: Peer::new(links.wrapper)?,
            probe: Peer::new(links.probe)?,
            signals: Signals::open()?.register()?,
            own: Arrivals::default(),
            refreshed: Instant::now(),
        })
    }

    /// Waits for a report, a signal or news about a child, but at most for `limit`. Then refreshes.
    pub async fn wait(&mut self, limit: Duration) -> io::Result<()> {
        tokio::select! {
            ready = self.wrapper.socket.readable(), if self.wrapper.state != State::Ended => ready?.clear_ready(),
            ready = self.probe.socket.readable(), if self.probe.state != State::Ended => ready?.clear_ready(),
            ready = self.signals.readable() => ready?.clear_ready(),
            () = tokio::time::sleep(limit) => {}
        }
        self.refresh()
    }

    pub fn refresh(&mut self) -> io::Result<()> {
        self.refreshed = Instant::now();
        self.wrapper.refresh()?;
        if self.has_signals() {
            self.probe.refresh()?;
        } else {
            self.probe.read_reports()?;
        }
        self.signals.get_ref().take(self.wrapper_pid)?.into_iter().for_each(|signal| self.own.add(signal));
        // A stopped wrapper reports its copy of a signal much later.
        if !self.has_signals() && matches!(self.wrapper.state, State::Asleep | State::Ended) {
            for arrivals in [&mut self.probe.arrivals, &mut self.own] {
                arrivals.0.retain(|(_, time)| self.refreshed < *time + SPREAD);
            }
        }
        Ok(())
    }

    /// The wrapper's next signal, once its audience is known.
    pub fn next_signal(&mut self) -> Option<(i32, Audience)> {
        let &(signal, time) = self.wrapper.arrivals.0.front()?;
        if self.refreshed < time + SPREAD || !matches!(self.probe.state, State::Asleep | State::Ended) {
            return None;
        }
        self.wrapper.arrivals.0.pop_front();
        let audience = match (self.probe.arrivals.take(signal), self.own.take(signal)) {
            (false, _) => Audience::Wrapper,
            (true, false) => Audience::Group,
            (true, true) => Audience::EveryProcess,
        };
        Some((signal, audience))
    }

    pub fn has_signals(&self) -> bool {
        !self.wrapper.arrivals.0.is_empty()
    }

    /// Whether a CONT of the wrapper may still have to reach the command.
    pub fn has_continue(&self) -> bool {
        self.wrapper.arrivals.position(libc::SIGCONT).is_some()
    }

    /// Whether a sender may still be on its way through the processes of the job.
    pub fn is_spreading(&self) -> bool {
        let all = [&self.wrapper.arrivals, &self.probe.arrivals, &self.own];
        all.iter().filter_map(|arrivals| arrivals.0.back()).any(|(_, time)| self.refreshed < *time + SPREAD)
    }

    /// As of the last refresh.
    pub const fn wrapper_state(&self) -> State {
        self.wrapper.state
    }

    pub fn stop_wrapper(&self, signal: i32) -> io::Result<()> {
        Order::Stop(signal).send(self.wrapper.socket.get_ref())
    }

    pub fn continue_wrapper(&self) -> io::Result<()> {
        system::send(self.wrapper_pid, libc::SIGCONT)
    }

    /// Gives the wrapper its last order, and ends the probe.
    pub fn dismiss(&mut self, order: Order) -> io::Result<()> {
        // A busy wrapper may be about to obey an earlier order to stop.
        self.wrapper.refresh()?;
        while self.wrapper.state == State::Busy {
            std::thread::sleep(MERGE);
            self.wrapper.refresh()?;
        }
        if self.wrapper.state != State::Ended {
            self.continue_wrapper()?;
            order.send(self.wrapper.socket.get_ref())?;
        }
        self.probe.socket.get_ref().shutdown(Shutdown::Both)
    }
}
