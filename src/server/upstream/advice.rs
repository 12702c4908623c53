//! The purchase advice that a synchronization sends to the vendor.

use super::client::{Result, Upstream};
use license::{AccountId, Command, LicenseId, State, UPKEEP, VendorAdvice};
use reports::{Advice, Scope};

impl Upstream {
    pub(super) async fn note_advice(&self, account: AccountId) -> Result<()> {
        let state = self.ledger().state();
        match tokio::task::spawn_blocking(move || changed_advice(&state, account)).await {
            Ok(advice) if advice.is_empty() => {}
            Ok(advice) => drop(self.commit(UPKEEP, Command::NoteAdvice { advice }).await?),
            // Purchases must still arrive.
            Err(error) => tracing::error!(%error, "the purchase advice could not be calculated"),
        }
        Ok(())
    }
}

/// Only for licenses whose denials and waits the vendor learns anyway.
fn changed_advice(state: &State, account: AccountId) -> Vec<(LicenseId, VendorAdvice)> {
    let scope = Scope::of_server(state);
    let lacking = state.licenses(account).filter(|license| state.shortfall(license).is_some());
    let all = lacking.map(|license| (license.id, Advice::of(&scope, license).for_vendor()));
    all.filter(|(license, advice)| state.sent_advice(*license) != Some(advice)).collect()
}
