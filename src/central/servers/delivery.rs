//! What a response says about the licenses of an account: the terms for its server, and the proofs for its products.

use super::{OFFLINE_DAYS, Sender};
use crate::refusal::Result;
use crate::sales::StoredBook;
use crate::store::Snapshot;
use documents::{LicenseTerms, TermTerms, WITH_TIME_RULES};
use license::{
    AUTHORIZATION_LIFE, Billing, MAX_COUNT, MAX_OPEN_TERMS, MAX_TERMS, Millis, Policy, Proofs, Term, TermEnds,
};
use orders::{ROOM, Span, to_json};
use pki::ca;
use pki::jws::{Header, Jws};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

const PROOF_TYP: &str = "licraft-proof+jws";
/// How long a server receives an ended term, unless it is the last one. It is longer than the longest grace.
const ENDED_SENT: u64 = 400 * Millis::DAY;
/// The life of a permanent proof. Released SDKs require an expiry, and a duration in Go ends at 292 years.
const PERMANENT: u64 = 36_525 * Millis::DAY;
/// For each license: how many ended terms it has at most, and how many terms its proof has. The first that fits is used.
const DETAIL: [(usize, usize); 3] = [(MAX_OPEN_TERMS, Span::MAX), (8, 16), (1, 2)];

#[derive(Serialize)]
struct Proof<'a> {
    account: &'a str,
    tag: &'a str,
    issued: Millis,
    expires: Millis,
    policy: Policy,
    terms: Vec<Span>,
    /// When `policy` changes next. Products ignore it; the server tells its administrator to synchronize then.
    #[serde(skip_serializing_if = "Option::is_none")]
    rules_change: Option<Millis>,
}

/// The later one of two limits. `None` is no limit.
fn later_limit(one: Option<Millis>, other: Option<Millis>) -> Option<Millis> {
    one.zip(other).map(|(one, other)| one.max(other))
}

#[derive(Default)]
pub struct Delivery {
    pub licenses: Vec<LicenseTerms>,
    pub term_ends: TermEnds,
    pub proofs: Proofs,
    /// The offline period after a response file, if the vendor has set none.
    pub file_days: Option<u64>,
}

/// The licenses and proofs for the account whose CA has the certificate `ca_cert`.
pub fn deliver(
    snapshot: &Snapshot,
    book: &StoredBook,
    ca_cert: &[u8],
    sender: &Sender,
    now: Millis,
) -> Result<Delivery> {
    let book = &*book.for_delivery();
    let all = book.server_licenses(now);
    let ends = book.term_ends(&all, now);
    let covers_paid_terms = sender.by_file && book.account.offline_days.is_none();
    let changes = policy_changes(book, &all, now);
    let claims = |account, most| claims(book, (&all, &changes), &ends, account, (most, covers_paid_terms), now);
    let file_days = paid_days(book, (&all, &changes), now).filter(|_| covers_paid_terms);
    // A CA from `37524fa` names no account, so products would take any proof for a forged one.
    let account = ca::uris(ca_cert)?.into_iter().find(|uri| uri.starts_with(ca::ACCOUNT_URI));
    let open = for_server(&all, 0, 0, now);
    let room = if documents::version_for(&open) < WITH_TIME_RULES { MAX_TERMS } else { MAX_OPEN_TERMS };
    for (ended, spans) in DETAIL {
        let claims = account.as_deref().map(|account| claims(account, spans)).unwrap_or_default();
        let (licenses, proofs) = (for_server(&all, ended, room, now), sign_proofs(snapshot, &claims)?);
        let term_ends = book.term_ends(&licenses, now);
        if to_json(&(&licenses, &term_ends, &proofs)).len() <= ROOM {
            return Ok(Delivery { licenses, term_ends, proofs, file_days });
        }
    }
    // Only terms from before the check of the size can cause this. They must still reach the server.
    tracing::error!(account = book.customer(), "too many licenses and terms: the response has no room for proofs");
    Ok(Delivery { term_ends: book.term_ends(&open, now), licenses: open, proofs: Proofs::default(), file_days })
}

/// An answer from the last day before the next synchronization must be provable to its end.
fn normal_life(book: &StoredBook, policy: &Policy) -> u64 {
    book.account.silence() + AUTHORIZATION_LIFE.max(policy.longest_borrow() * Millis::DAY)
}

