//! Tells the vendor which of its products share seats that are counted by run.

use crate::basics::{AccountId, LicenseId, Millis};
use crate::state::Apply;
use crate::synchronization::limits::SHARING_DAYS;
use crate::terms::MAX_SHARING_PRODUCTS_SENT;
use std::cmp::Reverse;
use std::collections::BTreeMap;

impl Apply<'_> {
    /// Stores the products that the next synchronization names, so that every leader sends the same bytes.
    pub(super) fn freeze_sharing_products(&mut self, account: AccountId) {
        let first_day = (self.now.0 / Millis::DAY).saturating_sub(SHARING_DAYS);
        let mut recent = Vec::new();
        for license in self.state.licenses(account).filter(|license| license.policy.is_counted_by_run()) {
            let products = license.sharing_products.iter().filter(|(_, day)| **day >= first_day);
            recent.extend(products.map(|(product, day)| (Reverse(*day), license.id, product.clone())));
        }
        recent.sort_unstable();
        let mut sent = BTreeMap::<LicenseId, Vec<String>>::new();
        for (_, license, product) in recent.into_iter().take(MAX_SHARING_PRODUCTS_SENT) {
            sent.entry(license).or_default().push(product);
        }
        let mut changed = Vec::new();
        for license in self.state.licenses(account) {
            let mut products = sent.remove(&license.id).unwrap_or_default();
            products.sort_unstable();
            if products != license.sharing_products_sent {
                changed.push((license.id, products));
            }
        }
        for (id, products) in changed {
            self.change_license(id, |license| license.sharing_products_sent = products);
        }
    }
}
