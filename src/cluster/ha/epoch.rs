//! The epochs of the cluster: the epoch of this node, how it changes, and what happens when this node
//! meets a node of another epoch.
//!
//! Within an epoch, Raft keeps the replicas equal. When an operator promotes a node without a quorum, this node starts
//! a new epoch and continues alone. A node that comes back from the old epoch then gives way to it.

use crate::identity::set_aside::{self, FOLDER, Keep, STORE, keep};
use crate::identity::{IdentityError, NodeFile, NodeIdentity, read_whole, remove_leftover, write_whole};
use crate::observation::finding::{Finding, Reporter};
use anyhow::{Context, Result};
use license::{Command, EventValues, Millis, RESTORED_IDS, Severity, Text, UPKEEP};
use parking_lot::Mutex;
use pki::random;
use raft::{Branch, Meeting, Pace, Replica, Role, Split};
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use store::{Epoch, OpenImage, Store};

/// This file in the data directory describes a change of epoch that has been decided but not completed.
const CHANGE: &str = "epoch.json";
/// This file names the other node of a conflict.
const CONFLICT: &str = "conflict.json";
/// This file exists while the node has lost its store and learns all data again.
const REJOINING: &str = "rejoining";
/// This file lists the epochs in which this machine was a member. It is in the folder of the set-aside data, because it
/// must stay when the data changes.
const PAST: &str = "epochs.json";
/// This file exists when a new life must start, and contains the reason.
const LIFE: &str = "incarnation.raise";
/// This file lists the starts of this epoch and of the earlier ones.
const SPLITS: &str = "splits.json";
/// The highest number of stored starts. A node that missed more promotions gives way without a conflict.
const MOST_SPLITS: usize = 16;
/// As [`Change::at`], it stands for the time of the last command in the log. Any later change of another node is then a
/// split-brain.
pub(crate) const NO_LOSS: Millis = Millis(0);
/// So many copies of redundant set-aside data are kept.
const MOST_REDUNDANT: usize = 2;
/// The wait after a command has failed.
const RETRY: Duration = Duration::from_secs(1);

/// What a node does with its data when it changes to another epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum How {
    /// Keeps it as the only voter, and sets a copy aside.
    Alone,
    /// Keeps it as the only voter, without a copy.
    Kept,
    /// Sets it aside, and copies the data of the others.
    FromOthers,
}

/// A change of epoch. After its file is written, it will be completed, at the latest at the next start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub how: How,
    pub epoch_counter: u64,
    /// Random 128 bits as hex.
    pub epoch_id: String,
    /// The name of the set-aside data. With [`How::Alone`], it is empty if no copy is needed.
    pub aside: String,
    /// The reason, for people.
    pub why: String,
    /// The operator has given up what other nodes have changed until this time. See `NO_LOSS`.
    pub at: Millis,
    /// The number of ids that other nodes may have assigned after the split.
    pub skip_ids: u64,
    /// The starts of the earlier epochs.
    pub splits: Vec<Split>,
    /// The kind of the set-aside data. `None` in a file of release 0.5.0 or earlier.
    #[serde(default)]
    pub aside_kind: Option<set_aside::Kind>,
    /// Whether an operator has asked for the change. `None` in a file of release 0.5.0 or earlier.
    #[serde(default)]
    pub is_planned: Option<bool>,
}

impl Change {
    /// A change to a new epoch after `counter`, in which this node keeps its data.
    pub(crate) fn after(counter: u64, how: How, aside: String, why: String) -> Self {
        Self {
            how,
            epoch_counter: counter + 1,
            epoch_id: hex::encode(random::bytes::<16>()),
            aside,
            why,
            at: Millis(0),
            skip_ids: 0,
            splits: Vec::new(),
            aside_kind: Some(set_aside::Kind::Other),
            is_planned: Some(true),
        }
    }

    /// A change to the epoch of another node.
    pub(crate) fn to(other: &Branch, aside: String, why: String) -> Self {
        Self {
            epoch_counter: other.epoch.counter,
            epoch_id: format!("{:032x}", other.epoch.id),
            splits: other.splits.clone(),
            is_planned: Some(false),
            ..Self::after(0, How::FromOthers, aside, why)
        }
    }

