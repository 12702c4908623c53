//! TCP with deadlines.

use crate::patience::{Patience, SILENCE};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs};
use std::sync::mpsc;
use std::time::{Duration, Instant};

/// How long a host may take to acknowledge a request on a kept connection, beside three round trips. It covers a
/// delayed acknowledgement, and one lost packet.
#[cfg(target_os = "linux")]
const ACKNOWLEDGEMENT: Duration = Duration::from_millis(300);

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

/// Looks up `HOST:PORT`. The system's resolver has no time limit, and takes its time when its name server is behind a
/// VPN that is down. So an agent that may start threads leaves that wait to one.
pub(super) fn resolve(host_and_port: &str, deadline: Instant, may_start_thread: bool) -> io::Result<Vec<SocketAddr>> {
    let name = host_and_port.to_owned();
    let look_up = move || name.to_socket_addrs().map(Vec::from_iter);
    if !may_start_thread || host_and_port.parse::<SocketAddr>().is_ok() {
        return look_up();
    }
    let (sender, addresses) = mpsc::channel();
    // Sending fails only if nobody waits any more.
    std::thread::Builder::new().name("licraft".into()).spawn(move || _ = sender.send(look_up()))?;
    let left = deadline.saturating_duration_since(Instant::now());
    addresses.recv_timeout(left).unwrap_or_else(|_| Err(io::Error::other("no name server answers")))
}

impl Socket {
    pub fn connect(addresses: &[SocketAddr], deadline: Instant, patience: Patience) -> io::Result<Self> {
        let connect = |address| {
            let end = deadline.min(Instant::now() + patience.total);
            let is_takeover = patience.each < patience.total;
            loop {
                match TcpStream::connect_timeout(&address, timeout(end, patience.each)?) {
                    Err(error) if error.kind() == ErrorKind::TimedOut => {}
                    // After three seconds, the kernel or a router reports that no host has the address yet.
                    Err(error) if error.kind() == ErrorKind::HostUnreachable && is_takeover => {
                        std::thread::sleep(patience.each);
                    }
                    result => return result,
                }
            }
        };
        let mut stream = Err(io::Error::other("the name has no address"));
        for address in addresses {
            stream = stream.or_else(|_| connect(*address));
        }
        let stream = stream?;
        stream.set_nodelay(true)?;
        Ok(Self { stream, deadline, silence: SILENCE, round_trip: Duration::ZERO })
    }

    /// Waits briefly for a response, and returns whether the host has not even acknowledged the request. A busy server
    /// does that at once, so the wait for its response is not cut short.
    #[cfg(target_os = "linux")]
    pub fn is_host_silent(&self) -> io::Result<bool> {
        self.stream.set_read_timeout(Some(timeout(self.deadline, ACKNOWLEDGEMENT + 3 * self.round_trip)?))?;
        match self.stream.peek(&mut [0]) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(has_unacknowledged_bytes(&self.stream)),
            Err(error) if error.kind() != ErrorKind::Interrupted => Err(error),
            _ => Ok(false),
        }
    }

    /// Other systems do not show the acknowledgements, so the usual timeout applies.
    #[cfg(not(target_os = "linux"))]
    #[allow(clippy::unused_self, clippy::unnecessary_wraps, reason = "the signature is that for Linux")]
    pub const fn is_host_silent(&self) -> io::Result<bool> {
        Ok(false)
    }

    /// False if the server has closed the connection in the meantime.
    pub fn is_idle(&self) -> io::Result<bool> {
        self.stream.set_nonblocking(true)?;
        let idle = self.stream.peek(&mut [0]).is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
        self.stream.set_nonblocking(false).map(|()| idle)
    }
}

/// False in a sandbox that does not tell.
#[cfg(target_os = "linux")]
#[allow(unsafe_code, reason = "rustix has no SIOCOUTQ")]
fn has_unacknowledged_bytes(stream: &TcpStream) -> bool {
    use std::os::fd::AsRawFd;
    let mut bytes: libc::c_int = 0;
    // SAFETY: for a socket, this request is SIOCOUTQ, which writes one `int`.
    let code = unsafe { libc::ioctl(stream.as_raw_fd(), libc::TIOCOUTQ, &raw mut bytes) };
    code == 0 && bytes > 0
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
