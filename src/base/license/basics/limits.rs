//! All limits and periods of the licensing rules, with their reasons.
//!
//! Two reasons occur often. A record must be much smaller than 128 KiB, because the image does not store larger values
//! in line. And a command must cause only a limited amount of work on each replica.

use super::Millis;

// ---- texts (bytes) ----

/// The actors in events and the audit log that are not users.
pub const RESERVED_ACTORS: [&str; 9] =
    ["central", "cluster", "deploy", "doctor", "init", "product", "rotation", "session", "time"];
/// Names of accounts, virtual accounts, users and members. They fit into a table column.
pub const MAX_NAME: usize = 128;
/// An entitlement tag. The longest ones of the vendor have about 100 bytes.
pub const MAX_TAG: usize = 128;
/// A certificate in PEM. A vendor root with the largest RSA key has about 3 KiB.
pub const MAX_PEM: usize = 8 * 1024;
/// Descriptions, reasons, addresses and host names. A host name has at most 253 bytes.
pub const MAX_TEXT: usize = 256;
/// The text of an alert or event. Longer texts are cut.
pub const MAX_MESSAGE: usize = 512;
/// Shorter passwords are easy to guess (NIST SP 800-63B, 5.1.1.2 requires 8). The setting can require more.
pub const MIN_PASSWORD_BYTES: u64 = 8;
/// Longer passwords only need more time for hashing.
pub const MAX_PASSWORD_BYTES: u64 = 256;
/// A certificate, request or encrypted key. With RSA-4096 it has less than 3 KiB.
pub const MAX_BLOB: usize = 4 * 1024;
/// An encrypted refresh token, which has 12 KB at AD FS, or a client certificate with its chain and key.
pub const MAX_LONG_SECRET: usize = 32 * 1024;
/// An encrypted key of an account, or its certificate request.
pub const MAX_KEY: usize = 1024;
/// The certificates of the server, the issuing CA and the root, and one more for a cross-signed chain.
pub const MAX_CHAIN: usize = 4;

/// The message of the day, in characters. This is enough for a paragraph.
pub const MAX_MESSAGE_OF_THE_DAY: usize = 500;

// ---- counts ----

