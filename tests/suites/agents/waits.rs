//! Waits that block, with real time and a real server. C has no such call.

use super::need_sdks;
use super::pins::{AGENTS, all_ok, driver};
use std::process::Command;
use std::time::{Duration, Instant};
use testkit::pins::{FIRST_DAY, Site};

#[test]
fn a_cancelled_wait_takes_nothing_and_a_second_process_waits_with_the_first() {
    need_sdks();
    let mut site = Site::new(testkit::program().as_ref());
    site.play(FIRST_DAY);
    let (register, mut holder) = (site.fill("register $token.token"), driver(&site, "holder", super::C, 0));
    all_ok(&mut holder, &register);
    for (name, program) in AGENTS.into_iter().filter(|(name, _)| *name != "c") {
        all_ok(&mut holder, "request SEAT=19");
        let mut first = driver(&site, name, program, 0);
        all_ok(&mut first, &format!("{register}, request SEAT=1"));
        let mut second = driver(&site, name, program, 0);
        // The blocking client of Rust cannot be cancelled.
        if name != "rust" {
            assert_eq!(["cancel 1500 SEAT=2", "maintain"].map(|line| first.ask(line)), ["ok true", "ok"], "{name}");
            assert_eq!(site.json("seat queue").as_array().unwrap().len(), 0, "{name}");

            assert_eq!([second.ask("request SEAT=1"), first.ask("count SEAT")], ["ok", "ok 1"], "{name}");
        }
        all_ok(&mut first, "queue 600000 SEAT=2");

        let begun = Instant::now();
        assert_eq!(["wait 600 SEAT=2", "count SEAT"].map(|line| second.ask(line)), ["ok", "ok 1"], "{name}");
        assert!(begun.elapsed() >= Duration::from_millis(500), "{name} has not waited");
        std::thread::scope(|scope| {
            scope.spawn(|| all_ok(&mut second, "wait 60000 SEAT=2"));
            all_ok(&mut holder, "request");
            drop(first);
        });
        assert_eq!(["count SEAT", "request"].map(|line| second.ask(line)), ["ok 2", "ok"], "{name}");
    }
}

#[test]
fn python_shows_what_is_free_and_prints_its_queue_position_once() {
    need_sdks();
    let site = super::runs::site();
    let mut product = Command::new("target/sdk/venv/bin/python");
    product.arg("tests/suites/agents/notices.py").arg(site.path("product"));
    let output = product.env("LICRAFT_CONNECTION", site.fill("$token.connection")).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{printed}");
    assert_eq!(printed.matches("position 1").count(), 1, "{printed}");
}
