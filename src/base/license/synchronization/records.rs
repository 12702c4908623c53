//! The state of an account's synchronization with central.

use super::{SYNC_DROPPED, SYNC_DUE, Verdict};
use crate::basics::{Digest32, Millis};
use crate::certificates::ServerRequest;
use serde::{Deserialize, Serialize};
use std::fmt;

/// When an account synchronizes automatically, in UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Schedule {
    Off,
    /// At this minute of each day.
    Daily {
        minute: u16,
    },
    /// 0 is Monday.
    Weekly {
        weekday: u8,
        minute: u16,
    },
    /// The 1st to the 28th, because each month has these days.
    Monthly {
        day: u8,
        minute: u16,
    },
}

impl Default for Schedule {
    /// Every night, so that a purchase or a refund arrives within a day.
    fn default() -> Self {
        Self::Daily { minute: 120 }
    }
}

impl Schedule {
    const WEEKDAYS: [&str; 7] = ["Mondays", "Tuesdays", "Wednesdays", "Thursdays", "Fridays", "Saturdays", "Sundays"];

    /// Whether the day and the minute exist.
    #[must_use]
    pub const fn is_sound(self) -> bool {
        match self {
            Self::Off => true,
            Self::Daily { minute } => minute < 1440,
            Self::Weekly { weekday, minute } => weekday < 7 && minute < 1440,
            Self::Monthly { day, minute } => day >= 1 && day <= 28 && minute < 1440,
        }
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let minute = match *self {
            Self::Off => return f.write_str("only when asked"),
            Self::Daily { minute } => {
                f.write_str("daily")?;
                minute
            }
            Self::Weekly { weekday, minute } => {
                write!(f, "on {}", Self::WEEKDAYS.get(usize::from(weekday)).unwrap_or(&"no day"))?;
                minute
            }
            Self::Monthly { day, minute } => {
                write!(f, "on day {day} of each month")?;
                minute
            }
        };
        write!(f, " at {:02}:{:02} UTC", minute / 60, minute % 60)
    }
}

/// The state of synchronization with central, for one account.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncState {
    /// The newest used sequence number. 0 before the first one.
    pub seq: u64,
    /// SHA-256 of the payload of central's last applied response. The first one is the response to the registration.
    pub last_response: Digest32,
    /// A synchronization that was started, but whose response was not applied yet.
    pub outstanding: Option<SyncOutstanding>,
    pub last_success: Option<Millis>,
    /// 30 days after the last success.
    pub due: Option<Millis>,
    pub last_failure: Option<(Millis, String)>,
    /// `due` has passed, and there is an alert.
    pub overdue: bool,
    pub schedule: Schedule,
    /// When an administrator set `schedule`. 0 while it is the default.
    pub scheduled_since: Millis,
    /// Central knows that the account is closed, and has released its virtual account there.
    pub closed: bool,
    /// It is so long overdue that central refuses the server.
    pub dropped: bool,
    /// The keys of the account are not safe any more, and must be replaced.
    pub renew_keys: bool,
    /// Old licenses or many usage records wait, so the next synchronization should start now.
    pub backlog: bool,
    /// The last response was applied after the upgrade from release 0.7.0. Until then, policies lose their
    /// `counts_runs` and `hold_days`.
    pub has_whole_policies: bool,
}

impl SyncState {
    /// Whether central knows, or may know, that the account is closed.
    #[must_use]
    pub fn ends(&self) -> bool {
        self.closed || self.outstanding.as_ref().is_some_and(|o| o.closing)
    }

    /// Whether another synchronization with new keys is needed.
    #[must_use]
    pub fn lacks_keys(&self) -> bool {
        self.renew_keys && !self.ends()
    }

    /// When it becomes overdue or, after that, when central refuses the server.
    pub(crate) fn watched(&self) -> Option<Millis> {
        match (self.overdue, self.dropped) {
            (false, _) => self.due,
            (true, false) => self.due.map(|due| due.plus(SYNC_DROPPED - SYNC_DUE)),
            (true, true) => None,
        }
    }
}

/// The outstanding request. Together with the usage records at [`crate::Stage::Sent`], it has the whole content of the
/// document, so that any later leader sends the same bytes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyncOutstanding {
    pub seq: u64,
    pub begun: Millis,
    /// The incarnation that started it ([`crate::Meta::incarnation`], [`crate::Meta::incarnation_since`]).
    pub incarnation: u64,
    pub incarnation_since: Millis,
    /// [`SyncState::last_response`] at the start.
    pub previous: Digest32,
    /// The usage of each license at the start, sorted by tag: (tag, in use, borrowed or, if negative, lent).
    pub usage: Vec<(String, u64, i64)>,
    pub instances: u64,
    /// The certificate request for the product ports at that time.
    pub server: Option<ServerRequest>,
    /// Whether this is the last one of the account.
    pub closing: bool,
    /// Whether it contains [`crate::Account::next_keys`].
    pub renews_keys: bool,
    /// Old licenses, each with its [`crate::ConversionStatus::question`].
    pub conversions: Vec<(Digest32, bool)>,
    /// Whether the server could count runs and keep named users at that time.
    pub counts_runs: bool,
}

/// The answers of central, in the order of the request. An older central sends none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Receipts {
    /// For each usage record: the sum for its device and license.
    pub totals: Vec<u64>,
    pub conversions: Vec<Verdict>,
}

impl Receipts {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
