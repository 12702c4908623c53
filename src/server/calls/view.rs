//! The state as a caller sees it. Records are found by name or `id:ID`. The name of the only account can be left out.

use crate::caller::{Caller, Permit};
use license::*;
use net::{AdminError, Kind};
use proto::admin::{InstanceRef, TokenRef, VirtualAccountRef};

/// The state as one caller sees it. Records that the caller may not see count as missing.
#[derive(Clone, Copy)]
pub struct View<'a> {
    pub state: &'a State,
    pub caller: &'a Caller,
}

impl<'a> View<'a> {
    /// # Errors
    /// When the caller may not do `action` in `place`.
    pub fn permit(&self, action: Action, place: Place) -> Result<Permit, AdminError> {
        self.caller.permit(action, place, self.state)
    }

    pub fn sees(&self, place: Place) -> bool {
        self.caller.rights.may(Action::Look, place, self.state)
    }

    /// Whether the caller sees at least a part of the account.
    fn sees_account(&self, account: &Account) -> bool {
        let part = |va: &VirtualAccount| self.sees(Place::VirtualAccount(va.id));
        self.sees(Place::Account(account.id)) || self.state.virtual_accounts(account.id).any(part)
    }

    /// The accounts that the caller sees completely.
    pub fn accounts(&self) -> impl Iterator<Item = &'a Account> {
        self.state.accounts().filter(move |account| self.sees(Place::Account(account.id)))
    }

    /// The account `name`. With an empty name, the only account.
    pub fn account(&self, name: &str) -> Result<&'a Account, AdminError> {
        let seen = |account: &&Account| self.sees_account(account);
        if name.is_empty() {
            let mut accounts = self.state.accounts().filter(seen);
            return match (accounts.next(), accounts.next()) {
                (Some(only), None) => Ok(only),
                (None, _) => Err(AdminError::new(Kind::NotFound, "there is no account yet")
                    .hint("enter your vendor's invitation")
                    .with("connect")),
                _ => Err(AdminError::new(Kind::Invalid, "there are several accounts")
                    .hint("choose one with --account; ")
                    .command("account list")
                    .then(" shows them")),
            };
        }
        let found = match id(name) {
            Some(id) => self.state.account(AccountId(id)),
            None => self.state.account_by_name(name),
        };
        found.filter(seen).ok_or_else(|| missing("account", name, "account list").at("account"))
    }

    /// The account `name`. With an empty name, the only account that has `license`.
    pub(crate) fn account_with(&self, name: &str, license: &str) -> Result<&'a Account, AdminError> {
        if !name.is_empty() || matches!(license, "" | "*") {
            return self.account(name);
        }
        let mut accounts: Vec<_> = self.state.accounts().filter(|account| self.sees_account(account)).collect();
        if accounts.len() < 2 {
            return self.account(name);
        }
        // An account in which the name is ambiguous has the license too.
        accounts.retain(|account| !self.license(account, license).is_err_and(|error| error.kind == Kind::NotFound));
        match accounts[..] {
            [only] => Ok(only),
            [] => Err(missing("license", license, "license list").at("license")),
            _ => Err(AdminError::new(Kind::Invalid, format!("several accounts have the license `{license}`"))
                .hint("choose one with --account; ")
                .command("license list")
                .then(" shows them")),
        }
    }

    /// The license `name`, if the caller may manage the licenses of its account.
    pub(crate) fn managed_license(
        &self,
        account: &str,
        name: &str,
    ) -> Result<(&'a Account, &'a License, Permit), AdminError> {
        let account = self.account_with(account, name)?;
        let permit = self.permit(Action::ManageLicenses, Place::Account(account.id))?;
        Ok((account, self.license(account, name)?, permit))
    }

    /// The account `name`, if the caller may do `action` there.
    pub fn account_for(&self, action: Action, name: &str) -> Result<(&'a Account, Permit), AdminError> {
        let account = self.account(name)?;
        Ok((account, self.permit(action, Place::Account(account.id))?))
    }

    /// The account `name`. `None` for an empty name, which means the whole server.
    pub fn account_or_server(&self, name: &str) -> Result<Option<&'a Account>, AdminError> {
        if name.is_empty() { Ok(None) } else { self.account(name).map(Some) }
    }

    /// The named virtual account. Without a name, the default one of the account.
    pub fn virtual_account(&self, named: &VirtualAccountRef) -> Result<&'a VirtualAccount, AdminError> {
        self.virtual_account_of(self.account(&named.account)?, &named.virtual_account)
    }

    pub fn virtual_account_of(&self, account: &Account, name: &str) -> Result<&'a VirtualAccount, AdminError> {
        let found = match id(name) {
            _ if name.is_empty() => self.state.virtual_account(account.default_va),
            Some(id) => self.state.virtual_account(VirtualAccountId(id)).filter(|va| va.account == account.id),
            None => self.state.virtual_account_by_name(account.id, name),
        };
        let list = format!("virtual-account list --account {}", input::shell::word(&account.name));
        let seen = found.filter(|va| self.sees(Place::VirtualAccount(va.id)));
        seen.ok_or_else(|| missing("virtual account", name, &list))
    }

    /// The virtual accounts that match `named`. Empty fields mean all.
    pub fn virtual_accounts(
        &self,
        named: Option<&VirtualAccountRef>,
    ) -> Result<Vec<(&'a Account, &'a VirtualAccount)>, AdminError> {
        let (account, va) = named.map_or(("", ""), |n| (n.account.as_str(), n.virtual_account.as_str()));
        if !va.is_empty() {
            let account = self.account(account)?;
            return Ok(vec![(account, self.virtual_account_of(account, va)?)]);
        }
        let accounts = match account {
            "" => self.state.accounts().collect(),
            name => vec![self.account(name)?],
        };
        let all = accounts.into_iter().flat_map(|a| self.state.virtual_accounts(a.id).map(move |va| (a, va)));
        Ok(all.filter(|(_, va)| self.sees(Place::VirtualAccount(va.id))).collect())
    }

    pub fn sees_license(&self, license: &License) -> bool {
        self.caller.rights.sees_license(license, self.state)
    }

    /// A license by tag or `id:ID`, or by name if the name is unique.
    pub fn license(&self, account: &Account, name: &str) -> Result<&'a License, AdminError> {
        let state = self.state;
        let seen = |license: &&License| self.sees_license(license);
        let unknown = || missing("license", name, "license list").at("license");
        if let Some(id) = id(name) {
            let found = state.license(LicenseId(id)).filter(|license| license.account == account.id);
            return found.filter(seen).ok_or_else(unknown);
        }
        if let Some(license) = state.license_by_tag(account.id, name).filter(seen) {
            return Ok(license);
        }
        let mut named = state.licenses(account.id).filter(|license| license.name == name).filter(seen);
        match (named.next(), named.next()) {
            (Some(license), None) => Ok(license),
            (None, _) => Err(match License::closest(state.licenses(account.id).filter(seen), name) {
                Some(meant) => unknown().because(format!("the closest tag is `{}`", meant.tag)),
                None => unknown(),
            }),
            _ => Err(AdminError::new(Kind::Invalid, format!("several licenses are named `{name}`"))
                .at("license")
                .hint("use its entitlement tag; ")
                .command("license list")
                .then(" shows them")),
        }
    }

    /// A group of a virtual account that the caller sees.
    pub(crate) fn group(&self, va: VirtualAccountId, name: &str) -> Result<&'a AllocationGroup, AdminError> {
        self.state.allocation_group_by_name(va, name).ok_or_else(|| missing("group", name, "group list").at("group"))
    }

    /// A registration token. If an account is named, the token must belong to it.
    pub fn token(&self, named: &TokenRef) -> Result<&'a Token, AdminError> {
        let only = self.account_or_server(&named.account)?.map(|account| account.id);
        let of = |token: &Token| self.state.virtual_account(token.va).map(|va| va.account);
        let seen = |token: &&Token| (only.is_none() || only == of(token)) && self.sees(Place::VirtualAccount(token.va));
        let found = self.state.token(TokenId(named.id)).filter(seen);
        found.ok_or_else(|| missing("token", &named.id.to_string(), "token list"))
    }

    /// An instance by ID (with or without `id:`), host name or device. A number is always an ID, because products
    /// choose their host names. `hosts` are the instances that may have this host name.
    pub fn instance(&self, named: &InstanceRef, hosts: &[InstanceId]) -> Result<&'a Instance, AdminError> {
        let (state, name) = (self.state, named.instance.as_str());
        let only = self.account_or_server(&named.account)?.map(|account| account.id);
        let seen = |i: &&Instance| {
            (only.is_none() || only == account_of(state, i).map(|a| a.id)) && self.sees(Place::VirtualAccount(i.va))
        };
        let unknown = || missing("product instance", name, "instance list");
        if let Some(id) = instance_id(name) {
            return state.instance(id).filter(seen).ok_or_else(unknown);
        }
        let by_host =
            hosts.iter().filter_map(|id| state.instance(*id)).filter(|i| i.host_name.as_deref() == Some(name));
        let device = device(name);
        let by_device = state.accounts().filter_map(|account| state.instance_by_udi(account.id, device.as_ref()?));
        let mut found = by_host.chain(by_device).filter(seen);
        match found.next() {
            None => Err(unknown()),
            Some(one) if found.all(|other| other.id == one.id) => Ok(one),
            Some(_) => Err(AdminError::new(Kind::Invalid, format!("several product instances are named `{name}`"))
                .hint("use its ID; ")
                .command("instance list")
                .then(" shows them")),
        }
    }

    /// The removed instance with this name for which a license is held back.
    pub fn held_back(&self, named: &InstanceRef, license: &str) -> Result<Option<&'a Instance>, AdminError> {
        let only = self.account_or_server(&named.account)?.map(|account| account.id);
        let (id, device) = (instance_id(&named.instance), device(&named.instance));
        let fits = |kept: &&license::Unreturned| {
            let product = &kept.product;
            let account = account_of(self.state, product).filter(|account| only.is_none_or(|only| only == account.id));
            id.map_or_else(
                || product.name() == named.instance || device.as_ref() == Some(&product.udi),
                |id| id == product.id,
            ) && self.sees(Place::VirtualAccount(product.va))
                && account.is_some_and(|account| self.license(account, license).is_ok_and(|l| l.id == kept.license))
        };
        Ok(self.state.held_back().find(fits).map(|kept| &kept.product))
    }
}

