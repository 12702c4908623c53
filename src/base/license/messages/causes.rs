//! Which alerts have one cause. The state keeps an alert for each kind and source, because programs and metrics count
//! them. People get one alert for each cause, with the others beneath it.
//!
//! Suppose a subscription for five license types expires. Each license then has a Licenses Expired alert, and an Insufficient
//! Licenses alert if it is in use. All ten have one cause. A license that lacks more than has expired has a second
//! problem, so its shortage stays an alert of its own.

use super::alert_texts::{RENEW, RETRY, WITHOUT_CENTRAL, coming_stop, stopping, text};
use super::{AlertText, AlertValues, DenialRemedy, Grace, listed, sentence};
use crate::alerts::{Alert, AlertKey, AlertKind, is_about_clock};
use crate::basics::{AccountId, Millis, VendorId};
use crate::history::Severity;
use crate::state::State;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Why alerts are open.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AlertCause {
    /// Terms of an account end at this time. The kind says whether they will expire, have expired or are suspended.
    TermEnd(AccountId, AlertKind, Millis),
    /// The maintenance of an account's licenses ends at this time.
    MaintenanceEnd(AccountId, Millis),
    LostNode(String),
    /// Synchronizations with this vendor's central fail.
    Central(VendorId),
    /// Nothing fails, but the account needs a synchronization.
    Unsynchronized(AccountId),
    WrongClock,
    /// It explains only this alert.
    Single(AlertKey),
}

/// The alerts that can explain others.
pub struct AlertCauses<'a> {
    state: &'a State,
    /// The alerts about terms that have ended, by source.
    ended: BTreeMap<&'a str, &'a Alert>,
    /// The accounts whose synchronization fails, and since when.
    failing: BTreeMap<AccountId, Millis>,
    /// The data node that has been offline the longest.
    lost_node: Option<&'a Alert>,
    clock_jump: Option<Millis>,
}

impl<'a> AlertCauses<'a> {
    pub fn among(state: &'a State, alerts: impl IntoIterator<Item = &'a Alert>) -> Self {
        let mut causes =
            Self { state, ended: BTreeMap::new(), failing: BTreeMap::new(), lost_node: None, clock_jump: None };
        for alert in alerts {
            match (alert.key.kind, alert.values.as_deref()) {
                (AlertKind::LicensesExpired | AlertKind::LicensesSuspended, _) => {
                    causes.ended.insert(&alert.key.source, alert);
                }
                (AlertKind::SynchronizationFailed, _) => {
                    causes.failing.extend(alert.account.map(|id| (id, alert.raised)))
                }
                (AlertKind::ClockSkew, _) if is_about_clock(&alert.key) => causes.clock_jump = Some(alert.raised),
                (_, Some(AlertValues::NodeOffline { .. }))
                    if causes.lost_node.is_none_or(|known| alert.raised < known.raised) =>
                {
                    causes.lost_node = Some(alert);
                }
                _ => {}
            }
        }
        causes
    }

    #[must_use]
    pub fn of(&self, alert: &Alert) -> AlertCause {
        self.shared(alert).unwrap_or_else(|| AlertCause::Single(alert.key.clone()))
    }

    fn shared(&self, alert: &Alert) -> Option<AlertCause> {
        use AlertKind as Kind;
        let term_end = |alert: &Alert| Some(AlertCause::TermEnd(alert.account?, alert.key.kind, alert.due?));
        match (alert.key.kind, alert.values.as_deref()) {
            // Beneath a term that ends on the same day, it would be hidden.
            (_, Some(AlertValues::MaintenanceExpiring { end, .. })) => {
                Some(AlertCause::MaintenanceEnd(alert.account?, *end))
            }
            (Kind::LicensesExpiring | Kind::LicensesExpired | Kind::LicensesSuspended, _) => term_end(alert),
            (Kind::InsufficientLicenses | Kind::LicensesDenied | Kind::LicensesRunningOut, _) => {
                term_end(*self.ended.get(alert.key.source.as_str()).filter(|ended| explains(ended, alert))?)
            }
            (_, Some(AlertValues::RenewalNotFetched { end, .. })) => {
                Some(AlertCause::TermEnd(alert.account?, Kind::LicensesExpiring, *end))
            }
            (
                Kind::SynchronizationFailed
                | Kind::SynchronizationOverdue
                | Kind::SynchronizationNeeded
                | Kind::ProofExpiring
                | Kind::ProofExpired,
                _,
            ) => self.of_account(alert.account?),
            (_, Some(AlertValues::ProductCertificateExpiring { .. })) => {
                let vendor = self.state.server_certificate().vendor;
                let has_vendor = |id: &&AccountId| self.state.account(**id).is_some_and(|one| one.vendor == vendor);
                self.of_account(*self.failing.keys().find(has_vendor)?)
            }
            (Kind::ClockSkew, _) => Some(AlertCause::WrongClock),
            (_, Some(AlertValues::NodeOffline { .. })) => Some(AlertCause::LostNode(alert.key.source.clone())),
            (
                _,
                Some(
                    AlertValues::NameFailing { .. }
                    | AlertValues::RepeatedFailovers { .. }
                    | AlertValues::SwitchoversDelayed {},
                ),
            ) => Some(AlertCause::LostNode(self.lost_node?.key.source.clone())),
            _ => None,
        }
    }

