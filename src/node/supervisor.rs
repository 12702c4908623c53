//! The parent process of a node. When the node's process dies, the parent removes the virtual address and notifies the
//! other voters, so that no node has to wait for a timeout.
//!
//! The two processes share a socket, which is the standard input of the child. Before the child serves, it reports that
//! it leads, and its vote. If both processes die, the other nodes detect it by the timeout.

use super::address::driver;
use super::installed::{Installation, PATH_VARIABLE, RUNNING};
use super::{leftover, restart};
use anyhow::{Context, Result};
use config::{Config, NodeRole};
use ha::identity::NodeIdentity;
use machine::StopSignals;
use pki::tls::NodeTls;
use raft::{CrashNotice, CrashNotifier, Pace, Replica};
use rustix::io::Errno;
use rustix::process::{Signal, getppid, set_parent_process_death_signal};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{ExitCode, ExitStatus};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::process::{Child, Command};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Contains the process id of the supervisor. It tells a node's process that its standard input is
/// connected to the supervisor.
const SUPERVISOR: &str = "LICRAFT_SUPERVISOR";
/// After how many milliseconds the allocator returns free memory to the system. With its default of a second, a node
/// keeps the memory that sled needs for each write of the image.
const PURGE_DELAY: (&str, &str) = ("MIMALLOC_PURGE_DELAY", "50");
/// The timeout for a message to the supervisor, because leadership must not wait for a supervisor that hangs.
const SEND_TIMEOUT: Duration = Duration::from_secs(1);

/// How long the supervisor waits for messages that the child has written before it died.
const LAST_MESSAGE_TIMEOUT: Duration = Duration::from_millis(5);

/// The message of a node to its supervisor: what to do when the node dies. It is one line of JSON. During an update,
/// the supervisor may have another version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Message {
    /// The addresses to remove.
    addresses: Vec<IpAddr>,
    /// The notice to send. `None` while the node does not lead.
    notice: Option<CrashNotice>,
}

/// Runs this program again as the node itself, and waits until it has ended. The exit code is that of the child, or 128
/// plus the signal that ended it. If the node asks for a restart, this process becomes the installed program.
///
/// # Errors
/// When the process cannot be started or watched.
pub async fn supervise(config: &Config, file: &Path) -> Result<ExitCode> {
    let (ours, theirs) = std::os::unix::net::UnixStream::pair().context("making the supervisor's socket")?;
    ours.set_nonblocking(true).context("making the supervisor's socket")?;
    let installation = Installation::find(file)?;
    let mut signals = StopSignals::install().context("installing the signal handlers")?;
    let mut child = start(&installation, theirs.into()).context("starting the node's process")?;
    let (message_tx, mut message) = watch::channel(Message::default());
    let mut listening = tokio::spawn(listen(UnixStream::from_std(ours)?, message_tx));
    let mut last = LastMessage::default();
    let mut ending = false;
    let status = loop {
        tokio::select! {
            // A signal wins over a restart.
            biased;
            () = signals.received() => {}
            status = child.wait() => break status.context("waiting for the node's process")?,
            Ok(()) = message.changed() => {
                last.hear(config, &message.borrow_and_update());
                continue;
            }
        }
        ending = true;
        terminate_child(&child);
    };
    let again = status.code() == Some(restart::AGAIN.into());
    if again && !ending {
        return Err(restart::exec(&installation));
    }
    if status.success() || again {
        return Ok(ExitCode::SUCCESS);
    }
    // The last message may still be on its way. If it is incomplete, use the messages that have arrived.
    let _ = tokio::time::timeout(LAST_MESSAGE_TIMEOUT, &mut listening).await;
    last.hear(config, &message.borrow_and_update());
    last.died(config, status).await;
    Ok(exit_code(status))
}

