//! The system calls that rustix leaves to the C library. Signals are numbers, to include the real-time signals.

#![allow(unsafe_code, reason = "fork and signal masks have no safe interface")]

use rustix::process::{
    DumpableBehavior, Pid, Signal, getpid, set_dumpable_behavior, set_parent_process_death_signal, setsid,
};
use std::ffi::{CStr, c_char, c_int};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::mem::zeroed;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::ptr::null;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;

static IGNORED_PIPE: AtomicBool = AtomicBool::new(false);

/// Runs before Rust's runtime ignores SIGPIPE, which hides the caller's choice.
#[used]
#[unsafe(link_section = ".init_array")]
static BEFORE_MAIN: extern "C" fn() = {
    extern "C" fn remember() {
        IGNORED_PIPE.store(is_ignored(libc::SIGPIPE), Relaxed);
    }
    remember
};

fn checked(result: c_int) -> io::Result<c_int> {
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result) }
}

fn is_ignored(signal: i32) -> bool {
    // SAFETY: zeros are a valid action, and the call only writes to it.
    unsafe {
        let mut action: libc::sigaction = zeroed();
        libc::sigaction(signal, null(), &mut action) == 0 && action.sa_sigaction == libc::SIG_IGN
    }
}

fn set_ignored(signal: i32, ignored: bool) -> io::Result<()> {
    // SAFETY: neither action is a handler.
    let before = unsafe { libc::signal(signal, if ignored { libc::SIG_IGN } else { libc::SIG_DFL }) };
    if before == libc::SIG_ERR { Err(io::Error::last_os_error()) } else { Ok(()) }
}

fn all_signals_except(exception: Option<i32>) -> io::Result<libc::sigset_t> {
    // SAFETY: zeros are a valid set, and the calls only write to it.
    unsafe {
        let mut set = zeroed();
        checked(libc::sigfillset(&mut set))?;
        if let Some(signal) = exception {
            checked(libc::sigdelset(&mut set, signal))?;
        }
        Ok(set)
    }
}

/// Returns the previous mask.
fn set_mask(blocked: &libc::sigset_t) -> io::Result<libc::sigset_t> {
    // SAFETY: both sets are valid.
    unsafe {
        let mut before = zeroed();
        checked(libc::sigprocmask(libc::SIG_SETMASK, blocked, &mut before))?;
        Ok(before)
    }
}

/// The process settings that the caller has given to licraft, and that the command must get.
#[derive(Clone, Copy)]
pub struct Inherited {
    blocked: libc::sigset_t,
    ignored_children: bool,
}

impl Inherited {
    /// Blocks all signals, also for later threads and forks. [`Signals`] reads them.
    pub fn block_signals() -> io::Result<Self> {
        let blocked = set_mask(&all_signals_except(None)?)?;
        let ignored_children = is_ignored(libc::SIGCHLD);
        // Otherwise the kernel would discard exit statuses.
        set_ignored(libc::SIGCHLD, false)?;
        Ok(Self { blocked, ignored_children })
    }

    /// Whether the caller has ignored or blocked the signal, as `nohup` does.
    pub fn suppresses(&self, signal: i32) -> bool {
        // SAFETY: the set is valid.
        is_ignored(signal) || unsafe { libc::sigismember(&self.blocked, signal) } == 1
    }

    /// Starts the command in the present process group, which this process leaves before the command runs.
    /// The command is killed if this process ends.
    pub fn spawn(self, mut command: Command) -> io::Result<Pid> {
        let (child, mut parent) = UnixStream::pair()?;
        let prepare = move || {
            set_parent_process_death_signal(Some(Signal::KILL))?;
            parent.write_all(&getpid().as_raw_pid().to_ne_bytes())?;
            parent.read_exact(&mut [0])?;
            set_ignored(libc::SIGPIPE, IGNORED_PIPE.load(Relaxed))?;
            set_ignored(libc::SIGCHLD, self.ignored_children)?;
            set_mask(&self.blocked).map(drop)
        };
        // SAFETY: the closure only makes system calls, and neither allocates nor locks.
        unsafe { command.pre_exec(prepare) };
        // `spawn` blocks until the exec, so another thread has to respond.
        let leaving = std::thread::Builder::new().spawn(move || {
            let result = leave_group(&child);
            result.and(child.shutdown(std::net::Shutdown::Both))
        })?;
        let started = command.spawn();
        drop(command);
        match leaving.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)) {
            // If the child has not responded, `started` has the cause.
            Err(error) if !is_closed(&error) => Err(error),
            _ => Ok(Pid::from_child(&started?)),
        }
    }
}

/// Runs between the fork and the exec of the child.
fn leave_group(mut child: &UnixStream) -> io::Result<()> {
    let mut pid = [0; 4];
    child.read_exact(&mut pid)?;
    // A new group is not enough: with a parent in the same session, the command's group would never count as orphaned.
    setsid()?;
    // The child has missed the group's signals from just before the fork. It still blocks all, so repeats are merged.
    for signal in Signals::open()?.take(getpid())? {
        kill(i32::from_ne_bytes(pid), signal)?;
    }
    child.write_all(&[0])
}

pub fn is_closed(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset)
}

/// The blocked signals that have arrived at this process.
pub struct Signals(pub OwnedFd);

