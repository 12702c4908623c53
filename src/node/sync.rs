//! The connection to central. It is created again when the vendor root or the way there changes.

use calls::Imported;
use connectors::Outgoing;
use ledger::Ledger;
use license::{AccountId, Sealed, Settings};
use machine::Clock;
use net::{AdminError, Kind};
use parking_lot::Mutex;
use pki::seal::Sealer;
use raft::{Pace, Replica, Role};
use std::sync::Arc;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;
use upstream::{Asked, SyncService, Upstream, UpstreamError, VendorRoot};

/// The vendor root (PEM), the proxy, its encrypted login, and [`Outgoing::SETTINGS`].
type Way = (String, String, Option<Sealed>, [Option<String>; 2]);

/// Keeps one [`Upstream`] for the present vendor root and proxy.
pub struct UpstreamKeeper {
    ledger: Arc<dyn Ledger>,
    sealer: Sealer,
    clock: Clock,
    current: Mutex<Option<(Way, Arc<Upstream>)>>,
}

impl UpstreamKeeper {
    #[must_use]
    pub fn new(ledger: Arc<dyn Ledger>, sealer: Sealer, clock: Clock) -> Self {
        Self { ledger, sealer, clock, current: Mutex::new(None) }
    }

    /// # Errors
    /// When no vendor root was imported, or it cannot be used.
    pub fn get(&self) -> Result<Arc<Upstream>, AdminError> {
        let state = self.ledger.state();
        let Settings { vendor_root: pem, proxy, proxy_login, mut named, .. } = state.settings().clone();
        if pem.is_empty() {
            return Err(AdminError::new(Kind::State, "no vendor root was imported, so central cannot be trusted")
                .run("settings set vendor-root @FILE")
                .then(" with the file the vendor gave you"));
        }
        let way = (pem.clone(), proxy, proxy_login, Outgoing::SETTINGS.map(|key| named.remove(key)));
        let mut current = self.current.lock();
        if let Some((known, upstream)) = &*current
            && *known == way
        {
            return Ok(upstream.clone());
        }
        let made = VendorRoot::from_pem(pem.as_bytes()).map_err(UpstreamError::from).and_then(|root| {
            Upstream::new(self.ledger.clone(), self.sealer.clone(), root, self.clock.clone()).map(Arc::new)
        });
        let upstream =
            made.map_err(|e| AdminError::new(Kind::Internal, "central cannot be reached").because(e.to_string()))?;
        *current = Some((way, upstream.clone()));
        Ok(upstream)
    }

    /// Runs the synchronization service with the present vendor root. While this node is active, it also requests a new
    /// certificate for products when their names have changed.
    pub async fn run(&self, replica: &Replica) {
        let active = watch::Sender::new(false);
        let mut running: Option<(Arc<Upstream>, AbortOnDropHandle<()>)> = None;
        let mut changes = replica.changes(Pace::Slow);
        let mut roles = replica.roles();
        loop {
            let serves = roles.borrow_and_update().role == Role::Active;
            active.send_if_modified(|active| std::mem::replace(active, serves) != serves);
            if let Ok(upstream) = self.get()
                && running.as_ref().is_none_or(|(known, _)| !Arc::ptr_eq(known, &upstream))
            {
                let service = SyncService::new(upstream.clone(), active.subscribe());
                running = Some((upstream, AbortOnDropHandle::new(tokio::spawn(service.run()))));
            }
            if let Some((upstream, _)) = running.as_ref().filter(|_| serves)
                && let Err(error) = upstream.want_certificate().await
            {
                tracing::warn!(%error, "a new certificate could not be requested; trying again");
            }
            tokio::select! {
                () = changes.next() => {}
                Ok(()) = roles.changed() => {}
            }
        }
    }

    /// # Errors
    /// See [`UpstreamError`].
    pub async fn synchronize(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        if self.ledger.state().account(account).is_some_and(|a| a.status == license::AccountStatus::Approved) {
            return self.get()?.register(account, actor).await.map_err(not_registered);
        }
        self.get()?.synchronize(account, actor).await.map(drop).map_err(|e| failed("synchronized", e))
    }

    /// # Errors
    /// See [`UpstreamError`]. The closing request then stays outstanding, and can be sent as a file.
    pub async fn close(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        let name = self.ledger.state().account(account).map(|a| a.name.clone()).unwrap_or_default();
        self.get()?.close(account, actor).await.map_err(|e| {
            let what = format!("account {name:?} is not deleted yet: central has not confirmed that it is closed");
            let word = input::shell::word(&name);
            not_exchanged(&what, e).hint(format!(
                "wait until central answers, then repeat the command. On an air-gapped server, exchange files first \
                 (`licraft sync export-request FILE --account {word}`, then `licraft sync import-response`). If \
                 central no longer exists, or has released the account, add --without-central"
            ))
        })
    }

    /// # Errors
    /// See [`UpstreamError`].
    pub async fn export(&self, account: AccountId, actor: &str) -> Result<Asked, AdminError> {
        self.get()?.request(account, actor).await.map_err(|e| not_exchanged("nothing was exported", e))
    }

    /// Applies a response from central. With `dry_run`, only returns the changes.
    ///
    /// # Errors
    /// See [`UpstreamError`]. Then nothing has changed.
    pub async fn import(&self, response: &[u8], dry_run: bool, actor: &str) -> Result<Imported, AdminError> {
        let refused = |e| not_exchanged("the response was not imported, and nothing has changed", e);
        let (account, changes) = self.get()?.import(response, dry_run, actor).await.map_err(refused)?;
        Ok(Imported { account, changes })
    }

    /// # Errors
    /// See [`UpstreamError`]. It is no error if central is not set or cannot be reached. Then the account stays
    /// approved, and is registered later, over the network or with files.
    pub async fn approve(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        match self.get()?.approve_account(account, actor).await {
            Err(UpstreamError::NoCentral) => Ok(()),
            Err(error) if error.may_pass() => {
                tracing::warn!(%error, account = account.0, "central did not answer; the registration is tried again");
                Ok(())
            }
            other => other.map_err(not_registered),
        }
    }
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
    AdminError::new(kind, what).because(error.to_string())
}
