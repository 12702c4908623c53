//! Items that only programs written for release 0.1 use.

use config::Config;
use license::{SealingKeyId, ServerKey};
use pki::seal::Sealer;
use std::ops::Deref;
use upstream::UpstreamError;

/// [`documents::next_server_key`], with the error type of release 0.1.
///
/// # Errors
/// When the old key cannot be decrypted, or the new one cannot be created.
pub fn next_server_key(
    own: &ServerKey,
    sealer: &Sealer,
    sealing_key: SealingKeyId,
) -> Result<ServerKey, UpstreamError> {
    Ok(documents::next_server_key(own, sealer, sealing_key)?)
}

/// A wrapper of a [`Config`].
pub struct InForce(Config);

impl From<Config> for InForce {
    fn from(config: Config) -> Self {
        Self(config)
    }
}

impl Deref for InForce {
    type Target = Config;

    fn deref(&self) -> &Config {
        &self.0
    }
}
