//! `licraft agent run` pauses its program while no server responds.

use super::server::{BASE, Node, Site};
use license::{Command, Millis, Outcome, OverUse, Policy};
use product::Serving;
use raft::Ledger;
use rustix::process::{Pid, Signal, kill_process};
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

const JOB_TOKEN: &str = "token-for-jobs";

/// A command that works until its directory has the file `end`.
struct Job {
    wrapper: Child,
    dir: TempDir,
}

impl Job {
    fn start(site: &Site, node: &Node, options: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("ca.pem"), site.ca_pem()).unwrap();
        let mut command = std::process::Command::new(testkit::program());
        command.args(["agent", "run", "--ca", "ca.pem", "--token", JOB_TOKEN, "--url", node.url().as_str()]);
        command.args(["--license", &format!("{BASE}=1")]).args(options);
        command.args(["--", "bash", "-c", "echo $$ > pid; until [ -e end -o ! -e pid ]; do (sleep 0.1); done"]);
        Self { wrapper: command.current_dir(&dir).stdin(Stdio::null()).spawn().unwrap(), dir }
    }

    async fn until_state(&mut self, state: char) {
        let what = format!("the state {state} of the command");
        until(&what, || {
            assert_eq!(self.wrapper.try_wait().unwrap(), None, "the job has ended before {what}");
            let pid = std::fs::read_to_string(self.dir.path().join("pid")).unwrap_or_default();
            let stat = std::fs::read_to_string(format!("/proc/{}/stat", pid.trim())).unwrap_or_default();
            stat.contains(&format!("(bash) {state}"))
        })
        .await;
    }

    async fn exit_code(&mut self) -> Option<i32> {
        until("the end of the job", || self.wrapper.try_wait().unwrap().is_some()).await;
        self.wrapper.wait().unwrap().code()
    }

    async fn finish(&mut self) -> Option<i32> {
        std::fs::write(self.dir.path().join("end"), "").unwrap();
        self.exit_code().await
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        _ = self.wrapper.kill();
        _ = self.wrapper.wait();
    }
}

async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !holds() {
        assert!(Instant::now() < deadline, "waiting for {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

fn sell(site: &Site, end: Option<Millis>) {
    site.change_base(|base| {
        base.policy = Policy { over_use: OverUse::Refuse, lease_seconds: 5, grace_days: Some(0), ..Policy::default() };
        base.terms[0].quantity = 5;
        base.terms[0].end = end;
    });
}

/// Starts a job for each of `options`, and an outage that outlasts their leases.
async fn paused_jobs<const N: usize>(options: [&[&str]; N]) -> (Site, Node, [Job; N]) {
    let site = Site::new();
    sell(&site, None);
    site.ledger.must(fixtures::rig::for_jobs(site.token_command(site.va, JOB_TOKEN, 0, 30, false)));
    let node = site.serve().await;
    let mut jobs = options.map(|options| Job::start(&site, &node, options));
    for job in &mut jobs {
        job.until_state('S').await;
    }
    node.become_(Serving::Standby { active: None });
    for job in &mut jobs {
        job.until_state('T').await;
    }
    (site, node, jobs)
}

/// As a server does that the jobs cannot reach.
fn forget_jobs(site: &Site) {
    for instance in site.ledger.state().instances(None).map(|instance| instance.id).collect::<Vec<_>>() {
        assert_eq!(site.ledger.apply(Command::RemoveInstance { instance }), Outcome::Done);
    }
}

#[tokio::test]
async fn only_a_wait_timeout_or_a_signal_ends_a_job_during_an_outage() {
    let options: [&[&str]; 5] = [&[], &["--timeout", "1", "--on-lost", "kill"], &["--wait"], &["--wait", "3"], &[]];
    let (_site, node, [plain, strict, patient, mut limited, mut cancelled]) = paused_jobs(options).await;
    kill_process(Pid::from_child(&cancelled.wrapper), Signal::TERM).unwrap();
    assert_eq!([limited.exit_code().await, cancelled.exit_code().await], [Some(75); 2]);

    node.become_(Serving::Active);
    for mut job in [plain, strict, patient] {
        job.until_state('S').await;
        assert_eq!(job.finish().await, Some(0));
    }
}

#[tokio::test]
async fn a_job_that_the_server_has_forgotten_takes_a_free_seat() {
    let (site, node, [mut job]) = paused_jobs([&[]]).await;
    forget_jobs(&site);
    node.become_(Serving::Active);

    job.until_state('S').await;
    assert_eq!(site.in_use(BASE), 1);
    assert_eq!(job.finish().await, Some(0));
}

#[tokio::test]
async fn a_paused_job_ends_when_a_server_denies_its_seat() {
    let (site, node, [mut job]) = paused_jobs([&[]]).await;
    forget_jobs(&site);
    sell(&site, Some(Millis(machine::now().0 - Millis::DAY)));
    node.become_(Serving::Active);

    assert_eq!(job.exit_code().await, Some(75));
}
