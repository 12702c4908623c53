//! The audit log, as far as the state has it: the newest entries, and their last hash.

use super::{REPLY_BUFFER, Replies, page};
use crate::caller::Caller;
use crate::service::{Call, Service};
use license::{Action, Place};
use proto::admin::*;
use proto::time;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

#[tonic::async_trait]
impl audit_server::Audit for Service {
    type ExportStream = Replies<AuditEntry>;

    async fn list(&self, request: Request<ListAuditRequest>) -> Result<Response<ListAuditReply>, Status> {
        let (call, mut asked) = Call::split(request)?;
        let state = self.state();
        call.permit(Action::ReadAudit, &state)?;
        // Entries of the same millisecond are sorted by number.
        asked.sort = asked.sort.replace("time", "number");
        let (entries, total) = page(state.audit(asked.after).map(message), &asked)?;
        Ok(Response::new(ListAuditReply { entries, total }))
    }

    async fn verify(&self, request: Request<VerifyAuditRequest>) -> Result<Response<VerifyAuditReply>, Status> {
        let state = self.state();
        Caller::behind(&request)?.permit(Action::ReadAudit, Place::Server, &state)?;
        let meta = state.meta();
        // The previous hash is known only for the first entry of all.
        let before = (meta.first_audit <= 1).then_some((0, [0; 32]));
        let (fault, why) = license::AuditEntry::first_fault(state.audit(0), before).unwrap_or_default();
        Ok(Response::new(VerifyAuditReply {
            first: meta.first_audit,
            last: meta.last_audit,
            head: hex::encode(meta.audit_head),
            fault,
            why: why.to_owned(),
        }))
    }

    async fn export(&self, request: Request<ExportAuditRequest>) -> Result<Response<Self::ExportStream>, Status> {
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
        Ok(Response::new(Box::pin(ReceiverStream::new(rx))))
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
