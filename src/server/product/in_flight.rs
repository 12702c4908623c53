//! Gives a request that arrives twice one response. An agent races the addresses, and several may lead to this node.
//!
//! A repeated registration would return sooner, but without the job's licenses, which the job would then request again.

use super::answer::Signed;
use license::Digest32;
use net::Problem;
use parking_lot::Mutex;
use pki::sha256;
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use tokio::sync::OnceCell;

type Response = OnceCell<Result<Signed, Problem>>;

/// The open requests, by the hash of their body.
#[derive(Default)]
pub(super) struct InFlight(Mutex<HashMap<Digest32, Weak<Response>>>);

impl InFlight {
    /// Runs `respond`, unless an open request with the same `body` gets a response first.
    pub async fn once(
        &self,
        body: &[u8],
        respond: impl Future<Output = Result<Signed, Problem>>,
    ) -> Result<Signed, Problem> {
        self.response_to(sha256(body)).get_or_init(|| respond).await.clone()
    }

    fn response_to(&self, hash: Digest32) -> Arc<Response> {
        let mut open = self.0.lock();
        open.retain(|_, response| response.strong_count() > 0);
        let response = open.get(&hash).and_then(Weak::upgrade).unwrap_or_default();
        open.insert(hash, Arc::downgrade(&response));
        response
    }
}