    fn of_account(&self, id: AccountId) -> Option<AlertCause> {
        Some(match self.failing.get(&id) {
            None => AlertCause::Unsynchronized(id),
            // With a wrong clock, central's certificate looks invalid.
            Some(since) if self.clock_jump.is_some_and(|jump| jump <= *since) => AlertCause::WrongClock,
            Some(_) => AlertCause::Central(self.state.account(id)?.vendor),
        })
    }
}

/// Whether the end of a term is the whole reason for another alert about its pool.
fn explains(ended: &Alert, other: &Alert) -> bool {
    let Some(Lapse { quantity, grace, .. }) = Lapse::of(ended) else { return false };
    match other.values.as_deref() {
        Some(AlertValues::InsufficientLicenses { in_use, available, .. }) => {
            in_use.saturating_sub(*available) <= quantity
        }
        // A renewal would not help a product that the policy denies, as after the maintenance.
        Some(AlertValues::LicensesDenied { remedy: DenialRemedy::VendorPolicy, .. }) => false,
        // During the grace period, the pool still offers what has expired.
        Some(AlertValues::LicensesDenied { .. } | AlertValues::LongWait { .. }) => {
            matches!(grace, Grace::None | Grace::Over)
        }
        Some(AlertValues::LicensesRunningOut { .. }) => true,
        _ => false,
    }
}

/// The values that all alerts about the end of a term have.
#[derive(Clone, Copy)]
struct Lapse<'a> {
    virtual_account: &'a super::VirtualAccountName,
    license: &'a str,
    quantity: u64,
    end: Millis,
    stop: Millis,
    grace: Grace,
}

impl<'a> Lapse<'a> {
    fn of(alert: &'a Alert) -> Option<Self> {
        match alert.values.as_deref()? {
            &AlertValues::LicensesExpired { ref virtual_account, ref license, quantity, end, stop, grace }
            | &AlertValues::LicensesSuspended { ref virtual_account, ref license, quantity, end, stop, grace } => {
                Some(Self { virtual_account, license, quantity, end, stop, grace })
            }
            &AlertValues::LicensesExpiring { ref virtual_account, ref license, quantity, end, stop, .. } => {
                Some(Self { virtual_account, license, quantity, end, stop, grace: Grace::Running })
            }
            _ => None,
        }
    }
}

/// The alerts with one cause.
#[derive(Clone, Debug)]
pub struct AlertGroup<'a> {
    pub cause: AlertCause,
    /// The alert that names the cause is first. It stands for the group.
    pub members: Vec<&'a Alert>,
}

impl<'a> AlertGroup<'a> {
    /// Groups alerts by their causes: the unacknowledged groups first, then by severity and date.
    pub fn all(causes: &AlertCauses<'_>, alerts: impl IntoIterator<Item = &'a Alert>) -> Vec<Self> {
        let mut by_cause = BTreeMap::<_, Vec<_>>::new();
        alerts.into_iter().for_each(|alert| by_cause.entry(causes.of(alert)).or_default().push(alert));
        let mut groups = Vec::from_iter(by_cause.into_iter().map(|(cause, members)| Self::new(cause, members)));
        groups.sort_by_cached_key(|group| {
            let lead = group.lead();
            (group.is_acknowledged(), Reverse(group.severity()), lead.due.is_none(), lead.due, lead.raised, &lead.key)
        });
        groups
    }

    /// `members` is not empty.
    #[must_use]
    pub fn new(cause: AlertCause, mut members: Vec<&'a Alert>) -> Self {
        debug_assert!(!members.is_empty());
        let distance = |alert: &&Alert| match (&cause, alert.key.kind) {
            (AlertCause::TermEnd(_, kind, _), own) => u8::from(own != *kind),
            (AlertCause::LostNode(node), _) => u8::from(alert.key.source != *node),
            (AlertCause::Central(_), kind) => u8::from(kind != AlertKind::SynchronizationFailed),
            (AlertCause::WrongClock, AlertKind::ClockSkew) => u8::from(!is_about_clock(&alert.key)),
            (AlertCause::WrongClock, _) => 2,
            (AlertCause::MaintenanceEnd(..) | AlertCause::Unsynchronized(_) | AlertCause::Single(_), _) => 0,
        };
        members.sort_by_key(|alert| (distance(alert), Reverse(alert.severity), alert.raised, &alert.key));
        Self { cause, members }
    }

