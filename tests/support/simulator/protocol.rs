//! The messages between a simulated thread and the simulator. Each thread has its own connection.

use bincode::{Decode, Encode};
use rustix::io::retry_on_intr;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketAddrUnix, SocketFlags, SocketType};
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

/// The variable with the [`HostId`] of a process.
pub const HOST_VARIABLE: &str = "LICRAFT_SIMULATOR_HOST";
/// The variable with the [`Namespace`].
pub const NAMESPACE_VARIABLE: &str = "LICRAFT_SIMULATOR_NAMESPACE";
/// The variable with the simulator's epoll descriptor, to which processes add theirs under [`epoll_key`].
pub const EPOLL_VARIABLE: &str = "LICRAFT_SIMULATOR_EPOLL";
/// Has a file for each name, with its addresses. The file `resolver-HOST` makes the lookups of a host `slow` or `down`.
pub const DNS_DIRECTORY: &str = "dns";
/// A connecting socket is filled with this many bytes. It becomes writable when the simulator reads them.
pub const CONNECT_PADDING: usize = 2_048;
/// The send buffer of a connection, which must not depend on the machine's settings.
pub const SEND_BUFFER: usize = 100_000;
const MAX_MESSAGE: usize = 128;

/// Host `H` has the address `10.N.0.H` on each network `N`.
pub type HostId = u8;
/// A router on network 0. It runs no process, and only answers ARP.
pub const GATEWAY: HostId = 254;
/// Stands for `/proc/self`, as far as that describes the network and the capabilities.
pub const PROC_DIRECTORY: &str = "proc";

/// A socket whose other end is the simulator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum Device {
    Netlink,
    Arp,
}

#[derive(Clone, Copy, Debug, Encode, Decode)]
pub enum Call {
    /// The first message of a process.
    Hello {
        pid: i32,
        host: HostId,
        handle: u64,
    },
    ProcessSpawned,
    /// The caller has opened the connection for a new thread.
    ThreadSpawned {
        handle: u64,
    },
    /// Has no reply.
    ThreadExits,
    Wait {
        on: Blocker,
        timeout: Option<Duration>,
    },
    FutexWake {
        address: usize,
        count: u32,
    },
    Kill {
        pid: i32,
        signal: i32,
    },
    /// The response to [`Reply::Raise`].
    SignalHandled,
    Listen(SocketAddrV4),
    /// The caller has shut its listener down, which may stay open.
    StopListening(SocketAddrV4),
    /// The caller has connected its socket to [`Namespace::switch`].
    Connect(SocketAddrV4),
    /// The caller has connected a socket to [`Namespace::devices`].
    Open(Device),
    /// The caller is about to read the reply to an rtnetlink request.
    Netlink,
    /// The calling thread belongs to the main runtime.
    IsWorker,
    BeforeWrite {
        fd: i32,
        offset: u64,
        length: usize,
    },
    FreeSpace,
    Control(Control),
}

/// What a thread waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum Blocker {
    Timer,
    Futex(usize),
    Epoll(i32),
    Join(u64),
    DiskSync(i32),
}

/// A fault or a check that a scenario sets.
#[derive(Clone, Copy, Debug, Encode, Decode)]
pub enum Control {
    Freeze(HostId, bool),
    /// Stops only the threads of the main runtime.
    StallWorkers(HostId, bool),
    /// Kills the newest process of the host.
    Crash(HostId),
    /// Kills all its processes silently, and undoes their unsynced `pwrite`s. The next process powers the host on.
    PowerOff(HostId),
    /// Powers on a host without a process.
    PowerOn(HostId),
    /// Gives a host the addresses with this last byte.
    Number(HostId, u8),
    /// Puts a host behind a router, whose ARP cache lasts for hours.
    BehindRouter(HostId),
    /// Whether a host reaches a second machine with the gateway's address, as in a wrong VLAN.
    Impostor(HostId, bool),
    /// Moves a floating address as a cloud does.
    Assign(Ipv4Addr, Option<HostId>),
    /// Connects a host to its own wildcard listener when it calls this address.
    LocalRoute(HostId, SocketAddrV4),
    /// The longest time for which a runnable thread waits for a CPU.
    SchedulingDelay(HostId, Duration),
    /// Timeouts end at the next multiple of this.
    TimerResolution(HostId, Duration),
    Link(Route, Link),
    /// Whether a firewall drops new connections to this port.
    Block(Route, u16, bool),
    DiskLatency(HostId, Duration),
    FreeSpace(HostId, u64),
    ClockDrift {
        host: HostId,
        ppm: i32,
    },
    /// Sets the wall clock, relative to the true time.
    ClockOffset {
        host: HostId,
        seconds: i64,
    },
    /// Fails the run as soon as two running hosts listen on this address.
    Exclusive(Option<SocketAddrV4>),
}

