//! Recognizes keys that the server can use, but common browsers cannot.

use proto::admin::ImportBrowserRequest;

/// The object identifiers of secp521r1 (1.3.132.0.35) and Ed25519 (1.3.101.112), in DER.
const UNSUPPORTED: [&[u8]; 2] = [&[0x06, 0x05, 0x2b, 0x81, 0x04, 0x00, 0x23], &[0x06, 0x03, 0x2b, 0x65, 0x70]];
/// PKCS#8 names the curve within this many bytes.
const HEADER: usize = 25;

/// Why some browsers would not get the imported certificate. `None` also for unreadable files, which the import reports.
/// Decrypting the key can take long.
#[must_use]
pub fn browser_key_problem(request: &ImportBrowserRequest) -> Option<&'static str> {
    let key = (!request.key.is_empty()).then_some(&*request.key);
    let identity = pki::bundle::identity(&request.file, key, &request.password).ok()?;
    let header = identity.key_pkcs8.get(..HEADER)?;
    let is_unsupported = UNSUPPORTED.iter().any(|oid| header.windows(oid.len()).any(|bytes| bytes == *oid));
    is_unsupported.then_some("Chrome and Edge support no P-521 or Ed25519 key; use an RSA, P-256 or P-384 key")
}
