//! The network of this node. Only the operating system can change it.

use crate::App;
use crate::view::{Shell, Viewer, frame, page, size};
use askama::Template;
use axum::Extension;
use axum::extract::State;
use axum::response::Response;
use http::StatusCode;
use std::net::Ipv4Addr;
use std::sync::Arc;

struct InterfaceRow {
    name: String,
    /// Each address with its mask, if it is IPv4.
    addresses: Vec<(String, Option<Ipv4Addr>)>,
    hardware: String,
    received: String,
    sent: String,
}

#[derive(Template)]
#[template(path = "network.html")]
struct NetworkPage {
    shell: Shell,
    node: String,
    interfaces: Vec<InterfaceRow>,
    vip: Vec<String>,
    names: Vec<String>,
    holder: String,
    common_name: String,
}

pub async fn show(State(app): State<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Response {
    let state = app.state();
    let status = app.context.service.cluster_status().await;
    let rate = |rate: Option<u64>| rate.map_or_else(|| "\u{2013}".to_owned(), |bytes| format!("{}/s", size(bytes)));
    let interfaces = app.context.host.load().interfaces.into_iter().map(|i| InterfaceRow {
        name: i.name,
        addresses: i.addresses.iter().map(|address| (address.clone(), mask(address))).collect(),
        hardware: i.hardware,
        received: rate(i.rates.map(|rates| rates.0)),
        sent: rate(i.rates.map(|rates| rates.1)),
    });
    let template = NetworkPage {
        shell: frame(&state, &viewer, "/network", "Network"),
        holder: super::availability::holder(&status),
        node: status.this_node,
        interfaces: interfaces.collect(),
        vip: status.vip.addresses,
        names: status.names,
        common_name: state.settings().host_common_name.clone(),
    };
    page(StatusCode::OK, &template)
}

/// The mask of `192.0.2.7/24`. IPv6 addresses have only prefixes.
pub fn mask(address: &str) -> Option<Ipv4Addr> {
    let (address, prefix) = address.split_once('/')?;
    address.parse::<Ipv4Addr>().ok()?;
    let prefix: u32 = prefix.parse().ok().filter(|prefix| *prefix <= 32)?;
    Some(Ipv4Addr::from(u32::MAX.checked_shl(32 - prefix).unwrap_or(0)))
}
