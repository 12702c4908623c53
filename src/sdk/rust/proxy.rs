//! The proxy that the product sets, or else the one that the operator sets in the environment.

use crate::http::Head;
use crate::socket::Socket;
use crate::transport::{Address, mismatch};
use agent::AgentError;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ipnet::IpNet;
use std::io::{self, BufReader, Write};
use std::net::IpAddr;

const VARIABLE: &str = "LICRAFT_PROXY";
const EXCEPTIONS_VARIABLE: &str = "LICRAFT_NO_PROXY";
/// No error quotes a value, because it can have a password.
const EXPECTED: &str = "expected http://HOST:PORT or http://NAME:PASSWORD@HOST:PORT, with a percent-encoded password";

/// An HTTP proxy, and the hosts, domains and subnets that are reached without it.
pub(super) struct Proxy {
    address: Address,
    exceptions: Vec<Exception>,
}

/// An entry of `LICRAFT_NO_PROXY` or `NO_PROXY`.
pub(super) enum Exception {
    Domain(String),
    Subnet(IpNet),
}

impl Proxy {
    pub fn choose(setting: Option<&str>) -> Result<Option<Self>, AgentError> {
        if let Some(text) = setting {
            let address = parse(text).ok_or_else(|| AgentError::invalid("the proxy", EXPECTED))?;
            return Ok(Some(Self { address, exceptions: Vec::new() }));
        }
        let text = variable(VARIABLE);
        if text.is_empty() {
            return Ok(None);
        }
        let address = parse(&text).ok_or_else(|| AgentError::invalid(VARIABLE, EXPECTED))?;
        Ok(Some(Self { address, exceptions: exceptions()? }))
    }

    /// The address of the proxy, unless `host` is an exception.
    pub fn for_host(&self, host: &str) -> Option<&Address> {
        let is_exception = self.exceptions.iter().any(|exception| exception.covers(host));
        (!is_exception).then_some(&self.address)
    }
}

impl Exception {
    pub fn covers(&self, host: &str) -> bool {
        let dotted = format!(".{}", host.trim_end_matches('.').to_ascii_lowercase());
        match self {
            Self::Domain(name) => name == "*" || dotted.ends_with(&format!(".{name}")),
            // A name is not resolved: often only the proxy can do that.
            Self::Subnet(subnet) => host.parse::<IpAddr>().is_ok_and(|address| subnet.contains(&address)),
        }
    }
}

/// Reads the URL of a proxy.
pub(super) fn parse(text: &str) -> Option<Address> {
    // After an unescaped `/` in a password, the start of the login would be taken for the host.
    if text.trim_end_matches('/').replacen("://", "", 1).contains(['/', '?', '#']) {
        return None;
    }
    Address::parse(text, "http", 80)
}

/// Asks the proxy at the other end of `socket` for a connection to `server`.
pub(super) fn request_tunnel(socket: &mut Socket, proxy: &Address, server: &Address) -> io::Result<()> {
    let host = &server.host_and_port;
    let login = proxy.login.as_ref().map(|login| format!("Proxy-Authorization: Basic {}\r\n", STANDARD.encode(login)));
    let login = login.unwrap_or_default();
    socket.write_all(format!("CONNECT {host} HTTP/1.1\r\nHost: {host}\r\n{login}\r\n").as_bytes())
}

/// Reads the proxy's response to that.
pub(super) fn confirm_tunnel(socket: &mut Socket, proxy: &Address, server: &Address) -> io::Result<()> {
    let host = &server.host_and_port;
    let head = Head::read(&mut BufReader::new(socket))?;
    match head.status()? {
        200..300 => Ok(()),
        407 if refuses_basic(&head) => Err(mismatch(format!(
            "it needs a login by NTLM or Kerberos, which licraft does not support; ask the network team to allow \
             {host} without a login"
        ))),
        407 if proxy.login.is_some() => {
            Err(mismatch("the name or the password for the proxy is wrong; correct it in the proxy's URL"))
        }
        407 => Err(mismatch(format!("it needs a name and a password: set {VARIABLE}=http://NAME:PASSWORD@HOST:PORT"))),
        status => Err(io::Error::other(format!(
            "it did not open a connection (HTTP {status}); ask the network team to allow CONNECT to {host}"
        ))),
    }
}

/// Whether a proxy offers authentication schemes, but not the one that the agent has.
fn refuses_basic(head: &Head) -> bool {
    let challenges = head.headers("proxy-authenticate").flat_map(|value| value.split(','));
    let schemes: Vec<&str> = challenges.filter_map(|challenge| challenge.split_whitespace().next()).collect();
    !schemes.is_empty() && !schemes.iter().any(|scheme| scheme.eq_ignore_ascii_case("basic"))
}

pub(super) fn variable(name: &str) -> String {
    std::env::var_os(name).unwrap_or_default().to_string_lossy().trim().into()
}

fn exceptions() -> Result<Vec<Exception>, AgentError> {
    variable(EXCEPTIONS_VARIABLE).split(',').map(str::trim).filter(|entry| !entry.is_empty()).map(exception).collect()
}

pub(super) fn exception(entry: &str) -> Result<Exception, AgentError> {
    let name = entry.strip_prefix("*.").unwrap_or(entry).trim_matches(['.', '[', ']']);
    if let Ok(subnet) = name.parse::<IpNet>().or_else(|_| name.parse::<IpAddr>().map(IpNet::from)) {
        return Ok(Exception::Subnet(subnet));
    }
    let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
    if !is_name && name != "*" {
        let why = "expected hosts, domains and subnets such as 10.0.0.0/8, with commas between them and without ports";
        return Err(AgentError::invalid(EXCEPTIONS_VARIABLE, why));
    }
    Ok(Exception::Domain(name.to_ascii_lowercase()))
}
