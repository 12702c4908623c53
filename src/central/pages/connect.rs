//! What the server of a customer needs to connect to central.

use super::{App, Viewer};
use crate::public_url::public_url;
use crate::servers::Invited;
use axum::extract::State;
use axum::response::Response;
use documents::VendorString;
use pki::ca;
use std::sync::Arc;
use web::cell::{Cell, link};
use web::shell::Copies;
use web::view::download;

pub const ROOT_FILE: &str = "/vendor-root.pem";

pub async fn root_file(State(app): State<Arc<App>>) -> Response {
    download("application/x-pem-file", "vendor-root.pem", ca::certificates_pem([app.shared.service.keys().root()]))
}

pub fn root_link() -> Cell {
    link("Download the root certificate", ROOT_FILE).class("links")
}

/// The values of central that are no secret.
pub async fn values(app: &App, viewer: &Viewer) -> Result<Vec<(&'static str, &'static str, String)>, Response> {
    let keys = app.shared.service.keys();
    let mut values = Vec::new();
    if let Some(url) = app.read(viewer, |snapshot, _| public_url(snapshot)).await? {
        values.push(("vendor-string", "Vendor string", VendorString::new(&url, keys.root()).to_string()));
        values.push(("url", "Central URL", url));
    }
    values.push(("fingerprint", "Fingerprint of the root certificate", keys.fingerprint()));
    Ok(values)
}

pub fn invitation(invited: &Invited) -> Copies {
    let says = format!(
        "{} Send it to the customer, and keep it secret. They enter it in the web UI of their server, or run licraft \
         connect with it.",
        invited.in_words()
    );
    Copies {
        title: "Invitation for the customer",
        says,
        values: vec![("invitation", "Invitation", invited.invitation.clone())],
    }
}
