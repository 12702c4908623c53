//! Licenses that are counted by run. SOLVER is a hard pool of 100, and all checkouts of a rule name the same directory.

use super::checkout::{connect_by_environment, connection, with_directory};
use super::jobs::end_leases;
use super::rule;
use crate::run::Sent;
use crate::server::{JOB_TOKEN, LEASE, TOKEN, entitlement, must};
use crate::{Rule, Run};
use anyhow::{Context, Result, anyhow, ensure};
use license::{Command, Entitlement, OverUse, Policy, SeatRule};
use serde_json::json;

pub(super) const RULES: &[Rule] = &[
    rule("runs.environment", environment, "Of five runs of 40, two work. They leave nothing, and spend no token."),
    rule("runs.job-token", job_token, "The same holds with a token for jobs."),
    rule("runs.settings", settings, "A string in the settings registers the directory, whose runs then need none."),
    rule("runs.at-once", at_once, "While one checkout registers an empty directory, another one starts as a run."),
    rule("runs.no-directory", no_directory, "Runs need no usable directory."),
    rule("runs.killed", killed, "The seats of a killed run return with its lease, and no other run takes them over."),
    rule("runs.nested", nested, "A nested checkout uses the seats of its run, and requests only what is missing."),
    rule("runs.queue", queue, "A run waits in the queue for another run of its directory."),
    rule("runs.reservation", reservation, "Each run has its own label, and gets only the seats reserved for it."),
    rule("runs.substitute", substitute, "A substitute covers the runs that exceed the pool, up to its quantity."),
    rule("runs.without-lease", without_lease, "Runs share a license without a lease, and release it with the last."),
    rule("runs.borrow", borrow, "One run at a time uses borrowed seats, and leaves nothing after their return."),
    rule("runs.unborrowable", unborrowable, "A run that may not borrow keeps its seats, and still leaves nothing."),
    rule("runs.failover", failover, "A run whose registration a failover has interrupted is counted once."),
    rule("runs.outage", outage, "A run that the server has removed in an outage comes back with its product's key."),
    rule("runs.change", change, "Checkouts follow the vendor who turns the counting by run on, and off again."),
    rule("runs.removed", removed, "The runs of a removed product need a token."),
    rule("runs.older-server", older_server, "With a server that knows no runs, checkouts share their directory."),
];

const DENIED: &str = "not-enough-licenses";

pub(super) fn by_run() -> Policy {
    Policy {
        over_use: OverUse::Refuse,
        lease_seconds: LEASE / 1_000,
        borrow_days: Some(7),
        counts_runs: true,
        ..Policy::default()
    }
}

fn by_instance() -> Policy {
    Policy { counts_runs: false, ..by_run() }
}

pub(super) fn sell(run: &mut Run, policy: Policy) -> Result<()> {
    run.note(format!("SOLVER is counted by {}", policy.counting()));
    run.server.sell(vec![entitlement("SOLVER", 100, policy)])
}

fn connect_by_settings(run: &mut Run) {
    let text = connection(run, TOKEN);
    run.set("connection", &text);
}

/// The command for a checkout that does not wait.
fn checkout(run: &Run, licenses: &str) -> String {
    format!("{} 0 {licenses}", with_directory(run))
}

fn check_out(run: &mut Run, process: usize, licenses: &str) -> Result<()> {
    run.switch(process);
    run.ok(&checkout(run, licenses))
}

fn is_denied(run: &mut Run, process: usize, licenses: &str) -> Result<()> {
    run.switch(process);
    run.fails(&checkout(run, licenses), DENIED)
}

/// Ends the checkouts of these processes, which must still have their licenses.
fn check_in(run: &mut Run, processes: &[usize]) -> Result<()> {
    for process in processes {
        run.switch(*process);
        run.says("held", "true")?;
        run.ok("checkin")?;
    }
    Ok(())
}

fn server_counts(run: &Run, tag: &str, count: u64) -> Result<()> {
    let in_use = run.server.in_use(tag);
    ensure!(in_use == count, "the server counts {in_use} of {tag}, not {count}");
    Ok(())
}

/// Nothing is left of the runs. Only this many products are registered, and only they have spent a use of a token.
fn leaves_products(run: &Run, products: u64) -> Result<()> {
    server_counts(run, "SOLVER", 0)?;
    let state = run.server.state();
    ensure!(state.instance_count() == products, "{} instances are left, not {products}", state.instance_count());
    let tokens = [TOKEN, JOB_TOKEN].into_iter().filter_map(|token| state.token_by_hash(&product::token_hash(token)));
    let uses: u64 = tokens.map(|token| token.uses).sum();
    ensure!(uses == products, "the tokens have {uses} uses, not {products}");
    Ok(())
}

