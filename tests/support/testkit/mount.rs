//! The disk as a mounted file system. It answers on its own threads. The store usually runs in a child process.

use super::disk::{Disk, Fault, Node, ROOT};
pub use fuser::BackgroundSession;
use fuser::{
    Config, Errno, FileAttr, FileHandle, FileType, Filesystem, FopenFlags, Generation, INodeNo, LockOwner, Mode,
    MountOption, OpenFlags, Owner, RenameFlags, ReplyAttr, ReplyCreate, ReplyData, ReplyDirectory, ReplyEmpty,
    ReplyEntry, ReplyOpen, ReplyStatfs, ReplyWrite, Request, SecurityContext, SetAttr, WriteFlags,
};
use std::ffi::OsStr;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, UNIX_EPOCH};

const BLOCK: u32 = 512;

/// The kernel caches nothing, so the child sees exactly the content of the disk.
const TTL: Duration = Duration::ZERO;

/// The time of a sync on a slow disk: long enough for many other operations.
const SLOW: Duration = Duration::from_millis(300);

struct Mounted(Arc<Mutex<Disk>>);

/// Mounts `disk` until the result is dropped.
pub fn mount(disk: &Arc<Mutex<Disk>>, at: &Path) -> BackgroundSession {
    let mut config = Config::default();
    config.mount_options = vec![MountOption::FSName("licraft-test".into())];
    fuser::spawn_mount(Mounted(disk.clone()), at, &config)
        .unwrap_or_else(|error| crate::cannot_run(&format!("FUSE cannot be used: {error}")))
}

/// Unmounts a disk that this process has used. Threads of sled may have a file open for a moment longer.
pub fn unmount(session: BackgroundSession, at: &Path) {
    // Linux aborts a request that the session reads during the unmount, which has succeeded all the same.
    if session.umount_and_join().is_err_and(|error| error.kind() != std::io::ErrorKind::ConnectionAborted) {
        let detached = std::process::Command::new("umount").arg("--lazy").arg(at).status().unwrap();
        assert!(detached.success(), "{} cannot be unmounted", at.display());
    }
}

fn errno(fault: Fault) -> Errno {
    match fault {
        Fault::Io => Errno::EIO,
        Fault::Full => Errno::ENOSPC,
    }
}

fn attributes(number: u64, node: &Node) -> FileAttr {
    let (kind, size) = match node {
        Node::File { data, .. } => (FileType::RegularFile, data.len() as u64),
        Node::Dir { .. } => (FileType::Directory, 0),
    };
    FileAttr {
        ino: INodeNo(number),
        size,
        blocks: size.div_ceil(u64::from(BLOCK)),
        atime: UNIX_EPOCH,
        mtime: UNIX_EPOCH,
        ctime: UNIX_EPOCH,
        crtime: UNIX_EPOCH,
        kind,
        perm: 0o755,
        nlink: 1,
        uid: 0,
        gid: 0,
        rdev: 0,
        blksize: BLOCK,
        flags: 0,
    }
}

impl Mounted {
    fn disk(&self) -> std::sync::MutexGuard<'_, Disk> {
        self.0.lock().unwrap()
    }

    fn empty(result: Result<(), Fault>, reply: ReplyEmpty) {
        match result {
            Ok(()) => reply.ok(),
            Err(fault) => reply.error(errno(fault)),
        }
    }
}

