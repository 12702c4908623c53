//! The first contact with central, before anything changes and before the invitation is used. It brings the root, and
//! shows whether this server has the right time.

use super::account::is_invited;
use crate::service::{Call, Service};
use crate::services::vendors::{read_root, root_of, with_root_hash};
use connectors::outgoing::explain;
use documents::{INTRODUCTION_PATH, Introduction, Invitation};
use license::{Action, AlertValues, CLOCK_JUMP, Millis, NewAlert};
use net::{AdminError, Kind};
use upstream::VendorRoot;
use web::view::minute;

impl Service {
    /// The root of an invitation. `url` is empty on an air-gapped server, and then the root may still be unknown.
    pub(super) async fn invited_root(
        &self,
        call: &Call,
        invitation: &Invitation,
        url: &str,
    ) -> Result<Option<VendorRoot>, AdminError> {
        let state = self.state();
        let known = with_root_hash(&state, &invitation.root_hash);
        let root = invitation.root.as_deref().map(read_root).transpose()?.or_else(|| root_of(known?));
        let mut accounts = known.into_iter().flat_map(|known| state.accounts_of(known.id));
        // A repeated call only shows the connection string again.
        if accounts.any(|account| is_invited(account, invitation) && account.root().is_some()) {
            return Ok(root);
        }
        // Only who may set the URL of a vendor can make the server contact another one.
        let url = match call.permit(Action::ManageSettings, &state) {
            Err(_) if !url.is_empty() => known.map_or("", |known| known.url),
            _ => url,
        };
        let introduced = match url {
            "" => None,
            _ => match self.introduction(&connectors::login::removed(url), invitation).await {
                Ok(introduced) => Some(introduced),
                // An older central has no introduction. The registration reports any other cause.
                Err(_) if root.is_some() => None,
                Err(error) => return Err(error),
            },
        };
        if let Some((_, time)) = &introduced {
            check_clock(self.now(), state.now(), *time)?;
        }
        check_standstill(state.now(), self.now())?;
        Ok(root.or(introduced.map(|(root, _)| root)))
    }

    async fn introduction(&self, url: &str, invitation: &Invitation) -> Result<(VendorRoot, Millis), AdminError> {
        let path = format!("{}{INTRODUCTION_PATH}", url.trim_end_matches('/'));
        let fetched = async { anyhow::Ok(serde_json::from_value(self.outgoing()?.unverified_json(&path).await?)?) };
        let Introduction { root, time, .. } = fetched.await.map_err(|error| {
            let error = AdminError::new(Kind::Unreachable, "central was not reached, and nothing has changed")
                .because(format!("the connection to central at {url} failed: {}", explain(&error)));
            super::with_network_step(error)
        })?;
        let root = VendorRoot::with_hash(&root.0, &invitation.root_hash).ok_or_else(|| {
            AdminError::new(Kind::Invalid, "the invitation is not from this central, and nothing has changed")
                .because(format!("{url} has another root certificate than the invitation"))
                .at("invitation")
                .hint("ask the vendor for a new invitation, and check that the name leads to its central")
        })?;
        Ok((root, time))
    }
}

fn check_clock(own: Millis, cluster_time: Millis, central: Millis) -> Result<(), AdminError> {
    if own.0.abs_diff(central.0) <= CLOCK_JUMP {
        return Ok(());
    }
    let then =
        if long_standstill(cluster_time, central).is_some() { "run `licraft clock accept`" } else { "connect again" };
    Err(AdminError::new(Kind::State, "this server's clock differs from central's, so the invitation was not used")
        .because(format!("this server has {}, and central has {}", minute(own), minute(central)))
        .hint(format!("if central is wrong, tell the vendor. Otherwise, correct the clock with NTP, and {then}")))
}

/// Certificates tolerate a shorter difference.
fn long_standstill(cluster_time: Millis, clock: Millis) -> Option<AlertValues> {
    let values = NewAlert::standstill(cluster_time, clock)?.values;
    matches!(values, AlertValues::TimeStandsStill { is_long: true, .. }).then_some(values)
}

fn check_standstill(cluster_time: Millis, clock: Millis) -> Result<(), AdminError> {
    let Some(text) = long_standstill(cluster_time, clock).map(|values| values.text()) else { return Ok(()) };
    Err(AdminError::new(Kind::State, "this server's time is wrong, so the invitation was not used")
        .because(text.message)
        .hint("if the clock is behind, correct it. Otherwise, run ")
        .command("clock accept"))
}