/// Licenses of one instance. This is also the width of the bit set in [`crate::LastAnswer::Authorized`].
pub const MAX_LICENSES_PER_INSTANCE: usize = 64;
/// A license count. With [`MAX_INSTANCES`] (2^20), all sums stay below 2^60 and fit into an `i64`.
pub const MAX_COUNT: u64 = 1 << 40;
/// Product instances of a server. This is ten times the hundred thousand of the measurements.
pub const MAX_INSTANCES: u64 = 1 << 20;
/// Terms of one license before data version 4, and since. With about 35 bytes each, they fit into one record.
pub const MAX_TERMS: usize = 32;
pub const MAX_OPEN_TERMS: usize = 1_000;
/// The vendor's proof for one license, in bytes: its policy and 64 terms, in base64.
pub const MAX_PROOF: usize = 16 * 1024;
/// The numbers in a bound of [`crate::Versions`].
pub const MAX_VERSION_NUMBERS: usize = 6;
/// A longer grace period would be another yearly term.
pub const MAX_GRACE_DAYS: u64 = 365;
/// Licenses that cover one license. A product line has only a few tiers.
pub const MAX_COVERS: usize = 8;
/// Licenses of one account. The stored usage of a synchronization (the tag and two counts of each license) is in the
/// record of the account. Together with the certificates, it must fit into 128 KiB.
pub const MAX_LICENSES_PER_ACCOUNT: usize = 600;
const _: () = assert!(
    MAX_LICENSES_PER_ACCOUNT * (MAX_TAG + 22)
        + (MAX_CHAIN + 4) * MAX_BLOB
        + 3 * MAX_KEY
        + 8 * MAX_TEXT
        + 33 * CONVERSIONS_AT_ONCE
        < 128 * 1024
);
/// Attributes of one license, and the bytes of their names and values together. An answer has up to 64 licenses.
pub const MAX_ATTRIBUTES: usize = 32;
pub const MAX_ATTRIBUTE_BYTES: usize = 1024;
/// The highest over-use that a policy can tolerate, in percent of the purchased quantity.
pub const MAX_TOLERATED: u64 = 1_000;
/// The lease of a seat, in seconds. A product must be able to renew it after a failover, and a seat of more than a week
/// does not float.
pub const LEASE_SECONDS: std::ops::RangeInclusive<u64> = 5..=7 * 24 * 3_600;
/// How many holders lose their seats with one command, so that other commands do not wait long.
pub const LEASES_PER_COMMAND: usize = 256;
/// The lease of a place in the queue is that of the seat, within these seconds: it outlasts the pauses of an agent after
/// failures, and a dead waiter does not keep a seat idle for hours.
pub const PLACE_SECONDS: std::ops::RangeInclusive<u64> = 30..=180;
/// The lease of a job without a seat or a place. It is longer than a round of attempts.
pub const IDLE_JOB_SECONDS: u64 = 60;
/// The waiters for one license in a virtual account. With caps or reservations, a request may look at all of them.
pub const MAX_WAITERS: usize = 10_000;
/// The queue positions of one product for one license, so that it cannot fill the queue. Further ones merge at the end.
pub(crate) const MAX_WAIT_STEPS: usize = 16;
/// How long the waits of a removed instance are remembered. It outlasts a job's suspension over a long weekend.
pub(crate) const PAST_WAIT_LIFE: u64 = 7 * Millis::DAY;
/// How many removed instances have such a record: about 15 MB. The oldest make room.
pub(crate) const MAX_RETIRED_WAITS: usize = 50_000;
/// The pairs of user and label with their own sum, for a pool and a day. Jobs may each invent a name.
pub const SEAT_USERS_PER_DAY: usize = 1_000;
/// All such sums: about 30 MB. The oldest make room.
pub const MAX_SEAT_SUMS: usize = 100_000;
/// As long as an ID certificate is valid.
pub const MAX_BORROW_DAYS: u64 = 365;
/// A borrowed license is free this long after its date, because the clock of the product can be slow.
pub const BORROW_MARGIN: u64 = Millis::HOUR;
/// Reservations and caps for one license in one virtual account.
pub const MAX_SEAT_RULES: usize = 500;
/// The same for all kinds of rules, since data version 6. A change of a rule reads them all.
pub(crate) const MAX_ALLOCATION_RULES: usize = 2_000;
/// The groups of a server, and their members together: about 60 MB.
pub(crate) const MAX_GROUPS: usize = 20_000;
pub(crate) const MAX_GROUP_MEMBERS: usize = 200_000;
/// The members that one command adds and removes, so that other commands do not wait long.
pub const MEMBERS_PER_COMMAND: usize = 20_000;
/// The rules and members that one file changes, for the same reason.
pub(crate) const CHANGES_PER_RULE_FILE: usize = 50_000;
/// How long after a change a waiter that matches no allow rule keeps its position: the time to type the next command.
pub(crate) const RULES_SETTLE: u64 = Millis::MINUTE;
/// The use of a rule is stored at most this often, so that most requests write no further record.
pub(crate) const RULE_USE_INTERVAL: u64 = Millis::MINUTE;
/// How long a bypassed rule is reported. It covers a product that runs once a week.
pub(crate) const BYPASS_MEMORY: u64 = 8 * Millis::DAY;
/// Records of unmet demand: about 100 MB. Those that expire first make room.
pub(crate) const MAX_UNMET_DEMANDS: usize = 200_000;
/// How long a denied job or seat counts as unmet without a retry, unless two leases are longer. It outlasts the
/// intervals of retry loops and of monitoring.
pub(crate) const DENIAL_MEMORY: u64 = 10 * Millis::MINUTE;
/// The same for a denial that every further start would get, too. It outlasts a weekend.
pub(crate) const LOCKOUT_MEMORY: u64 = 3 * Millis::DAY;
/// A product that gives up this soon after a denial has failed to start. Later, it has stopped needing the license.
pub(crate) const LONGEST_START: u64 = Millis::HOUR;
/// The records of denials and waits of one pool, which has room for a full queue, and of all pools: about 50 MB. The
/// oldest make room.
pub const MAX_DENIALS_PER_POOL: usize = 2 * MAX_WAITERS;
pub(crate) const MAX_DENIALS: usize = 100_000;
/// Jobs that start within this many milliseconds of each other count as parallel, however soon they are denied.
pub const PARALLEL_STARTS: u64 = 500;
/// The entries in a block of the demand log. Each new entry copies its block.
pub(crate) const DEMAND_BLOCK: usize = 32;
/// The blocks of one pool, for about 20,000 requests, and of all pools: about 55 MB. The oldest make room.
pub(crate) const MAX_DEMAND_BLOCKS_PER_POOL: usize = 1_600;
pub(crate) const MAX_DEMAND_BLOCKS: usize = 30_000;
/// The period whose denials and waits the vendor learns: the time between two synchronizations.
pub(crate) const SHORTFALL_PERIOD: u64 = SYNC_DUE;
/// Usage records of one product: in a report, and on the server.
pub const MAX_USAGE_RECORDS: usize = 500;
/// The room for usage records in a request to central, in bytes.
pub const SYNC_RECORD_BYTES: usize = 2_000_000;
/// The days between two reports, unless the vendor sets others, and the most that it can set.
pub const REPORT_DAYS: u64 = 30;
pub const MAX_REPORT_DAYS: u64 = 365;
/// Old licenses of one account. New ones replace the oldest finished ones.
pub const MAX_CONVERSIONS: usize = 5_000;
/// Old licenses in one command, and in one synchronization.
pub const CONVERSIONS_AT_ONCE: usize = 90;
/// How many forks of a chain are kept. A copy from before them is noticed one contact later.
pub const MAX_FORKS: usize = 8;
/// Labels of one license, and bytes of one label. They fit on a line.
pub const MAX_LABELS: usize = 16;
pub const MAX_LABEL: usize = 64;
/// Local accounts. Each page and each round of synchronizations reads all of them.
pub const MAX_ACCOUNTS: usize = 1_000;
/// Vendors. Each one needs an account to be of any use.
pub const MAX_VENDORS: usize = MAX_ACCOUNTS;
/// Virtual accounts of one account. A synchronization reads each of them for each license.
pub const MAX_VIRTUAL_ACCOUNTS: usize = 1_000;
/// Tokens of one virtual account. A new one can replace one that is no longer valid.
pub const MAX_TOKENS_PER_VIRTUAL_ACCOUNT: usize = 1_000;
/// The rejected products that a token remembers. No more are recorded within [`DENIAL_MEMORY`], so a leaked token
/// cannot flood the event log.
pub(crate) const MAX_TOKEN_REJECTIONS: usize = 10;
/// Uses of a token. This is more than the registrations of a hundred busy years.
pub const MAX_TOKEN_USES: u64 = 1 << 40;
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
/// Additional devices of one instance. Product clusters have up to about twenty nodes. The record stays below 20 KiB.
pub const MAX_DEVICES: usize = 32;
/// All members, including retired ones, because node ids are never used again.
pub const MAX_MEMBERS: usize = 10_000;
/// Virtual addresses: one IPv4 and one IPv6 address, and two more for a change.
pub const MAX_ADDRESSES: usize = 4;
/// Alerts that nodes raise. The alerts of the state are limited by the number of their sources.
pub const MAX_RAISED_ALERTS: usize = 1_000;

