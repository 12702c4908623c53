//! Connects openraft to [`Peer`]s, and adds the timeouts that openraft does not have.

use super::alone::StandIn;
use super::config::{AFTER_REFUSAL, APPEND_STALL, SNAPSHOT_TIMEOUT};
use super::core::SnapshotBytes;
use super::pacing::{LazyCommits, Paced, StandbyProgress};
use super::peer::{Connect, Lane, Peer, PeerError};
use futures::{Stream, StreamExt};
use openraft::alias::SnapshotOf;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{RPCOption, RaftNetworkFactory, stream_append_sequential, v2::RaftNetworkV2};
use openraft::raft::{AppendEntriesRequest, AppendResult, SnapshotResponse};
use openraft::raft::{TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse};
use openraft::{OptionalSend, RPCTypes};
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use store::{NodeInfo, Stretch, TypeConfig, Vote};

type C = TypeConfig;

/// Creates the clients for openraft.
pub(super) struct Network<S> {
    pub me: u64,
    pub connect: Arc<dyn Connect>,
    pub snapshots: Arc<dyn SnapshotBytes<S>>,
    pub standby: Arc<StandbyProgress>,
    pub stand_in: Arc<StandIn>,
}

impl<S: Send + 'static> Network<S> {
    fn client(&self, target: u64, node: &NodeInfo, lane: Lane, streaming: bool) -> Client<S> {
        Client {
            me: self.me,
            target,
            witness: node.witness,
            peer: self.connect.peer(target, node, lane),
            snapshots: self.snapshots.clone(),
            standby: self.standby.clone(),
            stand_in: None,
            streaming,
        }
    }
}

impl<S: Send + 'static> RaftNetworkFactory<C> for Network<S> {
    type Network = Client<S>;

    async fn new_client(&mut self, target: u64, node: &NodeInfo) -> Client<S> {
        self.client(target, node, Lane::Main, true)
    }

    /// Not `streaming`, because openraft would open a stream for each heartbeat.
    async fn new_heartbeat_client(&mut self, target: u64, node: &NodeInfo) -> Client<S> {
        Client { stand_in: Some(self.stand_in.clone()), ..self.client(target, node, Lane::Main, false) }
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &NodeInfo) -> Client<S> {
        self.client(target, node, Lane::Snapshot, false)
    }
}

/// The client of openraft for one node.
pub(super) struct Client<S> {
    me: u64,
    target: u64,
    witness: bool,
    peer: Arc<dyn Peer>,
    snapshots: Arc<dyn SnapshotBytes<S>>,
    standby: Arc<StandbyProgress>,
    /// Only for heartbeats.
    stand_in: Option<Arc<StandIn>>,
    streaming: bool,
}

impl<S> Client<S> {
    fn error(&self, action: RPCTypes, timeout: Duration, error: PeerError) -> RPCError<C> {
        match error {
            PeerError::Timeout => RPCError::Timeout(Timeout { action, id: self.me, target: self.target, timeout }),
            PeerError::Broken(why) => RPCError::Network(NetworkError::from_string(why)),
            // openraft waits after both, because a refusal lasts until an operator or a change of the members ends it.
            PeerError::Unreachable(why) => RPCError::Unreachable(Unreachable::from_string(why)),
            PeerError::Refused(why) => {
                tracing::debug!(target = self.target, %why, "the peer refuses");
                RPCError::Unreachable(Unreachable::from_string(why))
            }
        }
    }

    async fn timed<T>(
        &self,
        action: RPCTypes,
        limit: Duration,
        call: impl Future<Output = Result<T, PeerError>> + Send,
    ) -> Result<T, RPCError<C>> {
        let result = tokio::time::timeout(limit, call).await.unwrap_or(Err(PeerError::Timeout));
        if matches!(result, Err(PeerError::Refused(_))) {
            // openraft would call again at once, but the reason does not change so soon.
            tokio::time::sleep(AFTER_REFUSAL).await;
        }
        result.map_err(|e| self.error(action, limit, e))
    }
}

