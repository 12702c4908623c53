//! Every request to central.

use super::CustomerKey;
use crate::caller::Role;
use crate::customers::Destination;
use crate::events::AddWebhook;
use crate::hosting::{ClusterAccess, StopHosting};
use crate::import::Import;
use crate::sales::{SetCatalog, SetOldLicense};
use crate::servers::{NewInvitation, OfflineTerms, Site};
use crate::store::CustomerDetails;
use documents::Digest;
use orders::{Booking, FileAction, FindOrders, OrderRow, SetLicense, SetPolicy};
use serde::{Deserialize, Serialize};

/// A request to central. Its JSON must never change, because stored idempotency keys are bound to it. `json.rs`
/// explains the names with a slash.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(remote = "Self", rename_all = "kebab-case")]
pub enum Request {
    /// A repeat by the same caller with the same key changes nothing, and gets the first reply.
    Keyed {
        key: String,
        request: Box<Self>,
    },
    /// Carries out `request` only if the record that it changes has one of these entity tags.
    Conditional {
        tags: Vec<String>,
        request: Box<Self>,
    },

    // Customers
    /// Those with a higher id, in the order of the ids.
    #[serde(rename = "customer/list")]
    ListCustomers {
        after: u64,
    },
    /// A list with the customer that has this external id, or an empty one.
    #[serde(rename = "customer/find")]
    FindCustomer {
        external_id: String,
    },
    /// The details of the customers with these ids, in the same order.
    #[serde(rename = "customer/details")]
    CustomerDetails {
        ids: Vec<u64>,
    },
    #[serde(rename = "customer/show")]
    ShowCustomer(CustomerKey),
    /// As `ShowCustomer`, without the details.
    #[serde(rename = "sales/customer")]
    ShowPlainCustomer {
        smart_account: String,
    },
    /// What has happened to a customer, newest first.
    #[serde(rename = "sales/history")]
    CustomerHistory {
        smart_account: String,
    },
    /// Refuses a name that exists.
    #[serde(rename = "customer/add")]
    AddCustomer {
        name: String,
        virtual_accounts: Vec<String>,
        details: CustomerDetails,
    },
    /// As `AddCustomer`, without the details.
    #[serde(rename = "shop/add-customer")]
    AddPlainCustomer {
        name: String,
        virtual_accounts: Vec<String>,
    },
    #[serde(rename = "customer/set-details")]
    SetDetails(CustomerKey, CustomerDetails),
    #[serde(rename = "customer/move")]
    MoveSite {
        smart_account: String,
        virtual_account: String,
        destination: Destination,
    },
    #[serde(rename = "shop/import")]
    Import(Import),

    // Accounts
    ListAccounts,
    /// Creates the smart account and the virtual accounts that do not exist yet.
    CreateAccount {
        smart_account: String,
        virtual_accounts: Vec<String>,
    },
    RenameAccount {
        smart_account: String,
        name: String,
    },
    /// Allowed only if it is empty.
    DeleteAccount {
        smart_account: String,
    },
    RenameVirtualAccount {
        smart_account: String,
        virtual_account: String,
        name: String,
    },
    DeleteVirtualAccount {
        smart_account: String,
        virtual_account: String,
    },

    // Licenses
    #[serde(rename = "sales/catalog")]
    Catalog,
    #[serde(rename = "sales/set-catalog")]
    SetCatalog(SetCatalog),
    /// Allowed only for a license that no customer has.
    #[serde(rename = "sales/remove-from-catalog")]
    RemoveFromCatalog {
        tag: String,
    },
    /// Ends the exceptions of a customer's license.
    #[serde(rename = "sales/follow-catalog")]
    FollowCatalog {
        smart_account: String,
        virtual_account: String,
        tag: String,
    },
    SetLicense(SetLicense),
    SetPolicy(SetPolicy),
    SetOldLicense(SetOldLicense),
    OldLicenses,

    // Orders
    Book(Booking),
    ShowOrder {
        /// Its id or its reference.
        order: String,
    },
    OrderBook(FindOrders),
    /// The changes of licenses, the newest first. The given names are filters.
    Orders {
        smart_account: Option<String>,
        virtual_account: Option<String>,
        tag: Option<String>,
        limit: u64,
    },
    /// Replies with the first order of the subscription to which the named order belongs.
    ShowSubscription {
        order: String,
    },
    /// The subscriptions of this customer, or of all.
    Subscriptions {
        customer: Option<String>,
    },
    #[serde(rename = "sales/renewals")]
    Renewals {
        days: u64,
    },

    // License files
    ChangeLicenseFile {
        subscription: String,
        action: FileAction,
        /// The reply is a preview, which has no file.
        dry_run: bool,
    },
    /// The files of this subscription, or else those of this customer, or all.
    LicenseFiles {
        subscription: Option<String>,
        customer: Option<String>,
    },

