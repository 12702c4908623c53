//! The page of a node that does not serve. It shows the state of the node, the active node, and its address.

use super::availability::{Headline, NodeView, nodes};
use crate::App;
use crate::assets::Assets;
use crate::view::page;
use askama::Template;
use axum::response::{IntoResponse, Redirect, Response};
use calls::{ClusterState, ClusterStatus, NodeRole, NodeStatus};
use http::StatusCode;
use http::header::{HOST, HeaderValue, RETRY_AFTER};
use http::request::Parts;
use http::uri::{Authority, PathAndQuery};
use license::Settings;

/// After how many seconds to try again. A change of the active node takes about one second.
const RETRY_SECONDS: u64 = 2;

#[derive(Template)]
#[template(path = "standby.html")]
struct StandbyPage {
    assets: Assets,
    title: String,
    active: Option<String>,
    vip_url: Option<String>,
    headline: Headline,
    verdict: String,
    nodes: Vec<NodeView>,
}

/// `is_navigation` is false for the automatic refresh of an open page, and for a form.
pub async fn show(app: &App, request: &Parts, is_navigation: bool) -> Response {
    let status = app.context.service.cluster_status().await;
    let headline = Headline::of(&status);
    let active = active(&status);
    let shared_url = (app.context.vip_url)();
    let own_url = active.and_then(|node| url_of(node, request));
    // Without a shared address, each bookmark leads to a standby sooner or later.
    if let (None, Some(url), true) = (&shared_url, &own_url, is_navigation) {
        let path = request.uri.path_and_query().map_or("/", PathAndQuery::as_str);
        return Redirect::temporary(&format!("{url}{path}")).into_response();
    }
    let active = active.map(|node| node.name.clone());
    let template = StandbyPage {
        assets: Assets,
        title: title(&status, active.as_deref()),
        vip_url: active.as_ref().and(shared_url.or(own_url)),
        active,
        headline,
        verdict: status.verdict.clone(),
        nodes: nodes(&status),
    };
    let mut response = page(StatusCode::SERVICE_UNAVAILABLE, &template);
    response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(RETRY_SECONDS));
    response
}

/// The active node, if it is another one. This node does not serve, even if its status says that it is active.
fn active(status: &ClusterStatus) -> Option<&NodeStatus> {
    status.nodes.iter().find(|n| n.role == NodeRole::Active && n.name != status.this_node)
}

/// The web UI of `node`. All nodes use the same port.
fn url_of(node: &NodeStatus, request: &Parts) -> Option<String> {
    let authority = match request.headers.get(HOST) {
        Some(host) => Authority::try_from(host.as_bytes()).ok()?,
        None => request.uri.authority()?.clone(),
    };
    Some(format!("https://{}", Settings::address_of(&node.public_address, authority.port_u16().unwrap_or(443))))
}

fn title(status: &ClusterStatus, active: Option<&str>) -> String {
    match status.cluster {
        ClusterState::Uninitialised => "This node is uninitialised".into(),
        ClusterState::Retired => "This node is retired".into(),
        ClusterState::Stopped => format!("The cluster is stopped on {}", status.this_node),
        _ if active.is_some() => format!("{} is Standby", status.this_node),
        _ => format!("{} is not serving", status.this_node),
    }
}