impl Filesystem for Mounted {
    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let disk = self.disk();
        match disk.look_up(parent.0, name) {
            Some(number) => reply.entry(&TTL, &attributes(number, &disk.nodes[&number]), Generation(0)),
            None => reply.error(Errno::ENOENT),
        }
    }

    fn getattr(&self, _: &Request, ino: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        reply.attr(&TTL, &attributes(ino.0, &self.disk().nodes[&ino.0]));
    }

    fn setattr(&self, _: &Request, ino: INodeNo, changes: SetAttr, _: Option<FileHandle>, _: bool, reply: ReplyAttr) {
        let mut disk = self.disk();
        let result = changes.size.map_or(Ok(()), |size| disk.resize(ino.0, size as usize));
        match result {
            Ok(()) => reply.attr(&TTL, &attributes(ino.0, &disk.nodes[&ino.0])),
            Err(fault) => reply.error(errno(fault)),
        }
    }

    fn mkdir(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        _: Mode,
        _: Mode,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyEntry,
    ) {
        let mut disk = self.disk();
        match disk.create(parent.0, name, true) {
            Ok(number) => reply.entry(&TTL, &attributes(number, &disk.nodes[&number]), Generation(0)),
            Err(fault) => reply.error(errno(fault)),
        }
    }

    fn unlink(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        Self::empty(self.disk().remove(parent.0, name), reply);
    }

    fn rmdir(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEmpty) {
        let mut disk = self.disk();
        let number = disk.look_up(parent.0, name).unwrap_or(ROOT);
        match disk.names(number).is_empty() {
            true => Self::empty(disk.remove(parent.0, name), reply),
            false => reply.error(Errno::ENOTEMPTY),
        }
    }

    fn rename(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        newparent: INodeNo,
        newname: &OsStr,
        _: RenameFlags,
        _: Option<Owner>,
        reply: ReplyEmpty,
    ) {
        let mut disk = self.disk();
        let done = match parent == newparent {
            true => disk.rename(parent.0, name, newname),
            false => disk.move_to([parent.0, newparent.0], name, newname),
        };
        Self::empty(done, reply);
    }

    fn open(&self, _: &Request, _: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        reply.opened(FileHandle(0), FopenFlags::FOPEN_DIRECT_IO);
    }

    fn create(
        &self,
        _: &Request,
        parent: INodeNo,
        name: &OsStr,
        _: Mode,
        _: Mode,
        _: OpenFlags,
        _: bool,
        _: Owner,
        _: &[SecurityContext<'_>],
        reply: ReplyCreate,
    ) {
        let mut disk = self.disk();
        match disk.create(parent.0, name, false) {
            Ok(number) => {
                let attributes = attributes(number, &disk.nodes[&number]);
                reply.created(&TTL, &attributes, Generation(0), FileHandle(0), FopenFlags::FOPEN_DIRECT_IO);
            }
            Err(fault) => reply.error(errno(fault)),
        }
    }

    fn read(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        size: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let disk = self.disk();
        let Some(Node::File { data, .. }) = disk.nodes.get(&ino.0) else { return reply.error(Errno::EINVAL) };
        if disk.reads_fail {
            return reply.error(Errno::EIO);
        }
        let start = data.len().min(offset as usize);
        reply.data(&data[start..data.len().min(start + size as usize)]);
    }

    fn write(
        &self,
        _: &Request,
        ino: INodeNo,
        _: FileHandle,
        offset: u64,
        data: &[u8],
        _: WriteFlags,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyWrite,
    ) {
        match self.disk().write(ino.0, offset as usize, data) {
            Ok(()) => reply.written(data.len() as u32),
            Err(fault) => reply.error(errno(fault)),
        }
    }

    fn flush(&self, _: &Request, _: INodeNo, _: FileHandle, _: LockOwner, reply: ReplyEmpty) {
        reply.ok();
    }

    fn fsync(&self, _: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        let mut disk = self.disk();
        if !(disk.slow_log && disk.is_log(ino.0)) {
            return Self::empty(disk.sync(ino.0), reply);
        }
        let disk = self.0.clone();
        std::thread::spawn(move || {
            std::thread::sleep(SLOW);
            Self::empty(disk.lock().unwrap().sync(ino.0), reply);
        });
    }

    fn fsyncdir(&self, _: &Request, ino: INodeNo, _: FileHandle, _: bool, reply: ReplyEmpty) {
        Self::empty(self.disk().sync(ino.0), reply);
    }

    fn readdir(&self, _: &Request, ino: INodeNo, _: FileHandle, offset: u64, mut reply: ReplyDirectory) {
        let disk = self.disk();
        for (at, (name, number)) in disk.names(ino.0).iter().enumerate().skip(offset as usize) {
            let kind = attributes(*number, &disk.nodes[number]).kind;
            if reply.add(INodeNo(*number), at as u64 + 1, kind, name) {
                break;
            }
        }
        reply.ok();
    }

    fn statfs(&self, _: &Request, _: INodeNo, reply: ReplyStatfs) {
        let disk = self.disk();
        let (all, free) = (disk.capacity as u64, disk.capacity.saturating_sub(disk.used()) as u64);
        let block = u64::from(BLOCK);
        reply.statfs(all / block, free / block, free / block, 1 << 20, 1 << 20, BLOCK, 255, BLOCK);
    }
}