// ---- preferences ----

/// The possible numbers of rows on a page of a list. With 50 rows and the longest texts, a page is still below 100 KB.
pub const LIST_ROWS: [u64; 4] = [25, 50, 100, 250];
pub const DEFAULT_LIST_ROWS: u64 = 50;
/// The name of a time zone. The longest one in the IANA database has 32 bytes.
pub const MAX_TIME_ZONE: usize = 64;

// ---- rings, in which a new entry replaces the oldest ----

/// The newest events, of any topic and age. For older ones, see [`HISTORY_DAYS`].
pub const MAX_EVENTS: u64 = 10_000;
/// Events in one record of an image, so that many new events need few records. Divides [`MAX_EVENTS`].
pub const EVENT_BLOCK: u64 = 50;
/// Subjects of one event: an instance, and all licenses that it released and used.
pub const MAX_SUBJECTS: usize = 2 * MAX_LICENSES_PER_INSTANCE + 2;
const _: () = assert!(EVENT_BLOCK as usize * (MAX_SUBJECTS * 10 + MAX_MESSAGE + 2 * MAX_NAME + 64) < 128 * 1024);
/// The newest audit entries, of any age. For older ones, see [`HISTORY_DAYS`].
pub const MAX_AUDIT: u64 = 10_000;
/// The same access is recorded only once in this time: a failed sign-in, a view of tokens, or an issued access token.
pub const ACCESS_REPEATS: u64 = Millis::HOUR;
/// Failed sign-ins that are recorded by name in this time, so that they cannot replace all other entries.
pub const MAX_FAILED_SIGN_INS: usize = 10;
/// Audit entries in one record of an image. Divides [`MAX_AUDIT`].
pub const AUDIT_BLOCK: u64 = 50;
/// Changes of the active node.
pub const MAX_ROLE_CHANGES: usize = 1_000;
/// The number of stored administrative requests, whose repeats have the first outcome…
pub const MAX_REQUESTS: usize = 10_000;
/// … and how long they are stored. No client repeats a request for so long.
pub const REQUEST_MEMORY: u64 = Millis::DAY;
/// A shortage is reported again when it has doubled, and grown by at least this many. So 2,000 products that come one
/// by one cause nine notices.
pub const SHORTAGE_GROWTH: u64 = 10;

