//! A store that starts once also starts again, after any power cut or disk failure.
//!
//! The store runs in this process. Before each change, the disk is copied as a power cut would leave it. Each copy is
//! started, used, closed and started again.

use super::child::{DONE, Promises, Said, work};
use super::crash::seeds;
use super::support::*;
use futures::TryStreamExt;
use license::SealingKeyId;
use license::{BatchAuth, Seal};
use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage, RaftSnapshotBuilder, RaftStateMachine};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use store::*;
use testkit::disk::Disk;
use testkit::mount::{mount, unmount};

/// A disk, and the promises up to that moment.
struct Moment {
    disk: Disk,
    promises: Promises,
}

impl Moment {
    fn new() -> Self {
        Self { disk: Disk::default(), promises: Promises::default() }
    }

    fn copy(&self) -> Self {
        Self { disk: self.disk.copy(), promises: self.promises.clone() }
    }

    fn after_cut(&self, random: &mut StdRng, torn: bool) -> Self {
        Self { disk: self.disk.copy().after_cut(random, torn), promises: self.promises.clone() }
    }
}

/// The end of some work on a disk, and the moments before each change of the disk.
struct Run {
    end: Moment,
    moments: Vec<Moment>,
}

/// Does `work` with the disk. Returns none if this machine has no FUSE.
fn run(
    from: Moment,
    work: impl FnOnce(&Path, &Mutex<Disk>, &Mutex<Promises>) -> Result<(), String>,
) -> Result<Run, String> {
    let Moment { mut disk, promises } = from;
    let (promises, moments) = (Arc::new(Mutex::new(promises)), Arc::new(Mutex::new(Vec::new())));
    let (promised, seen) = (promises.clone(), moments.clone());
    disk.watcher = Some(Box::new(move |disk| {
        let promises = promised.lock().unwrap().clone();
        seen.lock().unwrap().push(Moment { disk: disk.copy(), promises });
    }));
    let disk = Arc::new(Mutex::new(disk));
    let at = tempfile::tempdir().unwrap();
    let session = mount(&disk, at.path());
    work(&at.path().join("data"), &disk, &promises)?;
    unmount(session, at.path());
    let end = Moment { disk: disk.lock().unwrap().copy(), promises: promises.lock().unwrap().clone() };
    let moments = std::mem::take(&mut *moments.lock().unwrap());
    Ok(Run { end, moments })
}

/// Starts the store, checks its promises, writes this many groups and closes it.
fn start(from: Moment, seed: u64, groups: u64) -> Result<Run, String> {
    run(from, |dir, _, promises| {
        let (mut lost, mut last) = (Ok(()), None);
        let say = |said: Said| {
            if lost.is_ok() {
                lost = promises.lock().unwrap().hear(&said);
            }
            last = Some(said);
        };
        let status = runtime().block_on(work(dir, options(), seed, groups, say));
        lost.and_then(|()| if status == DONE { Ok(()) } else { Err(format!("it ended with {status}: {last:?}")) })
    })
}

/// Starts the store twice. Then starts it again from the state that a power cut at a random
/// moment of the first start left.
fn starts_twice(from: Moment, random: &mut StdRng) -> Result<(), String> {
    let first = start(from, random.random(), 2).map_err(|why| format!("first start: {why}"))?;
    let cut = random.random_range(0..first.moments.len());
    let again = first.moments[cut].after_cut(random, true);
    start(first.end, random.random(), 1).map_err(|why| format!("second start: {why}"))?;
    let again = start(again, random.random(), 1);
    let again = again.map_err(|why| format!("start after a cut at change {cut} of the first one: {why}"))?;
    start(again.end, random.random(), 0).map_err(|why| format!("start after that: {why}"))?;
    Ok(())
}

#[test]
#[cfg_attr(not(feature = "system-tests"), ignore = "needs FUSE: tests/run --system")]
fn after_a_power_cut_at_any_moment_the_store_starts_twice() {
    /// A power cut during the first write to a segment can leave any of its sectors.
    const TEARS: usize = 4;
    for seed in seeds() {
        let ran = start(Moment::new(), seed, 30);
        let mut random = StdRng::seed_from_u64(seed);
        let moments = ran.unwrap().moments;
        let mut begun = 0;
        for (at, moment) in moments.iter().enumerate() {
            let begins = moment.disk.begins_segment();
            begun += usize::from(begins);
            for tear in 0..if begins { TEARS } else { 1 } {
                let left = moment.after_cut(&mut random, (at + tear) % 4 != 0);
                let started = starts_twice(left, &mut random);
                started.unwrap_or_else(|why| panic!("seed {seed}, cut at change {at} of {}: {why}", moments.len()));
            }
        }
        assert!(begun > 2, "too few segments were started: {begun}");
    }
}

