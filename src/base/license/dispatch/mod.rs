//! The only code that changes the state. It first checks a command, then carries it out completely.

mod audit;

pub use audit::{AuditEntry, BACKUP_SAVED, CLUSTER_OPERATION, DRILL_PASSED};

use crate::accounts::{Account, AccountStatus, VirtualAccount};
use crate::basics::{
    AccountId, BULK_PER_APPLY, FORGET_PER_APPLY, LicenseId, MARKS_PER_APPLY, MAX_NAME, MAX_REQUESTS, MAX_TEXT, Millis,
    Outcome, REQUEST_MEMORY, Reason, Refusal, VendorId, VirtualAccountId, inputs,
};
use crate::command::{Command, Proofs, Request, RequestId, Stamp};
use crate::server::RequestRecord;
use crate::state::{Changes, RecordKey, State};
use smallvec::SmallVec;
use std::sync::Arc;

/// The result of a command inside this crate. All checks come before the first change, so a refusal changes nothing.
/// The only exceptions are the alert about a claimed device, and the removal of a copied product instance.
pub(crate) type Done = Result<Outcome, Refusal>;

/// The actor of changes that are caused by time.
pub(crate) const TIME: &str = "time";
/// The actor of changes that the cluster makes for itself. They are not important for users.
pub const UPKEEP: &str = "cluster";

/// Most products use at most this many licenses. Lists of this length need no allocation.
pub(crate) const FEW: usize = 4;

/// The command that is being carried out.
pub(crate) struct Apply<'a> {
    pub state: &'a mut State,
    pub changes: &'a mut Changes,
    /// The actor for events. [`TIME`] for changes that are caused by time.
    pub actor: &'a str,
    /// The state time of this command, and the one before it.
    pub now: Millis,
    pub before: Millis,
    /// Pools that have changed and are not settled yet ([`Apply::settle_pools`]).
    pub unsettled: SmallVec<[(VirtualAccountId, LicenseId); FEW]>,
    /// The changed pools with a shortage; see [`Apply::date_shortages`].
    pub short: Vec<(VirtualAccountId, LicenseId)>,
    /// The ends of terms that the changed pools have just learned of. A new shortage dates from them.
    pub ended: Vec<(VirtualAccountId, LicenseId, Millis)>,
    /// The licenses that were just granted, if they can take substitutes from others.
    pub taken: Vec<(VirtualAccountId, LicenseId)>,
    /// See [`Command::WithSource`].
    pub source: Option<String>,
    /// See [`Command::WithHost`].
    pub host: Option<Arc<str>>,
    /// See [`Command::Enforcing`].
    pub enforces: bool,
    /// See [`Command::WithoutExpiry`].
    pub without_expiry: bool,
}

impl State {
    /// Carries out `request` at `stamp`, and adds the changed records to `changes`. It is deterministic: equal states
    /// and arguments give equal states and outcomes. A refused command changes only what time changes, the memory of
    /// administrative requests, an alert about a claimed device, and the request number of a product.
    ///
    /// A request whose id is still stored has its first outcome again; see [`State::answered`].
    pub fn apply(&mut self, stamp: Stamp, request: &Request, changes: &mut Changes) -> Outcome {
        let before = self.meta.now;
        let now = before.max(stamp.at);
        let mut apply = Apply { before, ..Apply::new(self, changes, TIME, now) };
        apply.changes.insert(RecordKey::Meta);
        apply.take_time(stamp);
        apply.actor = &request.actor;
        let outcome = apply.once(request);
        let changes_nothing = matches!(
            request.command,
            Command::NoteAccess { .. }
                | Command::NoteGap { .. }
                | Command::NoteRejection { .. }
                | Command::NoteReclaim { .. }
                | Command::NoteAdvice { .. }
        );
        if request.actor != UPKEEP && !changes_nothing && !matches!(outcome, Outcome::Refused(_)) {
            apply.state.meta.changed = now;
        }
        apply.actor = TIME;
        // After the command, so that a product that connects just in time is not marked or released.
        apply.end_borrowing();
        apply.end_claims();
        apply.mark_instances();
        apply.lapse_instances();
        apply.expire_past_waits();
        let is_bulk = matches!(
            request.command,
            Command::ChangeGroup { .. }
                | Command::DeleteGroup { .. }
                | Command::ApplyRules { .. }
                | Command::UseDataVersion { .. }
                | Command::PassTime
        ) || (matches!(request.command, Command::SetSettings { .. }) && apply.state.has_rule_files());
        let at_most = if is_bulk { BULK_PER_APPLY } else { MARKS_PER_APPLY };
        apply.regroup_instances(at_most);
        apply.expire_demands(at_most);
        apply.forget_revoked();
        apply.forget_history();
        apply.settle_pools();
        apply.date_shortages();
        outcome
    }
}

