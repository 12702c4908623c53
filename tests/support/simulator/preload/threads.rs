//! The start and the end of threads and processes.

use crate::connection::{self, call, wait};
use libc::{c_char, c_int, c_void, pid_t, pthread_key_t, pthread_t};
use simulator::protocol::{Blocker, Call};
use std::os::fd::RawFd;
use std::sync::LazyLock;

/// glibc calls the destructors of thread-specific data in this many rounds. A thread detaches in the last one, because
/// other destructors may still wake threads.
const DESTRUCTOR_ROUNDS: usize = 4;

static EXIT_KEY: LazyLock<pthread_key_t> = LazyLock::new(|| {
    let mut key = 0;
    // SAFETY: the pointer is valid.
    assert_eq!(unsafe { libc::pthread_key_create(&raw mut key, Some(exit_round)) }, 0);
    key
});

type Routine = unsafe extern "C" fn(*mut c_void) -> *mut c_void;

struct Start {
    connection: RawFd,
    routine: Routine,
    argument: *mut c_void,
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_create(
    thread: *mut pthread_t,
    attributes: *const c_void,
    routine: Routine,
    argument: *mut c_void,
) -> c_int {
    let start = Box::into_raw(Box::new(Start { connection: connection::open(), routine, argument }));
    assert_eq!(real!(pthread_create(thread, attributes, run_thread, start.cast())), 0, "no more threads");
    call(Call::ThreadSpawned { handle: *thread });
    0
}

unsafe extern "C" fn run_thread(start: *mut c_void) -> *mut c_void {
    let Start { connection, routine, argument } = *Box::from_raw(start.cast());
    connection::attach(connection);
    libc::pthread_setspecific(*EXIT_KEY, std::ptr::without_provenance(DESTRUCTOR_ROUNDS));
    routine(argument)
}

unsafe extern "C" fn exit_round(rounds_left: *mut c_void) {
    if rounds_left.addr() == 1 {
        connection::detach();
    } else {
        libc::pthread_setspecific(*EXIT_KEY, rounds_left.map_addr(|rounds| rounds - 1));
    }
}

/// A new thread names itself.
#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_setname_np(thread: pthread_t, name: *const c_char) -> c_int {
    if std::ffi::CStr::from_ptr(name).to_bytes().starts_with(b"tokio") {
        call(Call::IsWorker);
    }
    real!(pthread_setname_np(thread, name))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn pthread_join(thread: pthread_t, result: *mut *mut c_void) -> c_int {
    wait(Blocker::Join(thread), None);
    real!(pthread_join(thread, result))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn posix_spawnp(
    pid: *mut pid_t,
    file: *const c_char,
    actions: *const c_void,
    attributes: *const c_void,
    arguments: *const *mut c_char,
    environment: *const *mut c_char,
) -> c_int {
    let error = real!(posix_spawnp(pid, file, actions, attributes, arguments, environment));
    if error == 0 {
        call(Call::ProcessSpawned);
    }
    error
}

#[unsafe(no_mangle)]
unsafe extern "C" fn kill(pid: pid_t, signal: c_int) -> c_int {
    crate::finish(call(Call::Kill { pid, signal }))
}

/// Only the simulator decides which thread runs.
#[unsafe(no_mangle)]
extern "C" fn sched_setscheduler(_pid: pid_t, _policy: c_int, _parameters: *const c_void) -> c_int {
    0
}
