//! Hands out long lists without holding them in memory.
//!
//! An export is a function that writes to an [`Outlet`], and that can run several times. The first run is a trial,
//! which ends as soon as the response turns out to be long. A long response then waits for its turn, and is written
//! again on a thread of its own, only as fast as its reader takes it.

mod download;
mod outlet;
mod pipe;

pub use download::{downloads, tap};
pub use outlet::{Outlet, SHORT, Size};
pub use pipe::Pipe;

pub(crate) use download::{Written, carried, current, tapped};

use axum::body::{Body, Bytes};
use futures::stream::{self, BoxStream};
use futures::{StreamExt, TryStreamExt};
use http::HeaderMap;
use http_body_util::BodyExt;
use net::{AdminError, Kind};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

/// How many long responses are sent at once. Each holds an index of its rows, and the state in which it began.
pub const MAX_EXPORTS: usize = 4;
/// How many lists are searched or sorted at once beside them. Each holds an index too, but waits for no reader.
const MAX_SCANS: usize = 4;
/// How long an export waits for its turn. Many proxies give up after a minute.
const LONGEST_WAIT: Duration = Duration::from_secs(50);

/// The parts of a response. It ends with an error unless it is complete.
pub type Pieces<T = Bytes> = BoxStream<'static, Result<T, AdminError>>;

/// A response whose size is known before it is sent.
pub struct Measured<H> {
    /// What the export has returned.
    pub result: H,
    pub size: Size,
    pub pieces: Pieces,
}

/// The limits that all exports of a node share.
#[derive(Clone)]
pub struct Exports {
    turns: Arc<Semaphore>,
    scans: Arc<Semaphore>,
    queue: Arc<pipe::Queue>,
}

impl Default for Exports {
    fn default() -> Self {
        let turns = Arc::new(Semaphore::new(MAX_EXPORTS));
        Self { turns, scans: Arc::new(Semaphore::new(MAX_SCANS)), queue: Arc::default() }
    }
}

impl Exports {
    /// Runs work that reads a whole list, on a thread that may block.
    ///
    /// # Errors
    /// When it panicked.
    pub async fn scan<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Result<T, AdminError> {
        // A download has its turn, and pages must not wait for its reader.
        let permit = match current().is_some_and(|outlet| outlet.has_reader()) {
            true => None,
            false => Some(self.scans.clone().acquire_owned().await.map_err(failed)?),
        };
        let done = crate::preferences::blocking(move || {
            let _permit = permit;
            work()
        });
        done.await.map_err(failed)
    }

    /// Waits for a turn, and then runs `work` once.
    ///
    /// # Errors
    /// When other exports take too long.
    pub async fn stream<T: Send + 'static>(
        &self,
        work: impl FnOnce(Pipe<T>) -> Result<(), AdminError> + Send + 'static,
    ) -> Result<Pieces<T>, AdminError> {
        let turn = self.turn().await?;
        let (pipe, pieces) = Pipe::new(self.queue.clone());
        let done = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            work(pipe)
        });
        let failure = stream::once(done).filter_map(|done| async { done.map_err(failed).flatten().err().map(Err) });
        Ok(pieces.map(Ok).chain(failure).boxed())
    }

    /// The bytes that `work` writes.
    ///
    /// # Errors
    /// Those of the trial, and when other exports take too long.
    pub async fn streamed(
        &self,
        work: impl Fn(&Outlet) -> Result<(), AdminError> + Send + Sync + 'static,
    ) -> Result<Pieces, AdminError> {
        let work = Arc::new(work);
        match self.trial(work.clone()).await? {
            Some(short) => Ok(short.pieces),
            None => self.stream(move |pipe| Outlet::to(pipe).run(&*work).map(drop)).await,
        }
    }

    /// The same for a format that begins with its length or its hash. `work` must write the same bytes in each run.
    ///
    /// # Errors
    /// As [`Self::streamed`].
    pub async fn measured<H: Send + 'static>(
        &self,
        work: impl Fn(&Outlet) -> Result<H, AdminError> + Send + Sync + 'static,
    ) -> Result<Measured<H>, AdminError> {
        let work = Arc::new(work);
        if let Some(short) = self.trial(work.clone()).await? {
            return Ok(short);
        }
        let (announce, announced) = oneshot::channel();
        let sending = self.stream(move |pipe| {
            let (result, size) = Outlet::counting().run(&*work)?;
            announce.send((result, size)).map_err(|_| pipe::reader_gone())?;
            let (_, sent) = Outlet::to(pipe).run(&*work)?;
            if sent == size { Ok(()) } else { Err(failed("the list changed while it was sent")) }
        });
        let mut pieces = sending.await?;
        match announced.await {
            Ok((result, size)) => Ok(Measured { result, size, pieces }),
            Err(closed) => Err(pieces.try_next().await.err().unwrap_or_else(|| failed(closed))),
        }
    }

    /// The whole response, if it is short.
    async fn trial<H: Send + 'static>(
        &self,
        work: Arc<impl Fn(&Outlet) -> Result<H, AdminError> + Send + Sync + 'static>,
    ) -> Result<Option<Measured<H>>, AdminError> {
        let outlet = Outlet::trial();
        let written = outlet.clone();
        let result = self.scan(move || work(&written)).await??;
        let whole =
            |bytes: Bytes| Measured { result, size: Size::of(&bytes), pieces: stream::iter([Ok(bytes)]).boxed() };
        Ok(outlet.short().map(whole))
    }

    async fn turn(&self) -> Result<OwnedSemaphorePermit, AdminError> {
        if let Ok(turn) = self.turns.clone().try_acquire_owned() {
            return Ok(turn);
        }
        let _waiting = self.queue.enter();
        let busy = |_| {
            AdminError::new(Kind::Busy, "the export could not start")
                .because(format!("the node sends {MAX_EXPORTS} long exports at once, and the others have not finished"))
                .hint("try again in a few minutes, or narrow the list with a filter")
        };
        tokio::time::timeout(LONGEST_WAIT, self.turns.clone().acquire_owned()).await.map_err(busy)?.map_err(failed)
    }
}

/// The pieces between two fixed parts. After an error, the second one is not sent.
pub fn framed(start: impl Into<Bytes>, pieces: Pieces, end: impl Into<Bytes>) -> Body {
    let all = stream::iter([Ok(start.into())]).chain(pieces).chain(stream::iter([Ok(end.into())]));
    Body::from_stream(all.try_filter(|piece| std::future::ready(!piece.is_empty())))
}

/// Sends trailers after a body that is complete.
pub fn with_trailers(body: Body, trailers: HeaderMap) -> Body {
    Body::new(body.with_trailers(std::future::ready(Some(Ok(trailers)))))
}

fn failed(error: impl std::fmt::Display) -> AdminError {
    tracing::error!(%error, "a list could not be made");
    AdminError::new(Kind::Internal, "the list could not be made").because(error.to_string()).hint("see the node's log")
}
