//! The vendors whose centrals this server trusts.

use super::{gone, page, unused_name};
use crate::caller::Permit;
use crate::service::{Call, Service};
use crate::view::{id, missing};
use connectors::login;
use documents::VendorString;
use input::shell::word;
use license::{Account, AccountId, Action, Command, State, VendorId};
use net::{AdminError, Kind};
use proto::admin::{AddVendorRequest, ChangeVendorRequest, ListVendorsReply, ListVendorsRequest, Vendor, VendorRef};
use tonic::Request;
use upstream::VendorRoot;

/// How many accounts an error names.
const NAMED: usize = 5;

impl proto::calls::Vendors for Service {
    async fn list(&self, request: Request<ListVendorsRequest>) -> Result<ListVendorsReply, AdminError> {
        let (call, request) = Call::split(request)?;
        let state = self.state();
        call.permit(Action::Look, &state)?;
        let (vendors, total) = page(state.vendors().map(|vendor| message(&state, vendor)), &request)?;
        Ok(ListVendorsReply { vendors, total })
    }

    async fn add(&self, request: Request<AddVendorRequest>) -> Result<Vendor, AdminError> {
        let (call, request) = Call::split(request)?;
        let permit = call.permit(Action::ManageSettings, &self.state())?;
        let (root, url) = read_vendor_string(&request.vendor_string)?;
        let url = checked_url(request.url.as_ref().unwrap_or(&url))?;
        let name = input::typed::trim(&request.name);
        let _lock = self.changing_settings.lock().await;
        let state = self.state();
        if let Some(id) = call.answered(&state) {
            return self.vendor(id?);
        }
        if let Some(known) = with_root_hash(&state, &pki::sha256(root.der())) {
            if known.awaited_root.is_none() {
                return repeated(message(&state, known), name, &url, request.share_demand);
            }
            self.step(&call, &permit, root.arrival(&state, known, &url)).await?;
            return repeated(self.vendor(known.id.0)?, name, &url, request.share_demand);
        }
        self.name_first_vendor(&call, &permit).await?;
        let name = if name.is_empty() { free_name(&state, &root) } else { name.to_owned() };
        let command = Command::SetVendor {
            vendor: None,
            name,
            root: root.pem(),
            url,
            adopted: adopted(&state, &root),
            root_hash: None,
        };
        let command = if request.share_demand == Some(true) {
            let vendor = VendorId(self.step(&call, &permit, command).await?);
            Command::ShareDemand { vendor, is_shared: true }
        } else {
            command
        };
        self.vendor(Service::change(self, &call, |_| Ok((permit, command))).await?)
    }

    async fn change(&self, request: Request<ChangeVendorRequest>) -> Result<Vendor, AdminError> {
        let (call, request) = Call::split(request)?;
        let permit = call.permit(Action::ManageSettings, &self.state())?;
        let _lock = self.changing_settings.lock().await;
        let state = self.state();
        // After a rename, the name of a repeated call is gone.
        if let Some(id) = call.answered(&state) {
            return self.vendor(id?);
        }
        let vendor = find(&state, &request.vendor)?;
        let name = request.name.map_or_else(|| name_of(vendor), |name| input::typed::trim(&name).to_owned());
        let mut url = request.url.map_or_else(|| Ok(login::removed(vendor.url)), |url| checked_url(&url))?;
        let mut settings = state.settings().clone();
        match &request.login {
            Some(text) => {
                let text = input::typed::trim(text);
                self.put_central_login(&mut settings, &url, text).map_err(|error| error.at("login"))?;
            }
            // Until an upgrade is finished, the stored URL may have a login that is not shown.
            None if url == login::removed(vendor.url) => vendor.url.clone_into(&mut url),
            None => {}
        }
        let root = match request.root {
            Some(pem) => read_root(pem.as_bytes())?.pem(),
            None => vendor.root.to_owned(),
        };
        let sharing = request.share_demand.filter(|is_shared| *is_shared != state.shares_demand(vendor.id));
        if !request.force {
            self.check_dependents(&state, vendor, &root, &url).await?;
        }
        if settings != *state.settings() {
            self.step(&call, &permit, Command::SetSettings { settings }).await?;
        }
        let has_other_changes = name != vendor.name || root != vendor.root || url != vendor.url;
        let mut command =
            Command::SetVendor { vendor: Some(vendor.id), name, root, url, adopted: Vec::new(), root_hash: None };
        // The sharing comes last, so that a refused name or URL leaves it unchanged.
        if let Some(is_shared) = sharing {
            if has_other_changes {
                self.step(&call, &permit, command).await?;
            }
            command = Command::ShareDemand { vendor: vendor.id, is_shared };
        }
        self.vendor(Service::change(self, &call, |_| Ok((permit, command))).await?)
    }

