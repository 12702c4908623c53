//! New customers with their registration codes, and new orders.

use super::accounts::accounts;
use super::{Answer, App, Viewer, entered};
use crate::admin::{AccountRow, AdminRequest, Entitle, PolicyChange};
use axum::Extension;
use axum::extract::State;
use axum::http::Uri;
use documents::{BillingKind, Digest};
use license::MAX_COUNT;
use net::Problem;
use pki::registration::RegistrationCode;
use std::sync::Arc;
use web::fields::{Entered, Fields, field, hidden};
use web::form::{Form, query};
use web::list::href;
use web::shell::Copies;
use web::table::Verb;
use web::view::see_other;

/// How long a registration code from this page is valid.
const CODE_DAYS: u64 = 30;
const ORDER: [&str; 6] = ["place", "tag", "name", "quantity", "end", "billing"];

fn customer_page(viewer: &Viewer, entered: Entered) -> Answer {
    let fields = [
        field("smart", "Smart account").about("smart account").required().hint("The name of the customer."),
        field("va", "Virtual account")
            .about("virtual account")
            .required()
            .hint("A site or a department. One on-prem account can use it."),
    ];
    let form = Fields::new("", "", "Create", fields)
        .says("You get a registration code for the server of the customer. With names that exist, you get a new code.");
    Ok(viewer.operator()?.shell("/accounts", "New customer").entered(entered).form(form.cancel("/accounts")).page())
}

pub async fn customer_form(Extension(viewer): Extension<Viewer>) -> Answer {
    customer_page(&viewer, Entered::default())
}

pub async fn customer(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, form: Form) -> Answer {
    let ([smart, va], code) = (["smart", "va"].map(|name| form.text(name)), RegistrationCode::generate());
    let known = accounts(&app, &viewer).await?.iter().any(|row| place(row) == Some(format!("{smart}/{va}")));
    let create = (!known)
        .then(|| AdminRequest::CreateAccount { smart_account: smart.clone(), virtual_accounts: vec![va.clone()] });
    let register = AdminRequest::CreateRegistration {
        smart_account: smart.clone(),
        virtual_account: va.clone(),
        id: code.name(),
        key: Digest(code.key().0),
        days: CODE_DAYS,
    };
    for request in create.into_iter().chain([register]) {
        if let Err(problem) = app.shared.admin(viewer.caller(), request).await {
            return customer_page(&viewer, entered(form, problem));
        }
    }
    let shell = viewer
        .shell("/accounts", &smart)
        .verbs([Verb::link("New order", href("/orders/new", [("smart", &*smart), ("va", &va)]))]);
    let says = format!(
        "Send them with your root certificate. The code is valid for {CODE_DAYS} days, and is not shown again."
    );
    let values = vec![
        ("smart", "Smart account", smart),
        ("va", "Virtual account", va),
        ("code", "Registration code", code.to_string()),
    ];
    Ok(shell.part(Some(Copies { title: "Values for the customer", says, values })).page())
}

fn place(row: &AccountRow) -> Option<String> {
    Some(format!("{}/{}", row.smart_account, row.virtual_account.as_ref()?))
}

fn order_page(viewer: &Viewer, accounts: &[AccountRow], uri: &Uri, entered: Entered) -> Answer {
    let fields = [
        field("place", "Customer")
            .select(accounts.iter().filter_map(place).map(|name| (name.clone(), name)))
            .value(format!("{}/{}", query(uri, "smart"), query(uri, "va")))
            .required(),
        field("tag", "License tag").about("license tag").value(query(uri, "tag")).required(),
        field("name", "License name").about("license name").hint("Only needed for a new tag."),
        field("quantity", "Quantity").number(1, MAX_COUNT, "").required().hint("In addition to what the customer has."),
        field("end", "End of the term").kind("date").hint("At the start of this day (UTC). Empty: perpetual."),
        field("billing", "Billing").select([("", "As before, or prepaid"), ("prepaid", "Prepaid"), ("usage", "Usage")]),
    ];
    Ok(viewer
        .operator()?
        .shell("/orders", "New order")
        .entered(entered)
        .form(Fields::new("", "", "Continue", fields).cancel("/orders"))
        .page())
}

pub async fn order_form(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    order_page(&viewer, &accounts(&app, &viewer).await?, &uri, Entered::default())
}

