//! Tracks what commits have changed, so that views of the records can follow them.

use super::{Batch, SEPARATOR};
use std::collections::HashSet;

/// Beyond this, reading all records again is cheaper.
const MAX_SUBJECTS: usize = 50_000;

/// The subjects of the records that have changed. A subject is the part of a key after its table: the name of a
/// customer, or the id of a virtual account, a server or a registration.
#[derive(Default)]
pub struct Touched(Option<HashSet<String>>);

impl Touched {
    pub fn subjects_of(batch: &Batch) -> HashSet<String> {
        batch.keys().filter_map(|key| key.split(SEPARATOR).nth(1)).map(str::to_owned).collect()
    }

    pub fn add(&mut self, subjects: HashSet<String>) {
        if let Some(known) = &mut self.0 {
            known.extend(subjects);
        }
        self.0.take_if(|known| known.len() > MAX_SUBJECTS);
    }

    /// The subjects since the last call. `None`: anything may have changed.
    pub fn take(&mut self) -> Option<HashSet<String>> {
        self.0.replace(HashSet::new())
    }
}
