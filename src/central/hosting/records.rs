//! What central stores and shows about hosting.

use crate::refusal::{Result, invalid, refused};
use crate::settings::load_sealer;
use crate::store::{
    AccountRecord, CentralEvent, Change, HostedConnection, HostingCluster, PendingDelivery, Snapshot, VirtualAccount,
};
use documents::RefusalReason;
use license::{MAX_ACCOUNTS, Millis, warning};
use pki::ca;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

/// With ten new trials a day, this leaves the vendor almost three weeks.
const NEARLY_FULL: usize = MAX_ACCOUNTS * 8 / 10;

/// How central reaches the hosting cluster.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ClusterAccess {
    /// The nodes, as in `https://10.0.0.5:7440`. Central uses the first one that answers.
    pub endpoints: Vec<String>,
    /// The certificate and the key of an admin identity, as PEM. Central never shows them again.
    pub identity: String,
    /// The certificate of the cluster CA, as PEM.
    pub cluster_ca: String,
}

impl ClusterAccess {
    /// `endpoints` are separated by commas.
    #[must_use]
    pub fn new(endpoints: &str, identity: String, cluster_ca: String) -> Self {
        let endpoints = endpoints.split(',').map(str::trim).filter(|text| !text.is_empty()).map(str::to_owned);
        Self { endpoints: endpoints.collect(), identity, cluster_ca }
    }
}

impl fmt::Debug for ClusterAccess {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "ClusterAccess({:?})", self.endpoints)
    }
}

/// The state of hosting.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Hosting {
    /// The nodes of the hosting cluster. Empty if central has none.
    pub endpoints: Vec<String>,
    pub identity_expires: Option<Millis>,
    /// How many virtual accounts the cluster serves.
    pub accounts: u64,
    /// The changes that the cluster has not received yet.
    pub pending: Vec<Undelivered>,
    /// What needs an operator, as sentences.
    pub warnings: Vec<String>,
}

/// A hosted virtual account whose last change has not reached the cluster.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Undelivered {
    pub smart_account: String,
    pub virtual_account: String,
    pub since: Millis,
    /// Why the last attempt has failed. Central keeps trying.
    pub failure: Option<String>,
}

/// A customer on the hosting cluster.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct Hosted {
    /// The secret connection string for the customer's products. It has no expiry date.
    pub connection: String,
    /// The environment variable from which products read it, as in `LICRAFT_CONNECTION`.
    pub variable: String,
    pub smart_account: String,
    pub virtual_account: String,
    /// The name of the account on the cluster.
    pub account: String,
}

impl fmt::Debug for Hosted {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Hosted({})", self.account)
    }
}

pub fn hosting_cluster(snapshot: &Snapshot) -> Result<Option<HostingCluster>> {
    Ok(snapshot.get(HostingCluster::KEY)?)
}

pub(super) fn required_cluster(snapshot: &Snapshot) -> Result<HostingCluster> {
    let message = "central has no hosting cluster; set one with `licraft central hosting set`";
    hosting_cluster(snapshot)?.ok_or_else(|| refused(RefusalReason::InUse, message))
}

pub fn cluster_access(snapshot: &Snapshot) -> Result<ClusterAccess> {
    let HostingCluster { endpoints, cluster_ca, identity, .. } = required_cluster(snapshot)?;
    let identity = load_sealer(snapshot)?.open(HostingCluster::CONTEXT, &identity)?;
    Ok(ClusterAccess { endpoints, identity: String::from_utf8_lossy(&identity).into_owned(), cluster_ca })
}

pub(super) fn open_accounts(snapshot: &Snapshot, server: Option<&String>) -> Result<Vec<AccountRecord>> {
    let Some(server) = server else { return Ok(Vec::new()) };
    let mut accounts = snapshot.scan::<AccountRecord>(&["account", server])?;
    accounts.retain(|account| account.closed.is_none());
    Ok(accounts)
}

pub fn pending_deliveries(snapshot: &Snapshot) -> Result<Vec<PendingDelivery>> {
    Ok(snapshot.scan(&[PendingDelivery::TABLE])?)
}

