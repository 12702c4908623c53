//! What a checkout tells its user about the licenses of a server, and what it writes down for the vendor's support.

use super::checkout::{connect_by_environment, request_of, with_directory};
use super::outage::intercept;
use super::rule;
use crate::run::{HOSTS, identity};
use crate::server::{JOB_TOKEN, TOKEN, leaf, must};
use crate::{Rule, Run};
use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use license::{Command, Millis};
use pki::ca::Purpose;
use serde_json::{Value, json};
use std::fs;

pub(super) const RULES: &[Rule] = &[
    rule("notices.queue", queue, "A checkout that waits tells its queue position."),
    rule("notices.trial", trial, "It tells the last day of a trial, and counts down its last week."),
    rule("notices.borrowed", borrowed, "At every start, it tells until when a seat is borrowed."),
    rule("notices.borrow-ended", borrow_ended, "After that date, the error does not blame only the network."),
    rule("notices.support", support, "The support file has the settings and each failure, but no secret."),
];

fn has_no_notices(run: &mut Run) -> Result<()> {
    let notices = run.value("notices")?;
    ensure!(notices.is_empty(), "it has the notices {notices:?}");
    Ok(())
}

fn queue(run: &mut Run) -> Result<()> {
    const NOTICE: &str = "Waiting for SEAT: position 1 in the queue";
    run.licensed("SEAT=10")?;
    let state = run.server.state();
    let holder = state.instances(None).next().context("nobody has a seat")?;
    run.switch(1);
    connect_by_environment(run, JOB_TOKEN);
    run.ok("checkout-start - 600000 SEAT=1")?;
    run.await_value("notices", |notices| notices.contains(NOTICE))?;
    run.says("held", "false")?;
    run.start("ensure")?;
    run.await_printed(&[NOTICE])?;
    must(&run.server.memory, Command::FreeSeat { instance: holder.id, license: holder.seats[0].license })?;
    run.ends("ok")?;
    run.says("held", "true")?;
    has_no_notices(run)
}

fn check_out_terms(run: &mut Run, terms: &[Value]) -> Result<()> {
    let sent = request_of(run, &with_directory(run))?;
    let response = run.execute(&sent)?.json();
    run.reply(sent, &run.claim(response, &json!({}), run.proof_of(terms, &json!({}))?)?);
    run.ends("ok")
}

fn trial(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    for (end, text) in [(20, "BASE is a trial"), (4, "The trial of BASE ends in")] {
        check_out_terms(run, &[run.trial_term(end)])?;
        run.tells(&[text, &Millis(run.day(end - 1)).day()])?;
        run.ok("checkin")?;
    }
    run.note("the customer has bought the license during the trial");
    check_out_terms(run, &[run.trial_term(4), run.term(10, 365, 395)])?;
    has_no_notices(run)
}

fn borrowed(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    let checkout = format!("{} 0 SEAT=1", with_directory(run));
    run.ok(&checkout)?;
    has_no_notices(run)?;
    run.ok("checkout-borrow 3")?;
    let notice = run.value("notices")?;
    ensure!(notice.starts_with("SEAT is borrowed until 2") && !notice.contains('|'), "the notices are {notice:?}");
    run.ok("checkin")?;

    run.kill();
    run.forget_printed();
    run.ok(&checkout)?;
    run.tells(&[&notice])?;
    run.ok("checkout-borrow 0")?;
    has_no_notices(run)
}

fn borrow_ended(run: &mut Run) -> Result<()> {
    run.set("user", "ann");
    run.register()?;
    let sent = run.sends("borrow 3 SEAT=1", "authorize")?;
    // A checkout has the real clocks, so the date must have come already.
    run.serve_changed(sent, |response| response["licenses"][0]["borrowed_until"] = response["time"].clone())?;
    while run.next()?.is_ok() {}
    fs::create_dir(run.path("other"))?;
    run.set("folder", &run.path("other").display().to_string());
    run.set("timeout_ms", "300");
    let line = run.finish_unserved(&format!("checkout {} 0 SEAT=1", run.path("state").display()))?;
    ensure!(line.starts_with("error unreachable") && line.contains("SEAT was borrowed until"), "it ends with {line:?}");
    Ok(())
}

fn support(run: &mut Run) -> Result<()> {
    const ISSUER: &str = "Example Firewall";
    const PASSWORD: &str = "s3cret";
    let path = run.path("support.txt");
    let server = run.ports[0].address.to_string();
    let proxy = run.ports[1].address.to_string();
    connect_by_environment(run, TOKEN);
    run.set_variable(client::SUPPORT_VARIABLE, &path.display().to_string());
    for variable in ["LICRAFT_PROXY", "HTTPS_PROXY"] {
        run.set_variable(variable, &format!("http://ann:{PASSWORD}@{proxy}"));
    }
    let checkout = format!("{} 0 SEAT=1", with_directory(run));
    intercept(run, 1, ISSUER)?;
    run.fails(&checkout, "untrusted")?;
    run.ports[1].tls.renew(&identity(&run.tls_ca, &leaf(Purpose::Server, &HOSTS, machine::now()))?, &[])?;
    run.ok(&checkout)?;
    run.ok("checkin")?;

    let written = fs::read_to_string(&path).context("the support file")?;
    for text in ["ROUTER", &proxy, "SEAT", "In Compliance"] {
        ensure!(written.contains(text), "the support file lacks {text:?}");
    }
    let has_failure = written.lines().any(|line| line.contains(&server) && line.contains(ISSUER));
    ensure!(has_failure, "no line of the support file says why {server} has failed");

    // Go and Java have their own formats.
    let state = fs::read(run.path("checkout/agent.json")).or_else(|_| fs::read(run.path("checkout/state.json")))?;
    let state: Value = serde_json::from_slice(&state)?;
    let key = [&state["key"], &state["Key"], &state["key"]["private"]].into_iter().find_map(Value::as_str);
    let seat_key = URL_SAFE_NO_PAD.encode(run.seat_key.as_ref().context("no response had a key")?.0);
    for (what, secret) in [
        ("the token", TOKEN),
        ("the password", PASSWORD),
        ("the encoded password", &STANDARD.encode(format!("ann:{PASSWORD}"))),
        ("the private key", key.context("the state has no key")?),
        ("the key of the seats", &seat_key),
    ] {
        ensure!(!written.contains(secret), "the support file has {what}");
    }
    Ok(())
}
