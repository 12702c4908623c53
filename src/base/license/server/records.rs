//! The server as a whole: its counters, settings and members.

use crate::basics::{Digest32, InstanceId, LICENSES_EXPIRING_DAYS, MIN_PASSWORD_BYTES, Millis, Outcome};
use crate::secrets::Sealed;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Counters and facts about the whole cluster, in one record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meta {
    /// The newest applied stamp. This is the state time.
    pub now: Millis,
    /// The highest used id. All kinds of ids share one counter.
    pub last_id: u64,
    /// The oldest and newest events in their ring.
    pub first_event: u64,
    pub last_event: u64,
    /// The incarnation of this server, which increases at teardown, promote and restore. Requests to central contain
    /// it. Its bits from [`crate::RESTORE_MARK_SHIFT`] are the random mark of the last restore, or 0. Central does not
    /// automatically accept another mark.
    pub incarnation: u64,
    /// The state time at which this incarnation started. It distinguishes two servers with the same incarnation.
    pub incarnation_since: Millis,
    /// The random 128-bit id of the server, as hex. All nodes have the same id, also after a failover.
    pub server_uid: String,
    /// Term, node and number of the last batch of commands. The next one must be higher.
    pub last_batch: (u64, u64, u64),
    /// When licenses were available again after an outage. Nothing expires within 24 hours.
    pub resumed_at: Millis,
    /// The oldest and newest audit entries in their ring, and the hash of the newest one.
    pub first_audit: u64,
    pub last_audit: u64,
    pub audit_head: Digest32,
    /// For each restore, the range of ids that the original server may have used after the backup: above the first
    /// number, up to the second one. Only the newest [`crate::MAX_RESTORES_KEPT`].
    pub lost_ids: Vec<(u64, u64)>,
    /// While the clock is in doubt: how far the leader's wall clock is ahead of the state time. Otherwise 0.
    pub clock_ahead: u64,
    /// The time for everything that expires. It is the state time, but stands still while the clock is in doubt.
    pub expiry: Millis,
    /// There is a new leader that has not resumed service yet.
    pub resuming: bool,
    /// The last time before the outage that ended with the newest resumption.
    pub left_at: Millis,
    /// How far instances were marked as failed.
    pub marks: Marks,
    /// The number of the newest cleared alert.
    pub last_past_alert: u64,
    /// The last change by a product or a user.
    pub changed: Millis,
    /// The keys of the data nodes are not safe any more, and must be replaced.
    pub new_keys: bool,
    /// See [`State::data_version`].
    pub data_version: u64,
    /// When data was lost, so that the holders of seats were no longer known.
    pub seats_forgotten: Millis,
    /// The longest lease of these seats, in seconds, that was longer than their policy says.
    pub forgotten_lease: u64,
    /// Until when events were lost before data version 4, without a [`HistoryGap`].
    pub events_lost: Option<Millis>,
    /// When data version 4 began. Older answers did not follow the terms.
    pub orders_since: Millis,
}

/// How far instances were marked as failed to connect or to renew, in the order of their days.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    /// By the day of the release, for instances that did not connect and whose authorization has expired.
    pub silent: (u64, InstanceId),
    pub lapsed: (u64, InstanceId),
    /// By the day on which the ID certificate expires.
    pub certificates: (u64, InstanceId),
}

