//! The names in the URL of the products, which a load balancer or DNS leads to the active node.

use super::ingress::{CLUSTER_HEADER, cluster_tag};
use super::member::LocalMember;
use super::probe::{READY, Response, connector, peer_connector, request_by_name};
use config::{PRODUCT_PORT, split_port, with_port};
use futures::future::join_all;
use license::{Settings, State};
use net::{AdminError, Kind};
use pki::PkiError;
use proto::admin::{Check, CheckResult};
use std::io::ErrorKind;
use std::net::IpAddr;
use std::time::Duration;
use tokio_rustls::TlsConnector;

/// With the nodes and the virtual addresses, so many fit into [`license::MAX_SERVER_HOSTS`].
pub(super) const MAX_NAMES: usize = 12;
/// An older node takes a cluster with only a name for one that is not deployed, and cannot call a node by its name.
const SINCE_DATA_VERSION: u64 = 4;
const OLDER: &str =
    "a node runs an older version of licraft that does not support names, or the upgrade is not finished";
/// The timeout for one question to a name, after its lookup.
const ANSWER: Duration = Duration::from_secs(2);

/// The names in their stored spelling, which is that of a URL.
///
/// # Errors
/// When one is not `HOST` or `HOST:PORT`, or there are too many.
pub fn parse(typed: &[String]) -> Result<Vec<String>, AdminError> {
    let mut names = Vec::new();
    for text in typed {
        let name = spelled(text.trim()).ok_or_else(|| {
            AdminError::new(Kind::Invalid, format!("`{text}` is not a valid host name for products"))
                .at("names")
                .hint("give HOST or HOST:PORT, as in licenses.example.com, without https:// and without a path")
        })?;
        if !names.contains(&name) {
            names.push(name);
        }
        if names.len() > MAX_NAMES {
            return Err(
                AdminError::new(Kind::Invalid, format!("a server can have at most {MAX_NAMES} names")).at("names")
            );
        }
    }
    Ok(names)
}

fn spelled(text: &str) -> Option<String> {
    let bare = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
    let (host, port) = split_port(text).unwrap_or((bare, PRODUCT_PORT));
    let host = config::host(host)?;
    let nowhere = port == 0 || host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified() || ip.is_multicast());
    let name = with_port(host, port);
    (!nowhere).then(|| name.strip_suffix(&format!(":{PRODUCT_PORT}")).unwrap_or(&name).to_owned())
}

/// Why neither the cluster nor a node can use a name yet.
pub(super) fn unsupported(state: &State) -> Option<&'static str> {
    (state.data_version() < SINCE_DATA_VERSION).then_some(OLDER)
}

/// The refusal of `ha deploy --name` before all nodes know names.
#[must_use]
pub fn too_old() -> AdminError {
    AdminError::new(Kind::ClusterState, "this cluster cannot have a name yet, so nothing was changed")
        .because(OLDER)
        .hint("upgrade all nodes, then ")
        .run("ha upgrade --finish")
}

/// Why a name does not lead to the active node.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum NameError {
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
pub(super) async fn verify(local: &LocalMember, name: &str) -> Result<(), NameError> {
    // A node of an older version sends no such header.
    let is_foreign = |response: &Response| {
        response.header(CLUSTER_HEADER).is_some_and(|tag| tag != cluster_tag(&local.identity.file.cluster_id))
    };
    let result = serves(connector(&local.identity, &local.state()), name).await;
    if is_foreign(&result?) { Err(NameError::OtherServer(name.to_owned())) } else { Ok(()) }
}

async fn serves(connector: Result<TlsConnector, PkiError>, name: &str) -> Result<Response, NameError> {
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

/// Whether DNS leads `name` straight to this node, without a load balancer.
pub(super) fn leads_here(local: &LocalMember, name: &str) -> bool {
    let own = net::last_known(&local.config.public_address());
    let same_port = split_port(name).map_or(PRODUCT_PORT, |(_, port)| port) == local.config.https.product.port();
    same_port
        && net::last_known(Settings::host_of(name)).iter().any(|ip| *ip == local.config.address || own.contains(ip))
}

/// The checks of `doctor`.
pub async fn check_present(local: &LocalMember) -> Vec<Check> {
    let names = local.state().settings().names();
    join_all(names.iter().map(|name| async move { check(name, verify(local, name).await) })).await
}

/// The checks of `ha deploy`, before the certificate has the names.
pub(super) async fn check_wanted(names: &[String]) -> Vec<Check> {
    join_all(names.iter().map(|name| async move { check(name, serves(peer_connector(), name).await.map(drop)) })).await
}

/// A silent name is only a warning: the balancer may come later, and many nodes cannot reach their own.
fn check(name: &str, result: Result<(), NameError>) -> Check {
    let (result, detail) = match result {
        Ok(()) => (CheckResult::Passed, format!("{name} answers")),
        Err(why) => (
            CheckResult::Warning,
            format!(
                "{why}; if products do not get through either, check DNS, the load balancer and `https.proxy_from`"
            ),
        ),
    };
    Check { name: "name".into(), result: result.into(), detail }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_gets_no_name_before_all_nodes_know_names() {
        use crate::{moved::taken, own_certificate::tests::records};
        let [old, new] = [3, 4].map(|version| records([license::Command::UseDataVersion { version }]));
        assert!(taken(&old, "a", "10.0.0.5", "a.example:7441").unwrap().contains("older version"));
        assert_eq!(taken(&old, "a", "10.0.0.5", "10.0.0.5:7441"), None);
        assert_eq!(taken(&new, "a", "a.example", "a.example:7441"), None);
    }

    #[test]
    fn names_are_spelled_as_in_a_url() {
        for (typed, name, host) in [
            ("LM.example.com.:443", "lm.example.com", "lm.example.com"),
            ("lm:8443", "lm:8443", "lm"),
            ("192.0.2.1", "192.0.2.1", "192.0.2.1"),
            ("2001:DB8::443", "[2001:db8::443]", "2001:db8::443"),
            ("[2001:db8::1]:9443", "[2001:db8::1]:9443", "2001:db8::1"),
        ] {
            assert_eq!(parse(&[typed.into(), name.into()]).unwrap(), [name]);
            assert_eq!(Settings::host_of(name), host);
        }
        for typed in
            ["", "https://lm", "lm/path", "lm:0", "lm:65536", "lm:", "*.example.com", "a,b", "0.0.0.0", "10.0.5"]
        {
            assert_eq!(parse(&[typed.into()]).unwrap_err().kind, Kind::Invalid, "{typed}");
        }
        parse(&(0..=MAX_NAMES).map(|n| format!("lm{n}")).collect::<Vec<_>>()).unwrap_err();
    }
}
