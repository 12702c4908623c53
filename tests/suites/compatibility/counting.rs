//! Today's central sells runs and named users to a server of release 0.7.0, which counts as it always did.

use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use testkit::pins::{FIRST_DAY, Release, Site};
use testkit::wait::until;

const NO_SEAT: i32 = 75;

fn today() -> PathBuf {
    std::path::absolute(testkit::program()).unwrap()
}

/// Plays a script with another binary than the site's.
fn play_with(site: &mut Site, program: &Path, script: &str) {
    let own = std::mem::replace(&mut site.program, program.to_owned());
    site.play(script);
    site.program = own;
}

/// The causes for which central says that the server still shares a license.
fn still_shared(site: &mut Site) -> Value {
    play_with(site, &today(), "servers = central server list");
    let all: Vec<Value> = serde_json::from_str(&site.fill("$servers.0.stillShared")).unwrap();
    all.iter().map(|one| json!([one["license"], one["cause"]])).collect()
}

/// Starts a second run of today's checkout while a first one holds the whole pool, and returns its exit code.
fn second_run(site: &mut Site) -> Option<i32> {
    let checkout = |program: &str| -> Command {
        let mut command = site.runner(&today())();
        command.args(["agent", "run", "--dir", "desk", "--license", "SOLVER=2", "--", program]);
        command.env("LICRAFT_CONNECTION", site.fill("$token.connection"));
        command
    };
    let mut first = checkout("/bin/cat").stdin(Stdio::piped()).spawn().unwrap();
    let mut second = checkout("/bin/true");
    site.play("until 0.count=2 seat list");
    let code = second.status().unwrap().code();
    drop(first.stdin.take());
    assert!(first.wait().unwrap().success());
    until("the return of the seats", || site.json("seat list") == json!([]));
    code
}

#[test]
fn a_server_of_0_7_0_shares_as_before_and_counts_runs_after_its_upgrade() {
    let mut site = Site::new(&testkit::release(Release::named("2487c5e9").commit));
    site.play(FIRST_DAY);
    site.play("settings set central-url https://$host.central:$port.central\nstop central");
    let sell = "central entitle --smart-account Example --virtual-account Headquarters --quantity 2 --perpetual";
    let sales = format!(
        "start central
         {sell} --license SOLVER --name Solver --lease 600
         {sell} --license NAMED --name Named --counted-by user"
    );
    play_with(&mut site, &today(), &sales);
    site.play(
        "sync now --account TEST
         until licenses.0.policy.leaseSeconds=600 license show SOLVER
         until licenses.0.policy.countedBy=user license show NAMED",
    );
    // The licenses of the first day keep their counting, so central does not name them.
    let shared = json!([["NAMED", "server-without-named-users"], ["SOLVER", "server-without-runs"]]);
    assert_eq!(still_shared(&mut site), shared);
    assert_eq!(second_run(&mut site), Some(0));

    // Today's checkout is licensed by a proof with a holding time, too.
    let named = "agent run --dir desk --user ann --license NAMED=1 -- /bin/true";
    play_with(&mut site, &today(), named);

    site.program = today();
    site.play(
        "stop primary-node
         start primary-node
         until cluster=standalone ha status
         retry sync now --account TEST",
    );
    assert_eq!(still_shared(&mut site), shared, "the upgrade is not finished");

    // Nobody asks for the next synchronization.
    site.play("retry ha upgrade --finish --yes\nuntil licenses.0.policy.countedBy=run license show SOLVER");
    assert_eq!(still_shared(&mut site), json!([]));
    assert_eq!(second_run(&mut site), Some(NO_SEAT));
}
