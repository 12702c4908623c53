//! Converts the messages of openraft to protobuf and back.

use super::ballot::Ballot;
use super::fact::SealedFact;
use super::peer::{
    Append, Appended, BallotReply, Header, Leaving, NodeReport, PeerError, Refusal, Transfer, TransferReply,
};
use super::proto as pb;
use license::Millis;
use machine::{Installed, Program, Resources};
use openraft::EntryPayload;
use openraft::raft::{StreamAppendError, TransferLeaderError, VoteResponse};
use std::sync::Arc;
use store::codec::{self, Epoch};
use store::{Entry, Envelope, LeaderId, LogId, SnapshotMeta, TypeConfig, Vote};
use tonic::metadata::{Ascii, MetadataKey, MetadataMap, MetadataValue};
use tonic::{Code, Status};

const FROM: &str = "licraft-from";
const TO: &str = "licraft-to";
const CLUSTER: &str = "licraft-cluster";
const EPOCH: &str = "licraft-epoch";
const TIMING: &str = "licraft-timing";
/// Metadata keys of a refusal: the removal of the caller, and the state of the called node's part after a split.
const REMOVED: &str = "licraft-removed-bin";
const BRANCH: &str = "licraft-branch-bin";
/// The limit for all memberships in one message together. One has some hundred bytes, and an append may have 300 of
/// them. Decoding an invalid one may need 64 times its length, so the limit is much lower than that of a message.
const MAX_MEMBERSHIP_BYTES: usize = 1 << 20;

fn malformed(what: &str) -> PeerError {
    Refusal::Malformed(format!("{what} is missing or malformed")).into()
}

fn need<T>(value: Option<T>, what: &str) -> Result<T, PeerError> {
    value.ok_or_else(|| malformed(what))
}

impl From<LogId> for pb::LogId {
    fn from(id: LogId) -> Self {
        Self { term: id.leader_id.term, node: id.leader_id.node_id, index: id.index }
    }
}

impl From<pb::LogId> for LogId {
    fn from(id: pb::LogId) -> Self {
        Self { leader_id: LeaderId { term: id.term, node_id: id.node }, index: id.index }
    }
}

impl From<openraft::impls::Vote<LeaderId>> for pb::Ballot {
    fn from(vote: openraft::impls::Vote<LeaderId>) -> Self {
        Self { term: vote.leader_id.term, node: vote.leader_id.node_id, committed: vote.committed }
    }
}

impl From<pb::Ballot> for openraft::impls::Vote<LeaderId> {
    fn from(ballot: pb::Ballot) -> Self {
        Self { leader_id: LeaderId { term: ballot.term, node_id: ballot.node }, committed: ballot.committed }
    }
}

pub(super) fn append_to_pb(request: Append) -> Result<pb::AppendRequest, PeerError> {
    Ok(pb::AppendRequest {
        vote: Some(request.vote.into()),
        previous: request.prev_log_id.map(Into::into),
        committed: request.leader_commit.map(Into::into),
        entries: request.entries.into_iter().map(entry_to_pb).collect::<Result<_, _>>()?,
    })
}

fn entry_to_pb(entry: Entry) -> Result<pb::Entry, PeerError> {
    use pb::entry::Payload;
    let payload = match entry.payload {
        EntryPayload::Normal(batch) => Payload::Batch(batch.0),
        EntryPayload::Blank => Payload::Blank(true),
        EntryPayload::Membership(members) => {
            Payload::Membership(codec::encode(&members).map_err(|e| PeerError::Broken(e.to_string()))?.into())
        }
    };
    Ok(pb::Entry { id: Some(entry.log_id.into()), payload: Some(payload) })
}

fn check_memberships(bytes: usize) -> Result<(), PeerError> {
    match bytes <= MAX_MEMBERSHIP_BYTES {
        true => Ok(()),
        false => Err(Refusal::Malformed(format!("memberships of {bytes} bytes")).into()),
    }
}

/// Reads the position and the membership in the head of a snapshot.
pub(super) fn meta_from_pb(head: &pb::SnapshotHead) -> Result<SnapshotMeta, PeerError> {
    check_memberships(head.meta.len())?;
    Ok(codec::decode(&head.meta).map_err(|e| Refusal::Malformed(e.to_string()))?)
}

