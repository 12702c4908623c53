//! Shared parts of the store's tests: entries with real commands, and a store without openraft.

use futures::stream;
use license::Seal;
use license::{Command, Millis, Outcome, Request, Role, Severity, Stamp, User};
use openraft::EntryPayload;
use openraft::storage::{RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use std::path::Path;
use store::*;

pub fn options() -> StoreOptions {
    StoreOptions {
        segment_bytes: 256 << 10,
        log_cache_bytes: 64 << 10,
        image_interval: std::time::Duration::from_millis(20),
        disk_reserve_bytes: 0,
        ..StoreOptions::default()
    }
}

pub fn log_id(term: u64, index: u64) -> LogId {
    LogId { leader_id: LeaderId { term, node_id: 1 }, index }
}

/// Commands that make entry `index`. Entry 0 initializes the server. The others add events,
/// whose texts contain the index.
pub fn commands(index: u64) -> Vec<Request> {
    let command = if index == 0 {
        Command::Initialize {
            server_uid: "0123456789abcdef0123456789abcdef".into(),
            administrator: User::new("admin".into(), Role::SystemAdministrator, license::Sealed(vec![1]), false),
            data_version: license::DATA_VERSION,
        }
    } else {
        Command::NoteEvent {
            event: license::NewEvent {
                severity: Severity::Informational,
                account: None,
                kind: "test".into(),
                message: format!("entry {index}"),
                values: None,
            },
        }
    };
    vec![Request { id: None, actor: "test".into(), command }]
}

pub fn entry_with(term: u64, index: u64, requests: Vec<Request>) -> Entry {
    let batch = Batch {
        epoch: Epoch { counter: 1, id: 1 },
        term,
        node_id: 1,
        seq: index + 1,
        stamp: Stamp::at(Millis(1_000 + index)),
        requests,
    };
    let envelope = Envelope::seal(&batch, &|_| Some(Seal::default())).unwrap();
    Entry { log_id: log_id(term, index), payload: EntryPayload::Normal(envelope) }
}

pub fn entry(term: u64, index: u64) -> Entry {
    entry_with(term, index, commands(index))
}

/// A store without openraft. It appends, commits and applies like a sole voter.
pub struct Node {
    pub log: LogStore,
    pub machine: Machine,
    pub handle: StoreHandle,
}

impl Node {
    pub fn open(dir: &Path, options: StoreOptions) -> Result<Self, StoreError> {
        let (log, machine, handle) = Store::open(dir, options)?;
        Ok(Self { log, machine, handle })
    }

    /// Does the same as openraft at the start: installs a snapshot that is newer than the image, and
    /// applies committed entries.
    pub async fn recover(&mut self) -> std::io::Result<()> {
        let helper = openraft::StorageHelper::<TypeConfig, _, _>::new(&mut self.log, &mut self.machine);
        helper.with_id(1).get_initial_state().await.map_err(std::io::Error::other)?;
        Ok(())
    }

    pub async fn append(&mut self, entries: Vec<Entry>) -> std::io::Result<()> {
        self.log.blocking_append(entries).await.map_err(std::io::Error::other)
    }

    /// Commits and applies the entries. Returns only errors.
    pub async fn apply(&mut self, entries: Vec<Entry>) -> std::io::Result<()> {
        let last = entries.last().map(|entry| entry.log_id);
        self.log.save_committed(last).await?;
        self.machine.apply(stream::iter(entries.into_iter().map(|entry| Ok((entry, None))))).await
    }

    pub async fn write(&mut self, entries: Vec<Entry>) -> std::io::Result<()> {
        self.append(entries.clone()).await?;
        self.apply(entries).await
    }

    pub async fn last_index(&mut self) -> u64 {
        self.log.get_log_state().await.unwrap().last_log_id.map_or(0, |id| id.index)
    }

    pub fn digest(&self) -> [u8; 32] {
        state_digest(&self.handle.state()).unwrap()
    }

    pub fn close(self) {
        let Self { log, machine, handle } = self;
        drop((log, machine));
        handle.close();
    }
}

/// The state after the entries 0 to `last`, calculated without a store.
pub fn expected(last: u64) -> license::State {
    let mut state = license::State::default();
    for index in 0..=last {
        for request in commands(index) {
            let outcome = state.apply(Stamp::at(Millis(1_000 + index)), &request, &mut Default::default());
            assert!(!matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
        }
    }
    state
}

/// Whether `state` is the result of the entries 0 to `last`, with any leader for the last one.
pub fn is_expected(state: &license::State, last: u64) -> bool {
    let mut expected = expected(last);
    expected.admit_batch(state.meta().last_batch, &mut Default::default());
    *state == expected
}

pub fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}
