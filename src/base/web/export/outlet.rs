//! Where one run of an export writes its bytes.

use super::Pipe;
use axum::body::Bytes;
use net::AdminError;
use parking_lot::Mutex;
use std::sync::Arc;

/// A response of up to this size needs no turn, so that everyday lists never wait for exports.
pub const SHORT: usize = 256 * 1024;
/// The size of the pieces of a longer response.
const PIECE: usize = 64 * 1024;

/// The length of a response, and a hash that changes with its content.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    pub bytes: u64,
    pub hash: [u8; 32],
}

impl Size {
    pub(super) fn of(whole: &[u8]) -> Self {
        Self::default().and(whole)
    }

    fn and(self, piece: &[u8]) -> Self {
        Self { bytes: self.bytes + piece.len() as u64, hash: pki::sha256(&[self.hash, pki::sha256(piece)].concat()) }
    }
}

enum Target {
    /// Keeps a short response.
    Trial,
    /// Only measures.
    Nowhere,
    Reader(Pipe<Bytes>),
}

struct Run {
    target: Target,
    buffer: Vec<u8>,
    /// Of the bytes before the buffer.
    size: Size,
    failure: Option<AdminError>,
}

impl Run {
    fn is_open(&self) -> bool {
        self.failure.is_none() && (self.buffer.len() <= SHORT || !matches!(self.target, Target::Trial))
    }

    fn flush(&mut self) {
        self.size = self.size.and(&self.buffer);
        if let Target::Reader(pipe) = &mut self.target {
            self.failure = pipe.send(Bytes::copy_from_slice(&self.buffer), self.buffer.len()).err();
        }
        self.buffer.clear();
    }
}

/// Takes the bytes of an export. Its clones write to the same response.
#[derive(Clone)]
pub struct Outlet(Arc<Mutex<Run>>);

impl Outlet {
    fn new(target: Target) -> Self {
        Self(Arc::new(Mutex::new(Run { target, buffer: Vec::new(), size: Size::default(), failure: None })))
    }

    pub(super) fn trial() -> Self {
        Self::new(Target::Trial)
    }

    pub(super) fn counting() -> Self {
        Self::new(Target::Nowhere)
    }

    pub(super) fn to(pipe: Pipe<Bytes>) -> Self {
        Self::new(Target::Reader(pipe))
    }

    /// Returns whether more is wanted. If not, the export should return early, and need not say why.
    pub fn write(&self, bytes: &[u8]) -> bool {
        let mut run = self.0.lock();
        if run.is_open() {
            run.buffer.extend_from_slice(bytes);
            if run.buffer.len() >= PIECE && !matches!(run.target, Target::Trial) {
                run.flush();
            }
        }
        run.is_open()
    }

    /// The bytes that were written so far.
    #[must_use]
    pub fn written(&self) -> u64 {
        let run = self.0.lock();
        run.size.bytes + run.buffer.len() as u64
    }

    pub(super) fn has_reader(&self) -> bool {
        matches!(self.0.lock().target, Target::Reader(_))
    }

    /// The response of a trial, unless it was too long.
    pub(super) fn short(&self) -> Option<Bytes> {
        let mut run = self.0.lock();
        let is_whole = run.is_open();
        let bytes = std::mem::take(&mut run.buffer);
        is_whole.then(|| bytes.into())
    }

    /// Runs an export to its end.
    pub(super) fn run<H>(self, work: impl FnOnce(&Self) -> Result<H, AdminError>) -> Result<(H, Size), AdminError> {
        let result = work(&self)?;
        let mut run = self.0.lock();
        if run.is_open() && !run.buffer.is_empty() {
            run.flush();
        }
        // The response ends with the pipe, and must not wait for a clone of this outlet.
        run.target = Target::Nowhere;
        run.failure.clone().map_or(Ok((result, run.size)), Err)
    }
}
