//! The queue keeps its properties through failovers. Small jobs with add-on requests, a cap and short time limits
//! compete with a job that needs all seats, one of which is borrowed at first.

use crate::operator::fail_over;
use crate::products::{License, drive, drive_patiently, now, open};
use crate::world::{SECOND, World};
use agent::{Call, Core, LicenseCount, Status};
use anyhow::{Result, ensure};
use std::cell::{Cell, RefCell};
use std::time::Duration;
use tokio::time::sleep;

/// The vendor allows overage of both, so only the queue prevents it.
pub const SOLVER: License = License { tag: "SOLVER", quantity: 3 };
pub const MESHER: License = License { tag: "MESHER", quantity: 1 };
const LICENSES: [License; 2] = [SOLVER, MESHER];
const ALL_SOLVERS: [u64; 2] = [SOLVER.quantity, 0];
const NO_LIMIT: Option<u64> = Some(u64::MAX);
/// The bound on idle seats in `docs/jobs.md`.
const BOUND: Duration = Duration::from_secs(60);

struct Job {
    core: RefCell<Core>,
    wanted: Cell<[u64; 2]>,
    has_run: Cell<bool>,
}

struct Farm<'a> {
    world: &'a World,
    borrower: Job,
    large: Job,
    cancelled: Job,
    small: [Job; 3],
}

pub async fn check(world: &World, token: &str) -> Result<()> {
    let job = |name, user| Job::register(world, token, name, user);
    let farm = Farm {
        world,
        borrower: job("borrower", "bob").await?,
        large: job("large", "bob").await?,
        cancelled: job("cancelled", "bob").await?,
        small: [job("first", "ann").await?, job("second", "ann").await?, job("third", "eve").await?],
    };
    world.need_active().await?.run("rules cap SOLVER ann 1").await?;
    farm.borrower.wanted.set([1, 0]);
    farm.call(&farm.borrower, Call::Borrow { licenses: counts([1, 0]), days: 1 }, None).await?;
    farm.request(&farm.cancelled, ALL_SOLVERS, NO_LIMIT).await?;
    farm.request(&farm.large, ALL_SOLVERS, NO_LIMIT).await?;
    world.need_active().await?.run("seat cancel SIM:cancelled --yes").await?;
    tokio::select! {
        biased;
        result = farm.fail_and_check() => result?,
        result = farm.run_large() => result?,
        result = farm.retry_cancelled() => result?,
        result = farm.run_small(&farm.small[0]) => result?,
        result = farm.run_small(&farm.small[1]) => result?,
        result = farm.run_small(&farm.small[2]) => result?,
    }
    Ok(())
}

impl Farm<'_> {
    async fn fail_and_check(&self) -> Result<()> {
        fail_over(self.world).await?;
        self.small.iter().for_each(|job| job.has_run.set(false));
        let all_ran = async || Ok(self.small.iter().all(|job| job.has_run.get()));
        self.world.eventually("small jobs use the seats that the large one cannot", BOUND, all_ran).await?;
        ensure!(self.large.status().place == Some(1), "the large job has lost its position");
        self.request(&self.borrower, [0, 0], None).await?;
        fail_over(self.world).await?;
        self.world.eventually("the large job runs", BOUND, async || Ok(self.large.has_run.get())).await
    }

    async fn run_large(&self) -> Result<()> {
        loop {
            self.maintain(&self.large).await?;
            self.large.has_run.set(self.large.in_use() == ALL_SOLVERS);
        }
    }

    async fn retry_cancelled(&self) -> Result<()> {
        loop {
            self.request(&self.cancelled, [1, 0], NO_LIMIT.filter(|_| self.world.chance(0.5))).await?;
            let status = self.cancelled.status();
            let stays_out = status.place.is_none() && status.refused.iter().any(|one| one.code == "wait-cancelled");
            ensure!(stays_out, "the cancelled waiter is back");
            sleep(3 * SECOND).await;
        }
    }

    /// Takes one of the licenses, and then adds the other. Two such jobs can block each other.
    async fn run_small(&self, job: &Job) -> Result<()> {
        loop {
            for wanted in [self.world.pick([[1, 0], [0, 1], [1, 1]]), [1, 1]] {
                let limit = if self.world.chance(0.2) { Some(300) } else { NO_LIMIT };
                self.request(job, wanted, NO_LIMIT).await?;
                // The server must have seen the wait before its limit can pass.
                self.request(job, wanted, limit).await?;
                while job.status().place.is_some() {
                    self.maintain(job).await?;
                }
                sleep(self.world.millis(200, 1_500)).await;
            }
            job.has_run.update(|has_run| has_run || job.in_use() == [1, 1]);
            self.request(job, [0, 0], None).await?;
        }
    }

    async fn request(&self, job: &Job, wanted: [u64; 2], wait_ms: Option<u64>) -> Result<()> {
        job.wanted.set(wanted);
        self.call(job, Call::Request(counts(wanted)), wait_ms).await
    }

    async fn maintain(&self, job: &Job) -> Result<()> {
        let due = job.core.borrow().due_in(now());
        sleep(Duration::from_millis(due)).await;
        self.call(job, Call::Maintain, None).await
    }

    async fn call(&self, job: &Job, call: Call, wait_ms: Option<u64>) -> Result<()> {
        drive_patiently(self.world, &job.core, call, wait_ms).await?;
        for (n, License { tag, quantity }) in LICENSES.into_iter().enumerate() {
            let jobs = self.small.iter().chain([&self.borrower, &self.large, &self.cancelled]);
            let in_use: u64 = jobs.map(|job| job.in_use()[n]).sum();
            ensure!(in_use <= quantity, "waiters use {in_use} of {quantity} {tag}");
        }
        Ok(())
    }
}

impl Job {
    async fn register(world: &World, token: &str, name: &str, user: &str) -> Result<Self> {
        let core = open(world, &[&format!("sn={name}"), &format!("user={user}")])?.into();
        drive(world, &core, Call::Register { token: token.to_owned(), new_key: false }, None).await?;
        Ok(Self { core, wanted: Cell::default(), has_run: Cell::default() })
    }

    fn status(&self) -> Status {
        self.core.borrow().status(now())
    }

    fn in_use(&self) -> [u64; 2] {
        let status = self.status();
        std::array::from_fn(|n| status.count(LICENSES[n].tag).min(self.wanted.get()[n]))
    }
}

fn counts(wanted: [u64; 2]) -> Vec<LicenseCount> {
    let named = LICENSES.into_iter().zip(wanted).filter(|(_, count)| *count > 0);
    named.map(|(license, count)| LicenseCount { tag: license.tag.into(), count }).collect()
}
