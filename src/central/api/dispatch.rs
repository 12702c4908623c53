//! The requests of people and programs to central. The command line, the pages and the REST API use the same ones. The
//! command line works directly on the store, or through the Unix socket in central's folder while `serve` runs.

use super::access::check_catalog_access;
use super::{Reply, Request, answer_for, tidy_if_due};
use crate::caller::Caller;
use crate::issuing::use_issuing;
use crate::refusal::Result;
use crate::sales::{announce_ends, due_ends};
use crate::service::Service;
use crate::store::{Change, Snapshot};

impl Service {
    /// Carries out a request. A change is committed together with its entry in the audit log.
    ///
    /// # Errors
    /// `Refused` if the request is wrong. All others are errors of central.
    pub fn request(&self, caller: &Caller, request: Request) -> Result<Reply> {
        let plan = request.plan_by_name();
        plan.access.check(caller)?;
        if plan.only_reads {
            let snapshot = current_snapshot(self)?;
            return plan.run(&snapshot, caller, &mut Change::new(snapshot.meta()?, snapshot.now, &caller.actor));
        }
        if let Request::Answer { document } = &request {
            let answer = answer_for(self, caller, document.as_bytes())?;
            return Ok(Reply::Document(String::from_utf8_lossy(&answer).into_owned()));
        }
        let _one_at_a_time = self.writer.lock();
        catch_up(self)?;
        let mut change = self.begin(&caller.actor)?;
        if let Request::UseIssuing { number } = request {
            return Ok(Reply::Done(use_issuing(self, number, change)?));
        }
        let reply = plan.run(&self.snapshot()?, caller, &mut change)?;
        check_catalog_access(caller, &change)?;
        if !change.is_empty() {
            self.finish(change)?;
        }
        Ok(reply)
    }
}

/// Does the work that time has made due. It runs before requests, because a central that only answers files has no
/// timer. The caller must hold `writer`.
pub fn catch_up(service: &Service) -> Result<()> {
    tidy_if_due(service)?;
    let snapshot = service.snapshot()?;
    if due_ends(&snapshot)?.is_empty() {
        return Ok(());
    }
    let mut change = service.begin("")?;
    announce_ends(&snapshot, &mut change)?;
    service.finish(change)
}

/// A snapshot after the due work. A change that is in progress has just done that work, so this never waits for one.
pub fn current_snapshot(service: &Service) -> Result<Snapshot> {
    if let Some(_one_at_a_time) = service.writer.try_lock() {
        catch_up(service)?;
    }
    service.snapshot()
}
