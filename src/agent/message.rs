//! The JSON payloads of the protocol. `proto/product.md` defines them, and tests check the schemas in the same
//! folder against these types.

use crate::{Directory, TlsCaUpdate};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use crypto::jws::{Jwk, Jws};
use crypto::sha256;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The version of the protocol, which each request contains.
pub const PROTOCOL: u32 = 1;

/// The optional parts of the protocol. Both sides name those that they support in `can`.
pub const CHAIN: &str = "chain";
pub const SEATS: &str = "seats";
pub const PROOF: &str = "proof";
/// The agent learns the addresses of the server. Only agents name this part.
pub const ADDRESSES: &str = "addresses";
pub const PARTS: [&str; 5] = ["borrow", CHAIN, PROOF, "reports", SEATS];
/// The parts of release 0.1.
pub const CAN: [&str; 4] = ["borrow", CHAIN, "reports", SEATS];

/// The first of the names in `must_understand` that is not known: it is not in [`PARTS`], and not a member of the
/// message as it was read.
pub fn not_understood<'a>(names: &'a [String], message: &impl Serialize) -> Option<&'a String> {
    let mut members = names.iter().filter(|name| !PARTS.contains(&name.as_str())).peekable();
    members.peek()?;
    let read = serde_json::to_value(message).unwrap_or_default();
    members.find(|name| read.get(name).is_none())
}

/// `typ` of the protected header (RFC 7515, 4.1.9). It differs for requests and answers, so that a signature of one
/// is not valid for the other.
pub const REQUEST_TYP: &str = "licraft-request+jws";
pub const ANSWER_TYP: &str = "licraft-answer+jws";
pub const PROOF_TYP: &str = "licraft-proof+jws";

/// The media type of signed bodies.
pub const JOSE_JSON: &str = "application/jose+json";

/// The paths that answer products. Older products have the second one built in.
pub const PATHS: [&str; 2] = ["/SmartTransport", "/Transportgateway/services/DeviceRequestHandler"];

/// The largest request body. A registration has about 3 KiB. An authorization with the most licenses of an instance and
/// the longest tags has about 15 KiB in base64.
pub const MAX_BODY: usize = 64 * 1024;

/// The largest answer: 64 licenses, each with its attributes and a proof of 16 KiB.
pub const MAX_ANSWER: usize = 2 * 1024 * 1024;

/// Limits of the server that an agent must know. A record beyond them would block all later ones.
pub const MAX_RECORDS: usize = 500;
pub const MAX_TEXT: usize = 128;
pub const MAX_AMOUNT: u64 = 1 << 40;
/// How long the server keeps an instance after its authorization has expired.
pub const GRACE: u64 = 90 * crate::time::DAY;

/// The prefix of a fingerprint in `--ca`.
pub const SHA256: &str = "sha256:";

/// The value of `--ca` for these certificates.
#[must_use]
pub fn pins(authorities: &[Vec<u8>]) -> String {
    authorities.iter().map(|der| format!("{SHA256}{}", hex::encode(sha256(der)))).collect::<Vec<_>>().join(",")
}

/// SHA-256 of a certificate in base64url. The `kid` in a header names a signer in this way.
#[must_use]
pub fn thumbprint(certificate_der: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(sha256(certificate_der))
}

/// Whether `text` is a day in the form YYYY-MM-DD. Such texts have the same order as their days.
#[must_use]
pub fn is_day(text: &str) -> bool {
    let read = || {
        let month = text.get(5..7)?.parse::<u8>().ok()?.try_into().ok()?;
        time::Date::from_calendar_date(text.get(..4)?.parse().ok()?, month, text.get(8..)?.parse().ok()?).ok()
    };
    read().is_some_and(|day| day.to_string() == text)
}

/// The length of a nonce. The minimum holds 96 random bits.
pub const NONCE_LEN: std::ops::RangeInclusive<usize> = 16..=64;

/// The type of a request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RequestType {
    #[default]
    Time,
    Register,
    Authorize,
    RenewAuthorization,
    RenewId,
    Deregister,
    Report,
}

