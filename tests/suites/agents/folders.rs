//! Real disks that are read-only or full, and real processes that share a folder.

use super::pins::{AGENTS, all_ok, driver};
use super::{Running, need_sdks};
use serde_json::Value;
use std::process::{Command, Stdio};
use testkit::cluster::until;
use testkit::lab::succeeded;
use testkit::pins::{FIRST_DAY, Site};
use testkit::program;

#[test]
fn each_agent_keeps_its_licenses_on_a_read_only_and_on_a_full_disk() {
    need_sdks();
    testkit::need_root();
    let mut site = Site::new(program().as_ref());
    site.play(FIRST_DAY);
    for (name, program) in AGENTS {
        all_ok(&mut driver(&site, name, program, 0), &site.fill("register $token.token, request BASE=1"));
        for (disk, why) in [("read-only", "read-only file system"), ("full", "no space left")] {
            let program = format!("LC_ALL=C unshare --mount tests/suites/agents/bad-disk {disk} {program}");
            let mut agent = driver(&site, name, &program, 0);
            assert!(agent.ask("storage-failure").to_lowercase().contains(why), "{program}");
            for command in ["maintain", "request BASE=2"] {
                assert!(agent.ask(command).starts_with("error storage"), "{program}: {command}");
            }
            assert_eq!(["count BASE", "request BASE=1"].map(|command| agent.ask(command)), ["ok 1", "ok"], "{program}");
        }
    }
}

#[test]
fn commands_work_beside_run() {
    let mut site = Site::new(program().as_ref());
    site.play(FIRST_DAY);
    let agent = |line: &str| {
        let mut command = Command::new(program());
        command.arg("agent").args(site.fill(line).split(' ')).args(["-o", "json", "--dir"]).arg(site.path("shared"));
        command
    };
    let json = |line| serde_json::from_str::<Value>(&succeeded(line, agent(line).output().unwrap())).unwrap();
    let run = || Running(agent("run").stdout(Stdio::null()).spawn().unwrap());
    json("register --connection $token.connection --sn shared");
    json("request --license SEAT=1");
    let _running = [run(), run()];
    until("both runs", || site.path("shared/process-1").exists());
    let output = agent("request --license BASE=1").output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("Other processes"));
    assert_eq!(json("status")["licenses"].as_array().unwrap().len(), 2);
    assert_eq!(json("release SEAT")["licenses"].as_array().unwrap().len(), 1);
}

#[test]
fn a_command_does_not_lower_what_its_product_holds() {
    let mut site = Site::new(program().as_ref());
    site.play(FIRST_DAY);
    let agent = |verb: &str, options: &str| {
        let mut command = Command::new(program());
        command.args(["agent", verb, "-o", "json", "--dir"]).arg(site.path("product"));
        succeeded(verb, command.args(site.fill(options).split_whitespace()).output().unwrap())
    };
    agent("register", "--connection $token.connection --sn kept");
    agent("request", "--license BASE=3");
    agent("run", "--license BASE=1 -- true");
    let status: Value = serde_json::from_str(&agent("status", "")).unwrap();
    assert_eq!(status["licenses"][0]["count"], 3, "{status}");
}
