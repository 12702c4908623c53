//! What a user sets in the environment: a default label, and the days for which a checkout borrows.

use super::checkout::{connect_by_environment, with_directory};
use super::rule;
use crate::server::{JOB_TOKEN, TOKEN};
use crate::{Rule, Run};
use anyhow::{Result, ensure};
use client::borrowing::BORROW_VARIABLE;
use client::identity::LABEL_VARIABLE;
use serde_json::Value;

pub(super) const RULES: &[Rule] = &[
    rule("environment.label", label, "LICRAFT_LABEL is the label of a product that sets none."),
    rule("environment.borrow", borrow, "With LICRAFT_BORROW, a checkout borrows once, and then needs no server."),
    rule("environment.unborrowable", unborrowable, "A checkout that cannot borrow says so, and keeps its lease."),
];

/// Runs a checkout from start to end, and returns the label of its request.
fn sent_label(run: &mut Run) -> Result<Value> {
    run.ok(&format!("{} 0 SEAT=1", with_directory(run)))?;
    let request = run.saw("authorize")?;
    run.ok("checkin")?;
    Ok(request["label"].clone())
}

fn label(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    for (variable, setting, expected) in
        [(" bridge ", "", Some("bridge")), ("", "", None), ("bridge", "ci", Some("ci"))]
    {
        run.set_variable(LABEL_VARIABLE, variable);
        run.set("label", setting);
        let sent = sent_label(run)?;
        ensure!(sent.as_str() == expected, "it sends the label {sent}, and not {expected:?}");
    }
    run.set("label", "");
    run.set_variable(LABEL_VARIABLE, &"x".repeat(129));
    ensure!(run.value("state").is_err(), "the agent accepts a label that the server would refuse");
    run.await_printed(&[LABEL_VARIABLE])
}

fn borrow(run: &mut Run) -> Result<()> {
    connect_by_environment(run, TOKEN);
    let checkout = format!("{} 600000 SEAT=1", with_directory(run));
    run.set_variable(BORROW_VARIABLE, "2 weeks");
    run.start(&checkout)?;
    let line = run.finish()?;
    ensure!(line.starts_with("error invalid") && line.contains(BORROW_VARIABLE), "a bad value ends with {line:?}");

    run.set_variable(LABEL_VARIABLE, "bridge");
    run.set_variable(BORROW_VARIABLE, "3");
    run.ok(&checkout)?;
    ensure!(run.seen.iter().any(|request| request["borrow_days"] == 3), "the checkout does not borrow for 3 days");
    run.await_printed(&["SEAT is borrowed until"])?;
    run.ok("checkin")?;

    run.note("neither the variable nor another default label sends a traveller to the server");
    for (days, label) in [("3", "tunnel"), ("", "")] {
        run.set_variable(BORROW_VARIABLE, days);
        run.set_variable(LABEL_VARIABLE, label);
        for command in [checkout.as_str(), "checkin"] {
            run.ok(command)?;
            ensure!(run.seen.is_empty(), "`{command}` needs the server");
        }
    }
    ensure!(run.server.in_use("SEAT") == 1, "the borrowed seat was returned");
    Ok(())
}

fn unborrowable(run: &mut Run) -> Result<()> {
    run.set_variable(BORROW_VARIABLE, "3");
    for (token, checkout, notice) in [
        (TOKEN, with_directory(run), "VIEWER is not borrowed"),
        (JOB_TOKEN, "checkout -".to_owned(), "a job cannot borrow"),
    ] {
        connect_by_environment(run, token);
        run.ok(&format!("{checkout} 600000 VIEWER=1"))?;
        run.await_printed(&[notice])?;
        run.says("held", "true")?;
        run.ok("checkin")?;
        ensure!(run.server.in_use("VIEWER") == 0, "the seat is still in use");
    }
    Ok(())
}
