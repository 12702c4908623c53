//! A thread's connection to the simulator, and the time and randomness that it receives.

use libc::{c_int, c_uint, clockid_t, timespec};
use rand::rngs::Xoshiro256PlusPlus;
use rand::{Rng, SeedableRng};
use rustix::net::{SocketFlags, SocketType};
use simulator::protocol::{self, Blocker, Call, HostId, Namespace, Reply};
use std::cell::{Cell, RefCell};
use std::io;
use std::os::fd::{BorrowedFd, IntoRawFd, RawFd};
use std::str::FromStr;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

pub static NAMESPACE: LazyLock<Namespace> = LazyLock::new(|| Namespace(variable(protocol::NAMESPACE_VARIABLE)));
pub static HOST: LazyLock<HostId> = LazyLock::new(|| variable(protocol::HOST_VARIABLE));
static MONOTONIC_NS: AtomicU64 = AtomicU64::new(0);
static WALL_NS: AtomicU64 = AtomicU64::new(0);

// Without destructors, so that they outlive all other thread-local values.
thread_local! {
    static CONNECTION: Cell<RawFd> = const { Cell::new(-1) };
    static RNG: RefCell<Xoshiro256PlusPlus> = RefCell::new(SeedableRng::seed_from_u64(0));
}

#[used]
#[unsafe(link_section = ".init_array")]
static BEFORE_MAIN: unsafe extern "C" fn() = {
    unsafe extern "C" fn greet() {
        let connection = open();
        let hello = Call::Hello { pid: libc::getpid(), host: *HOST, handle: libc::pthread_self() };
        or_exit(protocol::send(BorrowedFd::borrow_raw(connection), hello));
        attach(connection);
    }
    greet
};

pub fn variable<T: FromStr>(name: &str) -> T {
    let value = std::env::var(name).ok().and_then(|value| value.parse().ok());
    or_exit(value.ok_or_else(|| io::Error::other(format!("{name} is not set"))))
}

pub fn or_exit<T>(result: Result<T, impl Into<io::Error>>) -> T {
    result.unwrap_or_else(|error| {
        eprintln!("cannot work with the simulator: {}", error.into());
        // SAFETY: it has no preconditions.
        unsafe { libc::_exit(libc::EXIT_FAILURE) }
    })
}

pub fn open() -> RawFd {
    let socket = or_exit(protocol::unix_socket(SocketType::SEQPACKET, SocketFlags::empty()));
    or_exit(rustix::net::connect(&socket, &or_exit(NAMESPACE.scheduler())));
    socket.into_raw_fd()
}

/// Gives the calling thread its connection, and waits for its first turn.
pub unsafe fn attach(connection: RawFd) {
    CONNECTION.set(connection);
    RNG.set(SeedableRng::seed_from_u64(next_turn().cast_unsigned()));
}

pub unsafe fn detach() {
    notify(Call::ThreadExits);
    libc::close(CONNECTION.replace(-1));
}

/// Lets a scenario send [`protocol::Control`]s.
#[unsafe(no_mangle)]
extern "C" fn licraft_simulator_connection() -> RawFd {
    CONNECTION.get()
}

unsafe fn notify(call: Call) {
    or_exit(protocol::send(BorrowedFd::borrow_raw(CONNECTION.get()), call));
}

pub unsafe fn call(call: Call) -> i64 {
    notify(call);
    next_turn()
}

pub unsafe fn wait(on: Blocker, timeout: Option<Duration>) -> i64 {
    call(Call::Wait { on, timeout })
}

unsafe fn next_turn() -> i64 {
    loop {
        match or_exit(protocol::receive(BorrowedFd::borrow_raw(CONNECTION.get()))) {
            Some(Reply::Run { result, monotonic_ns, wall_ns }) => {
                MONOTONIC_NS.store(monotonic_ns, Relaxed);
                WALL_NS.store(wall_ns, Relaxed);
                return result;
            }
            Some(Reply::Raise(signal)) => {
                libc::raise(signal);
                notify(Call::SignalHandled);
            }
            None => libc::_exit(libc::EXIT_FAILURE),
        }
    }
}

pub fn now(clock: clockid_t) -> Duration {
    let is_wall = matches!(clock, libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE);
    Duration::from_nanos(if is_wall { &WALL_NS } else { &MONOTONIC_NS }.load(Relaxed))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
    let now = now(clock);
    time.write(timespec { tv_sec: now.as_secs().cast_signed(), tv_nsec: now.subsec_nanos().into() });
    0
}

#[unsafe(no_mangle)]
pub unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, _flags: c_uint) -> isize {
    if length > 0 {
        buffer.write_bytes(0, length);
        RNG.with_borrow_mut(|rng| rng.fill_bytes(std::slice::from_raw_parts_mut(buffer, length)));
    }
    length.cast_signed()
}
