//! Finds the certificates and keys in a file: PEM (RFC 7468) in any layout, bare base64, or DER. A strict reader skips
//! what it does not recognize as a block; this one reads it or refuses the file.

use crate::{Unusable, text, typed};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use zeroize::Zeroizing;

/// The bundle with all public authorities has about 220 KiB.
pub const MAX_FILE: usize = 512 * 1024;

const BEGIN: &str = "--BEGIN";
const END: &str = "--END";

pub struct Block {
    /// As in `CERTIFICATE`. Empty if the file has no BEGIN line.
    pub label: String,
    /// The header `DEK-Info` of a key with the older encryption (RFC 1421).
    pub cipher: Option<String>,
    pub der: Zeroizing<Vec<u8>>,
}

/// Whether it starts as an ASN.1 sequence does, and as no text does.
pub(crate) fn is_der(bytes: &[u8]) -> bool {
    matches!(bytes, [0x30, 0x80..=0x84, ..] | [0x30, _, 0x02, 0x01, ..])
}

/// A file for a field that holds text: DER becomes PEM, and text is decoded.
///
/// # Errors
/// When it is neither.
pub fn or_text(bytes: &[u8]) -> Result<String, Unusable> {
    if is_der(bytes) {
        // Windows has this label for PKCS#7 too, so readers go by the content.
        return Ok(format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----", STANDARD.encode(bytes)));
    }
    match text::lossy(bytes)? {
        // The encoding of the remarks around the blocks does not matter.
        pem if pem.contains(BEGIN) => Ok(text::clean(&pem)),
        _ => text::decode(bytes),
    }
}

/// All blocks of a file. Other text has none.
///
/// # Errors
/// When it is another kind of file, or a block is damaged.
pub fn blocks(bytes: &[u8]) -> Result<Vec<Block>, Unusable> {
    if is_der(bytes) {
        return Ok(vec![Block { label: String::new(), cipher: None, der: Zeroizing::new(bytes.to_vec()) }]);
    }
    let mut text = Zeroizing::new(text::lossy(bytes)?.replace(typed::is_dash, "--"));
    // JSON and environment variables have their line ends like this.
    for escape in ["\\r", "\\n"] {
        text = Zeroizing::new(text.replace(escape, "\n"));
    }
    // As UTF-16, the bytes of a UTF-8 file that was appended look like Chinese remarks.
    if bytes.starts_with(b"\xff\xfe") && bytes.windows(BEGIN.len()).any(|part| part == BEGIN.as_bytes()) {
        return Err(Unusable::Kind { kind: "a mix of UTF-16 and UTF-8", advice: "save each part as UTF-8" });
    }
    let (mut blocks, mut rest) = (Vec::new(), text.as_str());
    loop {
        let number = blocks.len() + 1;
        let damaged = |fault| Unusable::Pem { number, fault };
        let Some((part, after)) = rest.split_once(END) else {
            if rest.contains(BEGIN) {
                return Err(damaged("has no END line"));
            }
            blocks.extend(block("", rest).filter(|bare| is_der(&bare.der)));
            return Ok(blocks);
        };
        let (_, part) = part.split_once(BEGIN).ok_or_else(|| damaged("has no BEGIN line"))?;
        if part.contains(BEGIN) {
            return Err(damaged("has no END line"));
        }
        let found = part.split_once('-').and_then(|(label, body)| block(label, body.trim_matches('-')));
        blocks.push(found.ok_or_else(|| damaged("has wrong or missing characters"))?);
        rest = after;
    }
}

fn block(label: &str, body: &str) -> Option<Block> {
    let mut words = body.split(|c| c == '>' || typed::is_blank(c)).filter(|word| !word.is_empty());
    let (mut cipher, mut digits) = (None, Zeroizing::new(String::with_capacity(body.len())));
    while let Some(word) = words.next() {
        match word {
            "Proc-Type:" | "4,ENCRYPTED" => {}
            "DEK-Info:" => cipher = words.next().map(str::to_owned),
            _ => digits.push_str(word),
        }
    }
    let der = Zeroizing::new(STANDARD.decode(digits.as_bytes()).ok()?);
    Some(Block { label: label.split_whitespace().collect::<Vec<_>>().join(" "), cipher, der })
}
