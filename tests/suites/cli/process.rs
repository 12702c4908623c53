//! Tests the process of a real node in a bad environment.

use super::{licraft, stderr};
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use testkit::ports::Block;
use testkit::wait::PATIENCE;

const BINARY: &str = env!("CARGO_BIN_EXE_licraft");
/// The offset of the metrics port.
const METRICS: u16 = 4;

/// The configuration file and the ports of a stand-alone node.
struct Site {
    dir: TempDir,
    ports: Block,
}

impl Site {
    fn new() -> Self {
        // Another user may not be allowed to enter `TMPDIR`.
        let site = Self { dir: tempfile::tempdir_in("/tmp").unwrap(), ports: Block::claim() };
        let directory = site.dir.path().display();
        let [gui, product, raft, admin, metrics] = [0, 1, 2, 3, METRICS].map(|offset| site.address(offset));
        let settings = format!(
            r#"
            name = "alone"
            address = "127.0.0.1"
            data_dir = "{directory}/data"
            raft.listen = "{raft}"
            admin.socket = "{directory}/admin.sock"
            admin.listen = "{admin}"
            https.product = "{product}"
            https.gui = "{gui}"
            vip.driver = "bind"
            metrics.listen = "{metrics}"
            "#
        );
        std::fs::write(site.path("node.toml"), settings).unwrap();
        site
    }

    fn address(&self, offset: u16) -> String {
        format!("127.0.0.1:{}", self.ports.port(offset))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }
}

#[test]
fn a_data_directory_without_permission_is_not_mistaken_for_an_empty_one() {
    const NOBODY: u32 = 65_534;
    let site = Site::new();
    let data = site.path("data");
    std::fs::create_dir(&data).unwrap();
    for (path, mode) in [(site.dir.path(), 0o755), (&*site.path("node.toml"), 0o644), (&*data, 0o000)] {
        std::fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    }
    let refused = |args: &[&str], path: &Path| {
        // A relative path, because the other user may not be allowed to enter the directories above.
        let build = Path::new(BINARY).parent().unwrap();
        let mut command = snapbox::cmd::Command::new("setpriv").current_dir(build).timeout(PATIENCE);
        if rustix::process::getuid().is_root() {
            command = command.arg(format!("--reuid={NOBODY}"));
        }
        stderr(&command.arg("./licraft").args(args).arg(path).assert().code(1))
    };
    let node = refused(&["node", "--config"], &site.path("node.toml"));
    let central = refused(&["central", "usage", "--dir"], &data);
    std::fs::set_permissions(&data, Permissions::from_mode(0o700)).unwrap();
    assert!(node.contains("Why: permission denied: it belongs to uid ") && node.contains("mode 0000"), "{node}");
    assert!(central.contains("Permission denied") && !central.contains("central init"), "{central}");
}

#[test]
fn a_node_does_not_start_empty_if_its_data_directory_is_a_file_or_a_broken_link() {
    let site = Site::new();
    let refused = || stderr(&licraft().args(["node", "--config"]).arg(site.path("node.toml")).assert().code(1));
    std::os::unix::fs::symlink(site.path("disk"), site.path("data")).unwrap();
    assert!(refused().contains("check that its disk is mounted"), "{}", refused());
    std::fs::write(site.path("disk"), "").unwrap();
    assert!(refused().contains("it is not a directory"), "{}", refused());
}
