//! The alert for products that were denied a license, or have waited long for it.

use crate::service::Service;
use crate::settings::number;
use license::{
    AlertKind, AlertValues, Command, Denial, DenialRemedy, LicenseId, MAX_RAISED_ALERTS, Millis, NewAlert, Severity,
    State, Text, UnmetDemand, VirtualAccountId,
};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The causes of one alert: for a pool, or for all unknown tags of a virtual account.
#[derive(Default)]
struct Causes<'a> {
    denials: Vec<&'a UnmetDemand>,
    has_long_wait: bool,
}

impl Service {
    pub(super) async fn watch_denials(&self) {
        loop {
            self.next_turn().await;
            let now = self.state().time(self.now());
            if self.state().has_allocation_upkeep(now)
                && let Err(error) = self.upkeep(Command::PassTime).await
            {
                tracing::info!(%error, "unmet demand could not be updated; it is tried again");
            }
            let wanted = wanted(&self.state(), now);
            self.keep_alerts(AlertKind::LicensesDenied, wanted).await;
            let bypasses = super::bypasses::wanted(&self.state(), now);
            self.keep_alerts(AlertKind::RuleBypassed, bypasses).await;
        }
    }
}

pub fn wanted(state: &State, now: Millis) -> Vec<NewAlert> {
    let mut causes = BTreeMap::<_, Causes<'_>>::new();
    // An allow or deny rule that denies a request does what its administrator wants.
    let is_quiet = state.is_upgraded();
    let is_intended =
        |demand: &UnmetDemand| is_quiet && matches!(demand.reason, Denial::ByRule | Denial::BorrowingByRule);
    for demand in state.all_unmet_demands().filter(|demand| !is_intended(demand)) {
        causes.entry((demand.va, demand.license)).or_default().denials.push(demand);
    }
    let minutes = number(state.settings(), "queue-alert-minutes");
    for waiter in state.waiters().filter(|waiter| minutes > 0 && waiter.since.plus(minutes * Millis::MINUTE) <= now) {
        for (license, _) in &waiter.counts {
            causes.entry((waiter.va, Some(*license))).or_default().has_long_wait = true;
        }
    }
    let mut alerts: Vec<_> = causes.iter().filter_map(|(pool, causes)| alert(state, *pool, causes, minutes)).collect();
    alerts.sort_by_key(|alert| Reverse(alert.severity));
    alerts.truncate(MAX_RAISED_ALERTS / 4);
    alerts
}

/// A registered product lacks a license, and no administrator has meant it to.
const fn is_major(demand: &UnmetDemand) -> bool {
    demand.is_standing && (demand.reason.is_shortage() || (demand.rule.is_none() && demand.license.is_some()))
}

fn alert(
    state: &State,
    (va, license): (VirtualAccountId, Option<LicenseId>),
    causes: &Causes<'_>,
    minutes: u64,
) -> Option<NewAlert> {
    let va = state.virtual_account(va)?;
    // A product has one denial for each of its unknown tags.
    let requesters: BTreeSet<_> = causes.denials.iter().map(|demand| &demand.key.0).collect();
    let products = requesters.len() as u64;
    let virtual_account = va.into();
    let (source, values) = match license {
        Some(id) => {
            let license = Text::new(&state.license(id)?.name);
            let values = if causes.denials.is_empty() && causes.has_long_wait {
                AlertValues::LongWait { virtual_account, license, minutes }
            } else {
                let quantity = state.pool(va.id, id).map_or(0, |pool| pool.unmet);
                AlertValues::LicensesDenied {
                    virtual_account,
                    license,
                    products,
                    quantity,
                    remedy: remedy(&causes.denials),
                }
            };
            (state.pool_alert_source(va.id, id)?, values)
        }
        None => (
            format!("{}/{}", state.account(va.account)?.name, va.name),
            AlertValues::UnknownTag { virtual_account, tag: Text::new(causes.denials.first()?.tag()), products },
        ),
    };
    let severity = if causes.denials.iter().copied().any(is_major) { Severity::Major } else { Severity::Minor };
    Some(NewAlert::new(source, severity, values).of_account(va.account))
}

/// `reports` adds what to buy when the alert is read.
fn remedy(denials: &[&UnmetDemand]) -> DenialRemedy {
    if denials.iter().any(|demand| !demand.reason.is_shortage() && demand.rule.is_none()) {
        DenialRemedy::VendorPolicy
    } else if denials.iter().any(|demand| demand.expires.is_none()) {
        DenialRemedy::LicensesAndRetry
    } else {
        DenialRemedy::Licenses
    }
}
