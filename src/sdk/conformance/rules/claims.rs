//! Processes that share a state directory, each with its own requests.

use super::folder::is_one_product;
use super::jobs::as_job;
use super::{MINUTE, rule};
use crate::server::{LEASE, TOKEN};
use crate::{Rule, Run};
use anyhow::{Context, Result, ensure};

pub(super) const RULES: &[Rule] = &[
    rule("claims.union", union, "The product holds what its live processes request, and no more."),
    rule("claims.close", close, "A seat is returned by the last process that uses it."),
    rule("claims.register", register, "Processes that start on a new directory become one product."),
    rule("claims.suspended", suspended, "A process that is suspended in a call costs the others nothing."),
    rule("claims.denied", denied, "A denied request does not affect the other processes."),
    rule("claims.waits", waits, "A process that waits neither blocks the others nor loses its position to them."),
    rule("claims.host", host, "A process on another host learns why it has no seat."),
    rule("claims.user", user, "A process with another user does not take the seat away."),
    rule("claims.model", model, "In random orders of requests, exits and crashes, each process has what it claims."),
];

fn sends_nothing(run: &mut Run, command: &str) -> Result<()> {
    run.ok(command)?;
    ensure!(run.seen.is_empty(), "`{command}` changes nothing, so it must not need the server");
    Ok(())
}

fn union(run: &mut Run) -> Result<()> {
    run.licensed("BASE=1 SEAT=2")?;
    run.switch(1);
    run.ok("request EXTRA=1 SEAT=3")?;
    run.ok("measure TRAFFIC=1")?;
    run.switch(0);
    for (tag, count) in [("BASE", 1), ("EXTRA", 1), ("SEAT", 3)] {
        run.both_have(tag, count)?;
    }
    run.switch(1);
    run.kill();
    run.switch(0);
    run.settle()?;
    for (tag, count) in [("BASE", 1), ("EXTRA", 0), ("SEAT", 2)] {
        run.both_have(tag, count)?;
    }
    is_one_product(run)
}

fn close(run: &mut Run) -> Result<()> {
    run.licensed("SEAT=1")?;
    // The second process relies on the stored request, or makes its own.
    for command in ["count SEAT", "request SEAT=1", "wait 600000 SEAT=1"] {
        run.switch(1);
        sends_nothing(run, command)?;
        run.switch(0);
        sends_nothing(run, "return-seats")?;
        run.kill();
        run.switch(1);
        for _ in 0..2 {
            run.pass(LEASE * 2 / 3)?;
            run.both_have("SEAT", 1)?;
            run.settle()?;
        }
        run.ok("return-seats")?;
        run.both_have("SEAT", 0)?;
        run.kill();
        run.switch(0);
        run.settle()?;
        run.both_have("SEAT", 1).context("after the next start")?;
    }
    is_one_product(run)
}

fn register(run: &mut Run) -> Result<()> {
    run.set("sn", "");
    run.reinstall()?;
    for process in 0..4 {
        run.switch(process);
        run.start("state")?;
    }
    for process in 0..4 {
        run.switch(process);
        run.ends("ok unregistered")?;
    }
    run.licensed("SEAT=1")?;
    for process in 0..3 {
        run.switch(process);
        sends_nothing(run, &format!("register {TOKEN}"))?;
        run.ok("wait 600000 SEAT=1")?;
        run.both_have("SEAT", 1)?;
    }
    ensure!(run.server.state().instance_count() == 1, "there are several instances");
    Ok(())
}

fn suspended(run: &mut Run) -> Result<()> {
    run.licensed("SEAT=1")?;
    run.switch(1);
    let sent = run.sends("request BASE=1 SEAT=1", "authorize")?;
    let late = run.execute(&sent)?;
    run.suspend(true)?;
    run.switch(0);
    for _ in 0..2 {
        run.pass(LEASE * 2 / 3)?;
        run.settle()?;
        run.both_have("SEAT", 1)?;
    }
    run.ok("request SEAT=2")?;
    run.switch(1);
    run.reply(sent, &late);
    run.suspend(false)?;
    run.ends("ok")?;
    for process in [1, 0] {
        run.switch(process);
        run.both_have("SEAT", 2).context("the late response has replaced a newer one")?;
        run.both_have("BASE", 1)?;
        run.settle()?;
    }
    is_one_product(run)
}

