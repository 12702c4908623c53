//! Requests of products without a network. An administrator brings them as files, and takes the answers back.

use super::addresses::Arrival;
use super::answer::{Attributed, Signed};
use super::context::{ProductContext, Serving, ServingGuard};
use super::devices::respell_report;
use super::keyring::signing_account;
use super::reports::reported;
use super::request::{self, Envelope, malformed};
use super::service::{Service, internal};
use super::{Code, token_hash};
use agent::message::{Answer, AnswerBody, MAX_BODY, RequestType, SignedAnswer};
use license::{InstanceId, Reason, Reporter, State, VirtualAccountId};
use net::Problem;
use std::net::Ipv4Addr;

pub(super) struct Upload {
    pub actor: String,
    /// The virtual account for a first report.
    pub named: Option<VirtualAccountId>,
}

/// Answers files for one administrator.
pub struct Files(Service);

pub struct AnswerFile {
    pub document: String,
    pub body: AnswerBody<'static>,
}

impl ServingGuard for Serving {
    fn serving(&self) -> Serving {
        self.clone()
    }
}

impl Files {
    /// Whether a file has the form of a product's request. Its signature is not checked.
    #[must_use]
    pub fn is_request(file: &[u8]) -> bool {
        request::jws(file).and_then(|(jws, header)| Envelope::read(jws, header)).is_ok()
    }

    #[must_use]
    pub fn new(context: ProductContext, actor: &str, named: Option<VirtualAccountId>) -> Self {
        let mut service = Service::new(context);
        service.upload = Some(Upload { actor: actor.to_owned(), named });
        Self(service)
    }

    /// The virtual account that a request says it is for. If it names only the account, the first `allowed` one.
    ///
    /// # Errors
    /// When this is no request for a file, or nothing here belongs to it.
    pub fn place(
        state: &State,
        file: &[u8],
        allowed: impl Fn(&VirtualAccountId) -> bool,
    ) -> Result<VirtualAccountId, Problem> {
        if file.len() > MAX_BODY {
            return Err(malformed(format!("a request has at most {MAX_BODY} bytes")));
        }
        let envelope = request::jws(file).and_then(|(jws, header)| Envelope::read(jws, header))?;
        let bytes = envelope.verify()?;
        let payload = request::payload(&bytes)?;
        if matches!(payload.kind, RequestType::Time | RequestType::RenewAuthorization) {
            return Err(malformed("this type of request needs a network; request the licenses again instead"));
        }
        let known = match &envelope.header.kid {
            Some(kid) => kid.parse().ok().and_then(|id| Some(state.instance(InstanceId(id))?.va)),
            None if payload.kind == RequestType::Report => {
                let mut report = request::report(&payload, &bytes, &envelope.key)?;
                respell_report(state, &mut report);
                return state
                    .place_of(&report)
                    .map(|(va, _)| va)
                    .map_err(|refusal| Problem::new(Code::Refused(refusal.reason), refusal.message));
            }
            None => payload.token.as_deref().and_then(|token| Some(state.token_by_hash(&token_hash(token))?.va)),
        };
        // A product that is no longer known needs a signed answer, too.
        let former = || {
            let account = signing_account(
                state,
                payload.signer.as_ref().filter(|_| payload.certificate.is_none() && payload.token.is_none())?,
            )?;
            state.virtual_accounts(account.id).map(|va| va.id).find(allowed)
        };
        let unknown = || {
            Problem::new(
                Code::Refused(Reason::NotFound),
                "its product instance or token is not known here; register the product with a new token",
            )
        };
        known.or_else(former).ok_or_else(unknown)
    }

    /// # Errors
    /// When a product would receive an error without a signature.
    pub async fn answer(&self, file: &[u8]) -> Result<AnswerFile, Problem> {
        AnswerFile::of(self.0.answer(file, Ipv4Addr::LOCALHOST.into(), Arrival::default(), None).await?)
    }

    /// Answers the last report of a product again, with what central has acknowledged since.
    ///
    /// # Errors
    /// When the account cannot sign.
    pub fn acknowledgement(&self, state: &State, reporter: &Reporter) -> Result<AnswerFile, Problem> {
        let signer =
            self.0.signer(state.account(reporter.account).ok_or_else(|| internal("a report has no account"))?)?;
        let mut ask = Attributed::new(&signer, &[], None, state, self.0.now());
        ask.request = reporter.request;
        AnswerFile::of(ask.answer(reported(state, reporter))?)
    }
}

impl AnswerFile {
    /// The document without the vendor's proofs, which are beside the signature. It is valid, and fits into a QR code.
    ///
    /// # Errors
    /// If the document is not a signed response.
    pub fn without_proofs(&self) -> Result<String, Problem> {
        let SignedAnswer { jws, .. } = serde_json::from_str(&self.document).map_err(internal)?;
        serde_json::to_string(&jws).map_err(internal)
    }

    fn of(signed: Signed) -> Result<Self, Problem> {
        let SignedAnswer { jws, .. } = serde_json::from_slice(&signed.body).map_err(internal)?;
        let payload = jws.payload_unverified().map_err(internal)?;
        let Answer { body, .. } = serde_json::from_slice(&payload).map_err(internal)?;
        Ok(Self { document: String::from_utf8(signed.body).map_err(internal)?, body })
    }
}
