//! A copy of central, made while it serves, replaces a lost central.

use super::registration::{STRANGER, code_for, server_with};
use super::*;
use testkit::wait::until;

const PASSPHRASE: &str = "several words for the backup";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_continues_and_assigns_nothing_twice() {
    let mut scene = Scene::new().await;
    let code = code_for(&scene.central, "Lab").await;
    let copy = scene.central.dir.path().join("copy");
    scene.central.copy_to(&copy).await;

    // After the copy was made, the code is used, and a server synchronizes twice.
    let (_, other, account) = server_with(&scene.central, STRANGER, "Lab", &code);
    other.approve_account(account, "admin").await.unwrap();
    for _ in 0..2 {
        scene.node.synchronize(scene.account, "admin").await.unwrap();
    }
    scene.central.stop().await;
    std::fs::remove_dir_all(scene.central.home()).unwrap();
    std::fs::rename(&copy, scene.central.home()).unwrap();
    scene.central.serve().await;

    let url = scene.central.url();
    let (late, thief, account) = server_with(&scene.central, &"ab".repeat(16), "Lab", &code);
    point_at(&late, &url);
    assert_eq!(refusal(&thief.approve_account(account, "admin").await.unwrap_err()), RefusalReason::CodeInvalid);

    // The server knows more than the copy. After the vendor has re-adopted it, it continues.
    point_at(&scene.ledger, &url);
    let error = scene.node.synchronize(scene.account, "admin").await.unwrap_err();
    assert_eq!(refusal(&error), RefusalReason::SequenceGap);
    scene.central.take_back(&error).await;
    for _ in 0..2 {
        scene.node.synchronize(scene.account, "admin").await.unwrap();
    }
    assert_eq!(purchased(&scene.ledger, scene.account, "BASE"), 10);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_that_fails_is_reported_and_stops_nothing() {
    let central = Central::start().await;
    let folder = daily(&central).parent().unwrap().to_owned();
    std::fs::remove_dir_all(folder).unwrap();
    run(&central, &["settings", "set", "backup-keep", "2"]);
    until("the event", || run(&central, &["server", "events"]).contains("backup-failed"));
}

fn run(central: &Central, args: &[&str]) -> String {
    let (status, out, error) = central_cli(&central.home(), args);
    assert_eq!(status, 0, "{error}");
    out
}

fn verify(args: &[&str]) -> serde_json::Value {
    let output = crate::cli::licraft().args(["backup", "verify", "-o", "json"]).args(args).assert().success();
    serde_json::from_slice(&output.get_output().stdout).unwrap()
}

/// Turns the daily backups on, and waits for the first.
fn daily(central: &Central) -> PathBuf {
    let folder = central.dir.path().join("backups");
    std::fs::create_dir(&folder).unwrap();
    run(central, &["settings", "set", "backup-passphrase", PASSPHRASE]);
    run(central, &["settings", "set", "backup-folder", folder.to_str().unwrap()]);
    until("the backup", || run(central, &["server", "events"]).contains("backup-saved"));
    std::fs::read_dir(folder).unwrap().next().unwrap().unwrap().path()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_a_restore_elsewhere_one_command_resumes_each_server_that_has_one_copy() {
    let mut scene = Scene::new().await;
    let code = code_for(&scene.central, "Lab").await;
    let (ledger, single, account) = server_with(&scene.central, STRANGER, "Lab", &code);
    single.approve_account(account, "admin").await.unwrap();
    let file = daily(&scene.central);
    assert!(!String::from_utf8_lossy(&std::fs::read(&file).unwrap()).contains("PRIVATE KEY"));

    // The backup lacks an order, a promotion, and that a server was cloned.
    let order =
        "order add --smart-account Example --virtual-account Lab --license BASE --quantity 7 --perpetual --reference A";
    let order: Vec<_> = order.split(' ').collect();
    run(&scene.central, &order);
    single.synchronize(account, "admin").await.unwrap();
    ledger.must(Command::RaiseIncarnation);
    scene.node.synchronize(scene.account, "admin").await.unwrap();
    let (cloned, clone) = scene.copy();
    scene.node.synchronize(scene.account, "admin").await.unwrap();
    scene.central.stop().await;
    std::fs::remove_dir_all(scene.central.home()).unwrap();

    let mut new = Central { dir: tempfile::tempdir().unwrap(), running: None };
    let restore = |passphrase: &str| {
        let given = new.dir.path().join("passphrase");
        std::fs::write(&given, passphrase).unwrap();
        central_cli(&new.home(), &["restore", file.to_str().unwrap(), "--passphrase-file", given.to_str().unwrap()])
    };
    assert!(restore("some other long words").2.contains("passphrase is wrong") && !new.home().exists());
    assert!(restore(PASSPHRASE).1.contains("server resume"));
    assert!(restore(PASSPHRASE).2.contains("is not empty"));
    new.serve().await;
    for (ledger, node, account) in
        [(&ledger, &single, account), (&scene.ledger, &scene.node, scene.account), (&cloned, &clone, scene.account)]
    {
        point_at(ledger, &new.url());
        assert!(node.synchronize(account, "admin").await.unwrap_err().to_string().contains("server resume"));
    }
    assert_eq!(purchased(&ledger, account, "BASE"), 7);

    let mut operator = super::pages::signed_in(&new, &["ann"]).await;
    operator.get("/servers").await.says("Central was restored");
    run(&new, &order);
    assert!(central_cli(&new.home(), &["server", "resume"]).2.contains("transfers"));
    let said = run(&new, &["server", "resume", "--yes"]);
    assert!(said.starts_with("1 server can") && said.contains(SERVER), "{said}");
    for _ in 0..2 {
        single.synchronize(account, "admin").await.unwrap();
    }
    assert_eq!(purchased(&ledger, account, "BASE"), 7);
    new.take_back(&scene.node.synchronize(scene.account, "admin").await.unwrap_err()).await;
    scene.node.synchronize(scene.account, "admin").await.unwrap();
    clone.synchronize(scene.account, "admin").await.unwrap_err();
    run(&new, &["audit", "verify"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rollover_is_followed_by_a_backup_with_the_new_keys() {
    let central = Central::start().await;
    let root_key = central.home().join("root-key.pem");
    let rollover = || run(&central, &["issuing-ca", "rollover", "--root-key", root_key.to_str().unwrap(), "--yes"]);
    assert!(rollover().contains("run `licraft central backup"));
    let first = daily(&central);
    assert!(rollover().contains("saves a backup with the new keys"));
    until("the second backup", || run(&central, &["server", "events"]).matches("backup-saved").count() > 1);

    let newest = first.parent().unwrap().read_dir().unwrap().map(|entry| entry.unwrap().path()).max().unwrap();
    let passphrase = central.dir.path().join("passphrase");
    std::fs::write(&passphrase, PASSPHRASE).unwrap();
    let restored = Central { dir: tempfile::tempdir().unwrap(), running: None };
    run(&restored, &["restore", newest.to_str().unwrap(), "--passphrase-file", passphrase.to_str().unwrap()]);
    assert_eq!(run(&restored, &["issuing-ca", "show"]), run(&central, &["issuing-ca", "show"]));
    assert!(first.exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_command_saves_an_encrypted_file_whether_central_runs_or_not() {
    let mut central = Central::start().await;
    let work = tempfile::tempdir().unwrap();
    let path = |name: &str| work.path().join(name).to_str().unwrap().to_owned();
    std::fs::write(path("passphrase"), PASSPHRASE).unwrap();
    let home = central.home();
    let save = |name: &str| central_cli(&home, &["backup", &path(name), "--passphrase-file", &path("passphrase")]).0;
    std::fs::write(path("noted"), format!("{PASSPHRASE}\nkept in the safe\n")).unwrap();
    for options in [&[][..], &["--passphrase-file", &path("noted")]] {
        let status = central_cli(&home, &[&["backup", &path("any-name")][..], options].concat()).0;
        assert!(status == 2 && !Path::new(&path("any-name")).exists(), "{options:?}");
    }
    assert_eq!([save("running"), save("running"), save("missing/file")], [0, 1, 1]);
    central.stop().await;
    assert_eq!(save("stopped"), 0);
    for name in ["running", "stopped"] {
        assert!(!String::from_utf8_lossy(&std::fs::read(path(name)).unwrap()).contains("PRIVATE KEY"));
        let verified = verify(&[&path(name), "--passphrase-file", &path("passphrase")]);
        assert_eq!(verified["fingerprint"], central.root().fingerprint());
        let restored = work.path().join(format!("from-{name}"));
        assert_eq!(central_cli(&restored, &["restore", &path(name), "--passphrase-file", &path("passphrase")]).0, 0);
        assert_eq!(central_cli(&restored, &["customer", "list"]), central_cli(&home, &["customer", "list"]));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_overview_and_start_say_while_no_backup_leaves_the_host() {
    const OFF: &str = "No backup leaves this host";
    let central = Central::start().await;
    let mut operator = super::pages::signed_in(&central, &["ann"]).await;
    operator.get("/").await.says(OFF);
    assert!(run(&central, &["start", "--host", "127.0.0.1"]).contains(OFF));
    daily(&central);
    let page = operator.get("/").await;
    assert!(!page.text.contains(OFF) && page.text.contains("only if you copy"), "{}", page.text);
    assert!(!run(&central, &["start", "--host", "127.0.0.1"]).contains(OFF));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_passphrase_is_followed_by_a_backup_that_it_opens() {
    const NEW: &str = "four other long words";
    let central = Central::start().await;
    let first = daily(&central);
    run(&central, &["settings", "set", "backup-passphrase", NEW]);
    until("the second backup", || run(&central, &["server", "events"]).matches("backup-saved").count() == 2);
    let files = std::fs::read_dir(first.parent().unwrap()).unwrap().map(|entry| entry.unwrap().path());
    let opens = |file: &Path| ::backup::CentralBackup::read(NEW, std::fs::File::open(file).unwrap()).is_ok();
    let opened: Vec<_> = files.filter(|file| opens(file)).collect();
    assert!(opened.len() == 1 && first.exists() && opened[0] > first, "{opened:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_local_copy_lacks_the_root_key_and_restores_without_a_passphrase() {
    use std::os::unix::fs::PermissionsExt;
    let mut central = Central::start().await;
    central.stop().await;
    let (home, directory) = (central.home(), central.home().join("backups"));
    std::fs::copy(home.join("root-key.pem"), home.join("root-key.pem.bak")).unwrap();
    std::fs::set_permissions(&home, std::fs::Permissions::from_mode(0o755)).unwrap();
    // One of these was saved while the clock was wrong.
    std::fs::create_dir_all(&directory).unwrap();
    std::fs::read_dir(&directory).unwrap().for_each(|file| std::fs::remove_file(file.unwrap().path()).unwrap());
    let names = ["2020-01-01", "2020-01-02", "2020-01-03", "2999-01-01"].map(|day| format!("daily-{day}.backup"));
    names.iter().for_each(|name| std::fs::write(directory.join(name), "").unwrap());
    central.serve().await;
    let left = || Vec::from_iter(std::fs::read_dir(&directory).unwrap().map(|entry| entry.unwrap().path()));
    until("the local copy", || left().len() == 3);
    let copy = left().into_iter().max().unwrap();
    assert!(directory.join(&names[1]).exists() && directory.join(&names[2]).exists() && !copy.ends_with(&names[3]));
    let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!([mode(&home), mode(&copy)], [0o700, 0o600]);

    assert_eq!(verify(&[copy.to_str().unwrap()])["hasRootKey"], false);
    let restored = Central { dir: tempfile::tempdir().unwrap(), running: None };
    run(&restored, &["restore", copy.to_str().unwrap()]);
    assert_eq!(run(&restored, &["catalog", "list"]), run(&central, &["catalog", "list"]));
    assert_eq!(std::fs::read_dir(restored.dir.path()).unwrap().count(), 1);
    assert!(!restored.home().join("root-key.pem").exists() && !restored.home().join("root-key.pem.bak").exists());
}
