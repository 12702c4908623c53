//! The High Availability page: the status of the cluster in the words that operators know, and its planned changes.

use super::drawing::Timeline;
use crate::App;
use crate::act::{Answer, Confirm, Posted};
use crate::view::{Badge, Shell, Time, Tone, Viewer, counted, frame, in_words, page, portion, see_other};
use crate::work::Stage;
use askama::Template;
use axum::extract::{Path, State as Of};
use axum::response::Response;
use axum::{Extension, Router};
use calls::{
    ClusterControl, ClusterState, ClusterStatus, FailedAction, Heartbeat, NodeRole, NodeState, NodeStatus, Progress,
};
use http::StatusCode;
use license::{Action, Place, State};
use machine::Resources;
use net::{AdminError, Kind};
use proto::admin::SwitchoverRequest;
use std::sync::Arc;
use std::time::Duration;
use web::cell::{Cell, prose};
use web::routing::{get, post};
use web::table::Verb;

const HREF: &str = "/high-availability";

pub fn routes() -> Router<Arc<App>> {
    Router::new().route(HREF, get(show)).route("/high-availability/{verb}", get(confirm).merge(post(begin)))
}

/// How many changes of the active node are shown, newest first.
const HISTORY: usize = 10;
/// How long the page shows the result of an action. After that, it is no longer news.
const TOLD: Duration = Duration::from_secs(300);
/// An action can end just before the history has its last change.
const RECORDED: Duration = Duration::from_millis(250);
/// How many failed actions are shown, newest first.
const FAILED: usize = 10;

/// The state of the cluster as one word and one sentence.
pub struct Headline {
    pub badge: Badge,
    pub sentence: String,
}

impl Headline {
    /// All cases, the worst first. Operators search for `Normal` and its sentence, and for the sentence
    /// about an offline data node.
    pub fn of(status: &ClusterStatus) -> Self {
        let (tone, word, sentence) = match status.cluster {
            _ if status.is_restore_conflict => (Tone::Bad, "Conflict", calls::RESTORE_CONFLICT.into()),
            _ if !status.conflict.is_empty() => (
                Tone::Bad,
                "Conflict",
                format!(
                    "{} were promoted separately. Choose whose data to keep with licraft ha resolve.",
                    status.conflict.join(" and ")
                ),
            ),
            ClusterState::Uninitialised => (Tone::Plain, "Uninitialised", "This node has no data yet.".into()),
            ClusterState::Retired => (Tone::Bad, "Retired", "This node is retired and read-only.".into()),
            ClusterState::Starting => (Tone::Warn, "Starting", "This node is starting.".into()),
            ClusterState::Stopped => (Tone::Plain, "Stopped", "The cluster is stopped on this node.".into()),
            ClusterState::NoQuorum => (
                Tone::Bad,
                "No quorum",
                "Too few nodes can reach each other, so this node is not serving licenses.".into(),
            ),
            _ if status.changing_since.is_some() => {
                let since = status.changing_since.map(web::view::minute).unwrap_or_default();
                (Tone::Warn, "Changing over", format!("No node has been active since {since}."))
            }
            ClusterState::Standalone => {
                (Tone::Plain, "Stand-alone", "This is a stand-alone server without a standby.".into())
            }
            ClusterState::Normal => {
                (Tone::Good, "Normal", "The status of the high availability cluster is normal.".into())
            }
            ClusterState::Degraded => (Tone::Warn, "Degraded", degraded(status)),
        };
        Self { badge: Badge(tone, word), sentence }
    }

    /// What the verdict adds to the headline.
    fn rest_of<'a>(&self, verdict: &'a str) -> &'a str {
        let verdict = verdict.strip_prefix("Conflict: ").unwrap_or(verdict);
        let said = [self.sentence.as_str(), "Cluster is normal.", "Cluster is degraded.", "Cluster is degraded:"];
        said.iter().find_map(|said| verdict.strip_prefix(said)).unwrap_or(verdict).trim_start()
    }
}

