//! Lists in memory whose rows are replaced subject by subject.

use crate::store::{Page, Window};
use std::collections::{BTreeMap, HashMap};

/// Rows in the order of their rank, and then of their subject.
pub struct Sorted<Rank, Row> {
    rows: BTreeMap<(Rank, String, usize), Row>,
    ranks: HashMap<String, Vec<Rank>>,
}

impl<Rank, Row> Default for Sorted<Rank, Row> {
    fn default() -> Self {
        Self { rows: BTreeMap::new(), ranks: HashMap::new() }
    }
}

impl<Rank: Ord + Clone, Row: Clone> Sorted<Rank, Row> {
    pub fn replace(&mut self, subject: &str, rows: impl IntoIterator<Item = Row>, rank: impl Fn(&Row) -> Rank) {
        self.remove(subject);
        rows.into_iter().for_each(|row| self.push(subject, rank(&row), row));
    }

    pub fn push(&mut self, subject: &str, rank: Rank, row: Row) {
        let ranks = self.ranks.entry(subject.to_owned()).or_default();
        self.rows.insert((rank.clone(), subject.to_owned(), ranks.len()), row);
        ranks.push(rank);
    }

    /// Returns the rows that the subject had.
    pub fn remove(&mut self, subject: &str) -> Vec<Row> {
        let ranks = self.ranks.remove(subject).into_iter().flatten().enumerate();
        ranks.filter_map(|(n, rank)| self.rows.remove(&(rank, subject.to_owned(), n))).collect()
    }

    pub fn total(&self) -> usize {
        self.rows.len()
    }

    /// How many subjects have a row.
    pub fn subjects(&self) -> usize {
        self.ranks.len()
    }

    pub fn rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.values()
    }

    pub fn page(&self, window: Window) -> Page<Row> {
        Page { rows: self.rows().skip(window.offset).take(window.limit).cloned().collect(), total: self.total() }
    }
}
