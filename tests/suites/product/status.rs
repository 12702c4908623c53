//! `licraft agent status` finds the directories of products with an SDK, and leaves them as they are.

use super::agent::{open, settings, want};
use super::proxy::{agent_with, stderr};
use super::server::{BASE, Site, TOKEN};
use client::Settings;
use license::{OverUse, Policy};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::SystemTime;

/// The home directory of a user.
pub struct Home(tempfile::TempDir);

impl Home {
    pub fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    fn product(&self, name: &str) -> PathBuf {
        self.path().join(".local/state/licraft").join(name)
    }

    /// Runs `licraft agent` as this user.
    pub async fn agent(&self, variables: &[(&str, &str)], args: &[&str]) -> Output {
        let own = [("HOME", self.path().to_str().unwrap()), ("XDG_STATE_HOME", "")];
        agent_with(&[&own[..], variables].concat(), args).await
    }

    pub async fn status(&self, variables: &[(&str, &str)], options: &[&str]) -> Value {
        let output = self.agent(variables, &[&["status", "-o", "json"][..], options].concat()).await;
        assert!(output.status.success(), "{}", stderr(&output));
        serde_json::from_slice(&output.stdout).unwrap()
    }

    /// Everything in it, with the time of its last change.
    pub fn contents(&self) -> BTreeMap<PathBuf, (SystemTime, Vec<u8>)> {
        let mut contents = BTreeMap::new();
        let mut directories = vec![self.path().to_owned()];
        while let Some(directory) = directories.pop() {
            for entry in directory.read_dir().unwrap().map(Result::unwrap) {
                let about = entry.metadata().unwrap();
                let bytes = if about.is_file() { fs::read(entry.path()).unwrap() } else { Vec::new() };
                contents.insert(entry.path(), (about.modified().unwrap(), bytes));
                directories.extend(about.is_dir().then(|| entry.path()));
            }
        }
        contents
    }
}

#[tokio::test]
async fn the_only_product_is_shown_while_it_runs_and_nothing_changes() {
    let site = Site::new();
    site.set_policy(Policy { over_use: OverUse::Refuse, lease_seconds: 600, ..Policy::default() });
    let node = site.serve().await;
    let home = Home::new();
    let directory = home.product("CAD@lab-7");
    let named = Settings { user: Some("ann".into()), label: Some("design".into()), ..settings(&site, &[&node]) };
    let mut product = open(&directory, named);
    product.register(TOKEN).await.unwrap();
    product.request(want(&[(BASE, 2)])).await.unwrap();
    std::os::unix::fs::symlink("CAD@lab-7", home.product("CAD@machine-b028-6d58")).unwrap();
    fs::create_dir(home.product("license-clocks")).unwrap();

    let before = home.contents();
    let by_name = ["--dir", directory.to_str().unwrap(), "--software-version", "9"];
    for options in [&[][..], &by_name[..]] {
        let status = home.status(&[("LICRAFT_LABEL", "other")], options).await;
        assert_eq!(status["directory"], json!(directory));
        assert_eq!(status["otherDirectories"], json!([]));
        assert_eq!(status["licenses"][0]["count"], 2, "{status}");
        assert!(home.contents() == before, "{options:?} has changed a file");
    }
    product.renew_seats().await.unwrap();
    assert_eq!(site.in_use(BASE), 2);
    node.stop().await;
}

#[tokio::test]
async fn several_directories_are_listed_with_a_command_that_shows_each() {
    let site = Site::new();
    let node = site.serve().await;
    let home = Home::new();
    let [cad, run, returned, go] =
        ["CAD@pc", "SOLVER@pc/borrowed-2", "SOLVER@pc/borrowed-1", "VIEWER@pc"].map(|name| home.product(name));
    drop(open(&cad, settings(&site, &[&node])));
    drop(open(&returned, settings(&site, &[&node])));
    open(&run, settings(&site, &[&node])).register(TOKEN).await.unwrap();
    fs::create_dir(&go).unwrap();
    fs::write(go.join("state.json"), "{}").unwrap();

    let before = home.contents();
    let status = home.status(&[], &[]).await;
    let listed = status["otherDirectories"].as_array().unwrap();
    assert_eq!(Value::from_iter(listed.iter().map(|one| one["path"].clone())), json!([cad, run, go]));
    assert!(status["directory"].is_null() && listed[2]["command"].is_null(), "{status}");
    let text = String::from_utf8(home.agent(&[], &["status"]).await.stdout).unwrap();
    assert!(text.contains(go.to_str().unwrap()), "{text}");
    for (one, state) in listed.iter().zip(["unregistered", "no-licenses-in-use"]) {
        let command = one["command"].as_str().unwrap();
        assert!(text.contains(command), "{text}");
        let options = Vec::from_iter(command.strip_prefix("licraft agent status ").unwrap().split(' '));
        assert_eq!(home.status(&[], &options).await["state"], state);
    }
    assert!(home.contents() == before);
    node.stop().await;
}

#[tokio::test]
async fn a_machine_without_state_shows_its_code_and_stays_without_state() {
    let Ok(code) = client::machine_code() else { testkit::cannot_run("this machine has no machine ID") };
    let home = Home::new();
    assert_eq!(String::from_utf8(home.agent(&[], &["machine-code"]).await.stdout).unwrap(), format!("{code}\n"));
    let output = home.agent(&[], &["status"]).await;
    assert!(String::from_utf8_lossy(&output.stdout).contains(&code), "{output:?}");
    assert_eq!(output.status.code(), Some(1), "scripts register after this code");
    assert!(home.contents().is_empty());
}
