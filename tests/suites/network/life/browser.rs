//! Open pages in a cluster that has no shared address.

use super::{FIRST, Site};
use testkit::cluster::{Cluster, PRIMARY, SECONDARY, WITNESS, until};
use testkit::driver::{Browser, Driver, pictures};

const SECOND: &str = "10.77.0.10";
const PASSWORD: &str = "four quite unrelated words";

fn url(host: &str, path: &str) -> String {
    format!("https://{host}:8443{path}")
}

fn until_signed_in_at(browser: &Browser, host: &str, path: &str) {
    let script = format!("return location.href === '{}' && !!document.querySelector('.person')", url(host, path));
    browser.until(&format!("{path} at {host}"), &script);
}

#[test]
fn an_open_page_follows_the_active_node_and_never_repeats_a_form() {
    let cluster = Cluster::with(&[PRIMARY, SECONDARY, WITNESS], "");
    cluster.run(PRIMARY, &["ha", "deploy"]);
    let mut site = Site { cluster, connection: String::new() };
    site.normal(&[PRIMARY, SECONDARY, WITNESS]);
    site.cluster.run(PRIMARY, &["user", "create", "ann", "--role", "read-only"]);
    let driver = Driver::new(&site.cluster);
    let browser = driver.browser();
    browser.open(&url(FIRST, "/"));
    browser.sign_in("admin", &site.cluster.first_password);
    browser.change_password(&site.cluster.first_password, PASSWORD, PASSWORD);
    browser.until_says("Sign out");

    println!("A switchover, and a bookmark of the standby.");
    browser.open(&url(FIRST, "/high-availability"));
    site.cluster.run(PRIMARY, &["ha", "switchover"]);
    until_signed_in_at(&browser, SECOND, "/high-availability");
    browser.until_says("Active Server Active secondary-node");
    browser.open(&url(FIRST, "/stranded"));
    until_signed_in_at(&browser, SECOND, "/stranded");

    println!("A form meets a standby, which then becomes active.");
    browser.open(&url(SECOND, "/users/ann/delete"));
    browser.run("document.querySelector('main form').dispatchEvent(new Event('input', { bubbles: true }))");
    site.cluster.run(SECONDARY, &["ha", "switchover"]);
    browser.click("main form button");
    browser.until_says("Nothing was changed");
    browser.picture(&pictures().join("refused-form.png"));
    site.cluster.run(PRIMARY, &["ha", "switchover"]);
    until_signed_in_at(&browser, SECOND, "/users/ann/delete");
    assert!(site.cluster.run(SECONDARY, &["user", "list"]).contains("ann"));

    println!("All nodes fall silent, and the active one never returns.");
    browser.open(&url(SECOND, "/high-availability"));
    until("the ticket", || browser.run("return performance.getEntriesByName(location.origin + '/pulse').length") != 0);
    site.cluster.freeze(PRIMARY, true);
    site.cluster.kill(SECONDARY);
    browser.until_says("No service at this address since");
    assert_eq!(browser.run("return document.querySelector('#reconnecting a').href"), url(FIRST, "/"));
    assert_eq!(browser.run("return document.querySelector('#state').innerText.includes('Normal')"), false);
    browser.picture(&pictures().join("no-service.png"));
    site.cluster.freeze(PRIMARY, false);
    until_signed_in_at(&browser, FIRST, "/high-availability");
}