/// Replicated settings (`licraft settings`). Times are in milliseconds unless the name has another unit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The host common name of the certificate for products: the virtual address or an FQDN. Empty before deploy.
    pub host_common_name: String,
    /// The virtual addresses, with the preferred one first. Empty in stand-alone mode.
    pub vip: Vec<String>,
    /// The base URL of central. Empty if only files are used.
    pub central_url: String,
    /// The vendor root certificate (PEM), which is imported from a file. Empty before.
    pub vendor_root: String,
    /// The minimum length of passwords.
    pub min_password_bytes: u64,
    /// How many days before the end of a term an alert is raised.
    pub licenses_expiring_days: u64,
    /// The URL of the HTTP proxy for central, without name and password. Empty without a proxy.
    pub proxy: String,
    /// `NAME:PASSWORD` for this proxy (RFC 7617), encrypted. `None` if it needs none.
    pub proxy_login: Option<Sealed>,
    /// Shown before and after the sign-in. Can be empty.
    pub message_of_the_day: String,
    /// Settings that no licensing rule reads, by name. Those with their default are left out.
    pub named: BTreeMap<String, String>,
    /// The same for passwords.
    pub secrets: BTreeMap<String, Sealed>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            host_common_name: String::new(),
            vip: Vec::new(),
            central_url: String::new(),
            vendor_root: String::new(),
            min_password_bytes: MIN_PASSWORD_BYTES,
            licenses_expiring_days: LICENSES_EXPIRING_DAYS,
            proxy: String::new(),
            proxy_login: None,
            message_of_the_day: String::new(),
            named: BTreeMap::new(),
            secrets: BTreeMap::new(),
        }
    }
}

impl Settings {
    /// The purpose for which [`Settings::proxy_login`] is encrypted.
    pub const PROXY_LOGIN_CONTEXT: &str = "proxy login";
    /// The same for [`Settings::secrets`].
    pub const SECRET_CONTEXT: &str = "secret setting";
    /// The key of [`Self::names`] in [`Settings::named`].
    pub const NAMES: &str = "names";

    /// The names from `ha deploy --name`, each as in a URL: `HOST` or `HOST:PORT`.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.named.get(Self::NAMES).into_iter().flat_map(|names| names.split(',')).map(str::to_owned).collect()
    }

    /// One of [`Self::names`] as in a certificate: without port and brackets.
    #[must_use]
    pub fn host_of(name: &str) -> &str {
        let (name, end) = name.strip_prefix('[').map_or((name, ':'), |name| (name, ']'));
        name.split_once(end).map_or(name, |(host, _)| host)
    }

    /// What leads to whichever node is active: the virtual addresses, then the hosts of [`Self::names`].
    #[must_use]
    pub fn shared_hosts(&self) -> Vec<String> {
        self.vip.iter().cloned().chain(self.names().iter().map(|name| Self::host_of(name).to_owned())).collect()
    }

    /// How long before the end of a term an alert is raised.
    pub(crate) const fn licenses_expiring(&self) -> u64 {
        self.licenses_expiring_days * Millis::DAY
    }
}

/// A member of the cluster: a node that may connect, and the node id in its certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The Raft node id, which is never used again.
    pub node_id: u64,
    pub name: String,
    pub public_address: String,
    /// The host:port of the Raft listener.
    pub cluster_address: String,
    pub witness: bool,
    /// The hash of its key, which identifies the member: every data node, also a removed one, can make certificates.
    /// The key of a data node is replaced with all others.
    pub key_hash: Digest32,
    pub joined: Millis,
    /// `None` while it is a member.
    pub retired: Option<Retirement>,
}

/// The final removal of a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retirement {
    pub at: Millis,
    /// Who removed it; see [`Event::actor`].
    pub by: String,
}

impl Member {
    #[must_use]
    pub const fn is_retired(&self) -> bool {
        self.retired.is_some()
    }

    /// Whether one of these keys belongs to the member.
    #[must_use]
    pub fn is_known_by(&self, keys: &[Digest32]) -> bool {
        !self.is_retired() && keys.contains(&self.key_hash)
    }
}

/// A change of the active node, for `ha history`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoleChange {
    pub at: Millis,
    pub term: u64,
    pub node_id: u64,
    pub cause: String,
    /// Whether it was planned: an operator handed over or started the node.
    pub planned: bool,
    /// How long no node served before.
    pub gap_ms: u64,
}

/// An administrative request that was carried out, so that a repeated one has the same outcome.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestRecord {
    /// See [`RequestId`].
    pub key: u128,
    pub digest: Digest32,
    pub at: Millis,
    pub outcome: Outcome,
}
