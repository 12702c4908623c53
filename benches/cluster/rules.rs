//! What allocation rules cost: the same load on two virtual accounts of one cluster, of which one has rules.

use super::system::{System, number, report};
use super::turns::{self, Figure, Paired};
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use std::time::Duration;

/// Each has its own user and host.
const PRODUCTS: usize = 2_000;
const TEAMS: usize = 500;
const MEMBERS: usize = 10_000;
/// Their reservations overlap with those of their teams.
const RESERVING_USERS: usize = 50;
/// When all products hold a seat, nothing is left beside the reservations.
const SEATS: usize = PRODUCTS + RESERVING_USERS;

fn with_seats() -> Result<System> {
    let mut system = System::build()?;
    let sale = format!(
        "entitle --license SOLVER --name Solver --quantity {} --perpetual --overage refuse --lease 3600",
        2 * SEATS
    );
    let customer = ["--smart-account", "Example Corp", "--virtual-account", "Headquarters"];
    system.central(&Vec::from_iter(sale.split(' ').chain(customer)))?;
    system.start_central()?;
    system.until("a synchronization", |system| system.run(&["sync", "now"]).ok())?;
    Ok(system)
}

pub fn measure(runs: usize, time: Duration) -> Result<Vec<Paired>> {
    let system = with_seats()?;
    run(&system, "virtual-account create Plain")?;
    run(&system, &format!("license transfer SOLVER --from Default --to Plain --quantity {SEATS}"))?;
    set_rules(&system)?;
    let side = |va| anyhow::Ok((va, run(&system, &format!("token create --virtual-account {va} --max-uses 0"))?));
    let mut sides = [side("Plain")?, side("Default")?];
    turns::measure(&mut sides, 2 * runs, |(va, token), _| {
        let token = token["token"].as_str().context("no token")?;
        Ok(vec![Figure::new(
            "CPU time of all nodes to take or give back a seat",
            "µs",
            cost(&system, va, token, time)?,
        )])
    })
}

/// Renewals alone, and while two rule files keep replacing each other. The run fails if a renewal does.
pub fn measure_apply(runs: usize, time: Duration) -> Result<Vec<Paired>> {
    let system = with_seats()?;
    let files = ["a", "b"].map(|name| (name, system.demo().join(format!("{name}.toml"))));
    files.iter().try_for_each(|(name, file)| std::fs::write(file, large_file(name)))?;
    // The holders of earlier runs keep their seats.
    let holders = (SEATS / runs).min(500);
    let mut next_files = files.iter().cycle();
    turns::measure(&mut [false, true], runs, |is_applying, _| {
        let seconds = time.as_secs();
        let args =
            format!("--named --instances {holders} --connections {holders} --renew-every 1 --duration {seconds}");
        let mut load = system.simulate_with(&system.token, &["SOLVER=1".into()], &Vec::from_iter(args.split(' ')))?;
        while *is_applying && load.try_wait()?.is_none() {
            let (_, file) = next_files.next().context("no file")?;
            run(&system, &format!("rules apply {} --yes", file.display()))?;
        }
        let result = report(load)?;
        ensure!(result["errors"] == json!({}), "some renewals have failed: {}", result["errors"]);
        Ok(vec![
            Figure::new("renewals", "/s", number(&result, "requestsPerSecond")?),
            Figure::new("p99 of a renewal", "ms", number(&result, "p99Ms")?),
        ])
    })
}

/// 2,000 rules, each for a group of ten.
fn large_file(prefix: &str) -> String {
    let team = |team: usize| {
        let users = Vec::from_iter((team..20_000).step_by(2_000).map(|n| format!("user{n}")));
        format!("groups.{prefix}{team}.users = {users:?}\nlicenses.SOLVER.cap.'group {prefix}{team}' = 100\n")
    };
    (0..2_000).map(team).collect()
}

fn run(system: &System, line: &str) -> Result<Value> {
    Ok(serde_json::from_slice(&system.run(&Vec::from_iter(line.split(' ').chain(["-o", "json"])))?)?)
}

fn set_rules(system: &System) -> Result<()> {
    run(system, "group add site --host host*,lab-* --subnet 127.0.0.0/8,192.0.2.0/24")?;
    for team in 0..TEAMS {
        let users = Vec::from_iter((team..MEMBERS).step_by(TEAMS).map(|n| format!("user{n}")));
        run(system, &format!("group add team{team} --user {}", users.join(",")))?;
    }
    let per_team = PRODUCTS / TEAMS;
    let mut rules = vec!["allow SOLVER --group site".to_owned(), "cap SOLVER * 2".to_owned()];
    rules.extend((0..250).map(|team| format!("reserve SOLVER --group team{team} {per_team}")));
    rules.extend((0..RESERVING_USERS).map(|n| format!("reserve SOLVER --user user{n} 1")));
    rules.extend((125..375).map(|team| format!("cap SOLVER --group team{team} {per_team}")));
    rules.extend((250..TEAMS).map(|team| format!("allow SOLVER --group team{team}")));
    rules.extend((PRODUCTS..).take(1_000 - rules.len()).map(|n| format!("deny SOLVER user{n}")));
    rules.iter().try_for_each(|rule| run(system, &format!("rules {rule}")).map(drop))
}

/// Microseconds for each authorization. A run that only registers is subtracted.
fn cost(system: &System, va: &str, token: &str, time: Duration) -> Result<f64> {
    let load = |length: String| {
        let args = format!("--named --take-turns --instances {PRODUCTS} --verify 0.05 --serial-prefix {va} {length}");
        let before = system.processor_seconds()?;
        let result = report(system.simulate_with(token, &["SOLVER=1".into()], &Vec::from_iter(args.split(' ')))?)?;
        ensure!(result["errors"] == json!({}), "some requests were not granted: {}", result["errors"]);
        anyhow::Ok((system.processor_seconds()? - before, number(&result, "requests")?))
    };
    let (all, requests) = load(format!("--duration {}", time.as_secs()))?;
    let (registration, _) = load("--requests 0".into())?;
    Ok((all - registration) / requests * 1e6)
}
