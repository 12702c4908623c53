//! A host of the lab with podman and the image. It has the address [`VIP`], at which products expect the service.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use testkit::cluster::{Cluster, THIRD, VIP, path};
use testkit::lab::{Net, succeeded};
use testkit::wait::until;

pub const SYSTEM_PATH: &str = "/usr/sbin:/usr/bin:/sbin:/bin";

pub struct Engine {
    /// The parent of the namespaces.
    parent: Child,
    /// Their first process.
    first: u32,
    /// It has the Compose file and the chart for the image.
    pub folder: PathBuf,
}

pub fn source(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(file)
}

pub fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    succeeded(&format!("{command:?}"), output)
}

impl Engine {
    pub fn start(cluster: &Cluster) -> Self {
        testkit::need_program("podman", "podman");
        let (host, folder) = (cluster.host(THIRD), cluster.folder("engine"));
        host.readdress(Net::Public, VIP);
        std::fs::create_dir(&folder).unwrap();
        // Not `ip netns exec`, which hides the control groups.
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig=KILL", "nsenter", &format!("--net=/run/netns/{}", host.space)]);
        command
            .args(["unshare", "--mount-proc", "--pid", "--kill-child"])
            .arg(source("tests/suites/containers/engine.sh"));
        command.arg(VIP).current_dir(&folder).env_clear().env("PATH", SYSTEM_PATH);
        let parent = command.stderr(File::create(folder.join("podman.log")).unwrap()).spawn().unwrap();
        let mut engine = Self { parent, first: 0, folder };
        let archive = path(&engine.folder.join("image.tar"));
        run(Command::new(source("deploy/image")).args([testkit::program(), &archive]));
        run(Command::new(source("deploy/containers")).arg(&engine.folder).arg(testkit::program()));
        until("podman's socket", || engine.folder.join("podman.sock").exists());
        let children = std::fs::read_to_string(format!("/proc/{0}/task/{0}/children", engine.parent.id()));
        engine.first = children.unwrap().trim().parse().unwrap();
        engine.podman(&["load", "--input", &archive]);
        engine
    }

    /// A command on this host. It knows no other engine and no other Kubernetes.
    pub fn command(&self, program: &str) -> Command {
        let folder = path(&self.folder);
        let mut command = Command::new("nsenter");
        command.args(["--mount", "--pid", "--net", &format!("--target={}", self.first), "--wd"]);
        command.arg(program).env_clear().env("PATH", SYSTEM_PATH).env("HOME", &folder);
        command.envs(["DOCKER_HOST", "CONTAINER_HOST"].map(|name| (name, format!("unix://{folder}/podman.sock"))));
        command.env("CONTAINERS_CONF", self.folder.join("containers.conf"));
        command.env("KUBECONFIG", self.folder.join("kubeconfig"));
        command
    }

    pub fn podman(&self, args: &[&str]) -> String {
        run(self.command("podman").args(args)).trim().to_owned()
    }

    pub fn inspect(&self, container: &str, field: &str) -> String {
        self.podman(&["inspect", "--format", field, container])
    }
}

/// Lets the commands of `cluster` for `node` reach the container that has this folder as /run/licraft.
pub fn attach(cluster: &Cluster, node: &str, folder: &Path) {
    let link = cluster.folder(node);
    if link.is_symlink() {
        std::fs::remove_file(&link).unwrap();
    }
    std::os::unix::fs::symlink(folder, link).unwrap();
}

impl Drop for Engine {
    fn drop(&mut self) {
        // Errors are ignored, because a second panic would hide the first.
        if std::thread::panicking() {
            let logs =
                "for name in $(podman ps -a --format {{.Names}}); do echo $name; podman logs --tail 40 $name; done";
            let _ = Command::new("sh").args(["-c", "tail -n 80 *.log"]).current_dir(&self.folder).status();
            let _ = self.command("sh").args(["-c", logs]).status();
        }
        // This also removes their control groups.
        let _ = self.command("podman").args(["rm", "--all", "--force", "--time=0"]).output();
        let _ = self.parent.kill();
        let _ = self.parent.wait();
        let _ = testkit::wait::gone(&self.folder);
    }
}
