//! Holds back the appends and commit indexes that no caller waits for.

use super::config::{COMMIT_DELAY, STANDBY_FRESH, WITNESS_PACE};
use super::peer::Append;
use futures::{Stream, StreamExt};
use openraft::base::BoxFuture;
use parking_lot::Mutex;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Instant;
use store::LogId;

/// Limits how far a witness falls behind, and how long a change of the voters waits for it.
const MAX_WITNESS_PAUSES: u32 = 6;

/// The newest log id that another data node has acknowledged, and when. It shows whether entries
/// commit without the witness.
#[derive(Default)]
pub(super) struct StandbyProgress(Mutex<Option<(Option<LogId>, Instant)>>);

impl StandbyProgress {
    pub fn acknowledged(&self, matched: Option<LogId>) {
        *self.0.lock() = Some((matched, Instant::now()));
    }

    /// Whether a data node keeps up, and has all entries that the witness has.
    fn leads(&self, witness: Option<LogId>) -> bool {
        self.0.lock().is_some_and(|(matched, at)| at.elapsed() < STANDBY_FRESH && matched >= witness)
    }

    /// Waits for [`WITNESS_PACE`], and some more times while a data node has what the witness was last `sent`.
    async fn pause_witness(self: Arc<Self>, sent: LogId) {
        for _ in 0..MAX_WITNESS_PAUSES {
            tokio::time::sleep(WITNESS_PACE).await;
            if !self.leads(Some(sent)) {
                return;
            }
        }
    }
}

/// After a request with entries, pauses before the next one, so that the next request has more
/// entries. This applies only to a witness, and only while the standby makes entries commit. openraft puts all
/// available entries into a request when the request is read.
pub(super) struct Paced<I> {
    input: I,
    /// `None` if the target is not a witness.
    standby: Option<Arc<StandbyProgress>>,
    pause: Option<BoxFuture<'static, ()>>,
}

impl<I> Paced<I> {
    pub const fn new(input: I, standby: Option<Arc<StandbyProgress>>) -> Self {
        Self { input, standby, pause: None }
    }
}

impl<I: Stream<Item = Append> + Unpin> Stream for Paced<I> {
    type Item = Append;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Append>> {
        let this = &mut *self;
        if let Some(pause) = &mut this.pause {
            std::task::ready!(pause.as_mut().poll(cx));
            this.pause = None;
        }
        let request = std::task::ready!(this.input.poll_next_unpin(cx));
        if let (Some(standby), Some(request)) = (&this.standby, &request)
            && let Some(last) = request.entries.last()
            && standby.leads(request.prev_log_id)
        {
            this.pause = Some(Box::pin(standby.clone().pause_witness(last.log_id)));
        }
        Poll::Ready(request)
    }
}

/// Delays requests that contain only a newer commit index, until a request with entries replaces them or
/// [`COMMIT_DELAY`] is over. openraft creates such a request after every commit if no new entries follow at once. With
/// few callers, this would double the number of messages.
///
/// Requests with entries raise the commit index at the same pace, so that a follower applies them in groups.
pub(super) struct LazyCommits<I> {
    input: futures::stream::Fuse<I>,
    /// The last log id on this stream. `None` before the first request, which is never delayed
    /// because it may be a probe.
    sent: Option<Option<LogId>>,
    held: Option<(Append, Pin<Box<tokio::time::Sleep>>)>,
    /// The commit index for requests with entries, and until when.
    announced: Option<(Option<LogId>, tokio::time::Instant)>,
}

impl<I: Stream> LazyCommits<I> {
    pub fn new(input: I) -> Self {
        Self { input: input.fuse(), sent: None, held: None, announced: None }
    }
}

