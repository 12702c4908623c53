//! The identity of this node: the files next to the store that make it a member of one cluster.

pub mod certificate;
pub mod fresh;
pub mod join_key;
pub mod own_certificate;
pub mod set_aside;

use arc_swap::ArcSwap;
use config::NodeRole;
use pki::PkiError;
use pki::ca;
use pki::ca::Authority;
use pki::seal::{Sealer, write_secret};
use pki::tls::Identity as TlsIdentity;
use raft::Timings;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use store::{Epoch, Store, StoreError};
use zeroize::Zeroizing;

/// Certificates of nodes are valid for 90 days. The node renews them itself.
pub const NODE_CERTIFICATE_DAYS: u64 = 90;
/// The cluster CA is valid for 20 years. It is replaced earlier, when keys are replaced or nodes are paired again.
pub const CLUSTER_CA_DAYS: u64 = 20 * 365;

pub(crate) const NODE_FILE: &str = "node.json";
const SEALING_KEY: &str = "sealing.key";
const CA_CERT: &str = "cluster-ca.pem";
const CA_KEY: &str = "cluster-ca.key";
/// This node's key and its certificate, which are replaced together.
const NODE_KEY: &str = "node.pem";
/// The certificate for the pages of a retired node.
const PAGE_CERT: &str = "retired.pem";
const PAGE_KEY: &str = "retired.key";
const PAGE_PASSWORDS: &str = "page-passwords.json";
/// This file exists after `ha stop`.
pub const STOPPED: &str = "stopped";
/// This file exists if this node has had a store.
const STORE_MADE: &str = "store.made";

/// The data of a node in its cluster. It stays the same until the node is provisioned again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeFile {
    pub node_id: u64,
    pub name: String,
    pub witness: bool,
    /// 128 random bits as hex, created by `init`.
    pub cluster_id: String,
    pub epoch_counter: u64,
    /// 128 random bits as hex.
    pub epoch_id: String,
    /// The timing of Raft. All nodes have the values of the first one.
    pub heartbeat_ms: u64,
    pub election_min_ms: u64,
    pub election_max_ms: u64,
}

/// The CA of the cluster, with the data that this node has.
pub struct ClusterCa {
    /// DER.
    pub certificate: Vec<u8>,
    /// Its key, certified by the earlier CA, for clients that know only that one. Then the same for that CA, and so on.
    pub bridges: Vec<Vec<u8>>,
    /// Only on data nodes.
    pub authority: Option<Arc<Authority>>,
}

/// The whole identity of a node, from its data directory.
pub struct NodeIdentity {
    pub file: NodeFile,
    /// It can change while the node runs.
    pub ca: ArcSwap<ClusterCa>,
    /// Only on data nodes.
    pub sealer: Option<Sealer>,
    /// It is renewed while the node runs.
    pub tls: ArcSwap<TlsIdentity>,
}

/// Why the identity cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error("{what} {path}: {source}", path = path.display())]
    Io { what: &'static str, path: PathBuf, source: std::io::Error },
    #[error("{path} is damaged ({why}); restore it from a backup, or provision this node again", path = path.display())]
    Damaged { path: PathBuf, why: String },
    #[error(
        "the data of this node is missing: {path}. A node without its old data must not use its old ID. Restore \
         {path}, or provision this node again",
        path = path.display()
    )]
    StoreGone { path: PathBuf },
    #[error("a newer version of licraft has written {path}; use the newer version on this node", path = path.display())]
    Newer { path: PathBuf },
    #[error(transparent)]
    Pki(#[from] PkiError),
}

/// Whether `data_dir` belongs to a cluster. If not, the node is uninitialised. A directory that cannot be examined may
/// have data, so it counts as initialised, and loading the identity reports the error.
#[must_use]
pub fn exists(data_dir: &Path) -> bool {
    may_exist(&data_dir.join(NODE_FILE))
}

/// Unlike [`Path::exists`], this does not mistake a missing permission or a disk error for a missing file.
fn may_exist(path: &Path) -> bool {
    !matches!(path.try_exists(), Ok(false))
}