impl<'a> Apply<'a> {
    pub fn new(state: &'a mut State, changes: &'a mut Changes, actor: &'a str, now: Millis) -> Self {
        Self {
            state,
            changes,
            actor,
            now,
            before: now,
            unsettled: SmallVec::new(),
            short: Vec::new(),
            ended: Vec::new(),
            taken: Vec::new(),
            source: None,
            host: None,
            enforces: false,
            without_expiry: false,
        }
    }

    /// Carries out the request if it was not carried out before.
    fn once(&mut self, request: &Request) -> Outcome {
        let Some(id) = request.id else { return self.audited(&request.command) };
        if let Some(known) = self.state.answered(&id) {
            return known;
        }
        let outcome = self.audited(&request.command);
        self.remember(id, &outcome);
        outcome
    }

    /// Carries out the command. Successful changes by administrators are recorded in the audit log.
    fn audited(&mut self, command: &Command) -> Outcome {
        // Before the command, because it may change the names.
        let line = self.state.audit_line(self.actor, command);
        let rule_events = self.state.rule_events(command);
        let outcome = self.carry_out(command).unwrap_or_else(Outcome::Refused);
        self.settle_pools();
        if !matches!(outcome, Outcome::Refused(_)) {
            self.add_rule_events(rule_events);
        }
        if let Some((action, detail)) = line
            && !matches!(outcome, Outcome::Refused(_))
        {
            // Each changed setting has its own entry, and a long change has several.
            let entries = if self.state.data_version() >= 2 { usize::MAX } else { 1 };
            detail.splitn(entries, '\n').for_each(|detail| self.audit(action, detail));
        }
        outcome
    }

