//! An account that central has lost or released continues with a new code. Names at central can change.

use super::keys::{replace_keys, stolen};
use super::registration::{STRANGER, code_for, server_with};
use super::*;
use pki::registration::RegistrationCode;
use testkit::pins::Site;

fn enter(ledger: &Memory, sealer: &Sealer, account: AccountId, virtual_account: &str, code: &RegistrationCode) {
    let code = sealer.seal(Account::CODE_CONTEXT, code.to_string().as_bytes());
    ledger.must(Command::ReconnectAccount {
        account,
        smart_account: "Example".into(),
        virtual_account: virtual_account.into(),
        code,
    });
}

async fn reconnect(scene: &Scene, account: AccountId, virtual_account: &str) -> Result<(), UpstreamError> {
    enter(&scene.ledger, &scene.sealer, account, virtual_account, &code_for(&scene.central, virtual_account).await);
    scene.node.synchronize(account, "admin").await.map(drop)
}

/// Gets new certificates from central, and returns what products pin in them: the account id and the TLS issuer.
async fn renewed_pins(scene: &Scene, account: AccountId) -> (Vec<String>, Vec<u8>) {
    let settings = Settings { vip: vec!["10.0.0.12".into()], ..scene.ledger.state().settings().clone() };
    scene.ledger.must(Command::SetSettings { settings });
    // As a server from before release 0.6.0.
    scene.node.want_certificate().await.unwrap();
    replace_keys(scene);
    scene.node.synchronize(account, "admin").await.unwrap();
    let state = scene.ledger.state();
    let ca_cert = &state.account(account).unwrap().keys.as_ref().unwrap().ca_chain[0];
    (ca::uris(ca_cert).unwrap(), state.server_certificate().issuer().unwrap().to_vec())
}

