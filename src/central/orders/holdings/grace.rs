//! The grace period after each term. It is for a late payment, so an end that somebody has chosen is final, and a monthly
//! term has less grace.

use crate::book::{Book, LineId};
use crate::day::Day;
use crate::line::{Edit, End, Expiry, OrderLine, TermKind};
use documents::LicenseTerms;
use license::{Millis, Policy, Term, TermEnd, TermEnds};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The grace period of a monthly term, unless the policy sets one. With more, a customer could skip whole payments.
const MONTHLY_GRACE: u64 = 30 * Millis::DAY;
/// The longest month, with its end rounded up to a day in any time zone.
pub(crate) const LONGEST_MONTH: u64 = 33 * Millis::DAY;

/// How an item of a subscription loses licenses.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Loss {
    Cancellation,
    Suspension,
    /// A lower quantity, or another license.
    Reduction,
}

type Losses = Vec<(Loss, Millis)>;

/// The losses on one line. `previous` is the term before it.
fn losses(line: &OrderLine, previous: Option<&OrderLine>) -> Losses {
    let mut losses = match line.end() {
        End::Cancelled { at, .. } => vec![(Loss::Cancellation, at)],
        End::Never | End::Expires(_) | End::Withdrawn { .. } => Vec::new(),
    };
    if line.is_void() {
        return losses;
    }
    let open_pauses = line.pauses().iter().filter(|pause| pause.until.is_none());
    losses.extend(open_pauses.map(|pause| (Loss::Suspension, pause.from)));
    if previous.is_some_and(|old| old.tag != line.tag || old.level(line.start) > line.quantity) {
        losses.push((Loss::Reduction, line.start));
    }
    let is_lower = |(at, quantity): &&(Millis, u64)| *quantity < line.planned_level(Millis(at.0.saturating_sub(1)));
    losses.extend(line.changes().iter().filter(is_lower).map(|(at, _)| (Loss::Reduction, *at)));
    losses.extend(line.next_tag().and(line.ordered_end()).map(|end| (Loss::Reduction, end)));
    losses
}

/// The lines of one item by their start, each with its losses.
pub(crate) fn losses_of_item(mut lines: Vec<(LineId, &OrderLine)>) -> Vec<(LineId, &OrderLine, Losses)> {
    lines.sort_by_key(|(_, line)| line.start);
    let mut previous = None;
    let with_losses = lines.into_iter().map(|(id, line)| {
        let losses = losses(line, previous);
        previous = Some(line).filter(|line| !line.is_void()).or(previous);
        (id, line, losses)
    });
    with_losses.collect()
}

/// A subscription has more of a license from some moment on.
struct Gain<'a> {
    tag: &'a str,
    at: Millis,
}

impl Gain<'_> {
    /// Whether it makes up for the loss of another license. A sale starts with its day, and the payment for a new plan
    /// can be late.
    fn replaces(&self, tag: &str, lost: Millis) -> bool {
        self.tag != tag && (Day::of(lost).start()..=lost.plus(LONGEST_MONTH)).contains(&self.at)
    }
}

/// When the lines of one item raise the quantity of a license. A mere renewal does not.
fn gains<'a>(lines: &[(LineId, &'a OrderLine)]) -> Vec<Gain<'a>> {
    let mut gains = Vec::new();
    for (_, line) in lines.iter().filter(|(_, line)| !line.is_void()) {
        for (at, quantity) in line.grants() {
            let same_license = lines.iter().filter(|(_, other)| other.tag == line.tag);
            let before: u64 = same_license.map(|(_, other)| other.granted(Millis(at.0.saturating_sub(1)))).sum();
            if quantity > before {
                gains.push(Gain { tag: &line.tag, at });
            }
        }
    }
    gains
}

/// What limits the grace periods of one item.
#[derive(Clone, Default)]
struct Limits {
    /// No term that has ended by one of these times is usable after it.
    final_ends: BTreeSet<Millis>,
    /// The start and the end of each monthly term.
    months: Vec<(Millis, Millis)>,
    /// The end of its last term, while it is suspended.
    suspended: Option<Millis>,
    /// The losses for which the subscription has gained another license.
    replaced: BTreeSet<Millis>,
}

impl Limits {
    /// `gains` are those of the item's subscription.
    fn of(lines: Vec<(LineId, &OrderLine)>, gains: &[Gain], now: Millis) -> Self {
        let lines = losses_of_item(lines);
        let mut limits = Self::default();
        for (_, line, losses) in &lines {
            for (loss, at) in losses.iter().filter(|(_, at)| line.is_final(*at)) {
                // What is planned for a renewal must not take the grace period from the rest (`Book::for_delivery`).
                if *loss != Loss::Reduction || !line.is_over(*at) {
                    limits.final_ends.insert(if line.is_void() { line.start } else { *at });
                }
            }
            if line.is_void() {
                continue;
            }
            let chosen = losses.iter().filter(|(loss, _)| *loss != Loss::Suspension);
            for &(_, at) in chosen {
                let just_before = Millis(at.0.saturating_sub(1));
                let lost = lines.iter().map(|(_, line, _)| line).find(|line| line.is_in_force(just_before));
                let Some(lost) = lost else { continue };
                // What was sold together with a line does not make up for its reduction on the same day.
                let goes_on = lost.granted(at) > 0;
                if gains.iter().any(|gain| gain.replaces(&lost.tag, at) && !(goes_on && gain.at <= lost.start)) {
                    limits.replaced.insert(at);
                }
            }
            match line.kind() {
                TermKind::Trial => limits.final_ends.extend(line.ends()),
                TermKind::Monthly => limits.months.extend(line.ends().map(|end| (line.start, end))),
                TermKind::Regular => {}
            }
        }
        let last = lines.iter().map(|(_, line, _)| line).rfind(|line| !line.is_void());
        if last.is_some_and(|line| line.is_suspended() && line.cancelled_at().is_none_or(|at| at > now)) {
            limits.suspended =
                lines.iter().flat_map(|(_, line, _)| line.terms()).filter_map(|term| term.end).max().map(Millis);
        }
        limits
    }