    // Registrations
    #[serde(rename = "invitation/create")]
    Invite(NewInvitation),
    /// The invitation that came with a first sale, while a server can use it.
    #[serde(rename = "invitation/of-sale")]
    InvitationOfSale {
        virtual_account_id: u64,
        order: String,
    },
    /// Central makes the registration code, so that a repeat can get the same one.
    #[serde(rename = "shop/add-code")]
    AddCode {
        smart_account: String,
        virtual_account: String,
        days: u64,
    },
    /// Creates a code with which one on-prem account may use the virtual account.
    CreateRegistration {
        smart_account: String,
        virtual_account: String,
        /// The name of the code.
        id: String,
        key: Digest,
        days: u64,
    },
    /// Lists codes, and accounts that wait for approval.
    ListRegistrations,
    /// Allows the registration of an account that came without a code.
    ApproveRegistration {
        id: String,
    },
    RevokeRegistration {
        id: String,
    },

    // Servers
    ListServers {
        /// Also list the accounts that have ended.
        closed: bool,
    },
    /// Accepts a server again that was refused for its silence. Otherwise accepts a refused copy of the server in
    /// place of the current one.
    Readopt {
        server: String,
        /// The name of the refused copy.
        copy: Option<String>,
    },
    Revoke {
        server: String,
    },
    /// Removes an account, and frees its virtual account.
    Release {
        server: String,
        account: String,
    },
    /// After a restore, accepts the servers that have synchronized since the backup.
    #[serde(rename = "operate/resume")]
    ResumeServers,
    SetOfflineTerms {
        smart_account: String,
        virtual_account: String,
        terms: OfflineTerms,
    },
    /// The sums of the usage records.
    Metered,
    /// Answers a request document in the same way as over HTTPS.
    Answer {
        document: String,
    },
    /// Replies with a warning if this response document lacks newer orders, or else with an empty text.
    CheckResponse {
        document: String,
    },

    // Hosting
    #[serde(rename = "hosting/show")]
    ShowHosting,
    /// Checks the cluster, and stores it.
    #[serde(rename = "hosting/set")]
    SetHosting(ClusterAccess),
    #[serde(rename = "hosting/remove")]
    RemoveHosting,
    /// Replies with the connection string, after it has set up what is missing.
    #[serde(rename = "hosting/add")]
    Host(Site),
    /// Replies with the hosted customers whose licenses have ended.
    #[serde(rename = "hosting/ended")]
    EndedTenants,
    #[serde(rename = "hosting/stop")]
    StopHosting(StopHosting),

    // Users and tokens
    /// Creates a user of the pages.
    CreateUser {
        name: String,
        /// `None`: a user of the vendor.
        smart_account: Option<String>,
        #[serde(default, skip_serializing_if = "Role::is_default")]
        role: Role,
        /// An Argon2id hash in PHC string format.
        password_hash: String,
        must_change: bool,
    },
    ListUsers,
    SetPassword {
        name: String,
        password_hash: String,
        must_change: bool,
    },
    SetRole {
        name: String,
        role: Role,
    },
    DeleteUser {
        name: String,
    },
    /// Creates a token for a program that uses the REST API.
    CreateToken {
        id: String,
        description: String,
        smart_account: Option<String>,
        /// SHA-256 of the secret.
        hash: Digest,
    },
    /// Creates a token that manages customers and orders, but not servers or keys.
    CreateBillingToken {
        id: String,
        description: String,
        hash: Digest,
    },
    ListTokens,
    RevokeToken {
        id: String,
    },
    #[serde(rename = "operate/reset-totp")]
    ResetTotp {
        name: String,
    },

    // Events
    /// The events with a higher number, oldest first.
    EventFeed {
        after: u64,
        limit: u64,
    },
    #[serde(rename = "shop/webhooks")]
    Webhooks,
    #[serde(rename = "shop/add-webhook")]
    AddWebhook(AddWebhook),
    #[serde(rename = "shop/delete-webhook")]
    DeleteWebhook {
        name: String,
    },
    /// Only a central that serves can do it.
    #[serde(rename = "shop/test-webhook")]
    TestWebhook {
        name: String,
    },

    // Central itself
    #[serde(rename = "operate/settings")]
    Settings {
        key: Option<String>,
    },
    /// Keys and values: all or none.
    #[serde(rename = "operate/set-settings")]
    SetSettings(Vec<(String, String)>),
    /// Replies with the URL at which customers reach central, or else with an empty text.
    PublicUrl,
    /// Replies with what an operator must act on, such as backups that are off.
    Warnings,
    /// Records the file to which the caller has moved the root key.
    RootKeyMoved {
        to: String,
    },
    /// Records that the caller has checked a copy of the root key.
    RootKeyCopied {
        to: String,
    },
    VerifyAudit,
    /// Lists the entries after this number, oldest first. The number of entries in one answer is limited.
    Audit {
        after: u64,
    },
    ShowIssuing,
    /// Makes central sign with the keys of this number, which must be in central's folder.
    UseIssuing {
        number: u32,
    },
}

impl Request {
    /// The same request, carried out once for this idempotency key.
    pub(crate) fn once(self, key: String) -> Self {
        Self::Keyed { key, request: self.into() }
    }

    /// The same request, carried out only if its record has one of these entity tags.
    pub(crate) fn if_match(self, tags: Vec<String>) -> Self {
        Self::Conditional { tags, request: self.into() }
    }

    /// `None` if the order's account was deleted.
    #[must_use]
    pub fn invitation_of_sale(order: &OrderRow) -> Option<Self> {
        Some(Self::InvitationOfSale { virtual_account_id: order.virtual_account_id?, order: order.id.clone() })
    }
}
