//! TLS with rustls: mTLS between nodes, and the server side of the product and GUI ports. Certificates can
//! be replaced while they run.

mod fallback;
mod groups;
mod server;

pub use groups::provider;
pub use server::{ServerTls, server_config};

use super::ca::MAX_BRIDGES;
use super::jws::{PublicKey, SigningKey};
use super::{PkiError, ca, chain};
use arc_swap::ArcSwap;
use license::Millis;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::verify_tls13_signature;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{ClientConfig, DigitallySignedStruct, DistinguishedName, RootCertStore, ServerConfig, SignatureScheme};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use std::sync::Arc;

/// URI names in the certificate of a node. They name the node and its cluster.
pub const NODE_URI: &str = "licraft:node:";
pub const CLUSTER_URI: &str = "licraft:cluster:";
/// Prefix of a URI name with a former key of the node, and its signature over the key that replaced it.
const FORMER_KEY_URI: &str = "licraft:former-key:";

/// A certificate chain and its key.
pub struct Identity {
    /// DER, leaf first.
    pub chain: Vec<Vec<u8>>,
    /// PKCS#8, DER.
    pub key_pkcs8: zeroize::Zeroizing<Vec<u8>>,
}

impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Identity({} certificates)", self.chain.len())
    }
}

impl Identity {
    fn parts(&self) -> (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>) {
        let chain = self.chain.iter().map(|c| CertificateDer::from(c.clone())).collect();
        (chain, PrivatePkcs8KeyDer::from(self.key_pkcs8.to_vec()).into())
    }
}

/// Which certificates are accepted for a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expected {
    /// Certificates for the key with this hash, or for a successor of this key.
    Key([u8; 32]),
    /// All certificates of the cluster CA, because this node knows no members yet.
    Any,
    /// None, because no such node has joined.
    Nobody,
}

/// Returns what is accepted for the node with this id.
pub type MemberKeys = Arc<dyn Fn(u64) -> Expected + Send + Sync>;

/// The TLS settings between nodes, for servers and clients. Both are replaced together when the certificate is renewed.
#[derive(Clone)]
pub struct NodeTls {
    current: Arc<ArcSwap<Configs>>,
    keys: MemberKeys,
}

struct Configs {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
    ca: Arc<[u8]>,
}

impl NodeTls {
    /// mTLS in which both ends must have a certificate from the cluster CA `ca_der`.
    ///
    /// # Errors
    /// When the identity cannot be used.
    pub fn new(ca_der: &[u8], identity: &Identity) -> Result<Self, PkiError> {
        Self::among(ca_der, identity, Arc::new(|_| Expected::Any))
    }

    /// As [`Self::new`], but `keys` names the members. A member is identified by its key, even if another CA has
    /// certified it. A client whose certificate names no node is also accepted here, so the service must check it.
    ///
    /// # Errors
    /// When the identity cannot be used.
    pub fn among(ca_der: &[u8], identity: &Identity, keys: MemberKeys) -> Result<Self, PkiError> {
        let current = Arc::new(ArcSwap::from_pointee(configs(ca_der, identity, &keys)?));
        Ok(Self { current, keys })
    }

    /// Replaces the certificate for new connections.
    ///
    /// # Errors
    /// When the new identity cannot be used. The old one then stays.
    pub fn renew(&self, ca_der: &[u8], identity: &Identity) -> Result<(), PkiError> {
        self.current.store(Arc::new(configs(ca_der, identity, &self.keys)?));
        Ok(())
    }

    #[must_use]
    pub fn server(&self) -> Arc<ServerConfig> {
        self.current.load().server.clone()
    }

    #[must_use]
    pub fn client(&self) -> Arc<ClientConfig> {
        self.current.load().client.clone()
    }

    /// As [`Self::client`], but only `node` may answer. This is needed because the address of a
    /// node may come from a witness.
    #[must_use]
    pub fn client_to(&self, node: u64) -> Arc<ClientConfig> {
        let current = self.current.load();
        let mut config = ClientConfig::clone(&current.client);
        let nodes = Verifier::members(current.ca.clone(), self.keys.clone(), Some(node));
        config.dangerous().set_certificate_verifier(Arc::new(nodes));
        Arc::new(config)
    }

    /// The node and the cluster that this certificate names.
    ///
    /// # Errors
    /// When it names no node, or the node has joined with another key.
    pub fn node(&self, cert_der: &[u8]) -> Result<(u64, String), PkiError> {
        member(cert_der, &self.keys).map(|(node, cluster, _)| (node, cluster))
    }
}

fn configs(ca_der: &[u8], identity: &Identity, keys: &MemberKeys) -> Result<Configs, PkiError> {
    let ca: Arc<[u8]> = ca_der.into();
    let nodes = Arc::new(Verifier::members(ca.clone(), keys.clone(), None));
    let (chain, key) = identity.parts();
    let mut server = ServerConfig::builder_with_provider(groups::basic_provider().into())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(tls)?
        .with_client_cert_verifier(nodes.clone())
        .with_single_cert(chain.clone(), key.clone_key())
        .map_err(tls)?;
    server.alpn_protocols = vec![b"h2".to_vec()];
    Ok(Configs { server: Arc::new(server), client: Arc::new(client(nodes, chain, key)?), ca })
}