    /// A final end limits the earlier terms too. Otherwise the month before a refund would give another month of grace.
    /// A monthly term does not, because more paid days must never make products stop earlier.
    fn end(&self, series: u64, end: Millis, has_default_grace: bool) -> Option<TermEnd> {
        let month = self.months.iter().find(|(start, last)| has_default_grace && *start < end && end <= *last);
        let limits = [self.final_ends.range(end..).next().copied(), month.map(|(_, end)| end.plus(MONTHLY_GRACE))];
        let grace_until = limits.into_iter().flatten().min();
        let is_suspended = self.suspended == Some(end);
        let known = TermEnd { series, end, grace_until, is_suspended, is_replaced: self.replaced.contains(&end) };
        (grace_until.is_some() || is_suspended || known.is_replaced).then_some(known)
    }
}

impl OrderLine {
    /// The grace period after its last day, if its renewal is late.
    pub(crate) fn grace(&self, policy: &Policy) -> u64 {
        match self.kind() {
            TermKind::Trial => 0,
            TermKind::Monthly if policy.grace_days.is_none() => MONTHLY_GRACE,
            TermKind::Monthly | TermKind::Regular => policy.grace(),
        }
    }
}

impl Book {
    /// The book in which a final reduction at the end of a term is part of that term: the licenses that go end a
    /// millisecond before the others. A server can then tell the two apart, and only the others have a grace period.
    /// They need it while they wait for their renewal, and if the renewal has a shorter one.
    pub fn for_delivery(&self) -> Cow<'_, Self> {
        let months = self.all_lines().map(|(_, line)| line).filter(|line| line.kind() == TermKind::Monthly);
        let months: BTreeMap<_, _> =
            months.filter(|line| !line.is_void()).map(|line| ((line.item(), line.start), line)).collect();
        let mut book = Cow::Borrowed(self);
        for (id, line) in self.all_lines() {
            let End::Expires(Expiry { at: end, kind, .. }) = line.end() else { continue };
            let left = match months.get(&(line.item(), end)) {
                Some(month) if kind == TermKind::Regular && month.is_final(end) => Some(month.quantity),
                _ if line.next_steps().any(|(at, _)| line.is_final(at)) => line.next_steps().last().map(|(_, n)| n),
                _ => None,
            };
            if let Some(quantity) = left.filter(|left| *left < line.level(end)) {
                let from = Millis(end.0 - 1);
                book.to_mut().edit_silently(id, Edit::Resize { from, quantity }, from);
            }
        }
        book
    }

    /// The ends of those terms of `licenses` that have less grace than their policy gives, are suspended, or were
    /// replaced by another license.
    pub fn term_ends(&self, licenses: &[LicenseTerms], now: Millis) -> TermEnds {
        let mut items = BTreeMap::<_, Vec<_>>::new();
        for (id, line) in self.all_lines() {
            items.entry(line.item()).or_default().push((id, line));
        }
        let mut subscriptions = BTreeMap::<_, Vec<_>>::new();
        for lines in items.into_values() {
            subscriptions.entry(lines[0].0.order).or_default().push(lines);
        }
        let mut limits = BTreeMap::new();
        for items in subscriptions.into_values() {
            let all_gains: Vec<_> = items.iter().flat_map(|lines| gains(lines)).collect();
            for lines in items {
                let keys: BTreeSet<_> = lines.iter().map(|(_, line)| (line.tag.as_str(), line.series)).collect();
                let own = Limits::of(lines, &all_gains, now);
                limits.extend(keys.into_iter().map(|key| (key, own.clone())));
            }
        }
        let handovers = self.handovers();
        let ends = licenses.iter().filter_map(|license| {
            let has_default_grace = license.policy.grace_days.is_none();
            let ends = license.terms.iter().filter_map(|term| {
                let series = term.series;
                let end = Millis(term.end?);
                // What has passed to a license file has no grace period on the server, and needs no renewal.
                if end.0 == term.start + 1 && handovers.contains(&(license.tag.as_str(), term.start)) {
                    return Some(TermEnd {
                        series,
                        end,
                        grace_until: Some(end),
                        is_suspended: false,
                        is_replaced: true,
                    });
                }
                limits.get(&(license.tag.as_str(), series))?.end(series, end, has_default_grace)
            });
            let ends = Vec::from_iter(ends.collect::<BTreeSet<_>>());
            (!ends.is_empty()).then(|| (license.tag.clone(), ends))
        });
        ends.collect()
    }

    /// By tag: when products stop if nothing more is ordered. A perpetual license has no entry.
    pub(crate) fn stops(&self, now: Millis) -> BTreeMap<String, Millis> {
        let book = self.for_delivery();
        let licenses = book.licenses(now);
        let ends = book.term_ends(&licenses, now);
        let stops = licenses.iter().filter_map(|license| {
            let ends = ends.get(&license.tag).map(Vec::as_slice).unwrap_or_default();
            let stops = license.terms.iter().map(|term| Term::from(term).stop(ends, license.policy.grace()));
            Some((license.tag.clone(), stops.collect::<Option<Vec<_>>>()?.into_iter().max()?))
        });
        stops.collect()
    }
}
