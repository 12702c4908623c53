//! The commands with which a node reports an event or raises an alert. Until an upgrade is finished, they carry the
//! sentences instead of the values.

use super::{AlertValues, EventValues};
use crate::alerts::{Alert, AlertKey};
use crate::basics::{AccountId, MAX_MESSAGE, Millis, inputs};
use crate::command::{Command, CommandOptions};
use crate::history::{NewEvent, Severity};
use crate::server::CLOCK_JUMP;
use crate::state::State;

/// An alert before it is raised.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewAlert {
    pub key: AlertKey,
    pub severity: Severity,
    pub account: Option<AccountId>,
    pub due: Option<Millis>,
    pub values: AlertValues,
}

impl NewAlert {
    /// An alert about the server, without a date. See [`AlertKey::source`].
    pub fn new(source: impl Into<String>, severity: Severity, values: AlertValues) -> Self {
        let key = AlertKey { kind: values.kind(), source: source.into() };
        Self { key, severity, account: None, due: None, values }
    }

    /// The alert if the cluster's time is so far ahead of the clock that it will not move for a while.
    #[must_use]
    pub fn standstill(cluster_time: Millis, clock: Millis) -> Option<Self> {
        let is_long = cluster_time > clock.plus(Millis::DAY);
        let severity = if is_long { Severity::Major } else { Severity::Minor };
        let values = AlertValues::TimeStandsStill { cluster_time, is_long };
        (cluster_time > clock.plus(CLOCK_JUMP)).then(|| Self::new("cluster time", severity, values))
    }

    #[must_use]
    pub fn of_account(self, account: impl Into<Option<AccountId>>) -> Self {
        Self { account: account.into(), ..self }
    }

    #[must_use]
    pub fn due(self, due: impl Into<Option<Millis>>) -> Self {
        Self { due: due.into(), ..self }
    }

    /// Whether the state has this alert as it is, so that it needs no command.
    #[must_use]
    pub fn is_open(&self, state: &State) -> bool {
        let Some(open) = state.alert(&self.key).filter(|open| open.severity == self.severity) else { return false };
        if state.has_values() {
            return state.alert_values(&self.key) == Some(&self.values);
        }
        let worded = self.worded();
        (&open.message, &open.action) == (&worded.message, &worded.action)
    }

    /// The command that raises or updates it.
    #[must_use]
    pub fn command(&self, state: &State) -> Command {
        let alert = if state.has_values() { self.unworded() } else { self.worded() };
        let options = CommandOptions { alert: Some(Box::new(self.values.clone())), ..CommandOptions::default() };
        state.command_with(Command::RaiseAlert { alert }, options)
    }

    /// The alert with sentences that fit into a command.
    #[must_use]
    pub fn worded(&self) -> Alert {
        let text = self.values.text();
        let [message, action] = [text.message, text.action].map(|text| inputs::cut(&text, MAX_MESSAGE).to_owned());
        Alert { message, action, ..self.unworded() }
    }

    pub(crate) fn unworded(&self) -> Alert {
        let Self { severity, account, due, .. } = *self;
        Alert { account, due, ..Alert::new(self.key.clone(), severity, String::new(), "") }
    }
}

impl EventValues {
    /// The command that records it as an event of the server. Its sentence is for the audit log, which stores text.
    #[must_use]
    pub fn command(self, severity: Severity, state: &State) -> Command {
        let event = NewEvent { severity, account: None, kind: self.kind().to_owned(), message: self.message() };
        let options = CommandOptions { event: Some(Box::new(self)), ..CommandOptions::default() };
        state.command_with(Command::NoteEvent { event }, options)
    }
}
