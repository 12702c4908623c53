//! Jobs of today with the server of the last release, and the other way round.

use super::need_sdks;
use super::pins::{AGENTS, all_ok, driver};
use testkit::pins::{FIRST_DAY, Release, Site};
use testkit::program;

fn last_release() -> std::path::PathBuf {
    testkit::release(Release::previous().commit)
}

/// A site with this server, and a connection string for jobs.
fn site_for_jobs(server: &std::path::Path) -> (Site, String) {
    let mut site = Site::new(server);
    site.play(FIRST_DAY);
    let connection = site.json("token create --ephemeral --account TEST")["connection"].as_str().unwrap().to_owned();
    (site, connection)
}

#[test]
fn each_agent_runs_a_job_at_the_last_release() {
    need_sdks();
    let (mut site, connection) = site_for_jobs(&last_release());
    for (name, agent) in AGENTS {
        let mut product = driver(&site, name, &format!("{agent} connection={connection}"), 0);
        all_ok(&mut product, "checkout - 60000 SEAT=20");
        assert_eq!(site.json("seat list").as_array().unwrap().len(), 1, "{name}");
        all_ok(&mut product, "checkin");
        assert!(site.json("seat list").as_array().unwrap().is_empty(), "{name}");
    }
}

#[test]
fn a_job_of_the_last_release_runs_at_todays_server() {
    let (site, connection) = site_for_jobs(program().as_ref());
    let arguments = ["agent", "run", "--connection", &connection, "--license", "SEAT=20", "--", "echo", "ran"];
    let output = site.runner(&last_release())().args(arguments).output().unwrap();
    assert_eq!(testkit::lab::succeeded("the job", output), "ran\n");
}
