//! What central does with a request.

use super::{Access, Record, Reply};
use crate::caller::Caller;
use crate::refusal::Result;
use crate::store::{CentralEvent, Change, Snapshot};

type Operation<'a> = Box<dyn FnOnce(&Snapshot, &Caller, &mut Change) -> Result<Reply> + 'a>;

/// The rights, the operation and the side effects of one request. Making a plan has no effect.
pub struct Plan<'a> {
    pub access: Access,
    pub only_reads: bool,
    /// The request is not one change, so a running central carries it out in steps, and `operation` only refuses.
    pub has_steps: bool,
    /// `None`: the request does not support `If-Match`.
    pub record: Option<Record>,
    operation: Operation<'a>,
    audit: Option<(&'static str, String)>,
    event: Option<CentralEvent>,
}

impl<'a> Plan<'a> {
    pub fn write<T: Into<Reply>>(
        access: Access,
        operation: impl FnOnce(&Snapshot, &Caller, &mut Change) -> Result<T> + 'a,
    ) -> Self {
        let operation: Operation =
            Box::new(|snapshot, caller, change| operation(snapshot, caller, change).map(T::into));
        Self { access, only_reads: false, has_steps: false, record: None, operation, audit: None, event: None }
    }

    pub fn read<T: Into<Reply>>(
        access: Access,
        operation: impl FnOnce(&Snapshot, &Caller, &mut Change) -> Result<T> + 'a,
    ) -> Self {
        Self::write(access, operation).dry_run(true)
    }

    /// A dry run only reads, so it need not wait for other changes, and what it writes is dropped.
    pub fn dry_run(self, is_dry_run: bool) -> Self {
        Self { only_reads: is_dry_run, ..self }
    }

    /// See [`Self::has_steps`].
    pub fn in_steps(self) -> Self {
        Self { has_steps: true, ..self }
    }

    /// Adds an entry to the audit log after each success. An operation that may change nothing writes its own entry.
    pub fn audit(self, action: &'static str, detail: impl Into<String>) -> Self {
        Self { audit: Some((action, detail.into())), ..self }
    }

    /// Announces an event if the request changes something. Its message is the first line of the reply.
    pub fn event(self, event: CentralEvent) -> Self {
        Self { event: Some(event), ..self }
    }

    /// Supports `If-Match` with the entity tag of this record.
    pub fn if_match(self, record: Record) -> Self {
        Self { record: Some(record), ..self }
    }

    /// The caller has checked [`Self::access`].
    pub fn run(self, snapshot: &Snapshot, caller: &Caller, change: &mut Change) -> Result<Reply> {
        if self.only_reads {
            // The change itself may be committed, to keep this reply for an idempotency key.
            return (self.operation)(snapshot, caller, &mut change.clone());
        }
        let last_audit = change.meta.last_audit;
        let reply = (self.operation)(snapshot, caller, change)?;
        if let Some((action, detail)) = self.audit {
            change.audit(action, &detail);
        }
        // A repeat has no entry in the audit log, and is no event.
        let has_changed = change.meta.last_audit > last_audit;
        if has_changed && let Some(event) = self.event {
            change.announce(completed(event, &reply));
        }
        Ok(reply)
    }
}

/// Adds what only the reply knows.
fn completed(event: CentralEvent, reply: &Reply) -> CentralEvent {
    let done: &str = match reply {
        Reply::Reach(reach) => &reach.done,
        Reply::Done(done) => done,
        _ => "",
    };
    CentralEvent { message: done.lines().next().unwrap_or_default().to_owned(), ..event }
}

impl CentralEvent {
    pub(super) fn of_kind(kind: &str) -> Self {
        Self { kind: kind.to_owned(), ..Self::default() }
    }

    pub(super) fn license_changed(smart_account: &str, virtual_account: &String) -> Self {
        Self::about("license-changed", smart_account, Some(virtual_account))
    }
}
