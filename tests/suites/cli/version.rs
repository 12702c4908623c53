//! Tests what the program says about its build. Each way to get the sources is tried with a tiny package that has the
//! real build script and the real macro.

use super::{licraft, stdout};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use std::time::SystemTime;
use testkit::pins::Site;
use testkit::ports::port;

const TOP: &str = env!("CARGO_MANIFEST_DIR");
const IS_DEVELOPMENT: bool = !env!("CARGO_PKG_VERSION_PRE").is_empty();
const DEVELOPMENT_WARNING: &str =
    "This is a development build. Its data may not open in the next build, so use a release in production.";
const MANIFEST: &str = r#"
package = { name = "tiny", version = "0.1.0", edition = "2024", build = "src/app/build.rs" }
dependencies = { commit = { path = "commit" } }
profile = { dist = { inherits = "release" }, release = { opt-level = 0 } }
workspace = {}
"#;
const MACRO_MANIFEST: &str = r#"
package = { name = "commit", version = "0.1.0", edition = "2024" }
lib = { path = "lib.rs", proc-macro = true }
"#;
const MAIN: &str = r#"fn main() {
    print!("{} {} {}", commit::hash!(), env!("LICRAFT_BUILD_PROFILE"), env!("LICRAFT_BUILD_OPT_LEVEL"));
}"#;

