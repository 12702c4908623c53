//! Licenses that are counted by run. A checkout that needs one registers as a job, even with a token that is not for
//! jobs. `src/sdk/processes.md` has the rules, and `licraft-client` chooses where a checkout keeps its state.

use crate::message::{FormerKeyMember, LicenseCount, RunOfMember};
use crate::record::{Key, Record, random_serial_number};
use crate::{AgentError, Core, Now, Setup};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use std::collections::BTreeSet;

/// What a checkout adds to its settings. It is never stored.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RunSetup {
    /// Empty: the process is no checkout.
    pub licenses: Vec<LicenseCount>,
    /// No other run uses the state.
    pub is_alone: bool,
    /// It is a job only because its licenses may be counted by run.
    pub is_without_job_token: bool,
    /// The product has passed the connection string, and may not have it at its next start.
    pub must_remember_server: bool,
    /// The name of the run for administrators, in place of its host name.
    pub name: Option<String>,
    /// The program that `licraft agent run` starts. It is the product type of a job or run.
    pub program: Option<String>,
}

/// The registered product whose key entitles a run to register.
#[derive(Clone, Debug)]
pub(super) struct Parent {
    instance: String,
    key: Key,
}

impl Parent {
    pub(super) fn vouch_for(&self, csr: &[u8]) -> Result<RunOfMember, AgentError> {
        let Key(key) = &self.key;
        let key = FormerKeyMember { jwk: key.public_key().to_jwk(), signature: B64.encode(key.sign(csr)?) };
        Ok(RunOfMember { instance: self.instance.clone(), key })
    }
}

/// What a state says about the licenses of a checkout. It is not verified, because it only decides where to ask.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Peek {
    pub is_registered: bool,
    /// One of them was counted by run when the product last asked.
    pub counts_runs: bool,
    /// The product itself must contact the server, so that its registration stays valid.
    pub is_due: bool,
    pub has_borrowed_all: bool,
    /// It has borrowed anything, or may have.
    pub has_borrowed: bool,
    /// It has any license that its processes could share.
    pub has_licenses: bool,
}

impl Peek {
    pub fn new(state: &[u8], licenses: &[LicenseCount], now: Now) -> Result<Self, AgentError> {
        let record = Record::read(state)?;
        let time = record.time.at(now);
        let borrowed = || record.licenses().iter().filter(|license| license.borrowed_until > Some(time));
        let is_borrowed =
            |wanted: &LicenseCount| borrowed().any(|held| held.tag == wanted.tag && held.count >= wanted.count);
        Ok(Self {
            is_registered: record.registration.is_some(),
            counts_runs: licenses.iter().any(|wanted| record.run_tags.contains(&wanted.tag)),
            is_due: record.authorization.as_ref().is_none_or(|last| last.next_contact <= time),
            has_borrowed_all: licenses.iter().all(is_borrowed),
            has_borrowed: borrowed().next().is_some() || record.is_borrowing(),
            has_licenses: !record.licenses().is_empty(),
        })
    }
}

impl Record {
    /// Takes the field `by_run` of the response to a request for `requested`.
    pub(super) fn learn_run_tags(&mut self, requested: &[LicenseCount], by_run: &[String]) {
        self.run_tags.retain(|tag| requested.iter().all(|license| license.tag != *tag));
        self.run_tags.extend(by_run.iter().cloned());
    }
}

#[doc(hidden)]
impl Core {
    /// Opens a run of the registered product with this `state`. It has the product's server and trust, and a new key.
    pub fn open_run_of(state: &[u8], mut setup: Setup, now: Now) -> Result<Self, AgentError> {
        let mut record = Record::read(state)?;
        let instance = record.registration()?.instance.clone();
        record.parent = record.key.replace(Key::generate()?).map(|key| Parent { instance, key });
        record.deregistered();
        record.next_key = None;
        record.registering = None;
        record.last_failure = None;
        record.silent_since = None;
        record.device = None;
        record.has_own_sn = false;
        if let Some(product) = &mut record.product {
            product.sn = random_serial_number();
            product.devices.clear();
        }
        record.usage = crate::reports::Usage::default();
        record.run_tags = BTreeSet::new();
        setup.ephemeral = true;
        Self::with(record, setup, now)
    }

    /// Whether it registers without a token.
    #[must_use]
    pub const fn is_run_of_product(&self) -> bool {
        self.record.parent.is_some()
    }

    /// Whether the server has said that one of the licenses which the checkout must request is counted by run.
    #[must_use]
    pub fn counts_runs(&self, now: Now) -> bool {
        self.run_licenses(now).iter().flatten().any(|tag| self.record.run_tags.contains(tag))
    }

    /// Whether the checkout must leave the state that it shares with other processes.
    #[must_use]
    pub fn must_become_run(&self, now: Now) -> bool {
        !self.is_job() && !self.record.local.run.is_alone && self.counts_runs(now)
    }

    /// Whether a request to borrow has no response yet.
    #[must_use]
    pub fn is_borrowing(&self) -> bool {
        self.record.is_borrowing()
    }

    /// Goes on with the limits and the idleness of the core that this one replaces.
    pub const fn take_over_from(&mut self, former: &Self) {
        self.timeout_ms = former.timeout_ms;
        self.time_limit = former.time_limit;
        self.idle_since = former.idle_since;
    }

    /// The field of this name.
    pub(super) fn run_licenses(&self, now: Now) -> Option<Vec<String>> {
        let own = self.not_inherited(&self.record.local.run.licenses, now);
        (!own.is_empty()).then(|| own.into_iter().map(|license| license.tag).collect())
    }
}
