//! The requests that call the hosting cluster. The cluster calls central back, so they hold no lock of the store.

use crate::api::{IdempotencyKey, Reply, Request};
use crate::caller::Caller;
use crate::hosting::{
    CODE_DAYS, Cluster, ClusterAccess, Hosted, StopHosting, Tenant, cluster_access, forget_tenant, hosted_connection,
    save_cluster, save_connection, stoppable_account,
};
use crate::public_url::vendor_string;
use crate::servers::{Site, add_code, is_held};
use crate::shared::Shared;
use crate::store::{Registration, VirtualAccount};
use documents::RefusalReason;
use net::{AdminError, Kind, Problem};

/// How many accounts may fail to synchronize before central gives up finding the cluster's ID.
const CANDIDATES: usize = 5;

/// Carries out `request` if it calls the cluster. The caller has checked the access.
pub async fn call_cluster(
    shared: &Shared,
    caller: &Caller,
    request: &Request,
    key: Option<IdempotencyKey>,
) -> Result<Option<Reply>, Problem> {
    Ok(Some(match request {
        Request::StopHosting(request) => stop(shared, caller, request.clone(), key).await?,
        Request::Host(site) => Reply::Hosted(host(shared, caller, site.clone()).await?),
        Request::SetHosting(access) => Reply::Done(set_cluster(shared, caller, access.clone()).await?),
        _ => return Ok(None),
    }))
}

/// The error with its cause and its next step, in one line.
pub(super) fn in_words(error: &AdminError) -> String {
    let why = if error.why.is_empty() { String::new() } else { format!(": {}", error.why) };
    let hint = if error.hint.is_empty() { String::new() } else { format!("; {}", error.hint) };
    format!("{}{why}{hint}", error.message)
}

/// The cluster's own status would mislead: its 403 or 404 is not about the caller of central.
pub(super) fn problem(error: AdminError) -> Problem {
    let detail = in_words(&error);
    match error.kind {
        Kind::Invalid | Kind::Denied if !error.field.is_empty() => {
            RefusalReason::Invalid.problem(detail).at(error.field)
        }
        Kind::Exists | Kind::Limit | Kind::NotEmpty => RefusalReason::InUse.problem(detail),
        _ => Problem::new(Kind::Unreachable, detail),
    }
}

pub(super) async fn open(access: &ClusterAccess) -> Result<Cluster, AdminError> {
    let identity = input::pem::stored(&access.identity);
    Cluster::open(&access.endpoints, identity.as_bytes(), &input::pem::stored(&access.cluster_ca)).await
}

async fn set_cluster(shared: &Shared, caller: &Caller, access: ClusterAccess) -> Result<String, Problem> {
    let vendor = shared.read(vendor_string).await?;
    let cluster = open(&access).await.map_err(problem)?;
    cluster.prepare(&vendor).await.map_err(problem)?;
    let server = find_server(shared, &cluster, &vendor.root).await?;
    shared.change(&caller.actor, move |snapshot, change| save_cluster(snapshot, &access, server, change)).await
}

/// The cluster's ID, if it has an account. Another server may have taken over an account's names, so only a successful
/// synchronization proves it.
async fn find_server(shared: &Shared, cluster: &Cluster, root: &[u8]) -> Result<Option<String>, Problem> {
    let vendor = cluster.own_vendor(root).await.map_err(problem)?;
    let accounts = cluster.accounts("", vendor.as_ref()).await.map_err(problem)?;
    let bindings = shared.read(move |snapshot| {
        let mut bindings = Vec::new();
        for account in accounts {
            let site = snapshot.get(&VirtualAccount::key(&account.smart_account, &account.virtual_account))?;
            let bound = site.and_then(|site: VirtualAccount| site.bound);
            bindings.extend(bound.filter(|bound| bound.account == account.name));
        }
        Ok(bindings)
    });
    let mut failure = None;
    for binding in bindings.await?.into_iter().take(CANDIDATES) {
        match cluster.synchronize(&binding.account).await {
            Ok(()) => return Ok(Some(binding.server)),
            Err(error) => failure = Some(problem(error)),
        }
    }
    failure.map_or(Ok(None), Err)
}

