//! A floating license with the default counting, by run, and a token that is not for jobs.

use super::nested::Jobs;
use super::{need_sdks, sh};
use serde_json::Value;
use testkit::cluster::{text, until};
use testkit::pins::{FIRST_DAY, Release, Site};
use testkit::program;

/// A server with the licenses of the first day, and a hard pool of 100 SOLVER.
pub(super) fn site() -> Site {
    let mut site = Site::new(program().as_ref());
    site.play(FIRST_DAY);
    site.play(
        "central entitle --smart-account Example --virtual-account Headquarters --license SOLVER --name Solver \
             --quantity 100 --perpetual --overage refuse --lease 3600 --borrow 7
         carry TEST solver",
    );
    site
}

fn with_plain_token(site: Site) -> Jobs {
    Jobs { connection: site.fill("$token.connection"), site }
}

fn instances(jobs: &mut Jobs) -> usize {
    jobs.site.json("instance list --account TEST").as_array().unwrap().len()
}

#[test]
fn parallel_commands_count_separately_and_leave_no_registration() {
    let mut jobs = with_plain_token(site());
    let run = "$RUN --dir product --license SOLVER=40";
    let mut first = jobs.start(&format!("{run} --name wing --software-version 2026 -- /bin/cat"));
    let second = jobs.start(&format!("{run} --name hull -- sh -c '{run} -- true; echo $? >nested; cat'"));
    until("both runs", || jobs.seats().len() == 2);
    let shown = |seat: &Value| format!("{} {} {}", text(seat, "instance"), text(seat, "productType"), seat["count"]);
    let mut seats: Vec<_> = jobs.seats().iter().map(shown).collect();
    seats.sort();
    assert_eq!(seats, ["hull sh 40", "wing cat 40"]);
    let mut versions: Vec<_> = jobs.seats().iter().map(|seat| text(seat, "softwareVersion")).collect();
    versions.sort();
    assert_eq!(versions, ["1.0", "2026"]);
    assert_eq!(jobs.code(&format!("{run} -- true")), Some(75));
    assert_eq!(jobs.line_in("nested"), "0", "a command inside a run uses its seats");

    drop(first.0.stdin.take());
    jobs.end(second);
    assert_eq!(instances(&mut jobs), 0);
    assert!(!jobs.site.path("product/agent.json").exists());
}

#[test]
fn a_request_beyond_the_whole_pool_is_not_told_to_retry() {
    let mut jobs = with_plain_token(site());
    assert_eq!(jobs.code("$RUN --dir product --license SOLVER=5000 -- true 2>said"), Some(1));
    let said = std::fs::read_to_string(jobs.site.path("said")).unwrap();
    assert!(said.contains("waiting cannot help") && !said.contains("again"), "{said}");

    jobs.site.play("rules cap SOLVER ann 2 --account TEST");
    assert_eq!(jobs.code("$RUN --dir product --user ann --license SOLVER=3 -- true"), Some(1));
}

#[test]
fn one_command_at_a_time_uses_borrowed_seats() {
    let mut jobs = with_plain_token(site());
    let run = "$RUN --dir product --license SOLVER=60 --";
    assert_eq!(jobs.code(&format!("LICRAFT_BORROW=3 {run} true")), Some(0));
    assert!(jobs.seats()[0]["borrowedUntil"].is_string());

    let mut borrower = jobs.start(&format!("{run} sh -c 'echo yes >started; cat'"));
    jobs.line_in("started");
    assert_eq!(jobs.code(&format!("{run} true")), Some(75));
    drop(borrower.0.stdin.take());
    assert!(borrower.0.wait().unwrap().success());

    jobs.site.play("stop primary-node");
    assert_eq!(jobs.code(&format!("{run} true")), Some(0), "it needs no server");
    jobs.site.play("start primary-node\nretry seat list");
    assert_eq!(jobs.code(&format!("LICRAFT_BORROW=0 {run} true")), Some(0));
    assert_eq!((jobs.seats().len(), instances(&mut jobs)), (0, 0));
}

#[test]
fn the_last_release_refuses_a_run_and_registers_its_directory() {
    let mut site = Site::new(&testkit::release(Release::previous().commit));
    site.play(FIRST_DAY);
    let mut jobs = with_plain_token(site);
    for _ in 0..2 {
        assert_eq!(jobs.code("$RUN --dir product --license SEAT=20 -- true"), Some(0));
    }
    assert_eq!((jobs.seats().len(), instances(&mut jobs)), (0, 1));
}

#[test]
fn in_python_each_task_is_a_run() {
    need_sdks();
    let site = site();
    let connection = site.fill("$token.connection");
    let directory = site.path("product");
    sh(&format!(
        "LICRAFT_CONNECTION='{connection}' target/sdk/venv/bin/python tests/suites/agents/runs.py '{}'",
        directory.display()
    ));
}
