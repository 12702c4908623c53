//! `licraft connect` with real centrals, repeated after each kind of failure.

use super::guide::{NAME, Site};
use serde_json::Value;
use testkit::cluster::{CENTRAL, CLIENT, PRIMARY, SECONDARY, WITNESS, text};

/// The host of a second vendor's central.
const OTHER_CENTRAL: &str = WITNESS;

impl Site {
    /// Starts a vendor with one customer, and returns the process and the invitation.
    fn start_vendor(&mut self, on: &str, host: &str) -> (usize, String) {
        let process = self.start_central(on, &format!("licraft central start --name Acme --host {host}"));
        self.run(on, "curl --fail --insecure --silent https://[::1]:9444/healthz");
        self.run(on, "licraft central catalog set BASE --name Base");
        let sale = "licraft central subscription set S --customer Corp --item BASE=7 --paid-until 2090-01-01";
        (process, text(&self.json(on, sale), "invitation"))
    }

    fn invite(&mut self, on: &str, virtual_account: &str) -> String {
        text(&self.json(on, &format!("licraft central invite Corp --virtual-account {virtual_account}")), "invitation")
    }

    fn connect(&mut self, on: &str, arguments: &str) -> Value {
        self.json(on, &format!("licraft connect {arguments}"))
    }

    #[track_caller]
    fn refuses(&self, on: &str, arguments: &str, because: &str) {
        let output = self.command(&self.lab.host(on), &format!("licraft connect {arguments}")).output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(1) && output.stdout.is_empty() && error.contains(because), "{output:?}");
    }

    /// The numbers of vendors, accounts and tokens.
    fn records(&mut self, on: &str) -> [usize; 3] {
        ["vendor", "account", "token"]
            .map(|kind| self.json(on, &format!("licraft {kind} list")).as_array().unwrap().len())
    }
}

fn changed(invitation: &str, change: impl FnOnce(&mut documents::Invitation)) -> String {
    let mut invitation = invitation.parse().unwrap();
    change(&mut invitation);
    invitation.to_string()
}

