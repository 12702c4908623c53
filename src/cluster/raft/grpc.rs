//! The client side of `proto/raft.proto`.

use super::ballot::Ballot;
use super::call_stream::{CallStream, Method, Requests, Responses};
use super::config::{MAX_MESSAGE_BYTES, SNAPSHOT_PART_BYTES};
use super::failure::Failure;
use super::peer::{Append, Appended, BallotReply, Connect, Header, Lane, NodeReport, Peer, PeerError};
use super::peer::{SnapshotReader, Transfer, TransferReply};
use super::proto as pb;
use super::proto::raft_client::RaftClient;
use super::proto::raft_streams_client::RaftStreamsClient;
use super::server::checked_data;
use super::transport::{Certified, Dialer, HANDSHAKE_TIMEOUT};
use super::wire;
use bytes::BytesMut;
use futures::{Stream, StreamExt};
use openraft::base::BoxStream;
use parking_lot::Mutex;
use pki::tls::NodeTls;
use std::collections::HashMap;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use store::codec;
use store::{LogId, NodeInfo, SnapshotMeta, Vote};
use tokio::io::AsyncReadExt;
use tokio::runtime::Handle;
use tokio_util::io::StreamReader;
use tonic::transport::{Channel, Endpoint};
use tonic::{IntoStreamingRequest, Request, Status, Streaming};

/// How often an idle or silent connection is checked. It is closed after [`PROBE_TIMEOUT`], because a peer that
/// lost power does not close it. Reports come more often, so a healthy connection needs no check.
const PROBE_EVERY: Duration = Duration::from_millis(600);
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// The timeouts of [`Lane::Snapshot`], for round trips of up to 1.5 s. The handshakes take three round trips.
const PATIENT_PROBE_TIMEOUT: Duration = Duration::from_secs(2);
const PATIENT_HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The HTTP/2 windows. They are large enough for a full pipeline of appends without waiting.
const WINDOW_BYTES: u32 = 8 << 20;

/// Creates gRPC clients, with one connection for each node and lane.
pub struct GrpcConnect {
    pub tls: NodeTls,
    pub local: Option<IpAddr>,
    /// `to` is set for each peer.
    pub identity: Header,
    /// All connections use this runtime, even if another runtime needs one first, so that heartbeats
    /// do not wait for other work.
    runtime: Handle,
    channels: Mutex<HashMap<(u64, Lane), Channel>>,
    /// The address of each node in the newest membership. A channel outlives a change of its address, so it reads the
    /// address here whenever it connects.
    addresses: Mutex<HashMap<u64, Arc<Mutex<String>>>>,
    /// See [`Connect::redirect`]. The keys are the nodes and their addresses in the membership.
    redirects: Mutex<HashMap<(u64, String), String>>,
    failures: Arc<Mutex<HashMap<u64, Failure>>>,
}

impl GrpcConnect {
    /// The connections use the runtime on which this is called.
    pub fn new(tls: NodeTls, local: Option<IpAddr>, identity: Header) -> Self {
        Self {
            tls,
            local,
            identity,
            runtime: Handle::current(),
            channels: Mutex::default(),
            addresses: Mutex::default(),
            redirects: Mutex::default(),
            failures: Arc::default(),
        }
    }

    /// Connects at the first use, and again after the connection is lost.
    fn channel(&self, id: u64, address: &str, lane: Lane) -> Channel {
        let newest = self.addresses.lock().entry(id).or_default().clone();
        address.clone_into(&mut newest.lock());
        let mut channels = self.channels.lock();
        if let Some(channel) = channels.get(&(id, lane)) {
            return channel.clone();
        }
        let expected = Certified { node: id, cluster: self.identity.cluster.to_string() };
        let (tls, address) = (self.tls.clone(), newest);
        let (timeout, probe_timeout) = match lane {
            Lane::Main => (HANDSHAKE_TIMEOUT, PROBE_TIMEOUT),
            Lane::Snapshot => (PATIENT_HANDSHAKE_TIMEOUT, PATIENT_PROBE_TIMEOUT),
        };
        // The other lane is seldom used, so its last failure would outlive the cause.
        let failures = if lane == Lane::Main { self.failures.clone() } else { Arc::default() };
        let dialer = Dialer { tls, local: self.local, expected, timeout, address, dialled: Arc::default(), failures };
        let _runtime = self.runtime.enter();
        // The dialer knows the real address. HTTP/2 only needs a name here.
        let channel = Endpoint::from_static("http://licraft.node")
            .initial_stream_window_size(WINDOW_BYTES)
            .initial_connection_window_size(WINDOW_BYTES)
            .http2_keep_alive_interval(PROBE_EVERY)
            .keep_alive_timeout(probe_timeout)
            .keep_alive_while_idle(lane == Lane::Main)
            .connect_with_connector_lazy(dialer);
        channels.insert((id, lane), channel.clone());
        channel
    }
}

