//! Jobs that compete for a small pool while the demo runs, so that it has a queue and denials.

use super::scene::Scene;
use crate::cli::console::outln;
use anyhow::{Context, Result};
use client::{AgentError, Call, Client, LicenseCount, Product, Settings, Setup};
use std::thread;
use std::time::{Duration, Instant};

pub const TAG: &str = "CALL_ANALYSIS";
pub const SEATS: u64 = 3;
/// More than there are seats.
pub const USERS: [&str; 5] = ["analyst1", "analyst2", "analyst3", "analyst4", "analyst5"];
/// A rule denies this user.
pub const INTERN: &str = "intern1";

/// How long a job runs, and how long a user pauses after a denial or an error.
const RUN_TIME: Duration = Duration::from_secs(120);

/// Starts a thread for each user. They end with the demo.
pub fn start(scene: &Scene) -> Result<()> {
    let Some(token) = &scene.job_token else { return Ok(()) };
    let ca = std::fs::read_to_string(scene.ca_file()).context("reading the CA file")?;
    let root = scene.root_pin()?;
    for user in USERS.into_iter().chain([INTERN]) {
        let settings = Settings {
            urls: vec![scene.plan.product_url()],
            tls_ca_pem: Some(ca.clone()),
            root: Some(root.clone()),
            user: Some(user.into()),
            ..Settings::default()
        };
        let product = Product {
            product_type: "Job".into(),
            host_name: Some(format!("desk-{user}")),
            ..Product::new("DEMO-JOB", "1.0")
        };
        let setup = Setup::new(settings, Some(product));
        let token = token.clone();
        let work = move || loop {
            let has_run =
                run(setup.clone(), &token).inspect_err(|error| outln!("The job of {user} has failed: {error}"));
            if !has_run.unwrap_or(false) {
                thread::sleep(RUN_TIME);
            }
        };
        thread::Builder::new().spawn(work).context("starting the jobs")?;
    }
    Ok(())
}

/// Returns whether the job got its seat.
fn run(setup: Setup, token: &str) -> Result<bool, AgentError> {
    let job = Client::open_job(setup)?;
    job.call(Call::Register { token: token.into(), new_key: false })?;
    job.wait(vec![LicenseCount { tag: TAG.into(), count: 1 }], Duration::MAX)?;
    let has_seat = job.status().count(TAG) > 0;
    let begun = Instant::now();
    while has_seat && begun.elapsed() < RUN_TIME {
        thread::sleep(job.due_in().min(RUN_TIME));
        job.call(Call::Maintain)?;
    }
    job.call(Call::Deregister)?;
    Ok(has_seat)
}
