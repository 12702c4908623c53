//! TCP with deadlines. A connection attempt does not block, so that one thread can make several.

use crate::patience::{HEAD_START, SILENCE};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use socket2::{Domain, Type};
use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

/// A TCP connection with a deadline. It has no vectored writes, which would raise SIGPIPE in a C program.
pub(super) struct Socket {
    stream: TcpStream,
    pub deadline: Instant,
    /// The timeout for each read and write.
    pub silence: Duration,
    pub round_trip: Duration,
}

fn timeout(deadline: Instant, silence: Duration) -> io::Result<Duration> {
    let left = deadline.saturating_duration_since(Instant::now());
    if left.is_zero() { Err(ErrorKind::TimedOut.into()) } else { Ok(left.min(silence)) }
}

/// Waits until one of the sockets is ready, or until `end`. Returns whether one is.
pub(super) fn wait(sockets: &mut [PollFd<'_>], end: Instant) -> io::Result<bool> {
    let left = end.saturating_duration_since(Instant::now());
    // Windows rejects an empty list.
    if sockets.is_empty() {
        std::thread::sleep(left);
        return Ok(false);
    }
    match poll(sockets, Some(&Timespec::try_from(left).map_err(io::Error::other)?)) {
        Err(rustix::io::Errno::INTR) => Ok(false),
        ready => Ok(ready? > 0),
    }
}

/// Looks up `HOST:PORT`. The system's resolver has no time limit, and takes its time when its name server is behind a
/// VPN that is down. So an agent that may start threads leaves that wait to one.
pub(super) fn resolve(
    host_and_port: &str,
    may_start_thread: bool,
) -> io::Result<Receiver<io::Result<Vec<SocketAddr>>>> {
    let name = host_and_port.to_owned();
    let (sender, addresses) = mpsc::channel();
    // Sending fails only if nobody waits any more.
    let look_up = move || _ = sender.send(name.to_socket_addrs().map(Vec::from_iter));
    if may_start_thread && host_and_port.parse::<SocketAddr>().is_err() {
        std::thread::Builder::new().name("licraft".into()).spawn(look_up)?;
    } else {
        look_up();
    }
    Ok(addresses)
}

/// The connection attempts to the addresses of one host.
pub(super) struct Dial {
    untried: VecDeque<SocketAddr>,
    attempts: Vec<Attempt>,
    /// TCP repeats an attempt only once a second, and would miss the moment at which another node takes the address.
    repeat_every: Option<Duration>,
    /// When the next attempt begins.
    pub due: Instant,
    last_error: Option<io::Error>,
}

struct Attempt {
    address: SocketAddr,
    socket: socket2::Socket,
    begun: Instant,
    is_repeat: bool,
}

impl Dial {
    pub fn new(addresses: Vec<SocketAddr>, repeat_every: Option<Duration>) -> Self {
        Self { untried: addresses.into(), attempts: Vec::new(), repeat_every, due: Instant::now(), last_error: None }
    }

    pub fn interests(&self) -> Vec<PollFd<'_>> {
        self.attempts.iter().map(|attempt| PollFd::new(&attempt.socket, PollFlags::OUT)).collect()
    }

    /// Returns the first connection, and fails when all addresses have.
    pub fn advance(&mut self, deadline: Instant) -> io::Result<Option<Socket>> {
        loop {
            if let Some(Attempt { socket, begun, .. }) = self.take_connected()? {
                socket.set_nonblocking(false)?;
                socket.set_tcp_nodelay(true)?;
                let round_trip = begun.elapsed();
                return Ok(Some(Socket { stream: socket.into(), deadline, silence: SILENCE, round_trip }));
            }
            if self.untried.is_empty() && self.attempts.is_empty() {
                return Err(self.last_error.take().unwrap_or_else(|| io::Error::other("the name has no address")));
            }
            if Instant::now() < self.due && !self.attempts.is_empty() {
                return Ok(None);
            }
            self.begin_next();
        }
    }

    fn take_connected(&mut self) -> io::Result<Option<Attempt>> {
        for attempt in std::mem::take(&mut self.attempts) {
            let has_ended = wait(&mut [PollFd::new(&attempt.socket, PollFlags::OUT)], Instant::now())?;
            match attempt.socket.take_error()? {
                Some(error) => self.last_error = Some(error),
                None if has_ended => return Ok(Some(attempt)),
                None => self.attempts.push(attempt),
            }
        }
        Ok(None)
    }

    fn begin_next(&mut self) {
        if let Some(address) = self.untried.pop_front() {
            self.begin(address, false);
        } else if self.repeat_every.is_some() {
            // The first attempt stays, because a distant host may need longer than a repeat gets.
            let address = self.attempts[0].address;
            self.attempts.retain(|attempt| !attempt.is_repeat);
            self.begin(address, true);
        }
        let pause = if self.untried.is_empty() { self.repeat_every.unwrap_or(SILENCE) } else { HEAD_START };
        self.due = Instant::now() + pause;
    }

    fn begin(&mut self, address: SocketAddr, is_repeat: bool) {
        let connect = || {
            let socket = socket2::Socket::new(Domain::for_address(address), Type::STREAM, None)?;
            socket.set_nonblocking(true)?;
            match socket.connect(&address.into()) {
                Err(error) if !is_in_progress(&error) => Err(error),
                _ => Ok(socket),
            }
        };
        match connect() {
            Ok(socket) => self.attempts.push(Attempt { address, socket, begun: Instant::now(), is_repeat }),
            Err(error) => self.last_error = Some(error),
        }
    }
}

fn is_in_progress(error: &io::Error) -> bool {
    error.kind() == ErrorKind::WouldBlock || error.raw_os_error() == Some(rustix::io::Errno::INPROGRESS.raw_os_error())
}

impl Socket {
    pub fn interest(&self) -> PollFd<'_> {
        PollFd::new(&self.stream, PollFlags::IN)
    }

    /// Whether a read would return at once, perhaps because the other side has closed the connection.
    pub fn is_readable(&self) -> io::Result<bool> {
        wait(&mut [self.interest()], Instant::now())
    }

    /// Whether the host has not even acknowledged what was sent. A busy server does that at once. False in a sandbox
    /// that does not tell.
    #[cfg(target_os = "linux")]
    #[allow(unsafe_code, reason = "rustix has no SIOCOUTQ")]
    pub fn is_host_silent(&self) -> bool {
        use std::os::fd::AsRawFd;
        let mut bytes: libc::c_int = 0;
        // SAFETY: for a socket, this request is SIOCOUTQ, which writes one `int`.
        let code = unsafe { libc::ioctl(self.stream.as_raw_fd(), libc::TIOCOUTQ, &raw mut bytes) };
        code == 0 && bytes > 0
    }

    /// Other systems do not show the acknowledgements.
    #[cfg(not(target_os = "linux"))]
    #[allow(clippy::unused_self, reason = "the signature is that for Linux")]
    pub const fn is_host_silent(&self) -> bool {
        false
    }
}

impl Read for Socket {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        self.stream.set_read_timeout(Some(timeout(self.deadline, self.silence)?))?;
        self.stream.read(bytes)
    }
}

impl Write for Socket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.stream.set_write_timeout(Some(timeout(self.deadline, self.silence)?))?;
        self.stream.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
