//! The folder with the state of an agent. Its errors are texts for people.
//!
//! Each lock has a file of its own that nobody reads or replaces, and readers keep no file open: not all systems allow more.

use crate::system::{self, Existing, open_private};
use agent::ConnectionString;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

pub(super) const STATE: &str = "agent.json";
const NEW_STATE: &str = "agent.new";
pub(super) const LEASES: &str = "leases";
/// The one run that may use the borrowed licenses of a directory locks this file.
pub(super) const RUN_LOCK: &str = "run.lock";
/// With a number, the directory of a run that has borrowed.
pub(super) const BORROWER: &str = "borrowed-";
/// Format 1 had these members in files of their own.
const OLD_KEYS: [(&str, &str); 2] = [("key", "key.pk8"), ("next_key", "key-next.pk8")];

#[derive(Clone)]
pub(super) struct Folder {
    pub path: PathBuf,
}

#[derive(Clone, Copy)]
pub(super) enum LockMode {
    Shared,
    Exclusive,
}

/// A lock on a file. It ends with the process.
pub(super) struct Lock {
    file: File,
    process: u32,
}

fn failed(doing: &str, path: &Path, error: &io::Error) -> String {
    format!("{doing} {}: {error}; check the permissions and the free space", path.display())
}

pub(super) fn optional<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// Writes a new file that only its owner can read.
pub(super) fn write_new(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = open_private(path, Existing::Refuse)?;
    file.write_all(bytes)?;
    file.sync_all()
}

/// Whether an agent has written the file with this name.
#[cfg(unix)]
fn is_own_file(name: &str) -> bool {
    let slot = name.strip_prefix("process-").map(|rest| rest.trim_end_matches(".lock"));
    [STATE, NEW_STATE, LEASES, RUN_LOCK, "lock", "mutex", "turn"].contains(&name)
        || OLD_KEYS.iter().any(|(_, file)| *file == name)
        || slot
            .or(name.strip_prefix(BORROWER))
            .or(name.strip_prefix("agent.new-"))
            .is_some_and(|number| number.parse::<usize>().is_ok())
}

impl Folder {
    pub(super) fn open(path: &Path) -> Result<Self, String> {
        // The product may change its working folder.
        let absolute = fs::create_dir_all(path).and_then(|()| std::path::absolute(path));
        let path = absolute.map_err(|error| failed("creating", path, &error))?;
        // A read-only disk must not stop the product, and the files are private anyway.
        #[cfg(unix)]
        let _ = system::make_private(&path, is_own_file);
        Ok(Self { path })
    }

    /// `None`: another agent has it. A process that cannot write gets an error, so it never keeps out one that can.
    pub(super) fn try_lock(&self, name: &str, mode: LockMode) -> Result<Option<Lock>, String> {
        let path = self.path.join(name);
        let file = open_private(&path, Existing::Keep).map_err(|error| failed("writing", &path, &error))?;
        let locked = match mode {
            LockMode::Shared => file.try_lock_shared(),
            LockMode::Exclusive => file.try_lock(),
        };
        match locked {
            Ok(()) => Ok(Some(Lock { file, process: std::process::id() })),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(format!(
                "locking {}: {error}; use a state directory on a file system that supports file locks",
                path.display()
            )),
        }
    }

    fn read(&self, name: &str) -> Result<Option<Vec<u8>>, String> {
        let path = self.path.join(name);
        optional(system::read(&path)).map_err(|error| failed("reading", &path, &error))
    }

    /// The state, in today's format.
    pub(super) fn state(&self) -> Result<Option<Vec<u8>>, String> {
        self.read(STATE)?.map(|state| self.converted(state)).transpose()
    }

    /// The URLs of the server that has accepted the product. The core reports a state that is damaged.
    pub(super) fn registered_urls(&self) -> Result<Option<Vec<String>>, String> {
        let state: Value = serde_json::from_slice(&self.state()?.unwrap_or_default()).unwrap_or_default();
        let is_registered = state["registration"].is_object() || state["usage"]["answer"].is_object();
        Ok(serde_json::from_value(state["urls"].clone()).ok().filter(|_| is_registered))
    }

    /// What to use of a connection string from the environment. It may be meant for another product, so it does not move
    /// a registered one to a server with another CA.
    pub(super) fn adapt(&self, offered: ConnectionString) -> Result<Option<ConnectionString>, String> {
        let Some(urls) = self.registered_urls()? else { return Ok(Some(offered)) };
        if urls == offered.urls {
            return Ok(Some(offered));
        }
        let state: Value = serde_json::from_slice(&self.state()?.unwrap_or_default()).unwrap_or_default();
        let is_known = |name: &str| state[name].as_str().is_some_and(|ca| offered.shares_ca(ca));
        // A product without URLs uses only files, and stays offline.
        if urls.is_empty() || !is_known("tls_ca_pem") && !is_known("learned_tls_ca") {
            return Ok(None);
        }
        Ok(Some(offered))
    }

