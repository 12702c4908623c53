//! Parses and checks requests, without side effects.

use super::Code;
use super::runs::Run;
use agent::message::{
    CHAIN, DeviceMember, FormerKeyMember, LicenseCount, NONCE_LEN, PROTOCOL, REQUEST_TYP, ReleaseMember,
    RequestPayload, RequestType, SEATS, UsageRecord, not_understood,
};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use license::{Device, Digest32, Link, MAX_LICENSES_PER_INSTANCE, MAX_NAME, Millis, Release, Sender, Udi};
use net::Problem;
use pki::ca::csr_public_key;
use pki::jws::{Header, Jws, PublicKey};
use pki::sha256;
use serde::Deserialize;

// The agent does not depend on `license`.
const _: () = {
    use agent::message::{GRACE, MAX_AMOUNT, MAX_RECORDS, MAX_TEXT};
    assert!(
        GRACE == license::LAPSE_GRACE && MAX_AMOUNT == license::MAX_COUNT && MAX_RECORDS == license::MAX_USAGE_RECORDS
    );
    assert!(MAX_TEXT == license::MAX_TAG && MAX_TEXT == license::MAX_NAME);
};

/// 2^53 - 1 (RFC 8259, section 6). A number near the limit would leave no numbers for later requests.
const MAX_NUMBER: u64 = (1 << 53) - 1;
/// How many ignored members an answer names, and how many characters of each.
const MAX_IGNORED: usize = 16;
const MAX_MEMBER: usize = 64;
/// An agent knows the present host name, and the one in its state directory's name.
const MAX_FORMER_MACHINES: usize = 2;

/// A request with an unchecked signature.
#[derive(Debug)]
pub(super) struct Envelope {
    pub jws: Jws,
    pub header: Header,
    /// The key that the request names for its signature. The service decides whether this key is allowed.
    pub key: PublicKey,
}

/// Reads the body of a request or a renewal.
pub(super) fn jws(body: &[u8]) -> Result<(Jws, Header), Problem> {
    let jws: Jws = serde_json::from_slice(body).map_err(|e| {
        malformed(format!(
            "the body is not a flattened JWS in JSON with the members protected, payload and signature: {e}"
        ))
    })?;
    let header = jws.header().map_err(|e| malformed(e.to_string()))?;
    Ok((jws, header))
}

impl Envelope {
    pub(super) fn read(jws: Jws, header: Header) -> Result<Self, Problem> {
        if header.typ.as_deref() != Some(REQUEST_TYP) {
            return Err(malformed(format!("the protected header must have \"typ\": \"{REQUEST_TYP}\"")));
        }
        Self::of_any_type(jws, header)
    }

    pub(super) fn of_any_type(jws: Jws, header: Header) -> Result<Self, Problem> {
        let jwk = header.jwk.as_ref().ok_or_else(|| malformed("the protected header must have the product's jwk"))?;
        let key = PublicKey::from_jwk(jwk).map_err(|e| malformed(format!("the protected header's jwk is {e}")))?;
        Ok(Self { jws, header, key })
    }

    /// Checks the signature and returns the payload.
    pub(super) fn verify(&self) -> Result<Vec<u8>, Problem> {
        self.jws.check(&self.header, &self.key).and_then(|()| self.jws.payload_unverified()).map_err(|e| {
            let detail = format!("{e}; sign the bytes protected + \".\" + payload with the key in the header's jwk");
            Problem::new(Code::BadSignature, detail)
        })
    }
}

/// The content of a registration.
#[derive(Debug)]
pub(super) struct Registration {
    pub udi: Udi,
    pub host_name: Option<String>,
    pub product_type: String,
    pub software_version: String,
    pub devices: Vec<Device>,
    pub former_key: Option<Digest32>,
    /// The proven key of the product whose run registers.
    pub product_key: Option<Digest32>,
}

