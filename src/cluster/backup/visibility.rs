//! Who can see the files in a directory: only this service, only their owner, or another host too.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// The file systems whose files are on another host. `autofs` stands for one that is not mounted yet.
const NETWORK: &str = "nfs nfs4 cifs smb3 ceph lustre gpfs beegfs afs autofs fuse.sshfs fuse.glusterfs fuse.ceph-fuse \
                       fuse.s3fs fuse.rclone fuse.gcsfuse";

/// Why a directory that [`is_private_directory`] is refused.
pub const PRIVATE_DIRECTORY: &str = "it is private to the service, and is deleted at each restart";

/// A line of `/proc/PID/mountinfo`; see proc_pid_mountinfo(5).
struct Mount<'a> {
    device: &'a str,
    /// The directory of the file system that is mounted.
    root: &'a str,
    point: String,
    file_system: &'a str,
}

fn mounts(mountinfo: &str) -> impl Iterator<Item = Mount<'_>> {
    mountinfo.lines().filter_map(|line| {
        let (fields, rest) = line.split_once(" - ")?;
        let mut fields = fields.split(' ').skip(2);
        let device = fields.next()?;
        let root = fields.next()?;
        let point = fields.next()?;
        Some(Mount { device, root, point: point.replace("\\040", " "), file_system: rest.split(' ').next()? })
    })
}

fn mount_of<'a>(directory: &Path, mountinfo: &'a str) -> Option<Mount<'a>> {
    // Of two mounts at one point, the later one covers the other.
    mounts(mountinfo).filter(|mount| directory.starts_with(&mount.point)).max_by_key(|mount| mount.point.len())
}

/// `own` and `host` are the mounts of this process and of the first process. The latter can be hidden.
fn is_private(directory: &Path, own: &str, host: Option<&str>) -> bool {
    let Some(mount) = mount_of(directory, own) else { return false };
    let is_unknown_to_host = host.is_some_and(|host| mounts(host).all(|other| other.device != mount.device));
    mount.root.contains("/systemd-private-") || mount.file_system == "tmpfs" && is_unknown_to_host
}

/// Whether `directory`, which need not exist yet, is inside the sandbox of this service, such as `/tmp` under systemd's
/// `PrivateTmp`. Files there look saved, but the operator cannot see them, and the next restart deletes them.
#[must_use]
pub fn is_private_directory(directory: &Path) -> bool {
    let existing = directory
        .ancestors()
        .filter(|ancestor| ancestor.is_absolute())
        .find_map(|ancestor| ancestor.canonicalize().ok());
    // Without /proc, nothing speaks against the directory.
    let (Some(existing), Ok(own)) = (existing, fs::read_to_string("/proc/self/mountinfo")) else { return false };
    is_private(&existing, &own, fs::read_to_string("/proc/1/mountinfo").ok().as_deref())
}

fn is_network_mount(directory: &Path, mountinfo: &str) -> bool {
    mount_of(directory, mountinfo).is_some_and(|mount| NETWORK.split(' ').any(|name| name == mount.file_system))
}

/// Whether the files in `directory` are known to be on another host.
#[must_use]
pub fn is_on_network(directory: &Path) -> bool {
    let Ok(own) = fs::read_to_string("/proc/self/mountinfo") else { return false };
    // The name is tried first, because a look at the directory hangs while its server is down.
    is_network_mount(directory, &own) || directory.canonicalize().is_ok_and(|real| is_network_mount(&real, &own))
}

/// Takes from group and others all access to `directory`, which gives a state directory the mode 700.
pub fn restrict_to_owner(directory: &Path) -> io::Result<()> {
    let mode = fs::metadata(directory)?.permissions().mode();
    if mode & 0o077 != 0 {
        fs::set_permissions(directory, Permissions::from_mode(mode & 0o700))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_temporary_directories_of_a_sandbox_are_private() {
        let host = "20 1 254:0 / / rw shared:1 - ext4 /dev/vda rw\n21 20 0:25 / /dev/shm rw - tmpfs tmpfs rw\n";
        let own = format!(
            "{host}30 20 254:0 /var/tmp/systemd-private-ab-licraft.service-x/tmp /var/tmp rw - ext4 /dev/vda rw\n\
             31 20 0:60 / /my\\040tmp rw - tmpfs tmpfs rw\n\
             32 20 254:0 /srv/nas /var/backups/licraft rw - ext4 /dev/vda rw\n"
        );
        for (directory, expected) in [
            ("/var/tmp", true),
            ("/var/tmp/backups", true),
            ("/my tmp/backups", true),
            ("/var/tmpfiles", false),
            ("/dev/shm/backups", false),
            ("/var/backups/licraft", false),
        ] {
            assert_eq!(is_private(Path::new(directory), &own, Some(host)), expected, "{directory}");
        }
        assert!(is_private(Path::new("/var/tmp"), &own, None));
    }

    #[test]
    fn only_a_network_file_system_is_on_another_host() {
        let own = "20 1 254:0 / / rw - ext4 /dev/vda rw\n21 20 254:16 / /disk rw - xfs /dev/vdb rw\n\
                   22 20 0:50 / /nas rw - nfs4 nas:/backups rw\n";
        let found = ["/var/backups", "/disk/a", "/nas/a"].map(|directory| is_network_mount(directory.as_ref(), own));
        assert_eq!(found, [false, false, true]);
    }
}
