//! The licenses that central has sold to an account: their policies, terms and proofs.

use crate::accounts::AccountStatus;
use crate::alerts::AlertKind;
use crate::basics::{AccountId, LicenseId, Millis, Reason, Refusal, VirtualAccountId, inputs, refuse};
use crate::command::Command;
use crate::messages::EventValues;
use crate::pools::substitution_groups;
use crate::state::{Apply, Done, Outcome, State};
use crate::synchronization::SYNC_DUE;
use crate::terms::{
    Entitlement, License, MAX_LICENSES_PER_ACCOUNT, MAX_OPEN_TERMS, Proofs, Term, TermEnds, check_entitlements,
    check_proofs, check_term_ends, normal, share_terms,
};
use std::collections::BTreeMap;
use std::sync::Arc;

impl Apply<'_> {
    pub fn check_entitlements(&self, id: AccountId, entitlements: &[Entitlement]) -> Result<(), Refusal> {
        check_entitlements(entitlements, MAX_OPEN_TERMS)?;
        let known = self.state.licenses(id).count();
        let new = entitlements.iter().filter(|e| self.state.license_by_tag(id, &e.tag).is_none()).count();
        if known + new > MAX_LICENSES_PER_ACCOUNT {
            let message =
                format!("The account would know {} licenses; at most {MAX_LICENSES_PER_ACCOUNT}.", known + new);
            return Err(refuse(Reason::Limit, message));
        }
        Ok(())
    }

    /// Sets the purchased terms of the account. Licenses that are not named no longer have any.
    pub fn set_entitlements(&mut self, id: AccountId, entitlements: &[Entitlement], last_sync: Millis) {
        let revisions: BTreeMap<_, _> = self.state.licenses(id).map(|license| (license.id, license.revision)).collect();
        for entitlement in entitlements {
            self.intern_license(id, entitlement);
        }
        let released = self.regroup(id);
        let terms: BTreeMap<&str, &Vec<Term>> = entitlements.iter().map(|e| (e.tag.as_str(), &e.terms)).collect();
        let licenses = self.state.licenses(id);
        let shares: Vec<(LicenseId, Vec<Term>)> = licenses
            .map(|l| (l.id, terms.get(l.tag.as_str()).map(|t| normal(t.to_vec())).unwrap_or_default()))
            .collect();
        for (license, terms) in shares {
            self.replace_terms(id, license, last_sync, |state, held| share_terms(state, held, terms));
        }
        self.former_graces.clear();
        self.substitute_anew(id, &released);
        let changed = self.state.licenses(id).filter(|license| revisions.get(&license.id) != Some(&license.revision));
        let tags: Vec<_> = changed.map(|license| license.tag.clone()).collect();
        self.forget_denials(id, &tags);
    }

    /// Connects the account's licenses by their current rules. Returns the licenses that were connected before.
    fn regroup(&mut self, id: AccountId) -> Vec<LicenseId> {
        let licenses: Vec<&License> = self.state.licenses(id).collect();
        let groups = substitution_groups(licenses.iter().copied());
        let known = &self.state.index.groups;
        let before: Vec<LicenseId> = licenses.iter().map(|l| l.id).filter(|id| known.contains_key(id)).collect();
        for license in &before {
            self.state.index.groups.remove(license);
        }
        self.state.index.groups.extend(groups);
        before
    }

    /// Calculates loans by the current rules. Licenses in `released` may have no rule any more.
    pub fn substitute_anew(&mut self, id: AccountId, released: &[LicenseId]) {
        let groups = &self.state.index.groups;
        let mut sets: Vec<Arc<[LicenseId]>> =
            self.state.licenses(id).filter_map(|l| groups.get(&l.id).cloned()).collect();
        sets.extend(released.iter().filter(|id| !groups.contains_key(*id)).map(|id| Arc::from([*id])));
        sets.sort_unstable();
        sets.dedup();
        if sets.is_empty() {
            return;
        }
        let vas: Vec<VirtualAccountId> = self.state.virtual_accounts(id).map(|va| va.id).collect();
        for va in vas {
            sets.iter().for_each(|group| self.substitute(va, group));
        }
    }

    fn intern_license(&mut self, account: AccountId, entitlement: &Entitlement) {
        let Entitlement { tag, name, export_controlled, covered_by, policy, .. } = entitlement.clone();
        let known = self.state.license_by_tag(account, &tag).cloned();
        let old =
            known.clone().unwrap_or_else(|| License { id: LicenseId(self.next_id()), account, ..License::default() });
        let ends = self.term_ends.remove(&tag).unwrap_or_default();
        let mut license = License { tag, name, export_controlled, covered_by, policy, ends, ..old };
        if known.as_ref() != Some(&license) {
            // Other ends can move the day on which products stop, so that day counts as not announced.
            let announced = |known: &License| if known.ends == license.ends { known.policy.grace() } else { 0 };
            self.former_graces.extend(known.map(|known| (known.id, announced(&known))));
            license.revision += 1;
            self.state.index.licenses.entry(account).or_default().insert(license.tag.clone(), license.id);
            self.put_license(license);
        }
    }

    /// Carries out a response of central. Older proofs would contradict it, so they do not stay.
    pub fn take_response(&mut self, account: AccountId, command: &Command, proofs: &Proofs, ends: &TermEnds) -> Done {
        check_term_ends(ends)?;
        check_proofs(proofs)?;
        self.term_ends = ends.clone();
        let outcome = match command {
            Command::ActivateAccount { .. } => self.activate_account(command)?,
            _ => self.complete_sync(command)?,
        };
        if self.state.is_upgraded() {
            self.change_account(account, |account| account.sync.has_whole_policies = true);
        }
        let changed = self.state.licenses(account).filter(|license| !license.proof.is_empty() || !proofs.is_empty());
        for id in changed.map(|license| license.id).collect::<Vec<_>>() {
            self.change_license(id, |license| {
                let new = proofs.licenses.get(&license.tag).map(|proof| (proof.clone(), proofs.chain.clone()));
                license.revision += u64::from(license.proof.is_empty() && new.is_some());
                (license.proof, license.proof_chain) = new.unwrap_or_default();
            });
        }
        Ok(outcome)
    }

    /// Replaces the terms of a license in the virtual accounts that have some, and last in the default one.
    pub fn replace_terms(
        &mut self,
        account: AccountId,
        license: LicenseId,
        last_sync: Millis,
        share: impl FnOnce(&State, Vec<Vec<Term>>) -> Vec<Vec<Term>>,
    ) {
        let Some(default) = self.state.account(account).map(|a| a.default_va) else { return };
        let vas = self.state.virtual_accounts(account).map(|va| va.id);
        let mut vas: Vec<_> = vas.filter(|va| *va == default || self.state.pool(*va, license).is_some()).collect();
        vas.sort_by_key(|va| (*va == default, *va));
        let terms = |va: &VirtualAccountId| self.state.pool(*va, license).map(|pool| pool.terms.clone());
        let held: Vec<_> = vas.iter().map(|va| terms(va).unwrap_or_default()).collect();
        let shared = share(self.state, held.clone());
        if shared != held {
            // A term that was cancelled before its start is simply missing, although it has started here.
            for (va, new) in vas.iter().zip(&shared) {
                let start = self.state.pool(*va, license).and_then(|old| old.cancelled_start(new, last_sync, self.now));
                self.ended.extend(start.map(|start| (*va, license, start)));
            }
            for id in self.state.group(&license).to_vec() {
                self.change_license(id, |license| license.revision += 1);
            }
        }
        vas.into_iter().zip(shared).for_each(|(va, terms)| self.set_terms(va, license, terms));
    }

    pub fn activate_account(&mut self, command: &Command) -> Done {
        let Command::ActivateAccount { account, ca_chain, signer_cert, entitlements, response, signed, .. } = command
        else {
            unreachable!("dispatched by carry_out")
        };
        let id = *account;
        self.require_status(id, &[AccountStatus::Approved], "activated")?;
        inputs::chain(ca_chain)?;
        inputs::blob("signer certificate", signer_cert)?;
        self.check_entitlements(id, entitlements)?;
        signed.iter().try_for_each(|signed| inputs::chain(&signed.chain))?;
        let (now, request) = (self.now, self.account(id)?.server.clone());
        let name = self.set_status(id, AccountStatus::Active, "", |account| {
            if let Some(keys) = &mut account.keys {
                keys.ca_chain.clone_from(ca_chain);
                keys.signer_cert.clone_from(signer_cert);
            }
            (account.code, account.server) = (None, None);
            account.sync.last_response = *response;
            account.sync.last_success = Some(now);
            account.sync.due = Some(now.plus(SYNC_DUE));
        });
        self.set_entitlements(id, entitlements, now);
        if let (Some(request), Some(signed)) = (&request, signed) {
            self.take_server_certificate(id, request, signed);
        }
        self.drop_account_alert(AlertKind::AccountPending, id);
        self.inform(id, EventValues::AccountActivated { account: name });
        Ok(Outcome::Done)
    }
}