fn denied(run: &mut Run) -> Result<()> {
    run.licensed("SEAT=11 UNKNOWN=1")?;
    run.switch(1);
    run.ok("request SEAT=1")?;
    for process in [1, 0, 1] {
        run.switch(process);
        run.settle()?;
        run.both_have("SEAT", 1)?;
    }
    super::jobs::end_leases(run)?;
    for process in [0, 1, 0, 1] {
        run.switch(process);
        run.settle()?;
    }
    run.both_have("SEAT", 1).context("after the lease has ended")
}

fn waits(run: &mut Run) -> Result<()> {
    run.register()?;
    run.switch(1);
    run.ok("request")?;
    run.switch(2);
    as_job(run)?;
    run.ok("request SEAT=10")?;
    run.switch(0);
    run.ok("queue 600000 SEAT=1")?;
    run.switch(3);
    as_job(run)?;
    run.ok("queue 600000 SEAT=1")?;
    run.switch(1);
    run.ok("wait 600000 VIEWER=1")?;
    run.both_have("VIEWER", 1)?;
    run.says("place", "0")?;
    run.ok("return-seats")?;
    run.both_have("VIEWER", 0)?;
    run.ok("request")?;
    run.switch(0);
    run.says("place", "1")?;
    run.kill();
    run.switch(1);
    run.pass(MINUTE)?;
    run.settle()?;
    ensure!(run.server.state().waiters().count() == 1, "the product waits for a dead process");
    Ok(())
}

fn host(run: &mut Run) -> Result<()> {
    run.licensed("BASE=1 SEAT=1")?;
    run.switch(1);
    let clock = run.path("other-clock");
    std::fs::write(&clock, "0 0 7")?;
    run.set("clock", &clock.display().to_string());
    run.says("count BASE", "1")?;
    run.says("count SEAT", "0")?;
    for command in ["request BASE=1 SEAT=1", "wait 600000 BASE=1 SEAT=1"] {
        run.fails(command, "storage")?;
    }
    ensure!(run.value("storage-failure")?.contains("another host"), "the status does not say \"another host\"");
    run.switch(0);
    run.kill();
    run.switch(1);
    run.ok("request BASE=1 SEAT=1")?;
    run.both_have("SEAT", 1)
}

fn user(run: &mut Run) -> Result<()> {
    run.licensed("SEAT=1")?;
    run.switch(1);
    run.set("user", "bob");
    run.fails("request SEAT=1", "locked")?;
    run.settle()?;
    run.switch(0);
    run.both_have("SEAT", 1)
}

/// Never: a live process has less than it claims. Eventually: the server counts exactly the highest claims.
fn model(run: &mut Run) -> Result<()> {
    const TAGS: [&str; 3] = ["BASE", "SEAT", "VIEWER"];
    let mut claims = [Some([0; 3]), None, None];
    run.licensed("")?;
    for step in 0..60_u8 {
        let [process, action, base, seat, viewer, ..] = pki::sha256(&[step]);
        let process = usize::from(process) % claims.len();
        let counts = [base, seat, viewer].map(|count| u64::from(count % 3));
        let named = TAGS.iter().zip(counts).filter(|(_, count)| *count > 0);
        let licenses: String = named.map(|(tag, count)| format!(" {tag}={count}")).collect();
        run.switch(process);
        match (action % 12, claims[process].is_some()) {
            (ending @ 0..=2, true) => {
                if ending == 0 {
                    run.ok("return-seats")?;
                } else if ending == 1 {
                    let sent = run.sends(&format!("request EXTRA={}{licenses}", step + 1), "authorize")?;
                    run.crash(sent)?;
                }
                run.kill();
                claims[process] = None;
            }
            (3 | 4, _) => run.pass(LEASE / 2)?,
            (5, _) => run.server.continue_from(run.server.state()),
            (action, _) => {
                run.ok(&format!("{}{licenses}", if action % 2 == 0 { "request" } else { "wait 600000" }))?;
                claims[process] = Some(counts);
            }
        }
        let live = (0..claims.len()).map(|offset| (process + offset) % claims.len());
        for (process, counts) in live.filter_map(|process| Some((process, claims[process]?))) {
            run.switch(process);
            for (tag, count) in TAGS.iter().zip(counts) {
                let has: u64 = run.value(&format!("count {tag}"))?.parse()?;
                ensure!(has.min(run.server.in_use(tag)) >= count, "step {step}: process {process} has lost {tag}");
            }
            run.settle()?;
            for (index, tag) in TAGS.iter().enumerate() {
                let highest = claims.iter().flatten().map(|counts| counts[index]).max().unwrap_or_default();
                run.both_have(tag, highest).with_context(|| format!("step {step}"))?;
            }
        }
    }
    is_one_product(run)
}
