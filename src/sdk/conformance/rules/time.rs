//! Wrong clocks, and what is due when.

use super::{DAY, HOUR, MINUTE, YEARS, rule};
use crate::Rule;
use crate::run::{HOSTS, Run, identity};
use crate::server::{TOKEN, leaf};
use anyhow::Context;
use anyhow::{Result, ensure};
use pki::ca::Purpose;

pub(super) const RULES: &[Rule] = &[
    rule("clock.hours", clock_hours, "The clock can be two hours off."),
    rule("clock.years", clock_years, "The clock can be ten years off."),
    rule("clock.stopped", clock_stopped, "A clock that has stood still does not stop a newer TLS certificate."),
    rule("clock.newest", clock_newest, "An answer with an older time does not bring an expired certificate back."),
    rule("clock.unconfirmed", clock_unconfirmed, "The server can take back a time that was not confirmed."),
    rule("clock.token", clock_token, "The token goes to no server whose certificate is invalid at the signed time."),
    rule("clock.seen", clock_seen, "A clock that is set back does not undo an end that the product has seen."),
    rule("renewal.contact", renewal_contact, "The agent calls at next_contact, and not before."),
    rule("renewal.refused", renewal_refused, "A refused license is requested again at next_contact."),
    rule("renewal.expiry", renewal_expiry, "The authorization ends at expires, and the agent goes on asking."),
    rule("renewal.certificate", renewal_certificate, "The ID certificate is renewed from day 180."),
    rule("renewal.spread", renewal_spread, "The contact has a random delay."),
];

/// A product starts with a clock that is off. Later, its clock is corrected, and then it is wrong again.
fn off_by(run: &mut Run, ms: i64) -> Result<()> {
    run.reinstall()?;
    run.shift([ms, 0, 0])?;
    run.licensed("BASE=1")?;
    for (shift, count) in [(-ms, 2), (ms, 3)] {
        run.kill();
        run.shift([shift, 0, 0])?;
        run.ok(&format!("request BASE={count}"))?;
        run.both_have("BASE", count)?;
        run.says("state", "authorized")?;
        ensure!(run.due()? > 0, "nothing can be due yet");
    }
    run.ok("deregister")?;
    run.kill();
    run.shift([-ms, 0, 0])
}

fn clock_hours(run: &mut Run) -> Result<()> {
    for sign in [1, -1] {
        off_by(run, sign * (2 * HOUR).cast_signed())?;
    }
    Ok(())
}

fn clock_years(run: &mut Run) -> Result<()> {
    for sign in [1, -1] {
        off_by(run, sign * YEARS)?;
    }
    Ok(())
}

fn clock_stopped(run: &mut Run) -> Result<()> {
    run.licensed("BASE=1")?;
    run.kill();
    run.server.memory.ahead.store(20 * DAY, std::sync::atomic::Ordering::Relaxed);
    run.ports[0].tls.renew(&identity(&run.tls_ca, &leaf(Purpose::Server, &HOSTS, run.server.memory.now()))?, &[])?;
    run.ok("request BASE=2")?;
    run.saw("time").context("the dates of the TLS certificate were not checked")?;
    Ok(())
}

fn clock_seen(run: &mut Run) -> Result<()> {
    run.register()?;
    for while_stopped in [true, false] {
        run.ok("request BASE=1")?;
        if while_stopped {
            run.kill();
        }
        run.pass(91 * DAY)?;
        run.says("state", "expired")?;
        run.kill();
        run.shift([-(91 * DAY).cast_signed(), 0, 1])?;
        run.says("state", "expired")?;
    }
    Ok(())
}

fn renewal_contact(run: &mut Run) -> Result<()> {
    run.licensed("BASE=1")?;
    run.pass(30 * DAY - HOUR)?;
    run.settle()?;
    ensure!(run.seen.is_empty(), "it came too early");
    ensure!(run.due()? <= HOUR + 15 * MINUTE, "`due` is too late");
    run.pass(HOUR + 16 * MINUTE)?;
    run.settle()?;
    run.saw("renew-authorization")?;
    Ok(())
}

