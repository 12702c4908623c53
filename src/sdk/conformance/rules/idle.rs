//! Idle and freed seats of a checkout. The driver's own agent stands for the other product, or the other process.

use super::checkout::{connect_by_environment, with_directory};
use super::jobs::end_leases;
use super::rule;
use crate::run::Sent;
use crate::server::{JOB_TOKEN, Reply, TOKEN, must};
use crate::{Rule, Run};
use agent::renewal::idle_seats;
use anyhow::{Context, Result, anyhow, ensure};
use license::Command;
use pki::jws::Jws;
use serde_json::{Value, json};

pub(super) const RULES: &[Rule] = &[
    rule("idle.job", job, "A reclaimed seat is released at once, and only `ensure` requests it again."),
    rule("idle.interrupted", interrupted, "A checkout keeps a seat that it has used since it reported it as idle."),
    rule("idle.shared", shared, "Neither a seat that an active process shares nor a license without a lease is idle."),
    rule("idle.freed", freed, "A freed seat is released, and only `ensure` requests it again, with the first wait."),
    rule("idle.freed-working", freed_working, "`ensure` gets a freed seat back while the agent still retries it."),
    rule("idle.freed-restart", freed_restart, "A new checkout gets the seat that was freed in the product's last run."),
];

/// A checkout has the real clocks, so each renewal takes a third of this.
const LEASE_SECONDS: u64 = 6;

fn check_out(run: &mut Run, command: &str) -> Result<()> {
    run.lease_seconds = Some(LEASE_SECONDS);
    run.ok(command)
}

/// Serves the requests of the checkout until one is wanted.
fn next_request(run: &mut Run, is_wanted: impl Fn(&Value) -> bool) -> Result<Sent> {
    loop {
        let sent = run.next()?.map_err(|line| anyhow!("expected a request, not {line:?}"))?;
        if is_wanted(&sent.payload) {
            return Ok(sent);
        }
        run.serve(sent)?;
    }
}

/// Reclaims all idle seats of a renewal. A node chooses them in a background task, which this server does not run.
fn reclaim(run: &mut Run, renewal: Sent) -> Result<()> {
    let payload = serde_json::from_slice::<Jws>(&renewal.post.body)?.payload_unverified()?;
    let instance = renewal.header.kid.as_deref().context("the renewal names no instance")?;
    let key = run.seat_key.as_ref().context("no response had a key")?;
    let body = key.answer_reclaiming(instance, &payload, None, &idle_seats(&payload)?);
    run.execute(&renewal)?;
    run.note("  the idle seats are reclaimed");
    run.reply(renewal, &Reply { status: 200, body });
    Ok(())
}

fn is_overdue(request: &Value) -> bool {
    request["idle"][0]["seconds"].as_u64() >= Some(1)
}

fn is_release(request: &Value) -> bool {
    request["licenses"] == json!([])
}

/// The driver's own agent takes one of the seats that the checkout has lost.
fn take_freed_seat(run: &mut Run) -> Result<()> {
    run.ok("request SEAT=1")?;
    ensure!(run.server.in_use("SEAT") == 1, "the server counts {} seats, not 1", run.server.in_use("SEAT"));
    Ok(())
}

fn job(run: &mut Run) -> Result<()> {
    connect_by_environment(run, JOB_TOKEN);
    run.register()?;
    check_out(run, "checkout - 300 SEAT=10")?;
    run.ok("idle")?;
    let renewal = next_request(run, is_overdue)?;
    reclaim(run, renewal)?;
    let release = run.expect("authorize")?;
    ensure!(is_release(&release.payload), "it keeps the reclaimed seats");
    run.says("held", "false")?;
    run.says("reclaimed", "true")?;
    run.serve(release)?;
    take_freed_seat(run)?;

    run.fails("ensure", "not-enough-licenses")?;
    if !run.seen.iter().any(is_release) {
        let withdrawal = next_request(run, is_release)?;
        run.serve(withdrawal)?;
    }
    run.says("reclaimed", "true")?;
    run.ok("deregister")?;
    end_leases(run)?;
    ensure!(run.server.state().instance_count() == 0, "the server has not removed the job");
    run.ok("ensure")?;
    ensure!(run.server.in_use("SEAT") == 10, "the job has not come back");
    run.says("held", "true")?;
    run.says("reclaimed", "false")
}

