//! The advice for an error of the agent.

use super::CliError;
use client::AgentError;

impl From<AgentError> for CliError {
    fn from(error: AgentError) -> Self {
        let hint = match &error {
            AgentError::Unreachable { .. } => {
                "the last authorization stays valid; remove the cause, then repeat the command"
            }
            AgentError::Untrusted(_) => "check --root or --root-fingerprint",
            AgentError::Incomplete { .. } => "`licraft token create` prints the values for --url and --ca",
            AgentError::NotRegistered => "`licraft agent register`",
            AgentError::Refused { code, .. }
            | AgentError::Unsigned(agent::message::RefusedAnswer { code: std::borrow::Cow::Owned(code), .. })
                if code == "instance-unknown" || code == "wrong-key" || code == "certificate-expired" =>
            {
                "register again with a token: `licraft agent register`"
            }
            // The server cannot tell a clone from a machine that has lost its key, so the user must.
            AgentError::Refused { code, .. } if code == "device-registered" => {
                "the default serial number comes from /etc/machine-id, which clones of a VM template share. If this \
                 is another machine, keep that instance, and register with `licraft agent register --sn NEW_NAME`"
            }
            // The reason of a mismatch names its setting, and a general hint would blame the others.
            _ => "",
        };
        let failure = Self::failed("the license request failed").because(error.to_string()).hint(hint);
        Self { code: error.code().to_owned(), ..failure }
    }
}
