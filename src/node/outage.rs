//! Tells the notification channels when this data node knows no active node. Without a quorum, nothing can be written to
//! the log, so the node keeps this alert and its notifications to itself.

use super::lifecycle::Node;
use calls::{ClusterControl, Service};
use config::NodeRole;
use ha::identity::{read_whole, write_whole};
use license::{Alert, AlertKey, AlertKind, Millis, Notice, Severity};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// This file in the data directory has the [`Record`], so that a restart neither repeats nor loses a notification.
const FILE: &str = "outage.json";
/// An outage is an alert after this time. An automatic takeover is over by then.
const ALERT_AFTER: Duration = Duration::from_secs(5);
/// It is sent after this time, which is also enough for a fence command.
const NOTIFY_AFTER: Duration = Duration::from_secs(30);
const CHECK: Duration = Duration::from_secs(1);
/// While a node is active, the status is read only this often. It may still have lost its quorum to a disk that hangs.
const CHECK_WHILE_ACTIVE: Duration = Duration::from_secs(5);
/// A channel that stays down keeps the notifications of the last ten outages.
const MAX_WAITING: usize = 20;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Record {
    /// The alert that was sent, until the service is back.
    open: Option<Alert>,
    /// By channel, oldest first.
    waiting: BTreeMap<String, VecDeque<Notice>>,
}

struct Watcher {
    node: Arc<Node>,
    service: Service,
    record: Record,
    /// Since when no node has served, on both clocks.
    since: Option<(Instant, Millis)>,
    checked: Option<Instant>,
    /// The delivery of each channel's oldest notification. It ends with the notification that has arrived.
    deliveries: BTreeMap<String, JoinHandle<Option<Notice>>>,
}

/// Runs until the process ends, so it outlasts a promotion.
pub async fn watch(node: Arc<Node>, service: Service) {
    let data_dir = node.data_dir().to_owned();
    let record: Record = read_whole(&data_dir.join(FILE))
        .unwrap_or_else(|error| {
            tracing::warn!(%error, "the end of an earlier outage cannot be reported");
            None
        })
        .unwrap_or_default();
    let (saved, unsaved) = watch::channel(record.clone());
    let mut watcher = Watcher { node, service, record, since: None, checked: None, deliveries: BTreeMap::new() };
    let watching = async {
        loop {
            tokio::time::sleep(CHECK).await;
            watcher.check().await;
            watcher.deliver().await;
            if *saved.borrow() != watcher.record {
                saved.send_replace(watcher.record.clone());
            }
        }
    };
    // A disk that hangs may be the cause of the outage, and must not delay the notification.
    tokio::join!(watching, save(data_dir, unsaved));
}

async fn save(data_dir: PathBuf, mut records: watch::Receiver<Record>) {
    while records.changed().await.is_ok() {
        let (data_dir, record) = (data_dir.clone(), records.borrow_and_update().clone());
        let written = tokio::task::spawn_blocking(move || write_whole(&data_dir, FILE, &record)).await;
        if let Ok(Err(error)) = written {
            tracing::warn!(%error, "after a restart, the outage may be reported again");
        }
    }
}

impl Watcher {
    async fn check(&mut self) {
        let knows_active_node = self.node.serves()
            || self.node.member().is_some_and(|member| ha::observation::facts::active_name(&member.replica).is_some());
        let is_calm = knows_active_node && self.since.is_none() && self.record.open.is_none();
        let is_witness = self.node.config().role == NodeRole::Witness;
        if is_witness || is_calm && self.checked.is_some_and(|at| at.elapsed() < CHECK_WHILE_ACTIVE) {
            return;
        }
        self.checked = Some(Instant::now());
        let status = self.node.status().await;
        if status.is_served != Some(false) {
            self.since = None;
            self.service.show_own_alert(None);
            if status.is_served == Some(true)
                && let Some(alert) = self.record.open.take()
            {
                tracing::info!("licenses are served again");
                self.notify(alert, true);
            }
            return;
        }
        let (began, raised) = *self.since.get_or_insert_with(|| (Instant::now(), self.node.now()));
        let alert = alert(&status.this_node, raised, &status.verdict);
        self.service.show_own_alert((began.elapsed() >= ALERT_AFTER).then(|| alert.clone()));
        if began.elapsed() >= NOTIFY_AFTER && self.record.open.is_none() {
            tracing::error!(why = alert.message, "this node knows no active node");
            let state = self.node.state();
            self.record.waiting.retain(|name, _| state.receiver(name).is_some());
            for receiver in state.receivers().filter(|receiver| receiver.wants(&alert)) {
                self.record.waiting.entry(receiver.name.clone()).or_default();
            }
            self.record.open = Some(alert.clone());
            self.notify(alert, false);
            // The retries for an earlier outage must not hold this one up.
            self.deliveries.values().for_each(JoinHandle::abort);
        }
    }

    /// The channels that were told of the outage are told of its end, too.
    fn notify(&mut self, alert: Alert, cleared: bool) {
        let notice = Notice { seq: 0, at: self.node.now(), alert, cleared };
        for (name, waiting) in &mut self.record.waiting {
            if waiting.len() >= MAX_WAITING {
                // The first one is being delivered.
                waiting.drain(1..3);
                tracing::warn!(receiver = name, "the notifications of an earlier outage were dropped");
            }
            waiting.push_back(notice.clone());
        }
    }

    /// No channel waits for another one.
    async fn deliver(&mut self) {
        for (name, waiting) in &mut self.record.waiting {
            if self.deliveries.get(name).is_some_and(|delivery| !delivery.is_finished()) {
                continue;
            }
            // A panic has been logged, and an aborted delivery starts again.
            if let Some(delivery) = self.deliveries.remove(name)
                && let Ok(Some(arrived)) = delivery.await
                && let Some(position) = waiting.iter().position(|notice| *notice == arrived)
            {
                waiting.drain(..=position);
            }
            if !waiting.is_empty() {
                let delivery = self.service.clone().send_own_notice(name.clone(), waiting.clone().into());
                self.deliveries.insert(name.clone(), tokio::spawn(delivery));
            }
        }
        if self.record.open.is_none() {
            self.record.waiting.retain(|_, waiting| !waiting.is_empty());
        }
    }
}

/// The last line of an outage's verdict is the next step.
fn alert(node: &str, raised: Millis, verdict: &str) -> Alert {
    let (problem, action) = verdict.rsplit_once('\n').unwrap_or((verdict, "Run `licraft ha status`."));
    Alert {
        key: AlertKey { kind: AlertKind::ClusterDegraded, source: format!("outage seen by {node}") },
        severity: Severity::Major,
        account: None,
        raised,
        due: None,
        message: format!(
            "{node} has seen no node serve since {}. {}",
            machine::rfc3339(raised),
            problem.replace('\n', " ")
        ),
        action: format!("On {node}: {action}"),
        acknowledged: None,
        values: None,
    }
}
