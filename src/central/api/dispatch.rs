//! The requests of people and programs to central. The command line, the pages and the REST API use the same ones. The
//! command line works directly on the store, or through the Unix socket in central's folder while `serve` runs.

use super::{
    AdminReply, AdminRequest, Reply, Request, answer_for, carry_out_once, check_rights, customer, if_match, operate,
    sales, shop, tidy_if_due,
};
use crate::access::{create_token, create_user, delete_user, list_tokens, list_users, revoke_token, set_password};
use crate::backups::back_up;
use crate::caller::Caller;
use crate::customers::{
    create_account, delete_account, delete_virtual_account, list_accounts, rename_account, rename_virtual_account,
};
use crate::events::{AuditCheck, events_after, list_audit, plain_events_after, verify_audit};
use crate::issuing::{show_issuing, use_issuing};
use crate::orders::{
    OldLicense, announce_ends, apply_order, due_ends, entitle, list_changes, order_book, set_old_license, set_policy,
    show_order, show_subscription,
};
use crate::refusal::{Result, refused};
use crate::servers::{
    approve_registration, create_registration, list_metered, list_registrations, list_servers, outdated_warning,
    readopt_server, release_account, revoke_registration, revoke_server, set_offline_terms,
};
use crate::service::Service;
use crate::store::{CentralEvent, Change, CustomerDetails, Snapshot, Window};
use documents::RefusalReason;

impl Service {
    /// Carries out a request. A change is committed together with its entry in the audit log.
    ///
    /// # Errors
    /// `Refused` if the request is wrong. All others are errors of central.
    pub fn request(&self, caller: &Caller, request: Request) -> Result<Reply> {
        check_rights(caller, &request)?;
        if request.only_reads() {
            let snapshot = current_snapshot(self)?;
            return execute(
                &snapshot,
                caller,
                request,
                &mut Change::new(snapshot.meta()?, snapshot.now, &caller.actor),
            );
        }
        if let Request::Admin(AdminRequest::Answer { document }) = request {
            let answer = answer_for(self, caller, document.as_bytes())?;
            return Ok(AdminReply::Document(String::from_utf8_lossy(&answer).into_owned()).into());
        }
        let _one_at_a_time = self.writer.lock();
        catch_up(self)?;
        let mut change = self.begin(&caller.actor)?;
        if let Request::Admin(AdminRequest::UseIssuing { number }) = request {
            return Ok(AdminReply::Done(use_issuing(self, number, change)?).into());
        }
        let reply = execute(&self.snapshot()?, caller, request, &mut change)?;
        if !change.is_empty() {
            self.finish(change)?;
        }
        Ok(reply)
    }

    /// [`Self::request`] for an [`AdminRequest`].
    ///
    /// # Errors
    /// `Refused` if the request is wrong. All others are errors of central.
    pub fn admin(&self, caller: &Caller, request: AdminRequest) -> Result<AdminReply> {
        self.request(caller, request.into())?.into_admin()
    }
}

pub fn execute(snapshot: &Snapshot, caller: &Caller, request: Request, change: &mut Change) -> Result<Reply> {
    match request {
        Request::Admin(request) => carry_out(snapshot, caller, request, change).map(Reply::Admin),
        Request::Customer(request) => customer(snapshot, caller, request, change),
        Request::ShowSubscription { order } => {
            Ok(AdminReply::Order(show_subscription(snapshot, caller, &order)?).into())
        }
        Request::EventFeed { after, limit } => events_after(snapshot, after, limit).map(Reply::EventFeed),
        Request::Keyed { key, request } => carry_out_once(snapshot, caller, &key, *request, change),
        Request::Conditional { tags, request } => if_match(snapshot, caller, &tags, *request, change),
    }
}

