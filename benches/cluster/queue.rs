//! The queue for seats: how fast a freed seat reaches the next waiter, and what waiters cost beside holders.

use super::report::{Row, Runs};
use super::seats::row;
use super::system::System;
use super::usage::processor_seconds;
use anyhow::{Context, Result, anyhow, ensure};
use client::{Call, Client, LicenseCount, Setup};
use serde_json::Value;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::{self, ScopedJoinHandle};
use std::time::{Duration, Instant};

/// The lease in seconds. A run takes a third of it, in which each holder renews once.
const LEASE: u64 = 60;
const HAND_OVERS: usize = 40;
/// The jobs of a burst, their seats, and how long each one works.
const BURST: (u32, u32, Duration) = (200, 10, Duration::from_millis(250));

/// Opens jobs with one token.
pub struct Jobs {
    token: Value,
}

impl Jobs {
    /// Buys pools of floating seats, each a tag with its quantity, and creates the token.
    pub fn new(system: &mut System, pools: &[(&str, usize)], lease: u64) -> Result<Self> {
        net::raise_file_limit();
        for (tag, quantity) in pools {
            let what = format!(
                "entitle --license {tag} --name {tag} --quantity {quantity} --perpetual --overage refuse --lease {lease}"
            );
            let to = ["--smart-account", "Example Corp", "--virtual-account", "Headquarters"];
            system.central(&what.split(' ').chain(to).collect::<Vec<_>>())?;
        }
        system.start_central()?;
        system.until("a synchronization", |system| system.run(&["sync", "now"]).ok())?;
        let token = system.run(&["token", "create", "--ephemeral", "--max-uses", "0", "-o", "json"])?;
        Ok(Self { token: serde_json::from_slice(&token)? })
    }

    pub fn connection(&self) -> Result<&str> {
        self.token["connection"].as_str().context("the token has no connection string")
    }

    /// A registered job.
    pub fn open(&self, user: Option<&str>) -> Result<Client> {
        let [url, ca] = ["url", "ca"].map(|name| format!("{name}={}", self.token[name].as_str().unwrap_or_default()));
        let user = user.map(|user| format!("user={user}"));
        let settings = [&*url, &ca, "ephemeral=true", "root=any", "pid=P", "product_type=P", "software_version=1"];
        let job = Client::open_job(Setup::parse(settings.into_iter().chain(user.as_deref()))?)?;
        job.call(Call::Register { token: self.token["token"].as_str().context("no token")?.into(), new_key: false })?;
        Ok(job)
    }
}

pub fn measure(runs: usize, quick: bool) -> Result<Vec<Row>> {
    let (mut system, many) = (System::build()?, if quick { 100 } else { 5_000 });
    let jobs = Jobs::new(&mut system, &[("ONE", 1), ("FEW", BURST.1 as usize), ("MANY", many)], LEASE)?;
    let job = || jobs.open(None);
    let [alone, handed] = hand_overs(job()?, job()?, runs * HAND_OVERS)?;
    let bursts = (0..runs).map(|_| burst(&job)).collect::<Result<_>>()?;
    let node = system.pid(&system.active()?)?;
    let (holders, waiters) = (idle(node, &job, ("MANY", many, 0), runs)?, idle(node, &job, ("ONE", 1, many), runs)?);
    let ratio = |ours: &Runs, other: &Runs| row("  ratio", "×", vec![ours.median() / other.median()]);
    let speed = ratio(&handed, &alone);
    let cost = ratio(&waiters, &holders);
    Ok(vec![
        row("one authorization", "ms", alone.0),
        row("from the call that frees a seat until the next waiter has it", "ms", handed.0),
        speed,
        row("a burst of short jobs, against its time if no seat were ever idle", "×", bursts),
        row(&format!("{many} holders: share of one core of the active node"), "%", holders.0),
        row(&format!("{many} waiters"), "%", waiters.0),
        cost,
    ])
}

pub fn one(tag: &str) -> Vec<LicenseCount> {
    vec![LicenseCount { tag: tag.into(), count: 1 }]
}

pub fn joined<T>(thread: ScopedJoinHandle<'_, Result<T>>) -> Result<T> {
    thread.join().map_err(|_| anyhow!("a job has panicked"))?
}

/// The milliseconds of authorizations and of hand-overs, in turns. Both start after the same pause.
fn hand_overs(holder: Client, waiter: Client, count: usize) -> Result<[Runs; 2]> {
    let request = |licenses| {
        thread::sleep(Duration::from_millis(50));
        let begun = Instant::now();
        holder.call(Call::Request(licenses)).map(|()| begun)
    };
    let [mut alone, mut handed] = [Runs::default(), Runs::default()];
    for _ in 0..count {
        alone.0.push(request(one("ONE"))?.elapsed().as_secs_f64() * 1e3);
        handed.0.push(thread::scope(|scope| {
            let next =
                scope.spawn(|| Ok(waiter.wait(one("ONE"), Duration::from_secs(LEASE)).map(|()| Instant::now())?));
            while waiter.status().place.is_none() && !next.is_finished() {
                thread::sleep(Duration::from_millis(1));
            }
            let begun = request(Vec::new())?;
            anyhow::Ok((joined(next)? - begun).as_secs_f64() * 1e3)
        })?);
        ensure!(waiter.status().count("ONE") == 1, "the waiter has no seat");
        waiter.call(Call::Request(Vec::new()))?;
    }
    Ok([alone, handed])
}

fn burst(job: &dyn Fn() -> Result<Client>) -> Result<f64> {
    let (count, seats, work) = BURST;
    let run = |job: Client| {
        job.wait(one("FEW"), Duration::MAX)?;
        ensure!(job.status().count("FEW") == 1, "a job has no seat");
        thread::sleep(work);
        Ok(job.call(Call::Deregister)?)
    };
    let (jobs, begun) = ((0..count).map(|_| job()).collect::<Result<Vec<_>>>()?, Instant::now());
    thread::scope(|scope| {
        let threads = Vec::from_iter(jobs.into_iter().map(|job| scope.spawn(move || run(job))));
        threads.into_iter().try_for_each(joined)
    })?;
    Ok(begun.elapsed().div_duration_f64(work * count / seats))
}

/// The node's share of one core, in percent. Each job has its own thread and connection.
fn idle(
    node: u32,
    job: &dyn Fn() -> Result<Client>,
    (tag, holders, waiters): (&str, usize, usize),
    runs: usize,
) -> Result<Runs> {
    let (time, over) = (Duration::from_secs(LEASE / 3), &AtomicBool::new(false));
    thread::scope(|scope| {
        let mut threads = Vec::new();
        let mut measure = || {
            for n in 0..holders + waiters {
                let job = job()?;
                job.queue(one(tag), Duration::MAX)?;
                threads.push(scope.spawn(move || {
                    while !over.load(Relaxed) {
                        ensure!(
                            job.status().place == (n >= holders).then(|| (n + 1 - holders) as u64),
                            "job {n} has moved"
                        );
                        thread::park_timeout(job.due_in());
                        job.call(Call::Maintain)?;
                    }
                    Ok(job.call(Call::Deregister)?)
                }));
            }
            // The node is idle only when the arrivals are over.
            thread::sleep(time);
            let share = |_| {
                let before = processor_seconds(node)?;
                thread::sleep(time);
                Ok((processor_seconds(node)? - before) / time.as_secs_f64() * 100.0)
            };
            (0..runs).map(share).collect::<Result<_>>()
        };
        let shares = measure();
        over.store(true, Relaxed);
        threads.into_iter().inspect(|job| job.thread().unpark()).try_for_each(joined)?;
        shares.map(Runs)
    })
}
