//! Random bytes from the operating system, through the cryptographic library.

use base64::Engine;

/// `N` random bytes.
///
/// # Panics
/// When the operating system has no random bytes, because nothing is secure without them.
#[must_use]
pub fn bytes<const N: usize>() -> [u8; N] {
    let mut out = [0; N];
    aws_lc_rs::rand::fill(&mut out).expect("the operating system must give random bytes");
    out
}

/// A random request id, which is never zero.
#[must_use]
pub fn u128() -> u128 {
    u128::from_le_bytes(bytes()) | 1
}

/// A secret of 256 random bits, as base64url without padding: for registration tokens, generated passwords and API
/// secrets. It never starts with `-`, because a command line would read it as an option.
#[must_use]
pub fn token() -> String {
    loop {
        let text = base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(bytes::<32>());
        if !text.starts_with('-') {
            return text;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_token_looks_like_an_option() {
        assert!((0..2_000).all(|_| !token().starts_with('-')));
    }
}
