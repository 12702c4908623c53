//! The vendor's proof: what central has sold to an account. No key of a customer can sign one.

use crate::AgentError;
use crate::message::{LicenseAnswer, PROOF_TYP, Proofs};
use crate::time::DAY;
use crate::trust::{decode, untrusted};
use crypto::certificate::{ACCOUNT_URI, CENTRAL_URI, certificate_key, uris};
use crypto::chain::{Use, issuer};
use crypto::jws::Jws;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::error::Error;

/// The grace of a policy that names none.
const GRACE_DAYS: u64 = 90;
/// With the value `required`, a product without a release date fails the maintenance check.
const RELEASE_DATE_ATTRIBUTE: &str = "licraft.release-date";

/// Genuine proofs, by tag.
pub(super) type Genuine = BTreeMap<String, Proof>;

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Proof {
    account: String,
    tag: String,
    pub issued: u64,
    pub expires: u64,
    pub policy: Policy,
    terms: Vec<Term>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(super) struct Policy {
    over_use: Value,
    pub attributes: BTreeMap<String, String>,
    grace_days: Option<u64>,
    versions: Option<Versions>,
    pub maintenance_until: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
struct Versions {
    from: Vec<u64>,
    below: Vec<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Term {
    quantity: u64,
    start: u64,
    end: Option<u64>,
    /// Shortens the grace period of this term. It equals `end` if the end is final.
    grace_until: Option<u64>,
    #[serde(default)]
    trial: bool,
}

impl Term {
    fn has_ended_by(&self, at: u64) -> bool {
        self.end.is_some_and(|end| end <= at)
    }
}

/// The total quantity of those `terms` that are in force.
fn quantity_of<'a>(terms: impl Iterator<Item = &'a Term>, at: u64) -> u64 {
    let in_force = terms.filter(|term| term.start <= at && !term.has_ended_by(at));
    in_force.fold(0, |sum, term| sum.saturating_add(term.quantity))
}

impl Proofs {
    /// Reads the proofs of `licenses`. Each must be from the central of `root`, for `account`.
    pub(super) fn genuine(
        &self,
        licenses: &[LicenseAnswer<'_>],
        root: &[u8],
        account: &str,
    ) -> Result<Genuine, AgentError> {
        let mut genuine = Genuine::new();
        for (tag, text) in self.licenses.iter().filter(|(tag, _)| licenses.iter().any(|one| one.tag == **tag)) {
            let proof = self.read(tag, text, root, account);
            let proof =
                proof.map_err(|why| untrusted(format!("the vendor's proof for {tag} is not genuine: {why}")))?;
            genuine.insert(tag.clone(), proof);
        }
        Ok(genuine)
    }

    fn read(&self, tag: &str, text: &str, root: &[u8], account: &str) -> Result<Proof, Box<dyn Error>> {
        // The CA of an account can write any name into a certificate. Only the length of the path tells them apart.
        let [signer, ca] = &self.chain[..] else { return Err("its chain must have two certificates".into()) };
        let chain = [&decode(signer)?[..], &decode(ca)?[..], root];
        let proof: Proof =
            signed_by_central(&Jws::from_compact(text)?, PROOF_TYP, chain, |proof: &Proof| proof.issued)?;
        demand(proof.account == account, "it is for another account")?;
        demand(proof.tag == tag, "it is for another tag")?;
        Ok(proof)
    }
}

fn demand(holds: bool, otherwise: &'static str) -> Result<(), &'static str> {
    holds.then_some(()).ok_or(otherwise)
}

/// The payload of `jws`, if it has this `typ`, and the chain was that of a central when it was `issued`.
pub(super) fn signed_by_central<T: DeserializeOwned>(
    jws: &Jws,
    typ: &str,
    [signer, ca, root]: [&[u8]; 3],
    issued: fn(&T) -> u64,
) -> Result<T, Box<dyn Error>> {
    demand(jws.header()?.typ.as_deref() == Some(typ), "it has another typ")?;
    let payload = serde_json::from_slice(&jws.verify(&certificate_key(signer)?)?)?;
    let ca = issuer(signer, &[ca.into()], &[root.into()], issued(&payload), Use::DocumentSigner)
        .map_err(|error| format!("its chain fails: {error}"))?
        .ok_or("its chain has no issuing CA")?;
    demand(!uris(&ca)?.iter().any(|name| name.starts_with(ACCOUNT_URI)), "its chain goes through an account")?;
    demand(uris(signer)?.iter().any(|name| name == CENTRAL_URI), "its signer is not central")?;
    Ok(payload)
}

impl Policy {
    pub(super) fn grace(&self) -> u64 {
        self.grace_days.unwrap_or(GRACE_DAYS).saturating_mul(DAY)
    }

    /// The over-use that is tolerated, in percent. `None`: any. A kind that this agent does not know tolerates none.
    pub(super) fn tolerance(&self) -> Option<u64> {
        let limited = !self.over_use.is_null() && self.over_use != "allow";
        limited.then(|| self.over_use["tolerate"].as_u64().unwrap_or(0))
    }

    /// Whether the count becomes 0 after the grace.
    pub(super) fn ends(&self) -> bool {
        self.tolerance().is_some() || self.grace_days.is_some()
    }

    pub(super) fn allows(&self, version: &str, release_date: Option<&str>) -> bool {
        let maintained = match (self.maintenance_until.as_deref(), release_date) {
            (None, _) => true,
            (Some(last), Some(date)) => date <= last,
            (Some(_), None) => self.attributes.get(RELEASE_DATE_ATTRIBUTE).is_none_or(|value| value != "required"),
        };
        maintained && self.versions.as_ref().is_none_or(|range| range.contains(version))
    }
}

impl Versions {
    fn contains(&self, version: &str) -> bool {
        let from_digit = version.trim_start_matches(|c: char| !c.is_ascii_digit());
        let dotted = from_digit.split(|c: char| !c.is_ascii_digit() && c != '.').next().unwrap_or_default();
        let parts = dotted.split('.').take_while(|part| !part.is_empty());
        let numbers: Vec<u64> = parts.map(|digits| digits.parse().unwrap_or(u64::MAX)).collect();
        let is_below = |limit: &[u64]| numbers.iter().chain(std::iter::repeat(&0)).take(limit.len()).lt(limit);
        !numbers.is_empty() && !is_below(&self.from) && (self.below.is_empty() || is_below(&self.below))
    }
}

impl Proof {
    /// What a license file proves. Nobody could count overage there, and no synchronization renews it.
    pub(super) fn of_file(tag: String, issued: u64, policy: Policy, terms: Vec<Term>) -> Self {
        let policy = Policy { over_use: "refuse".into(), ..policy };
        Self { account: String::new(), tag, issued, expires: u64::MAX, policy, terms }
    }

    /// The terms that give something.
    fn terms(&self) -> impl Iterator<Item = &Term> {
        self.terms.iter().filter(|term| term.quantity > 0 && term.end.is_none_or(|end| term.start < end))
    }

    /// The end of the grace period of `term`.
    fn stop(&self, term: &Term) -> u64 {
        let Some(end) = term.end else { return u64::MAX };
        term.grace_until.unwrap_or(u64::MAX).clamp(end, end.saturating_add(self.policy.grace()))
    }

    /// The latest stop of the terms that have ended by `end`.
    pub(super) fn stop_after(&self, end: u64) -> Option<u64> {
        self.terms().filter(|term| term.has_ended_by(end)).map(|term| self.stop(term)).max()
    }

    /// Whether `stop` is that of a term that has not ended yet.
    pub(super) fn is_stop_of_running_term(&self, stop: u64, at: u64) -> bool {
        self.terms().any(|term| !term.has_ended_by(at) && self.stop(term) == stop)
    }

    pub(super) fn quantity(&self, at: u64) -> u64 {
        quantity_of(self.terms(), at)
    }

    /// The highest count that one product may have. If it `enforces` its term, that is 0 after the grace.
    pub(super) fn most(&self, at: u64, enforces: bool) -> u64 {
        let usable = || self.terms().filter(|term| term.start <= at && at < self.stop(term));
        // The quantity rises only where a term starts.
        let peak = usable().map(|term| quantity_of(usable(), term.start)).max().unwrap_or(0);
        match self.policy.tolerance() {
            Some(percent) => peak.saturating_add(peak.saturating_mul(percent) / 100),
            None if peak == 0 && (enforces || self.policy.ends()) => 0,
            None => u64::MAX,
        }
    }

    /// The end of the unbroken time that is paid for around `at`, or of the last one before.
    pub(super) fn paid_until(&self, at: u64) -> Option<u64> {
        let ends = self.terms().filter_map(|term| term.end);
        match self.quantity(at) {
            0 => ends.filter(|end| *end <= at).max(),
            _ => ends.filter(|end| *end > at && self.quantity(*end) == 0).min(),
        }
    }

    pub(super) fn has_end(&self) -> bool {
        self.terms().any(|term| term.end.is_some())
    }

    /// The ends of grace periods after which nothing is left.
    pub(super) fn last_stops(&self) -> impl Iterator<Item = u64> {
        let stops = self.terms().filter(|term| term.end.is_some()).map(|term| self.stop(term));
        stops.filter(|stop| self.most(*stop, true) == 0)
    }

    /// The start of the next term.
    pub(super) fn next_start(&self, at: u64) -> Option<u64> {
        self.terms().map(|term| term.start).filter(|start| *start > at).min()
    }

    /// The end of the time that is paid for around `at`, or of the last one before, if only trials give that time.
    pub(super) fn trial_end(&self, at: u64) -> Option<u64> {
        let end = self.paid_until(at)?;
        let from = at.min(end.saturating_sub(1));
        let mut giving = self.terms().filter(|term| term.start < end && !term.has_ended_by(from));
        giving.all(|term| term.trial).then_some(end)
    }

    /// The end of the grace, if all terms have ended.
    pub(super) fn enforce_from(&self, at: u64) -> Option<u64> {
        if self.terms().all(|term| term.has_ended_by(at)) { self.stop_after(at) } else { None }
    }
}
