//! The commands with which a node reports an event or raises an alert.

use super::{AlertValues, EventValues};
use crate::alerts::{Alert, AlertKey};
use crate::basics::{AccountId, Millis};
use crate::command::Command;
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
        open.values.as_deref() == Some(&self.values)
    }

    /// The command that raises or updates it.
    #[must_use]
    pub fn command(&self) -> Command {
        Command::RaiseAlert { alert: self.clone().unworded() }
    }

    pub(crate) fn unworded(self) -> Alert {
        let Self { key, severity, account, due, values } = self;
        let [message, action] = Default::default();
        Alert {
            key,
            severity,
            account,
            raised: Millis(0),
            due,
            message,
            action,
            acknowledged: None,
            values: Some(values.into()),
        }
    }
}

impl EventValues {
    /// The command that records it as an event of the server. Its sentence is for the audit log, which stores text.
    #[must_use]
    pub fn command(self, severity: Severity) -> Command {
        let kind = self.kind().to_owned();
        let message = self.message();
        Command::NoteEvent { event: NewEvent { severity, account: None, kind, message, values: Some(self.into()) } }
    }
}