    #[must_use]
    pub fn lead(&self) -> &'a Alert {
        self.members[0]
    }

    #[must_use]
    pub fn severity(&self) -> Severity {
        self.members.iter().map(|alert| alert.severity).fold(Severity::Informational, Severity::max)
    }

    #[must_use]
    pub fn is_acknowledged(&self) -> bool {
        self.members.iter().all(|alert| alert.acknowledged.is_some())
    }

    /// The cause in words, with its next step.
    #[must_use]
    pub fn text(&self) -> AlertText {
        let summary = match self.cause {
            AlertCause::TermEnd(_, kind, _) => self.of_terms(kind),
            AlertCause::Central(_) => self.of_central(),
            AlertCause::WrongClock => self.of_clocks(),
            _ => None,
        };
        summary.unwrap_or_else(|| text(&self.lead().message, &self.lead().action))
    }

    /// One line for each license or other alert that [`Self::text`] does not state, with the source to which it refers.
    #[must_use]
    pub fn details(&self) -> Vec<(&'a str, String)> {
        let lead = self.lead();
        let has_summary = self.text().message != lead.message;
        let is_lapse =
            |source: &str| self.members.iter().any(|one| one.key.source == source && Lapse::of(one).is_some());
        let line = |alert: &&'a Alert| {
            let source = alert.key.source.as_str();
            if has_summary && let Some(lapse) = Lapse::of(alert) {
                return Some((source, self.of_pool(source, lapse)));
            }
            match alert.values.as_deref() {
                // The line of the pool has it.
                _ if has_summary && is_lapse(source) => None,
                _ if !has_summary && alert.key == lead.key => None,
                Some(AlertValues::SynchronizationFailed { account, reason }) => {
                    Some((source, format!("{account}: {}", sentence(reason))))
                }
                _ => Some((source, alert.message.clone())),
            }
        };
        self.members.iter().filter_map(line).collect()
    }

    fn of_terms(&self, kind: AlertKind) -> Option<AlertText> {
        let lapses = Vec::from_iter(self.members.iter().filter_map(|alert| Lapse::of(alert)));
        if lapses.len() < 2 {
            return None;
        }
        let first = lapses.iter().min_by_key(|lapse| lapse.stop)?;
        let names = BTreeSet::from_iter(lapses.iter().map(|lapse| lapse.license));
        let quantity: u64 = lapses.iter().map(|lapse| lapse.quantity).sum();
        let what = match names.len() {
            1 => first.license.to_owned(),
            types => format!("{quantity} licenses of {types} types"),
        };
        let day = first.end.last_day();
        let stop = stopping(first.stop, first.grace);
        Some(match kind {
            AlertKind::LicensesExpiring => text(
                format!("The subscription for {what} expires on {day}. {}", coming_stop(first.end, first.stop)),
                RENEW,
            ),
            AlertKind::LicensesSuspended => {
                text(format!("The vendor suspended the subscription for {what}. {stop}"), &self.lead().action)
            }
            _ => text(format!("The subscription for {what} expired on {day}. {stop}"), RENEW),
        })
    }

    /// As in `Base in Default: 5 expired, 3 in use`.
    fn of_pool(&self, source: &str, lapse: Lapse<'_>) -> String {
        let Lapse { virtual_account, license, quantity, .. } = lapse;
        let state = match self.cause {
            AlertCause::TermEnd(_, AlertKind::LicensesExpiring, _) => "expiring",
            AlertCause::TermEnd(_, AlertKind::LicensesSuspended, _) => "suspended",
            _ => "expired",
        };
        let mut line = format!("{license} in {virtual_account}: {quantity} {state}");
        for alert in self.members.iter().filter(|alert| alert.key.source == source) {
            match alert.values.as_deref() {
                Some(AlertValues::InsufficientLicenses { in_use, .. }) => line += &format!(", {in_use} in use"),
                Some(AlertValues::LicensesDenied { .. }) => line += ", products were denied",
                Some(AlertValues::LongWait { .. }) => line += ", products are waiting",
                _ => {}
            }
        }
        line
    }

    fn of_central(&self) -> Option<AlertText> {
        let failed = self.members.iter().filter(|alert| alert.key.kind == AlertKind::SynchronizationFailed).count();
        (failed > 1).then(|| {
            text(format!("Synchronization with central fails for {failed} accounts. {WITHOUT_CENTRAL}"), RETRY)
        })
    }

    fn of_clocks(&self) -> Option<AlertText> {
        let is_of_node = |alert: &&&Alert| {
            alert.key.kind == AlertKind::ClockSkew
                && !matches!(alert.values.as_deref(), Some(AlertValues::TimeStandsStill { .. }))
        };
        let nodes = self.members.iter().filter(is_of_node);
        let nodes = Vec::from_iter(nodes.map(|alert| &alert.key.source));
        if nodes.len() < 2 || is_about_clock(&self.lead().key) {
            return None;
        }
        let message = format!(
            "The clock of the active node differs from the clocks of {}, so it is probably wrong.",
            listed(nodes)
        );
        Some(text(message, "Set all clocks with NTP."))
    }
}

impl State {
    /// The open alerts that a reader `sees`, by cause.
    pub fn alert_groups(&self, sees: impl Fn(&Alert) -> bool) -> Vec<AlertGroup<'_>> {
        let seen = Vec::from_iter(self.alerts().filter(|alert| sees(alert)));
        AlertGroup::all(&AlertCauses::among(self, seen.iter().copied()), seen)
    }
}