/// Starts five runs of 40 in `directory`, and ends them. The denied ones share a process, because a start is slow.
fn five_runs(run: &mut Run, directory: &str) -> Result<()> {
    let command = format!("checkout {} 0 SOLVER=40", run.path(directory).display());
    for (process, in_use) in [(0, 40), (1, 80)] {
        run.switch(process);
        run.ok(&command)?;
        server_counts(run, "SOLVER", in_use)?;
    }
    run.switch(2);
    for _ in 0..3 {
        run.fails(&command, DENIED).context("the runs together believe in more than the pool has")?;
        server_counts(run, "SOLVER", 80)?;
    }
    check_in(run, &[0])?;
    server_counts(run, "SOLVER", 40)?;
    check_in(run, &[1])
}

fn environment(run: &mut Run) -> Result<()> {
    sell(run, by_run())?;
    connect_by_environment(run, TOKEN);
    five_runs(run, "checkout")?;
    ensure!(!run.path("checkout").exists(), "the runs have made a directory");
    leaves_products(run, 0)
}

fn job_token(run: &mut Run) -> Result<()> {
    sell(run, by_run())?;
    connect_by_environment(run, JOB_TOKEN);
    five_runs(run, "checkout")?;
    leaves_products(run, 0)
}

/// Runs the first checkout of a product that passes its connection string.
fn register_directory(run: &mut Run) -> Result<()> {
    sell(run, by_run())?;
    connect_by_settings(run);
    check_out(run, 0, "SOLVER=40")?;
    server_counts(run, "SOLVER", 40)?;
    check_in(run, &[0])?;
    leaves_products(run, 1)
}

fn settings(run: &mut Run) -> Result<()> {
    register_directory(run)?;
    run.set("connection", "");
    five_runs(run, "checkout")?;
    leaves_products(run, 1)
}

/// Starts a checkout, and returns its registration. It stops the process, whose retries would count as those of another.
fn hold_registration(run: &mut Run, process: usize, directory: &str) -> Result<Sent> {
    run.switch(process);
    let registration =
        run.sends(&format!("checkout {} 600000 SOLVER=40", run.path(directory).display()), "register")?;
    run.suspend(true)?;
    Ok(registration)
}

/// Lets the process go on, until its checkout has succeeded.
fn serve_held(run: &mut Run, process: usize, registration: Sent) -> Result<()> {
    run.switch(process);
    run.serve(registration)?;
    run.suspend(false)?;
    run.ends("ok")
}

/// The registrations of processes 0 and 1, which start in the same empty directory.
fn start_at_once(run: &mut Run, directory: &str) -> Result<(Sent, Sent)> {
    let first = hold_registration(run, 0, directory)?;
    ensure!(first.payload["ephemeral"] != true, "the first checkout does not register its directory");
    let second = hold_registration(run, 1, directory)?;
    ensure!(second.payload["ephemeral"] == true, "the second checkout has queued in the directory");
    Ok((first, second))
}

fn at_once(run: &mut Run) -> Result<()> {
    sell(run, by_run())?;
    connect_by_settings(run);
    // The first checkout must not give up on the server while a slow driver starts.
    run.switch(1);
    run.says("state", "unregistered")?;

    let (first, second) = start_at_once(run, "checkout")?;
    serve_held(run, 1, second)?;
    server_counts(run, "SOLVER", 40)?;
    serve_held(run, 0, first)?;
    server_counts(run, "SOLVER", 80)?;
    check_in(run, &[0, 1])?;
    leaves_products(run, 1)?;

    sell(run, by_instance())?;
    let (first, second) = start_at_once(run, "other")?;
    serve_held(run, 0, first)?;
    serve_held(run, 1, second)?;
    server_counts(run, "SOLVER", 40).context("the checkouts do not share their seats")?;
    check_in(run, &[0, 1])?;
    leaves_products(run, 2)
}

fn no_directory(run: &mut Run) -> Result<()> {
    sell(run, by_run())?;
    connect_by_settings(run);
    // Permissions do not stop root, but nobody can make a directory below a file.
    std::fs::write(run.path("file"), "")?;
    five_runs(run, "file/checkout")?;
    leaves_products(run, 0)
}

fn killed(run: &mut Run) -> Result<()> {
    sell(run, by_run())?;
    connect_by_environment(run, TOKEN);
    check_out(run, 0, "SOLVER=60")?;
    run.kill();
    is_denied(run, 0, "SOLVER=60")?;
    end_leases(run)?;
    leaves_products(run, 0)?;
    check_out(run, 0, "SOLVER=100")
}

