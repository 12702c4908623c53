//! `kill -9`, power cuts, a full disk and a failing disk. Everything that was acknowledged survives,
//! and the store always opens.
//!
//! `LICRAFT_CRASH_ROUNDS` sets the number of rounds, `LICRAFT_CRASH_SEED` the first seed, and `LICRAFT_CRASH_SEEDS` the
//! number of seeds for the power cuts. By default there are few, and with `tests/run --all` 60 rounds of 5 seeds.

use super::child::{CANNOT_OPEN, DONE, FATAL, LOW, Promises, Said, Worker};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::assert_matches;
use std::path::Path;
use std::sync::{Arc, Mutex};
use testkit::disk::Disk;
use testkit::mount::{mount, unmount};

fn number(name: &str, default: u64) -> u64 {
    std::env::var(name).ok().map_or(default, |value| value.parse().unwrap())
}

/// `few`, or `many` with `tests/run --all`. The variable overrides both.
fn scale(name: &str, few: u64, many: u64) -> u64 {
    number(name, if testkit::all() { many } else { few })
}

/// The seeds of this run.
pub fn seeds() -> std::ops::Range<u64> {
    let first = number("LICRAFT_CRASH_SEED", 1);
    first..first + scale("LICRAFT_CRASH_SEEDS", 1, 5)
}

/// Cuts the power in the configured rounds and with the configured seeds.
pub fn cut_power_for_all_seeds(start: Start) -> Vec<Promises> {
    let rounds = scale("LICRAFT_CRASH_ROUNDS", 25, 60);
    seeds().map(|seed| cut_power(start, rounds, seed, false).unwrap_or_else(|lost| panic!("{lost}"))).collect()
}

/// Starts a child with a folder, a seed and a number of groups.
pub type Start = fn(&Path, u64, u64) -> Worker;

const NODE: Start = |dir, seed, groups| Worker::start(dir, seed, groups, 0);

/// Runs a child until its end. Returns its messages and its exit status.
fn listen(worker: &mut Worker, promises: &mut Promises) -> Result<(Vec<Said>, Option<i32>), String> {
    let mut heard = Vec::new();
    while let Some(said) = worker.next() {
        promises.hear(&said)?;
        heard.push(said);
    }
    let status = worker.wait();
    Ok((heard, status))
}

/// Opens the store twice without any faults.
fn settle(start: Start, dir: &Path, promises: &mut Promises) -> Result<(), String> {
    for times in 1..=2 {
        let (heard, status) = listen(&mut start(dir, 0, 3), promises)?;
        let (Some(Said::Open { .. }), Some(DONE)) = (heard.first(), status) else {
            return Err(format!("start {times}: the store does not open any more: {status:?} {:?}", heard.first()));
        };
    }
    Ok(())
}

#[test]
fn kill_9_loses_nothing_acknowledged() {
    let seed = number("LICRAFT_CRASH_SEED", 1);
    let mut random = StdRng::seed_from_u64(seed);
    let dir = tempfile::tempdir().unwrap();
    let mut promises = Promises::default();
    for round in 0..number("LICRAFT_CRASH_ROUNDS", 8) {
        let mut worker = Worker::start(dir.path(), random.random(), u64::MAX, 0);
        for _ in 0..random.random_range(0..120) {
            let Some(said) = worker.next() else { break };
            promises.hear(&said).unwrap_or_else(|lost| panic!("seed {seed}, round {round}: {lost}"));
        }
        worker.kill();
        // Messages that it printed before the kill count too.
        let (heard, status) = listen(&mut worker, &mut promises).unwrap();
        assert_eq!(status, None, "seed {seed}, round {round}: it ended before it was killed: {heard:?}");
    }
    settle(NODE, dir.path(), &mut promises).unwrap_or_else(|lost| panic!("seed {seed}: {lost}"));
    assert!(promises.acknowledged.is_some());
}

