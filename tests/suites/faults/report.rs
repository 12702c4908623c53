//! The report: the faults and the results.

use super::promise::Promise;
use std::collections::BTreeMap;
use std::time::Instant;
use testkit::cluster::Topology;

/// How many of the last steps are printed when a check fails.
const LAST: usize = 12;

pub struct Report {
    topology: Topology,
    seed: u64,
    began: Instant,
    steps: Vec<String>,
    kinds: BTreeMap<String, usize>,
    /// The number of faults that the status had promised to tolerate.
    promised: usize,
    /// How often the active node was killed to test a promise. This is not counted as a fault.
    kills: usize,
    promise: Promise,
}

impl Report {
    pub fn new(topology: Topology, seed: u64) -> Self {
        let (began, promise) = (Instant::now(), Promise::default());
        Self { topology, seed, began, steps: Vec::new(), kinds: BTreeMap::new(), promised: 0, kills: 0, promise }
    }

    /// The number of faults and commands so far.
    pub fn count(&self) -> usize {
        self.kinds.values().sum()
    }

    /// Records a fault or a command. `promised`: the status tolerates it.
    pub fn fault(&mut self, what: String, at: &str, promise: &Promise, promised: bool) {
        self.promised += usize::from(promised);
        self.promise = promise.clone();
        *self.kinds.entry(what.clone()).or_default() += 1;
        let but = if promised { "" } else { ", not covered" };
        self.step(format!("{}. {what} at {at}{but}", self.count()));
    }

    pub fn kill(&mut self, active: &str) {
        self.kills += 1;
        self.step(format!("{active} is killed"));
    }

    pub fn step(&mut self, what: String) {
        self.steps.push(format!("{:6.1} s  {what}", self.began.elapsed().as_secs_f64()));
    }
}

impl Drop for Report {
    fn drop(&mut self) {
        let Self { topology, seed, steps, promise, kills, .. } = &*self;
        if std::thread::panicking() {
            let last = steps[steps.len().saturating_sub(LAST)..].join("\n");
            let (count, Promise { by, verdict, .. }) = (self.count(), promise);
            eprintln!("{topology:?}, seed {seed}, fault {count}. {by} had said: {verdict}\nThe last steps:\n{last}");
        }
        let kinds: Vec<String> = self.kinds.iter().map(|(kind, count)| format!("{kind} {count}")).collect();
        let (count, promised, seconds) = (self.count(), self.promised, self.began.elapsed().as_secs());
        println!(
            "{topology:?}, seed {seed}: {count} faults in {seconds} s, {promised} of them covered by the status, and \
             {kills} kills of the active node ({})",
            kinds.join(", ")
        );
    }
}
