//! openraft's storage suite, and our own rules.

use super::support::*;
use futures::{Stream, TryStreamExt, stream};
use license::{BatchAuth, Seal};
use license::{ClusterCa, Command, Millis, Request, ServerCertificate, Stamp};
use openraft::storage::{EntryResponder, RaftLogReader, RaftLogStorage, RaftSnapshotBuilder, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{EntryPayload, OptionalSend, StorageError};
use pki::seal::{Sealer, fresh_key};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use store::*;

struct Builder;

impl StoreBuilder<TypeConfig, LogStore, Filled, (StoreHandle, tempfile::TempDir)> for Builder {
    async fn build(&self) -> Result<((StoreHandle, tempfile::TempDir), LogStore, Filled), StorageError<TypeConfig>> {
        let dir = tempfile::tempdir().unwrap();
        let (log, machine, handle) = Store::open(dir.path(), options()).unwrap();
        Ok(((handle, dir), log, Filled(machine)))
    }
}

/// The suite leaves gaps between the entries that it applies. Our machine refuses gaps, so blank entries fill them.
struct Filled(Machine);

impl RaftStateMachine<TypeConfig> for Filled {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        self.0.applied_state().await
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let (applied, _) = self.0.applied_state().await?;
            let LogId { leader_id, index } = entry.log_id;
            let gap = applied.map_or(0, |applied| applied.index + 1)..index;
            let blank = |index| Entry { log_id: LogId { leader_id, index }, payload: EntryPayload::Blank };
            let filled: Vec<_> = gap.map(|index| Ok((blank(index), None))).chain([Ok((entry, responder))]).collect();
            self.0.apply(stream::iter(filled)).await?;
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        self.0.get_snapshot_builder().await
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotFile) -> io::Result<()> {
        self.0.install_snapshot(meta, snapshot).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<StoredSnapshot>> {
        self.0.get_current_snapshot().await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn passes_the_suite_of_openraft() {
    Suite::test_all(Builder).await.unwrap();
}

/// Writes `count` entries with one batch each, some with a second one. Returns the digest.
async fn filled(dir: &Path, count: u64) -> [u8; 32] {
    let mut node = Node::open(dir, options()).unwrap();
    node.log.save_vote(&Vote::new_committed(1, 1)).await.unwrap();
    for index in 0..=count {
        node.write(vec![entry(1, index)]).await.unwrap();
    }
    let digest = node.digest();
    node.close();
    digest
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reopened_store_is_the_same() {
    let dir = tempfile::tempdir().unwrap();
    let digest = filled(dir.path(), 3_000).await;
    let mut node = Node::open(dir.path(), options()).unwrap();
    assert_eq!(node.handle.applied().borrow().unwrap(), log_id(1, 3_000), "the image was written at close");
    node.recover().await.unwrap();
    assert_eq!(node.digest(), digest);
    assert!(is_expected(&node.handle.state(), 3_000));
    assert_eq!(node.last_index().await, 3_000);
    let mut reader = node.log.get_log_reader().await;
    assert_eq!(reader.read_vote().await.unwrap(), Some(Vote::new_committed(1, 1)));
    let entries = reader.try_get_log_entries(..).await.unwrap();
    assert!(entries.iter().eq((0..=3_000).map(|index| entry(1, index)).collect::<Vec<_>>().iter()), "read from disk");
    node.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_has_one_user() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::open(dir.path(), options()).unwrap();
    assert!(matches!(Node::open(dir.path(), options()), Err(StoreError::Locked(_))));
    node.close();
    Node::open(dir.path(), options()).unwrap().close();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_of_a_newer_version_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("FORMAT"), "licraft data, format 9\n").unwrap();
    let error = Node::open(dir.path(), options()).err().unwrap();
    assert!(matches!(error, StoreError::Format { .. }), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn purged_segments_are_deleted_only_when_the_image_covers_them() {
    let dir = tempfile::tempdir().unwrap();
    let slow = StoreOptions { image_interval: std::time::Duration::from_secs(3_600), ..options() };
    let mut node = Node::open(dir.path(), slow).unwrap();
    for index in 0..=4_000 {
        node.write(vec![entry(1, index)]).await.unwrap();
    }
    let before = segments(dir.path()).len();
    assert!(before > 3, "{before} segments");
    node.machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
    node.log.purge(log_id(1, 3_990)).await.unwrap();
    node.log.sync().await.unwrap();
    assert!(segments(dir.path()).len() >= before, "nothing may be deleted before the image is durable");
    node.handle.flush_image().await.unwrap();
    node.log.sync().await.unwrap();
    until("old segments are deleted", || segments(dir.path()).len() <= 2);
    node.close();
    let mut node = Node::open(dir.path(), options()).unwrap();
    node.recover().await.unwrap();
    assert!(is_expected(&node.handle.state(), 4_000));
    assert_eq!(node.log.get_log_state().await.unwrap().last_purged_log_id, Some(log_id(1, 3_990)));
    node.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn truncated_entries_stay_gone() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::open(dir.path(), options()).unwrap();
    node.append((0..=10).map(|index| entry(1, index)).collect()).await.unwrap();
    node.log.truncate_after(Some(log_id(1, 6))).await.unwrap();
    node.append(vec![entry(2, 7)]).await.unwrap();
    node.close();
    let mut node = Node::open(dir.path(), options()).unwrap();
    let entries = node.log.get_log_reader().await.try_get_log_entries(..).await.unwrap();
    assert_eq!(entries.iter().map(|entry| entry.log_id).collect::<Vec<_>>()[6..], [log_id(1, 6), log_id(2, 7)]);
    node.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_torn_tail_is_cut_and_overwritten() {
    let dir = tempfile::tempdir().unwrap();
    filled(dir.path(), 10).await;
    // A power cut can leave this from the last group: a record without its start, and a complete one after it.
    let segment = segments(dir.path()).remove(0);
    let end = used(&segment);
    let file = std::fs::File::options().write(true).open(&segment).unwrap();
    file.write_all_at(&[0xa5; 700], end + 64).unwrap();
    let mut node = Node::open(dir.path(), options()).unwrap();
    node.recover().await.unwrap();
    assert_eq!(node.last_index().await, 10);
    assert!(used(&segment) <= end, "the rest must be zero again");
    node.write(vec![entry(1, 11)]).await.unwrap();
    node.close();
    let mut node = Node::open(dir.path(), options()).unwrap();
    assert_eq!(node.last_index().await, 11);
    node.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_log_file_that_is_cut_short_is_damaged() {
    let dir = tempfile::tempdir().unwrap();
    filled(dir.path(), 50).await;
    let segment = segments(dir.path()).remove(0);
    let (file, middle) = (std::fs::File::options().write(true).open(&segment).unwrap(), used(&segment) / 2);
    // Inside of records, in their heads, and between them.
    for length in (middle - 200..middle).rev().filter(|length| length % 4_096 != 0) {
        file.set_len(length).unwrap();
        let error = Node::open(dir.path(), options()).err().expect("acknowledged entries were dropped").to_string();
        assert!(error.contains("damaged") && error.contains("cut short"), "{length}: {error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_before_a_barrier_is_never_truncated() {
    for damage in ["zeros", "bit"] {
        let dir = tempfile::tempdir().unwrap();
        filled(dir.path(), 50).await;
        let segment = segments(dir.path()).remove(0);
        let middle = used(&segment) / 2;
        let file = std::fs::File::options().read(true).write(true).open(&segment).unwrap();
        let mut byte = [0];
        file.read_exact_at(&mut byte, middle).unwrap();
        let bytes = if damage == "bit" { vec![byte[0] ^ 4] } else { vec![0; 512] };
        file.write_all_at(&bytes, middle).unwrap();
        let error = Node::open(dir.path(), options()).err().unwrap_or_else(|| panic!("{damage} was not detected"));
        assert!(matches!(error, StoreError::LogDamaged { .. }), "{error}");
        assert!(error.to_string().contains("provision this node again"), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_segment_is_detected() {
    let dir = tempfile::tempdir().unwrap();
    filled(dir.path(), 3_000).await;
    let segments = segments(dir.path());
    std::fs::remove_file(&segments[1]).unwrap();
    assert!(matches!(Node::open(dir.path(), options()), Err(StoreError::LogDamaged { .. })));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_image_is_rebuilt_from_snapshot_and_log() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::open(dir.path(), options()).unwrap();
    for index in 0..=100 {
        node.write(vec![entry(1, index)]).await.unwrap();
        if index == 60 {
            node.machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
        }
    }
    node.close();
    damage_image(dir.path());
    assert_rebuilt(dir.path()).await;
    for harm in [lose_a_record, keep_an_old_record, invent_a_record] {
        harm(&sled::open(current_image(dir.path())).unwrap());
        assert_rebuilt(dir.path()).await;
    }
}

/// Checks that the image is built again from the snapshot at 60, and that the log brings the state to 100.
async fn assert_rebuilt(dir: &Path) {
    let mut node = Node::open(dir, options()).unwrap();
    assert_eq!(*node.handle.applied().borrow(), Some(log_id(1, 60)));
    node.recover().await.unwrap();
    assert!(is_expected(&node.handle.state(), 100));
    node.close();
}

// After a power cut, sled may silently return wrong data, in which every record can be read.

fn lose_a_record(image: &sled::Db) {
    let (key, _) = last_record(image);
    image.remove(key).unwrap();
    image.flush().unwrap();
}

fn keep_an_old_record(image: &sled::Db) {
    let (key, value) = last_record(image);
    let (_, before) = image.get_lt(&key).unwrap().unwrap();
    assert_ne!(before, value);
    image.insert(key, before).unwrap();
    image.flush().unwrap();
}

fn invent_a_record(image: &sled::Db) {
    let (mut key, value) = last_record(image);
    let number = key.len() - 2;
    key[number] ^= 1;
    assert!(image.insert(key, value).unwrap().is_none());
    image.flush().unwrap();
}

fn last_record(image: &sled::Db) -> (Vec<u8>, sled::IVec) {
    let (key, value) = image.last().unwrap().unwrap();
    (key.to_vec(), value)
}

#[tokio::test(flavor = "multi_thread")]
async fn without_image_and_snapshot_a_purged_log_asks_for_a_new_seed() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::open(dir.path(), options()).unwrap();
    for index in 0..=3_000 {
        node.write(vec![entry(1, index)]).await.unwrap();
    }
    node.handle.flush_image().await.unwrap();
    node.log.purge(log_id(1, 2_900)).await.unwrap();
    node.log.sync().await.unwrap();
    node.close();
    damage_image(dir.path());
    let error = Node::open(dir.path(), options()).err().unwrap();
    assert!(matches!(error, StoreError::Reseed { .. }), "{error}");
    assert!(error.to_string().contains("ha join ADDRESS --replace"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_snapshot_can_be_sent_and_replaces_everything() {
    let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut leader = Node::open(from.path(), options()).unwrap();
    for index in 0..=300 {
        leader.write(vec![entry(1, index)]).await.unwrap();
    }
    let snapshot = leader.machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
    let mut follower = Node::open(to.path(), options()).unwrap();
    follower.write(vec![entry(1, 0)]).await.unwrap();
    let mut receiver = follower.handle.receive_snapshot().unwrap();
    let mut offset = 0;
    loop {
        let chunk = snapshot.snapshot.read_chunk(offset, 1_000).unwrap();
        if chunk.is_empty() {
            break;
        }
        offset += chunk.len() as u64;
        receiver.write(&chunk).unwrap();
    }
    let (meta, file) = receiver.finish().unwrap();
    assert_eq!(meta, snapshot.meta);
    follower.machine.install_snapshot(&meta, file).await.unwrap();
    follower.log.purge(log_id(1, 300)).await.unwrap();
    follower.write(vec![entry(1, 301)]).await.unwrap();
    assert!(is_expected(&follower.handle.state(), 301));
    follower.close();
    let mut follower = Node::open(to.path(), options()).unwrap();
    follower.recover().await.unwrap();
    assert!(is_expected(&follower.handle.state(), 301));
    assert_eq!(follower.machine.get_current_snapshot().await.unwrap().unwrap().meta, snapshot.meta);
    follower.close();
    leader.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_snapshot_is_refused_on_arrival() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::open(dir.path(), options()).unwrap();
    for index in 0..=20 {
        node.write(vec![entry(1, index)]).await.unwrap();
    }
    let snapshot = node.machine.get_snapshot_builder().await.build_snapshot().await.unwrap().snapshot;
    let whole = snapshot.read_chunk(0, usize::MAX).unwrap();
    let mut damaged: Vec<Vec<u8>> = (0..whole.len()).step_by(7).map(|at| whole[..at].to_vec()).collect();
    for at in (0..whole.len()).step_by(5) {
        let mut bytes = whole.clone();
        bytes[at] ^= 1;
        damaged.push(bytes);
    }
    damaged.push([whole.clone(), vec![0]].concat());
    for bytes in damaged {
        let mut receiver = node.handle.receive_snapshot().unwrap();
        receiver.write(&bytes).unwrap();
        assert!(receiver.finish().is_err());
    }
    let left = std::fs::read_dir(dir.path().join("snapshots")).unwrap().count();
    assert_eq!(left, 1, "refused files are removed");
    node.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_have_equal_digests() {
    let (a, b) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut digests = Vec::new();
    for dir in [&a, &b] {
        let mut node = Node::open(dir.path(), options()).unwrap();
        for index in 0..=20 {
            node.write(vec![entry(1, index)]).await.unwrap();
        }
        let mut mark = commands(21);
        mark[0].command = Command::DigestMark { nonce: 77 };
        node.write(vec![entry_with(1, 21, mark)]).await.unwrap();
        let mut watch = node.handle.digests();
        digests.push(*watch.wait_for(|digests| !digests.is_empty()).await.unwrap().back().unwrap());
        node.close();
    }
    assert_eq!((digests[0].index, digests[0].nonce), (21, 77));
    assert_eq!(digests[0], digests[1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn two_marks_in_one_entry_have_one_digest() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::open(dir.path(), options()).unwrap();
    for index in 0..=20 {
        node.write(vec![entry(1, index)]).await.unwrap();
    }
    let mark = |nonce| license::Request { id: None, actor: "test".into(), command: Command::DigestMark { nonce } };
    node.write(vec![entry_with(1, 21, [vec![mark(1)], commands(21), vec![mark(2)]].concat())]).await.unwrap();
    let digests = node.handle.digests().wait_for(|digests| digests.len() == 2).await.unwrap().clone();
    assert_eq!(digests[0].digest, digests[1].digest);
    assert_ne!(digests[0].digest, node.digest(), "the commands between the marks change the state");
    node.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gap_in_the_log_stops_the_node() {
    let dir = tempfile::tempdir().unwrap();
    filled(dir.path(), 5).await;
    // A missing entry, one that is applied twice, and a missing one at the very start.
    for (dir, index) in [(dir.path(), 7), (dir.path(), 5), (tempfile::tempdir().unwrap().path(), 1)] {
        let mut node = Node::open(dir, options()).unwrap();
        let before = node.digest();
        let applied = node.machine.apply(stream::iter([Ok((entry(1, index), None))])).await;
        assert!(applied.unwrap_err().to_string().contains("is the next one"));
        assert!(matches!(node.handle.health(), StoreHealth::Failed { .. }));
        assert_eq!(node.digest(), before, "nothing was applied");
        node.close();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_committed_position_counts_only_with_its_entry() {
    let dir = tempfile::tempdir().unwrap();
    // One of another leader, one after the end of the log, and the right one.
    for (committed, counts) in [(log_id(2, 5), false), (log_id(1, 99), false), (log_id(1, 5), true)] {
        let mut node = Node::open(dir.path(), options()).unwrap();
        if node.last_index().await == 0 {
            node.append((0..=10).map(|index| entry(1, index)).collect()).await.unwrap();
        }
        node.log.save_committed(Some(committed)).await.unwrap();
        node.close();
        let mut node = Node::open(dir.path(), options()).unwrap();
        assert_eq!(node.log.read_committed().await.unwrap(), counts.then_some(committed));
        node.recover().await.unwrap();
        assert_eq!(*node.handle.applied().borrow(), counts.then_some(committed));
        node.close();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_damaged_image_that_was_set_aside_survives_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    filled(dir.path(), 20).await;
    let aside = current_image(dir.path()).with_extension("damaged");
    std::fs::rename(current_image(dir.path()), &aside).unwrap();
    let kept = std::fs::read(aside.join("db")).unwrap();
    for _ in 0..2 {
        let mut node = Node::open(dir.path(), options()).unwrap();
        node.recover().await.unwrap();
        assert!(is_expected(&node.handle.state(), 20));
        node.close();
        assert!(std::fs::read(aside.join("db")).unwrap() == kept);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn of_two_snapshots_the_newer_one_counts() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::open(dir.path(), options()).unwrap();
    let snapshots = dir.path().join("snapshots");
    let empty = node.machine.get_snapshot_builder().await.build_snapshot().await.unwrap().snapshot;
    let older = (empty.path().to_owned(), empty.read_chunk(0, usize::MAX).unwrap());
    node.write((0..=20).map(|index| entry(1, index)).collect()).await.unwrap();
    let newer = node.machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
    node.close();
    // This is the state after a crash before the older one was removed.
    std::fs::write(older.0, older.1).unwrap();
    let mut node = Node::open(dir.path(), options()).unwrap();
    assert_eq!(node.machine.get_current_snapshot().await.unwrap().unwrap().meta, newer.meta);
    assert_eq!(std::fs::read_dir(snapshots).unwrap().count(), 1);
    node.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn entries_of_a_hostile_leader_count_as_empty() {
    let key = Sealer::generate();
    let seal = |body: &[u8]| BatchAuth::seal(&key, None, body);
    let batch = |term, seq, commands| {
        let (epoch, stamp) = (Epoch::default(), Stamp::at(Millis(1_000)));
        Batch { epoch, term, node_id: 1, seq, stamp, requests: commands }
    };
    let sealed = Envelope::seal(&batch(1, 1, commands(0)), &seal).unwrap();
    let forged = |seal| Envelope::seal(&batch(2, 1, commands(0)), &move |_: &[u8]| Some(seal)).unwrap();
    // A genuine entry, except for the number of its format.
    let mut newer = sealed.0.to_vec();
    newer[Seal::LEN] += 1;
    let hostile = [
        sealed.clone(),
        forged(Seal { key: key.in_force(), mac: [7; 32] }),
        forged(Seal { key: [7; 8], mac: [7; 32] }),
        Envelope(newer.into()),
        Envelope(sealed.0.slice(..Seal::LEN)),
        Envelope(sealed.0.slice(..0)),
    ];
    let honest = Envelope::seal(&batch(2, 1, commands(0)), &seal).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let auth: std::sync::Arc<dyn BatchAuth> = std::sync::Arc::new(key.clone());
    let mut node = Node::open(dir.path(), StoreOptions { auth: Some(auth), ..options() }).unwrap();
    for (index, envelope) in (0..).zip(hostile.into_iter().chain([honest])) {
        assert!(!node.handle.state().is_initialized(), "entry {} was applied", index - 1);
        let payload = openraft::EntryPayload::Normal(envelope);
        node.write(vec![Entry { log_id: log_id(2, index), payload }]).await.unwrap();
    }
    assert!(node.handle.state().is_initialized());
    node.close();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_entry_with_a_replaced_key_counts_as_empty_and_one_with_an_unknown_key_waits() {
    let (known, late, new) = (Sealer::generate(), Sealer::generate(), fresh_key());
    late.learn(&known);
    let (old, key) = (known.in_force(), known.add(new.clone()));
    let cluster_ca = ClusterCa {
        certificate: vec![1],
        bridges: vec![vec![1]],
        key: known.seal_with(key, ServerCertificate::CA_KEY_CONTEXT, b"key").unwrap(),
    };
    let change = Command::BeginResealing {
        key,
        previous: old,
        cluster_ca,
        server_key: None,
        node_keys: [].into(),
        ca_link: None,
    };
    let change = vec![Request { id: None, actor: "test".into(), command: change }];
    let entry = |(index, key, requests)| {
        let (epoch, stamp) = (Epoch::default(), Stamp::at(Millis(1_000)));
        let batch = Batch { epoch, term: 1, node_id: 1, seq: index + 1, stamp, requests };
        let envelope = Envelope::seal(&batch, &|body| BatchAuth::seal(&known, Some(key), body)).unwrap();
        Entry { log_id: log_id(1, index), payload: openraft::EntryPayload::Normal(envelope) }
    };
    let entries = [(0, old, commands(0)), (1, old, change), (2, old, commands(2)), (3, key, commands(3))].map(entry);
    let mut digests = Vec::new();
    for (sealer, entries) in [(&known, entries.clone()), (&late, entries)] {
        let dir = tempfile::tempdir().unwrap();
        let auth: std::sync::Arc<dyn BatchAuth> = std::sync::Arc::new(sealer.clone());
        let mut node = Node::open(dir.path(), StoreOptions { auth: Some(auth), ..options() }).unwrap();
        let handle = node.handle.clone();
        let writing = tokio::spawn(async move {
            node.write(entries.into()).await.unwrap();
            node
        });
        if !sealer.knows(key) {
            until("all entries with a known key are applied", || {
                handle.state_at().1.is_some_and(|applied| applied.index == 2)
            });
            assert!(!writing.is_finished() && handle.state().sealing().is_some());
            let _id = sealer.add(new.clone());
        }
        let mut node = writing.await.unwrap();
        let messages: Vec<_> = node.handle.state().events(0).map(|event| event.message.clone()).collect();
        let has = |text: &str| messages.iter().any(|message| message == text);
        assert!(has("entry 3") && !has("entry 2"), "{messages:?}");
        digests.push(node.digest());
        // While a snapshot is written, the key in its state is deleted.
        let mut builder = node.machine.get_snapshot_builder().await;
        let newest = sealer.add(fresh_key());
        assert!(sealer.put_in_force(newest) && sealer.forget_older());
        builder.build_snapshot().await.unwrap();
        node.close();
    }
    assert_eq!(digests[0], digests[1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_does_not_replay_entries_whose_key_is_missing() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::open(dir.path(), options()).unwrap();
    node.append(vec![Entry { log_id: log_id(1, 0), payload: EntryPayload::Blank }, entry(1, 1)]).await.unwrap();
    node.log.save_committed(Some(log_id(1, 1))).await.unwrap();
    node.close();
    let auth = std::sync::Arc::new(Sealer::generate());
    let mut node = Node::open(dir.path(), StoreOptions { auth: Some(auth), ..options() }).unwrap();
    assert_eq!(node.log.read_committed().await.unwrap(), Some(log_id(1, 0)));
    assert_eq!(node.last_index().await, 1);
    node.close();
}

fn segments(dir: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> = std::fs::read_dir(dir.join("log")).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "wal"));
    paths.sort();
    paths
}

/// The end of the data before the zeros.
fn used(path: &Path) -> u64 {
    std::fs::read(path).unwrap().iter().rposition(|byte| *byte != 0).map_or(0, |at| at as u64 + 1)
}

fn current_image(dir: &Path) -> PathBuf {
    let image = dir.join("image");
    let current = std::fs::read_to_string(image.join("CURRENT")).unwrap();
    image.join(current.trim())
}

fn damage_image(dir: &Path) {
    let path = current_image(dir).join("db");
    let mut bytes = std::fs::read(&path).unwrap();
    for byte in bytes.iter_mut().skip(40) {
        *byte ^= 0x5a;
    }
    std::fs::write(&path, bytes).unwrap();
}

fn until(what: &str, condition: impl Fn() -> bool) {
    let deadline = std::time::Instant::now() + std::time::Duration::from_secs(20);
    while !condition() {
        assert!(std::time::Instant::now() < deadline, "waited too long until {what}");
        std::thread::yield_now();
    }
}
