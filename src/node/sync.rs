//! The connections to the centrals. Each is created again when its vendor root or the way there changes.

use calls::Imported;
use connectors::Outgoing;
use ledger::Ledger;
use license::{AccountId, Sealed, Settings, VendorId};
use machine::Clock;
use net::{AdminError, Kind};
use parking_lot::Mutex;
use pki::seal::Sealer;
use raft::{Pace, Replica, Role};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;
use upstream::{Asked, Locks, SyncService, Upstream, UpstreamError, VendorRoot};

/// The vendor root (PEM), the proxy, its encrypted login, [`Outgoing::SETTINGS`], and central's encrypted login.
type Way = (String, String, Option<Sealed>, [Option<String>; 2], Option<Sealed>);

/// Keeps one [`Upstream`] for each vendor, with its present root and proxy.
pub struct UpstreamKeeper {
    ledger: Arc<dyn Ledger>,
    sealer: Sealer,
    clock: Clock,
    current: Mutex<BTreeMap<VendorId, (Way, Arc<Upstream>)>>,
    locks: Arc<Locks>,
}

impl UpstreamKeeper {
    #[must_use]
    pub fn new(ledger: Arc<dyn Ledger>, sealer: Sealer, clock: Clock) -> Self {
        Self { ledger, sealer, clock, current: Mutex::default(), locks: Arc::default() }
    }

    fn of_account(&self, id: AccountId) -> Result<Arc<Upstream>, AdminError> {
        let vendor = self.ledger.state().account(id).map(|account| account.vendor);
        self.of_vendor(vendor.ok_or_else(|| failed("found", UpstreamError::AccountUnknown(id)))?)
    }

    fn of_vendor(&self, id: VendorId) -> Result<Arc<Upstream>, AdminError> {
        let state = self.ledger.state();
        let Settings { proxy, proxy_login, named, secrets, .. } = state.settings();
        let Some(pem) = state.vendor(id).map(|vendor| vendor.root) else {
            return Err(AdminError::new(Kind::State, "no vendor root was imported, so central cannot be trusted")
                .hint("enter your vendor's invitation")
                .with("connect"));
        };
        let outgoing = Outgoing::SETTINGS.map(|key| named.get(key).cloned());
        let login = state.vendor(id).and_then(|vendor| secrets.get(&connectors::login::central_key(vendor.url)));
        let way = (pem.to_owned(), proxy.clone(), proxy_login.clone(), outgoing, login.cloned());
        let mut current = self.current.lock();
        if let Some((known, upstream)) = current.get(&id)
            && *known == way
        {
            return Ok(upstream.clone());
        }
        let root = if pem.is_empty() { Ok(VendorRoot::awaited()) } else { VendorRoot::from_pem(pem.as_bytes()) };
        let upstream = self.with_root(id, root.map_err(|error| unusable(&error))?)?;
        current.insert(id, (way, upstream.clone()));
        Ok(upstream)
    }

    fn with_root(&self, id: VendorId, root: VendorRoot) -> Result<Arc<Upstream>, AdminError> {
        let upstream = Upstream::new(self.ledger.clone(), self.sealer.clone(), root, self.clock.clone());
        Ok(Arc::new(upstream.map_err(|error| unusable(&error))?.for_vendor(id, self.locks.clone())))
    }

    /// The account that a response names, and the connection that can check it.
    fn of_response(&self, response: &[u8]) -> Result<(AccountId, Arc<Upstream>), AdminError> {
        let state = self.ledger.state();
        let account = Upstream::addressee(&state, response).map_err(not_imported)?;
        let vendor = state.account(account).and_then(|account| state.vendor(account.vendor));
        let upstream = match vendor.and_then(|vendor| Some((vendor.id, vendor.awaited_root?))) {
            Some((id, hash)) => self.with_root(id, Upstream::offered_root(response, &hash).map_err(not_imported)?)?,
            None => self.of_account(account)?,
        };
        Ok((account, upstream))
    }

    /// Runs a synchronization service for each vendor, so that none waits for another. While this node is active, it
    /// also requests a new certificate for products when their names have changed.
    pub async fn run(&self, replica: &Replica) {
        let active = watch::Sender::new(false);
        let mut running: BTreeMap<VendorId, (Arc<Upstream>, AbortOnDropHandle<()>)> = BTreeMap::new();
        let mut changes = replica.changes(Pace::Slow);
        let mut roles = replica.roles();
        loop {
            let serves = roles.borrow_and_update().role == Role::Active;
            active.send_if_modified(|active| std::mem::replace(active, serves) != serves);
            let vendors: Vec<_> = self.ledger.state().vendors().map(|vendor| vendor.id).collect();
            self.current.lock().retain(|id, _| vendors.contains(id));
            running.retain(|id, _| vendors.contains(id));
            for id in vendors {
                if let Ok(upstream) = self.of_vendor(id)
                    && running.get(&id).is_none_or(|(known, _)| !Arc::ptr_eq(known, &upstream))
                {
                    let service = SyncService::new(upstream.clone(), active.subscribe());
                    running.insert(id, (upstream, AbortOnDropHandle::new(tokio::spawn(service.run()))));
                }
            }
            if let Some((upstream, _)) = running.values().next().filter(|_| serves)
                && let Err(error) = upstream.renew_certificate().await
            {
                tracing::warn!(%error, "a new certificate could not be requested; trying again");
            }
            tokio::select! {
                () = changes.next() => {}
                Ok(()) = roles.changed() => {}
            }
        }
    }

