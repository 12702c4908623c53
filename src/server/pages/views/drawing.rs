//! The data for SVG drawings:  the cluster, and the history of the active node.

use super::availability::NodeView;
use license::Millis;
use web::view::minute;

/// A node in the drawing of the cluster.
pub struct Box {
    pub x: u64,
    pub name: String,
    pub word: &'static str,
    pub tone: &'static str,
    pub holder: bool,
    /// The state of its replication. `None` for the active node.
    pub follows: Option<String>,
}

/// The distance between two boxes, and the width of a box.
const STEP: u64 = 220;
const WIDTH: u64 = 190;
/// The drawing always has space for this many boxes, so that fewer boxes are not larger.
const LEAST: usize = 3;

/// The cluster: which node holds the address, and how the others replicate.
pub struct Cluster {
    pub boxes: Vec<Box>,
    pub width: u64,
    pub vip: String,
    /// The middle of the active node, where the lines start. `None` without an active node.
    pub active_x: Option<u64>,
}

impl Cluster {
    pub fn of(nodes: &[NodeView], vip: &str, holder: &str) -> Self {
        let boxes: Vec<Box> = nodes
            .iter()
            .zip(0..)
            .map(|(node, n)| Box {
                x: n * STEP + 5,
                name: node.name.clone(),
                word: node.badge.1,
                tone: node.badge.0.class(),
                holder: node.name == holder && !vip.is_empty(),
                follows: (!node.active()).then(|| node.replication.clone()),
            })
            .collect();
        let active_x = nodes.iter().position(NodeView::active).map(|n| boxes[n].x + WIDTH / 2);
        let width = boxes.len().max(LEAST) as u64 * STEP;
        Self { boxes, width, vip: vip.to_owned(), active_x }
    }
}

impl Box {
    pub const fn middle(&self) -> u64 {
        self.x + WIDTH / 2
    }
}

/// A period in which one node was active.
pub struct Span {
    pub x: u64,
    pub width: u64,
    /// The position of the node's row.
    pub y: u64,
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

impl Timeline {
    /// From the changes (time, node, cause), oldest first, until `now`. `None` without changes.
    pub fn of(changes: &[(Millis, String, String)], now: Millis) -> Option<Self> {
        let from = changes.first()?.0;
        let all = now.0.saturating_sub(from.0).max(1);
        let place = |at: Millis| NAMES + at.0.saturating_sub(from.0).min(all) * TIME / all;
        let mut names: Vec<&String> = Vec::new();
        changes.iter().for_each(|(_, name, _)| {
            if !names.contains(&name) {
                names.push(name);
            }
        });
        let row = |name: &String| names.iter().position(|known| *known == name).unwrap_or(0) as u64 * ROW;
        let ends = changes.iter().skip(1).map(|(at, ..)| *at).chain([now]);
        let spans = changes.iter().zip(ends).map(|((at, name, cause), end)| Span {
            x: place(*at),
            // Even the shortest period is visible.
            width: (place(end) - place(*at)).max(2),
            y: row(name),
            title: format!("{name} active from {}: {cause}", minute(*at)),
        });
        let spans = spans.collect();
        let height = names.len() as u64 * ROW;
        Some(Self {
            rows: names.iter().map(|name| ((*name).clone(), row(name))).collect(),
            spans,
            height,
            from: minute(from),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_follow_each_other_and_end_now() {
        let at = |ms: u64, name: &str| (Millis(ms), name.to_owned(), "start".to_owned());
        assert!(Timeline::of(&[], Millis(5)).is_none());
        let line = Timeline::of(&[at(1_000, "a"), at(2_000, "b"), at(3_000, "a")], Millis(5_000)).unwrap();
        assert_eq!((line.rows.len(), line.from.as_str()), (2, "1970-01-01 00:00 UTC"));
        let places: Vec<_> = line.spans.iter().map(|s| (s.x, s.width, s.y)).collect();
        assert_eq!(places, [(160, 155, 0), (315, 155, 28), (470, 310, 0)]);
    }
}