    /// Decides the change. From now on, the node runs only in the new epoch.
    pub fn begin(&self, data_dir: &Path) -> Result<(), IdentityError> {
        write_whole(data_dir, CHANGE, self)
    }

    /// Completes the change. After a crash, it can run again and does the rest.
    async fn carry_out(&self, data_dir: &Path, image: &mut OpenImage) -> Result<()> {
        if !self.aside.is_empty() {
            // Only closed files can be set aside.
            *image = OpenImage::default();
        }
        let mut file = NodeFile::load(data_dir)?;
        let mut splits = self.splits.clone();
        match self.how {
            How::Alone => {
                if !self.aside.is_empty() {
                    set_aside(data_dir, self, Keep::Copy).await?;
                }
                let (index, last_command) = go_on_alone(data_dir, &file, image).await?;
                let at = if self.at == NO_LOSS { last_command } else { self.at };
                splits.push(Split { counter: self.epoch_counter, index, at: Some(at) });
            }
            How::Kept => {
                let (index, _) = go_on_alone(data_dir, &file, image).await?;
                splits.push(Split { counter: self.epoch_counter, index, at: None });
            }
            How::FromOthers => {
                set_aside(data_dir, self, Keep::Move).await?;
                NodeIdentity::forget_store(data_dir)?;
                write_whole(data_dir, REJOINING, &self.why)?;
            }
        }
        if self.how != How::FromOthers {
            let life = Life { why: self.why.clone(), skip_ids: self.skip_ids, is_planned: self.is_planned };
            write_whole(data_dir, LIFE, &life)?;
        }
        let older = splits.len().saturating_sub(MOST_SPLITS);
        write_whole(data_dir, SPLITS, &splits[older..].to_vec())?;
        debug_assert!(file.epoch_counter <= self.epoch_counter, "epochs never go back");
        file.epoch_counter = self.epoch_counter;
        file.epoch_id.clone_from(&self.epoch_id);
        file.save(data_dir)?;
        remove_leftover(&data_dir.join(CONFLICT))?;
        remove_leftover(&data_dir.join(CHANGE))?;
        Ok(std::fs::File::open(data_dir)?.sync_all()?)
    }
}

/// Makes this node the only voter. Returns the last log entry before this, and the time of the last command.
async fn go_on_alone(data_dir: &Path, file: &NodeFile, image: &mut OpenImage) -> Result<(u64, Millis)> {
    let store = data_dir.join(STORE);
    let alone = Store::split_off(&store, image, file.node_id);
    let last = alone.await.context("making this node the only voter")?;
    // There is no other node to copy from.
    remove_leftover(&data_dir.join(REJOINING))?;
    Ok(last)
}

/// The starts of this node's epoch and of the earlier ones.
pub(crate) fn splits(data_dir: &Path) -> Result<Vec<Split>, IdentityError> {
    Ok(read_whole(&data_dir.join(SPLITS))?.unwrap_or_default())
}

async fn set_aside(data_dir: &Path, change: &Change, store: Keep) -> Result<()> {
    let (data_dir, change) = (data_dir.to_owned(), change.clone());
    // Do not set the file of the decision aside. If it were restored with the data, the change would run again.
    let kept = tokio::task::spawn_blocking(move || {
        keep(&data_dir, &change.aside, &change.why, change.aside_kind, store, &[CHANGE, backup::LocalCopies::DIRECTORY])
    });
    kept.await?.context("setting the data aside")
}

/// Completes a change of epoch, if one was decided. No part of the node may run.
///
/// # Errors
/// When it cannot be completed. The next start tries again.
pub(crate) async fn finish(data_dir: &Path, image: &mut OpenImage) -> Result<()> {
    let path = data_dir.join(CHANGE);
    let Some(change) = read_whole::<Change>(&path)? else { return Ok(()) };
    tracing::warn!(epoch = change.epoch_counter, why = change.why, "changing to another epoch");
    change.carry_out(data_dir, image).await.with_context(|| format!("going to epoch {}", change.epoch_counter))
}

/// Another node that has served at the same time. Neither node knows what the other has granted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conflict {
    pub node_id: u64,
    /// The other node's name.
    pub name: String,
    /// Its epoch.
    pub counter: u64,
    /// Whether this node stops serving until the conflict is resolved.
    pub yields: bool,
}

