//! The limits and periods of users and their sessions.

use crate::basics::Millis;

/// Users.
pub const MAX_USERS: usize = 1_000;
/// Accounts or virtual accounts of one administrator. They fit into a table on one page.
pub const MAX_USER_SCOPE: usize = 100;
/// Sessions at the same time: ten for each possible user, with about 200 bytes each.
pub const MAX_SESSIONS: usize = 10_000;
/// Sessions of one user at the same time, for several browsers. A new one replaces the longest unused one.
pub const MAX_SESSIONS_PER_USER: usize = 10;
/// API clients of one account, or of the server. Each program has its own.
pub const MAX_API_CLIENTS: usize = 100;
/// Admin identities. Each program or person has its own.
pub const MAX_ADMIN_IDENTITIES: usize = 100;
/// The possible numbers of rows on a page of a list. With 50 rows and the longest texts, a page is still below 100 KB.
pub const LIST_ROWS: [u64; 4] = [25, 50, 100, 250];
pub const DEFAULT_LIST_ROWS: u64 = 50;
/// The name of a time zone. The longest one in the IANA database has 32 bytes.
pub const MAX_TIME_ZONE: usize = 64;
/// Ended sessions that are removed when a new one starts.
pub const SESSIONS_PER_APPLY: usize = 16;
/// A session ends after this time without use.
pub const SESSION_IDLE: u64 = 30 * Millis::MINUTE;
/// The longest session: one working day.
pub const SESSION_LIFE: u64 = 12 * Millis::HOUR;
/// How often the use of a session is recorded. So an open page causes only one command in five minutes.
pub const SESSION_TOUCH: u64 = 5 * Millis::MINUTE;
/// How long an admin identity is valid by default, and at most. This is as long as a node's certificate, but it is not
/// renewed automatically.
pub const ADMIN_IDENTITY_DAYS: u64 = 90;
pub const MAX_ADMIN_IDENTITY_DAYS: u64 = 366;
