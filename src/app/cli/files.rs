//! The files that commands read.

use super::error::CliError;
use std::path::Path;
use zeroize::Zeroizing;

pub fn unusable(file: &Path, why: impl std::fmt::Display) -> CliError {
    CliError::failed(format!("{} cannot be read", file.display())).because(why.to_string())
}

/// `-` is standard input.
pub fn bytes(file: &Path, limit: usize) -> Result<Vec<u8>, CliError> {
    let read = match file.to_str() {
        Some("-") => input::file::stream(std::io::stdin(), limit),
        _ => input::file::bytes(file, limit),
    };
    read.map_err(|why| unusable(file, why))
}

/// What `reader` makes of a file that may contain a secret.
pub fn read<T, E: std::fmt::Display>(
    file: &Path,
    limit: usize,
    reader: impl FnOnce(&[u8]) -> Result<T, E>,
) -> Result<T, CliError> {
    reader(&Zeroizing::new(bytes(file, limit)?)).map_err(|why| unusable(file, why))
}

pub fn text(file: &Path, limit: usize) -> Result<String, CliError> {
    input::text::decode(&bytes(file, limit)?).map_err(|why| unusable(file, why))
}

pub fn secret(file: &Path) -> Result<Zeroizing<String>, CliError> {
    read(file, input::secret::MAX_FILE, input::secret::line)
}

/// Whether a value from the command line is the name of a file or of a pipe, as from `<(COMMAND)`.
pub fn is_named_by(value: &str) -> bool {
    std::fs::metadata(input::typed::trim(value)).is_ok_and(|file| !file.is_dir())
}

/// A request or an answer. Its receiver knows the limit of its kind.
pub fn signed(file: &Path) -> Result<String, CliError> {
    read(file, documents::MAX_DOCUMENT_BYTES, input::text::signed)
}

pub fn certificates(file: &Path) -> Result<Vec<Vec<u8>>, CliError> {
    read(file, input::pem::MAX_FILE, pki::bundle::certificates)
}