impl Signals {
    pub fn open() -> io::Result<Self> {
        let all = all_signals_except(None)?;
        // SAFETY: the set is valid, and nothing else owns the new descriptor.
        unsafe {
            let descriptor = checked(libc::signalfd(-1, &all, libc::SFD_CLOEXEC | libc::SFD_NONBLOCK))?;
            Ok(Self(OwnedFd::from_raw_fd(descriptor)))
        }
    }

    pub fn register(self) -> io::Result<AsyncFd<Self>> {
        // SAFETY: it owns its descriptor, which is never replaced.
        Ok(unsafe { AsyncFd::register_with_interest(self, Interest::READABLE) }?)
    }

    /// Takes all signals. Leaves out the kernel's news about children, and the signals that `relative` has sent.
    pub fn take(&self, relative: Pid) -> io::Result<Vec<i32>> {
        let mut signals = Vec::new();
        loop {
            // SAFETY: the record has only integers.
            let mut info: libc::signalfd_siginfo = unsafe { zeroed() };
            // SAFETY: the length is that of the record.
            if unsafe { libc::read(self.as_raw_fd(), (&raw mut info).cast(), size_of_val(&info)) } < 0 {
                let error = io::Error::last_os_error();
                return if error.kind() == io::ErrorKind::WouldBlock { Ok(signals) } else { Err(error) };
            }
            let signal = info.ssi_signo.cast_signed();
            let is_about_child = signal == libc::SIGCHLD && info.ssi_code > 0;
            if !is_about_child && info.ssi_pid.cast_signed() != relative.as_raw_pid() {
                signals.push(signal);
            }
        }
    }
}

impl AsRawFd for Signals {
    fn as_raw_fd(&self) -> RawFd {
        self.0.as_raw_fd()
    }
}

/// Unlike tokio's own sockets, the result can be read before the runtime has noticed the data.
pub fn register_socket(socket: UnixStream) -> io::Result<AsyncFd<UnixStream>> {
    // SAFETY: the socket owns its descriptor, which is never replaced.
    Ok(unsafe { AsyncFd::register_with_interest(socket, Interest::READABLE) }?)
}

/// A process that has ended is no error.
pub fn send(pid: Pid, signal: i32) -> io::Result<()> {
    kill(pid.as_raw_pid(), signal)
}

pub fn send_to_group(leader: Pid, signal: i32) -> io::Result<()> {
    kill(-leader.as_raw_pid(), signal)
}

fn kill(target: i32, signal: i32) -> io::Result<()> {
    // SAFETY: the call takes no pointer.
    match checked(unsafe { libc::kill(target, signal) }) {
        Err(error) if error.raw_os_error() != Some(libc::ESRCH) => Err(error),
        _ => Ok(()),
    }
}

/// Not with rustix, which cannot return the 0 of a group whose leader is outside the PID namespace.
pub fn leads_group(pid: Pid) -> bool {
    // SAFETY: the call takes no pointer.
    unsafe { libc::getpgid(pid.as_raw_pid()) == pid.as_raw_pid() }
}

/// Lets the signal stop or end this process. It has no effect on process 1.
pub fn obey(signal: i32) -> io::Result<()> {
    if ![libc::SIGKILL, libc::SIGSTOP].contains(&signal) {
        set_ignored(signal, false)?;
    }
    send(getpid(), signal)?;
    let before = set_mask(&all_signals_except(Some(signal))?)?;
    set_mask(&before).map(drop)
}

pub fn die_by(signal: i32) -> io::Result<()> {
    // A core dump would overwrite that of the command.
    set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    obey(signal)
}

/// Returns `None` in the child. The process must not have started a thread.
///
/// The child gets `title` as its name and command line, so that `pkill licraft` reaches only the wrapper.
pub fn fork(title: &CStr) -> io::Result<Option<Pid>> {
    unsafe extern "C" {
        static program_invocation_name: *mut c_char;
    }
    // SAFETY: with one thread, the child inherits no held lock.
    let child = Pid::from_raw(checked(unsafe { libc::fork() })?);
    if child.is_none() {
        let length: usize = std::env::args_os().map(|word| word.len() + 1).sum();
        // SAFETY: the arguments lie one after another from this address, nothing borrows them, and the last byte stays 0.
        unsafe {
            program_invocation_name.write_bytes(0, length);
            program_invocation_name.copy_from(title.as_ptr(), title.count_bytes().min(length.saturating_sub(1)));
            checked(libc::prctl(libc::PR_SET_NAME, title.as_ptr()))?;
        }
    }
    Ok(child)
}

/// Lets go of the chosen inherited descriptors, so that the other end of a pipe notices when the command closes it.
pub fn release_descriptors(is_chosen: impl Fn(RawFd) -> bool) -> io::Result<()> {
    let null = File::options().read(true).write(true).open("/dev/null")?;
    for entry in fs::read_dir("/proc/self/fd")? {
        let entry = entry?;
        let descriptor = entry.file_name().to_string_lossy().parse().map_err(io::Error::other)?;
        // SAFETY: the call takes no pointer. All descriptors that licraft opens have FD_CLOEXEC.
        let is_inherited = unsafe { libc::fcntl(descriptor, libc::F_GETFD) } == 0;
        // Closing a file would release the caller's POSIX locks.
        if is_inherited && is_chosen(descriptor) && !entry.path().is_file() {
            // SAFETY: nothing in this process owns the descriptor, and it stays open.
            checked(unsafe { libc::dup2(null.as_raw_fd(), descriptor) })?;
        }
    }
    Ok(())
}
