//! Recognizes keys that the server can use, but common browsers cannot.

use proto::admin::ImportBrowserRequest;

/// The object identifier of secp521r1 (1.3.132.0.35), in DER.
const P521: [u8; 7] = [0x06, 0x05, 0x2b, 0x81, 0x04, 0x00, 0x23];
/// PKCS#8 names the curve within this many bytes, before the key itself.
const HEADER: usize = 25;

/// Why some browsers could not connect after this import. `None` also for unreadable files, which the import reports.
/// Decrypting the key can take long.
#[must_use]
pub fn browser_key_problem(request: &ImportBrowserRequest) -> Option<&'static str> {
    let key = (!request.key.is_empty()).then_some(&*request.key);
    let identity = pki::bundle::identity(&request.file, key, &request.password).ok()?;
    let is_p521 = identity.key_pkcs8.get(..HEADER)?.windows(P521.len()).any(|bytes| bytes == P521);
    is_p521.then_some("Chrome and Edge cannot connect to a server with a P-521 key; use an RSA, P-256 or P-384 key")
}