/// For how many days a site without a network is a customer: while a proof lasts, and through the last grace period.
fn paid_days(book: &StoredBook, (all, changes): Licenses<'_>, now: Millis) -> Option<u64> {
    let until = |LicenseTerms { tag, policy, terms, .. }: &LicenseTerms| {
        let grace = changes.get(tag.as_str()).map_or(0, |changes| changes.longest_grace).max(policy.grace());
        let prepaid = terms.iter().map(Term::from).filter(|term| term.billing == Billing::Prepaid);
        let ends = prepaid.map(|term| term.end.map_or(now.plus(PERMANENT), |end| end.plus(grace)));
        ends.fold(now.plus(normal_life(book, policy)), Millis::max)
    };
    all.iter().map(until).max().map(|until| (until.0 - now.0).div_ceil(Millis::DAY).min(*OFFLINE_DAYS.end()))
}

/// What the proof of each license says, with at `most` so many terms.
fn claims<'a>(
    book: &StoredBook,
    (all, changes): Licenses<'a>,
    ends: &TermEnds,
    account: &'a str,
    (most, covers_paid_terms): (usize, bool),
    now: Millis,
) -> Vec<Proof<'a>> {
    // How far a term can extend the proof. An air-gapped site must not stop within a time that it has paid for.
    let reach = |term: &Term| match book.account.permanent_proof {
        true => PERMANENT,
        false if covers_paid_terms && term.billing == Billing::Prepaid => OFFLINE_DAYS.end() * Millis::DAY,
        false => 0,
    };
    let trials = &book.trial_terms();
    let proof = |LicenseTerms { tag, policy, .. }: &'a LicenseTerms| {
        let covers = book.with_covers(tag);
        let serving = || all.iter().filter(|other| covers.contains(&other.tag.as_str()));
        let terms: Vec<_> = serving().flat_map(|other| &other.terms).map(Term::from).collect();
        let PolicyChanges { next: rules_change, withdrawal, .. } =
            changes.get(tag.as_str()).copied().unwrap_or_default();
        let life = normal_life(book, policy);
        let end = |term: &Term| {
            // A proof has one policy, so it must not make a temporary upgrade permanent.
            let limits = [term.end.map(|end| end.plus(policy.grace())), withdrawal.map(|at| at.plus(life))];
            limits.into_iter().flatten().fold(now.plus(reach(term)), Millis::min)
        };
        let expires = terms.iter().map(end).fold(now.plus(life), Millis::max);
        let since = Millis(now.0.saturating_sub(policy.grace()));
        let own = serving().flat_map(|other| {
            let ends = ends.get(&other.tag).map(Vec::as_slice).unwrap_or_default();
            other
                .terms
                .iter()
                .map(move |term| Span::of(term, ends, trials.contains(&(other.tag.as_str(), term.series, term.end))))
        });
        let terms = spans(own.collect(), (since, expires), most);
        Proof { account, tag, issued: now, expires, policy: for_products(policy, &terms, now), terms, rules_change }
    };
    all.iter().map(proof).collect()
}

/// SDKs up to release 0.5 know only the policy's grace period, so it is no longer than the longest one that a term still
/// has. A policy that takes no license away stays as it is, because setting a grace period would change that.
fn for_products(policy: &Policy, terms: &[Span], now: Millis) -> Policy {
    if !policy.ends() || terms.iter().all(|term| term.grace_until.is_none()) {
        return policy.clone();
    }
    let grace = |term: &Span| {
        let end = term.end?;
        let grace = term.grace_until.map_or(u64::MAX, |until| until.0.saturating_sub(end.0)).min(policy.grace());
        (now < end.plus(grace)).then_some(grace)
    };
    let longest = terms.iter().filter_map(grace).max().unwrap_or(0);
    Policy { grace_days: Some(longest.div_ceil(Millis::DAY)), ..policy.clone() }
}

fn sign_proofs(snapshot: &Snapshot, claims: &[Proof<'_>]) -> Result<Proofs> {
    let keys = snapshot.signing_keys();
    let (key, chain) = keys.signer();
    let mut licenses = BTreeMap::new();
    for proof in claims {
        licenses.insert(proof.tag.to_owned(), Jws::sign(key, Header::typ(PROOF_TYP), &to_json(proof))?.compact());
    }
    let chain = Header::default().with_chain(chain).x5c.filter(|_| !licenses.is_empty());
    Ok(Proofs { chain: chain.unwrap_or_default(), licenses })
}

/// When the present policy of a license stops applying.
#[derive(Clone, Copy, Default)]
struct PolicyChanges {
    next: Option<Millis>,
    /// The first change that takes something away.
    withdrawal: Option<Millis>,
    longest_grace: u64,
}

/// The licenses of an account, and the changes of their policies by tag.
type Licenses<'a> = (&'a [LicenseTerms], &'a BTreeMap<&'a str, PolicyChanges>);