#[test]
fn it_continues_after_any_failure_and_leaves_no_duplicates() {
    let mut site = Site::new();
    for node in [PRIMARY, SECONDARY] {
        site.start_node(node);
        site.run(node, "licraft init");
    }
    let (central, invitation) = site.start_vendor(CENTRAL, NAME);
    let wrong_code = changed(&invitation, |it| it.code = pki::registration::RegistrationCode::generate());
    site.refuses(PRIMARY, &invitation[..100], "incomplete");
    site.refuses(PRIMARY, &wrong_code, "central refuses");
    site.refuses(PRIMARY, &format!("{invitation} --account a/b"), "must not");
    assert_eq!(site.records(PRIMARY), [0, 0, 0]);

    let introduction = site.run(CENTRAL, "curl --fail --insecure --silent https://[::1]:9444/v1/introduction");
    let documents::Introduction { root, .. } = serde_json::from_str(&introduction).unwrap();
    site.kill(central);
    site.refuses(PRIMARY, &invitation, &format!("central at https://{NAME}:9444 failed"));
    assert_eq!(site.records(PRIMARY), [0, 0, 0]);
    // With the root at hand, the server adds the account before it finds central missing.
    let wrong_code = testkit::invitation::long_form(&wrong_code.parse().unwrap(), &root.0);
    for _ in 0..2 {
        site.refuses(PRIMARY, &wrong_code, &format!("central at https://{NAME}:9444 failed"));
    }
    assert_eq!(site.records(PRIMARY), [1, 1, 0]);
    let approval = site.command(&site.lab.host(PRIMARY), "licraft account approve Corp").output().unwrap();
    assert!(approval.status.success() && String::from_utf8_lossy(&approval.stderr).contains(NAME), "{approval:?}");
    assert!(text(&site.json(PRIMARY, "licraft sync status")[0], "lastFailureReason").contains(NAME));

    // Central returns at another address.
    let moved = site.lab.host(CENTRAL).private();
    site.start_central(CENTRAL, &format!("licraft central start --host {moved} --listen {moved}:9444"));
    site.refuses(PRIMARY, &invitation, NAME);
    let new_invitation = site.invite(CENTRAL, "Default");
    let first = site.connect(PRIMARY, &new_invitation);
    assert_eq!(first["formerUrl"], format!("https://{NAME}:9444"));
    assert_eq!((&first["licenses"][0]["tag"], &first["licenses"][0]["purchased"]), (&"BASE".into(), &7.into()));
    assert!(first["nextSynchronization"].is_string(), "{first}");
    let token = &site.json(PRIMARY, "licraft token list")[0];
    assert_eq!((&token["expires"], &token["maxUses"]), (&Value::Null, &0.into()));

    // Neither an old invitation nor a forged one redirects the vendor.
    let other_host = site.lab.host(OTHER_CENTRAL).address();
    let (_, other_invitation) = site.start_vendor(OTHER_CENTRAL, &other_host.to_string());
    let forged = changed(&invitation, |it| it.url = format!("https://{other_host}:9444"));
    std::fs::write(
        site.home(PRIMARY).join("mail"),
        format!("Hello,\n\n{}\nKind regards", new_invitation.replace('A', "A\n")),
    )
    .unwrap();
    for arguments in [&invitation, &forged, "- <mail"] {
        let again = site.connect(PRIMARY, arguments);
        assert_eq!((&again["connection"], &again["vendor"]), (&first["connection"], &first["vendor"]));
    }
    let impostor = changed(&other_invitation, |it| it.url = text(&first["vendor"], "url"));
    site.refuses(PRIMARY, &impostor, "another root certificate");
    assert_eq!(site.records(PRIMARY), [1, 1, 1]);

    site.run(PRIMARY, &format!("licraft token revoke {} --yes", first["tokenId"]));
    let repeated = site.json(PRIMARY, &format!("LICRAFT_INVITATION={new_invitation} licraft connect"));
    assert!(repeated["connection"].is_null(), "{repeated}");
    let renewed = site.json(PRIMARY, "licraft token create");

    let second = site.connect(PRIMARY, &other_invitation);
    assert_eq!((&second["vendor"]["name"], &second["account"]["name"]), (&"Acme 2".into(), &"Corp - Acme 2".into()));
    for (directory, reply) in [("one", &renewed), ("two", &second)] {
        let variable = format!("{}={}", text(reply, "variable"), text(reply, "connection"));
        site.run(CLIENT, &format!("{variable} licraft agent request --dir {directory} --license BASE=1"));
    }

    // The vendor releases the server, and invites it again.
    let server = text(&site.json(OTHER_CENTRAL, "licraft central server list")[0], "server");
    site.run(OTHER_CENTRAL, &format!("licraft central server release {server} --account 'Corp - Acme 2' --yes"));
    let readmission = site.invite(OTHER_CENTRAL, "Default");
    assert_eq!(site.connect(PRIMARY, &readmission)["connection"], second["connection"]);
    assert_eq!(site.records(PRIMARY), [2, 2, 3]);

    site.refuses(SECONDARY, &new_invitation, "ask the vendor for a new invitation");
    let for_reinstalled = site.invite(CENTRAL, "Default");
    site.refuses(SECONDARY, &for_reinstalled, "release the old server");
    let at_other_central = changed(&new_invitation, |it| it.url = format!("https://{other_host}:9444"));
    site.refuses(SECONDARY, &at_other_central, "not from this central");
    assert_eq!(site.records(SECONDARY), [0, 0, 0]);
    let invitation = connects_a_second_site_offline(&mut site);
    only_its_own_central_brings_an_offline_site_online(&mut site, &invitation);
}

/// Returns the invitation.
fn connects_a_second_site_offline(site: &mut Site) -> String {
    site.run(CENTRAL, "licraft central customer create Corp --virtual-account Plant");
    let invitation = site.invite(CENTRAL, "Plant");
    let arguments = format!("--offline {invitation}");
    std::fs::write(site.home(SECONDARY).join("request.json"), "precious").unwrap();
    let first = site.connect(SECONDARY, &arguments);
    assert_eq!((&first["requestFile"], &first["connection"]), (&"request-2.json".into(), &Value::Null));
    std::fs::copy(site.home(SECONDARY).join("request-2.json"), site.home(CENTRAL).join("request.json")).unwrap();
    site.run(CENTRAL, "licraft central respond request.json response.json");
    assert_eq!(site.connect(SECONDARY, &arguments), first, "the response must still fit");
    std::fs::copy(site.home(CENTRAL).join("response.json"), site.home(SECONDARY).join("response.json")).unwrap();
    site.run(SECONDARY, "licraft sync import-response response.json --dry-run");
    assert_eq!(site.connect(SECONDARY, &arguments), first, "a dry run changes nothing");
    site.run(SECONDARY, "licraft sync import-response response.json");

    let connected = site.connect(SECONDARY, &arguments);
    assert_eq!((&connected["vendor"]["url"], &connected["requestFile"]), (&"".into(), &Value::Null));
    assert_eq!(
        (&connected["vendor"]["name"], &connected["vendor"]["fingerprint"]),
        (&"Acme".into(), &first["vendor"]["fingerprint"])
    );
    site.run(CLIENT, &format!("licraft agent register --dir plant --connection {}", text(&connected, "connection")));
    assert_eq!(site.records(SECONDARY), [1, 1, 1]);
    let status = site.json(SECONDARY, "licraft sync status");
    let refused = site.command(&site.lab.host(SECONDARY), "licraft sync now").output().unwrap();
    assert!(String::from_utf8_lossy(&refused.stderr).contains("sync export-request"), "{refused:?}");
    assert_eq!(site.json(SECONDARY, "licraft sync status"), status, "`sync now` changes nothing");
    invitation
}