/// The days in the usage history of a pool: more than a year, to compare with the previous year.
pub const MAX_USAGE_DAYS: usize = 400;

/// Cleared alerts. A server with few alerts keeps them for months.
pub const MAX_PAST_ALERTS: u64 = 1_000;

// ---- history ----

/// How long audit entries, events other than traffic, deleted places and silent reporting products are kept: an audit
/// looks back three years.
pub const HISTORY_DAYS: u64 = 1_100;
/// Events of one [`crate::Topic`] that have left the ring. They need about 40 MB of memory.
pub const MAX_OLD_EVENTS: usize = 100_000;
/// Audit entries that have left the ring: 450 for each day. They need about 150 MB of memory.
pub const MAX_OLD_AUDIT: usize = 500_000;
/// Deleted accounts, virtual accounts and licenses. Each report about usage reads all of them.
pub const MAX_DELETED: usize = 100_000;

// ---- work of one command as time passes ----

/// Records of each kind that are removed after [`HISTORY_DAYS`].
pub const HISTORY_PER_APPLY: usize = 64;
/// Pools that are evaluated again because a term has started or ended.
pub const BOUNDARIES_PER_APPLY: usize = 64;
/// Instances that are marked because they failed to connect or to renew. A whole site is marked within one day.
pub const MARKS_PER_APPLY: usize = 64;
/// Instances that get their new groups, and demands that expire, with a change of a group or on an idle server.
pub(crate) const BULK_PER_APPLY: usize = 10_000;
/// Instances that are released after their grace period.
pub const LAPSES_PER_APPLY: usize = 4;
/// Accounts whose synchronization has become overdue.
pub const OVERDUE_PER_APPLY: usize = 16;
/// Ended sessions that are removed when a new one starts.
pub const SESSIONS_PER_APPLY: usize = 16;
/// Stored requests that are removed. More than one, so that their number can decrease.
pub const FORGET_PER_APPLY: usize = 4;

// ---- periods ----