impl<I: Stream<Item = Append> + Unpin> Stream for LazyCommits<I> {
    type Item = Append;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Append>> {
        let this = &mut *self;
        loop {
            match this.input.poll_next_unpin(cx) {
                Poll::Ready(Some(request)) if request.entries.is_empty() && this.sent == Some(request.prev_log_id) => {
                    match &mut this.held {
                        Some((held, _)) => *held = request,
                        None => this.held = Some((request, Box::pin(tokio::time::sleep(COMMIT_DELAY)))),
                    }
                }
                Poll::Ready(Some(mut request)) => {
                    let now = tokio::time::Instant::now();
                    match this.announced.filter(|(_, until)| now < *until) {
                        // The commit of these entries causes another request.
                        Some((committed, _)) if request.entries.last().map(|e| e.log_id) > request.leader_commit => {
                            request.leader_commit = committed
                        }
                        _ => this.announced = Some((request.leader_commit, now + COMMIT_DELAY)),
                    }
                    this.held = None;
                    this.sent = Some(request.entries.last().map(|e| e.log_id).or(request.prev_log_id));
                    return Poll::Ready(Some(request));
                }
                Poll::Ready(None) => return Poll::Ready(this.held.take().map(|(held, _)| held)),
                Poll::Pending => {
                    let Some((_, delay)) = &mut this.held else { return Poll::Pending };
                    std::task::ready!(delay.as_mut().poll(cx));
                    return Poll::Ready(this.held.take().map(|(held, _)| held));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use store::{Entry, LeaderId, Vote};

    fn request(previous: u64, entries: u64, commit: u64) -> Append {
        let id = |index| LogId { leader_id: LeaderId { term: 1, node_id: 1 }, index };
        let entry = |index| Entry { log_id: id(index), payload: openraft::EntryPayload::Blank };
        Append {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(id(previous)),
            leader_commit: Some(id(commit)),
            entries: (previous + 1..=previous + entries).map(entry).collect(),
        }
    }

    #[tokio::test]
    async fn a_commit_index_without_entries_waits_only_for_a_short_time() {
        let (input, requests) = tokio::sync::mpsc::unbounded_channel();
        let requests = tokio_stream::wrappers::UnboundedReceiverStream::new(requests);
        let mut lazy = LazyCommits::new(requests);
        let seen = |r: Option<Append>| r.map(|r| (r.entries.len(), r.leader_commit.map_or(0, |id| id.index)));
        // The first request of a stream may be a probe.
        input.send(request(4, 0, 3)).unwrap();
        assert_eq!(lazy.next().now_or_never().map(seen), Some(Some((0, 3))));
        // A request with entries contains the commit index.
        input.send(request(4, 1, 3)).unwrap();
        assert_eq!(lazy.next().now_or_never().map(seen), Some(Some((1, 3))));
        input.send(request(5, 0, 4)).unwrap();
        input.send(request(5, 0, 5)).unwrap();
        assert_eq!(lazy.next().now_or_never().map(seen), None);
        tokio::time::sleep(COMMIT_DELAY).await;
        input.send(request(5, 2, 5)).unwrap();
        assert_eq!(lazy.next().now_or_never().map(seen), Some(Some((2, 5))));
        // Without entries, the newest delayed request is sent.
        input.send(request(7, 0, 6)).unwrap();
        input.send(request(7, 0, 7)).unwrap();
        assert_eq!(lazy.next().now_or_never().map(seen), None);
        assert_eq!(seen(lazy.next().await), Some((0, 7)));
        // The last one is also sent when the stream ends. Polling again is harmless.
        input.send(request(7, 0, 8)).unwrap();
        drop(input);
        assert_eq!(seen(lazy.next().await), Some((0, 8)));
        assert_eq!(seen(lazy.next().await), None);
        assert_eq!(seen(lazy.next().await), None);
    }

    #[tokio::test]
    async fn requests_to_a_witness_are_delayed_only_while_the_standby_keeps_up() {
        let standby = Arc::new(StandbyProgress::default());
        let requests = || futures::stream::iter([request(4, 1, 3), request(5, 1, 4), request(6, 1, 5)]);
        let at_once = |paced: &mut Paced<_>| paced.next().now_or_never().is_some();
        let leader_id = LeaderId { term: 1, node_id: 1 };
        // No data node has acknowledged anything, so the witness is needed.
        let mut paced = Paced::new(requests(), Some(standby.clone()));
        assert_eq!([at_once(&mut paced), at_once(&mut paced), at_once(&mut paced)], [true; 3]);
        // The standby has all entries of the witness.
        standby.acknowledged(Some(LogId { leader_id, index: 4 }));
        let mut paced = Paced::new(requests(), Some(standby.clone()));
        assert_eq!([at_once(&mut paced), at_once(&mut paced)], [true, false]);
        assert!(paced.next().await.is_some(), "held forever");
        // The standby is now behind the witness.
        assert!(at_once(&mut paced));
        // The standby no longer answers.
        standby.acknowledged(Some(LogId { leader_id, index: 9 }));
        tokio::time::sleep(STANDBY_FRESH).await;
        let mut paced = Paced::new(requests(), Some(standby));
        assert_eq!([at_once(&mut paced), at_once(&mut paced)], [true; 2]);
        // Requests to a data node are not delayed.
        let mut paced = Paced::new(requests(), None);
        assert_eq!([at_once(&mut paced), at_once(&mut paced), at_once(&mut paced)], [true; 3]);
    }

    #[tokio::test]
    async fn only_uncommitted_entries_carry_an_older_commit_index() {
        let mut lazy = LazyCommits::new(futures::stream::iter([request(4, 1, 4), request(5, 1, 6)]));
        lazy.announced = Some((request(0, 0, 3).leader_commit, tokio::time::Instant::now() + COMMIT_DELAY * 100_000));
        let commits: Vec<_> = lazy.map(|request| request.leader_commit.unwrap().index).collect().await;
        assert_eq!(commits, [3, 6]);
    }
}