/// The payload of a request: one flat object, so that it is read in one pass. The server checks which fields each type
/// needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestPayload {
    #[serde(rename = "type")]
    pub kind: RequestType,
    pub protocol: u32,
    /// Random, and new for every attempt, so that no two answers are equal.
    pub nonce: String,
    /// The product's clock, milliseconds since the Unix epoch.
    pub time: u64,
    /// Increases with each request of an instance. Only registrations have no number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub number: Option<u64>,
    /// Thumbprint of the answer signer that the product knows. If the server uses another signer, it sends the chain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signer: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub licenses: Option<Vec<LicenseCount>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<String>,
    /// Replaces the token: the newest ID certificate (X.509), base64 of DER.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<String>,
    /// PKCS#10 request (RFC 2986), base64 of DER.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub csr: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub udi: Option<UdiMember>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub product_type: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub software_version: Option<String>,
    /// The day on which this version was released: YYYY-MM-DD.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release_date: Option<String>,
    /// For a product that is a cluster: the other devices that it registers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub devices: Option<Vec<DeviceMember>>,
    /// For a device that registers with a new key: proof of its old key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub former_key: Option<FormerKeyMember>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub can: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub must_understand: Vec<String>,
    /// The `link` of the last answer that had one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// For a product that is a cluster: the device that sends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<UdiMember>,
    /// The seats whose lease has not ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seats: Option<Vec<LicenseCount>>,
    /// For how many days the product needs its licenses without a network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub borrow_days: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub records: Option<Vec<UsageRecord>>,
    /// SHA-256 of a registration token in base64url. Its account signs the time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token_hash: Option<String>,
    /// The product is a job, and needs a token for jobs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ephemeral: Option<bool>,
    /// The product waits in the queue if too few seats are free.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wait: Option<bool>,
    /// The tags that a checkout needs. It can become a run of its own if one of them is counted by run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run_licenses: Option<Vec<String>>,
    /// Only this run uses the instance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alone: Option<bool>,
    /// Replaces the token of a run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run_of: Option<RunOfMember>,
    /// By tag, the versions of other processes than the one that `software_version` names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub releases: Option<BTreeMap<String, ReleaseMember>>,
    /// The members that the reader has ignored.
    #[serde(skip)]
    pub ignored: Vec<String>,
}

/// An amount that the product has used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageRecord {
    pub sequence: u64,
    pub tag: String,
    pub amount: u64,
    pub from: u64,
    pub to: u64,
}

/// Proof of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerKeyMember {
    pub jwk: Jwk,
    /// Signature over the DER of the `csr`, in base64url.
    pub signature: String,
}

/// The registered product of a run, with proof of its key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunOfMember {
    pub instance: String,
    pub key: FormerKeyMember,
}

/// A version of a product.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseMember {
    pub software_version: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release_date: Option<String>,
}

/// The requested count of one license.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LicenseCount {
    pub tag: String,
    pub count: u64,
}

/// Unique device identity in a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UdiMember {
    pub pid: String,
    pub sn: String,
}

/// Another device of a product, in a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceMember {
    pub pid: String,
    pub sn: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host_name: Option<String>,
}

/// The body of an answer. The proofs are outside the signature of the server: they have their own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedAnswer {
    #[serde(flatten)]
    pub jws: Jws,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proofs: Option<Proofs>,
}

/// What the vendor has signed about the licenses of an answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proofs {
    /// The certificates of central's signer and of the issuing CA, base64 of DER.
    pub chain: Vec<String>,
    /// A compact JWS for each tag.
    pub licenses: BTreeMap<String, String>,
}

/// The payload of an answer. Readers ignore members that they do not know.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answer<'a> {
    pub protocol: u32,
    /// SHA-256 of the payload bytes of the request that this answers, in base64url.
    pub request: Cow<'a, str>,
    /// The server's clock, milliseconds since the Unix epoch.
    pub time: u64,
    /// The earliest time to which the server may set its clock back. `None`: `time` is confirmed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub confirmed_time: Option<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub can: Vec<Cow<'a, str>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub must_understand: Vec<String>,
    /// The members of the request that the server has ignored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ignored: Vec<String>,
    #[serde(flatten)]
    pub body: AnswerBody<'a>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls_ca: Option<TlsCaUpdate>,
    #[serde(flatten, deserialize_with = "Directory::unless_malformed")]
    pub directory: Directory,
}

impl<'a> Answer<'a> {
    /// An answer with only the members that every answer has.
    #[must_use]
    pub fn new(request: &[u8; 32], time: u64, body: AnswerBody<'a>) -> Self {
        let request = URL_SAFE_NO_PAD.encode(request).into();
        Self {
            protocol: PROTOCOL,
            request,
            time,
            confirmed_time: None,
            can: Vec::new(),
            must_understand: Vec::new(),
            ignored: Vec::new(),
            body,
            tls_ca: None,
            directory: Directory::default(),
        }
    }
}