pub(super) fn append_from_pb(request: pb::AppendRequest) -> Result<Append, PeerError> {
    let membership = |entry: &pb::Entry| match &entry.payload {
        Some(pb::entry::Payload::Membership(bytes)) => bytes.len(),
        _ => 0,
    };
    check_memberships(request.entries.iter().map(membership).sum())?;
    let entries = request.entries.into_iter().map(entry_from_pb).collect::<Result<Vec<_>, _>>()?;
    let previous: Option<LogId> = request.previous.map(Into::into);
    // openraft would stop the node if this were not true, and a peer must not be able to cause that.
    let mut next = previous.map_or(0, |id| id.index.saturating_add(1));
    for entry in &entries {
        if entry.log_id.index != next {
            return Err(malformed("an entry in sequence"));
        }
        next = next.saturating_add(1);
    }
    let vote: Vote = need(request.vote, "the vote")?.into();
    if !vote.committed {
        return Err(malformed("the vote of an elected leader"));
    }
    let leader_commit = request.committed.map(Into::into);
    Ok(Append { vote, prev_log_id: previous, entries, leader_commit })
}

fn entry_from_pb(entry: pb::Entry) -> Result<Entry, PeerError> {
    use pb::entry::Payload;
    let log_id = need(entry.id, "a log id")?.into();
    let payload = match need(entry.payload, "a payload")? {
        Payload::Batch(bytes) => EntryPayload::Normal(Envelope(bytes)),
        Payload::Blank(_) => EntryPayload::Blank,
        Payload::Membership(bytes) => {
            EntryPayload::Membership(codec::decode(&bytes).map_err(|e| Refusal::Malformed(e.to_string()))?)
        }
    };
    Ok(Entry { log_id, payload })
}

pub(super) fn appended_to_pb(result: Appended) -> pb::AppendReply {
    use pb::append_reply::Result as R;
    let result = match result {
        Ok(matched) => R::Matched(pb::Matched { id: matched.map(Into::into) }),
        Err(StreamAppendError::Conflict(at)) => R::Conflict(at.into()),
        Err(StreamAppendError::HigherVote(vote)) => R::Higher(vote.into()),
    };
    pb::AppendReply { result: Some(result) }
}

pub(super) fn appended_from_pb(reply: pb::AppendReply) -> Result<Appended, PeerError> {
    use pb::append_reply::Result as R;
    Ok(match need(reply.result, "the result")? {
        R::Matched(matched) => Ok(matched.id.map(Into::into)),
        R::Conflict(at) => Err(StreamAppendError::Conflict(at.into())),
        R::Higher(vote) => Err(StreamAppendError::HigherVote(vote.into())),
    })
}

pub(super) fn ballot_to_pb(ballot: Ballot) -> pb::VoteRequest {
    pb::VoteRequest {
        vote: Some(ballot.vote.into()),
        last: ballot.last_log_id.map(Into::into),
        transfer: ballot.leadership_transfer,
    }
}

pub(super) fn ballot_from_pb(ballot: pb::VoteRequest) -> Result<Ballot, PeerError> {
    let vote = need(ballot.vote, "the vote")?.into();
    Ok(Ballot { vote, last_log_id: ballot.last.map(Into::into), leadership_transfer: ballot.transfer })
}

pub(super) fn ballot_reply_to_pb(reply: BallotReply) -> pb::VoteReply {
    pb::VoteReply {
        vote: Some(reply.vote.into()),
        granted: reply.vote_granted,
        last: reply.last_log_id.map(Into::into),
    }
}

pub(super) fn ballot_reply_from_pb(reply: pb::VoteReply) -> Result<BallotReply, PeerError> {
    let vote: Vote = need(reply.vote, "the vote")?.into();
    Ok(VoteResponse::new(vote, reply.last.map(Into::into), reply.granted))
}

pub(super) fn transfer_to_pb(transfer: &Transfer) -> pb::TransferRequest {
    pb::TransferRequest {
        from: Some((*transfer.from_leader()).into()),
        to: *transfer.to_node_id(),
        last: transfer.last_log_id().copied().map(Into::into),
    }
}

pub(super) fn transfer_from_pb(transfer: pb::TransferRequest) -> Result<Transfer, PeerError> {
    let from = need(transfer.from, "the leader's vote")?.into();
    Ok(Transfer::new(from, transfer.to, transfer.last.map(Into::into)))
}

pub(super) fn transfer_reply_to_pb(reply: TransferReply) -> pb::TransferReply {
    use pb::transfer_reply::Refusal as R;
    let refusal = reply.err().map(|refusal| match refusal {
        TransferLeaderError::VoteChanged { actual, .. } => R::VoteChanged(actual.into()),
        TransferLeaderError::LogNotFlushed { actual, .. } => R::NotFlushed(pb::Matched { id: actual.map(Into::into) }),
    });
    pb::TransferReply { refusal }
}

pub(super) fn transfer_reply_from_pb(reply: pb::TransferReply, asked: &Transfer) -> TransferReply {
    use pb::transfer_reply::Refusal as R;
    match reply.refusal {
        None => Ok(()),
        Some(R::VoteChanged(actual)) => Err(TransferLeaderError::<TypeConfig>::VoteChanged {
            expected: *asked.from_leader(),
            actual: actual.into(),
        }),
        Some(R::NotFlushed(actual)) => Err(TransferLeaderError::LogNotFlushed {
            expected: asked.last_log_id().copied(),
            actual: actual.id.map(Into::into),
        }),
    }
}