/// How many days a registration token is valid by default, and the allowed range.
pub const TOKEN_DAYS: u64 = 30;
pub const MIN_TOKEN_DAYS: u64 = 1;
pub const MAX_TOKEN_DAYS: u64 = 365;
/// How many products can register with a token by default.
pub const TOKEN_USES: u64 = 1_000;
/// Open alerts about claimed devices. More claims are an attack, which these alerts already show.
pub const MAX_CLAIMS: usize = 100;
/// How long an ID certificate is valid.
pub const CERTIFICATE_LIFE: u64 = 365 * Millis::DAY;
/// All certificates start this much earlier, because clocks differ. For example, the hardware clock can be in local
/// time, so that a clock is hours ahead just after the start. Its certificates must still be valid at once.
pub const CERTIFICATE_BACKDATE: u64 = Millis::DAY;
/// How far the dates of a certificate may differ from the state time of its command. After a clock was set back, the
/// state time can be ahead of the clock of the leader.
pub const CERTIFICATE_SKEW: u64 = Millis::DAY;
/// When a product should contact the server again.
pub const RENEW_IN_COMPLIANCE: u64 = 30 * Millis::DAY;
pub const RENEW_OUT_OF_COMPLIANCE: u64 = 12 * Millis::HOUR;
/// An authorization expires this long after the last contact…
pub const AUTHORIZATION_LIFE: u64 = 90 * Millis::DAY;
/// … and the instance is released after this additional time.
pub const LAPSE_GRACE: u64 = 90 * Millis::DAY;
/// After this time, a product that is out of compliance may restrict its functions.
pub const ENFORCE_AFTER: u64 = 90 * Millis::DAY;
/// A term that starts at most this long after the end of another one can be its renewal.
pub const RENEWAL_GAP: u64 = 90 * Millis::DAY;
/// How far a transfer looks ahead for a shortage: a quarter, in which a purchase can be made.
pub const OUTLOOK: u64 = 90 * Millis::DAY;
/// Nothing expires within this time after service has resumed, so that a server outage costs no product its license.
pub const RESUME_GRACE: u64 = 24 * Millis::HOUR;
/// A synchronization is due this long after the last successful one…
pub const SYNC_DUE: u64 = 30 * Millis::DAY;
/// … and after this time, central refuses the server.
pub const SYNC_DROPPED: u64 = 90 * Millis::DAY;
/// By default, an alert is raised this long before a term ends. Also the allowed range, in days.
pub const LICENSES_EXPIRING_DAYS: u64 = 30;
pub const MAX_LICENSES_EXPIRING_DAYS: u64 = 365;
/// An alert about fewer licenses after the end of a term is open for this long. Then it is no longer news.
pub const LICENSES_EXPIRED_SHOWN: u64 = 90 * Millis::DAY;
/// A product that is in compliance connects every 30 days. After this additional time, it has failed to connect. Agents
/// try for days, and a site may be off for a long weekend.
pub const CONTACT_GRACE: u64 = 5 * Millis::DAY;
/// A product renews its ID certificate from day 180. One that expires so soon was not renewed at five contacts.
pub const ID_CERTIFICATE_EXPIRING: u64 = 30 * Millis::DAY;
/// At this time before its release, an instance has failed to connect, and its authorization has expired.
pub(crate) const SILENT_BEFORE: u64 =
    (AUTHORIZATION_LIFE + LAPSE_GRACE - RENEW_IN_COMPLIANCE - CONTACT_GRACE) / Millis::DAY;
pub(crate) const LAPSED_BEFORE: u64 = LAPSE_GRACE / Millis::DAY;
/// A session ends after this time without use.
pub const SESSION_IDLE: u64 = 30 * Millis::MINUTE;
/// The longest session: one working day.
pub const SESSION_LIFE: u64 = 12 * Millis::HOUR;
/// How long an admin identity is valid by default, and at most. This is as long as a node's certificate, but it is not
/// renewed automatically.
pub const ADMIN_IDENTITY_DAYS: u64 = 90;
pub const MAX_ADMIN_IDENTITY_DAYS: u64 = 366;
/// How often the use of a session is recorded. So an open page causes only one command in five minutes.
pub const SESSION_TOUCH: u64 = 5 * Millis::MINUTE;

// ---- the clock ----

