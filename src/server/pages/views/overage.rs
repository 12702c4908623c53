//! The customer's own overage limit for a license.

use super::licenses::{self, HREF};
use crate::App;
use crate::act::{Answer, Done, Entered, Posted};
use crate::view::{Viewer, frame};
use axum::extract::{Path, State as Of};
use axum::{Extension, Router};
use license::{Action, License, OverUse, Place, State};
use proto::admin::{LicenseRef, LimitOverageRequest};
use proto::calls::Allocation;
use std::sync::Arc;
use web::fields::{Field, Fields, field, merge};
use web::routing::{get, post};

pub fn routes() -> Router<Arc<App>> {
    Router::new().route("/licenses/{id}/overage", get(show).merge(post(save)))
}

fn limit_field(license: &License) -> Field {
    let limit = match license.overage_limit {
        OverUse::Allow => "vendor".to_owned(),
        OverUse::Tolerate(percent) => format!("{percent}%"),
        OverUse::Refuse => "refuse".to_owned(),
    };
    field("limit", "Overage limit")
        .value(limit)
        .required()
        .hint("Enter refuse, a percentage such as 10%, or vendor to use the vendor's limit.")
}

fn fields(license: &License) -> Fields {
    Fields::new("", "", "Save", [limit_field(license)])
        .editing()
        .says(&format!("The vendor's limit is: {}. Yours can only be stricter.", license.policy.over_use))
        .says("The limit applies to new requests in all virtual accounts. Products keep the licenses that they hold.")
        .cancel(&format!("{HREF}/{}", license.id))
}

fn page(state: &State, viewer: &Viewer, id: u64, entered: Entered) -> Answer {
    let (license, ..) = licenses::seen(state, viewer, id)?;
    viewer.require(Action::ManageLicenses, Place::Account(license.account), state)?;
    let title = format!("Limit overage of {}", licenses::name(license));
    Ok(frame(state, viewer, HREF, &title).entered(entered).form(fields(license)).page())
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>, Path(id): Path<u64>) -> Answer {
    page(&app.state(), &viewer, id, Entered::default())
}

async fn save(Of(app): Of<Arc<App>>, Path(id): Path<u64>, Posted { viewer, mut form }: Posted) -> Answer {
    let _lock = app.edits.lock("overage", id).await;
    let current = limit_field(licenses::seen(&app.state(), &viewer, id)?.0);
    if let Err(error) = merge(&[current], &mut form) {
        return page(&app.state(), &viewer, id, Entered::refused(form, error));
    }
    let LicenseRef { account, license } = licenses::named(&app.state(), &viewer, id)?;
    let request = LimitOverageRequest { account, license, limit: form.text("limit") };
    match Allocation::limit_overage(&app.context.service, viewer.request(&form, request)).await {
        Ok(()) => Ok(Done::OverageLimited.at(&format!("{HREF}/{id}"))),
        Err(error) => page(&app.state(), &viewer, id, Entered::refused(form, error)),
    }
}