/// Cuts the power `rounds` times, at random operations of one disk. The error says what was lost.
pub fn cut_power(start: Start, rounds: u64, seed: u64, lies: bool) -> Result<Promises, String> {
    let mut random = StdRng::seed_from_u64(seed);
    let at = tempfile::tempdir().unwrap();
    let mut disk = Disk { lies, ..Disk::default() };
    let mut promises = Promises::default();
    for round in 0..rounds {
        // Early cuts hit the start of the store, with its repairs and its new image.
        let most = if random.random() { 80 } else { 600 };
        disk.cut_at = random.random_range(1..most);
        let shared = Arc::new(Mutex::new(disk));
        let session = mount(&shared, at.path());
        let mut worker = start(&at.path().join("data"), random.random(), u64::MAX);
        let ended = listen(&mut worker, &mut promises);
        drop(worker);
        unmount(session, at.path());
        disk = std::mem::take(&mut *shared.lock().unwrap());
        let cut = disk.cut_at;
        let at_cut = disk.is_dead();
        disk = disk.after_cut(&mut random, round % 3 != 0);
        let ended = ended.and_then(|(heard, status)| match status {
            // None: sled aborts if the disk fails exactly when sled closes a replaced image.
            Some(FATAL | CANNOT_OPEN) | None if at_cut => Ok(()),
            _ => Err(format!("it ended with {status:?}, power cut {at_cut}: {:?}", heard.last())),
        });
        if let Err(lost) = ended {
            return Err(format!("seed {seed}, round {round}, cut at operation {cut}: {lost}"));
        }
    }
    let shared = Arc::new(Mutex::new(disk));
    let session = mount(&shared, at.path());
    let settled = settle(start, &at.path().join("data"), &mut promises);
    unmount(session, at.path());
    settled.map(|()| promises)
}

#[test]
#[cfg_attr(not(feature = "system-tests"), ignore = "needs FUSE: tests/run --system")]
fn a_power_cut_loses_nothing_acknowledged() {
    for promises in cut_power_for_all_seeds(NODE) {
        assert!(promises.acknowledged > Some(100) && promises.vote > 0, "too little was tested: {promises:?}");
    }
}

#[test]
#[cfg_attr(not(feature = "system-tests"), ignore = "needs FUSE: tests/run --system")]
fn without_barriers_the_power_cut_test_fails() {
    let result = cut_power(NODE, 25, 1, true);
    let lost = result.expect_err("nothing was lost on a disk that ignores fsync: this test proves nothing");
    eprintln!("without barriers: {lost}");
}

#[test]
#[cfg_attr(not(feature = "system-tests"), ignore = "needs FUSE: tests/run --system")]
fn a_full_disk_refuses_work_early_and_heals() {
    let at = tempfile::tempdir().unwrap();
    let shared = Arc::new(Mutex::new(Disk::default()));
    let session = mount(&shared, at.path());
    let data = at.path().join("data");
    let mut promises = Promises::default();
    settle(NODE, &data, &mut promises).unwrap();

    // The free space falls below the reserve while the store runs. It refuses work before anything fails.
    let mut worker = Worker::start(&data, 1, u64::MAX, 256 << 20);
    assert_matches!(worker.next(), Some(Said::Open { .. }));
    let used = shared.lock().unwrap().used();
    shared.lock().unwrap().capacity = used + (200 << 20);
    let (_, status) = listen(&mut worker, &mut promises).unwrap();
    assert_eq!(status, Some(LOW));

    // Without free space and without a reserve, the store reports the failure and acknowledges nothing.
    let mut worker = Worker::start(&data, 2, u64::MAX, 0);
    assert_matches!(worker.next(), Some(Said::Open { .. }));
    shared.lock().unwrap().capacity = 0;
    let (heard, status) = listen(&mut worker, &mut promises).unwrap();
    assert_eq!(status, Some(FATAL), "{:?}", heard.last());

    // The store does not start now, and says why.
    let (heard, status) = listen(&mut Worker::start(&data, 3, 1, 0), &mut promises).unwrap();
    assert_eq!(status, Some(CANNOT_OPEN));
    assert_matches!(&heard[..], [Said::Other(why)] if why.contains("make room"), "{heard:?}");

    shared.lock().unwrap().capacity = 1 << 30;
    settle(NODE, &data, &mut promises).unwrap();
    unmount(session, at.path());
}

#[test]
#[cfg_attr(not(feature = "system-tests"), ignore = "needs FUSE: tests/run --system")]
fn an_io_error_is_fatal_and_a_restart_heals() {
    let at = tempfile::tempdir().unwrap();
    let shared = Arc::new(Mutex::new(Disk::default()));
    let session = mount(&shared, at.path());
    let data = at.path().join("data");
    let mut promises = Promises::default();
    for seed in 0..4 {
        let mut worker = Worker::start(&data, seed, u64::MAX, 0);
        while let Some(said) = worker.next() {
            promises.hear(&said).unwrap();
            if said == Said::Acknowledged(promises.acknowledged.unwrap_or(0)) {
                shared.lock().unwrap().fails = true;
            }
        }
        assert_eq!(worker.wait(), Some(FATAL));
        shared.lock().unwrap().fails = false;
        settle(NODE, &data, &mut promises).unwrap();
    }
    unmount(session, at.path());
}
