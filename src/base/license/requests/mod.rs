//! The requests of registered products, where all earlier subjects meet. A request names all licenses that the product
//! wants, and each one is granted or denied by itself. Requests are numbered, and the instance keeps the facts of its
//! last response. So a request that is repeated after a failover changes nothing, and has the same response.

mod apply;

pub(crate) use apply::check_borrower;

use crate::basics::{AUTHORIZATION_LIFE, InstanceId, Millis, RefusedLicense};
use crate::products::{
    IdCertificate, Instance, LastAnswer, LastRequest, Link, RENEW_IN_COMPLIANCE, RENEW_OUT_OF_COMPLIANCE,
};
use crate::server::RESUME_GRACE;
use crate::state::State;
use crate::terms::{ENFORCE_AFTER, OverUse, Policy};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The state of an instance's licenses after an authorization.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authorization {
    pub instance: InstanceId,
    /// The state time of the authorization.
    pub at: Millis,
    pub licenses: Vec<LicenseStatus>,
    /// When the product should contact the server again: after 30 days, or 12 hours if it is out of compliance.
    pub next_contact: Millis,
    /// When the authorization expires without contact (after 90 days).
    pub expires: Millis,
    /// 90 days after the licenses first were out of compliance. From then on, the product may restrict its functions.
    pub enforce_from: Option<Millis>,
    pub export_controlled: bool,
    /// Requested licenses that the product did not receive. If it already had some, it keeps them.
    pub refused: Vec<RefusedLicense>,
    /// What the next request must name.
    pub link: Option<Link>,
}

impl Authorization {
    /// Whether there are enough licenses of each kind.
    #[must_use]
    pub fn in_compliance(&self) -> bool {
        self.licenses.iter().all(|l| l.in_compliance)
    }
}

/// One license of an authorization.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LicenseStatus {
    pub tag: String,
    pub name: String,
    pub count: u64,
    pub in_compliance: bool,
    /// See [`crate::Seat`]. 0: it is not a seat.
    pub lease_seconds: u64,
    /// See [`crate::Policy::attributes`].
    pub attributes: BTreeMap<String, String>,
    pub borrowed_until: Option<Millis>,
    /// `None`: it is perpetual.
    pub paid_until: Option<Millis>,
    /// The end of its grace, if the product must stop using it then.
    pub valid_until: Option<Millis>,
}

impl LicenseStatus {
    /// The longest time until the next contact. It shrinks towards an end, so that a late renewal arrives in time.
    pub(crate) fn contact_within(&self, policy: &Policy, at: Millis) -> u64 {
        let left = |end: Option<Millis>| end?.0.checked_sub(at.0).filter(|left| *left > 0);
        let waits = [
            left(self.paid_until).map(|left| (left / 2).max(RENEW_OUT_OF_COMPLIANCE)),
            left(self.valid_until).map(|left| (left / 2).max(left.min(Millis::HOUR))),
            // An order can be cancelled on any day.
            Some(policy.grace().max(Millis::DAY)),
        ];
        waits.into_iter().flatten().fold(u64::MAX, u64::min)
    }
}

impl State {
    /// Adds the dates for a product that asks to stop after its term. From data version 12 on, every product has them.
    pub fn add_enforced_dates(&self, instance: &Instance, authorization: &mut Authorization) {
        if self.is_upgraded() {
            return;
        }
        let Some(va) = self.virtual_account(instance.va) else { return };
        for status in &mut authorization.licenses {
            let license = self.license_by_tag(va.account, &status.tag);
            let stop = license.and_then(|license| self.enforced_until(va.id, license));
            status.valid_until = status.valid_until.into_iter().chain(stop).min();
        }
    }

    /// When a waiter renews its authorization of `at`. Unlike a refused product, it need not ask after each lease.
    #[must_use]
    pub fn next_contact_in_queue(&self, instance: &Instance, at: Millis) -> Millis {
        // It lacks licenses, as a product does that is out of compliance.
        self.authorization_of(instance, at, 1, None, &[]).next_contact
    }

    /// The end of the instance's authorization. `None` before the first one. An authorization that ended during a
    /// server outage is valid for one day after service has resumed.
    #[must_use]
    pub fn in_force_until(&self, instance: &Instance) -> Option<Millis> {
        let until = instance.offline_until().or(instance.authorized_until)?;
        let ended_meanwhile = until >= self.meta.left_at;
        Some(if ended_meanwhile { until.max(self.meta.resumed_at.plus(RESUME_GRACE)) } else { until })
    }

    /// The current state of the instance's licenses, for pages and `instance show`. `None` for an unknown instance.
    ///
    /// `at` is the time of the last authorization or, before the first one, of the registration.
    pub fn authorization(&self, id: InstanceId) -> Option<Authorization> {
        let instance = self.instance(id)?;
        let at = match instance.authorized_until {
            Some(until) => Millis(until.0.saturating_sub(AUTHORIZATION_LIFE)),
            None => instance.registered,
        };
        let (uncovered, enforce_from) = self.compliance(instance);
        let refused = match &instance.last_request {
            Some(LastRequest { answer: LastAnswer::Authorized { refused, .. }, .. }) => &**refused,
            _ => &[],
        };
        let granted = self.authorization_of(instance, at, uncovered, enforce_from, refused);
        Some(Authorization { expires: self.in_force_until(instance).unwrap_or(granted.expires), ..granted })
    }