fn nested(run: &mut Run) -> Result<()> {
    sell(run, by_run())?;
    connect_by_environment(run, TOKEN);
    check_out(run, 0, "SOLVER=60")?;
    run.ok("nested SOLVER=60")?;
    ensure!(run.seen.is_empty(), "the nested checkout has sent a request");
    run.ok("nested SOLVER=100")?;
    let requested = run.saw("register")?["authorize"]["licenses"].take();
    ensure!(requested == json!([{"tag": "SOLVER", "count": 40}]), "the nested checkout requests {requested}");
    run.fails("nested SOLVER=101", DENIED)?;
    server_counts(run, "SOLVER", 60)?;
    check_in(run, &[0])?;

    run.note("a checkout after the end of the first one is another run");
    check_out(run, 0, "SOLVER=60")?;
    server_counts(run, "SOLVER", 60)?;
    check_in(run, &[0])?;
    leaves_products(run, 0)
}

/// Serves the requests of the current process until the server has reached a state.
fn serve_until(run: &mut Run, is_reached: impl Fn(&Run) -> bool) -> Result<()> {
    while !is_reached(run) {
        let sent = run.next()?.map_err(|line| anyhow!("expected a request, not {line:?}"))?;
        run.serve(sent)?;
    }
    Ok(())
}

fn queue(run: &mut Run) -> Result<()> {
    sell(run, by_run())?;
    connect_by_environment(run, TOKEN);
    check_out(run, 0, "SOLVER=80")?;
    run.switch(1);
    // This checkout starts in the directory, and must not wait there.
    connect_by_settings(run);
    run.start(&format!("{} 600000 SOLVER=40", with_directory(run)))?;
    serve_until(run, |run| run.server.state().waiters().count() == 1)?;
    ensure!(run.server.state().instance_count() == 3, "the directory waits, and not its run");
    server_counts(run, "SOLVER", 80)?;
    check_in(run, &[0])?;
    run.switch(1);
    run.ends("ok")?;
    server_counts(run, "SOLVER", 40)?;
    check_in(run, &[1])?;
    leaves_products(run, 1)
}

fn reservation(run: &mut Run) -> Result<()> {
    register_directory(run)?;
    let state = run.server.state();
    let va = state.account(run.server.account).context("no account")?.default_va;
    let license = state.license_by_tag(run.server.account, "SOLVER").context("no such license")?.id;
    let rule = SeatRule::Reservation;
    must(&run.server.memory, Command::SetSeatRule { va, license, rule, name: "ci".into(), count: Some(40) })?;
    check_out(run, 0, "SOLVER=40")?;
    is_denied(run, 1, "SOLVER=40")?;
    run.set("label", "ci");
    check_out(run, 1, "SOLVER=40")?;
    server_counts(run, "SOLVER", 80)?;
    check_in(run, &[0, 1])
}

fn substitute(run: &mut Run) -> Result<()> {
    let solver = Entitlement { covered_by: vec!["SUITE".into()], ..entitlement("SOLVER", 100, by_run()) };
    run.server.sell(vec![solver, entitlement("SUITE", 20, by_run())])?;
    connect_by_environment(run, TOKEN);
    check_out(run, 0, "SOLVER=60")?;
    is_denied(run, 1, "SOLVER=61")?;
    check_out(run, 1, "SOLVER=60")?;
    check_in(run, &[0, 1])?;
    leaves_products(run, 0)
}

fn without_lease(run: &mut Run) -> Result<()> {
    sell(run, by_run())?;
    connect_by_environment(run, TOKEN);
    for process in [0, 1] {
        check_out(run, process, "BASE=1 SOLVER=40")?;
    }
    server_counts(run, "SOLVER", 80)?;
    for process in [0, 1] {
        server_counts(run, "BASE", 1)?;
        check_in(run, &[process])?;
    }
    server_counts(run, "BASE", 0)?;
    leaves_products(run, 0)
}

fn borrow(run: &mut Run) -> Result<()> {
    sell(run, by_run())?;
    connect_by_environment(run, TOKEN);
    check_out(run, 0, "SOLVER=40")?;
    run.ok("checkout-borrow 3")?;
    check_in(run, &[0])?;
    run.kill();
    for command in [checkout(run, "SOLVER=40").as_str(), "nested SOLVER=40"] {
        run.ok(command)?;
        ensure!(run.seen.is_empty(), "`{command}` needs the server");
    }
    server_counts(run, "SOLVER", 40)?;

    check_out(run, 1, "SOLVER=40")?;
    server_counts(run, "SOLVER", 80).context("two runs use the same borrowed seats")?;
    run.start("checkout-borrow 0")?;
    run.ends("error").context("it reports the return of what another run is using")?;
    check_in(run, &[1])?;

    run.switch(0);
    run.ok("checkout-borrow 0")?;
    server_counts(run, "SOLVER", 40)?;
    check_in(run, &[0])?;
    leaves_products(run, 0)
}

