//! Sends documents to central over HTTPS, through a proxy if one is set, and returns the responses. Its TLS
//! trusts only the vendor root.

use super::vendor_root::VendorRoot;
use documents::MAX_DOCUMENT_BYTES;
use documents::RefusalReason;
use documents::{DOCUMENT_TYPE, DOCUMENTS_PATH};
use net::Problem;
use pki::{PkiError, tls};
use reqwest::header::CONTENT_TYPE;
use std::time::Duration;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for one exchange. Central answers in milliseconds; the rest is for the network.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(30);

/// Why there is no response.
#[derive(Debug, thiserror::Error)]
pub enum LinkError {
    /// Central was not reached, or the connection broke. Central may have received the request.
    #[error("central at {url} does not answer: {why}")]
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

/// An HTTPS client that trusts only the vendor root.
pub(super) struct Link {
    http: reqwest::Client,
    /// Empty if no proxy is set.
    proxy: String,
    /// Whether the proxy receives a name and a password.
    login: bool,
}

impl Link {
    /// Connects through `proxy` if it is not empty. `login` is `NAME:PASSWORD` for the proxy.
    pub(super) fn new(root: &VendorRoot, proxy: &str, login: Option<&str>) -> Result<Self, PkiError> {
        let mut http = reqwest::Client::builder()
            .tls_backend_preconfigured(tls::client_config([root.der()])?)
            .https_only(true)
            .redirect(reqwest::redirect::Policy::none())
            // Use only the setting, not the environment of the process.
            .no_proxy()
            .connect_timeout(CONNECT_TIMEOUT)
            .timeout(EXCHANGE_TIMEOUT);
        let unusable = |e: reqwest::Error| PkiError::Tls(net::causes(&e));
        if !proxy.is_empty() {
            let mut proxy = reqwest::Proxy::https(proxy).map_err(unusable)?;
            if let Some((name, password)) = login.and_then(|login| login.split_once(':')) {
                proxy = proxy.basic_auth(name, password);
            }
            http = http.proxy(proxy);
        }
        Ok(Self { http: http.build().map_err(unusable)?, proxy: proxy.to_owned(), login: login.is_some() })
    }

    /// Posts `document` to the central at `base`.
    pub(super) async fn post(&self, base: &str, document: Vec<u8>) -> Result<Vec<u8>, LinkError> {
        let url = format!("{}{DOCUMENTS_PATH}", base.trim_end_matches('/'));
        let unreachable = |e: &reqwest::Error| LinkError::Unreachable { url: base.to_owned(), why: self.explain(e) };
        let request = self.http.post(&url).header(CONTENT_TYPE, DOCUMENT_TYPE).body(document);
        let mut response = request.send().await.map_err(|e| unreachable(&e))?;
        let status = response.status();
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(|e| unreachable(&e))? {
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
                let detail = "this is not a response from central; check the URL".to_owned();
                Err(LinkError::Failed { url: base.to_owned(), status: status.as_u16(), detail })
            }
        }
    }
}

impl Link {
    /// Why central was not reached. Behind a proxy, it names the proxy and says what a refusal means, because the text
    /// of the library is too short.
    fn explain(&self, error: &reqwest::Error) -> String {
        let (why, proxy) = (net::causes(error), &self.proxy);
        if proxy.is_empty() {
            return why;
        }
        if why.contains("tunnel error: proxy authorization required") {
            return match self.login {
                true => format!("the proxy {proxy} rejected the name and password in `proxy-login`"),
                false => format!(
                    "the proxy {proxy} needs a name and a password: set them with `licraft settings set proxy-login \
                     @FILE`"
                ),
            };
        }
        if why.contains("tunnel error: unsuccessful") {
            return format!(
                "the proxy {proxy} did not open a connection to central; allow CONNECT to this host and port ({why})"
            );
        }
        if error.is_connect() { format!("through the proxy {proxy}: {why}") } else { why }
    }
}
