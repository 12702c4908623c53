//! A laptop's day, with a Python and a .NET product side by side, and what their user is told at each step.

use super::{DOTNET, Driver, PYTHON, need_sdks, sh};
use rustix::process::{Pid, Signal, kill_process};
use std::fs::File;
use std::io::Write;
use std::process::Stdio;
use testkit::cluster::{CLIENT, Cluster, PRIMARY, path, text, until};
use testkit::lab::Net;

const SERVER: &str = "10.77.0.5";
const PRODUCTS: [(&str, &str); 2] = [("python", PYTHON), ("dotnet", DOTNET)];
/// As the examples do: no directory, and no limit for the queue.
const CHECKOUT: &str = "checkout - 3600000 SEAT=1";

struct Laptop {
    cluster: Cluster,
    connection: String,
    products: Vec<Driver>,
}

impl Laptop {
    fn new() -> Self {
        need_sdks();
        testkit::need_program("openssl", "openssl");
        let mut cluster = Cluster::alone();
        cluster.licensed();
        let order = "central entitle --smart-account Corp --virtual-account TEST-1 --license SEAT --name Seat \
                     --quantity 2 --perpetual --lease 15 --borrow 30 --overage refuse --counted-by instance";
        cluster.central(&Vec::from_iter(order.split_whitespace()));
        cluster.run(PRIMARY, &["sync", "now", "--account", "TEST-1"]);
        let connection = text(&cluster.json(PRIMARY, &["token", "create"]), "connection");
        std::fs::write(cluster.folder("clock"), "0 0 0").unwrap();
        Self { cluster, connection, products: Vec::new() }
    }

    /// Starts both products anew.
    fn start(&mut self) {
        let start = |(name, driver): (&str, &str)| {
            let mut command = self.cluster.host(CLIENT).command("env");
            command.args(driver.split(' ')).arg(format!("pid={name}"));
            command.args(["root=any", "software_version=1", "timeout_ms=30000", "server_wait_ms=10000"]);
            command.arg(format!("clock={}", path(&self.cluster.folder("clock"))));
            command.arg(format!("folder={}", path(&self.cluster.folder(&format!("{name}-unused")))));
            command.env("LICRAFT_CONNECTION", &self.connection).env("XDG_STATE_HOME", self.cluster.folder("home"));
            Driver::start(command.stderr(File::create(self.cluster.folder(&format!("{name}.said"))).unwrap()))
        };
        self.products = PRODUCTS.map(start).into();
    }

    fn send(&self, command: &str) {
        self.products.iter().for_each(|product| writeln!(product.0.0.stdin.as_ref().unwrap(), "{command}").unwrap());
    }

    /// The result of the last command must start with the first of `parts`, and contain the others.
    fn expect(&mut self, parts: &[&str]) {
        for product in &mut self.products {
            let line = product.1.next().unwrap().unwrap();
            assert!(line.starts_with(parts[0]) && parts.iter().all(|part| line.contains(part)), "{parts:?}: {line}");
        }
    }

    fn ask(&mut self, command: &str, parts: &[&str]) {
        self.send(command);
        self.expect(parts);
    }

    fn said(&self) -> [String; 2] {
        PRODUCTS.map(|(name, _)| std::fs::read_to_string(self.cluster.folder(&format!("{name}.said"))).unwrap())
    }

    fn until_told(&self, text: &str) {
        until(text, || self.said().iter().all(|said| said.contains(text)));
    }

    fn set_vpn(&self, is_up: bool) {
        self.cluster.lab.connect(&self.cluster.host(CLIENT), Net::Public, is_up);
    }

    fn signal(&self, signal: Signal) {
        self.products.iter().for_each(|product| kill_process(Pid::from_child(&product.0.0), signal).unwrap());
    }

    /// Whether each seat that the server counts is borrowed.
    fn seats(&self) -> Vec<bool> {
        let seats = self.cluster.json(PRIMARY, &["seat", "list"]);
        seats.as_array().unwrap().iter().map(|seat| seat["borrowedUntil"].is_string()).collect()
    }

    /// Lets a portal answer at the server's address, or takes it away.
    fn set_portal(&mut self, is_there: bool) {
        let host = self.cluster.host(CLIENT);
        let verb = if is_there { "add" } else { "del" };
        assert!(host.command("ip").args(["address", verb, SERVER, "dev", "lo"]).status().unwrap().success());
        if !is_there {
            return self.cluster.kill("portal");
        }
        let file = path(&self.cluster.folder("portal.pem"));
        sh(&format!("openssl req -x509 -newkey ed25519 -nodes -subj '/CN=Grand Hotel' -keyout {file} -out {file}"));
        let mut portal = host.command("openssl");
        portal.args(["s_server", "-quiet", "-www", "-accept", "443", "-cert", &file]);
        self.cluster.spawn("portal", portal.stdout(Stdio::null()).stderr(Stdio::null()));
    }
}

#[test]
fn a_laptop_tells_its_user_the_truth_all_day() {
    let mut laptop = Laptop::new();

    println!("The products start before the VPN.");
    laptop.set_vpn(false);
    laptop.start();
    laptop.send(CHECKOUT);
    laptop.until_told(&format!("licraft: No license server can be reached ({SERVER}: "));
    laptop.set_vpn(true);
    laptop.expect(&["ok"]);
    assert!(laptop.said().iter().all(|said| !said.contains("valid")), "{:?}", laptop.said());
    assert_eq!(laptop.seats(), [false; 2]);

    println!("The user borrows the seats, and travels.");
    laptop.ask("checkout-borrow 14", &["ok"]);
    laptop.ask("checkin", &["ok"]);
    assert_eq!(laptop.seats(), [true; 2]);
    laptop.set_vpn(false);
    laptop.start();
    laptop.ask(CHECKOUT, &["ok"]);
    laptop.ask("checkout-borrow 0", &["error unreachable", SERVER, "SEAT stays borrowed"]);
    laptop.ask("held", &["ok true"]);

    println!("Back in the office, the seats become leases.");
    laptop.set_vpn(true);
    until("the network", || laptop.cluster.ready(SERVER) == Some(200));
    laptop.ask("checkout-borrow 0", &["ok"]);
    laptop.ask("held", &["ok true"]);
    assert_eq!(laptop.seats(), [false; 2]);
    for said in laptop.said() {
        assert!(said.starts_with("licraft: SEAT is borrowed until ") && said.lines().count() == 1, "{said}");
    }

    println!("The laptop sleeps, and wakes behind a hotel's portal.");
    laptop.signal(Signal::STOP);
    laptop.set_vpn(false);
    laptop.set_portal(true);
    until("the end of the leases", || laptop.seats().is_empty());
    laptop.signal(Signal::CONT);
    laptop.ask("ensure", &["error unreachable", "issued by \"Grand Hotel\"", "Log in if this network has a portal"]);
    laptop.until_told("Grand Hotel");
    laptop.ask("notices", &["ok No license server can be reached"]);
    laptop.set_portal(false);
    laptop.set_vpn(true);
    until("the seats", || laptop.seats() == [false; 2]);
    laptop.ask("ensure", &["ok"]);
    laptop.ask("checkin", &["ok"]);
    assert!(laptop.seats().is_empty());
}
