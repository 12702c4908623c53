//! The vendor of an invitation. Its root identifies it, never its name or URL.

use crate::service::{Call, Service};
use crate::services::vendors::{checked_url, name_of, with_root_hash};
use connectors::login;
use documents::{Invitation, VendorString};
use input::shell::word;
use license::{Action, State, VendorId};
use net::{AdminError, Kind};
use proto::admin::{AddVendorRequest, ChangeVendorRequest};
use proto::calls::Vendors;

/// The vendor of an invitation, and what was done to it.
pub struct Invited {
    pub id: VendorId,
    pub is_new: bool,
    pub former_url: Option<String>,
    pub ignored_url: Option<IgnoredUrl>,
}

/// The URL in an invitation, if a known vendor keeps another one.
pub struct IgnoredUrl {
    pub url: String,
    pub why: String,
}

impl Service {
    pub(super) async fn invited_vendor(
        &self,
        call: &Call,
        invitation: &Invitation,
        is_offline: bool,
    ) -> Result<Invited, AdminError> {
        let url = if is_offline { String::new() } else { checked_url(&invitation.url)? };
        let state = self.state();
        let known = with_root_hash(&state, &invitation.root_hash);
        if known.is_none() {
            call.permit(Action::ManageSettings, &state)?;
            check_url_is_free(&state, &url, &invitation.root_hash)?;
        }
        let root = self.invited_root(call, invitation, &url).await?;
        let added = |id| Invited { id, is_new: known.is_none(), former_url: None, ignored_url: None };
        let Some(root) = root else {
            return Ok(added(match known {
                Some(known) => known.id,
                None => self.await_vendor(call, invitation.root_hash).await?,
            }));
        };
        let Some(known) = known.filter(|known| known.awaited_root.is_none()) else {
            let vendor_string = VendorString::new(&invitation.url, root.der()).to_string();
            let request = AddVendorRequest { vendor_string, url: Some(url), ..Default::default() };
            return Ok(added(VendorId(Vendors::add(self, call.nested(request)).await?.id)));
        };
        let unchanged = Invited { id: known.id, is_new: false, former_url: None, ignored_url: None };
        let has_registered_accounts = state.accounts_of(known.id).any(|account| account.root().is_some());
        // Files for one account must not stop the synchronization of the others.
        if is_same_url(known.url, &url) || (is_offline && has_registered_accounts) {
            return Ok(unchanged);
        }
        if let Err(denied) = call.permit(Action::ManageSettings, &state) {
            let why = format!("The invitation names {url}, but {}", denied.message);
            return if known.url.is_empty() && !is_offline {
                Err(denied)
            } else {
                Ok(Invited { ignored_url: Some(IgnoredUrl { url, why }), ..unchanged })
            };
        }
        // The root is public, so anyone can write an invitation with it. And an old invitation has an old URL.
        let needs_proof = !is_offline && (has_registered_accounts || !known.url.is_empty());
        if needs_proof && let Err(error) = async { self.outgoing()?.check_issuer(&url, root.der()).await }.await {
            let why = format!("The invitation names {url}, which has not proved to be this vendor's central: {error}");
            if known.url.is_empty() {
                let error = AdminError::new(Kind::Unreachable, "this vendor's accounts synchronize by files");
                return Err(error.because(why).hint("to keep it so, connect").with("connect --offline"));
            }
            return Ok(Invited { ignored_url: Some(IgnoredUrl { url, why }), ..unchanged });
        }
        let vendor = format!("id:{}", known.id);
        let request = ChangeVendorRequest { vendor, url: Some(url), force: true, ..Default::default() };
        Vendors::change(self, call.nested(request)).await?;
        Ok(Invited { former_url: (!known.url.is_empty()).then(|| login::removed(known.url)), ..unchanged })
    }
}

fn is_same_url(one: &str, other: &str) -> bool {
    login::removed(one).trim_end_matches('/').eq_ignore_ascii_case(other.trim_end_matches('/'))
}

/// A new root at a known URL is a forgery, or a central that was set up again. Only the administrator can tell.
fn check_url_is_free(state: &State, url: &str, root_hash: &[u8; 32]) -> Result<(), AdminError> {
    let Some(other) = state.vendors().find(|vendor| !url.is_empty() && is_same_url(vendor.url, url)) else {
        return Ok(());
    };
    let name = name_of(other);
    let why = format!(
        "{url} is the central of {name}, but the invitation has another root certificate, with the fingerprint {}",
        pki::ca::fingerprint_of_hash(root_hash)
    );
    Err(AdminError::new(Kind::Exists, format!("the invitation is not from vendor {name}, and nothing has changed"))
        .because(why)
        .at("invitation")
        .hint("ask the vendor whether that is its fingerprint. If so, first clear the old vendor's URL")
        .with(format!("vendor set {} --url ''", word(&name))))
}
