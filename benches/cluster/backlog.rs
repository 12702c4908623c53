//! What the queued jobs of a capped user cost other users. The jobs are threads of this process, so both programs serve
//! the same agent.

use super::queue::{Jobs, joined, one};
use super::system::System;
use super::turns::Figure;
use anyhow::{Result, ensure};
use client::{Call, Client};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

const CAPPED_USER: &str = "batch";
const SHORT_JOBS: usize = 48;
const WORK: Duration = Duration::from_millis(500);
/// The pools of the two measurements. The capped user holds one seat of each.
const SHORT: (&str, usize) = ("SHORT", 4);
const LAST: (&str, usize) = ("LAST", 2);
/// The lease in seconds. Its third is the longest pause of a waiter.
const LEASE: u64 = 180;
/// Far back in the queue of release 0.5.0, each turn of the short jobs takes one longest pause.
const PATIENCE: Duration = Duration::from_secs(2 * (SHORT_JOBS / SHORT.1) as u64 * LEASE / 3);

pub struct Backlog<'a> {
    system: &'a System,
    jobs: Jobs,
    quick: bool,
}

impl<'a> Backlog<'a> {
    pub fn new(system: &'a mut System, quick: bool) -> Result<Self> {
        let jobs = Jobs::new(system, &[SHORT, LAST], LEASE)?;
        for (tag, _) in [SHORT, LAST] {
            system.run(&["rules", "cap", tag, CAPPED_USER, "1"])?;
        }
        Ok(Self { system, jobs, quick })
    }

    pub fn measure(&self) -> Result<Vec<Figure>> {
        let long = if self.quick { 100 } else { 2_000 };
        let short = if self.quick { 40 } else { 200 };
        let alone = self.behind(SHORT.0, 0, || self.short_jobs())?;
        let behind = self.behind(SHORT.0, long, || self.short_jobs())?;
        let idle = self.behind(LAST.0, short, || self.hand_over())?;
        Ok(vec![
            Figure::new(format!("{SHORT_JOBS} short jobs with no queue"), "s", alone),
            Figure::new(format!("the same behind {long} queued jobs of a capped user"), "s", behind),
            Figure::new("  ratio", "×", behind / alone),
            Figure::new(format!("a freed seat reaches the only job that may take it, behind {short}"), "ms", idle),
        ])
    }

    /// Measures while the capped user has one running job and `queued` waiting ones.
    fn behind(&self, tag: &str, queued: usize, measure: impl FnOnce() -> Result<f64>) -> Result<f64> {
        let over = &AtomicBool::new(false);
        self.system.normal()?;
        thread::scope(|scope| {
            let mut threads = Vec::new();
            let arrivals = (0..=queued).try_for_each(|_| {
                let job = self.jobs.open(Some(CAPPED_USER))?;
                job.queue(one(tag), Duration::MAX)?;
                threads.push(scope.spawn(move || {
                    while !over.load(Relaxed) {
                        thread::park_timeout(job.due_in());
                        job.call(Call::Maintain)?;
                    }
                    Ok(job.call(Call::Deregister)?)
                }));
                anyhow::Ok(())
            });
            let figure = arrivals.and_then(|()| measure());
            over.store(true, Relaxed);
            threads.into_iter().inspect(|job| job.thread().unpark()).try_for_each(joined)?;
            figure
        })
    }

    /// The seconds until all short jobs have run.
    fn short_jobs(&self) -> Result<f64> {
        let run = || {
            let job = self.jobs.open(Some("ann"))?;
            take(&job, SHORT.0)?;
            thread::sleep(WORK);
            Ok(job.call(Call::Deregister)?)
        };
        let begun = Instant::now();
        thread::scope(|scope| {
            let threads = Vec::from_iter((0..SHORT_JOBS).map(|_| scope.spawn(run)));
            threads.into_iter().try_for_each(joined)
        })?;
        Ok(begun.elapsed().as_secs_f64())
    }

    /// The milliseconds from the call that frees Ann's seat until Bob has it.
    fn hand_over(&self) -> Result<f64> {
        let ann = self.jobs.open(Some("ann"))?;
        let bob = self.jobs.open(Some("bob"))?;
        take(&ann, LAST.0)?;
        let idle = thread::scope(|scope| {
            let next = scope.spawn(|| take(&bob, LAST.0).map(|()| Instant::now()));
            // Pauses grow while a queue stands still.
            thread::sleep(Duration::from_secs(if self.quick { 2 } else { 28 }));
            let freed = Instant::now();
            ann.call(Call::Deregister)?;
            anyhow::Ok(joined(next)? - freed)
        })?;
        bob.call(Call::Deregister)?;
        Ok(idle.as_secs_f64() * 1e3)
    }
}

fn take(job: &Client, tag: &str) -> Result<()> {
    job.wait(one(tag), PATIENCE)?;
    ensure!(job.status().count(tag) == 1, "a job has no seat");
    Ok(())
}
