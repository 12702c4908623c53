//! Accounts, with their licenses, tokens and product instances.

use super::*;

#[derive(Deserialize, Serialize)]
pub struct Account {
    id: Id,
    name: String,
    requested_by: String,
    smart_account: String,
    virtual_account: String,
    status: Variant,
    status_reason: String,
    requested_at: Millis,
    changed_at: Millis,
    default_va: Id,
    keys: Option<AccountKeys>,
    #[serde(skip_deserializing)]
    next_keys: Absent,
    #[serde(skip_deserializing)]
    code: Absent,
    #[serde(skip_deserializing)]
    server: Absent,
    sync: SyncState,
    instances: u64,
}

#[derive(Deserialize, Serialize)]
pub struct AccountKeys {
    ca_csr: Bytes,
    ca_key: Bytes,
    signer_key: Bytes,
    ca_chain: Vec<Bytes>,
    signer_cert: Bytes,
}

#[derive(Deserialize, Serialize)]
pub struct SyncState {
    seq: u64,
    last_response: Digest,
    outstanding: Option<SyncOutstanding>,
    last_success: Option<Millis>,
    due: Option<Millis>,
    last_failure: Option<(Millis, String)>,
    overdue: bool,
    schedule: Schedule,
    scheduled_since: Millis,
    closed: bool,
    dropped: bool,
    #[serde(skip_serializing)]
    _certify: bool,
}

#[derive(Deserialize, Serialize)]
pub enum Schedule {
    Off,
    Daily { minute: u16 },
    Weekly { weekday: u8, minute: u16 },
    Monthly { day: u8, minute: u16 },
}

#[derive(Deserialize, Serialize)]
pub struct SyncOutstanding {
    seq: u64,
    begun: Millis,
    incarnation: u64,
    incarnation_since: Millis,
    previous: Digest,
    usage: Vec<(String, u64, i64)>,
    instances: u64,
    server: Option<ServerRequest>,
    closing: bool,
    #[serde(skip_serializing)]
    _certify: bool,
}

#[derive(Deserialize, Serialize)]
pub struct ServerRequest {
    names: ServerNames,
    csr: Bytes,
}

#[derive(Deserialize, Serialize)]
pub struct VirtualAccount {
    id: Id,
    account: Id,
    name: String,
    created: Millis,
    instances: u64,
}

#[derive(Deserialize, Serialize)]
pub struct License {
    id: Id,
    account: Id,
    tag: String,
    name: String,
    export_controlled: bool,
    covered_by: Vec<String>,
    labels: Vec<String>,
}

#[derive(Deserialize, Serialize)]
pub struct Term {
    quantity: u64,
    start: Millis,
    end: Option<Millis>,
    billing: Variant,
}

#[derive(Deserialize, Serialize)]
pub struct Pool {
    va: Id,
    license: Id,
    terms: Vec<Term>,
    purchased: u64,
    evaluated: Millis,
    in_use: u64,
    substitution: i64,
    out_of_compliance_since: Option<Millis>,
    last_day: Option<UsageDay>,
}

#[derive(Deserialize, Serialize)]
pub struct UsageDay {
    day: u64,
    purchased: u64,
    in_use: u64,
    substitution: i64,
    peak: u64,
    lowest: i64,
}

#[derive(Deserialize, Serialize)]
pub struct UsageHistory {
    va: Id,
    license: Id,
    packed: Bytes,
}

#[derive(Deserialize, Serialize)]
pub struct Token {
    id: Id,
    va: Id,
    hash: Digest,
    sealed: Bytes,
    description: String,
    created: Millis,
    expires: Millis,
    max_uses: u64,
    uses: u64,
    export_controlled: bool,
    revoked: bool,
    created_by: String,
}

#[derive(Deserialize, Serialize)]
pub struct Instance {
    id: Id,
    va: Id,
    udi: Udi,
    host_name: Option<String>,
    product_type: String,
    software_version: String,
    registered: Millis,
    last_contact: Millis,
    certificate: IdCertificate,
    token: Id,
    export_controlled: bool,
    usage: Vec<(Id, u64)>,
    authorized_until: Option<Millis>,
    last_request: Option<LastRequest>,
    devices: Option<Vec<Device>>,
}

#[derive(Deserialize, Serialize)]
pub struct Udi {
    pid: String,
    sn: String,
}

#[derive(Deserialize, Serialize)]
pub struct Device {
    udi: Udi,
    host_name: Option<String>,
}

#[derive(Deserialize, Serialize)]
pub struct IdCertificate {
    serial: [u8; 16],
    key_hash: Digest,
    not_before: Millis,
    not_after: Millis,
}

#[derive(Deserialize, Serialize)]
pub struct LastRequest {
    number: u64,
    digest: Digest,
    at: Millis,
    answer: LastAnswer,
}

#[derive(Deserialize, Serialize)]
pub enum LastAnswer {
    Authorized { uncovered: u64, enforce_from: Option<Millis> },
    CertificateRenewed,
    Refused(Refusal),
}

#[derive(Deserialize, Serialize)]
pub struct Refusal {
    reason: Reason,
    message: String,
}

#[derive(Deserialize, Serialize)]
pub enum Reason {
    Invalid,
    NotFound,
    Exists,
    State,
    NotEmpty,
    Limit,
    TokenUnknown,
    TokenExpired,
    TokenExhausted,
    #[serde(skip_deserializing)]
    _DeviceRegistered,
    TokenRevoked,
    AccountInactive,
    LicenseUnknown,
    ExportControlled,
    InstanceUnknown,
    StaleRequest {
        current: u64,
    },
    RequestMismatch {
        current: u64,
    },
    CertificateExpired,
    NotInitialized,
}

#[derive(Deserialize, Serialize)]
pub struct Readmitted {
    former: Id,
}

#[derive(Deserialize, Serialize)]
pub struct RevokedBlock {
    day: u64,
    block: u64,
    revoked: Vec<Revocation>,
}

#[derive(Deserialize, Serialize)]
pub struct Revocation {
    serial: Bytes,
    account: Id,
    at: Millis,
    reason: Variant,
}

#[derive(Deserialize, Serialize)]
pub struct RevocationList {
    number: u64,
    issued: Millis,
    before: Millis,
}