/// A command without the settings of git, cargo and clippy that this run has.
fn command(program: &str, dir: &Path) -> Command {
    let kept = ["PATH", "HOME", "RUSTUP_HOME", "RUSTUP_TOOLCHAIN"];
    let mut command = Command::new(program);
    command.current_dir(dir).env_clear().envs(kept.iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
    command.env("GIT_CONFIG_GLOBAL", "/dev/null").env("CARGO_HOME", dir.with_file_name("cargo-home"));
    command
}

#[track_caller]
fn said(command: &mut Command) -> String {
    let done = command.output().unwrap();
    assert!(done.status.success(), "{command:?}: {}", String::from_utf8_lossy(&done.stderr));
    String::from_utf8(done.stdout).unwrap().trim().to_owned()
}

#[track_caller]
fn git(dir: &Path, args: &str) -> String {
    said(command("git", dir).args(["-c", "user.name=test", "-c", "user.email=test@example.com"]).args(args.split(' ')))
}

/// Makes a commit, and returns its hash.
fn commit(dir: &Path) -> String {
    git(dir, "add --all");
    git(dir, "commit --allow-empty --message next");
    git(dir, "rev-parse HEAD")
}

/// Builds the tiny program, and returns its commit, profile and level of optimization.
#[track_caller]
fn run(dir: &Path) -> String {
    said(command(env!("CARGO"), dir).arg("run"))
}

fn sources(dir: &Path) {
    let real = |file| std::fs::read_to_string(Path::new(TOP).join(file)).unwrap();
    for (file, text) in [
        (".gitignore", "target"),
        ("Cargo.toml", MANIFEST),
        ("src/main.rs", MAIN),
        ("src/lib.rs", ""),
        ("src/app/build.rs", &real("src/app/build.rs")),
        ("commit/Cargo.toml", MACRO_MANIFEST),
        ("commit/lib.rs", &real("src/app/commit/lib.rs")),
    ] {
        std::fs::create_dir_all(dir.join(file).parent().unwrap()).unwrap();
        std::fs::write(dir.join(file), text).unwrap();
    }
}

fn library_built(dir: &Path) -> SystemTime {
    let messages = said(command(env!("CARGO"), dir).args(["build", "--lib", "--message-format=json"]));
    let mut messages = messages.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let library = messages.find(|message| message["target"]["name"] == "tiny").unwrap();
    std::fs::metadata(library["filenames"][0].as_str().unwrap()).unwrap().modified().unwrap()
}

fn version() -> Value {
    serde_json::from_str(&stdout(&licraft().args(["version", "-o", "json"]).assert().success())).unwrap()
}

#[test]
fn version_in_all_forms() {
    let (shown, top) = (version(), Path::new(TOP));
    let commit = match top.join(".git").exists() {
        // Not HEAD, because someone may commit while the tests run.
        true => git(
            top,
            &format!("-c safe.directory=* rev-parse --verify {}^{{commit}}", shown["commit"].as_str().unwrap()),
        ),
        false => "unknown".to_owned(),
    };
    let folder = Path::new(env!("CARGO_BIN_EXE_licraft")).parent().unwrap().file_name().unwrap();
    let (version, profile) = (env!("CARGO_PKG_VERSION"), folder.to_str().unwrap().replace("debug", "dev"));
    let (optimized, slow) =
        if env!("LICRAFT_BUILD_OPT_LEVEL") == "0" { (false, ", not optimized") } else { (true, "") };
    let data = license::DATA_VERSION;
    assert_eq!(
        shown,
        json!({
            "version": version, "dataVersion": data, "development": IS_DEVELOPMENT,
            "commit": commit, "profile": profile, "optimized": optimized,
        })
    );
    let prints = |args: &[&str], text: String| drop(licraft().args(args).assert().success().stdout_eq(text));
    let warning = if IS_DEVELOPMENT { format!("{DEVELOPMENT_WARNING}\n") } else { String::new() };
    prints(&["version"], format!("licraft {version} (commit {commit:.12}, profile {profile}{slow})\n{warning}"));
    prints(&["version", "-o", "plain"], format!("{version}\n"));
    prints(&["--version"], format!("licraft {version}\n"));
}

#[test]
fn the_commit_follows_git_and_rebuilds_only_the_binary() {
    let dir = tempfile::tempdir().unwrap();
    let (checkout, worktree) = (&dir.path().join("checkout"), &dir.path().join("worktree"));
    sources(checkout);
    git(checkout, "init");
    let first = commit(checkout);
    assert_eq!(run(checkout), format!("{first} dev 0"));
    let library = library_built(checkout);
    let binary_built = || std::fs::metadata(checkout.join("target/debug/tiny")).unwrap().modified().unwrap();
    let binary = binary_built();
    run(checkout);
    assert_eq!(binary_built(), binary, "nothing has changed");

    for change in ["status", "pack-refs --all", "switch --create other", "switch --detach"] {
        git(checkout, change);
        assert!(run(checkout).starts_with(&git(checkout, "rev-parse HEAD")), "{change}");
        let next = commit(checkout);
        assert!(run(checkout).starts_with(&next), "a commit after {change}");
    }
    assert_eq!(library_built(checkout), library);

    git(checkout, &format!("worktree add -b work ../worktree {first}"));
    assert!(run(worktree).starts_with(&first));
    let next = commit(worktree);
    assert!(run(worktree).starts_with(&next));
}

#[test]
fn cargo_install_from_git_has_the_commit() {
    let dir = tempfile::tempdir().unwrap();
    let checkout = &dir.path().join("checkout");
    sources(checkout);
    git(checkout, "init");
    let (hash, url) = (commit(checkout), format!("file://{}", checkout.display()));
    said(command(env!("CARGO"), checkout).args(["install", "--git", &url, "--root"]).arg(dir.path()));
    // The profile of the tiny package has this name, and is not optimized.
    assert_eq!(said(&mut Command::new(dir.path().join("bin/tiny"))), format!("{hash} release 0"));
}

#[test]
fn an_archive_in_another_repository_has_no_commit_and_a_profile_has_its_real_name() {
    let dir = tempfile::tempdir().unwrap();
    let archive = &dir.path().join("archive");
    sources(archive);
    git(dir.path(), "init");
    commit(dir.path());
    let mut cargo = command(env!("CARGO"), archive);
    cargo.args(["run", "--profile", "dist"]);
    assert_eq!(said(&mut cargo), "unknown dist 0");
    assert_eq!(said(cargo.env("CARGO_PROFILE_DIST_OPT_LEVEL", "2")), "unknown dist 2");
    assert_eq!(said(cargo.env("RUSTFLAGS", "-C opt-level=0")), "unknown dist 0");
}

/// A real node, which ends with the test.
struct Node(std::process::Child);

impl Drop for Node {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

#[test]
fn a_node_that_is_not_optimized_says_so_in_its_log_and_in_doctor() {
    let dir = tempfile::tempdir().unwrap();
    let (folder, log, file) = (dir.path().display(), dir.path().join("log"), dir.path().join("node.toml"));
    let [gui, product, raft, admin, metrics] = [0, 1, 2, 3, 4].map(|n| format!("127.0.0.1:{}", port(90 + n)));
    let settings = format!(
        r#"
        name = "alone"
        address = "127.0.0.1"
        data_dir = "{folder}/data"
        raft.listen = "{raft}"
        admin.socket = "{folder}/admin.sock"
        admin.listen = "{admin}"
        https.product = "{product}"
        https.gui = "{gui}"
        vip.driver = "bind"
        metrics.listen = "{metrics}"
        "#
    );
    std::fs::write(&file, settings).unwrap();
    let mut node = Command::new(env!("CARGO_BIN_EXE_licraft"));
    node.args(["node", "--config"]).arg(&file).stderr(std::fs::File::create(&log).unwrap());
    let node = Node(node.spawn().unwrap());
    let logged = || std::fs::read_to_string(&log).unwrap();
    testkit::wait::until("a node that is ready", || logged().contains("ready"));
    let ask =
        |args: &[&str]| licraft().args(["--socket", &format!("{folder}/admin.sock")]).args(args).assert().success();
    ask(&["init"]);

    let checks: Vec<Value> = serde_json::from_str(&stdout(&ask(&["doctor", "-o", "json"]))).unwrap();
    let check = checks.iter().find(|check| check["name"] == "build").unwrap();
    let (shown, text) = (version(), logged());
    let (slow, commit) = (shown["optimized"] == false, format!("commit {:.12}", shown["commit"].as_str().unwrap()));
    assert_eq!(check["result"], if slow { "warning" } else { "passed" });
    let detail = check["detail"].as_str().unwrap();
    assert!(
        detail.starts_with(&format!("alone runs {commit}")) && detail.contains("not optimized") == slow,
        "{detail}"
    );
    let line = text.lines().find(|line| line.contains(&commit)).unwrap();
    assert_eq!((line.contains("WARN"), line.contains("not optimized")), (slow, slow), "{line}");
    drop(node);
    testkit::wait::gone(dir.path()).unwrap();
}

#[test]
fn only_a_development_build_warns_about_its_data_when_a_node_or_central_starts() {
    let mut site = Site::new(testkit::program().as_ref());
    site.play("central init --name Vendor\nstart central primary-node\nstop central primary-node");
    for name in ["central", "primary-node"] {
        let log = std::fs::read_to_string(site.path(&format!("run/{name}.log"))).unwrap();
        let warns = log.lines().any(|line| line.contains("WARN") && line.contains(DEVELOPMENT_WARNING));
        assert_eq!(warns, IS_DEVELOPMENT, "{name}: {log}");
    }
}