/// The content of an answer, for each type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum AnswerBody<'a> {
    Registered(RegisteredAnswer<'a>),
    Authorized(AuthorizedAnswer<'a>),
    IdRenewed(IdRenewedAnswer<'a>),
    Deregistered(DeregisteredAnswer<'a>),
    Reported(ReportedAnswer),
    Time,
    Refused(RefusedAnswer<'a>),
}

/// The state of the product's usage records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedAnswer {
    pub account: String,
    pub virtual_account: String,
    /// The sequence numbers in the report that central has counted. The product deletes these records.
    pub acknowledged: Vec<u64>,
    /// How many records of the product wait for central.
    pub waiting: u64,
    pub next_report: u64,
    pub meters: Vec<MeterAnswer>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MeterAnswer {
    pub tag: String,
    pub unit: String,
    pub period: String,
}

/// The product is registered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisteredAnswer<'a> {
    pub instance: Cow<'a, str>,
    /// The registration existed already, with the same token and key.
    pub repeated: bool,
    /// For a repeated registration: the newest request number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub number: Option<u64>,
    pub account: Cow<'a, str>,
    pub virtual_account: Cow<'a, str>,
    pub export_controlled: bool,
    /// The ID certificate (X.509), base64 of DER; its issuer is the second certificate of the header's `x5c`.
    pub certificate: Cow<'a, str>,
}

/// The licenses of the product and their status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuthorizedAnswer<'a> {
    pub instance: Cow<'a, str>,
    pub number: u64,
    pub account: Cow<'a, str>,
    pub virtual_account: Cow<'a, str>,
    pub status: AuthorizationStatus,
    pub licenses: Vec<LicenseAnswer<'a>>,
    /// When it was granted. A repeated request receives the first date.
    pub authorized: u64,
    pub next_contact: u64,
    pub expires: u64,
    /// The date from which the product may enforce; only when out of compliance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enforce_from: Option<u64>,
    pub export_controlled: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused: Vec<RefusedLicense>,
    /// The next request names it, so that the server can notice copies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// The key for renewals of the seats, in base64url.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seat_key: Option<String>,
    /// The product waits in the queue, at this place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<u64>,
    /// The requested tags that are counted by run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub by_run: Vec<String>,
}

/// A requested count that was not granted. The product keeps what `licenses` has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedLicense {
    pub tag: String,
    pub count: u64,
    pub code: String,
    pub detail: String,
    /// How many more the product can have; with `not-enough-licenses`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub free: Option<u64>,
    /// Why too few are free. [`Self::denial_cause`] reads it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
}

impl RefusedLicense {
    /// Whether the term has ended or was cancelled.
    #[must_use]
    pub fn is_expired(&self) -> bool {
        self.cause.as_deref() == Some("expired")
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AuthorizationStatus {
    Authorized,
    OutOfCompliance,
    NoLicensesInUse,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LicenseAnswer<'a> {
    pub tag: Cow<'a, str>,
    pub name: Cow<'a, str>,
    pub count: u64,
    pub status: ComplianceStatus,
    /// The license is a seat, which is valid this long after the request or a renewal was sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease_seconds: Option<u64>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub attributes: BTreeMap<String, String>,
    /// The license is valid until then without a contact, and no longer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub borrowed_until: Option<u64>,
    /// The end of the time that is paid for. It can be in the past. `None`: perpetual, or an older server.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paid_until: Option<u64>,
    /// From then on the count is 0, also without a network.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub valid_until: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ComplianceStatus {
    InCompliance,
    OutOfCompliance,
}

/// A new ID certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IdRenewedAnswer<'a> {
    pub instance: Cow<'a, str>,
    pub number: u64,
    pub certificate: Cow<'a, str>,
}

/// The instance is removed and its licenses are free.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeregisteredAnswer<'a> {
    pub instance: Cow<'a, str>,
    pub number: u64,
}

/// The request was refused and nothing changed. The text says what to do. Unsigned errors have the same members.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{title}: {detail} ({code})")]
pub struct RefusedAnswer<'a> {
    pub code: Cow<'a, str>,
    pub title: Cow<'a, str>,
    /// The HTTP status of the answer.
    pub status: u16,
    pub detail: Cow<'a, str>,
    /// The newest request number that the server has stored; with `stale-request` and `request-mismatch`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub number: Option<u64>,
    /// How long to wait before the next attempt, if waiting helps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_after_ms: Option<u64>,
}

impl LicenseAnswer<'_> {
    pub(super) fn counted(&self) -> LicenseCount {
        LicenseCount { tag: self.tag.to_string(), count: self.count }
    }
}

impl std::str::FromStr for LicenseCount {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (tag, count) = text.rsplit_once('=').ok_or("expected TAG=COUNT, e.g. PRIME_BASE=1")?;
        let count = count.parse().map_err(|_| format!("{count:?} is not a count"))?;
        Ok(Self { tag: tag.to_owned(), count })
    }
}

impl std::str::FromStr for DeviceMember {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (udi, host_name) = text.split_once('=').map_or((text, None), |(udi, host)| (udi, Some(host.to_owned())));
        let (pid, sn) = udi.rsplit_once(':').ok_or("expected PID:SN or PID:SN=HOST, e.g. ROUTER:SN2=router-2")?;
        Ok(Self { pid: pid.to_owned(), sn: sn.to_owned(), host_name })
    }
}