async fn release(scene: &Scene) {
    scene.central.ask(Request::Release { server: SERVER.into(), account: "TEST".into() }).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_released_account_needs_a_new_code_for_its_virtual_account() {
    let scene = Scene::new().await;
    let pins = renewed_pins(&scene, scene.account).await;
    let code = code_for(&scene.central, "Default").await;
    release(&scene).await;
    enter(&scene.ledger, &scene.sealer, scene.account, "Default", &code);
    scene.node.synchronize(scene.account, "admin").await.unwrap();

    release(&scene).await;
    for wrong in [code, RegistrationCode::generate(), code_for(&scene.central, "Lab").await] {
        enter(&scene.ledger, &scene.sealer, scene.account, "Default", &wrong);
        let error = scene.node.synchronize(scene.account, "admin").await.unwrap_err();
        assert_eq!(refusal(&error), RefusalReason::CodeInvalid);
    }
    reconnect(&scene, scene.account, "Default").await.unwrap();
    assert_eq!(renewed_pins(&scene, scene.account).await, pins);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_code_does_not_help_a_copy_with_replaced_keys() {
    let scene = Scene::new().await;
    let (ledger, copy) = stolen(&scene);
    enter(&ledger, &scene.sealer, scene.account, "Default", &code_for(&scene.central, "Default").await);
    renewed_pins(&scene, scene.account).await;
    assert_eq!(refusal(&copy.synchronize(scene.account, "admin").await.unwrap_err()), RefusalReason::Twin);
    release(&scene).await;
    assert_eq!(refusal(&copy.synchronize(scene.account, "admin").await.unwrap_err()), RefusalReason::AccountExists);
    reconnect(&scene, scene.account, "Default").await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_certificates_of_another_account_do_not_give_its_id() {
    let scene = Scene::new().await;
    let keys = scene.account().keys.unwrap();
    let other = SigningKey::generate(pki::jws::Algorithm::EdDsa).unwrap().to_pkcs8_der().unwrap();
    let other_ca = scene.sealer.seal(AccountKeys::CA_KEY_CONTEXT, &other);
    for (ca_key, reason) in [(other_ca, RefusalReason::Signature), (keys.ca_key.clone(), RefusalReason::AccountExists)]
    {
        let ledger = server(STRANGER, &scene.central.url());
        ledger.must(Command::KeepServerKey { key: scene.sealer.seal(ServerCertificate::OWN_KEY_CONTEXT, &other) });
        let account = request_account(&ledger, "TEST", "Lab");
        let fresh = AccountKeys { ca_key, ca_chain: Vec::new(), signer_cert: Vec::new(), ..keys.clone() };
        ledger.must(Command::ApproveAccount { account, keys: fresh });
        let AccountKeys { ca_chain, signer_cert, .. } = keys.clone();
        ledger.must(Command::ActivateAccount {
            account,
            ca_chain,
            signer_cert,
            entitlements: Vec::new(),
            response: [0; 32],
            signed: None,
            proofs: Default::default(),
            term_ends: Default::default(),
        });
        enter(&ledger, &scene.sealer, account, "Lab", &code_for(&scene.central, "Lab").await);
        let error = node(&ledger, &scene.sealer, scene.central.root()).synchronize(account, "admin").await.unwrap_err();
        assert_eq!(refusal(&error), reason, "{error}");
    }
    scene.node.synchronize(scene.account, "admin").await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn servers_learn_new_names_and_a_code_outlives_a_rename() {
    let scene = Scene::new().await;
    let code = code_for(&scene.central, "Lab").await;
    let name = format!("{} A/S", "Я".repeat(196));
    scene.central.ask(Request::RenameAccount { smart_account: "Example".into(), name: name.clone() }).await;
    scene.node.synchronize(scene.account, "admin").await.unwrap();
    assert_eq!(scene.account().smart_account, name);

    let (ledger, node, account) = server_with(&scene.central, STRANGER, "Lab", &code);
    node.approve_account(account, "admin").await.unwrap();
    assert_eq!(ledger.state().account(account).unwrap().smart_account, name);

    let third = make_account(&scene.ledger, AccountRequest { smart_account: name, ..request("THIRD", "R/D") });
    admit(&scene.central.home(), &scene.node, third).await.unwrap();
}

#[test]
fn a_product_and_its_transfer_outlive_a_backup_that_lacks_the_whole_server() {
    const SALE: &str = "
        central customer create A/S --virtual-account V
        central order add --smart-account A/S --virtual-account V --license S --quantity 5 --perpetual --reference I1 --yes
        central settings set public-host central.example.com
        code = central invite A/S --virtual-account V";
    let mut site = Site::new(Path::new(env!("CARGO_BIN_EXE_licraft")));
    site.play(&format!(
        "write password.txt correct horse battery staple
         central init --name Vendor --root-key root-key.pem
         central catalog set S --name S --overage refuse --yes
         central backup copy --passphrase-file password.txt
         {SALE}
         start primary-node
         init --password-file password.txt
         settings set vendor-root @central/vendor-root.pem
         account request TEST --smart-account A/S --virtual-account V --code $code.code
         account approve TEST
         carry TEST registration
         virtual-account create Lab --account TEST
         license transfer S --from Default --to Lab --quantity 3
         token = token create --account TEST --virtual-account Lab
         agent register --dir product --url $token.url --ca $token.ca --token=$token.token --sn P
         agent request --dir product --license S=1"
    ));
    site.pass_a_day();
    std::fs::remove_dir_all(site.path("central")).unwrap();
    site.play("central restore copy --passphrase-file password.txt");
    // The new common name and the restart make the product meet a certificate from the restored central.
    site.play(&format!(
        "central issuing-ca rollover --root-key root-key.pem --yes
         {SALE}
         central server resume --yes
         start primary-node
         retry account correct TEST --code $code.code
         carry TEST reconnection
         settings set host-common-name licenses.example
         carry TEST certificate
         stop primary-node
         start primary-node
         retry agent request --dir product --license S=3
         until 0.inUse=3 license list --account TEST --virtual-account Lab
         until 0.purchased=3 license list --account TEST --virtual-account Lab"
    ));
}