/// The request, and a sentence with the quantity before and after it.
fn entitle(form: &Form, accounts: &[AccountRow]) -> Result<(Entitle, String), Problem> {
    let wrong = |field, why| Problem::invalid(why).at(field);
    let [chosen, tag, name, quantity, end, billing] = ORDER.map(|name| form.text(name));
    let account = accounts
        .iter()
        .find(|row| place(row).as_ref() == Some(&chosen))
        .ok_or_else(|| wrong("place", "choose a customer"))?;
    let more: u64 = quantity
        .parse()
        .ok()
        .filter(|n| (1..=MAX_COUNT).contains(n))
        .ok_or_else(|| wrong("quantity", "the quantity is a whole number above 0"))?;
    let term_end = if end.is_empty() {
        None
    } else {
        Some(machine::parse_date(&end).ok_or_else(|| wrong("end", "the end of the term is not a date"))?)
    };
    if term_end.is_some_and(|end| end <= machine::now()) {
        return Err(wrong("end", "the end of the term must be in the future"));
    }
    let own = account.licenses.iter().find(|license| license.tag == tag);
    let sold = || accounts.iter().flat_map(|row| &row.licenses);
    let known = own.or_else(|| sold().find(|license| license.tag == tag));
    if known.is_none() && sold().any(|license| license.tag.eq_ignore_ascii_case(&tag)) {
        return Err(wrong("tag", "this license tag exists with other upper and lower case; use that spelling"));
    }
    if own.is_some_and(|license| !name.is_empty() && license.name != name) {
        return Err(wrong("name", "this tag already has another license name; leave the field empty"));
    }
    let billing = match billing.as_str() {
        "usage" => BillingKind::Usage,
        "prepaid" => BillingKind::Prepaid,
        _ => known.and_then(|license| license.terms.last()).map_or(BillingKind::Prepaid, |term| term.billing),
    };
    let name = Some(name)
        .filter(|name| !name.is_empty())
        .or(known.map(|license| license.name.clone()))
        .ok_or_else(|| wrong("name", "a new tag needs a license name"))?;
    let same = own
        .into_iter()
        .flat_map(|license| &license.terms)
        .find(|term| (term.billing, term.end) == (billing, term_end.map(|end| end.0)));
    let before = own.map_or(0, |license| license.purchased());
    let says = format!(
        "{chosen} has {before} of {name} now, and {} after this order. Billing: {}. End of the term: {}.{}",
        before + more,
        if billing == BillingKind::Usage { "usage" } else { "prepaid" },
        if end.is_empty() { "none" } else { &end },
        if known.is_none() { " No customer has this tag yet." } else { "" }
    );
    let entitle = Entitle {
        smart_account: account.smart_account.clone(),
        virtual_account: account.virtual_account.clone().unwrap_or_default(),
        quantity: same.map_or(0, |term| term.quantity) + more,
        export_controlled: known.is_some_and(|license| license.export_controlled),
        term_start: None,
        covered_by: None,
        policy: PolicyChange::default(),
        tag,
        name,
        term_end,
        billing,
    };
    Ok((entitle, says))
}

/// The user confirms the numbers before and after, so a form that is sent twice does not order twice.
pub async fn order(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri, form: Form) -> Answer {
    let _one_at_a_time = app.ordering.lock().await;
    let accounts = accounts(&app, viewer.operator()?).await?;
    let done = match entitle(&form, &accounts) {
        Err(problem) => Err(problem),
        Ok((entitle, says)) if says == form.text("confirmed") => {
            app.shared.admin(viewer.caller(), AdminRequest::Entitle(entitle)).await
        }
        Ok((_, says)) => {
            let fields =
                ORDER.map(|name| hidden(name, form.text(name))).into_iter().chain([hidden("confirmed", &says)]);
            let confirm = Fields::new("", "", "Place order", fields)
                .says(&says)
                .says("The server of the customer gets them with its next synchronization.");
            return Ok(viewer.shell("/orders", "Confirm the order").form(confirm.cancel("/orders")).page());
        }
    };
    done.map_or_else(
        |problem| order_page(&viewer, &accounts, &uri, entered(form, problem)),
        |_| Ok(see_other("/orders")),
    )
}
