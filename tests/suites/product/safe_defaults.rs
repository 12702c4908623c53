//! A product knows its vendor, and keeps its state directory to itself.

use super::agent::{open, product, reopen, settings, want};
use super::server::{BASE, Site, TOKEN};
use client::{Checkout, Client, Core, RootPin, Settings, Setup};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

#[test]
fn no_agent_opens_without_a_root() {
    let parent = tempfile::tempdir().unwrap();
    let dir = parent.path().join("state");
    let setup = || Setup::new(Settings::default(), Some(product("SN1")));
    for error in [
        Client::open_with(&dir, setup()).err(),
        Client::open_job(setup()).err(),
        Core::open_with(None, setup(), client::now()).err(),
        Checkout::new(Some(&dir), setup(), want(&[(BASE, 1)]), Duration::ZERO).err(),
    ] {
        let error = error.expect("it has opened");
        assert!(error.code() == "invalid" && error.to_string().contains("vendor-root.pem"), "{error}");
    }
    assert!(!dir.exists());
}

/// The server of these tests has no proofs, like one that a customer has changed.
#[tokio::test]
async fn with_a_root_a_license_needs_a_proof() {
    let site = Site::new();
    let node = site.serve().await;
    let dir = tempfile::tempdir().unwrap();
    let root = Some(RootPin::Certificate(site.root_der.clone()));
    let mut agent = open(dir.path(), Settings { root, ..settings(&site, &[&node]) });
    agent.register(TOKEN).await.unwrap();
    agent.request(want(&[(BASE, 1)])).await.unwrap();
    let status = agent.status();
    assert_eq!((status.count(BASE), status.licenses[0].status.as_str()), (0, "Not Proven"));

    drop(agent);
    assert_eq!(reopen(dir.path()).status().count(BASE), 1, "for any vendor");
}

#[test]
fn a_state_directory_is_private_unless_it_has_other_files() {
    let parent = tempfile::tempdir().unwrap();
    let dir = parent.path().join("state");
    let mode_after_a_start = |dir: &Path| {
        drop(reopen(dir));
        fs::metadata(dir).unwrap().permissions().mode() & 0o7777
    };
    assert_eq!(mode_after_a_start(&dir), 0o700);

    fs::set_permissions(&dir, fs::Permissions::from_mode(0o755)).unwrap();
    assert_eq!(mode_after_a_start(&dir), 0o700);

    fs::set_permissions(parent.path(), fs::Permissions::from_mode(0o755)).unwrap();
    assert_eq!(mode_after_a_start(parent.path()), 0o755);
}