fn client(
    nodes: Arc<Verifier>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ClientConfig, PkiError> {
    let mut client = ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(tls)?
        .dangerous()
        .with_custom_certificate_verifier(nodes)
        .with_client_auth_cert(chain, key)
        .map_err(tls)?;
    client.alpn_protocols = vec![b"h2".to_vec()];
    Ok(client)
}

/// The client of a remote administrator. It accepts nodes with a certificate from one of the `authorities`
/// (DER) and the right address.
///
/// # Errors
/// When the identity cannot be used.
pub fn admin_client(authorities: Vec<Vec<u8>>, identity: &Identity) -> Result<ClientConfig, PkiError> {
    let check = move |shown: &Shown<'_>| {
        node_of_certificate(shown.leaf)?;
        let leaf = webpki::EndEntityCert::try_from(shown.leaf).map_err(tls)?;
        shown.host.map_or(Ok(()), |host| leaf.verify_is_valid_for_subject_name(host)).map_err(tls)?;
        shown.leads_to(&authorities)
    };
    let (chain, key) = identity.parts();
    client(Arc::new(Verifier(Box::new(check))), chain, key)
}

/// The node, its cluster, and whether the cluster CA must also have certified it.
fn member(cert_der: &[u8], keys: &MemberKeys) -> Result<(u64, String, bool), PkiError> {
    let (node, cluster) = node_of_certificate(cert_der)?;
    let why = match keys(node) {
        Expected::Key(known) if !keys_of_node(cert_der)?.contains(&known) => {
            format!("node {node} has another key than this certificate is for")
        }
        Expected::Nobody => format!("no node {node} has joined the cluster, as far as the others tell"),
        expected => return Ok((node, cluster, expected == Expected::Any)),
    };
    Err(PkiError::Untrusted(why))
}

/// The node that a refused certificate claims to be. Nothing proves the claim, so it serves only for diagnosis.
#[derive(Debug, thiserror::Error)]
#[error("{why}")]
pub struct UntrustedNode {
    pub node: u64,
    pub cluster: String,
    why: String,
}

impl UntrustedNode {
    /// Finds it in the error of a handshake.
    #[must_use]
    pub fn in_error(error: &std::io::Error) -> Option<&Self> {
        let rustls::Error::Other(other) = error.get_ref()?.downcast_ref()? else { return None };
        other.0.downcast_ref()
    }
}

/// Whether the other end has refused the handshake, as a node does for a key that it does not know.
#[must_use]
pub fn is_rejection(error: &std::io::Error) -> bool {
    let tls = error.get_ref().and_then(|inner| inner.downcast_ref());
    matches!(tls, Some(rustls::Error::AlertReceived(rustls::AlertDescription::HandshakeFailure)))
}

/// The certificates of the other end.
struct Shown<'a> {
    leaf: &'a CertificateDer<'a>,
    above: &'a [CertificateDer<'a>],
    /// Only for a server: the name or address that the client has called.
    host: Option<&'a ServerName<'a>>,
    now: Millis,
}

impl Shown<'_> {
    fn leads_to(&self, authorities: &[Vec<u8>]) -> Result<(), PkiError> {
        let above: Vec<_> = self.above.iter().map(|der| der.to_vec()).collect();
        chain::verify(self.leaf, &above, authorities, self.now, chain::Use::Client)
    }
}

