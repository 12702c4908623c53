//! The server side of the HTTPS ports.

use super::groups::{basic_provider, prefers_stronger_group};
use super::{Identity, PkiError, fallback, tls};
use arc_swap::ArcSwap;
use rustls::ServerConfig;
use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::server::ClientHello;
use std::sync::Arc;

/// The server side of an HTTPS port. Its certificate can be replaced while it runs.
#[derive(Clone, Debug)]
pub struct ServerTls {
    current: Arc<ArcSwap<Configs>>,
}

/// These differ only in their key exchange groups.
#[derive(Debug)]
struct Configs {
    basic: Arc<ServerConfig>,
    all_groups: Arc<ServerConfig>,
}

impl Configs {
    fn new(identity: &Identity, fallback: Option<&Identity>, alpn: &[&[u8]]) -> Result<Arc<Self>, PkiError> {
        let mut basic = config(basic_provider(), identity, alpn)?;
        let mut all_groups = config(default_provider(), identity, alpn)?;
        if let Some(fallback) = fallback {
            let fallback = config(basic_provider(), fallback, alpn)?.cert_resolver;
            basic.cert_resolver = Arc::new(fallback::Resolver::new(identity, fallback)?);
            all_groups.cert_resolver = basic.cert_resolver.clone();
        }
        Ok(Arc::new(Self { basic: basic.into(), all_groups: all_groups.into() }))
    }
}

impl ServerTls {
    /// # Errors
    /// When the identity cannot be used.
    pub fn new(identity: &Identity, alpn: &[&[u8]]) -> Result<Self, PkiError> {
        Ok(Self { current: Arc::new(ArcSwap::new(Configs::new(identity, None, alpn)?)) })
    }

    /// # Errors
    /// When the new identity cannot be used. The old one then stays.
    pub fn renew(&self, identity: &Identity, alpn: &[&[u8]]) -> Result<(), PkiError> {
        self.current.store(Configs::new(identity, None, alpn)?);
        Ok(())
    }

    /// As [`Self::renew`]. Clients that do not support the key of `identity` get `fallback`.
    ///
    /// # Errors
    /// When an identity cannot be used. The old ones then stay.
    pub fn renew_with_fallback(
        &self,
        identity: &Identity,
        fallback: &Identity,
        alpn: &[&[u8]],
    ) -> Result<(), PkiError> {
        self.current.store(Configs::new(identity, Some(fallback), alpn)?);
        Ok(())
    }

    /// The configuration that accepts the key share in this hello.
    #[must_use]
    pub fn for_hello(&self, hello: &ClientHello<'_>) -> Arc<ServerConfig> {
        let configs = self.current.load();
        if prefers_stronger_group(hello) { configs.all_groups.clone() } else { configs.basic.clone() }
    }

    /// The configuration with only X25519 and P-256, which every client supports.
    #[must_use]
    pub fn current(&self) -> Arc<ServerConfig> {
        self.current.load().basic.clone()
    }
}

/// TLS 1.2 and 1.3 with X25519 or P-256, without client certificates.
///
/// # Errors
/// When the identity cannot be used.
pub fn server_config(identity: &Identity, alpn: &[&[u8]]) -> Result<Arc<ServerConfig>, PkiError> {
    config(basic_provider(), identity, alpn).map(Arc::new)
}

fn config(mut provider: CryptoProvider, identity: &Identity, alpn: &[&[u8]]) -> Result<ServerConfig, PkiError> {
    let (chain, key) = identity.parts();
    // A product connects for one request, so the key schedule costs more than the encryption. SHA-256 makes it cheaper.
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != rustls::CipherSuite::TLS13_AES_128_GCM_SHA256);
    let mut config = ServerConfig::builder_with_provider(provider.into())
        .with_safe_default_protocol_versions()
        .map_err(tls)?
        .with_no_client_auth()
        .with_single_cert(chain, key)
        .map_err(tls)?;
    config.ignore_client_order = true;
    // One is enough to resume. With none, a client that uses Nagle's algorithm would wait for a delayed ACK.
    config.send_tls13_tickets = 1;
    config.alpn_protocols = alpn.iter().map(|p| p.to_vec()).collect();
    Ok(config)
}
