//! The Debian package, the RPM, a release, and `cargo install`.

mod central_upgrade;
mod release;
mod site;
mod targets;
mod versions;
mod windows;

use std::ffi::OsStr;
use std::path::Path;
use std::process::Command;

/// The last proof of `licraft demo --non-interactive`.
const DEMO_END: &str = "totals are exact";
const RELEASE_0_1: &str = testkit::pins::RELEASES[0].commit;
const ARM: &str = "aarch64-unknown-linux-gnu";
const WINDOWS: &str = "x86_64-pc-windows-gnu";

fn top() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    // A user builds without the lints of `tests/run`.
    command.current_dir(top()).env_remove("RUSTC_WORKSPACE_WRAPPER").env_remove("CLIPPY_ARGS");
    // Every package contains the manual as a site.
    let mdbook = testkit::tools::conda("mdbook=0.5.2").join("bin");
    command.env("PATH", format!("{}:{}", mdbook.display(), std::env::var("PATH").unwrap()));
    command
}

/// Like [`command`], for a program that builds the C library for `target`, which the installed Rust may lack.
fn cross(target: &str, program: impl AsRef<OsStr>) -> Command {
    let mut command = command("tests/runner/cross");
    command.arg(target).arg(program);
    command
}

#[track_caller]
fn said(command: &mut Command) -> String {
    let done = command.output().unwrap();
    let said = String::from_utf8_lossy(&done.stdout).into_owned();
    assert!(done.status.success(), "{command:?}: {said}\n{}", String::from_utf8_lossy(&done.stderr));
    said
}

#[track_caller]
fn refusal(command: &mut Command) -> String {
    let done = command.output().unwrap();
    assert_eq!(done.status.code(), Some(1), "{command:?}: {done:?}");
    String::from_utf8(done.stderr).unwrap()
}

/// Tests that use the compilers of a release take turns, because both C libraries are compiled to the same path.
fn release_lock() -> std::fs::File {
    if command("micromamba").arg("--version").output().is_err() {
        testkit::cannot_run("micromamba is missing, which installs the compilers of a release");
    }
    let lock = std::fs::File::create(testkit::target().join("portable.lock")).unwrap();
    lock.lock().unwrap();
    lock
}

fn need_cross_tools() {
    testkit::need_program("rpmbuild", "rpm");
    need(command("deploy/linux/need-cross").arg("aarch64"));
}

fn need_windows_tools() {
    need(&mut command("deploy/windows/need-cross"));
}

/// The test cannot run if this check of a prerequisite fails.
fn need(check: &mut Command) {
    let output = check.output().unwrap();
    if !output.status.success() {
        testkit::cannot_run(&String::from_utf8_lossy(&output.stderr));
    }
}

/// A folder with an older package in `2`, and a newer one in `10`.
fn packages(format: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for revision in ["2", "10"] {
        let options = [format, "--test", testkit::program(), "--revision", &format!("{revision}.gabc1234"), "--out"];
        said(command(top().join("deploy/package")).args(options).arg(folder.path().join(revision)));
    }
    folder
}

fn on_fresh_hosts(script: &str, packages: &Path) {
    testkit::need_root();
    testkit::need_program("mmdebstrap", "mmdebstrap");
    testkit::need_program("systemd-nspawn", "systemd-container");
    let apart = ["--kill-after=5", "1200", "unshare", "--mount-proc", "--pid", "--fork", "--kill-child", script];
    said(command("timeout").args(apart).arg(testkit::target().join("tools")).arg(packages));
}

#[test]
fn the_tutorial_and_the_second_day_work_with_the_package_under_systemd() {
    let directory = tempfile::tempdir().unwrap();
    said(command("deploy/package").args(["--test", testkit::program(), "--out"]).arg(directory.path()));
    on_fresh_hosts("tests/suites/package/tutorial", directory.path());
}

#[test]
#[ignore = "long: runs over 100 examples; CI runs those of the tutorial and of central's second day"]
fn each_example_that_names_a_path_works_with_the_package_under_systemd() {
    testkit::need_program("jq", "jq");
    let directory = tempfile::tempdir().unwrap();
    said(command("deploy/package").args(["--test", testkit::program(), "--out"]).arg(directory.path()));
    on_fresh_hosts("tests/suites/package/examples", directory.path());
}

#[test]
#[ignore = "long: builds packages, and boots a system"]
fn the_debian_package_is_installed_upgraded_and_removed() {
    testkit::need_program("lintian", "lintian");
    let folder = packages("deb");
    let (package, unpacked) = (folder.path().join("2/debian/licraft.deb"), folder.path().join("unpacked"));
    // tests/runner/rustc links the binary of the tests to a fixed address.
    let options = ["--no-cfg", "--no-override", "--suppress-tags", "hardening-no-pie", "--fail-on", "error,warning"];
    said(command("lintian").args(options).arg(&package));
    assert!(said(command("dpkg-deb").arg("--field").arg(&package).arg("Depends")).contains("ca-certificates"));
    said(command("dpkg-deb").arg("--extract").args([&package, &unpacked]));
    testkit::manual::is_whole_in_package(&unpacked);

    let old = [testkit::release(RELEASE_0_1), folder.path().join("0.1")];
    said(command(top().join("tests/suites/package/pack-0.1")).arg(RELEASE_0_1).args(old));
    on_fresh_hosts("tests/suites/package/debian", folder.path());
}

