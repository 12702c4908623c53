//! Invitations: from the first sale, on request, and from a central that one command has started.

use super::pages::signed_in;
use super::rest::Rest;
use super::*;
use documents::Invitation;
use serde_json::{Value, json};

fn parsed(text: &Value) -> Invitation {
    text.as_str().unwrap_or_else(|| panic!("{text}")).parse().unwrap()
}

/// Registers a new server with nothing but the invitation. Returns its quantity of BASE.
async fn accept(invitation: &Invitation, uid: &str) -> Result<u64, RefusalReason> {
    let path = format!("{}{}", invitation.url, documents::INTRODUCTION_PATH);
    let introduction = reqwest::Client::builder().tls_backend_preconfigured(pki::tls::probe_client().unwrap());
    let introduction = introduction.no_proxy().build().unwrap().get(path).send().await.unwrap();
    let introduction: documents::Introduction = introduction.json().await.unwrap();
    let root = VendorRoot::with_hash(&introduction.root.0, &invitation.root_hash).unwrap();
    let (ledger, sealer) = (server(uid, &invitation.url), Sealer::generate());
    let request = AccountRequest {
        smart_account: invitation.smart_account.clone(),
        code: Some(sealer.seal(Account::CODE_CONTEXT, invitation.code.to_string().as_bytes())),
        ..request("MINE", &invitation.virtual_account)
    };
    let account = make_account(&ledger, request);
    let node = node(&ledger, &sealer, root);
    node.approve_account(account, "admin").await.map_err(|error| refusal(&error))?;
    Ok(purchased(&ledger, account, "BASE"))
}

fn state(quantity: u64) -> Option<Value> {
    let items = json!([{"tag": "BASE", "quantity": quantity}]);
    Some(
        json!({"customer": "cus_1", "customer_name": "Müller & Co", "status": "active", "perpetual": true, "items": items}),
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_first_sale_has_the_same_invitation_until_a_server_uses_it() {
    let central = Central::start().await;
    let (mut shop, operator) = (Rest::new(&central, &["--billing"]), Rest::new(&central, &[]));
    let preview = shop.ok("PUT", "/subscriptions/sub_1?dry_run=true", state(3)).await;
    assert!(preview["invitation"].is_null(), "{preview}");
    shop.key = Some("first");
    let sale = shop.ok("PUT", "/subscriptions/sub_1", state(3)).await;
    let invitation = parsed(&sale["invitation"]["invitation"]);
    for (key, quantity) in [(Some("first"), 3), (None, 3), (None, 4)] {
        shop.key = key;
        assert_eq!(shop.ok("PUT", "/subscriptions/sub_1", state(quantity)).await["invitation"], sale["invitation"]);
    }
    assert!(shop.ok("PUT", "/subscriptions/sub_2", state(1)).await["invitation"].is_null(), "it is a second sale");
    assert_eq!(operator.ok("GET", "/registrations", None).await["registrations"].as_array().unwrap().len(), 1);

    let (text, code) = (invitation.to_string(), invitation.code.to_string());
    let page = format!("/orders/show?order={}", sale["subscription"]["id"].as_str().unwrap());
    signed_in(&central, &["ann"]).await.get(&page).await.says(&text);
    let of_customer = signed_in(&central, &["bob", "--smart-account", "Müller & Co"]).await.get(&page).await.text;
    assert!(of_customer.contains("sub_1") && !of_customer.contains(&text));
    for file in std::fs::read_dir(central.home()).unwrap().flat_map(|file| std::fs::read(file.unwrap().path())) {
        let stored = String::from_utf8_lossy(&file);
        assert!(!stored.contains(&code) && !stored.contains(&text), "the audit log, an event or a reply has it");
    }

    assert_eq!(accept(&invitation, SERVER).await, Ok(5));
    assert_eq!(accept(&invitation, registration::STRANGER).await, Err(RefusalReason::CodeInvalid));
    assert!(shop.ok("PUT", "/subscriptions/sub_1", state(4)).await["invitation"].is_null());
    let again = shop.ok("POST", "/invitations", Some(json!({"customer": "cus_1"}))).await;
    assert!(again["invitation"]["warning"].as_str().unwrap().contains("already has the server"), "{again}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_invitation_names_a_known_site_and_can_be_revoked() {
    let central = Central::start().await;
    let shop = Rest::new(&central, &["--billing"]);
    for (body, status, why) in [
        (json!({}), 400, "external ID"),
        (json!({"customer": "Nobody"}), 404, "Nobody"),
        (json!({"customer": "Example"}), 400, "has 2 virtual accounts"),
        (json!({"customer_name": "Example"}), 400, "has 2 virtual accounts"),
        (json!({"customer_name": "Example", "virtual_account": "Lap"}), 404, "no virtual account Example/Lap"),
        (json!({"customer_name": "Example", "virtual_account": "Lab", "days": 366}), 400, "1 to 365 days"),
        (json!({"customer_name": "Example", "virtual_acount": "Lab"}), 400, "virtual_acount"),
    ] {
        let refused = shop.refused("POST", "/invitations", Some(body)).await;
        assert!(refused.0 == status && refused.1.contains(why), "{refused:?}");
    }
    let body = json!({"customer_name": "Example", "virtual_account": "Lab"});
    let customer = Rest::new(&central, &["--smart-account", "Example"]);
    assert_eq!(customer.refused("POST", "/invitations", Some(body.clone())).await.0, 403);
    let invited = shop.ok("POST", "/invitations", Some(body)).await["invitation"].take();
    assert_eq!(central_cli(&central.home(), &["invitation", "revoke", invited["id"].as_str().unwrap(), "--yes"]).0, 0);
    assert_eq!(accept(&parsed(&invited["invitation"]), SERVER).await, Err(RefusalReason::CodeInvalid));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_commands_lead_to_an_invitation_and_a_new_host_name_works_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let home = dir.path().join("central");
    let run = |line: &str| central_cli(&home, &Vec::from_iter(line.split(' ')));
    for wrong in ["start --host 127.0.0.1", "start --name Acme --host https://central.example.com"] {
        assert_eq!((run(wrong).0, home.exists()), (2, false), "{wrong}");
    }
    let mut start = Process::new(env!("CARGO_BIN_EXE_licraft"));
    start.args("central start --name Acme --host 127.0.0.1 --listen 127.0.0.1:0 --dir".split(' ')).arg(&home);
    let mut central = CentralProcess { child: start.stdout(Stdio::piped()).spawn().unwrap(), url: String::new() };
    let mut lines = BufReader::new(central.child.stdout.take().unwrap()).lines().map(Result::unwrap);
    central.url = lines.find_map(|line| Some(line.strip_prefix("Serving ")?.to_owned())).unwrap();
    run("catalog set BASE --name Base");
    let (_, sale, _) = run("subscription set SUB-1 --customer Example --item BASE=7 --paid-until 2090-12-31");
    assert!(sale.contains("overage: allow") && !sale.contains("over-use"), "{sale}");
    let first: Invitation = sale.lines().last().unwrap().strip_prefix("licraft connect ").unwrap().parse().unwrap();
    assert_eq!(first.url, central.url);

    let (code, said, _) = run("start --host localhost");
    assert!(code == 0 && said.starts_with("Serving https://localhost:"), "{said}");
    let second: Invitation = run("invite Example -o plain").1.parse().unwrap();
    assert_eq!(second.url, central.url.replace("127.0.0.1", "localhost"));
    assert_eq!(accept(&second, SERVER).await, Ok(7));
}
