//! The values that commands carry, if they are not records.

use crate::access::Role;
use crate::alerts::Severity;
use crate::basics::{AccountId, Digest32, InstanceId, VirtualAccountId};
use crate::metering::UsageRecord;
use crate::pools::Term;
use crate::products::{IdCertificate, Link, Udi};
use crate::secrets::Sealed;
use crate::terms::Policy;
use serde::{Deserialize, Serialize};

/// A change of a user. Each one ends the sessions and access tokens of the user.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UserChange {
    Password {
        /// See [`User::password_hash`].
        hash: Sealed,
        /// An administrator chose it, so the user must change it at the next sign-in.
        must_change: bool,
    },
    Role {
        role: Role,
        accounts: Vec<AccountId>,
        virtual_accounts: Vec<VirtualAccountId>,
    },
    Disabled(bool),
}

/// A request of a registered product.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum InstanceAction {
    /// The new usage by entitlement tag. Licenses that are missing here are released.
    Authorize {
        usage: Vec<(String, u64)>,
    },
    /// The usage stays the same. Only the date changes.
    RenewAuthorization,
    /// A new ID certificate, with the same or a new key.
    RenewCertificate {
        certificate: IdCertificate,
    },
    Deregister,
    /// As [`Self::Authorize`], for a waiter that takes each license as soon as it can.
    AuthorizeSeparately {
        usage: Vec<(String, u64)>,
    },
}

/// What a product says about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sender {
    /// The link in the last answer that it received. `None`: it keeps no links.
    pub link: Option<Link>,
    /// The seats whose lease has not ended, by entitlement tag. `None`: it cannot renew seats.
    pub seats: Option<Vec<(String, u64)>>,
    /// The device that sends, if the product is a cluster.
    pub device: Option<Box<Udi>>,
    /// It will have no network for this many days, and borrows its licenses.
    pub borrow_days: Option<u64>,
    /// See [`Holder`].
    pub user: String,
    pub label: String,
    /// Empty: as before.
    pub software_version: String,
    /// The day on which this version was released. Can be empty.
    pub release_date: String,
    /// It joins the queue, or stays there, if too few seats are free.
    pub waits: bool,
}

/// What central has signed for products about each license. The server only passes it on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Proofs {
    /// The signer and its issuing CA, base64 of DER.
    pub chain: Vec<String>,
    /// A compact JWS for each entitlement tag.
    pub licenses: std::collections::BTreeMap<String, String>,
}

impl Proofs {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.licenses.is_empty()
    }
}

/// All usage records that a product still has, or the oldest ones. See [`Reporter`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub udi: Udi,
    pub key_hash: Digest32,
    pub host_name: Option<String>,
    pub product_type: String,
    pub records: Vec<UsageRecord>,
    pub request: Digest32,
    pub by_file: bool,
    /// For the first report: a token, or the virtual account that an administrator has named.
    pub token_hash: Option<Digest32>,
    pub va: Option<VirtualAccountId>,
}

/// A holder of seats that has not renewed them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Silent {
    pub instance: InstanceId,
    /// Its newest request. After a later one, it keeps its seats.
    pub number: u64,
    pub for_ms: u64,
}

/// The purchased terms of a license from central, for the default virtual account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entitlement {
    pub tag: String,
    pub name: String,
    pub export_controlled: bool,
    /// Empty: the license is in the catalog, but nothing was purchased.
    pub terms: Vec<Term>,
    /// See [`License::covered_by`].
    pub covered_by: Vec<String>,
    pub policy: Policy,
}

/// Actions that change nothing, but are important for auditors.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Access {
    /// Registration tokens were shown as text.
    TokensShown {
        /// The account, and the virtual account if the tokens belong to one.
        of: String,
    },
    /// A code was created with which this many nodes can join the cluster.
    PairingOpened { nodes: u32 },
    SignInFailed {
        /// `None` if there is no user with this name, because people sometimes type their password there.
        user: Option<String>,
        source: String,
    },
    /// An API client has received an access token for the password of a user.
    TokenIssued {
        user: String,
        /// The id of the API client.
        client: String,
        source: String,
    },
}

/// An event before it has a number in the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewEvent {
    pub severity: Severity,
    pub account: Option<AccountId>,
    pub kind: String,
    pub message: String,
}
