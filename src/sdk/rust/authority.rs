//! Checks the server's TLS certificate: its authority, its name, and its dates by the time of the server.

use agent::{AgentError, SHA256};
use crypto::certificate::{certificates_from_pem, parse, validity};
use crypto::sha256;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::{default_provider, kx_group};
use rustls::{DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Without a post-quantum group, whose key share would not let the hello fit into one packet.
pub(super) fn provider() -> Arc<CryptoProvider> {
    let kx_groups = vec![kx_group::X25519, kx_group::SECP256R1, kx_group::SECP384R1];
    Arc::new(CryptoProvider { kx_groups, ..default_provider() })
}

/// Reads a list of fingerprints, separated by commas. Each is `sha256:` and 64 hexadecimal digits.
///
/// # Errors
/// When a fingerprint is malformed.
fn pins(text: &str) -> Result<Vec<[u8; 32]>, AgentError> {
    input::typed::fingerprints(text).ok_or_else(|| AgentError::Invalid {
        what: format!("the authority {text}"),
        why: format!("expected {SHA256} and 64 hexadecimal digits, several with commas between, or PEM text"),
    })
}

/// The issuer's name. A stranger has chosen it, so it is cut to one short line.
fn issuer(der: &[u8]) -> String {
    let Ok(certificate) = parse(der) else { return String::new() };
    let name = certificate.issuer();
    let first = name.iter_common_name().chain(name.iter_organization()).find_map(|part| part.as_str().ok());
    first.unwrap_or_default().chars().filter(|letter| !letter.is_control()).take(agent::message::MAX_TEXT).collect()
}

#[derive(Clone, Debug, Default)]
pub(super) struct Verifier {
    pub authorities: Vec<Vec<u8>>,
    /// An authority that the server sends is trusted if it has one of these fingerprints.
    pub pins: Vec<[u8; 32]>,
    pub now: u64,
    /// The real time can be later than `now`. Such a check is only enough to ask for the time.
    pub or_later: bool,
    /// Who has issued a certificate that was rejected. That tells the user what is in the way.
    pub seen_issuer: OnceLock<String>,
}

impl Verifier {
    /// The vendor root is no authority: otherwise, the servers of the vendor's other customers could receive the token.
    pub(super) fn new(ca: &str) -> Result<Option<Self>, AgentError> {
        let (pins, authorities) = match ca.trim() {
            "" => return Ok(None),
            pem if pem.contains("-----BEGIN") => (Vec::new(), certificates_from_pem(pem.as_bytes())?),
            text => (pins(text)?, Vec::new()),
        };
        Ok(Some(Self { authorities, pins, ..Self::default() }))
    }

    pub(super) fn verify_chain(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
    ) -> Result<ServerCertVerified, Error> {
        let mut roots = RootCertStore::empty();
        let pinned = intermediates.iter().filter(|der| self.pins.contains(&sha256(der))).map(|der| &**der);
        for der in pinned.chain(self.authorities.iter().map(Vec::as_slice)) {
            roots.add(der.into())?;
        }
        if roots.is_empty() {
            return Err(rustls::CertificateError::UnknownIssuer.into());
        }
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider()).build();
        let verifier = verifier.map_err(|error| Error::General(error.to_string()))?;
        let starts =
            intermediates.iter().chain([end_entity]).filter(|_| self.or_later).filter_map(|der| validity(der).ok());
        let now =
            UnixTime::since_unix_epoch(Duration::from_millis(starts.map(|[start, _]| start).fold(self.now, u64::max)));
        verifier.verify_server_cert(end_entity, intermediates, name, ocsp, now)
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.verify_chain(end_entity, intermediates, name, ocsp)
            .inspect_err(|_| _ = self.seen_issuer.get_or_init(|| issuer(end_entity)))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls12_signature(message, cert, signed, &provider().signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls13_signature(message, cert, signed, &provider().signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        provider().signature_verification_algorithms.supported_schemes()
    }
}
