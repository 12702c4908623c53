//! Reads files, each with a limit for its size.

use crate::Unusable;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use zeroize::Zeroizing;

/// # Errors
/// When the file cannot be read, or has more than `limit` bytes.
pub fn bytes(path: &Path, limit: usize) -> Result<Vec<u8>, Unusable> {
    let file = File::open(path)?;
    let about = file.metadata()?;
    if about.is_dir() {
        return Err(Unusable::Kind { kind: "a directory", advice: "name a file in it" });
    }
    if about.len() > limit as u64 {
        return Err(Unusable::TooLarge(limit));
    }
    stream(file, limit)
}

/// As [`bytes`], for what has no known size, such as a pipe.
pub fn stream(source: impl Read, limit: usize) -> Result<Vec<u8>, Unusable> {
    // A buffer that grows would leave copies of a secret behind.
    let mut bytes = Vec::with_capacity(limit.min(crate::pem::MAX_FILE) + 1);
    source.take(limit as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > limit { Err(Unusable::TooLarge(limit)) } else { Ok(bytes) }
}

/// See [`crate::text::decode`].
pub fn text(path: &Path, limit: usize) -> Result<String, Unusable> {
    crate::text::decode(&bytes(path, limit)?)
}

/// See [`crate::secret::line`].
pub fn secret(path: &Path) -> Result<Zeroizing<String>, Unusable> {
    crate::secret::line(&Zeroizing::new(bytes(path, crate::secret::MAX_FILE)?))
}
