//! The catalog of old licenses.

use super::{Answer, App, Viewer, unexpected};
use crate::admin::{AdminReply, AdminRequest, OldLicense, SetOldLicense};
use crate::document::Digest;
use askama::Template;
use axum::Extension;
use axum::extract::State;
use axum::http::{StatusCode, Uri};
use net::Problem;
use std::sync::Arc;
use web::form::Form;
use web::list::{Asked, List};
use web::sign_in::sentence;
use web::view::{Shell, Time, page, see_other};

const HREF: &str = "/old-licenses";

struct Row {
    old: String,
    becomes: String,
    status: String,
    changed: Time,
}

proto::row!(Row: old, becomes, status);

#[derive(Template)]
#[template(path = "central_old_licenses.html")]
struct CatalogPage {
    shell: Shell,
    list: List<Row>,
    form: Form,
    error: Option<String>,
}

async fn catalog(app: &App, viewer: &Viewer, uri: &Uri, form: Form, error: Option<String>) -> Answer {
    let AdminReply::OldLicenses(mut all) = app.ask(viewer, AdminRequest::OldLicenses).await? else {
        return Err(unexpected());
    };
    all.sort_by_key(|old| std::cmp::Reverse(old.changed));
    let row = |old: OldLicense| Row {
        becomes: old.in_words(),
        status: old.status(),
        changed: Time(old.changed),
        old: old.description,
    };
    let list = Asked::read(uri).page(all.into_iter().map(row).collect());
    let status = if error.is_some() { StatusCode::UNPROCESSABLE_ENTITY } else { StatusCode::OK };
    Ok(page(status, &CatalogPage { shell: viewer.shell(HREF, "Old Licenses"), list, form, error }))
}

pub async fn show(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri) -> Answer {
    catalog(&app, &viewer, &uri, Form::default(), None).await
}

fn request(form: &Form) -> Result<AdminRequest, &'static str> {
    let [description, tag, name, quantity, smart] =
        ["old", "tag", "name", "quantity", "smart"].map(|field| form.get(field).trim().to_owned());
    Ok(AdminRequest::SetOldLicense(SetOldLicense {
        sha256: description.strip_prefix("sha256:").map_or(Ok(Digest::of_text(&description)), str::parse)?,
        description,
        smart_account: Some(smart).filter(|name| !name.is_empty()),
        tag,
        name,
        quantity: quantity.parse().map_err(|_| "the quantity is a whole number")?,
        ..SetOldLicense::default()
    }))
}

pub async fn save(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>, uri: Uri, form: Form) -> Answer {
    let saved = async { app.shared.admin(viewer.caller(), request(&form).map_err(Problem::invalid)?).await };
    let Err(problem) = saved.await else { return Ok(see_other(HREF)) };
    catalog(&app, &viewer, &uri, form, Some(sentence(&problem.detail))).await
}
