//! The fence command. In a cluster of two nodes without a witness, it makes sure that the other node is off. Then this
//! node can be promoted without an operator.
//!
//! This happens only if the promotion can lose no data. When two nodes lose contact, the former leader runs its command
//! first. The other node runs its command only after the first one has ended in any case. After that, their turns never
//! overlap.

use crate::observation::facts::look;
use crate::observation::failed::{Failed, Unrecorded};
use crate::observation::finding::{Finding, Reporter};
use config::Fence;
use machine::Clock;
use machine::rfc3339;
use operations::FailedAction;
use raft::{Pace, Replica};
use store::NodeInfo;

use anyhow::{Context, Result, ensure};
use std::net::IpAddr;
use std::process::Stdio;
use std::time::{Duration, Instant};
use tokio::io::AsyncReadExt;
use tokio::process::Command;

/// While the other node is lost, this node checks its own link this often. A link gives no sign of a change.
const CHECK_LINK: Duration = Duration::from_millis(100);
/// The timeout for one command. Then it is killed, and this counts as a failure.
const LIMIT: Duration = Duration::from_secs(10);
/// The wait before the turn of the node that did not lead.
const SECOND: Duration = Duration::from_secs(15);
/// The time from one turn of a node to its next turn.
const AGAIN: Duration = Duration::from_secs(30);
/// How much output of a failed command the log contains.
const MOST_OUTPUT: u64 = 2_000;

/// Runs the command when the other node is lost.
pub struct Fencer<'a> {
    pub fence: &'a Fence,
    pub replica: &'a Replica,
    pub failed: &'a Failed,
    pub reporter: Reporter,
    pub clock: &'a Clock,
    /// The address that this node uses to reach the other one.
    pub own: IpAddr,
}

impl Fencer<'_> {
    /// Reports when the other node is off.
    pub async fn run(self) {
        let mut turn = None;
        let mut logged = None;
        let mut unrecorded = Unrecorded::default();
        let mut changes = self.replica.changes(Pace::Normal);
        loop {
            changes.next_or(turn.map(|_| Instant::now() + CHECK_LINK)).await;
            let Some(peer) = lost(self.replica) else {
                (turn, logged) = (None, None);
                self.failed.set("fence", Vec::new());
                unrecorded.record(self.replica, "failed-action").await;
                continue;
            };
            let problem = self.own_problem().await;
            if problem != logged
                && let Some(why) = &problem
            {
                tracing::warn!(
                    node = peer.name,
                    why,
                    "the other node is lost, but this one may be the cause; it waits"
                );
            }
            logged = problem;
            if logged.is_some() {
                // After this, the other node needs time to connect again.
                turn = Some(Instant::now() + SECOND);
                continue;
            }
            let me = self.replica.options().node_id;
            let leads = self.replica.roles().borrow().leader == Some(me);
            let due = *turn.get_or_insert_with(|| Instant::now() + if leads { Duration::ZERO } else { SECOND });
            if Instant::now() < due {
                continue;
            }
            turn = Some(Instant::now() + AGAIN);
            tracing::warn!(
                node = peer.name,
                command = self.fence.command.join(" "),
                "the other node is lost; fencing it"
            );
            match run(self.fence, &peer).await {
                // The other node may have come back in the meantime.
                Ok(()) if lost(self.replica).is_some() => self.reporter.report(Finding::Fenced(peer.name)),
                Ok(()) => {}
                Err(error) => unrecorded.put(self.failed_to(&peer.name, &format!("{error:#}"))),
            }
        }
    }

    /// Why this node itself may be the reason for the lost contact.
    async fn own_problem(&self) -> Option<String> {
        let own = self.own;
        let link = tokio::task::spawn_blocking(move || vip::cut_off(own)).await;
        let facts = look(self.replica);
        let trouble = || facts.this().and_then(|this| this.trouble.clone()).unwrap_or_else(|| "it is stopping".into());
        link.unwrap_or_else(|error| Some(error.to_string())).or_else(|| (!facts.may_fence()).then(trouble))
    }

    /// Shows the failure in the status. Returns the message for an event, which is recorded
    /// when there is a quorum again.
    fn failed_to(&self, peer: &str, error: &str) -> String {
        let (name, at) = (&self.replica.options().info.name, (self.clock)());
        tracing::error!(error, "the fence command did not make sure that the other node is off; this node waits");
        let why = format!("{error}; the other node may still run, so this node waits");
        let what = format!("fencing {peer}");
        self.failed.set("fence", vec![FailedAction { at, node: name.clone(), what, why }]);
        format!("{name} could not fence {peer} at {}: {error}", rfc3339(at))
    }
}

/// The only other node, if it is lost and this one can continue without losing data.
fn lost(replica: &Replica) -> Option<NodeInfo> {
    let lost = look(replica).lost()?.id;
    let waits = replica.guard().barred() || !replica.lease_left().is_zero();
    if waits { None } else { replica.membership().members().remove(&lost) }
}

/// Runs the command. Exit code 0 means that the other node is off.
pub(crate) async fn run(fence: &Fence, peer: &NodeInfo) -> Result<()> {
    let (program, arguments) = fence.command.split_first().context("the fence command has no program")?;
    let mut child = Command::new(program)
        .args(arguments)
        .env("LICRAFT_PEER_NAME", &peer.name)
        .env("LICRAFT_PEER_ADDRESS", &peer.public_address)
        .env("LICRAFT_PEER_CLUSTER_ADDRESS", &peer.cluster_address)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .with_context(|| format!("starting {program}"))?;
    let errors = child.stderr.take();
    let ended = async {
        let mut said = String::new();
        if let Some(errors) = errors {
            errors.take(MOST_OUTPUT).read_to_string(&mut said).await?;
        }
        let status = child.wait().await?;
        ensure!(status.success(), "{program} ended with {status}: {}", said.trim());
        Ok(())
    };
    tokio::time::timeout(LIMIT, ended).await.with_context(|| format!("{program} did not finish within {LIMIT:?}"))?
}