    async fn remove(&self, request: Request<VendorRef>) -> Result<(), AdminError> {
        let (call, request) = Call::split(request)?;
        let _lock = self.changing_settings.lock().await;
        let command = |state: &State| Ok(Command::RemoveVendor { vendor: find(state, &request.vendor)?.id });
        self.change_server(&call, Action::ManageSettings, command).await
    }
}

impl Service {
    /// Adds a vendor whose root comes with its first response.
    pub(super) async fn await_vendor(&self, call: &Call, hash: [u8; 32]) -> Result<VendorId, AdminError> {
        let permit = call.permit(Action::ManageSettings, &self.state())?;
        let _lock = self.changing_settings.lock().await;
        let state = self.state();
        if let Some(known) = with_root_hash(&state, &hash) {
            return Ok(known.id);
        }
        self.name_first_vendor(call, &permit).await?;
        let name = VendorRoot::provisional_name(&hash);
        let command = Command::SetVendor {
            vendor: None,
            name,
            root: String::new(),
            url: String::new(),
            adopted: Vec::new(),
            root_hash: Some(hash),
        };
        Ok(VendorId(self.step(call, &permit, command).await?))
    }

    /// Beside a second vendor, lists show the first one's name, and the state cannot read it from the certificate.
    async fn name_first_vendor(&self, call: &Call, permit: &Permit) -> Result<(), AdminError> {
        let state = self.state();
        let Some(first) = state.vendors().find(|vendor| vendor.name != name_of(*vendor)) else { return Ok(()) };
        let naming = Command::SetVendor {
            vendor: Some(first.id),
            name: name_of(first),
            root: first.root.to_owned(),
            url: first.url.to_owned(),
            adopted: Vec::new(),
            root_hash: None,
        };
        self.step(call, permit, naming).await.map(drop)
    }

    /// Refuses a new root or URL for a vendor if that could cut its accounts off from their central.
    pub(super) async fn check_dependents(
        &self,
        state: &State,
        vendor: license::Vendor<'_>,
        root: &str,
        url: &str,
    ) -> Result<(), AdminError> {
        let is_new_root = root != vendor.root;
        let is_new_url = !url.is_empty() && !vendor.url.is_empty() && login::removed(url) != login::removed(vendor.url);
        if !is_new_root && !is_new_url {
            return Ok(());
        }
        let root = read_root(root.as_bytes())?;
        let is_affected = |account: &&Account| account.root().is_some_and(|own| is_new_url || own != root.der());
        let Some(accounts) = in_words(state.accounts_of(vendor.id).filter(is_affected)) else { return Ok(()) };
        let name = name_of(vendor);
        let effect = if is_new_root {
            format!("would get no more purchases or renewals, unless {name} has changed its root")
        } else {
            // A central that has moved proves who it is, so nothing breaks.
            let proven = async { self.outgoing()?.check_issuer(url, root.der()).await };
            let Err(error) = proven.await else { return Ok(()) };
            format!(
                "would send usage to {url}, which has not proved to be the central of {name} ({error}), and \
                 may get no more purchases or renewals"
            )
        };
        let why =
            format!("{accounts} {effect}. For another vendor, run `licraft connect` with its invitation instead.");
        let error = AdminError::new(Kind::State, "accounts depend on this vendor's root and URL").because(why);
        Err(error.at("force").hint("to confirm the change, set `force`"))
    }

    /// The response to a change: the current vendor.
    pub(super) fn vendor(&self, id: u64) -> Result<Vendor, AdminError> {
        let state = self.state();
        Ok(message(&state, state.vendor(VendorId(id)).ok_or_else(|| gone("vendor"))?))
    }
}

/// The root and the URL in a vendor string. A root certificate alone, as older centrals give it, has an empty URL.
fn read_vendor_string(text: &str) -> Result<(VendorRoot, String), AdminError> {
    if text.contains("-----BEGIN") {
        return Ok((read_root(text.as_bytes()).map_err(|error| error.at("vendor_string"))?, String::new()));
    }
    let string: VendorString = text.parse().map_err(|why: &str| {
        let error = AdminError::new(Kind::Invalid, "this is not a vendor string").because(why).at("vendor_string");
        error.hint("copy all of it from the vendor's message, or from your page at its central")
    })?;
    Ok((read_root(&string.root)?, string.url))
}