    pub async fn synchronize(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        if self.ledger.state().account(account).is_some_and(|a| a.status == license::AccountStatus::Approved) {
            return self.of_account(account)?.register(account, actor).await.map_err(not_registered);
        }
        self.of_account(account)?.synchronize(account, actor).await.map(drop).map_err(|e| failed("synchronized", e))
    }

    /// # Errors
    /// See [`UpstreamError`]. The closing request then stays outstanding, and can be sent as a file.
    pub async fn close(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        let name = self.ledger.state().account(account).map(|a| a.name.clone()).unwrap_or_default();
        self.of_account(account)?.close(account, actor).await.map_err(|e| {
            let what = format!("account {name:?} is not deleted yet: central has not confirmed that it is closed");
            let word = input::shell::word(&name);
            not_exchanged(&what, e).at("without_central").hint(format!(
                "wait until central answers, then repeat the command. On an air-gapped server, exchange files first \
                 (`licraft sync export-request FILE --account {word}`, then `licraft sync import-response`). If \
                 central no longer exists, or has released the account, add --without-central"
            ))
        })
    }

    pub async fn export(&self, account: AccountId, actor: &str) -> Result<Asked, AdminError> {
        self.of_account(account)?.request(account, actor).await.map_err(|e| not_exchanged("nothing was exported", e))
    }

    /// Applies a response from central. With `dry_run`, only returns the changes.
    ///
    /// # Errors
    /// See [`UpstreamError`]. Then nothing has changed.
    pub async fn import(&self, response: &[u8], dry_run: bool, actor: &str) -> Result<Imported, AdminError> {
        let (_, upstream) = self.of_response(response)?;
        let (account, changes) = upstream.import(response, dry_run, actor).await.map_err(not_imported)?;
        Ok(Imported { account, changes })
    }

    pub(crate) fn later_changes(&self, response: &[u8]) -> Result<Vec<upstream::LaterChange>, AdminError> {
        let (account, upstream) = self.of_response(response)?;
        upstream.later_changes(account, response).map_err(not_imported)
    }

    /// # Errors
    /// See [`UpstreamError`]. It is no error if central is not set or cannot be reached. Then the account stays
    /// approved, and is registered later, over the network or with files.
    pub async fn approve(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        match self.of_account(account)?.approve_account(account, actor).await {
            Err(UpstreamError::NoCentral) => Ok(()),
            Err(error) if error.may_pass() => {
                tracing::warn!(%error, account = account.0, "central did not answer; the registration is tried again");
                Ok(())
            }
            other => other.map_err(not_registered),
        }
    }

    pub(crate) async fn approve_locally(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        self.of_account(account)?.approve_locally(account, actor).await.map_err(|e| failed("approved", e))
    }
}

fn unusable(error: &impl ToString) -> AdminError {
    AdminError::new(Kind::Internal, "central cannot be reached").because(error.to_string())
}

fn not_registered(error: UpstreamError) -> AdminError {
    let refused = matches!(&error, UpstreamError::Link(link) if !link.may_pass());
    let error = failed("registered with central", error);
    if refused { error.hint("correct the code or the names").with("account correct") } else { error }
}

fn failed(what: &str, error: UpstreamError) -> AdminError {
    not_exchanged(&format!("the account was not {what}"), error)
}

fn not_exchanged(what: &str, error: UpstreamError) -> AdminError {
    let kind = match &error {
        UpstreamError::AccountUnknown(_) => Kind::NotFound,
        UpstreamError::Status { .. } | UpstreamError::NoCentral => Kind::State,
        UpstreamError::Propose(inner) => return inner.clone().into(),
        UpstreamError::Link(link) if link.may_pass() => Kind::Unreachable,
        UpstreamError::Response(_) => Kind::Invalid,
        _ => Kind::State,
    };
    let failure = AdminError::new(kind, what).because(error.to_string());
    if matches!(error, UpstreamError::NoCentral) {
        return failure.hint(
            "write a request file with `licraft sync export-request FILE`, send it to the vendor, and load the response \
             with `licraft sync import-response FILE`. To use the network, run `licraft vendor set VENDOR --url URL`",
        );
    }
    match error.refused_field() {
        Some(field) => failure.at(field).refused_by_central(),
        None => failure,
    }
}

fn not_imported(error: UpstreamError) -> AdminError {
    not_exchanged("the response was not imported, and nothing has changed", error)
}
