//! What the active node does by itself: notices, thresholds, automatic backups, and checks in the directory. Each job
//! finds its work in the state, so another node continues it after a failover.

mod alert_notices;
mod backup_keys;
mod backups;
mod bypasses;
mod deadlines;
pub(crate) mod denials;
mod incidents;
mod logins;
mod needs;
pub(crate) mod notices;
mod retries;
mod thresholds;

pub(crate) use backup_keys::keys_id;

use crate::service::Service;
use crate::settings::number;
use license::{AlertKind, Command, NewAlert};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// How often a job looks for work.
const LOOK: Duration = Duration::from_secs(1);

impl Service {
    /// Runs until the node ends. No job waits for another.
    pub async fn run_jobs(self) {
        tokio::join!(
            self.send_notices(),
            self.move_logins(),
            self.watch_thresholds(),
            self.watch_denials(),
            self.summarize_needs(),
            self.watch_deadlines(),
            self.back_up_daily(),
            self.watch_directory()
        );
    }

    /// Waits for a moment, and then until this node is active.
    async fn next_turn(&self) {
        sleep(LOOK).await;
        while !self.is_active() {
            sleep(LOOK).await;
        }
    }

    async fn watch_directory(&self) {
        let mut last: Option<Instant> = None;
        loop {
            self.next_turn().await;
            if last.is_none_or(|last| {
                last.elapsed().as_secs() >= number(self.state().settings(), "directory-check-seconds")
            }) {
                last = Some(Instant::now());
                self.check_directory_users().await;
            }
        }
    }

    /// Makes `wanted` the only open alerts of their kind.
    async fn keep_alerts(&self, kind: AlertKind, wanted: Vec<NewAlert>) {
        let commands: Vec<_> = {
            let (state, keys) = (self.state(), wanted.iter().map(|alert| &alert.key).collect::<BTreeSet<_>>());
            let over = state.alerts().filter(|alert| alert.key.kind == kind && !keys.contains(&alert.key));
            let new = wanted.iter().filter(|alert| !alert.is_open(&state)).map(|alert| alert.command());
            over.map(|alert| Command::ClearAlert { key: alert.key.clone() }).chain(new).collect()
        };
        for command in commands {
            if let Err(error) = self.upkeep(command).await {
                tracing::info!(%error, "an alert could not be recorded; it is tried again");
            }
        }
    }
}
