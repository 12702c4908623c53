//! What a subscription gives its files today.

use super::split::{Taken, split};
use super::{Counts, FileLicense, LicenseFile, held};
use crate::book::Book;
use crate::holdings::{Span, policy_at};
use crate::line::OrderLine;
use documents::{BillingKind, LicenseTerms};
use license::{CountedBy, Millis, OverUse, Policy, TermEnd};
use std::collections::{BTreeMap, BTreeSet};

/// The licenses of one subscription at one moment.
pub(super) struct Supply<'a> {
    book: &'a Book,
    pub now: Millis,
    /// By tag, the licenses that are running, suspended, still to come, or in their grace period.
    pub offers: BTreeMap<String, Offer>,
}

/// One license of a subscription.
pub(super) struct Offer {
    /// With the terms and the rules of this subscription alone.
    license: LicenseTerms,
    ends: Vec<TermEnd>,
    /// The series and the end of each term of a trial.
    trials: BTreeSet<(u64, Option<u64>)>,
    /// When a later term takes a rule away. A file has only one policy, so its terms end then.
    rules_end: Option<Millis>,
}

/// Why a license needs a server.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// Its use must be reported.
    Metered,
    /// It is a floating or a named license.
    Counted,
}

fn obstacle(policy: &Policy, is_uncounted: bool) -> Option<Obstacle> {
    if policy.meter.is_some() {
        return Some(Obstacle::Metered);
    }
    let is_counted = policy.lease_seconds > 0 || policy.counted_by == CountedBy::User;
    (is_counted && !is_uncounted).then_some(Obstacle::Counted)
}

/// The rules that have an effect without a server.
fn for_file(policy: &Policy) -> Policy {
    let Policy { attributes, grace_days, versions, maintenance_until, .. } = policy.clone();
    Policy { over_use: OverUse::Refuse, attributes, grace_days, versions, maintenance_until, ..Policy::default() }
}

/// The policy of a file for these lines of one license, and when it stops being right.
fn rules(base: &Policy, lines: &[&OrderLine], now: Millis) -> (Policy, Option<Millis>) {
    let policy_then = |at| policy_at(base, lines.iter().copied(), at);
    // A purchase that follows a trial must not get the rules of the trial.
    let open = lines.iter().filter(|line| !line.is_over(now));
    let from = open.map(|line| (line.is_trial(), line.start.max(now))).min().map_or(now, |(_, start)| start);
    let mut policy = policy_then(from);
    let edges: BTreeSet<_> = lines.iter().flat_map(|line| [Some(line.start), line.ends()]).flatten().collect();
    for at in edges.into_iter().filter(|at| *at > from && lines.iter().any(|line| line.is_in_force(*at))) {
        let later = policy_then(at);
        if for_file(&later).is_stricter_than(&for_file(&policy)) || later.attributes != policy.attributes {
            return (policy, Some(at));
        }
        policy.maintenance_until = later.maintenance_until;
    }
    (policy, None)
}

impl Offer {
    pub fn obstacle(&self, is_uncounted: bool) -> Option<Obstacle> {
        if self.license.terms.iter().any(|term| term.billing == BillingKind::Usage) {
            return Some(Obstacle::Metered);
        }
        obstacle(&self.license.policy, is_uncounted)
    }

    /// What a file with `count` gets, after older files have taken `older`.
    fn share(&self, older: u64, count: u64, now: Millis) -> FileLicense {
        let LicenseTerms { tag, name, policy, terms, .. } = &self.license;
        let grace = policy.grace();
        let mut spans = Vec::new();
        for Taken { term, until } in split(&split(terms, older).rest, count).taken {
            let mut span = Span::of(&term, &self.ends, self.trials.contains(&(term.series, term.end)));
            if until.is_some() {
                span.end = until;
                span.grace_until = until;
            }
            if let Some(rules_end) = self.rules_end
                && span.end.is_none_or(|end| rules_end < end)
            {
                span.grace_until = span.stop(grace);
                span.end = Some(rules_end);
            }
            let is_empty = span.end.is_some_and(|end| end <= span.start);
            if !is_empty && span.stop(grace).is_none_or(|stop| now < stop) {
                spans.push(span);
            }
        }
        // A proof merges too many terms in the customer's favour. A file cannot be revoked, so it omits the last ones.
        spans.sort_by_key(|span| span.start);
        spans.truncate(Span::MAX);
        FileLicense { tag: tag.clone(), name: name.clone(), policy: for_file(policy), terms: spans }
    }

