//! Tests the commands with a node that serves, over its Unix socket, in table, JSON and plain format.

use super::fake::{Node, normal};
use super::{licraft, stderr, stdout};
use backup::Lag;
use calls::{ClusterState, Route};
use net::{AdminError, Kind};
use pki::totp::Seed;
use serde_json::Value;
use std::os::unix::fs::PermissionsExt;
use testkit::response::forged_response;

fn json(node: &Node, args: &[&str]) -> Value {
    let text = stdout(&node.run(&[args, &["-o", "json"]].concat()).success());
    serde_json::from_str(&text).unwrap_or_else(|e| panic!("{args:?}: {e}: {text}"))
}

fn plain(node: &Node, args: &[&str]) -> String {
    stdout(&node.run(&[args, &["-o", "plain"]].concat()).success())
}

fn table(node: &Node, args: &[&str]) -> String {
    stdout(&node.run(args).success())
}

#[test]
fn init_generates_or_reads_a_password() {
    let node = Node::active();
    let made = json(&node, &["init"]);
    assert_eq!(made["serverUid"], "00ff");
    assert!(made["password"].as_str().unwrap().len() >= 40);
    let again = node.run(&["init"]).code(1);
    assert!(stderr(&again).contains("already initialised"), "{}", stderr(&again));
    let line = format!("{} --socket {} init", env!("CARGO_BIN_EXE_licraft"), node.socket().display());
    let on_terminal = stdout(&snapbox::cmd::Command::new("script").args(["-qec", &line, "/dev/null"]).assert().code(1));
    assert!(on_terminal.contains("already initialised") && !on_terminal.contains("Password for"), "{on_terminal}");

    let node = Node::active();
    let file = node.dir.path().join("password");
    std::fs::write(&file, "short\n").unwrap();
    let run = node.run(&["init", "--password-file", file.to_str().unwrap()]).code(1);
    assert!(stderr(&run).contains("must have 8 to 256 bytes"), "{}", stderr(&run));
    std::fs::write(&file, "secret words\n").unwrap();
    let chosen = ["--administrator", "ops", "--password-file", file.to_str().unwrap(), "--name", "node-a"];
    let run = node.run(&[&["init"][..], &chosen].concat()).success();
    assert_eq!(*node.cluster.calls.lock(), ["initialize node-a"]);
    let says = "Cluster is normal.\nWeb UI: https://192.168.1.5:8443\nAdministrator: ops\nNext: `licraft connect ";
    assert!(stdout(&run).starts_with(says) && !stdout(&run).contains("secret words"), "{}", stdout(&run));
    assert!(node.ledger_state().user("ops").is_some_and(|u| !u.must_change));
}

impl Node {
    fn ledger_state(&self) -> std::sync::Arc<license::State> {
        raft::Ledger::state(&*self.ledger)
    }
}

#[test]
fn accounts_from_request_to_deletion() {
    let node = Node::active();
    node.run(&["init"]).success();
    assert_eq!(table(&node, &["account", "list"]), "No accounts.\n");
    assert_eq!(json(&node, &["account", "list"]), serde_json::json!([]));
    let request = ["account", "request", "TEST", "--smart-account", "S A", "--virtual-account", "V"];
    let request = [&request[..], &["--contact", "Ann, 555 0100"]].concat();
    assert!(table(&node, &request).contains("Account TEST was requested"));
    let run = node.run(&request).code(1);
    assert!(stderr(&run).starts_with("Error: There already is an account"), "{}", stderr(&run));
    assert!(stderr(&run).contains("another account name"), "{}", stderr(&run));

    let list = json(&node, &["account", "list"]);
    assert_eq!(list[0]["name"], "TEST");
    assert_eq!(list[0]["status"], "requested");
    assert_eq!(list[0]["requestedBy"], machine::own_actor());
    assert_eq!(list[0]["contact"], "Ann, 555 0100");
    assert_eq!(json(&node, &["account", "list", "--search", "ann, 555"]), list);
    node.run(&["account", "approve", "TEST"]).success();
    let fields: Vec<String> = plain(&node, &["account", "list"]).trim_end().split('\t').map(Into::into).collect();
    assert_eq!(fields[1..], ["TEST", &fields[2], "S A", "V", "active"]);
    let heading = table(&node, &["account", "list"]);
    assert!(heading.starts_with("ID  NAME  REQUESTED BY  CUSTOMER  VIRTUAL ACCOUNT  STATUS"), "{heading}");
    let shown = table(&node, &["account", "show", "TEST"]);
    assert!(shown.lines().any(|line| line.starts_with("Customer: ") && line.ends_with(" S A")), "{shown}");

    let run = node.run(&["account", "deactivate", "TEST", "--reason", "over"]).code(2);
    assert!(stderr(&run).contains("Try: run it again with --yes"), "{}", stderr(&run));
    node.run(&["account", "deactivate", "TEST", "--reason", "over", "--yes"]).success();
    assert_eq!(json(&node, &["account", "show", "TEST"])["statusReason"], "over");
    node.run(&["account", "activate", "TEST"]).success();
    let set = ["account", "set-contact", "TEST", "Bob"];
    assert_eq!(table(&node, &set), "The contact of account TEST was saved.\n");
    assert_eq!(json(&node, &["account", "show", "TEST"])["contact"], "Bob");
    let run = node.run(&["account", "show", "NONE"]).code(1);
    let expected = "Error: there is no account `NONE`\nTry: `licraft account list` shows them\n";
    assert_eq!(stderr(&run), expected);

    node.run(&["token", "create"]).success();
    let run = node.run(&["account", "delete", "TEST"]).code(2);
    let asked = "it would ask \"Delete account TEST?\" after showing:\n\
                 This removes:\n  Account: TEST\n  Virtual account: Default\n  \
                 Licenses: UC Manager Enhanced, UC Manager Essential\n  \
                 Purchased licenses: 10 of UC Manager Enhanced in Default\n  \
                 Registration token: Token 5\n\
                 - the account is active: it is deactivated\n\
                 - 1 registration token can still be used: all tokens of the account are deleted\n\
                 - central does not know yet that the account is closed: a last request file is needed: licraft sync \
                 export-request FILE --account TEST, then licraft sync import-response with the response\n";
    assert!(stderr(&run).contains(asked), "{}", stderr(&run));
    assert_eq!(table(&node, &["account", "delete", "TEST", "--yes"]), "Account TEST was deleted.\n");
    assert_eq!(json(&node, &["account", "list"]), serde_json::json!([]));
}

#[test]
fn a_change_prints_the_same_json_as_rest() {
    let node = Node::with_account();
    let changed = |args: &[&str], key: &str| json(&node, args)[key].clone();
    assert_eq!(changed(&["account", "deactivate", "TEST", "--reason", "over", "--yes"], "statusReason"), "over");
    assert_eq!(changed(&["account", "activate", "TEST"], "status"), "active");
    assert_eq!(changed(&["virtual-account", "create", "Lab"], "name"), "Lab");
    assert_eq!(changed(&["settings", "set", "min-password-bytes", "9"], "value"), "9");
    assert_eq!(changed(&["license", "label", "ENH", "--add", "voice"], "licenses")[0]["labels"][0], "voice");
    let made = json(&node, &["user", "create", "ann"]);
    assert_eq!((&made["name"], &made["role"]), (&"ann".into(), &"read-only".into()));
    assert!(made["password"].is_string(), "{made}");
    assert!(plain(&node, &["user", "passwd", "ann"]).starts_with("ann\t"));
    assert_eq!(changed(&["user", "disable", "ann", "--yes"], "disabled"), true);
    let token = changed(&["token", "create"], "id").to_string();
    assert_eq!(changed(&["token", "revoke", &token, "--yes"], "status"), "revoked");
    // A deletion returns nothing.
    let delete = ["virtual-account", "delete", "Lab", "--yes"];
    assert_eq!(json(&node, &delete), serde_json::json!({}));
    node.run(&["virtual-account", "create", "Lab"]).success();
    assert_eq!(plain(&node, &delete), "");
}

