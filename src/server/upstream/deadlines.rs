//! What stops working when an account does not synchronize, and the alerts that announce it.

use super::schedule;
use license::{
    Account, AccountStatus, AlertKind, AlertValues, CountedBy, License, Millis, NewAlert, Schedule, Severity, State,
    Text, warning,
};
use pki::ca;
use pki::jws::Jws;
use serde_json::Value;

/// An automatic synchronization has fetched new rules this long after they have changed.
const RULES_FETCHED: u64 = Millis::HOUR;

/// The dates in central's last response for an account or a license. Only the next response changes them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Deadlines {
    /// When the first proof expires whose license is still usable then.
    pub proof_expires: Option<Millis>,
    /// When the vendor's rules change, because an order line starts or ends.
    pub rules_change: Option<Millis>,
    /// When the account's certificate chain expires. Products accept no response after that.
    pub chain_expires: Option<Millis>,
}

impl Deadlines {
    /// The kinds of [`Self::alerts`].
    pub const ALERT_KINDS: [AlertKind; 3] =
        [AlertKind::ProofExpiring, AlertKind::ProofExpired, AlertKind::SynchronizationNeeded];
    /// The leads of the first warning, and of a major one.
    pub const EARLY: u64 = warning::EARLY;
    pub const URGENT: u64 = warning::URGENT;

    /// The earliest dates of an account. This decodes all of its proofs.
    #[must_use]
    pub fn of_account(state: &State, account: &Account) -> Self {
        let licenses: Vec<_> = state.licenses(account.id).map(Self::of_license).collect();
        let chain = account.keys.iter().flat_map(|keys| &keys.ca_chain);
        Self {
            proof_expires: licenses.iter().filter_map(|license| license.proof_expires).min(),
            rules_change: licenses.iter().filter_map(|license| license.rules_change).min(),
            // The chain was verified when it arrived.
            chain_expires: chain.filter_map(|certificate| ca::not_after(certificate).ok()).min(),
        }
    }

    /// The dates in the proof of a license.
    #[must_use]
    pub fn of_license(license: &License) -> Self {
        if license.proof.is_empty() {
            return Self::default();
        }
        Self::read(license).unwrap_or_else(|error| {
            tracing::warn!(tag = license.tag, %error, "the vendor's proof cannot be read; synchronize the account");
            Self::default()
        })
    }

    fn read(license: &License) -> Result<Self, Box<dyn std::error::Error>> {
        let proof = proof_of(license)?;
        let time = |value: &Value| value.as_u64().map(Millis);
        let expires = time(&proof["expires"]).ok_or("it has no expiry date")?;
        let terms = proof["terms"].as_array().ok_or("it has no terms")?;
        let stop = |term: &Value| {
            let stop = time(&term["end"])?.plus(license.policy.grace());
            Some(time(&term["grace_until"]).map_or(stop, |limit| limit.min(stop)))
        };
        let is_usable_after = |at: &Millis| terms.iter().any(|term| stop(term).is_none_or(|stop| stop > *at));
        Ok(Self {
            proof_expires: Some(expires).filter(is_usable_after),
            rules_change: time(&proof["rules_change"]).filter(is_usable_after),
            chain_expires: None,
        })
    }

    /// The alerts that an account with these dates needs at `now`.
    #[must_use]
    pub fn alerts(&self, state: &State, account: &Account, now: Millis) -> Vec<NewAlert> {
        if account.status != AccountStatus::Active {
            return Vec::new();
        }
        let is_manual = account.sync.schedule == Schedule::Off || state.central_url(account.id).is_empty();
        let name = Text::new(&account.name);
        let counting_due = if is_manual && lacks_counting(state, account) { account.sync.last_success } else { None };
        let warnings = [
            ("proofs", self.proof_expires.and_then(|due| about_proofs(name.clone(), due, now))),
            ("certificates", self.chain_expires.and_then(|due| about_chain(name.clone(), due, now))),
            ("rules", self.rules_change.and_then(|due| about_rules(name.clone(), due, now, is_manual))),
            ("counting", counting_due.and_then(|due| about_rules(name.clone(), due, now, is_manual))),
            ("terms", is_manual.then(|| about_terms(state, account)).flatten()),
        ];
        let alert = |(subject, warning): (&str, Option<Warning>)| {
            let Warning { severity, due, values } = warning?;
            Some(NewAlert::new(format!("{name}: {subject}"), severity, values).of_account(account.id).due(due))
        };
        warnings.into_iter().filter_map(alert).collect()
    }
}

/// The proof arrived in a signed response, so its own signature is left to the products.
fn proof_of(license: &License) -> Result<Value, Box<dyn std::error::Error>> {
    Ok(serde_json::from_slice(&Jws::from_compact(&license.proof)?.payload_unverified()?)?)
}

/// Whether the vendor counts runs or has named users, and the server has dropped that because the response arrived
/// before its upgrade was finished. The proofs still have it.
pub(super) fn lacks_counting(state: &State, account: &Account) -> bool {
    if !state.is_upgraded() || account.sync.has_whole_policies {
        return false;
    }
    let may_lack =
        |license: &&License| license.policy.lease_seconds > 0 || license.policy.counted_by == CountedBy::User;
    // `Deadlines::of_license` reports a proof that cannot be read.
    let mut proofs = state.licenses(account.id).filter(may_lack).filter_map(|license| proof_of(license).ok());
    proofs.any(|proof| proof["policy"]["counts_runs"] == true || proof["policy"]["hold_days"].as_u64() > Some(0))
}

/// The parts of an alert that depend on its cause.
struct Warning {
    severity: Severity,
    due: Millis,
    values: AlertValues,
}

/// `None` while `due` is far away.
fn urgency(due: Millis, now: Millis) -> Option<Severity> {
    warning::severity(Millis(0)..due, now)
}

fn about_proofs(account: Text, due: Millis, now: Millis) -> Option<Warning> {
    let severity = urgency(due, now)?;
    let values = match due <= now {
        true => AlertValues::ProofsExpired { account, expires: due },
        false => AlertValues::ProofsExpiring { account, expires: due },
    };
    Some(Warning { severity, due, values })
}

fn about_chain(account: Text, due: Millis, now: Millis) -> Option<Warning> {
    let severity = urgency(due, now)?;
    Some(Warning { severity, due, values: AlertValues::AccountCertificatesExpiring { account, expires: due } })
}

fn about_rules(account: Text, due: Millis, now: Millis, is_manual: bool) -> Option<Warning> {
    let is_needed = if is_manual { due <= now.plus(Deadlines::URGENT) } else { due.plus(RULES_FETCHED) <= now };
    let severity = if due <= now { Severity::Major } else { Severity::Minor };
    is_needed.then_some(Warning { severity, due, values: AlertValues::PolicyChanging { account, start: due } })
}

/// Once the term has expired, the Licenses Expired alert takes over.
fn about_terms(state: &State, account: &Account) -> Option<Warning> {
    let horizon = state.meta().expiry.plus(Deadlines::URGENT);
    let lapses = schedule::pools(state, account).filter_map(|pool| {
        let (end, _) = pool.expiring(horizon.0.saturating_sub(pool.evaluated.0))?;
        Some((end, &state.license(pool.license)?.name))
    });
    let (due, license) = lapses.min()?;
    let values =
        AlertValues::RenewalNotFetched { account: Text::new(&account.name), license: Text::new(license), end: due };
    Some(Warning { severity: Severity::Major, due, values })
}
