//! The way of a command: time passes, a repeated request gets its first outcome, the subject carries the command out,
//! and the audit log records it. Then each subject catches up on what time has made due, a few records at a time,
//! because nothing else may change the state.

mod audit;
mod products;

use crate::basics::{FORGET_PER_APPLY, MARKS_PER_APPLY, Millis, Reason, Refusal, VendorId, refuse};
use crate::command::{Command, Request, RequestId, RequestRecord, Stamp, former_commands};
use crate::frozen::options;
use crate::history::{AuditLine, check_access};
use crate::server::CLOCK_JUMP;
use crate::state::{Apply, Changes, Done, Outcome, RecordKey, State, TIME, UPKEEP, overridable};

impl Command {
    /// Whether it catches up on 10,000 records at once, which takes tens of milliseconds, and can come in large numbers.
    #[must_use]
    pub fn is_bulk(&self) -> bool {
        matches!(
            self.unconditional(),
            Self::ChangeGroup { .. }
                | Self::SetExternalMembers { .. }
                | Self::DeleteGroup { .. }
                | Self::ApplyRules { .. }
                | Self::PassTime
        )
    }
}

impl State {
    /// Carries out `request` at `stamp`, and adds the changed records to `changes`. It is deterministic: equal states
    /// and arguments give equal states and outcomes. A refused command changes only what time changes, the memory of
    /// administrative requests, an alert about a claimed device, and the request number of a product.
    ///
    /// A request whose id is still stored has its first outcome again; see [`State::answered`].
    pub fn apply(&mut self, stamp: Stamp, request: &Request, changes: &mut Changes) -> Outcome {
        let before = self.meta.now;
        let now = self.time_of(stamp);
        let mut apply = Apply { before, ..Apply::new(self, changes, TIME, now) };
        apply.take_time(stamp);
        apply.actor = &request.actor;
        let command = options::with_fields(&request.command);
        let outcome = apply.once(request.id, &command);
        let command = command.unconditional();
        let changes_nothing = matches!(
            command,
            Command::NoteAccess { .. }
                | Command::NoteGap { .. }
                | Command::NoteRejection { .. }
                | Command::NoteReclaim { .. }
                | Command::NoteAdvice { .. }
                | Command::NoteNeeds { .. }
                | Command::ConfirmTime { .. }
        );
        if request.actor != UPKEEP && !changes_nothing && !matches!(outcome, Outcome::Refused(_)) {
            apply.state.meta.changed = now.min(apply.now);
        }
        apply.actor = TIME;
        // After the command, so that a product that connects just in time is not marked or released.
        apply.end_borrowing();
        apply.end_claims();
        apply.mark_instances();
        apply.lapse_instances();
        apply.expire_past_waits();
        let is_bulk =
            command.is_bulk() || matches!(command, Command::UseDataVersion { .. } | Command::SetSettings { .. });
        let at_most = if is_bulk { BULK_PER_APPLY } else { MARKS_PER_APPLY };
        apply.regroup_instances(at_most);
        apply.charge_older_instances(at_most);
        apply.expire_demands(at_most);
        apply.forget_revoked();
        apply.forget_history();
        apply.expire_names(is_bulk);
        apply.settle_pools();
        apply.date_shortages();
        outcome
    }

    /// The state time for a command with this stamp.
    #[must_use]
    pub fn time_of(&self, stamp: Stamp) -> Millis {
        let skips_time = self.is_upgraded() && stamp.at > self.meta.now.plus(CLOCK_JUMP);
        let time = if !skips_time {
            stamp.at
        } else if stamp.at > stamp.wall.plus(CLOCK_JUMP) {
            // The command was on its way while the time was set back.
            stamp.wall
        } else {
            // The leader goes on trusting a clock that central has refuted.
            Millis(stamp.at.0.saturating_sub(self.meta.refuted))
        };
        time.max(self.meta.now)
    }

    /// Records the batch (term, node, number) of the next commands. Returns false and changes nothing if it does not
    /// come after the last one. Then it is a replay and must not be applied.
    pub fn admit_batch(&mut self, batch: (u64, u64, u64), changes: &mut Changes) -> bool {
        if batch <= self.meta.last_batch {
            return false;
        }
        if batch.0 > self.meta.last_batch.0 && !std::mem::replace(&mut self.meta.resuming, true) {
            self.meta.note_absence(self.meta.now);
        }
        self.meta.last_batch = batch;
        changes.insert(RecordKey::Meta);
        true
    }

    /// The outcome of the request `id` if it was made before. Another request with the same key is refused.
    #[must_use]
    pub fn answered(&self, id: &RequestId) -> Option<Outcome> {
        let known = self.requests.get(&id.key)?;
        if known.digest == id.digest {
            return Some(known.outcome.clone());
        }
        let message =
            "This request id was used for another request, and this one was not carried out; give each its own.";
        Some(Outcome::Refused(Refusal::new(Reason::RequestIdReused, message)))
    }
}

