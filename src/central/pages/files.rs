//! The upload of request files. The answer is the response file, with the same bytes as over the network.

use super::{App, Viewer};
use crate::serve::DOCUMENT_TYPE;
use askama::Template;
use axum::Extension;
use axum::extract::multipart::MultipartError;
use axum::extract::{Multipart, State};
use axum::http::{StatusCode, Uri};
use axum::response::Response;
use std::sync::Arc;
use web::form::query;
use web::shell::Shell;
use web::sign_in::sentence;
use web::view::{download, page};

#[derive(Template)]
#[template(path = "central_files.html")]
struct FilesPage {
    shell: Shell,
    error: Option<String>,
    /// The response is ready, but lacks newer orders.
    outdated: bool,
}

fn show(viewer: &Viewer, status: StatusCode, error: Option<String>) -> Response {
    page(status, &FilesPage { shell: viewer.shell("/files", "Request Files"), error, outdated: false })
}

pub async fn form(Extension(viewer): Extension<Viewer>) -> Response {
    show(&viewer, StatusCode::OK, None)
}

pub async fn answer(
    State(app): State<Arc<App>>,
    Extension(viewer): Extension<Viewer>,
    uri: Uri,
    mut upload: Multipart,
) -> Response {
    let document = match read(&mut upload).await {
        Ok(document) => document,
        Err(error) if error.status() == StatusCode::PAYLOAD_TOO_LARGE => {
            let why = input::Unusable::TooLarge(documents::MAX_DOCUMENT_BYTES);
            return show(&viewer, error.status(), Some(sentence(&why.to_string())));
        }
        Err(error) => return show(&viewer, error.status(), Some(sentence(&error.body_text()))),
    };
    if document.is_empty() {
        let error = "No file was chosen. Choose the request file that the on-prem server exported.".to_owned();
        return show(&viewer, StatusCode::UNPROCESSABLE_ENTITY, Some(error));
    }
    let document = match input::text::signed(&document) {
        Ok(document) => document,
        Err(why) => return show(&viewer, StatusCode::BAD_REQUEST, Some(sentence(&why.to_string()))),
    };
    match app.shared.answer_file(viewer.caller(), document).await {
        Ok((_, Some(warning))) if query(&uri, "outdated").is_empty() => {
            let error = Some(format!("{warning} To download the response, upload the request file again."));
            page(
                StatusCode::CONFLICT,
                &FilesPage { shell: viewer.shell("/files", "Request Files"), error, outdated: true },
            )
        }
        Ok((response, _)) => download(DOCUMENT_TYPE, "response.json", response),
        Err(problem) => {
            let status = StatusCode::from_u16(problem.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
            show(&viewer, status, Some(sentence(&problem.detail)))
        }
    }
}

/// Reads the field with the file.
async fn read(upload: &mut Multipart) -> Result<Vec<u8>, MultipartError> {
    while let Some(field) = upload.next_field().await? {
        if field.name() == Some("request") {
            return Ok(field.bytes().await?.to_vec());
        }
    }
    Ok(Vec::new())
}