pub fn carry_out(
    snapshot: &Snapshot,
    caller: &Caller,
    request: AdminRequest,
    changes: &mut Change,
) -> Result<AdminReply> {
    use AdminRequest as R;
    let (line, event, audited) = (request.audit_line(), CentralEvent::of(&request), changes.meta.last_audit);
    let reply = match request {
        R::CreateAccount { smart_account, virtual_accounts } => {
            create_account(snapshot, &smart_account, &virtual_accounts, CustomerDetails::default(), changes)
                .map(AdminReply::Done)
        }
        R::RenameAccount { smart_account, name } => {
            rename_account(snapshot, &smart_account, &name, changes).map(AdminReply::Done)
        }
        R::DeleteAccount { smart_account } => delete_account(snapshot, &smart_account, changes).map(AdminReply::Done),
        R::RenameVirtualAccount { smart_account, virtual_account, name } => {
            rename_virtual_account(snapshot, (&smart_account, &virtual_account), &name, changes).map(AdminReply::Done)
        }
        R::DeleteVirtualAccount { smart_account, virtual_account } => {
            delete_virtual_account(snapshot, &smart_account, &virtual_account, changes).map(AdminReply::Done)
        }
        R::ListAccounts => {
            Ok(AdminReply::Accounts(list_accounts(snapshot, caller.smart_account.as_deref(), Window::ALL)?.rows))
        }
        R::Sales(asked) => sales(snapshot, caller, asked, changes),
        R::Entitle(request) => entitle(snapshot, request.into(), changes).map(AdminReply::Done),
        R::SetLicense(asked) => entitle(snapshot, asked, changes).map(AdminReply::Done),
        R::Order(asked) => apply_order(snapshot, asked.into(), changes).map(AdminReply::Order),
        R::PreviewOrder(asked) => apply_order(snapshot, asked.into(), &mut changes.clone()).map(AdminReply::Order),
        R::Book(booking) => apply_order(snapshot, booking, changes).map(AdminReply::Order),
        R::ShowOrder { order } => show_order(snapshot, caller, &order, changes.now).map(AdminReply::Order),
        R::OrderBook(wanted) => order_book(snapshot, caller, &wanted, changes.now).map(AdminReply::OrderBook),
        R::Once { key, request } => carry_out_once(snapshot, caller, &key, (*request).into(), changes)?.into_admin(),
        R::Metered => Ok(AdminReply::Metered(list_metered(snapshot, caller, Window::ALL)?.rows)),
        R::SetOldLicense(asked) => set_old_license(snapshot, asked, changes).map(AdminReply::Done),
        R::OldLicenses => Ok(AdminReply::OldLicenses(snapshot.scan(&[OldLicense::TABLE])?)),
        R::SetPolicy(asked) => set_policy(snapshot, asked, changes).map(AdminReply::Done),
        R::Orders { smart_account, virtual_account, tag, limit } => {
            let wanted = (smart_account.as_deref(), virtual_account.as_deref(), tag.as_deref());
            list_changes(snapshot, caller, wanted, limit).map(AdminReply::Orders)
        }
        R::CreateRegistration { smart_account, virtual_account, id, key, days } => {
            create_registration(snapshot, (&smart_account, &virtual_account), id, key, days, changes)
                .map(AdminReply::Done)
        }
        R::ListRegistrations => Ok(AdminReply::Registrations(list_registrations(snapshot, None, Window::ALL)?.rows)),
        R::ApproveRegistration { id } => approve_registration(snapshot, &id, changes).map(AdminReply::Done),
        R::RevokeRegistration { id } => revoke_registration(snapshot, &id, changes).map(AdminReply::Done),
        R::ListServers { closed } => Ok(AdminReply::Servers(list_servers(snapshot, caller, closed, Window::ALL)?.rows)),
        R::Readopt { server, copy } => {
            readopt_server(snapshot, &server, copy.as_deref(), changes).map(AdminReply::Done)
        }
        R::Revoke { server } => revoke_server(snapshot, &server, changes).map(AdminReply::Done),
        R::Release { server, account } => release_account(snapshot, &server, &account, changes).map(AdminReply::Done),
        R::SetOfflineTerms { smart_account, virtual_account, terms } => {
            set_offline_terms(snapshot, (&smart_account, &virtual_account), &terms, changes).map(AdminReply::Done)
        }
        R::CheckResponse { document } => {
            Ok(AdminReply::Done(outdated_warning(snapshot, caller, document.as_bytes())?.unwrap_or_default()))
        }
        R::Events => plain_events_after(snapshot, 0, u64::MAX).map(AdminReply::Events),
        R::Shop(asked) => shop(snapshot, caller, asked, changes),
        R::CreateUser { name, smart_account, password_hash, must_change } => {
            create_user(snapshot, &name, smart_account, password_hash, must_change, changes).map(AdminReply::Done)
        }
        R::ListUsers => list_users(snapshot).map(AdminReply::Users),
        R::SetPassword { name, password_hash, must_change } => {
            set_password(snapshot, &name, password_hash, must_change, changes).map(AdminReply::Done)
        }
        R::DeleteUser { name } => delete_user(snapshot, &name, changes).map(AdminReply::Done),
        R::CreateToken { id, description, smart_account, hash } => {
            create_token(snapshot, &id, description, smart_account, hash, false, changes).map(AdminReply::Done)
        }
        R::CreateBillingToken { id, description, hash } => {
            create_token(snapshot, &id, description, None, hash, true, changes).map(AdminReply::Done)
        }
        R::ListTokens => list_tokens(snapshot).map(AdminReply::Tokens),
        R::RevokeToken { id } => revoke_token(snapshot, &id, changes).map(AdminReply::Done),
        R::Operate(asked) => operate(snapshot, asked, changes),
        R::VerifyAudit => {
            let AuditCheck { first, last, head, fault, why } = verify_audit(snapshot)?;
            Ok(AdminReply::AuditVerdict { first, last, head, fault, why })
        }
        R::Audit { after } => list_audit(snapshot, after).map(AdminReply::Audit),
        R::BackUp { to } => back_up(snapshot, &to).map(AdminReply::Done),
        R::ShowIssuing => show_issuing(snapshot).map(AdminReply::Issuing),
        R::UseIssuing { .. } | R::Answer { .. } => {
            Err(refused(RefusalReason::Invalid, "this request takes no Idempotency-Key"))
        }
    }?;
    if let Some((action, detail)) = line {
        changes.audit(action, &detail);
    }
    // A repeat or a preview has no entry in the audit log, and is no event.
    if let Some(event) = event.filter(|_| changes.meta.last_audit > audited) {
        changes.announce(event.with(&reply));
    }
    Ok(reply)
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
