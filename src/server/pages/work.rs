//! Cluster actions that take the virtual address away, for a moment or for good.
//!
//! An open page waits until the address answers again. But a browser that is loading a page shows an error, and does not
//! try again. So such an action starts only when the browser has its next page.

use net::{AdminError, Kind};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

#[derive(Clone)]
pub enum Stage {
    Running,
    Done(String),
    Failed(AdminError),
}

#[derive(Default)]
pub struct Work {
    /// The user and the name of the action that waits. It starts when the sender is dropped.
    waiting: Mutex<Option<(String, String, oneshot::Sender<()>)>>,
    /// How far the last action is, and since when.
    pub result: Mutex<Option<(Instant, Stage)>>,
}

impl Work {
    /// Runs `action` when a page of `user` has loaded, or after `patience`, because a page without scripts does not say
    /// so. The same action is not started twice while it waits, and another one is refused.
    pub fn begin(
        self: &Arc<Self>,
        user: &str,
        name: String,
        patience: Duration,
        action: impl Future<Output = Result<String, AdminError>> + Send + 'static,
    ) -> Result<(), AdminError> {
        let mut waiting = self.waiting.lock();
        if let Some((_, other, _)) = waiting.as_ref().filter(|(.., sender)| !sender.is_closed()) {
            let busy =
                || AdminError::new(Kind::State, "another action is starting").hint("try again when it has finished");
            return if *other == name { Ok(()) } else { Err(busy()) };
        }
        let (work, (sender, loaded)) = (self.clone(), oneshot::channel());
        *waiting = Some((user.to_owned(), name, sender));
        *self.result.lock() = Some((Instant::now(), Stage::Running));
        tokio::spawn(async move {
            // Both ends of the wait start the action.
            let _ = tokio::time::timeout(patience, loaded).await;
            let stage = action.await.map_or_else(Stage::Failed, Stage::Done);
            *work.result.lock() = Some((Instant::now(), stage));
        });
        Ok(())
    }

    /// A page of this user has loaded, and its script runs.
    pub fn page_loaded(&self, user: &str) {
        self.waiting.lock().take_if(|(waiting, ..)| waiting == user);
    }
}