/// The content of a numbered request.
#[derive(Debug)]
pub struct Numbered {
    pub number: u64,
    /// A digest that must be equal in a repeated request. It covers everything except time, nonce and signature.
    pub digest: Digest32,
    pub asked: Asked,
    pub sender: Sender,
    pub run: Run,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Asked {
    Authorize(Vec<(String, u64)>),
    RenewAuthorization,
    RenewId { key: PublicKey },
    Deregister,
}

/// Parses a payload as JSON, and checks the members that all requests have.
pub fn payload(bytes: &[u8]) -> Result<RequestPayload, Problem> {
    #[derive(Deserialize)]
    struct Version {
        protocol: u32,
    }
    let (mut json, mut ignored) = (serde_json::Deserializer::from_slice(bytes), Vec::new());
    let read = serde_ignored::deserialize(&mut json, |path| {
        if ignored.len() < MAX_IGNORED {
            ignored.push(path.to_string().replace(".?", "").chars().take(MAX_MEMBER).collect());
        }
    });
    let mut payload: RequestPayload = read.and_then(|read| json.end().map(|()| read)).map_err(|e| {
        match serde_json::from_slice::<Version>(bytes) {
            Ok(Version { protocol }) if protocol != PROTOCOL => unsupported(protocol),
            _ => malformed(format!("the payload is not a request of protocol {PROTOCOL}: {e}")),
        }
    })?;
    if payload.protocol != PROTOCOL {
        return Err(unsupported(payload.protocol));
    }
    if !NONCE_LEN.contains(&payload.nonce.len()) {
        let (min, max) = (NONCE_LEN.start(), NONCE_LEN.end());
        return Err(malformed(format!(
            "nonce must have {min} to {max} characters, fresh and random for every attempt"
        )));
    }
    payload.ignored = ignored;
    ignore_foreign(&mut payload);
    if let Some(name) = not_understood(&payload.must_understand, &payload) {
        let detail =
            format!("this server does not know \"{name:.MAX_MEMBER$}\"; update it, or send the request without it");
        return Err(Problem::new(Code::NotUnderstood, detail));
    }
    Ok(payload)
}

/// The members for which the released [`RequestPayload`] has no field.
#[derive(Clone, Default)]
pub(super) struct Extensions {
    pub separately: bool,
    pub enforce: bool,
    pub host: Option<String>,
    pub machine: Option<String>,
    pub former_machines: Vec<String>,
    pub end_borrowing: bool,
}

/// Reads them.
pub(super) fn extensions(payload: &mut RequestPayload, bytes: &[u8]) -> Result<Extensions, Problem> {
    #[derive(Deserialize)]
    struct Members {
        separately: Option<serde_json::Value>,
        enforce: Option<serde_json::Value>,
        host: Option<String>,
        machine: Option<String>,
        former_machines: Option<Vec<String>>,
        end_borrowing: Option<serde_json::Value>,
    }
    let kind = payload.kind;
    if !matches!(kind, RequestType::Authorize | RequestType::RenewAuthorization) || payload.ignored.is_empty() {
        return Ok(Extensions::default());
    }
    let members: Members = serde_json::from_slice(bytes).map_err(|error| malformed(error.to_string()))?;
    let mut flag = |name: &str, value: Option<serde_json::Value>| {
        payload.ignored.retain(|ignored| ignored != name);
        value.map_or(Ok(false), |value| value.as_bool().ok_or_else(|| malformed(format!("{name} is true or false"))))
    };
    let separately = kind == RequestType::Authorize && flag("separately", members.separately)?;
    let enforce = flag("enforce", members.enforce)?;
    let end_borrowing = kind == RequestType::Authorize && flag("end_borrowing", members.end_borrowing)?;
    payload.ignored.retain(|ignored| !matches!(ignored.as_str(), "host" | "machine" | "former_machines"));
    let former_machines = former_machines(members.former_machines.unwrap_or_default())?;
    let machine = members.machine.filter(|machine| !machine.trim().is_empty());
    // An empty host is an opt-out. White space says nothing.
    let host = members.host.filter(|host| host.is_empty() || !host.trim().is_empty());
    Ok(Extensions { separately, enforce, host, machine, former_machines, end_borrowing })
}

/// Checks the size of the field `former_machines`.
pub(super) fn former_machines(hashes: Vec<String>) -> Result<Vec<String>, Problem> {
    let is_hash = |hash: &String| !hash.trim().is_empty() && hash.len() <= MAX_NAME;
    if hashes.len() > MAX_FORMER_MACHINES || !hashes.iter().all(is_hash) {
        let detail = format!("former_machines has at most {MAX_FORMER_MACHINES} hashes, each of 1 to {MAX_NAME} bytes");
        return Err(malformed(detail));
    }
    Ok(hashes)
}

/// The `authorize` request that the registration in `bytes` carries, as if it had come on its own.
pub(super) fn carried(registration: &RequestPayload, bytes: &[u8]) -> Result<(RequestPayload, Extensions), Problem> {
    #[derive(Deserialize)]
    struct Members {
        authorize: serde_json::Map<String, serde_json::Value>,
    }
    let Members { mut authorize } = serde_json::from_slice(bytes).map_err(|error| malformed(error.to_string()))?;
    let common = [
        ("type", name_of(RequestType::Authorize).into()),
        ("number", 1.into()),
        ("protocol", registration.protocol.into()),
        ("nonce", registration.nonce.as_str().into()),
        ("time", registration.time.into()),
        ("can", registration.can.as_slice().into()),
        ("run_licenses", registration.run_licenses.clone().into()),
    ];
    authorize.extend(common.map(|(name, value)| (name.to_owned(), value)));
    let bytes = serde_json::Value::Object(authorize).to_string().into_bytes();
    let mut request = payload(&bytes)?;
    let extensions = extensions(&mut request, &bytes)?;
    Ok((request, extensions))
}

/// Ignores the members that only other types of requests have. A later version may add them to this type.
fn ignore_foreign(payload: &mut RequestPayload) {
    use RequestType::{Authorize, Deregister, Register, RenewAuthorization, RenewId, Report, Time};
    macro_rules! only {
        ($types:pat => $($member:ident),+) => {$(
            if !matches!(payload.kind, $types) && payload.$member.take().is_some() {
                payload.ignored.push(stringify!($member).to_owned());
            }
        )+};
    }
    only!(Register | Report => token, udi, host_name, product_type);
    only!(Register => certificate, devices, former_key, ephemeral, run_of);
    only!(Register | Authorize | RenewAuthorization => software_version, run_licenses);
    only!(Authorize | RenewAuthorization => release_date, releases, alone);
    only!(Report => records);
    only!(Time => token_hash);
    only!(Register | RenewId => csr);
    only!(Authorize => licenses, seats, borrow_days, user, label, wait);
    only!(Authorize | RenewAuthorization | RenewId | Deregister => number, link, device);
}

/// The ID certificate of a registration that has one instead of a token.
pub(super) fn certificate(payload: &RequestPayload) -> Result<Vec<u8>, Problem> {
    let text = match (&payload.token, &payload.certificate) {
        (None, Some(text)) => text,
        (None, None) => {
            let detail = "a register request needs token, or certificate; other requests need the instance id in the \
                          header's kid";
            return Err(malformed(detail));
        }
        _ => return Err(malformed("a register request has token or certificate, not both")),
    };
    STANDARD.decode(text).map_err(|_| malformed("certificate is not base64 (RFC 4648, section 4) of DER"))
}

/// Parses a registration with a verified signature. The signature and the CSR must have the same `key`.
pub(super) fn registration(payload: RequestPayload, key: &PublicKey) -> Result<Registration, Problem> {
    let kind = payload.kind;
    if kind != RequestType::Register {
        return Err(malformed(
            "only a register request comes without a kid; put the instance id into the header's kid",
        ));
    }
    let (csr, csr_key) = csr(kind, payload.csr)?;
    if csr_key != *key {
        let detail = "the request is signed with another key than its CSR's; sign a registration with the CSR's key and \
                      put that key into the header's jwk";
        return Err(Problem::new(Code::WrongKey, detail));
    }
    let udi = need(kind, "udi", payload.udi)?;
    let former_key = payload.former_key.map(|former| proven("former_key", &former, &csr)).transpose()?;
    let product_key = payload.run_of.map(|product| proven("run_of", &product.key, &csr)).transpose()?;
    Ok(Registration {
        udi: Udi::new(udi.pid, udi.sn),
        host_name: payload.host_name,
        product_type: need(kind, "product_type", payload.product_type)?,
        software_version: need(kind, "software_version", payload.software_version)?,
        devices: payload.devices.into_iter().flatten().map(device).collect(),
        former_key,
        product_key,
    })
}

/// Checks that the key in this `field` has also signed the CSR, and returns its hash.
fn proven(field: &str, former: &FormerKeyMember, csr: &[u8]) -> Result<Digest32, Problem> {
    let wrong = |why: &dyn std::fmt::Display| malformed(format!("{field} is no proof of that key: {why}"));
    let signature = URL_SAFE_NO_PAD.decode(&former.signature).map_err(|e| wrong(&e))?;
    let key = PublicKey::from_jwk(&former.jwk).map_err(|e| wrong(&e))?;
    key.verify(csr, &signature).map_err(|e| wrong(&e))?;
    Ok(key.hash())
}

fn device(device: DeviceMember) -> Device {
    let DeviceMember { pid, sn, host_name } = device;
    Device { udi: Udi::new(pid, sn).into(), host_name: host_name.map(Into::into) }
}

/// Parses a numbered request with a verified signature.
pub fn numbered(mut payload: RequestPayload) -> Result<Numbered, Problem> {
    let kind = payload.kind;
    let asked = match kind {
        RequestType::Register | RequestType::Report | RequestType::Time => {
            return Err(malformed(format!("a {} request has no kid; leave it out of the header", name_of(kind))));
        }
        RequestType::Authorize => Asked::Authorize(usage(need(kind, "licenses", payload.licenses.take())?)?),
        RequestType::RenewAuthorization => Asked::RenewAuthorization,
        RequestType::RenewId => Asked::RenewId { key: csr(kind, payload.csr.take())?.1 },
        RequestType::Deregister => Asked::Deregister,
    };
    let number = need(kind, "number", payload.number)?;
    if number == 0 {
        return Err(malformed("number starts at 1"));
    }
    if number > MAX_NUMBER {
        return Err(malformed(format!("number is at most {MAX_NUMBER}, which all JSON readers know exactly")));
    }
    let can = |name| payload.can.iter().any(|can| can == name);
    let seats = payload.seats.into_iter().flatten().take(MAX_LICENSES_PER_INSTANCE);
    let sender = Sender {
        link: can(CHAIN).then(|| Link::read(payload.link.as_deref().unwrap_or_default())),
        seats: (can(SEATS) || payload.borrow_days.is_some())
            .then(|| seats.map(|seat| (seat.tag, seat.count)).collect()),
        device: payload.device.map(|device| Box::new(Udi::new(device.pid, device.sn))),
        borrow_days: payload.borrow_days,
        user: payload.user.unwrap_or_default(),
        label: payload.label.unwrap_or_default(),
        software_version: payload.software_version.unwrap_or_default(),
        release_date: payload.release_date.unwrap_or_default(),
        waits: payload.wait.unwrap_or_default(),
        releases: payload.releases.into_iter().flatten().take(MAX_LICENSES_PER_INSTANCE).map(release).collect(),
        ..Sender::default()
    };
    let digest = match (sender.borrow_days, sender.user.as_str(), sender.label.as_str()) {
        (None, "", "") => asked.digest(),
        more => sha256(serde_json::json!([asked.digest(), more]).to_string().as_bytes()),
    };
    let run = Run::new(payload.run_licenses, payload.alone == Some(true));
    Ok(Numbered { number, digest, asked, sender, run })
}

fn release((tag, release): (String, ReleaseMember)) -> Release {
    Release { tag, software_version: release.software_version, release_date: release.release_date.unwrap_or_default() }
}

/// Parses a report. `bytes` are its payload.
pub(super) fn report(payload: &RequestPayload, bytes: &[u8], key: &PublicKey) -> Result<license::Report, Problem> {
    let udi = need(payload.kind, "udi", payload.udi.clone())?;
    Ok(license::Report {
        udi: Udi::new(udi.pid, udi.sn),
        key_hash: key.hash(),
        host_name: payload.host_name.clone(),
        product_type: need(payload.kind, "product_type", payload.product_type.clone())?,
        records: need(payload.kind, "records", payload.records.clone())?
            .into_iter()
            .map(|UsageRecord { sequence, tag, amount, from, to }| license::UsageRecord {
                sequence,
                tag,
                amount,
                from: Millis(from),
                to: Millis(to),
            })
            .collect(),
        request: sha256(bytes),
        by_file: false,
        token_hash: payload.token.as_deref().map(super::token_hash),
        va: None,
    })
}

/// The requested counts in a fixed order. Each license may occur only once.
fn usage(licenses: Vec<LicenseCount>) -> Result<Vec<(String, u64)>, Problem> {
    let mut usage: Vec<_> = licenses.into_iter().map(|l| (l.tag, l.count)).collect();
    usage.sort_unstable();
    match usage.windows(2).find(|w| w[0].0 == w[1].0) {
        Some(twice) => Err(malformed(format!("the license {:?} is named twice; add its counts up", twice[0].0))),
        None => Ok(usage),
    }
}

impl Asked {
    /// SHA-256 over an unambiguous encoding of the request.
    fn digest(&self) -> Digest32 {
        let mut form = Vec::new();
        match self {
            Self::Authorize(usage) => {
                form.extend_from_slice(b"authorize");
                for (tag, count) in usage {
                    form.extend_from_slice(&(tag.len() as u64).to_le_bytes());
                    form.extend_from_slice(tag.as_bytes());
                    form.extend_from_slice(&count.to_le_bytes());
                }
            }
            Self::RenewAuthorization => form.extend_from_slice(b"renew-authorization"),
            Self::RenewId { key } => {
                form.extend_from_slice(b"renew-id");
                form.extend_from_slice(&key.hash());
            }
            Self::Deregister => form.extend_from_slice(b"deregister"),
        }
        sha256(&form)
    }
}

fn csr(kind: RequestType, text: Option<String>) -> Result<(Vec<u8>, PublicKey), Problem> {
    let text = need(kind, "csr", text)?;
    let der = STANDARD.decode(text).map_err(|_| malformed("csr is not base64 (RFC 4648, section 4) of DER"))?;
    let key = csr_public_key(&der).map_err(|e| malformed(format!("csr is not a PKCS#10 request we take: {e}")))?;
    Ok((der, key))
}

fn need<T>(kind: RequestType, name: &str, value: Option<T>) -> Result<T, Problem> {
    value.ok_or_else(|| malformed(format!("the {} request needs {name}", name_of(kind))))
}

const fn name_of(kind: RequestType) -> &'static str {
    match kind {
        RequestType::Register => "register",
        RequestType::Authorize => "authorize",
        RequestType::RenewAuthorization => "renew-authorization",
        RequestType::RenewId => "renew-id",
        RequestType::Deregister => "deregister",
        RequestType::Report => "report",
        RequestType::Time => "time",
    }
}

pub(super) fn malformed(detail: impl Into<String>) -> Problem {
    Problem::new(Code::MalformedRequest, detail)
}

fn unsupported(protocol: u32) -> Problem {
    Problem::new(
        Code::UnsupportedProtocol,
        format!("the request speaks protocol {protocol}; this server speaks {PROTOCOL} only"),
    )
}
