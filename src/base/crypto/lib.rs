//! Signatures and certificate checks that server and agent share. Times are milliseconds since the Unix epoch.

pub mod certificate;
pub mod chain;
pub mod jws;
pub mod machine_code;
pub mod random;

/// The errors of keys and certificates. They never contain key material.
#[derive(Debug, thiserror::Error)]
pub enum PkiError {
    /// A key could not be read. The text says which format was expected.
    #[error("not a usable private key: {0}")]
    Key(&'static str),
    /// The text says what this version cannot read.
    #[error("a newer version of licraft has written {0}; use the newer version on this node")]
    Newer(&'static str),
    /// A public key of a type that is not supported.
    #[error("not a usable public key: {0}")]
    PublicKey(&'static str),
    /// A certificate or a request that cannot be parsed or is not allowed.
    #[error("not a usable certificate or request: {0}")]
    Certificate(String),
    /// The chain does not end at a trusted root, is not valid at this time, or has another purpose.
    #[error("the certificate is not trusted: {0}")]
    Untrusted(String),
    /// A signature is wrong, or a document is not a JWS.
    #[error("{0}")]
    Signature(String),
    /// A secret cannot be decrypted: it belongs to another sealing key or another context, or it is damaged.
    #[error(
        "an encrypted secret ({context}) cannot be opened with the sealing key of this node; check that the node \
         belongs to this cluster"
    )]
    Sealed { context: String },
    #[error("{what}: {source}")]
    Io { what: String, source: std::io::Error },
    #[error("TLS set-up failed: {0}")]
    Tls(String),
}

/// SHA-256 of `data` (FIPS 180-4).
#[must_use]
pub fn sha256(data: &[u8]) -> [u8; 32] {
    let digest = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, data);
    let mut out = [0; 32];
    out.copy_from_slice(digest.as_ref());
    out
}

/// Whether two secrets are equal. The time of the comparison does not depend on the position of a difference.
#[must_use]
pub fn equal_secrets(a: &[u8], b: &[u8]) -> bool {
    use subtle::ConstantTimeEq;
    a.ct_eq(b).into()
}

/// HMAC-SHA256 (RFC 2104).
#[must_use]
pub fn hmac_sha256(key: &[u8], data: &[u8]) -> [u8; 32] {
    use aws_lc_rs::hmac;
    let mut out = [0; 32];
    out.copy_from_slice(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), data).as_ref());
    out
}