async fn host(shared: &Shared, caller: &Caller, site: Site) -> Result<Hosted, Problem> {
    let wanted = site.clone();
    let (access, id) = shared.read(move |snapshot| Ok((cluster_access(snapshot)?, wanted.find(snapshot)?.id))).await?;
    let cluster = open(&access).await.map_err(problem)?;
    // Two requests for one customer would create two accounts. No call of the cluster needs this lock.
    let _one_setup = shared.setups.lock("virtual account", id).await;
    let found = shared.read(move |snapshot| {
        let found = site.find(snapshot)?;
        let stored = hosted_connection(snapshot, &found)?;
        let tenant = Tenant {
            has_siblings: snapshot.keys(&["virtual-account", &found.smart_account])?.len() > 1,
            external_id: snapshot.smart_account(&found.smart_account)?.details.external_id,
            smart_account: found.smart_account,
            virtual_account: found.name,
            bound: found.bound,
            is_held: is_held(snapshot)?,
        };
        Ok((found.id, stored, tenant))
    });
    let (id, stored, tenant) = found.await?;
    let (smart, va) = (tenant.smart_account.clone(), tenant.virtual_account.clone());
    let new_code = async {
        let code = shared.change(&caller.actor, move |snapshot, change| {
            let (code, registration) = add_code(snapshot, (&smart, &va), CODE_DAYS, change)?;
            change.batch.put(&Registration::key(&code.name()), &Registration { is_for_hosting: true, ..registration });
            Ok(code)
        });
        code.await.map_err(|problem| AdminError::new(Kind::Limit, problem.detail))
    };
    let account = cluster.host(shared.service.keys().root(), &tenant, new_code).await.map_err(problem)?;
    let Tenant { smart_account, virtual_account, .. } = tenant;
    let hosted = |connection, variable| Hosted {
        connection,
        variable,
        smart_account,
        virtual_account,
        account: account.name.clone(),
    };
    if let Some((stored, stored_string)) = stored
        && let Some(token) = cluster.active_token(&account, stored.token_id).await.map_err(problem)?
        && let Some(connection) = token.connection.or(stored_string)
    {
        return Ok(hosted(connection, token.variable.unwrap_or(stored.variable)));
    }
    // A restore loses central's record of a token, but the customer's products still have its string.
    let (token_id, hosted, keeps_string) = match cluster.hosting_token(&account).await.map_err(problem)? {
        Some(token) => (token.id, hosted(token.connection().to_owned(), token.variable().to_owned()), false),
        None => {
            let token = cluster.create_token(&account).await.map_err(problem)?;
            let shown_again = cluster.active_token(&account, token.id).await.map_err(problem)?;
            let keeps_string = shown_again.is_none_or(|token| token.connection.is_none());
            (token.id, hosted(token.connection, token.variable), keeps_string)
        }
    };
    let saved = shared.change(&caller.actor, move |snapshot, change| {
        save_connection(snapshot, id, (token_id, &hosted), keeps_string, change).map(|()| hosted)
    });
    saved.await
}

async fn stop(
    shared: &Shared,
    caller: &Caller,
    request: StopHosting,
    key: Option<IdempotencyKey>,
) -> Result<Reply, Problem> {
    let wanted = request.site();
    let (access, id) = shared.read(move |snapshot| Ok((cluster_access(snapshot)?, wanted.find(snapshot)?.id))).await?;
    let _one_setup = shared.setups.lock("virtual account", id).await;
    let found = shared.read(move |snapshot| {
        let site = request.site().find(snapshot)?;
        Ok((stoppable_account(snapshot, &site, request.force)?, site))
    });
    let (account, site) = found.await?;
    let name = format!("{}/{}", site.smart_account, site.name);
    let Some(account) = account else { return Ok(format!("{name} is not hosted, so nothing was changed.").into()) };
    open(&access).await.map_err(problem)?.delete(&account.account).await.map_err(problem)?;
    let reply = Reply::Done(format!("{name} is no longer hosted. Central keeps the customer and its orders."));
    let forgotten = shared.change(&caller.actor, move |snapshot, change| {
        forget_tenant(snapshot, &site, &account, change)?;
        // From this commit on, the customer can get a new account, which a retry must not delete.
        if let Some(key) = key {
            key.keep(snapshot, &reply, change)?;
        }
        Ok(reply)
    });
    forgotten.await
}