pub(super) fn report_to_pb(report: NodeReport) -> pb::StatusReply {
    pb::StatusReply {
        node: report.node_id,
        version: report.version,
        data_version: report.data_version,
        commit: report.program.commit,
        installed: report.program.installed.map(
            |Installed { version, commit, data_version, needs_restart, problem }| pb::InstalledProgram {
                version,
                commit,
                data_version,
                needs_restart,
                problem,
            },
        ),
        upgraded_ms: report.program.upgraded.map(|at| at.0),
        wall_ms: report.wall.0,
        uneven: !report.steady,
        disk_low: report.disk_low,
        resources: report.resources.map(|r| pb::Resources {
            memory_used: r.memory_used,
            memory_total: r.memory_total,
            disk_used: r.disk_used,
            disk_total: r.disk_total,
        }),
        term: report.term,
        leader: report.leader.unwrap_or(0),
        last_log: report.last_log.map(Into::into),
        last_applied: report.last_applied.map(Into::into),
        voter: report.voter,
        stuck: report.stuck,
        trouble: report.trouble.unwrap_or_default(),
        digests: report
            .digests
            .into_iter()
            .map(|(index, digest)| pb::DigestMark { index, digest: digest.to_vec().into() })
            .collect(),
        keys: report.keys.into_iter().map(|(node, hash)| pb::MemberKey { node, hash: hash.to_vec().into() }).collect(),
        serving: report.serving,
        stretch: report.stretch,
        probing: report.probing.map(Into::into),
        leaving: match report.leaving {
            Leaving::Stays => pb::Leaving::Stays,
            Leaving::Stops => pb::Leaving::Stops,
            Leaving::Ends => pb::Leaving::Ends,
        }
        .into(),
    }
}

pub(super) fn report_from_pb(reply: pb::StatusReply) -> Result<NodeReport, PeerError> {
    let leaving = match reply.leaving() {
        pb::Leaving::Stays => Leaving::Stays,
        pb::Leaving::Stops => Leaving::Stops,
        pb::Leaving::Ends => Leaving::Ends,
    };
    let digest = |mark: pb::DigestMark| Some((mark.index, mark.digest.as_ref().try_into().ok()?));
    let key = |key: pb::MemberKey| Some((key.node, key.hash.as_ref().try_into().ok()?));
    Ok(NodeReport {
        node_id: reply.node,
        version: reply.version,
        data_version: reply.data_version,
        program: Program {
            commit: reply.commit,
            installed: reply.installed.map(
                |pb::InstalledProgram { version, commit, data_version, needs_restart, problem }| Installed {
                    version,
                    commit,
                    data_version,
                    needs_restart,
                    problem,
                },
            ),
            upgraded: reply.upgraded_ms.map(Millis),
        },
        wall: Millis(reply.wall_ms),
        steady: !reply.uneven,
        disk_low: reply.disk_low,
        resources: reply.resources.map(|r| Resources {
            memory_used: r.memory_used,
            memory_total: r.memory_total,
            disk_used: r.disk_used,
            disk_total: r.disk_total,
        }),
        term: reply.term,
        leader: (reply.leader != 0).then_some(reply.leader),
        last_log: reply.last_log.map(Into::into),
        last_applied: reply.last_applied.map(Into::into),
        voter: reply.voter,
        stuck: reply.stuck,
        serving: reply.serving,
        stretch: reply.stretch.max(1),
        probing: reply.probing.map(Into::into),
        leaving,
        trouble: (!reply.trouble.is_empty()).then_some(reply.trouble),
        digests: need(reply.digests.into_iter().map(digest).collect(), "a digest")?,
        keys: need(reply.keys.into_iter().map(key).collect(), "a member's key")?,
    })
}

/// Adds `header` to the metadata of a call.
pub(super) fn header_to_metadata(header: &Header, metadata: &mut MetadataMap) -> Result<(), PeerError> {
    let epoch = format!("{}.{:032x}", header.epoch.counter, header.epoch.id);
    let values = [
        (FROM, header.from.to_string()),
        (TO, header.to.to_string()),
        (CLUSTER, header.cluster.to_string()),
        (EPOCH, epoch),
        (TIMING, header.timings.to_string()),
    ];
    for (key, value) in values {
        let value = value.parse().map_err(|_| PeerError::Broken(format!("{key} cannot be sent")))?;
        metadata.insert(MetadataKey::<Ascii>::from_static(key), value);
    }
    Ok(())
}

