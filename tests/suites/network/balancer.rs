//! A cluster without a virtual address, behind HAProxy and across three routed subnets.

use super::cloud::{ALIAS, BALANCER, Cloud, Daemon, SHIPPED, host_name};
use serde_json::json;
use std::io::{BufRead, BufReader};
use std::process::Stdio;
use testkit::cluster::{CENTRAL, CLIENT, Cluster, FQDN, PRIMARY, SECONDARY, VIP, text, until};
use testkit::driver::{Driver, pictures};

#[test]
fn products_follow_the_active_node_through_the_balancer_from_deployment_to_teardown() {
    let mut cloud = Cloud::joined();
    let own = cloud.cluster.refused(PRIMARY, &["ha", "deploy", "--name", &host_name(SECONDARY)]);
    assert!(own.contains("is the own address of secondary-node"), "{own}");
    let said = cloud.cluster.run(PRIMARY, &["ha", "deploy", "--name", FQDN, "--name", &ALIAS.to_uppercase()]);
    assert!(said.contains("licenses.lab.example does not answer") && !said.contains("virtual "), "{said}");
    cloud.balance(SHIPPED);
    let cluster = &mut cloud.cluster;
    let status =
        cluster.status(SECONDARY, "a tolerated failure", |s| s["cluster"] == "normal" && s["failure_tolerance"] == 1);
    assert_eq!((&status["names"], &status["vip"]["addresses"]), (&json!([FQDN, ALIAS]), &json!([])));
    assert!(!text(&status, "verdict").contains("cannot be checked"), "{status}");
    assert!(
        cluster.run(SECONDARY, &["ha", "status"]).contains(&format!("Name: {FQDN}, {ALIAS} (served by {PRIMARY})"))
    );

    cluster.licensed();
    let certificate = cluster.json(PRIMARY, &["cert", "show"]).to_string();
    assert!(certificate.contains(ALIAS), "{certificate}");
    // The standby passes the call on, by the name of the active node.
    let token = cluster.run(SECONDARY, &["token", "create", "--account", "TEST-1", "-o", "json"]);
    assert!(token.contains(&format!("https://{FQDN}/")), "{token}");
    cluster.register_at("router-1", FQDN);
    cluster.register_at("router-2", ALIAS);
    until("the check of the name", || cluster.run_any(PRIMARY, &["doctor"]).contains(&format!("{ALIAS} answers")));
    until("the port for lists", || cluster.page(&format!("http://{FQDN}/")).contains("revocation lists"));

    cluster.run(PRIMARY, &["ha", "drill", "--yes"]);
    cluster.request("router-1", 2);
    cluster.normal();
    cluster.kill(PRIMARY);
    cluster.request("router-2", 3);
    assert_eq!(cluster.in_use(SECONDARY), 5);

    cluster.run(SECONDARY, &["ha", "teardown", "--yes"]);
    cluster.status(SECONDARY, "a stand-alone server", |s| s["cluster"] == "standalone" && s["names"][1] == ALIAS);
    cluster.request("router-2", 4);
    assert_eq!(cluster.in_use(SECONDARY), 6);
}

#[test]
fn limits_and_the_audit_log_see_the_client_and_only_a_named_source_may_name_it() {
    let mut cloud = Cloud::deployed(SHIPPED);
    for (version, host) in [("send-proxy-v2", CLIENT), ("send-proxy", CENTRAL)] {
        cloud.balance(&SHIPPED.replace("send-proxy-v2", version));
        let (pages, products) = (format!("https://{BALANCER}:8443"), format!("https://{BALANCER}/SmartTransport"));
        cloud.status(
            host,
            &["-H", &format!("Origin: {pages}"), "-d", "name=admin&password=wrong", &format!("{pages}/sign-in")],
        );
        let address = cloud.cluster.host(host).address().to_string();
        until("the client in the audit log", || cloud.cluster.run(PRIMARY, &["audit", "export"]).contains(&address));
        // In the second round, the first client has used up its limit.
        assert_eq!(cloud.status(host, &["-d", "nonsense", &products]), "400");
        until("the limit", || cloud.status(host, &["-d", "nonsense", &format!("{products}?[1-100]")]).contains("429"));
    }
    let direct = format!("https://{}/readyz", host_name(PRIMARY));
    for (host, with_header) in [(CLIENT, "000"), (SECONDARY, "200")] {
        assert_eq!(cloud.status(host, &[&direct]), "200");
        assert_eq!(cloud.status(host, &["--haproxy-protocol", &direct]), with_header);
    }
}

