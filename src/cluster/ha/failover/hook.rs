//! Tells the driver `hook` what only the cluster knows.

use crate::judge::SelfReport;
use crate::member::LocalMember;
use crate::observation::facts::look;
use operations::Seconds;
use raft::{Outcome, Pace, Target};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use vip::HookControl;

/// While the virtual IP does not answer, it is added again this often. Cloud providers limit the number of calls.
const REPEAT_EVERY: Duration = Duration::from_secs(30);

/// Sets the timeout. Adds the virtual IP again when a former active node may have removed it too late: if that node
/// reports so, or if the virtual IP does not answer.
pub async fn steer(local: &LocalMember, hook: &HookControl) {
    let replica = &local.replica;
    let mut repeated: Option<Instant> = None;
    let mut changes = replica.changes(Pace::Normal);
    let mut active_since: Option<Instant> = None;
    let mut removing = BTreeSet::new();
    loop {
        hook.set_timeout(Seconds::HOOK_TIMEOUT.of(replica.ledger().state().settings()));
        active_since = replica.serves().then(|| active_since.unwrap_or_else(Instant::now));
        removing.retain(|_| active_since.is_some());
        for (node, view) in replica.peer_views() {
            let Some(((report, arrived), since)) = view.report.zip(active_since) else { continue };
            if arrived - view.round_trip < since {
                continue;
            }
            if report.probing.as_ref().and_then(SelfReport::of).is_some_and(|report| report.holds_vip) {
                removing.insert(node);
            } else if removing.remove(&node) {
                hook.repeat_add();
            }
        }
        repeated.take_if(|at| active_since.is_none() || at.elapsed() >= REPEAT_EVERY);
        // The first failed probe is enough: after a few more, the node would hand over.
        let is_missing = hook.is_missing() || is_silent(local);
        if active_since.is_some() && repeated.is_none() && is_missing {
            repeated = Some(Instant::now());
            hook.repeat_add();
        }
        changes.next().await;
    }
}

fn is_silent(local: &LocalMember) -> bool {
    let facts = look(&local.replica);
    let seen = facts.this().and_then(|this| facts.seen(this, Target::VirtualAddress));
    local.health.silent.lock().is_some() || matches!(seen, Some(Outcome::Fails(_)))
}
