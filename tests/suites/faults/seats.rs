//! Products that compete for floating seats during the faults. What counts is what they believe themselves.

use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use testkit::cluster::{Cluster, PRIMARY, until};

const SEATS: usize = 2;
const PRODUCTS: usize = 4;

#[derive(Debug, Default)]
struct Beliefs {
    /// Until when each product would use its seat, also if it was killed.
    until: [Option<Instant>; PRODUCTS],
    most: usize,
    taken: usize,
}

pub struct Seats {
    products: [Option<Child>; PRODUCTS],
    beliefs: Arc<Mutex<Beliefs>>,
    turn: usize,
}

impl Seats {
    pub fn start(cluster: &Cluster) -> Self {
        let order = format!(
            "central entitle --smart-account Corp --virtual-account TEST-1 --license SEAT --name Seat --quantity {SEATS} \
             --perpetual --overage refuse --lease 5"
        );
        cluster.central(&order.split(' ').collect::<Vec<_>>());
        cluster.run(PRIMARY, &["sync", "now", "--account", "TEST-1"]);
        let mut seats = Self { products: Default::default(), beliefs: Arc::default(), turn: 0 };
        for n in 0..PRODUCTS {
            cluster.register(&format!("desk-{n}"));
            // The last ones are refused, and wait.
            cluster.try_agent(&format!("desk-{n}"), "request", &["--license", "SEAT=1"]);
            seats.run(cluster, n);
        }
        until("the first holders", || seats.beliefs.lock().unwrap().most >= SEATS);
        seats
    }

    fn run(&mut self, cluster: &Cluster, n: usize) {
        let mut command = cluster.agent_command(&format!("desk-{n}"), "run", &["-o", "json"]);
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        let (lines, beliefs) = (BufReader::new(child.stdout.take().unwrap()).lines(), self.beliefs.clone());
        let reports = lines.map_while(|line| serde_json::from_str::<Value>(&line.ok()?).ok());
        std::thread::spawn(move || {
            for report in reports {
                let (now, seat) = (Instant::now(), &report["status"]["licenses"][0]);
                let left = seat["leaseSecondsLeft"].as_u64().filter(|_| seat["count"] == 1);
                let Beliefs { until, most, taken } = &mut *beliefs.lock().unwrap();
                *taken += usize::from(left > Some(0) && until[n] <= Some(now));
                until[n] = left.map(|seconds| now + Duration::from_secs(seconds));
                *most = until.iter().filter(|end| **end > Some(now)).count().max(*most);
            }
        });
        self.products[n] = Some(child);
    }

    /// Sometimes kills a holder, and starts the product again that was killed before.
    pub fn go_on(&mut self, cluster: &Cluster) {
        let (until, now) = (self.beliefs.lock().unwrap().until, Instant::now());
        let dead = self.products.iter().position(Option::is_none);
        // It stays dead until another product can have its seat.
        if dead.is_some_and(|n| until[n].is_some_and(|end| end + Duration::from_secs(3) > now)) {
            return;
        }
        self.turn += 1;
        let holder = (0..PRODUCTS).map(|n| (n + self.turn) % PRODUCTS).find(|n| until[*n] > Some(now));
        holder.into_iter().for_each(|n| self.kill(n));
        dead.into_iter().for_each(|n| self.run(cluster, n));
    }

    fn kill(&mut self, n: usize) {
        if let Some(mut child) = self.products[n].take() {
            _ = child.kill();
            _ = child.wait();
        }
    }

    pub fn check(&self) {
        let Beliefs { most, .. } = *self.beliefs.lock().unwrap();
        assert_eq!(most, SEATS, "products that used a seat at the same time");
    }

    /// Seats must have changed hands, or nothing was tested.
    pub fn end(self) {
        until("a seat for another product", || self.beliefs.lock().unwrap().taken > SEATS);
        self.check();
        println!("seats were taken {} times", self.beliefs.lock().unwrap().taken);
    }
}

impl Drop for Seats {
    fn drop(&mut self) {
        (0..PRODUCTS).for_each(|n| self.kill(n));
    }
}
