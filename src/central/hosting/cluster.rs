//! Calls the hosting cluster.

use net::{AdminError, KIND_KEY, Kind};
use proto::Stub;
use proto::admin::{CertificatesClient, ClusterClient, ShowCertificatesRequest, StatusRequest};
use reqwest::Url;
use rustls_pki_types::ServerName;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

const ADMIN_PORT: u16 = 7440;
/// The cluster carries out a call with the same ID only once.
const REQUEST_ID_KEY: &str = "licraft-request-id";
/// A normal change of the active node takes less than this time.
const RETRY_FOR: Duration = Duration::from_secs(10);
const RETRY_EVERY: Duration = Duration::from_millis(200);
/// A working node reports its status within milliseconds.
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);
/// Long enough for a synchronization, in which the cluster calls central.
const CALL_TIMEOUT: Duration = Duration::from_secs(90);

/// `call!(cluster, AccountsClient::list, request)`
macro_rules! call {
    ($cluster:expr, $client:ident::$method:ident, $message:expr) => {
        $cluster.call($message, |mut client: $client<tonic::transport::Channel>, request| async move {
            client.$method(request).await
        })
    };
}

pub(crate) use call;

/// An admin connection to a node of the cluster. Any node forwards calls to the active one.
pub struct Cluster(Channel);

/// The address of `https://HOST[:PORT]`, and the name that its certificate must have.
fn parse_endpoint(text: &str) -> Result<(String, ServerName<'static>), AdminError> {
    if text.contains('@') {
        let message = "the address of a node must not contain a login, because central uses its admin identity";
        return Err(AdminError::new(Kind::Invalid, message).at("endpoints"));
    }
    let parse = || {
        let url = Url::parse(text).ok().filter(|url| url.scheme() == "https" && url.path() == "/")?;
        let host = url.host_str()?;
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).ok()?;
        Some((format!("{host}:{}", url.port().unwrap_or(ADMIN_PORT)), name))
    };
    parse().ok_or_else(|| {
        let message = format!("{text:?} is not the address of a node, such as https://10.0.0.5:7440");
        AdminError::new(Kind::Invalid, message).at("endpoints")
    })
}

impl Cluster {
    /// Connects to the first node that answers. `identity` and `cluster_ca` are PEM.
    pub(crate) async fn open(endpoints: &[String], identity: &[u8], cluster_ca: &str) -> Result<Self, AdminError> {
        let unusable = |field, what: &str, why: String| {
            AdminError::new(Kind::Invalid, format!("the {what} cannot be used")).because(why).at(field)
        };
        let identity = pki::bundle::identity(identity, None, "")
            .map_err(|error| unusable("identity", "admin identity", error.to_string()))?;
        let authorities = pki::bundle::certificates(cluster_ca.as_bytes())
            .map_err(|error| unusable("cluster_ca", "cluster CA", error.to_string()))?;
        let tls = pki::tls::admin_client(authorities, &identity)
            .map_err(|error| unusable("identity", "admin identity", error.to_string()))?;
        let tls = Arc::new(tls);
        let nodes = endpoints.iter().map(|text| parse_endpoint(text)).collect::<Result<Vec<_>, _>>()?;
        if nodes.is_empty() {
            return Err(AdminError::new(Kind::Invalid, "give the address of at least one node").at("endpoints"));
        }
        let mut failures = Vec::new();
        for (address, name) in nodes {
            let channel = net::channel(address.clone(), name, Arc::clone(&tls));
            match timeout(PROBE_TIMEOUT, ClusterClient::on(channel.clone()).status(StatusRequest {})).await {
                Ok(Ok(_)) => return Ok(Self(channel)),
                Ok(Err(status)) => failures.push(format!("{address}: {}", cause(&status))),
                Err(_) => failures.push(format!("{address}: no response within {} s", PROBE_TIMEOUT.as_secs())),
            }
        }
        // A node closes the connection without an answer if it does not know the identity.
        let error = AdminError::new(Kind::Unreachable, "no node of the hosting cluster answers");
        let hint = "check the cluster, that each endpoint is a node's own address as `licraft ha status` shows it, and \
                    that the admin identity is still valid";
        Err(error.because(failures.join("; ")).hint(hint))
    }

    /// The certificate of the current cluster CA, as PEM.
    pub(crate) async fn current_ca(&self) -> Result<String, AdminError> {
        let shown = call!(self, CertificatesClient::show, ShowCertificatesRequest::default()).await?;
        let authorities = pki::ca::certificates_from_pem(shown.authorities.as_bytes())
            .map_err(|error| AdminError::new(Kind::Internal, error.to_string()))?;
        // The cluster CA comes first. A second one belongs to a vendor, who must not be able to pose as a node.
        Ok(pki::ca::certificates_pem(authorities.first().map(Vec::as_slice)))
    }

    /// Repeats the call while the active node changes. See [`call!`].
    pub(crate) async fn call<S: Stub, Q: Clone, T, F: Future<Output = Result<Response<T>, Status>>>(
        &self,
        message: Q,
        method: impl Fn(S, Request<Q>) -> F,
    ) -> Result<T, AdminError> {
        let id = MetadataValue::try_from(format!("{:032x}", pki::random::u128()))
            .map_err(|error| AdminError::new(Kind::Internal, error.to_string()))?;
        let deadline = Instant::now() + RETRY_FOR;
        loop {
            let mut request = Request::new(message.clone());
            request.metadata_mut().insert(REQUEST_ID_KEY, id.clone());
            let error = match timeout(CALL_TIMEOUT, method(S::on(self.0.clone()), request)).await {
                Ok(Ok(response)) => return Ok(response.into_inner()),
                Ok(Err(status)) => error_of(status),
                Err(_) => AdminError::new(Kind::Unreachable, "the cluster did not answer in time"),
            };
            let passes = matches!(error.kind, Kind::NotActive | Kind::NoActiveNode | Kind::Unknown | Kind::Busy);
            if !passes || Instant::now() >= deadline {
                return Err(error);
            }
            sleep(RETRY_EVERY).await;
        }
    }
}

fn cause(status: &Status) -> String {
    std::error::Error::source(status).map_or_else(|| status.message().to_owned(), net::causes)
}

fn error_of(status: Status) -> AdminError {
    if status.metadata().contains_key(KIND_KEY) {
        return status.into();
    }
    match status.code() {
        Code::Unimplemented => AdminError::new(Kind::NotBuilt, "the cluster is too old for this"),
        _ => AdminError::new(Kind::Unknown, "the node stopped answering").because(cause(&status)),
    }
}
