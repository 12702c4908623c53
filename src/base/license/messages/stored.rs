//! How values are stored, and how a record gets its sentences back when it is read.

use super::{AlertText, AlertValues};
use crate::alerts::{Alert, AlertKey, Notice, PastAlert};
use crate::history::Event;
use crate::state::{Record, State};
use serde::{Deserialize, Serialize};

/// The record that holds an alert.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum AlertPlace {
    Open(AlertKey),
    Cleared(u64),
    Notice(u64),
}

/// The values of an alert. They are stored as a record of their own, beside the [`Alert`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredAlertValues {
    pub place: AlertPlace,
    pub values: AlertValues,
}

/// An alert with its values.
#[derive(Clone, Copy, Debug)]
pub struct AlertView<'a> {
    pub alert: &'a Alert,
    /// `None` for an alert that was stored as sentences.
    pub values: Option<&'a AlertValues>,
}

impl<'a> From<&'a Alert> for AlertView<'a> {
    /// For an alert that is not in the state.
    fn from(alert: &'a Alert) -> Self {
        Self { alert, values: None }
    }
}

impl std::ops::Deref for AlertView<'_> {
    type Target = Alert;

    fn deref(&self) -> &Alert {
        self.alert
    }
}

impl Alert {
    pub(crate) fn set_text(&mut self, text: AlertText) {
        self.message = text.message;
        self.action = text.action;
    }
}

impl Event {
    /// Makes its sentence from its values, if it has some.
    pub(crate) fn word(&mut self) {
        if let Some(values) = &self.values {
            self.message = values.message();
        }
    }
}

impl State {
    pub(crate) fn values_at(&self, place: &AlertPlace) -> Option<&AlertValues> {
        self.alert_values.row(place).map(|stored| &stored.values)
    }

    /// The values of an open alert.
    #[must_use]
    pub fn alert_values(&self, key: &AlertKey) -> Option<&AlertValues> {
        self.values_at(&AlertPlace::Open(key.clone()))
    }

    /// The open alerts with their values.
    pub fn alert_views(&self) -> impl Iterator<Item = AlertView<'_>> {
        self.alerts().map(|alert| AlertView { alert, values: self.alert_values(&alert.key) })
    }

    #[must_use]
    pub fn cleared_view<'a>(&'a self, past: &'a PastAlert) -> AlertView<'a> {
        AlertView { alert: &past.alert, values: self.values_at(&AlertPlace::Cleared(past.seq)) }
    }

    #[must_use]
    pub fn notice_view<'a>(&'a self, notice: &'a Notice) -> AlertView<'a> {
        AlertView { alert: &notice.alert, values: self.values_at(&AlertPlace::Notice(notice.seq)) }
    }

    /// A record as it is stored: without the sentences that follow from values.
    pub(crate) fn without_wording(&self, mut record: Record) -> Record {
        let strip_event = |event: &mut Event| {
            if event.values.is_some() {
                event.message = String::new();
            }
        };
        let strip_alert = |alert: &mut Alert, place: AlertPlace| {
            if self.alert_values.contains_key(&place) {
                alert.message = String::new();
                alert.action = String::new();
            }
        };
        match &mut record {
            Record::Events(block) => block.iter_mut().for_each(strip_event),
            Record::OldEvent(event) => strip_event(event),
            Record::Alert(alert) => strip_alert(alert, AlertPlace::Open(alert.key.clone())),
            Record::PastAlert(block) => {
                block.iter_mut().for_each(|past| strip_alert(&mut past.alert, AlertPlace::Cleared(past.seq)));
            }
            Record::Notices(block) => {
                block.iter_mut().for_each(|notice| strip_alert(&mut notice.alert, AlertPlace::Notice(notice.seq)));
            }
            _ => {}
        }
        record
    }
}

impl Record {
    /// Gives the events in a stored record their sentences.
    pub(crate) fn word_events(&mut self) {
        match self {
            Self::Events(block) => block.iter_mut().for_each(Event::word),
            Self::OldEvent(event) => event.word(),
            _ => {}
        }
    }
}
