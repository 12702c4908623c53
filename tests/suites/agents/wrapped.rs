//! Products with their own agent under `licraft agent run`.

use super::need_sdks;
use super::pins::{AGENTS, all_ok, driver};
use testkit::cluster::until;
use testkit::pins::{FIRST_DAY, Site};
use testkit::program;

/// An allocator can turn off huge pages for its process, and a solver that inherits this flag runs slower.
#[test]
fn a_job_keeps_the_huge_pages_of_its_caller() {
    let mut site = Site::new(program().as_ref());
    site.play(FIRST_DAY);
    let token = site.json("token create --ephemeral --account TEST");
    let connection = token["connection"].as_str().unwrap();
    let mut run = site.runner(program().as_ref())();
    run.args(["agent", "run", "--connection", connection, "--license", "SEAT=1", "--"]);
    let output = run.args(["grep", "THP_enabled", "/proc/self/status"]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let own = std::fs::read_to_string("/proc/self/status").unwrap();
    let own = own.lines().find(|line| line.starts_with("THP_enabled")).unwrap();
    assert_eq!(String::from_utf8(output.stdout).unwrap().trim_end(), own);
}

#[test]
fn each_agent_uses_the_seats_of_its_job_even_if_no_other_is_free() {
    need_sdks();
    let mut site = Site::new(program().as_ref());
    site.play(FIRST_DAY);
    let token = site.json("token create --ephemeral --account TEST");
    let run = format!("{} agent run --wait 60", program());
    let connection = format!("--connection {} --license", token["connection"].as_str().unwrap());
    for (name, agent) in AGENTS {
        // The pool has 20. The second wrapper adds one seat, and the third none.
        let wrappers = [19, 20, 20].map(|count| format!("{run} --license SEAT={count} --")).join(" ").replacen(
            "--license",
            &connection,
            1,
        );
        let mut product = driver(&site, name, &format!("{wrappers} {agent} require_proof=true"), 0);
        all_ok(&mut product, &site.fill("register $token.token, wait 60000 SEAT=20"));
        assert_eq!(product.ask("count SEAT"), "ok 20", "{name}");
        drop(product.0.0.stdin.take());
        until("the return of the seats", || site.json("seat list").as_array().unwrap().is_empty());
    }
}
