//! The authenticator app of a user.

use license::Totp;
use pki::seal::Sealer;
use pki::totp::Seed;

/// Reads the secret as an authenticator does after it was typed in.
pub fn seed(groups: &str) -> Seed {
    let secret: String = groups.split_whitespace().collect();
    let bytes = data_encoding::BASE32_NOPAD.decode(secret.as_bytes()).unwrap();
    let sealer = Sealer::generate();
    Seed::open(&sealer, &sealer.seal(Totp::SEED_CONTEXT, &bytes)).unwrap()
}
