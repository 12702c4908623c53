//! How many of each license a new checkout would get at once and without overage. Requests are tried on copies of the
//! state, so the result cannot differ from a real one.

use super::Inquiry;
use crate::basics::{
    CERTIFICATE_LIFE, InstanceId, LicenseId, MAX_NAME, Millis, Reason, Refusal, TokenId, inputs, refuse,
};
use crate::command::Stamp;
use crate::pools::highest;
use crate::products::{IdCertificate, Instance, Sender};
use crate::queue::Admission;
use crate::state::{Apply, Changes, State, UPKEEP};
use crate::terms::{License, OverUse};

/// What entitles a checkout to its licenses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Applicant {
    Token(TokenId),
    /// A registered product, run or job.
    Instance(InstanceId),
}

/// A license that a virtual account can use now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LicenseAvailability {
    pub license: LicenseId,
    /// With its substitutes, and with the terms in their grace period.
    pub owned: u64,
    /// The highest count that a new checkout would get, including what it would share. At most `owned`.
    pub available: u64,
}

/// A checkout that has said who and where it is, on a copy of the state.
struct Checkout<'a> {
    state: State,
    instance: Instance,
    sender: &'a Sender,
}

impl State {
    /// The licenses of an applicant's virtual account, each as if a checkout requested it alone. `sender` has the names,
    /// the machine and the release of that checkout.
    ///
    /// # Errors
    /// If each request would be refused.
    pub fn availability(
        &self,
        applicant: Applicant,
        sender: &Sender,
        now: Millis,
    ) -> Result<Vec<LicenseAvailability>, Refusal> {
        let sender = &Sender { seats: Some(Vec::new()), enforces: true, ..sender.clone() };
        let mut present = self.clone();
        let mut changes = Changes::new();
        let mut apply = Apply::new(&mut present, &mut changes, UPKEEP, now.max(self.now()));
        apply.take_time(Stamp { at: apply.now, wall: apply.now.plus(self.meta.clock_ahead) });
        let id = InstanceId(apply.next_id());
        let certificate = IdCertificate { not_after: apply.now.plus(CERTIFICATE_LIFE), ..IdCertificate::default() };
        let newcomer = Instance { id, last_contact: apply.now, certificate, ..self.newcomer(applicant)? };
        let va = newcomer.va;
        let account = apply.active_account(apply.va(va)?.account)?.id;

        let owned = |license: &License| -> u64 {
            present.serving_pools(va, license.id).map(|pool| present.usable(pool, license)).sum()
        };
        let licenses = Vec::from_iter(present.licenses(account).filter(|license| owned(license) > 0));
        let token_is_spent = self.token(newcomer.token).is_some_and(|token| token.refusal(now).is_some());
        let cannot_start = newcomer.ephemeral && token_is_spent;
        let separate = Checkout::new(&present, newcomer, &licenses, sender)?;
        // The checkouts of a state directory are one product, unless they need a license that is counted by run.
        let product = match applicant {
            Applicant::Instance(id) => present.instance(id).filter(|instance| !instance.ephemeral),
            Applicant::Token(_) => None,
        };
        let joined = product.map(|product| Checkout::new(&present, product.clone(), &licenses, sender)).transpose()?;
        let availability = |license: &License| {
            let checkout = match &joined {
                Some(joined) if !license.policy.is_counted_by_run() => joined,
                _ => &separate,
            };
            let owned = owned(license);
            let available = if cannot_start { 0 } else { checkout.available(license, owned) };
            LicenseAvailability { license: license.id, owned, available }
        };
        Ok(licenses.iter().copied().map(availability).collect())
    }

