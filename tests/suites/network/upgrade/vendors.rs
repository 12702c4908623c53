//! A cluster of an earlier release gets a second vendor, and keeps both through a failover and a restore. Both vendors use
//! the same tag, and the same name for their customer.

use super::release::follow;
use super::rig::{ALL, cluster_of};
use super::says;
use rustix::process::{Pid, Signal, kill_process};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use serde_json::Value;
use std::path::Path;
use std::process::{Command, Stdio};
use testkit::cluster::{CENTRAL, CLIENT, Cluster, PRIMARY, SECONDARY, THIRD, VIP, WITNESS, path, text, until};
use testkit::lab::succeeded;
use testkit::pins::Release;
use testkit::program;

const ACME: &str = "acme";
const CUSTOMER: &str = "--smart-account Corp --virtual-account TEST-1";
/// The directory of each vendor's central, and its account.
const VENDORS: [(&str, &str); 2] = [(CENTRAL, "TEST-1"), (ACME, "Tools")];

struct Site {
    cluster: Cluster,
    /// The node for commands.
    node: &'static str,
    /// The environment of the one desktop.
    environment: Vec<(String, String)>,
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

#[test]
fn two_vendors_share_a_cluster_through_an_upgrade_a_failover_and_a_restore() {
    let old = testkit::release(Release::previous().commit);
    let mut site = Site { cluster: cluster_of(&old, ALL), node: PRIMARY, environment: Vec::new() };
    site.cluster.licensed_for(&[("BASE", "Base", 10)]);
    site.environment.push(("LICRAFT_CONNECTION".into(), text(&site.json("token create"), "connection")));
    follow(&mut site.cluster, "Upgrade a cluster", Path::new(program()), |_| ());
    site.add_acme();
    // The first vendor's product was built with the released SDK.
    for (program, vendor) in [(&*path(&old), CENTRAL), (program(), ACME)] {
        site.product(program, vendor, "register");
    }
    site.both_work(1);
    site.a_hung_central_delays_no_other();

    let active = site.cluster.active();
    site.cluster.kill(&active);
    site.node = if active == PRIMARY { SECONDARY } else { PRIMARY };
    site.cluster.held_by(site.node, site.node);
    site.both_work(2);
    site.restore();
    site.both_work(3);
}

impl Site {
    fn run(&self, line: &str) -> String {
        self.cluster.run(self.node, &words(line))
    }

    fn json(&self, line: &str) -> Value {
        self.cluster.json(self.node, &words(line))
    }

    fn refused(&self, line: &str) -> String {
        self.cluster.refused(self.node, &words(line))
    }

    fn central_command(&self, vendor: &str, line: &str) -> Command {
        let mut command = self.cluster.host(CENTRAL).command(program());
        command.arg("central").args(words(line)).arg("--dir").arg(self.cluster.folder(vendor));
        command
    }

    fn central(&self, vendor: &str, line: &str) -> Value {
        let output = self.central_command(vendor, &format!("{line} -o json")).output().unwrap();
        serde_json::from_str(&succeeded(line, output)).unwrap()
    }

    fn root(&self, vendor: &str) -> String {
        path(&self.cluster.folder(vendor).join("vendor-root.pem"))
    }

    fn product(&self, program: &str, vendor: &str, line: &str) {
        let mut command = self.cluster.host(CLIENT).command(program);
        command.arg("agent").args(words(line)).args(["--require-proof", "--root", &self.root(vendor), "--dir"]);
        command.arg(self.cluster.folder(&format!("{vendor}-product"))).envs(self.environment.clone());
        succeeded(line, command.output().unwrap());
    }