#[test]
fn an_account_with_products_is_not_deleted_and_the_reasons_are_listed() {
    let node = Node::with_account();
    let token = json(&node, &["token", "create"])["token"].as_str().unwrap().to_owned();
    node.register(&token, "SN1", None, 3);
    let before = table(&node, &["account", "list"]);
    let run = node.run(&["account", "delete", "TEST", "--yes"]).code(1);
    let error = stderr(&run);
    assert!(
        error.starts_with(
            "Error: account \"TEST\" cannot be deleted yet\nWhy: the account has 1 registered product instance"
        ),
        "{error}"
    );
    assert!(error.contains("Try: licraft account delete TEST --with-instances"), "{error}");
    assert!(stdout(&run).contains("\n- the account is active: it is deactivated\n"), "{}", stdout(&run));
    assert_eq!(table(&node, &["account", "list"]), before, "nothing has changed");
    node.run(&["account", "delete", "TEST", "--without-central", "--yes"]).code(1);
    table(&node, &["account", "delete", "TEST", "--without-central", "--with-instances", "--yes"]);
    assert_eq!((node.ledger_state().instance_count(), node.ledger_state().accounts().count()), (0, 0));
}

#[test]
fn users_have_roles_and_one_administrator_is_always_left() {
    let node = Node::with_account();
    let made = table(&node, &["user", "create", "ann", "--role", "system-operator"]);
    assert!(made.starts_with("User ann was created with the role system-operator.\nPassword: "), "{made}");
    assert!(node.ledger_state().user("ann").unwrap().must_change);
    let password = node.dir.path().join("password");
    std::fs::write(&password, "secret words\n").unwrap();
    let file = ["--password-file", password.to_str().unwrap()];
    let place = ["user", "create", "bob", "--role", "local-account-administrator", "--account", "TEST"];
    table(&node, &[&place[..], &file].concat());
    let va = ["user", "create", "eve", "--role", "virtual-account-administrator", "--virtual-account", "TEST/Default"];
    table(&node, &[&va[..], &file].concat());
    let listed = json(&node, &["user", "list"]);
    let row = |name: &str| listed.as_array().unwrap().iter().find(|u| u["name"] == name).unwrap().clone();
    let place = serde_json::json!([{ "account": "TEST", "virtualAccount": "Default" }]);
    assert_eq!((&row("bob")["accounts"], &row("eve")["virtualAccounts"]), (&serde_json::json!(["TEST"]), &place));
    assert_eq!((&row("bob")["mustChangePassword"], &row("ann")["disabled"]), (&false.into(), &false.into()));
    let lines = plain(&node, &["user", "list"]);
    assert!(lines.contains("eve\tvirtual-account-administrator\t\tTEST/Default\tno\tno\t0\t"), "{lines}");

    for (args, says) in [
        (&["user", "create", "ann"][..], "Error: There already is a user \"ann\".\n"),
        (&["user", "create", "x y"], "Error: the user's name is empty, too long or has spaces\n"),
        (&["user", "create", "zoe", "--account", "TEST"], "Error: The role read-only sees the whole server"),
        (&["user", "role", "admin", "read-only"], "Error: \"admin\" is the only system administrator"),
        (&["user", "disable", "admin", "--yes"], "Error: \"admin\" is the only system administrator"),
        (&["user", "delete", "admin", "--yes"], "Error: \"admin\" is the only system administrator"),
        (&["user", "passwd", "nobody"], "Error: There is no user \"nobody\".\n"),
    ] {
        let said = stderr(&node.run(args).code(1));
        assert!(said.starts_with(says), "{args:?}: {said}");
    }
    std::fs::write(&password, "short\n").unwrap();
    let said = stderr(&node.run(&[&["user", "passwd", "ann"][..], &file].concat()).code(1));
    assert_eq!(said, "Error: the password must have 8 to 256 bytes\n");
    node.run(&["settings", "set", "min-password-bytes", "12"]).success();
    std::fs::write(&password, "elevenbytes\n").unwrap();
    let said = stderr(&node.run(&[&["user", "passwd", "ann"][..], &file].concat()).code(1));
    assert_eq!(said, "Error: the password must have 12 to 256 bytes\n");

    node.run(&["user", "role", "ann", "system-administrator"]).success();
    node.run(&["user", "disable", "admin", "--yes"]).success();
    assert!(node.ledger_state().user("admin").unwrap().disabled);
    node.run(&["user", "enable", "admin"]).success();
    node.run(&["user", "delete", "eve", "--yes"]).success();
    assert!(node.ledger_state().user("eve").is_none());
}

#[test]
fn a_second_factor_is_enrolled_confirmed_and_reset() {
    let node = Node::with_account();
    let made = json(&node, &["user", "totp", "enrol", "admin"]);
    let secret = made["secret"].as_str().unwrap();
    let uri = format!("otpauth://totp/licraft:admin?secret={secret}&issuer=licraft");
    assert_eq!(made["uri"], uri.as_str());
    let asked = |node: &Node| json(node, &["user", "list"])[0]["secondFactor"].clone();
    assert_eq!(asked(&node), false);
    let sealer = node.parts(calls::Route::Here).sealer.as_ref()().unwrap();
    let totp = |node: &Node| node.ledger_state().user("admin").unwrap().totp.clone().unwrap();
    let seed = Seed::open(&sealer, &totp(&node).seed).unwrap();
    assert_eq!(*seed.secret(), secret);
    assert!(!format!("{:?}", node.ledger_state().records().collect::<Vec<_>>()).contains(secret), "it is sealed");

    let wrong = stderr(&node.run(&["user", "totp", "confirm", "admin", "12345x"]).code(1));
    assert!(wrong.starts_with("Error: the code is wrong\nTry: "), "{wrong}");
    let step = super::fake::now().0 / 30_000;
    let confirm = ["user", "totp", "confirm", "admin", &seed.code(step)];
    let said = table(&node, &confirm);
    let done = "Two-factor authentication is on for user admin. All sessions of the user have ended.\n";
    assert!(said.starts_with(done) && said.contains("creates recovery codes"), "{said}");
    assert_eq!(asked(&node), true);
    assert!(stderr(&node.run(&confirm).code(1)).contains("was used already"));
    let again = stderr(&node.run(&["user", "totp", "enrol", "admin"]).code(1));
    assert!(again.contains("already has two-factor authentication; reset it first"), "{again}");

    // The only administrator has lost the device. The local socket always works.
    assert_eq!(
        table(&node, &["user", "totp", "reset", "admin", "-y"]),
        "User admin signs in with the password only.\n"
    );
    assert_eq!(asked(&node), false);
    assert!(
        stderr(&node.run(&["user", "totp", "reset", "admin", "-y"]).code(1))
            .contains("has no two-factor authentication")
    );
    assert!(stderr(&node.run(&["user", "totp", "enrol", "nobody"]).code(1)).contains("no user \"nobody\""));
    let said = table(&node, &["user", "totp", "enrol", "admin"]);
    assert!(said.starts_with("Secret: ") && said.contains("\nURI:    otpauth://totp/"), "{said}");
    assert!(
        said.ends_with("Next: `licraft user totp confirm admin CODE` with a code from the authenticator.\n"),
        "{said}"
    );
    assert_eq!(table(&node, &["user", "sign-out", "admin"]), "User admin is signed out everywhere.\n");
    let audit = plain(&node, &["audit", "export"]);
    for action in ["user-totp-enrol", "user-totp-confirm", "user-totp-reset", "user-sign-out"] {
        assert!(audit.contains(action), "{action}: {audit}");
    }
}

