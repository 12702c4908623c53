//! New customers with their registration codes.

use super::account_forms::{detail_fields, entered_details};
use super::customer::{named, page_of};
use super::{Answer, App, Viewer, connect, entered};
use crate::api::{AdminRequest, CustomerRequest, Request};
use crate::store::CustomerDetails;
use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use documents::Digest;
use pki::registration::RegistrationCode;
use std::sync::Arc;
use web::fields::{Entered, Fields, field};
use web::form::{Form, query};
use web::list::href;
use web::shell::Copies;
use web::table::Verb;

/// How long a registration code from this page is valid.
const CODE_DAYS: u64 = 30;

fn customer_page(viewer: &Viewer, uri: &Uri, entered: Entered) -> Answer {
    let [smart, va] = ["smart", "va"].map(|name| query(uri, name));
    let (title, back, va) = match (smart.as_str(), va.as_str()) {
        ("", _) => ("New customer", "/customers".into(), "Default"),
        (_, "") => ("New virtual account", page_of(&smart), ""),
        (_, va) => ("New code", page_of(&smart), va),
    };
    let fields = [
        field("smart", "Smart account")
            .about("smart account")
            .value(&smart)
            .required()
            .hint("The name of the customer."),
        field("va", "Virtual account")
            .about("virtual account")
            .value(va)
            .required()
            .hint("A site or a department. One on-prem account can use it."),
    ];
    let details = detail_fields(CustomerDetails::default()).into_iter().filter(|_| smart.is_empty());
    let form = Fields::new("", "", "Create", fields.into_iter().chain(details)).says(
        "This creates a registration code for the customer's server. If the accounts already exist, only a new \
         code is created.",
    );
    Ok(viewer.operator()?.shell("/customers", title).entered(entered).form(form.cancel(&back)).page())
}

pub async fn customer_form(Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    customer_page(&viewer, &uri, Entered::default())
}

pub async fn customer(
    State(app): State<Arc<App>>,
    Extension(viewer): Extension<Viewer>,
    uri: Uri,
    form: Form,
) -> Answer {
    let ([smart, va], code) = (["smart", "va"].map(|name| form.text(name)), RegistrationCode::generate());
    // If this fails for another reason than a new name, so does the next request.
    let found = named(&app, viewer.operator()?, &smart).await.unwrap_or_default();
    let known = found.accounts.iter().any(|row| row.virtual_account.as_ref() == Some(&va));
    let virtual_accounts = vec![va.clone()];
    let has_details = ["external-id", "contact"].iter().any(|name| !form.text(name).is_empty());
    let create: Option<Request> = if has_details {
        Some(CustomerRequest::Add { name: smart.clone(), virtual_accounts, details: entered_details(&form) }.into())
    } else {
        (!known).then(|| AdminRequest::CreateAccount { smart_account: smart.clone(), virtual_accounts }.into())
    };
    let register = AdminRequest::CreateRegistration {
        smart_account: smart.clone(),
        virtual_account: va.clone(),
        id: code.name(),
        key: Digest(code.key().0),
        days: CODE_DAYS,
    };
    for request in create.into_iter().chain([register.into()]) {
        if let Err(problem) = app.shared.request(viewer.caller(), request).await {
            return customer_page(&viewer, &uri, entered(form, problem));
        }
    }
    let shell = viewer.shell("/customers", &smart).verbs([
        Verb::link("New order", href("/orders/new", [("smart", &*smart), ("va", &va)])),
        Verb::link("Show customer", page_of(&smart)),
    ]);
    let says = format!("Send them to the customer. The code is valid for {CODE_DAYS} days, and is not shown again.");
    let mut values = vec![
        ("smart", "Smart account", smart),
        ("va", "Virtual account", va),
        ("code", "Registration code", code.to_string()),
    ];
    values.extend(connect::values(&app));
    Ok(shell
        .part(Some(Copies { title: "Values for the customer", says, values }))
        .part(Some(connect::root_link()))
        .page())
}