#[test]
#[ignore = "long: builds packages, and boots a system"]
fn the_rpm_is_installed_upgraded_and_removed() {
    testkit::need_program("rpmlint", "rpmlint");
    let folder = packages("rpm");
    let built = folder.path().join("2/rpm/licraft.rpm");
    let query = |option| said(command("rpm").args(["--query", "--package", option]).arg(&built));
    let needs = query("--requires");
    assert!(needs.contains("libc.so.6(GLIBC_2.34)"), "{needs}");
    // Libraries and features of rpm have brackets.
    let mut needs: Vec<_> = needs.lines().filter(|need| !need.contains('(')).collect();
    needs.dedup();
    assert_eq!(needs, ["/bin/sh", "/usr/sbin/useradd", "ca-certificates", "coreutils", "findutils", "grep", "systemd"]);

    let released = folder.path().join(query("--queryformat=%{NVRA}.rpm"));
    std::fs::hard_link(&built, &released).unwrap();
    let report = command("rpmlint").args(["--config", "deploy/rpm/rpmlint.toml"]).arg(released).output().unwrap();
    let report = String::from_utf8(report.stdout).unwrap();
    let findings = report.lines().filter_map(|line| Some(line.strip_prefix("licraft")?.split_once(": ")?.1));
    // rpmlint 2.4.0 takes the section of a manual page for its name.
    let files = query("--list");
    assert!(files.contains("/usr/share/doc/licraft/html/searchindex"), "{files}");
    let has_page = |program: &str| files.contains(&format!("/man1/{program}.1.gz\n"));
    let findings = findings.filter(|line| !line.strip_prefix("W: no-manual-page-for-binary ").is_some_and(has_page));
    // tests/runner/rustc links the binary of the tests to a fixed address.
    let findings = findings.filter(|line| !line.contains("position-independent-executable"));
    // The project has no home page, and only `deploy/sign` adds a signature.
    assert_eq!(findings.collect::<Vec<_>>(), ["W: no-url-tag", "E: no-signature"], "{report}");

    on_fresh_hosts("tests/suites/package/rpm", folder.path());
}

#[test]
#[ignore = "long: boots a system"]
fn the_test_command_leaves_no_service_enabled_or_running() {
    on_fresh_hosts("tests/suites/package/services", tempfile::tempdir().unwrap().path());
}

/// Builds the last commit. The other tests run a binary with some optimized crates.
#[test]
#[ignore = "long: builds the binary without optimization; CI runs the same demo in the suite `demo`"]
fn the_first_command_of_the_readme_runs_the_demo() {
    let clone = tempfile::tempdir().unwrap();
    said(command("git").args(["clone", "--quiet", "."]).arg(clone.path()));
    let readme = std::fs::read_to_string(clone.path().join("README.md")).unwrap();
    let line = readme.lines().find(|line| line.starts_with("cargo ")).unwrap().split('#').next().unwrap();
    let script = format!("{line} --non-interactive --port-base {}", testkit::ports::port(0));
    let mut shell = command("sh");
    shell.args(["-c", &script]).current_dir(&clone).env("CARGO_TARGET_DIR", testkit::target().join("demo"));
    let demo = said(&mut shell);
    assert!(demo.contains(DEMO_END), "{demo}");
}

/// Installs the last commit: changes that are not committed are not tested.
#[test]
#[ignore = "long: builds the optimized program"]
fn the_program_of_cargo_install_runs_the_demo() {
    let (home, outside) = (top(), tempfile::tempdir().unwrap());
    let said = |command: &mut Command| said(command.current_dir(&outside));
    let commit = said(Command::new("git").arg("-C").arg(home).args(["rev-parse", "HEAD"]));
    let mut install = command(env!("CARGO"));
    install.args(["install", "--locked", "--git", url::Url::from_file_path(home).unwrap().as_str()]);
    said(install.arg("--root").arg(outside.path()).arg("--target-dir").arg(testkit::target().join("install")));

    let licraft = || Command::new(outside.path().join("bin/licraft"));
    let version: serde_json::Value = serde_json::from_str(&said(licraft().args(["version", "-o", "json"]))).unwrap();
    assert!(version["commit"] == commit.trim(), "{version} is not {commit}");
    assert!(version["profile"] == "release" && version["optimized"] == true, "{version}");
    let demo = said(licraft().env_clear().args([
        "demo",
        "--non-interactive",
        "--port-base",
        &testkit::ports::port(0).to_string(),
    ]));
    assert!(demo.contains(DEMO_END), "{demo}");
}
