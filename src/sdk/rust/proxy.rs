//! The proxy that the product sets, or else the one that the operator sets in the environment.

use crate::transport::Address;
use agent::AgentError;
use ipnet::IpNet;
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

/// An entry of `LICRAFT_NO_PROXY`.
enum Exception {
    Domain(String),
    Subnet(IpNet),
}

impl Proxy {
    /// `HTTPS_PROXY` is ignored: it usually leads to the internet, and the license server is in the local network.
    pub fn choose(setting: Option<&str>) -> Result<Option<Self>, AgentError> {
        if let Some(text) = setting {
            let address = Address::parse(text, "http", 80).ok_or_else(|| AgentError::invalid("the proxy", EXPECTED))?;
            return Ok(Some(Self { address, exceptions: Vec::new() }));
        }
        let text = variable(VARIABLE);
        if text.is_empty() {
            return Ok(None);
        }
        // After an unescaped `/` in a password, the start of the login would be taken for the host.
        let has_path = text.trim_end_matches('/').replacen("://", "", 1).contains(['/', '?', '#']);
        match Address::parse(&text, "http", 80) {
            Some(address) if !has_path => Ok(Some(Self { address, exceptions: exceptions()? })),
            _ => Err(AgentError::invalid(VARIABLE, EXPECTED)),
        }
    }

    /// The address of the proxy, unless `host` is an exception.
    pub fn for_host(&self, host: &str) -> Option<&Address> {
        let dotted = format!(".{}", host.trim_end_matches('.').to_ascii_lowercase());
        let is_exception = self.exceptions.iter().any(|exception| match exception {
            Exception::Domain(name) => name == "*" || dotted.ends_with(&format!(".{name}")),
            // A name is not resolved: often only the proxy can do that.
            Exception::Subnet(subnet) => host.parse::<IpAddr>().is_ok_and(|address| subnet.contains(&address)),
        });
        (!is_exception).then_some(&self.address)
    }
}

fn variable(name: &str) -> String {
    std::env::var_os(name).unwrap_or_default().to_string_lossy().trim().into()
}

fn exceptions() -> Result<Vec<Exception>, AgentError> {
    variable(EXCEPTIONS_VARIABLE).split(',').map(str::trim).filter(|entry| !entry.is_empty()).map(exception).collect()
}

fn exception(entry: &str) -> Result<Exception, AgentError> {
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
