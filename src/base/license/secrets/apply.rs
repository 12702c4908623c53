//! Checks of the secrets in commands.

use super::{MAX_LONG_SECRET, Sealed};
use crate::basics::{Reason, Refusal, inputs, refuse};
use crate::state::Apply;

impl Apply<'_> {
    /// Checks a secret in a command. A secret with a key that the nodes have deleted, or will soon delete, could not be
    /// decrypted later.
    pub fn check_sealed(&self, what: &str, secret: &Sealed) -> Result<(), Refusal> {
        inputs::blob(what, &secret.0)?;
        self.check_sealing_key(what, secret)
    }

    /// The same for a secret that another service has made.
    pub fn check_long_sealed(&self, what: &str, secret: &Sealed) -> Result<(), Refusal> {
        match (1..=MAX_LONG_SECRET).contains(&secret.0.len()) {
            true => self.check_sealing_key(what, secret),
            false => self.check_sealed(what, secret),
        }
    }

    fn check_sealing_key(&self, what: &str, secret: &Sealed) -> Result<(), Refusal> {
        let Some(sealing) = self.state.sealing() else { return Ok(()) };
        if secret.key_id() == Some(sealing.key) || sealing.previous.is_some() && secret.key_id() == sealing.previous {
            return Ok(());
        }
        let message = format!("The {what} is encrypted with an old key; repeat the request.");
        Err(refuse(Reason::State, message))
    }
}
