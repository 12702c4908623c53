//! The proxy that the product sets, or else the one that the operator sets in the environment.

use crate::transport::Address;
use agent::AgentError;
use std::net::Ipv6Addr;

const VARIABLE: &str = "LICRAFT_PROXY";
const EXCEPTIONS_VARIABLE: &str = "LICRAFT_NO_PROXY";
/// No error quotes a value, because it can have a password.
const EXPECTED: &str = "expected http://HOST:PORT or http://NAME:PASSWORD@HOST:PORT, with a percent-encoded password";

/// An HTTP proxy, and the hosts and domains that are reached without it.
pub(super) struct Proxy {
    address: Address,
    exceptions: Vec<String>,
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
        let is_exception = self.exceptions.iter().any(|name| name == "*" || dotted.ends_with(&format!(".{name}")));
        (!is_exception).then_some(&self.address)
    }
}

fn variable(name: &str) -> String {
    std::env::var_os(name).unwrap_or_default().to_string_lossy().trim().into()
}

fn exceptions() -> Result<Vec<String>, AgentError> {
    let mut names = Vec::new();
    for entry in variable(EXCEPTIONS_VARIABLE).split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        let name = entry.strip_prefix("*.").unwrap_or(entry).trim_matches(['.', '[', ']']);
        let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
        if !is_name && name != "*" && name.parse::<Ipv6Addr>().is_err() {
            let why = "expected hosts and domains with commas between them, without ports or address ranges";
            return Err(AgentError::invalid(EXCEPTIONS_VARIABLE, why));
        }
        names.push(name.to_ascii_lowercase());
    }
    Ok(names)
}
