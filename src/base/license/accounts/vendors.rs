//! The vendors of a server. The root and the URL of the first one are settings.

use super::Account;
use crate::basics::{AccountId, Digest32, VendorId};
use crate::state::State;
use serde::{Deserialize, Serialize};

/// A vendor whose central this server trusts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Vendor<'a> {
    pub id: VendorId,
    pub name: &'a str,
    /// The root certificate, as PEM. Empty while it is awaited.
    pub root: &'a str,
    /// The SHA-256 of a root that has not arrived. On an air-gapped server, central's first response brings it.
    pub awaited_root: Option<Digest32>,
    /// The base URL of its central. Empty if only files are exchanged.
    pub url: &'a str,
}

/// The record of a [`Vendor`]. For the first vendor it is optional, and has neither root nor URL.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredVendor {
    pub id: VendorId,
    pub name: String,
    pub root: String,
    pub url: String,
    /// The opposite of [`State::shares_demand`], because vendors from before version 10 lack this field.
    pub hides_demand: bool,
    pub awaited_root: Option<Digest32>,
}

impl VendorId {
    /// The vendor of the settings `vendor-root` and `central-url`, and of all data before version 7.
    pub const FIRST: Self = Self(0);
    /// Stands for a vendor that was removed.
    pub const REMOVED: Self = Self(u64::MAX);
}

impl Vendor<'_> {
    /// The name of the first vendor while it has no record.
    pub const UNNAMED: &'static str = "First vendor";
}

impl State {
    #[must_use]
    pub fn vendor(&self, id: VendorId) -> Option<Vendor<'_>> {
        let stored = self.vendors.get(&id);
        let (root, url) = match id {
            VendorId::FIRST => (&self.settings().vendor_root, &self.settings().central_url),
            _ => (&stored?.root, &stored?.url),
        };
        let name = stored.map_or(Vendor::UNNAMED, |stored| &stored.name);
        let awaited_root = if root.is_empty() { Some(stored?.awaited_root?) } else { None };
        Some(Vendor { id, name, root, awaited_root, url })
    }

    /// All vendors, oldest first.
    pub fn vendors(&self) -> impl Iterator<Item = Vendor<'_>> {
        let later = self.vendors.keys().copied().filter(|id| *id != VendorId::FIRST);
        std::iter::once(VendorId::FIRST).chain(later).filter_map(|id| self.vendor(id))
    }

    #[must_use]
    pub fn has_several_vendors(&self) -> bool {
        !self.vendors.is_empty() && self.vendors().nth(1).is_some()
    }

    /// Whether synchronizations tell this vendor about denials, waits, unmet demand and the purchase advice.
    #[must_use]
    pub fn shares_demand(&self, vendor: VendorId) -> bool {
        self.vendors.get(&vendor).is_none_or(|stored| !stored.hides_demand)
    }

    pub fn accounts_of(&self, vendor: VendorId) -> impl Iterator<Item = &Account> {
        self.accounts().filter(move |account| account.vendor == vendor)
    }

    /// The vendor's name for lists and messages about an account. `None` unless there are several vendors.
    #[must_use]
    pub fn shown_vendor(&self, account: AccountId) -> Option<&str> {
        if !self.has_several_vendors() {
            return None;
        }
        Some(self.vendor(self.account(account)?.vendor)?.name)
    }

    /// The URL of the account's central. Empty if only files are exchanged.
    #[must_use]
    pub fn central_url(&self, account: AccountId) -> &str {
        match self.account(account).map(|account| account.vendor) {
            // This setting can be there before the root is.
            Some(VendorId::FIRST) => &self.settings().central_url,
            id => id.and_then(|id| self.vendor(id)).map_or("", |vendor| vendor.url),
        }
    }

    /// Whether products of another vendor than this one may use the server.
    #[must_use]
    pub fn serves_others_than(&self, vendor: VendorId) -> bool {
        self.accounts().any(|account| account.vendor != vendor && account.sync.last_success.is_some())
    }
}
