//! A disk that can lose power. At a chosen operation, everything that `fsync` did not make durable is lost or torn.
//!
//! A file keeps the content of its last `fsync`, and a name keeps the state of the last `fsync` of its
//! directory. In a torn cut, a random part of the rest survives: any 512-byte sectors of each write, and the
//! first changes of each directory.

use rand::rngs::StdRng;
use rand::{Rng, RngExt};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::ffi::{OsStr, OsString};
use std::sync::Arc;

pub const ROOT: u64 = 1;
const SECTOR: usize = 512;

type Names = BTreeMap<OsString, u64>;

#[derive(Clone)]
pub enum Change {
    Write(usize, Vec<u8>),
    Size(usize),
}

impl Change {
    fn apply(&self, data: &mut Vec<u8>) {
        match self {
            Self::Write(offset, bytes) => put(data, *offset, bytes),
            Self::Size(size) => data.resize(*size, 0),
        }
    }
}

/// Copies of a disk share the content of files that have not changed.
#[derive(Clone)]
pub enum Node {
    File { data: Arc<Vec<u8>>, durable: Arc<Vec<u8>>, pending: Vec<Change> },
    Dir { names: Names, durable: Names, pending: Vec<Vec<(OsString, Option<u64>)>> },
}

/// The error of a failing disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    Io,
    Full,
}

/// Called before each change, with the content that a power cut would leave.
pub type Watcher = Box<dyn FnMut(&Disk) + Send>;

pub struct Disk {
    pub nodes: HashMap<u64, Node>,
    pub next: u64,
    /// The number of operations so far that changed the disk.
    pub operations: u64,
    /// The power is cut at this operation. After it, nothing changes and everything fails.
    pub cut_at: u64,
    /// Acknowledges `fsync` without doing it. This shows the result of a test without barriers.
    pub lies: bool,
    /// The size in bytes.
    pub capacity: usize,
    pub fails: bool,
    pub reads_fail: bool,
    /// Only syncs of the Raft log are slow.
    pub slow_log: bool,
    pub watcher: Option<Watcher>,
}

impl Default for Disk {
    fn default() -> Self {
        let root = Node::Dir { names: Names::new(), durable: Names::new(), pending: Vec::new() };
        Self {
            nodes: HashMap::from([(ROOT, root)]),
            next: 2,
            operations: 0,
            cut_at: u64::MAX,
            lies: false,
            capacity: 1 << 30,
            fails: false,
            reads_fail: false,
            slow_log: false,
            watcher: None,
        }
    }
}

impl Disk {
    /// Another disk with the same content and without a watcher.
    pub fn copy(&self) -> Self {
        Self { nodes: self.nodes.clone(), watcher: None, ..*self }
    }

    pub fn is_dead(&self) -> bool {
        self.operations >= self.cut_at
    }

    fn change(&mut self) -> Result<(), Fault> {
        if self.is_dead() || self.fails {
            return Err(Fault::Io);
        }
        if let Some(mut watcher) = self.watcher.take() {
            watcher(self);
            self.watcher = Some(watcher);
        }
        self.operations += 1;
        if self.is_dead() { Err(Fault::Io) } else { Ok(()) }
    }

    /// Whether a directory has changes of its names that were not synced.
    pub fn has_unsynced_names(&self) -> bool {
        self.nodes.values().any(|node| matches!(node, Node::Dir { pending, .. } if !pending.is_empty()))
    }

    /// Whether this file is a segment of the Raft log.
    pub fn is_log(&self, number: u64) -> bool {
        matches!(self.nodes.get(&number), Some(Node::File { data, .. }) if data.starts_with(b"LICRAFTW"))
    }

    /// Whether there is a write to a segment of the Raft log that has no durable entries yet.
    pub fn begins_segment(&self) -> bool {
        /// The header of a segment.
        const HEADER: usize = 32;
        self.nodes.iter().any(|(number, node)| {
            let Node::File { durable, pending, .. } = node else { return false };
            let is_empty = durable.get(HEADER..).is_some_and(|rest| rest.iter().all(|byte| *byte == 0));
            is_empty && !pending.is_empty() && self.is_log(*number)
        })
    }

    pub fn used(&self) -> usize {
        self.nodes.values().map(|node| if let Node::File { data, .. } = node { data.len() } else { 0 }).sum()
    }

    pub fn names(&self, dir: u64) -> &Names {
        match &self.nodes[&dir] {
            Node::Dir { names, .. } => names,
            Node::File { .. } => panic!("not a directory"),
        }
    }

    pub fn look_up(&self, dir: u64, name: &OsStr) -> Option<u64> {
        self.names(dir).get(name).copied()
    }

    pub fn create(&mut self, dir: u64, name: &OsStr, is_dir: bool) -> Result<u64, Fault> {
        self.change()?;
        let number = self.next;
        self.next += 1;
        let node = match is_dir {
            true => Node::Dir { names: Names::new(), durable: Names::new(), pending: Vec::new() },
            false => Node::File { data: Arc::default(), durable: Arc::default(), pending: Vec::new() },
        };
        self.nodes.insert(number, node);
        self.link(dir, vec![(name.to_owned(), Some(number))]);
        Ok(number)
    }

