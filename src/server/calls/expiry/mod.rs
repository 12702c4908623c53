//! Everything on a server that expires or runs out. The alerts, `doctor` and the web UI read this one list.

mod accounts;
mod certificates;
pub(crate) mod tokens;

use crate::service::Service;
use license::{AccountId, AlertKey, AlertKind, AlertValues, Millis, NewAlert, Place, Severity, State, warning};

/// Something that expires or runs out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// As in `The cluster CA`.
    pub subject: String,
    /// Where a user must have rights to see it.
    pub place: Place,
    pub account: Option<AccountId>,
    /// `None` for something that only runs out.
    pub due: Option<Millis>,
    /// As in `has 3 of 20 uses left`, if that is the nearer limit.
    pub shortage: Option<String>,
    /// What happens then, as a sentence.
    pub effect: &'static str,
    pub action: String,
    /// `None` while nobody has to act.
    pub severity: Option<Severity>,
    /// The source and the values of the alert to raise. `None` if the subject has an alert of its own kind, from the state or its account.
    alert: Option<(String, AlertValues)>,
}

impl Expiry {
    /// The kinds of [`Service::expiry_alerts`].
    pub(crate) const ALERT_KINDS: [AlertKind; 2] = [AlertKind::TokenExpiring, AlertKind::CredentialExpiring];

    fn of_server(subject: impl Into<String>, due: Millis, effect: &'static str, action: &str) -> Self {
        Self {
            subject: subject.into(),
            place: Place::Server,
            account: None,
            due: Some(due),
            shortage: None,
            effect,
            action: action.to_owned(),
            severity: None,
            alert: None,
        }
    }

    /// As in `The cluster CA expires on 2046-01-31`.
    #[must_use]
    pub fn summary(&self, now: Millis) -> String {
        let date = self.due.map(|due| warning::in_words(due, now));
        let limits: Vec<_> = self.shortage.iter().cloned().chain(date).collect();
        format!("{} {}", self.subject, limits.join(" and "))
    }

    fn alert(self) -> Option<NewAlert> {
        let (source, values) = self.alert?;
        Some(NewAlert::new(source, self.severity?, values).of_account(self.account).due(self.due))
    }
}

impl Service {
    /// Everything that expires: what needs action first, and then by date. This decodes all proofs.
    #[must_use]
    pub fn expiries(&self, state: &State) -> Vec<Expiry> {
        let now = state.time(self.now());
        let mut all = self.certificate_expiries(state, now);
        all.extend(state.all_tokens().filter_map(|token| tokens::expiry(state, token, now)));
        all.extend(state.accounts().flat_map(|account| accounts::expiries(state, account)));
        all.sort_by_key(|expiry| (expiry.severity.is_none(), expiry.due));
        all
    }

    /// The alerts for tokens and certificates.
    pub(crate) fn expiry_alerts(&self, state: &State, now: Millis) -> Vec<NewAlert> {
        // There can be very many tokens, so only those with a warning are put into words.
        let urgent = state.all_tokens().filter(|token| tokens::severity(token, now).is_some());
        let tokens = urgent.filter_map(|token| tokens::expiry(state, token, now));
        tokens.chain(self.certificate_expiries(state, now)).filter_map(Expiry::alert).collect()
    }
}

/// The severity of an alert that is raised elsewhere, if it is open.
fn open_severity(state: &State, kind: AlertKind, source: impl Into<String>) -> Option<Severity> {
    state.alert(&AlertKey { kind, source: source.into() }).map(|alert| alert.severity)
}
