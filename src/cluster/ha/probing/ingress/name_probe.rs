//! Checks continuously that each name of the cluster leads to its active node.

use super::{HealthChecks, Ingress, NameResult};
use crate::identity::{NodeIdentity, read_whole, write_in_background};
use crate::judge::Facts;
use crate::observation::facts::look;
use crate::probing::name_check::{NameError, verify};
use futures::future::join_all;
use raft::{Outcome, Pace, Replica};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

/// This file lists the names that have worked, so that a restart does not hide a failure.
const VERIFIED: &str = "verified-names.json";
const ROUND: Duration = Duration::from_secs(2);
/// It is short, because an active node that the load balancer has dropped keeps its role for this long.
const FAILS_AFTER: Duration = Duration::from_secs(10);
/// Added to [`FAILS_AFTER`] when the active node changes. The slowest recommended health checks need 12 s to follow.
const FAILOVER_GRACE: Duration = Duration::from_secs(6);
/// A name that also leads to another server fails only now and then, so each such failure counts for this long.
const OTHER_SERVER_COUNTS: Duration = Duration::from_secs(20);

/// The role in which this node has reached the cluster through a name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Verified {
    AsStandby,
    AsActive,
}

/// The probes of one name.
#[derive(Default)]
struct Series {
    verified: Option<Verified>,
    failing_since: Option<Instant>,
    other_server: Option<(Instant, NameError)>,
    /// The last node that was known to be active.
    active: Option<u64>,
    /// A new failure counts from this time at the earliest.
    grace_until: Option<Instant>,
}

impl Series {
    /// Gives the load balancer time to follow a change of the active node.
    fn follow(&mut self, active: Option<u64>, now: Instant) {
        if self.active.is_some() && self.active != active {
            self.grace_until = Some(now + FAILOVER_GRACE);
            // The failover explains a recent failure, but not one that already counts.
            self.failing_since.take_if(|since| now < *since + FAILS_AFTER);
        }
        self.active = active.or(self.active);
    }

    fn note(
        &mut self,
        result: Result<(), NameError>,
        role: Verified,
        now: Instant,
    ) -> (Option<Outcome>, Option<String>) {
        match &result {
            Ok(()) => self.verified = self.verified.max(Some(role)),
            Err(error @ NameError::OtherServer(_)) => self.other_server = Some((now, error.clone())),
            Err(_) => {}
        }
        let recent = self.other_server.clone().filter(|(at, _)| now - *at < OTHER_SERVER_COUNTS);
        let Some(error) = result.err().or(recent.map(|(_, error)| error)) else {
            self.failing_since = None;
            return (Some(Outcome::Answers), None);
        };
        // Many load balancers drop a connection that they would send back to its source.
        let needed = if matches!(error, NameError::TimedOut(_)) { role } else { Verified::AsStandby };
        let counts_from = self.grace_until.unwrap_or(now).max(now);
        let lasts = now >= *self.failing_since.get_or_insert(counts_from) + FAILS_AFTER;
        let outcome = if lasts { Outcome::Fails(error.to_string()) } else { Outcome::Wavers };
        let counts = self.verified >= Some(needed) || lasts && matches!(error, NameError::NoActiveNode(_));
        (counts.then_some(outcome), Some(error.to_string()))
    }
}

/// Runs on each data node.
pub async fn watch(ingress: &Ingress, data_dir: &Path, identity: &NodeIdentity, replica: &Replica) {
    let saved = read_whole(&data_dir.join(VERIFIED));
    let saved = saved.inspect_err(|error| tracing::warn!(%error, "all names count as unverified until they answer"));
    let mut saved: BTreeMap<String, Verified> = saved.ok().flatten().unwrap_or_default();
    let known =
        |(name, role): (&String, &Verified)| (name.clone(), Series { verified: Some(*role), ..Series::default() });
    let mut all: BTreeMap<String, Series> = saved.iter().map(known).collect();
    let mut changes = replica.changes(Pace::Slow);
    ingress.0.lock().has_verified_name = !saved.is_empty();
    loop {
        let state = replica.ledger().state();
        let names = state.settings().names();
        expect_health_checks(ingress, !names.is_empty() && state.settings().vip.is_empty());
        drop(state);
        let is_served = |facts: Facts| facts.active.is_some() && facts.has_quorum();
        if names.is_empty() && all.is_empty() || !is_served(look(replica)) {
            all.values_mut().for_each(|series| series.failing_since = None);
            changes.next().await;
            continue;
        }
        all.retain(|name, _| names.contains(name));
        round(ingress, identity, replica, names, &mut all).await;
        let verified = all.iter().filter_map(|(name, series)| Some((name.clone(), series.verified?))).collect();
        if saved != verified {
            saved = verified;
            ingress.0.lock().has_verified_name = !saved.is_empty();
            if let Err(error) = write_in_background(data_dir, VERIFIED, saved.clone()).await {
                tracing::warn!(%error, "after a restart, the names count as unverified until they answer");
            }
        }
        tokio::time::sleep(ROUND).await;
    }
}

