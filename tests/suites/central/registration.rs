//! Knowing a customer's names is not enough: an account needs a registration code, or the vendor must approve it.

use super::*;
use documents::Digest;
use pki::registration::RegistrationCode;

pub const STRANGER: &str = "ffffffffffffffffffffffffffffffff";

pub async fn code_for(central: &Central, virtual_account: &str) -> RegistrationCode {
    let code = RegistrationCode::generate();
    let (smart_account, virtual_account) = ("Example".into(), virtual_account.into());
    let (id, key) = (code.name(), Digest(code.key().0));
    central.ask(Request::CreateRegistration { smart_account, virtual_account, id, key, days: 1 }).await;
    code
}

/// A server with an account that has `code`.
pub fn server_with(
    central: &Central,
    uid: &str,
    va: &str,
    code: &RegistrationCode,
) -> (Arc<Memory>, Upstream, AccountId) {
    let (ledger, sealer) = (server(uid, &central.url()), Sealer::generate());
    let code = Some(sealer.seal(Account::CODE_CONTEXT, code.to_string().as_bytes()));
    let account = make_account(&ledger, AccountRequest { code, ..request("MINE", va) });
    let node = node(&ledger, &sealer, central.root());
    (ledger, node, account)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stranger_with_the_right_names_registers_nothing_and_disturbs_no_customer() {
    let central = Central::start().await;
    let ledger = server(STRANGER, &central.url());
    let stranger = node(&ledger, &Sealer::generate(), central.root());
    for virtual_account in ["Default", "Nowhere"] {
        let account = request_account(&ledger, virtual_account, virtual_account);
        let error = stranger.approve_account(account, "admin").await.unwrap_err();
        // The answer is the same for existing and missing names.
        assert_eq!(refusal(&error), RefusalReason::NotApproved);
        assert!(ledger.state().account(account).unwrap().status != AccountStatus::Active);
    }
    assert!(central.servers().await.is_empty(), "central keeps a record of a stranger's server");
    assert!(central.event_kinds().await.contains(&"registration-waits".to_owned()));

    let code = code_for(&central, "Default").await;
    let (ledger, customer, account) = server_with(&central, SERVER, "Default", &code);
    customer.approve_account(account, "admin").await.unwrap();
    assert_eq!(purchased(&ledger, account, "BASE"), 10);
    assert_eq!(ledger.state().account(account).unwrap().code, None, "the code is still stored after its use");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_code_is_valid_for_one_account_and_its_virtual_account() {
    let central = Central::start().await;
    let code = code_for(&central, "Default").await;
    let refused = async |(_, node, account): (_, Upstream, AccountId)| {
        refusal(&node.approve_account(account, "admin").await.unwrap_err())
    };
    let elsewhere = server_with(&central, STRANGER, "Lab", &code);
    assert_eq!(refused(elsewhere).await, RefusalReason::CodeInvalid);
    // An attacker knows the name of the code, which every request contains, and invents the rest.
    let guessed = RegistrationCode::parse(&format!("{}-0000-0000-0000-0000-0000-0000", code.name())).unwrap();
    assert_eq!(refused(server_with(&central, STRANGER, "Default", &guessed)).await, RefusalReason::CodeInvalid);

    let (ledger, node, account) = server_with(&central, SERVER, "Default", &code);
    point_at(&ledger, "");
    node.approve_account(account, "admin").await.unwrap_err();
    let request = node.registration_request(account).unwrap();
    let signed = Unverified::parse(&request).unwrap().signed_request().unwrap();
    assert_eq!(signed.proof.unwrap().code, code.name());
    assert!(!String::from_utf8_lossy(&request).contains(&code.to_string()), "the file contains the code");
    // A lost answer is repeated, but only for the same account.
    let first = central.post(&request).await.unwrap();
    assert_eq!(central.post(&request).await.unwrap(), first);
    assert_eq!(refused(server_with(&central, STRANGER, "Default", &code)).await, RefusalReason::CodeInvalid);

    let revoked = code_for(&central, "Lab").await;
    central.ask(Request::RevokeRegistration { id: revoked.name() }).await;
    assert_eq!(refused(server_with(&central, STRANGER, "Lab", &revoked)).await, RefusalReason::CodeInvalid);
}

/// A customer with an own valid code names the server of another customer.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_customer_can_use_the_server_of_another_one() {
    let scene = Scene::new().await;
    let code = code_for(&scene.central, "Lab").await;
    let (_, thief, account) = server_with(&scene.central, SERVER, "Lab", &code);
    let error = thief.approve_account(account, "admin").await.unwrap_err();
    assert_eq!(refusal(&error), RefusalReason::Signature);
    assert!(!error.to_string().contains("incarnation"), "{error}");
    scene.node.synchronize(scene.account, "admin").await.unwrap();
    assert_eq!(scene.central.servers().await.len(), 1);

    // After the vendor has released its account, the server may have lost its key.
    scene.central.ask(Request::Release { server: SERVER.into(), account: "TEST".into() }).await;
    thief.register(account, "admin").await.unwrap();
}

/// The product port has its certificate after the first exchange. Its issuer certifies only this server.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_server_has_its_certificate_at_once_and_its_own_issuer() {
    let central = Central::start().await;
    let mut issuers = Vec::new();
    for (uid, virtual_account) in [(SERVER, "Default"), (STRANGER, "Lab")] {
        let code = code_for(&central, virtual_account).await;
        let (ledger, node, account) = server_with(&central, uid, virtual_account, &code);
        let settings = Settings { vip: vec!["10.0.0.12".into()], ..ledger.state().settings().clone() };
        ledger.must(Command::SetSettings { settings });
        node.want_certificate().await.unwrap();
        node.approve_account(account, "admin").await.unwrap();
        let first = ledger.state().server_certificate().current.clone().unwrap();
        assert_eq!(first.names.hosts, ["10.0.0.12"]);
        let issuer = ledger.state().server_certificate().issuer().unwrap().to_vec();
        let now = wall_clock()();
        chain::verify(&first.chain[0], &[], slice::from_ref(&issuer), now, chain::Use::Server).unwrap();
        let root = central.root().der().to_vec();
        chain::verify(&first.chain[0], &first.chain[1..], &[root], now, chain::Use::Server).unwrap_err();

        // A second certificate has the same issuer.
        let settings = Settings { vip: vec!["10.0.0.13".into()], ..ledger.state().settings().clone() };
        ledger.must(Command::SetSettings { settings });
        node.synchronize(account, "admin").await.unwrap();
        let second = ledger.state().server_certificate().current.clone().unwrap();
        assert_eq!((second.names.hosts, second.chain.last().unwrap()), (vec!["10.0.0.13".to_owned()], &issuer));
        issuers.push(issuer);
    }
    assert_ne!(issuers[0], issuers[1]);
}
