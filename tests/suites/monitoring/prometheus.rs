//! Debian's Prometheus, with the configuration and the rules for operators.

use serde_json::Value;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use testkit::wait::until;

/// A running Prometheus. It ends when this value is dropped.
pub struct Prometheus {
    process: Child,
    url: String,
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Prometheus {
    /// Scrapes `targets` every second, with `prometheus.yml` and the rules in `from`, and answers on `port`.
    pub fn start(folder: &Path, from: &Path, targets: &[String], port: u16) -> Self {
        std::fs::create_dir(folder).unwrap();
        let example = std::fs::read_to_string(from.join("prometheus.yml")).unwrap();
        let (before, rest) = example.split_once("targets: [").unwrap();
        let after = rest.split_once(']').unwrap().1;
        let pace = "global: {scrape_interval: 1s, scrape_timeout: 1s, evaluation_interval: 1s}";
        let config = format!("{pace}\n{before}targets: [\"{}\"]{after}", targets.join("\", \""));
        std::fs::write(folder.join("prometheus.yml"), config).unwrap();
        std::fs::copy(from.join("licraft.rules.yml"), folder.join("licraft.rules.yml")).unwrap();
        let log = std::fs::File::create(folder.join("log")).unwrap();
        let address = format!("127.0.0.1:{port}");
        let process = Command::new("prometheus")
            .arg(format!("--config.file={}", folder.join("prometheus.yml").display()))
            .arg(format!("--storage.tsdb.path={}", folder.join("data").display()))
            .arg(format!("--web.listen-address={address}"))
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .unwrap();
        let started = Self { process, url: format!("http://{address}") };
        until("Prometheus", || started.curl("/-/ready", &[]).is_some());
        started
    }

    fn curl(&self, path: &str, args: &[&str]) -> Option<String> {
        let output = Command::new("curl").args(["-sG", &format!("{}{path}", self.url)]).args(args).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        (output.status.success() && !text.contains("Service Unavailable")).then_some(text)
    }

    fn ask(&self, path: &str, args: &[&str]) -> Value {
        let text = self.curl(path, args).unwrap();
        let answer: Value = serde_json::from_str(&text).unwrap();
        assert_eq!(answer["status"], "success", "{args:?}: {answer}");
        answer["data"].clone()
    }

    /// The present values of a valid query.
    pub fn query(&self, query: &str) -> Vec<f64> {
        let found = self.ask("/api/v1/query", &["--data-urlencode", &format!("query={query}")]);
        let values = found["result"].as_array().unwrap().iter().map(|series| series["value"][1].as_str().unwrap());
        values.map(|value| value.parse().unwrap()).collect()
    }

    /// All rules, after each was evaluated.
    pub fn rules(&self) -> Vec<Value> {
        let mut rules = Vec::new();
        until("the rules are evaluated", || {
            let groups = self.ask("/api/v1/rules", &[])["groups"].clone();
            rules = groups
                .as_array()
                .unwrap()
                .iter()
                .flat_map(|group| group["rules"].as_array().unwrap().clone())
                .collect();
            !rules.is_empty() && rules.iter().all(|rule| rule["health"] != "unknown")
        });
        rules
    }
}
