//! Makes one node the only voter when there will never be a quorum again.

use super::open::{Store, StoreOptions};
use super::types::{Entry, LeaderId, LogId, NodeInfo, TypeConfig, Vote};
use super::{LogStore, Machine, OpenImage};
use license::Millis;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt};
use openraft::{EntryPayload, Membership, StorageHelper};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::RangeInclusive;
use std::path::Path;

impl Store {
    /// Appends a membership to the log in `dir`, with `node_id` as its only voter and all other members as learners. No
    /// other process may use the log. The earlier entries stay, and become committed when the node leads.
    ///
    /// Raft does not allow this: if two nodes do it with the same log, their logs differ. The caller must have started
    /// a new epoch, so that they do not accept each other again. Returns the index of the last entry before, and the
    /// time of the last command in the log, applied or not. Uses `image`, and leaves the image open in it.
    ///
    /// # Errors
    /// When the store cannot be opened or written, or `node_id` is no member.
    pub async fn split_off(dir: &Path, image: &mut OpenImage, node_id: u64) -> io::Result<(u64, Millis)> {
        let dir = dir.to_owned();
        let kept = std::mem::take(image);
        let opened = tokio::task::spawn_blocking(move || Self::reopen(&dir, StoreOptions::default(), kept)).await?;
        let (mut log, mut machine, handle) = opened?;
        let done = async {
            let mut helper = StorageHelper::<TypeConfig, _, _>::new(&mut log, &mut machine).with_id(node_id);
            let known = helper.get_membership().await.map_err(io::Error::other)?;
            let last = append(&mut log, node_id, known.effective().membership()).await?;
            let applied = handle.applied().borrow().map_or(0, |id| id.index);
            let unapplied = last_stamp(&mut log, applied + 1..=last).await?;
            Ok((last, unapplied.unwrap_or_else(|| handle.state().now())))
        };
        let done = done.await;
        *image = tokio::task::spawn_blocking(move || handle.close_except_image()).await?;
        done
    }

    /// Marks the whole log as committed if `node_id` has written its end as the only voter. A crash can lose the newest
    /// mark, and a node that waits before its election must know everything that it has acknowledged.
    ///
    /// # Errors
    /// When the log cannot be read.
    pub async fn commit_own_entries(log: &mut LogStore, machine: &mut Machine, node_id: u64) -> io::Result<()> {
        let vote = log.get_log_reader().await.read_vote().await?;
        let last = log.get_log_state().await?.last_log_id;
        let has_led = vote.is_some_and(|vote| vote.committed && vote.leader_id.node_id == node_id);
        if !has_led || last.is_none_or(|last| last.leader_id.node_id != node_id) {
            return Ok(());
        }
        let mut helper = StorageHelper::<TypeConfig, _, _>::new(log, machine).with_id(node_id);
        let known = helper.get_membership().await.map_err(io::Error::other)?;
        if known.effective().voter_ids().eq([node_id]) {
            log.save_committed(last).await?;
        }
        Ok(())
    }
}

/// The time stamp of the last batch among these entries.
async fn last_stamp(log: &mut LogStore, indexes: RangeInclusive<u64>) -> io::Result<Option<Millis>> {
    let mut reader = log.get_log_reader().await;
    for index in indexes.rev() {
        for entry in reader.try_get_log_entries(index..=index).await? {
            if let EntryPayload::Normal(envelope) = &entry.payload
                && let Ok(batch) = envelope.open(entry.log_id.leader_id, None)
            {
                return Ok(Some(batch.stamp.at));
            }
        }
    }
    Ok(None)
}

async fn append(log: &mut LogStore, node_id: u64, known: &Membership<u64, NodeInfo>) -> io::Result<u64> {
    if known.get_node(&node_id).is_none() {
        return Err(io::Error::other("this node is not a member of its cluster yet"));
    }
    let nodes: BTreeMap<u64, NodeInfo> = known.nodes().map(|(id, info)| (*id, info.clone())).collect();
    let alone = Membership::new(vec![BTreeSet::from([node_id])], nodes).map_err(io::Error::other)?;
    let vote = log.get_log_reader().await.read_vote().await?;
    let last = log.get_log_state().await?.last_log_id;
    let term = vote.map_or(0, |vote| vote.leader_id.term).max(last.map_or(0, |last| last.leader_id.term)) + 1;
    let leader_id = LeaderId { term, node_id };
    // Save the vote first, because no entry may have a later term.
    log.save_vote(&Vote { leader_id, committed: false }).await?;
    let log_id = LogId { leader_id, index: last.map_or(0, |last| last.index + 1) };
    let entry = Entry { log_id, payload: EntryPayload::Membership(alone) };
    log.blocking_append([entry]).await.map_err(io::Error::other)?;
    Ok(last.map_or(0, |last| last.index))
}

#[cfg(any(test, feature = "testing"))]
const LEADER: LeaderId = LeaderId { term: 3, node_id: 2 };

/// For tests: creates a store whose log has one entry, a membership with these voters.
#[cfg(any(test, feature = "testing"))]
#[allow(clippy::unwrap_used)]
pub async fn store_of_voters(dir: &Path, voters: &[u64]) {
    let (mut log, _machine, handle) = Store::open(dir, StoreOptions::default()).unwrap();
    let nodes: BTreeMap<u64, NodeInfo> = voters.iter().map(|id| (*id, NodeInfo::default())).collect();
    let membership = Membership::new(vec![voters.iter().copied().collect()], nodes).unwrap();
    let entry = Entry { log_id: LogId { leader_id: LEADER, index: 0 }, payload: EntryPayload::Membership(membership) };
    log.save_vote(&Vote { leader_id: LEADER, committed: true }).await.unwrap();
    log.blocking_append([entry]).await.unwrap();
    tokio::task::spawn_blocking(move || handle.close()).await.unwrap();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn the_others_become_learners_in_a_later_term() {
        let dir = tempfile::tempdir().unwrap();
        store_of_voters(dir.path(), &[1, 2, 3]).await;
        // A repetition after a crash has the same result.
        for times in 1..3 {
            let mut image = OpenImage::default();
            Store::split_off(dir.path(), &mut image, 1).await.unwrap();
            let (mut log, mut machine, handle) = Store::reopen(dir.path(), StoreOptions::default(), image).unwrap();
            let mut helper = StorageHelper::<TypeConfig, _, _>::new(&mut log, &mut machine).with_id(1);
            let known = helper.get_membership().await.unwrap();
            let effective = known.effective().membership();
            assert_eq!(effective.get_joint_config(), &[BTreeSet::from([1])]);
            assert_eq!(effective.non_write_voter_ids().collect::<Vec<_>>(), [2, 3]);
            let last = log.get_log_state().await.unwrap().last_log_id.unwrap();
            assert_eq!((last.index, last.leader_id), (times, LeaderId { term: 3 + times, node_id: 1 }));
            let vote = log.get_log_reader().await.read_vote().await.unwrap().unwrap();
            assert!(vote.leader_id == last.leader_id && !vote.committed);
            tokio::task::spawn_blocking(move || handle.close()).await.unwrap();
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_node_that_is_not_a_member_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        store_of_voters(dir.path(), &[2, 3]).await;
        let error = Store::split_off(dir.path(), &mut OpenImage::default(), 1).await.unwrap_err();
        assert!(error.to_string().contains("not a member"), "{error}");
        let (mut log, _machine, handle) = Store::open(dir.path(), StoreOptions::default()).unwrap();
        assert_eq!(log.get_log_state().await.unwrap().last_log_id.unwrap().index, 0);
        tokio::task::spawn_blocking(move || handle.close()).await.unwrap();
    }
}