fn start(installation: &Installation, socket: OwnedFd) -> std::io::Result<Child> {
    let mut command = std::process::Command::new(RUNNING);
    command.arg0("licraft").args(["node", "--config"]).arg(&installation.node_file);
    command.env(PATH_VARIABLE, &installation.program);
    command.env(SUPERVISOR, std::process::id().to_string());
    // The node's process resets the watchdog, but systemd has named this process (sd_watchdog_enabled(3)).
    command.env_remove("WATCHDOG_PID");
    if std::env::var_os(PURGE_DELAY.0).is_none() {
        command.env(PURGE_DELAY.0, PURGE_DELAY.1);
    }
    // Use a separate process group, so that a Ctrl-C reaches the child only once, through this process.
    command.stdin(socket).process_group(0);
    Command::from(command).spawn()
}

/// Reads the child's messages until it has ended.
async fn listen(socket: UnixStream, message: watch::Sender<Message>) {
    let mut lines = BufReader::new(socket).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        match serde_json::from_str(&line) {
            Ok(said) => drop(message.send_replace(said)),
            Err(error) => tracing::error!(%error, "the supervisor does not understand the node's process"),
        }
    }
}

/// The last message of the node, and the open connections for its notice.
#[derive(Default)]
struct LastMessage {
    message: Message,
    notifier: Option<Arc<CrashNotifier>>,
}

impl LastMessage {
    fn hear(&mut self, config: &Config, message: &Message) {
        if self.message.notice != message.notice {
            self.notifier = message.notice.clone().and_then(|notice| prepare(config, notice));
        }
        if self.message.addresses != message.addresses
            && let Err(error) = leftover::note(&config.data_dir, &message.addresses)
        {
            tracing::error!(%error, "if this process also dies, the address will not be removed");
        }
        self.message = message.clone();
    }

    /// The process has died. First remove the address from this host. After that, another node may take it.
    async fn died(self, config: &Config, status: ExitStatus) {
        let at = Instant::now();
        tracing::error!(%status, "the node's process died");
        let addresses = self.message.addresses;
        if !addresses.is_empty() {
            match driver(config).and_then(|mut driver| Ok(driver.lower(&addresses)?)) {
                Ok(()) => tracing::info!(?addresses, "the virtual IP is removed"),
                Err(error) => {
                    // The address is then removed when its lifetime ends, and the other nodes detect
                    // the crash by their timeouts.
                    tracing::error!(%error, "the virtual IP may still be here; not notifying the others");
                    return;
                }
            }
        }
        if let Some(notifier) = self.notifier {
            let told = notifier.tell().await;
            tracing::info!(?told, after = ?at.elapsed(), "notified the other nodes");
        }
    }
}

/// Opens connections to the nodes that must be notified.
fn prepare(config: &Config, notice: CrashNotice) -> Option<Arc<CrashNotifier>> {
    let identity = NodeIdentity::load(&config.data_dir).map_err(anyhow::Error::from);
    let tls = identity
        .and_then(|identity| Ok(NodeTls::among(&identity.ca.load().certificate, &identity.shown(), notice.keys())?));
    let tls = tls
        .inspect_err(|error| tracing::error!(%error, "a crash of this node's process could not be reported"))
        .ok()?;
    let notifier = Arc::new(CrashNotifier::new(notice, tls, Some(config.raft.listen.ip())));
    let opening = notifier.clone();
    tokio::spawn(async move { opening.prepare().await });
    Some(notifier)
}

#[allow(unsafe_code, reason = "rustix bypasses libc, and with it the simulator")]
fn terminate_child(child: &Child) {
    let Some(pid) = child.id() else { return };
    // SAFETY: the call takes no pointer.
    if unsafe { libc::kill(pid.cast_signed(), libc::SIGTERM) } != 0 {
        let error = std::io::Error::last_os_error();
        tracing::error!(%error, "the node's process did not get the signal");
    }
}

fn exit_code(status: ExitStatus) -> ExitCode {
    let code = status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or_default());
    ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX))
}

