//! Makes and signs the answers to products.

use super::Code;
use super::keyring::AccountSigner;
use super::service::{account_of, internal};
use agent::message::{
    Answer, AnswerBody, AuthorizationStatus, AuthorizedAnswer, ComplianceStatus, LicenseAnswer, PARTS, PROOF,
    RefusedAnswer, RefusedLicense, RequestPayload,
};
use agent::renewal::SeatKey;
use agent::{Directory, TlsCaUpdate, maintenance_text};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use license::{Authorization, Denial, Digest32, Instance, License, Millis, Outcome, Reason, Refusal, Sender, State};
use net::Problem;
use pki::sha256;

/// A signed answer and its HTTP status.
#[derive(Clone, Debug)]
pub(super) struct Signed {
    pub status: u16,
    pub body: Vec<u8>,
}

impl Signed {
    /// Adds the response to the request that a registration has carried. It has a signature of its own.
    pub(super) fn with_authorization(mut self, authorized: &Self) -> Self {
        self.body.pop();
        self.body.extend(br#","authorized":"#.iter().chain(&authorized.body).chain(b"}"));
        self
    }

    /// Adds the vendor's proofs beside the signature. Inside it, they would be encoded and hashed for each answer.
    pub(super) fn with_proofs<'a>(mut self, licenses: impl Iterator<Item = &'a License>) -> Result<Self, Problem> {
        let proven: Vec<_> = licenses.filter(|license| !license.proof.is_empty()).collect();
        let Some(first) = proven.first() else { return Ok(self) };
        let (body, chain) = (&mut self.body, first.proof_chain.join("\",\""));
        body.reserve(chain.len() + proven.iter().map(|l| l.tag.len() + l.proof.len() + 64).sum::<usize>());
        let add = |body: &mut Vec<u8>, parts: [&str; 3]| parts.iter().for_each(|part| body.extend(part.as_bytes()));
        body.pop();
        add(body, [r#","proofs":{"chain":[""#, &chain, r#""],"licenses":{"#]);
        for license in proven {
            serde_json::to_writer(&mut *body, &license.tag).map_err(internal)?;
            add(body, [":\"", &license.proof, "\","]);
        }
        body.pop();
        body.extend(b"}}}");
        Ok(self)
    }
}

/// A request of a known account: the keys that sign the answer, and the request that the answer must name.
pub(super) struct Attributed<'a> {
    pub signer: &'a AccountSigner,
    pub request: Digest32,
    known_signer: Option<String>,
    now: Millis,
    confirmed_time: Option<u64>,
    can: &'static [&'static str],
    ignored: Vec<String>,
    pub wants_proofs: bool,
    tls_ca: Option<TlsCaUpdate>,
    directory: Directory,
}

impl<'a> Attributed<'a> {
    /// `payload` is `None` if the `bytes` could not be read.
    pub(super) fn new(
        signer: &'a AccountSigner,
        bytes: &[u8],
        payload: Option<&RequestPayload>,
        state: &State,
        now: Millis,
    ) -> Self {
        let unconfirmed = state.meta().unconfirmed;
        Self {
            signer,
            request: sha256(bytes),
            known_signer: payload.and_then(|payload| payload.signer.clone()),
            now,
            confirmed_time: (unconfirmed > 0).then(|| now.0.saturating_sub(unconfirmed)),
            can: if payload.is_some_and(|payload| !payload.can.is_empty()) { &PARTS } else { &[] },
            ignored: payload.map(|payload| payload.ignored.clone()).unwrap_or_default(),
            wants_proofs: payload.is_some_and(|payload| payload.can.iter().any(|name| name == PROOF)),
            tls_ca: None,
            directory: Directory::default(),
        }
    }

    /// Makes the response name the current cluster CA, if there was an earlier one.
    pub(super) fn with_tls_ca(self, state: &State) -> Self {
        let Some((current, former)) = state.ca_lineage().split_first() else { return self };
        let retired = former.iter().filter(|ca| ca.is_retired(self.now)).map(|ca| ca.certificate.as_slice());
        let tls_ca = Some(TlsCaUpdate::new(&current.certificate, retired));
        Self { tls_ca, ..self }
    }

    pub(super) fn with_directory(self, directory: Directory) -> Self {
        Self { directory, ..self }
    }

    pub(super) fn answer(&self, body: AnswerBody<'_>) -> Result<Signed, Problem> {
        self.sign(body, self.known_signer.as_deref())
    }

    /// For a second response in the same body, which needs no chain of its own.
    pub(super) fn after_chain(self) -> Self {
        Self { known_signer: Some(self.signer.thumbprint.clone()), ..self }
    }

    pub(super) fn answer_with_chain(&self, body: AnswerBody<'_>) -> Result<Signed, Problem> {
        self.sign(body, None)
    }

    fn sign(&self, body: AnswerBody<'_>, known_signer: Option<&str>) -> Result<Signed, Problem> {
        let status = if let AnswerBody::Refused(refused) = &body { refused.status } else { 200 };
        let (can, ignored) = (self.can.iter().map(|name| (*name).into()).collect(), self.ignored.clone());
        let answer = Answer {
            confirmed_time: self.confirmed_time,
            can,
            ignored,
            tls_ca: self.tls_ca.clone(),
            directory: self.directory.clone(),
            ..Answer::new(&self.request, self.now.0, body)
        };
        // Enough for most answers.
        let mut payload = Vec::with_capacity(1024);
        serde_json::to_writer(&mut payload, &answer).map_err(internal)?;
        Ok(Signed { status, body: self.signer.sign(&payload, known_signer).map_err(internal)? })
    }

