//! The plan of each request.

use super::Access::{Billing, BillingOnly, Customers, Everyone, Operators, RequestFiles, Sellers};
use super::customer::{add_customer, find_customer, list_details};
use super::{Plan, Record, Reply, Request, if_match, once};
use crate::access::{
    create_token, create_user, delete_user, list_tokens, list_users, reset_totp, revoke_token, set_password, set_role,
};
use crate::caller::{Caller, Role};
use crate::customers::{
    customer_history, delete_account, delete_virtual_account, list_accounts, list_customers, list_renewals, move_site,
    rename_account, rename_virtual_account, set_details, show_customer,
};
use crate::events::{
    AuditCheck, add_webhook, delete_webhook, events_after, find_webhook, list_audit, list_webhooks, verify_audit,
};
use crate::hosting::{ended_tenants, remove_cluster, show_hosting};
use crate::import::{Import, import_file};
use crate::issuing::show_issuing;
use crate::license_files::{change_file, list_files};
use crate::public_url::public_url;
use crate::refusal::{Result, refused};
use crate::root_key_copies::{confirm_copy, note_place};
use crate::sales::{
    OldLicense, apply_order, entitle, follow_catalog, list_catalog, list_changes, list_subscriptions, load_book,
    order_book, remove_from_catalog, set_catalog, set_old_license, set_policy, show_order, show_subscription,
};
use crate::servers::{
    add_code, approve_registration, create_registration, invitation_of_sale, invite, invite_first_buyer, list_metered,
    list_registrations, list_servers, outdated_warning, readopt_server, release_account, resume_servers,
    revoke_registration, revoke_server, set_offline_terms,
};
use crate::settings::{list_settings, set_settings};
use crate::store::{CentralEvent, Change, CustomerDetails, Snapshot, Window, create_account};
use crate::warnings::operator_warnings;
use documents::RefusalReason;
use orders::Booking;

/// Defines [`Request::plan`] as a `match` that must name every variant.
///
/// A row is `PATTERN => read(ACCESS, OPERATION)` or the same with `write`, followed by methods of [`Plan`]. The
/// operation becomes the body of a closure with the three named parameters. Rows after `else` are plain match arms.
macro_rules! plans {
    (
        |$snapshot:ident, $caller:ident, $change:ident| {
            $($pattern:pat => $kind:ident($access:expr, $operation:expr) $(.$method:ident $arguments:tt)*,)+
        } else { $($arms:tt)+ }
    ) => {
        impl Request {
            pub(crate) fn plan(&self) -> Plan<'_> {
                match self {
                    $($pattern => Plan::$kind($access, |$snapshot, $caller, $change| {
                        // Few operations need all three.
                        let _ = (&$snapshot, &$caller, &$change);
                        $operation
                    })$(.$method $arguments)*,)+
                    $($arms)+
                }
            }
        }
    };
}

