//! Reads HTTP/1.1 messages (RFC 9112). HTTP libraries need a runtime or a thread, or check TLS by the wrong clock.

use std::io::{BufRead, Error, ErrorKind, Read, Result};

/// An answer with 64 licenses and a chain has about 30 KiB.
const MAX_BODY: u64 = agent::message::MAX_ANSWER as u64;
const MAX_HEAD: u64 = 32 * 1024;

/// The start line and the headers.
#[derive(Debug)]
pub struct Head {
    pub line: String,
    headers: Vec<(String, String)>,
}

fn line(from: &mut impl BufRead) -> Result<Vec<u8>> {
    let mut line = Vec::new();
    from.take(MAX_HEAD).read_until(b'\n', &mut line)?;
    if line.ends_with(b"\n") { Ok(line) } else { Err(closed()) }
}

fn closed() -> Error {
    Error::new(ErrorKind::UnexpectedEof, "the connection was closed")
}

fn malformed<E>(_: E) -> Error {
    Error::other("the message is not HTTP")
}

fn append(from: &mut impl Read, length: u64, body: &mut Vec<u8>) -> Result<()> {
    if length > MAX_BODY - body.len() as u64 {
        return Err(Error::other(format!("the message is larger than {MAX_BODY} bytes")));
    }
    if from.take(length).read_to_end(body)? as u64 == length { Ok(()) } else { Err(closed()) }
}

impl Head {
    pub fn read(from: &mut impl BufRead) -> Result<Self> {
        let from = &mut from.take(MAX_HEAD);
        let (start, mut rest) = (line(from)?, line(from)?);
        while rest != b"\r\n" && !rest.ends_with(b"\n\r\n") {
            rest.extend(line(from)?);
        }
        let mut headers = [httparse::EMPTY_HEADER; 100];
        let Ok(httparse::Status::Complete((_, headers))) = httparse::parse_headers(&rest, &mut headers) else {
            return Err(malformed(()));
        };
        let text = |bytes| String::from_utf8_lossy(bytes).trim().to_owned();
        Ok(Self {
            line: text(&start),
            headers: headers.iter().map(|header| (header.name.into(), text(header.value))).collect(),
        })
    }

    /// Empty if it is missing.
    #[must_use]
    pub fn header(&self, name: &str) -> &str {
        self.headers.iter().find(|(own, _)| own.eq_ignore_ascii_case(name)).map_or("", |(_, value)| value)
    }

    /// The values of a header that can be repeated.
    pub fn headers<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.headers.iter().filter(move |(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
    }

    pub fn status(&self) -> Result<u16> {
        self.line.split(' ').nth(1).unwrap_or_default().parse().map_err(malformed)
    }

    pub fn body(&self, from: &mut impl BufRead) -> Result<Vec<u8>> {
        let mut body = Vec::new();
        if self.header("transfer-encoding").eq_ignore_ascii_case("chunked") {
            while let httparse::Status::Complete((_, length @ 1..)) =
                httparse::parse_chunk_size(&line(from)?).map_err(malformed)?
            {
                append(from, length, &mut body)?;
                line(from)?;
            }
            while line(from)? != b"\r\n" {}
        } else if self.header("content-length").is_empty() {
            from.take(MAX_BODY).read_to_end(&mut body)?;
        } else {
            append(from, self.header("content-length").parse().map_err(malformed)?, &mut body)?;
        }
        Ok(body)
    }
}