    pub fn carry_out(&mut self, command: &Command) -> Done {
        let always = matches!(
            command,
            Command::Initialize { .. } | Command::Resume { .. } | Command::DigestMark { .. } | Command::PassTime
        );
        if !always && !self.state.is_initialized() {
            return Err(refuse(Reason::NotInitialized, "This server is not initialised; run `licraft init` first."));
        }
        match command {
            Command::Initialize { server_uid, administrator } => self.initialize(server_uid, administrator),
            Command::SetSettings { settings } => self.set_settings(settings),
            Command::Resume { node_id, term, cause, planned, gap_ms } => {
                self.resume(*node_id, *term, cause, *planned, *gap_ms)
            }
            Command::DigestMark { .. } | Command::PassTime => Ok(Outcome::Done),
            Command::UseDataVersion { version } => {
                let lost = self.state.events_lost();
                let done = self.use_data_version(*version);
                self.state.meta.events_lost = lost.filter(|_| self.state.has_orders());
                done
            }
            #[cfg(feature = "next")]
            Command::NoteUser { name, note } => self.note_user(name, note),
            Command::RaiseIncarnation => self.raise_incarnation(),
            Command::PutMember { member } => self.put_member(member),
            Command::RetireMember { node_id } => self.retire_member(*node_id),
            Command::RaiseAlert { alert } => self.raise_alert(alert),
            Command::ClearAlert { key } => self.clear_alert(key),
            Command::AcknowledgeAlert { key } => self.acknowledge_alert(key),
            Command::NoteGap { term, gap_ms } => self.note_gap(*term, *gap_ms),
            Command::NoteEvent { event } => self.note_event(event),
            Command::NoteAccess { access } => inputs::access(access).map(|()| Outcome::Done),
            Command::CreateUser { user } => self.create_user(user),
            Command::RequestAccount(request) => self.request_account(VendorId::FIRST, request),
            Command::RequestVendorAccount { vendor, request } => self.request_account(*vendor, request),
            Command::SetVendor { vendor, name, root, url, adopted } => {
                self.set_vendor(*vendor, name, root, url, adopted)
            }
            Command::RemoveVendor { vendor } => self.remove_vendor(*vendor),
            Command::CorrectAccount { account, smart_account, virtual_account, code } => {
                self.correct_account(*account, smart_account, virtual_account, code.as_ref())
            }
            Command::ReconnectAccount { account, smart_account, virtual_account, code } => {
                self.reconnect_account(*account, smart_account, virtual_account, code)
            }
            Command::SetCentralNames { account, smart_account, virtual_account } => {
                self.set_central_names(*account, smart_account, virtual_account)
            }
            Command::FailRegistration { account, reason } => self.fail_registration(*account, reason),
            Command::ApproveAccount { account, keys } => self.approve_account(*account, keys),
            Command::RejectAccount { account, reason } => self.reject_account(*account, reason),
            Command::ActivateAccount { .. } | Command::CompleteSync { .. } => {
                self.take_response(command, &Proofs::default())
            }
            Command::WithProofs { proofs, command } => self.take_response(command, proofs),
            Command::SetContact { account, contact } => self.set_contact(*account, contact),
            Command::DeactivateAccount { account, reason } => self.deactivate_account(*account, reason),
            Command::ReactivateAccount { account } => self.reactivate_account(*account),
            Command::DeleteAccount { account } => self.delete_account(*account),
            Command::CloseAccount { account } => self.close_account(*account),
            Command::AbandonAccount { account } => self.abandon_account(*account),
            Command::CreateVirtualAccount { account, name } => self.create_virtual_account(*account, name),
            Command::RenameVirtualAccount { va, name } => self.rename_virtual_account(*va, name),
            Command::DeleteVirtualAccount { va } => self.delete_virtual_account(*va),
            Command::TransferLicense { license, from, to, quantity } => {
                self.transfer_license(*license, *from, *to, *quantity, None)
            }
            Command::TransferTerms { license, from, to, quantity, start } => {
                self.transfer_license(*license, *from, *to, *quantity, Some(*start))
            }
            Command::CreateToken { .. } => self.create_token(command, false),
            Command::ForJobs { command } => self.create_token(command, true),
            Command::WithoutExpiry { command } => {
                self.without_expiry = true;
                self.carry_out(command)
            }
            Command::ExtendToken { token, days, max_uses } => self.extend_token(*token, *days, *max_uses),
            Command::NoteRejection { token, requester } => self.note_rejection(*token, requester),
            Command::RevokeToken { token } => self.revoke_token(*token),
            Command::BeginSync { account } => self.begin_sync(*account),
            Command::WantServerCertificate { names, csr, key } => self.want_server_certificate(names, csr, key),
            Command::KeepServerKey { key } => self.keep_server_key(key),
            Command::IssueRevocationList { number } => self.issue_revocation_list(*number),
            Command::SetBrowserCertificate { certificate } => self.set_browser_certificate(certificate.as_ref()),
            Command::RenewAccountKeys { account, keys } => self.renew_account_keys(*account, keys),
            Command::WantNewKeys => self.want_new_keys(),
            Command::BeginResealing { .. } => self.begin_resealing(command),
            Command::Reseal { secrets } => self.reseal(secrets),
            Command::EndResealing { key } => self.end_resealing(*key),
            Command::SetOfflinePeriod { account, days } => self.set_offline_period(*account, *days),
            Command::FailSync { account, seq, reason } => self.fail_sync(*account, *seq, reason),
            Command::Register { .. } => self.register(command),
            Command::Readmit { .. } => self.readmit(command),
            Command::Numbered { instance, number, digest, action, sender } => {
                self.numbered(*instance, *number, digest, action, sender)
            }
            Command::EndLeases { term, silent } => self.end_leases(*term, silent),
            Command::CancelWait { instance } => self.cancel_wait(*instance),
            Command::FreeSeat { instance, license } => self.free_seat(*instance, *license),
            Command::SetSeatRule { va, license, rule, name, count } => {
                self.set_rule((*va, *license), rule.generalized(name), *count)
            }
            Command::SetAllocationRule { va, license, kind, target, count } => {
                self.set_rule((*va, *license), (*kind, target.clone()), *count)
            }
            Command::ChangeGroup { va, name, add, remove, replace } => {
                self.change_group(*va, name, add, remove, *replace)
            }
            Command::DeleteGroup { group } => self.delete_group(*group),
            Command::LimitOverage { license, limit } => self.limit_overage(*license, *limit),
            Command::WithHolder { user, group, command } => self.create_token_for(user, *group, command),
            Command::Enforcing { command } => {
                self.enforces = true;
                self.carry_out(command)
            }
            Command::WithSource { address, command } => {
                inputs::text("address", address, MAX_NAME)?;
                self.source = Some(address.clone());
                self.carry_out(command)
            }
            Command::WithHost { host, command } => {
                inputs::text("host", host, MAX_TEXT)?;
                self.host = Some(host.as_str().into());
                self.carry_out(command)
            }
            Command::ApplyRules { changes } => self.apply_rules(changes),
            Command::NoteReclaim { instance, license } => self.note_reclaim(*instance, *license),
            Command::NoteAdvice { advice } => self.note_advice(advice),
            Command::Report(report) => self.report(report),
            Command::RemoveReporter { account, udi } => self.remove_reporter(*account, udi),
            Command::CheckOldLicenses { account, old } => self.check_old_licenses(*account, old),
            Command::ConvertOldLicenses { account, old } => self.convert_old_licenses(*account, old),
            Command::RemoveInstance { instance } => self.remove_instance(*instance),
            Command::TransferInstance { instance, to } => self.transfer_instance(*instance, *to),
            Command::SetLocation { instance, location } => self.set_location(*instance, location),
            Command::SetSyncSchedule { account, schedule } => self.set_sync_schedule(*account, *schedule),
            Command::ChangeUser { name, change } => self.change_user(name, change),
            Command::DeleteUser { name } => self.delete_user(name),
            Command::BeginSession { id, user, source } => self.begin_session(id, user, source),
            Command::TouchSession { id } => self.touch_session(id),
            Command::EndSession { id } => self.end_session(id),
            Command::CreateApiClient { .. } => self.create_api_client(command),
            Command::RevokeApiClient { id } => self.revoke_api_client(id),
            Command::AcceptClock { time } => self.accept_clock(*time),
            Command::EnrolTotp { name, seed } => self.enrol_totp(name, seed),
            Command::UseTotp { name, id, step } => self.use_totp(name, *id, *step),
            Command::ResetTotp { name } => self.reset_totp(name),
            Command::EndSessions { name } => self.end_sessions_by_hand(name),
            Command::LabelLicense { license, add, remove } => self.label_license(*license, add, remove),
            Command::CreateAdminIdentity { name, role, key_hash, expires } => {
                self.create_admin_identity(name, *role, *key_hash, *expires)
            }
            Command::RevokeAdminIdentity { name } => self.revoke_admin_identity(name),
            Command::SetPreferences { name, preferences } => self.set_preferences(name, preferences),
            Command::EndCluster { node_id } => self.end_cluster(*node_id),
            Command::SetReceiver { receiver } => self.set_receiver(receiver),
            Command::DeleteReceiver { name } => self.delete_receiver(name),
            Command::NoteDelivery { delivery, sent } => self.note_delivery(delivery, *sent),
            Command::AdmitUser { user } => self.admit_user(user),
            Command::SkipIds { ids } => self.skip_ids(*ids),
            Command::IfUnchanged { record, .. } if self.state.record(&record.key()).as_ref() != Some(&**record) => {
                Err(Refusal::changed())
            }
            Command::IfUnchanged { command, .. } => self.carry_out(command),
        }
    }

