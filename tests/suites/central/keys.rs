//! A removed data node knows the old keys. They are replaced, and central refuses them.

use super::*;
use documents::next_server_key;
use pki::seal::fresh_key;

/// Replaces the keys in the same way as the active node after a removal.
pub fn replace_keys(scene: &Scene) {
    let (state, sealer) = (scene.ledger.state(), &scene.sealer);
    let key = sealer.add(fresh_key());
    let own = state.server_certificate().own_key.as_ref().unwrap();
    let cluster_ca = ClusterCa {
        certificate: vec![1],
        bridges: vec![vec![1]],
        key: sealer.seal_with(key, ServerCertificate::CA_KEY_CONTEXT, b"key").unwrap(),
    };
    let server_key = Some(next_server_key(own, sealer, key).unwrap());
    let (previous, node_keys) = (sealer.in_force(), [].into());
    scene.ledger.must(Command::BeginResealing { key, previous, cluster_ca, server_key, node_keys, ca_link: None });
    assert!(sealer.put_in_force(key));
    let reseal = |(place, old): (SealedPlace, &Sealed)| {
        // The administrator's password hash is not valid here.
        let new = sealer.seal(place.context(), &sealer.open(place.context(), old).unwrap_or_default());
        Resealed { place, old: old.clone(), new }
    };
    let secrets = scene.ledger.state().sealed_before().map(reseal).collect();
    scene.ledger.must(Command::Reseal { secrets });
    scene.ledger.must(Command::EndResealing { key });
}

/// The data of a removed data node, or of a backup.
pub fn stolen(scene: &Scene) -> (Arc<Memory>, Upstream) {
    let sealer = Sealer::from_bytes(&scene.sealer.to_bytes()).unwrap();
    let ledger = memory(State::clone(&scene.ledger.state()));
    let node = node(&ledger, &sealer, scene.central.root());
    (ledger, node)
}

#[tokio::test(flavor = "multi_thread")]
async fn new_keys_are_used_from_the_next_synchronization_and_old_ones_are_refused() {
    let scene = Scene::new().await;
    let settings = Settings { vip: vec!["10.0.0.12".into()], ..scene.ledger.state().settings().clone() };
    scene.ledger.must(Command::SetSettings { settings });
    scene.node.want_certificate().await.unwrap();
    scene.node.synchronize(scene.account, "admin").await.unwrap();
    let (_, thief) = stolen(&scene);
    let before = scene.account().keys.unwrap();
    let tls = scene.ledger.state().server_certificate().current.clone().unwrap();

    // One synchronization was sent with the old keys. Its answer arrives after the change.
    let asked = scene.node.request(scene.account, "admin").await.unwrap();
    let response = scene.central.post(&asked.document).await.unwrap();
    replace_keys(&scene);
    scene.node.import(&response, false, "admin").await.unwrap();
    assert_eq!(scene.account().keys.unwrap().ca_csr, before.ca_csr, "central has not certified others yet");

    // The answer with the new certificates is lost once, and the server starts a new life in the meantime.
    let asked = scene.node.request(scene.account, "admin").await.unwrap();
    let lost = scene.central.post(&asked.document).await.unwrap();
    assert_eq!(scene.central.post(&asked.document).await.unwrap(), lost, "the same answer again");
    scene.ledger.must(Command::RaiseIncarnation);
    scene.node.synchronize(scene.account, "admin").await.unwrap();
    let after = scene.account().keys.unwrap();
    assert_ne!((&after.ca_csr, &after.signer_cert), (&before.ca_csr, &before.signer_cert));
    assert_eq!(
        ca::uris(&after.ca_chain[0]).unwrap(),
        ca::uris(&before.ca_chain[0]).unwrap(),
        "products identify the account by this"
    );
    assert_ne!(scene.ledger.state().server_certificate().current.as_ref().unwrap().chain[0], tls.chain[0]);

    // A client with the old keys is refused, and has no effect.
    for _ in 0..2 {
        let refused = thief.synchronize(scene.account, "thief").await.unwrap_err();
        assert_eq!(refusal(&refused), RefusalReason::Twin, "{refused}");
    }
    scene.node.synchronize(scene.account, "admin").await.unwrap();

    // More accounts and more changes continue from there.
    let second = request_account(&scene.ledger, "SECOND", "Lab");
    admit(&scene.central.home(), &scene.node, second).await.unwrap();
    replace_keys(&scene);
    replace_keys(&scene);
    for account in [second, scene.account] {
        scene.node.synchronize(account, "admin").await.unwrap();
        scene.node.synchronize(account, "admin").await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replaced_keys_are_refused_for_an_account_that_has_not_synchronized_since() {
    let scene = Scene::new().await;
    let second = request_account(&scene.ledger, "SECOND", "Lab");
    admit(&scene.central.home(), &scene.node, second).await.unwrap();
    scene.ledger.must(Command::RaiseIncarnation);
    let (_, thief) = stolen(&scene);
    replace_keys(&scene);
    scene.node.synchronize(scene.account, "admin").await.unwrap();
    let refused = thief.synchronize(second, "thief").await.unwrap_err();
    assert_eq!(refusal(&refused), RefusalReason::Twin, "{refused}");
    scene.node.synchronize(second, "admin").await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn one_manual_synchronization_replaces_the_keys_even_with_an_open_request() {
    let scene = Scene::new().await;
    let settings = Settings { vip: vec!["10.0.0.12".into()], ..scene.ledger.state().settings().clone() };
    scene.ledger.must(Command::SetSettings { settings });
    scene.node.want_certificate().await.unwrap();
    let before = scene.account().keys.unwrap();
    // An open request, which also asks for the first certificate of the product port.
    scene.node.request(scene.account, "admin").await.unwrap();
    let wanted = scene.ledger.state().server_certificate().wanted.clone().unwrap();
    replace_keys(&scene);
    scene.node.synchronize(scene.account, "admin").await.unwrap();
    assert_ne!(scene.account().keys.unwrap().ca_csr, before.ca_csr);
    let current = scene.ledger.state().server_certificate().current.clone().unwrap();
    assert_ne!(ca::certificate_key(&current.chain[0]).unwrap(), ca::csr_public_key(&wanted.csr).unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_older_backup_continues_after_the_vendor_has_readopted_it() {
    let scene = Scene::new().await;
    let second = request_account(&scene.ledger, "SECOND", "Lab");
    admit(&scene.central.home(), &scene.node, second).await.unwrap();
    let (ledger, restored) = stolen(&scene);
    replace_keys(&scene);
    for account in [scene.account, second] {
        scene.node.synchronize(account, "admin").await.unwrap();
    }

    let member = Member {
        node_id: 1,
        name: "n".into(),
        public_address: "10.0.0.5".into(),
        cluster_address: "10.0.0.5:7441".into(),
        witness: false,
        key_hash: [1; 32],
        joined: Millis(1),
        retired: None,
    };
    let state = State::clone(&ledger.state()).restored((ledger.clock())(), 77, member);
    ledger.replace(state);
    let refused = restored.synchronize(scene.account, "admin").await.unwrap_err();
    assert_eq!(refusal(&refused), RefusalReason::Twin, "{refused}");
    scene.central.take_back(&refused).await;
    for account in [scene.account, second] {
        restored.synchronize(account, "admin").await.unwrap();
        restored.synchronize(account, "admin").await.unwrap();
        let refused = scene.node.synchronize(account, "admin").await.unwrap_err();
        assert_eq!(refusal(&refused), RefusalReason::Twin, "{refused}");
    }
}
