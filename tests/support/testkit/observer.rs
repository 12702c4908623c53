//! Checks all the time which nodes have the address, and which nodes serve.

use super::cluster::{CLIENT, Cluster, VIP, until};
use super::lab::Host;
use super::probe::Readiness;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The pause between two checks of the address, and between two requests to a node.
const PACE: Duration = Duration::from_millis(20);
/// The least number of checks. The observer continues until then, even if the test ends earlier.
const ENOUGH: usize = 20;

/// Observes until [`Self::end`] is called.
pub struct Observer {
    stop: Arc<AtomicBool>,
    looked: Arc<AtomicUsize>,
    looking: Option<JoinHandle<Vec<Look>>>,
    asking: Vec<JoinHandle<Vec<Answer>>>,
}

/// One check of the address. `both` means that two nodes had it, each of them twice, so a move during
/// the check does not count.
struct Look {
    both: bool,
    at: Instant,
}

/// A node's answer that it serves. The node sent it between these two times.
pub struct Answer {
    pub node: &'static str,
    pub asked: Instant,
    pub came: Instant,
}

/// The results of an observer.
#[derive(Debug)]
pub struct Seen {
    pub looks: usize,
    /// The longest time in which both kernels had the address at every check.
    pub longest_double: Duration,
    /// The nodes that answered that they serve, in order. Nodes that serve at the same time appear repeatedly.
    pub served: Vec<&'static str>,
}

impl Observer {
    pub fn start(cluster: &Cluster) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let serving = Arc::new(AtomicBool::new(false));
        let nodes: Vec<Host> = cluster.data_nodes().into_iter().map(|node| cluster.host(node)).collect();
        let looked = Arc::new(AtomicUsize::new(0));
        let (stopped, count) = (stop.clone(), looked.clone());
        let looking = std::thread::spawn(move || look(&nodes, &stopped, &count));
        let asking: Vec<_> = cluster
            .data_nodes()
            .into_iter()
            .map(|node| {
                let address = cluster.host(node).address();
                let client = cluster.host(CLIENT);
                let (stopped, serving) = (stop.clone(), serving.clone());
                std::thread::spawn(move || client.run(|| ask(node, address, &stopped, &serving)))
            })
            .collect();
        // The test must not continue before the first answer.
        until("a node that serves", || serving.load(Ordering::Relaxed));
        Self { stop, looked, looking: Some(looking), asking }
    }

    pub fn end(mut self) -> Seen {
        until("enough looks", || self.looked.load(Ordering::Relaxed) > ENOUGH);
        self.stop.store(true, Ordering::Relaxed);
        let looks = self.looking.take().unwrap().join().unwrap();
        let (mut since, mut longest_double) = (None, Duration::ZERO);
        for look in &looks {
            since = if look.both { since.or(Some(look.at)) } else { None };
            longest_double = longest_double.max(since.map_or(Duration::ZERO, |since| look.at - since));
        }
        let answers = self.asking.drain(..).flat_map(|thread| thread.join().unwrap()).collect();
        Seen { looks: looks.len(), longest_double, served: in_order(answers) }
    }
}

impl Drop for Observer {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

impl Seen {
    /// Checks that the nodes never shared the address, and that these nodes served one after the other.
    pub fn one_by_one(&self, served: &[&str]) {
        assert!(self.looks > ENOUGH, "the observer saw too little: {self:?}");
        assert!(self.longest_double.is_zero(), "two live holders: {self:?}");
        assert_eq!(self.served, served, "the nodes that served, in order");
    }
}

fn look(nodes: &[Host], stop: &AtomicBool, looked: &AtomicUsize) -> Vec<Look> {
    let mut looks = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let holders = || nodes.iter().filter(|node| node.has(VIP)).collect::<Vec<_>>();
        // The address may move during a check, so each of two holders must have it twice.
        let first = holders();
        let both = first.len() > 1 && first.iter().filter(|node| node.has(VIP)).count() > 1;
        looks.push(Look { both, at: Instant::now() });
        looked.store(looks.len(), Ordering::Relaxed);
        std::thread::sleep(PACE);
    }
    looks
}

fn ask(node: &'static str, address: IpAddr, stop: &AtomicBool, serving: &AtomicBool) -> Vec<Answer> {
    let readiness = Readiness::new(address, Duration::from_millis(500));
    let mut answers = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let asked = Instant::now();
        if readiness.check() == Some(200) {
            answers.push(Answer { node, asked, came: Instant::now() });
            serving.store(true, Ordering::Relaxed);
        }
        std::thread::sleep(PACE);
    }
    answers
}

/// The nodes in the order in which they served. An answer is ignored if its request is older than the last
/// answer of the other node.
pub fn in_order(mut answers: Vec<Answer>) -> Vec<&'static str> {
    answers.sort_by_key(|answer| answer.came);
    let mut served: Vec<(&str, Instant)> = Vec::new();
    for Answer { node, asked, came } in answers {
        match served.last_mut() {
            Some((last, until)) if *last == node => *until = came,
            Some((_, until)) if asked < *until => {}
            _ => served.push((node, came)),
        }
    }
    served.into_iter().map(|(node, _)| node).collect()
}
