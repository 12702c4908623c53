//! Chooses between two certificates by the signature algorithms that a client supports.

use super::{Identity, PkiError, provider, tls};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use std::sync::Arc;

#[derive(Debug)]
pub(super) struct Resolver {
    preferred: Arc<CertifiedKey>,
    fallback: Arc<dyn ResolvesServerCert>,
}

impl Resolver {
    pub fn new(preferred: &Identity, fallback: Arc<dyn ResolvesServerCert>) -> Result<Self, PkiError> {
        let (chain, key) = preferred.parts();
        let preferred = Arc::new(CertifiedKey::from_der(chain, key, &provider()).map_err(tls)?);
        Ok(Self { preferred, fallback })
    }
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if self.preferred.key.choose_scheme(hello.signature_schemes()).is_none() {
            return self.fallback.resolve(hello);
        }
        Some(self.preferred.clone())
    }
}
