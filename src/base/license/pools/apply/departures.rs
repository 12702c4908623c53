//! Tells the use that has left a pool for good from a release, after which the product still needs its licenses.

use crate::basics::{InstanceId, Millis, PoolKey};
use crate::pools::UsageHistory;
use crate::state::{Apply, Done};

impl Apply<'_> {
    /// Runs the `effect` with which an administrator removes or transfers a product, and records by how much it has
    /// lowered the use of each license without a lease.
    pub fn with_departure(&mut self, id: InstanceId, effect: impl FnOnce(&mut Self) -> Done) -> Done {
        let mut pools = Vec::new();
        if let Some(instance) = self.state.instance(id) {
            pools.extend(instance.usage.iter().map(|(license, _)| (instance.va, *license)));
        }
        self.with_departure_from(&pools, effect)
    }

    /// The same for any effect that lowers the use of these pools for good.
    pub fn with_departure_from(&mut self, pools: &[PoolKey], effect: impl FnOnce(&mut Self) -> Done) -> Done {
        if !self.state.is_upgraded() {
            return effect(self);
        }
        let mut before = Vec::new();
        for &(va, license) in pools {
            if self.state.license(license).is_some_and(|known| known.policy.lease_seconds == 0)
                && let Some(pool) = self.state.pool(va, license)
                && let Some(last_day) = pool.last_day
            {
                before.push((va, license, pool.in_use, last_day));
            }
        }
        let outcome = effect(self)?;
        let today = self.now.0 / Millis::DAY;
        for (va, license, in_use, last_day) in before {
            let count = in_use.saturating_sub(self.state.in_use(va, license));
            if count == 0 {
                continue;
            }
            // A history is never without a day.
            let new_history = || {
                let mut history = UsageHistory::new(va, license);
                history.add(last_day);
                history
            };
            self.state.usage.edit_or((va, license), new_history, self.changes).note_departure(today, count);
        }
        Ok(outcome)
    }
}
