//! Tells open pages with server-sent events (HTML Living Standard, 9.2) that there is something new. The page then
//! loads itself again, so that only one place decides what is shown, and to whom.

use super::App;
use super::guard;
use super::view::Viewer;
use axum::Extension;
use axum::extract::State as Of;
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use calls::{ClusterState, Heartbeat, NodeRole, NodeState};
use futures::stream;
use http::{HeaderMap, StatusCode, Uri};
use license::{Millis, State};
use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use web::form::query;

/// The highest number of pages with a stream. Other pages load themselves regularly.
const MAX_STREAMS: usize = 256;
/// The highest number of streams for one user, so that no user takes all of them.
const MAX_STREAMS_EACH: usize = 64;
/// How often a stream checks for changes.
const LOOK: Duration = Duration::from_millis(250);
/// The shortest time between two events. Under load, there is always something new.
const SPACING: Duration = Duration::from_secs(1);
/// Without changes, a page is updated at least after this many seconds, because ages and rates always change.
const MAX_EVERY: u64 = 60;

/// The data that pages show in addition to the state. If it has changed, pages may have changed.
#[derive(PartialEq)]
struct Picture {
    cluster: ClusterState,
    heartbeat: Heartbeat,
    holder: Option<String>,
    verdict: String,
    nodes: Vec<(NodeRole, NodeState)>,
    failed: usize,
    changing_since: Option<Millis>,
    /// When the last cluster action ended.
    work: Option<Instant>,
}

impl Picture {
    async fn of(app: &App) -> Self {
        let status = app.context.service.cluster_status().await;
        Self {
            cluster: status.cluster,
            heartbeat: status.heartbeat,
            holder: status.vip.holder,
            verdict: status.verdict,
            nodes: status.nodes.iter().map(|node| (node.role, node.state)).collect(),
            failed: status.failed_actions.len(),
            changing_since: status.changing_since,
            work: app.work.result.lock().as_ref().map(|(at, _)| *at),
        }
    }
}

/// The stream of one page.
struct Watch {
    app: Arc<App>,
    headers: HeaderMap,
    every: Duration,
    told: Instant,
    /// This is weak, so that it does not keep an old state in memory. But no newer state can have the same address.
    state: Weak<State>,
    picture: Picture,
    _place: Arc<str>,
}

/// The open streams, each with its user.
#[derive(Default)]
pub struct Streams(Mutex<Vec<Weak<str>>>);

impl Streams {
    /// Reserves a stream for `user`, until the result is dropped.
    fn take(&self, user: &str) -> Option<Arc<str>> {
        let mut taken = self.0.lock();
        taken.retain(|place| place.strong_count() > 0);
        let own = taken.iter().filter(|place| place.upgrade().is_some_and(|of| &*of == user)).count();
        if taken.len() >= MAX_STREAMS || own >= MAX_STREAMS_EACH {
            return None;
        }
        let place = Arc::from(user);
        taken.push(Arc::downgrade(&place));
        Some(place)
    }
}

/// The events of one page. The page can request an event after `every` seconds even without changes. The stream ends
/// with the session, and when this node no longer serves.
pub async fn events(Of(app): Of<Arc<App>>, viewer: Extension<Viewer>, headers: HeaderMap, uri: Uri) -> Response {
    app.work.page_loaded(&viewer.user.name);
    // With this status, a browser does not try again (HTML, 9.2.3).
    let Some(place) = app.streams.take(&viewer.user.name) else { return StatusCode::NO_CONTENT.into_response() };
    let every = Duration::from_secs(query(&uri, "every").parse().unwrap_or(MAX_EVERY).clamp(1, MAX_EVERY));
    let (state, picture) = (Arc::downgrade(&app.state()), Picture::of(&app).await);
    let watch = Watch { app, headers, every, told: Instant::now(), state, picture, _place: place };
    Sse::new(stream::unfold(watch, |watch| async { watch.next().await.map(|watch| (event(), watch)) })).into_response()
}

fn event() -> Result<Event, !> {
    Ok(Event::default().data("news"))
}

impl Watch {
    /// Returns when the page must be updated. `None` ends the stream.
    async fn next(mut self) -> Option<Self> {
        loop {
            tokio::time::sleep(LOOK).await;
            let serves = self.app.context.retired || (self.app.context.serving)();
            if !serves || guard::viewer(&self.app, &self.headers, false).is_none() {
                return None;
            }
            if self.told.elapsed() < SPACING {
                continue;
            }
            let (state, picture) = (Arc::downgrade(&self.app.state()), Picture::of(&self.app).await);
            if self.told.elapsed() >= self.every || !self.state.ptr_eq(&state) || self.picture != picture {
                (self.state, self.picture, self.told) = (state, picture, Instant::now());
                return Some(self);
            }
        }
    }
}
