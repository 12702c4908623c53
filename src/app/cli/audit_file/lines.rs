//! Reads a text file line by line, because an audit log can be larger than the memory of a node.

use encoding_rs_io::DecodeReaderBytesBuilder;
use input::Unusable;
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;

/// A full log of half a million entries has about 150 MiB, and twice that in UTF-16.
const MAX_FILE: usize = 512 << 20;
/// An entry has a few kilobytes at most.
const MAX_LINE: usize = 1 << 20;

/// The cleaned lines of a file in UTF-8 or UTF-16.
pub(super) struct Lines {
    source: Box<dyn BufRead>,
    /// That of the last line.
    pub number: usize,
    bytes_read: usize,
}

impl Lines {
    /// `-` is standard input.
    pub(super) fn open(file: &Path) -> Result<Self, Unusable> {
        let source: Box<dyn Read> = if file.as_os_str() == "-" {
            Box::new(std::io::stdin().lock())
        } else {
            let file = File::open(file)?;
            if file.metadata()?.len() > MAX_FILE as u64 {
                return Err(Unusable::TooLarge(MAX_FILE));
            }
            Box::new(file)
        };
        // UTF-8 passes unchanged, so that `read` can name the line of an invalid character.
        let utf8 = DecodeReaderBytesBuilder::new().utf8_passthru(true).build(source);
        Ok(Self { source: Box::new(BufReader::new(utf8)), number: 0, bytes_read: 0 })
    }

    /// The text up to the next line feed, which has several lines if they end with a carriage return alone.
    pub(super) fn read(&mut self) -> Result<Option<String>, Unusable> {
        let mut line = Vec::new();
        let length = self.source.by_ref().take(MAX_LINE as u64 + 1).read_until(b'\n', &mut line)?;
        self.number += 1;
        self.bytes_read += length;
        if length > MAX_LINE {
            return Err(Unusable::Kind {
                kind: "a file with a line of more than 1 MiB",
                advice: "export the log again",
            });
        }
        if self.bytes_read > MAX_FILE {
            return Err(Unusable::TooLarge(MAX_FILE));
        }
        match input::text::decode(&line) {
            Err(Unusable::Encoding(_)) => Err(Unusable::Encoding(self.number)),
            text => Ok((length > 0).then_some(text?)),
        }
    }
}
