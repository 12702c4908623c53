//! Seats, borrowing, files and usage reports.

use super::{DAY, HOUR, MINUTE, YEARS, rule};
use crate::Rule;
use crate::run::Run;
use crate::server::{LEASE, Reply, TOKEN, restored};
use agent::message::SignedAnswer;
use agent::renewal::SeatKey;
use anyhow::Context;
use anyhow::{Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use pki::jws::Jws;
use serde_json::{Value, json};

pub(super) const RULES: &[Rule] = &[
    rule("seats.lease", seats_lease, "A lease counts from when the request or the renewal was sent."),
    rule("seats.clock", seats_clock, "The wall clock does not change a lease."),
    rule("seats.reboot", seats_reboot, "A reboot ends a seat, and the use of its key."),
    rule("seats.counter", seats_counter, "Each attempt of a renewal has a higher counter, and comes soon."),
    rule("seats.forged", seats_forged, "The MAC, the typ and the request of a renewal are checked."),
    rule("seats.give-back", seats_give_back, "A product stops using a seat before it gives it back."),
    rule("seats.restore", seats_restore, "After a refused renewal, authorize names the seats that are valid."),
    rule("seats.retry", seats_retry, "Each attempt has its own lease, and names the seats that are still valid."),
    rule("seats.shortest", seats_shortest, "The shortest lease sets the pace, and each seat has its own."),
    rule("seats.key", seats_key, "The key ends with the next numbered request."),
    rule("seats.outage", seats_outage, "With seats, no pause is longer than a sixth of the lease."),
    rule("seats.wrong-token", seats_wrong_token, "After a refused registration, the seats are taken again."),
    rule("seats.freed", seats_freed, "A repeat does not bring back a seat that was freed."),
    rule("borrow.date", borrow_date, "A borrowed license needs no network until its date, and then ends."),
    rule("borrow.clock", borrow_clock, "A clock that is set back does not make it longer."),
    rule("borrow.lost", borrow_lost, "Without the answer, other licenses last only for borrow_days."),
    rule("borrow.give-back", borrow_give_back, "The product stops using it first, also for another user or label."),
    rule("borrow.long", borrow_long, "It lasts beyond expires, and the time is stored every 30 minutes."),
    rule("files.life", files_life, "Files work without a network, with a clock that is ten years behind."),
    rule("files.refused", files_refused, "An older or forged answer is refused."),
    rule("files.lease", files_lease, "An answer by file starts no lease."),
    rule("files.report", files_report, "Both answers to a report are accepted."),
    rule("files.registration", files_registration, "An answer is refused after another registration."),
    rule("reports.keep", reports_keep, "A record is on disk, and repeated unchanged until it is acknowledged."),
    rule("reports.identity", reports_identity, "The udi stays while there are records."),
    rule("reports.size", reports_size, "A report has the oldest records that fit."),
    rule("reports.due", reports_due, "A report is due after 12 hours with records, and a day before next_report."),
    rule("reports.account", reports_account, "The first report pins the account."),
    rule("reports.failure", reports_failure, "After a failure, the next report is due in an hour."),
];

/// Takes a seat, and lets a third of its lease pass. Returns its key.
fn seated(run: &mut Run) -> Result<String> {
    run.register()?;
    let sent = run.sends("request SEAT=1", "authorize")?;
    let key = run.serve(sent)?["seat_key"].as_str().context("`can` does not have \"seats\"")?.to_owned();
    run.ends("ok")?;
    ensure!((1..=LEASE / 3).contains(&run.due()?), "the renewal is due after a third of the lease");
    run.pass(LEASE / 3 + 1_000)?;
    Ok(key)
}

/// The server carries the request out, but the agent only gets an unsigned error.
fn unconfirmed(run: &mut Run, command: &str, kind: &str) -> Result<()> {
    let sent = run.sends(command, kind)?;
    run.execute(&sent)?;
    run.reply(sent, &Reply::problem(408, "body-timeout"));
    run.ends("error")
}

/// The product has the license for this long, give or take two minutes.
fn lasts(run: &mut Run, tag: &str, ms: u64) -> Result<()> {
    run.pass(ms - 2 * MINUTE)?;
    run.says(&format!("count {tag}"), "1")?;
    run.pass(4 * MINUTE)?;
    run.says(&format!("count {tag}"), "0")
}

pub(super) fn export(run: &mut Run, command: &str) -> Result<Reply> {
    let file = run.path("request");
    run.ok(&format!("export {} {command}", file.display()))?;
    ensure!(run.seen.is_empty(), "a request went over the network");
    let request = std::fs::read(&file).context("reading the exported file")?;
    std::fs::remove_file(file)?;
    run.server.answer_file(&request)
}

pub(super) fn import(run: &mut Run, answer: &Reply, result: &str) -> Result<()> {
    std::fs::write(run.path("answer"), &answer.body)?;
    run.start(&format!("import {}", run.path("answer").display()))?;
    run.ends(result)
}

/// Central counts all records of this report.
fn acknowledge(run: &mut Run, sent: crate::run::Sent) -> Result<()> {
    let all =
        sent.payload["records"].as_array().into_iter().flatten().map(|record| record["sequence"].clone()).collect();
    run.serve_changed(sent, |answer| answer["acknowledged"] = all)
}

/// The records of the next report.
fn records(run: &mut Run) -> Result<Vec<Value>> {
    run.ok("report")?;
    Ok(run.saw("report")?["records"].as_array().cloned().unwrap_or_default())
}

fn seats_lease(run: &mut Run) -> Result<()> {
    run.register()?;
    for (command, kind) in [("request SEAT=1", "authorize"), ("maintain", "renew-seats")] {
        let sent = run.sends(command, kind)?;
        run.pass(LEASE / 4)?;
        run.serve(sent)?;
        run.ends("ok")?;
        lasts(run, "SEAT", LEASE * 3 / 4)?;
        run.ok("request SEAT=1")?;
        ensure!(run.saw("authorize")?["seats"][0].is_null(), "`seats` names a seat that has ended");
        run.pass(LEASE / 3 + 1_000)?;
    }
    Ok(())
}

fn seats_clock(run: &mut Run) -> Result<()> {
    run.licensed("SEAT=1")?;
    run.shift([DAY.cast_signed(), 0, 0])?;
    run.says("count SEAT", "1")?;
    run.shift([-(2 * DAY).cast_signed(), LEASE.cast_signed(), 0])?;
    run.says("count SEAT", "0")
}

fn seats_reboot(run: &mut Run) -> Result<()> {
    let key = seated(run)?;
    run.kill();
    ensure!(
        run.files()?.iter().all(|(_, bytes)| !String::from_utf8_lossy(bytes).contains(&key)),
        "the seat key is stored outside the signed answer"
    );
    run.shift([0, 0, 1])?;
    run.says("count SEAT", "0")?;
    run.settle()?;
    run.saw("authorize")?;
    run.both_have("SEAT", 1)
}

fn seats_counter(run: &mut Run) -> Result<()> {
    seated(run)?;
    let sent = run.sends("maintain", "renew-seats")?;
    ensure!(sent.payload["counter"] == 1, "the first counter is 1");
    run.execute(&sent)?;
    run.reply(sent, &Reply::problem(503, "standby"));
    let sent = match run.next()? {
        Ok(sent) => sent,
        Err(_) => {
            run.pass(LEASE / 12)?;
            run.sends("maintain", "renew-seats")?
        }
    };
    ensure!(run.serve(sent)?["type"] == "seats-renewed", "expected renew-seats with a higher counter");
    run.ends("ok")?;
    lasts(run, "SEAT", LEASE)?;
    Ok(())
}

fn seats_forged(run: &mut Run) -> Result<()> {
    for wrong in ["MAC", "typ", "request"] {
        let key = SeatKey::read(&seated(run)?).context("no key")?;
        let sent = run.sends("maintain", "renew-seats")?;
        let mut jws: Jws = serde_json::from_slice(&run.execute(&sent)?.body)?;
        match wrong {
            "typ" => jws.protected = serde_json::from_slice::<Jws>(&sent.post.body)?.protected,
            "request" => {
                jws = serde_json::from_slice(&key.answer(sent.header.kid.as_deref().unwrap_or_default(), b"another"))?
            }
            _ => {}
        }
        let key = if wrong == "MAC" { [0; 32] } else { key.0 };
        jws.signature = B64.encode(pki::hmac_sha256(&key, format!("{}.{}", jws.protected, jws.payload).as_bytes()));
        run.reply(sent, &Reply { status: 200, body: serde_json::to_vec(&jws)? });
        run.finish()?;
        if run.seen.len() == 1 {
            run.pass(LEASE * 3 / 4)?;
            run.says("count SEAT", "0").with_context(|| format!("a wrong {wrong} was accepted"))?;
        }
    }
    Ok(())
}

fn seats_give_back(run: &mut Run) -> Result<()> {
    run.register()?;
    for (command, kind, left) in [
        ("request SEAT=1", "authorize", "1"),
        (&format!("register {TOKEN}"), "register", "0"),
        ("deregister", "deregister", "0"),
    ] {
        run.licensed("SEAT=2")?;
        run.both_have("SEAT", 2)?;
        unconfirmed(run, command, kind)?;
        run.says("count SEAT", left)?;
    }
    run.licensed("SEAT=2")?;
    let sent = run.sends("request", "authorize")?;
    run.crash(sent)?;
    run.says("count SEAT", "0")
}

fn seats_restore(run: &mut Run) -> Result<()> {
    let backup = run.server.state();
    seated(run)?;
    run.server.continue_from(restored(&backup, run.server.memory.now()).into());
    run.settle()?;
    run.both_have("SEAT", 1)
}

fn borrow_date(run: &mut Run) -> Result<()> {
    run.register()?;
    run.ok("borrow 30 SEAT=1")?;
    ensure!(
        run.saw("authorize")?["must_understand"].to_string().contains("\"borrow\""),
        "must_understand does not have \"borrow\""
    );
    run.kill();
    run.shift([0, 0, 1])?;
    lasts(run, "SEAT", 7 * DAY)?;
    run.settle()?;
    run.both_have("SEAT", 1)
}

fn borrow_clock(run: &mut Run) -> Result<()> {
    run.register()?;
    run.ok("borrow 5 BASE=1")?;
    run.pass(DAY)?;
    run.settle()?;
    run.shift([-YEARS, 0, 0])?;
    run.pass(DAY)?;
    run.settle()?;
    run.kill();
    run.shift([-YEARS, 0, 1])?;
    run.says("count BASE", "1")?;
    lasts(run, "BASE", 3 * DAY)?;
    Ok(())
}

fn borrow_lost(run: &mut Run) -> Result<()> {
    run.licensed("BASE=1")?;
    let _lost = run.sends("borrow 30 BASE=1", "authorize")?;
    run.kill();
    let sent = run.sends("borrow 2 BASE=1", "authorize")?;
    run.crash(sent)?;
    lasts(run, "BASE", 2 * DAY)?;
    Ok(())
}

fn borrow_give_back(run: &mut Run) -> Result<()> {
    run.register()?;
    for (name, command, kind) in [
        ("", "request", "authorize"),
        ("user", "request BASE=1", "authorize"),
        ("label", "request BASE=1", "authorize"),
        ("", "deregister", "deregister"),
    ] {
        run.ok("borrow 5 BASE=1")?;
        if !name.is_empty() {
            run.set(name, "other");
        }
        let sent = run.sends(command, kind)?;
        run.crash(sent)?;
        run.says("count BASE", "0")?;
    }
    Ok(())
}

fn files_life(run: &mut Run) -> Result<()> {
    run.reinstall()?;
    run.shift([-YEARS, 0, 0])?;
    let answer = export(run, &format!("register {TOKEN}"))?;
    run.pass(2 * DAY)?;
    run.kill();
    import(run, &answer, "ok")?;
    let answer = export(run, "borrow 5 SEAT=1")?;
    run.pass(2 * DAY)?;
    import(run, &answer, "ok")?;
    lasts(run, "SEAT", 3 * DAY)?;
    run.note("this request waits for two days, and the time of the agent fits");
    let mut answer = export(run, "borrow 5 SEAT=1")?.json();
    run.pass(2 * DAY)?;
    answer["time"] = (run.server.memory.now().0 - HOUR).into();
    import(run, &run.server.signer.sign(&answer)?, "ok")?;
    lasts(run, "SEAT", 3 * DAY)?;
    let answer = export(run, "deregister")?;
    import(run, &answer, "ok")?;
    run.says("state", "unregistered")
}

fn files_refused(run: &mut Run) -> Result<()> {
    run.register()?;
    let old = export(run, "borrow 5 BASE=2")?;
    let new = export(run, "borrow 0 BASE=1")?;
    import(run, &old, "error")?;
    let mut forged: SignedAnswer = serde_json::from_slice(&new.body)?;
    forged.jws.signature = serde_json::from_slice::<SignedAnswer>(&old.body)?.jws.signature;
    import(run, &Reply { status: 200, body: serde_json::to_vec(&forged)? }, "error")?;
    import(run, &new, "ok")?;
    export(run, "borrow 0")?;
    import(run, &new, "error")?;
    run.both_have("BASE", 0)
}

fn files_lease(run: &mut Run) -> Result<()> {
    run.register()?;
    let mut answer = export(run, "borrow 5 SEAT=1")?.json();
    answer["licenses"] =
        json!([{"tag": "SEAT", "name": "SEAT", "count": 1, "status": "in-compliance", "lease_seconds": 600}]);
    import(run, &run.server.signer.sign(&answer)?, "ok")?;
    run.says("count SEAT", "0")
}

fn files_report(run: &mut Run) -> Result<()> {
    run.ok("measure TRAFFIC=5")?;
    let first = export(run, &format!("report {TOKEN}"))?;
    import(run, &first, "ok")?;
    let mut second = first.json();
    second["acknowledged"] = json!([1]);
    import(run, &run.server.signer.sign(&second)?, "ok")?;
    ensure!(records(run)?.is_empty(), "the acknowledged record was sent again");
    Ok(())
}

fn reports_keep(run: &mut Run) -> Result<()> {
    run.ok("measure TRAFFIC=5")?;
    run.ok("measure TRAFFIC=7")?;
    run.start("measure BAD\u{1}TAG=1")?;
    run.ends("error").context("a record that the server refuses blocks all later ones")?;
    run.kill();
    run.ok(&format!("report {TOKEN}"))?;
    run.saw("time")?;
    let first = run.saw("report")?["records"].take();
    ensure!(first[0]["sequence"] == 1 && first[0]["amount"] == 5 && first[1]["amount"] == 7, "the records are {first}");
    run.pass(HOUR)?;
    let sent = run.sends("report", "report")?;
    ensure!(sent.payload["records"] == first, "the records have changed");
    run.serve_changed(sent, |answer| answer["acknowledged"] = json!([first[1]["sequence"]]))?;
    run.ends("ok")?;
    run.kill();
    run.ok("measure TRAFFIC=9")?;
    let later = records(run)?;
    ensure!(later.len() == 2 && later[0] == first[0], "only the acknowledged record is deleted");
    ensure!(later[1]["sequence"].as_u64() > first[1]["sequence"].as_u64(), "a sequence number was used again");
    Ok(())
}

fn reports_identity(run: &mut Run) -> Result<()> {
    run.ok("measure TRAFFIC=5")?;
    run.ok(&format!("report {TOKEN}"))?;
    run.set("sn", "SN2");
    // The agent may also refuse to start.
    if let Ok(sent) = run.sends(&format!("report {TOKEN}"), "report") {
        ensure!(sent.payload["udi"]["sn"] == "SN1", "the records came with another udi");
    }
    Ok(())
}

fn reports_size(run: &mut Run) -> Result<()> {
    run.register()?;
    for (tag, stored, fit) in [("T".repeat(128), 250, 100..=249), ("T".into(), 501, 250..=500)] {
        for _ in 0..stored {
            run.ok(&format!("measure {tag}=1"))?;
        }
        let sent = run.sends("report", "report")?;
        let records = sent.payload["records"].as_array().cloned().unwrap_or_default();
        ensure!(fit.contains(&records.len()), "{} of {stored} records were sent", records.len());
        ensure!([1, 251].map(Value::from).contains(&records[0]["sequence"]), "the oldest record is missing");
        acknowledge(run, sent)?;
        while let Ok(sent) = run.next()? {
            acknowledge(run, sent)?;
        }
        run.start("report")?;
        while let Ok(sent) = run.next()? {
            acknowledge(run, sent)?;
        }
    }
    Ok(())
}

fn reports_due(run: &mut Run) -> Result<()> {
    run.ok(&format!("report {TOKEN}"))?;
    for (wait, due) in [(28 * DAY, false), (DAY + HOUR, true), (11 * HOUR, false), (2 * HOUR, true)] {
        run.pass(wait)?;
        run.settle()?;
        ensure!(run.saw("report").is_ok() == due, "a report {}", if due { "is missing" } else { "came too early" });
        if due {
            run.ok("measure TRAFFIC=1")?;
        }
    }
    Ok(())
}

fn seats_retry(run: &mut Run) -> Result<()> {
    run.set("timeout_ms", &(2 * LEASE).to_string());
    run.licensed("SEAT=1")?;
    let sent = run.sends("request SEAT=2", "authorize")?;
    ensure!(sent.payload["seats"] == json!([{"tag": "SEAT", "count": 1}]), "`seats` does not name the seat");
    run.pass(LEASE)?;
    drop(sent);
    let sent = run.expect("authorize")?;
    ensure!(sent.payload["seats"][0].is_null(), "`seats` names a seat that has ended");
    run.serve(sent)?;
    run.ends("ok")?;
    run.both_have("SEAT", 2)
}

fn seats_shortest(run: &mut Run) -> Result<()> {
    run.register()?;
    let sent = run.sends("request BASE=1 SEAT=1", "authorize")?;
    run.serve_changed(sent, |answer| answer["licenses"][0]["lease_seconds"] = (LEASE / 4_000).into())?;
    run.ends("ok")?;
    ensure!(run.due()? <= LEASE / 12, "`due` is too late");
    lasts(run, "BASE", LEASE / 4)?;
    run.says("count SEAT", "1")
}

fn seats_key(run: &mut Run) -> Result<()> {
    seated(run)?;
    run.ok("renew-key")?;
    run.settle()?;
    ensure!(run.saw("renew-seats").is_err(), "the old key was used");
    lasts(run, "SEAT", LEASE)
}

fn seats_outage(run: &mut Run) -> Result<()> {
    run.register()?;
    let sent = run.sends("request SEAT=1", "authorize")?;
    run.serve_changed(sent, |answer| answer["licenses"][0]["lease_seconds"] = 12.into())?;
    run.ends("ok")?;
    unconfirmed(run, "request SEAT=2", "authorize")?;
    ensure!(run.due()? <= 2_000, "the pause is too long for a lease of 12 s");
    Ok(())
}

fn seats_wrong_token(run: &mut Run) -> Result<()> {
    run.licensed("SEAT=1")?;
    run.start("register a-mistyped-token")?;
    run.ends("error token-unknown")?;
    run.pass(MINUTE)?;
    run.settle()?;
    run.both_have("SEAT", 1)
}

fn seats_freed(run: &mut Run) -> Result<()> {
    run.licensed("SEAT=1")?;
    let sent = run.sends("request SEAT=2", "authorize")?;
    run.execute(&sent)?;
    let state = run.server.state();
    let (instance, license) =
        state.instances(None).next().zip(state.license_by_tag(run.server.account, "SEAT")).context("no seat")?;
    crate::server::must(&run.server.memory, license::Command::FreeSeat { instance: instance.id, license: license.id })?;
    drop(sent);
    run.ends("ok")?;
    run.both_have("SEAT", 0)
}

fn borrow_long(run: &mut Run) -> Result<()> {
    run.register()?;
    let (sent, until) = (run.sends("borrow 200 BASE=1", "authorize")?, run.server.memory.now().plus(200 * DAY));
    run.serve_changed(sent, |answer| answer["licenses"][0]["borrowed_until"] = until.0.into())?;
    run.ends("ok")?;
    run.pass(31 * MINUTE)?;
    run.settle()?;
    run.kill();
    run.shift([-YEARS, 0, 1])?;
    run.says("count BASE", "1")?;
    lasts(run, "BASE", 200 * DAY - 31 * MINUTE)
}

fn files_registration(run: &mut Run) -> Result<()> {
    let old = export(run, &format!("register {TOKEN}"))?;
    run.ok(&format!("export {} register another-token", run.path("other").display()))?;
    import(run, &old, "error")?;
    run.says("state", "unregistered")
}

fn reports_account(run: &mut Run) -> Result<()> {
    run.ok("measure TRAFFIC=5")?;
    run.ok(&format!("report {TOKEN}"))?;
    let sent = run.sends("report", "report")?;
    let mut answer = run.execute(&sent)?.json();
    answer["acknowledged"] = json!([1]);
    run.reply(sent, &super::trust::other_account(run)?.sign(&answer)?);
    run.ends("ok")?;
    ensure!(records(run)?.len() == 1, "another account has acknowledged the record");
    Ok(())
}

fn reports_failure(run: &mut Run) -> Result<()> {
    run.ok("measure TRAFFIC=5")?;
    run.ok(&format!("report {TOKEN}"))?;
    run.pass(13 * HOUR)?;
    unconfirmed(run, "maintain", "report")?;
    run.pass(50 * MINUTE)?;
    ensure!(run.due()? > 0, "it is due too early");
    run.pass(11 * MINUTE)?;
    run.settle()?;
    run.saw("report").map(drop)
}