/// Describes the problem. The sentence about data nodes must stay exactly as it is.
fn degraded(status: &ClusterStatus) -> String {
    let off = |n: &NodeStatus| matches!(n.state, NodeState::Offline | NodeState::Stopped);
    let mut said = Vec::new();
    if status.nodes.iter().any(|n| n.role != NodeRole::Witness && off(n)) {
        said.push("The cluster is degraded. One of the cluster nodes is offline.".to_owned());
    }
    let newest = newest(status);
    for node in &status.nodes {
        if node.role == NodeRole::Witness && off(node) {
            said.push(format!("The witness {} is offline.", node.name));
        } else if node.state == NodeState::CatchingUp {
            let behind = newest.saturating_sub(node.log_index);
            said.push(format!("{} is catching up: {behind} entries behind.", node.name));
        }
    }
    if said.is_empty() { status.verdict.clone() } else { said.join(" ") }
}

/// The last applied entry of the active node.
fn newest(status: &ClusterStatus) -> u64 {
    status.nodes.iter().find(|n| n.role == NodeRole::Active).map_or(0, |n| n.log_index)
}

/// The data of a node on the page.
pub struct NodeView {
    pub heading: &'static str,
    pub name: String,
    pub public_address: String,
    pub cluster_address: String,
    pub badge: Badge,
    pub state: &'static str,
    pub version: String,
    pub installed: String,
    /// `TERM/INDEX` in hexadecimal digits, as in `ha status`. Empty if it is not known.
    pub position: String,
    /// The newest entries that it lacks, and its lags.
    pub replication: String,
    pub contact: String,
    /// The used memory of its machine.
    pub memory: String,
    pub disk: String,
}

/// The nodes in the order of the page: the active server, standby servers, witnesses.
pub fn nodes(status: &ClusterStatus) -> Vec<NodeView> {
    let rank = |n: &&NodeStatus| match n.role {
        NodeRole::Active => 0,
        NodeRole::Standby => 1,
        NodeRole::Witness => 2,
    };
    let mut nodes: Vec<_> = status.nodes.iter().collect();
    nodes.sort_by_key(rank);
    nodes.into_iter().map(|n| node(status, n)).collect()
}

fn node(status: &ClusterStatus, n: &NodeStatus) -> NodeView {
    let known = n.log_index > 0;
    let used = |of: fn(Resources) -> (u64, u64)| {
        n.resources.map(of).map_or_else(|| "\u{2013}".into(), |(used, total)| portion(used, total))
    };
    NodeView {
        heading: match n.role {
            NodeRole::Active => "Active Server",
            NodeRole::Standby => "Standby Server",
            NodeRole::Witness => "Witness",
        },
        name: n.name.clone(),
        public_address: n.public_address.clone(),
        cluster_address: n.cluster_address.clone(),
        badge: badge(status, n),
        state: state(n.state),
        version: n.release(),
        installed: n.installed_release().unwrap_or_else(|| "\u{2013}".into()),
        position: if known { format!("{:X}/{:X}", n.log_term, n.log_index) } else { String::new() },
        replication: if known && n.role != NodeRole::Active { replication(status, n) } else { String::new() },
        contact: match n.last_contact_ms {
            _ if n.name == status.this_node => "this node".into(),
            Some(ms @ ..2_000) => format!("{ms} ms ago"),
            Some(ms @ 2_000..120_000) => format!("{} seconds ago", ms / 1_000),
            Some(ms) => format!("{} ago", in_words(ms / 1_000)),
            None if n.state == NodeState::Offline => format!("none since {} started", status.this_node),
            None => "\u{2013}".into(),
        },
        memory: used(|r| (r.memory_used, r.memory_total)),
        disk: used(|r| (r.disk_used, r.disk_total)),
    }
}

