//! The records of central: smart accounts, their purchased licenses, and the on-prem servers with their accounts.

use super::{CustomerDetails, RegistrationStatus, ServerStatus, key};
use crate::caller::Role;
use documents::{Der, Digest, LicenseTerms, Life};
use license::{Directory, DirectoryEntry, Millis, Sealed, Totp};
use pki::jws::Jwk;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Counters, and the format of the store.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Meta {
    pub format: u32,
    /// The vendor's name, for pages and certificates.
    pub name: String,
    pub last_id: u64,
    pub last_event: u64,
    pub last_order: u64,
    pub last_audit: u64,
    /// The audit entries up to this number were removed.
    #[serde(default)]
    pub forgotten_audit: u64,
    /// Hash of the newest audit entry. Zeros if there is none.
    pub audit_head: Digest,
    /// The current issuing CA and document signer: the number in the names of their files.
    pub issuing: u32,
    /// This is a copy that has not been started yet.
    pub copy: bool,
    /// The number in the id of the newest order. `last_order` counts the list of changes.
    #[serde(default)]
    pub last_order_number: u64,
    /// When old records were last removed.
    #[serde(default)]
    pub tidied: Millis,
    /// The position in `Index::OrdersByEnd` up to which the ends of terms are announced.
    #[serde(default)]
    pub announced_ends: String,
    /// The period whose changes the last restore may have lost.
    #[serde(default)]
    pub lost: Option<(Millis, Millis)>,
}

impl Meta {
    /// Format 1 had terms in the licenses instead of orders. Format 2 had no indexes, rules on order lines or
    /// billing tokens, and did not encrypt webhook secrets. Format 3 had no suspensions, scheduled renewals, external
    /// ids or moved sites. Format 4 had no hosting cluster, and kept no code of a first sale. Format 5 kept no
    /// former host names, and could not reconnect an account without a code. Format 6 kept the audit log in a ring.
    pub const FORMAT: u32 = 7;
    pub const KEY: &str = "meta";
}

/// A customer of the vendor.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SmartAccount {
    pub id: u64,
    pub name: String,
    pub created: Millis,
    #[serde(flatten)]
    pub details: CustomerDetails,
}

impl SmartAccount {
    pub fn key(name: &str) -> String {
        key(&["smart-account", name])
    }

    /// The index in which a new name finds those that look the same.
    pub const LOOKS: &str = "smart-account-look";

    pub fn look_key(name: &str) -> String {
        key(&[Self::LOOKS, &input::name::look(name), name])
    }

    /// Its value is the time of the last renaming.
    pub fn renamed_key(&self) -> String {
        key(&["renamed", &self.id.to_string()])
    }
}

/// A part of a smart account. At most one on-prem account uses it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct VirtualAccount {
    pub id: u64,
    pub smart_account: String,
    pub name: String,
    pub created: Millis,
    pub bound: Option<Binding>,
    /// How long its server may go without a synchronization. `None`: [`ServerRecord::SILENCE`], or as
    /// long as the proofs of a response file last.
    #[serde(default)]
    pub offline_days: Option<u64>,
    /// The proofs of its perpetual licenses are permanent.
    #[serde(default)]
    pub permanent_proof: bool,
    /// After a move: the id of its first customer, under which the usage records of its devices are still counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_customer: Option<u64>,
}

impl VirtualAccount {
    /// The limit for one smart account. Registrations create virtual accounts, so without a limit
    /// strangers could fill the disk.
    pub const MAX: usize = 1_000;
    /// The name of the first one, unless another is given.
    pub const DEFAULT: &str = "Default";

    pub fn key(smart_account: &str, name: &str) -> String {
        key(&["virtual-account", smart_account, name])
    }

    /// [`Self::offline_days`] in milliseconds.
    pub fn silence(&self) -> u64 {
        self.offline_days.map_or(ServerRecord::SILENCE, |days| days * Millis::DAY)
    }
}

/// The account that uses a virtual account, and its server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Binding {
    pub server: String,
    pub account: String,
}

/// The right of one on-prem account to use a virtual account: through a code, or through an approval.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Registration {
    /// The id of the code, or a hash if the account came without a code.
    pub id: String,
    pub smart_account: String,
    pub virtual_account: String,
    /// The key for proofs of the code. `None` if the account came without a code.
    pub key: Option<Digest>,
    /// Who created the code or approved the account. Empty while the account waits.
    pub by: String,
    pub created: Millis,
    /// The right is refused after this time.
    pub ends: Millis,
    /// The one account that has used it, with the hash of its CA key.
    pub account: Option<RegisteredBy>,
    /// The names of the smart account and the virtual account before each rename.
    #[serde(default)]
    pub former_names: Vec<(String, String)>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sale: Option<FirstSale>,
    /// Central has given the code to its hosting cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_for_hosting: bool,
}

