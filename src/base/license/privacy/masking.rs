//! Texts for people outside the customer's site.

use super::Eraser;
use crate::alerts::Alert;
use crate::basics::Millis;
use crate::messages::{Field, Note};

impl Alert {
    /// The message without the users, hosts and IP addresses of products.
    #[must_use]
    pub fn masked_message(&self) -> String {
        let eraser = Eraser::Before(Millis(u64::MAX));
        let Some(mut values) = self.values.as_deref().cloned() else { return eraser.alert_message(&self.message) };
        values.visit(&mut |field| match field {
            // A free text may name anybody.
            Field::Note(note) => *note = Note::default(),
            other => eraser.erase(other),
        });
        values.text().message
    }
}
