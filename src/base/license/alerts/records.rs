//! Alerts, open and cleared.

use super::AlertKind;
use crate::basics::{AccountId, Millis};
use crate::history::Severity;
use crate::messages::AlertValues;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The identity of an alert. There is one for each kind and source.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AlertKey {
    pub kind: AlertKind,
    /// The source as shown: a license and virtual account, an account, or a node.
    pub source: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    pub key: AlertKey,
    pub severity: Severity,
    pub account: Option<AccountId>,
    pub raised: Millis,
    pub due: Option<Millis>,
    /// This and `action` are not stored if the alert has `values`.
    pub message: String,
    /// How to solve it.
    pub action: String,
    /// It stays open until its cause is gone, but no longer counts as new.
    pub acknowledged: Option<Acknowledgement>,
    /// `None` for an alert that an older release has stored as sentences.
    pub values: Option<Arc<AlertValues>>,
}

/// The acknowledgement of an alert.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Acknowledgement {
    pub at: Millis,
    /// See [`crate::Event::actor`].
    pub by: String,
}

/// An alert without its cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PastAlert {
    /// Counts from 1.
    pub seq: u64,
    /// Its last content.
    pub alert: Alert,
    pub cleared: Millis,
    /// The actor whose request removed the cause; see [`crate::Event::actor`].
    pub cleared_by: String,
}
