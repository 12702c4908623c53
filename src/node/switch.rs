//! A ledger whose replica can change. The admin service and the pages use it, because they continue after `ha stop`.

use arc_swap::{ArcSwap, ArcSwapOption};
use ledger::{Ledger, ProposeError};
use license::{Outcome, Request, State};
use prometheus_client::metrics::histogram::Histogram;
use std::sync::Arc;
use std::time::Instant;

/// Proposes to the present replica, or says why there is none.
pub struct SwitchLedger {
    current: ArcSwapOption<Arc<dyn Ledger>>,
    /// Why there is no replica, and the last state.
    off: ArcSwap<(String, Arc<State>)>,
    commit_latency: Histogram,
}

impl SwitchLedger {
    /// Starts without a replica, for the reason `why`. `commit_latency` is measured in seconds.
    #[must_use]
    pub fn new(why: &str, commit_latency: Histogram) -> Self {
        Self {
            commit_latency,
            current: ArcSwapOption::empty(),
            off: ArcSwap::from_pointee((why.to_owned(), Arc::default())),
        }
    }

    pub fn on(&self, ledger: Arc<dyn Ledger>) {
        self.current.store(Some(Arc::new(ledger)));
    }

    /// Returns `state` to readers while there is no replica.
    pub fn keep(&self, state: Arc<State>) {
        let why = self.off.load().0.clone();
        self.off.store(Arc::new((why, state)));
    }

    /// Readers still receive the last state, because a stopped node must still know its members.
    pub fn off(&self, why: &str) {
        let last = self.state();
        self.off.store(Arc::new((why.to_owned(), last)));
        self.current.store(None);
    }
}

#[async_trait::async_trait]
impl Ledger for SwitchLedger {
    async fn submit(&self, request: Request) -> Result<Outcome, ProposeError> {
        match self.current.load_full() {
            Some(ledger) => {
                let began = Instant::now();
                let outcome = ledger.submit(request).await;
                if outcome.is_ok() {
                    self.commit_latency.observe(began.elapsed().as_secs_f64());
                }
                outcome
            }
            None => Err(ProposeError::Stopped { why: self.off.load().0.clone() }),
        }
    }

    async fn confirm(&self) -> Result<(), ProposeError> {
        let stopped = || ProposeError::Stopped { why: self.off.load().0.clone() };
        self.current.load_full().ok_or_else(stopped)?.confirm().await
    }

    fn state(&self) -> Arc<State> {
        match &*self.current.load() {
            Some(ledger) => ledger.state(),
            None => self.off.load().1.clone(),
        }
    }
}
