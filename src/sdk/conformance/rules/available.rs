//! What the customer owns, and what is free.

use super::checkout::{connect_by_environment, disconnect, with_directory};
use super::license_file::{install, install_foreign, install_unusable, perpetual, sold, use_files};
use super::runs::{by_run, sell};
use super::{DAY, rule};
use crate::run::{HOSTS, Sent, identity};
use crate::server::{JOB_TOKEN, Reply, TOKEN, leaf};
use crate::{Rule, Run};
use agent::ConnectionString;
use anyhow::{Context, Result, anyhow, ensure};
use pki::ca::Purpose;
use serde_json::json;
use std::sync::atomic::Ordering::Relaxed;

pub(super) const RULES: &[Rule] = &[
    rule("available.server", server, "It changes nothing, lists borrowed licenses, and works with a wrong clock."),
    rule("available.older-server", older_server, "Without `available`, it takes `free` within the sender's own limit."),
    rule("available.files", files, "It lists the licenses of files, or tells why they have none."),
];

/// How far the server's time is ahead of the real clock, which the standalone call uses.
const AHEAD: u64 = 20 * DAY;

/// The result of `command` must be sorted, and have all of `entries`.
fn lists(run: &mut Run, command: &str, entries: &[&str]) -> Result<()> {
    let value = run.value(command)?;
    let listed = Vec::from_iter(value.split(' '));
    let tags = listed.iter().map(|entry| entry.split('=').next());
    ensure!(tags.is_sorted_by(|one, next| one < next), "`{command}` is unsorted, or has a tag twice: {value:?}");
    ensure!(entries.iter().all(|entry| listed.contains(entry)), "`{command}` gives {value:?}, without {entries:?}");
    Ok(())
}

fn query_of(run: &mut Run, command: &str) -> Result<Sent> {
    run.start(command)?;
    next_query(run)
}

fn next_query(run: &mut Run) -> Result<Sent> {
    loop {
        let sent = run.next()?.map_err(|line| anyhow!("expected a pool query, not {line:?}"))?;
        if sent.is_pool_query() {
            return Ok(sent);
        }
        run.serve(sent)?;
    }
}

fn server(run: &mut Run) -> Result<()> {
    run.licensed("BASE=2 SEAT=3 VIEWER=10")?;
    run.switch(1);
    connect_by_environment(run, TOKEN);
    let with_own_directory = format!("available {}", run.path("checkout").display());
    let before = run.server.state();
    for command in ["available -", &with_own_directory] {
        lists(run, command, &["BASE=8/10", "SEAT=7/10", "VIEWER=0/10"])?;
    }
    ensure!(run.server.state() == before, "the question has changed the server's data");
    run.has_no_directory()?;

    run.ok(&format!("{} 0 SEAT=2", with_directory(run)))?;
    lists(run, &format!("available {}", run.path("other").display()), &["SEAT=5/10"])?;
    run.note("another checkout of the directory would share the two seats");
    lists(run, "checkout-available", &["SEAT=7/10"])?;
    run.ok("checkin")?;
    run.note("a registered product needs no token");
    run.set_variable(ConnectionString::VARIABLE, "");
    lists(run, &with_own_directory, &["SEAT=7/10"])?;
    // These are no rules of their own, because each rule starts the driver twice.
    lists_borrowed(run, &with_own_directory)?;
    corrects_skew(run, &with_own_directory)?;
    checks_tls_at_server_time(run, &with_own_directory, "BASE=8/10")
}

fn lists_borrowed(run: &mut Run, command: &str) -> Result<()> {
    sell(run, by_run())?;
    for license in ["SOLVER=80", "SEAT=2"] {
        run.ok(&format!("{} 0 {license}", with_directory(run)))?;
        run.ok("checkout-borrow 3")?;
        run.ok("checkin")?;
    }
    lists(run, command, &["SOLVER=80/100"]).context("`owned` and `free` are each the maximum of all sources")?;

    run.note("a refusal has the same result as an outage, but takes no time");
    let query = query_of(run, command)?;
    run.reply(query, &Reply::problem(403, "forbidden"));
    let line = run.finish()?;
    ensure!(line == "ok SEAT=2/2 SOLVER=80/80", "without the server's list, it ends with {line:?}");
    Ok(())
}

