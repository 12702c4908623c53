//! New customers with their invitations.

use super::account_forms::{detail_fields, entered_details};
use super::advanced::Advanced;
use super::customer::{named, page_of};
use super::values::text;
use super::{Answer, App, Viewer, connect, entered, subscription_state, unexpected};
use crate::api::{Reply, Request};
use crate::servers::{NewInvitation, Site};
use crate::store::{CustomerDetails, VirtualAccount};
use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use documents::Invitation;
use std::sync::Arc;
use web::cell::prose;
use web::fields::{Entered, Fields, field};
use web::form::{Form, query};
use web::list::href;
use web::shell::Copies;
use web::table::Verb;

fn customer_page(viewer: &Viewer, uri: &Uri, entered: Entered) -> Answer {
    let [smart, va] = ["smart", "va"].map(|name| query(uri, name));
    let (title, back) = match (smart.as_str(), va.as_str()) {
        ("", _) => ("New customer", "/customers".into()),
        (_, "") => ("New virtual account", page_of(&smart)),
        _ => ("New invitation", page_of(&smart)),
    };
    let site = field("va", "Virtual account")
        .about("virtual account")
        .value(&va)
        .hint("A site or a department. It has at most one server.");
    let fields = [
        field("smart", "Smart account")
            .about("smart account")
            .value(&smart)
            .required()
            .hint("The name of the customer."),
        if smart.is_empty() {
            site.hint("If empty: the customer's only one, or Default for a new customer.")
        } else {
            site.required()
        },
    ];
    let details = detail_fields(CustomerDetails::default()).into_iter().filter(|_| smart.is_empty());
    let form = Fields::new("", "", "Create", fields.into_iter().chain(details)).says(
        "This creates an invitation for the customer's server. If the accounts already exist, only a new \
         invitation is created.",
    );
    Ok(viewer.shell("/customers", title).entered(entered).form(form.cancel(&back)).page())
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
    let smart = form.text("smart");
    let va = text(&form, "va");
    // If this fails for another reason than a new name, so does the next request.
    let found = named(&app, &viewer, &smart).await.unwrap_or_default();
    // Without a name, the invitation takes the customer's only virtual account, or asks which one.
    let known =
        found.accounts.iter().any(|row| row.virtual_account.is_some() && (va.is_none() || row.virtual_account == va));
    let virtual_accounts = vec![va.as_deref().unwrap_or(VirtualAccount::DEFAULT).to_owned()];
    let has_details = ["external-id", "contact"].iter().any(|name| !form.text(name).is_empty());
    let create = if has_details {
        Some(Request::AddCustomer { name: smart.clone(), virtual_accounts, details: entered_details(&form) })
    } else {
        (!known).then(|| Request::CreateAccount { smart_account: smart.clone(), virtual_accounts })
    };
    if let Some(create) = create
        && let Err(problem) = app.shared.request(viewer.caller(), create).await
    {
        return customer_page(&viewer, &uri, entered(form, problem));
    }
    let new = NewInvitation { site: Site::named(smart.clone(), va), days: None };
    let invited = match app.shared.request(viewer.caller(), Request::Invite(new)).await {
        Ok(Reply::Invitation(Some(invited))) => invited,
        Ok(_) => return Err(unexpected()),
        Err(problem) => return customer_page(&viewer, &uri, entered(form, problem)),
    };
    let va = invited.virtual_account.clone();
    let shell = viewer.shell("/customers", &smart).verbs([
        Verb::link("New subscription", href(subscription_state::PATH, [("smart", &*smart), ("va", &va)])),
        Verb::link("Show customer", page_of(&smart)),
    ]);
    let code = invited.invitation.parse::<Invitation>().map_err(|_| unexpected())?.code;
    let mut values = vec![
        ("smart", "Smart account", smart),
        ("va", "Virtual account", va),
        ("code", "Registration code", code.to_string()),
    ];
    values.extend(connect::values(&app, &viewer).await?);
    let says = "A server before release 0.7.0 needs these values instead of the invitation.".into();
    let parts = Copies { title: "Values for the customer", says, values };
    Ok(shell
        .part(invited.warning.as_deref().map(|warning| prose(warning).class("warning line")))
        .part(Some(connect::invitation(&invited)))
        .part(Some(Advanced { title: "For an older server", part: parts }))
        .part(Some(connect::root_link()))
        .page())
}
