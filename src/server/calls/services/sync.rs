//! Synchronization with central.

use super::accounts::synchronization_status;
use super::{gone, page, usually_by};
use crate::service::{Call, Service};
use crate::view::{View, account_name, vendor_name};
use crate::{Imported, Permit};
use license::{Account, AccountId, AccountStatus, Action, Command, Millis, Schedule, State};
use net::{AdminError, Kind};
use proto::admin::{
    AccountRef, EntitlementChange, ExportRequestReply, ImportResponseReply, ImportResponseRequest, LaterChange,
    ListSynchronizationsReply, ListSynchronizationsRequest, ScheduleRequest, SyncEvery, Synchronization,
};
use proto::time;
use tonic::Request;
use upstream::schedule::Trigger;
use upstream::{Asked, Deadlines};

impl proto::calls::Sync for Service {
    async fn list(
        &self,
        request: Request<ListSynchronizationsRequest>,
    ) -> Result<ListSynchronizationsReply, AdminError> {
        let (call, mut asked) = Call::split(request)?;
        usually_by("account", &mut asked.sort);
        let state = self.state();
        let view = call.view(&state);
        let only = view.account_or_server(&std::mem::take(&mut asked.account))?.map(|account| account.id);
        let synchronizes = |account: &&Account| {
            let pending = matches!(account.status, AccountStatus::Requested | AccountStatus::Rejected);
            !pending && only.is_none_or(|only| only == account.id)
        };
        let rows = view.accounts().filter(synchronizes).map(|account| message(&state, account));
        let (accounts, total) = page(rows, &asked)?;
        Ok(ListSynchronizationsReply { accounts, total })
    }

    async fn show(&self, request: Request<AccountRef>) -> Result<Synchronization, AdminError> {
        let (call, asked) = Call::split(request)?;
        let state = self.state();
        let account = call.view(&state).account_for(Action::Look, &asked.account)?.0;
        Ok(message(&state, account))
    }

    async fn now(&self, request: Request<AccountRef>) -> Result<Synchronization, AdminError> {
        let (call, asked) = Call::split(request)?;
        let (account, permit) = synchronized(call.view(&self.state()), &asked.account)?;
        self.sync(&permit).sync_now(account, &call.caller.actor).await?;
        self.synchronization(account)
    }

    async fn schedule(&self, request: Request<ScheduleRequest>) -> Result<Synchronization, AdminError> {
        let (call, asked) = Call::split(request)?;
        let schedule = schedule(&asked)?;
        let (account, permit) = synchronized(call.view(&self.state()), &asked.account)?;
        self.change(&call, |_| Ok((permit, Command::SetSyncSchedule { account, schedule }))).await?;
        self.synchronization(account)
    }

    async fn export_request(&self, request: Request<AccountRef>) -> Result<ExportRequestReply, AdminError> {
        let (call, asked) = Call::split(request)?;
        let state = self.state();
        let (account, permit) = synchronized(call.view(&state), &asked.account)?;
        let Asked { seq, document } = self.sync(&permit).export_request(account, &call.caller.actor).await?;
        let document = String::from_utf8_lossy(&document).into_owned();
        let also_sent = !state.central_url(account).is_empty();
        let (account, number) = (account_name(&state, Some(account)), seq.unwrap_or_default());
        Ok(ExportRequestReply { account, number, document, also_sent })
    }

    async fn import_response(
        &self,
        request: Request<ImportResponseRequest>,
    ) -> Result<ImportResponseReply, AdminError> {
        let (call, ImportResponseRequest { account, document, dry_run }) = Call::split(request)?;
        let (document, actor) = (document.as_bytes(), &call.caller.actor);
        let permit = addressed(call.view(&self.state()), &account, document)?;
        let later_changes = self.sync(&permit).later_changes(document)?.into_iter().map(later_change).collect();
        let Imported { account, changes } = self.sync(&permit).import_response(document, dry_run, actor).await?;
        let account = account_name(&self.state(), Some(account));
        Ok(ImportResponseReply { account, changes: changes.into_iter().map(change).collect(), later_changes })
    }
}

impl Service {
    /// The answer to a change: the current synchronization status of the account.
    fn synchronization(&self, account: AccountId) -> Result<Synchronization, AdminError> {
        let state = self.state();
        let account = state.account(account).ok_or_else(|| gone("account"))?;
        Ok(message(&state, account))
    }
}

