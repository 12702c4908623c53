//! Checks once whether a name leads to the active node.

use super::ingress::{CLUSTER_HEADER, cluster_tag};
use super::probe::{READY, Response, connector, request_by_name};
use crate::identity::NodeIdentity;
use license::{Settings, State};
use pki::PkiError;
use std::io::ErrorKind;
use std::time::Duration;
use tokio_rustls::TlsConnector;

/// The timeout for one question to a name, after its lookup.
const ANSWER: Duration = Duration::from_secs(2);

/// Why a name does not lead to the active node.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum NameError {
    #[error("{0} does not answer within {ANSWER:?}")]
    TimedOut(String),
    #[error("{0} leads to another server")]
    OtherServer(String),
    /// A load balancer or a standby answers. Unlike silence, this cannot be a firewall between the nodes and the name.
    #[error("{0}")]
    NoActiveNode(String),
    #[error("{0}")]
    Other(String),
}

/// Checks that `name` leads to the active node of this cluster, with a certificate that products accept.
pub(crate) async fn verify(identity: &NodeIdentity, state: &State, name: &str) -> Result<(), NameError> {
    // A node of an older version sends no such header.
    let is_foreign = |response: &Response| {
        response.header(CLUSTER_HEADER).is_some_and(|tag| tag != cluster_tag(&identity.file.cluster_id))
    };
    let result = serves(connector(identity, state), name).await;
    if is_foreign(&result?) { Err(NameError::OtherServer(name.to_owned())) } else { Ok(()) }
}

pub(crate) async fn serves(connector: Result<TlsConnector, PkiError>, name: &str) -> Result<Response, NameError> {
    let connector = connector.map_err(|error| NameError::Other(error.to_string()))?;
    // Products have no saved answer.
    let host = Settings::host_of(name);
    if let Some(error) = net::resolve(host).await.err().or_else(|| net::lookup_error(host)) {
        return Err(NameError::Other(error.to_string()));
    }
    match tokio::time::timeout(ANSWER, request_by_name(&connector, name, READY, &[])).await {
        Ok(Ok(response)) if response.is_ok() => Ok(response),
        Ok(Ok(_)) => Err(NameError::NoActiveNode(format!("{name} does not lead to the active node"))),
        Ok(Err(error)) if has_other_issuer(&error) => Err(NameError::OtherServer(name.to_owned())),
        Ok(Err(error))
            if matches!(
                error.kind(),
                ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset | ErrorKind::BrokenPipe
            ) =>
        {
            Err(NameError::NoActiveNode(format!("{name} does not answer: the connection was closed")))
        }
        Ok(Err(error)) => Err(NameError::Other(format!("{name} does not answer: {error}"))),
        Err(_) => Err(NameError::TimedOut(name.to_owned())),
    }
}

fn has_other_issuer(error: &std::io::Error) -> bool {
    use rustls::CertificateError::{BadSignature, UnknownIssuer};
    let tls = error.get_ref().and_then(|inner| inner.downcast_ref());
    matches!(tls, Some(rustls::Error::InvalidCertificate(UnknownIssuer | BadSignature)))
}
