//! Jobs, and the queue for seats.

use super::{MINUTE, rule};
use crate::server::{JOB_TOKEN, LEASE, must};
use crate::{Rule, Run};
use anyhow::{Result, ensure};
use license::{Command, Silent};
use serde_json::json;

pub(super) const RULES: &[Rule] = &[
    rule("jobs.life", life, "A job needs no folder and no serial number, and comes back with its token."),
    rule(
        "queue.turn",
        turn,
        "A waiter learns its place, keeps it through a failover, and takes the seats in its turn.",
    ),
    rule("queue.leave", leave, "A waiter leaves the queue at its limit, and when the product stops."),
    rule("queue.outage", outage, "A wait outlasts an outage, and fails if the outage lasts until its limit."),
    rule("queue.error", error, "A permanent error ends a wait at once."),
    rule("queue.overage", overage, "A wait causes no overage, not even after its limit."),
    rule("queue.quiet", quiet, "A long wait needs no signed requests. A product that starts again asks at once."),
    rule("queue.processes", processes, "A second process can wait for the same seats, and takes over the place."),
];

pub(super) fn as_job(run: &mut Run) -> Result<()> {
    for (name, value) in [("folder", ""), ("sn", ""), ("ephemeral", "true")] {
        run.set(name, value);
    }
    run.ok(&format!("register {JOB_TOKEN}"))
}

/// Nothing is renewed for two leases.
pub(super) fn end_leases(run: &mut Run) -> Result<()> {
    let state = run.server.state();
    let silent = state.instances(None).map(|job| Silent { instance: job.id, number: job.number(), for_ms: 2 * LEASE });
    must(&run.server.memory, Command::EndLeases { term: 0, silent: silent.collect() })?;
    run.pass(2 * LEASE)
}

fn life(run: &mut Run) -> Result<()> {
    as_job(run)?;
    ensure!(run.saw("register")?["must_understand"] == json!(["ephemeral"]), "an older server would keep this job");
    run.ok("request BASE=1 SEAT=2")?;
    ensure!(run.saw("authorize")?["user"].is_string(), "a job without a user must send the login name");
    run.both_have("BASE", 0)?;
    run.both_have("SEAT", 2)?;
    run.fails("measure TRAFFIC=1", "invalid")?;
    end_leases(run)?;
    run.both_have("SEAT", 0)?;
    run.settle()?;
    ensure!(run.saw("register")?["token"] == JOB_TOKEN, "the job did not come back with its token");
    run.both_have("SEAT", 2)?;
    run.ok("deregister")?;
    ensure!(run.server.state().instance_count() == 0, "the job is still registered");
    Ok(())
}

/// Process 0 is a product with a folder and 2 seats. Process 1 is a job with the other 8.
fn crowded(run: &mut Run) -> Result<()> {
    run.licensed("SEAT=2")?;
    run.switch(1);
    as_job(run)?;
    run.ok("wait 600000 SEAT=8")?;
    run.says("count SEAT", "8")
}

fn turn(run: &mut Run) -> Result<()> {
    crowded(run)?;
    run.switch(0);
    run.ok("queue 600000 SEAT=5")?;
    ensure!(run.saw("authorize")?["must_understand"] == json!(["wait"]), "an older server would ignore `wait`");
    run.says("place", "1")?;
    run.says("count SEAT", "2")?;
    run.switch(2);
    as_job(run)?;
    run.ok("queue 600000 SEAT=6")?;
    run.says("place", "2")?;
    run.switch(1);
    run.ok("deregister")?;
    run.switch(0);
    run.server.continue_from(run.server.state());
    drop(run.sends("maintain", "renew-seats")?);
    run.ends("ok")?;
    run.settle()?;
    run.both_have("SEAT", 5)?;
    run.says("place", "0")?;
    run.switch(2);
    run.ok("maintain")?;
    ensure!(
        run.saw("renew-seats")?["wait"] == true && run.saw("authorize").is_err(),
        "it did not only renew its place"
    );
    run.says("place", "1")?;
    ensure!(run.due()? == 0, "it pauses at the front of the queue");
    run.switch(0);
    run.ok("return-seats")?;
    run.switch(2);
    run.settle()?;
    run.both_have("SEAT", 6)
}