fn corrects_skew(run: &mut Run, command: &str) -> Result<()> {
    run.server.memory.ahead.store(AHEAD, Relaxed);
    // The server itself would still accept the time of its last change.
    let query = query_of(run, command)?;
    run.reply(query, &Reply::problem(403, "clock-skew"));
    let query = next_query(run)?;
    run.saw("time")?;
    let time = query.payload["time"].as_u64().context("the query has no `time`")?;
    ensure!(time.abs_diff(run.server.memory.now().0) < DAY, "the second query does not have the server's time");
    run.serve(query)?;
    let line = run.finish()?;
    ensure!(line.starts_with("ok BASE=8/10 "), "with the server's time, it ends with {line:?}");
    Ok(())
}

/// By the real clock, the server's TLS certificate is not valid yet.
fn checks_tls_at_server_time(run: &mut Run, command: &str, entry: &str) -> Result<()> {
    run.server.memory.ahead.store(AHEAD, Relaxed);
    run.ports[0].tls.renew(&identity(&run.tls_ca, &leaf(Purpose::Server, &HOSTS, run.server.memory.now()))?, &[])?;
    lists(run, command, &[entry]).context("with a wrong clock")
}

fn older_server(run: &mut Run) -> Result<()> {
    connect_by_environment(run, JOB_TOKEN);
    run.set("user", "ann");
    run.set("release_date", "2020-02-29");
    let query = query_of(run, "available -")?;
    let payload = &query.payload;
    let expected = json!({"summary": true, "user": "ann", "software_version": "1.0", "release_date": "2020-02-29"});
    for (name, value) in expected.as_object().into_iter().flatten() {
        ensure!(payload[name] == *value, "`{name}` is {} in the query", payload[name]);
    }
    ensure!(payload["machine"].is_string(), "the query has no `machine`");

    let pool = |tag: &str, purchased: u64, free: u64| {
        json!({"tag": tag, "name": tag, "purchased": purchased, "in_use": purchased - free, "free": free,
            "reserved": 0, "waiting": 0, "holders": [], "queue": []})
    };
    let mut limited = pool("SEAT", 10, 7);
    limited["own_limit"] = json!({"limit": 3, "in_use": 1, "rule": "A test."});
    let response = json!({"account": "TEST", "virtual_account": "Site", "shows_names": false, "truncated": false,
        "pools": [pool("ENDED", 0, 0), limited, pool("VIEWER", 10, 6)]});
    run.reply(query, &Reply { status: 200, body: response.to_string().into() });
    let line = run.finish()?;
    ensure!(line == "ok SEAT=2/10 VIEWER=6/10", "it ends with {line:?}");
    checks_tls_at_server_time(run, "available -", "SEAT=10/10")
}

fn files(run: &mut Run) -> Result<()> {
    disconnect(run)?;
    use_files(run)?;
    run.fails("available -", "invalid")?;
    run.says("needs-connection", "true")?;
    let expired = sold("VIEWER", &run.term(50, -9, -2));
    install(run, std::slice::from_ref(&expired))?;
    run.fails("available -", "file-expired")?;
    run.says("needs-connection", "false")?;
    install_foreign(run, &[perpetual("BASE", 1)])?;
    run.fails("available -", "file-other-machine")?;
    install_unusable(run)?;
    run.fails("available -", "file-unusable")?;

    install(run, &[perpetual("SOLO", 3), perpetual("BASE", 20), perpetual("SEAT", 1), expired])?;
    let of_file = "BASE=20/20 SEAT=1/1 SOLO=3/3";
    run.ok("checkout - 0 SOLO=1")?;
    for command in ["available -", "checkout-available"] {
        let value = run.value(command)?;
        ensure!(value == of_file, "`{command}` gives {value:?}");
    }

    connect_by_environment(run, TOKEN);
    lists(run, "available -", &["BASE=20/20", "SEAT=10/10", "SOLO=3/3", "VIEWER=10/10"])?;
    run.set("timeout_ms", "300");
    let line = run.finish_unserved("available -")?;
    ensure!(line == format!("ok {of_file}"), "in an outage, it ends with {line:?}");
    Ok(())
}
