//! The request files of products without a network, and their answers.

use crate::App;
use crate::act::{Answer, called, status};
use crate::qr::Qr;
use crate::upload::Uploaded;
use crate::view::{Shell, Viewer, frame, page};
use askama::Template;
use axum::extract::State as Of;
use axum::routing::get;
use axum::{Extension, Router};
use http::StatusCode;
use license::{Action, Place, State, VirtualAccountId};
use net::{AdminError, Kind};
use proto::admin::instances_server::Instances;
use proto::admin::{AnswerFile, AnswerFileRequest};
use std::sync::Arc;

const HREF: &str = "/offline";

pub fn routes() -> Router<Arc<App>> {
    Router::new().route(HREF, get(show).post(answer))
}

#[derive(Template)]
#[template(path = "offline.html")]
struct OfflinePage {
    shell: Shell,
    places: Vec<(u64, String)>,
    answer: Option<AnswerFile>,
    qr: Option<Qr>,
    error: Option<AdminError>,
}

/// The virtual accounts in which the user manages products.
pub fn places(state: &State, viewer: &Viewer) -> Vec<(u64, String)> {
    let own = viewer
        .virtual_accounts(state)
        .into_iter()
        .filter(|(_, va)| viewer.may(Action::ManageInstances, Place::VirtualAccount(va.id), state));
    own.map(|(account, va)| (va.id.0, format!("{} / {}", account.name, va.name))).collect()
}

/// The account and the virtual account for one of these choices. Both are empty without a choice.
pub fn chosen(state: &State, choice: &str) -> (String, String) {
    let va = choice.parse().ok().and_then(|id| state.virtual_account(VirtualAccountId(id)));
    va.map_or((String::new(), choice.to_owned()), |va| (format!("id:{}", va.account), format!("id:{}", va.id)))
}

fn page_of(app: &App, viewer: &Viewer, answer: Option<AnswerFile>, error: Option<AdminError>) -> Answer {
    let (state, qr) = (app.state(), answer.as_ref().and_then(|answer| Qr::of(&answer.document)));
    let (shell, places) = (frame(&state, viewer, HREF, "Offline"), places(&state, viewer));
    Ok(page(error.as_ref().map_or(StatusCode::OK, status), &OfflinePage { shell, places, answer, qr, error }))
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Answer {
    page_of(&app, &viewer, None, None)
}

async fn answer(Of(app): Of<Arc<App>>, upload: Uploaded) -> Answer {
    let answered = async {
        let document = match (upload.text("file", "the file")?, upload.text("text", "the request")?.trim()) {
            (one, "") | ("", one) if !one.is_empty() => one.to_owned(),
            _ => return Err(AdminError::new(Kind::Invalid, "choose a file or paste a request, but not both")),
        };
        let (account, virtual_account) = chosen(&app.state(), upload.text("place", "the virtual account")?);
        called(
            Instances::answer(
                &app.context.service,
                upload.viewer.look(AnswerFileRequest { account, virtual_account, document }),
            )
            .await,
        )
    };
    match answered.await {
        Ok(answer) => page_of(&app, &upload.viewer, Some(answer), None),
        Err(error) => page_of(&app, &upload.viewer, None, Some(error)),
    }
}