/// The order with which a code came. Central keeps this code, so that a repeat of the sale has the same invitation.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FirstSale {
    pub order: String,
    pub code: Sealed,
}

impl FirstSale {
    pub const CONTEXT: &str = "registration code of a first sale";
}

/// The account that has used a code, or waits for approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisteredBy {
    pub key: Digest,
    pub server: String,
    pub account: String,
}

impl Registration {
    /// The highest number of codes of one customer.
    pub const MAX: usize = 2 * VirtualAccount::MAX;
    /// The highest number of waiting accounts for one smart account. A new one replaces the oldest.
    pub const MAX_WAITING: usize = 50;
    /// How long an account waits for approval. Its server repeats the request.
    pub const WAITS: u64 = 30 * Millis::DAY;

    pub fn key(id: &str) -> String {
        key(&["registration", id])
    }

    /// The status for operators.
    pub fn status(&self, now: Millis) -> RegistrationStatus {
        match self {
            Self { by, .. } if by.is_empty() && now < self.ends => RegistrationStatus::Waiting,
            Self { account: Some(_), by, .. } if !by.is_empty() => RegistrationStatus::Used,
            _ if now >= self.ends => RegistrationStatus::Expired,
            _ => RegistrationStatus::Open,
        }
    }
}

/// An on-prem server.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ServerRecord {
    pub uid: String,
    /// This key signs all requests of the server. `None` after the vendor has released its last account: the
    /// server may then send a new key.
    pub key: Option<Jwk>,
    /// The life that central accepts from this server.
    pub life: Life,
    /// An operator has chosen this life. Each account continues at its own position in it.
    pub chosen: bool,
    /// Lives that an operator has rejected. They are never accepted again, even with a higher incarnation.
    pub retired: Vec<Life>,
    pub revoked: bool,
    pub registered: Millis,
    pub last_contact: Millis,
    /// The last requests that were refused because they came from another copy of the server, newest last.
    pub refused: Vec<RefusedTwin>,
    /// When an operator last accepted the server again after a silence.
    pub readopted: Option<Millis>,
    /// Whether there is already an event about its silence.
    pub silence_noted: bool,
    /// The longest [`VirtualAccount::offline_days`] of its accounts.
    #[serde(default)]
    pub offline_days: Option<u64>,
    /// For each account whose last response was a file: its offline period in days.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub file_days: BTreeMap<String, u64>,
}

impl ServerRecord {
    /// A server that is silent for this long is refused. It has then missed three synchronizations, one every 30 days.
    pub const SILENCE: u64 = 90 * Millis::DAY;

    /// The highest number of refused requests from which an operator can choose. A copy that still
    /// runs sends its request again.
    const MAX_REFUSED: usize = 16;

    /// The highest number of stored rejected lives. Each one needs a decision by an operator.
    pub const MAX_RETIRED: usize = 64;

    pub fn key(uid: &str) -> String {
        key(&["server", uid])
    }

    /// Whether the server is refused for its silence at `now`. This depends only on dates, so no timer can be missed.
    pub fn silent(&self, now: Millis) -> bool {
        now >= self.silent_from()
    }

    pub fn silent_from(&self) -> Millis {
        self.last_contact.max(self.readopted.unwrap_or_default()).plus(self.silence())
    }

    /// How long this server may be silent, in milliseconds.
    pub fn silence(&self) -> u64 {
        self.offline_period().map_or(Self::SILENCE, |days| days * Millis::DAY)
    }

    /// The same in days, unless it is the default.
    pub fn offline_period(&self) -> Option<u64> {
        self.file_days.values().copied().max().max(self.offline_days)
    }

    /// Records a response to one of its accounts, which replaces the proofs of that account.
    pub fn answered(&mut self, account: &str, file_days: Option<u64>, now: Millis) {
        self.file_days.remove(account);
        self.file_days.extend(file_days.map(|days| (account.to_owned(), days)));
        self.last_contact = now;
        self.silence_noted = false;
    }

    /// The status for operators.
    pub fn status(&self, now: Millis) -> ServerStatus {
        match self {
            Self { revoked: true, .. } => ServerStatus::Revoked,
            _ if self.silent(now) => ServerStatus::Silent,
            _ if self.contested(now).is_some() => ServerStatus::Contested,
            _ => ServerStatus::Active,
        }
    }

    /// Describes the refused copies from which an operator can choose.
    pub fn contested(&self, now: Millis) -> Option<String> {
        if self.revoked || self.silent(now) || self.refused.is_empty() {
            return None;
        }
        if self.refused.len() == 1 && self.refused[0].is_ahead {
            return Some(format!("Refused: {}. {RESUME}", self.refused[0].in_words()));
        }
        let copies: Vec<String> = self.refused.iter().map(RefusedTwin::in_words).collect();
        Some(format!(
            "Refused copies: {}. The copy that you re-adopt can synchronize again. Central then refuses the copy that \
             it has accepted until now.",
            copies.join("; ")
        ))
    }