impl<'a> Apply<'a> {
    /// Carries out the request if it was not carried out before.
    fn once(&mut self, id: Option<RequestId>, command: &Command) -> Outcome {
        let Some(id) = id else { return self.audited(command) };
        if let Some(known) = self.state.answered(&id) {
            return known;
        }
        let outcome = self.audited(command);
        self.remember(id, &outcome);
        outcome
    }

    /// Carries out the command. Successful changes by administrators are recorded in the audit log.
    fn audited(&mut self, command: &Command) -> Outcome {
        // Before the command, because it may change the names.
        let line = self.audit_line(command.unconditional());
        let rule_events = self.state.rule_events(command.unconditional());
        let outcome = self.if_unchanged(command).unwrap_or_else(Outcome::Refused);
        self.settle_pools();
        if !matches!(outcome, Outcome::Refused(_)) {
            self.add_rule_events(rule_events);
            line.inspect(|(action, detail)| self.audit_each_line(action, detail));
        }
        outcome
    }

    fn audit_line(&self, command: &Command) -> Option<AuditLine> {
        overridable!(self.state, audit_line(self.state, self.actor, command));
        self.state.audit_line(self.actor, command)
    }

    fn if_unchanged(&mut self, mut command: &Command) -> Done {
        while let Command::IfUnchanged { record, command: inner } = command {
            if self.state.record(&record.key()).as_ref() != Some(record) {
                return Err(Refusal::changed());
            }
            command = inner;
        }
        overridable!(self.state, carry_out(self, command));
        self.carry_out(command)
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
            Command::Initialize { server_uid, administrator, data_version } => {
                self.initialize(server_uid, administrator, *data_version)
            }
            Command::SetSettings { settings } => self.set_settings(settings),
            Command::Resume { node_id, term, cause, planned, gap_ms } => {
                self.resume(*node_id, *term, cause, *planned, *gap_ms)
            }
            Command::DigestMark { .. } | Command::PassTime => Ok(Outcome::Done),
            Command::UseDataVersion { version } => self.use_data_version(*version),
            #[cfg(feature = "next")]
            Command::NoteUser { name, note } => self.note_user(name, note),
            Command::RaiseIncarnation => self.raise_incarnation(),
            Command::PutMember { member } => self.put_member(member),
            Command::RetireMember { node_id } => self.retire_member(*node_id),
            Command::RaiseAlert { alert } => self.raise_alert(alert),
            Command::ClearAlert { key } => self.clear_alert(key),
            Command::AcknowledgeAlert { key } => self.acknowledge_alert(key),
            Command::NoteGap { term, gap_ms } => self.note_gap(*term, *gap_ms),
            Command::NoteInterruption { node_id, term, cause, gap_ms } => {
                self.note_interruption(*node_id, *term, cause, *gap_ms)
            }
            Command::NoteUsedHosts { sightings } => self.note_used_hosts(sightings),
            Command::NoteAddresses { notes } => self.note_addresses(notes),
            Command::DismissStranded { instances } => self.dismiss_stranded(instances),
            Command::Advertise { node_id, address } => self.advertise(*node_id, address.as_deref()),
            Command::NoteEvent { event } => self.note_event(event),
            Command::NoteAccess { access } => check_access(access).map(|()| Outcome::Done),
            Command::CreateUser { user } => self.create_user(user),
            Command::RequestAccount(request) => self.request_account(VendorId::FIRST, request),
            Command::RequestVendorAccount { vendor, request } => self.request_account(*vendor, request),
            Command::SetVendor { vendor, name, root, url, adopted, root_hash } => {
                self.set_vendor(*vendor, name, root, url, adopted, *root_hash)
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
            Command::ActivateAccount { account, proofs, term_ends, .. }
            | Command::CompleteSync { account, proofs, term_ends, .. } => {
                self.take_response(*account, command, proofs, term_ends)
            }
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
            Command::CreateToken { .. } => self.create_token(command),
            Command::ExtendToken { token, days, max_uses } => self.extend_token(*token, *days, *max_uses),
            Command::NoteRejection { token, requester, host, address, user } => {
                self.note_rejection(*token, requester, host, address, user)
            }
            Command::RevokeToken { token } => self.revoke_token(*token),
            Command::BeginSync { account } => self.begin_sync(*account),
            Command::WantServerCertificate { names, csr, key } => self.want_server_certificate(names, csr, key),
            Command::KeepServerKey { key } => self.keep_server_key(key),
            Command::IssueRevocationList { number } => self.issue_revocation_list(*number),
            Command::SetBrowserCertificate { certificate } => self.set_browser_certificate(certificate.as_ref()),
            Command::RenewAccountKeys { account, keys } => self.renew_account_keys(*account, keys),
            Command::WantNewKeys => self.want_new_keys(),
            Command::BeginResealing { ca_link, .. } => match ca_link {
                Some(link) => self.rotate_with_link(link, command),
                None => self.begin_resealing(command),
            },
            Command::Reseal { secrets } => self.reseal(secrets),
            Command::EndResealing { key } => self.end_resealing(*key),
            Command::KeepAttestation { account, external_id, document } => {
                self.keep_attestation(*account, external_id, document)
            }
            Command::SetOfflinePeriod { account, days } => self.set_offline_period(*account, *days),
            Command::FailSync { account, seq, reason } => self.fail_sync(*account, *seq, reason),
            Command::Register { first_request, .. } => {
                let registered = self.register(command)?;
                Ok(self.after_registration(registered, first_request.as_deref()))
            }
            Command::RegisterRun { first_request, .. } => {
                let registered = self.register_run(command)?;
                Ok(self.after_registration(registered, first_request.as_deref()))
            }
            Command::Readmit { account, binding, .. } => match binding {
                Some(binding) => self.readmit_bound(*account, binding, command),
                None => self.readmit(command),
            },
            Command::Numbered { instance, number, digest, action, sender } => {
                self.take_sender(*instance, *number, sender, sender.host.as_deref())?;
                self.numbered(*instance, *number, digest, action, sender)
            }
            Command::EndLeases { term, silent } => self.end_leases(*term, silent),
            Command::CancelWait { instance } => self.cancel_wait(*instance),
            Command::FreeSeat { instance, license } => self.free_seat(*instance, *license),
            Command::FreeName { va, name } => self.free_name(*va, *name),
            Command::SetSeatRule { va, license, rule, name, count } => {
                self.set_rule((*va, *license), rule.generalized(name), *count)
            }
            Command::SetAllocationRule { va, license, kind, target, count } => {
                self.set_rule((*va, *license), (*kind, target.clone()), *count)
            }
            Command::ChangeGroup { va, name, add, remove, replace } => {
                self.change_group(*va, name, add, remove, *replace)
            }
            Command::SetExternalMembers { va, name, members } => self.set_external_members(*va, name, members),
            Command::DeleteGroup { group } => self.delete_group(*group),
            Command::LimitOverage { license, limit } => self.limit_overage(*license, *limit),
            Command::ApplyRules { changes } => self.apply_rules(changes),
            Command::NoteReclaim { instance, license } => self.note_reclaim(*instance, *license),
            Command::NoteAdvice { advice } => self.note_advice(advice),
            Command::NoteNeeds { needs } => self.note_needs(needs),
            Command::ShareDemand { vendor, is_shared } => self.share_demand(*vendor, *is_shared),
            Command::EraseUser { user, records, is_continued, hosts } => {
                self.erase_user(user, hosts, records, *is_continued)
            }
            Command::Report(report) => self.report(report),
            Command::RemoveReporter { account, udi } => self.remove_reporter(*account, udi),
            Command::CheckOldLicenses { account, old } => self.check_old_licenses(*account, old),
            Command::ConvertOldLicenses { account, old } => self.convert_old_licenses(*account, old),
            Command::RemoveInstance { instance } => {
                self.with_departure(*instance, |apply| apply.remove_instance(*instance))
            }
            Command::TransferInstance { instance, to } => {
                self.with_departure(*instance, |apply| apply.transfer_instance(*instance, *to))
            }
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
            Command::ConfirmTime { time, requested } => self.confirm_time(*time, *requested),
            Command::EnrolTotp { name, seed } => self.enrol_totp(name, seed),
            Command::UseTotp { name, id, step } => self.use_totp(name, *id, *step),
            Command::SetRecoveryCodes { name, hashes } => self.set_recovery_codes(name, hashes),
            Command::UseRecoveryCode { name, hash } => self.use_recovery_code(name, hash),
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
            Command::NoteDelivery { delivery, sent, progress } => {
                self.note_delivery(delivery, *sent, progress.as_deref())
            }
            Command::AdmitUser { user } => self.admit_user(user),
            Command::SkipIds { ids } => self.skip_ids(*ids),
            Command::IfUnchanged { .. } | former_commands!() => {
                Err(refuse(Reason::Invalid, "This form of a command is only for the logs of older releases."))
            }
        }
    }

    /// Stores the outcome for a repeated request, and removes the oldest: those that are too old or too many.
    fn remember(&mut self, id: RequestId, outcome: &Outcome) {
        let record = RequestRecord { key: id.key, digest: id.digest, at: self.now, outcome: outcome.clone() };
        self.state.requests.put(record, self.changes);
        self.state.index.requests.insert((self.now, id.key));
        for _ in 0..FORGET_PER_APPLY {
            let Some(&(at, oldest)) = self.state.index.requests.get_min() else { break };
            if self.state.requests.len() <= MAX_REQUESTS
                && at.plus(REQUEST_MEMORY + self.state.meta.unconfirmed) > self.now
            {
                break;
            }
            self.state.index.requests.remove(&(at, oldest));
            self.state.requests.remove(&oldest, self.changes);
        }
    }
}

/// The number of stored administrative requests, whose repeats have the first outcome…
pub const MAX_REQUESTS: usize = 10_000;
/// … and how long they are stored. No client repeats a request for so long.
pub const REQUEST_MEMORY: u64 = Millis::DAY;
/// Instances that get their new groups, and demands that expire, with a change of a group or on an idle server.
pub(crate) const BULK_PER_APPLY: usize = 10_000;