impl<S: Send + 'static> RaftNetworkV2<C> for Client<S> {
    type SnapshotData = S;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<C>,
        option: RPCOption,
    ) -> Result<AppendResult<C>, RPCError<C>> {
        let matching = request.prev_log_id;
        let call = self.timed(RPCTypes::AppendEntries, Stretch::timeout(option.hard_ttl()), self.peer.append(request));
        let response = match &self.stand_in {
            Some(stand_in) => tokio::select! {
                biased;
                () = stand_in.answer() => return Ok(Ok(matching)),
                response = call => response?,
            },
            None => call.await?,
        };
        Ok(response.map_err(Into::into))
    }

    fn stream_append<'s, I>(
        &'s mut self,
        input: I,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<C>, RPCError<C>>>, RPCError<C>>>
    where
        I: Stream<Item = AppendEntriesRequest<C>> + OptionalSend + Unpin + 'static,
    {
        if !self.streaming {
            return stream_append_sequential(self, input, option);
        }
        Box::pin(async move {
            let sent = Arc::new(AtomicU64::new(0));
            let counter = sent.clone();
            let paced = Paced::new(input, self.witness.then(|| self.standby.clone()));
            let counted = LazyCommits::new(paced).inspect(move |_| {
                counter.fetch_add(1, Ordering::Relaxed);
            });
            let opening = self.peer.append_stream(Box::pin(counted));
            let replies = self.timed(RPCTypes::AppendEntries, APPEND_STALL, opening).await?;
            let client = &*self;
            let watched = watch_stall(replies, sent, APPEND_STALL);
            let replies = watched.map(move |r| {
                if let (false, Ok(Ok(matched))) = (client.witness, &r) {
                    client.standby.acknowledged(*matched);
                }
                let response = r.map_err(|e| client.error(RPCTypes::AppendEntries, APPEND_STALL, e))?;
                Ok(response.map_err(Into::into))
            });
            Ok(Box::pin(replies) as BoxStream<'s, _>)
        })
    }

    async fn vote(&mut self, ballot: VoteRequest<C>, option: RPCOption) -> Result<VoteResponse<C>, RPCError<C>> {
        self.timed(RPCTypes::Vote, Stretch::timeout(option.hard_ttl()), self.peer.vote(ballot.into())).await
    }

    async fn pre_vote(&mut self, ballot: VoteRequest<C>, option: RPCOption) -> Result<VoteResponse<C>, RPCError<C>> {
        self.timed(RPCTypes::Vote, Stretch::timeout(option.hard_ttl()), self.peer.pre_vote(ballot.into())).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<C, S>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<C>, StreamingError<C>> {
        let data = self.snapshots.read(snapshot.snapshot).await.map_err(|e| {
            StreamingError::Network(NetworkError::from_string(format!("cannot read the snapshot: {e}")))
        })?;
        let call = self.peer.snapshot(vote, snapshot.meta, data);
        tokio::select! {
            result = self.timed(RPCTypes::InstallSnapshot, SNAPSHOT_TIMEOUT, call) => {
                Ok(SnapshotResponse::new(result?))
            }
            closed = cancel => Err(StreamingError::Closed(closed)),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<C>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<C>, RPCError<C>> {
        self.timed(RPCTypes::TransferLeader, Stretch::timeout(option.hard_ttl()), self.peer.transfer(request)).await
    }
}

/// Ends `replies` with a timeout if a request has no answer after `limit` to twice `limit`. A stream without open
/// requests may stay idle forever.
fn watch_stall<T: Send + 'static>(
    replies: BoxStream<'static, Result<T, PeerError>>,
    sent: Arc<AtomicU64>,
    limit: Duration,
) -> impl Stream<Item = Result<T, PeerError>> + Send {
    futures::stream::unfold(Some((replies, 0)), move |state| {
        let sent = sent.clone();
        async move {
            let (mut replies, answered) = state?;
            loop {
                let before = sent.load(Ordering::Relaxed);
                match tokio::time::timeout(limit, replies.next()).await {
                    Ok(Some(Ok(reply))) => return Some((Ok(reply), Some((replies, answered + 1)))),
                    Ok(Some(Err(error))) => return Some((Err(error), None)),
                    Ok(None) => return None,
                    Err(_) if before > answered => return Some((Err(PeerError::Timeout), None)),
                    Err(_) => {}
                }
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[tokio::test]
    async fn a_stream_ends_only_when_an_answer_is_missing() {
        let sent = Arc::new(AtomicU64::new(0));
        let limit = Duration::from_millis(20);
        let (tx, rx) = tokio::sync::mpsc::unbounded_channel::<Result<u8, PeerError>>();
        let replies = Box::pin(tokio_stream::wrappers::UnboundedReceiverStream::new(rx));
        let mut watched = Box::pin(watch_stall(replies, sent.clone(), limit));
        // No answer is missing, so the stream may be idle for a long time.
        assert!(tokio::time::timeout(limit * 5, watched.next()).await.is_err());
        sent.store(1, Ordering::Relaxed);
        tx.send(Ok(7)).unwrap();
        assert_matches!(watched.next().await, Some(Ok(7)));
        sent.store(2, Ordering::Relaxed);
        assert_matches!(watched.next().await, Some(Err(PeerError::Timeout)));
        assert!(watched.next().await.is_none());
    }
}
