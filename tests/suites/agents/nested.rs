//! Whose seats a command of `licraft agent run` uses, and for how long.

use super::Running;
use serde_json::Value;
use std::process::{Command, Stdio};
use testkit::cluster::until;
use testkit::lab::succeeded;
use testkit::pins::{FIRST_DAY, Site};
use testkit::program;

/// A server, and shell scripts that know `$RUN` and a connection string.
pub(super) struct Jobs {
    pub site: Site,
    pub connection: String,
}

impl Jobs {
    /// With 20 seats, and a token for jobs.
    fn new() -> Self {
        let mut site = Site::new(program().as_ref());
        site.play(FIRST_DAY);
        let connection = new_connection(&mut site);
        Self { site, connection }
    }

    fn shell(&self, script: &str) -> Command {
        let mut command = self.site.runner("/bin/bash".as_ref())();
        command.args(["-c", script]).env("PATH", "/usr/bin:/bin").env("LICRAFT_CONNECTION", &self.connection);
        command.env("RUN", format!("{} agent run", program()));
        command
    }

    pub fn code(&self, script: &str) -> Option<i32> {
        self.shell(script).status().unwrap().code()
    }

    /// A `cat` in the script runs until the result is dropped.
    pub fn start(&self, script: &str) -> Running {
        Running(self.shell(script).stdin(Stdio::piped()).spawn().unwrap())
    }

    pub fn line_in(&self, file: &str) -> String {
        let read = || std::fs::read_to_string(self.site.path(file)).unwrap_or_default();
        until(file, || read().ends_with('\n'));
        read().trim().into()
    }

    pub fn seats(&mut self) -> Vec<Value> {
        self.site.json("seat list").as_array().unwrap().clone()
    }

    pub fn end(&mut self, mut job: Running) {
        drop(job.0.stdin.take());
        until("the return of the seats", || self.seats().is_empty());
    }
}

fn new_connection(site: &mut Site) -> String {
    site.json("token create --ephemeral --account TEST")["connection"].as_str().unwrap().into()
}

#[test]
fn only_a_descendant_with_the_same_identity_inherits_seats() {
    let mut jobs = Jobs::new();
    let outer = jobs.start("$RUN --license SEAT=20 -- sh -c 'echo $LICRAFT_SEATS >seats; cat'");
    let submitted = format!("LICRAFT_SEATS={} $RUN --license SEAT=1 -- true", jobs.line_in("seats"));
    assert_eq!(jobs.code(&submitted), Some(75), "a copy of the environment gives no seat");
    jobs.end(outer);

    let outer = "$RUN --user ann --label ci --license SEAT=20 --";
    let other_token = format!("--connection {}", new_connection(&mut jobs.site));
    for (options, code) in
        [("", 0), ("--user ANN --label ci", 0), ("--user bob", 75), ("--label x", 75), (&other_token, 75)]
    {
        assert_eq!(jobs.code(&format!("{outer} $RUN {options} --license SEAT=1 -- true")), Some(code), "{options}");
    }
    let below_bob =
        "$RUN --user ann --license SEAT=19 -- $RUN --user bob --license SEAT=1 -- $RUN --license SEAT=2 -- true";
    assert_eq!(jobs.code(below_bob), Some(75));

    let daemon = jobs.start(&format!("{outer} setsid --fork sh -c '$RUN --license SEAT=1 -- true; echo $? >code'"));
    assert_eq!(jobs.line_in("code"), "0");
    jobs.end(daemon);
}

#[test]
fn a_process_that_is_left_behind_is_named_and_keeps_the_seat_unless_it_is_released() {
    let mut jobs = Jobs::new();
    for (option, seats) in [("", 1), ("--release-on-exit", 0)] {
        let command = "sh -c 'cat <&3 & echo $! >pid; exit 3' 3<&0";
        let job = jobs.start(&format!("$RUN {option} --license SEAT=1 -- {command} 2>log; echo $? >code{seats}"));
        assert_eq!(jobs.line_in(&format!("code{seats}")), "3");
        let pid = jobs.line_in("pid");
        assert!(jobs.line_in("log").contains(&format!("cat (pid {pid})")));
        assert_eq!(jobs.seats().len(), seats);
        assert_eq!(jobs.code(&format!("grep -q 'State:.S' /proc/{pid}/status")), Some(0));
        jobs.end(job);
    }
}

#[test]
fn a_nested_job_that_outlives_the_outer_seats_gets_its_own() {
    let mut jobs = Jobs::new();
    let nested = r#"$RUN --name nested --wait --license SEAT=1 -- sh -c "echo >started; cat" <&3"#;
    let outer = "$RUN --release-on-exit --license SEAT=20 --";
    let job = jobs.start(&format!("mkfifo started; {outer} sh -c '{nested} & cat started' 3<&0"));
    until("its own seat", || jobs.seats().iter().any(|seat| seat["instance"] == "nested"));
    jobs.end(job);
}

#[test]
fn a_registered_product_sends_the_login_name_unless_it_has_a_user_or_is_private() {
    let mut jobs = Jobs::new();
    let login = succeeded("id", jobs.shell("id -un").output().unwrap());
    let cases = [("", "", login.trim()), ("", "--no-login-name", ""), ("--user leo", "", "leo"), ("--private", "", "")];
    for (number, (registration, options, user)) in cases.into_iter().enumerate() {
        let server = "--url $token.url --ca $token.ca --token=$token.token";
        jobs.site.play(format!("agent register {server} --dir p{number} --sn {number} {registration}").trim());
        let job =
            jobs.start(&format!("USER=mallory LOGNAME=mallory $RUN --dir p{number} {options} --license SEAT=1 -- cat"));
        until("the seat", || !jobs.seats().is_empty());
        assert_eq!(jobs.seats()[0]["user"].as_str().unwrap_or_default(), user, "{registration} {options}");
        jobs.end(job);
    }
}
