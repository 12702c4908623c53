//! What the cluster remembers of a call with a request id.
//!
//! Most calls commit one command, and the state stores its outcome under the id. The others have several commands, or
//! work outside the log, such as a synchronization. For those, [`Service::note_done`] stores the id afterwards.

use crate::service::Service;
use license::{BatchAuth, Digest32, Outcome, Reason, RequestId};
use net::{AdminError, Kind};
use pki::sha256;

/// What has happened to a request before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Earlier {
    Nothing,
    /// Its command has an outcome. The call can be made again: it changes nothing, and has that outcome.
    Committed,
    /// It was carried out, and would be carried out again if the call were made.
    Noted,
}

/// The id that [`Service::note_done`] stores. It takes the same key, so that no other request can use that.
fn noted(id: RequestId) -> RequestId {
    RequestId { digest: sha256(&id.digest), ..id }
}

impl Service {
    /// # Errors
    /// When the caller has used the id for another request.
    pub fn earlier(&self, id: RequestId) -> Result<Earlier, AdminError> {
        let state = self.state();
        match state.answered(&id) {
            None => Ok(Earlier::Nothing),
            Some(_) if state.answered(&noted(id)) == Some(Outcome::Done) => Ok(Earlier::Noted),
            Some(Outcome::Refused(refusal)) if refusal.reason == Reason::RequestIdReused => Err(refusal.into()),
            Some(_) => Ok(Earlier::Committed),
        }
    }

    /// Records that a call has succeeded, unless its command has done that.
    ///
    /// # Errors
    /// When the cluster cannot commit it.
    pub async fn note_done(&self, id: RequestId) -> Result<(), AdminError> {
        if self.state().answered(&id).is_some() {
            return Ok(());
        }
        self.store_request_id(noted(id)).await
    }

    /// A secret that every data node computes from the same `parts`, until the keys are rotated. Neither the witness nor
    /// a reader of the state can compute it.
    ///
    /// # Errors
    /// When this node has no sealing key.
    pub fn derive_secret(&self, parts: &[&[u8]]) -> Result<Digest32, AdminError> {
        let input: Vec<u8> = parts.iter().flat_map(|part| sha256(part)).collect();
        let seal = BatchAuth::seal(&self.need_sealer()?, None, &input);
        let seal = seal.ok_or_else(|| AdminError::new(Kind::Internal, "no sealing key is in force"))?;
        // The key also authenticates the log, so its MAC itself must not get out.
        Ok(sha256(&seal.mac))
    }
}
