//! `licraft agent run` and `licraft agent status` with the license files of a test root.

use super::agent::registered;
use super::proxy::stderr;
use super::server::{BASE, Site};
use super::status::Home;
use serde_json::{Value, json};
use std::process::{Command, Output};
use testkit::lab::succeeded;

/// The files of `licraft central test-licenses` for two of CAD, and a user who has them.
struct Files {
    directory: tempfile::TempDir,
    home: Home,
}

impl Files {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_licraft"));
        command.args(["central", "test-licenses", "CAD=2", "--out"]).arg(directory.path());
        succeeded("test-licenses", command.output().unwrap());
        Self { directory, home: Home::new() }
    }

    fn path(&self, name: &str) -> String {
        self.directory.path().join(name).display().to_string()
    }

    /// Runs a program that prints `started`, and exits with 7.
    async fn run(&self, file: &str, options: &[&str]) -> Output {
        let args = [&["run"][..], options, &["--", "sh", "-c", "echo started; exit 7"][..]].concat();
        self.home.agent(&[("LICRAFT_LICENSE", &self.path(file)), ("LICRAFT_ERROR_FORMAT", "json")], &args).await
    }
}

fn has_started(output: &Output) -> bool {
    output.stdout == b"started\n" && output.status.code() == Some(7)
}

/// The code of the error of a command that has not started.
fn denial(output: &Output) -> Value {
    assert!(output.stdout.is_empty() && output.status.code() == Some(1), "{output:?}");
    let error: Value = serde_json::from_str(stderr(output).lines().last().unwrap()).unwrap();
    error["error"]["code"].clone()
}

#[tokio::test]
async fn a_command_runs_from_a_file_without_a_server() {
    let files = Files::new();
    let root = files.path("test-root.pem");
    let options = ["--root", root.as_str(), "--license", "CAD=2"];
    for (file, notices) in [("valid.lic", 0), ("trial.lic", 1), ("grace.lic", 1)] {
        let output = files.run(file, &options).await;
        assert!(has_started(&output), "{file}: {output:?}");
        assert_eq!(stderr(&output).lines().count(), notices, "{file}: {output:?}");
    }
    assert!(files.home.contents().is_empty());

    assert_eq!(denial(&files.run("expired.lic", &options).await), "file-expired");
    assert_eq!(denial(&files.run("missing.lic", &options).await), "file-unusable");
    assert_eq!(denial(&files.run("valid.lic", &["--license", "CAD=3"]).await), "file-insufficient");
    assert_eq!(denial(&files.run("valid.lic", &["--license", "CAD=1", "--license", "OTHER=1"]).await), "invalid");
    let real_root = "ab".repeat(32);
    let of_other_vendor = files.run("valid.lic", &["--root-fingerprint", &real_root, "--license", "CAD=1"]).await;
    assert_eq!(denial(&of_other_vendor), "invalid");
}

#[tokio::test]
async fn the_server_is_asked_only_for_what_no_file_covers() {
    let files = Files::new();
    let site = Site::new();
    let node = site.serve().await;
    let (directory, product) = registered(&site, &[&node]).await;
    drop(product);
    let base = format!("{BASE}=1");
    let options = ["--dir", directory.path().to_str().unwrap(), "--license", "CAD=1", "--license", &base];

    // The server does not know CAD.
    let output = files.run("valid.lic", &options).await;
    assert!(has_started(&output), "{output:?}");
    assert_eq!(site.in_use(BASE), 1);

    let output = files.run("expired.lic", &options).await;
    assert!(output.stdout.is_empty(), "{output:?}");
    assert_eq!(stderr(&output).matches("expired.lic").count(), 1, "{output:?}");
    node.stop().await;
}

#[tokio::test]
async fn the_status_describes_each_file() {
    let files = Files::new();
    let whole = std::fs::read(files.path("valid.lic")).unwrap();
    std::fs::write(files.path("cut.lic"), &whole[..whole.len() / 2]).unwrap();
    let directory = files.path("");
    let variables = [("LICRAFT_LICENSE", directory.as_str())];

    let status = files.home.status(&variables, &[]).await;
    let listed = status["licenseFiles"].as_array().unwrap();
    let summary = |file: &Value| json!([file["path"], file["problem"].is_string(), file["licenses"][0]["count"]]);
    let expected = json!([
        [files.path("cut.lic"), true, null],
        [files.path("expired.lic"), false, 0],
        [files.path("grace.lic"), false, 2],
        [files.path("trial.lic"), false, 2],
        [files.path("valid.lic"), false, 2],
    ]);
    assert_eq!(Value::from_iter(listed.iter().map(summary)), expected);

    let expired = &listed[1];
    let license = &expired["licenses"][0];
    let text = String::from_utf8(files.home.agent(&variables, &["status"]).await.stdout).unwrap();
    for part in [&expired["customer"], &expired["machine"], &license["validUntil"], &license["notice"]] {
        assert!(text.contains(part.as_str().unwrap()), "{part} is not in {text}");
    }

    let status = files.home.status(&variables, &["--root-fingerprint", &"ab".repeat(32)]).await;
    assert!(status["licenseFiles"].as_array().unwrap().iter().all(|file| file["problem"].is_string()), "{status}");
    assert!(files.home.contents().is_empty());
}
