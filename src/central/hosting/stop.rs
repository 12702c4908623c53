//! Which hosted customers no longer need their account, and what central forgets when it stops hosting one.

use super::records::{open_accounts, required_cluster};
use crate::refusal::{Result, refused};
use crate::sales::book_of;
use crate::servers::{Site, release_account};
use crate::store::{AccountRecord, Binding, Change, HostedConnection, PendingDelivery, Snapshot, VirtualAccount};
use documents::RefusalReason;
use license::{Millis, Term};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Deletes a customer's account on the hosting cluster, with its products and tokens.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StopHosting {
    /// The customer's external ID or name.
    pub customer: Option<String>,
    /// Without `customer`: the customer's name.
    pub customer_name: Option<String>,
    /// Needed only if the customer has several.
    pub virtual_account: Option<String>,
    /// Stops even if the customer's licenses have not ended, as for a move to their own server.
    #[serde(default)]
    pub force: bool,
}

impl StopHosting {
    #[must_use]
    pub fn new(site: Site, force: bool) -> Self {
        let Site { customer, customer_name, virtual_account } = site;
        Self { customer, customer_name, virtual_account, force }
    }

    pub(crate) fn site(&self) -> Site {
        let Self { customer, customer_name, virtual_account, .. } = self.clone();
        Site { customer, customer_name, virtual_account }
    }
}

/// A hosted virtual account whose licenses and grace periods have all ended.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EndedTenant {
    pub smart_account: String,
    pub virtual_account: String,
    /// When its last product stopped.
    pub ended: Millis,
}

/// How far the licenses of a virtual account reach.
enum Coverage {
    /// Nothing was ever sold to it.
    Nothing,
    /// A license is valid, in its grace period, still to come, or only suspended.
    Lasts,
    Ended(Millis),
}

fn coverage(snapshot: &Snapshot, site: VirtualAccount) -> Result<Coverage> {
    let book = book_of(snapshot, site)?;
    let licenses = book.licenses(snapshot.now);
    let term_ends = book.term_ends(&licenses, snapshot.now);
    let mut last_stop = None;
    for license in &licenses {
        let ends = term_ends.get(&license.tag).map(Vec::as_slice).unwrap_or_default();
        if ends.iter().any(|end| end.is_suspended) {
            return Ok(Coverage::Lasts);
        }
        for term in &license.terms {
            match Term::from(term).stop(ends, license.policy.grace()) {
                Some(stop) if stop <= snapshot.now => last_stop = last_stop.max(Some(stop)),
                _ => return Ok(Coverage::Lasts),
            }
        }
    }
    Ok(last_stop.map_or(Coverage::Nothing, Coverage::Ended))
}

/// The hosted virtual accounts whose licenses have ended, the earliest first.
pub fn ended_tenants(snapshot: &Snapshot) -> Result<Vec<EndedTenant>> {
    let mut tenants = Vec::new();
    for account in open_accounts(snapshot, required_cluster(snapshot)?.server.as_ref())? {
        let site = snapshot.virtual_account(&account.smart_account, &account.virtual_account)?;
        if let Coverage::Ended(ended) = coverage(snapshot, site)? {
            let AccountRecord { smart_account, virtual_account, .. } = account;
            tenants.push(EndedTenant { smart_account, virtual_account, ended });
        }
    }
    tenants.sort_by_key(|tenant| tenant.ended);
    Ok(tenants)
}

pub fn has_licenses(snapshot: &Snapshot, site: VirtualAccount) -> Result<bool> {
    Ok(matches!(coverage(snapshot, site)?, Coverage::Lasts))
}

/// The account on the cluster that the request may delete. `None` if the virtual account has no server.
pub fn stoppable_account(snapshot: &Snapshot, site: &VirtualAccount, force: bool) -> Result<Option<Binding>> {
    let Some(bound) = site.bound.clone() else { return Ok(None) };
    let name = format!("{}/{}", site.smart_account, site.name);
    if !required_cluster(snapshot)?.hosts(&bound) {
        return Err(refused(RefusalReason::InUse, format!("{name} is not hosted: it uses server {}", bound.server)));
    }
    if !force && has_licenses(snapshot, site.clone())? {
        let message = format!(
            "the licenses of {name} have not ended, and its products would stop. Cancel the subscription first, or \
             add `--force` (REST: `force`)"
        );
        return Err(refused(RefusalReason::InUse, message));
    }
    Ok(Some(bound))
}

/// Records that the cluster no longer has the account `deleted` of this virtual account.
pub fn forget_tenant(snapshot: &Snapshot, site: &VirtualAccount, deleted: &Binding, change: &mut Change) -> Result<()> {
    // The cluster has closed the account, unless it was already gone there.
    if snapshot.account(&deleted.server, &deleted.account)?.is_some_and(|account| account.closed.is_none()) {
        release_account(snapshot, &deleted.server, &deleted.account, change)?;
    }
    change.batch.remove(&HostedConnection::key(site.id));
    change.batch.remove(&PendingDelivery::key(site.id));
    change.audit("hosting-stop", &format!("{}/{}", site.smart_account, site.name));
    Ok(())
}
