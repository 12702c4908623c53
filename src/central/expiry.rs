//! The certificates of central that only the vendor can renew.

use crate::keys::Keys;
use license::{Millis, warning};
use pki::{PkiError, ca};

const ROLL_OVER: &str = "Renew it with `licraft central issuing-ca rollover`.";

/// Each certificate with its label in the metrics, its name, and how to renew it.
pub fn certificates(keys: &Keys) -> [(&[u8], &'static str, &'static str, &'static str); 3] {
    let (_, [signer, issuing]) = keys.signer();
    [
        (issuing, "issuing-ca", "issuing CA", ROLL_OVER),
        (signer, "document-signer", "document signing key", ROLL_OVER),
        (keys.root(), "vendor-root", "vendor root", "Servers and products need a new root by then."),
    ]
}

/// A warning for each certificate that expires soon.
pub fn warnings(keys: &Keys, now: Millis) -> Result<Vec<String>, PkiError> {
    let mut warnings = Vec::new();
    for (der, _, name, action) in certificates(keys) {
        let end = ca::not_after(der)?;
        if warning::severity(ca::not_before(der)?..end, now).is_some() {
            warnings.push(format!(
                "The {name} is valid until {}. After that, no server can synchronize. {action}",
                end.day()
            ));
        }
    }
    Ok(warnings)
}
