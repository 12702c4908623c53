//! One string with all that an operator gives to a product.

use crate::AgentError;
use crate::message::{PATHS, SHA256};
use std::fmt;
use std::str::FromStr;

const SCHEME: &str = "licraft";
const JOB_SCHEME: &str = "licraft+job";

/// A connection string: `licraft://TOKEN@HOST:PORT/sha256:HEX`. Hosts and fingerprints can be lists with commas.
/// It is as secret as its token.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConnectionString {
    pub urls: Vec<String>,
    /// The fingerprints of the CAs.
    pub ca: String,
    pub token: String,
    /// The token is for jobs. The scheme is then `licraft+job`.
    pub ephemeral: bool,
}

impl ConnectionString {
    /// The environment variable from which the CLI and the SDKs read it.
    pub const VARIABLE: &str = "LICRAFT_CONNECTION";

    /// From the values that a server returns with a token.
    #[must_use]
    pub fn new(url: &str, ca: &str, token: &str, ephemeral: bool) -> Self {
        Self { urls: vec![url.into()], ca: ca.into(), token: token.into(), ephemeral }
    }
}

/// Whether `text` can be `HOST` or `HOST:PORT`.
pub(super) fn is_address(text: &str) -> bool {
    !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || "-._:[]".contains(c))
}

pub(super) fn url_of(address: &str) -> String {
    format!("https://{address}{}", PATHS[0])
}

impl FromStr for ConnectionString {
    type Err = AgentError;

    /// No error quotes the text, because it has the token.
    fn from_str(text: &str) -> Result<Self, AgentError> {
        let invalid = |why: &str| {
            let advice = "copy all of licraft://TOKEN@HOST/sha256:HEX from `licraft token create` or the web UI";
            AgentError::invalid("the connection string", format!("{why}; {advice}"))
        };
        let text = input::typed::token(text);
        let (scheme, rest) = text.split_once("://").unwrap_or_default();
        let ephemeral = scheme.eq_ignore_ascii_case(JOB_SCHEME);
        if !ephemeral && !scheme.eq_ignore_ascii_case(SCHEME) {
            return Err(invalid("it does not start with licraft:// or licraft+job://"));
        }
        if rest.contains("://") {
            return Err(invalid("it has several strings, but each needs its own LICRAFT_CONNECTION_<NAME>"));
        }
        let (token, rest) =
            rest.split_once('@').filter(|(token, _)| !token.is_empty()).ok_or_else(|| invalid("it has no token"))?;
        let (hosts, ca) = rest.split_once('/').unwrap_or((rest, ""));
        if !hosts.split(',').all(is_address) {
            return Err(invalid("its host is missing or malformed"));
        }
        let fingerprints = input::typed::fingerprints(ca).filter(|all| !all.is_empty());
        let fingerprints = fingerprints.ok_or_else(|| invalid("the fingerprint of its CA is missing or incomplete"))?;
        let pins: Vec<_> = fingerprints.iter().map(|one| format!("{SHA256}{}", hex::encode(one))).collect();
        let urls = hosts.split(',').map(url_of).collect();
        Ok(Self { urls, ca: pins.join(","), token: token.into(), ephemeral })
    }
}

impl fmt::Display for ConnectionString {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scheme = if self.ephemeral { JOB_SCHEME } else { SCHEME };
        let hosts: Vec<_> = self.urls.iter().filter_map(|url| url.split('/').nth(2)).collect();
        write!(formatter, "{scheme}://{}@{}/{}", self.token, hosts.join(","), self.ca)
    }
}

impl fmt::Debug for ConnectionString {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", Self { token: "TOKEN".into(), ..self.clone() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn example() -> String {
        format!("licraft+job://se-cret@a.example,[fd00::1]:9443/sha256:{},sha256:{}", "ab".repeat(32), "01".repeat(32))
    }

    #[test]
    fn a_string_survives_an_email() {
        let pasted = format!(" “{}”\r\n", example().replace('-', "–").replace('@', "@\r\n  "));
        let connection: ConnectionString = pasted.parse().unwrap();
        assert_eq!(connection.urls[1], "https://[fd00::1]:9443/SmartTransport");
        assert_eq!(connection.to_string(), example());
        assert!(!format!("{connection:?}").contains("cret"));
    }

    #[test]
    fn a_truncated_string_is_refused_without_showing_the_token() {
        let whole = example();
        for end in 0..whole.rfind(',').unwrap() {
            let error = whole[..end].parse::<ConnectionString>().unwrap_err().to_string();
            assert!(error.contains("token create") && !error.contains("cret"), "{error}");
        }
    }
}