fn renewal_refused(run: &mut Run) -> Result<()> {
    run.licensed("UNKNOWN=1")?;
    run.settle()?;
    run.pass(13 * HOUR)?;
    run.settle()?;
    ensure!(run.saw("authorize")?["licenses"][0]["tag"] == "UNKNOWN", "the license is not in the request");
    Ok(())
}

fn renewal_expiry(run: &mut Run) -> Result<()> {
    run.licensed("BASE=1")?;
    run.pass(90 * DAY - HOUR)?;
    run.says("state", "authorized")?;
    run.pass(2 * HOUR)?;
    run.says("state", "expired")?;
    run.settle()?;
    run.says("state", "authorized")
}

fn renewal_certificate(run: &mut Run) -> Result<()> {
    run.licensed("BASE=1")?;
    for (days, due) in [(89, false), (89, false), (3, true), (31, false)] {
        run.pass(days * DAY)?;
        run.settle()?;
        ensure!(run.saw("renew-id").is_ok() == due, "renew-id {}", if due { "is missing" } else { "came too early" });
    }
    Ok(())
}

fn clock_newest(run: &mut Run) -> Result<()> {
    run.pass(20 * DAY)?;
    run.register()?;
    let sent = run.sends("request BASE=1", "authorize")?;
    run.serve_changed(sent, |answer| answer["time"] = machine::now().0.into())?;
    run.ends("ok")?;
    let expired =
        pki::ca::Leaf { not_after: machine::now().plus(DAY), ..leaf(Purpose::Server, &HOSTS, machine::now()) };
    run.ports[0].tls.renew(&identity(&run.tls_ca, &expired)?, &[])?;
    run.set("timeout_ms", "500");
    run.start("request BASE=2")?;
    ensure!(run.next()?.is_err(), "a request went to this server");
    Ok(())
}

fn clock_unconfirmed(run: &mut Run) -> Result<()> {
    run.register()?;
    let now = machine::now();
    let sent = run.sends("request BASE=1", "authorize")?;
    run.serve_changed(sent, |answer| {
        answer["time"] = now.plus(20 * DAY).0.into();
        answer["confirmed_time"] = now.0.into();
    })?;
    run.ends("ok")?;
    run.kill();
    let short = pki::ca::Leaf { not_after: now.plus(DAY), ..leaf(Purpose::Server, &HOSTS, now) };
    run.ports[0].tls.renew(&identity(&run.tls_ca, &short)?, &[])?;
    run.ok("request BASE=2")?;
    run.both_have("BASE", 2)
}

/// Each certificate is good enough for the `time` request, whose connection the agent may want to keep.
fn clock_token(run: &mut Run) -> Result<()> {
    let now = machine::now();
    let usual = || leaf(Purpose::Server, &HOSTS, now);
    let early = pki::ca::Leaf { not_before: now.plus(40 * DAY), ..usual() };
    let expired = pki::ca::Leaf { not_after: now.plus(DAY), ..usual() };
    run.server.memory.ahead.store(20 * DAY, std::sync::atomic::Ordering::Relaxed);
    run.set("timeout_ms", "1000");
    for certificate in [early, expired] {
        run.reinstall()?;
        run.ports[0].tls.renew(&identity(&run.tls_ca, &certificate)?, &[])?;
        run.start(&format!("register {TOKEN}"))?;
        run.ends("error")?;
        run.saw("time")?;
        ensure!(run.saw("register").is_err(), "the token went to this server");
    }
    Ok(())
}

fn renewal_spread(run: &mut Run) -> Result<()> {
    run.register()?;
    // Each time, there is a small chance of a very short delay.
    for _ in 0..8 {
        run.ok("request BASE=1")?;
        run.pass(30 * DAY)?;
        if run.due()? > 0 {
            return Ok(());
        }
        run.kill();
    }
    anyhow::bail!("it is always due at next_contact")
}
