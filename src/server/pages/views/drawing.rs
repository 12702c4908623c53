//! The data for the SVG timeline of the active node.

use license::{Millis, RoleChange};
use web::view::minute;

/// A period in which one node was active.
pub struct Span {
    pub x: u64,
    pub width: u64,
    /// The position of the node's row.
    pub y: u64,
    pub outage: bool,
    pub title: String,
}

/// The history of the active node.
pub struct Timeline {
    /// The name of each node, and the position of its row.
    pub rows: Vec<(String, u64)>,
    pub spans: Vec<Span>,
    pub height: u64,
    pub from: String,
}

/// The start of the rows, and the length of the whole period.
const NAMES: u64 = 160;
const TIME: u64 = 620;
const ROW: u64 = 28;

/// The name of the row for the times without an active node.
const NO_SERVICE: &str = "no service";
/// Products repeat a request after a shorter gap, so it is not drawn.
const OUTAGE_MS: u64 = 2_000;

impl Timeline {
    /// From the changes and the names of their nodes, oldest first, until `now`. `None` without changes.
    pub fn of(changes: &[(&RoleChange, String)], now: Millis) -> Option<Self> {
        let from = changes.first()?.0.at;
        let all = now.0.saturating_sub(from.0).max(1);
        let place = |at: Millis| NAMES + at.0.saturating_sub(from.0).min(all) * TIME / all;
        let mut names: Vec<String> = Vec::new();
        let mut span = |name: &str, start: Millis, end: Millis, title: String| {
            let row = names.iter().position(|known| known == name).unwrap_or(names.len());
            names.extend((row == names.len()).then(|| name.to_owned()));
            // Even the shortest period is visible.
            let width = place(end).saturating_sub(place(start)).max(2);
            Span { x: place(start), width, y: row as u64 * ROW, outage: name == NO_SERVICE, title }
        };
        let (mut spans, mut outages) = (Vec::new(), Vec::new());
        for (n, (change, name)) in changes.iter().enumerate() {
            let (next, gap_ms) = changes.get(n + 1).map_or((now, 0), |(next, _)| (next.at, next.gap_ms));
            let end = Millis(next.0.saturating_sub(gap_ms)).max(change.at);
            spans.push(span(
                name,
                change.at,
                end,
                format!("{name} active from {}: {}", minute(change.at), change.cause),
            ));
            outages.extend((gap_ms >= OUTAGE_MS).then_some((end, next)));
        }
        for (start, end) in outages {
            spans.push(span(
                NO_SERVICE,
                start,
                end,
                format!("No node was active from {} to {}", minute(start), minute(end)),
            ));
        }
        let height = names.len() as u64 * ROW;
        Some(Self {
            rows: names.into_iter().zip((0..).map(|row| row * ROW)).collect(),
            spans,
            height,
            from: minute(from),
        })
    }
}
