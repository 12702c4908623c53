//! The listener for Prometheus, and for other clients of its two text formats.

mod cluster;
mod replica;

pub use replica::of_replica;

use super::lifecycle::Node;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use calls::ClusterControl;
use cluster::of_cluster;
use http::header::{ACCEPT, CONTENT_TYPE};
use http::{HeaderMap, StatusCode};
use net::{Limits, serve_plain};
use std::sync::Arc;
use std::time::Duration;
use telemetry::{Readings, of_machine};
use tokio_util::sync::CancellationToken;

const OPENMETRICS: &str = "application/openmetrics-text";
const OPENMETRICS_1: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
/// The default format, as in Prometheus' own libraries.
const TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Few clients read metrics.
const LIMITS: Limits = Limits {
    connections: 64,
    handshake: Duration::from_secs(10),
    idle: Duration::from_secs(90),
    drain: Duration::from_secs(1),
};

/// Serves `GET /metrics` until `stop`.
///
/// # Errors
/// When the address cannot be bound.
pub async fn serve(node: Arc<Node>, stop: CancellationToken) -> std::io::Result<()> {
    let listener = tokio::net::TcpListener::bind(node.config().metrics.listen).await?;
    let router = axum::Router::new().route("/metrics", axum::routing::get(page)).with_state(node);
    serve_plain(listener, router, LIMITS, stop).await;
    Ok(())
}

async fn page(State(node): State<Arc<Node>>, headers: HeaderMap) -> Response {
    let status = node.status().await;
    // This counts open files and reads every license, so do not run it on a thread that serves.
    let read = tokio::task::spawn_blocking(move || {
        let mut readings = Readings::default();
        of_machine(&mut readings, &node.process.host);
        of_cluster(&mut readings, &status);
        if let Some(member) = node.member() {
            replica::of_member(&mut readings, &member);
        }
        node.process.metrics.read(&mut readings);
        node.process.metrics.openmetrics(readings)
    });
    match read.await {
        Ok(text) if wants_openmetrics(&headers) => ([(CONTENT_TYPE, OPENMETRICS_1)], text).into_response(),
        Ok(text) => ([(CONTENT_TYPE, TEXT)], as_text(&text)).into_response(),
        Err(error) => {
            (StatusCode::INTERNAL_SERVER_ERROR, format!("the metrics cannot be read: {error}\n")).into_response()
        }
    }
}

fn wants_openmetrics(headers: &HeaderMap) -> bool {
    let accepted = headers.get_all(ACCEPT).iter().filter_map(|accept| accept.to_str().ok());
    let mut kinds = accepted.flat_map(|accept| accept.split(',')).filter_map(|range| range.split(';').next());
    kinds.any(|kind| kind.trim().eq_ignore_ascii_case(OPENMETRICS))
}

/// Converts OpenMetrics to the older text format of Prometheus. There, the names of counters and infos have the suffix
/// of their samples, an info is a gauge, and there is no end mark.
fn as_text(openmetrics: &str) -> String {
    let mut text = String::with_capacity(openmetrics.len());
    // The help comes before the type, but the suffix of its name depends on the type.
    let mut help = None;
    for line in openmetrics.lines() {
        if let Some(said) = line.strip_prefix("# HELP ") {
            help = said.split_once(' ');
            continue;
        }
        let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|said| said.split_once(' ')) else {
            if line != "# EOF" {
                text.extend([line, "\n"]);
            }
            continue;
        };
        let (ending, kind) = match kind {
            "counter" => ("_total", kind),
            "info" => ("_info", "gauge"),
            _ => ("", kind),
        };
        if let Some((_, help)) = help.take() {
            text.extend(["# HELP ", name, ending, " ", help, "\n"]);
        }
        text.extend(["# TYPE ", name, ending, " ", kind, "\n"]);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_is_the_older_format() {
        let asks = |accept: &str| {
            let headers = HeaderMap::from_iter([(ACCEPT, accept.parse().unwrap())]);
            wants_openmetrics(&headers)
        };
        // The header that Prometheus 2.42 sends.
        let prometheus = "application/openmetrics-text;version=1.0.0,application/openmetrics-text;version=0.0.1;q=0.75,\
                          text/plain;version=0.0.4;q=0.5,*/*;q=0.1";
        assert!(asks(prometheus));
        assert!(!asks("text/plain;version=0.0.4") && !asks("*/*") && !wants_openmetrics(&HeaderMap::new()));
    }

    #[test]
    fn counters_and_infos_have_their_suffix_in_the_older_format() {
        let openmetrics = "# HELP a Things.\n# TYPE a counter\na_total 1\n# HELP b Program.\n# TYPE b info\n\
                           b_info{version=\"1\"} 1\n# HELP c Age.\n# TYPE c gauge\nc 2.0\n# EOF\n";
        let text = "# HELP a_total Things.\n# TYPE a_total counter\na_total 1\n# HELP b_info Program.\n\
                    # TYPE b_info gauge\nb_info{version=\"1\"} 1\n# HELP c Age.\n# TYPE c gauge\nc 2.0\n";
        assert_eq!(as_text(openmetrics), text);
    }
}
