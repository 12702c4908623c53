//! Seats that `licraft agent run` hands down to the processes of its job, and a run to its nested checkouts.
//! `src/sdk/processes.md` has the format.

use crate::message::{AnswerBody, SignedAnswer};
use crate::record::{Authorization, Record};
use crate::signed::Signed;
use crate::trust::untrusted;
use crate::{AgentError, Core, LicenseCount, LicenseLine, Now, Status};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The content of a file in `LICRAFT_SEATS`.
#[derive(Serialize, Deserialize)]
struct SeatFile {
    answer: SignedAnswer,
    chain: Arc<[String]>,
    seats: Vec<LicenseCount>,
    boot: u64,
    /// An uptime.
    lease_start: u64,
    /// The time of the server at `lease_start`.
    time: u64,
    /// Older wrappers write neither of these.
    keeper: Option<Keeper>,
    identity: Option<JobIdentity>,
}

/// The process that holds the seats of a job.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Keeper {
    /// Its number and its start time in `/proc`. The number alone can be reused.
    pub pid: u64,
    pub started: u64,
    /// It lets its descendants run on without the seats, so a nested job must watch them itself.
    #[serde(default)]
    pub lets_go: bool,
}

/// To whom the server has granted the seats of a job.
#[derive(Serialize, Deserialize)]
struct JobIdentity {
    user: String,
    label: String,
    /// Hashes.
    tokens: Vec<String>,
}

/// A verified [`SeatFile`].
pub(super) struct OuterJob {
    /// The job's authorization with this product's settings.
    record: Record,
    identity: Option<JobIdentity>,
}

impl Core {
    /// The content of a file that hands the seats down. It is empty without seats. Without a `keeper`, it is for the
    /// nested checkouts of this process, which may also use borrowed licenses.
    #[doc(hidden)]
    pub fn seat_file(&self, keeper: Option<Keeper>, now: Now) -> Result<Vec<u8>, AgentError> {
        let record = &self.record;
        let borrowed = if keeper.is_none() { record.borrowed() } else { Vec::new() };
        let start = record.lease_start.or((!borrowed.is_empty()).then_some(now));
        let signed = record.authorization.as_ref().and_then(|last| last.signed.as_ref());
        let Some((signed, start)) = signed.zip(start) else { return Ok(Vec::new()) };
        let file = SeatFile {
            answer: signed.answer.clone(),
            chain: signed.chain.clone(),
            seats: [record.seats(now), borrowed].concat(),
            boot: start.boot,
            lease_start: start.uptime,
            time: record.time.at(now).saturating_sub(now.uptime.saturating_sub(start.uptime)),
            keeper,
            identity: Some(JobIdentity {
                user: record.user.clone(),
                label: record.label.clone(),
                tokens: self.token_hashes().collect(),
            }),
        };
        serde_json::to_vec(&file).map_err(|error| AgentError::State(error.to_string()))
    }

    /// Replaces the inherited seats. A file that fails a check gives none, and its error is returned.
    #[doc(hidden)]
    pub fn inherit(&mut self, files: &[Vec<u8>], now: Now) -> Result<(), AgentError> {
        self.inherited.clear();
        let mut result = Ok(());
        for file in files.iter().filter(|file| !file.is_empty()) {
            match self.verify_seat_file(file, now) {
                Ok((instance, job)) => drop(self.inherited.insert(instance, job)),
                Err(error) => result = Err(error),
            }
        }
        result
    }

    /// Returns the instance that holds the seats, and its job.
    fn verify_seat_file(&self, file: &[u8], now: Now) -> Result<(String, OuterJob), AgentError> {
        let file: SeatFile = serde_json::from_slice(file).map_err(untrusted)?;
        let (response, trust) = self.record.trust.for_any_account().verify_stored(&file.answer.jws, &file.chain)?;
        let AnswerBody::Authorized(authorized) = response.body else { return Err(untrusted("it has the wrong type")) };
        let genuine = trust.proofs(&file.answer, &authorized.licenses)?;
        let instance = authorized.instance.to_string();
        let signed = Signed { answer: file.answer, chain: file.chain, came_back_as: None, genuine };
        let mut authorization = Authorization { signed: Some(signed.into()), ..authorized.into() };
        authorization.licenses.retain(crate::seats::is_seat);
        let time = file.time.max(response.time).saturating_add(now.uptime.saturating_sub(file.lease_start));
        if time >= authorization.expires {
            // A borrowed license has a date of its own.
            authorization.licenses.retain(|license| license.borrowed_until.is_some());
            if authorization.licenses.is_empty() {
                return Err(untrusted("it has expired"));
            }
        }
        let mut record = self.record.clone();
        record.trust = trust;
        record.authorization = Some(authorization);
        record.lease_start = Some(Now { wall: 0, uptime: file.lease_start, boot: file.boot });
        record.time.learn(time, None, now);
        record.keep_seats(&file.seats);
        Ok((instance, OuterJob { record, identity: file.identity }))
    }

