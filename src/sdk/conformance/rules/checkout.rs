//! The connection string, the default serial number, and the scoped checkout.

use super::rule;
use crate::run::Sent;
use crate::server::{JOB_TOKEN, TOKEN};
use crate::{Rule, Run};
use agent::ConnectionString;
use anyhow::{Result, anyhow, ensure};
use license::Millis;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

pub(super) const RULES: &[Rule] = &[
    rule(
        "checkout.settings",
        settings,
        "A connection string replaces URL, CA and token. The serial number has a default.",
    ),
    rule(
        "checkout.product",
        product,
        "A checkout registers once, renews by itself, regains a lost seat, and releases all.",
    ),
    rule("checkout.job", job, "With a token for jobs, it waits through an outage and leaves nothing behind."),
    rule("checkout.denied", denied, "It fails with the code of the denial, and then holds nothing."),
    rule("checkout.cause", cause, "The status and the error have the cause of a denial."),
    rule("checkout.expired", expired, "If the agent itself ends a license, the cause is expired or suspended."),
    rule("checkout.grace", grace, "It works during the grace period, and tells the user the last day."),
    rule("checkout.no-grace", no_grace, "It does not announce a grace period before a final end."),
    rule(
        "checkout.enforced",
        enforced,
        "It stops after the grace period under every policy, unless that is turned off.",
    ),
    rule("checkout.offline", offline, "It uses a borrowed seat without a server, and does not return it."),
    rule("checkout.wrapped", wrapped, "It uses the seats of its job without a connection string."),
];

/// Removes the settings that have a default or are in the returned connection string.
pub(super) fn connection(run: &mut Run, token: &str) -> String {
    for name in ["url", "ca", "sn", "product_type"] {
        run.set(name, "");
    }
    let ca = agent::message::pins(&[run.tls_ca.cert_der().into()]);
    ConnectionString::new(&run.ports[0].url(), &ca, token, token == JOB_TOKEN).to_string()
}

pub(super) fn connect_by_environment(run: &mut Run, token: &str) {
    let text = connection(run, token);
    run.set_variable(ConnectionString::VARIABLE, &text);
}

/// The product has no connection string, and knows no server.
pub(super) fn disconnect(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    run.set_variable(ConnectionString::VARIABLE, "");
    run.reinstall()
}

/// The start of a command for a checkout with its own directory.
pub(super) fn with_directory(run: &Run) -> String {
    format!("checkout {}", run.path("checkout").display())
}

fn settings(run: &mut Run) -> Result<()> {
    let registered_serial =
        |run: &mut Run| run.ok("register").and_then(|()| Ok(run.saw("register")?["udi"]["sn"].clone()));
    connect_by_environment(run, TOKEN);
    run.reinstall()?;
    let first = registered_serial(run)?;
    run.kill();
    ensure!(registered_serial(run)? == first, "the serial number has changed with a restart");

    run.reinstall()?;
    let text = connection(run, TOKEN);
    run.set_variable(ConnectionString::VARIABLE, "the setting wins");
    run.set("connection", &format!(" \"{}\"\r\n", text.replace('@', "@\r\n ")));
    ensure!(registered_serial(run)? != first, "two installations have one serial number");
    run.set("connection", &text[..text.len() - 1]);
    ensure!(run.value("state").is_err(), "the agent takes a truncated string");
    let shows_token = |line: &String| line.contains("stderr") && line.contains(TOKEN);
    ensure!(!run.last_lines().iter().any(shows_token), "the error shows the token");
    Ok(())
}

fn product(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    let checkout = format!("{} 600000 BASE=1 SEAT=1", with_directory(run));
    run.ok(&checkout)?;
    run.says("held", "true")?;
    run.ok("checkin")?;
    ensure!(run.server.in_use("SEAT") + run.server.in_use("BASE") == 0, "a license is still in use");

    run.ports.swap(0, 1);
    connect_by_environment(run, TOKEN);
    let sent = run.sends(&format!("{} 600000 SEAT=1", with_directory(run)), "authorize")?;
    ensure!(sent.post.to == run.ports[0].address, "it ignores the new address in the connection string");
    run.serve_changed(sent, |response| response["licenses"][0]["lease_seconds"] = 6.into())?;
    run.ends("ok")?;
    run.expect("renew-seats")?;
    lose_seat(run)?;
    run.ok("ensure")?;
    run.says("held", "true")
}

