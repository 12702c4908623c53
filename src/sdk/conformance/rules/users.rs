//! Licenses for named users.

use super::checkout::connect_by_environment;
use super::rule;
use crate::server::{LEASE, TOKEN, entitlement};
use crate::{Rule, Run};
use anyhow::Result;
use license::{CountedBy, OverUse, Policy};

pub(super) const RULES: &[Rule] =
    &[rule("users.named", named, "A license stays with its user after the checkout, and works on another machine.")];

/// The command for a checkout by `user`, on a machine with its own directory.
fn checkout(run: &mut Run, user: &str, host: &str) -> String {
    run.set("user", user);
    run.set("host_name", host);
    format!("checkout {} 0 DESIGNER=1", run.path(host).display())
}

fn named(run: &mut Run) -> Result<()> {
    let policy = Policy {
        over_use: OverUse::Refuse,
        lease_seconds: LEASE / 1_000,
        counted_by: CountedBy::User,
        hold_days: 30,
        ..Policy::default()
    };
    run.server.sell(vec![entitlement("DESIGNER", 2, policy)])?;
    connect_by_environment(run, TOKEN);
    for (user, host) in [("ann", "pc-1"), ("bob", "pc-2")] {
        let command = checkout(run, user, host);
        run.ok(&command)?;
        run.ok("checkin")?;
    }
    let third_user = checkout(run, "cleo", "pc-3");
    run.fails(&third_user, "not-enough-licenses")?;
    let other_machine = checkout(run, "ann", "laptop");
    run.ok(&other_machine)?;
    run.says("held", "true")
}