/// The child's end of the socket, if a supervisor has started this process. The process ends with its supervisor.
///
/// # Errors
/// When the supervisor has already ended, or there is no socket.
pub fn socket() -> Result<Option<UnixStream>> {
    let Ok(parent) = std::env::var(SUPERVISOR) else { return Ok(None) };
    // The kernel has named this process after `/proc/self/exe`.
    std::fs::write("/proc/self/comm", "licraft")
        .unwrap_or_else(|error| tracing::debug!(%error, "the process keeps its name"));
    set_parent_process_death_signal(Some(Signal::KILL))
        .context("asking the kernel to end this process with its supervisor")?;
    let now = getppid().map(|pid| pid.as_raw_nonzero().to_string());
    anyhow::ensure!(now.as_ref() == Some(&parent), "the supervisor that started this process has already ended");
    let socket = std::io::stdin().as_fd().try_clone_to_owned().context("taking the supervisor's socket")?;
    let socket = std::os::unix::net::UnixStream::from(socket);
    socket.set_nonblocking(true).context("taking the supervisor's socket")?;
    Ok(Some(UnixStream::from_std(socket).context("taking the supervisor's socket")?))
}

/// Keeps the supervisor informed until `stop`. Then reports that there is nothing to do.
pub(super) async fn inform(
    supervisor: Arc<tokio::sync::Mutex<UnixStream>>,
    replica: Arc<Replica>,
    mut addresses: watch::Receiver<Vec<IpAddr>>,
    stop: CancellationToken,
) {
    let mut supervisor = supervisor.lock().await;
    let mut roles = replica.roles();
    let mut changes = replica.changes(Pace::Normal);
    let mut said = Message::default();
    loop {
        let stopping = stop.is_cancelled();
        let notice = if stopping { None } else { replica.crash_notice() };
        let wanted = if stopping { Vec::new() } else { addresses.borrow().clone() };
        let message = Message { addresses: wanted, notice };
        if message != said {
            match say(&mut supervisor, &message).await {
                Ok(()) => said = message,
                Err(error) => tracing::warn!(%error, "the supervisor does not answer"),
            }
        }
        if stopping {
            return;
        }
        tokio::select! {
            _ = roles.changed() => {}
            Ok(()) = addresses.changed() => {}
            () = changes.next() => {}
            () = stop.cancelled() => {}
        }
    }
}

async fn say(supervisor: &mut UnixStream, message: &Message) -> Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    tokio::time::timeout(SEND_TIMEOUT, supervisor.write_all(&line))
        .await
        .context("it does not accept the message")??;
    Ok(())
}

/// Whether this process must supervise the node, instead of being the node. A witness holds no address and never
/// serves, so it needs no supervisor.
#[must_use]
pub fn wanted(config: &Config) -> bool {
    config.role == NodeRole::Data && std::env::var_os(SUPERVISOR).is_none()
}

/// Whether a supervisor started this process.
#[must_use]
pub fn supervised() -> bool {
    std::env::var_os(SUPERVISOR).is_some()
}

/// Whether a process has ended and released everything. It may still be a zombie.
#[must_use]
pub fn has_ended(pid: u32) -> bool {
    // Not `pidfd_open`, which needs Linux 5.3. The state describes only the first thread, so the others are counted.
    match std::fs::read(format!("/proc/{pid}/status")) {
        Ok(status) => {
            let status = String::from_utf8_lossy(&status);
            status.contains("\nState:\tZ") && status.contains("\nThreads:\t1\n")
        }
        Err(error) => matches!(Errno::from_io_error(&error), Some(Errno::NOENT | Errno::SRCH)),
    }
}

/// The process of the node that `supervisor` has started, if it runs.
#[must_use]
pub fn node_process(supervisor: u32) -> Option<u32> {
    let children = std::fs::read_to_string(format!("/proc/{supervisor}/task/{supervisor}/children")).ok()?;
    children.split_whitespace().next()?.parse().ok()
}