impl Connect for GrpcConnect {
    fn peer(&self, id: u64, node: &NodeInfo, lane: Lane) -> Arc<dyn Peer> {
        let channel = self.channel(id, self.redirected(id, node).as_ref().unwrap_or(&node.cluster_address), lane);
        let client = RaftClient::new(channel.clone())
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES);
        Arc::new(GrpcPeer {
            client,
            streams: RaftStreamsClient::new(channel),
            heartbeats: CallStream::new(),
            reports: CallStream::new(),
            header: Header { to: id, ..self.identity.clone() },
        })
    }

    fn redirect(&self, id: u64, node: &NodeInfo, to: Option<&str>) {
        let key = (id, node.cluster_address.clone());
        match to {
            Some(to) => self.redirects.lock().insert(key, to.to_owned()),
            None => self.redirects.lock().remove(&key),
        };
        self.channel(id, to.unwrap_or(&node.cluster_address), Lane::Main);
    }

    fn dial_failure(&self, id: u64) -> Option<Failure> {
        self.failures.lock().get(&id).cloned()
    }

    fn redirected(&self, id: u64, node: &NodeInfo) -> Option<String> {
        self.redirects.lock().get(&(id, node.cluster_address.clone())).cloned()
    }
}

struct GrpcPeer {
    client: RaftClient<Channel>,
    streams: RaftStreamsClient<Channel>,
    heartbeats: CallStream<pb::AppendRequest, pb::AppendReply>,
    reports: CallStream<pb::StatusRequest, pb::StatusReply>,
    header: Header,
}

impl GrpcPeer {
    fn request<T>(&self, message: T) -> Result<Request<T>, PeerError> {
        let mut request = Request::new(message);
        wire::header_to_metadata(&self.header, request.metadata_mut())?;
        Ok(request)
    }
}

#[async_trait::async_trait]
impl Method<pb::AppendRequest, pb::AppendReply> for GrpcPeer {
    async fn open(&self, requests: Requests<pb::AppendRequest>) -> Result<Responses<pb::AppendReply>, Status> {
        let request = self.request(requests).map_err(wire::error_to_status)?;
        Ok(self.streams.clone().heartbeats(request).await?.into_inner().boxed())
    }
}

#[async_trait::async_trait]
impl Method<pb::StatusRequest, pb::StatusReply> for GrpcPeer {
    async fn open(&self, requests: Requests<pb::StatusRequest>) -> Result<Responses<pb::StatusReply>, Status> {
        let request = self.request(requests).map_err(wire::error_to_status)?;
        Ok(self.streams.clone().reports(request).await?.into_inner().boxed())
    }
}

fn answer<T>(result: Result<tonic::Response<T>, tonic::Status>) -> Result<T, PeerError> {
    result.map(tonic::Response::into_inner).map_err(|status| wire::status_to_error(&status))
}

