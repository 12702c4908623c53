//! Changes of product instances by administrators and by time: removed, transferred, expired.

mod binding;
pub(super) mod copies;
mod host;
mod marks;
mod register;
mod revocation;
mod runs;

use super::{Instance, LAPSES_PER_APPLY, RevocationReason};
use crate::alerts::{AlertKey, AlertKind};
use crate::basics::{
    AccountId, InstanceId, MAX_TEXT, Millis, Rare, Reason, Refusal, VirtualAccountId, at, inputs, refuse,
};
use crate::demand::HoldEnding;
use crate::history::{Severity, Subject};
use crate::messages::{EventValues, Note, VirtualAccountName};
use crate::seats::Claim;
use crate::state::{Apply, Done, Outcome};
use copies::copies_alert_key;
use std::sync::Arc;

impl Apply<'_> {
    pub fn remove_instance(&mut self, id: InstanceId) -> Done {
        let account = self.known_instance(id)?;
        if let Some(old) = self.withdraw_instance(id, RevocationReason::PrivilegeWithdrawn, true) {
            self.inform_about(
                account,
                EventValues::InstanceRemoved { product: (&*old).into(), instance: id },
                old.subjects(),
            );
        }
        Ok(Outcome::Done)
    }

    /// Transfers an instance and its licenses to another virtual account of the same account.
    pub fn transfer_instance(&mut self, id: InstanceId, to: VirtualAccountId) -> Done {
        let account = self.known_instance(id)?;
        let target = self.va(to)?;
        if target.account != account {
            let message = format!("Virtual account \"{}\" belongs to another account.", target.name);
            return Err(refuse(Reason::Invalid, message));
        }
        let target = VirtualAccountName::from(target);
        let Some(old) = self.state.instances.get(&id).filter(|i| i.va != to).cloned() else {
            return Ok(Outcome::Done);
        };
        let from = self.va(old.va)?.into();
        self.leave_queue(&old);
        self.give_back(&old);
        let mut moved = Instance { va: to, over_used: Rare::default(), ..(*old).clone() };
        self.recount(&mut moved, &[]);
        self.sum_seats(&old, &mut moved);
        self.recharge(Some(&old), Some(&moved));
        // It is the newest holder there.
        moved.claims = old.claims.iter().map(|c| Claim { rank: self.state.in_use(to, c.license), ..*c }).collect();
        self.state.index.remove_instance(account, &old);
        self.state.index.add_instance(account, &moved);
        let moved = Arc::new(moved);
        self.state.instances.put(moved.clone(), self.changes);
        self.follow_faults(Some(&old), Some(&moved));
        self.regroup_instance(id);
        if let Some(mut moved) = self.state.instance(id).cloned() {
            self.assign_names(&mut moved);
            self.put_instance(moved);
        }
        self.transfer_demands(&old, to);
        self.change_va(old.va, |va| va.instances -= 1);
        self.change_va(to, |va| va.instances += 1);
        let mut concerns = old.subjects();
        concerns.push(Subject::VirtualAccount(to));
        let values = EventValues::InstanceTransferred { product: (&*old).into(), instance: id, from, to: target };
        self.inform_about(account, values, concerns);
        Ok(Outcome::Done)
    }

    pub fn set_location(&mut self, id: InstanceId, location: &str) -> Done {
        inputs::text("location", location, MAX_TEXT).map_err(at("location"))?;
        let account = self.known_instance(id)?;
        let location: Option<Arc<str>> = Some(location).filter(|text| !text.is_empty()).map(Arc::from);
        let Some(old) = self.state.instances.get(&id).filter(|i| i.location != location).cloned() else {
            return Ok(Outcome::Done);
        };
        let values = EventValues::LocationChanged {
            product: (&*old).into(),
            instance: id,
            location: location.as_ref().map(Note::new),
        };
        self.put_instance(Instance { location, ..(*old).clone() });
        self.inform_about(account, values, old.subjects());
        Ok(Outcome::Done)
    }

    /// Releases instances that did not connect during their authorization and the grace period, a few at a time.
    /// Releases none within a day after service resumed, or while the clock is in doubt.
    pub fn lapse_instances(&mut self) {
        if self.state.meta.spares() {
            return;
        }
        for _ in 0..LAPSES_PER_APPLY {
            let Some(&(day, id)) = self.state.index.lapses.get_min() else { break };
            if day > self.state.meta.confirmed().0 / Millis::DAY {
                break;
            }
            let Ok(account) = self.known_instance(id) else { break };
            if let Some(old) = self.release_instance(id, RevocationReason::CessationOfOperation) {
                let values = EventValues::InstanceLapsed { product: (&*old).into(), instance: id };
                self.event_about(Severity::Minor, Some(account), values, old.subjects());
            }
        }
    }

    /// The account of an existing instance.
    pub fn known_instance(&self, id: InstanceId) -> Result<AccountId, Refusal> {
        let unknown = || refuse(Reason::InstanceUnknown, format!("There is no instance {id}; register again."));
        let instance = self.state.instance(id).ok_or_else(unknown)?;
        Ok(self.va(instance.va)?.account)
    }

    /// Stores a changed instance. Its virtual account must not change.
    pub fn put_instance(&mut self, mut instance: Instance) {
        let has_leases = self.state.index.seat_holders.contains_key(&instance.id);
        let has_seats = || self.state.instance(instance.id).is_some_and(|old| !old.seats.is_empty());
        if (has_leases || has_seats())
            && let Some(old) = self.state.instances.get(&instance.id).cloned()
        {
            self.sum_seats(&old, &mut instance);
        }
        let new = Arc::new(instance);
        if let Some(old) = self.state.instances.put(new.clone(), self.changes) {
            self.state.index.move_instance(&old, &new);
            self.recharge(Some(&old), Some(&new));
            self.follow_faults(Some(&old), Some(&new));
        }
    }

    /// Removes an instance. Its licenses are free, except borrowed ones, and its certificate is revoked. Returns the
    /// old record.
    pub fn release_instance(&mut self, id: InstanceId, reason: RevocationReason) -> Option<Arc<Instance>> {
        self.withdraw_instance(id, reason, false)
    }

    /// The same for a product that may be `unaware` of it; see [`Self::keep_unreturned`].
    pub fn withdraw_instance(
        &mut self,
        id: InstanceId,
        reason: RevocationReason,
        unaware: bool,
    ) -> Option<Arc<Instance>> {
        let instance = self.state.instances.remove(&id, self.changes)?;
        self.drop_alert(&AlertKey { kind: AlertKind::DeviceClaimed, source: format!("instance {id}") });
        self.drop_alert(&copies_alert_key(id));

        let account = self.state.virtual_account(instance.va)?.account;
        self.state.index.remove_instance(account, &instance);
        self.recharge(Some(&instance), None);
        self.leave_queue(&instance);
        self.retire_past_wait(&instance, account);
        self.withdraw_demands(&instance);
        let has_left = reason == RevocationReason::CessationOfOperation;
        self.sum_last_seats(&instance, if has_left { HoldEnding::Released } else { HoldEnding::Removed });
        self.keep_unreturned(&instance, unaware);
        self.forget_machine(id);
        self.follow_faults(Some(&instance), None);
        self.change_va(instance.va, |va| va.instances -= 1);
        self.change_account(account, |a| a.instances -= 1);
        match instance.ephemeral {
            // Jobs would push the certificates of devices out of the revocation list.
            true => self.change_token(instance.token, |token| token.uses -= u64::from(token.ephemeral)),
            false => self.revoke(account, &instance.certificate, reason),
        }
        Some(instance)
    }
}
