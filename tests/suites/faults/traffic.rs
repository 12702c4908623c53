//! The clients during the faults: products that change their counts, new products, and administrators.

use super::fault::Node;
use std::process::Command;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use testkit::cluster::{CLIENT, Cluster, until};
use testkit::program;

/// The number of products that change their count again and again.
const PRODUCTS: u64 = 6;
/// A promised license must be granted within this time, and a call must end within this time
/// after all faults have ended.
const PATIENCE: Duration = Duration::from_secs(30);
/// The timeout for one attempt of a product, in seconds.
const ATTEMPT: &str = "2";

struct Product {
    name: String,
    /// The last granted count.
    has: u64,
    /// The requested count.
    asks: Option<(u64, JoinHandle<Result<(), String>>)>,
}

pub struct Traffic {
    products: Vec<Product>,
    /// The number of new products, with one license each.
    new: u64,
    turn: u64,
    /// By their descriptions. If a token was not acknowledged, it may exist or not.
    tokens: Vec<(String, JoinHandle<bool>)>,
    made: Vec<String>,
}

impl Traffic {
    pub fn start(cluster: &Cluster) -> Self {
        let products = (0..PRODUCTS).map(|n| {
            let name = format!("router-{n}");
            cluster.register(&name);
            Product { name, has: 0, asks: None }
        });
        Self { products: products.collect(), new: 0, turn: 0, tokens: Vec::new(), made: Vec::new() }
    }

    /// A product requests another count, and an administrator on `node` creates a token. This does
    /// not wait for the results.
    pub fn go_on(&mut self, cluster: &Cluster, node: Option<Node>) {
        self.turn += 1;
        let turn = self.turn;
        let at = usize::try_from(turn % PRODUCTS).unwrap();
        let product = &mut self.products[at];
        product.hear(false);
        if product.asks.is_none() {
            let count = 1 + turn % 9;
            let mut command = cluster.host(CLIENT).command(program());
            command.args(["agent", "request", "--timeout", ATTEMPT, "--license", &format!("BASE={count}"), "--dir"]);
            command.arg(cluster.folder(&product.name));
            product.asks = Some((count, std::thread::spawn(move || until_granted(command))));
        }
        if let Some(node) = node {
            let description = format!("token-{turn}");
            let args = ["token", "create", "--account", "TEST-1", "--max-uses", "0", "--description", &description];
            let mut command = cluster.command(node, &args);
            let call = std::thread::spawn(move || command.output().unwrap().status.success());
            self.tokens.push((description, call));
        }
    }

    /// Registers a new product, which must receive a license now.
    pub fn served(&mut self, cluster: &Cluster) {
        self.new += 1;
        let prefix = format!("new-{}-", self.new);
        let one = ["--instances", "1", "--connections", "1", "--requests", "1", "--request-timeout", "500"];
        let mut product = cluster.simulate(&[&one[..], &["--serial-prefix", &prefix]].concat());
        let deadline = Instant::now() + PATIENCE;
        while product.try_wait().unwrap().is_none() && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(10));
        }
        let _ = product.kill();
        let output = product.wait_with_output().unwrap();
        let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(output.status.success(), "no license for a new product within {PATIENCE:?}: {said}");
    }

    /// Waits for all open calls. Every product must receive its answer in the end.
    pub fn settle(&mut self) {
        self.products.iter_mut().for_each(|product| product.hear(true));
        until("the end of all commands", || self.tokens.iter().all(|(_, call)| call.is_finished()));
        let made = self.tokens.drain(..).filter_map(|(name, call)| call.join().unwrap().then_some(name));
        self.made.extend(made);
    }

    /// The licenses that were acknowledged and not released.
    pub fn granted(&self) -> u64 {
        self.new + self.products.iter().map(|product| product.has).sum::<u64>()
    }

    /// Each acknowledged token must exist exactly once.
    pub fn check_tokens(&self, cluster: &Cluster, node: Node) {
        let list = cluster.json(node, &["token", "list"]);
        let there = |name: &String| list.as_array().unwrap().iter().filter(|row| row["description"] == *name).count();
        let wrong: Vec<(&String, usize)> =
            self.made.iter().map(|name| (name, there(name))).filter(|(_, count)| *count != 1).collect();
        assert!(wrong.is_empty(), "tokens that were acknowledged, and how often they are on {node}: {wrong:?}");
    }
}

impl Product {
    /// Records the answer if it has arrived, or with `wait`, when it arrives.
    fn hear(&mut self, wait: bool) {
        let Some((count, call)) = self.asks.take_if(|(_, call)| wait || call.is_finished()) else { return };
        call.join().unwrap().unwrap_or_else(|said| panic!("{} got no answer: {said}", self.name));
        self.has = count;
    }
}

/// Repeats the request, like a product that is started again and again.
fn until_granted(mut command: Command) -> Result<(), String> {
    // Every fault is ended after a few steps.
    let deadline = Instant::now() + 6 * PATIENCE;
    loop {
        let output = command.output().unwrap();
        if output.status.success() {
            return Ok(());
        }
        if Instant::now() > deadline {
            return Err(String::from_utf8_lossy(&output.stderr).into_owned());
        }
    }
}