type Check = Box<dyn Fn(&Shown<'_>) -> Result<(), PkiError> + Send + Sync>;

/// Decides which certificates are accepted, in both directions.
struct Verifier(Check);

impl Verifier {
    /// Accepts the members of a cluster, or `only` this one.
    fn members(ca: Arc<[u8]>, keys: MemberKeys, only: Option<u64>) -> Self {
        Self(Box::new(move |shown| {
            if shown.host.is_none() && node_of_certificate(shown.leaf).is_err() {
                return Ok(());
            }
            let (node, _, if_certified) = member(shown.leaf, &keys)?;
            if only.is_some_and(|only| node != only) {
                return Err(PkiError::Untrusted(format!(
                    "this is node {node} of the cluster, not the one that was called"
                )));
            }
            if if_certified { shown.leads_to(&[ca.to_vec()]) } else { Ok(()) }
        }))
    }

    fn check(
        &self,
        leaf: &CertificateDer<'_>,
        above: &[CertificateDer<'_>],
        host: Option<&ServerName<'_>>,
        now: UnixTime,
    ) -> Result<(), rustls::Error> {
        let shown = Shown { leaf, above, host, now: Millis(now.as_secs() * 1_000) };
        (self.0)(&shown).map_err(|error| match node_of_certificate(leaf) {
            Ok((node, cluster)) => {
                let untrusted = UntrustedNode { node, cluster, why: error.to_string() };
                rustls::Error::Other(rustls::OtherError(Arc::new(untrusted)))
            }
            Err(_) => rustls::Error::General(error.to_string()),
        })
    }
}

impl std::fmt::Debug for Verifier {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Verifier")
    }
}

fn no_tls12() -> Result<HandshakeSignatureValid, rustls::Error> {
    Err(rustls::Error::General("nodes speak TLS 1.3".into()))
}

fn signed(
    message: &[u8],
    cert: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, rustls::Error> {
    verify_tls13_signature(message, cert, signed, &provider().signature_verification_algorithms)
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        above: &[CertificateDer<'_>],
        host: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        self.check(leaf, above, Some(host), now).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        no_tls12()
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        signed(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}

impl ClientCertVerifier for Verifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        above: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        self.check(leaf, above, None, now).map(|()| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        no_tls12()
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        signed(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}

/// A client that trusts only `trusted` (DER).
///
/// # Errors
/// When one of them cannot be used.
pub fn client_config<'a>(trusted: impl IntoIterator<Item = &'a [u8]>) -> Result<ClientConfig, PkiError> {
    let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions().map_err(tls)?;
    Ok(builder.with_root_certificates(roots(trusted)?).with_no_client_auth())
}

/// A client that accepts any certificate, for example to see whether a port answers. It must send no secret, and believe
/// nothing that it cannot check.
///
/// # Errors
/// When TLS is not available.
pub fn probe_client() -> Result<ClientConfig, PkiError> {
    let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions();
    let any = Arc::new(Verifier(Box::new(|_| Ok(()))));
    Ok(builder.map_err(tls)?.dangerous().with_custom_certificate_verifier(any).with_no_client_auth())
}

/// The node id and cluster id in a node certificate's URI names.
///
/// # Errors
/// When the certificate cannot be parsed or names no node.
pub fn node_of_certificate(cert_der: &[u8]) -> Result<(u64, String), PkiError> {
    let uris = ca::uris(cert_der)?;
    let node = uris.iter().find_map(|u| u.strip_prefix(NODE_URI)?.parse().ok());
    let cluster = uris.iter().find_map(|u| u.strip_prefix(CLUSTER_URI));
    match (node, cluster) {
        (Some(node), Some(cluster)) => Ok((node, cluster.to_owned())),
        _ => Err(PkiError::Certificate("it does not name a node of a cluster".into())),
    }
}

/// The names for the certificate of a node after its key `old` was replaced by `new`: the same as before, and a
/// signature of `old` for `new`. So a node that was offline and knows only the old key still trusts this node. This
/// works for up to [`MAX_BRIDGES`] keys in a row.
///
/// # Errors
/// When signing with `old` fails.
pub fn with_former_key(uris: Vec<String>, old: &SigningKey, new: &PublicKey) -> Result<Vec<String>, PkiError> {
    let signed = old.sign(&succession(&new.hash()))?;
    let former = format!("{FORMER_KEY_URI}{}.{}", hex::encode(old.public_key().spki_der()), hex::encode(signed));
    let (before, names): (Vec<_>, Vec<_>) = uris.into_iter().partition(|uri| uri.starts_with(FORMER_KEY_URI));
    Ok(names.into_iter().chain([former]).chain(before.into_iter().take(MAX_BRIDGES - 1)).collect())
}

/// The keys by which others may know the node of this certificate: its own key and its former keys, newest first.
///
/// # Errors
/// When the certificate cannot be parsed.
pub fn keys_of_node(cert_der: &[u8]) -> Result<Vec<[u8; 32]>, PkiError> {
    let mut keys = vec![ca::certificate_key(cert_der)?.hash()];
    for uri in ca::uris(cert_der)? {
        let Some((key, signed)) = uri.strip_prefix(FORMER_KEY_URI).and_then(|former| former.split_once('.')) else {
            continue;
        };
        let former = hex::decode(key).ok().and_then(|spki| PublicKey::from_spki_der(&spki).ok());
        let (Some(former), Ok(signed)) = (former, hex::decode(signed)) else { break };
        if former.verify(&succession(&keys[keys.len() - 1]), &signed).is_err() {
            break;
        }
        keys.push(former.hash());
    }
    Ok(keys)
}

/// The message with which a node's key signs its successor.
fn succession(next: &[u8; 32]) -> Vec<u8> {
    [b"licraft node key: ".as_slice(), next].concat()
}

fn roots<'a>(ders: impl IntoIterator<Item = &'a [u8]>) -> Result<RootCertStore, PkiError> {
    let mut store = RootCertStore::empty();
    for der in ders {
        store.add(CertificateDer::from(der.to_vec())).map_err(tls)?;
    }
    Ok(store)
}

fn tls(e: impl std::fmt::Display) -> PkiError {
    PkiError::Tls(e.to_string())
}