    /// The tokens that this process was given. It would register with the first one.
    fn token_hashes(&self) -> impl Iterator<Item = String> {
        let tokens = [&self.record.job, &self.record.local.token, &self.default_token].into_iter().flatten();
        let hash = |token: &String| B64.encode(crypto::sha256(format!("seats:{token}").as_bytes()));
        tokens.filter(|token| !token.is_empty()).map(hash)
    }

    /// The server's rules must decide on a process that names another user, label or token than its job.
    fn has_identity_of(&self, job: &OuterJob) -> bool {
        let Some(granted) = &job.identity else { return true };
        let user = self.record.configured_user();
        let label = self.record.configured_label();
        (user.is_empty() || user.to_lowercase() == granted.user.to_lowercase())
            && (label.is_empty() || label == granted.label)
            && self.token_hashes().next().is_none_or(|token| granted.tokens.contains(&token))
    }

    /// Whether `file` has seats of this product's vendor that were granted to somebody else.
    #[doc(hidden)]
    #[must_use]
    pub fn is_for_other_identity(&self, file: &[u8], now: Now) -> bool {
        self.verify_seat_file(file, now)
            .is_ok_and(|(_, job)| self.is_same_vendor(&job.record) && !self.has_identity_of(&job))
    }

    /// Vendors can use the same tags. A file is verified against any root until the product has pinned its own, so until
    /// then the mark of its token tells the vendor.
    fn is_same_vendor(&self, job: &Record) -> bool {
        let of_token = || crate::token_mark(self.default_token.as_deref()?).map(str::to_owned);
        self.record.trust.mark().or_else(of_token).is_none_or(|own| Some(own) == job.trust.mark())
    }

    pub(super) fn outer_records(&self) -> impl Iterator<Item = &Record> {
        self.inherited.values().map(|job| &job.record)
    }

    /// Each inherited license, with the highest count that its proof allows.
    fn inherited_licenses(&self, now: Now) -> impl Iterator<Item = (LicenseLine, u64)> {
        let own = self.record.registration.as_ref().map(|registration| &registration.instance);
        let others = self.inherited.iter().filter(move |(instance, _)| Some(*instance) != own);
        let usable = others.filter(move |(_, job)| self.is_same_vendor(&job.record) && self.has_identity_of(job));
        usable.flat_map(move |(_, OuterJob { record, .. })| {
            let time = record.time.at(now);
            record.grants(now).map(move |grant| {
                let most = record.proof(&grant.license.tag).map_or(u64::MAX, |proof| proof.most(time, record.enforces));
                (LicenseLine::of(&grant, record.lease_left(grant.license, now), None, time), most)
            })
        })
    }

    /// What the product must still request itself.
    #[doc(hidden)]
    #[must_use]
    pub fn not_inherited(&self, licenses: &[LicenseCount], now: Now) -> Vec<LicenseCount> {
        let mut rest = licenses.to_vec();
        let borrowed = self.record.borrowed();
        for (inherited, _) in self.inherited_licenses(now) {
            for wanted in rest.iter_mut().filter(|wanted| wanted.tag == inherited.tag) {
                // A smaller count would return a borrowed seat.
                let kept =
                    borrowed.iter().find(|one| one.tag == wanted.tag).map_or(0, |one| one.count.min(wanted.count));
                wanted.count = wanted.count.saturating_sub(inherited.count).max(kept);
            }
            rest.retain(|wanted| wanted.count > 0);
        }
        rest
    }

    pub(super) fn add_inherited(&self, status: &mut Status, now: Now) {
        for (inherited, most) in self.inherited_licenses(now) {
            if inherited.count > 0 && status.state == "no-licenses-in-use" {
                status.state = "authorized";
                status.authorization = "Authorized (seats of the job)".into();
            }
            match status.licenses.iter_mut().find(|own| own.tag == inherited.tag) {
                None => status.licenses.push(inherited),
                Some(_) if inherited.count == 0 => {}
                Some(own) if own.count == 0 => *own = inherited,
                Some(own) => own.count = own.count.saturating_add(inherited.count).min(most).max(own.count),
            }
        }
    }
}