    /// Records the refused request of a copy.
    pub fn refuse(&mut self, twin: RefusedTwin) {
        self.refused.push(twin);
        self.refused.drain(..self.refused.len().saturating_sub(Self::MAX_REFUSED));
    }
}

/// The authority that issues the certificate of one server for products. Products trust only this authority, by its
/// fingerprint. Many sites use the same private addresses, so a certificate of one site must not be valid at another.
#[derive(Serialize, Deserialize)]
pub struct TlsIssuer {
    pub certificate: Der,
    /// PKCS#8.
    pub key: Der,
    /// The issuing CA that has certified it. Only for a server from before the upgrade from `37524fa`, whose products
    /// trust the vendor root instead of this authority.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub above: Option<Der>,
}

impl TlsIssuer {
    pub fn key(server: &str) -> String {
        key(&["tls-issuer", server])
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RefusedTwin {
    pub at: Millis,
    pub life: Life,
    pub account: String,
    pub request: Digest,
    /// Why it was refused.
    pub why: String,
    /// It has synchronized after the backup from which central was restored, so it need not be a copy at all.
    #[serde(default)]
    pub is_ahead: bool,
}

impl RefusedTwin {
    /// The name of this copy, which is in the refusal. With it, the vendor accepts exactly this copy.
    #[must_use]
    pub fn name(&self) -> String {
        hex::encode(&self.request.0[..6])
    }

    fn in_words(&self) -> String {
        format!("copy {} (account {}: {})", self.name(), self.account, self.why)
    }
}

/// An on-prem account. Its last responses and its reported usage are stored separately, as blobs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AccountRecord {
    /// This id is in the certificate of its CA. It is never used for another account.
    pub id: u64,
    pub server: String,
    pub name: String,
    pub smart_account: String,
    pub virtual_account: String,
    pub registered: Millis,
    /// Digest of the registration request. A repeated request receives the stored response.
    pub registration: Digest,
    pub ca_cert: Der,
    pub signer_key: Jwk,
    /// The earlier keys, oldest first. A request that is signed with one of them comes from a copy of
    /// the server, or from a thief.
    pub former_signers: Vec<Jwk>,
    pub line: Line,
    /// The number in the last synchronization.
    pub instances: u64,
    pub synchronized: Option<Millis>,
    /// When its server reported that the account ends. It then uses no virtual account, and is kept only as history.
    pub closed: Option<Millis>,
    /// This and the next field are those of the last [`documents::SyncRequest`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub counts_runs: bool,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub sharing_products: BTreeMap<String, Vec<String>>,
}

impl AccountRecord {
    pub fn key(server: &str, name: &str) -> String {
        key(&["account", server, name])
    }
    /// The key of an ended account whose name was given to a new account. `id` defines the order.
    pub fn closed_key(server: &str, id: u64) -> String {
        key(&["closed", server, &format!("{id:020}")])
    }
    /// The highest number of these accounts for one server. A new one replaces the oldest, so that a
    /// site cannot fill the disk.
    pub const MAX_CLOSED: usize = 100;
    /// Older keys are forgotten. A server that is restored from a backup with them cannot be accepted again.
    const MAX_FORMER_SIGNERS: usize = 16;

    /// Makes `signer` the current key. Requests with the former key are refused.
    pub fn go_on_with(&mut self, signer: Jwk) {
        if self.signer_key != signer {
            self.former_signers.retain(|former| *former != signer);
            self.former_signers.push(std::mem::replace(&mut self.signer_key, signer));
        }
        let surplus = self.former_signers.len().saturating_sub(Self::MAX_FORMER_SIGNERS);
        self.former_signers.drain(..surplus);
    }

    /// The keys of the account and of its blobs.
    pub fn all_keys(&self) -> [String; 4] {
        [Self::key, Self::registration_blob, Self::sync_blob, Self::usage_blob].map(|key| key(&self.server, &self.name))
    }