/// A killed process may leave new names that it did not sync. The next process builds on them.
#[test]
#[cfg_attr(not(feature = "system-tests"), ignore = "needs FUSE: tests/run --system")]
fn a_power_cut_loses_nothing_that_was_built_on_files_of_a_killed_process() {
    let ran = start(Moment::new(), 1, 20);
    let mut random = StdRng::seed_from_u64(1);
    let moments = ran.unwrap().moments;
    for (at, killed) in moments.iter().enumerate().filter(|(_, moment)| moment.disk.has_unsynced_names()) {
        let mut left = killed.copy();
        // Enough groups to need another segment.
        for groups in [12, 0] {
            let ran = start(left, random.random(), groups);
            let ran = ran.unwrap_or_else(|why| panic!("killed at change {at}, then {groups} groups: {why}"));
            left = ran.end.after_cut(&mut random, false);
        }
    }
}

/// Another leader replaces the tail of the log, on a disk with slow syncs of the log. Then `made` is
/// created from its entries.
async fn replace_tail(dir: &Path, disk: &Mutex<Disk>, made: &str) {
    let entries: Vec<Entry> = (0..=10).map(|index| entry(1, index)).collect();
    let newer: Vec<Entry> = (11..=12).map(|index| entry(2, index)).collect();
    let other = tempfile::tempdir().unwrap();
    let mut leader = Node::open(other.path(), options()).unwrap();
    leader.write([entries.clone(), newer.clone()].concat()).await.unwrap();
    let sent = leader.machine.get_snapshot_builder().await.build_snapshot().await.unwrap().snapshot;

    // The image is written only on request.
    let options = StoreOptions { image_interval: Duration::from_secs(3_600), ..options() };
    let mut node = Node::open(dir, options).unwrap();
    node.write(entries).await.unwrap();
    node.append((11..=15).map(|index| entry(1, index)).collect()).await.unwrap();
    disk.lock().unwrap().slow_log = true;
    node.log.truncate_after(Some(log_id(1, 10))).await.unwrap();
    if made == "installed snapshot" {
        let mut receiver = node.handle.receive_snapshot().unwrap();
        receiver.write(&sent.read_chunk(0, usize::MAX).unwrap()).unwrap();
        let (meta, file) = receiver.finish().unwrap();
        node.machine.install_snapshot(&meta, file).await.unwrap();
    } else {
        // The entries are applied after a quorum has them. This may be before they are durable here.
        node.log.append(newer.clone(), IOFlushed::noop()).await.unwrap();
        node.apply(newer).await.unwrap();
        match made {
            "image" => node.handle.flush_image().await.unwrap(),
            _ => drop(node.machine.get_snapshot_builder().await.build_snapshot().await.unwrap()),
        }
    }
    disk.lock().unwrap().slow_log = false;
    node.close();
    leader.close();
}

#[test]
#[cfg_attr(not(feature = "system-tests"), ignore = "needs FUSE: tests/run --system")]
fn images_and_snapshots_are_never_ahead_of_the_log() {
    let mut random = StdRng::seed_from_u64(1);
    for made in ["image", "snapshot", "installed snapshot"] {
        let ran = run(Moment::new(), |dir, disk, _| {
            runtime().block_on(replace_tail(dir, disk, made));
            Ok(())
        });
        for (at, moment) in ran.unwrap().moments.iter().enumerate() {
            let left = moment.after_cut(&mut random, false);
            let opened = run(left, |dir, _, _| {
                runtime().block_on(async {
                    let mut node = Node::open(dir, options()).map_err(|error| error.to_string())?;
                    let recovered = node.recover().await;
                    node.close();
                    recovered.map_err(|error| error.to_string())
                })
            });
            opened.unwrap_or_else(|why| panic!("{made}, cut at change {at}: {why}"));
        }
    }
}

