//! What the server of a customer needs to connect to central.

use super::App;
use axum::extract::State;
use axum::response::Response;
use pki::ca;
use std::sync::Arc;
use web::cell::{Cell, link};
use web::view::download;

pub const ROOT_FILE: &str = "/vendor-root.pem";

pub async fn root_file(State(app): State<Arc<App>>) -> Response {
    download("application/x-pem-file", "vendor-root.pem", ca::certificates_pem([app.shared.service.keys().root()]))
}

pub fn root_link() -> Cell {
    link("Download the root certificate", ROOT_FILE).class("links")
}

pub fn values(app: &App) -> Vec<(&'static str, &'static str, String)> {
    let string = documents::VendorString::new(&app.shared.url, app.shared.service.keys().root());
    vec![
        ("vendor-string", "Vendor string, for licraft vendor add", string.to_string()),
        ("url", "Central URL", app.shared.url.to_string()),
        ("fingerprint", "Fingerprint of the root certificate", app.shared.service.keys().fingerprint()),
    ]
}