    pub fn registration_blob(server: &str, name: &str) -> String {
        key(&["registration-response", server, name])
    }
    pub fn usage_blob(server: &str, name: &str) -> String {
        key(&["usage", server, name])
    }
    pub fn sync_blob(server: &str, name: &str) -> String {
        key(&["sync-response", server, name])
    }
}

/// The position of an account in its chain of synchronizations.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Line {
    pub life: Life,
    /// 0: registered, not yet synchronized.
    pub seq: u64,
    /// Digest of the request with the number `seq`.
    pub request: Digest,
    /// Digest of the response to that request, or at first to the registration. The next request must contain it.
    pub response: Digest,
    /// The digest of the earlier response that this request contained.
    pub previous: Digest,
    /// After a re-adoption: the refused request, which starts a new chain when it is repeated.
    pub reopened: Option<Digest>,
    /// This position is from a backup of central, so the account may be further.
    pub restored: Option<Restored>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Restored {
    Held,
    /// The next request may leave out numbers.
    Resumed,
}

/// An event for the operators of central and their programs. Only the newest ones are kept.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Event")]
pub struct CentralEvent {
    #[serde(default)]
    pub seq: u64,
    pub at: Millis,
    /// A stable name, e.g. `fork-refused`.
    pub kind: String,
    pub server: String,
    pub account: String,
    pub message: String,
    pub smart_account: Option<String>,
    pub virtual_account: Option<String>,
    /// The id of an order, and its reference.
    pub order: Option<String>,
    pub reference: Option<String>,
    /// The ids stay the same when an account is renamed.
    pub smart_account_id: Option<u64>,
    pub virtual_account_id: Option<u64>,
    /// Those of its customer at the time of the event.
    #[serde(flatten)]
    #[schemars(skip)]
    pub details: CustomerDetails,
}

impl CentralEvent {
    /// The highest number of events. A new one replaces the oldest.
    pub const RING: u64 = 10_000;

    pub fn key(seq: u64) -> String {
        key(&["event", &format!("{:05}", seq % Self::RING)])
    }

    pub(crate) fn about(kind: &str, smart_account: &str, virtual_account: Option<&String>) -> Self {
        let (smart_account, virtual_account) = (Some(smart_account.to_owned()), virtual_account.cloned());
        Self { kind: kind.to_owned(), smart_account, virtual_account, ..Self::default() }
    }
}

/// An entry in the list of changes: one license of a virtual account, before and after. Only the newest ones are kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Change")]
pub struct Order {
    pub seq: u64,
    pub at: Millis,
    pub actor: String,
    pub smart_account: String,
    pub virtual_account: String,
    pub tag: String,
    /// `None`: the virtual account did not have the license before.
    pub before: Option<LicenseTerms>,
    /// `None`: the license was removed.
    pub after: Option<LicenseTerms>,
    /// The ids stay the same when an account is renamed.
    pub smart_account_id: Option<u64>,
    pub virtual_account_id: Option<u64>,
}

impl Order {
    /// The highest number of entries. A new one replaces the oldest. With a hundred changes a day, this is
    /// enough for almost three years.
    pub const RING: u64 = 100_000;

    pub fn key(seq: u64) -> String {
        key(&["order", &format!("{:06}", seq % Self::RING)])
    }
}

/// The keys of the audit log entries ([`license::AuditEntry`]).
pub struct Audit;

impl Audit {
    pub const TABLE: &str = "audit";

    pub fn key(seq: u64) -> String {
        key(&[Self::TABLE, &format!("{seq:06}")])
    }
}

/// A user of central's pages.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct UserRecord {
    pub name: String,
    /// The user sees only this smart account, and changes nothing. `None`: a user of the vendor.
    pub smart_account: Option<String>,
    /// Has no effect if there is a `smart_account`.
    #[serde(default)]
    pub role: Role,
    /// An Argon2id hash in PHC string format.
    pub password_hash: String,
    /// Another user has set the password.
    pub must_change: bool,
    pub created: Millis,
    /// When the password or another way to sign in last changed. Sessions that started before are no longer valid.
    pub password_changed: Millis,
    pub totp: Option<Totp>,
    /// Such a user has no password here.
    pub directory: Option<DirectoryEntry>,
}

impl UserRecord {
    /// The highest number of users: several for each customer of a large vendor.
    pub const MAX: usize = 100_000;

    pub fn key(name: &str) -> String {
        key(&["user", name])
    }

    pub fn has_second_factor(&self) -> bool {
        self.totp.as_ref().is_some_and(|totp| totp.confirmed)
    }

    pub fn directory_kind(&self) -> Option<Directory> {
        self.directory.as_ref().map(|entry| entry.directory)
    }
}

/// A program that uses central's REST API.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TokenRecord {
    pub id: String,
    pub description: String,
    /// As [`UserRecord::smart_account`].
    pub smart_account: Option<String>,
    /// SHA-256 of the secret.
    pub hash: Digest,
    pub created: Millis,
    pub created_by: String,
    /// It manages customers and orders, but not servers or keys.
    #[serde(default)]
    pub billing: bool,
}

impl TokenRecord {
    /// The highest number of tokens.
    pub const MAX: usize = UserRecord::MAX;

    pub fn key(id: &str) -> String {
        key(&["token", id])
    }
}

pub const RESUME: &str = "Central was restored. Repeat the later orders, then run `licraft central server resume`.";

/// How long business records stay after their end: ten years, as bookkeeping commonly needs.
pub const BOOKS_KEPT: u64 = 3_653 * Millis::DAY;