fn unborrowable(run: &mut Run) -> Result<()> {
    sell(run, Policy { borrow_days: None, ..by_run() })?;
    connect_by_environment(run, TOKEN);
    check_out(run, 0, "SOLVER=40")?;
    run.fails("checkout-borrow 3", "not-borrowable")?;
    check_out(run, 1, "SOLVER=40")?;
    server_counts(run, "SOLVER", 80)?;
    check_in(run, &[0, 1])?;
    leaves_products(run, 0)
}

fn failover(run: &mut Run) -> Result<()> {
    register_directory(run)?;
    check_out(run, 0, "SOLVER=60")?;
    run.switch(1);
    let registration = run.sends(&format!("{} 600000 SOLVER=40", with_directory(run)), "register")?;
    let has_only_key = registration.payload["run_of"].is_object() && registration.payload["token"].is_null();
    ensure!(has_only_key, "the run of a registered product does not register with `run_of`");
    run.execute(&registration)?;
    run.server.continue_from(run.server.state());
    drop(registration);
    run.ends("ok")?;
    server_counts(run, "SOLVER", 100)?;
    check_in(run, &[0, 1])?;
    leaves_products(run, 1)
}

fn outage(run: &mut Run) -> Result<()> {
    register_directory(run)?;
    run.set("connection", "");
    // A checkout has the real clocks, so its first renewal takes a third of this.
    run.lease_seconds = Some(6);
    check_out(run, 0, "SOLVER=40")?;
    end_leases(run)?;
    leaves_products(run, 1)?;
    run.lease_seconds = None;
    serve_until(run, |run| run.server.in_use("SOLVER") == 40)?;
    run.ok("ensure")?;
    check_in(run, &[0])?;
    leaves_products(run, 1)
}

fn change(run: &mut Run) -> Result<()> {
    let share = |run: &mut Run| {
        sell(run, by_instance())?;
        check_out(run, 0, "SOLVER=40")?;
        check_out(run, 1, "SOLVER=40")?;
        server_counts(run, "SOLVER", 40)?;
        check_in(run, &[1])
    };
    connect_by_environment(run, TOKEN);
    share(run)?;

    sell(run, by_run())?;
    // A count that the directory already holds would need no request, and so would not reveal the change.
    check_out(run, 1, "SOLVER=50")?;
    server_counts(run, "SOLVER", 90).context("a new checkout shares the seats of one from before the change")?;
    check_in(run, &[0, 1])?;
    leaves_products(run, 1)?;

    share(run)?;
    check_in(run, &[0])?;
    leaves_products(run, 1)
}

fn removed(run: &mut Run) -> Result<()> {
    let remove_product = |run: &Run| {
        let instance = run.server.state().instances(None).next().context("no product is registered")?.id;
        must(&run.server.memory, Command::RemoveInstance { instance })
    };
    register_directory(run)?;
    remove_product(run)?;
    check_out(run, 0, "SOLVER=40")?;
    server_counts(run, "SOLVER", 40)?;
    check_in(run, &[0])?;

    remove_product(run)?;
    run.set("connection", "");
    run.start(&checkout(run, "SOLVER=40"))?;
    run.ends("error")?;
    ensure!(run.server.state().instance_count() == 0, "the removed product has come back without a token");
    Ok(())
}

/// Release 0.7.0 reads the policy without `counts_runs`, and lists the new fields of a request as ignored.
fn older_server(run: &mut Run) -> Result<()> {
    sell(run, by_instance())?;
    connect_by_environment(run, TOKEN);
    for process in [0, 1] {
        run.switch(process);
        run.start(&checkout(run, "SOLVER=40"))?;
        let line = loop {
            match run.next()? {
                Ok(sent) if sent.payload["run_licenses"].is_array() => {
                    let demands = sent.payload["must_understand"].as_array();
                    ensure!(
                        demands.is_none_or(|names| names.iter().all(|name| name == "ephemeral")),
                        "an older server would refuse it"
                    );
                    run.serve_changed(sent, |response| response["ignored"] = json!(["run_licenses"]))?;
                }
                Ok(sent) => _ = run.serve(sent)?,
                Err(line) => break line,
            }
        };
        ensure!(line == "ok", "the checkout ends with {line:?}");
    }
    server_counts(run, "SOLVER", 40)?;
    check_in(run, &[0, 1])?;
    ensure!(!run.has_printed("ignored"), "it complains about an older server");
    leaves_products(run, 1)
}
