//! The commands in the log of that program. They are read and written like the [`super::records`].

use super::records::*;
use serde::{Deserialize, Serialize};

#[derive(Deserialize)]
pub struct Batch {
    _epoch: (u64, u128),
    /// Term, node and number.
    pub number: (u64, u64, u64),
    /// The state time and the wall clock.
    pub stamp: (Millis, Millis),
    pub requests: Vec<Request>,
}

#[derive(Deserialize)]
pub struct Request {
    pub id: u128,
    pub actor: String,
    pub command: Command,
}

// Only one command is used at a time.
#[allow(clippy::large_enum_variant)]
#[rustfmt::skip]
#[derive(Deserialize, Serialize)]
pub enum Command {
    Initialize { server_uid: String, administrator: User },
    SetSettings { settings: Settings },
    Resume { node_id: u64, term: u64, cause: String },
    DigestMark { nonce: u64 },
    RaiseIncarnation,
    PutMember { member: Member },
    RetireMember { node_id: u64 },
    RaiseAlert { alert: Alert },
    ClearAlert { key: AlertKey },
    AcknowledgeAlert { key: AlertKey },
    NoteEvent { event: NewEvent },
    CreateUser { user: User },
    RequestAccount { name: String, requested_by: String, smart_account: String, virtual_account: String },
    ApproveAccount { account: Id, keys: AccountKeys },
    RejectAccount { account: Id, reason: String },
    ActivateAccount {
        account: Id, ca_chain: Vec<Bytes>, signer_cert: Bytes, entitlements: Vec<Entitlement>, response: Digest,
    },
    DeactivateAccount { account: Id, reason: String },
    ReactivateAccount { account: Id },
    DeleteAccount { account: Id },
    CreateVirtualAccount { account: Id, name: String },
    RenameVirtualAccount { va: Id, name: String },
    DeleteVirtualAccount { va: Id },
    TransferLicense { license: Id, from: Id, to: Id, quantity: u64 },
    CreateToken {
        va: Id, hash: Digest, sealed: Bytes, description: String, expires_days: u64, max_uses: u64,
        export_controlled: bool,
    },
    RevokeToken { token: Id },
    BeginSync { account: Id },
    CompleteSync {
        account: Id, seq: u64, entitlements: Vec<Entitlement>, response: Digest, signed: Option<SignedCertificate>,
    },
    FailSync { account: Id, seq: u64, reason: String },
    Register {
        token_hash: Digest, udi: Udi, host_name: Option<String>, product_type: String, software_version: String,
        certificate: IdCertificate, devices: Vec<Device>,
    },
    Numbered { instance: Id, number: u64, digest: Bytes, action: InstanceAction },
    RemoveInstance { instance: Id },
    TransferInstance { instance: Id, to: Id },
    SetSyncSchedule { account: Id, schedule: Schedule },
    ChangeUser { name: String, change: UserChange },
    DeleteUser { name: String },
    BeginSession { id: Digest, user: String, source: String },
    TouchSession { id: Digest },
    EndSession { id: Digest },
    CreateApiClient { id: String, account: Option<Id>, role: Variant, description: String, secret_hash: Digest },
    RevokeApiClient { id: String },
    Readmit {
        former: Id, account: Id, udi: Udi, host_name: Option<String>, product_type: String, software_version: String,
        certificate: IdCertificate, devices: Vec<Device>,
    },
    WantServerCertificate { names: ServerNames, csr: Bytes, key: Bytes },
    #[serde(skip_deserializing)]
    _KeepServerKey,
    CloseAccount { account: Id },
    AbandonAccount { account: Id },
    PassTime,
    AcceptClock { time: Millis },
    IssueRevocationList { number: u64 },
    SetBrowserCertificate { certificate: Option<BrowserCertificate> },
    // Data version 1 has other commands in the next three places, so `replay` never writes these.
    WantAccountCertificate { account: Id },
    CertifyAccount { account: Id, ca_chain: Vec<Bytes>, signer_cert: Bytes },
    BeginResealing { key: KeyId, previous: KeyId },
    Reseal { secrets: Vec<Resealed> },
    EndResealing { key: KeyId },
    EnrolTotp { name: String, seed: Bytes },
    UseTotp { name: String, id: u64, step: u64 },
    ResetTotp { name: String },
    EndSessions { name: String },
    LabelLicense { license: Id, add: Vec<String>, remove: Vec<String> },
    CreateAdminIdentity { name: String, role: Variant, key_hash: Digest, expires: Millis },
    RevokeAdminIdentity { name: String },
    SetPreferences { name: String, preferences: Preferences },
}

#[derive(Deserialize, Serialize)]
pub enum UserChange {
    Password { hash: String, must_change: bool },
    Role { role: Variant, accounts: Vec<Id>, virtual_accounts: Vec<Id> },
    Disabled(bool),
}

#[derive(Deserialize, Serialize)]
pub enum InstanceAction {
    Authorize { usage: Vec<(String, u64)> },
    RenewAuthorization,
    RenewCertificate { certificate: IdCertificate },
    Deregister,
}

#[derive(Deserialize, Serialize)]
pub struct Entitlement {
    tag: String,
    name: String,
    export_controlled: bool,
    terms: Vec<Term>,
    covered_by: Vec<String>,
}

#[derive(Deserialize, Serialize)]
pub struct NewEvent {
    severity: Variant,
    account: Option<Id>,
    kind: String,
    message: String,
}

#[derive(Deserialize, Serialize)]
pub struct SignedCertificate {
    chain: Vec<Bytes>,
    not_after: Millis,
}

#[derive(Deserialize, Serialize)]
pub struct Resealed {
    place: SealedPlace,
    old: Bytes,
    new: Bytes,
}

#[derive(Deserialize, Serialize)]
pub enum SealedPlace {
    AccountCa(Id),
    AccountSigner(Id),
    #[serde(skip_deserializing)]
    _NextAccountCa,
    #[serde(skip_deserializing)]
    _NextAccountSigner,
    #[serde(skip_deserializing)]
    _RegistrationCode,
    Token(Id),
    WantedCertificate,
    ServerCertificate,
    #[serde(skip_deserializing)]
    _ServerKey,
    #[serde(skip_deserializing)]
    _ClusterCa,
    BrowserCertificate,
    #[serde(skip_deserializing)]
    _Password,
    Totp(u64),
    ProxyLogin,
}
