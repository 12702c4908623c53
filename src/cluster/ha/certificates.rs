//! Chooses the certificates of the HTTPS ports for products and for browsers.

use super::identity::NodeIdentity;
use super::ports::Ports;
use ledger::Ledger;
use license::{Account, BrowserCertificate, Command, Millis, ServerCertificate, State, UPKEEP};
use machine::Clock;
use pki::PkiError;
use pki::tls::Identity as TlsIdentity;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// How often the revocation list is checked. It is issued once a day.
const LOOK: Duration = Duration::from_millis(500);

/// The certificate for products: central's, if it contains the addresses that products use. After a change of addresses
/// or a restore, the node makes one below the same authority. Without a valid one from central, it uses the cluster CA.
///
/// # Errors
/// When no certificate can be created.
pub(super) fn for_products(
    identity: &NodeIdentity,
    address: IpAddr,
    state: &State,
    now: Millis,
) -> Result<TlsIdentity, PkiError> {
    let settings = state.settings();
    let own = [address.to_string()];
    let reached = if settings.vip.is_empty() { own.as_slice() } else { settings.vip.as_slice() };
    if let (Some(current), Some(sealer)) = (&state.server_certificate().current, &identity.sealer)
        && now < current.not_after
    {
        match sealer.open(ServerCertificate::KEY_CONTEXT, &current.key) {
            Ok(key_pkcs8) => match current.chain.as_slice() {
                [leaf, between @ .., issuer] if reached.iter().all(|host| current.names.hosts.contains(host)) => {
                    // After the delegate, there may be the way to the vendor root, for products that trust only that.
                    let chain = [leaf, issuer].into_iter().chain(between.get(1)).cloned().collect();
                    return Ok(TlsIdentity { chain, key_pkcs8 });
                }
                [_, delegate, .., issuer] => {
                    let authority = pki::ca::Authority::from_parts(delegate.clone(), key_pkcs8)?;
                    let mut own = Ports::certificate_from(&authority, identity, address, settings, now)?;
                    own.chain.extend([delegate.clone(), issuer.clone()]);
                    return Ok(own);
                }
                _ => {}
            },
            Err(error) => tracing::error!(%error, "the key of central's certificate cannot be opened"),
        }
    }
    Ports::certificate(identity, address, settings, now)
}

/// The certificate for browsers: the imported one until it expires, otherwise one from the cluster CA.
///
/// # Errors
/// When no certificate can be created.
pub(super) fn for_browsers(
    identity: &NodeIdentity,
    address: IpAddr,
    state: &State,
    now: Millis,
) -> Result<TlsIdentity, PkiError> {
    if let (Some(brought), Some(sealer)) = (state.browser_certificate(), &identity.sealer)
        && now < brought.not_after
    {
        match sealer.open(BrowserCertificate::KEY_CONTEXT, &brought.key) {
            Ok(key_pkcs8) => return Ok(TlsIdentity { chain: brought.chain.clone(), key_pkcs8 }),
            Err(error) => tracing::error!(%error, "the key of the certificate for browsers cannot be opened"),
        }
    }
    Ports::certificate(identity, address, state.settings(), now)
}

/// The authorities that may have issued the certificate of the product port.
pub(super) fn authorities(cluster_ca: &[u8], state: &State) -> Vec<Vec<u8>> {
    std::iter::once(cluster_ca).chain(state.server_certificate().issuer()).map(<[u8]>::to_vec).collect()
}

/// Issues a new revocation list once a day, while this node is active and an account can certify products.
pub(super) async fn keep(
    ledger: Arc<dyn Ledger>,
    clock: Clock,
    active: watch::Receiver<bool>,
    stop: CancellationToken,
) {
    while !stop.is_cancelled() {
        if *active.borrow() {
            list_revoked(&*ledger, clock()).await;
        }
        tokio::select! {
            () = tokio::time::sleep(LOOK) => {}
            () = stop.cancelled() => {}
        }
    }
}

async fn list_revoked(ledger: &dyn Ledger, now: Millis) {
    let state = ledger.state();
    let certifies = |a: &Account| a.keys.as_ref().is_some_and(|keys| !keys.ca_chain.is_empty());
    let list = state.revocation_list();
    if !list.due(now) || !state.accounts().any(certifies) {
        return;
    }
    let command = Command::IssueRevocationList { number: list.number + 1 };
    if let Err(error) = super::control::commit(ledger, UPKEEP, command).await {
        tracing::warn!(%error, "the revocation list could not be issued; trying again");
    }
}
