//! Both sides of the pairing connection: the cluster node that accepts new nodes, and the new node.

use super::discovery::Discovery;
use super::pairing::{ADMIT, ALPN, EXPORTER_LABEL, JOIN, PairingError, is_proved, prove};
use crate::identity::{ClusterCa, NodeFile, NodeIdentity};
use arc_swap::ArcSwap;
use hyper_util::rt::TokioIo;
use license::{DATA_VERSION, Millis};
use pki::ca;
use pki::ca::Authority;
use pki::jws::SigningKey;
use pki::pairing::PairingCode;
use pki::seal::Sealer;
use pki::tls::Identity as TlsIdentity;
use pki::{PkiError, chain, tls};
use prost::Message;
use proto::pairing::discovery_server::DiscoveryServer;
use proto::pairing::pairing_client::PairingClient;
use proto::pairing::pairing_server::{Pairing, PairingServer};
use proto::pairing::{JoinRequest, JoinResponse, Proved};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::transport::server::Connected;
use tonic::transport::{Endpoint, Server};
use tonic::{Request, Response, Status};
use zeroize::Zeroizing;

/// The timeout for joining. It needs only a few messages.
pub(crate) const JOIN_TIMEOUT: Duration = Duration::from_secs(30);
/// The largest message of a join. It has space for a request and a certificate.
pub(crate) const MAX_MESSAGE: usize = 64 * 1024;
/// The name of the server does not matter, because a code or a secret identifies it.
pub(crate) const NO_NAME: &str = "pairing.invalid";
/// The subject in a new node's certificate request. The cluster replaces it with the name of the node.
const SUBJECT: &str = "licraft node";

/// Decides whether a node may join. The implementation has the ledger and the CA.
#[tonic::async_trait]
pub trait Admission: Send + Sync + 'static {
    /// Accepts the node or refuses it. `exporter` binds the proofs to this connection.
    async fn admit(&self, request: Proved, exporter: [u8; 32]) -> Result<Proved, Status>;
}

/// The TLS settings of the server for pairing. They need no client certificate, and the chain contains the CA,
/// which the new node checks.
///
/// # Errors
/// When the identity cannot be used.
pub fn server_config(identity: &TlsIdentity, ca_cert: &[u8]) -> Result<Arc<rustls::ServerConfig>, PkiError> {
    let chain =
        TlsIdentity { chain: vec![identity.chain[0].clone(), ca_cert.to_vec()], key_pkcs8: identity.key_pkcs8.clone() };
    tls::server_config(&chain, &[ALPN])
}

/// Serves one new node on an accepted connection, with the services that this node has.
pub(crate) async fn serve(
    mut stream: tokio_rustls::server::TlsStream<TcpStream>,
    admission: Option<Arc<dyn Admission>>,
    discovery: Option<Arc<Discovery>>,
) {
    let exporter = stream.get_ref().1.export_keying_material([0; 32], EXPORTER_LABEL, None);
    let Ok(exporter) = exporter else {
        tracing::warn!("the TLS connection of a new node has no exporter");
        return;
    };
    let pairing = admission
        .map(|admission| PairingServer::new(PairingService { admission }).max_decoding_message_size(MAX_MESSAGE));
    let discovery = discovery.map(|service| DiscoveryServer::from_arc(service).max_decoding_message_size(MAX_MESSAGE));
    // tonic serves a connection in a task of its own. Through a pipe, the socket ends with this future.
    let (mut pipe, inner) = tokio::io::duplex(MAX_MESSAGE);
    let incoming = futures::stream::iter([Ok::<_, std::io::Error>(Channel { stream: inner, exporter })]);
    let incoming = futures::StreamExt::chain(incoming, futures::stream::pending());
    let router = Server::builder().timeout(JOIN_TIMEOUT).add_optional_service(pairing).add_optional_service(discovery);
    tokio::select! {
        Err(error) = router.serve_with_incoming(incoming) => tracing::info!(%error, "a joiner's connection failed"),
        end = tokio::io::copy_bidirectional(&mut stream, &mut pipe) => tracing::debug!(?end, "a joiner has gone"),
    }
}

struct PairingService {
    admission: Arc<dyn Admission>,
}

