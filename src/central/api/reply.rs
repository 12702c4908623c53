//! The replies of central.

use super::json::without_details;
use crate::access::{TokenRow, UserRow};
use crate::customers::{AccountRow, Customer, CustomerRow, Happening, Renewals};
use crate::events::{AuditRow, NewWebhook, WebhookRow};
use crate::hosting::{EndedTenant, Hosted, Hosting};
use crate::import::Report;
use crate::issuing::IssuingRow;
use crate::license_files::FileReply;
use crate::sales::{CatalogRow, OldLicense, Reach};
use crate::servers::{Invited, MeterSum, RegistrationRow, ServerRow};
use crate::settings::SettingRow;
use crate::store::{CentralEvent, CustomerDetails, Order};
use documents::Digest;
use orders::{FileRow, OrderReply, OrderRow, SubscriptionRow};
use serde::{Deserialize, Serialize};

/// The reply to a [`Request`](super::Request). Its JSON is stored for idempotency keys, and entity tags are made from
/// it. `json.rs` explains the names with a slash.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(remote = "Self", rename_all = "kebab-case")]
pub enum Reply {
    /// Done. The text is for people.
    Done(String),
    #[serde(rename = "customer/customers")]
    Customers(Vec<CustomerRow>),
    #[serde(rename = "customer/details")]
    Details(Vec<CustomerDetails>),
    #[serde(rename = "customer/customer")]
    Customer(Box<Customer>),
    #[serde(rename = "sales/customer", serialize_with = "without_details")]
    PlainCustomer(Box<Customer>),
    #[serde(rename = "sales/history")]
    History(Vec<Happening>),
    #[serde(rename = "customer/added")]
    Added(CustomerRow),
    #[serde(rename = "shop/customer", serialize_with = "without_details")]
    PlainAdded(CustomerRow),
    #[serde(rename = "shop/import")]
    Import(Box<Report>),
    Accounts(Vec<AccountRow>),
    #[serde(rename = "sales/catalog")]
    Catalog(Vec<CatalogRow>),
    #[serde(rename = "sales/reach")]
    Reach(Reach),
    OldLicenses(Vec<OldLicense>),
    Order(Box<OrderReply>),
    OrderBook(Vec<OrderRow>),
    Orders(Vec<Order>),
    Subscriptions(Vec<SubscriptionRow>),
    #[serde(rename = "sales/renewals")]
    Renewals(Renewals),
    LicenseFile(Box<FileReply>),
    LicenseFiles(Vec<FileRow>),
    Invitation(Option<Invited>),
    #[serde(rename = "shop/code")]
    Code {
        id: String,
        code: String,
    },
    Registrations(Vec<RegistrationRow>),
    Servers(Vec<ServerRow>),
    Metered(Vec<MeterSum>),
    Document(String),
    Hosting(Hosting),
    Hosted(Hosted),
    Ended(Vec<EndedTenant>),
    Users(Vec<UserRow>),
    Tokens(Vec<TokenRow>),
    EventFeed(Vec<CentralEvent>),
    #[serde(rename = "shop/webhooks")]
    Webhooks(Vec<WebhookRow>),
    #[serde(rename = "shop/webhook")]
    Webhook(NewWebhook),
    Settings(Vec<SettingRow>),
    Warnings(Vec<String>),
    Audit(Vec<AuditRow>),
    /// The range of the checked entries, the newest hash, and the first invalid entry (0: none) with the reason.
    AuditVerdict {
        first: u64,
        last: u64,
        head: Digest,
        fault: u64,
        why: String,
    },
    Issuing(IssuingRow),
}

impl From<String> for Reply {
    fn from(sentence: String) -> Self {
        Self::Done(sentence)
    }
}

impl From<Box<OrderReply>> for Reply {
    fn from(order: Box<OrderReply>) -> Self {
        Self::Order(order)
    }
}
