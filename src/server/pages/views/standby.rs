//! The page of a node that does not serve. It shows the state of the node, the active node, and its address.

use super::availability::{Headline, NodeView, nodes};
use crate::App;
use crate::assets::Assets;
use crate::view::page;
use askama::Template;
use axum::response::Response;
use calls::{ClusterState, ClusterStatus, NodeRole};
use http::StatusCode;
use http::header::{HeaderValue, RETRY_AFTER};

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

pub async fn show(app: &App) -> Response {
    let advised = app.context.service.advised_status().await;
    let headline = Headline::of(&advised);
    let status = advised.status;
    let active = active(&status);
    let template = StandbyPage {
        assets: Assets,
        title: title(&status, active.as_deref()),
        vip_url: active.as_ref().and_then(|_| (app.context.vip_url)()),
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
fn active(status: &ClusterStatus) -> Option<String> {
    let active = status.nodes.iter().find(|n| n.role == NodeRole::Active && n.name != status.this_node);
    active.map(|n| n.name.clone())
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
