//! Accounts and their virtual accounts.

use crate::basics::{AccountId, Millis, VendorId, VirtualAccountId, names};
use crate::certificates::ServerRequest;
use crate::secrets::Sealed;
use crate::synchronization::SyncState;
use serde::{Deserialize, Serialize};

/// The life of a local account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountStatus {
    Requested,
    Approved,
    Active,
    Inactive,
    Rejected,
}

/// The keys of an account, created at its approval: for its CA, which signs ID certificates, and for its answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountKeys {
    /// The certificate request of the account CA (PKCS#10, DER), for central.
    pub ca_csr: Vec<u8>,
    pub ca_key: Sealed,
    pub signer_key: Sealed,
    /// From central after registration: account CA, issuing CA, vendor root. DER, leaf first.
    pub ca_chain: Vec<Vec<u8>>,
    /// The certificate of the answer signer from the account CA. DER. Empty before registration.
    pub signer_cert: Vec<u8>,
}

impl AccountKeys {
    /// The purposes for which both keys are encrypted (the context of `pki::seal`).
    pub const CA_KEY_CONTEXT: &str = "account ca key";
    pub const SIGNER_KEY_CONTEXT: &str = "account signer key";
}

/// The certificates from central and from the CA of the account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountCertificates {
    /// See [`AccountKeys::ca_chain`].
    pub ca_chain: Vec<Vec<u8>>,
    /// See [`AccountKeys::signer_cert`].
    pub signer_cert: Vec<u8>,
}

/// The data in the request for an account.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountRequest {
    pub name: String,
    pub requested_by: String,
    pub smart_account: String,
    pub virtual_account: String,
    /// The registration code, encrypted for [`Account::CODE_CONTEXT`]. Without one, the vendor must approve.
    pub code: Option<Sealed>,
    pub contact: String,
}

/// A local account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    pub id: AccountId,
    /// The unique local name.
    pub name: String,
    pub requested_by: String,
    /// The smart account and the virtual account at central.
    pub smart_account: String,
    pub virtual_account: String,
    pub status: AccountStatus,
    pub status_reason: String,
    pub requested_at: Millis,
    pub changed_at: Millis,
    /// The virtual account that is used if none is named.
    pub default_va: VirtualAccountId,
    pub keys: Option<AccountKeys>,
    /// The keys that central must certify next. They can be new or the current ones.
    pub next_keys: Option<AccountKeys>,
    /// The registration code and the certificate request for the product ports, until central has registered the
    /// account. A registered account has a code while it waits to be reconnected.
    pub code: Option<Sealed>,
    pub server: Option<ServerRequest>,
    pub sync: SyncState,
    /// A stored total.
    pub instances: u64,
    /// Who to ask about the account. Can be empty.
    pub contact: String,
    pub vendor: VendorId,
}

impl Account {
    /// The purpose for which the registration code is encrypted.
    pub const CODE_CONTEXT: &str = "registration code";

    /// The vendor root that has certified the account, as DER. `None` before its registration.
    #[must_use]
    pub fn root(&self) -> Option<&[u8]> {
        self.keys.as_ref()?.ca_chain.last().map(Vec::as_slice)
    }
}

/// A local virtual account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualAccount {
    pub id: VirtualAccountId,
    pub account: AccountId,
    /// Unique within the account.
    pub name: String,
    pub created: Millis,
    /// A stored total.
    pub instances: u64,
}

/// The virtual account that each new account has.
pub const DEFAULT_VIRTUAL_ACCOUNT: &str = "Default";

names!(AccountStatus {
    Self::Requested => "requested",
    Self::Approved => "approved",
    Self::Active => "active",
    Self::Inactive => "inactive",
    Self::Rejected => "rejected",
});
