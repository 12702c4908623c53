//! Leads a browser from the product port to the web UI. People type the server's name without a port.

use axum::Router;
use axum::extract::Request;
use axum::handler::Handler;
use axum::response::{IntoResponse, Redirect};
use axum::routing::{any, any_service};
use http::header::{ACCEPT, HOST};
use http::uri::Authority;
use store::StoreHandle;

/// Adds the redirect to the routes of the product port. Any other client gets what it got from `products`.
pub(super) fn with_redirect(products: Router, gui_port: u16, store: StoreHandle) -> Router {
    let others = any_service(products.clone());
    let respond = move |request: Request| {
        let others = others.clone();
        let configured = calls::settings::value(store.state().settings(), "pages-url").to_owned();
        async move {
            match web_ui_url(&request, configured, gui_port) {
                Some(url) => Redirect::temporary(&url).into_response(),
                None => Handler::<(), ()>::call(others, request, ()).await,
            }
        }
    };
    products.route("/", any(respond))
}

/// `None` unless a browser asks for a page.
fn web_ui_url(request: &Request, configured: String, gui_port: u16) -> Option<String> {
    let accepted = request.headers().get(ACCEPT)?.to_str().ok()?;
    if !request.method().is_safe() || !accepted.contains("text/html") {
        return None;
    }
    if !configured.is_empty() {
        return Some(configured);
    }
    let authority = match request.headers().get(HOST) {
        Some(host) => Authority::try_from(host.as_bytes()).ok()?,
        None => request.uri().authority()?.clone(),
    };
    Some(format!("https://{}:{gui_port}/", authority.host()))
}
