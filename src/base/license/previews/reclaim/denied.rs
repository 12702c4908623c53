//! The users who were denied a seat and do not queue. They count as waiting while their demand is unmet.

use crate::allocation::SeatRule;
use crate::basics::{Denial, InstanceId, LicenseId, Millis, VirtualAccountId};
use crate::demand::{Requester, UnmetDemand};
use crate::previews::Inquiry;
use crate::products::{Instance, Sender};
use crate::state::{Apply, Changes, State, UPKEEP};
use crate::terms::License;
use std::collections::{BTreeMap, BTreeSet};

/// For how many denied requests of a virtual account seats are chosen at once. Each is tried on copies of the state.
const DENIED_AT_ONCE: usize = 512;

/// A request that its user is likely to repeat.
pub(super) struct DeniedRequest<'a> {
    pub license: &'a License,
    demand: &'a UnmetDemand,
    /// It stands in for an instance that is gone, as a job is after its denial.
    requester: Option<&'a Requester>,
}

impl State {
    pub(super) fn has_denied_users(&self, va: VirtualAccountId, license: LicenseId) -> bool {
        let mut pools = self.group(&license).iter().filter_map(|id| self.pool(va, *id));
        pools.any(|pool| pool.unmet > 0)
    }

    /// The denied requests for these licenses that a release can help, oldest first.
    pub(super) fn denied_requests(
        &self,
        va: VirtualAccountId,
        licenses: &BTreeSet<LicenseId>,
        now: Millis,
    ) -> Vec<DeniedRequest<'_>> {
        let denied = BTreeSet::from_iter(licenses.iter().copied().filter(|id| self.has_denied_users(va, *id)));
        let records = denied.iter().flat_map(|license| self.pool_denials(va, *license));
        let requesters: BTreeMap<_, _> = records.map(|record| (record.requester.instance, &record.requester)).collect();
        let mut requests = Vec::new();
        for demand in self.unmet_demands(va) {
            let Some(license) = demand.license.filter(|id| denied.contains(id)).and_then(|id| self.license(id)) else {
                continue;
            };
            let lacks_seats = demand.reason.is_shortage() || matches!(demand.reason, Denial::UserCapped { .. });
            let is_current = demand.expires.is_none_or(|expires| now < expires);
            // A retry would end the wait of a product that has joined the queue since.
            if lacks_seats && is_current && self.waiter(demand.instance).is_none() {
                requests.push(DeniedRequest { license, demand, requester: requesters.get(&demand.instance).copied() });
            }
        }
        requests.sort_by_key(|request| request.demand.since);
        requests.truncate(DENIED_AT_ONCE);
        requests
    }

    /// A copy of the state in which the request was repeated. `None` if it is denied again.
    pub(super) fn after_retry(&self, request: &DeniedRequest<'_>, now: Millis) -> Option<Self> {
        let DeniedRequest { license, demand, .. } = *request;
        let mut copy = self.clone();
        let mut changes = Changes::new();
        let mut apply = Apply::new(&mut copy, &mut changes, UPKEEP, now.max(self.now()));
        // The denial shows that the product's version is allowed.
        apply.change_license(license.id, |license| {
            license.policy.versions = None;
            license.policy.maintenance_until = None;
        });
        let mut instance = match self.instance(demand.instance) {
            Some(known) => known.clone(),
            None => {
                let new = Instance { id: InstanceId(apply.next_id()), ..self.imagined(demand.va, &request.inquiry()) };
                apply.put_instance(new.clone());
                new
            }
        };
        let count = demand.requested.max(instance.count(license.id));
        let others = instance.usage.iter().filter(|(id, _)| *id != license.id);
        let others = others.filter_map(|(id, held)| Some((self.license(*id)?.tag.clone(), *held)));
        let usage = Vec::from_iter(others.chain([(license.tag.clone(), count)]));
        let sender = Sender {
            user: instance.name_for(SeatRule::Cap).to_owned(),
            label: instance.name_for(SeatRule::Reservation).to_owned(),
            seats: Some(Vec::new()),
            ..Sender::default()
        };
        let response = apply.use_licenses(&mut instance, license.account, &usage, &sender, false);
        if response.is_err() || instance.count(license.id) < count {
            return None;
        }
        apply.lease_seats(&mut instance, &sender);
        apply.put_instance(instance);
        Some(copy)
    }
}

impl DeniedRequest<'_> {
    /// What the server still knows of a requester that is gone. No record has its label.
    fn inquiry(&self) -> Inquiry {
        let mut inquiry = Inquiry { user: self.demand.user.clone(), ..Inquiry::default() };
        if let Some(requester) = self.requester {
            inquiry.host = requester.host.to_string();
            inquiry.address = requester.address.to_string();
            inquiry.token = Some(requester.token);
        }
        inquiry
    }
}
