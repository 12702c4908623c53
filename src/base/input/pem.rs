//! Opens a file of certificates and keys, in PEM (RFC 7468) or DER.
//!
//! The crate `pem` parses it. `rustls-pki-types` would skip each label that it does not know, such as `PKCS7` and
//! `ENCRYPTED PRIVATE KEY`.

use crate::{Unusable, text, typed};
use ::pem::{Pem, PemError};
use zeroize::Zeroizing;

/// The bundle with all public authorities has about 220 KiB.
pub const MAX_FILE: usize = 512 * 1024;

pub struct Block {
    /// As in `CERTIFICATE`. Empty for DER.
    pub label: String,
    /// Whether it is a key with the older encryption of OpenSSL (RFC 1421).
    pub has_dek_info: bool,
    pub der: Zeroizing<Vec<u8>>,
}

impl Block {
    #[must_use]
    pub fn from_der(der: &[u8]) -> Self {
        Self { label: String::new(), has_dek_info: false, der: Zeroizing::new(der.to_vec()) }
    }

    fn from_pem(pem: Pem) -> Self {
        let label = pem.tag().to_owned();
        let has_dek_info = pem.headers().get("DEK-Info").is_some();
        Self { label, has_dek_info, der: Zeroizing::new(pem.into_contents()) }
    }
}

/// Whether it starts as an ASN.1 sequence does, and as no text does.
fn is_der(bytes: &[u8]) -> bool {
    matches!(bytes, [0x30, 0x80..=0x84, ..] | [0x30, _, 0x02, 0x01, ..])
}

/// A file for a field that holds text: DER becomes PEM, and text is decoded.
///
/// # Errors
/// When it is neither.
pub fn or_text(bytes: &[u8]) -> Result<String, Unusable> {
    if is_der(bytes) {
        // Windows has this label for PKCS#7 too, so readers go by the content.
        return Ok(text::clean(&Pem::new("CERTIFICATE", bytes).to_string()));
    }
    match text::lossy(bytes)? {
        // The encoding of the remarks around the blocks does not matter.
        pem if pem.contains("-----BEGIN") => Ok(text::clean(&pem)),
        _ => text::decode(bytes),
    }
}

/// PEM text that was stored as somebody gave it, in a layout that [`blocks`] reads. It can come from an environment
/// variable with escaped line ends, or from a mail that has quoted it and replaced its dashes.
#[must_use]
pub fn stored(text: &str) -> Zeroizing<String> {
    let one_line = Zeroizing::new(text.replace("\\r", " ").replace("\\n", " ").replace(['\r', '\n', '>'], " "));
    if !one_line.contains(typed::is_dash) {
        return one_line;
    }
    let parts = one_line.split(|c| c == '-' || typed::is_dash(c)).filter(|part| !part.is_empty());
    Zeroizing::new(parts.flat_map(|part| ["-----", part]).chain(["-----"]).collect())
}

/// All blocks of a file. Other text has none.
///
/// # Errors
/// When it is another kind of file, or a block is damaged.
pub fn blocks(bytes: &[u8]) -> Result<Vec<Block>, Unusable> {
    if is_der(bytes) {
        return Ok(vec![Block::from_der(bytes)]);
    }
    // As UTF-16, the bytes of a UTF-8 file that was appended look like Chinese remarks.
    if bytes.starts_with(b"\xff\xfe") && bytes.array_windows().any(|part| part == b"--BEGIN") {
        return Err(Unusable::Kind { kind: "a mix of UTF-16 and UTF-8", advice: "save each part as UTF-8" });
    }
    let text = Zeroizing::new(text::lossy(bytes)?.into_owned());
    // The library's messages can quote a line of a key.
    let blocks = ::pem::parse_many(text.as_bytes()).map_err(|error| match error {
        PemError::InvalidHeader(_) => Unusable::Pem("contains an empty line"),
        _ => Unusable::Pem("has wrong or missing characters"),
    })?;
    // The library takes a block without its first or last line for a remark, and a CA would be lost without a word.
    let count = |word| {
        let is_after_dashes = |at: usize| text[..at].ends_with("--") || text[..at].ends_with(typed::is_dash);
        text.match_indices(word).filter(|(at, _)| is_after_dashes(*at)).count()
    };
    if count("BEGIN") != blocks.len() || count("END") != blocks.len() {
        return Err(Unusable::Pem("has a missing or changed BEGIN or END line"));
    }
    Ok(blocks.into_iter().map(Block::from_pem).collect())
}
