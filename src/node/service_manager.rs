//! Reports the state of a node to systemd, with sd_notify(3). Without a service manager, it does nothing.

use calls::ClusterControl;
use sd_notify::NotifyState;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How often the sentence in `systemctl status` is updated.
const TELL: Duration = Duration::from_secs(5);
/// A restart may take as long as a start: `TimeoutStartSec` of the unit, in microseconds.
const RESTART: u32 = 300_000_000;

/// The node answers on its admin socket.
pub fn ready() {
    tell(&[NotifyState::Ready]);
}

/// The node has started to stop. An orderly shutdown can take a while.
pub fn stopping() {
    tell(&[NotifyState::Stopping]);
}

/// The process replaces itself. For systemd the service goes on, so the watchdog must wait.
pub fn restarting() {
    tell(&[NotifyState::ExtendTimeoutUsec(RESTART), NotifyState::Status("Restarting with the installed binary.")]);
}

/// Resets the watchdog and reports the status, until `stop`. If a node cannot even report its status, it hangs, and
/// the watchdog restarts it.
pub async fn keep_told(cluster: Arc<dyn ClusterControl>, stop: CancellationToken) {
    // Report three times within the watchdog's limit, so that one late report does no harm.
    let pace = sd_notify::watchdog_enabled().map_or(TELL, |limit| TELL.min(limit / 3));
    while !stop.is_cancelled() {
        // The protocol has one assignment on each line.
        let verdict = cluster.status().await.verdict.replace('\n', " ");
        tell(&[NotifyState::Watchdog, NotifyState::Status(&verdict)]);
        tokio::select! {
            () = tokio::time::sleep(pace) => {}
            () = stop.cancelled() => {}
        }
    }
}

fn tell(state: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(state) {
        tracing::warn!(%error, "the status could not be reported to the service manager");
    }
}
