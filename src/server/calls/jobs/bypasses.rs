//! The alert for products that got a license because a rule could not identify them.

use license::{Alert, AlertKey, AlertKind, MAX_RAISED_ALERTS, Millis, Severity, State};
use std::collections::BTreeMap;

/// One alert for each pool.
pub(super) fn wanted(state: &State, now: Millis) -> Vec<Alert> {
    let by_pool: BTreeMap<_, _> =
        state.bypassed_rules(now).map(|(rule, bypass)| ((rule.va, bypass.license), (rule, bypass.missing))).collect();
    let alerts = by_pool.into_iter().filter_map(|((va, id), (rule, missing))| {
        let license = state.license(id)?;
        Some(Alert {
            key: AlertKey { kind: AlertKind::RuleBypassed, source: state.pool_alert_source(va, id)? },
            severity: Severity::Minor,
            account: Some(license.account),
            raised: state.now(),
            due: None,
            message: format!("A product with no {} got \"{}\", although the rule \"{rule}\" might apply to it.", missing.attribute(), license.name),
            action: "`licraft rules list` names the product. Update it, or deny such products with `licraft rules deny-unidentified`.".to_owned(),
            acknowledged: None,
        })
    });
    alerts.take(MAX_RAISED_ALERTS / 8).collect()
}
