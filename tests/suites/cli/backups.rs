//! The backups that a real node makes by itself.

use super::process::{BINARY, Running, Site};
use super::{licraft, stderr, stdout};
use serde_json::Value;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use testkit::wait::until;

fn start(site: &Site) -> Running {
    let mut command = Command::new(BINARY);
    command.args(["node", "--config"]).arg(site.path("node.toml")).stderr(Stdio::null());
    let node = Running(command.spawn().unwrap());
    until("the admin socket", || UnixStream::connect(site.path("admin.sock")).is_ok());
    node
}

fn backups(directory: &Path) -> Vec<PathBuf> {
    let all = fs::read_dir(directory).into_iter().flatten().map(|entry| entry.unwrap().path());
    all.filter(|file| file.extension().is_some_and(|end| end == "backup")).collect()
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().permissions().mode() & 0o777
}

fn backup_check(site: &Site) -> Value {
    let checks: Vec<Value> = serde_json::from_str(&stdout(&site.run(&["doctor", "-o", "json"]))).unwrap();
    checks.into_iter().find(|check| check["name"] == "backups").expect("doctor checks the backups")
}

#[test]
fn a_node_keeps_a_private_local_copy_that_restores_without_a_passphrase() {
    let site = Site::new();
    fs::create_dir(site.path("data")).unwrap();
    fs::set_permissions(site.path("data"), Permissions::from_mode(0o755)).unwrap();
    let _node = start(&site);
    site.init();
    let directory = site.path("data/backups");
    until("the local copy", || !backups(&directory).is_empty());
    let copy = backups(&directory).remove(0);
    assert_eq!([&site.path("data"), &directory, &copy].map(|path| mode(path)), [0o700, 0o700, 0o600]);
    assert_eq!(backup_check(&site)["result"], "warning");

    let copy = copy.to_str().unwrap();
    licraft().args(["backup", "verify", copy]).assert().success();
    // Anybody can write such a file, so it must not pass for an encrypted backup.
    let given = licraft().args(["backup", "verify", copy, "--passphrase-file", "-"]).stdin("some other words");
    assert!(stderr(&given.assert().code(1)).contains("local copy"));

    site.run(&["account", "request", "LATER", "--smart-account", "S", "--virtual-account", "V"]).success();
    site.run(&["backup", "restore", copy, "--replace", "--yes"]).success();
    assert!(!stdout(&site.run(&["account", "list"]).success()).contains("LATER"));
}

#[test]
fn a_changed_passphrase_is_followed_by_a_backup_that_it_opens() {
    let site = Site::new();
    let _node = start(&site);
    site.init();
    let directory = site.path("daily");
    fs::create_dir(&directory).unwrap();
    for passphrase in ["the first long passphrase", "the second long passphrase"] {
        site.run(&["settings", "set", "backup-passphrase", passphrase]).success();
        site.run(&["settings", "set", "backup-folder", directory.to_str().unwrap()]).success();
        let opens = |file: &PathBuf| backup::Backup::look_through(passphrase, fs::File::open(file).unwrap()).is_ok();
        until("a backup with this passphrase", || backups(&directory).iter().any(opens));
    }
    assert_eq!(backups(&directory).len(), 2);
    let check = backup_check(&site);
    assert!(check["result"] == "passed" && check["detail"].to_string().contains("only if you copy"), "{check}");
}