/// Whether `data_dir` has all keys that a node needs to start.
pub(crate) fn has_keys(data_dir: &Path) -> bool {
    data_dir.join(NODE_KEY).exists()
}

/// Deletes the keys that only members may have: the sealing key and the key of the cluster CA.
///
/// # Errors
/// When a key cannot be deleted.
pub fn forget_keys(data_dir: &Path) -> Result<(), IdentityError> {
    for name in [SEALING_KEY, CA_KEY, NODE_KEY] {
        remove_leftover(&data_dir.join(name))?;
    }
    // They contain the keys too.
    let deleted = backup::LocalCopies::of(data_dir).delete();
    deleted.map_err(|source| IdentityError::Io {
        what: "deleting the copies in",
        path: data_dir.to_owned(),
        source,
    })?;
    let synced = std::fs::File::open(data_dir).and_then(|dir| dir.sync_all());
    synced.map_err(|source| IdentityError::Io { what: "syncing", path: data_dir.to_owned(), source })
}

/// Stores the certificate and the key for the pages of a retired node.
///
/// # Errors
/// When it cannot be written.
pub fn keep_page_key(data_dir: &Path, tls: &TlsIdentity) -> Result<(), IdentityError> {
    for name in [PAGE_CERT, PAGE_KEY] {
        remove_leftover(&data_dir.join(name))?;
    }
    write_secret(&data_dir.join(PAGE_KEY), &tls.key_pkcs8)?;
    let chain = tls.chain.iter().map(Vec::as_slice);
    Ok(write_secret(&data_dir.join(PAGE_CERT), ca::certificates_pem(chain).as_bytes())?)
}

/// Stores the password hashes for the sign-in to the pages of a retired node.
///
/// # Errors
/// When they cannot be written.
pub fn keep_passwords(data_dir: &Path, hashes: &BTreeMap<String, String>) -> Result<(), IdentityError> {
    remove_leftover(&data_dir.join(PAGE_PASSWORDS))?;
    let json = serde_json::to_vec(hashes).expect("strings always serialise");
    Ok(write_secret(&data_dir.join(PAGE_PASSWORDS), &json)?)
}

/// The password hashes from [`keep_passwords`], by name.
///
/// # Errors
/// When it is missing or damaged.
pub fn passwords(data_dir: &Path) -> Result<BTreeMap<String, String>, IdentityError> {
    let path = data_dir.join(PAGE_PASSWORDS);
    serde_json::from_slice(&read(&path)?).map_err(|e| IdentityError::Damaged { path, why: e.to_string() })
}

/// The certificate from [`keep_page_key`].
///
/// # Errors
/// When it is missing or damaged.
pub fn page_key(data_dir: &Path) -> Result<TlsIdentity, IdentityError> {
    let chain = ca::certificates_from_pem(&read(&data_dir.join(PAGE_CERT))?)?;
    Ok(TlsIdentity { chain, key_pkcs8: Zeroizing::new(read(&data_dir.join(PAGE_KEY))?) })
}

impl NodeFile {
    #[must_use]
    pub fn role(&self) -> NodeRole {
        if self.witness { NodeRole::Witness } else { NodeRole::Data }
    }

    /// # Errors
    /// When its id is not a hexadecimal number.
    pub fn epoch(&self) -> Result<Epoch, std::num::ParseIntError> {
        Ok(Epoch { counter: self.epoch_counter, id: u128::from_str_radix(&self.epoch_id, 16)? })
    }

    #[must_use]
    pub fn timings(&self) -> Timings {
        Timings {
            heartbeat_ms: self.heartbeat_ms,
            election_min_ms: self.election_min_ms,
            election_max_ms: self.election_max_ms,
        }
    }

    /// Reads the data of a node, which may be retired.
    ///
    /// # Errors
    /// When the file is missing or damaged.
    pub fn load(data_dir: &Path) -> Result<Self, IdentityError> {
        let path = data_dir.join(NODE_FILE);
        let read = serde_json::from_slice(&read(&path)?);
        read.map_err(|error| unreadable(data_dir, NODE_FILE, error))
    }

