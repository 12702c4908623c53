//! The licensing rules, without side effects.
//!
//! [`State`] is plain data. Only [`State::apply`] changes it, and every change is a [`Command`]. This crate does no
//! I/O, reads no clock, uses no random numbers and does not depend on hash order. So replicas that apply the same
//! commands are equal, byte for byte.

#![deny(clippy::disallowed_types, clippy::disallowed_methods, clippy::disallowed_macros, clippy::float_arithmetic)]
#![forbid(unsafe_code)]

mod basics;

mod command;
mod state;
mod version;

mod history;
mod secrets;

mod alerts;

mod server;

mod certificates;

mod accounts;

mod access;
mod terms;

mod pools;
mod tokens;

mod products;

mod allocation;

mod seats;

mod queue;

mod demand;

mod requests;

mod metering;
mod synchronization;

mod rotation;

mod frozen;

mod dispatch;

mod previews;

mod check;

pub use access::{
    Action, AdminIdentity, ApiClient, Directory, DirectoryEntry, Place, Preferences, Rights, Role, Session, StartPage,
    Totp, User,
};
pub use accounts::{
    Account, AccountCertificates, AccountKeys, AccountRequest, AccountStatus, DEFAULT_VIRTUAL_ACCOUNT, StoredVendor,
    Vendor, VirtualAccount,
};
pub use alerts::{
    Acknowledgement, Alert, AlertKey, AlertKind, DeliveryAttempt, Event, Notice, PastAlert, Receiver, Sent, Severity,
    Subject, Subjects, warning,
};
pub use allocation::{
    AllocationGroup, AllocationRule, Bypass, GroupMember, MemberKind, Members, NamedRule, NamedTarget, Regrouping,
    RuleChanges, RuleDifference, RuleKind, RulePreview, RuleRevision, RuleTarget, RuleUse, RuleValue,
};
pub use basics::{
    ACCESS_REPEATS, ADMIN_IDENTITY_DAYS, AUDIT_BLOCK, AUTHORIZATION_LIFE, AccountId, Authorization, BORROW_MARGIN,
    BOUNDARIES_PER_APPLY, CERTIFICATE_BACKDATE, CERTIFICATE_LIFE, CERTIFICATE_SKEW, CLOCK_JUMP, CONTACT_GRACE,
    CONVERSIONS_AT_ONCE, Cause, DEFAULT_LIST_ROWS, Denial, Digest32, ENFORCE_AFTER, EVENT_BLOCK, EventSeq,
    FORGET_PER_APPLY, GroupId, HISTORY_DAYS, HISTORY_PER_APPLY, ID_CERTIFICATE_EXPIRING, IDLE_JOB_SECONDS, InstanceId,
    LAPSE_GRACE, LAPSES_PER_APPLY, LEASE_SECONDS, LEASES_PER_COMMAND, LICENSES_EXPIRED_SHOWN, LICENSES_EXPIRING_DAYS,
    LIST_ROWS, LIVES, LONGEST_OUTAGE, LicenseId, LicenseStatus, MARKS_PER_APPLY, MAX_ACCOUNTS, MAX_ADDRESSES,
    MAX_ADMIN_IDENTITIES, MAX_ADMIN_IDENTITY_DAYS, MAX_API_CLIENTS, MAX_ATTRIBUTE_BYTES, MAX_ATTRIBUTES, MAX_AUDIT,
    MAX_BLOB, MAX_BORROW_DAYS, MAX_BROWSER_HOSTS, MAX_CHAIN, MAX_CLAIMS, MAX_CONVERSIONS, MAX_COUNT, MAX_COVERS,
    MAX_DELETED, MAX_DELIVERIES, MAX_DENIALS_PER_POOL, MAX_DEVICES, MAX_EVENTS, MAX_FAILED_SIGN_INS, MAX_FORKS,
    MAX_GRACE_DAYS, MAX_INSTANCES, MAX_KEY, MAX_LABEL, MAX_LABELS, MAX_LICENSES_EXPIRING_DAYS,
    MAX_LICENSES_PER_ACCOUNT, MAX_LICENSES_PER_INSTANCE, MAX_LONG_SECRET, MAX_MEMBERS, MAX_MESSAGE,
    MAX_MESSAGE_OF_THE_DAY, MAX_NAME, MAX_NAMED_SETTINGS, MAX_NOTICES, MAX_OLD_AUDIT, MAX_OLD_EVENTS, MAX_OPEN_TERMS,
    MAX_PASSWORD_BYTES, MAX_PAST_ALERTS, MAX_PEM, MAX_PROOF, MAX_RAISED_ALERTS, MAX_RECEIVERS, MAX_REPORT_DAYS,
    MAX_REQUESTS, MAX_RESTORE_MARK, MAX_RESTORES_KEPT, MAX_REVOKED, MAX_ROLE_CHANGES, MAX_SEAT_RULES, MAX_SEAT_SUMS,
    MAX_SERVER_HOSTS, MAX_SERVER_KEYS_BEFORE, MAX_SESSIONS, MAX_SESSIONS_PER_USER, MAX_SUBJECTS, MAX_TAG, MAX_TERMS,
    MAX_TEXT, MAX_TIME_ZONE, MAX_TOKEN_DAYS, MAX_TOKEN_USES, MAX_TOKENS_PER_VIRTUAL_ACCOUNT, MAX_TOLERATED,
    MAX_USAGE_DAYS, MAX_USAGE_RECORDS, MAX_USER_SCOPE, MAX_USERS, MAX_VENDORS, MAX_VERSION_NUMBERS,
    MAX_VIRTUAL_ACCOUNTS, MAX_WAITERS, MEMBERS_PER_COMMAND, MIN_PASSWORD_BYTES, MIN_TOKEN_DAYS, Millis, OUTLOOK,
    OVERDUE_PER_APPLY, Outcome, PARALLEL_STARTS, PLACE_SECONDS, RENEW_IN_COMPLIANCE, RENEW_OUT_OF_COMPLIANCE,
    RENEWAL_GAP, REPORT_DAYS, REQUEST_MEMORY, RESEALED_PER_COMMAND, RESERVED_ACTORS, RESTORE_MARK_SHIFT, RESTORED_IDS,
    RESTORED_LISTS, RESTORED_TERMS, RESUME_GRACE, REVOCATION_LIST_LIFE, REVOCATION_LIST_PERIOD, REVOKED_BLOCK,
    REVOKED_BLOCKS_PER_APPLY, Rare, Reason, Refusal, RefusedLicense, Registered, SEAT_USERS_PER_DAY,
    SERVER_CERTIFICATE_EXPIRING, SERVER_CERTIFICATE_RENEWAL, SESSION_IDLE, SESSION_LIFE, SESSION_TOUCH,
    SESSIONS_PER_APPLY, SHORTAGE_GROWTH, SYNC_DROPPED, SYNC_DUE, SYNC_RECORD_BYTES, TOKEN_DAYS, TOKEN_USES, TokenId,
    VendorId, VirtualAccountId,
};
pub use certificates::{
    BrowserCertificate, ClusterCa, CurrentCertificate, ServerCertificate, ServerKey, ServerNames, SignedCertificate,
    WantedCertificate,
};
pub use command::{
    Access, Command, Entitlement, InstanceAction, NewEvent, Proofs, Report, Request, RequestId, Sender, Silent, Stamp,
    UserChange,
};
pub use demand::{
    DemandBlock, DemandEntry, DemandKind, DemandTotals, DenialOutcome, DenialReason, DenialRecord, Requester,
    Requirement, SentAdvice, Shortfall, UnmetDemand, VendorAdvice, workload,
};
pub use dispatch::{AuditEntry, BACKUP_SAVED, CLUSTER_OPERATION, DRILL_PASSED, UPKEEP};
pub use history::{Deleted, DeletedKind, HistoryGap, Topic, is_person};
pub use metering::{Delivery, Reporter, Stage, UsageRecord};
pub use pools::{Billing, License, Loan, Pool, SeatRule, SeatRules, Term, UsageDay, UsageHistory, UsageTotal};
pub use previews::{AffectedProduct, Allowance, EntitlementChange, Explanation, Finding, Hindrance, Inquiry};
pub use products::{
    Chain, Claim, Device, Duplicate, Holder, IdCertificate, Instance, LastAnswer, LastRequest, Link, OverUsed,
    Readmitted, Revocation, RevocationList, RevocationReason, RevokedBlock, Seat, Token, TokenRejection, Udi,
    Unreturned,
};
pub use queue::{IdleSeat, PastWait, SeatUse, SeparateWait, WaitPart, Waiter};
pub use rotation::{Resealed, SealedPlace, Sealing, SealingKeyId};
pub use secrets::{BatchAuth, Seal, Sealed, is_genuine};
pub use server::{Marks, Member, Meta, RequestRecord, Retirement, RoleChange, Settings};
pub use state::{Changes, InstanceChange, Record, RecordKey, State};
pub use synchronization::{
    Conversion, ConversionStatus, Receipts, Schedule, ServerRequest, SyncOutstanding, SyncState, Verdict, short_name,
};
pub use terms::{Copies, CountedBy, Meter, OverUse, Period, Policy, Versions, next_change, quantity_at};
pub use version::DATA_VERSION;