#[test]
#[cfg_attr(not(feature = "system-tests"), ignore = "needs FUSE: tests/run --system")]
fn one_read_error_stops_the_store() {
    let disk = Arc::new(Mutex::new(Disk::default()));
    let at = tempfile::tempdir().unwrap();
    let session = mount(&disk, at.path());
    // Only the test reads from the disk.
    let options = || StoreOptions { log_cache_bytes: 0, image_interval: Duration::from_secs(3_600), ..options() };
    let reads = ["entries", "some entries", "a stream", "a leader's stream", "a snapshot to send", "one to install"];
    for (round, read) in (0..).zip(reads) {
        runtime().block_on(async {
            let mut node = Node::open(&at.path().join("data"), options()).unwrap();
            node.log.save_vote(&Vote::new_committed(1, 1)).await.unwrap();
            node.write(vec![entry(1, round)]).await.unwrap();
            let snapshot = node.machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
            node.handle.flush_image().await.unwrap();
            let mut reader = node.log.get_log_reader().await;
            disk.lock().unwrap().reads_fail = true;
            let failed = match read {
                "entries" => reader.try_get_log_entries(..).await.is_err(),
                "some entries" => reader.limited_get_log_entries(0, 1).await.is_err(),
                "a stream" => reader.entries_stream(..).await.try_collect::<Vec<_>>().await.is_err(),
                "a leader's stream" => {
                    let stream = reader.leader_bounded_stream(log_id(1, 0).leader_id, ..).await;
                    stream.try_collect::<Vec<_>>().await.is_err()
                }
                "a snapshot to send" => snapshot.snapshot.read_chunk(0, 10).is_err(),
                _ => node.machine.install_snapshot(&snapshot.meta, snapshot.snapshot).await.is_err(),
            };
            disk.lock().unwrap().reads_fail = false;
            assert!(failed, "{read}");
            assert!(node.handle.failed().borrow().is_some(), "the store does not know that it cannot read {read}");
            drop(reader);
            node.close();
        });
    }
    unmount(session, at.path());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_panic_while_entries_are_applied_stops_the_store() {
    struct Unsound;
    impl BatchAuth for Unsound {
        fn seal(&self, _: Option<SealingKeyId>, _: &[u8]) -> Option<Seal> {
            None
        }
        fn verify(&self, _: &[u8], _: &Seal) -> Option<bool> {
            panic!("on purpose")
        }
        fn is_replaced(&self, _: SealingKeyId) -> bool {
            false
        }
        fn seal_for_all(&self, _: &[u8]) -> Vec<Seal> {
            vec![]
        }
    }
    let dir = tempfile::tempdir().unwrap();
    let auth: Arc<dyn BatchAuth> = Arc::new(Unsound);
    let mut node = Node::open(dir.path(), StoreOptions { auth: Some(auth), ..options() }).unwrap();
    let handle = node.handle.clone();
    tokio::spawn(async move { node.write(vec![entry(1, 0)]).await }).await.unwrap_err();
    assert!(handle.failed().borrow().is_some());
    handle.close();
}

/// Such a replay would give this node other bytes than the rest of its cluster has.
#[tokio::test(flavor = "multi_thread")]
async fn a_log_from_before_the_last_release_is_only_replayed_to_convert_it() {
    use license::{Command, Member, Millis, OLDEST_DATA_VERSION, Request};
    let member = Member {
        node_id: 1,
        name: "primary-node".into(),
        public_address: "10.0.0.5".into(),
        cluster_address: "10.0.0.5:7441".into(),
        witness: false,
        key_hash: [1; 32],
        joined: Millis(0),
        retired: None,
    };
    for founded_with in [OLDEST_DATA_VERSION - 1, OLDEST_DATA_VERSION] {
        let mut first = commands(0).remove(0).command;
        if let Command::Initialize { data_version, .. } = &mut first {
            *data_version = 0;
        }
        let log = [
            first,
            Command::UseDataVersion { version: founded_with },
            Command::PutMember { member: member.clone() },
            Command::UseDataVersion { version: OLDEST_DATA_VERSION },
        ];
        let entry = |(index, command)| entry_with(1, index, vec![Request { id: None, actor: "test".into(), command }]);
        let dir = tempfile::tempdir().unwrap();
        let mut node = Node::open(dir.path(), options()).unwrap();
        let written = node.write((0..).zip(log).map(entry).collect()).await;
        let is_older = founded_with < OLDEST_DATA_VERSION;
        assert_eq!(written.is_err(), is_older);
        node.close();
        assert_eq!(Store::base_version(dir.path()).unwrap() < Some(OLDEST_DATA_VERSION), is_older);
        let older = Store::read_older(dir.path(), options()).await.unwrap();
        assert_eq!(older.map(|older| (older.index, older.state.data_version())), is_older.then_some((3, 11)));
    }
}

/// A node that joins a cluster of the last release applies its log from the first entry.
#[tokio::test(flavor = "multi_thread")]
async fn the_whole_log_of_the_last_release_gives_the_bytes_of_its_image() {
    let mut digests = Vec::new();
    for has_image in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let mut unpack = std::process::Command::new("tar");
        unpack.args(["--no-same-owner", "-xzf"]).arg(testkit::pins::Release::previous().file("killed.tar.gz"));
        assert!(unpack.arg("-C").arg(dir.path()).status().unwrap().success());
        let store = dir.path().join("primary-node/raft");
        if !has_image {
            std::fs::remove_dir_all(store.join("image")).unwrap();
        }
        let mut node = Node::open(&store, StoreOptions { disk_reserve_bytes: 0, ..StoreOptions::default() }).unwrap();
        assert_eq!(node.handle.state().is_initialized(), has_image);
        node.recover().await.unwrap();
        assert!(node.handle.state().instance_count() > 10);
        digests.push(node.digest());
        node.close();
    }
    assert_eq!(digests[0], digests[1]);
}
