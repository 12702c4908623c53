//! Lets a browser follow the active node if the cluster has no shared address.
//!
//! A cookie belongs to one host. So an open page keeps a *ticket*, and posts it to the next active node, which sets the
//! cookie of the same session. The page must have the ticket beforehand, because its node may die.

use super::App;
use super::guard::viewer;
use super::view::see_other;
use axum::Json;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use calls::{NodeRole, NodeState, NodeStatus};
use http::header::SET_COOKIE;
use http::uri::Authority;
use http::{HeaderMap, StatusCode, Uri};
use license::{Sealed, Settings};
use serde_json::json;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use web::form::{Form, local_path};
use web::shield::{OtherOrigins, Site, host, session_cookie};
use web::sign_in::Source;

/// The web UI at `node_host`. All nodes use the port of the request.
pub fn origin(node_host: &str, headers: &HeaderMap, uri: &Uri) -> String {
    let port = host(headers, uri).and_then(|host| host.parse::<Authority>().ok()?.port_u16());
    format!("https://{}", Settings::address_of(node_host, port.unwrap_or(443)))
}

/// A ticket is valid only from its browser's address, so that another site cannot sign a visitor in with its own.
fn context(source: IpAddr) -> String {
    format!("session ticket for {}", source.to_canonical())
}

/// Lets the pages reach the other nodes.
pub async fn allow_nodes(State(app): State<Arc<App>>, request: Request, next: Next) -> Response {
    if !app.state().has_only_node_addresses() {
        return next.run(request).await;
    }
    // A content security policy cannot name an IPv6 address.
    let hosts = Vec::from_iter(app.state().data_nodes().map(|node| node.public_address.clone()));
    let hosts = hosts.iter().map(|host| if host.parse::<Ipv6Addr>().is_ok() { "*" } else { host });
    let origins = hosts.map(|host| origin(host, request.headers(), request.uri())).collect();
    let mut response = next.run(request).await;
    response.extensions_mut().insert(OtherOrigins(origins));
    response
}

/// Tells an open page whether this node serves, and where else it can go.
pub async fn pulse(State(app): State<Arc<App>>, Source(source): Source, headers: HeaderMap, uri: Uri) -> Response {
    let serves = app.context.retired || (app.context.serving)();
    let code = if serves { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let Some(viewer) = viewer(&app, &headers, false) else {
        return (code, Json(json!({ "nodes": [], "ticket": null }))).into_response();
    };
    let status = app.context.service.cluster_status().await;
    let is_other = |node: &&NodeStatus| {
        node.name != status.this_node
            && node.role != NodeRole::Witness
            && !matches!(node.state, NodeState::Retired | NodeState::Joined)
    };
    let described = |node: &NodeStatus| {
        let url = origin(&node.public_address, &headers, &uri);
        json!({ "name": node.name, "url": url, "isActive": node.role == NodeRole::Active })
    };
    let nodes = Vec::from_iter(status.nodes.iter().filter(is_other).map(described));
    let sealer = if app.state().has_only_node_addresses() { (app.context.sealer)() } else { None };
    let ticket = sealer.map(|sealer| hex::encode(sealer.seal(&context(source), viewer.token.as_bytes()).0));
    (code, Json(json!({ "nodes": nodes, "ticket": ticket }))).into_response()
}

/// Takes a ticket. If it is not valid, the next page asks for the password.
pub async fn arrive(State(app): State<Arc<App>>, Source(source): Source, form: Form) -> Response {
    let next = see_other(local_path(&form.text("next")));
    match session_token(&app, source, &form.get("ticket")) {
        Some(token) => ([(SET_COOKIE, session_cookie(Site::Node, &token))], next).into_response(),
        None => next,
    }
}

fn session_token(app: &App, source: IpAddr, ticket: &str) -> Option<String> {
    let opened = (app.context.sealer)()?.open(&context(source), &Sealed(hex::decode(ticket).ok()?)).ok()?;
    let token = str::from_utf8(&opened).ok()?;
    app.sessions.user(token, false).map(|_| token.to_owned())
}
