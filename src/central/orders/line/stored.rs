//! A line as it is stored. This JSON is released, and the store's indexes read `tag`, `end` and `cancelled` from it.

use super::{End, Expiry, LineRules, OrderLine, Pause, TermKind};
use crate::length::Anniversary;
use documents::BillingKind;
use license::Millis;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Serialize, Deserialize)]
pub(super) struct StoredLine {
    tag: String,
    series: u64,
    billing: BillingKind,
    quantity: u64,
    start: Millis,
    end: Option<Millis>,
    changes: Vec<(Millis, u64)>,
    cancelled: Option<Millis>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    anniversary: Option<Anniversary>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    rules: Option<Box<LineRules>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pauses: Vec<Pause>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    first_tag: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    next_tag: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    with_grace: BTreeSet<Millis>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    kind: Option<StoredKind>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum StoredKind {
    Trial,
    Monthly,
    Withdrawn,
}

impl From<StoredLine> for OrderLine {
    fn from(stored: StoredLine) -> Self {
        let kind = match stored.kind {
            Some(StoredKind::Trial) => TermKind::Trial,
            Some(StoredKind::Monthly) => TermKind::Monthly,
            Some(StoredKind::Withdrawn) | None => TermKind::Regular,
        };
        let ordered = stored.end.map(|at| Expiry { at, kind, anniversary: stored.anniversary });
        let end = match (stored.cancelled, stored.kind) {
            (None, _) => End::as_ordered(ordered),
            // Release 0.6.0 left this kind on a line that took effect after all.
            (Some(at), Some(StoredKind::Withdrawn)) if at <= stored.start => End::Withdrawn { at, ordered },
            (Some(at), _) => End::Cancelled { at, ordered },
        };
        Self {
            tag: stored.tag,
            series: stored.series,
            billing: stored.billing,
            quantity: stored.quantity,
            start: stored.start,
            first_tag: stored.first_tag,
            rules: stored.rules,
            end,
            changes: stored.changes,
            next_tag: stored.next_tag,
            pauses: stored.pauses,
            with_grace: stored.with_grace,
        }
    }
}

impl From<OrderLine> for StoredLine {
    fn from(line: OrderLine) -> Self {
        let kind = match (line.end, line.kind()) {
            (End::Withdrawn { .. }, _) => Some(StoredKind::Withdrawn),
            (_, TermKind::Trial) => Some(StoredKind::Trial),
            (_, TermKind::Monthly) => Some(StoredKind::Monthly),
            (_, TermKind::Regular) => None,
        };
        let ordered = line.end.ordered();
        Self {
            tag: line.tag,
            series: line.series,
            billing: line.billing,
            quantity: line.quantity,
            start: line.start,
            end: ordered.map(|expiry| expiry.at),
            changes: line.changes,
            cancelled: line.end.cancelled_at(),
            anniversary: ordered.and_then(|expiry| expiry.anniversary),
            rules: line.rules,
            pauses: line.pauses,
            first_tag: line.first_tag,
            next_tag: line.next_tag,
            with_grace: line.with_grace,
            kind,
        }
    }
}
