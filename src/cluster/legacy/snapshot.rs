//! The snapshot, which is a file in a node's folder and the body of a backup.
//!
//! ```text
//! magic, format u16, header length u32, header, crc32c u32 of all before
//! chunks: length u32, crc32c u32, records (each: length u32, the record)
//! end:    length 0 u32, SHA-256 of all before it
//! ```

use super::{MAX_VALUE_BYTES, Result, damaged, decode_first, records};
use license::Record;
use sha2::{Digest, Sha256};
use std::io::{ErrorKind, Read};

/// The magic and the format.
const START: &[u8] = b"LICRAFTS\x01\x00";

/// Term, node and index of a log entry.
pub type LogId = (u64, u64, u64);

/// Gives each record to `take`, and returns the index of the last log entry in it. After an error, the records
/// must not be used.
pub fn read(input: impl Read, mut take: impl FnMut(Record)) -> Result<Option<u64>> {
    let mut input = Summed(input, Sha256::new());
    let start = input.bytes(START.len())?;
    let length = input.number()?;
    let header = input.bytes(length as usize)?;
    if start != START || input.number()? != crc32c::crc32c(&[START, &length.to_le_bytes(), &header].concat()) {
        return Err(damaged("the header of the snapshot does not match its checksum"));
    }
    let (last, _) = decode_first::<Option<LogId>>(&header)?;
    while let length @ 1.. = input.number()? {
        let (checksum, chunk) = (input.number()?, input.bytes(length as usize)?);
        if checksum != crc32c::crc32c(&chunk) {
            return Err(damaged("a chunk of the snapshot does not match its checksum"));
        }
        let mut rest = chunk.as_slice();
        while !rest.is_empty() {
            let split = rest.split_first_chunk();
            let split = split.and_then(|(length, rest)| rest.split_at_checked(u32::from_le_bytes(*length) as usize));
            let (record, after) = split.ok_or_else(|| damaged("a record of the snapshot is cut short"))?;
            take(records::read(record)?);
            rest = after;
        }
    }
    let (Summed(input, expected), mut sum) = (input, Vec::new());
    // One byte more, because nothing may follow.
    input.take(Sha256::output_size() as u64 + 1).read_to_end(&mut sum)?;
    match sum == expected.finalize()[..] {
        true => Ok(last.map(|(_, _, index)| index)),
        false => Err(damaged("the snapshot does not match its SHA-256 sum")),
    }
}

/// Hashes all that is read.
struct Summed<R>(R, Sha256);

impl<R: Read> Summed<R> {
    fn bytes(&mut self, length: usize) -> Result<Vec<u8>> {
        if length > MAX_VALUE_BYTES {
            return Err(damaged("a part of the snapshot has an impossible length"));
        }
        let mut bytes = vec![0; length];
        self.0.read_exact(&mut bytes).map_err(|error| match error.kind() {
            ErrorKind::UnexpectedEof => damaged("the snapshot is cut short"),
            _ => error.into(),
        })?;
        self.1.update(&bytes);
        Ok(bytes)
    }

    fn number(&mut self) -> Result<u32> {
        self.bytes(4).map(|bytes| u32::from_le_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]))
    }
}