fn expect_health_checks(ingress: &Ingress, expected: bool) {
    let checks = &mut ingress.0.lock().health_checks;
    *checks = expected.then(|| checks.take().unwrap_or_else(|| HealthChecks::new(Instant::now())));
}

async fn round(
    ingress: &Ingress,
    identity: &NodeIdentity,
    replica: &Replica,
    names: Vec<String>,
    all: &mut BTreeMap<String, Series>,
) {
    let role = if replica.serves() { Verified::AsActive } else { Verified::AsStandby };
    let state = replica.ledger().state();
    let results = join_all(names.iter().map(|name| verify(identity, &state, name))).await;
    let facts = look(replica);
    for (index, name) in names.iter().enumerate() {
        // Reports know a name by its index, so they count only when the list has had time to spread.
        if let Some(series) =
            all.get_mut(name).filter(|series| series.failing_since.is_some_and(|since| since.elapsed() > 2 * ROUND))
            && facts.name_outcome(index) == Some(&Outcome::Answers)
        {
            series.verified.get_or_insert(Verified::AsStandby);
        }
    }
    let mut evidence = ingress.0.lock();
    let proxy_problem = evidence.proxy_problem();
    let note = |(name, result): (String, Result<(), NameError>)| {
        let result = result.map_err(|error| match &proxy_problem {
            Some(problem) if matches!(error, NameError::NoActiveNode(_)) => {
                NameError::NoActiveNode(format!("{error}; {problem}"))
            }
            _ => error,
        });
        let series = all.entry(name.clone()).or_default();
        series.follow(facts.active, Instant::now());
        let (outcome, error) = series.note(result, role, Instant::now());
        NameResult { name, outcome, error }
    };
    evidence.names = names.into_iter().zip(results).map(note).collect();
}

#[cfg(test)]
mod tests {
    use super::*;
    use Verified::{AsActive, AsStandby};

    fn after(probes: &[(Result<(), NameError>, Verified)]) -> Option<Outcome> {
        let mut series = Series::default();
        let start = Instant::now();
        probes
            .iter()
            .zip(0..)
            .fold(None, |_, ((result, role), round)| series.note(result.clone(), *role, start + FAILS_AFTER * round).0)
    }

    #[test]
    fn a_load_balancer_gets_more_time_only_after_a_failover() {
        let start = Instant::now();
        // The seconds in which a name that never works counts as failing.
        let failing = |failover: u64| {
            let mut series = Series::default();
            let fails = |second: &u64| {
                let now = start + Duration::from_secs(*second);
                series.follow(Some(if *second < failover { 1 } else { 2 }), now);
                let closed = Err(NameError::NoActiveNode("closed".into()));
                matches!(series.note(closed, AsStandby, now).0, Some(Outcome::Fails(_)))
            };
            Vec::from_iter((0..30).filter(fails))
        };
        assert_eq!(failing(u64::MAX), Vec::from_iter(10..30));
        assert_eq!(failing(2), Vec::from_iter(18..30));
        assert_eq!(failing(12), Vec::from_iter(10..30));
    }

    #[test]
    fn silence_counts_only_where_the_name_has_worked() {
        let silent = |role| (Err(NameError::TimedOut("lm".into())), role);
        let fails = |outcome| matches!(outcome, Some(Outcome::Fails(_)));
        assert_eq!(after(&[silent(AsStandby), silent(AsStandby)]), None);
        assert_eq!(after(&[(Ok(()), AsActive), silent(AsActive)]), Some(Outcome::Wavers));
        assert!(fails(after(&[(Ok(()), AsActive), silent(AsStandby), silent(AsStandby)])));
        let closed = (Err(NameError::NoActiveNode("closed".into())), AsActive);
        assert!(fails(after(&[closed.clone(), closed])));
        // No hairpinning.
        assert_eq!(after(&[(Ok(()), AsStandby), silent(AsActive), silent(AsActive)]), None);
        // Two servers behind the name.
        assert!(fails(after(&[(Err(NameError::OtherServer("lm".into())), AsActive), (Ok(()), AsActive)])));
    }
}
