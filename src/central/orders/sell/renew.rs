//! Renews orders. The lines of a subscription form a series, in which no two terms overlap.

use super::{RenewOrder, RenewalRules, check_line};
use crate::book::{Book, Context, LineId};
use crate::day::Day;
use crate::holdings::LONGEST_MONTH;
use crate::length::Length;
use crate::line::{Edit, End, Expiry, OrderLine, Replacement, TermKind};
use crate::refusal::{Result, invalid, refused};
use documents::RefusalReason;
use license::Millis;

/// Months differ by this much, so a renewal that is no longer than this only repeats its term.
const SAME_LENGTH: u64 = 3 * Millis::DAY;

/// The time between two terms of a series.
pub(crate) struct Gap<'a> {
    previous: &'a OrderLine,
    pub start: Millis,
    pub end: Millis,
    /// A cancelled renewal has left it, so it is no agreed pause.
    is_refunded: bool,
}

impl Book {
    /// Returns the index of the new order.
    pub(super) fn renew(&mut self, order: usize, renewal: &RenewOrder, context: &mut Context) -> Result<usize> {
        let name = self.orders()[order].id();
        let mut lines = Vec::new();
        let mut obstacle = format!("order {name}");
        for id in self.chosen(order, renewal.line)? {
            let newest = self.newest(id);
            let old = self.line(newest);
            if let Some(line) = self.fill_gap(id, renewal, context.now)? {
                lines.push(line);
            } else if let End::Expires(expiry) = old.end() {
                lines.push(self.take_next_term(newest, expiry.at, renewal, context.now)?);
            } else if newest != id {
                obstacle = format!("order {}, the last renewal of {name}", self.orders()[newest.order].id());
            }
        }
        if lines.is_empty() {
            let message = format!(
                "{obstacle}: what is perpetual or cancelled cannot be renewed; add a new order, or continue a cancelled \
                 subscription with `licraft central subscription renew`"
            );
            return Err(refused(RefusalReason::InUse, message));
        }
        if renewal.quantity.is_some() && lines.len() > 1 {
            return Err(self.which_line(order));
        }
        Ok(self.add(lines, &format!("renews {name} with"), context))
    }

    /// The gaps in the series of `line` that are not yet past, in order.
    pub(crate) fn gaps(&self, line: &OrderLine, now: Millis) -> Vec<Gap<'_>> {
        let series = self.series(line).map(|(id, _)| self.line(id));
        let (void, mut terms): (Vec<_>, Vec<_>) = series.partition(|other| other.is_void());
        terms.sort_by_key(|term| term.start);
        let gaps = terms.windows(2).filter_map(|pair| {
            let previous = pair[0];
            let start = previous.ends()?;
            let end = pair[1].start;
            let is_refunded =
                void.iter().any(|refunded| refunded.start <= start && Some(start) < refunded.ordered_end());
            (end > start.max(now)).then_some(Gap { previous, start, end, is_refunded })
        });
        gaps.collect()
    }

    /// A renewal goes into the gap that has its first day. Without a first day, it replaces a refunded one if it fits.
    pub(crate) fn fill_gap(&self, id: LineId, renewal: &RenewOrder, now: Millis) -> Result<Option<OrderLine>> {
        let is_meant =
            |gap: &Gap| renewal.first_day.map_or(gap.is_refunded, |day| gap.start < day.end() && day.start() < gap.end);
        let Some(gap) = self.gaps(self.line(id), now).into_iter().find(is_meant) else { return Ok(None) };
        // What a cancellation has cut off does not come back.
        let previous = gap.previous.without_plans();
        let line = self.next_term(&previous, gap.start, renewal, now)?;
        let fits = line.ordered_end() <= Some(gap.end);
        if !fits && renewal.first_day.is_some() {
            let message = format!(
                "{} is already ordered from {}; end this renewal on {}",
                line.tag,
                gap.end.day(),
                gap.end.last_day()
            );
            return Err(invalid("last day", message));
        }
        Ok(fits.then_some(line))
    }

    /// The line that renews the one at `id`. It takes over what was planned for it.
    pub(crate) fn take_next_term(
        &mut self,
        id: LineId,
        paid_until: Millis,
        renewal: &RenewOrder,
        now: Millis,
    ) -> Result<OrderLine> {
        let line = self.next_term(self.line(id), paid_until, renewal, now)?;
        self.edit_silently(id, Edit::Replace(Replacement::PlansByRenewal), now);
        Ok(line)
    }

    fn next_term(&self, old: &OrderLine, paid_until: Millis, renewal: &RenewOrder, now: Millis) -> Result<OrderLine> {
        let tag = &old.tag;
        let too_early = |field| {
            invalid(field, format!("{tag} is already ordered until {}; choose a later day", paid_until.last_day()))
        };
        if renewal.first_day.is_some_and(|day| day < Day::of(paid_until)) {
            return Err(too_early("first day"));
        }
        let start = renewal.first_day.map_or(paid_until, Day::start).max(paid_until);
        let length = Length::of(renewal.last_day, renewal.days, renewal.months, renewal.years)?;
        let previous_anniversary = old.end().ordered().and_then(|expiry| expiry.anniversary);
        let end = length.end_after(start, previous_anniversary)?;
        let end = end
            .ok_or_else(|| invalid("last day", "a renewal needs its last day, or a number of days, months or years"))?;
        if end <= paid_until {
            return Err(too_early("last day"));
        }
        if end <= now && renewal.first_day.is_none() {
            let [first, last, today] = [start.day(), end.last_day(), now.day()];
            let message = format!(
                "this renewal of {tag} would cover only past days, {first} to {last}. Set its first day: {today} to start \
             today, or {first} to book the past days"
            );
            return Err(invalid("first day", message));
        }
        let anniversary = length.anniversary(start, previous_anniversary);
        // A renewal is a payment, so it is no trial.
        let stays_monthly = old.kind() == TermKind::Monthly && end <= start.plus(LONGEST_MONTH);
        let kind = if stays_monthly { TermKind::Monthly } else { TermKind::Regular };
        let mut line = old.continued(start, End::Expires(Expiry { at: end, kind, anniversary }));
        line.quantity = renewal.quantity.unwrap_or(line.quantity);
        check_line(line.quantity, start, Some(end))?;
        line.apply(Edit::Replace(Replacement::License(old.next_tag().unwrap_or(tag))), now);
        let is_longer =
            anniversary.is_some() || end.0 - start.0 > paid_until.0.saturating_sub(old.start.0) + SAME_LENGTH;
        let ends_trial = is_longer && self.is_trial(old, &self.base_policy(tag));
        if renewal.rules.map_or(ends_trial, |rules| rules == RenewalRules::Catalog) {
            line.rules = None;
        }
        Ok(line)
    }
}