fn policy_changes<'a>(book: &StoredBook, all: &'a [LicenseTerms], now: Millis) -> BTreeMap<&'a str, PolicyChanges> {
    let mut changes = BTreeMap::<_, PolicyChanges>::new();
    for at in book.rule_changes(now) {
        for (present, later) in
            all.iter().zip(book.licenses(at)).filter(|(present, later)| present.policy != later.policy)
        {
            let change = changes.entry(present.tag.as_str()).or_default();
            change.next.get_or_insert(at);
            change.longest_grace = change.longest_grace.max(later.policy.grace());
            if later.policy.is_stricter_than(&present.policy) || later.policy.attributes != present.policy.attributes {
                change.withdrawal.get_or_insert(at);
            }
        }
    }
    changes
}

/// All terms that have not ended, and the newest `most_ended` others while a license has fewer than `room`.
fn for_server(all: &[LicenseTerms], most_ended: usize, room: usize, now: Millis) -> Vec<LicenseTerms> {
    let oldest = Millis(now.0.saturating_sub(ENDED_SENT));
    let mut licenses = all.to_vec();
    for license in &mut licenses {
        let mut ended: Vec<TermTerms> = license.terms.extract_if(.., |term| term.has_ended(now)).collect();
        ended.sort_by_key(|term| std::cmp::Reverse(term.end));
        let recent = ended.iter().filter(|term| !term.has_ended(oldest)).count();
        // Without its last term, the license would look as if it was never sold, and products could use it as overage.
        let needed = usize::from(license.terms.is_empty());
        for term in ended.into_iter().take(recent.max(needed).min(most_ended)) {
            if license.terms.len() < room && license.purchased() + term.quantity <= MAX_COUNT {
                license.terms.push(term);
            }
        }
    }
    licenses
}

/// At most `most` terms that never give less than `terms` in the time for which a proof matters.
fn spans(mut terms: Vec<Span>, (since, until): (Millis, Millis), most: usize) -> Vec<Span> {
    // The last end before that time tells a product since when nothing is paid.
    let last_end = terms.iter().filter_map(|term| term.end).filter(|end| *end <= since).max();
    terms.retain(|term| term.end.is_none() || term.end >= last_end);
    if terms.len() <= most {
        return terms;
    }
    let edges: BTreeSet<Millis> = terms.iter().flat_map(|term| [Some(term.start), term.end]).flatten().collect();
    let ends = edges.iter().copied().skip(1).map(Some).chain([None]);
    let steps = edges.iter().zip(ends);
    let steps = steps.map(|(&start, end)| {
        let running = || terms.iter().filter(move |term| term.in_force(start));
        let grace_until = running().map(|term| term.grace_until).reduce(later_limit).flatten();
        // A paying customer must not be told that a trial ends.
        let trial = running().all(|term| term.trial);
        Span { quantity: running().map(|term| term.quantity).sum(), start, end, grace_until, trial }
    });
    let mut spans: Vec<_> = steps.filter(|span| span.quantity > 0).collect();
    let worth = |span: Span| {
        let length = span.end.unwrap_or(until).min(until).0.saturating_sub(span.start.max(since).0);
        u128::from(length) * u128::from(span.quantity)
    };
    let joined = |a: Span, b: Span| Span {
        quantity: a.quantity.max(b.quantity),
        start: a.start,
        end: b.end,
        grace_until: later_limit(a.grace_until, b.grace_until),
        trial: a.trial && b.trial,
    };
    // Join the neighbours that give away the least. A perpetual span stays apart, or a subscription would never end.
    let gift = |a: Span, b: Span| worth(joined(a, b)) - worth(a) - worth(b);
    while spans.len() > most
        && let Some(n) =
            (1..spans.len()).rev().filter(|n| spans[*n].end.is_some()).min_by_key(|n| gift(spans[n - 1], spans[*n]))
    {
        let next = spans.remove(n);
        spans[n - 1] = joined(spans[n - 1], next);
    }
    spans
}
