//! Two versions of a product in one directory. Version 2026 has TRIAL, and the maintenance of PAID covers only 2025.

use super::checkout::{connect_by_environment, with_directory};
use super::{DAY, rule};
use crate::server::{TOKEN, entitlement};
use crate::{Rule, Run};
use anyhow::{Context, Result, ensure};
use license::Policy;

pub(super) const RULES: &[Rule] = &[
    rule("versions.renewal", renewal, "Each version keeps its license, whichever process renews them."),
    rule("versions.checkout", checkout, "Each checkout is judged by its own version. A denial names both dates."),
];

const END_OF_MAINTENANCE: &str = "2025-12-31";
const NEW_RELEASE: &str = "2026-03-01";

/// Sells the licenses, and makes the current process version 2026.
fn start_new_version(run: &mut Run) -> Result<()> {
    let paid = Policy { maintenance_until: Some(END_OF_MAINTENANCE.into()), ..Policy::default() };
    run.server.sell(vec![entitlement("PAID", 10, paid), entitlement("TRIAL", 10, Policy::default())])?;
    run.set("software_version", "2026");
    run.set("release_date", NEW_RELEASE);
    Ok(())
}

fn switch_to_old_version(run: &mut Run) {
    run.switch(1);
    run.set("software_version", "2025");
    run.set("release_date", "2025-03-01");
}

fn renewal(run: &mut Run) -> Result<()> {
    start_new_version(run)?;
    run.licensed("TRIAL=1")?;
    switch_to_old_version(run);
    run.ok("request PAID=1")?;
    run.both_have("PAID", 1)?;
    for renewer in [0, 1] {
        run.switch(renewer);
        run.pass(40 * DAY)?;
        run.settle()?;
        run.saw("renew-authorization").or_else(|_| run.saw("authorize"))?;
        for (process, tag) in [(0, "TRIAL"), (1, "PAID")] {
            run.switch(process);
            run.both_have(tag, 1).with_context(|| format!("after the renewal by process {renewer}"))?;
        }
    }
    Ok(())
}

fn is_denied_with_both_dates(run: &mut Run, command: &str) -> Result<()> {
    run.start(command)?;
    let line = run.finish()?;
    let has_both = line.contains(NEW_RELEASE) && line.contains(END_OF_MAINTENANCE);
    ensure!(line.starts_with("error") && has_both, "`{command}` ends with {line:?}");
    Ok(())
}

fn checkout(run: &mut Run) -> Result<()> {
    start_new_version(run)?;
    connect_by_environment(run, TOKEN);
    let command = format!("{} 0", with_directory(run));
    is_denied_with_both_dates(run, &format!("{command} PAID=1"))?;
    run.ok(&format!("{command} TRIAL=1"))?;
    switch_to_old_version(run);
    run.ok(&format!("{command} PAID=1"))?;

    run.note("the directory holds PAID now, so only the agent can deny it to version 2026");
    run.switch(0);
    is_denied_with_both_dates(run, "nested PAID=1")?;
    for (process, tag) in [(0, "TRIAL"), (1, "PAID")] {
        run.switch(process);
        run.says("held", "true")?;
        ensure!(run.server.in_use(tag) == 1, "the server does not count {tag}");
    }
    Ok(())
}
