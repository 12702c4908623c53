//! Whoever would lose the server was counted beforehand.

use super::{FIRST, STRANDED, Site};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::File;
use std::path::PathBuf;
use std::process::Command;
use testkit::cluster::{CLIENT, FQDN, PRIMARY, SECONDARY, WITNESS, text, until};
use testkit::lab::PUBLIC;
use testkit::program;

const MAIL_SERVER: &str = "
import socketserver
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(b'220 mail\\r\\n')
        for line in self.rfile:
            if line == b'DATA\\r\\n':
                self.wfile.write(b'354 go on\\r\\n')
                print(b''.join(iter(self.rfile.readline, b'.\\r\\n')))
            self.wfile.write(b'250 ok\\r\\n')
socketserver.ThreadingTCPServer(('', 25), Handler).serve_forever()
";

impl Site {
    fn agent(&self, connection: &str, args: &str) -> Command {
        let mut command = self.cluster.host(CLIENT).command(program());
        command.arg("agent").args(args.split(' ')).env("LICRAFT_CONNECTION", connection);
        command
    }

    fn job_runs(&self, connection: &str, user: &str) -> bool {
        let args = format!("run --license SEAT=1 --timeout 3 --user {user} -- true");
        self.agent(connection, &args).output().unwrap().status.success()
    }

    /// Runs a command of the product with this name.
    fn reaches(&self, name: &str, args: &str) -> bool {
        let mut command = self.agent(&self.connection, args);
        command.args(["--timeout", "3", "--dir"]).arg(self.cluster.folder(name)).output().unwrap().status.success()
    }

    pub(super) fn register(&self, name: &str) {
        assert!(self.reaches(name, &format!("register --sn {name} --host-name {name}")));
    }

    fn current_string_for_jobs(&self) -> String {
        let tokens = self.cluster.json(PRIMARY, &["token", "list", "--reveal"]);
        text(tokens.as_array().unwrap().iter().find(|token| token["description"] == "jobs").unwrap(), "connection")
    }

    /// Returns the file with the messages that have arrived.
    fn add_mail_channel(&mut self) -> PathBuf {
        let file = self.cluster.folder("notifications.log");
        let client = self.cluster.host(CLIENT);
        let mut server = client.command("python3");
        self.cluster.spawn("mail", server.args(["-uc", MAIL_SERVER]).stdout(File::create(&file).unwrap()));
        let set = format!(
            "notification set ops smtp+plain://{}:25 --from a@example.com --to b@example.com",
            client.address()
        );
        self.cluster.run(PRIMARY, &Vec::from_iter(set.split(' ')));
        file
    }

    /// Waits until exactly these are listed: jobs by their user, and other products by their name.
    fn lists(&self, node: &str, expected: &[&str]) -> Vec<Value> {
        let mut rows = Vec::new();
        until(&format!("the list {expected:?}"), || {
            rows.clone_from(self.cluster.json(node, &["instance", "stranded"]).as_array().unwrap());
            let who = |row: &Value| text(row, if text(row, "name").starts_with("Jobs") { "user" } else { "host" });
            rows.iter().map(who).collect::<BTreeSet<_>>() == expected.iter().map(ToString::to_string).collect()
        });
        rows
    }
}

