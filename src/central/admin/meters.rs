//! The sums of usage records. Central remembers each record, so it counts once however often it arrives. A product
//! that was restored from a backup uses sequence numbers again, so records are equal only if all their values are.

use super::{AdminReply, Caller};
use crate::change::Change;
use crate::records::{AccountRecord, VirtualAccount};
use crate::refusal::{Result, refused};
use crate::service::Service;
use crate::store::key;
use documents::DeviceRecords;
use documents::RefusalReason;
use license::{Millis, Period, UsageRecord};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The use of one license by one virtual account in one period.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct MeterSum {
    pub smart_account: String,
    pub virtual_account: String,
    /// It stays the same when an account is renamed.
    pub virtual_account_id: u64,
    pub tag: String,
    /// The month, day or hour in which the records start, in UTC: `2026-12`, `2026-12-25` or `2026-12-25T08`.
    pub period: String,
    pub amount: u64,
    /// Empty if the license has no meter.
    pub unit: String,
    pub records: u64,
    pub changed: Millis,
}

/// A record with an unlikely date comes from a wrong clock. It counts in the period in which it arrives.
fn period(period: Period, at: Millis, now: Millis) -> String {
    let at = if at <= now.plus(Millis::DAY) && now <= at.plus(3 * 365 * Millis::DAY) { at } else { now };
    let length = match period {
        Period::Month => 7,
        Period::Day => 10,
        Period::Hour => 13,
    };
    machine::rfc3339(at).chars().take(length).collect()
}

impl Service {
    /// Counts the new records. Returns for each record the sum of its device and license.
    pub(crate) fn count_records(
        &self,
        account: &AccountRecord,
        reports: &[DeviceRecords],
        change: &mut Change,
    ) -> Result<Vec<u64>> {
        if reports.is_empty() {
            return Ok(Vec::new());
        }
        let (smart, va) = (&account.smart_account, &account.virtual_account);
        let (customer, virtual_account_id) =
            (self.smart_account(smart)?.id.to_string(), self.virtual_account(smart, va)?.id);
        let meters: BTreeMap<_, _> =
            self.entitlements(smart, va)?.into_iter().filter_map(|l| Some((l.tag, l.policy.meter?))).collect();
        // The store does not have the changes of this batch yet.
        let (mut counted, mut totals, mut sums) =
            (BTreeSet::new(), BTreeMap::<_, u64>::new(), BTreeMap::<_, MeterSum>::new());
        let mut receipts = Vec::new();
        for (udi, record) in reports.iter().flat_map(|report| report.records.iter().map(|record| (&report.udi, record)))
        {
            record.check(udi).map_err(|refusal| refused(RefusalReason::Invalid, refusal.message))?;
            let UsageRecord { sequence, tag, amount, from, to } = record;
            let device = key(&["device-sum", &customer, &udi.pid, &udi.sn, tag]);
            let id = key(&[&device, &format!("{sequence} {amount} {} {}", from.0, to.0)]);
            let total = self.loaded(&mut totals, device)?;
            if self.store.bytes(&id)?.is_none() && counted.insert(id) {
                *total = total.saturating_add(*amount);
                let (unit, length) =
                    meters.get(tag).map(|meter| (meter.unit.clone(), meter.period)).unwrap_or_default();
                let period = period(length, *from, change.now);
                let sum =
                    self.loaded(&mut sums, key(&["meter", &virtual_account_id.to_string(), tag, &period, &unit]))?;
                *sum = MeterSum {
                    smart_account: smart.clone(),
                    virtual_account: va.clone(),
                    virtual_account_id,
                    tag: tag.clone(),
                    period,
                    amount: sum.amount.saturating_add(*amount),
                    unit,
                    records: sum.records + 1,
                    changed: change.now,
                };
            }
            receipts.push(*total);
        }
        counted.iter().for_each(|id| change.batch.put(id, &change.now));
        totals.iter().for_each(|(key, total)| change.batch.put(key, total));
        sums.iter().for_each(|(key, sum)| change.batch.put(key, sum));
        Ok(receipts)
    }

    fn loaded<'a, T: Default + serde::de::DeserializeOwned>(
        &self,
        known: &'a mut BTreeMap<String, T>,
        key: String,
    ) -> Result<&'a mut T> {
        let stored = if known.contains_key(&key) { None } else { self.store.get(&key)? };
        Ok(known.entry(key).or_insert(stored.unwrap_or_default()))
    }

    pub(super) fn list_metered(&self, caller: &Caller) -> Result<AdminReply> {
        let accounts: BTreeMap<_, _> =
            self.store.scan::<VirtualAccount>(&["virtual-account"])?.into_iter().map(|va| (va.id, va)).collect();
        let seen = |sum: MeterSum| match accounts.get(&sum.virtual_account_id) {
            Some(va) => caller.sees(&va.smart_account).then(|| MeterSum {
                smart_account: va.smart_account.clone(),
                virtual_account: va.name.clone(),
                ..sum
            }),
            None => caller.smart_account.is_none().then_some(sum),
        };
        Ok(AdminReply::Metered(self.store.scan(&["meter"])?.into_iter().filter_map(seen).collect()))
    }
}