    /// The vendor root of the last setting, or of the first response. The core reports a state that is damaged.
    pub(super) fn pinned_root(&self) -> Result<Option<agent::RootPin>, String> {
        let state: Value = serde_json::from_slice(&self.state()?.unwrap_or_default()).unwrap_or_default();
        Ok(state["trust"]["fingerprint"].as_str().and_then(input::typed::fingerprint).map(agent::RootPin::Fingerprint))
    }

    /// Whether a response has been verified against the pinned root.
    pub(super) fn is_root_confirmed(&self) -> Result<bool, String> {
        let state: Value = serde_json::from_slice(&self.state()?.unwrap_or_default()).unwrap_or_default();
        Ok(state["trust"]["chain"][0].is_string())
    }

    pub(super) fn remove_state(&self) -> Result<(), String> {
        let path = self.path.join(STATE);
        system::remove(&path).map_err(|error| failed("removing", &path, &error))
    }

    fn converted(&self, bytes: Vec<u8>) -> Result<Vec<u8>, String> {
        // A reader comes here for each count, so the usual case must be cheap.
        if bytes.starts_with(br#"{"format":2,"#) {
            return Ok(bytes);
        }
        // The core reports a state that is damaged.
        let Some(mut state) = serde_json::from_slice::<Value>(&bytes).ok().filter(|state| state["format"] == 1) else {
            return Ok(bytes);
        };
        for (member, file) in OLD_KEYS {
            state[member] = self.read(file)?.map(|der| STANDARD.encode(der)).into();
        }
        if state["key"].is_null() {
            let path = self.path.display();
            return Err(format!("{path}: an older agent has written it, and it is damaged: key.pk8 is missing"));
        }
        // That agent also trusted the vendor root for TLS, and its server has a certificate below that root.
        if let (Some(given), Some(root)) = (state["tls_ca_pem"].as_str(), state["trust"]["root"].as_str()) {
            state["tls_ca_pem"] =
                format!("{given}\n-----BEGIN CERTIFICATE-----\n{root}\n-----END CERTIFICATE-----\n").into();
        }
        state["format"] = 2.into();
        Ok(state.to_string().into())
    }

    /// Replaces the state safely: it writes a new file, syncs it to disk, and then renames it.
    pub(super) fn save(&self, slot: usize, state: &[u8]) -> Result<(), String> {
        // A process that has lost its turn may still be writing, and must not rename half of another one's file.
        let new = self.path.join(if slot == 0 { NEW_STATE.into() } else { format!("{NEW_STATE}-{slot}") });
        let path = self.path.join(STATE);
        let replace = || {
            optional(system::remove(&new))?;
            write_new(&new, state)?;
            system::replace(&new, &path)?;
            OLD_KEYS.iter().try_for_each(|(_, file)| optional(system::remove(&self.path.join(file))).map(drop))
        };
        replace().map_err(|error| failed("writing", &path, &error))
    }

    /// Writes in place and without a sync, which is cheap and needs no free space. The line is there twice, so that a
    /// reader notices half a write.
    pub(super) fn publish(&self, name: &str, value: &impl Serialize) -> Result<(), String> {
        let (path, lines) = (self.path.join(name), format!("{}\n", serde_json::json!(value)).repeat(2));
        let file = open_private(&path, Existing::Keep);
        file.and_then(|mut file| file.write_all(lines.as_bytes())).map_err(|error| failed("writing", &path, &error))
    }

    /// `None` if the file is missing or damaged.
    pub(super) fn published<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, String> {
        let mut previous = None;
        loop {
            let bytes = self.read(name)?.unwrap_or_default();
            let mut lines = bytes.split(|byte| *byte == b'\n');
            let line = lines.next().filter(|first| Some(*first) == lines.next());
            // Half a write looks different when it is read again.
            if line.is_some() || previous.as_ref() == Some(&bytes) {
                return Ok(line.and_then(|line| serde_json::from_slice(line).ok()));
            }
            previous = Some(bytes);
        }
    }
}

impl Drop for Lock {
    /// A child process that is just starting shares the file. If this fails, closing the file unlocks it.
    fn drop(&mut self) {
        if self.process == std::process::id() {
            _ = self.file.unlock();
        }
    }
}
