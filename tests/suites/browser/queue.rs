//! A token for jobs, their queue and its report, with clicks and REST.

use serde_json::{Value, json};
use std::process::Command;
use testkit::demo::{Lab, PRIMARY, until};
use testkit::driver::Driver;
use testkit::pages::faults_here;

#[test]
#[ignore = "long: up to a minute in the browser"]
fn an_administrator_creates_a_token_for_jobs_and_sees_who_waits() {
    let lab = Lab::start();
    let driver = Driver::new(&lab);
    let browser = lab.administrator(&driver);
    let check = |path: &str, name, words| {
        browser.open(&lab.vip(path));
        browser.until_says(words);
        assert_eq!(faults_here(&browser, name), [""; 0]);
    };
    let place = format!("/inventory/{}", lab.json(PRIMARY, &["virtual-account", "list"])[0]["id"]);
    browser.open(&lab.vip(&place));
    browser.press("New token");
    browser.fill("#description", "render farm");
    browser.click("#ephemeral");
    browser.press("Create token");
    browser.until_says("Waiting for the first product");
    let line = browser.run("return document.querySelector('#line').textContent");
    let line = line.as_str().unwrap().replace(" licraft ", &format!(" {} ", testkit::program()));
    let waiters = || lab.json(PRIMARY, &["seat", "queue"]);
    let _jobs = [("ann", "list"), ("bob", "queue"), ("eve", "queue"), ("joe", "queue")].map(|(user, list)| {
        let options = format!("CONSOLE=2 --user {user} --label night --name render-{user}");
        let line = format!("env {}", line.replace("TAG=1", &options).replace("COMMAND", "sleep 600"));
        let job = lab.program(&line.split(' ').collect::<Vec<_>>());
        until("the job", || lab.run(PRIMARY, &["seat", list]).contains(user));
        job
    });
    check(&place, "token-for-jobs", "jobs at once");
    check("/seats", "seats-queue", "render-bob");
    check(&format!("/seats/{}/cancel", waiters()[2]["instanceId"]), "seats-cancel", "render-joe is waiting for 2 of");
    browser.press("Remove from queue");
    browser.until_says("Removed from the queue.");

    let curl = |path, args: [&str; 2]| -> Value {
        let output = Command::new("curl").args(["-fsS", &lab.vip(path), "--cacert"]).arg(lab.ca()).args(args).output();
        serde_json::from_slice(&output.unwrap().stdout).unwrap()
    };
    let client = lab.json(PRIMARY, &["api-client", "create", "--server", "--role", "system-administrator"]);
    let login =
        json!({ "grant_type": "client_credentials", "client_id": client["id"], "client_secret": client["secret"] });
    let token = curl("/oauth/token", ["--json", &login.to_string()])["access_token"].take();
    let mut delete = Command::new("curl");
    delete
        .args(["-fsS", "-XDELETE", &lab.vip("/api/v1/accounts/TEST/seat-queue/render-eve"), "--cacert"])
        .arg(lab.ca());
    assert!(delete.args(["--oauth2-bearer", token.as_str().unwrap()]).status().unwrap().success());
    assert_eq!(lab.run(PRIMARY, &["audit", "export"]).matches("seat-cancel").count(), 2);
    let queue = curl("/api/v1/accounts/TEST/seat-queue", ["--oauth2-bearer", token.as_str().unwrap()]);
    assert_eq!((&queue, &queue[0]["place"]), (&waiters(), &json!(1)));

    lab.run(PRIMARY, &["seat", "free", "render-ann", "CONSOLE", "--yes"]);
    until("the turn", || waiters() == json!([]));
    check("/reports/seat-use", "report-seat-use-filled", "bob");
}
