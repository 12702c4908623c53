//! Exactly those who would lose the server are counted, as nodes and addresses come and go. `LICRAFT_STRANDED_SEED` sets
//! the seed.

use fixtures::rig::{Rig, authorize, catalog, register};
use license::*;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use std::collections::{BTreeMap, BTreeSet};

struct Site {
    state: State,
    /// Makes the certificates.
    rig: Rig,
    token: Digest32,
    /// Products are on the other side of a NAT, so they can use only what the nodes advertise.
    has_nat: bool,
    nodes: Vec<u64>,
    /// The hosts of each product, and of each origin of jobs.
    known: BTreeMap<InstanceId, Vec<String>>,
    products: Vec<InstanceId>,
    dismissed: BTreeSet<InstanceId>,
}

fn inside(node: u64) -> String {
    format!("10.0.0.{node}")
}

fn outside(node: u64) -> String {
    format!("203.0.113.5:{}", 9_000 + node)
}

impl Site {
    fn new(has_nat: bool) -> Self {
        let mut rig = Rig::initialized();
        let account = rig.active_account("Site", catalog(1_000));
        let token = rig.token(rig.state.account(account).unwrap().default_va, 0, false);
        let mut site = Self {
            state: rig.state.clone(),
            rig,
            token,
            has_nat,
            nodes: Vec::new(),
            known: BTreeMap::new(),
            products: Vec::new(),
            dismissed: BTreeSet::new(),
        };
        site.add_node(1);
        site
    }

    fn run(&mut self, command: Command) -> Outcome {
        let request = Request { id: None, actor: "admin".into(), command };
        let outcome = self.state.apply(Stamp::at(Millis(self.rig.now)), &request, &mut Changes::new());
        assert!(!matches!(outcome, Outcome::Refused(_)), "{outcome:?}");
        outcome
    }

    fn add_node(&mut self, node_id: u64) {
        let member = Member {
            node_id,
            name: format!("node-{node_id}"),
            public_address: inside(node_id),
            cluster_address: format!("{}:7441", inside(node_id)),
            witness: false,
            key_hash: Rig::digest(node_id),
            joined: Millis(0),
            retired: None,
        };
        self.run(Command::PutMember { member });
        self.run(Command::Advertise { node_id, address: self.has_nat.then(|| outside(node_id)) });
        self.nodes.push(node_id);
    }

    fn contact(&mut self, id: InstanceId) {
        self.known.insert(id, self.state.product_hosts());
        self.dismissed.remove(&id);
    }

    fn step(&mut self, step: u64, kind: u8, choice: usize) {
        self.rig.now += Millis::MINUTE;
        let product = self.products.get(choice % self.products.len().max(1)).copied();
        match (kind, product) {
            (0, _) if self.nodes.len() < 3 => self.add_node(step),
            (1, _) if self.nodes.len() > 1 => {
                let node_id = self.nodes.remove(choice % self.nodes.len());
                self.run(Command::RetireMember { node_id });
            }
            (2, _) if !self.has_nat => {
                let vip = Vec::from_iter(choice.is_multiple_of(2).then(|| format!("10.0.1.{}", step % 3 + 1)));
                self.run(Command::SetSettings { settings: Settings { vip, ..self.state.settings().clone() } });
            }
            (3, Some(id)) => {
                let digest = Rig::digest(step);
                let action = authorize(&[]);
                self.run(Command::Numbered { instance: id, number: step, digest, action, sender: Sender::default() });
                self.contact(id);
            }
            (4, Some(id)) => {
                self.run(Command::DismissStranded { instances: vec![id] });
                self.dismissed.insert(id);
            }
            (5, _) => {
                let id = InstanceId(1_000_000 + step % 4);
                let mut hosts = self.state.product_hosts();
                // A connection string of the other side has only the addresses that work there.
                hosts.retain(|host| !self.has_nat || !host.starts_with("10."));
                let origin = JobOrigin { token: TokenId(1), host: id.to_string(), user: String::new() };
                let note = AddressNote::Jobs(JobHosts { origin, hosts: hosts.clone(), seen: Millis(0) });
                self.run(Command::NoteAddresses { notes: vec![(id, Some(note))] });
                self.known.insert(id, hosts);
            }
            _ => {
                let command = register(self.token, step, self.rig.certificate(step));
                let Outcome::Registered(Registered { instance: id, .. }) = self.run(command) else { panic!() };
                self.products.push(id);
                self.contact(id);
            }
        }
    }

    /// Any node that runs leads a product to the active one.
    fn survives(&self, known: &[String]) -> bool {
        let reaches = |node: &u64| known.contains(&if self.has_nat { outside(*node) } else { inside(*node) });
        let without = |lost: &u64| self.nodes.iter().filter(|node| *node != lost || self.nodes.len() == 1).any(reaches);
        self.state.settings().vip.iter().any(|vip| known.contains(vip)) || self.nodes.iter().all(without)
    }
}

fn config() -> Config {
    let seed = std::env::var("LICRAFT_STRANDED_SEED").map_or(1, |seed| seed.parse().unwrap());
    Config { cases: 20, rng_seed: RngSeed::Fixed(seed), failure_persistence: None, ..Config::default() }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn whoever_would_lose_the_server_is_counted(has_nat: bool, steps in vec((0..7_u8, 0..1_000_usize), 60)) {
        let mut site = Site::new(has_nat);
        for (step, (kind, choice)) in (2..).zip(steps) {
            site.step(step, kind, choice);
            let mut counted = BTreeSet::new();
            site.state.each_stranded(&NameTarget::Unknown, |product| _ = counted.insert(product.id));
            let lost = site.known.iter().filter(|(id, known)| !site.survives(known) && !site.dismissed.contains(id));
            prop_assert_eq!(counted, lost.map(|(id, _)| *id).collect::<BTreeSet<_>>(), "step {}", step);
        }
    }
}
