//! Dates, versions and proofs from an honest server.

use super::models::{export, import};
use super::{DAY, HOUR, MINUTE, YEARS, rule};
use crate::vendor::with;
use crate::{Rule, Run};
use anyhow::{Context, Result, ensure};
use pki::ca::fingerprint;
use serde_json::json;

pub(super) const RULES: &[Rule] = &[
    rule("terms.valid-until", valid_until, "A license ends at valid_until, also offline and with a clock set back."),
    rule("terms.contact", contact, "No random delay pushes the next contact beyond valid_until."),
    rule("terms.renewed", renewed, "What a renewal or the grace covers goes on without a new answer."),
    rule("terms.stop", stop, "grace_until shortens the grace period of a term, but never lengthens it."),
    rule("terms.own-grace", own_grace, "Each term counts until its own grace period ends."),
    rule("terms.borrowed", borrowed, "A license that is borrowed into the grace period works offline until its date."),
    rule("terms.release-date", release_date, "A policy can require a release date for its maintenance check."),
    rule("terms.version", version, "Each authorization tells the version, and a new one is told at once."),
    rule("proofs.root", root, "An agent needs a root, and a license a proof, unless the root is \"any\"."),
    rule("proofs.expired", expired, "Without require_proof, an expired proof counts, and still sets the limits."),
    rule("proofs.required", required, "With require_proof it does not. The setting is not stored, and needs a root."),
    rule("proofs.file", file, "A proof also comes in a file."),
    rule("proofs.give-back", give_back, "A license with a hard limit is not used after a request that gives it back."),
];

fn valid_until(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    ensure!(run.value("license BASE paidUntil")?.is_empty(), "a perpetual license has an end");
    run.grant_proven(&json!({"paid_until": run.day(2), "valid_until": run.day(5)}))?;
    run.shows_day("paidUntil", 2)?;
    run.shows_day("validUntil", 5)?;
    run.pass(DAY)?;
    run.settle()?;
    run.kill();
    run.shift([-YEARS, 0, 1])?;
    run.says("count BASE", "1")?;
    run.pass_until(run.day(5) - 2 * MINUTE)?;
    run.says("count BASE", "1")?;
    run.says("may-restrict", "false")?;
    run.pass(4 * MINUTE)?;
    run.shows_ended("Expired")?;
    run.settle()?;
    run.shows(1, "In Compliance")
}

fn contact(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    let (sent, end) = (run.sends("request BASE=1", "authorize")?, run.day(5));
    run.serve_changed(sent, |answer| {
        answer["next_contact"] = (end - 1_000).into();
        answer["licenses"][0]["valid_until"] = end.into();
    })?;
    run.ends("ok")?;
    run.pass_until(end - MINUTE)?;
    run.settle()?;
    // The time of the agent is behind by the time that the answer took.
    ensure!(!run.seen.is_empty() || run.due()? <= MINUTE + 20_000, "the next contact is after valid_until");
    Ok(())
}

fn renewed(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    let mut sold = run.sold(None, &json!({"grace_days": 3}));
    sold["terms"] = [(10, -9, 2), (10, 2, 4), (4, 4, 20), (10, 40, 50)]
        .map(|(quantity, start, end)| json!({"quantity": quantity, "start": run.day(start), "end": run.day(end)}))
        .into();
    run.grant(&json!({"count": 10}), run.proof(&sold)?)?;
    run.shows_day("paidUntil", 20)?;
    for (day, count, status) in [(2, 10, "In Compliance"), (6, 10, "Out of Compliance"), (7, 4, "In Compliance")] {
        run.pass_until(run.day(day) + HOUR)?;
        run.shows(count, status)?;
    }
    Ok(())
}

fn stop(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    for (grace_until, stop) in [(2, 2), (32, 32), (1, 2), (150, 92)] {
        run.grant(&json!({}), run.proof_of(&[run.term(10, 2, grace_until)], &json!({}))?)?;
        run.shows_day("paidUntil", 2)?;
        run.shows_day("validUntil", stop).with_context(|| format!("grace_until is day {grace_until}"))?;
    }
    let perpetual = with(run.term(10, -1, -1), &json!({"end": null}));
    run.grant(&json!({}), run.proof_of(&[perpetual], &json!({}))?)?;
    run.shows(1, "In Compliance").context("grace_until ends a perpetual term")?;

    for (stop, restricts) in [(-5, "true"), (5, "false")] {
        let terms = [run.term(10, -9, stop), run.term(10, -2, -2)];
        run.grant(&json!({}), run.proof_of(&terms, &json!({"over_use": "allow"}))?)?;
        run.shows(1, "Out of Compliance")?;
        run.says("may-restrict", restricts)?;
    }

    run.grant(&json!({}), run.proof_of(&[run.term(10, 2, 2)], &json!({}))?)?;
    run.pass_until(run.day(2) - 2 * MINUTE)?;
    run.shows(1, "In Compliance")?;
    run.pass(4 * MINUTE)?;
    run.shows_ended("Expired")
}