#[test]
fn licenses_have_labels_and_are_found_by_them() {
    let node = Node::with_account();
    table(&node, &["license", "label", "ENH", "--add", "voice", "--add", "cost center 7"]);
    table(&node, &["license", "label", "UC Manager Essential", "--add", "voice"]);
    let labels = |args: &[&str]| -> Vec<String> {
        let rows = json(&node, &[&["license", "list"][..], args].concat());
        rows.as_array().unwrap().iter().map(|p| format!("{}: {}", p["tag"], p["labels"])).collect()
    };
    assert_eq!(labels(&["--label", "cost center 7"]), [r#""ENH": ["cost center 7","voice"]"#]);
    assert_eq!(labels(&["--label", "nothing"]), [""; 0]);
    // The license is known, but it has no pool in this virtual account before it is purchased or used there.
    assert_eq!(labels(&["--label", "voice"]).len(), 1);
    assert_eq!((labels(&["--search", "DEFAULT"]).len(), labels(&["--search", "nothing"]).len()), (1, 0));
    let said = table(&node, &["license", "label", "ENH", "--remove", "cost center 7", "--remove", "never there"]);
    assert_eq!(said, "The labels of ENH were saved. It had no label \"never there\".\n");
    assert_eq!(labels(&[]), [r#""ENH": ["voice"]"#]);
    for (args, says) in [
        (&["license", "label", "ENH", "--add", "a,b"][..], "Error: A label has at most 64 bytes and no comma."),
        (&["license", "label", "ENH", "--add", ""], "Error: The label must not be empty"),
        (&["license", "label", "NONE", "--add", "x"], "Error: there is no license `NONE`"),
    ] {
        let said = stderr(&node.run(args).code(1));
        assert!(said.starts_with(says), "{args:?}: {said}");
    }
    node.run(&["license", "label", "ENH"]).code(2);
    let many: Vec<String> = (0..17).map(|n| format!("label {n}")).collect();
    let many: Vec<&str> = many.iter().flat_map(|l| ["--add", l]).collect();
    let said = stderr(&node.run(&[&["license", "label", "ENH"], &many[..]].concat()).code(1));
    assert!(said.contains("would have 18 labels; at most 16"), "{said}");
    assert!(plain(&node, &["audit", "export"]).contains("ENH +voice +cost center 7"));
}

#[test]
fn a_cluster_of_devices_is_shown_and_found_by_each_device() {
    let node = Node::with_account();
    let token = json(&node, &["token", "create"])["token"].as_str().unwrap().to_owned();
    let device = |sn: &str, host: Option<&str>| {
        let udi = license::Udi { pid: "PI-SOFTWARE".into(), sn: sn.into() };
        license::Device { udi: udi.into(), host_name: host.map(Into::into) }
    };
    node.register_for(&token, "SN1", vec![device("SN2", Some("calls-2")), device("SN3", None)]);
    let shown = json(&node, &["instance", "show", "PI-SOFTWARE:SN3"]);
    let devices = serde_json::json!([
        { "pid": "PI-SOFTWARE", "serialNumber": "SN2", "hostName": "calls-2" },
        { "pid": "PI-SOFTWARE", "serialNumber": "SN3", "hostName": null },
    ]);
    assert_eq!((&shown["serialNumber"], &shown["devices"]), (&"SN1".into(), &devices));
    let text = table(&node, &["instance", "show", "PI-SOFTWARE:SN1"]);
    assert!(text.contains("SERIAL NUMBER") && text.contains("SN2") && text.contains("calls-2"), "{text}");
}

#[test]
fn a_product_instance_is_found_only_by_its_exact_name() {
    let node = Node::with_account();
    let token = json(&node, &["token", "create", "--max-uses", "0"])["token"].as_str().unwrap().to_owned();
    let hosts = [Some("router-1"), Some("Router-1"), Some("router-10"), None, Some("localhost"), Some("localhost")];
    for (n, host) in hosts.into_iter().enumerate() {
        node.register(&token, &format!("SN{n}"), host, 1);
    }
    let show = |name: &str| node.run(&["instance", "show", name, "-o", "json"]);
    for (name, serial_number) in [
        ("router-1", "SN0"),
        ("Router-1", "SN1"),
        ("router-10", "SN2"),
        ("PI-SOFTWARE:SN2", "SN2"),
        ("PI-SOFTWARE:SN3", "SN3"),
        ("UDI_PID:PI-SOFTWARE;UDI_SN:SN3;", "SN3"),
        ("UDI_PID:PI-SOFTWARE;UDI_SN:SN3", "SN3"),
    ] {
        let shown: Value = serde_json::from_str(&stdout(&show(name).success())).unwrap();
        assert_eq!(shown["serialNumber"], serial_number, "{name}");
    }
    assert!(stderr(&show("localhost").code(1)).contains("several product instances are named `localhost`"));
    let set = ["instance", "set-location", "router-10", "Berlin, rack 7"];
    assert_eq!(table(&node, &set), "The location of router-10 was saved.\n");
    let found = json(&node, &["instance", "list", "--search", "RACK 7"]);
    assert_eq!((found.as_array().unwrap().len(), &found[0]["location"]), (1, &"Berlin, rack 7".into()));
    node.run(&["instance", "remove", "router-1", "--yes"]).success();
    for name in ["router-1", "router", "ROUTER-1", "pi-software:SN2", "PI-SOFTWARE:SN"] {
        assert!(stderr(&show(name).code(1)).contains(&format!("there is no product instance `{name}`")));
    }
}

#[test]
fn all_product_instances_are_listed_a_thousand_at_a_time() {
    let node = Node::with_account();
    let token = json(&node, &["token", "create", "--max-uses", "0"])["token"].as_str().unwrap().to_owned();
    for n in 0..1_001 {
        node.register_for(&token, &format!("SN{n:04}"), Vec::new());
    }
    let serials = |args: &[&str]| -> Vec<String> {
        let list = json(&node, &[&["instance", "list"], args].concat());
        list.as_array().unwrap().iter().map(|row| row["serialNumber"].as_str().unwrap().to_owned()).collect()
    };
    let all = serials(&[]);
    assert!(all.len() == 1_001 && all.is_sorted(), "{all:?}");
    assert_eq!(serials(&["--limit", "1000"]), all[..1_000]);
}

#[test]
fn a_proxy_is_set_without_a_password() {
    let node = Node::with_account();
    for (value, says) in [
        ("http://ann:secret@proxy:3128", "it must not contain a login"),
        ("ftp://proxy:21", "it must be an http URL"),
        ("proxy:3128/path", "it must be an http URL"),
        ("nonsense", "as in http://proxy.example.com:3128"),
    ] {
        let said = stderr(&node.run(&["settings", "set", "proxy", value]).code(1));
        assert!(said.contains(says), "{value}: {said}");
    }
    node.run(&["settings", "set", "proxy", "http://proxy.example.com:3128"]).success();
    assert!(plain(&node, &["settings", "get", "proxy"]).contains("http://proxy.example.com:3128"));
    assert!(plain(&node, &["audit", "export"]).contains("proxy: (none) → http://proxy.example.com:3128"));
    node.run(&["settings", "set", "proxy", ""]).success();
    assert_eq!(node.ledger_state().settings().proxy, "");
}

#[test]
fn api_clients_are_created_for_an_account_and_listed_without_their_secret() {
    let node = Node::with_account();
    let made = json(&node, &["api-client", "create", "--account", "TEST", "--description", "monitoring"]);
    let (id, secret) = (made["id"].as_str().unwrap(), made["secret"].as_str().unwrap());
    let hash = pki::sha256(secret.as_bytes());
    assert_eq!(node.ledger_state().api_client(id).unwrap().secret_hash, hash);
    let listed = stdout(&node.run(&["api-client", "list", "-o", "json"]).success());
    assert!(listed.contains(id) && listed.contains("monitoring") && !listed.contains(secret), "{listed}");
    node.run(&["api-client", "revoke", id, "--yes"]).success();
    assert_eq!(json(&node, &["api-client", "list"]), serde_json::json!([]));
    let said = stderr(&node.run(&["api-client", "revoke", id, "--yes"]).code(1));
    assert_eq!(said, format!("Error: There is no API client \"{id}\".\n"));
}

#[test]
fn the_audit_log_names_every_change_and_shows_when_it_was_altered() {
    let node = Node::with_account();
    node.run(&["token", "create", "--description", "branch"]).success();
    node.run(&["settings", "set", "central-url", "https://central.example.com"]).success();
    node.run(&["account", "reject", "TEST", "--reason", "late", "--yes"]).code(1);
    let file = node.dir.path().join("audit.jsonl");
    let path = file.to_str().unwrap();
    assert_eq!(table(&node, &["audit", "export", path]), format!("6 entries are in {path}.\n"));
    let text = std::fs::read_to_string(&file).unwrap();
    let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let did: Vec<(&str, &str)> =
        lines.iter().map(|l| (l["action"].as_str().unwrap(), l["detail"].as_str().unwrap())).collect();
    assert_eq!(
        did,
        [
            ("initialize", "administrator admin"),
            ("account-request", "TEST for S/V"),
            ("account-approve", "TEST"),
            ("account-activate", "TEST with 2 licenses"),
            ("token-create", "TEST/Default branch"),
            ("settings-set", "central-url: (none) → https://central.example.com"),
        ],
        "what is refused is no change"
    );
    assert_eq!(lines[4]["actor"], machine::own_actor());
    let said = table(&node, &["audit", "verify"]);
    assert!(said.starts_with("Entries 1 to 6 verified."), "{said}");
    assert_eq!(table(&node, &["audit", "verify", "--file", path]), said);
    assert!(stderr(&node.run(&["audit", "export", path]).code(1)).contains("cannot be written"), "never over a file");

    std::fs::write(&file, text.replace("branch", "brunch")).unwrap();
    let said = stderr(&node.run(&["audit", "verify", "--file", path]).code(1));
    assert!(
        said.starts_with(
            "Error: the audit log is damaged or was changed at entry 5\nWhy: this entry or the one before it"
        ),
        "{said}"
    );
    std::fs::write(&file, "{}\n").unwrap();
    let said = stderr(&node.run(&["audit", "verify", "--file", path]).code(1));
    assert!(said.contains("is not an exported audit log\nWhy: line 1: it has no time"), "{said}");
    assert_eq!(table(&node, &["audit", "export", "--after", "5"]).lines().count(), 1);
}

#[test]
fn virtual_accounts_and_tokens() {
    let node = Node::with_account();
    let id = plain(&node, &["virtual-account", "create", "Lab"]);
    assert!(id.trim_end().parse::<u64>().is_ok(), "{id}");
    node.run(&["virtual-account", "rename", "Lab", "Laboratory", "--account", "TEST"]).success();
    let list = json(&node, &["virtual-account", "list"]);
    assert!(list.as_array().unwrap().iter().any(|va| va["name"] == "Laboratory" && va["default"] == false));

    let made = json(&node, &["token", "create", "--virtual-account", "Laboratory", "--max-uses", "1"]);
    let token = made["token"].as_str().unwrap().to_owned();
    let listed = &json(&node, &["token", "list"])[0];
    assert_eq!(listed["status"], "active");
    assert_eq!(listed["maxUses"], 1);
    assert!(listed["token"].is_null(), "a token is shown only on request");
    assert_eq!(json(&node, &["token", "list", "--reveal"])[0]["token"], token.as_str());
    node.register(&token, "SN1", None, 3);
    assert_eq!(json(&node, &["token", "list"])[0]["status"], "exhausted");
    for (host, url) in [("licenses.example.com", "licenses.example.com"), ("2001:db8::12", "[2001:db8::12]")] {
        node.run(&["settings", "set", "host-common-name", host]).success();
        let made = json(&node, &["token", "create"]);
        let part = |name: &str| made[name].as_str().unwrap().to_owned();
        assert_eq!(part("url"), format!("https://{url}/SmartTransport"));
        let ca = part("ca");
        assert!(ca.starts_with("sha256:") && ca.len() == 7 + 64, "{ca}");
        let url = if url.contains('[') { format!("'{}'", part("url")) } else { part("url") };
        let whole = format!("LICRAFT_TOKEN={} licraft agent register --url {url} --ca {ca}", part("token"));
        assert_eq!(part("register"), whole);
    }
    let id = listed["id"].to_string();
    node.run(&["token", "revoke", &id, "-y"]).success();
    assert!(plain(&node, &["token", "list", "--virtual-account", "Laboratory"]).contains("\trevoked\t"));
    let run = node.run(&["virtual-account", "delete", "Laboratory", "--yes"]).code(1);
    assert!(stderr(&run).starts_with("Error: "), "{}", stderr(&run));
    node.run(&["virtual-account", "create", "Empty"]).success();
    node.run(&["virtual-account", "delete", "Empty", "--yes"]).success();
}

#[test]
fn a_lost_reply_creates_no_second_token_and_fails_no_deletion() {
    let node = Node::with_account();
    node.ledger.fail_next([super::fake::lost_reply()]);
    let made = json(&node, &["token", "create"]);
    let tokens = json(&node, &["token", "list", "--reveal"]);
    assert_eq!(tokens.as_array().unwrap().len(), 1);
    assert_eq!(tokens[0]["token"], made["token"]);
    for change in [
        &["virtual-account", "create", "Lab"][..],
        &["virtual-account", "rename", "Lab", "Attic"],
        &["virtual-account", "delete", "Attic", "--yes"],
    ] {
        node.ledger.fail_next([super::fake::lost_reply()]);
        node.run(change).success();
        assert_eq!(node.ledger.faults_left(), 0, "the reply must have been lost");
    }
}

#[test]
fn a_license_that_only_one_account_has_needs_no_account() {
    let node = Node::with_account();
    let run = |line: &str| node.run(&Vec::from_iter(line.split(' ')));
    run("account request SECOND --smart-account S --virtual-account W").success();
    for command in ["license show", "license usage", "rules explain", "seat list --license"] {
        run(&format!("{command} ENH --virtual-account Default")).success();
    }
    run("license label ENH --add voice").success();
    run("rules cap ENH ann 1").success();
    assert!(stderr(&run("license show NONE").code(1)).contains("there is no license `NONE`"));
    run("account approve SECOND").success();
    assert!(stderr(&run("license show ENH").code(1)).contains("several accounts have the license `ENH`"));
}

#[test]
fn licenses_and_instances() {
    let node = Node::with_account();
    node.run(&["virtual-account", "create", "Lab"]).success();
    let token = json(&node, &["token", "create"])["token"].as_str().unwrap().to_owned();
    node.register(&token, "SN1", Some("router-7"), 12);
    node.register(&token, "SN2", None, 1);

    let pools = json(&node, &["license", "list"]);
    let pool = pools.as_array().unwrap().iter().find(|p| p["tag"] == "ENH").unwrap();
    assert_eq!((&pool["purchased"], &pool["inUse"], &pool["balance"]), (&10.into(), &13.into(), &(-3).into()));
    assert_eq!((&pool["status"], &pool["billing"]), (&"out-of-compliance".into(), &"prepaid".into()));
    assert!(table(&node, &["license", "show", "UC Manager Enhanced"]).contains("out-of-compliance"));
    let default = pool["virtualAccount"].as_str().unwrap();
    let transfer = ["license", "transfer", "ENH", "--from", default, "--to", "Lab", "--quantity", "4"];
    let plan = json(&node, &[&transfer[..], &["--dry-run"]].concat());
    assert_eq!((&plan["moved"][0]["quantity"], &plan["outlook"][0]["lowestBalance"]), (&4.into(), &(-7).into()));
    for start in ["2999-01-01", "soon"] {
        node.run(&[&transfer[..], &["--term-start", start]].concat()).failure();
    }
    node.run(&transfer)
        .success()
        .stderr_eq(format!("WARNING: {default} is Out of Compliance: it needs 7 more of UC Manager Enhanced.\n"));
    let show = || json(&node, &["license", "show", "ENH"]);
    let of = |shown: &Value, va: &str| {
        shown["licenses"].as_array().unwrap().iter().find(|l| l["virtualAccount"] == va).unwrap().clone()
    };
    assert_eq!([default, "Lab"].map(|va| of(&show(), va)["purchased"].clone()), [6, 4]);
    let in_lab = json(&node, &["license", "show", "ENH", "--virtual-account", "Lab"]);
    assert_eq!(in_lab["licenses"], Value::from(vec![of(&show(), "Lab")]));
    node.run(&["license", "show", "ENH", "--virtual-account", "Unknown"]).code(1);

    // Today, or at midnight also tomorrow.
    let day = |args: &[&str]| {
        json(&node, &[&["license", "usage"], args].concat()).as_array().unwrap().last().unwrap().clone()
    };
    let all = day(&[]);
    let counts =
        |day: &Value| ["purchased", "inUse", "peakInUse", "lowestBalance"].map(|key| day[key].as_i64().unwrap());
    assert_eq!(counts(&all), [10, 13, 13, -7]);
    assert_eq!((&all["status"], &all["outOfCompliance"]), (&"out-of-compliance".into(), &1.into()));
    assert!(all["date"].as_str().unwrap().starts_with("20") && all["date"].as_str().unwrap().len() == 10);
    assert_eq!(counts(&day(&["ENH", "--virtual-account", "Lab", "--days", "400"])), [4, 0, 0, 4]);
    let shown = table(&node, &["license", "usage", "UC Manager Enhanced"]);
    let head: Vec<_> =
        shown.lines().next().unwrap().split("  ").map(str::trim).filter(|word| !word.is_empty()).collect();
    let expected = ["DATE", "PURCHASED", "IN USE", "PEAK IN USE", "SUBSTITUTION", "LOWEST BALANCE", "STATUS"];
    assert_eq!(head, expected, "{shown}");
    assert!(table(&node, &["license", "usage", "ESS"]).starts_with("No days on which"));
    assert!(stderr(&node.run(&["license", "usage", "NONE"]).code(1)).contains("there is no license `NONE`"));
    node.run(&["license", "usage", "--days", "401"]).code(2);

    let list = json(&node, &["instance", "list"]);
    assert_eq!(list[0]["name"], "router-7");
    assert_eq!(list[1]["name"], "UDI_PID:PI-SOFTWARE;UDI_SN:SN2;");
    assert_eq!(list[0]["inCompliance"], false);
    for name in ["UDI_PID:PI-SOFTWARE;UDI_SN:SN2;", "UDI_PID:PI-SOFTWARE;UDI_SN:SN2"] {
        assert_eq!(json(&node, &["instance", "show", name]), list[1]);
    }
    assert_eq!(json(&node, &["instance", "list", "--limit", "1"]).as_array().unwrap().len(), 1);
    assert!(table(&node, &["instance", "show", "PI-SOFTWARE:SN2"]).contains("UC Manager Enhanced"));
    assert_eq!(json(&node, &["instance", "show", "router-7"])["licenses"][0]["count"], 12);
    node.run(&["instance", "transfer", "router-7", "--to", "Lab"]).success();
    assert!(plain(&node, &["instance", "list", "--virtual-account", "Lab"]).contains("router-7"));
    node.run(&["instance", "remove", "router-7", "--yes"]).success();
    assert_eq!(json(&node, &["instance", "list"]).as_array().unwrap().len(), 1);

    node.register_using(&token, "SN3", None, "ESS", 2);
    let shown = node.run(&["license", "show", "ESS"]).success();
    let said = String::from_utf8_lossy(&shown.get_output().stderr).into_owned();
    let said = said + &String::from_utf8_lossy(&shown.get_output().stdout);
    let loan =
        format!("In {default}: 2 of UC Manager Enhanced used for UC Manager Essential, by a rule of the vendor. ");
    let loan = loan + "Shortage of UC Manager Essential: 2. Surplus of UC Manager Enhanced: 5.";
    assert!(said.contains(&loan), "{said}");
    let (lent, loan) = (of(&show(), default), show()["loans"][0].clone());
    assert_eq!((&lent["substitution"], &lent["balance"], &loan["count"]), (&(-2).into(), &3.into(), &2.into()));
    let rules = ["UC Manager Essential", "UC Manager Enhanced"];
    assert_eq!((&loan["rules"], &loan["spare"]), (&rules.into(), &5.into()));
    let run = node.run(&["instance", "show", "router-7"]).code(1);
    assert!(stderr(&run).contains("there is no product instance `router-7`"));
}

#[test]
fn events_alerts_sync_settings_doctor() {
    let node = Node::with_account();
    let lines = stdout(&node.run(&["event", "list", "-o", "json"]).success());
    let events: Vec<Value> = lines.lines().map(|l| serde_json::from_str(l).unwrap()).collect();
    assert!(events.iter().any(|e| e["kind"] == "account-approved" && e["account"] == "TEST"));
    assert!(events.array_windows().all(|[a, b]| a["number"].as_u64() < b["number"].as_u64()));
    let last = table(&node, &["event", "list", "--last", "1"]);
    let number = events.last().unwrap()["number"].to_string();
    assert!(last.lines().count() == 1 && last.split_whitespace().next() == Some(number.as_str()), "{last}");
    assert!(plain(&node, &["event", "list", "--account", "TEST"]).lines().all(|l| l.contains("\tTEST\t")));

    let run = node.run(&["sync", "now"]).code(1);
    assert!(stderr(&run).starts_with("Error: central does not answer\nTry: "), "{}", stderr(&run));
    let status = json(&node, &["sync", "status"]);
    assert_eq!(status[0]["status"], "failed");
    assert_eq!(status[0]["lastFailureReason"], "central does not answer");
    let said = table(&node, &["sync", "schedule"]);
    assert!(said.contains("daily at 02:00 UTC"), "{said}");
    let daily = json(&node, &["sync", "schedule", "--every", "daily", "--at", "03:30"]);
    assert_eq!(daily["schedule"], "daily at 03:30 UTC");
    assert!(daily["next"].is_string(), "{daily}");
    let monthly = json(&node, &["sync", "schedule", "--account", "TEST", "--every", "monthly", "--on", "15"]);
    assert_eq!(monthly["schedule"], "on day 15 of each month at 02:00 UTC");
    assert!(json(&node, &["sync", "schedule", "--every", "off"])["next"].is_null());
    for wrong in
        [&["--every", "weekly", "--on", "someday"][..], &["--every", "monthly", "--on", "31"], &["--at", "24:00"]]
    {
        node.run(&[&["sync", "schedule"], wrong].concat()).code(2);
    }

    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let said = table(&node, &["sync", "export-request", &file("request")]);
    assert!(said.starts_with("The request for the synchronization 1 of account TEST is in "), "{said}");
    assert_eq!(std::fs::read(file("request")).unwrap(), b"a request");
    node.run(&["sync", "export-request", &file("request")]).code(1);
    node.run(&["sync", "export-request", &file("other"), "--account", "nobody"]).code(1);
    assert!(!std::path::Path::new(&file("other")).exists(), "an empty file was left");
    std::fs::write(file("response"), forged_response("TEST")).unwrap();
    let said = table(&node, &["sync", "import-response", &file("response"), "--dry-run"]);
    assert!(said.contains("UC Manager Enhanced") && said.contains("Nothing has been imported yet."), "{said}");
    assert_eq!(json(&node, &["sync", "import-response", &file("response")])[0]["balanceAfter"], -2);
    assert!(
        stderr(&node.run(&["sync", "import-response", &file("request")]).code(1)).contains("not a licraft document")
    );
    node.run(&["sync", "import-response", &file("nothing")]).code(1);

    let alert = json(&node, &["alert", "list"])[0].clone();
    assert_eq!(alert["kind"], "synchronization-failed");
    let source = alert["source"].as_str().unwrap();
    node.run(&["alert", "ack", "synchronization-failed", source]).success();
    assert_eq!(json(&node, &["alert", "list"])[0]["acknowledged"], true);
    node.run(&["alert", "ack", "witness-lost", "x"]).code(1);

    node.run(&["settings", "set", "central-url", "https://central.example.com:9444"]).success();
    let url = plain(&node, &["settings", "get", "central-url"]);
    assert_eq!(url.split('\t').nth(1), Some("https://central.example.com:9444"));
    let all = json(&node, &["settings", "get"]);
    for setting in ["host-common-name", "central-url", "vip", "min-password-bytes"] {
        assert!(all.as_array().unwrap().iter().any(|s| s["key"] == setting), "{setting}: {all}");
    }
    node.run(&["settings", "set", "message-of-the-day", "Staff only.\r\nMaintenance on Sunday."]).success();
    let message = json(&node, &["settings", "get", "message-of-the-day"]);
    assert_eq!(message[0]["value"], "Staff only.\nMaintenance on Sunday.");
    let said = stderr(&node.run(&["settings", "set", "message-of-the-day", &"x".repeat(501)]).code(1));
    assert!(said.contains("The message of the day has 501 characters"), "{said}");
    node.run(&["settings", "set", "message-of-the-day", ""]).success();
    let run = node.run(&["settings", "get", "central-ulr"]).code(1);
    assert!(stderr(&run).contains("Try: `central-url`?"), "{}", stderr(&run));
    for (key, value) in [("central-url", "http://a"), ("vip", "10.0.0.1"), ("min-password-bytes", "soon")] {
        node.run(&["settings", "set", key, value]).code(1);
    }

    let dir = tempfile::tempdir().unwrap();
    let login = dir.path().join("login");
    std::fs::write(&login, "proxy user:secret word\n").unwrap();
    let login = format!("@{}", login.display());
    let said = table(&node, &["settings", "set", "proxy-login", &login]);
    assert_eq!(said, "proxy-login is now set.\n");
    assert_eq!(json(&node, &["settings", "get", "proxy-login"])[0]["value"], "set");
    assert!(!table(&node, &["settings", "get"]).contains("secret word"));
    let wrong = stderr(&node.run(&["settings", "set", "proxy-login", "secret word"]).code(1));
    assert!(wrong.contains("it must be NAME:PASSWORD") && !wrong.contains("secret word"), "{wrong}");
    assert_eq!(table(&node, &["settings", "set", "proxy-login", ""]), "proxy-login is now empty.\n");

    let report = table(&node, &["doctor"]);
    assert!(report.contains("passed   stored totals") && report.contains("2 of 2 nodes have equal data"), "{report}");
    let file = dir.path().join("diagnostics.json");
    let bundle = ["doctor", "--bundle", file.to_str().unwrap()];
    assert_eq!(table(&node, &bundle), report);
    let read: Value = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
    assert_eq!(read["checks"][0]["name"], "stored totals");
    // An existing file is not overwritten.
    let said = stderr(&node.run(&bundle).code(1));
    assert!(said.contains("cannot be written") && said.contains("use a new file name"), "{said}");
}

#[test]
fn a_new_common_name_warns_about_lost_connections() {
    let node = Node::with_account();
    node.run(&["settings", "set", "host-common-name", "10.0.0.12"]).success();
    let shown = json(&node, &["cert", "show"]);
    assert_eq!((&shown["commonName"], &shown["signedBy"]), (&"10.0.0.12".into(), &"cluster-ca".into()));
    let token = json(&node, &["token", "create"])["token"].as_str().unwrap().to_owned();
    node.register(&token, "SN1", Some("router-7"), 1);

    let change = ["cert", "set-common-name", "licenses.example.com"];
    let refused = stderr(&node.run(&change).code(2));
    assert!(
        refused.contains("WARNING: The new certificate for licenses.example.com will not contain 10.0.0.12.")
            && refused.contains("Registered products: router-7"),
        "{refused}"
    );
    assert_eq!(json(&node, &["cert", "show"])["commonName"], "10.0.0.12");
    let done = table(&node, &[&change[..], &["--yes"]].concat());
    assert!(done.contains("The host common name is licenses.example.com."), "{done}");
    assert!(table(&node, &change).contains("is already licenses.example.com"));
    let wrong = stderr(&node.run(&["cert", "set-common-name", "no_such name", "-y"]).code(1));
    assert!(wrong.contains("is not a valid host name or address"), "{wrong}");
    assert_eq!(json(&node, &["cert", "show"])["commonName"], "licenses.example.com");
}

#[test]
fn a_clock_in_doubt_is_shown_and_accepted_and_its_alert_is_cleared() {
    let node = Node::with_account();
    let shown = json(&node, &["clock", "show"]);
    assert_eq!((&shown["inDoubt"], &shown["clock"]), (&false.into(), &shown["stateTime"]));
    let said = table(&node, &["clock", "accept", "--yes"]);
    assert_eq!(said, "The clock of the active node is correct. There is nothing to accept.\n");

    node.ledger.doubt_clock(49 * 3_600_000);
    node.run(&["settings", "set", "licenses-expiring-days", "20"]).success();
    assert_eq!(json(&node, &["clock", "show"])["inDoubt"], true);
    let alert = json(&node, &["alert", "list"])[0].clone();
    assert_eq!((&alert["kind"], &alert["source"]), (&"clock-skew".into(), &"server clock".into()));
    let report = stdout(&node.run(&["doctor"]).code(1));
    assert!(
        report.contains("the clock of the active node is 49 h ahead") && report.contains("clock accept"),
        "{report}"
    );
    // There is no terminal to ask for confirmation.
    let run = node.run(&["clock", "accept"]).code(2);
    assert!(stderr(&run).contains("shows 20") && stderr(&run).contains("2 days and 1 hour ahead"), "{}", stderr(&run));
    let run = node.run(&["clock", "accept", "--yes"]).success();
    assert!(stdout(&run).starts_with("The clock was accepted. The time is 20"), "{}", stdout(&run));
    node.ledger.doubt_clock(0);
    assert_eq!(json(&node, &["clock", "show"])["inDoubt"], false);

    assert_eq!(json(&node, &["alert", "list"]).as_array().unwrap().len(), 0);
    let past = json(&node, &["alert", "list", "--history"]);
    let kinds: Vec<&str> = past.as_array().unwrap().iter().map(|a| a["kind"].as_str().unwrap()).collect();
    assert_eq!(kinds, ["clock-skew", "account-pending"]);
    let caller = machine::own_actor();
    assert!(past[0]["cleared"].is_string() && past[0]["clearedBy"] == caller, "{past}");
    let found =
        |args: &[&str]| json(&node, &[&["alert", "list", "--history"], args].concat()).as_array().unwrap().len();
    assert_eq!(
        (found(&["--severity", "major"]), found(&["--search", "CLOCK"]), found(&["--search", "x y"])),
        (1, 1, 0)
    );
    assert_eq!(json(&node, &["alert", "list", "--history", "--account", "TEST"]).as_array().unwrap().len(), 1);
    let audit = plain(&node, &["audit", "export"]);
    assert!(audit.contains("clock-accept"), "{audit}");
    node.run(&["settings", "set", "licenses-expiring-days", "0"]).code(1);
    node.run(&["settings", "set", "licenses-expiring-days", "soon"]).code(1);
}

#[test]
fn events_are_followed() {
    let node = Node::with_account();
    let mut child = std::process::Command::new(env!("CARGO_BIN_EXE_licraft"))
        .arg("--socket")
        .arg(node.socket())
        .args(["event", "list", "--follow", "-o", "json"])
        .stdout(std::process::Stdio::piped())
        .spawn()
        .unwrap();
    let (tx, rx) = std::sync::mpsc::channel();
    let out = child.stdout.take().unwrap();
    let reader = std::thread::spawn(move || {
        for line in std::io::BufRead::lines(std::io::BufReader::new(out)).map_while(Result::ok) {
            let _ = tx.send(line);
        }
    });
    let wait_for = |kind: &str| loop {
        let line = rx.recv_timeout(std::time::Duration::from_secs(30)).expect("an event in time");
        if serde_json::from_str::<Value>(&line).unwrap()["kind"] == kind {
            return;
        }
    };
    wait_for("account-activated");
    node.run(&["account", "request", "SECOND", "--smart-account", "S", "--virtual-account", "W"]).success();
    wait_for("account-requested");
    child.kill().unwrap();
    child.wait().unwrap();
    reader.join().unwrap();
}

#[test]
fn the_commands_for_the_cluster() {
    let node = Node::active();
    let run = table(&node, &["ha", "invite"]);
    assert!(run.contains("Pairing code for 2 nodes, valid for 30 minutes: AB-CD\n"), "{run}");
    assert!(run.contains("LICRAFT_PAIRING_CODE=AB-CD licraft ha join 192.168.1.5:7441\n"), "{run}");
    let made = json(&node, &["ha", "invite", "--nodes", "1"]);
    assert_eq!((&made["code"], &made["nodes"]), (&"AB-CD".into(), &1.into()));
    let run = table(&node, &["ha", "join", "--witness", "192.168.1.5:7441", "--code", "AB-CD"]);
    assert!(run.contains("`licraft ha deploy` on the node"), "{run}");
    assert_eq!(run, table(&node, &["ha", "join", "192.168.1.5:7441", "--witness", "--code", "AB-CD"]));
    assert!(run.contains("joined as witness"), "{run}");
    assert_eq!(node.cluster.calls.lock().pop().unwrap(), "provision 192.168.1.5:7441 true");
    let named = ["ha", "join", "192.168.1.5:7441", "--code", "AB-CD", "--name", "node-b"];
    node.run(&named).success();
    let run = node.run(&["ha", "join", "192.168.1.5:7441", "--code", "X"]).code(1);
    assert!(stderr(&run).contains("Error: the pairing code is wrong\nTry: make another"), "{}", stderr(&run));
    let run = node.run(&["ha", "join", "a:1", "--code", "X", "--replace"]).code(2);
    assert!(stderr(&run).contains("--yes"));
    let run = table(&node, &["ha", "deploy", "--vip", "192.168.1.12,2001:db8::12", "--interface", "ens192"]);
    assert!(run.starts_with("passed   clocks ") && run.contains("warning  voters"), "{run}");
    let column = |detail: &str| run.lines().find_map(|line| line.find(detail)).unwrap();
    assert_eq!(column("1 ms apart"), column("no witness"), "{run}");
    assert_eq!(json(&node, &["ha", "deploy", "--vip", "192.168.1.12", "--dry-run"])[1]["result"], "warning");
    let calls = node.cluster.calls.lock().clone();
    assert_eq!(calls[..2], ["provision 192.168.1.5:7441 true", "provision 192.168.1.5:7441 false node-b"]);
    assert!(calls.contains(&"deploy [192.168.1.12, 2001:db8::12] Some(\"ens192\") false".to_owned()), "{calls:?}");
    node.run(&["ha", "deploy", "--vip", "192.168.1.12,192.168.1.13"]).code(1);
    node.run(&["ha", "deploy"]).success();
    let run = node.run(&["ha", "deploy", "--vip", "192.168.1.13"]).code(2);
    assert!(stderr(&run).contains("changes from 192.168.1.12"), "{}", stderr(&run));
    let calls = node.cluster.calls.lock().clone();
    assert_eq!(calls.last().unwrap(), "deploy [] None false", "nothing was changed without a confirmation");

    assert!(table(&node, &["ha", "switchover"]).contains("Measured interruption: 12 ms."));
    assert_eq!(json(&node, &["ha", "switchover", "--to", "secondary-node"])["gapMs"], 12);
    let run = node.run(&["ha", "switchover", "--to", "nobody"]).code(3);
    assert_eq!(stderr(&run).lines().count(), 3, "what, why, what to do: {}", stderr(&run));
    assert_eq!(table(&node, &["ha", "stop"]), "Stopping Cluster (vip)...\nStopping Cluster (raft)...\n");
    assert_eq!(table(&node, &["ha", "start"]), "Starting Cluster (raft)...\nStarting Cluster (vip)...\n");
    node.cluster.status.lock().cluster = ClusterState::NoQuorum;
    node.run(&["ha", "stop"]).code(3);
    node.run(&["ha", "stop", "--force", "--yes"]).success();
    let run = node.run(&["ha", "remove", "secondary-node"]).code(2);
    assert!(stderr(&run).contains("secondary-node will be retired") && stderr(&run).contains("--yes"));
    let run = table(&node, &["ha", "remove", "secondary-node", "--yes"]);
    assert_eq!(run, "Retiring secondary-node...\nsecondary-node was removed from the cluster.\n");
    let run = node.run(&["ha", "teardown"]).code(2);
    assert!(stderr(&run).starts_with("WARNING: You are about to destroy the HA cluster configuration"));
    assert!(!node.cluster.calls.lock().contains(&"teardown".to_owned()), "torn down without a confirmation");
    let run = table(&node, &["ha", "teardown", "--yes"]);
    assert!(run.contains("with the same virtual IP") && run.contains("SDK before 0.7.0"), "{run}");
    let ends = "HA cluster has been destroyed.  SSMS is now in stand-alone mode.\n";
    assert!(
        run.starts_with("Retiring secondary-node...\nProducts now reach this server at its own") && run.ends_with(ends),
        "{run}"
    );
    assert!(stderr(&node.run(&["ha", "drill"]).code(2)).contains("briefly delays clients"));
    let run = table(&node, &["ha", "drill", "--yes"]);
    let says = "The drill passed: 21 ms to secondary-node, 23 ms back; 3 nodes have equal data.\n";
    assert_eq!(run, format!("Switching over to secondary-node...\n{says}"));
    assert_eq!(json(&node, &["ha", "drill", "--yes"])["backMs"], 23);
    assert!(stderr(&node.run(&["ha", "drill", "--fence"]).code(2)).contains("turns the other node off"));
    let run = table(&node, &["ha", "drill", "--fence", "--yes"]);
    let says = "The drill passed: secondary-node was off after 640 ms and back after 81000 ms; 2 nodes have equal \
                data.\n";
    assert!(run.ends_with(says), "{run}");
    assert_eq!(json(&node, &["ha", "drill", "--fence", "--yes"])["fenced"], "secondary-node");
    assert_eq!(table(&node, &["ha", "history"]), "No changes of the active node yet.\n");
}

#[test]
fn continuing_without_the_other_nodes() {
    let node = Node::active();
    let run = stderr(&node.run(&["ha", "promote"]).code(2));
    assert!(run.contains("safe only when secondary-node cannot serve now") && run.contains("--yes"), "{run}");
    assert!(run.contains("Without --accept-data-loss it will be refused: licenses granted after 2023"), "{run}");
    assert_eq!(*node.cluster.calls.lock(), ["promote true false"], "promoted without a yes");
    let run = table(&node, &["ha", "promote", "--accept-data-loss", "--yes"]);
    let ends = "This node is active. When the other nodes come back, they copy its data and join again.\n";
    assert_eq!(run, format!("Serving in epoch 2...\n{ends}"));
    assert_eq!(node.cluster.calls.lock().last().unwrap(), "promote false true");
    assert!(stderr(&node.run(&["ha", "resolve"]).code(2)).contains("--keep"));
    node.run(&["ha", "resolve", "--keep", "primary-node"]).code(2);
    let run = table(&node, &["ha", "resolve", "--keep", "primary-node", "--yes"]);
    assert!(run.ends_with("primary-node is active. The other node joins again as its standby.\n"), "{run}");

    let run = table(&node, &["ha", "set-aside", "list"]);
    assert!(run.contains("2023-11-14T22:13:20Z") && run.contains("was promoted without a quorum"), "{run}");
    assert_eq!(json(&node, &["ha", "set-aside", "list"])[0]["bytes"], 4096);
    for verb in ["restore", "delete"] {
        node.run(&["ha", "set-aside", verb, "2023-11-14T22:13:20Z"]).code(2);
    }
    let run = table(&node, &["ha", "set-aside", "restore", "2023-11-14T22:13:20Z", "--yes"]);
    assert!(run.ends_with("This node now uses the data of 2023-11-14T22:13:20Z.\n"), "{run}");
    let run = table(&node, &["ha", "set-aside", "delete", "2023-11-14T22:13:20Z", "--yes"]);
    assert_eq!(run, "2023-11-14T22:13:20Z was deleted.\n");
    let run = stderr(&node.run(&["ha", "set-aside", "delete", "nothing", "--yes"]).code(1));
    assert!(run.contains("there is no set-aside data nothing"), "{run}");
}

#[test]
fn status_in_all_forms() {
    let node = Node::active();
    let text = table(&node, &["ha", "status"]);
    assert!(text.contains("\n\nNode Status:\n  primary-node: Online\n"), "{text}");
    assert!(text.ends_with(" 2/53CDB68\n(1 row)\n\nCluster is normal.\n"), "{text}");
    assert_eq!(json(&node, &["ha", "status"]), serde_json::to_value(normal()).unwrap());
    let line = "secondary-node\tstandby\tslave\tonline\t192.168.1.10\t192.168.1.10:7441\t0.1.0\t2/53CDB68";
    assert_eq!(plain(&node, &["ha", "status"]).lines().nth(1), Some(line));
    for (state, code) in [
        (ClusterState::NoQuorum, 0),
        (ClusterState::Stopped, 3),
        (ClusterState::Standalone, 3),
        (ClusterState::Retired, 3),
        (ClusterState::Uninitialised, 3),
    ] {
        node.cluster.status.lock().cluster = state;
        node.run(&["ha", "status"]).code(code);
    }
    let link = node.dir.path().join("ha_status");
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_licraft"), &link).unwrap();
    node.cluster.status.lock().cluster = ClusterState::Normal;
    let run = snapbox::cmd::Command::new(&link).arg("--socket").arg(node.socket()).assert().success();
    assert_eq!(stdout(&run), text);
}

#[test]
fn without_a_quorum_lists_are_shown_with_a_warning_and_changes_end_with_code_3() {
    let error = AdminError::new(Kind::NoQuorum, "nothing can be changed").because("no quorum").hint("start another");
    let node = Node::routing(Route::Nowhere(error));
    node.run(&["init"]).success();
    let run = node.run(&["account", "list"]).success();
    assert!(stderr(&run).starts_with("WARNING: no active node answers."), "{}", stderr(&run));
    let run = node.run(&["user", "create", "late", "--role", "read-only"]).code(3);
    assert_eq!(stderr(&run), "Error: nothing can be changed\nWhy: no quorum\nTry: start another\n");
    node.run(&["ha", "status"]).success();
}

#[test]
fn the_socket_is_private() {
    let node = Node::active();
    let mode = std::fs::metadata(node.socket()).unwrap().permissions().mode() & 0o777;
    assert!(mode == 0o600 || mode == 0o660, "{mode:o}");
    let _inside = node.runtime.enter();
    let taken = grpc::unix(&node.socket());
    assert!(taken.is_err_and(|e| e.to_string().contains("another process answers")));
}

#[test]
fn a_backup_is_saved_verified_and_restored() {
    let node = Node::with_account();
    let token = json(&node, &["token", "create"])["token"].as_str().unwrap().to_owned();
    node.register(&token, "SN1", None, 3);
    let path = |name: &str| node.dir.path().join(name).to_str().unwrap().to_owned();
    let (file, secret, short, wrong) = (path("saved"), path("secret"), path("short"), path("wrong"));
    std::fs::write(&secret, "correct horse battery staple\n").unwrap();
    std::fs::write(&short, "too short").unwrap();
    std::fs::write(&wrong, "another horse battery staple").unwrap();
    let fails = |args: &[&str], code: i32, says: &[&str]| {
        let text = stderr(&node.run(args).code(code));
        assert!(says.iter().all(|says| text.contains(says)), "{args:?}: {text}");
    };

    fails(&["backup", "save", &file, "--passphrase-file", &short], 2, &["it has 9 bytes, and 15 to 1024 are needed"]);
    fails(&["backup", "save", &file], 2, &["use --passphrase-file"]);
    fails(&["backup", "save", "/nowhere/file", "--passphrase-file", &secret], 1, &["cannot be written", "Try: "]);
    assert!(!std::path::Path::new(&file).exists());
    let said = stdout(&node.run(&["backup", "save", &file, "--passphrase-file", &secret]).success());
    assert!(said.contains("1 account, 1 product instance, 3 licenses in use, 1 user."), "{said}");
    assert!(said.contains("Store the file and the passphrase in different places"), "{said}");
    assert_eq!(std::fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    let saved = std::fs::read(&file).unwrap();
    fails(&["backup", "save", &file, "--passphrase-file", &secret], 1, &["already exists", "use a new file name"]);
    assert_eq!(std::fs::read(&file).unwrap(), saved);
    assert!(table(&node, &["event", "list"]).contains("saved a backup on primary-node"));

    // The output mentions data that a standby may lack.
    *node.cluster.lag.lock() = Some(Lag { entries: 4, silence_ms: Some(20) });
    let said = stdout(&node.run(&["backup", "save", &path("behind"), "--passphrase-file", &secret]).success());
    assert!(said.contains("It was saved on standby primary-node. Missing: 4 log entries"), "{said}");

    let said = stdout(&licraft().args(["backup", "verify", &file, "--passphrase-file", &secret]).assert().success());
    assert!(said.contains("is valid. It contains server 00ff as of 20"), "{said}");
    let manifest = json(&node, &["backup", "verify", &file, "--passphrase-file", &secret]);
    assert_eq!((&manifest["instances"], &manifest["inUse"]), (&1.into(), &3.into()), "{manifest}");
    let cut = path("cut");
    std::fs::write(&cut, &saved[..saved.len() - 1]).unwrap();
    for verb in ["verify", "restore"] {
        fails(
            &["backup", verb, &file, "--passphrase-file", &wrong],
            1,
            &["the passphrase is wrong", "use the passphrase of this backup"],
        );
        fails(&["backup", verb, &cut, "--passphrase-file", &secret], 1, &["the file is truncated"]);
        fails(&["backup", verb, &secret, "--passphrase-file", &secret], 1, &["it is not a licraft backup"]);
        fails(&["backup", verb, "/nowhere", "--passphrase-file", &secret], 1, &["/nowhere cannot be read"]);
    }
    fails(&["backup", "restore", &file, "--passphrase-file", &secret], 1, &["already has the data", "--replace"]);
    fails(&["backup", "restore", &file, "--replace", "--passphrase-file", &secret], 2, &["--yes"]);
    assert_eq!(*node.cluster.calls.lock(), Vec::<String>::new(), "nothing was restored");
    let restore = ["backup", "restore", &file, "--replace", "--yes", "--passphrase-file", &secret];
    let said = stdout(&node.run(&restore).success());
    assert_eq!(*node.cluster.calls.lock(), ["restore 1"]);
    for expected in [
        "Preparing the data...",
        "This node is now a stand-alone server. Its data: server 00ff",
        "Run `licraft sync now`. Central refuses this copy until the vendor runs the command",
    ] {
        assert!(said.contains(expected), "no {expected:?} in\n{said}");
    }
}

#[test]
fn certificates_are_shown_imported_and_removed() {
    let node = Node::with_account();
    let show = || json(&node, &["cert", "show"]);
    assert!(show()["browsers"].is_null());
    assert!(table(&node, &["cert", "show"]).contains("Browsers get a certificate from the cluster CA."));
    let file = |name: &str| node.dir.path().join(name).to_str().unwrap().to_owned();
    let [pem, _] = testkit::site::site_certificate("lm.example");
    let (chain, key) = pem.split_at(pem.find("-----BEGIN PRIVATE KEY").unwrap());
    std::fs::write(file("both.pem"), &pem).unwrap();
    std::fs::write(file("chain.pem"), chain).unwrap();
    std::fs::write(file("key.pem"), key).unwrap();
    std::fs::write(file("password"), "secret\n").unwrap();
    let said = stderr(&node.run(&["cert", "import-browser", &file("chain.pem")]).code(1));
    let expected = "Error: the certificate cannot be used, and nothing was changed\nWhy: there is no private key; add \
                    it to the file, or use a separate key file\n";
    assert_eq!(said, expected);
    let password = ["--password-file", &file("password")];
    let said = stderr(&node.run(&[&["cert", "import-browser", &file("password")][..], &password].concat()).code(1));
    assert!(said.contains("contains no certificate and no key"), "{said}");
    let export = ["pkcs12", "-export", "-passout", "pass:secret", "-in", &file("both.pem"), "-out", &file("both.p12")];
    snapbox::cmd::Command::new("openssl").args(export).assert().success();
    assert!(stderr(&node.run(&["cert", "import-browser", &file("both.p12")]).code(1)).contains("--password-file"));
    assert!(stderr(&node.run(&["cert", "import-browser", &file("none")]).code(1)).contains("cannot be read"));
    for args in [vec![file("both.pem")], vec![file("chain.pem"), "--key".into(), file("key.pem")]] {
        let args: Vec<&str> = ["cert", "import-browser"].into_iter().chain(args.iter().map(String::as_str)).collect();
        let said = table(&node, &args);
        assert_eq!(said, "Browsers now get the certificate of lm.example, for lm.example.\n");
    }
    assert_eq!(show()["browsers"]["commonName"], "lm.example");
    assert!(table(&node, &["cert", "show"]).contains("imported certificate:\nCommon Name:  lm.example\n"));
    node.run(&["settings", "set", "host-common-name", "x.example"]).success();
    let shown = node.run(&["cert", "show"]).success();
    assert!(stderr(&shown).contains("does not cover x.example"), "{}", stderr(&shown));
    assert!(stderr(&node.run(&["cert", "reset-browser"]).code(2)).contains("--yes"));
    node.run(&["cert", "reset-browser", "--yes"]).success();
    assert!(show()["browsers"].is_null());
    let audit = stdout(&node.run(&["audit", "export"]).success());
    for action in ["browser-certificate-import", "browser-certificate-reset"] {
        assert!(audit.contains(action), "{audit}");
    }
    assert!(!audit.contains("PRIVATE KEY"));

    assert!(stderr(&node.run(&["cert", "rotate-keys"]).code(2)).contains("--yes"));
    let said = table(&node, &["cert", "rotate-keys", "--yes"]);
    assert!(said.starts_with("Changing the key for uid ") && said.ends_with("\nThe new keys are in use.\n"), "{said}");
    assert_eq!(node.cluster.calls.lock().last().map(String::as_str), Some("rotate-keys"));
}

#[test]
fn teardown_asks_for_no_confirmation_on_a_retired_or_stopped_node() {
    let node = Node::active();
    node.cluster.status.lock().cluster = ClusterState::Retired;
    assert_eq!(table(&node, &["ha", "teardown"]), "This node is already retired. Nothing is left to do.\n");
    assert!(json(&node, &["ha", "teardown", "--yes"]).is_object());
    node.cluster.status.lock().cluster = ClusterState::Stopped;
    let error = stderr(&node.run(&["ha", "teardown"]).code(3));
    assert!(error.starts_with("Error: cluster is not currently running on this node\n"), "{error}");
    assert!(node.cluster.calls.lock().is_empty());
}

#[test]
fn the_alert_about_unknown_tags_counts_each_product_once() {
    let node = Node::with_account();
    let token = json(&node, &["token", "create", "--max-uses", "0"])["token"].as_str().unwrap().to_owned();
    node.register_using_all(&token, "SN1", None, &[("BASE", 1), ("LIFECYCLE", 34)]);
    node.register_using_all(&token, "SN2", None, &[("ENHANCED", 3), ("PLUS", 1), ("ROOM", 1)]);
    node.runtime.spawn(calls::Service::new(node.parts(Route::Here)).run_jobs());
    let alerts = || json(&node, &["alert", "list"]).to_string();
    testkit::wait::until("the alert", || alerts().contains("unknown tag"));
    assert!(alerts().contains("2 products in Default were denied"), "{}", alerts());
}
