//! When products were last served, as far as this node knows. An interruption counts from then.

use crate::judge::Facts;
use license::Millis;
use operations::CAUSE_UNREACHED;
use raft::{Outcome, Target};
use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use tokio::sync::watch;
use tokio::time::Instant;

/// The modification time of this file in the data directory carries the time over a restart or a promotion. It is
/// never synced, because a time that is too old only makes the history less precise.
const FILE: &str = "last-service";
/// A cause in the history.
const NO_QUORUM: &str = "it had no quorum";

/// The evidence of this run of the replica, and that of the run before.
#[derive(Default)]
pub(super) struct LastService {
    at: watch::Sender<Option<Instant>>,
    /// Why the active node serves nobody, so that its signs of life do not count.
    impairment: Option<&'static str>,
    /// Since when probes of the virtual IP are overdue. The active node may hand over before this one sees them fail.
    wavers_since: Option<Instant>,
    before_start: Option<Millis>,
}

impl LastService {
    /// Also returns the task that saves each new time.
    pub async fn open(data_dir: &Path) -> io::Result<(Self, impl Future<Output = ()> + use<>)> {
        let path = data_dir.join(FILE);
        let (file, saved) = tokio::task::spawn_blocking(move || {
            let file = match File::create_new(&path) {
                Ok(new) => new.set_modified(UNIX_EPOCH).map(|()| new)?,
                Err(_) => File::options().write(true).open(&path)?,
            };
            let saved = file.metadata()?.modified()?;
            io::Result::Ok((file, saved))
        })
        .await??;
        let saved = saved.duration_since(UNIX_EPOCH).unwrap_or_default();
        let this = Self { before_start: u64::try_from(saved.as_millis()).ok().map(Millis), ..Self::default() };
        let saving = save(Arc::new(file), this.at.subscribe());
        Ok((this, saving))
    }

    /// `sign` is the last sign of life of the node that is active, or that was active last.
    pub fn observe(&mut self, facts: &Facts, has_vip: bool, sign: Option<Instant>) {
        if let Some(active) = facts.active_member() {
            let lacks_vip = has_vip && active.trouble.is_some() && active.report().is_some_and(|own| !own.holds_vip);
            let is_unreached = lacks_vip || facts.unreached(active).is_some();
            self.impairment =
                if facts.stands_still() { Some(NO_QUORUM) } else { is_unreached.then_some(CAUSE_UNREACHED) };
            // It takes seconds to confirm a failed probe, and the interruption would have begun by now.
            if facts.seen(active, Target::VirtualAddress) == Some(Outcome::Wavers) {
                self.wavers_since.get_or_insert_with(Instant::now);
                return;
            }
            self.wavers_since = None;
        }
        self.note(sign);
    }

    /// Why the active node serves nobody, and since when.
    pub fn impairment(&self) -> Option<(&'static str, Instant)> {
        self.impairment.zip(*self.at.borrow())
    }

    pub fn note(&mut self, sign: Option<Instant>) {
        let is_doubtful = self.wavers_since.is_some_and(|since| sign > Some(since));
        if self.impairment.is_none() && !is_doubtful && sign > *self.at.borrow() {
            self.at.send_replace(sign);
        }
    }

    /// Ends the interruption, and returns its length. `since_last_change` is its upper limit after a start.
    pub fn resume(&mut self, since_last_change: Duration) -> Duration {
        self.impairment = None;
        self.wavers_since = None;
        match (self.at.send_replace(Some(Instant::now())), self.before_start) {
            (Some(at), _) => at.elapsed(),
            (None, Some(saved)) if saved <= machine::now() => {
                since_last_change.min(Duration::from_millis(machine::now().0.saturating_sub(saved.0)))
            }
            (None, _) => since_last_change,
        }
    }
}

async fn save(file: Arc<File>, mut times: watch::Receiver<Option<Instant>>) {
    while times.changed().await.is_ok() {
        let age = times.borrow_and_update().map(|at| at.elapsed()).unwrap_or_default();
        let time = UNIX_EPOCH + Duration::from_millis(machine::now().0).saturating_sub(age);
        let file = file.clone();
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || file.set_modified(time)).await {
            tracing::debug!(%error, "after a restart, the history may overstate the interruption");
        }
    }
}
