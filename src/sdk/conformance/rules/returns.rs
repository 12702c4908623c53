//! A checkout borrows its licenses, and returns them.

use super::checkout::{connect_by_environment, with_directory};
use super::rule;
use crate::server::{JOB_TOKEN, TOKEN};
use crate::{Rule, Run};
use anyhow::{Result, ensure};
use client::borrowing::BORROW_VARIABLE;

pub(super) const RULES: &[Rule] = &[
    rule("return.lease", lease, "A checkout borrows, and turns the seat back into a lease without releasing it."),
    rule("return.offline", offline, "Without a server, borrowing and returning fail, and change nothing."),
    rule("return.lost", lost, "After a lost response to a return, the product does not go on offline."),
    rule("return.repeated", repeated, "A return whose request got lost succeeds only when it has happened."),
    rule("return.denied", denied, "A checkout that cannot borrow fails with the code of the denial."),
    rule("return.variable", variable, "LICRAFT_BORROW=0 returns the seat, or is an error."),
    rule("return.shared", shared, "An agent cannot return what another process uses, and says so."),
];

fn is_borrowed(run: &Run) -> bool {
    run.server.state().instances(None).any(|instance| instance.borrowed().next().is_some())
}

fn check_out(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    run.ok(&format!("{} 600000 SEAT=1", with_directory(run)))
}

fn borrow(run: &mut Run) -> Result<()> {
    check_out(run)?;
    run.ok("checkout-borrow 3")?;
    ensure!(is_borrowed(run), "the seat is not borrowed");
    Ok(())
}

/// The checkout must have a lease, which ends with it.
fn has_lease(run: &mut Run) -> Result<()> {
    ensure!(!is_borrowed(run), "the seat is still borrowed");
    ensure!(run.server.in_use("SEAT") == 1, "the server counts no seat");
    run.says("held", "true")?;
    run.ok("checkin")?;
    ensure!(run.server.in_use("SEAT") == 0, "the seat has outlasted its checkout");
    Ok(())
}

fn lease(run: &mut Run) -> Result<()> {
    borrow(run)?;
    run.ok("checkin")?;
    check_out(run)?;
    run.start("checkout-borrow 0")?;
    let line = loop {
        match run.next()? {
            Ok(sent) => _ = run.serve(sent)?,
            Err(line) => break line,
        }
        ensure!(run.server.in_use("SEAT") == 1, "a waiter could have taken the seat");
    };
    ensure!(line == "ok", "the return ends with {line:?}");
    run.ok("checkout-borrow 0")?;
    has_lease(run)
}

fn offline(run: &mut Run) -> Result<()> {
    check_out(run)?;
    for (days, field) in [(3, "borrow_days"), (0, "end_borrowing")] {
        let command = format!("checkout-borrow {days}");
        let line = run.finish_unserved(&command)?;
        ensure!(line.starts_with("error unreachable"), "`{command}` ends with {line:?}");
        ensure!(run.seen.iter().all(|request| request[field].is_null()), "the failed request could take effect");
        run.says("held", "true")?;
        run.ok(&command)?;
    }
    has_lease(run)
}

fn lost(run: &mut Run) -> Result<()> {
    borrow(run)?;
    run.start("checkout-borrow 0")?;
    loop {
        let sent = run.expect("authorize")?;
        if sent.payload["end_borrowing"] == true {
            run.crash(sent)?;
            break;
        }
        run.serve(sent)?;
    }
    let line = run.finish_unserved(&format!("{} 0 SEAT=1", with_directory(run)))?;
    ensure!(line.starts_with("error unreachable"), "the product uses a seat whose lease nobody renews: {line:?}");
    check_out(run)?;
    has_lease(run)
}

fn repeated(run: &mut Run) -> Result<()> {
    run.set("timeout_ms", "2000");
    borrow(run)?;
    run.start("checkout-borrow 0")?;
    let mut is_cut_off = false;
    while let Ok(sent) = run.next()? {
        is_cut_off |= sent.payload["end_borrowing"] == true;
        if !is_cut_off {
            run.serve(sent)?;
        }
    }
    ensure!(is_borrowed(run), "the request has arrived");
    run.ok("checkout-borrow 0")?;
    has_lease(run)
}

fn denied(run: &mut Run) -> Result<()> {
    for token in [TOKEN, JOB_TOKEN] {
        connect_by_environment(run, token);
        run.ok(&format!("{} 600000 VIEWER=1", with_directory(run)))?;
        run.fails("checkout-borrow 3", "not-borrowable")?;
        run.fails("checkout-borrow 366", "invalid")?;
        run.says("held", "true")?;
        run.ok("checkin")?;
    }
    Ok(())
}

fn variable(run: &mut Run) -> Result<()> {
    borrow(run)?;
    run.ok("checkin")?;
    run.set_variable(BORROW_VARIABLE, "0");
    let line = run.finish_unserved(&format!("{} 600000 SEAT=1", with_directory(run)))?;
    ensure!(line.starts_with("error unreachable") && line.contains("SEAT stays borrowed"), "it ends with {line:?}");
    check_out(run)?;
    run.await_printed(&["SEAT is no longer borrowed"])?;
    has_lease(run)
}

fn shared(run: &mut Run) -> Result<()> {
    borrow(run)?;
    run.switch(1);
    run.set("folder", &run.path("checkout").display().to_string());
    run.fails("borrow 0", "invalid")?;
    ensure!(is_borrowed(run), "the other process has lost its seat");
    run.switch(0);
    run.says("held", "true")
}
