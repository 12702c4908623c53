//! Central gets a new host name. The test's names are `127.0.0.1`, `localhost`, and one that leads nowhere.

use super::selling::{json_of, run};
use super::*;

async fn scene() -> Scene {
    let scene = Scene::new().await;
    let settings = Settings { vendor_root: scene.central.root().pem(), ..scene.ledger.state().settings().clone() };
    scene.ledger.must(Command::SetSettings { settings });
    scene
}

/// Returns the URL that the server has afterwards. Its client is new, so that no open connection hides a wrong
/// certificate.
async fn synchronize(scene: &Scene) -> Result<String, UpstreamError> {
    node(&scene.ledger, &scene.sealer, scene.central.root()).synchronize(scene.account, "admin").await?;
    Ok(scene.ledger.state().settings().central_url.clone())
}

async fn until_synchronization(scene: &Scene, works: bool) {
    let deadline = Instant::now() + DEADLINE;
    while synchronize(scene).await.is_ok() != works {
        assert!(Instant::now() < deadline, "central has not replaced its certificate");
    }
}

fn at_localhost(scene: &Scene) -> String {
    scene.central.url().replace("127.0.0.1", "localhost")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_follows_central_only_to_a_name_that_it_reaches() {
    let scene = scene().await;
    let central = &scene.central;
    run(central, "settings set public-host localhost");
    let deadline = Instant::now() + DEADLINE;
    while synchronize(&scene).await.unwrap() != at_localhost(&scene) {
        assert!(Instant::now() < deadline, "the server has not followed");
    }
    assert!(!run(central, "start --host localhost").contains(SERVER));

    // `localhost` is now in the certificate only as a former name.
    let said = run(central, "start --host nowhere.invalid");
    assert!(said.contains(SERVER) && said.contains("localhost"), "{said}");
    entitle_more(&scene).await;
    assert_eq!(synchronize(&scene).await.unwrap(), at_localhost(&scene));
    assert_eq!(purchased(&scene.ledger, scene.account, "BASE"), 15);

    let removed = central_cli(&central.home(), &["settings", "set", "former-hosts", ""]).1;
    assert!(removed.contains(SERVER), "{removed}");
    until_synchronization(&scene, false).await;
    run(central, "settings set former-hosts localhost");
    until_synchronization(&scene, true).await;
}

async fn entitle_more(scene: &Scene) {
    scene.central.ask(entitlement("BASE", 15)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_server_with_its_own_way_to_central_keeps_it() {
    let scene = scene().await;
    run(&scene.central, "settings set public-host localhost");
    run(&scene.central, "settings set former-hosts old.invalid");
    point_at(&scene.ledger, &at_localhost(&scene));
    until_synchronization(&scene, true).await;
    point_at(&scene.ledger, &scene.central.url());
    assert_eq!(synchronize(&scene).await.unwrap(), scene.central.url());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_first_host_of_serve_keeps_the_old_one() {
    let mut central = Central::start().await;
    let old = central.running.as_ref().unwrap().address;
    central.stop().await;
    let (service, hosts) = (reopen(&central.home()).await, ["localhost".to_owned()]);
    let listen = "127.0.0.1:0".parse().unwrap();
    central.running = Some(serve::start(service, &central.home(), listen, &hosts, wall_clock()).await.unwrap());
    assert_eq!(json_of(&central, "settings get former-hosts")[0]["value"], old.to_string());
    assert_eq!(central.post(b"not a document").await, Err(400));
}
