//! Vendors: added, changed and removed.

use crate::accounts::{MAX_VENDORS, StoredVendor, Vendor};
use crate::basics::{AccountId, Digest32, MAX_PEM, MAX_TEXT, Reason, Refusal, VendorId, at, inputs, refuse};
use crate::messages::{EventValues, Text};
use crate::state::{Apply, Done, Outcome};

impl Apply<'_> {
    pub fn set_vendor(
        &mut self,
        id: Option<VendorId>,
        name: &str,
        root: &str,
        url: &str,
        adopted: &[AccountId],
        root_hash: Option<Digest32>,
    ) -> Done {
        inputs::name("vendor name", name).map_err(at("name"))?;
        inputs::text("central URL", url, MAX_TEXT).map_err(at("url"))?;
        let awaited_root =
            if root.is_empty() { root_hash.or_else(|| self.state.vendor(id?)?.awaited_root) } else { None };
        if awaited_root.is_some() && !url.is_empty() {
            let message = "The vendor's root has not arrived yet. To go online, connect with its invitation again.";
            return Err(refuse(Reason::State, message).at("url"));
        }
        if (root.is_empty() && awaited_root.is_none()) || root.len() > MAX_PEM {
            return Err(refuse(Reason::Invalid, format!("A vendor root has 1 to {MAX_PEM} bytes.")).at("root"));
        }
        id.map(|id| self.vendor(id)).transpose()?;
        self.check_own_central(id, root, url)?;
        if self.state.vendors().any(|other| Some(other.id) != id && other.name == name) {
            let message = format!("There already is a vendor \"{name}\"; give this one another name.");
            return Err(refuse(Reason::Exists, message).at("name"));
        }
        let hides_demand = id.is_none_or(|known| !self.state.shares_demand(known));
        let vendor = Text::new(name);
        let (id, values) = match (id, self.state.vendors().count()) {
            (Some(id), _) => (id, EventValues::VendorChanged { vendor }),
            (None, 0) => (VendorId::FIRST, EventValues::VendorAdded { vendor }),
            (None, ..MAX_VENDORS) => (VendorId(self.next_id()), EventValues::VendorAdded { vendor }),
            (None, _) => return Err(refuse(Reason::Limit, format!("There are already {MAX_VENDORS} vendors."))),
        };
        let mut stored =
            StoredVendor { id, name: name.into(), root: root.into(), url: url.into(), hides_demand, awaited_root };
        if id == VendorId::FIRST {
            self.set_first_central(std::mem::take(&mut stored.root), std::mem::take(&mut stored.url));
        }
        self.state.vendors.put(stored, self.changes);
        self.adopt_accounts(id, adopted);
        self.inform(None, values);
        Ok(Outcome::Created(id.0))
    }

    /// Takes effect when the next synchronization begins, because an outstanding request must keep its bytes. Returns
    /// the vendor's id, as [`Self::set_vendor`] does.
    pub fn share_demand(&mut self, id: VendorId, is_shared: bool) -> Done {
        let name = self.vendor(id)?.name.to_owned();
        if is_shared != self.state.shares_demand(id) {
            self.store_sharing(id, is_shared);
            self.inform(None, EventValues::DemandSharingChanged { vendor: Text::new(name), is_shared });
        }
        Ok(Outcome::Created(id.0))
    }

    /// The setting `vendor-root` is about to become `root`. If it was empty, that adds the first vendor.
    pub fn note_first_root(&mut self, root: &str) {
        if !root.is_empty() && self.state.vendor(VendorId::FIRST).is_none() {
            self.store_sharing(VendorId::FIRST, false);
        }
    }

    fn store_sharing(&mut self, id: VendorId, is_shared: bool) {
        let unnamed = || StoredVendor { id, name: Vendor::UNNAMED.to_owned(), ..StoredVendor::default() };
        let stored = self.state.vendors.row(&id).cloned().unwrap_or_else(unnamed);
        self.state.vendors.put(StoredVendor { hides_demand: !is_shared, ..stored }, self.changes);
    }

    /// With another vendor's root or URL, a vendor would get that vendor's licenses or send it its own usage.
    pub fn check_own_central(&self, id: Option<VendorId>, root: &str, url: &str) -> Result<(), Refusal> {
        let url = url.trim_end_matches('/');
        for other in self.state.vendors().filter(|other| Some(other.id) != id) {
            let has_url = !url.is_empty() && other.url.trim_end_matches('/').eq_ignore_ascii_case(url);
            if has_url || (!root.is_empty() && other.root == root) {
                let what = if has_url { "central URL" } else { "root certificate" };
                return Err(refuse(Reason::Exists, format!("This is the {what} of vendor \"{}\".", other.name)));
            }
        }
        Ok(())
    }

    fn adopt_accounts(&mut self, vendor: VendorId, adopted: &[AccountId]) {
        // The first account that was registered has brought the issuer of the certificate for products.
        let oldest = self.state.accounts().find(|account| account.sync.last_success.is_some());
        if oldest.is_some_and(|oldest| adopted.contains(&oldest.id)) {
            self.change_server_certificate(|certificate| certificate.vendor = vendor);
        }
        for id in adopted {
            self.change_account(*id, |account| account.vendor = vendor);
        }
    }

    pub fn remove_vendor(&mut self, id: VendorId) -> Done {
        let name = self.vendor(id)?.name.to_owned();
        if let Some(account) = self.state.accounts_of(id).next() {
            let message =
                format!("Vendor \"{name}\" still has account \"{}\"; delete its accounts first.", account.name);
            return Err(refuse(Reason::NotEmpty, message));
        }
        self.state.vendors.remove(&id, self.changes);
        if id == VendorId::FIRST {
            self.set_first_central(String::new(), String::new());
        }
        self.release_server_certificate(id);
        self.inform(None, EventValues::VendorRemoved { vendor: Text::new(name) });
        Ok(Outcome::Done)
    }

    fn set_first_central(&mut self, root: String, url: String) {
        let settings = self.edit_settings();
        settings.vendor_root = root;
        settings.central_url = url;
    }

    pub fn vendor(&self, id: VendorId) -> Result<Vendor<'_>, Refusal> {
        self.state.vendor(id).ok_or_else(|| refuse(Reason::NotFound, format!("There is no vendor {id}.")))
    }
}
