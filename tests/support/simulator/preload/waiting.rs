//! The calls in which threads block: sleeps, futexes and epoll.

use crate::connection::{call, getrandom, now, variable, wait};
use crate::{fail, finish};
use libc::{c_int, c_long, clockid_t, epoll_event, timespec};
use simulator::protocol::{self, Blocker, Call};
use std::cell::Cell;
use std::time::Duration;

/// A thread that polls this often without blocking is busy, and sleeps so that time passes.
const BUSY_POLLS: u32 = 100;
const BUSY_SLEEP: Duration = Duration::from_millis(1);

thread_local! {
    static POLLS: Cell<u32> = const { Cell::new(0) };
}

/// The length of a timeout that counts from `origin`.
unsafe fn timeout(time: *const timespec, origin: Duration) -> Option<Duration> {
    time.as_ref().map(|time| Duration::new(time.tv_sec.cast_unsigned(), time.tv_nsec as u32).saturating_sub(origin))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_nanosleep(
    clock: clockid_t,
    flags: c_int,
    time: *const timespec,
    _rest: *mut timespec,
) -> c_int {
    let origin = if flags == libc::TIMER_ABSTIME { now(clock) } else { Duration::ZERO };
    wait(Blocker::Timer, timeout(time, origin));
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn nanosleep(time: *const timespec, _rest: *mut timespec) -> c_int {
    wait(Blocker::Timer, timeout(time, Duration::ZERO));
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn sched_yield() -> c_int {
    wait(Blocker::Timer, Some(Duration::ZERO));
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn syscall(number: c_long, a: usize, b: usize, c: usize, d: usize, e: usize, f: usize) -> c_long {
    match number {
        libc::SYS_futex => futex(a, b as c_int, c as u32, d as *const timespec).into(),
        libc::SYS_getrandom => getrandom(a as *mut u8, b, 0) as c_long,
        _ => real!(syscall(number, a, b, c, d, e, f)),
    }
}

unsafe fn futex(address: usize, operation: c_int, value: u32, time: *const timespec) -> c_int {
    let origin = match operation & !libc::FUTEX_PRIVATE_FLAG {
        libc::FUTEX_WAIT => Duration::ZERO,
        libc::FUTEX_WAIT_BITSET => now(libc::CLOCK_MONOTONIC),
        libc::FUTEX_WAKE => return call(Call::FutexWake { address, count: value }) as c_int,
        other => panic!("the futex operation {other} is not simulated"),
    };
    if *(address as *const u32) != value {
        return fail(libc::EAGAIN);
    }
    finish(wait(Blocker::Futex(address), timeout(time, origin)))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_create1(flags: c_int) -> c_int {
    let fd = real!(epoll_create1(flags));
    let events = (libc::EPOLLIN | libc::EPOLLET).cast_unsigned();
    let mut event = epoll_event { events, u64: protocol::epoll_key(libc::getpid(), fd) };
    assert_eq!(libc::epoll_ctl(variable(protocol::EPOLL_VARIABLE), libc::EPOLL_CTL_ADD, fd, &raw mut event), 0);
    fd
}

#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_wait(fd: c_int, events: *mut epoll_event, capacity: c_int, timeout_ms: c_int) -> c_int {
    if POLLS.replace(POLLS.get() + 1) == BUSY_POLLS {
        POLLS.set(0);
        wait(Blocker::Timer, Some(BUSY_SLEEP));
    }
    let ready = real!(epoll_wait(fd, events, capacity, 0));
    if ready != 0 || timeout_ms == 0 {
        return ready;
    }
    POLLS.set(0);
    let timed_out = wait(Blocker::Epoll(fd), timeout_ms.try_into().ok().map(Duration::from_millis)) < 0;
    if timed_out { 0 } else { real!(epoll_wait(fd, events, capacity, 0)) }
}
