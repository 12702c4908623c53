//! What the vendor learns of the demand that an account could not meet.

use super::limits::SHORTFALL_PERIOD;
use crate::basics::LicenseId;
use crate::demand::DemandKind;
use crate::state::State;
use crate::terms::License;
use serde::{Deserialize, Serialize};

/// What an account lacks of a license, as the vendor learns it. It names nobody.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Shortfall {
    /// The sum of [`crate::Pool::unmet_by_shortage`].
    pub unmet: u64,
    /// In the last 30 days.
    pub denials: u64,
    pub waits: u64,
}

/// What the server advises its customer to own of a license, as the vendor learns it. It names nobody, and no rule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct VendorAdvice {
    pub to_buy: u64,
    /// The quantity that the server knew of. The vendor may have sold more since.
    pub purchased: u64,
    pub reason: String,
}

/// The advice that the next or the outstanding synchronization sends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentAdvice {
    pub license: LicenseId,
    pub advice: VendorAdvice,
}

impl State {
    /// `None` if the account lacks nothing of this license, or does not share its demand with the vendor.
    #[must_use]
    pub fn shortfall(&self, license: &License) -> Option<Shortfall> {
        if !self.shares_demand(self.account(license.account)?.vendor) {
            return None;
        }
        let mut shortfall = Shortfall::default();
        for va in self.virtual_accounts(license.account) {
            shortfall.unmet += self.pool(va.id, license.id).map_or(0, |pool| pool.unmet_by_shortage);
            shortfall.waits += self.queue(va.id, license.id).count() as u64;
            let log = self.demand_log(va.id, license.id).rev();
            for entry in log.take_while(|entry| entry.at.plus(SHORTFALL_PERIOD) > self.now()) {
                shortfall.denials += u64::from(entry.kind == DemandKind::Denied);
                shortfall.waits += u64::from(matches!(entry.kind, DemandKind::Waited | DemandKind::GaveUp));
            }
        }
        Some(shortfall).filter(|shortfall| *shortfall != Shortfall::default())
    }

    /// What a synchronization says with [`License::shortfall_sent`].
    #[must_use]
    pub fn sent_advice(&self, license: LicenseId) -> Option<&VendorAdvice> {
        self.sent_advice.get(&license).map(|sent| &sent.advice)
    }
}