fn own_grace(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    let terms = [run.term(5, 2, 2), run.term(3, 4, 20), run.term(2, 6, 6)];
    run.grant(&json!({"count": 10}), run.proof_of(&terms, &json!({}))?)?;
    run.shows_day("paidUntil", 6)?;
    run.shows_day("validUntil", 20)?;
    for (day, count, status) in [
        (1, 10, "In Compliance"),
        (2, 5, "In Compliance"),
        (4, 5, "Out of Compliance"),
        (6, 3, "Out of Compliance"),
        (20, 0, "Expired"),
    ] {
        run.pass_until(run.day(day) + HOUR)?;
        run.shows(count, status)?;
    }
    Ok(())
}

fn borrowed(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    run.set("require_proof", "true");
    let sent = run.sends("borrow 5 BASE=1", "authorize")?;
    let response = run.execute(&sent)?.json();
    let claims = json!({"paid_until": run.day(2), "borrowed_until": run.day(5), "valid_until": run.day(32)});
    run.reply(sent, &run.claim(response, &claims, run.proof_of(&[run.term(10, 2, 32)], &json!({}))?)?);
    run.ends("ok")?;
    run.kill();
    run.pass_until(run.day(5) - 2 * MINUTE)?;
    run.says("count BASE", "1")?;
    run.says("may-restrict", "false")?;
    run.pass(4 * MINUTE)?;
    run.says("count BASE", "0")
}

fn release_date(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    for (maintenance_until, attribute, count, status) in [
        (None, "required", 1, "In Compliance"),
        (Some("2026-02-03"), "optional", 1, "In Compliance"),
        (Some("2026-02-03"), "required", 0, "Version Not Allowed"),
    ] {
        let policy = json!({"maintenance_until": maintenance_until, "attributes": {"licraft.release-date": attribute}});
        run.grant_sold(&json!({}), None, &policy)?;
        run.shows(count, status)?;
    }
    run.set("release_date", "2026-02-03");
    run.shows(1, "In Compliance")
}

fn version(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    ensure!(run.saw("authorize")?["software_version"] == "1.0", "authorize has no software_version");
    let tells = |run: &mut Run, name: &str, value: &str| {
        run.settle()?;
        ensure!(run.seen.iter().any(|request| request[name] == value), "no request had the {name} {value}");
        run.says("count BASE", "1")
    };
    for (name, value) in [("software_version", "2.0"), ("release_date", "2026-02-03")] {
        run.set(name, value);
        tells(run, name, value)?;
        run.pass(31 * DAY)?;
        tells(run, name, value)?;
    }
    Ok(())
}

fn root(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    run.set("root", "");
    ensure!(run.ok("state").is_err(), "the agent opens without a root");
    run.set("root", "any");
    run.says("attribute BASE edition", "pro")?;
    run.grant(&json!({}), None)?;
    run.shows(1, "In Compliance")?;

    run.set("root", &fingerprint(run.server.root.cert_der()));
    run.shows_ended("Not Proven")?;
    ensure!(run.due()? == 0, "the agent does not ask for the missing proof");
    run.withholds_proofs = true;
    run.settle()?;
    run.shows_ended("Not Proven")?;
    run.withholds_proofs = false;
    run.pass(2 * HOUR)?;
    run.settle()?;
    ensure!(!run.seen.is_empty(), "the agent does not ask again after an hour");
    run.shows(1, "In Compliance")?;
    run.says("state", "authorized")
}

fn expired(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    run.grant_sold(&json!({"count": 20}), Some(200), &json!({"grace_days": 0}))?;
    run.pass_until(run.day(181))?;
    run.shows(10, "In Compliance")?;
    run.says("attribute BASE edition", "basic")?;
    run.pass_until(run.day(201))?;
    run.shows_ended("Expired")
}

fn required(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    run.set("require_proof", "true");
    run.grant_sold(&json!({}), None, &json!({}))?;
    run.shows(1, "In Compliance")?;
    run.pass_until(run.day(181))?;
    run.shows_ended("Not Proven")?;
    run.set("require_proof", "");
    run.shows(1, "In Compliance")?;
    run.set("require_proof", "true");
    run.set("root", "any");
    ensure!(run.ok("state").is_err(), "the agent opens with require_proof for any vendor");
    Ok(())
}

fn file(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    run.set("require_proof", "true");
    let (answer, mut sold) = (export(run, "borrow 5 BASE=1")?.json(), run.sold(None, &json!({})));
    let claims = json!({"borrowed_until": run.day(5)});
    let genuine = run.claim(answer.clone(), &claims, run.proof(&sold)?)?;
    sold["tag"] = "EXTRA".into();
    import(run, &run.claim(answer, &claims, run.proof(&sold)?)?, "error")?;
    import(run, &genuine, "ok")?;
    run.kill();
    run.shows(1, "In Compliance")?;
    run.says("attribute BASE edition", "basic")
}

fn give_back(run: &mut Run) -> Result<()> {
    run.knows_proofs()?;
    for (command, kind, left) in
        [("request BASE=2", "authorize", "1"), ("request", "authorize", "0"), ("deregister", "deregister", "0")]
    {
        run.settle()?;
        run.grant_sold(&json!({}), None, &json!({}))?;
        let sent = run.sends(command, kind)?;
        run.crash(sent)?;
        run.says("count BASE", left)?;
    }
    Ok(())
}