    /// Writes the data of a node atomically, and syncs it to disk.
    ///
    /// # Errors
    /// When the file cannot be written. Then the old one is unchanged.
    pub fn save(&self, data_dir: &Path) -> Result<(), IdentityError> {
        write_whole(data_dir, NODE_FILE, self)
    }
}

impl ClusterCa {
    fn pem(&self) -> String {
        ca::certificates_pem(std::iter::once(&self.certificate).chain(&self.bridges).map(Vec::as_slice))
    }

    /// The chain from a certificate of this CA to each CA that others may trust. The certificate of this CA comes last:
    /// OpenSSL uses the first one that fits, and a client that trusts an older CA needs the bridges.
    #[must_use]
    pub fn chain(&self) -> Vec<Vec<u8>> {
        self.bridges.iter().chain([&self.certificate]).cloned().collect()
    }
}

impl NodeIdentity {
    /// The authority that certifies nodes and administrators. `None` on a witness.
    #[must_use]
    pub fn authority(&self) -> Option<Arc<Authority>> {
        self.ca.load().authority.clone()
    }

    /// The certificate that this node sends to others, with its chain.
    #[must_use]
    pub fn shown(&self) -> TlsIdentity {
        let (tls, ca) = (self.tls.load(), self.ca.load());
        let chain = tls.chain.iter().take(1).chain(&ca.bridges).cloned().collect();
        TlsIdentity { chain, key_pkcs8: tls.key_pkcs8.clone() }
    }

    /// Replaces the CA of the cluster.
    ///
    /// # Errors
    /// When it cannot be written. A half-written change is repeated.
    pub(crate) fn replace_ca(&self, data_dir: &Path, ca: ClusterCa) -> Result<(), IdentityError> {
        // Write the certificate last, because it shows whether the node has the present CA.
        if let Some(authority) = &ca.authority {
            replace(data_dir, CA_KEY, authority.key_pkcs8())?;
        }
        replace(data_dir, CA_CERT, ca.pem().as_bytes())?;
        self.ca.store(Arc::new(ca));
        Ok(())
    }

    /// Replaces the certificate of this node. The new one may be for another key.
    ///
    /// # Errors
    /// When it cannot be written. Then the old one stays.
    pub(crate) fn replace_tls(&self, data_dir: &Path, tls: TlsIdentity) -> Result<(), IdentityError> {
        replace(data_dir, NODE_KEY, node_pem(&tls).as_bytes())?;
        self.tls.store(Arc::new(tls));
        Ok(())
    }

    /// The hash of the key by which the other nodes identify this one.
    ///
    /// # Errors
    /// When the certificate cannot be parsed.
    pub fn key_hash(&self) -> Result<[u8; 32], PkiError> {
        let tls = self.tls.load();
        Ok(ca::certificate_key(tls.chain.first().map_or(&[], Vec::as_slice))?.hash())
    }

    /// Reads the identity of an initialised node.
    ///
    /// # Errors
    /// When a file is missing or damaged.
    pub fn load(data_dir: &Path) -> Result<Self, IdentityError> {
        let file = NodeFile::load(data_dir)?;
        let mut ca = parse(data_dir, CA_CERT, ca::certificates_from_pem)?.into_iter();
        let (certificate, bridges) = (ca.next().unwrap_or_default(), ca.collect());
        let tls = parse(data_dir, NODE_KEY, |pem| {
            Ok(TlsIdentity { chain: ca::certificates_from_pem(pem)?, key_pkcs8: ca::key_from_pem(pem)? })
        })?;
        let (authority, sealer) = if file.witness {
            (None, None)
        } else {
            let authority =
                parse(data_dir, CA_KEY, |key| Authority::from_parts(certificate.clone(), key.to_vec().into()))?;
            let sealer = Sealer::load(&data_dir.join(SEALING_KEY));
            (Some(Arc::new(authority)), Some(sealer.map_err(|error| unusable(data_dir, SEALING_KEY, error))?))
        };
        let ca = ArcSwap::from_pointee(ClusterCa { certificate, bridges, authority });
        Ok(Self { file, ca, sealer, tls: ArcSwap::from_pointee(tls) })
    }

