//! The data folder of a node. It is only read; the caller writes the new one, and sets this one aside.

use super::image::{self, Base};
use super::replay::{Replay, state_of};
use super::server::sealers;
use super::{Error, Result, Server, at, damaged, list, log, snapshot};
use license::{AccountId, AlertKind, Command, Member, RESTORED_IDS, Record, Retirement};
use pki::ca::{Authority, certificates_from_pem};
use serde::Deserialize;
use std::fs::{self, File, TryLockError};
use std::io::BufReader;
use std::path::Path;
use zeroize::Zeroizing;

/// The files that a conversion replaces, or that describe the former cluster. The others stay valid.
pub const FILES: [&str; 24] = [
    "addresses.json",
    "cluster-ca.key",
    "cluster-ca.pem",
    "conflict.json",
    "epoch.json",
    "failed-takeover.json",
    "halted",
    "incarnation.raise",
    "joined-with",
    "last-service",
    "node.json",
    "node.key",
    "node.pem",
    "raft",
    "redirects.json",
    "rejoining",
    "retired",
    "retired.key",
    "retired.pem",
    "sealing.key",
    "splits.json",
    "stopped",
    "store.made",
    "upgraded",
];

const NO_KEYS: &str = "a witness has no keys for the data";
const RETIRED: &str = "this node was retired";
const INCOMPLETE: &str = "this node had not received all data yet";

/// Whether licraft `37524fa` has written the folder. It kept the key of a node in a file of its own, and a retired node kept
/// its certificate. Every later version has key and certificate in one file.
#[must_use]
pub fn is_unversioned(dir: &Path) -> bool {
    let has = |name: &str| dir.join(name).exists();
    let only_certificate = || {
        let pem = fs::read(dir.join("node.pem")).map(Zeroizing::new);
        pem.ok().map(|pem| !pem.windows(11).any(|text| text == b"PRIVATE KEY"))
    };
    has("node.json")
        && match has("retired") {
            true => only_certificate() == Some(true),
            false => has("node.key") && only_certificate() != Some(false),
        }
}

#[derive(Deserialize)]
struct NodeFile {
    node_id: u64,
    witness: bool,
}

/// What a folder has.
pub enum Found {
    Data(Box<Data>),
    /// Nothing that a server could go on with, for this reason.
    Nothing(&'static str),
}

/// The data of a data node.
pub struct Data {
    pub server: Server,
    pub node_id: u64,
    /// The newest log entry in it.
    pub index: u64,
    /// Whether the next life must skip ids, because it is a copy that was put back.
    put_back: bool,
    /// Only for a folder of licraft `37524fa`, which stays locked while this exists.
    unversioned_lock: Option<File>,
}

/// Reads the unversioned folder `dir`. `scratch` is a folder that this may create and delete.
///
/// # Errors
/// When it is damaged, in use, or cannot be read.
pub fn read(dir: &Path, scratch: &Path) -> Result<Found> {
    let file = |name: &str| fs::read(dir.join(name)).map(Zeroizing::new).map_err(at(&dir.join(name)));
    let wrong = |name: &str, why: &dyn std::fmt::Display| damaged(format!("{}: {why}", dir.join(name).display()));
    let node: NodeFile = serde_json::from_slice(&file("node.json")?).map_err(|error| wrong("node.json", &error))?;
    if let Some(why) = obstacle(dir, node.witness) {
        return Ok(Found::Nothing(why));
    }
    let store = dir.join("raft");
    let lock = File::open(store.join("LOCK")).map_err(at(&store.join("LOCK")))?;
    lock.try_lock().map_err(|error| match error {
        TryLockError::WouldBlock => Error::InUse,
        TryLockError::Error(error) => at(&store)(error),
    })?;
    let (first_key, sealer) = sealers(&file("sealing.key")?)?;
    let certificates = certificates_from_pem(&file("cluster-ca.pem")?).map_err(|e| wrong("cluster-ca.pem", &e))?;
    let ca = Authority::from_parts(certificates.into_iter().next().unwrap_or_default(), file("cluster-ca.key")?);
    let ca = ca.map_err(|error| wrong("cluster-ca.key", &error))?;

    let (records, applied) = base(&store, scratch)?;
    let tail = log::read(&store.join("log"), applied)?;
    let mut replay = Replay::new(records, first_key);
    for (index, batch) in &tail.entries {
        batch.iter().try_for_each(|batch| replay.apply(*index, batch))?;
    }
    let server = Server::new(replay.records().collect(), sealer, ca)?;
    let index = tail.entries.keys().next_back().copied().or(applied).unwrap_or_default();
    Ok(found(dir, server, node.node_id, index, Some(lock)))
}

/// What a folder with versioned data has, whose log ends at `index`. A witness has no `server`.
#[must_use]
pub fn versioned(dir: &Path, server: Option<Server>, node_id: u64, index: u64) -> Found {
    match (obstacle(dir, server.is_none()), server) {
        (None, Some(server)) => found(dir, server, node_id, index, None),
        (why, _) => Found::Nothing(why.unwrap_or(NO_KEYS)),
    }
}

/// Why no server can go on with this folder, whatever its store has.
fn obstacle(dir: &Path, is_witness: bool) -> Option<&'static str> {
    let has = |name: &str| dir.join(name).exists();
    let reasons = [
        (is_witness, NO_KEYS),
        (has("retired"), RETIRED),
        (has("halted"), "this node had stopped, because its data differs from that of the others"),
        (has("rejoining") || !has("store.made") && !has("raft"), INCOMPLETE),
    ];
    reasons.into_iter().find_map(|(applies, why)| applies.then_some(why))
}