fn interrupted(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    check_out(run, &format!("{} 0 SEAT=10", with_directory(run)))?;
    run.ok("idle")?;
    let renewal = next_request(run, is_overdue)?;
    run.ok("ensure")?;
    run.ok("idle")?;
    reclaim(run, renewal)?;
    let next = next_request(run, |_| true)?;
    ensure!(!is_release(&next.payload), "it releases seats that it has used since");
    run.says("held", "true")
}

fn shared(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    run.licensed("SEAT=1 VIEWER=1")?;
    check_out(run, &format!("checkout {} 0 BASE=1 SEAT=3 VIEWER=1", run.path("state").display()))?;
    run.ok("idle")?;
    let renewal = next_request(run, is_overdue)?;
    let idle = &renewal.payload["idle"];
    ensure!(*idle == json!([{"tag": "SEAT", "count": 2, "seconds": idle[0]["seconds"]}]), "it reports {idle}");

    // The agent repeats a renewal that is dropped.
    run.ok("idle")?;
    drop(renewal);
    let renewal = next_request(run, |request| request["type"] == "renew-seats")?;
    ensure!(is_overdue(&renewal.payload), "the second `idle` has restarted the time");
    run.ok("ensure")?;
    drop(renewal);
    let renewal = next_request(run, |request| request["type"] == "renew-seats")?;
    ensure!(renewal.payload["idle"].is_null(), "it is still idle after `ensure`");
    Ok(())
}

/// Frees the seats of the only holder, and returns when the server has denied them to it.
fn free_seats(run: &mut Run) -> Result<()> {
    let state = run.server.state();
    let holder = state.instances(None).find(|instance| !instance.seats.is_empty()).context("nobody has a seat")?;
    let license = state.license_by_tag(run.server.account, "SEAT").context("no such license")?;
    must(&run.server.memory, Command::FreeSeat { instance: holder.id, license: license.id })?;
    let request = next_request(run, |request| request["type"] == "authorize")?;
    let response = run.serve(request)?;
    ensure!(response["refused"][0]["code"] == "seat-freed", "it has not listed its seats, and has taken them back");
    Ok(())
}

fn freed(run: &mut Run) -> Result<()> {
    connect_by_environment(run, JOB_TOKEN);
    run.register()?;
    check_out(run, "checkout - 60000 SEAT=10")?;
    free_seats(run)?;
    let release = next_request(run, is_release)?;
    run.serve(release)?;
    run.says("held", "false")?;
    run.says("reclaimed", "false")?;
    take_freed_seat(run)?;

    let request = run.sends("ensure", "authorize")?;
    ensure!(run.serve(request)?["place"] == 1, "it does not wait in the queue");
    let state = run.server.state();
    let other = state.instances(None).find(|instance| !instance.seats.is_empty()).context("nobody has a seat")?;
    must(&run.server.memory, Command::FreeSeat { instance: other.id, license: other.seats[0].license })?;
    run.ends("ok")?;
    ensure!(run.server.in_use("SEAT") == 10, "the job has not come back");
    run.says("held", "true")
}

fn freed_working(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    check_out(run, &format!("{} 0 BASE=1 SEAT=10", with_directory(run)))?;
    free_seats(run)?;
    // The next request shows that the agent has read the denial.
    let retry = run.expect("authorize")?;
    run.start("ensure")?;
    run.serve(retry)?;
    run.ends("ok")?;
    let omits_base = |request: &Value| request["type"] == "authorize" && request["licenses"][0]["tag"] != "BASE";
    ensure!(!run.seen.iter().any(omits_base), "it has also released the license that was not freed");
    ensure!(run.server.in_use("SEAT") == 10, "the product has not come back");
    run.says("held", "true")
}

fn freed_restart(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    let command = format!("{} 0 SEAT=10", with_directory(run));
    check_out(run, &command)?;
    free_seats(run)?;
    run.kill();
    check_out(run, &command)?;
    ensure!(run.server.in_use("SEAT") == 10, "the product has no seats");
    run.says("held", "true")
}