    /// The instance that a checkout of the applicant would register. Only that of a job token is ephemeral, because a
    /// run can have any license.
    fn newcomer(&self, applicant: Applicant) -> Result<Instance, Refusal> {
        match applicant {
            Applicant::Token(id) => {
                let token = self.token(id).ok_or_else(|| refuse(Reason::TokenUnknown, "There is no such token."))?;
                Ok(Instance {
                    token: id,
                    ..self.imagined(token.va, &Inquiry { token: Some(id), ..Inquiry::default() })
                })
            }
            Applicant::Instance(id) => {
                let unknown = || refuse(Reason::InstanceUnknown, format!("There is no instance {id}; register again."));
                let known = self.instance(id).ok_or_else(unknown)?;
                Ok(Instance {
                    va: known.va,
                    token: known.token,
                    host_name: known.host_name.clone(),
                    software_version: known.software_version.clone(),
                    export_controlled: known.export_controlled,
                    holder: known.holder.clone(),
                    ephemeral: known.ephemeral && self.token(known.token).is_some_and(|token| token.ephemeral),
                    ..Instance::default()
                })
            }
        }
    }
}

impl<'a> Checkout<'a> {
    fn new(state: &State, mut instance: Instance, licenses: &[&License], sender: &'a Sender) -> Result<Self, Refusal> {
        inputs::text("user", &sender.user, MAX_NAME)?;
        inputs::text("label", &sender.label, MAX_NAME)?;
        inputs::text("software version", &sender.software_version, MAX_NAME)?;
        if !sender.release_date.is_empty() {
            inputs::day("release date", &sender.release_date)?;
        }
        let mut copy = state.clone();
        let mut changes = Changes::new();
        let mut apply = Apply::new(&mut copy, &mut changes, UPKEEP, state.now());
        apply.put_instance(instance.clone());
        apply.take_sender(instance.id, 0, sender, sender.host.as_deref().filter(|host| !host.is_empty()))?;
        // The log would not have them yet.
        if !state.is_upgraded() {
            apply.former_machines.clear();
        }
        if !sender.software_version.is_empty() {
            instance.software_version = sender.software_version.as_str().into();
        }
        apply.move_to_machine(&mut instance);
        let wanted = Vec::from_iter(licenses.iter().map(|license| (license.id, 1)));
        apply.set_holder(&mut instance, (&sender.user, &sender.label), &wanted);
        apply.put_instance(instance.clone());
        Ok(Self { state: copy, instance, sender })
    }

    fn available(&self, license: &License, owned: u64) -> u64 {
        let shared = self.instance.count(license.id).max(self.state.shared_with(&self.instance, license.id));
        let most = shared.saturating_add(self.room(license, owned)).min(owned);
        // Without rules, the first try is usually the answer.
        if most == 0 || self.gets(license, most) { most } else { highest(most, |count| self.gets(license, count)) }
    }

    /// The most that the checkout can add to the pool, before any rule.
    fn room(&self, license: &License, owned: u64) -> u64 {
        let Self { state, instance, .. } = self;
        let mut connected = state.group(&license.id).iter().filter_map(|id| state.license(*id));
        if connected.all(|license| license.over_use() == OverUse::Refuse) {
            return state.free(instance.va, license.id).unwrap_or(owned);
        }
        // A soft limit also grants what waiters and the users of other licenses then lack. A waiter would not get that.
        let admission = Admission { awaited: Vec::new(), kept: state.kept_from(instance, &[(license.id, owned)]) };
        state.left_by_queue(instance, license.id, state.purchased_room(instance, license.id), &admission)
    }

    /// Whether a request for `count` is granted without overage. The instance keeps its other licenses.
    fn gets(&self, license: &License, count: u64) -> bool {
        let mut instance = self.instance.clone();
        let others = instance.usage.iter().filter(|(id, _)| *id != license.id);
        let others = others.filter_map(|(id, held)| Some((self.state.license(*id)?.tag.clone(), *held)));
        let usage = Vec::from_iter(others.chain([(license.tag.clone(), count)]));
        let mut copy = self.state.clone();
        let mut changes = Changes::new();
        let mut apply = Apply::new(&mut copy, &mut changes, UPKEEP, self.state.now());
        apply.enforces = self.sender.enforces;
        // A request as a whole is refused if it has too many licenses.
        if apply.use_licenses(&mut instance, license.account, &usage, self.sender, false).is_err() {
            return false;
        }
        apply.take_back(&mut instance, self.sender);
        apply.assign_names(&mut instance);
        let over_used = copy.pool(instance.va, license.id).map_or(0, |pool| instance.over_used(pool));
        instance.count(license.id) == count && over_used == 0
    }
}