plans! { |snapshot, caller, change| {
    // Customers
    Self::ListCustomers { after } =>
        read(Everyone, Ok(Reply::Customers(list_customers(snapshot, caller, *after, Window::ALL)?.rows))),
    Self::FindCustomer { external_id } =>
        read(Everyone, find_customer(snapshot, caller, external_id).map(Reply::Customers)),
    Self::CustomerDetails { ids } => read(Everyone, list_details(snapshot, caller, ids).map(Reply::Details)),
    Self::ShowCustomer(key) => read(Everyone, {
        let name = key.find(snapshot, caller)?.name;
        Ok(Reply::Customer(show_customer(snapshot, caller, &name, change.now)?.into()))
    }),
    Self::ShowPlainCustomer { smart_account } => read(Everyone, {
        Ok(Reply::PlainCustomer(show_customer(snapshot, caller, smart_account, change.now)?.into()))
    }),
    Self::CustomerHistory { smart_account } =>
        read(Customers, customer_history(snapshot, caller, smart_account, change.now).map(Reply::History)),
    Self::AddCustomer { name, virtual_accounts, details } =>
        write(Billing, add_customer(snapshot, name, virtual_accounts, details.clone(), change).map(Reply::Added)),
    Self::AddPlainCustomer { name, virtual_accounts } => write(Billing, {
        add_customer(snapshot, name, virtual_accounts, CustomerDetails::default(), change).map(Reply::PlainAdded)
    }),
    Self::SetDetails(key, details) =>
        write(Billing, set_details(snapshot, key.find(snapshot, caller)?, details.clone(), change))
        .if_match(Record::Customer(key.clone())),
    Self::MoveSite { smart_account, virtual_account, destination } =>
        write(Billing, move_site(snapshot, (smart_account, virtual_account), destination, change))
        .if_match(Record::customer(smart_account)),
    Self::Import(import) => write(Sellers, import_as(snapshot, caller, import, change)).dry_run(import.dry_run),

    // Accounts
    Self::ListAccounts => read(Everyone, {
        Ok(Reply::Accounts(list_accounts(snapshot, caller.smart_account.as_deref(), Window::ALL)?.rows))
    }),
    Self::CreateAccount { smart_account, virtual_accounts } => write(Billing, {
        create_account(snapshot, smart_account, virtual_accounts, CustomerDetails::default(), change)
    }),
    Self::RenameAccount { smart_account, name } =>
        write(Billing, rename_account(snapshot, smart_account, name, change))
        .audit("account-rename", format!("{smart_account} to {name}"))
        .event(CentralEvent::about("customer-renamed", name, None))
        .if_match(Record::customer(smart_account)),
    Self::DeleteAccount { smart_account } => write(Billing, delete_account(snapshot, smart_account, change))
        .audit("account-delete", smart_account)
        .event(CentralEvent::about("customer-deleted", smart_account, None))
        .if_match(Record::customer(smart_account)),
    Self::RenameVirtualAccount { smart_account, virtual_account, name } =>
        write(Billing, rename_virtual_account(snapshot, (smart_account, virtual_account), name, change))
        .audit("virtual-account-rename", format!("{smart_account}/{virtual_account} to {name}"))
        .event(CentralEvent::about("virtual-account-renamed", smart_account, Some(name)))
        .if_match(Record::customer(smart_account)),
    Self::DeleteVirtualAccount { smart_account, virtual_account } =>
        write(Billing, delete_virtual_account(snapshot, smart_account, virtual_account, change))
        .audit("virtual-account-delete", format!("{smart_account}/{virtual_account}"))
        .event(CentralEvent::about("virtual-account-deleted", smart_account, Some(virtual_account)))
        .if_match(Record::customer(smart_account)),

    // Licenses
    // It would show a customer what others have.
    Self::Catalog => read(Billing, list_catalog(snapshot).map(Reply::Catalog)),
    Self::SetCatalog(license) =>
        write(Operators, set_catalog(snapshot, license.clone(), change).map(Reply::Reach))
        .dry_run(license.dry_run)
        .event(CentralEvent::of_kind("catalog-changed"))
        .if_match(Record::Catalog),
    Self::RemoveFromCatalog { tag } => write(Operators, remove_from_catalog(snapshot, tag, change))
        .event(CentralEvent::of_kind("catalog-changed"))
        .if_match(Record::Catalog),
    Self::FollowCatalog { smart_account, virtual_account, tag } =>
        write(Billing, follow_catalog(snapshot, &load_book(snapshot, smart_account, virtual_account)?, tag, change))
        .event(CentralEvent::license_changed(smart_account, virtual_account))
        .if_match(Record::customer(smart_account)),
    Self::SetLicense(license) => write(Billing, entitle(snapshot, license.clone(), change))
        .event(CentralEvent::license_changed(&license.smart_account, &license.virtual_account))
        .if_match(Record::customer(&license.smart_account)),
    Self::SetPolicy(policy) => write(Billing, set_policy(snapshot, policy.clone(), change))
        .audit("policy", format!("{}/{}: {}", policy.smart_account, policy.virtual_account, policy.tag))
        .event(CentralEvent::license_changed(&policy.smart_account, &policy.virtual_account))
        .if_match(Record::customer(&policy.smart_account)),
    Self::SetOldLicense(old) => write(Operators, set_old_license(snapshot, old.clone(), change))
        .audit("old-license", format!("{}: {} of {}", old.description, old.quantity, old.tag)),
    Self::OldLicenses => read(Operators, Ok(Reply::OldLicenses(snapshot.scan(&[OldLicense::TABLE])?))),

    // Orders
    Self::ShowOrder { order } => read(Everyone, show_order(snapshot, caller, order, change.now)),
    Self::OrderBook(wanted) =>
        read(Everyone, order_book(snapshot, caller, wanted, change.now).map(Reply::OrderBook)),
    Self::Orders { smart_account, virtual_account, tag, limit } => read(Everyone, {
        let wanted = (smart_account.as_deref(), virtual_account.as_deref(), tag.as_deref());
        list_changes(snapshot, caller, wanted, *limit).map(Reply::Orders)
    }),
    Self::ShowSubscription { order } => read(Everyone, show_subscription(snapshot, caller, order)),
    Self::Subscriptions { customer } =>
        read(Everyone, list_subscriptions(snapshot, caller, customer.as_deref()).map(Reply::Subscriptions)),
    Self::Renewals { days } => read(Everyone, list_renewals(snapshot, caller, *days).map(Reply::Renewals)),

    // License files
    Self::ChangeLicenseFile { subscription, action, dry_run } =>
        write(Billing, change_file(snapshot, subscription, action, *dry_run, change).map(Reply::LicenseFile))
        .dry_run(*dry_run),
    Self::LicenseFiles { subscription, customer } => read(Everyone, {
        list_files(snapshot, caller, subscription.as_deref(), customer.as_deref()).map(Reply::LicenseFiles)
    }),

    // Registrations
    Self::Invite(new) => write(Billing, invite(snapshot, new, change).map(|new| Reply::Invitation(Some(new)))),
    Self::InvitationOfSale { virtual_account_id, order } =>
        read(Billing, invitation_of_sale(snapshot, *virtual_account_id, order).map(Reply::Invitation)),
    // A kept reply has the code. That gives nothing away: the store also has its key, which proves the same.
    Self::AddCode { smart_account, virtual_account, days } => write(Billing, {
        snapshot.smart_account(smart_account)?;
        let (code, _) = add_code(snapshot, (smart_account, virtual_account), *days, change)?;
        Ok(Reply::Code { id: code.name(), code: code.to_string() })
    }),
    Self::ListRegistrations =>
        read(Sellers, Ok(Reply::Registrations(list_registrations(snapshot, None, Window::ALL)?.rows))),
    Self::CreateRegistration { smart_account, virtual_account, id, key, days } => write(Operators, {
        create_registration(snapshot, (smart_account, virtual_account), id.clone(), *key, *days, change)
    }).audit("registration-create", format!("{id} for {smart_account}/{virtual_account}")),
    Self::ApproveRegistration { id } => write(Operators, approve_registration(snapshot, id, change))
        .audit("registration-approve", id),
    Self::RevokeRegistration { id } => write(Operators, revoke_registration(snapshot, id, change))
        .audit("registration-revoke", id),

    // Servers
    Self::ListServers { closed } =>
        read(Customers, Ok(Reply::Servers(list_servers(snapshot, caller, *closed, Window::ALL)?.rows))),
    Self::Metered => read(Everyone, Ok(Reply::Metered(list_metered(snapshot, caller, Window::ALL)?.rows))),
    Self::Readopt { server, copy } => write(Operators, readopt_server(snapshot, server, copy.as_deref(), change))
        .audit("server-readopt", copy.as_ref().map_or(server.clone(), |copy| format!("{server}, copy {copy}"))),
    Self::Revoke { server } => write(Operators, revoke_server(snapshot, server, change))
        .audit("server-revoke", server),
    Self::Release { server, account } => write(Operators, release_account(snapshot, server, account, change))
        .audit("account-release", format!("{account} of server {server}")),
    Self::ResumeServers => write(Operators, resume_servers(snapshot, change)),
    Self::SetOfflineTerms { smart_account, virtual_account, terms } =>
        write(Operators, set_offline_terms(snapshot, (smart_account, virtual_account), terms, change))
        .if_match(Record::customer(smart_account)),
    Self::Answer { .. } => write(RequestFiles, only_for_the_service()).in_steps(),
    Self::CheckResponse { document } =>
        read(Customers, Ok(outdated_warning(snapshot, caller, document.as_bytes())?.unwrap_or_default())),

    // Hosting
    Self::ShowHosting => read(Operators, show_hosting(snapshot).map(Reply::Hosting)),
    Self::RemoveHosting => write(Operators, remove_cluster(snapshot, change)),
    Self::SetHosting(_) => write(Operators, only_while_serving()).in_steps(),
    Self::Host(_) => write(Billing, only_while_serving()).in_steps(),
    Self::StopHosting(_) => write(BillingOnly, only_while_serving()).in_steps(),
    Self::EndedTenants => read(BillingOnly, ended_tenants(snapshot).map(Reply::Ended)),

    // Users and tokens
    Self::ListUsers => read(Operators, list_users(snapshot).map(Reply::Users)),
    Self::CreateUser { name, smart_account, role, password_hash, must_change } => write(Operators, {
        create_user(snapshot, name, smart_account.clone(), *role, password_hash.clone(), *must_change, change)
    }).audit("user-create", with_scope(name, smart_account.as_deref(), *role)),
    Self::SetPassword { name, password_hash, must_change } =>
        write(Operators, set_password(snapshot, name, password_hash.clone(), *must_change, change))
        .audit("user-password", name),
    Self::SetRole { name, role } => write(Operators, set_role(snapshot, name, *role, change)),
    Self::DeleteUser { name } => write(Operators, delete_user(snapshot, name, change)).audit("user-delete", name),
    Self::ListTokens => read(Operators, list_tokens(snapshot).map(Reply::Tokens)),
    Self::CreateToken { id, description, smart_account, hash } => write(Operators, {
        create_token(snapshot, id, description.clone(), smart_account.clone(), *hash, false, change)
    }).audit("token-create", with_scope(id, smart_account.as_deref(), Role::Operator)),
    Self::CreateBillingToken { id, description, hash } =>
        write(Operators, create_token(snapshot, id, description.clone(), None, *hash, true, change))
        .audit("token-create", format!("{id}, billing")),
    Self::RevokeToken { id } => write(Operators, revoke_token(snapshot, id, change)).audit("token-revoke", id),
    Self::ResetTotp { name } => write(Operators, reset_totp(snapshot, name, change)),

    // Events
    Self::EventFeed { after, limit } =>
        read(BillingOnly, events_after(snapshot, *after, *limit).map(Reply::EventFeed)),
    Self::Webhooks => read(Operators, list_webhooks(snapshot).map(Reply::Webhooks)),
    Self::AddWebhook(webhook) =>
        write(Operators, add_webhook(snapshot, webhook.clone(), change).map(Reply::Webhook)),
    Self::DeleteWebhook { name } => write(Operators, delete_webhook(snapshot, name, change)),
    Self::TestWebhook { name } => write(Operators, {
        find_webhook(snapshot, name)?;
        let message = "only a running central sends webhooks; run `licraft central start`";
        Err::<Reply, _>(refused(RefusalReason::InUse, message))
    }).in_steps(),

    // Central itself
    Self::Settings { key } => read(Operators, list_settings(snapshot, key.as_deref()).map(Reply::Settings)),
    Self::SetSettings(values) => write(Operators, set_settings(snapshot, values.clone(), change)),
    Self::PublicUrl => read(Everyone, public_url(snapshot).map(Option::unwrap_or_default)),
    Self::Warnings => read(Operators, operator_warnings(snapshot).map(Reply::Warnings)),
    Self::Audit { after } => read(Operators, list_audit(snapshot, *after).map(Reply::Audit)),
    Self::VerifyAudit => read(Operators, {
        let AuditCheck { first, last, head, fault, why } = verify_audit(snapshot)?;
        Ok(Reply::AuditVerdict { first, last, head, fault, why })
    }),
    Self::RootKeyMoved { to } => write(Operators, Ok(note_place(to, change))).audit("root-key-move", to),
    Self::RootKeyCopied { to } => write(Operators, confirm_copy(snapshot, to, change)).audit("root-key-confirm", to),
    Self::ShowIssuing => write(Operators, show_issuing(snapshot).map(Reply::Issuing)),
    Self::UseIssuing { .. } => write(Operators, only_for_the_service()),
} else {
    Self::Book(booking) => book(booking.clone()),
    Self::Keyed { key, request } => once(key, request.digest(), request.plan()),
    Self::Conditional { tags, request } => if_match(tags, request.plan()),
}}