    /// Bit n is set if there are too few of the nth license. Also when the product may restrict its functions.
    pub(crate) fn compliance(&self, instance: &Instance) -> (u64, Option<Millis>) {
        let mut uncovered = 0;
        let mut from: Option<Millis> = None;
        for (n, (license, _)) in instance.usage.iter().enumerate() {
            if let Some(pool) = self.pool(instance.va, *license)
                && let Some(out) = pool.out_of_compliance_since
                && pool.is_short_for(instance.over_used_in(*license))
            {
                uncovered |= 1 << n;
                // The time until a product may enforce does not run while only others over-use the license.
                let own = instance.over_used(pool) > 0;
                let out = if own { out } else { out.max(pool.others_complied.min(self.now())) };
                let policy = if own { None } else { self.license(*license).map(|license| &license.policy) };
                let restricts = match policy {
                    None => out.plus(ENFORCE_AFTER),
                    Some(policy) if policy.over_use == OverUse::Allow => self.shortage_stop(pool, out),
                    // Those that are not paid for lose the license. A short grace must not restrict the others.
                    Some(policy) => out.plus(policy.grace().max(ENFORCE_AFTER)),
                };
                from = from.into_iter().chain([restricts]).min();
            }
        }
        (uncovered, from)
    }

    /// Makes the authorization from these short facts.
    pub(crate) fn authorization_of(
        &self,
        instance: &Instance,
        at: Millis,
        uncovered: u64,
        enforce_from: Option<Millis>,
        refused: &[RefusedLicense],
    ) -> Authorization {
        let mut licenses = Vec::with_capacity(instance.usage.len());
        let (mut within, never) = (u64::MAX, Millis(u64::MAX));
        licenses.extend(instance.usage.iter().enumerate().filter_map(|(n, (id, count))| {
            let license = self.license(*id)?;
            // A repeated answer promises no more than the first, even after a renewal.
            let told = instance.claim(*id).and_then(|claim| claim.until).filter(|until| *until != never);
            let status = LicenseStatus {
                tag: license.tag.clone(),
                name: license.name.clone(),
                count: *count,
                in_compliance: uncovered & (1 << n) == 0,
                lease_seconds: instance.seat(*id).map_or(0, |seat| self.promised_lease(seat, license)),
                attributes: license.policy.attributes.clone(),
                borrowed_until: instance.seat(*id).and_then(|seat| seat.until),
                paid_until: self.paid_until(instance, *id),
                valid_until: self.valid_until(instance, license).into_iter().chain(told).min(),
            };
            if at >= self.meta.orders_since {
                within = within.min(status.contact_within(&license.policy, at));
            }
            if let Some(due) = self.substitutes_due(instance.va, license, at) {
                within = within.min((due.0 - at.0).max(Millis::MINUTE));
            }
            Some(status)
        }));
        let content = uncovered == 0 && refused.is_empty();
        let renew = within.min(if content { RENEW_IN_COMPLIANCE } else { RENEW_OUT_OF_COMPLIANCE });
        // An older agent knows only the end of the whole authorization.
        let all_end = licenses.iter().map(|license| license.valid_until.unwrap_or(never)).max().unwrap_or(never);
        // A seat can be free again after one lease.
        let account = || Some(self.virtual_account(instance.va)?.account);
        let leases = refused.iter().filter_map(|r| Some(self.license_by_tag(account()?, &r.tag)?.policy.lease_seconds));
        let renew = leases.filter(|seconds| *seconds > 0).fold(renew, |renew, seconds| renew.min(seconds * 1_000));
        Authorization {
            instance: instance.id,
            at,
            licenses,
            next_contact: instance
                .borrowed()
                .fold(instance.offline_until().filter(|_| content).unwrap_or(at.plus(renew)), Millis::min),
            expires: instance.offline_until().unwrap_or(at.plus(AUTHORIZATION_LIFE)).min(all_end),
            enforce_from,
            export_controlled: instance.export_controlled,
            refused: refused.to_vec(),
            link: None,
        }
    }
}

/// A request of a registered product.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum InstanceAction {
    /// The new usage by entitlement tag. Licenses that are missing here are released.
    Authorize {
        usage: Vec<(String, u64)>,
    },
    /// The usage stays the same. Only the date changes.
    RenewAuthorization,
    /// A new ID certificate, with the same or a new key.
    RenewCertificate {
        certificate: IdCertificate,
    },
    Deregister,
    /// As [`Self::Authorize`], for a waiter that takes each license as soon as it can.
    AuthorizeSeparately {
        usage: Vec<(String, u64)>,
    },
}
