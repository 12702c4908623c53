//! Tests everything with which operators monitor a cluster: the metrics with their official parsers, the
//! files in `deploy/monitoring` with a real Prometheus that scrapes the nodes of the demo, and the log
//! lines of events and alerts.

mod prometheus;

use prometheus::Prometheus;
use rustix::process::Signal;
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use testkit::demo;
use testkit::demo::{ACCOUNT, Lab, PRIMARY, SECONDARY, WITNESS, port, until};
use testkit::tools;

const NODES: [(&str, &str); 3] = [(PRIMARY, "127.0.0.5"), (SECONDARY, "127.0.0.10"), (WITNESS, "127.0.0.15")];
const PARSER: &str = "prometheus_client==0.27.0";
/// Parses a page with the strict official parser of OpenMetrics.
const PARSE: &str = "import sys; from prometheus_client.openmetrics.parser import text_string_to_metric_families as read; \
                     names = [family.name for family in read(sys.stdin.read())]; assert len(names) == len(set(names))";
/// The dashboard schema of Grafana 11.6, the oldest version that the manual promises.
const GRAFANA: &str = "grafana_foundation_sdk==1769699379!11.6.0";

fn monitoring(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("deploy/monitoring").join(file)
}

fn scrape(address: &str, accept: &str) -> String {
    let url = format!("http://{address}:{}/metrics", port(4));
    let output = Command::new("curl").args(["-sSf", "-H", &format!("Accept: {accept}"), &url]).output().unwrap();
    assert!(output.status.success(), "{url}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn given(command: &mut Command, input: &str) -> Output {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    child.wait_with_output().unwrap()
}

fn all_said(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

#[test]
fn the_alert_rules_fire_at_the_right_time() {
    testkit::need_program("promtool", "prometheus");
    let output = Command::new("promtool").args(["test", "rules"]).arg(monitoring("licraft.test.yml")).output().unwrap();
    assert!(output.status.success(), "{}", all_said(&output));
}

#[test]
fn every_field_of_the_dashboard_is_in_the_schema_of_grafana() {
    let environment = tools::python(GRAFANA);
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/suites/monitoring/dashboard.py");
    let mut python = Command::new(environment.join("bin/python"));
    let output = python.arg(script).arg(monitoring("dashboard.json")).output().unwrap();
    assert!(output.status.success() && output.stdout.is_empty(), "not in Grafana's schema: {}", all_said(&output));
}

#[test]
fn a_cluster_is_monitored() {
    testkit::need_program("promtool", "prometheus");
    let lab = Lab::start();
    // A new demo has no term that ends and no backup, so add them.
    let to = ["--smart-account", "Example Corp", "--virtual-account", "Headquarters", "--quantity", "5"];
    let what = ["entitle", "--license", "LIC_TERM", "--name", "Term License", "--term-end", "2099-12-31"];
    lab.central(&[&what[..], &to].concat());
    lab.run(PRIMARY, &["sync", "now", "--account", ACCOUNT]);
    let (backup, passphrase) = (lab.path("backup"), lab.path("passphrase"));
    std::fs::write(&passphrase, demo::PASSWORD).unwrap();
    let passphrase = ["--passphrase-file", passphrase.to_str().unwrap()];
    lab.run(PRIMARY, &[&["backup", "save", backup.to_str().unwrap()][..], &passphrase].concat());

    the_official_parsers_read_every_node();
    the_active_node_alone_tells_of_licenses(&lab);
    prometheus_answers_the_dashboard_and_the_rules(&lab);
    the_diagnostics_have_no_line_about_a_customer(&lab);
    events_and_alerts_are_logged_once(&lab);
    a_stopped_node_says_only_that(&lab);
}

fn the_official_parsers_read_every_node() {
    let parser = tools::python(PARSER);
    for (node, address) in NODES {
        let page = scrape(address, "application/openmetrics-text; version=1.0.0");
        let output = given(Command::new(parser.join("bin/python")).args(["-c", PARSE]), &page);
        assert!(output.status.success(), "{node}: {}\n{page}", all_said(&output));
        let page = scrape(address, "*/*");
        let output = given(Command::new("promtool").args(["check", "metrics"]), &page);
        assert!(output.status.success() && all_said(&output).is_empty(), "{node}: {}\n{page}", all_said(&output));
    }
}

fn the_active_node_alone_tells_of_licenses(lab: &Lab) {
    let counts = |address: &str, name: &str| {
        let page = scrape(address, "*/*");
        let lines = page.lines().filter(|line| line.starts_with(&format!("{name}{{")));
        lines.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum::<f64>()
    };
    let licenses = lab.json(PRIMARY, &["license", "list"]);
    let in_use: f64 = licenses.as_array().unwrap().iter().map(|license| license["inUse"].as_f64().unwrap()).sum();
    assert!(in_use > 0.0);
    let found = NODES.map(|(_, address)| counts(address, "licraft_licenses_in_use"));
    assert_eq!(found, [in_use, 0.0, 0.0]);
}

fn prometheus_answers_the_dashboard_and_the_rules(lab: &Lab) {
    let targets = NODES.map(|(_, address)| format!("{address}:{}", port(4)));
    let prometheus = Prometheus::start(&lab.path("prometheus"), &monitoring(""), &targets, port(6));
    until("all nodes are scraped", || prometheus.query("sum(up)").first() == Some(&3.0));

    let dashboard: Value = serde_json::from_slice(&std::fs::read(monitoring("dashboard.json")).unwrap()).unwrap();
    let targets = dashboard["panels"].as_array().unwrap().iter().flat_map(|panel| panel["targets"].as_array().unwrap());
    for target in targets {
        let query = target["expr"].as_str().unwrap();
        let asked = query.replace("$job", "licraft").replace("$__rate_interval", "10s");
        until(&format!("data for {query}"), || !prometheus.query(&asked).is_empty());
    }
    for rule in prometheus.rules() {
        let query = rule["query"].as_str().unwrap();
        assert!(rule["health"] == "ok" && rule["lastError"].is_null(), "{rule}");
        for name in metrics_in(query) {
            assert!(!prometheus.query(name).is_empty(), "there is no metric {name}, which {} uses", rule["name"]);
        }
    }
    // The products of the demo use more than was purchased.
    until("the rule about that", || prometheus.query(r#"ALERTS{alertname="LicraftLicensesMissing"}"#).len() > 1);
}

/// The names of our metrics in a query.
fn metrics_in(query: &str) -> BTreeSet<&str> {
    let words = query.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.starts_with("licraft_")).collect()
}

fn the_diagnostics_have_no_line_about_a_customer(lab: &Lab) {
    let file = lab.path("diagnostics.json");
    lab.run(PRIMARY, &["doctor", "--bundle", file.to_str().unwrap()]);
    let bundle: Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
    let lines = bundle["log"].as_array().unwrap();
    assert!(!lines.is_empty() && lines.iter().all(|line| !line.as_str().unwrap().contains(ACCOUNT)), "{lines:?}");
}

/// Checked during a planned change of the active node, and after its death, when it reads its log again.
fn events_and_alerts_are_logged_once(lab: &Lab) {
    let lines = || {
        let read = |node| std::fs::read_to_string(lab.path(&format!("demo/{node}.log"))).unwrap();
        read(PRIMARY) + &read(SECONDARY)
    };
    let events = || {
        let text = lab.run(PRIMARY, &["event", "list", "-o", "json"]);
        text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()).collect::<Vec<_>>()
    };
    lab.run(PRIMARY, &["ha", "switchover", "--to", SECONDARY]);
    let told = |event: &Value| {
        let (number, kind) = (&event["number"], event["kind"].as_str().unwrap());
        let line = format!(" event={number} kind=\"{kind}\" severity={} ", event["severity"]);
        lines().matches(&line).count()
    };
    let taken_over = |event: &Value| event["message"].as_str().unwrap().contains("secondary-node is active");
    until("the take-over in the event log", || events().iter().any(taken_over));
    for event in events() {
        until(&format!("the line of {event}"), || told(&event) > 0);
    }
    let before = events();
    lab.signal(SECONDARY, Signal::KILL);
    lab.until_restarted(SECONDARY);
    let standby = |node: &Value| node["name"] == SECONDARY && node["state"] == "online";
    until("the killed node is back", || {
        lab.json(PRIMARY, &["ha", "status"])["nodes"].as_array().unwrap().iter().any(standby)
    });
    for event in before {
        assert_eq!(told(&event), 1, "{event}");
    }
    let alerts = lab.json(PRIMARY, &["alert", "list"]);
    assert!(!alerts.as_array().unwrap().is_empty());
    for alert in alerts.as_array().unwrap() {
        let line = format!(" alert=\"raised\" kind={} severity={} ", alert["kind"], alert["severity"]);
        let source = format!(" source={}", alert["source"]);
        let count = lines().lines().filter(|said| said.contains(&line) && said.contains(&source)).count();
        assert_eq!(count, 1, "{alert}");
    }
}

fn a_stopped_node_says_only_that(lab: &Lab) {
    lab.run(SECONDARY, &["ha", "stop"]);
    let page = scrape(NODES[1].1, "*/*");
    assert!(
        page.contains("licraft_cluster_state{state=\"stopped\"} 1.0\n") && !page.contains("licraft_serving"),
        "{page}"
    );
}