    /// How many are left beside those that files have `taken`: today, or else when the license begins.
    pub fn left(&self, taken: u64, now: Millis) -> u64 {
        let all = self.share(0, u64::MAX, now);
        let Some(first) = all.terms.first() else { return 0 };
        all.usable(first.start.max(now)).saturating_sub(taken)
    }
}

impl<'a> Supply<'a> {
    /// `book` must be that of [`Book::for_delivery`], and `first` is the first order of the subscription.
    pub fn of(book: &'a Book, first: usize, now: Millis) -> Self {
        let mut by_tag = BTreeMap::<_, Vec<_>>::new();
        for line in book.subscription_lines(first) {
            by_tag.entry(line.tag.as_str()).or_default().push(line);
        }
        let mut offers = BTreeMap::new();
        for (tag, lines) in by_tag {
            let Some(own) = book.held.get(tag) else { continue };
            let (policy, rules_end) = rules(&own.policy, &lines, now);
            let oldest_end = Millis(now.0.saturating_sub(policy.grace()));
            let terms = lines.iter().flat_map(|line| line.terms()).filter(|term| !term.has_ended(oldest_end));
            let license = LicenseTerms { terms: terms.collect(), policy, ..own.clone() };
            let ends = book.term_ends(std::slice::from_ref(&license), now).remove(tag).unwrap_or_default();
            let trials = lines.iter().filter(|line| line.is_trial()).flat_map(|line| line.terms());
            let trials = trials.map(|term| (term.series, term.end)).collect();
            let offer = Offer { license, ends, trials, rules_end };
            if lines.iter().any(|line| !line.is_over(now)) || offer.left(0, now) > 0 {
                offers.insert(tag.to_owned(), offer);
            }
        }
        Self { book, now, offers }
    }

    /// The licenses of a file with these counts, which is served after the `older` ones. As on a server, they also
    /// stand in for the customer's other licenses that they cover.
    pub fn licenses(&self, older: &[LicenseFile], counts: &Counts, is_uncounted: bool) -> Vec<FileLicense> {
        let shares = counts.iter().filter_map(|(tag, count)| {
            let share = self.offers.get(tag)?.share(held(older, tag), *count, self.now);
            (!share.terms.is_empty()).then_some(share)
        });
        let own: Vec<_> = shares.collect();
        let find = |tag: &str| own.iter().find(|license| license.tag == tag);
        let mut covered = Vec::new();
        for other in self.book.held.values().filter(|other| !other.covered_by.is_empty() && !other.export_controlled) {
            let cover = self.book.with_covers(&other.tag).into_iter().find_map(find);
            if let Some(cover) = cover
                && find(&other.tag).is_none()
                && obstacle(&other.policy, is_uncounted).is_none()
            {
                // It gets no version and no day that the license which was sold lacks.
                let policy = Policy { attributes: other.policy.attributes.clone(), ..cover.policy.clone() };
                let terms = cover.terms.clone();
                covered.push(FileLicense { tag: other.tag.clone(), name: other.name.clone(), policy, terms });
            }
        }
        [own, covered].concat()
    }

    /// What a file holds if the request names no licenses. `known` is its index in `files`, unless it is new.
    pub fn default_counts(&self, files: &[LicenseFile], known: Option<usize>, is_uncounted: bool) -> Counts {
        let renewed = known.map(|index| self.renewed_counts(files, &files[index], is_uncounted)).unwrap_or_default();
        if !renewed.is_empty() {
            return renewed;
        }
        let usable = self.offers.iter().filter(|(_, offer)| offer.left(0, self.now) > 0);
        usable.map(|(tag, _)| (tag.clone(), 1)).collect()
    }

    /// What `file`, which is one of `files`, holds after it is issued again.
    pub fn renewed_counts(&self, files: &[LicenseFile], file: &LicenseFile, is_uncounted: bool) -> Counts {
        let mut counts = file.counts.clone();
        counts.retain(|tag, _| self.offers.contains_key(tag));
        if file.has_chosen_items {
            return counts;
        }
        for (tag, offer) in self.offers.iter().filter(|(tag, _)| file.count(tag) == 0) {
            // With too few for all machines, the vendor must choose.
            let lacks_it = |other: &&LicenseFile| other.is_held() && !other.has_chosen_items && other.count(tag) == 0;
            let is_enough = offer.left(held(files, tag), self.now) >= files.iter().filter(lacks_it).count() as u64;
            if is_enough && offer.obstacle(is_uncounted).is_none() {
                counts.insert(tag.clone(), 1);
            }
        }
        counts
    }
}