    /// Refuses to start a member that has lost its store. It could vote a second time in old terms, and would not know
    /// the entries that it has acknowledged.
    ///
    /// # Errors
    /// [`IdentityError::StoreGone`], or the reason why the store cannot be read.
    pub fn check_store(data_dir: &Path, store: &Path) -> Result<(), IdentityError> {
        if !may_exist(&data_dir.join(STORE_MADE)) || Store::exists(store) {
            return Ok(());
        }
        // A log that cannot be read is not lost, so the operator must not be told to provision the node again.
        let log = store.join("log");
        match std::fs::read_dir(&log) {
            Err(source) if source.kind() != std::io::ErrorKind::NotFound => {
                Err(IdentityError::Io { what: "reading", path: log, source })
            }
            _ => Err(IdentityError::StoreGone { path: store.to_owned() }),
        }
    }

    /// Records that the store exists, for [`Self::check_store`].
    ///
    /// # Errors
    /// When this cannot be recorded.
    pub fn note_store(data_dir: &Path) -> Result<(), IdentityError> {
        let path = data_dir.join(STORE_MADE);
        if path.exists() {
            return Ok(());
        }
        let written = std::fs::File::create(&path).and_then(|_| std::fs::File::open(data_dir)?.sync_all());
        written.map_err(|source| IdentityError::Io { what: "writing", path, source })
    }

    /// Reverts [`Self::note_store`], because the store was set aside and the node joins again without it.
    ///
    /// # Errors
    /// When the file cannot be deleted.
    pub fn forget_store(data_dir: &Path) -> Result<(), IdentityError> {
        remove_leftover(&data_dir.join(STORE_MADE))
    }

    /// Writes the identity of an uninitialised node. `node.json` is written last, and the node is uninitialised until
    /// it exists. So after a crash, the same command can run again.
    ///
    /// # Errors
    /// When a file cannot be written.
    pub fn create(&self, data_dir: &Path) -> Result<(), IdentityError> {
        for name in [STORE_MADE, SEALING_KEY, CA_CERT, CA_KEY, NODE_KEY] {
            remove_leftover(&data_dir.join(name))?;
        }
        if let Some(sealer) = &self.sealer {
            sealer.save(&data_dir.join(SEALING_KEY))?;
        }
        let ca = self.ca.load();
        if let Some(authority) = &ca.authority {
            write_secret(&data_dir.join(CA_KEY), authority.key_pkcs8())?;
        }
        write_secret(&data_dir.join(CA_CERT), ca.pem().as_bytes())?;
        write_secret(&data_dir.join(NODE_KEY), node_pem(&self.tls.load()).as_bytes())?;
        self.file.save(data_dir)
    }
}

fn read(path: &Path) -> Result<Vec<u8>, IdentityError> {
    std::fs::read(path).map_err(|source| IdentityError::Io { what: "reading", path: path.to_owned(), source })
}

/// Reads a file with keys or certificates.
fn parse<T>(data_dir: &Path, name: &str, parse: impl Fn(&[u8]) -> Result<T, PkiError>) -> Result<T, IdentityError> {
    parse(&Zeroizing::new(read(&data_dir.join(name))?)).map_err(|error| unusable(data_dir, name, error))
}

fn unusable(data_dir: &Path, name: &str, error: PkiError) -> IdentityError {
    match error {
        PkiError::Io { .. } => error.into(),
        PkiError::Newer(_) => IdentityError::Newer { path: data_dir.join(name) },
        _ => unreadable(data_dir, name, error),
    }
}

/// These files have no format of their own, so the store says whether a newer version has written them.
fn unreadable(data_dir: &Path, name: &str, why: impl ToString) -> IdentityError {
    match Store::check_format(&data_dir.join(set_aside::STORE)) {
        Err(StoreError::Format { .. }) => IdentityError::Newer { path: data_dir.to_owned() },
        _ => IdentityError::Damaged { path: data_dir.join(name), why: why.to_string() },
    }
}

fn node_pem(tls: &TlsIdentity) -> Zeroizing<String> {
    ca::identity_pem(tls.chain.first().map_or(&[], Vec::as_slice), &tls.key_pkcs8)
}