/// Drops all requests until the lease has expired.
fn lose_seat(run: &mut Run) -> Result<()> {
    for _ in 0..300 {
        run.start("held")?;
        let line = loop {
            if let Err(line) = run.next()? {
                break line;
            }
        };
        if line == "ok false" {
            return Ok(());
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    anyhow::bail!("the seat outlasts its lease")
}

fn job(run: &mut Run) -> Result<()> {
    connect_by_environment(run, JOB_TOKEN);
    for checkout in ["checkout -".into(), with_directory(run)] {
        run.ok(&format!("{checkout} 600000 SEAT=1"))?;
        ensure!(run.server.in_use("SEAT") == 1, "the server counts no seat");
        run.ok("checkin")?;
        ensure!(run.server.state().instance_count() == 0, "the job is still registered");
    }
    run.set("timeout_ms", "1000");
    run.start("checkout - 600000 SEAT=1")?;
    run.outage(Duration::from_millis(1_200))?;
    run.ends("ok")?;
    run.says("held", "true")
}

fn denied(run: &mut Run) -> Result<()> {
    run.licensed("SEAT=10")?;
    run.switch(1);
    connect_by_environment(run, TOKEN);
    for (request, code) in [
        ("0 BASE=1 SEAT=1", "not-enough-licenses"),
        ("300 BASE=1 SEAT=1", "not-enough-licenses"),
        ("600000 SEAT=1 UNKNOWN=1", "license-unknown"),
    ] {
        run.fails(&format!("{} {request}", with_directory(run)), code)?;
        ensure!(run.server.in_use("BASE") == 0 && run.server.state().waiters().count() == 0, "it has left something");
    }
    run.withholds_proofs = true;
    run.fails(&format!("{} 600000 BASE=1", with_directory(run)), "not-granted")?;
    connect_by_environment(run, "a-wrong-token");
    run.fails(&format!("{}-2 600000 BASE=1", with_directory(run)), "token-unknown")
}

/// Starts `checkout` for BASE, and returns its request for the license.
pub(super) fn request_of(run: &mut Run, checkout: &str) -> Result<Sent> {
    run.start(&format!("{checkout} 0 BASE=1"))?;
    loop {
        let sent = run.next()?.map_err(|line| anyhow!("expected a request for the license, not {line:?}"))?;
        if sent.payload["type"] == "authorize" {
            return Ok(sent);
        }
        run.serve(sent)?;
    }
}

fn denial_of_base(code: &str, cause: Option<&str>) -> Value {
    let mut denial = json!({"tag": "BASE", "count": 1, "code": code, "detail": "A test."});
    if let Some(cause) = cause {
        denial["cause"] = cause.into();
    }
    json!([denial])
}

fn has_cause(run: &mut Run, query: &str, expected: &str) -> Result<()> {
    let cause = run.value(query)?;
    ensure!(cause == expected, "`{query}` is {cause:?}, and not {expected:?}");
    Ok(())
}

fn cause(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    run.ok("register")?;
    let deny = |run: &mut Run, sent, code, cause| {
        run.serve_changed(sent, |response| {
            response["licenses"] = json!([]);
            response["refused"] = denial_of_base(code, cause);
        })
    };
    for (code, cause, shown) in [
        ("not-enough-licenses", Some("expired"), "expired"),
        ("not-enough-licenses", Some("suspended"), "suspended"),
        ("not-enough-licenses", Some("not-purchased"), "not-purchased"),
        ("not-enough-licenses", Some("busy"), "busy"),
        ("not-enough-licenses", Some("other"), "other"),
        ("not-enough-licenses", Some("of-a-later-release"), "other"),
        ("not-enough-licenses", None, ""),
        ("license-unknown", None, "not-purchased"),
    ] {
        let sent = run.sends("request BASE=1", "authorize")?;
        deny(run, sent, code, cause)?;
        run.ends("ok")?;
        has_cause(run, "cause BASE", shown)?;

        let sent = request_of(run, &with_directory(run))?;
        deny(run, sent, code, cause)?;
        run.ends(&format!("error {code}"))?;
        has_cause(run, "error-cause", shown)?;
    }

    run.note("an older node of the cluster refuses the whole request");
    let sent = run.sends("request BASE=1", "authorize")?;
    run.serve_changed(sent, |response| {
        *response = json!({"type": "refused", "code": "license-unknown", "title": "A test", "detail": "A test.",
            "status": 422, "protocol": 1, "request": response["request"], "time": response["time"]});
    })?;
    run.ends("error license-unknown")?;
    has_cause(run, "error-cause", "not-purchased")?;

    connect_by_environment(run, JOB_TOKEN);
    run.fails("checkout - 0 UNKNOWN=1", "license-unknown")?;
    has_cause(run, "error-cause", "not-purchased")?;
    run.ok("deregister")?;
    run.fails("request BASE=1", "unregistered")?;
    has_cause(run, "error-cause", "")
}

fn expired(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    let final_end = run.proof_of(&[run.term(10, -1, -1)], &json!({"over_use": "allow"}))?;
    for (claims, proof, cause, shown) in [
        (json!({"valid_until": run.day(-1)}), Some(run.server.signer.proofs.clone()), None, "expired"),
        (json!({}), final_end.clone(), None, "expired"),
        (json!({}), final_end.clone(), Some("busy"), "expired"),
        (json!({}), final_end, Some("suspended"), "suspended"),
    ] {
        let sent = request_of(run, &with_directory(run))?;
        let mut response = run.execute(&sent)?.json();
        if cause.is_some() {
            response["refused"] = denial_of_base("not-enough-licenses", cause);
        }
        run.reply(sent, &run.claim(response, &claims, proof)?);
        run.ends(if cause.is_some() { "error not-enough-licenses" } else { "error not-granted" })?;
        has_cause(run, "error-cause", shown)?;
    }
    ensure!(!run.has_printed("It works until"), "it announces a grace period after a final end");
    Ok(())
}

fn no_grace(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    // Overage is not paid for, and lasts as long as the term.
    let overage = (json!({"paid_until": run.day(-1), "valid_until": run.day(5)}), run.term(10, 5, 5));
    let in_grace = (json!({}), run.term(10, -10, 20));
    for (claims, term) in [overage, in_grace] {
        let sent = request_of(run, &with_directory(run))?;
        let response = run.execute(&sent)?.json();
        run.reply(sent, &run.claim(response, &claims, run.proof_of(&[term], &json!({"over_use": "allow"}))?)?);
        run.ends("ok")?;
        run.ok("checkin")?;
    }
    // Standard error keeps its order, so a notice of the first checkout would have arrived by then.
    run.await_printed(&[&Millis(run.day(19)).day()])?;
    ensure!(!run.has_printed(&Millis(run.day(4)).day()), "it announces a grace period while the term runs");
    Ok(())
}

/// Starts a checkout of BASE, whose term ends on day `end` under the default policy. The server sets no date.
fn check_out_sold(run: &mut Run, end: i64) -> Result<Value> {
    connect_by_environment(run, TOKEN);
    let sent = request_of(run, &with_directory(run))?;
    let (request, answer) = (sent.payload.clone(), run.execute(&sent)?.json());
    let proof = run.proof(&run.sold(Some(end), &json!({"over_use": "allow"})))?;
    let reply = run.claim(answer, &json!({}), proof)?;
    run.reply(sent, &reply);
    Ok(request)
}

fn grace(run: &mut Run) -> Result<()> {
    for (end, is_told) in [(5, false), (-80, true)] {
        check_out_sold(run, end)?;
        run.ends("ok")?;
        run.says("held", "true")?;
        run.ok("checkin")?;
        let last_day = Millis(run.day(end + 89)).day();
        let has_told = |run: &Run| run.has_printed(&last_day);
        // Standard error is another pipe, and can be late.
        let deadline = Instant::now() + Duration::from_secs(10);
        while is_told && !has_told(run) && Instant::now() < deadline {
            run.value("state")?;
        }
        ensure!(has_told(run) == is_told, "the term ends on day {end}; is {last_day} on standard error? {}", !is_told);
    }
    Ok(())
}

fn enforced(run: &mut Run) -> Result<()> {
    ensure!(check_out_sold(run, -91)?["enforce"] == true, "the request does not say that it enforces");
    run.ends("error not-granted")?;
    run.set("enforce", "false");
    ensure!(check_out_sold(run, -91)?["enforce"] != true, "the request says that it enforces");
    run.ends("ok")?;
    run.says("held", "true")?;

    run.set("enforce", "");
    run.licensed("BASE=1")?;
    ensure!(run.saw("authorize")?["enforce"] != true, "an agent without a checkout says that it enforces");
    run.grant_sold(&json!({}), Some(-91), &json!({"over_use": "allow"}))?;
    run.shows(1, "Out of Compliance")
}

fn offline(run: &mut Run) -> Result<()> {
    run.register()?;
    run.ok("borrow 3 SEAT=1")?;
    let checkout = format!("checkout {} 600000", run.path("state").display());
    std::fs::create_dir(run.path("other"))?;
    run.set("folder", &run.path("other").display().to_string());
    for (licenses, is_offline) in [("SEAT=1", true), ("BASE=1", false), ("SEAT=1", true)] {
        for command in [&format!("{checkout} {licenses}"), "checkin"] {
            run.ok(command)?;
            ensure!(!is_offline || run.seen.is_empty(), "`{command}` needs the server");
        }
        ensure!(run.server.in_use("SEAT") == 1, "the borrowed seat was returned");
    }
    Ok(())
}

fn wrapped(run: &mut Run) -> Result<()> {
    super::inherit::wrapped(run)?;
    run.set("url", "");
    run.set("ca", "");
    run.ok("checkout - 600000 SEAT=2")?;
    run.says("held", "true")?;
    run.ok("checkin")?;
    run.fails("checkout - 600000 SEAT=3", "invalid")
}