/// The ID of an instance, with or without `id:`.
pub fn instance_id(name: &str) -> Option<InstanceId> {
    name.strip_prefix("id:").unwrap_or(name).parse().ok().map(InstanceId)
}

/// A device as `PID:SN`, or as in lists. Agents leave out the last character.
fn device(name: &str) -> Option<Udi> {
    let shown = name.strip_prefix("UDI_PID:").and_then(|rest| rest.trim_end_matches(';').split_once(";UDI_SN:"));
    let (pid, sn) = shown.or_else(|| name.split_once(':'))?;
    Some(Udi::new(pid, sn))
}

/// The account of an instance.
pub fn account_of<'a>(state: &'a State, instance: &Instance) -> Option<&'a Account> {
    state.account(state.virtual_account(instance.va)?.account)
}

/// The name of an account by id. Empty for `None`.
pub fn account_name(state: &State, id: Option<AccountId>) -> String {
    id.and_then(|id| state.account(id)).map(|a| a.name.clone()).unwrap_or_default()
}

/// See [`State::shown_vendor`].
pub fn vendor_name(state: &State, account: impl Into<Option<AccountId>>) -> Option<String> {
    state.shown_vendor(account.into()?).map(str::to_owned)
}

/// A text like an id is always an id. Otherwise, a record could have the id of another one as its name.
pub(crate) fn id(name: &str) -> Option<u64> {
    name.strip_prefix("id:")?.parse().ok()
}

/// `list` is the command that shows all of them.
pub fn missing(what: &str, name: &str, list: &str) -> AdminError {
    AdminError::new(Kind::NotFound, format!("there is no {what} `{name}`")).command(list).then(" shows them")
}
