//! What all crates need from the machine: its clock, time zones, its load, users, signals, and threads with priority.

mod clock;
mod host;
mod limits;
mod local_user;
mod program;
mod signals;
mod urgent;
mod zones;

pub use clock::{Clock, date, now, parse_date, rfc3339, seconds, wall_clock};
pub use host::{Host, Interface, Load, Resources, memory_limit};
pub use limits::limit;
pub use local_user::{LocalUser, SUDO_USER_KEY, own_actor, sudo_user};
pub use program::{Installed, Program, development_warning, release};
pub use signals::StopSignals;
pub use urgent::make_urgent;
pub use zones::{time_zone, time_zones};