fn badge(status: &ClusterStatus, n: &NodeStatus) -> Badge {
    let settled = status.cluster != ClusterState::NoQuorum && status.changing_since.is_none();
    match (n.role, n.state) {
        (_, NodeState::Retired) => Badge(Tone::Plain, "Retired"),
        (_, NodeState::Joined) => Badge(Tone::Plain, "Joined"),
        (NodeRole::Witness, NodeState::Offline | NodeState::Stopped) => Badge(Tone::Bad, "Offline"),
        (_, NodeState::Offline | NodeState::Stopped) => Badge(Tone::Bad, "Degraded"),
        (_, NodeState::CatchingUp) => Badge(Tone::Warn, "Catching up"),
        (_, NodeState::Online) if n.trouble.is_some() => Badge(Tone::Bad, "Degraded"),
        (NodeRole::Witness, NodeState::Online) => Badge(Tone::Good, "Online"),
        _ if !settled => Badge(Tone::Plain, "\u{2013}"),
        (NodeRole::Active, NodeState::Online) => Badge(Tone::Good, "Active"),
        (NodeRole::Standby, NodeState::Online) => Badge(Tone::Good, "Standby"),
    }
}

pub const fn state(state: NodeState) -> &'static str {
    match state {
        NodeState::Online => "Online",
        NodeState::Offline => "Offline",
        NodeState::Stopped => "Stopped",
        NodeState::CatchingUp => "Catching up",
        NodeState::Retired => "Retired",
        NodeState::Joined => "Joined",
    }
}

fn replication(status: &ClusterStatus, n: &NodeStatus) -> String {
    let behind = newest(status).saturating_sub(n.log_index);
    if n.state == NodeState::Offline {
        return "lost".into();
    }
    let position = match behind {
        0 => "in sync".to_owned(),
        n => format!("{} behind", counted(usize::try_from(n).unwrap_or(usize::MAX), "entry", "entries")),
    };
    let lags = [("write", n.write_lag_ms), ("flush", n.flush_lag_ms), ("replay", n.replay_lag_ms)];
    let lags: Vec<_> = lags.iter().filter_map(|(name, ms)| ms.map(|ms| format!("{name} {ms} ms"))).collect();
    if lags.is_empty() { position } else { format!("{position}; lag: {}", lags.join(", ")) }
}

/// What this setup survives, and what it assumes.
fn survival(status: &ClusterStatus) -> Vec<(&'static str, Cell)> {
    let Some(survives) = status.survives() else { return Vec::new() };
    let Some(pair) = status.pair.clone() else {
        return vec![
            ("Survives", survives.into()),
            ("Assumes", "No two nodes share a host, a power supply or a disk.".into()),
        ];
    };
    let fencing = match (pair.fencing_nodes.join(" and "), pair.last_fence_drill_ms) {
        (nodes, _) if nodes.is_empty() => "Not configured".to_owned(),
        (nodes, None) => format!("Configured on {nodes}; no drill has passed yet"),
        (nodes, Some(at)) => format!("Configured on {nodes}; last drill: {}", web::view::minute(license::Millis(at))),
    };
    let facts = [
        ("Pair mode", format!("{} {}", pair.mode, pair.tiebreaker)),
        ("Survives", pair.survives),
        ("Assumes", pair.assumption),
        ("Fencing", fencing),
        ("Recommended", pair.recommendation),
    ];
    facts
        .into_iter()
        .filter(|(_, text)| !text.is_empty())
        .map(|(label, text)| (label, prose(text.trim_end())))
        .collect()
}

/// A change of the active node.
struct Change {
    at: Time,
    node: String,
    cause: String,
    interruption: String,
    term: u64,
}

