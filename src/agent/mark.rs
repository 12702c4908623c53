//! The vendor mark at the start of a token, by which a product finds its own connection string.
//!
//! A mark prevents mistakes, and proves nothing: responses are still verified against the whole root.

use crate::RootPin;
use crypto::sha256;

/// How many bytes of the root's fingerprint a mark has.
const MARK_BYTES: usize = 4;
/// The length of a token after its mark. Unmarked tokens have this length in total, so none looks marked by chance.
const RANDOM_LENGTH: usize = 43;

/// A token for the products of the vendor with this root. `random` has 43 characters.
#[must_use]
pub fn marked_token(root_der: &[u8], random: &str) -> String {
    format!("{}_{random}", mark(&sha256(root_der)))
}

/// The mark of the tokens for this root, such as `v1a2b3c4d`. `None` for any vendor.
#[must_use]
pub fn root_mark(root: &RootPin) -> Option<String> {
    root.fingerprint().as_ref().map(mark)
}

/// The mark of a token, or `None` if it is unmarked.
#[must_use]
pub fn token_mark(token: &str) -> Option<&str> {
    let (mark, random) = token.split_once('_')?;
    let digits = mark.strip_prefix('v')?;
    let is_hex = digits.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
    (is_hex && digits.len() == 2 * MARK_BYTES && random.len() == RANDOM_LENGTH).then_some(mark)
}

pub(super) fn mark(fingerprint: &[u8; 32]) -> String {
    format!("v{}", hex::encode(&fingerprint[..MARK_BYTES]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_form_is_a_vendor_mark() {
        let token = marked_token(b"abc", &"_".repeat(RANDOM_LENGTH));
        assert_eq!(token.len(), 53);
        assert_eq!(token_mark(&token), Some("vba7816bf"));
        assert_eq!(root_mark(&RootPin::Fingerprint(sha256(b"abc"))).as_deref(), Some("vba7816bf"));
        assert_eq!(token_mark(&token[..RANDOM_LENGTH]), None);
        assert_eq!(token_mark(&token.replace('b', "B")), None);
    }
}
