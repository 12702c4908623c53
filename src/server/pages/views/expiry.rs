//! Everything that expires or runs out, with the next dates first.

use crate::App;
use crate::act::Answer;
use crate::view::{Time, Viewer, frame};
use axum::Extension;
use axum::extract::State as Of;
use calls::expiry::Expiry;
use license::Action;
use net::{AdminError, Kind};
use std::sync::Arc;
use web::cell::{Cell, prose};
use web::cells;
use web::table::{Column, Table, column, sentences};
use web::view::severity;

const COLUMNS: &[Column] =
    &[sentences("What"), column("Account"), column("Expires"), column("Alert"), sentences("Consequence").minor()];

pub async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    let service = app.context.service.clone();
    let all = tokio::task::spawn_blocking(move || service.expiries(&service.state())).await;
    let all = all.map_err(|error| AdminError::new(Kind::Internal, error.to_string()))?;
    let state = app.state();
    let scope = viewer.everything(&state);
    let row = |expiry: Expiry| {
        cells![
            Cell::from(expiry.subject).below(expiry.shortage),
            scope.account_link(expiry.account),
            expiry.due.map(Time),
            expiry.severity.map(severity),
            Cell::from(expiry.effect).below(prose(&expiry.action))
        ]
    };
    let rows = all.into_iter().filter(|expiry| scope.may(Action::Look, expiry.place)).map(row);
    let table = Table::of(&viewer.asked(), COLUMNS, rows).search("Name or account").empty("Nothing expires.");
    Ok(frame(&state, &viewer, "/alerts", "Alerts").table(table).page())
}