#[derive(Template)]
#[template(path = "availability.html")]
struct AvailabilityPage {
    shell: Shell,
    headline: Headline,
    verdict: String,
    has_successor: bool,
    survival: Vec<(&'static str, Cell)>,
    upgrade: Option<String>,
    standalone: bool,
    connection: Badge,
    vip: String,
    names: Vec<String>,
    holder: String,
    nodes: Vec<NodeView>,
    timeline: Option<Timeline>,
    history: Vec<Change>,
    failed: Vec<(Time, FailedAction)>,
    work: Option<Stage>,
}

async fn show(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>) -> Response {
    let status = app.context.service.cluster_status().await;
    let survival = survival(&status);
    let headline = Headline::of(&status);
    let state = app.state();
    let name = |id| state.member(id).map_or_else(|| format!("node {id}"), |m| m.name.clone());
    let changes: Vec<_> = state.role_changes().map(|r| (r, name(r.node_id))).collect();
    let mut history: Vec<_> = state.role_changes().collect();
    history.reverse();
    history.truncate(HISTORY);
    let change = |r: &license::RoleChange| Change {
        at: Time(r.at),
        node: name(r.node_id),
        cause: r.cause.clone(),
        interruption: if r.gap_ms == 0 { "–".into() } else { super::administration::interruption(r.gap_ms) },
        term: r.term,
    };
    let (nodes, vip) = (nodes(&status), status.vip.addresses.join(", "));
    let holder = holder(&status);
    let successor =
        status.nodes.iter().any(|n| n.role == NodeRole::Standby && n.state == NodeState::Online && n.trouble.is_none());
    let verbs = VERBS
        .iter()
        .filter(|_| successor && may(&viewer, &state))
        .map(|(word, text, _)| Verb::link(text, format!("{HREF}/{word}")));
    let template = AvailabilityPage {
        shell: frame(&state, &viewer, HREF, "High Availability").verbs(verbs),
        has_successor: successor,
        verdict: headline.rest_of(&status.verdict).to_owned(),
        headline,
        survival,
        upgrade: status.upgrade.as_ref().map(ToString::to_string),
        standalone: status.cluster == ClusterState::Standalone,
        connection: connection(&status),
        names: status.names.clone(),
        timeline: Timeline::of(&changes, (app.context.clock)()),
        vip,
        holder,
        nodes,
        history: history.into_iter().map(change).collect(),
        failed: status.failed_actions.iter().rev().take(FAILED).map(|f| (Time(f.at), f.clone())).collect(),
        work: news(&app, &changes),
    };
    page(StatusCode::OK, &template)
}

/// The last action that was started here, or a later switchover. That one began on another node, so only the history
/// knows it.
fn news(app: &App, changes: &[(&license::RoleChange, String)]) -> Option<Stage> {
    let own = app.work.result.lock().clone().map(|(at, stage)| match stage {
        Stage::Running => (Duration::ZERO, stage),
        _ => (at.elapsed(), stage),
    });
    let planned = match changes {
        [.., (_, from), (last, to)] if last.planned && from != to => {
            let age = Duration::from_millis((app.context.clock)().0.saturating_sub(last.at.0));
            Some((age + RECORDED, Stage::Done(took_over(to, from, last.gap_ms))))
        }
        _ => None,
    };
    // After a failover, an older success says nothing about the present.
    let failed_over = changes.last().is_some_and(|(last, _)| {
        let since = u128::from((app.context.clock)().0.saturating_sub(last.at.0));
        !last.planned
            && own.as_ref().is_some_and(|(age, stage)| matches!(stage, Stage::Done(_)) && age.as_millis() > since)
    });
    let all = own.filter(|_| !failed_over).into_iter().chain(planned);
    all.filter(|(age, _)| *age < TOLD).min_by_key(|(age, _)| *age).map(|(_, stage)| stage)
}

fn took_over(to: &str, from: &str, gap_ms: u64) -> String {
    format!("{to} took over from {from}: {} ms without service.", web::view::number(gap_ms))
}

/// The node that holds the virtual address, or to which the names must lead.
pub(super) fn holder(status: &ClusterStatus) -> String {
    let active = status.nodes.iter().find(|node| node.role == NodeRole::Active && status.vip.addresses.is_empty());
    status.vip.holder.as_ref().or(active.map(|node| &node.name)).map_or("nobody", String::as_str).to_owned()
}

fn may(viewer: &Viewer, state: &State) -> bool {
    viewer.may(Action::ManageCluster, Place::Server, state)
}

/// The planned changes: name, button, and consequences.
const VERBS: [(&str, &str, &[&str]); 3] = [
    (
        "switchover",
        "Switch over",
        &[
            "The standby becomes active and starts serving products. The active node becomes the standby.",
            "Service pauses for less than a second, or until a load balancer follows. They stay registered, and you stay signed in.",
            "If the standby cannot take over, nothing is changed.",
        ],
    ),
    (
        "drill",
        "Run a failover drill",
        &[
            "The drill switches over to the standby and back to this node. Then it compares the data of all nodes.",
            "Service pauses twice, for less than a second or until a load balancer follows.",
        ],
    ),
    (
        "stop",
        "Stop the cluster here",
        &[
            "The active node switches over to the standby and stops. It stays stopped, even after a restart, until you \
             run “licraft ha start” on it.",
            "Until then the cluster tolerates one less failure. With two data nodes there is no standby.",
            "If no standby can take over, nothing is changed.",
        ],
    ),
];

async fn confirm(Of(app): Of<Arc<App>>, Extension(viewer): Extension<Viewer>, Path(word): Path<String>) -> Answer {
    let state = app.state();
    let Some((_, text, says)) = VERBS.iter().find(|(known, ..)| *known == word) else {
        return Ok(super::not_found().await);
    };
    viewer.require(Action::ManageCluster, Place::Server, &state)?;
    let fields = vec![(NODE, app.context.service.cluster_status().await.this_node)];
    Confirm { fields, ..Confirm::new(frame(&state, &viewer, HREF, text), text, says, HREF) }.page()
}

/// The form field with the node that must hand over.
const NODE: &str = "node";

/// How long an action waits for the next page of its browser.
const PAGE_LOADS: Duration = Duration::from_secs(5);

/// Shows the page before the action, because another node may be active afterwards.
async fn begin(Of(app): Of<Arc<App>>, Path(word): Path<String>, Posted { viewer, form }: Posted) -> Answer {
    let permit = viewer.require(Action::ManageCluster, Place::Server, &app.state())?;
    if !VERBS.iter().any(|(known, ..)| *known == word) {
        return Ok(super::not_found().await);
    }
    let this_node = app.context.service.cluster_status().await.this_node;
    if form.get(NODE).to_string() != this_node {
        // The answer was lost when the address moved. The browser then sends the form again, to the other node.
        tracing::info!(user = viewer.user.name, word, "a form for another node changes nothing here");
        return Ok(see_other(HREF));
    }
    tracing::info!(user = viewer.user.name, word, "started from the pages");
    let cluster = app.context.service.cluster(&permit);
    let actor = viewer.user.name.clone();
    app.work.begin(&viewer.user.name, word.clone(), PAGE_LOADS, async move { work(&*cluster, &word, actor).await })?;
    Ok(see_other(HREF))
}

async fn work(cluster: &dyn ClusterControl, word: &str, actor: String) -> Result<String, AdminError> {
    let progress = Progress::channel().0.by(actor);
    match word {
        "switchover" => {
            let report = cluster.switchover(SwitchoverRequest::default(), progress).await?;
            Ok(report.map_or_else(String::new, |r| took_over(&r.to, &r.from, r.gap_ms)))
        }
        "drill" => {
            let r = cluster.drill(progress).await?;
            Ok(format!(
                "The drill passed: {} ms without service on the way to {}, {} ms on the way back. {} nodes have equal \
                 data.",
                r.there_ms, r.other, r.back_ms, r.digests
            ))
        }
        "stop" => cluster.stop(false, progress).await.map(|()| "The cluster is stopped on this node.".into()),
        _ => Err(AdminError::new(Kind::NotFound, "unknown action")),
    }
}

/// The connection between the data nodes, if there is more than one.
fn connection(status: &ClusterStatus) -> Badge {
    if status.nodes.iter().filter(|n| n.role != NodeRole::Witness).count() < 2 {
        return Badge(Tone::Plain, "No standby");
    }
    match status.heartbeat {
        Heartbeat::Connected => Badge(Tone::Good, "Connected"),
        Heartbeat::Disconnected => Badge(Tone::Bad, "Disconnected"),
    }
}