#[test]
fn a_kept_connection_ends_when_its_node_is_no_longer_active() {
    // Like the balancers of clouds, this one leaves connections to the old node open.
    let cloud = Cloud::deployed(&SHIPPED.replace("on-marked-down shutdown-sessions", ""));
    let mut clients = [("--http1.1", "443/readyz"), ("--http2", "443/readyz"), ("--http2", "8443/sign-in")].map(
        |(version, place)| {
            let mut curl = cloud.curl(CLIENT);
            curl.args([version, "--rate", "10/s", "-w", "%{stderr}%{http_code} %{num_connects}\n"]);
            let mut curl = curl.arg(format!("https://{FQDN}:{place}?[1-600]")).stderr(Stdio::piped()).spawn().unwrap();
            (BufReader::new(curl.stderr.take().unwrap()).lines().map(Result::unwrap), Daemon(curl))
        },
    );
    let mut all_get = |wanted: &str| {
        for (answers, _) in &mut clients {
            assert!(answers.any(|answer| answer == wanted), "no status and new connections {wanted}");
        }
    };
    all_get("200 0");
    cloud.cluster.run(PRIMARY, &["ha", "switchover"]);
    all_get("503 0");
    all_get("200 1");
}

#[test]
#[ignore = "long: waits for a balancer that never follows"]
fn a_switchover_goes_back_if_the_balancer_does_not_reach_the_other_node() {
    let cloud = Cloud::deployed(SHIPPED);
    cloud.cluster.host(SECONDARY).block(&format!("ip saddr {BALANCER} tcp dport 443"));
    let said = cloud.cluster.refused(PRIMARY, &["ha", "switchover"]);
    assert!(said.contains("primary-node is active again") && said.contains("check the load balancer"), "{said}");
    cloud.serves();
}

#[test]
#[ignore = "long: a cluster and a browser"]
fn the_pages_change_a_virtual_address_to_a_name_and_show_it() {
    let cluster = Cluster::deployed(VIP);
    let name = "licenses.a-long-name-of-the-site.lab.example";
    cluster.lab.name(name, "10.77.0.5");
    let driver = Driver::new(&cluster);
    let (browser, password) = (driver.browser(), "four quite unrelated words");
    browser.open(&format!("https://{VIP}:8443/"));
    browser.sign_in("admin", &cluster.first_password);
    browser.change_password(&cluster.first_password, password, password);
    browser.until_says("Sign out");
    browser.open(&format!("https://{VIP}:8443/setup/standby"));
    // A name would replace this one.
    cluster.run(PRIMARY, &["cert", "set-common-name", FQDN]);
    browser.fill("#names", name);
    browser.press("Check and deploy");
    browser.until_says(&format!("add {FQDN} to the names"));
    browser.open(&format!("https://{VIP}:8443/setup/standby"));
    browser.run("document.querySelector('#vip').value = ''");
    browser.fill("#names", name);
    browser.press("Check and deploy");
    browser.until_says("the change of the address");
    browser.click("#change");
    browser.press("Check and deploy");
    browser.until_says(&format!("sign in at https://{name}:8443"));
    until("the certificate", || cluster.page(&format!("https://{name}/readyz")) == "serving\n");
    browser.open(&format!("https://{name}:8443/high-availability"));
    browser.sign_in("admin", password);
    browser.until_says(&format!("The name is now {name}."));
    for (host, page, says) in [
        (name, "high-availability", "served by primary-node"),
        (name, "network", "served by primary-node"),
        (name, "administration", name),
        (name, "setup/standby", "For a load balancer"),
        ("10.77.0.10", "sign-in", name),
    ] {
        browser.open(&format!("https://{host}:8443/{page}"));
        browser.until_says(says);
        browser.picture(&pictures().join(format!("named-{}.png", page.replace('/', "-"))));
    }
}