pub(super) fn read_root(file: &[u8]) -> Result<VendorRoot, AdminError> {
    VendorRoot::from_pem(file).map_err(|error| {
        AdminError::new(Kind::Invalid, "this is not a vendor root certificate").because(error.to_string()).at("root")
    })
}

pub(super) fn checked_url(text: &str) -> Result<String, AdminError> {
    let checked = crate::settings::CENTRAL_URL.checked(input::typed::trim(text));
    checked.map_err(|why| AdminError::new(Kind::Invalid, "this is not a central URL").because(why).at("url"))
}

/// The outcome of adding a vendor that is already there.
fn repeated(known: Vendor, name: &str, url: &str, share_demand: Option<bool>) -> Result<Vendor, AdminError> {
    let change = if known.url.trim_end_matches('/') != url.trim_end_matches('/') {
        format!("--url {}", word(url))
    } else if !name.is_empty() && name != known.name {
        format!("--name {}", word(name))
    } else if share_demand.is_some_and(|is_shared| is_shared != known.shares_demand) {
        format!("--share-demand {}", !known.shares_demand)
    } else {
        return Ok(known);
    };
    let error =
        AdminError::new(Kind::Exists, format!("this vendor is already known as {}, with other values", known.name));
    Err(error.hint("to change it, ").run(format!("vendor set {} {change}", word(&known.name))))
}

/// The name in the root, with a number if it is taken. Two centrals may both have kept the default name.
fn free_name(state: &State, root: &VendorRoot) -> String {
    unused_name(&root.vendor_name(), state.vendors().map(name_of))
}

/// See [`Command::SetVendor`].
fn adopted(state: &State, root: &VendorRoot) -> Vec<AccountId> {
    let accounts = state.accounts_of(VendorId::FIRST);
    accounts.filter(|account| account.root() == Some(root.der())).map(|account| account.id).collect()
}

/// `None` if there is no account.
fn in_words<'a>(accounts: impl Iterator<Item = &'a Account>) -> Option<String> {
    let names: Vec<_> = accounts.map(|account| account.name.as_str()).collect();
    match names.len() {
        0 => None,
        1 => Some(format!("Account {}", names[0])),
        2..=NAMED => Some(format!("Accounts {}", names.join(", "))),
        all => Some(format!("Accounts {} and {} more", names[..NAMED].join(", "), all - NAMED)),
    }
}

/// A vendor by name, `id:ID`, or the fingerprint of its root. With an empty name, the only vendor.
pub(super) fn find<'a>(state: &'a State, name: &str) -> Result<license::Vendor<'a>, AdminError> {
    if name.is_empty() && state.has_several_vendors() {
        let error = AdminError::new(Kind::Invalid, "there are several vendors").at("vendor");
        return Err(error.hint("choose one with --vendor; ").command("vendor list").then(" shows them"));
    }
    let is_meant = |vendor: &license::Vendor<'_>| match (id(name), input::typed::fingerprint(name)) {
        (Some(id), _) => vendor.id.0 == id,
        (_, Some(hash)) => root_hash(*vendor) == Some(hash),
        _ => name.is_empty() || input::name::same(&name_of(*vendor), name),
    };
    state.vendors().find(is_meant).ok_or_else(|| missing("vendor", name, "vendor list").at("vendor"))
}

pub(super) fn with_root_hash<'a>(state: &'a State, hash: &[u8; 32]) -> Option<license::Vendor<'a>> {
    state.vendors().find(|vendor| root_hash(*vendor).as_ref() == Some(hash))
}

fn root_hash(vendor: license::Vendor<'_>) -> Option<[u8; 32]> {
    vendor.awaited_root.or_else(|| Some(pki::sha256(root_of(vendor)?.der())))
}

/// Each root was checked before it was stored.
pub(super) fn root_of(vendor: license::Vendor<'_>) -> Option<VendorRoot> {
    VendorRoot::from_pem(vendor.root.as_bytes()).ok()
}

pub(super) fn name_of(vendor: license::Vendor<'_>) -> String {
    if vendor.name == license::Vendor::UNNAMED
        && let Some(root) = root_of(vendor)
    {
        return root.vendor_name();
    }
    vendor.name.to_owned()
}

fn message(state: &State, vendor: license::Vendor<'_>) -> Vendor {
    Vendor {
        id: vendor.id.0,
        name: name_of(vendor),
        url: login::removed(vendor.url),
        accounts: state.accounts_of(vendor.id).count() as u64,
        fingerprint: root_hash(vendor).map(|hash| pki::ca::fingerprint_of_hash(&hash)).unwrap_or_default(),
        shares_demand: state.shares_demand(vendor.id),
    }
}