fn only_its_own_central_brings_an_offline_site_online(site: &mut Site, invitation: &str) {
    let url = |site: &mut Site| text(&site.json(SECONDARY, "licraft vendor list")[0], "url");
    let other_host = site.lab.host(OTHER_CENTRAL).address();
    let forged = changed(invitation, |it| it.url = format!("https://{other_host}:9444"));
    let status = site.command(&site.lab.host(SECONDARY), &format!("licraft connect {forged}")).status().unwrap();
    assert_eq!((status.code(), url(site).as_str()), (Some(1), ""));

    site.connect(SECONDARY, invitation);
    assert_eq!(url(site), format!("https://{}:9444", site.lab.host(CENTRAL).private()));
}

#[test]
fn a_wrong_clock_or_fingerprint_stops_it_before_the_invitation_is_used() {
    let mut site = Site::new();
    let (_, invitation) = site.start_vendor(CENTRAL, NAME);
    let clock = site.home(PRIMARY).join("clock");
    std::fs::write(&clock, (200 * 86_400_000_u64).to_string()).unwrap();
    site.start_node_with(PRIMARY, "LICRAFT_TEST_CLOCK=clock");
    site.run(PRIMARY, "licraft init");
    site.refuses(PRIMARY, &invitation, "clock differs from central's");

    std::fs::write(&clock, "0").unwrap();
    site.refuses(PRIMARY, &invitation, "time stands still");
    site.refuses(PRIMARY, &format!("--offline {invitation}"), "time stands still");
    assert_eq!(site.records(PRIMARY), [0, 0, 0]);
    let doctor = site.command(&site.lab.host(PRIMARY), "licraft doctor").output().unwrap();
    assert!(!doctor.status.success() && String::from_utf8_lossy(&doctor.stdout).contains("stands still"), "{doctor:?}");
    testkit::wait::until("the alert", || site.run(PRIMARY, "licraft alert list").contains("stands still"));
    assert!(site.run(PRIMARY, "licraft status").contains("stands still"));

    // The way out that the messages give.
    site.run(PRIMARY, "licraft clock accept --yes");

    let on_terminal = |site: &Site, reply: &str| {
        let line = format!("sh -c \"echo {reply} | script -qec 'licraft connect {invitation}' /dev/null\"");
        String::from_utf8(site.command(&site.lab.host(PRIMARY), &line).output().unwrap().stdout).unwrap()
    };
    let question = on_terminal(&site, "n");
    assert_eq!(site.records(PRIMARY), [0, 0, 0], "{question}");
    on_terminal(&site, "y");
    let fingerprint = text(&site.json(PRIMARY, "licraft vendor list")[0], "fingerprint");
    assert!(question.contains(&fingerprint), "{question}");
    let output = on_terminal(&site, "n");
    let connection = output.split_whitespace().find(|word| word.starts_with("LICRAFT_CONNECTION="));
    let connection = connection.expect("a known vendor needs no confirmation");
    site.run(CLIENT, &format!("{connection} licraft agent run --license BASE=1 -- true"));
    let doctor = || site.command(&site.lab.host(PRIMARY), "licraft doctor").status().unwrap().success();
    testkit::wait::until("the certificates are right", doctor);
}