pub(super) fn header_from_metadata(metadata: &MetadataMap) -> Result<Header, PeerError> {
    let text = |key| need(metadata.get(key).and_then(|v| v.to_str().ok()), key);
    let number = |key| need(text(key)?.parse::<u64>().ok(), key);
    let (counter, id) = need(text(EPOCH)?.split_once('.'), EPOCH)?;
    let counter = need(counter.parse().ok(), EPOCH)?;
    let id = need(u128::from_str_radix(id, 16).ok(), EPOCH)?;
    Ok(Header {
        from: number(FROM)?,
        to: number(TO)?,
        cluster: Arc::from(text(CLUSTER)?),
        epoch: Epoch { counter, id },
        timings: need(text(TIMING)?.parse().ok(), TIMING)?,
    })
}

pub(super) fn error_to_status(error: PeerError) -> Status {
    let code = match &error {
        PeerError::Refused(refusal) => match refusal {
            Refusal::Cluster { .. }
            | Refusal::Impostor { .. }
            | Refusal::NotMember { .. }
            | Refusal::Removed(_)
            | Refusal::NotYours { .. } => Code::PermissionDenied,
            Refusal::NotMe { .. }
            | Refusal::Epoch(_)
            | Refusal::Timing { .. }
            | Refusal::JustStarted
            | Refusal::NoSnapshot => Code::FailedPrecondition,
            Refusal::Malformed(_) => Code::InvalidArgument,
            Refusal::Stopped(_) | Refusal::Remote(_) | Refusal::Unreadable { .. } => Code::Aborted,
        },
        PeerError::Unreachable(_) => Code::Unavailable,
        PeerError::Broken(_) => Code::DataLoss,
        PeerError::Timeout => Code::DeadlineExceeded,
    };
    let message = match &error {
        PeerError::Refused(refusal) => refusal.to_string(),
        other => other.to_string(),
    };
    let told = match &error {
        PeerError::Refused(Refusal::Removed(removal)) => Some((REMOVED, removal.to_bytes())),
        PeerError::Refused(Refusal::Epoch(branch)) => Some((BRANCH, branch.to_bytes())),
        _ => None,
    };
    let mut metadata = MetadataMap::new();
    match told {
        Some((key, Ok(bytes))) => drop(metadata.insert_bin(key, MetadataValue::from_bytes(&bytes))),
        Some((key, Err(error))) => tracing::error!(%error, key, "a node cannot be told why it is refused"),
        None => {}
    }
    Status::with_metadata(code, message, metadata)
}

/// Reads a refusal. For most refusals, the caller needs only the text; a few contain more data.
pub(super) fn status_to_error(status: &Status) -> PeerError {
    let message = status.message().to_owned();
    let told = |key| status.metadata().get_bin(key).map(|value| value.to_bytes().unwrap_or_default());
    let removal = told(REMOVED).map(|bytes| SealedFact::read(&bytes).map(|fact| Refusal::Removed(Box::new(fact))));
    let branch = || told(BRANCH).map(|bytes| SealedFact::read(&bytes).map(|fact| Refusal::Epoch(Box::new(fact))));
    if let Some(read) = removal.or_else(branch) {
        return read.unwrap_or_else(|error| Refusal::Unreadable { message, why: error.to_string() }).into();
    }
    match status.code() {
        Code::Unavailable => PeerError::Unreachable(message),
        Code::DeadlineExceeded => PeerError::Timeout,
        Code::PermissionDenied | Code::FailedPrecondition | Code::InvalidArgument | Code::Aborted => {
            PeerError::Refused(Refusal::Remote(message))
        }
        _ => PeerError::Broken(message),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn a_refusal_that_cannot_be_read_is_reported() {
        let mut metadata = MetadataMap::new();
        metadata.insert_bin(BRANCH, MetadataValue::from_bytes(&[9]));
        let refused = status_to_error(&Status::with_metadata(Code::FailedPrecondition, "another epoch", metadata));
        assert_matches!(refused, PeerError::Refused(Refusal::Unreadable { .. }), "{refused}");
        assert!(refused.to_string().contains("another epoch"), "{refused}");
    }

    #[test]
    fn memberships_cannot_use_much_memory() {
        let zeros = |count: u64| {
            let payload = || Some(pb::entry::Payload::Membership(vec![0u8; 64 << 10].into()));
            let entry = |index| pb::Entry { id: Some(pb::LogId { term: 1, node: 1, index }), payload: payload() };
            append_from_pb(pb::AppendRequest { entries: (0..count).map(entry).collect(), ..Default::default() })
        };
        let refused = |count| zeros(count).err().unwrap().to_string();
        assert!(refused(17).contains("memberships of") && !refused(16).contains("memberships of"));
    }
}