    pub fn remove(&mut self, dir: u64, name: &OsStr) -> Result<(), Fault> {
        self.change()?;
        self.link(dir, vec![(name.to_owned(), None)]);
        Ok(())
    }

    pub fn rename(&mut self, dir: u64, from: &OsStr, to: &OsStr) -> Result<(), Fault> {
        self.change()?;
        let number = self.look_up(dir, from);
        self.link(dir, vec![(from.to_owned(), None), (to.to_owned(), number)]);
        Ok(())
    }

    /// Moves a name to another directory. The journal of a file system does this in one step, so it is durable at once.
    pub fn move_to(&mut self, dirs: [u64; 2], from: &OsStr, to: &OsStr) -> Result<(), Fault> {
        self.change()?;
        let number = self.look_up(dirs[0], from);
        self.link(dirs[1], vec![(to.to_owned(), number)]);
        self.link(dirs[0], vec![(from.to_owned(), None)]);
        for dir in dirs {
            if let Some(Node::Dir { names, durable, pending }) = self.nodes.get_mut(&dir) {
                pending.clear();
                durable.clone_from(names);
            }
        }
        Ok(())
    }

    fn link(&mut self, dir: u64, change: Vec<(OsString, Option<u64>)>) {
        if let Some(Node::Dir { names, pending, .. }) = self.nodes.get_mut(&dir) {
            relink(names, &change);
            pending.push(change);
        }
    }

    pub fn write(&mut self, file: u64, offset: usize, bytes: &[u8]) -> Result<(), Fault> {
        self.change()?;
        let used = self.used();
        if let Some(Node::File { data, pending, .. }) = self.nodes.get_mut(&file) {
            let grows = (offset + bytes.len()).saturating_sub(data.len());
            if used + grows > self.capacity {
                return Err(Fault::Full);
            }
            put(Arc::make_mut(data), offset, bytes);
            pending.push(Change::Write(offset, bytes.to_vec()));
        }
        Ok(())
    }

    pub fn resize(&mut self, file: u64, size: usize) -> Result<(), Fault> {
        self.change()?;
        let used = self.used();
        if let Some(Node::File { data, pending, .. }) = self.nodes.get_mut(&file) {
            if used + size.saturating_sub(data.len()) > self.capacity {
                return Err(Fault::Full);
            }
            Arc::make_mut(data).resize(size, 0);
            pending.push(Change::Size(size));
        }
        Ok(())
    }

    pub fn sync(&mut self, number: u64) -> Result<(), Fault> {
        self.change()?;
        if self.lies {
            return Ok(());
        }
        match self.nodes.get_mut(&number) {
            Some(Node::File { data, durable, pending }) => {
                pending.clear();
                durable.clone_from(data);
            }
            Some(Node::Dir { names, durable, pending }) => {
                pending.clear();
                durable.clone_from(names);
            }
            None => {}
        }
        Ok(())
    }

    /// The content of the disk when the power returns.
    pub fn after_cut(mut self, random: &mut StdRng, torn: bool) -> Self {
        for node in self.nodes.values_mut() {
            match node {
                Node::File { data, durable, pending } => {
                    if torn {
                        let durable = Arc::make_mut(durable);
                        pending.iter().for_each(|change| tear(change, durable, random));
                    }
                    pending.clear();
                    data.clone_from(durable);
                }
                Node::Dir { names, durable, pending } => {
                    let kept = if torn { random.random_range(0..=pending.len()) } else { 0 };
                    pending.drain(..).take(kept).for_each(|change| relink(durable, &change));
                    names.clone_from(durable);
                }
            }
        }
        let mut reached = HashSet::from([ROOT]);
        let mut todo = vec![ROOT];
        while let Some(number) = todo.pop() {
            if let Some(Node::Dir { names, .. }) = self.nodes.get(&number) {
                todo.extend(names.values().copied().filter(|number| reached.insert(*number)));
            }
        }
        self.nodes.retain(|number, _| reached.contains(number));
        (self.operations, self.cut_at, self.fails) = (0, u64::MAX, false);
        self
    }
}

fn relink(names: &mut Names, change: &[(OsString, Option<u64>)]) {
    for (name, number) in change {
        match number {
            Some(number) => names.insert(name.clone(), *number),
            None => names.remove(name),
        };
    }
}

fn put(data: &mut Vec<u8>, offset: usize, bytes: &[u8]) {
    let end = offset + bytes.len();
    if data.len() < end {
        data.resize(end, 0);
    }
    data[offset..end].copy_from_slice(bytes);
}

/// Applies a random part of an unfinished change.
fn tear(change: &Change, data: &mut Vec<u8>, random: &mut impl Rng) {
    match change {
        Change::Size(_) => {
            if random.random() {
                change.apply(data);
            }
        }
        Change::Write(offset, bytes) => {
            let (all, none) = (random.random_bool(0.3), random.random_bool(0.3));
            let mut at = 0;
            while at < bytes.len() {
                let len = (SECTOR - (offset + at) % SECTOR).min(bytes.len() - at);
                if all || (!none && random.random()) {
                    put(data, offset + at, &bytes[at..at + len]);
                }
                at += len;
            }
        }
    }
}
