//! An HTTPS server that stands in for PagerDuty, a webhook or a reverse proxy, and a node's jobs that a test can restart.

use super::fake::{Node, now};
use axum::http::StatusCode;
use calls::{Route, Service};
use ledger::Ledger;
use license::{Command, DATA_VERSION, Millis};
use parking_lot::Mutex;
use pki::ca::{self, Authority, Leaf, Purpose};
use pki::jws::{Algorithm, SigningKey};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio_rustls::TlsAcceptor;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Response {
    Accepted,
    Status(StatusCode),
    /// 429, with a `Retry-After` of an hour.
    Later,
    Never,
}

#[derive(Clone, Debug)]
pub struct Call {
    pub authorization: Option<String>,
    pub body: Value,
    pub response: Response,
}

type Rule = Box<dyn FnMut(&Value) -> Response + Send>;

#[derive(Clone)]
pub struct Mock {
    /// As in `127.0.0.1:4711`.
    pub address: String,
    calls: Arc<Mutex<Vec<Call>>>,
    rule: Arc<Mutex<Rule>>,
}

impl Mock {
    /// Runs as long as `node`, which trusts it.
    pub fn start(node: &Node) -> Self {
        let authority = Authority::self_signed("mock", 1, now()).unwrap();
        let key = SigningKey::generate(Algorithm::Es256).unwrap();
        let leaf = Leaf {
            common_name: "mock".into(),
            purpose: Purpose::Server,
            hosts: vec!["127.0.0.1".into()],
            uris: Vec::new(),
            crl: None,
            serial: [1; 16],
            not_before: Millis(now().0 - Millis::HOUR),
            not_after: now().plus(Millis::HOUR),
        };
        let chain = vec![authority.issue_leaf(&ca::csr(&key, "mock").unwrap(), &leaf).unwrap()];
        let identity = pki::tls::Identity { chain, key_pkcs8: key.to_pkcs8_der().unwrap() };
        let tls = TlsAcceptor::from(pki::tls::server_config(&identity, &[]).unwrap());
        let mut settings = node.ledger.state().settings().clone();
        settings.named.insert("trusted-ca".into(), ca::certificates_pem([authority.cert_der()]));
        node.ledger.must(Command::SetSettings { settings });

        let listener = node.runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let mock = Self {
            address: listener.local_addr().unwrap().to_string(),
            calls: Arc::default(),
            rule: Arc::new(Mutex::new(Box::new(|_| Response::Accepted))),
        };
        let serving = mock.clone();
        node.runtime.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serving.clone().serve(tls.clone(), stream));
            }
        });
        mock
    }

    /// `rule` chooses the response to each body.
    pub fn respond(&self, rule: impl FnMut(&Value) -> Response + Send + 'static) {
        *self.rule.lock() = Box::new(rule);
    }

    pub fn calls(&self) -> Vec<Call> {
        self.calls.lock().clone()
    }

    pub fn accepted(&self) -> Vec<Value> {
        self.calls().into_iter().filter(|call| call.response == Response::Accepted).map(|call| call.body).collect()
    }

    async fn serve(self, tls: TlsAcceptor, stream: TcpStream) -> std::io::Result<()> {
        let mut stream = BufReader::new(tls.accept(stream).await?);
        let mut headers = BTreeMap::new();
        let mut line = String::new();
        while stream.read_line(&mut line).await? > "\r\n".len() {
            headers.extend(line.split_once(':').map(|(name, value)| (name.to_lowercase(), value.trim().to_owned())));
            line.clear();
        }
        let Some(length) = headers.get("content-length") else { return Ok(()) };
        let mut body = vec![0; length.parse().unwrap()];
        stream.read_exact(&mut body).await?;
        let body = serde_json::from_slice(&body).unwrap_or_default();
        let response = self.rule.lock()(&body);
        self.calls.lock().push(Call { authorization: headers.remove("authorization"), body, response });
        let head = match response {
            Response::Accepted => StatusCode::ACCEPTED.to_string(),
            Response::Status(status) => status.to_string(),
            Response::Later => format!("{}\r\nretry-after: 3600", StatusCode::TOO_MANY_REQUESTS),
            Response::Never => std::future::pending().await,
        };
        let response = format!("HTTP/1.1 {head}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
        stream.write_all(response.as_bytes()).await?;
        stream.shutdown().await
    }
}

impl Node {
    pub fn finish_upgrade(&self) {
        self.ledger.must(Command::UseDataVersion { version: DATA_VERSION });
    }

    /// Runs the jobs of an active node until the result is dropped. Each call begins with nothing but the state, as after
    /// a failover.
    pub fn jobs(&self) -> Runtime {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        runtime.spawn(Service::new(self.parts(Route::Here)).run_jobs());
        runtime
    }
}