pub fn show_hosting(snapshot: &Snapshot) -> Result<Hosting> {
    let Some(cluster) = hosting_cluster(snapshot)? else { return Ok(Hosting::default()) };
    let mut pending = Vec::new();
    for PendingDelivery { virtual_account_id, since, failure, .. } in pending_deliveries(snapshot)? {
        if let Some(VirtualAccount { smart_account, name, .. }) = snapshot.virtual_account_by_id(virtual_account_id)? {
            pending.push(Undelivered { smart_account, virtual_account: name, since, failure });
        }
    }
    let mut warnings = Vec::new();
    if warning::severity(cluster.identity_starts..cluster.identity_ends, snapshot.now).is_some() {
        warnings.push(format!(
            "The admin identity for the hosting cluster is valid until {}. Give central a new one.",
            cluster.identity_ends.day()
        ));
    }
    let failing = pending.iter().filter(|one| one.failure.is_some()).count();
    if failing > 0 {
        let accounts = web::view::counted(failing, "virtual account", "virtual accounts");
        warnings.push(format!("The hosting cluster has not received the changes of {accounts}. Central keeps trying."));
    }
    let accounts = open_accounts(snapshot, cluster.server.as_ref())?.len();
    if accounts >= NEARLY_FULL {
        warnings.push(format!(
            "The hosting cluster has {accounts} of at most {MAX_ACCOUNTS} accounts, and then refuses new customers. To \
             remove those whose licenses have ended, run `licraft central hosting stop --ended`."
        ));
    }
    Ok(Hosting {
        accounts: accounts as u64,
        endpoints: cluster.endpoints,
        identity_expires: Some(cluster.identity_ends),
        pending,
        warnings,
    })
}

/// The caller has checked `access`. `server` is the cluster's ID, if it has an account.
pub fn save_cluster(
    snapshot: &Snapshot,
    access: &ClusterAccess,
    server: Option<String>,
    change: &mut Change,
) -> Result<String> {
    let identity = pki::bundle::identity(access.identity.as_bytes(), None, "")
        .map_err(|error| invalid("identity", error.to_string()))?;
    let certificate = identity.chain.first().ok_or_else(|| invalid("identity", "it has no certificate"))?;
    // Only the certificates, because the file may also contain a key.
    let authorities = pki::bundle::certificates(access.cluster_ca.as_bytes())
        .map_err(|error| invalid("cluster_ca", error.to_string()))?;
    let cluster = HostingCluster {
        endpoints: access.endpoints.clone(),
        cluster_ca: ca::certificates_pem(authorities.iter().map(Vec::as_slice)),
        identity: load_sealer(snapshot)?.seal(HostingCluster::CONTEXT, access.identity.as_bytes()),
        identity_starts: ca::not_before(certificate)?,
        identity_ends: ca::not_after(certificate)?,
        server,
    };
    // Its accounts may have missed sales while central could not call it.
    if hosting_cluster(snapshot)?.and_then(|before| before.server) != cluster.server {
        for account in open_accounts(snapshot, cluster.server.as_ref())? {
            change.redeliver(&snapshot.virtual_account(&account.smart_account, &account.virtual_account)?);
        }
    }
    change.batch.put(HostingCluster::KEY, &cluster);
    let nodes = cluster.endpoints.join(", ");
    change.audit("hosting-set", &nodes);
    Ok(format!(
        "Central hosts customers on {nodes}. Its admin identity is valid until {}.",
        cluster.identity_ends.day()
    ))
}

/// Replaces the cluster CA `old` with `new`. Both are PEM.
pub fn replace_cluster_ca(snapshot: &Snapshot, old: &str, new: String, change: &mut Change) -> Result<()> {
    // An operator may have removed the cluster, or set another one, since central asked for its CA.
    if let Some(cluster) = hosting_cluster(snapshot)?
        && cluster.cluster_ca == old
    {
        change.audit("hosting-ca-changed", &cluster.endpoints.join(", "));
        change.batch.put(HostingCluster::KEY, &HostingCluster { cluster_ca: new, ..cluster });
    }
    Ok(())
}

