//! The requests to central, and their replies.

use super::{OperateRequest, SalesReply, SalesRequest, ShopRequest};
use crate::access::{TokenRow, UserRow};
use crate::customers::AccountRow;
use crate::events::AuditRow;
use crate::fingerprint::given_values;
use crate::issuing::IssuingRow;
use crate::orders::{
    Booking, BookingOptions, Entitle, FindOrders, OldLicense, OrderReply, OrderRequest, OrderRow, SetLicense,
    SetOldLicense, SetPolicy,
};
use crate::servers::{MeterSum, OfflineTerms, RegistrationRow, ServerRow};
use crate::settings::SettingRow;
use crate::store::{CentralEvent, Order};
use documents::Digest;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// Programs match on all its variants, so new requests go into [`Request`](super::Request).
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AdminRequest {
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
    ListAccounts,
    Sales(SalesRequest),
    Entitle(Entitle),
    SetLicense(SetLicense),
    SetPolicy(SetPolicy),
    Order(OrderRequest),
    /// Gives the same reply, and changes nothing.
    PreviewOrder(OrderRequest),
    ShowOrder {
        /// Its id or its reference.
        order: String,
    },
    OrderBook(FindOrders),
    /// A repeat by the same caller with the same key changes nothing, and gets the first reply.
    Once {
        key: String,
        request: Box<AdminRequest>,
    },
    /// The sums of the usage records.
    Metered,
    SetOldLicense(SetOldLicense),
    OldLicenses,
    /// The changes of licenses, the newest first. The given names are filters.
    Orders {
        smart_account: Option<String>,
        virtual_account: Option<String>,
        tag: Option<String>,
        limit: u64,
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
    /// Copies central into a new folder.
    BackUp {
        to: PathBuf,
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
    Events,
    Shop(ShopRequest),
    Operate(OperateRequest),
    /// Answers a request document in the same way as over HTTPS.
    Answer {
        document: String,
    },
    /// Creates a user of the pages.
    CreateUser {
        name: String,
        /// `None`: an operator.
        smart_account: Option<String>,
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
    ListTokens,
    RevokeToken {
        id: String,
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
    /// As `Order`, with terms in months and years, quotes and replays.
    Book(Booking),
    SetOfflineTerms {
        smart_account: String,
        virtual_account: String,
        terms: OfflineTerms,
    },
    /// Creates a token that manages customers and orders, but not servers or keys.
    CreateBillingToken {
        id: String,
        description: String,
        hash: Digest,
    },
    /// Replies with a warning if this response document lacks newer orders, or else with an empty text.
    CheckResponse {
        document: String,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AdminReply {
    /// Done. The text is for people.
    Done(String),
    Accounts(Vec<AccountRow>),
    Sales(SalesReply),
    Orders(Vec<Order>),
    Order(Box<OrderReply>),
    OrderBook(Vec<OrderRow>),
    Metered(Vec<MeterSum>),
    OldLicenses(Vec<OldLicense>),
    Registrations(Vec<RegistrationRow>),
    Servers(Vec<ServerRow>),
    Events(Vec<CentralEvent>),
    Shop(super::ShopReply),
    Settings(Vec<SettingRow>),
    Document(String),
    Users(Vec<UserRow>),
    Tokens(Vec<TokenRow>),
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

impl From<Booking> for AdminRequest {
    /// Uses the older form if that says the same, because an idempotency key is bound to the form of its request.
    fn from(booking: Booking) -> Self {
        match serde_json::from_value(given_values(&booking.action)) {
            Ok(plain) if booking.options == BookingOptions::default() => Self::Order(plain),
            _ => Self::Book(booking),
        }
    }
}

impl AdminRequest {
    /// The change of orders in this request, in either form.
    pub(crate) fn booking(&self) -> Option<Booking> {
        match self {
            Self::Order(request) => Some(request.clone().into()),
            Self::Book(booking) => Some(booking.clone()),
            _ => None,
        }
    }

    /// Whether it changes nothing, and so need not wait for other changes.
    pub(crate) const fn only_reads(&self) -> bool {
        use {SalesRequest as Sales, ShopRequest as Shop};
        match self {
            Self::ListAccounts
            | Self::PreviewOrder(_)
            | Self::ShowOrder { .. }
            | Self::OrderBook(_)
            | Self::Metered
            | Self::OldLicenses
            | Self::Orders { .. }
            | Self::ListRegistrations
            | Self::ListServers { .. }
            | Self::Events
            | Self::ListUsers
            | Self::ListTokens
            | Self::VerifyAudit
            | Self::Audit { .. }
            | Self::CheckResponse { .. }
            | Self::Operate(OperateRequest::Settings { .. })
            | Self::Sales(Sales::Customer { .. } | Sales::History { .. } | Sales::Catalog | Sales::Renewals { .. })
            | Self::Shop(Shop::Customers { .. } | Shop::Customer { .. } | Shop::Events { .. } | Shop::Webhooks) => true,
            Self::Book(booking) => booking.options.dry_run,
            Self::Sales(Sales::SetCatalog(request)) => request.dry_run,
            Self::Shop(Shop::Import(request)) => request.dry_run,
            _ => false,
        }
    }

    /// The entry in the audit log for a successful change. `None` if the request changes
    /// nothing or writes its own entry.
    pub(crate) fn audit_line(&self) -> Option<(&'static str, String)> {
        let of = |name: &str, smart_account: &Option<String>| match smart_account {
            Some(smart_account) => format!("{name} for {smart_account}"),
            None => format!("{name}, operator"),
        };
        Some(match self {
            Self::RenameAccount { smart_account, name } => ("account-rename", format!("{smart_account} to {name}")),
            Self::DeleteAccount { smart_account } => ("account-delete", smart_account.clone()),
            Self::RenameVirtualAccount { smart_account, virtual_account, name } => {
                ("virtual-account-rename", format!("{smart_account}/{virtual_account} to {name}"))
            }
            Self::DeleteVirtualAccount { smart_account, virtual_account } => {
                ("virtual-account-delete", format!("{smart_account}/{virtual_account}"))
            }
            Self::SetOldLicense(o) => ("old-license", format!("{}: {} of {}", o.description, o.quantity, o.tag)),
            Self::SetPolicy(p) => ("policy", format!("{}/{}: {}", p.smart_account, p.virtual_account, p.tag)),
            Self::CreateRegistration { smart_account, virtual_account, id, .. } => {
                ("registration-create", format!("{id} for {smart_account}/{virtual_account}"))
            }
            Self::ApproveRegistration { id } => ("registration-approve", id.clone()),
            Self::RevokeRegistration { id } => ("registration-revoke", id.clone()),
            Self::Readopt { server, copy } => {
                let copy = copy.as_ref().map_or_else(String::new, |copy| format!(", copy {copy}"));
                ("server-readopt", format!("{server}{copy}"))
            }
            Self::Revoke { server } => ("server-revoke", server.clone()),
            Self::Release { server, account } => ("account-release", format!("{account} of server {server}")),
            Self::CreateUser { name, smart_account, .. } => ("user-create", of(name, smart_account)),
            Self::SetPassword { name, .. } => ("user-password", name.clone()),
            Self::DeleteUser { name } => ("user-delete", name.clone()),
            Self::CreateToken { id, smart_account, .. } => ("token-create", of(id, smart_account)),
            Self::CreateBillingToken { id, .. } => ("token-create", format!("{id}, billing")),
            Self::BackUp { to } => ("backup", to.display().to_string()),
            Self::RevokeToken { id } => ("token-revoke", id.clone()),
            // They write an entry only if they change something. A repeated answer is not a change.
            Self::Answer { .. } | Self::UseIssuing { .. } | Self::Order(_) | Self::Once { .. } => return None,
            Self::Shop(_) | Self::Operate(_) | Self::Entitle(_) | Self::SetLicense(_) | Self::Sales(_) => return None,
            Self::Book(_) | Self::SetOfflineTerms { .. } | Self::CreateAccount { .. } => return None,
            Self::CheckResponse { .. }
            | Self::ListAccounts
            | Self::Orders { .. }
            | Self::PreviewOrder(_)
            | Self::ShowOrder { .. }
            | Self::OrderBook(_)
            | Self::Metered
            | Self::OldLicenses
            | Self::ListRegistrations
            | Self::ListServers { .. }
            | Self::Events
            | Self::ListUsers
            | Self::ListTokens
            | Self::VerifyAudit
            | Self::Audit { .. }
            | Self::ShowIssuing => return None,
        })
    }
}
