//! The window of a list.

use std::ops::Range;

/// [`cut`] collects at least this many rows before it drops those after the window.
const SPARE_ROWS: usize = 1_024;

/// The part of a sorted list to return.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    pub offset: usize,
    /// The highest number of rows.
    pub limit: usize,
}

impl Window {
    /// Its places in a list with this many rows.
    pub(super) fn of(self, total: usize) -> Range<usize> {
        self.offset.min(total)..self.offset.saturating_add(self.limit).min(total)
    }
}

/// One page, and the number of rows on all pages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed<T> {
    pub rows: Vec<T>,
    pub total: usize,
}

/// The rows at these places, as if all `rows` were sorted. It sorts only these. No two rows may be equal.
pub fn cut<T: Ord + Copy>(rows: impl Iterator<Item = T>, places: Range<usize>) -> Vec<T> {
    let most = 2 * places.end + SPARE_ROWS;
    let (mut first, mut too_late) = (Vec::with_capacity(most), None);
    for row in rows {
        if too_late.is_none_or(|too_late| row < too_late) {
            first.push(row);
        }
        if first.len() == most {
            too_late = Some(*first.select_nth_unstable(places.end).1);
            first.truncate(places.end);
        }
    }
    for place in [places.end, places.start] {
        if place < first.len() {
            first.select_nth_unstable(place);
            first.truncate(places.end);
        }
    }
    let mut page = first[places].to_vec();
    page.sort_unstable();
    page
}