    pub(super) fn refuse(&self, code: Code, detail: &str, number: Option<u64>) -> Result<Signed, Problem> {
        self.refusal(&Problem::new(code, detail), number)
    }

    pub(super) fn refuse_problem(&self, problem: &Problem) -> Result<Signed, Problem> {
        self.refusal(problem, None)
    }

    fn refusal(&self, problem: &Problem, number: Option<u64>) -> Result<Signed, Problem> {
        self.answer(AnswerBody::Refused(RefusedAnswer {
            code: problem.code.as_str().into(),
            title: problem.title.as_ref().into(),
            status: problem.status,
            detail: problem.detail.as_str().into(),
            number,
            retry_after_ms: None,
        }))
    }

    pub(super) fn refuse_or_fail(&self, outcome: Outcome) -> Result<Signed, Problem> {
        let Outcome::Refused(Refusal { reason, message, .. }) = outcome else {
            return Err(internal(format!("an unexpected outcome: {outcome:?}")));
        };
        let number = match reason {
            Reason::StaleRequest { current } | Reason::RequestMismatch { current } => Some(current),
            _ => None,
        };
        self.refuse(Code::Refused(reason), &message, number)
    }
}

/// The release dates in a request. The state does not keep them.
pub(super) struct ReleaseDates(Sender);

impl ReleaseDates {
    pub(super) fn of(sender: &Sender) -> Self {
        Self(Sender {
            release_date: sender.release_date.clone(),
            releases: sender.releases.clone(),
            ..Sender::default()
        })
    }

    /// The text of a denial because the maintenance has ended, with both dates.
    fn maintenance_text(&self, state: &State, instance: &Instance, denied: &license::RefusedLicense) -> Option<String> {
        let (_, released) = self.0.release_for(instance, &denied.tag);
        // A repeated request can have another date than the one that was denied.
        let license = state.license_by_tag(account_of(state, instance.va)?.id, &denied.tag)?;
        let last_day = license.policy.maintenance_until.as_deref().filter(|last_day| *last_day < released)?;
        (denied.reason == Denial::MaintenanceEnded).then(|| maintenance_text(&denied.tag, released, last_day))
    }
}

pub(super) fn authorized<'a>(
    instance: &'a str,
    number: u64,
    authorization: &'a Authorization,
    (account, virtual_account): (&'a str, &'a str),
    seat_key: Option<SeatKey>,
    dates: &ReleaseDates,
    state: &State,
) -> AuthorizedAnswer<'a> {
    let licenses = authorization.licenses.iter().map(|l| LicenseAnswer {
        tag: l.tag.as_str().into(),
        name: l.name.as_str().into(),
        count: l.count,
        status: if l.in_compliance { ComplianceStatus::InCompliance } else { ComplianceStatus::OutOfCompliance },
        lease_seconds: Some(l.lease_seconds).filter(|seconds| *seconds > 0),
        attributes: l.attributes.clone(),
        borrowed_until: l.borrowed_until.map(|until| until.0),
        paid_until: l.paid_until.map(|until| until.0),
        valid_until: l.valid_until.map(|until| until.0),
    });
    let known = state.instance(authorization.instance);
    let detail = |denied: &license::RefusedLicense| {
        let Some(known) = known else { return denied.to_string() };
        dates.maintenance_text(state, known, denied).unwrap_or_else(|| state.denial_text(known, denied))
    };
    let refused = authorization.refused.iter().map(|refused| RefusedLicense {
        tag: refused.tag.clone(),
        count: refused.count,
        code: refused.reason.to_string(),
        detail: detail(refused),
        free: if let Denial::NotEnough { free } | Denial::Unavailable { free, .. } = refused.reason {
            Some(free)
        } else {
            None
        },
        cause: known.and_then(|known| state.denial_cause(known, refused)).map(Into::into),
    });
    let place =
        |one: &license::RefusedLicense| if let Denial::Queued { place } = one.reason { Some(place) } else { None };
    let places = authorization.refused.iter().filter_map(place);
    let status = match (authorization.licenses.is_empty(), authorization.in_compliance()) {
        (true, _) => AuthorizationStatus::NoLicensesInUse,
        (false, true) => AuthorizationStatus::Authorized,
        (false, false) => AuthorizationStatus::OutOfCompliance,
    };
    AuthorizedAnswer {
        instance: instance.into(),
        number,
        account: account.into(),
        virtual_account: virtual_account.into(),
        status,
        licenses: licenses.collect(),
        authorized: authorization.at.0,
        next_contact: authorization.next_contact.0,
        expires: authorization.expires.0,
        enforce_from: authorization.enforce_from.map(|at| at.0),
        export_controlled: authorization.export_controlled,
        refused: refused.collect(),
        link: authorization.link.map(|link| link.to_string()),
        place: if state.waits_separately(authorization.instance) { places.min() } else { places.max() },
        seat_key: seat_key.map(|key| B64.encode(key.0)),
        by_run: Vec::new(),
    }
}
