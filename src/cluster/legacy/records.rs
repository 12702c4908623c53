//! The records as that program stored them. Each is read as it was, and written as data version 1 has it:
//! - `skip_deserializing` marks a field or a variant that was added in the middle. Serde does not count such a variant
//!   when it reads, and counts it when it writes.
//! - `skip_serializing` marks a field that was dropped.
//! - Fields that were added at the end need nothing, because they are read as zero.

mod accounts;
mod people;

pub use accounts::*;
pub use people::*;

use super::{Result, carry, decode, decode_first};
use serde::{Deserialize, Serialize, Serializer};

pub type Id = u64;
pub type Millis = u64;
pub type Digest = [u8; 32];
pub type KeyId = [u8; 8];
pub type Bytes = Vec<u8>;
/// The position of a variant without values, in an enum that has only grown at its end.
pub type Variant = u32;
/// An optional field that was added later, and has no value.
pub type Absent = Option<()>;

/// The position of [`Record::Request`].
const REQUEST: Variant = 13;

/// Reads a record. The hash of a password is not sealed yet.
pub fn read(bytes: &[u8]) -> Result<license::Record> {
    if decode_first::<Variant>(bytes)?.0 == REQUEST {
        let ((_, key, at), _) = decode_first::<(Variant, u128, Millis)>(bytes)?;
        return carry(&Record::Request(RequestRecord { key, digest: Digest::default(), at }));
    }
    carry(&decode::<Record>(bytes)?)
}

// Only one record is used at a time.
#[allow(clippy::large_enum_variant)]
#[derive(Deserialize, Serialize)]
pub enum Record {
    Meta(Meta),
    Settings(Settings),
    Account(Account),
    VirtualAccount(VirtualAccount),
    License(License),
    Pool(Pool),
    Token(Token),
    Instance(Instance),
    Events(Vec<Event>),
    Alert(Alert),
    User(User),
    Member(Member),
    RoleChange(RoleChange),
    Request(RequestRecord),
    Session(Session),
    ApiClient(ApiClient),
    Audit(Vec<AuditEntry>),
    Readmitted(Readmitted),
    ServerCertificate(ServerCertificate),
    PastAlert(#[serde(serialize_with = "block")] PastAlert),
    Revoked(RevokedBlock),
    RevocationList(RevocationList),
    BrowserCertificate(BrowserCertificate),
    Sealing(Sealing),
    AdminIdentity(AdminIdentity),
    Usage(UsageHistory),
}

fn block<S: Serializer>(alert: &PastAlert, to: S) -> std::result::Result<S::Ok, S::Error> {
    to.collect_seq([alert])
}

#[derive(Deserialize, Serialize)]
pub struct Meta {
    now: Millis,
    last_id: u64,
    first_event: u64,
    last_event: u64,
    incarnation: u64,
    incarnation_since: Millis,
    server_uid: String,
    last_batch: (u64, u64, u64),
    resumed_at: Millis,
    first_audit: u64,
    last_audit: u64,
    audit_head: Digest,
    lost_ids: Vec<(u64, u64)>,
    clock_ahead: u64,
    expiry: Millis,
    resuming: bool,
    left_at: Millis,
    marks: Marks,
    last_past_alert: u64,
}

#[derive(Deserialize, Serialize)]
pub struct Marks {
    silent: (u64, Id),
    lapsed: (u64, Id),
    certificates: (u64, Id),
}

#[derive(Deserialize, Serialize)]
pub struct Settings {
    host_common_name: String,
    vip: Vec<String>,
    central_url: String,
    vendor_root: String,
    #[serde(skip_serializing)]
    _raft_timing: (u64, u64, u64),
    min_password_bytes: u64,
    licenses_expiring_days: u64,
    proxy: String,
    proxy_login: Option<Bytes>,
    message_of_the_day: String,
}

#[derive(Deserialize, Serialize)]
pub struct Member {
    node_id: u64,
    name: String,
    public_address: String,
    cluster_address: String,
    witness: bool,
    #[serde(skip_deserializing)]
    key_hash: Digest,
    joined: Millis,
    #[serde(serialize_with = "retirement")]
    retired: bool,
}

/// That program did not note when a node was retired, or by whom.
fn retirement<S: Serializer>(retired: &bool, to: S) -> std::result::Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct Retirement {}
    retired.then_some(Retirement {}).serialize(to)
}

#[derive(Deserialize, Serialize)]
pub struct RoleChange {
    at: Millis,
    term: u64,
    node_id: u64,
    cause: String,
}

/// Without its outcome: it is needed only to recognise a repeated request in the log.
#[derive(Deserialize, Serialize)]
pub struct RequestRecord {
    key: u128,
    digest: Digest,
    at: Millis,
}

#[derive(Deserialize, Serialize)]
pub struct ServerCertificate {
    wanted: Option<WantedCertificate>,
    current: Option<CurrentCertificate>,
}

#[derive(Deserialize, Serialize)]
pub struct ServerNames {
    common_name: String,
    hosts: Vec<String>,
}

#[derive(Deserialize, Serialize)]
pub struct WantedCertificate {
    names: ServerNames,
    csr: Bytes,
    key: Bytes,
    since: Millis,
}

#[derive(Deserialize, Serialize)]
pub struct CurrentCertificate {
    names: ServerNames,
    chain: Vec<Bytes>,
    key: Bytes,
    not_after: Millis,
}

#[derive(Deserialize, Serialize)]
pub struct BrowserCertificate {
    common_name: String,
    hosts: Vec<String>,
    chain: Vec<Bytes>,
    key: Bytes,
    not_after: Millis,
    imported: Millis,
}

#[derive(Deserialize, Serialize)]
pub struct Sealing {
    key: KeyId,
    previous: Option<KeyId>,
    since: Millis,
}

#[derive(Deserialize, Serialize)]
pub struct Event {
    seq: u64,
    at: Millis,
    severity: Variant,
    account: Option<Id>,
    kind: String,
    actor: String,
    message: String,
    concerns: Vec<(Variant, Id)>,
}

#[derive(Deserialize, Serialize)]
pub struct AlertKey {
    kind: Variant,
    source: String,
}

#[derive(Deserialize, Serialize)]
pub struct Alert {
    key: AlertKey,
    severity: Variant,
    account: Option<Id>,
    raised: Millis,
    due: Option<Millis>,
    message: String,
    action: String,
    acknowledged: Option<Acknowledgement>,
}

#[derive(Deserialize, Serialize)]
pub struct Acknowledgement {
    at: Millis,
    by: String,
}

#[derive(Deserialize, Serialize)]
pub struct PastAlert {
    seq: u64,
    alert: Alert,
    cleared: Millis,
    cleared_by: String,
}

#[derive(Deserialize, Serialize)]
pub struct AuditEntry {
    seq: u64,
    at: Millis,
    actor: String,
    action: String,
    detail: String,
    hash: Digest,
}
