//! The server as a whole: its identity, settings, members and time. Licenses expire by the clock, so a wrong clock or
//! an outage could take them from products. [`Meta::expiry`] therefore stands still while the clock is in doubt, and
//! nothing expires for a day after an outage. A restored server skips all numbers that the original may have used.
//!
//! A node that starts cannot tell a long outage from a clock that is ahead. It uses its clock, but the skipped time
//! stays [`Meta::unconfirmed`]: nothing is deleted on it, and the state time can be set back by as much.

mod addresses;
mod apply;
mod limits;
mod records;
mod settings;

pub use addresses::{AddressNote, Advertised, HostPeriod, JobHosts, JobOrigin, StoredAddressNote, UsedHosts};
pub use limits::{
    CLOCK_JUMP, LICENSES_EXPIRING_DAYS, LIVES, LONGEST_OUTAGE, MAX_ADDRESSES, MAX_JOB_HOSTS, MAX_JOB_ORIGINS,
    MAX_LICENSES_EXPIRING_DAYS, MAX_MEMBERS, MAX_MESSAGE_OF_THE_DAY, MAX_NAMED_SETTINGS, MAX_PASSWORD_BYTES,
    MAX_RESTORE_MARK, MAX_RESTORES_KEPT, MAX_ROLE_CHANGES, MIN_PASSWORD_BYTES, NOTES_PER_COMMAND, RESTORE_MARK_SHIFT,
    RESTORED_IDS, RESTORED_LISTS, RESTORED_TERMS, RESUME_GRACE,
};
pub(crate) use limits::{JOB_HOSTS_LIFE, MAX_HOST_PERIODS, MAX_USED_HOSTS};
pub use records::{Marks, Member, Meta, Retirement, RoleChange};
pub use settings::Settings;

use crate::alerts::{Alert, AlertKind};
use crate::state::State;

impl State {
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    pub fn is_initialized(&self) -> bool {
        !self.meta.server_uid.is_empty()
    }

    pub fn members(&self) -> impl Iterator<Item = &Member> + Send + '_ {
        self.members.rows()
    }

    pub fn member(&self, node_id: u64) -> Option<&Member> {
        self.members.row(&node_id)
    }

    /// Changes of the active node and other interruptions of the service, oldest first.
    pub fn role_changes(&self) -> impl Iterator<Item = &RoleChange> + Send + '_ {
        self.role_changes.rows()
    }

    /// Alerts about members that have moved or were copied, and that are not acknowledged yet.
    pub fn unconfirmed_moves(&self) -> impl Iterator<Item = &Alert> {
        let moves =
            self.alerts().filter(|alert| alert.key.kind == AlertKind::NodeMoved && alert.acknowledged.is_none());
        moves.filter(|alert| self.members().any(|member| !member.is_retired() && member.name == alert.key.source))
    }

    /// The alert of this kind for one member.
    pub fn unconfirmed_move(&self, name: &str) -> Option<&Alert> {
        self.unconfirmed_moves().find(|alert| alert.key.source == name)
    }
}
