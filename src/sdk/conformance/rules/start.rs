//! The start of a job: one connection, and a registration that carries the request for licenses.

use super::checkout::connect_by_environment;
use super::rule;
use crate::run::Sent;
use crate::server::{JOB_TOKEN, Reply, Server, must};
use crate::{Rule, Run};
use anyhow::{Context, Result, ensure};
use license::{Command, InstanceAction, Sender};
use serde_json::json;

pub(super) const RULES: &[Rule] = &[
    rule("start.together", together, "A job starts with two requests on one connection, and ends with one more."),
    rule("start.queue", queue, "A job joins the queue with its registration, and causes no overage."),
    rule("start.older-server", older_server, "If the server ignores `authorize`, the job sends that request itself."),
    rule("start.lost", lost, "After a lost response, the job continues with a higher number, and is counted once."),
    rule("start.abandoned", abandoned, "A checkout that gives up after a lost response leaves no seat in use."),
    rule("start.forged", forged, "An authorization in a registration must pass the checks of any other response."),
];

fn start_job(run: &mut Run, arguments: &str) -> Result<Sent> {
    connect_by_environment(run, JOB_TOKEN);
    run.sends(&format!("checkout - {arguments}"), "register")
}

fn types(run: &Run) -> Vec<&str> {
    run.seen.iter().filter_map(|request| request["type"].as_str()).collect()
}

fn together(run: &mut Run) -> Result<()> {
    run.set("user", "ann");
    run.set("label", "ci");
    run.set("release_date", "2020-02-29");
    run.lease_seconds = Some(6);
    connect_by_environment(run, JOB_TOKEN);
    let question = run.sends("checkout - 0 SEAT=2", "time")?;
    let connection = question.post.from;
    run.serve(question)?;
    let registration = run.expect("register")?;
    ensure!(registration.post.from == connection, "the registration has a connection of its own");
    let expected = json!({"licenses": [{"tag": "SEAT", "count": 2}], "user": "ann", "label": "ci",
        "release_date": "2020-02-29", "enforce": true});
    let carried = &registration.payload["authorize"];
    for (name, value) in expected.as_object().into_iter().flatten() {
        ensure!(carried[name] == *value, "`{name}` is wrong in {carried}");
    }
    ensure!(carried["wait"] != true, "the job waits, although it has no time");
    ensure!(registration.payload["must_understand"] == json!(["ephemeral"]), "an older server would refuse it");
    run.serve(registration)?;
    run.ends("ok")?;
    ensure!(types(run) == ["time", "register"], "the start takes the requests {:?}", types(run));
    ensure!(run.server.in_use("SEAT") == 2, "the server counts {} seats", run.server.in_use("SEAT"));

    let renewal = run.expect("renew-seats")?;
    ensure!(run.serve(renewal)?["type"] == "seats-renewed", "the server rejects the renewal");
    run.ok("checkin")?;
    ensure!(run.saw("authorize").is_err(), "the end takes the requests {:?}", types(run));
    ensure!(run.server.state().instance_count() == 0, "the job is still registered");
    Ok(())
}

fn queue(run: &mut Run) -> Result<()> {
    run.licensed("VIEWER=10")?;
    run.switch(1);
    let registration = start_job(run, "600000 VIEWER=1")?;
    run.serve(registration)?;
    let poll = run.expect("renew-seats")?;
    ensure!(poll.payload["wait"] == true, "the job does not wait");
    ensure!(run.server.in_use("VIEWER") == 10, "the job has caused overage");
    let holder = run.server.state().instances(None).find(|known| !known.ephemeral).context("no holder")?.id;
    let action = InstanceAction::Deregister;
    must(
        &run.server.memory,
        Command::Numbered { instance: holder, number: 2, digest: [0; 32], action, sender: Sender::default() },
    )?;
    run.serve(poll)?;
    run.ends("ok")?;
    run.says("held", "true")
}

fn older_server(run: &mut Run) -> Result<()> {
    let registration = start_job(run, "600000 SEAT=1")?;
    ensure!(registration.payload["authorize"].is_object(), "the registration carries no licenses");
    // A changed response also lacks the field `authorized`, which is outside of the signed payload.
    run.serve_changed(registration, |response| response["ignored"] = json!(["authorize"]))?;
    let request = run.expect("authorize")?;
    ensure!(request.payload["wait"] == true, "the request does not wait");
    run.serve(request)?;
    run.ends("ok")?;
    run.says("held", "true")
}

fn lost(run: &mut Run) -> Result<()> {
    let registration = start_job(run, "600000 SEAT=10")?;
    run.execute(&registration)?;
    drop(registration);
    run.ends("ok")?;
    run.says("held", "true")?;
    ensure!(run.server.state().instance_count() == 1, "the job is registered twice");
    Ok(())
}

fn abandoned(run: &mut Run) -> Result<()> {
    let registration = start_job(run, "0 SEAT=10")?;
    run.execute(&registration)?;
    run.note("a gateway replaces the response with an error that ends the checkout");
    run.reply(registration, &Reply::problem(413, "body-too-large"));
    run.ends("error")?;
    ensure!(run.server.state().instance_count() == 0, "the job is still registered");
    Ok(())
}

/// The server denies 11 seats. Each forgery grants them.
fn forged(run: &mut Run) -> Result<()> {
    let other_signer = Server::new()?.signer;
    let changes = [json!({}), json!({"request": "A".repeat(43)}), json!({"instance": "999"}), json!({"number": 2})];
    for (index, change) in changes.iter().enumerate() {
        run.note(format!("forgery {index}: {change}"));
        let registration = start_job(run, "0 SEAT=11")?;
        let reply = run.execute(&registration)?;
        let mut grant = reply.authorized().context("the registration carries no licenses")?.json();
        grant["status"] = "authorized".into();
        grant["refused"] = json!([]);
        grant["licenses"] =
            json!([{"tag": "SEAT", "name": "SEAT", "count": 11, "status": "in-compliance", "lease_seconds": 60}]);
        for (name, value) in change.as_object().into_iter().flatten() {
            grant[name] = value.clone();
        }
        let signer = if index == 0 { &other_signer } else { &run.server.signer };
        let reply = reply.with_authorized(&signer.sign(&grant)?)?;
        run.reply(registration, &reply);
        run.ends("error not-enough-licenses")?;
    }
    Ok(())
}
