//! Sends documents to central over HTTPS, and returns the responses. TLS may end at a proxy or a load balancer: only
//! the signature of a response makes it valid.

use super::vendor_root::VendorRoot;
use connectors::login;
use connectors::outgoing::{Http, Outgoing, explain};
use documents::MAX_DOCUMENT_BYTES;
use documents::RefusalReason;
use documents::{DOCUMENT_TYPE, DOCUMENTS_PATH};
use license::Settings;
use net::Problem;
use pki::PkiError;
use pki::seal::Sealer;
use reqwest::header::CONTENT_TYPE;
use std::time::Duration;

/// The timeout for one exchange. Central answers in milliseconds; the rest is for the network.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(30);

/// Why there is no response.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    /// Central was not reached, or the connection broke. Central may have received the request.
    #[error("the connection to central at {url} failed: {why}")]
    Unreachable { url: String, why: String },
    /// Central refused the request.
    #[error("central refuses: {detail}")]
    Refused { reason: RefusalReason, detail: String },
    /// Central had an error, or something else answered.
    #[error("central at {url} failed with status {status}: {detail}")]
    Failed { url: String, status: u16, detail: String },
}

impl LinkError {
    /// Whether the same request may succeed later.
    #[must_use]
    pub const fn may_pass(&self) -> bool {
        !matches!(self, Self::Refused { reason, .. } if !matches!(reason, RefusalReason::NotApproved))
    }
}

/// An HTTPS client that also trusts the vendor root.
pub(super) struct Link {
    http: Http,
    /// For the login at a reverse proxy.
    settings: Settings,
    sealer: Sealer,
}

impl Link {
    pub(super) fn new(root: &VendorRoot, settings: &Settings, sealer: &Sealer) -> Result<Self, PkiError> {
        let http = Outgoing::new(settings, sealer).and_then(|mut outgoing| {
            if *root != VendorRoot::awaited() {
                outgoing.authorities.push(root.der().to_vec());
            }
            outgoing.http()
        });
        let http = http.map_err(|error| PkiError::Tls(explain(&error)))?;
        Ok(Self { http, settings: settings.clone(), sealer: sealer.clone() })
    }

    /// Posts `document` to the central at `base`.
    pub(super) async fn post(&self, base: &str, document: Vec<u8>) -> Result<Vec<u8>, LinkError> {
        self.post_within(base, document, EXCHANGE_TIMEOUT).await
    }

    pub(super) async fn post_within(
        &self,
        base: &str,
        document: Vec<u8>,
        timeout: Duration,
    ) -> Result<Vec<u8>, LinkError> {
        let login = login::for_central(&self.settings, &self.sealer, base);
        let base: &str = &login::removed(base);
        let url = format!("{}{DOCUMENTS_PATH}", base.trim_end_matches('/'));
        let unreachable = |why: String| LinkError::Unreachable { url: base.to_owned(), why };
        let mut request = self.http.client.post(&url).timeout(timeout).header(CONTENT_TYPE, DOCUMENT_TYPE);
        let login = login.map_err(|error| unreachable(format!("its login cannot be decrypted: {error}")))?;
        if let Some((name, password)) = login.as_ref().and_then(|login| login.split_once(':')) {
            request = request.basic_auth(name, Some(password));
        }
        let mut response = self.http.send(request.body(document)).await.map_err(|e| unreachable(explain(&e)))?;
        let status = response.status();
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(|e| unreachable(net::causes(&e)))? {
            if body.len() + chunk.len() > MAX_DOCUMENT_BYTES {
                let detail = format!("its answer is longer than {MAX_DOCUMENT_BYTES} bytes");
                return Err(LinkError::Failed { url: base.to_owned(), status: status.as_u16(), detail });
            }
            body.extend_from_slice(&chunk);
        }
        if status.is_success() {
            return Ok(body);
        }
        match serde_json::from_slice::<Problem>(&body) {
            Ok(problem) => Err(match RefusalReason::of(&problem) {
                Some(reason) => LinkError::Refused { reason, detail: problem.detail },
                None => LinkError::Failed { url: base.to_owned(), status: problem.status, detail: problem.detail },
            }),
            Err(_) => {
                let detail = if status == reqwest::StatusCode::UNAUTHORIZED {
                    "a proxy in front of it needs a valid login; set it with `licraft vendor set VENDOR --login-file FILE`"
                } else {
                    "this is not a response from central; check the URL"
                };
                Err(LinkError::Failed { url: base.to_owned(), status: status.as_u16(), detail: detail.to_owned() })
            }
        }
    }
}