/// Encodes appends. If one cannot be encoded, the stream ends, and openraft opens it again after a wait.
struct Encoded(BoxStream<'static, Append>);

impl Stream for Encoded {
    type Item = pb::AppendRequest;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<pb::AppendRequest>> {
        self.0.poll_next_unpin(cx).map(|request| {
            let message = wire::append_to_pb(request?);
            message.inspect_err(|error| tracing::error!(%error, "cannot encode an append")).ok()
        })
    }
}

fn decode(reply: Result<pb::AppendReply, tonic::Status>) -> Result<Appended, PeerError> {
    wire::appended_from_pb(reply.map_err(|status| wire::status_to_error(&status))?)
}

#[async_trait::async_trait]
impl Peer for GrpcPeer {
    async fn append(&self, request: Append) -> Result<Appended, PeerError> {
        decode(self.heartbeats.call(self, wire::append_to_pb(request)?).await)
    }

    async fn append_stream(
        &self,
        requests: BoxStream<'static, Append>,
    ) -> Result<BoxStream<'static, Result<Appended, PeerError>>, PeerError> {
        let request = self.request(Encoded(requests))?;
        let replies = answer(self.client.clone().append_stream(request.into_streaming_request()).await)?;
        Ok(Box::pin(replies.map(decode)))
    }

    async fn vote(&self, ballot: Ballot) -> Result<BallotReply, PeerError> {
        let request = self.request(wire::ballot_to_pb(ballot))?;
        wire::ballot_reply_from_pb(answer(self.client.clone().vote(request).await)?)
    }

    async fn pre_vote(&self, ballot: Ballot) -> Result<BallotReply, PeerError> {
        let request = self.request(wire::ballot_to_pb(ballot))?;
        wire::ballot_reply_from_pb(answer(self.client.clone().pre_vote(request).await)?)
    }

    async fn transfer(&self, transfer: Transfer) -> Result<TransferReply, PeerError> {
        let request = self.request(wire::transfer_to_pb(&transfer))?;
        let reply = answer(self.client.clone().transfer_leader(request).await)?;
        Ok(wire::transfer_reply_from_pb(reply, &transfer))
    }

    async fn snapshot(&self, vote: Vote, meta: SnapshotMeta, data: SnapshotReader) -> Result<Vote, PeerError> {
        let meta = codec::encode(&meta).map_err(|e| PeerError::Broken(e.to_string()))?;
        let head = pb::SnapshotHead { vote: Some(vote.into()), meta: meta.into() };
        let request = self.request(snapshot_parts(head, data))?;
        let reply = answer(self.client.clone().install_snapshot(request).await)?;
        Ok(reply.vote.ok_or_else(|| PeerError::Broken("the reply has no vote".to_owned()))?.into())
    }

    async fn newest_snapshot(&self, known: Option<LogId>) -> Result<(SnapshotMeta, SnapshotReader), PeerError> {
        let request = self.request(pb::SnapshotRequest { known: known.map(Into::into) })?;
        snapshot_of(answer(self.client.clone().newest_snapshot(request).await)?).await
    }

    async fn report(&self) -> Result<NodeReport, PeerError> {
        let reply = self.reports.call(self, pb::StatusRequest {}).await;
        wire::report_from_pb(reply.map_err(|status| wire::status_to_error(&status))?)
    }
}

/// Reads a snapshot from another node, which [`snapshot_parts`] has made.
async fn snapshot_of(mut parts: Streaming<pb::SnapshotPart>) -> Result<(SnapshotMeta, SnapshotReader), PeerError> {
    let first = parts.message().await.map_err(|status| wire::status_to_error(&status))?;
    let Some(pb::snapshot_part::Part::Head(head)) = first.and_then(|first| first.part) else {
        return Err(PeerError::Broken("a snapshot starts with its head".to_owned()));
    };
    let meta = wire::meta_from_pb(&head).map_err(|e| PeerError::Broken(e.to_string()))?;
    Ok((meta, Box::pin(StreamReader::new(Box::pin(checked_data(parts))))))
}

/// The head, the data and the tail of a snapshot. If reading fails, the stream ends without a tail, so
/// the receiver discards it.
pub(super) fn snapshot_parts(
    head: pb::SnapshotHead,
    data: SnapshotReader,
) -> impl Stream<Item = pb::SnapshotPart> + Send + 'static {
    use pb::snapshot_part::Part;
    let part = |part| pb::SnapshotPart { part: Some(part) };
    let body = futures::stream::unfold(Some((data, 0u64, 0u32)), move |state| async move {
        let (mut data, length, crc) = state?;
        let mut chunk = BytesMut::with_capacity(SNAPSHOT_PART_BYTES);
        while chunk.len() < SNAPSHOT_PART_BYTES {
            let room = SNAPSHOT_PART_BYTES - chunk.len();
            match (&mut data).take(room as u64).read_buf(&mut chunk).await {
                Ok(0) => break,
                Ok(_) => {}
                Err(error) => {
                    tracing::error!(%error, "cannot read the snapshot being sent");
                    return None;
                }
            }
        }
        if chunk.is_empty() {
            return Some((part(Part::Tail(pb::SnapshotTail { length, crc })), None));
        }
        let (length, crc) = (length + chunk.len() as u64, crc32c::crc32c_append(crc, &chunk));
        Some((part(Part::Data(chunk.freeze())), Some((data, length, crc))))
    });
    futures::stream::once(async move { part(Part::Head(head)) }).chain(body)
}
