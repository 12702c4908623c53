//! Requests that a restore of central has lost are carried out as of the day on which they were first made.

use super::{Booking, OrderAction};
use crate::book::Book;
use crate::day::Day;
use crate::refusal::{Result, invalid};
use crate::subscription::SubscriptionAction;
use license::Millis;

/// For this long after a restore, a request that has become too late is taken for a replay.
const REPLAY_EXPECTED: u64 = 90 * Millis::DAY;

/// The period whose requests the last restore may have lost.
type Lost = Option<(Millis, Millis)>;

/// Whether the last restore may have lost requests of this day, or was less than `margin` before it.
fn was_lost(lost: Lost, day: Day, margin: u64) -> bool {
    lost.is_some_and(|(from, to)| (Day::of(from)..=Day::of(to.plus(margin))).contains(&day))
}

impl Booking {
    /// The time as of which the request is carried out: now, unless it is a replay. `order` is the one that it names.
    pub fn effective_time(&self, book: &Book, order: Option<usize>, lost: Lost, now: Millis) -> Result<Millis> {
        let has_reference = self.action.reference().is_some();
        let day = match self.options.ordered_on {
            Some(_) if !has_reference && !matches!(self.action, OrderAction::Set(..)) => {
                let message = "a replayed request needs its reference, so that it is carried out once";
                return Err(invalid("reference", message));
            }
            Some(day) if !was_lost(lost, day, 0) => {
                let message =
                    format!("no restore has lost the orders of {day}; send the request without the day of the order");
                return Err(invalid("ordered on", message));
            }
            None if has_reference => self.own_date(lost).into_iter().chain(self.last_chance(book, order, lost)).min(),
            day => day,
        };
        Ok(day.filter(|day| *day < Day::of(now)).map_or(now, Day::start))
    }

    /// A date in the request that cannot be before the day on which it was made.
    fn own_date(&self, lost: Lost) -> Option<Day> {
        let day = match &self.action {
            OrderAction::Change(_, request) => request.from.or(request.last_day),
            OrderAction::Cancel(_, request) => request.from,
            OrderAction::Renew(_, renewal) => renewal.last_day,
            OrderAction::Add(sale) => {
                sale.lines.iter().filter(|new| new.first_day.is_none()).filter_map(|new| new.last_day).min()
            }
            OrderAction::Set(..) => None,
            // A subscription accepts late events at any time, so only the lost days themselves are a sign.
            OrderAction::Subscription(_, action) => {
                let from = match action {
                    SubscriptionAction::Change(request) => request.from,
                    SubscriptionAction::Cancel(request) => request.from,
                    _ => None,
                };
                return action.event().event_time.or(from).map(Day::of).filter(|day| was_lost(lost, *day, 0));
            }
        };
        day.filter(|day| was_lost(lost, *day, REPLAY_EXPECTED))
    }

    /// The last day of the lines that the request needs running, if they have only run out because it was lost.
    fn last_chance(&self, book: &Book, order: Option<usize>, lost: Lost) -> Option<Day> {
        let (line, is_renewal) = match &self.action {
            OrderAction::Change(_, request) => (request.line, false),
            OrderAction::Cancel(_, request) => (request.line, false),
            OrderAction::Renew(_, renewal) => (renewal.line, true),
            OrderAction::Add(_) | OrderAction::Subscription(..) | OrderAction::Set(..) => return None,
        };
        let ids = book.chosen(order?, line).ok()?.into_iter();
        let ids = ids.map(|id| if is_renewal { book.newest(id) } else { id });
        let (end, last) = ids.map(|id| (book.line(id).ends().unwrap_or(Millis(u64::MAX)), id.order)).max()?;
        let has_run_out = book.orders()[last].history.last().is_some_and(|event| event.at < end);
        // A renewal long after the end is common, and must not quietly sell past days.
        let margin = if is_renewal { 0 } else { REPLAY_EXPECTED };
        (has_run_out && was_lost(lost, Day::of(end), margin)).then(|| Day::before(end))
    }
}
