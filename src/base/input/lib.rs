//! Reads the files and the typed values that people bring. What an editor, a mail program or the clipboard has added
//! does not count. What is ambiguous is refused with its cause.

pub mod duration;
pub mod file;
pub mod idempotency;
pub mod json;
pub mod list;
#[cfg(feature = "names")]
pub mod name;
pub mod pem;
pub mod secret;
pub mod shell;
#[cfg(test)]
mod tests;
pub mod text;
pub mod typed;

/// Why a file cannot be used. It never contains a part of the content, which may be a secret.
#[derive(Debug, thiserror::Error)]
pub enum Unusable {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("it has more than {0} bytes, the limit for such a file; check that it is the right file")]
    TooLarge(usize),
    #[error("this is {kind}; {advice}")]
    Kind { kind: &'static str, advice: &'static str },
    #[error("this is not a text file in UTF-8; check that it is the right file, and save it as plain text in UTF-8")]
    NotText,
    #[error("line {0} has a character that is not valid Unicode; save the file as UTF-8")]
    Encoding(usize),
    #[error("it has {0} lines of text, and a secret is one line; remove the others")]
    Lines(usize),
    #[error("a certificate or a key in it {0}; copy it again, from its BEGIN line to its END line")]
    Pem(&'static str),
}