/// A wall clock is in doubt if it is this much ahead of the expected time. Leap seconds, drift and corrections by a
/// time server are much smaller, and the clocks of products may differ as much.
pub const CLOCK_JUMP: u64 = Millis::HOUR;
/// After an outage of up to this length, the clock of a node is trusted. An outage of weeks looks the same as a clock
/// that is weeks ahead, and must not raise an alert. After a year, every ID certificate has expired.
pub const LONGEST_OUTAGE: u64 = CERTIFICATE_LIFE;

// ---- the certificate for products ----

/// A new certificate is requested this long before the end. With one synchronization each month, it comes in time.
pub const SERVER_CERTIFICATE_RENEWAL: u64 = 120 * Millis::DAY;
/// An alert is raised this long before the end.
pub const SERVER_CERTIFICATE_EXPIRING: u64 = 30 * Millis::DAY;
/// Names and addresses in the certificate: two virtual addresses, the common name, and all current and former nodes.
pub const MAX_SERVER_HOSTS: usize = 32;

/// Names in an imported certificate. Public CAs allow this many.
pub const MAX_BROWSER_HOSTS: usize = 100;

// ---- the sealing key ----

/// Secrets that one command encrypts again. Each has a few hundred bytes, and an encrypted key has a little more.
pub const RESEALED_PER_COMMAND: usize = 256;

// ---- revoked ID certificates ----

/// Revoked certificates that have not expired. Each instance may have replaced its own twice within a year, and 300,000
/// instances may deregister. Each needs about 50 bytes.
pub const MAX_REVOKED: usize = 1 << 20;
/// Revoked certificates in one record of an image, which has about 2 KiB. Divides [`MAX_REVOKED`].
pub const REVOKED_BLOCK: usize = 64;
/// Records of expired certificates that are removed with one command.
pub const REVOKED_BLOCKS_PER_APPLY: usize = 4;
/// A new list is issued this long after the last one…
pub const REVOCATION_LIST_PERIOD: u64 = Millis::DAY;
/// … and a list is valid for this long, so that certificates can be checked during an outage of some days.
pub const REVOCATION_LIST_LIFE: u64 = 7 * Millis::DAY;

// ---- restored servers ----

/// The position of the restore mark in an incarnation. The counter of incarnations below it never becomes so high.
pub const RESTORE_MARK_SHIFT: u32 = 32;
/// The bits for the counter of incarnations.
pub const LIVES: u64 = (1 << RESTORE_MARK_SHIFT) - 1;
/// With the counter, the number stays below 2^53, which every JSON reader keeps exactly (RFC 8259, section 6).
pub const MAX_RESTORE_MARK: u64 = (1 << 20) - 1;
/// Ids that the original server may have used for something else since the backup. It cannot have used so many, and
/// even 2^23 restores stay below 2^53.
pub const RESTORED_IDS: u64 = 1 << 30;
/// Revocation lists that the original may have issued since the backup. At one list each day, this is enough.
pub const RESTORED_LISTS: u64 = 1 << 20;
/// Terms that the original may have had since the backup. Its sealed batches must not be replayed to the restored
/// server, which has the same sealing key. With an election every millisecond, this is 49 days without a leader.
pub const RESTORED_TERMS: u64 = 1 << 32;
/// Restores after which products can register again. ID certificates are valid for a year.
pub const MAX_RESTORES_KEPT: usize = 16;
/// Former keys of the server, for a central that does not know the last changes. Central would refuse the server after
/// one more change. This is one change each month for five years without a synchronization.
pub const MAX_SERVER_KEYS_BEFORE: usize = 64;

/// Each receiver of notices has its own connections.
pub const MAX_RECEIVERS: usize = 32;
/// So many notices wait for a receiver that is down.
pub const MAX_NOTICES: u64 = 10_000;
/// The length of the delivery log.
pub const MAX_DELIVERIES: u64 = 1_000;
/// All values of [`crate::Settings::named`] together, in bytes. They fit into one record.
pub const MAX_NAMED_SETTINGS: usize = 32 * 1024;