fn book<'a>(booking: Booking) -> Plan<'a> {
    let is_dry_run = booking.options.dry_run;
    let record = Record::Booked(Box::new(booking.clone()));
    let may_invite = booking.may_invite();
    Plan::write(Billing, move |snapshot, _, change| {
        let reply = apply_order(snapshot, booking, change)?;
        if may_invite {
            invite_first_buyer(snapshot, &reply, change)?;
        }
        Ok(reply)
    })
    .dry_run(is_dry_run)
    .if_match(record)
}

/// A file can also define licenses, which only operators may do. The preview already says so.
fn import_as(snapshot: &Snapshot, caller: &Caller, import: &Import, change: &mut Change) -> Result<Reply> {
    let report = import_file(snapshot, import, change)?;
    let defines_licenses = report.new.licenses > 0 || report.new.old_licenses > 0;
    if defines_licenses && !Operators.allows(caller) {
        let message = "this file adds licenses to the catalog, or legacy licenses; ask an operator to import it";
        return Err(refused(RefusalReason::Denied, message));
    }
    Ok(Reply::Import(report.into()))
}

/// `Service::request` carries out these requests itself, because they commit on their own. So their operation runs
/// only inside another request.
fn only_for_the_service() -> Result<Reply> {
    Err(refused(RefusalReason::Invalid, "this request takes no Idempotency-Key"))
}

/// A running central carries out these requests outside of any change, because the cluster calls back.
fn only_while_serving() -> Result<Reply> {
    Err(refused(RefusalReason::InUse, "the cluster cannot reach a stopped central; run `licraft central start` first"))
}

/// Describes a user or a token for the audit log.
fn with_scope(name: &str, smart_account: Option<&str>, role: Role) -> String {
    match smart_account {
        Some(smart_account) => format!("{name} for {smart_account}"),
        None => format!("{name}, {}", role.name()),
    }
}