#[tonic::async_trait]
impl Pairing for PairingService {
    async fn join(&self, request: Request<Proved>) -> Result<Response<Proved>, Status> {
        let exporter = exporter(&request)?;
        self.admission.admit(request.into_inner(), exporter).await.map(Response::new)
    }
}

pub(crate) fn exporter(request: &Request<Proved>) -> Result<[u8; 32], Status> {
    let exporter = request.extensions().get::<Exporter>().map(|e| e.0);
    exporter.ok_or_else(|| Status::internal("the connection has no exporter"))
}

/// A connection and its exporter value.
struct Channel {
    stream: tokio::io::DuplexStream,
    exporter: [u8; 32],
}

#[derive(Clone)]
struct Exporter([u8; 32]);

impl Connected for Channel {
    type ConnectInfo = Exporter;

    fn connect_info(&self) -> Exporter {
        Exporter(self.exporter)
    }
}

impl AsyncRead for Channel {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<std::io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Channel {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<std::io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<std::io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<std::io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

/// The data of the new node.
#[derive(Clone, Debug)]
pub struct Joiner {
    /// `None`: the cluster chooses the name.
    pub name: Option<String>,
    pub public_address: String,
    /// `host:port` of its Raft listener.
    pub cluster_address: String,
    pub witness: bool,
    pub version: String,
}

/// Joins the cluster at `address` (host:port): it proves the code and receives a certificate. Returns the identity,
/// which the caller must store. `key` is from [`crate::identity::join_key`].
///
/// # Errors
/// When the address does not answer, belongs to another cluster, or refuses the code.
pub async fn join(
    key: &SigningKey,
    address: &str,
    code: &PairingCode,
    joiner: Joiner,
) -> Result<(NodeIdentity, String), PairingError> {
    let csr = ca::csr(key, SUBJECT)?;
    let (stream, ca_cert) = connect(address, code).await?;
    let (channel, exporter) = channel(stream).await?;
    let Joiner { name, public_address, cluster_address, witness, version } = joiner;
    let request = JoinRequest {
        name: name.unwrap_or_default(),
        public_address,
        cluster_address,
        witness,
        csr: csr.into(),
        version,
        data_version: DATA_VERSION,
    };
    let response = ask(channel, prove(code, JOIN, &request, &exporter)).await?;
    // A removed node may still have the key of the cluster, but it does not know the code.
    if !is_proved(code, ADMIT, &response, &exporter) {
        return Err(PairingError::WrongCluster);
    }
    let response = JoinResponse::decode(response.message).map_err(|e| PairingError::Connection(e.to_string()))?;
    accept(witness, ca_cert, key, response)
}

async fn connect(
    address: &str,
    code: &PairingCode,
) -> Result<(tokio_rustls::client::TlsStream<TcpStream>, Vec<u8>), PairingError> {
    let failed = |e: std::io::Error| PairingError::Connection(format!("{address} does not answer: {e}"));
    let verifier = Arc::new(PinnedByCode { code: code.clone() });
    let mut config = rustls::ClientConfig::builder_with_provider(tls::provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(|e| PairingError::Connection(e.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth();
    config.alpn_protocols = vec![ALPN.to_vec()];
    let tcp = net::dial_within(JOIN_TIMEOUT, address, TcpStream::connect).await.map_err(failed)?;
    let connecting = async {
        let name = ServerName::try_from(NO_NAME).expect("a constant and valid DNS name");
        TlsConnector::from(Arc::new(config)).connect(name, tcp).await.map_err(|e| match e.get_ref() {
            Some(inner) if inner.downcast_ref() == Some(&WRONG_CLUSTER) => PairingError::WrongCluster,
            _ => PairingError::Connection(format!(
                "{address} does not accept a pairing connection ({e}); check that a pairing code is valid there, and \
                 that this is its admin address"
            )),
        })
    };
    let stream = tokio::time::timeout(JOIN_TIMEOUT, connecting)
        .await
        .map_err(|_| PairingError::Connection(format!("{address} does not answer within {JOIN_TIMEOUT:?}")))??;
    let ca_cert = stream.get_ref().1.peer_certificates().and_then(|c| c.last()).map(|c| c.to_vec());
    let ca_cert = ca_cert.ok_or(PairingError::WrongCluster)?;
    Ok((stream, ca_cert))
}

/// gRPC on this one connection, and the exporter that binds proofs to it.
pub(crate) async fn channel(
    stream: tokio_rustls::client::TlsStream<TcpStream>,
) -> Result<(tonic::transport::Channel, [u8; 32]), PairingError> {
    let exporter = stream.get_ref().1.export_keying_material([0; 32], EXPORTER_LABEL, None);
    let exporter = exporter.map_err(|e| PairingError::Connection(format!("no TLS exporter: {e}")))?;
    let failed = |e: tonic::transport::Error| PairingError::Connection(e.to_string());
    let mut once = Some(TokioIo::new(stream));
    let channel = Endpoint::from_static("http://pairing.invalid")
        .timeout(JOIN_TIMEOUT)
        .connect_with_connector(tower::service_fn(move |_| {
            let stream = once.take().ok_or_else(|| std::io::Error::other("the pairing connection was lost"));
            async move { stream }
        }))
        .await
        .map_err(failed)?;
    Ok((channel, exporter))
}

async fn ask(channel: tonic::transport::Channel, request: Proved) -> Result<Proved, PairingError> {
    let reply = PairingClient::new(channel).max_decoding_message_size(MAX_MESSAGE).join(request).await;
    reply.map(Response::into_inner).map_err(|status| PairingError::Connection(status.message().to_owned()))
}

/// Checks that the parts of the answer belong together.
fn accept(
    witness: bool,
    ca_cert: Vec<u8>,
    key: &SigningKey,
    response: JoinResponse,
) -> Result<(NodeIdentity, String), PairingError> {
    let damaged = || PairingError::Connection("the cluster's response is incomplete; try again with a new code".into());
    let cert = response.node_certificate.to_vec();
    if ca::certificate_key(&cert)? != key.public_key() || response.ca_certificate != ca_cert {
        return Err(damaged());
    }
    let (authority, sealer) = if witness {
        (None, None)
    } else {
        let sealer = Sealer::from_bytes(&response.sealing_key).map_err(|error| match error {
            PkiError::Newer(_) => error.into(),
            _ => damaged(),
        })?;
        let ca_key = Zeroizing::new(response.ca_key.to_vec());
        (Some(Arc::new(Authority::from_parts(ca_cert.clone(), ca_key)?)), Some(sealer))
    };
    // The bridges arrive later, with the records.
    let ca = ArcSwap::from_pointee(ClusterCa { certificate: ca_cert, bridges: Vec::new(), authority });
    let file = NodeFile {
        node_id: response.node_id,
        name: response.name,
        witness,
        cluster_id: response.cluster_id,
        epoch_counter: response.epoch_counter,
        epoch_id: hex::encode(&response.epoch_id),
        heartbeat_ms: response.heartbeat_ms,
        election_min_ms: response.election_min_ms,
        election_max_ms: response.election_max_ms,
    };
    let tls = TlsIdentity { chain: vec![cert], key_pkcs8: key.to_pkcs8_der()? };
    Ok((NodeIdentity { file, ca, sealer, tls: ArcSwap::from_pointee(tls) }, response.peer_name))
}

/// The error for a server that is not in the cluster of the pairing code.
const WRONG_CLUSTER: rustls::Error = rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer);

/// Trusts only a server whose chain ends at the CA in the pairing code.
#[derive(Debug)]
struct PinnedByCode {
    code: PairingCode,
}

impl ServerCertVerifier for PinnedByCode {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let ca = intermediates.last().ok_or(WRONG_CLUSTER)?;
        let hash = ca::certificate_key(ca).map_err(|_| WRONG_CLUSTER)?.hash();
        if !self.code.matches_ca(&hash) {
            return Err(WRONG_CLUSTER);
        }
        let now = Millis(now.as_secs() * 1000);
        chain::verify(end_entity, &[], &[ca.to_vec()], now, chain::Use::Client)
            .map_err(|e| rustls::Error::General(e.to_string()))?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &rustls::DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::Error::General("pairing needs TLS 1.3".into()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &rustls::DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = tls::provider().signature_verification_algorithms;
        rustls::crypto::verify_tls13_signature(message, cert, dss, &algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
        tls::provider().signature_verification_algorithms.supported_schemes()
    }
}
