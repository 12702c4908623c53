//! The audit log, as far as the state has it: the newest entries, and their last hash.

use super::{REPLY_BUFFER, Replies, page};
use crate::caller::Caller;
use crate::service::{Call, Service};
use license::{Action, Place};
use net::AdminError;
use proto::admin::*;
use proto::time;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Request;

impl proto::calls::Audit for Service {
    async fn list(&self, request: Request<ListAuditRequest>) -> Result<ListAuditReply, AdminError> {
        let (call, mut asked) = Call::split(request)?;
        let state = self.state();
        call.permit(Action::ReadAudit, &state)?;
        // Entries of the same millisecond are sorted by number.
        asked.sort = asked.sort.replace("time", "number");
        let (entries, total) = page(state.audit(asked.after).map(message), &asked)?;
        Ok(ListAuditReply { entries, total })
    }

    async fn verify(&self, request: Request<VerifyAuditRequest>) -> Result<VerifyAuditReply, AdminError> {
        let state = self.state();
        Caller::behind(&request)?.permit(Action::ReadAudit, Place::Server, &state)?;
        let meta = state.meta();
        // The previous hash is known only for the first entry of all.
        let before = (meta.first_audit <= 1).then_some((0, [0; 32]));
        let (fault, why) = license::AuditEntry::first_fault(state.audit(0), before).unwrap_or_default();
        Ok(VerifyAuditReply {
            first: meta.first_audit,
            last: meta.last_audit,
            head: hex::encode(meta.audit_head),
            fault,
            why: why.to_owned(),
        })
    }

    async fn export(&self, request: Request<ExportAuditRequest>) -> Result<Replies<AuditEntry>, AdminError> {
        let (state, after) = (self.state(), request.get_ref().after);
        Caller::behind(&request)?.permit(Action::ReadAudit, Place::Server, &state)?;
        let (tx, rx) = mpsc::channel(REPLY_BUFFER);
        tokio::spawn(async move {
            for entry in state.audit(after) {
                // The caller has disconnected.
                if tx.send(Ok(message(entry))).await.is_err() {
                    return;
                }
            }
        });
        Ok(Box::pin(ReceiverStream::new(rx)))
    }
}

fn message(entry: &license::AuditEntry) -> AuditEntry {
    AuditEntry {
        number: entry.seq,
        time: time(entry.at),
        actor: entry.actor.clone(),
        action: entry.action.clone(),
        detail: entry.detail.clone(),
        hash: hex::encode(entry.hash),
    }
}
