//! What the vendor's other systems need: customers by id, conditions, numbered events, webhooks and the import.

use super::customer::add_customer;
use super::{AdminReply, AdminRequest, CustomerKey, SalesRequest, carry_out, if_match, sales};
use crate::caller::Caller;
use crate::customers::{CustomerRow, list_customers};
use crate::events::{
    AddWebhook, NewWebhook, WebhookRow, add_webhook, delete_webhook, find_webhook, list_webhooks, plain_events_after,
};
use crate::import::{Import, Report, import_file};
use crate::refusal::{Result, refused};
use crate::store::{Change, CustomerDetails, Snapshot, Window};
use documents::{Digest, RefusalReason};
use pki::registration::RegistrationCode;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShopRequest {
    /// Those with a higher id, in the order of the ids.
    Customers {
        after: u64,
    },
    Customer {
        id: u64,
    },
    /// Refuses a name that exists.
    AddCustomer {
        name: String,
        virtual_accounts: Vec<String>,
    },
    /// Central makes the registration code, so that a repeat can get the same one.
    AddCode {
        smart_account: String,
        virtual_account: String,
        days: u64,
    },
    /// Carries out `request` only if the record that it changes has one of these entity tags.
    IfMatch {
        tags: Vec<String>,
        request: Box<AdminRequest>,
    },
    /// Those with a higher number, oldest first.
    Events {
        after: u64,
        limit: u64,
    },
    Webhooks,
    AddWebhook(AddWebhook),
    DeleteWebhook {
        name: String,
    },
    /// Only a central that serves can do it.
    TestWebhook {
        name: String,
    },
    Import(Import),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ShopReply {
    Customers(Vec<CustomerRow>),
    Customer(CustomerRow),
    Code { id: String, code: String },
    Webhooks(Vec<WebhookRow>),
    Webhook(NewWebhook),
    Import(Box<Report>),
}

impl ShopRequest {
    pub(crate) const fn is_for_customers(&self) -> bool {
        matches!(self, Self::Customers { .. } | Self::Customer { .. })
    }
}

impl From<ShopRequest> for AdminRequest {
    fn from(request: ShopRequest) -> Self {
        Self::Shop(request)
    }
}

pub fn shop(snapshot: &Snapshot, caller: &Caller, request: ShopRequest, change: &mut Change) -> Result<AdminReply> {
    use ShopRequest as R;
    Ok(AdminReply::Shop(match request {
        R::Customers { after } => {
            ShopReply::Customers(list_customers(snapshot, caller, after, Window::ALL)?.map(|row| row.record).rows)
        }
        R::Customer { id } => {
            let smart_account = CustomerKey::Id(id).find(snapshot, caller)?.name;
            return sales(snapshot, caller, SalesRequest::Customer { smart_account }, change);
        }
        R::AddCustomer { name, virtual_accounts } => ShopReply::Customer(
            add_customer(snapshot, name, virtual_accounts, CustomerDetails::default(), change)?.record,
        ),
        R::AddCode { smart_account, virtual_account, days } => {
            add_code(snapshot, caller, (smart_account, virtual_account), days, change)?
        }
        R::IfMatch { tags, request } => {
            return if_match(snapshot, caller, &tags, (*request).into(), change)?.into_admin();
        }
        R::Events { after, limit } => return plain_events_after(snapshot, after, limit).map(AdminReply::Events),
        R::Webhooks => ShopReply::Webhooks(list_webhooks(snapshot)?),
        R::AddWebhook(asked) => ShopReply::Webhook(add_webhook(snapshot, asked, change)?),
        R::DeleteWebhook { name } => return delete_webhook(snapshot, &name, change).map(AdminReply::Done),
        R::TestWebhook { name } => {
            find_webhook(snapshot, &name)?;
            let message = "only a running central sends webhooks; start `licraft central serve`";
            return Err(refused(RefusalReason::InUse, message));
        }
        R::Import(asked) => ShopReply::Import(import_file(snapshot, &asked, change)?.into()),
    }))
}

/// A kept reply has the code. That gives nothing away: the store also has its key, which proves the same.
fn add_code(
    snapshot: &Snapshot,
    caller: &Caller,
    (smart_account, virtual_account): (String, String),
    days: u64,
    change: &mut Change,
) -> Result<ShopReply> {
    let code = RegistrationCode::generate();
    let (id, key) = (code.name(), Digest(code.key().0));
    carry_out(
        snapshot,
        caller,
        AdminRequest::CreateRegistration { smart_account, virtual_account, id, key, days },
        change,
    )?;
    Ok(ShopReply::Code { id: code.name(), code: code.to_string() })
}
