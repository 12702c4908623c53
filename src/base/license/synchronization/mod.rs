//! The exchange with central: usage goes there, and purchases come back. A request may travel as a file for weeks, and
//! any later leader may have to send it again. So its content is frozen when it begins, and sequence numbers give each
//! response its effect exactly once.

mod apply;
mod conversions;
mod limits;
mod records;
mod shortfall;

pub use conversions::{Conversion, ConversionStatus, Verdict, short_name};
pub use limits::{CONVERSIONS_AT_ONCE, MAX_CONVERSIONS, OVERDUE_PER_APPLY, SYNC_DROPPED, SYNC_DUE};
pub use records::{Receipts, Schedule, SyncOutstanding, SyncState};
pub use shortfall::{SentAdvice, Shortfall, VendorAdvice};

use crate::basics::{AccountId, Millis};
use crate::state::Index;

impl Index {
    /// The time at which an account's synchronization becomes overdue has changed.
    pub fn move_sync(&mut self, account: AccountId, old: Option<Millis>, new: Option<Millis>) {
        if old != new {
            old.map(|due| self.syncs_due.remove(&(due, account)));
            self.syncs_due.extend(new.map(|due| (due, account)));
        }
    }
}
