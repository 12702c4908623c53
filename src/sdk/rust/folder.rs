//! The folder with the state of an agent.

use agent::AgentError;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

pub(super) const STATE: &str = "agent.json";
/// Format 1 had these members in files of their own.
const OLD_KEYS: [(&str, &str); 2] = [("key", "key.pk8"), ("next_key", "key-next.pk8")];

/// It is locked by this process.
pub(super) struct Folder {
    path: PathBuf,
    lock: File,
    process: u32,
}

fn optional<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// Writes a new file that only its owner can read.
pub(super) fn write_new(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}

impl Folder {
    pub(super) fn open(path: &Path) -> Result<(Self, Option<Vec<u8>>), AgentError> {
        let at = |error| AgentError::State(format!("{}: {error}", path.display()));
        fs::create_dir_all(path).map_err(at)?;
        let lock = File::options().create(true).append(true).mode(0o600).open(path.join("lock")).map_err(at)?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => AgentError::Locked { path: path.to_owned() },
            TryLockError::Error(error) => at(error),
        })?;
        // The product may change its working folder.
        let folder = Self { path: std::path::absolute(path).map_err(at)?, lock, process: std::process::id() };
        folder.upgrade().map_err(at)?;
        Ok((folder, optional(fs::read(path.join(STATE))).map_err(at)?))
    }

    fn upgrade(&self) -> io::Result<()> {
        let state = optional(fs::read(self.path.join(STATE)))?.unwrap_or_default();
        // The core reports a state that is damaged.
        let Some(mut state) = serde_json::from_slice::<Value>(&state).ok().filter(|state| state["format"] == 1) else {
            return Ok(());
        };
        for (member, file) in OLD_KEYS {
            state[member] = optional(fs::read(self.path.join(file)))?.map(|der| STANDARD.encode(der)).into();
        }
        if state["key"].is_null() {
            return Err(io::Error::other("an older agent has written it, and it is damaged: key.pk8 is missing"));
        }
        // That agent also trusted the vendor root for TLS, and its server has a certificate below that root.
        if let (Some(given), Some(root)) = (state["tls_ca_pem"].as_str(), state["trust"]["root"].as_str()) {
            state["tls_ca_pem"] =
                format!("{given}\n-----BEGIN CERTIFICATE-----\n{root}\n-----END CERTIFICATE-----\n").into();
        }
        state["format"] = 2.into();
        self.save(state.to_string().as_bytes())?;
        OLD_KEYS.iter().try_for_each(|(_, file)| optional(fs::remove_file(self.path.join(file))).map(drop))
    }

    /// Replaces the state safely: it writes a new file, syncs it to disk, and then renames it.
    pub(super) fn save(&self, state: &[u8]) -> io::Result<()> {
        let (new, path) = (self.path.join("agent.new"), self.path.join(STATE));
        let replace = || {
            optional(fs::remove_file(&new))?;
            write_new(&new, state)?;
            fs::rename(&new, &path)?;
            File::open(&self.path)?.sync_all()
        };
        replace().map_err(|error| io::Error::other(format!("writing {}: {error}", path.display())))
    }
}

impl Drop for Folder {
    /// A child process that is just starting shares the file. If this fails, closing the file unlocks it.
    fn drop(&mut self) {
        if self.process == std::process::id() {
            _ = self.lock.unlock();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Client, Settings};

    #[test]
    fn a_folder_of_format_1_keeps_its_key_and_only_one_agent_uses_it() {
        let folder = tempfile::tempdir().unwrap();
        let (file, open) = (|name| folder.path().join(name), || Client::open(folder.path(), Settings::default(), None));
        let read = || serde_json::from_slice::<Value>(&fs::read(file(STATE)).unwrap()).unwrap();
        let first = open().unwrap();
        assert!(matches!(open(), Err(AgentError::Locked { .. })));
        drop(first);
        let mut state = read();
        let key = state["key"].take();
        state["format"] = 1.into();
        fs::write(file(STATE), state.to_string()).unwrap();
        fs::write(file("key.pk8"), STANDARD.decode(key.as_str().unwrap()).unwrap()).unwrap();
        open().unwrap();
        assert_eq!((&read()["key"], file("key.pk8").exists()), (&key, false));
    }
}