fn leave(run: &mut Run) -> Result<()> {
    let waiting = |run: &mut Run, count: usize| {
        ensure!(run.server.state().waiters().count() == count, "the server does not have {count} in the queue");
        run.says("place", &count.to_string())
    };
    crowded(run)?;
    run.ok("wait 1 SEAT=9")?;
    waiting(run, 0)?;
    run.says("count SEAT", "8")?;
    run.ok("request")?;
    run.ok("queue 600000 SEAT=9")?;
    waiting(run, 1)?;
    run.pass(10 * MINUTE)?;
    run.settle()?;
    waiting(run, 0)?;
    for command in ["return-seats", "request SEAT=9", "deregister"] {
        run.ok("queue 600000 SEAT=9")?;
        waiting(run, 1)?;
        run.ok(command)?;
        waiting(run, 0)?;
    }
    Ok(())
}

fn processes(run: &mut Run) -> Result<()> {
    let tickets = |run: &Run| Vec::from_iter(run.server.state().waiters().map(|waiter| waiter.ticket));
    run.licensed("SEAT=2")?;
    run.switch(2);
    run.ok("wait 600000 SEAT=2")?;

    run.switch(1);
    as_job(run)?;
    run.ok("request SEAT=8")?;
    run.switch(0);
    run.ok("queue 600000 SEAT=3")?;
    let before = tickets(run);
    run.kill();
    run.switch(2);
    run.ok("queue 600000 SEAT=3")?;
    ensure!(tickets(run) == before, "the product has lost its place");
    run.says("place", "1")
}

fn quiet(run: &mut Run) -> Result<()> {
    run.licensed("SEAT=8")?;
    run.switch(1);
    std::fs::create_dir(run.path("other"))?;
    run.set("folder", &run.path("other").display().to_string());
    run.set("sn", "OTHER");
    run.register()?;
    run.ok(&format!("queue {} SEAT=3", 3 * LEASE))?;
    run.pass(2 * LEASE)?;
    run.ok("maintain")?;
    ensure!(run.saw("authorize").is_err(), "it did not only renew its place");
    run.says("place", "1")?;
    run.kill();
    run.settle()?;
    ensure!(run.server.state().waiters().count() == 0, "after a start, it keeps a place that it does not use");
    Ok(())
}

fn outage(run: &mut Run) -> Result<()> {
    run.register()?;
    run.set("timeout_ms", "1000");
    run.start("wait 600000 SEAT=1")?;
    run.outage(std::time::Duration::from_millis(1_200))?;
    run.ends("ok")?;
    run.both_have("SEAT", 1)?;
    run.start("wait 1500 SEAT=1 VIEWER=11")?;
    loop {
        if let Err(line) = run.next()? {
            ensure!(line.starts_with("error unreachable"), "after an outage until the limit, the driver said {line:?}");
            break;
        }
    }
    run.pass(20 * MINUTE)?;
    run.settle()?;
    ensure!(
        run.server.in_use("VIEWER") == 0,
        "the request came without `wait` after the outage, and has caused overage"
    );
    Ok(())
}

fn error(run: &mut Run) -> Result<()> {
    crowded(run)?;
    let sent = run.sends("wait 600000 SEAT=9", "authorize")?;
    run.serve(sent)?;
    for kind in ["renew-seats", "authorize"] {
        let sent = run.expect(kind)?;
        run.reply(sent, &crate::server::Reply::problem(403, "wrong-key"));
    }
    run.ends("error wrong-key")?;
    run.says("place", "0")?;
    run.says("count SEAT", "8")
}

fn overage(run: &mut Run) -> Result<()> {
    run.licensed("VIEWER=10")?;
    run.switch(1);
    as_job(run)?;
    run.ok("wait 1 VIEWER=1")?;
    run.pass(20 * MINUTE)?;
    run.settle()?;
    run.says("count VIEWER", "0")
}
