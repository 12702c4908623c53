//! The contents of the documents. Unknown fields are ignored, because a newer version may have more. A new field is
//! left out while it is empty: after an update, the bytes of an outstanding request must be the same. A field that the
//! other side must understand needs a new version, which only the documents with this field have.

use super::{Credentials, LicenseTerms, Location, Owner, Reconnection};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as B64;
use license::{Digest32, LIVES, Proofs, RESTORE_MARK_SHIFT, Receipts, TermEnds, Udi, UsageRecord};
use pki::jws::Jwk;
use pki::sha256;
use schemars::JsonSchema;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;

/// SHA-256 of a payload, as hex in JSON.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Digest(pub Digest32);

impl Digest {
    #[must_use]
    pub fn of(payload: &[u8]) -> Self {
        Self(sha256(payload))
    }

    /// The digest of an old license that is a serial number or a text. White space at its ends does not count.
    #[must_use]
    pub fn of_text(text: &str) -> Self {
        Self::of(input::typed::trim(text).as_bytes())
    }

    /// The digests of an old license file with other line ends or another encoding.
    #[must_use]
    pub fn of_other_spellings(file: &[u8]) -> Vec<Self> {
        input::text::spellings(file).iter().skip(1).map(|spelling| Self::of(spelling)).collect()
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl std::str::FromStr for Digest {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        input::typed::fingerprint(text).map(Self).ok_or("a SHA-256 has 64 hexadecimal digits")
    }
}

impl Serialize for Digest {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(&hex::encode(self.0))
    }
}

impl<'de> Deserialize<'de> for Digest {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        let bytes = hex::FromHex::from_hex(String::deserialize(d)?);
        bytes.map(Self).map_err(|_| D::Error::custom("a SHA-256 has 64 hexadecimal digits"))
    }
}

/// DER, as standard base64 in JSON.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Der(pub Vec<u8>);

impl Serialize for Der {
    fn serialize<S: Serializer>(&self, s: S) -> Result<S::Ok, S::Error> {
        s.serialize_str(&B64.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Der {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        B64.decode(String::deserialize(d)?).map(Self).map_err(D::Error::custom)
    }
}

/// One life of an on-prem server. The incarnation increases at teardown, promote and restore, so that copies can be
/// distinguished. A restore also changes the mark above the lowest 32 bits of the incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Life {
    pub incarnation: u64,
    /// When this life started, by the server's own time in milliseconds.
    pub since: u64,
}

impl Life {
    /// The restored backup from which it comes. 0: none.
    #[must_use]
    pub const fn restore_mark(self) -> u64 {
        self.incarnation >> RESTORE_MARK_SHIFT
    }
}

impl fmt::Display for Life {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let since = moment(self.since).map_or_else(|| self.since.to_string(), |since| since.to_string());
        write!(f, "incarnation {} since {since}", self.incarnation & LIVES)?;
        f.write_str(if self.restore_mark() == 0 { "" } else { " (restored)" })
    }
}

/// Requests that central certifies a new account and binds it to a virtual account. It is signed with the key of the
/// account CA; the PKCS#10 request also proves that the sender has this key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegistrationRequest {
    pub version: u32,
    /// Unique and not predictable.
    pub id: String,
    pub server: String,
    pub life: Life,
    pub account: String,
    pub smart_account: String,
    pub virtual_account: String,
    pub requested_by: String,
    /// When the account was approved, in milliseconds.
    pub time: u64,
    /// PKCS#10 request of the account CA.
    pub ca_csr: Der,
    /// The key that signs the later requests of the account.
    pub signer_key: Jwk,
    /// Requests a certificate for the server's product port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<CertificateRequest>,
}

/// The payload of each request document. The request itself is a text in it. Digests, proofs and signatures are made
/// over this text, so an older central can check them without knowing all fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedRequest {
    /// A [`RegistrationRequest`] or a [`SyncRequest`] as JSON.
    pub request: String,
    /// Proof of the right to register. Without it, the vendor must approve the account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<Proof>,
    pub by: ServerSignature,
    /// The certificate of the TLS issuer that the server's products trust. This and the following fields let central
    /// recover records that it has lost. They are beside the text, so an outstanding request keeps its digest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls_issuer: Option<Der>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reconnection: Option<Reconnection>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub credentials: Option<Credentials>,
}

/// Proof of a registration code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proof {
    /// The name of the code.
    pub code: String,
    /// HMAC with the code's key, over the text of the request.
    pub mac: Digest,
}

/// Proves which server sends a request. The document itself is signed with a key of the account,
/// which does not prove that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerSignature {
    pub key: Jwk,
    /// The former keys, oldest first. Central may not know the newest ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub before: Vec<FormerKey>,
    /// Signature over the text of the request, in base64url.
    pub signature: String,
}

/// A former key, which has signed the next one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerKey {
    pub key: Jwk,
    /// Signature over the next key, in base64url.
    pub signature: String,
}

/// The new keys of an account. The request that contains them is signed with them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewKeys {
    /// PKCS#10 request of the account CA.
    pub ca_csr: Der,
    pub signer_key: Jwk,
    /// The signer key that central knows, unless it has already accepted this request.
    pub before: FormerKey,
}

