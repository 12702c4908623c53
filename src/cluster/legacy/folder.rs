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

/// All that a node of that program kept in its folder, except the data that it had set aside.
pub const FILES: [&str; 18] = [
    "addresses.json",
    "cluster-ca.key",
    "cluster-ca.pem",
    "conflict.json",
    "epoch.json",
    "halted",
    "incarnation.raise",
    "node.json",
    "node.key",
    "node.pem",
    "raft",
    "rejoining",
    "retired",
    "retired.key",
    "retired.pem",
    "sealing.key",
    "stopped",
    "store.made",
];

/// Whether that program has written the folder. It kept the key of a node in a file of its own, and a retired node kept
/// its certificate. Every later version has key and certificate in one file.
#[must_use]
pub fn is_older(dir: &Path) -> bool {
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

/// The data of a data node. The folder is locked while this exists.
pub struct Data {
    pub server: Server,
    pub node_id: u64,
    /// The newest log entry in it.
    pub index: u64,
    /// Whether the next life must skip ids, because it is a copy that was put back.
    put_back: bool,
    _lock: File,
}

/// Reads the folder `dir`. `scratch` is a folder that this may create and delete.
///
/// # Errors
/// When it is damaged, in use, or cannot be read.
pub fn read(dir: &Path, scratch: &Path) -> Result<Found> {
    let file = |name: &str| fs::read(dir.join(name)).map(Zeroizing::new).map_err(at(&dir.join(name)));
    let wrong = |name: &str, why: &dyn std::fmt::Display| damaged(format!("{}: {why}", dir.join(name).display()));
    let node: NodeFile = serde_json::from_slice(&file("node.json")?).map_err(|error| wrong("node.json", &error))?;
    let has = |name: &str| dir.join(name).exists();
    for (applies, why) in [
        (node.witness, "a witness has no keys for the data"),
        (has("retired"), "this node was retired"),
        (has("halted"), "this node had stopped, because its data differs from that of the others"),
        (has("rejoining") || !has("store.made") && !has("raft"), "this node had not received all data yet"),
    ] {
        if applies {
            return Ok(Found::Nothing(why));
        }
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
    match server.state.member(node.node_id) {
        None => return Ok(Found::Nothing("this node had not received all data yet")),
        Some(member) if member.is_retired() => return Ok(Found::Nothing("this node was retired")),
        Some(_) => {}
    }
    let index = tail.entries.keys().next_back().copied().or(applied).unwrap_or_default();
    let put_back = has("incarnation.raise") || has("epoch.json");
    Ok(Found::Data(Box::new(Data { server, node_id: node.node_id, index, put_back, _lock: lock })))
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

    /// Makes `me` the only member, in a new life of the server. The virtual address stays, so that products go on.
    ///
    /// # Errors
    /// When the state refuses it.
    pub fn go_on_alone(&mut self, me: &Member) -> Result<()> {
        use AlertKind::{ClusterDegraded, DiskSpace, WitnessLost};
        let may_lack_ids = self.put_back || !self.others().is_empty();
        let (now, server) = (self.server.state.now(), &mut self.server);
        server.state = state_of(server.state.records().filter_map(|(_, record)| match record {
            Record::Member(old) if old.node_id == me.node_id => {
                Some(Record::Member(Member { joined: old.joined, ..me.clone() }))
            }
            Record::Member(other) => {
                Some(Record::Member(Member { retired: Some(Retirement { at: now, by: "upgrade".into() }), ..other }))
            }
            Record::Alert(alert) if matches!(alert.key.kind, ClusterDegraded | WitnessLost | DiskSpace) => None,
            record => Some(record),
        }));
        if may_lack_ids {
            server.apply(Command::SkipIds { ids: RESTORED_IDS })?;
        }
        server.apply(Command::RaiseIncarnation)?;
        // An outstanding request is sent as soon as central answers.
        let accounts = server.state.accounts().filter(|account| account.next_keys.is_some());
        let accounts: Vec<AccountId> = accounts.map(|account| account.id).collect();
        accounts.into_iter().try_for_each(|account| server.apply(Command::BeginSync { account }))
    }
}