impl Conflict {
    pub(crate) fn load(data_dir: &Path) -> Result<Option<Self>, IdentityError> {
        read_whole(&data_dir.join(CONFLICT))
    }
}

/// Looks for members in other epochs, and does what [`Replica::meetings`] decides.
pub async fn watch(data_dir: &Path, replica: &Replica, conflict: &Mutex<Option<Conflict>>, reporter: Reporter) {
    let mut changes = replica.changes(Pace::Normal);
    loop {
        for (name, other, meeting) in replica.meetings() {
            match meeting {
                Meeting::GoOn => {}
                Meeting::GiveWay => {
                    replica.guard().bar();
                    reporter.report(Finding::Above(name, other));
                    return;
                }
                Meeting::Conflict { yields } => {
                    let found = Conflict { node_id: other.node, name, counter: other.epoch.counter, yields };
                    note_conflict(data_dir, replica, conflict, found);
                }
            }
        }
        changes.next().await;
    }
}

fn note_conflict(data_dir: &Path, replica: &Replica, known: &Mutex<Option<Conflict>>, found: Conflict) {
    if found.yields {
        replica.guard().bar();
    }
    if known.lock().as_ref() == Some(&found) {
        return;
    }
    tracing::error!(
        other = found.name,
        yields = found.yields,
        "both nodes have served separately; `licraft ha resolve --keep NODE` ends it"
    );
    // Without this file, a restarted node would serve for a moment, until the two nodes meet again.
    if let Err(error) = write_whole(data_dir, CONFLICT, &found) {
        tracing::error!(%error, "the conflict could not be stored, and will not be known after a restart");
    }
    *known.lock() = Some(found);
}

/// An epoch in which this machine was a member, and its id there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Past {
    cluster_id: String,
    node_id: u64,
    epoch_counter: u64,
    epoch_id: String,
}

impl Past {
    fn of(file: &NodeFile) -> Self {
        let NodeFile { cluster_id, node_id, epoch_counter, epoch_id, .. } = file.clone();
        Self { cluster_id, node_id, epoch_counter, epoch_id }
    }
}

/// Records that this node becomes a member in its epoch.
pub(crate) fn note_epoch(data_dir: &Path, file: &NodeFile) -> Result<()> {
    let folder = data_dir.join(FOLDER);
    let mut all: Vec<Past> = read_whole(&folder.join(PAST))?.unwrap_or_default();
    let now = Past::of(file);
    if !all.contains(&now) {
        std::fs::create_dir_all(&folder)?;
        all.push(now);
        write_whole(&folder, PAST, &all)?;
    }
    Ok(())
}

/// Whether this node was already a member in `epoch`. Then it may not join it again without its data, because it has
/// voted and acknowledged entries there.
pub(crate) fn was_in(data_dir: &Path, file: &NodeFile, epoch: Epoch) -> Result<bool, IdentityError> {
    let all: Vec<Past> = read_whole(&data_dir.join(FOLDER).join(PAST))?.unwrap_or_default();
    let there = Past { epoch_counter: epoch.counter, epoch_id: format!("{:032x}", epoch.id), ..Past::of(file) };
    Ok(all.contains(&there))
}

/// Whether this member has lost its store and learns all data again.
pub(crate) fn rejoining(data_dir: &Path) -> bool {
    data_dir.join(REJOINING).exists()
}

/// Ends `rejoining` when the node votes again.
pub async fn rejoined(data_dir: &Path, replica: &Replica) {
    if replica.until_votes().await.is_err() {
        return;
    }
    if let Err(error) = remove_leftover(&data_dir.join(REJOINING)) {
        tracing::warn!(%error, "after a restart this node waits for a leader before it starts an election");
    }
    let data_dir = data_dir.to_owned();
    let deleting = tokio::task::spawn_blocking(move || set_aside::delete_redundant(&data_dir, MOST_REDUNDANT));
    if let Err(error) = deleting.await.unwrap_or_else(|error| Err(error.into())) {
        tracing::warn!(%error, "old set-aside data stays; delete it with `licraft ha set-aside delete NAME`");
    }
}

/// A new life, which starts when this node serves next.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Life {
    pub(crate) why: String,
    skip_ids: u64,
    #[serde(default)]
    is_planned: Option<bool>,
}