#[test]
fn jobs_laptops_and_products_with_a_name_are_counted_before_they_lose_the_server() {
    let mut site = Site::open();
    site.cluster.lab.name(FQDN, FIRST);
    site.cluster.terminate(PRIMARY);
    site.cluster.start(PRIMARY);
    until("the server", || site.cluster.ready(FIRST) == Some(200));
    site.cluster.run(PRIMARY, &["cert", "set-common-name", FQDN, "--yes"]);
    site.cluster.run(PRIMARY, &["token", "create", "--ephemeral", "--no-expiry", "--description", "jobs"]);
    let first_day = site.current_string_for_jobs();
    assert!(first_day.contains(FQDN), "{first_day}");
    until("a certificate with the name", || site.job_runs(&first_day, "ann"));
    assert!(site.job_runs(&first_day, "bob"));
    ["desktop", "laptop", "scrapped", "renewed"].into_iter().for_each(|name| site.register(name));
    assert!(site.reaches("laptop", "request --license SEAT=1 --borrow 5"));
    site.lists(PRIMARY, &[]);

    for node in [SECONDARY, WITNESS] {
        site.cluster.add_without_waiting(node);
    }
    site.cluster.run(PRIMARY, &["ha", "deploy"]);
    site.normal(&[PRIMARY, SECONDARY, WITNESS]);
    let rows = site.lists(SECONDARY, &["ann", "bob", "desktop", "laptop", "renewed", "scrapped"]);
    site.verdict(SECONDARY, "6 products reach the cluster only at a node's own address", true);

    let current = site.current_string_for_jobs();
    assert!(site.job_runs(&current, "bob") && site.reaches("renewed", "request --license SEAT=1"));
    assert!(site.reaches("renewed", "release"));
    let scrapped = rows.iter().find(|row| row["host"] == "scrapped").unwrap()["id"].to_string();
    site.cluster.run(PRIMARY, &["instance", "dismiss", scrapped.trim_matches('"')]);
    site.lists(PRIMARY, &["ann", "desktop", "laptop"]);
    let renewed = rows.iter().find(|row| row["host"] == "renewed").unwrap()["id"].to_string();
    site.cluster.refused(PRIMARY, &["instance", "dismiss", renewed.trim_matches('"')]);

    let notifications = site.add_mail_channel();
    site.cluster.kill(PRIMARY);
    site.lists(SECONDARY, &["ann", "desktop", "laptop"]);
    let link = format!("https://{PUBLIC}10:8443/alerts");
    until("a link to the node that is up", || std::fs::read_to_string(&notifications).unwrap().contains(&link));
    assert!(site.job_runs(&current, "bob") && site.reaches("renewed", "request --license SEAT=1"));
    assert!(!site.reaches("desktop", "request --license SEAT=1") && !site.reaches("laptop", "renew"));

    site.cluster.run(SECONDARY, &["instance", "dismiss", "--all"]);
    site.verdict(SECONDARY, STRANDED, false);
}

#[test]
fn products_behind_a_nat_follow_once_each_node_advertises_its_address() {
    let mut site = Site::open();
    let [first, second] = [205, 210].map(|number| format!("{PUBLIC}{number}"));
    let client = site.cluster.host(CLIENT);
    client.nft("add table ip nat");
    client.nft("add chain ip nat out { type nat hook output priority -100; }");
    client.nft(&format!("add rule ip nat out ip daddr {first} dnat to {FIRST}"));
    client.nft(&format!("add rule ip nat out ip daddr {second} tcp dport 9443 dnat to {PUBLIC}10:443"));
    client.nft("add chain ip nat inside { type filter hook output priority 0; }");
    client.nft("add rule ip nat inside tcp dport 443 ct status & dnat == 0 drop");
    site.cluster.run(PRIMARY, &["cert", "set-common-name", &first, "--yes"]);
    site.connection = site.connection.replace(FIRST, &first);
    until("a certificate with the address", || site.reaches("desktop", "register --sn desktop --host-name desktop"));

    site.cluster.add_without_waiting(SECONDARY);
    site.cluster.run(PRIMARY, &["ha", "deploy"]);
    site.verdict(PRIMARY, "no outside address of primary-node and secondary-node", true);

    for (node, address) in [(SECONDARY, format!("{second}:9443")), (PRIMARY, first)] {
        site.normal(&[PRIMARY, SECONDARY]);
        site.cluster.terminate(node);
        let file = site.cluster.folder(node).join("node.toml");
        std::fs::write(&file, format!("advertise = \"{address}\"\n{}", std::fs::read_to_string(&file).unwrap()))
            .unwrap();
        site.cluster.start(node);
    }
    site.normal(&[PRIMARY, SECONDARY]);
    site.verdict(PRIMARY, "no outside address", false);
    site.lists(PRIMARY, &["desktop"]);
    assert!(site.reaches("desktop", "request --license SEAT=1") && site.reaches("desktop", "release"));
    site.lists(PRIMARY, &[]);

    assert_eq!(site.cluster.active(), SECONDARY);
    site.cluster.run(SECONDARY, &["ha", "switchover"]);
    site.cluster.run(PRIMARY, &["ha", "switchover"]);
    site.cluster.terminate(PRIMARY);
    assert!(site.reaches("desktop", "request --license SEAT=2"));
}
