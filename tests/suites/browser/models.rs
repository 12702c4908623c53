//! Reports, files, conversions and seat rules, with clicks.

use serde_json::{Value, json};
use std::process::Command;
use testkit::demo::{Lab, PASSWORD, PRIMARY};
use testkit::driver::Driver;
use testkit::pages::faults_here;

#[test]
#[ignore = "long: up to a minute in the browser"]
fn an_administrator_handles_files_old_licenses_and_reservations() {
    let lab = Lab::start();
    lab.user("ann", &["--role", "system-administrator"]);
    let driver = Driver::new(&lab);
    let browser = driver.browser();
    browser.open(&lab.vip("/"));
    browser.sign_in("ann", PASSWORD);
    browser.until_at("/");
    let path = |name: &str| lab.path(name).to_str().unwrap().to_owned();
    let agent = |dir: &str, args: &[&str]| lab.run(PRIMARY, &[&["agent"], args, &["--dir", dir]].concat());
    let send = |expected| {
        browser.click("form.form button");
        browser.until_says(expected);
    };
    let check = |name| assert_eq!(faults_here(&browser, name), [""; 0]);

    agent(&path("meter"), &["measure", "TRAFFIC=40", "--sn", "1", "--host-name", "<b>gateway"]);
    agent(&path("meter"), &["report", "--to-file", &path("report.json")]);
    browser.open(&lab.vip("/usage-reports"));
    browser.press("Upload a usage report");
    browser.fill("#file", &path("report.json"));
    browser.click("#place option:last-child");
    send("1 waiting for central");

    browser.open(&lab.vip("/conversions"));
    browser.press("Add legacy licenses");
    browser.fill("#serials", "OLD-4711");
    browser.fill("#files", &path("report.json"));
    send("Lifecycle (50 perpetual)");
    check("conversions-ready");
    browser.click("a[aria-label='Convert OLD-4711']");
    browser.until_says("cannot be undone");
    send("Converted");

    browser.open(&lab.vip("/usage-reports"));
    browser.says("TRAFFIC: 40 GB");
    check("usage-reports-acknowledged");
    let script = "fetch(document.querySelector('a[href$=json]').href).then((file) => file.text()).then(arguments[0])";
    std::fs::write(path("done.json"), browser.run_async(script, vec![]).as_str().unwrap()).unwrap();
    agent(&path("meter"), &["import", &path("done.json")]);

    let product = lab.folder().join("products/calls-1").to_str().unwrap().to_owned();
    agent(&product, &["request", "--license", "CONSOLE=1", "--user", "bob", "--to-file", &path("borrow.json")]);
    browser.open(&lab.vip("/offline"));
    browser.press("Process a request");
    browser.fill("#file", &path("borrow.json"));
    send("1 of Operator Console until");
    assert_eq!(browser.run("return document.querySelectorAll('svg.qr').length"), 1);
    check("offline-answer");
    let file = browser.run("return decodeURIComponent(document.querySelector('a[download]').href.split(',')[1])");
    std::fs::write(path("answer.json"), file.as_str().unwrap()).unwrap();
    assert!(agent(&product, &["import", &path("answer.json")]).contains("borrowed until"));

    browser.open(&lab.vip("/licenses"));
    browser.press("Operator Console");
    browser.press("Add a rule");
    for (field, value) in [("#name", "support"), ("#count", "1")] {
        browser.fill(field, value);
    }
    browser.click("#target option[value=label]");
    send("Reserved for label support");
    check("seats-reserved");
    browser.click("button[aria-label^='Remove Reserved for label support']");
    browser.until("the removal", "return !document.querySelector('button[aria-label^=\"Remove Reserved\"]')");

    // REST and the command line have the same.
    let client = lab.json(PRIMARY, &["api-client", "create", "--server", "--role", "system-administrator"]);
    let curl = |token: &Value, method, path: &str, body: Value| -> Value {
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--fail-with-body", "-X", method, &lab.vip(path), "--cacert"]).arg(lab.ca());
        curl.args(token.as_str().into_iter().flat_map(|token| ["--oauth2-bearer", token]));
        let output = curl.args(["--json", &body.to_string()].into_iter().filter(|_| !body.is_null())).output().unwrap();
        assert!(output.status.success(), "{path}: {output:?}");
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    };
    let login =
        json!({ "grant_type": "client_credentials", "client_id": client["id"], "client_secret": client["secret"] });
    let token = curl(&Value::Null, "POST", "/oauth/token", login)["access_token"].take();
    let rest = |method, path: &str, body| curl(&token, method, &format!("/api/v1/accounts/TEST/{path}"), body);
    lab.run(PRIMARY, &["rules", "reserve", "CONSOLE", "support", "1"]);
    lab.run(PRIMARY, &["rules", "cap", "CONSOLE", "bob", "1"]);
    let kind = lab.json(PRIMARY, &["rules", "list"])[1]["kind"].take();
    rest("PUT", "licenses/CONSOLE/seat-rule", json!({ "kind": kind, "name": "eve", "count": 2 }));
    let request = std::fs::read_to_string(path("borrow.json")).unwrap();
    assert_eq!(rest("POST", "request-files", json!({ "document": request }))["refused"], false);
    for (path, command, count) in [
        ("seats", ["seat", "list"], 1),
        ("seat-rules", ["rules", "list"], 3),
        ("usage-reports", ["report", "list"], 1),
        ("conversions", ["conversion", "list"], 2),
    ] {
        let list = rest("GET", path, Value::Null);
        assert_eq!((list.as_array().unwrap().len(), &list), (count, &lab.json(PRIMARY, &command)), "{path}");
    }
}