/// One direction between two hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Route {
    pub network: u8,
    pub from: HostId,
    pub to: HostId,
}

/// The faults of a [`Route`]. The probabilities apply to each segment.
#[derive(Clone, Copy, Debug, Default, Encode, Decode)]
pub struct Link {
    /// The shortest time on the way.
    pub latency: Duration,
    /// The longest added delay.
    pub delay: Duration,
    /// A lost segment is retransmitted with back-off, as in TCP. 1 is a partition.
    pub loss: f64,
    /// The application receives the bytes twice, as behind a faulty proxy.
    pub duplication: f64,
    /// The connection is reset, and its data in flight is lost.
    pub reset: f64,
}

#[derive(Clone, Copy, Debug, Encode, Decode)]
pub enum Reply {
    /// The thread runs until its next call. A negative result is an error number.
    Run { result: i64, monotonic_ns: u64, wall_ns: u64 },
    /// The thread raises this signal, and goes on waiting.
    Raise(i32),
}

pub fn epoll_key(pid: i32, fd: i32) -> u64 {
    u64::from(pid.cast_unsigned()) << 32 | u64::from(fd.cast_unsigned())
}

pub fn unix_socket(kind: SocketType, flags: SocketFlags) -> io::Result<OwnedFd> {
    Ok(rustix::net::socket_with(AddressFamily::UNIX, kind, flags | SocketFlags::CLOEXEC, None)?)
}

pub fn send(connection: impl AsFd, message: impl Encode) -> io::Result<()> {
    let mut buffer = [0; MAX_MESSAGE];
    let length =
        bincode::encode_into_slice(message, &mut buffer, bincode::config::standard()).map_err(io::Error::other)?;
    retry_on_intr(|| rustix::net::send(&connection, &buffer[..length], SendFlags::NOSIGNAL))?;
    Ok(())
}

/// Returns `None` if the other process has ended.
pub fn receive<T: Decode<()>>(connection: impl AsFd) -> io::Result<Option<T>> {
    let mut buffer = [0; MAX_MESSAGE];
    let (length, _) = retry_on_intr(|| rustix::net::recv(&connection, &mut buffer, RecvFlags::empty()))?;
    if length == 0 {
        return Ok(None);
    }
    let (message, _) =
        bincode::decode_from_slice(&buffer[..length], bincode::config::standard()).map_err(io::Error::other)?;
    Ok(Some(message))
}

/// The prefix of all abstract socket names of one run. A name that stands for a TCP socket ends with its address.
#[derive(Clone)]
pub struct Namespace(pub String);

impl Namespace {
    pub fn scheduler(&self) -> io::Result<SocketAddrUnix> {
        self.name("scheduler")
    }

    /// Receives all outgoing connections.
    pub fn switch(&self) -> io::Result<SocketAddrUnix> {
        self.name("switch/0.0.0.0:0")
    }

    pub fn devices(&self) -> io::Result<SocketAddrUnix> {
        self.name("devices")
    }

    pub fn tcp(&self, host: HostId, address: SocketAddrV4) -> io::Result<SocketAddrUnix> {
        self.name(&format!("{host}/{address}"))
    }

    pub fn tcp_address(&self, name: &[u8]) -> Option<SocketAddrV4> {
        str::from_utf8(name).ok()?.strip_prefix(&self.0)?.rsplit('/').next()?.parse().ok()
    }

    fn name(&self, name: &str) -> io::Result<SocketAddrUnix> {
        Ok(SocketAddrUnix::new_abstract_name(format!("{}/{name}", self.0).as_bytes())?)
    }
}
