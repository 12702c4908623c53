//! How a request joins the queue of data version 4 (see `../queue/version_4.rs`).

use crate::basics::{Denial, RefusedLicense};
use crate::command::Sender;
use crate::dispatch::Apply;
use crate::products::Instance;
use crate::queue::WaitPart;
use crate::requests::{Admission, Counts};

impl Apply<'_> {
    /// Puts a product into the queue, or leaves it there, if it wants that and waiting helps. Then it gets none of the
    /// seats that it lacks.
    pub fn queue(
        &mut self,
        instance: &Instance,
        wanted: &mut Counts,
        refused: &mut Vec<RefusedLicense>,
        sender: &Sender,
    ) -> bool {
        if !sender.waits && self.state.waiters.is_empty() {
            return false;
        }
        let lease = |id| self.state.license(id).map_or(0, |license| license.policy.lease_seconds);
        let counts: Vec<_> =
            wanted.iter().copied().filter(|&(id, count)| lease(id) > 0 && count > instance.count(id)).collect();
        if self.state.waiter(instance.id).is_some_and(|waiter| waiter.counts != counts) {
            self.leave_queue(instance);
        }
        let may_wait = sender.waits && sender.seats.is_some() && sender.borrow_days.is_none() && refused.is_empty();
        if !(may_wait
            && self.only_lacks_seats(instance, wanted, sender)
            && self.state.must_wait(instance, &counts, self.now))
        {
            return false;
        }
        if self.state.waiter(instance.id).is_none() {
            let ticket = self.next_id();
            let part = |(license, count)| WaitPart { license, count, ticket, since: self.now };
            self.put_waiter(instance, &Vec::from_iter(counts.into_iter().map(part)), false);
        }
        let Some(waiter) = self.state.waiter(instance.id) else { return false };
        for (id, count) in wanted.iter_mut().filter(|one| waiter.counts.contains(one)) {
            let reason = Denial::Queued { place: self.state.place(waiter, *id) };
            refused.extend(self.state.license(*id).map(|l| RefusedLicense {
                tag: l.tag.clone(),
                count: *count,
                reason,
            }));
            *count = instance.count(*id);
        }
        wanted.retain(|(_, count)| *count > 0);
        true
    }

    /// Whether something would be refused, and only for reasons that pass.
    fn only_lacks_seats(&self, instance: &Instance, wanted: &Counts, sender: &Sender) -> bool {
        use Denial::{NotEnough, SeatsRecovering, Unavailable, UserCapped};
        let more = wanted.iter().filter(|(id, count)| *count > instance.count(*id));
        let denied = more.filter_map(|(id, count)| {
            self.limit(instance, self.state.license(*id)?, *count, sender, &Admission::default())
        });
        denied
            .map(|(_, why)| matches!(why, NotEnough { .. } | Unavailable { .. } | UserCapped { .. } | SeatsRecovering))
            .min()
            == Some(true)
    }
}