impl Life {
    /// The life that must start, if any. [`conclude`] reports a file that cannot be read.
    pub fn load(data_dir: &Path) -> Option<Self> {
        read_whole(&data_dir.join(LIFE)).ok().flatten()
    }

    /// Whether an operator has asked for it. Releases up to 0.5.0 stored that only in the reason.
    pub(crate) fn is_planned(&self) -> bool {
        self.is_planned.unwrap_or_else(|| !self.why.ends_with("and became active without a quorum"))
    }
}

/// Raises the incarnation as soon as this node serves, so that central does not accept a copy of this server as the
/// same one. First it skips `skip_ids` ids, which another part of the cluster may have assigned.
pub fn begin_life(data_dir: &Path, why: &str, skip_ids: u64) -> Result<(), IdentityError> {
    write_whole(data_dir, LIFE, &Life { why: why.to_owned(), skip_ids, is_planned: Some(true) })
}

/// Starts the new life that [`begin_life`] has recorded. Products receive no answers before `ready` is true.
pub async fn conclude(data_dir: &Path, replica: &Replica, ready: &AtomicBool) {
    let life = read_whole::<Life>(&data_dir.join(LIFE)).unwrap_or_else(|error| {
        tracing::error!(%error, "the reason for a higher incarnation of this node is not known");
        Some(Life { why: "a change of epoch".into(), skip_ids: 2 * RESTORED_IDS, is_planned: None })
    });
    let Some(Life { why, skip_ids, .. }) = life else {
        ready.store(true, Ordering::Release);
        return;
    };
    let (skip, raise) = (random::u128(), random::u128());
    let ledger = replica.ledger();
    while replica.roles().wait_for(|role| role.role == Role::Active).await.is_ok() {
        let begun = async {
            if skip_ids > 0 {
                ledger.propose(skip, UPKEEP, Command::SkipIds { ids: skip_ids }).await?;
            }
            ledger.propose(raise, UPKEEP, Command::RaiseIncarnation).await
        };
        match begun.await {
            Ok(_) => {
                ready.store(true, Ordering::Release);
                crate::commands::record_event(
                    &*ledger,
                    Severity::Major,
                    EventValues::Promoted { diagnosis: Text::new(why) },
                )
                .await;
                if let Err(error) = remove_leftover(&data_dir.join(LIFE)) {
                    tracing::warn!(%error, "the incarnation will be raised again at the next start");
                }
                return;
            }
            Err(error) => tracing::warn!(%error, "the incarnation is not raised yet"),
        }
        tokio::time::sleep(RETRY).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::set_aside::list;
    use fixtures::json_files::readable;
    use license::Retirement;
    use std::fs;
    use store::store_of_voters;

    fn node() -> NodeFile {
        NodeFile {
            node_id: 2,
            name: "b".into(),
            witness: false,
            cluster_id: "c".into(),
            epoch_counter: 4,
            epoch_id: format!("{:032x}", 9),
            heartbeat_ms: 50,
            election_min_ms: 150,
            election_max_ms: 300,
        }
    }

    /// The epoch of another node, later than that of [`node`].
    const LATER: Epoch = Epoch { counter: 5, id: 7 };
    const SPLIT: Split = Split { counter: 5, index: 9, at: Some(Millis(3)) };

    fn later() -> Branch {
        Branch {
            node: 1,
            epoch: LATER,
            splits: vec![SPLIT],
            last: 12,
            changed: Millis(4),
            backing: raft::Backing::OneNode,
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_change_of_epoch_is_completed_after_a_crash_at_any_point() {
        for crash in 0..5 {
            let dir = tempfile::tempdir().unwrap();
            let data = dir.path();
            node().save(data).unwrap();
            fs::create_dir(data.join(STORE)).unwrap();
            fs::write(data.join(STORE).join("log"), "old").unwrap();
            fs::write(data.join("store.made"), "").unwrap();
            let change = Change::to(&later(), "then".into(), "why".into());
            change.begin(data).unwrap();
            if crash > 0 {
                keep(data, "then", "why", None, Keep::Move, &[CHANGE]).unwrap();
            }
            if crash > 1 {
                NodeIdentity::forget_store(data).unwrap();
            }
            if crash > 2 {
                write_whole(data, REJOINING, &"why").unwrap();
            }
            if crash > 3 {
                NodeFile { epoch_counter: 5, epoch_id: change.epoch_id.clone(), ..node() }.save(data).unwrap();
            }
            finish(data, &mut OpenImage::default()).await.unwrap();
            finish(data, &mut OpenImage::default()).await.unwrap();
            let now = NodeFile::load(data).unwrap();
            assert_eq!((now.epoch_counter, now.epoch_id), (LATER.counter, format!("{:032x}", LATER.id)));
            assert!(rejoining(data) && Life::load(data).is_none());
            assert_eq!(splits(data).unwrap(), [SPLIT]);
            assert!(!data.join(STORE).exists() && !data.join("store.made").exists() && !data.join(CHANGE).exists());
            let [kept] = list(data).unwrap().try_into().unwrap();
            assert_eq!((kept.epoch, kept.why.as_str()), (4, "why"), "crash {crash}");
            let kept = data.join(FOLDER).join("then");
            assert_eq!(fs::read_to_string(kept.join(STORE).join("log")).unwrap(), "old");
            assert!(!kept.join(CHANGE).exists(), "if it were restored, the change would run again");
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn the_kept_node_ends_the_conflict_and_raises_the_incarnation() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path();
        node().save(data).unwrap();
        store_of_voters(&data.join(STORE), &[1, 2]).await;
        write_whole(data, REJOINING, &"why").unwrap();
        write_whole(data, CONFLICT, &Conflict { node_id: 1, name: "a".into(), counter: 4, yields: true }).unwrap();
        Change::after(4, How::Kept, "then".into(), "b was kept".into()).begin(data).unwrap();
        finish(data, &mut OpenImage::default()).await.unwrap();
        let now = NodeFile::load(data).unwrap();
        assert!(now.epoch_counter == 5 && now.epoch_id != node().epoch_id && now.epoch_id.len() == 32);
        assert_eq!(Conflict::load(data).unwrap(), None);
        assert!(!rejoining(data), "it would wait for a leader forever");
        assert_eq!(Life::load(data).unwrap().why, "b was kept");
        assert_eq!(splits(data).unwrap(), [Split { counter: 5, index: 0, at: None }]);
        assert_eq!(list(data).unwrap(), []);
    }

    #[test]
    fn the_files_of_the_first_version_can_be_read() {
        readable::<Change>(
            r#"{"how":"from-others","epoch_counter":5,"epoch_id":"07","aside":"then","why":"why","at":3,"skip_ids":7,
            "splits":[{"counter":5,"index":9,"at":3}]}"#,
        );
        readable::<Vec<Split>>(r#"[{"counter":5,"index":9,"at":null}]"#);
        readable::<Conflict>(r#"{"node_id":1,"name":"a","counter":4,"yields":true}"#);
        readable::<Vec<Past>>(r#"[{"cluster_id":"c0ffee","node_id":2,"epoch_counter":4,"epoch_id":"09"}]"#);
        readable::<Life>(r#"{"why":"why","skip_ids":7}"#);
        readable::<Retirement>(r#"{"at":3,"by":"ann"}"#);
    }

    #[test]
    fn only_a_life_of_an_older_release_is_judged_by_its_reason() {
        let automatic =
            Life { why: "a lost b and became active without a quorum".into(), skip_ids: 0, is_planned: None };
        let planned = Life { why: "a was promoted without a quorum".into(), skip_ids: 0, is_planned: None };
        assert!(!automatic.is_planned() && planned.is_planned());
        assert!(!Life { is_planned: Some(false), ..planned }.is_planned());
    }

    #[test]
    fn an_epoch_is_recognised_only_with_the_same_id() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path();
        let epoch = Epoch { counter: 4, id: 9 };
        assert!(!was_in(data, &node(), epoch).unwrap());
        note_epoch(data, &node()).unwrap();
        note_epoch(data, &node()).unwrap();
        assert!(was_in(data, &node(), epoch).unwrap() && !was_in(data, &node(), LATER).unwrap());
        assert!(!was_in(data, &NodeFile { node_id: 3, ..node() }, epoch).unwrap(), "provisioned again");
        // This file is not a part of the set-aside data.
        assert_eq!(list(data).unwrap(), []);
    }
}
