//! What the user of a product sees while no server can be reached.

use super::checkout::{connect_by_environment, with_directory};
use super::{DAY, rule};
use crate::network::DeadPort;
use crate::run::{HOSTS, identity};
use crate::server::{LEASE, Reply, TOKEN, leaf};
use crate::{Rule, Run};
use anyhow::{Result, ensure};
use pki::ca::{Authority, Purpose};
use std::time::{Duration, Instant};

pub(super) const RULES: &[Rule] = &[
    rule("outage.limit", limit, "A checkout names the server that it cannot reach, and keeps its time limit."),
    rule("outage.server-wait", server_wait, "`server_wait_ms` ends the wait for a server, but not that for a seat."),
    rule("outage.status", status, "The status promises no validity for a seat that the product does not hold."),
    rule("outage.portal", portal, "A foreign certificate is an outage if the product has reached its server before."),
    rule("outage.reinstalled", reinstalled, "A checkout registers again at a server that was set up anew."),
    rule("outage.future-time", future_time, "A checkout works again after the server's clock was far ahead."),
];

/// What a busy machine may add to a time limit. It is far less than a round of attempts, or than a release.
const SLACK: Duration = Duration::from_secs(4);

/// Runs a command for which no server responds, and which must give up after `limit`.
fn gives_up(run: &mut Run, command: &str, limit: Duration) -> Result<String> {
    // The start of the driver does not count.
    run.value("state")?;
    let begun = Instant::now();
    let line = run.finish_unserved(command)?;
    let took = begun.elapsed();
    ensure!(line.starts_with("error unreachable"), "`{command}` ends with {line:?}");
    ensure!(took >= limit && took < limit.max(Duration::from_secs(2)) + SLACK, "`{command}` takes {took:?}");
    Ok(line)
}

fn limit(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    let checkout = with_directory(run);
    run.ok(&format!("{checkout} 0 SEAT=1"))?;
    run.ok("checkin")?;
    gives_up(run, &format!("{checkout} 0 SEAT=1"), Duration::ZERO)?;

    run.note("the packets get lost, so the first attempt has not even ended when the user must be told");
    let dead = DeadPort::open()?;
    let address = dead.address.to_string();
    run.set("url", &dead.url());
    run.set("ca", &agent::message::pins(&[run.tls_ca.cert_der().into()]));
    let line = gives_up(run, &format!("{checkout} 2500 SEAT=1"), Duration::from_millis(2_500))?;
    ensure!(line.contains(&address), "the error does not name the server");
    run.await_printed(&[&format!("No license server can be reached ({address}: ")])
}

fn server_wait(run: &mut Run) -> Result<()> {
    const SERVER_WAIT: Duration = Duration::from_secs(2);
    run.licensed("SEAT=10")?;
    run.switch(1);
    connect_by_environment(run, TOKEN);
    run.set("server_wait_ms", &SERVER_WAIT.as_millis().to_string());
    let checkout = format!("{} 600000 SEAT=1", with_directory(run));
    gives_up(run, &checkout, SERVER_WAIT)?;

    run.start(&checkout)?;
    let begun = Instant::now();
    while begun.elapsed() < SERVER_WAIT * 3 / 2 {
        let sent = run.next()?.map_err(|line| anyhow::anyhow!("the wait for a busy seat ends with {line:?}"))?;
        run.serve(sent)?;
    }
    run.note("the server falls silent during the wait");
    loop {
        if let Err(line) = run.next()? {
            ensure!(line.starts_with("error unreachable"), "the wait ends with {line:?}");
            return Ok(());
        }
    }
}

fn status(run: &mut Run) -> Result<()> {
    run.set("timeout_ms", "500");
    run.licensed("SEAT=1")?;
    for passed in [LEASE / 2, LEASE] {
        run.pass(passed)?;
        run.finish_unserved("maintain")?;
        let outage = run.value("outage")?;
        ensure!(outage.contains(&run.ports[0].address.to_string()), "the outage does not name the server: {outage:?}");
        ensure!(!outage.contains("valid until"), "the status promises more than a lease: {outage:?}");
    }
    let outage = run.value("outage")?;
    ensure!(outage.contains("without SEAT"), "the status does not say that the seat is gone: {outage:?}");
    Ok(())
}

/// Gives a port the certificate of somebody who intercepts connections.
pub(super) fn intercept(run: &Run, port: usize, issuer: &str) -> Result<()> {
    let stranger = Authority::self_signed(issuer, 3_000, machine::now())?;
    Ok(run.ports[port].tls.renew(&identity(&stranger, &leaf(Purpose::Server, &HOSTS, machine::now()))?, &[])?)
}

fn portal(run: &mut Run) -> Result<()> {
    run.licensed("BASE=1")?;
    intercept(run, 0, "Hotel Portal")?;
    run.set("timeout_ms", "1000");
    let line = run.finish_unserved("request BASE=2")?;
    ensure!(line.starts_with("error unreachable") && line.contains("Hotel Portal"), "it ends with {line:?}");
    ensure!(run.seen.is_empty(), "the portal has got a request");

    run.note("waiting does not help a CA that has never worked");
    run.set("ca", &format!("sha256:{}", "cd".repeat(32)));
    run.fails("request BASE=2", "untrusted")
}

/// Such a server has no key with which it could sign these errors.
fn reinstalled(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    let checkout = format!("{} 0 SEAT=1", with_directory(run));
    run.ok(&checkout)?;
    for (status, code) in [(404, "instance-unknown"), (403, "wrong-key")] {
        run.ok("checkin")?;
        let sent = run.sends(&checkout, "authorize")?;
        run.restored = true;
        run.reply(sent, &Reply::problem(status, code));
        run.ends("ok")?;
        run.saw("register")?;
        run.says("held", "true")?;
    }
    Ok(())
}

fn future_time(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    let checkout = format!("{} 0 SEAT=1", with_directory(run));
    run.ok(&checkout)?;
    run.ok("checkin")?;
    run.ok(&checkout)?;
    let now = machine::now();
    let release = run.sends("checkin", "authorize")?;
    run.serve_changed(release, |response| response["time"] = now.plus(200 * DAY).0.into())?;
    run.ends("ok")?;
    run.kill();

    let usual = pki::ca::Leaf { not_after: now.plus(90 * DAY), ..leaf(Purpose::Server, &HOSTS, now) };
    run.ports[0].tls.renew(&identity(&run.tls_ca, &usual)?, &[])?;
    run.ok(&checkout)?;
    run.says("held", "true")
}