pub fn remove_cluster(snapshot: &Snapshot, change: &mut Change) -> Result<String> {
    let cluster = required_cluster(snapshot)?;
    for table in [PendingDelivery::TABLE, HostedConnection::TABLE] {
        snapshot.keys(&[table])?.iter().for_each(|key| change.batch.remove(key));
    }
    change.batch.remove(HostingCluster::KEY);
    change.audit("hosting-remove", &cluster.endpoints.join(", "));
    Ok("Central no longer calls the hosting cluster. Its accounts stay, and synchronize daily. Revoke central's admin \
        identity on the cluster."
        .into())
}

/// The token of a virtual account, with the text of its connection string if that is stored.
pub fn hosted_connection(
    snapshot: &Snapshot,
    account: &VirtualAccount,
) -> Result<Option<(HostedConnection, Option<String>)>> {
    let stored = snapshot.get::<HostedConnection>(&HostedConnection::key(account.id))?;
    let Some(stored) = stored.filter(|stored| account.bound.as_ref() == Some(&stored.binding)) else { return Ok(None) };
    let Some(sealed) = &stored.connection else { return Ok(Some((stored, None))) };
    let text = load_sealer(snapshot)?.open(HostedConnection::CONTEXT, sealed)?;
    Ok(Some((stored, Some(String::from_utf8_lossy(&text).into_owned()))))
}

/// Records that the cluster serves this virtual account, and hands out the connection string of this token.
pub fn save_connection(
    snapshot: &Snapshot,
    virtual_account_id: u64,
    (token_id, hosted): (u64, &Hosted),
    keeps_string: bool,
    change: &mut Change,
) -> Result<()> {
    let gone = || refused(RefusalReason::InUse, "the virtual account has changed meanwhile; repeat the request");
    let account = snapshot.virtual_account_by_id(virtual_account_id)?.ok_or_else(gone)?;
    let binding = account.bound.clone().filter(|bound| bound.account == hosted.account).ok_or_else(gone)?;
    let cluster = required_cluster(snapshot)?;
    if cluster.server.is_none() {
        change.batch.put(HostingCluster::KEY, &HostingCluster { server: Some(binding.server.clone()), ..cluster });
        // Until now, a sale did not count as one for the cluster.
        change.redeliver(&account);
    }
    let sealer = load_sealer(snapshot)?;
    let connection = keeps_string.then(|| sealer.seal(HostedConnection::CONTEXT, hosted.connection.as_bytes()));
    let stored = HostedConnection { binding, token_id, connection, variable: hosted.variable.clone() };
    change.batch.put(&HostedConnection::key(account.id), &stored);
    change.audit("hosting-add", &format!("{}/{}: token {token_id}", account.smart_account, account.name));
    Ok(())
}

/// The account on the cluster that must synchronize. `None` if the virtual account is no longer hosted.
pub fn recipient(snapshot: &Snapshot, virtual_account_id: u64) -> Result<Option<AccountRecord>> {
    let bound = snapshot.virtual_account_by_id(virtual_account_id)?.and_then(|account| account.bound);
    match (bound, hosting_cluster(snapshot)?) {
        (Some(bound), Some(cluster)) if cluster.hosts(&bound) => snapshot.account(&bound.server, &bound.account),
        _ => Ok(None),
    }
}

/// Stores the result of an attempt. Returns whether the cluster is up to date.
pub fn record_delivery(
    snapshot: &Snapshot,
    virtual_account_id: u64,
    failure: Option<String>,
    change: &mut Change,
) -> Result<bool> {
    let key = PendingDelivery::key(virtual_account_id);
    let Some(pending) = snapshot.get::<PendingDelivery>(&key)? else { return Ok(true) };
    // After a success with the outdated response, another change has come, or the cluster has repeated a request.
    let lacks_change = |account: &AccountRecord| failure.is_some() || account.line.response == pending.outdated;
    let Some(account) = recipient(snapshot, virtual_account_id)?.filter(lacks_change) else {
        change.batch.remove(&key);
        return Ok(true);
    };
    if let (Some(why), None) = (&failure, &pending.failure) {
        let (smart, va) = (&account.smart_account, &account.virtual_account);
        let message = format!("A change of {smart}/{va} has not reached the hosting cluster: {why}");
        change.announce(CentralEvent { message, ..CentralEvent::about("hosting-failed", smart, Some(va)) });
    }
    if failure != pending.failure {
        change.batch.put(&key, &PendingDelivery { failure, ..pending });
    }
    Ok(false)
}