    fn add_acme(&mut self) {
        let listen = format!("{}:8445", self.cluster.host(CENTRAL).address());
        self.central(ACME, "init --name Acme");
        self.central(ACME, "customer create Corp --virtual-account TEST-1");
        self.central(ACME, &format!("entitle {CUSTOMER} --license BASE --name Base --quantity 50 --perpetual"));
        self.central(ACME, &format!("settings set public-host {listen}"));
        let code = text(&self.central(ACME, "invite Corp"), "code");
        let root = CertificateDer::from_pem_file(self.root(ACME)).unwrap();
        let string = documents::VendorString::new(&format!("https://{listen}"), &root);
        let mut serve = self.central_command(ACME, &format!("serve --listen {listen}"));
        self.cluster.spawn(ACME, serve.stderr(Stdio::null()));

        self.cluster.status(PRIMARY, "the new program", |status| status["upgrade"]["finishes"].is_string());
        self.run("ha upgrade --finish --yes");
        for setting in [format!("vendor-root @{}", self.root(ACME)), format!("central-url https://{listen}")] {
            says(
                &self.refused(&format!("settings set {setting}")),
                &["Account TEST-1 would", "licraft connect", "--yes"],
            );
        }
        // Another URL of the same central needs no confirmation.
        self.run(&format!("settings set central-url {}/", text(&self.json("vendor list")[0], "url")));
        assert!(!self.run("license list").contains("VENDOR"));

        let authorities = self.json("cert show")["authorities"].clone();
        self.run(&format!("vendor add {string}"));
        self.run(&format!("vendor add {string}"));
        let request = format!("account request Tools {CUSTOMER}");
        says(&self.refused(&request), &["several vendors", "--vendor"]);
        says(&self.refused(&format!("account request TEST-1 {CUSTOMER} --vendor acme")), &["another account name"]);
        let vendor = format!("sha256:{}", documents::Digest::of(&root));
        let variables = [("LICRAFT_REGISTRATION_CODE", code), ("LICRAFT_REGISTRATION_VENDOR", vendor)];
        succeeded(&request, self.cluster.command(self.node, &words(&request)).envs(variables).output().unwrap());
        self.run("account approve Tools");
        until("the registration", || self.json("account show Tools")["status"] == "active");
        assert_eq!(self.json("cert show")["authorities"], authorities);
        says(&self.run("license list"), &["VENDOR", "Vendor", "Acme"]);
        let token = self.json("token create --account Tools --no-expiry");
        assert_eq!((&token["variable"], &token["expires"]), (&"LICRAFT_CONNECTION_ACME".into(), &Value::Null));
        self.environment.push((text(&token, "variable"), text(&token, "connection")));
    }

    /// Each product gets licenses with a proof, and only its own central learns how many.
    fn both_work(&self, count: u64) {
        for ((vendor, _), count) in VENDORS.into_iter().zip([count, 10 * count]) {
            self.product(program(), vendor, &format!("request --license BASE={count}"));
            self.run("sync now");
            let rows = self.central(vendor, "customer list");
            assert_eq!(
                rows.as_array().unwrap().iter().filter_map(|row| row["inUse"].as_u64()).sum::<u64>(),
                count,
                "{rows}"
            );
        }
    }

    fn a_hung_central_delays_no_other(&self) {
        let hung = Pid::from_raw(self.cluster.first_process(CENTRAL).cast_signed()).unwrap();
        let status = |account: &str| self.json(&format!("sync status --account {account}"))[0].clone();
        let before = status("Tools")["lastSuccess"].clone();
        kill_process(hung, Signal::STOP).unwrap();
        let mut both = self.cluster.command(self.node, &["sync", "now"]).stdout(Stdio::null()).spawn().unwrap();
        until("Acme's synchronization", || status("Tools")["lastSuccess"] != before);
        assert_eq!(status("TEST-1")["lastFailure"], Value::Null, "the other one has not timed out yet");
        kill_process(hung, Signal::CONT).unwrap();
        assert!(both.wait().unwrap().success());
    }

    /// The site is lost. Each vendor adopts the restored server for itself.
    fn restore(&mut self) {
        let [secret, file] = ["secret", "saved"].map(|name| path(&self.cluster.folder(name)));
        std::fs::write(&secret, "correct horse battery staple").unwrap();
        self.run(&format!("backup save {file} --passphrase-file {secret}"));
        self.cluster.kill(self.node);
        self.cluster.kill(WITNESS);
        until("the expiry of the virtual IP", || !self.cluster.host(self.node).has(VIP));
        self.cluster.install(THIRD, Path::new(program()));
        self.cluster.enter(THIRD, "");
        self.node = THIRD;
        self.run(&format!("backup restore {file} --passphrase-file {secret}"));
        self.cluster.status(THIRD, "a server alone", |status| status["cluster"] == "standalone");
        self.cluster.start(SECONDARY);
        self.cluster.join_by(THIRD, SECONDARY, &["--replace"]);
        self.run(&format!("ha deploy --vip {VIP}"));
        for (vendor, account) in VENDORS {
            let refusal = self.refused(&format!("sync now --account {account}"));
            let readopt = refusal.split('`').find_map(|part| part.strip_prefix("licraft central ")).unwrap();
            self.central(vendor, &format!("{readopt} --yes"));
            self.run(&format!("sync now --account {account}"));
        }
    }
}