fn found(dir: &Path, server: Server, node_id: u64, index: u64, lock: Option<File>) -> Found {
    match server.state.member(node_id) {
        None => Found::Nothing(INCOMPLETE),
        Some(member) if member.is_retired() => Found::Nothing(RETIRED),
        Some(_) => {
            let put_back = ["incarnation.raise", "epoch.json"].iter().any(|name| dir.join(name).exists());
            Found::Data(Box::new(Data { server, node_id, index, put_back, unversioned_lock: lock }))
        }
    }
}

/// The image, or the newest snapshot if that has more. Without either, the log must have all entries.
fn base(store: &Path, scratch: &Path) -> Result<Base> {
    let mut base = unless_damaged(image::read(&store.join("image"), scratch))?.unwrap_or_default();
    for path in list(&store.join("snapshots"))?.iter().rev() {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let index = name.strip_suffix(".snap").and_then(|name| name.split('-').next()?.parse().ok());
        if index > base.1 {
            let (file, mut records) = (BufReader::new(File::open(path).map_err(at(path))?), Vec::new());
            if let Some(index) = unless_damaged(snapshot::read(file, |record| records.push(record)))? {
                base = (records, index);
            }
        }
    }
    Ok(base)
}

fn unless_damaged<T>(read: Result<T>) -> Result<Option<T>> {
    match read {
        Err(Error::Damaged(why)) => {
            tracing::warn!(why, "a part of the older data is damaged; the log must make up for it");
            Ok(None)
        }
        read => read.map(Some),
    }
}

impl Data {
    /// The names of the other data nodes. Each has a copy, and only one may go on.
    #[must_use]
    pub fn others(&self) -> Vec<String> {
        let others = self.server.state.members().filter(|member| member.node_id != self.node_id);
        others.filter(|member| !member.witness && !member.is_retired()).map(|member| member.name.clone()).collect()
    }

    /// Whether this node made the last change that it knows.
    #[must_use]
    pub fn was_active(&self) -> bool {
        self.server.state.meta().last_batch.1 == self.node_id
    }

    /// Makes `me` the only member, with the newest data format version. The virtual address
    /// stays, so that products go on.
    ///
    /// # Errors
    /// When the state refuses it.
    pub fn go_on_alone(&mut self, me: &Member) -> Result<()> {
        use AlertKind::{ClusterDegraded, DiskSpace, WitnessLost};
        // Skipping IDs also frees the seats, so the node that has made the last change does without it.
        let may_lack_ids = self.put_back || !self.others().is_empty() && !self.was_active();
        let (now, server) = (self.server.state.now(), &mut self.server);
        server.state = state_of(server.state.records().filter_map(|(_, record)| match record {
            Record::Member(old) if old.node_id == me.node_id => {
                Some(Record::Member(Member { joined: old.joined, ..me.clone() }))
            }
            Record::Member(other) if !other.is_retired() => {
                Some(Record::Member(Member { retired: Some(Retirement { at: now, by: "upgrade".into() }), ..other }))
            }
            Record::Alert(alert) if matches!(alert.key.kind, ClusterDegraded | WitnessLost | DiskSpace) => None,
            record => Some(record),
        }));
        license::former::convert(&mut server.state);
        if may_lack_ids {
            server.apply(Command::SkipIds { ids: RESTORED_IDS })?;
        }
        // A new life drops the requests that are on their way to central. Those of `37524fa` are useless anyway.
        if may_lack_ids || self.unversioned_lock.is_some() {
            server.apply(Command::RaiseIncarnation)?;
        }
        if self.unversioned_lock.is_none() {
            return Ok(());
        }
        // An outstanding request is sent as soon as central answers.
        let accounts = server.state.accounts().filter(|account| account.next_keys.is_some());
        let accounts: Vec<AccountId> = accounts.map(|account| account.id).collect();
        accounts.into_iter().try_for_each(|account| server.apply(Command::BeginSync { account }))
    }
}