    /// Stores the outcome for a repeated request, and removes the oldest: those that are too old or too many.
    fn remember(&mut self, id: RequestId, outcome: &Outcome) {
        let record = RequestRecord { key: id.key, digest: id.digest, at: self.now, outcome: outcome.clone() };
        self.state.requests.insert(id.key, Arc::new(record));
        self.state.index.requests.insert((self.now, id.key));
        self.changes.insert(RecordKey::Request(id.key));
        for _ in 0..FORGET_PER_APPLY {
            let Some(&(at, oldest)) = self.state.index.requests.get_min() else { break };
            if self.state.requests.len() <= MAX_REQUESTS && at.plus(REQUEST_MEMORY) > self.now {
                break;
            }
            self.state.index.requests.remove(&(at, oldest));
            self.state.requests.remove(&oldest);
            self.changes.insert(RecordKey::Request(oldest));
        }
    }

    /// Returns a new id that was never used before.
    pub fn next_id(&mut self) -> u64 {
        self.state.meta.last_id += 1;
        self.state.meta.last_id
    }

    pub fn account(&self, id: AccountId) -> Result<&Account, Refusal> {
        self.state.account(id).ok_or_else(|| refuse(Reason::NotFound, format!("There is no account {id}.")))
    }

    pub fn active_account(&self, id: AccountId) -> Result<&Account, Refusal> {
        let account = self.account(id)?;
        if account.status != AccountStatus::Active {
            let message = format!("Account \"{}\" is {}, not active.", account.name, account.status);
            return Err(refuse(Reason::AccountInactive, message));
        }
        Ok(account)
    }

    pub fn va(&self, id: VirtualAccountId) -> Result<&VirtualAccount, Refusal> {
        let missing = || refuse(Reason::NotFound, format!("There is no virtual account {id}."));
        self.state.virtual_account(id).ok_or_else(missing)
    }

    /// Changes an account. The caller has checked that it exists.
    pub fn change_account(&mut self, id: AccountId, change: impl FnOnce(&mut Account)) {
        if let Some(account) = self.state.accounts.get_mut(&id) {
            let account = Arc::make_mut(account);
            let watched = account.sync.watched();
            change(account);
            self.state.index.move_sync(id, watched, account.sync.watched());
            self.changes.insert(RecordKey::Account(id));
        }
    }

    pub fn change_va(&mut self, id: VirtualAccountId, change: impl FnOnce(&mut VirtualAccount)) {
        if let Some(va) = self.state.virtual_accounts.get_mut(&id) {
            change(Arc::make_mut(va));
            self.changes.insert(RecordKey::VirtualAccount(id));
        }
    }
}

/// A refusal with its message.
pub(crate) fn refuse(reason: Reason, message: impl Into<String>) -> Refusal {
    Refusal::new(reason, message)
}

pub(crate) fn at(field: &'static str) -> impl Fn(Refusal) -> Refusal {
    move |refusal| refusal.at(field)
}
