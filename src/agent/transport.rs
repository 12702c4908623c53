//! Sends requests to a license server over HTTPS, through a proxy if one is set.

use super::AgentError;
use super::authority::{SHA256, Verifier, pins};
use super::record::Record;
use crate::message::JOSE_JSON;
use crate::message::MAX_BODY;
use bytes::{Bytes, BytesMut};
use http::header::CONTENT_TYPE;
use license::Millis;
use pki::ca::certificates_from_pem;
use pki::tls::client_config;
use std::error::Error;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;
use url::Url;

/// The timeout to connect, and to receive the first byte of an answer. It is short: after a failover, the agent gives
/// up a dead connection soon, because the virtual address already answers from the other node.
const FIRST_BYTE: Duration = Duration::from_secs(2);
/// The timeout of one complete attempt.
const ATTEMPT: Duration = Duration::from_secs(10);
/// The largest answer that is read. An answer with 64 licenses and a chain has about 30 KiB.
const MAX_ANSWER: usize = 4 * MAX_BODY;

/// An answer that has not been checked.
#[derive(Debug)]
pub(super) struct Received {
    pub signed: bool,
    pub status: u16,
    pub body: Bytes,
}

/// The HTTP client for the stored URLs.
#[derive(Debug)]
pub(super) struct Transport {
    client: Option<reqwest::Client>,
    verifier: Arc<Verifier>,
    /// Host and port, without a password.
    proxy: Option<String>,
    urls: Vec<Url>,
    next: usize,
}

impl Transport {
    /// See [`Verifier::or_later`].
    pub(super) fn new(record: &Record, or_later: bool) -> Result<Self, AgentError> {
        for url in &record.urls {
            if url.scheme() != "https" || url.host().is_none() {
                let why = "expected https://HOST:PORT/SmartTransport".to_owned();
                return Err(AgentError::Invalid { what: format!("the URL {url}"), why });
            }
        }
        let (pins, authorities) = match record.tls_ca_pem.as_str() {
            "" => Default::default(),
            text if text.starts_with(SHA256) => (pins(text)?, Vec::new()),
            pem => (Vec::new(), certificates_from_pem(pem.as_bytes())?),
        };
        let verifier = Arc::new(Verifier { authorities, pins, or_later, ..Verifier::default() });
        let client = client(record, verifier.clone())?;
        let proxy = record.proxy.as_ref().map(|p| p[url::Position::BeforeHost..url::Position::AfterPort].to_owned());
        Ok(Self { client, verifier, proxy, urls: record.urls.clone(), next: 0 })
    }

    /// Posts `body` to the next URL. The error is a sentence about the network, not about licenses.
    pub(super) async fn post(&mut self, body: Vec<u8>, now: Millis) -> Result<Received, String> {
        self.verifier.now.store(now.0, Relaxed);
        let url = self.urls[self.next % self.urls.len()].clone();
        let attempt = async {
            let client = self.client.as_ref().ok_or_else(|| "no TLS authority is configured".to_owned())?;
            let request = client.post(url.clone()).header(CONTENT_TYPE, JOSE_JSON).body(body);
            read(request.send().await.map_err(|e| self.explain(&e))?).await
        };
        let result = tokio::time::timeout(ATTEMPT, attempt).await.unwrap_or_else(|_| Err("it took too long".into()));
        if result.as_ref().map_or(true, |received| !received.signed) {
            self.next += 1;
        }
        result.map_err(|why| format!("{url}: {why}"))
    }

    /// Whether the last attempt has failed for the dates of the certificate.
    pub(super) fn had_wrong_dates(&self) -> bool {
        self.verifier.wrong_dates.swap(false, Relaxed)
    }

    /// Describes an error of sending. Behind a proxy, it names the proxy and says what a refusal means, because the
    /// text of the library is too short.
    fn explain(&self, error: &reqwest::Error) -> String {
        let why = chain(error);
        match &self.proxy {
            Some(proxy) if why.contains("tunnel error: proxy authorization required") => {
                format!("the proxy {proxy} needs a name and a password: --proxy http://NAME:PASSWORD@{proxy}")
            }
            Some(proxy) if why.contains("tunnel error: unsuccessful") => {
                format!(
                    "the proxy {proxy} did not open a connection to it; allow CONNECT to this host and port ({why})"
                )
            }
            Some(proxy) if error.is_connect() => format!("through the proxy {proxy}: {why}"),
            _ => why,
        }
    }

    /// Checks that the URL and the TLS authority are set.
    pub(super) fn check(&self) -> Result<(), AgentError> {
        if self.urls.is_empty() {
            return Err(AgentError::Incomplete { what: "the URL of the license server (--url)" });
        }
        if self.client.is_none() {
            return Err(AgentError::Incomplete { what: "the authority of the server's TLS certificate (--ca)" });
        }
        Ok(())
    }
}

/// `None` until it is known which authorities to trust. The vendor root is not one of them: otherwise, the servers of
/// the vendor's other customers could receive the token.
fn client(record: &Record, verifier: Arc<Verifier>) -> Result<Option<reqwest::Client>, AgentError> {
    if record.tls_ca_pem.is_empty() {
        return Ok(None);
    }
    let mut tls = client_config(std::iter::empty())?;
    tls.dangerous().set_certificate_verifier(verifier);
    tls.alpn_protocols = vec![b"http/1.1".to_vec()];
    let mut builder = reqwest::Client::builder()
        .tls_backend_preconfigured(tls)
        .http1_only()
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .connect_timeout(FIRST_BYTE)
        .read_timeout(FIRST_BYTE);
    let invalid = |what: String, e: reqwest::Error| AgentError::Invalid { what, why: chain(&e) };
    if let Some(proxy) = &record.proxy {
        let proxy = reqwest::Proxy::https(proxy.clone()).map_err(|e| invalid(format!("the proxy {proxy}"), e))?;
        builder = builder.proxy(proxy);
    }
    builder.build().map(Some).map_err(|e| invalid("the HTTPS client".into(), e))
}

async fn read(mut response: reqwest::Response) -> Result<Received, String> {
    let status = response.status().as_u16();
    let signed = response.headers().get(CONTENT_TYPE).is_some_and(|t| t.as_bytes().starts_with(JOSE_JSON.as_bytes()));
    let mut body = BytesMut::new();
    while let Some(chunk) = response.chunk().await.map_err(|e| chain(&e))? {
        if body.len() + chunk.len() > MAX_ANSWER {
            return Err(format!("the answer is larger than {MAX_ANSWER} bytes"));
        }
        body.extend_from_slice(&chunk);
    }
    Ok(Received { signed, status, body: body.freeze() })
}

/// An error with all its causes. The innermost cause of a TLS failure names both host names.
fn chain(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let inner = error.to_string();
        if !text.contains(&inner) {
            text.push_str(": ");
            text.push_str(&inner);
        }
        cause = error.source();
    }
    text
}