/// Central's response: the certificate of the account CA, and the purchased licenses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegistrationResponse {
    pub version: u32,
    /// Digest of the request's text.
    pub request: Digest,
    pub server: String,
    pub account: String,
    pub smart_account_id: u64,
    pub virtual_account_id: u64,
    /// Account CA, issuing CA and vendor root.
    pub ca_chain: Vec<Der>,
    pub entitlements: Vec<LicenseTerms>,
    /// As in [`SyncResponse`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub certificate: Vec<Der>,
    /// A CA certificate for the same key, from the same issuer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delegate: Option<Der>,
    /// Central's time in milliseconds.
    pub time: u64,
    #[serde(default, skip_serializing_if = "Proofs::is_empty")]
    pub proofs: Proofs,
    /// `None` from an older central.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    #[serde(default, skip_serializing_if = "TermEnds::is_empty")]
    pub term_ends: TermEnds,
    /// A signed [`super::Attestation`], which the server keeps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attestation: Option<String>,
    /// The vendor root. An air-gapped server knows only its hash until now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub root: Option<Der>,
}

/// The usage of an account at the time `cut`. Signed with the signer key of the account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncRequest {
    pub version: u32,
    pub server: String,
    pub life: Life,
    pub account: String,
    /// Increases by one. A number is repeated only with the same request.
    pub seq: u64,
    /// Digest of the payload of the last response that was applied.
    pub previous: Digest,
    /// The state time of this usage, in milliseconds.
    pub cut: u64,
    pub instances: u64,
    /// Sorted by tag.
    pub usage: Vec<TagUsage>,
    /// Requests a certificate for the server's product port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<CertificateRequest>,
    /// The account ends with this request. It is empty, and no other request follows.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closing: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<NewKeys>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reports: Vec<DeviceRecords>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub conversions: Vec<OldQuestion>,
    /// By tag, the running total of licenses with a hard limit that administrators have freed while a product could
    /// still use them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub freed_early: BTreeMap<String, u64>,
    /// By tag.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub shortfalls: BTreeMap<String, license::Shortfall>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub advice: BTreeMap<String, license::VendorAdvice>,
    /// The server counts runs and keeps named users. Release 0.7.0 does neither, and nor does a later release before
    /// its upgrade is finished.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub counts_runs: bool,
    /// By tag, the products that have recently shared seats which are counted by run. Each is a product ID with its
    /// version.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sharing_products: BTreeMap<String, Vec<String>>,
}

/// The usage records of one product.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceRecords {
    pub udi: Udi,
    pub records: Vec<UsageRecord>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldQuestion {
    /// SHA-256 of the old license.
    pub old: Digest,
    /// `false`: only say what it becomes.
    pub convert: bool,
}

/// Requests the server's certificate for products. Its names come from here, not from the PKCS#10 request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateRequest {
    pub common_name: String,
    /// Names and addresses, including the common name.
    pub hosts: Vec<String>,
    /// PKCS#10 (RFC 2986).
    pub csr: Der,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Usage")]
pub struct TagUsage {
    pub tag: String,
    pub in_use: u64,
    /// Borrowed by substitution. A negative number was lent.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub substitution: i64,
}

pub(super) fn is_zero<T: Default + PartialEq>(number: &T) -> bool {
    *number == T::default()
}

/// Central's response: all licenses that are purchased now. It replaces the old list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncResponse {
    pub version: u32,
    /// Digest of the request's text.
    pub request: Digest,
    pub server: String,
    pub account: String,
    pub seq: u64,
    pub entitlements: Vec<LicenseTerms>,
    /// The requested certificate and that of its issuer, which issues certificates only for this server. Then the
    /// issuing CA, if it has certified that issuer.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub certificate: Vec<Der>,
    /// A CA certificate for the same key, from the same issuer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delegate: Option<Der>,
    /// Account CA, issuing CA and vendor root, if the request contained new keys.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ca_chain: Vec<Der>,
    /// Central's time in milliseconds.
    pub time: u64,
    #[serde(default, skip_serializing_if = "Receipts::is_empty")]
    pub receipts: Receipts,
    /// What the vendor has sold, signed for products.
    #[serde(default, skip_serializing_if = "Proofs::is_empty")]
    pub proofs: Proofs,
    /// `None` from an older central, and for a closed account.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    #[serde(default, skip_serializing_if = "TermEnds::is_empty")]
    pub term_ends: TermEnds,
    /// Central has no record of the synchronizations after this sequence number, and asks for their usage records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_after: Option<u64>,
    /// A signed [`super::Attestation`], which the server keeps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attestation: Option<String>,
    /// Only from a central that has moved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<Location>,
}

fn moment(ms: u64) -> Option<jiff::Timestamp> {
    jiff::Timestamp::from_millisecond(i64::try_from(ms).ok()?).ok()
}

/// The content of a document.
pub trait Body: Serialize + DeserializeOwned {
    /// The `typ` of the protected header.
    const TYP: &'static str;
    /// Whether the payload is a [`SignedRequest`] with this content. Otherwise it is the content itself.
    const IS_REQUEST: bool;
}

macro_rules! body {
    ($($name:ident = $typ:literal, $is_request:literal;)*) => {$(
        impl Body for $name {
            const TYP: &'static str = $typ;
            const IS_REQUEST: bool = $is_request;
        }
    )*};
}
body! {
    RegistrationRequest = "licraft-account-registration-request", true;
    RegistrationResponse = "licraft-account-registration-response", false;
    SyncRequest = "licraft-sync-request", true;
    SyncResponse = "licraft-sync-response", false;
}

/// A response. It is for one account and one request.
pub trait Response: Body {
    fn audience(&self) -> (&str, &str);
    fn request(&self) -> Digest;
}

impl Response for RegistrationResponse {
    fn audience(&self) -> (&str, &str) {
        (&self.server, &self.account)
    }
    fn request(&self) -> Digest {
        self.request
    }
}

impl Response for SyncResponse {
    fn audience(&self) -> (&str, &str) {
        (&self.server, &self.account)
    }
    fn request(&self) -> Digest {
        self.request
    }
}