/// Writes a file atomically that only the node can read, and syncs it to disk.
///
/// # Errors
/// When it cannot be written. Then the old file is unchanged.
pub fn write_whole(data_dir: &Path, name: &str, content: &impl Serialize) -> Result<(), IdentityError> {
    let json = serde_json::to_vec_pretty(content);
    let json = json.map_err(|e| IdentityError::Damaged { path: data_dir.join(name), why: e.to_string() })?;
    replace(data_dir, name, &json)
}

/// As [`write_whole`], without blocking the runtime on a disk that hangs.
pub(crate) async fn write_in_background(
    data_dir: &Path,
    name: &'static str,
    content: impl Serialize + Send + 'static,
) -> anyhow::Result<()> {
    let data_dir = data_dir.to_owned();
    Ok(tokio::task::spawn_blocking(move || write_whole(&data_dir, name, &content)).await??)
}

/// Replaces the key file with the present keys of `sealer`.
///
/// # Errors
/// When it cannot be written. Then the old file is unchanged.
pub(crate) fn replace_sealing_key(data_dir: &Path, sealer: &Sealer) -> Result<(), IdentityError> {
    replace(data_dir, SEALING_KEY, &sealer.to_bytes())
}

pub(crate) fn replace(data_dir: &Path, name: &str, content: &[u8]) -> Result<(), IdentityError> {
    let (temporary, path) = (data_dir.join(format!("{name}.new")), data_dir.join(name));
    remove_leftover(&temporary)?;
    write_secret(&temporary, content)?;
    std::fs::rename(&temporary, &path)
        .and_then(|()| std::fs::File::open(data_dir)?.sync_all())
        .map_err(|source| IdentityError::Io { what: "writing", path, source })
}

/// Reads a file from [`write_whole`]. `None` if it does not exist.
///
/// # Errors
/// When it cannot be read, or is damaged.
pub fn read_whole<T: serde::de::DeserializeOwned>(path: &Path) -> Result<Option<T>, IdentityError> {
    match std::fs::read(path) {
        Ok(json) => serde_json::from_slice(&json)
            .map(Some)
            .map_err(|e| IdentityError::Damaged { path: path.to_owned(), why: e.to_string() }),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(IdentityError::Io { what: "reading", path: path.to_owned(), source }),
    }
}

/// Deletes a file, if it exists.
///
/// # Errors
/// When it cannot be deleted.
pub fn remove_leftover(path: &Path) -> Result<(), IdentityError> {
    match std::fs::remove_file(path) {
        Err(source) if source.kind() != std::io::ErrorKind::NotFound => {
            Err(IdentityError::Io { what: "removing", path: path.to_owned(), source })
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fixtures::json_files::readable;
    use std::assert_matches;

    #[test]
    fn the_node_file_of_the_first_version_can_be_read() {
        readable::<NodeFile>(
            r#"{"node_id":2,"name":"b","witness":false,"cluster_id":"c0ffee","epoch_counter":4,"epoch_id":"09",
            "heartbeat_ms":50,"election_min_ms":300,"election_max_ms":600}"#,
        );
    }

    #[test]
    fn data_that_cannot_be_read_does_not_count_as_missing() {
        let dir = tempfile::tempdir().unwrap();
        assert!(!exists(dir.path()));
        // A link to itself fails even for root.
        let unreadable = dir.path().join("loop");
        std::os::unix::fs::symlink(&unreadable, &unreadable).unwrap();
        assert!(exists(&unreadable));
        NodeIdentity::note_store(dir.path()).unwrap();
        assert_matches!(NodeIdentity::check_store(dir.path(), &unreadable), Err(IdentityError::Io { .. }));
    }

    #[test]
    fn a_member_without_its_store_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let store = dir.path().join("raft");
        NodeIdentity::check_store(dir.path(), &store).unwrap();
        let (_, _, handle) = Store::open(&store, store::StoreOptions::default()).unwrap();
        NodeIdentity::note_store(dir.path()).unwrap();
        handle.close();
        NodeIdentity::check_store(dir.path(), &store).unwrap();
        std::fs::remove_dir_all(&store).unwrap();
        let error = NodeIdentity::check_store(dir.path(), &store).unwrap_err().to_string();
        assert!(error.contains("provision this node again"), "{error}");
    }
}