#[test]
fn a_product_works_again_after_a_wrong_clock_and_after_a_reinstall() {
    let mut site = Site::new();
    let (_, invitation) = site.start_vendor(CENTRAL, NAME);
    let mut node = site.start_node(PRIMARY);
    let works = |site: &mut Site, connection: &str| {
        site.run(CLIENT, &format!("LICRAFT_CONNECTION={connection} licraft agent run --license BASE=1 -- true"));
    };
    let last_day = machine::date(machine::now().plus(50 * 86_400_000));
    site.run(CENTRAL, "licraft central catalog set TERM --name Term --overage refuse");
    site.run(
        CENTRAL,
        &format!("licraft central subscription set T --customer Corp --item TERM=1 --paid-until {last_day}"),
    );
    site.run(PRIMARY, "licraft init");
    let connection = text(&site.connect(PRIMARY, &invitation), "connection");
    let has_term = |site: &Site| {
        let line = format!("LICRAFT_CONNECTION={connection} licraft agent request --dir product --license TERM=1");
        site.command(&site.lab.host(CLIENT), &line).output().unwrap().status.success()
    };
    works(&mut site, &connection);
    assert!(has_term(&site));
    std::fs::write(site.home(PRIMARY).join("phrase"), "a passphrase that is long enough").unwrap();
    site.run(PRIMARY, "licraft backup save right.backup --passphrase-file phrase");
    site.run(PRIMARY, "licraft sync schedule --every off");

    site.kill(node);
    std::fs::write(site.home(PRIMARY).join("clock"), (200 * 86_400_000_u64).to_string()).unwrap();
    node = site.start_node_with(PRIMARY, "LICRAFT_TEST_CLOCK=clock");
    works(&mut site, &connection);
    assert!(!has_term(&site), "the server cannot know that it was not off for so long");
    site.run(PRIMARY, "licraft backup save future.backup --passphrase-file phrase");
    for (file, format, is_ahead) in [("right", "table", false), ("future", "table", true), ("future", "json", true)] {
        let line = format!("licraft backup verify {file}.backup --passphrase-file phrase -o {format}");
        let verified = site.command(&site.lab.host(PRIMARY), &line).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&verified.stderr).contains("stands still"), is_ahead, "{verified:?}");
    }

    site.run(PRIMARY, "licraft sync schedule --every daily");
    site.kill(node);
    node = site.start_node(PRIMARY);
    testkit::wait::until("the paid license is back, without a command", || has_term(&site));
    works(&mut site, &connection);

    site.kill(node);
    node = site.start_node_with(PRIMARY, "LICRAFT_TEST_CLOCK=clock");
    testkit::wait::until("central refutes the clock", || {
        site.run(PRIMARY, "licraft alert list").contains("clock accept")
    });
    testkit::wait::until("the license works before the clock is corrected", || has_term(&site));

    site.kill(node);
    site.run(PRIMARY, "mv /var/lib/licraft /var/lib/licraft.lost");
    site.start_node(PRIMARY);
    site.run(PRIMARY, "licraft init");
    let old_server = text(&site.json(CENTRAL, "licraft central server list")[0], "server");
    site.run(CENTRAL, &format!("licraft central server release {old_server} --account Corp --yes"));
    let invitation = site.invite(CENTRAL, "Default");
    let connection = text(&site.connect(PRIMARY, &invitation), "connection");
    works(&mut site, &connection);
    assert_eq!(site.json(PRIMARY, "licraft license list")[0]["inUse"], 1);
}

#[test]
fn an_air_gapped_server_takes_no_response_with_another_root_than_the_invitation() {
    let mut site = Site::new();
    let (_, invitation) = site.start_vendor(CENTRAL, NAME);
    site.start_node(PRIMARY);
    site.run(PRIMARY, "licraft init");
    let of_other_vendor = changed(&invitation, |it| it.root_hash = [7; 32]);
    site.connect(PRIMARY, &format!("--offline {of_other_vendor}"));
    std::fs::copy(site.home(PRIMARY).join("request.json"), site.home(CENTRAL).join("request.json")).unwrap();
    site.run(CENTRAL, "licraft central respond request.json response.json");
    std::fs::copy(site.home(CENTRAL).join("response.json"), site.home(PRIMARY).join("response.json")).unwrap();

    let import = site.command(&site.lab.host(PRIMARY), "licraft sync import-response response.json").output().unwrap();
    assert_eq!(import.status.code(), Some(1), "{import:?}");
    assert_eq!(site.json(PRIMARY, "licraft license list"), serde_json::json!([]));
    assert_eq!(text(&site.json(PRIMARY, "licraft vendor list")[0], "fingerprint"), ["07"; 32].join(":"));
}