fn later_change(change: upstream::LaterChange) -> LaterChange {
    LaterChange {
        license: change.name,
        tag: change.tag,
        first_day: change.start.day(),
        last_day: change.end.map(Millis::last_day).unwrap_or_default(),
        purchased: change.purchased,
        purchased_after: change.purchased_after,
    }
}

/// The account to synchronize.
fn synchronized(view: View<'_>, name: &str) -> Result<(AccountId, Permit), AdminError> {
    view.account_for(Action::Synchronize, name).map(|(account, permit)| (account.id, permit))
}

/// Permits the import of a response for the account `name`, or, if it is empty, for the account in the response.
/// Everyone can write a response. So accounts that the caller does not see count as missing.
fn addressed(view: View<'_>, name: &str, response: &[u8]) -> Result<Permit, AdminError> {
    let named = if name.is_empty() { None } else { Some(synchronized(view, name)?) };
    view.caller.check_role(Action::Synchronize, view.state)?;
    let addressee = documents::addressee(response).map_err(|error| {
        AdminError::new(Kind::Invalid, "this is not a response from central, and nothing has changed")
            .because(error.to_string())
            .hint("import the file that central has made from the exported request")
    })?;
    let (account, permit) = named.map_or_else(|| synchronized(view, &addressee), Ok)?;
    match view.state.account(account).is_some_and(|account| account.name == addressee) {
        true => Ok(permit),
        false => Err(AdminError::new(Kind::Invalid, "the response is for another account, and nothing has changed")),
    }
}

/// The command checks whether the day and time exist.
fn schedule(asked: &ScheduleRequest) -> Result<Schedule, AdminError> {
    let minute = u16::try_from(asked.minute).unwrap_or(u16::MAX);
    let [weekday, day] = [asked.weekday, asked.day].map(|day| u8::try_from(day).unwrap_or(u8::MAX));
    match asked.every() {
        SyncEvery::Off => Ok(Schedule::Off),
        SyncEvery::Daily => Ok(Schedule::Daily { minute }),
        SyncEvery::Weekly => Ok(Schedule::Weekly { weekday, minute }),
        SyncEvery::Monthly => Ok(Schedule::Monthly { day, minute }),
        SyncEvery::Unspecified => {
            Err(AdminError::new(Kind::Invalid, "the schedule does not say how often to synchronize"))
        }
    }
}

fn change(change: license::EntitlementChange) -> EntitlementChange {
    EntitlementChange {
        license: change.name,
        tag: change.tag,
        new: change.new,
        purchased: change.purchased,
        purchased_after: change.purchased_after,
        in_use: change.in_use,
        // Counts are at most MAX_COUNT (2^40), so these casts are exact.
        balance_after: change.purchased_after as i64 - change.in_use as i64,
    }
}

fn message(state: &State, account: &Account) -> Synchronization {
    let sync = &account.sync;
    let (last_failure, last_failure_reason) = sync.last_failure.clone().unzip();
    // Until the account is registered, its exchanges with central are attempts to register.
    let registration_failure = (account.status == AccountStatus::Approved).then(|| account.status_reason.clone());
    let (next, trigger) = upstream::schedule::plan(state, account).unzip();
    Synchronization {
        account_id: account.id.0,
        vendor: vendor_name(state, account.id),
        account: account.name.clone(),
        smart_account: account.smart_account.clone(),
        virtual_account: account.virtual_account.clone(),
        number: sync.seq,
        outstanding: sync.outstanding.is_some(),
        last_success: time(sync.last_success),
        due: time(sync.due),
        status: synchronization_status(account).map(Into::into),
        last_failure: time(last_failure),
        last_failure_reason: last_failure_reason.or(registration_failure).unwrap_or_default(),
        schedule: sync.schedule.to_string(),
        next: time(next),
        next_reason: next_reason(state, account, trigger).to_owned(),
        proof_expires: time(Deadlines::of_account(state, account).proof_expires),
    }
}

fn next_reason(state: &State, account: &Account, trigger: Option<Trigger>) -> &'static str {
    match trigger {
        None => "",
        Some(_) if state.central_url(account.id).is_empty() => "will not run: central-url is not set",
        Some(_) if account.sync.outstanding.is_some() => "the open request is retried within 15 minutes",
        Some(trigger) => trigger.in_words(),
    }
}
