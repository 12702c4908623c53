//! Permissions: one table with the roles and their actions.

use super::{AdminIdentity, ApiClient, Preferences, SESSION_IDLE, SESSION_LIFE, Session, Totp, User};
use crate::alerts::{Alert, AlertKey};
use crate::basics::{AccountId, Millis, Place, VirtualAccountId, names};
use crate::frozen::sentence_erasure;
use crate::history::Event;
use crate::messages::{EventValues, Field};
use crate::secrets::Sealed;
use crate::state::State;
use crate::terms::License;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// The role of a user, an API client or an admin identity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    SystemAdministrator,
    SystemOperator,
    /// Sees everything except secrets, and changes nothing.
    ReadOnly,
    /// Administers the accounts in its record, and sees no others.
    LocalAccountAdministrator,
    /// Administers the virtual accounts in its record, and sees no others.
    VirtualAccountAdministrator,
    /// Sees the accounts and virtual accounts in its record, and changes nothing.
    AccountReadOnly,
}

/// A kind of operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Look at accounts, licenses, instances, alerts, events and the status of the cluster.
    Look,
    /// Create, show and revoke registration tokens.
    ManageTokens,
    /// Transfer and remove product instances.
    ManageInstances,
    /// Transfer purchased licenses between virtual accounts.
    ManageLicenses,
    ManageVirtualAccounts,
    Synchronize,
    AcknowledgeAlerts,
    /// Create and revoke the API clients of an account.
    ManageApiClients,
    /// Request, approve, reject, deactivate and delete accounts.
    ManageAccounts,
    ManageUsers,
    ManageSettings,
    ReadAudit,
    /// Everything for nodes: pairing, switchover, stop, teardown.
    ManageCluster,
}

/// The permissions of a user, an API client or an admin identity, and their places.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rights {
    pub role: Role,
    scope: Scope,
    /// The name of the user, if they belong to a user.
    user: Option<String>,
    /// Only actions that these rights also allow are allowed.
    limit: Option<Box<Self>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Scope {
    Server,
    Places(Vec<AccountId>, Vec<VirtualAccountId>),
}

impl Rights {
    /// The rights of a role on the whole server.
    #[must_use]
    pub const fn on_server(role: Role) -> Self {
        Self { role, scope: Scope::Server, user: None, limit: None }
    }

    /// The same rights, but only to look.
    #[must_use]
    pub fn only_looking(self) -> Self {
        Self { role: Role::ReadOnly, user: None, ..self }
    }

    /// The actions that both rights allow. They belong to no user, so they cannot even change the user's own password.
    #[must_use]
    pub fn limited_to(self, limit: Self) -> Self {
        Self { user: None, limit: Some(Box::new(limit)), ..self }
    }

    /// Whether these are the rights of the user with this name.
    #[must_use]
    pub fn is_user(&self, name: &str) -> bool {
        self.user.as_deref() == Some(name)
    }

    #[must_use]
    pub fn may(&self, action: Action, place: Place, state: &State) -> bool {
        self.lacking(action, place, state).is_none()
    }

    /// The role that does not allow `action` in `place`. `None` if the action is allowed.
    #[must_use]
    pub fn lacking(&self, action: Action, place: Place, state: &State) -> Option<Role> {
        let here = match (&self.scope, place) {
            (Scope::Server, _) => true,
            (Scope::Places(accounts, _), Place::Account(account)) => accounts.contains(&account),
            (Scope::Places(accounts, vas), Place::VirtualAccount(va)) => {
                vas.contains(&va) || state.virtual_account(va).is_some_and(|va| accounts.contains(&va.account))
            }
            (Scope::Places(..), Place::Server) => false,
        };
        match here && self.role.may(action) {
            true => self.limit.as_ref()?.lacking(action, place, state),
            false => Some(self.role),
        }
    }

    /// Whether the caller may see an alert. Its values know a virtual account by its ID, whatever its name is now.
    #[must_use]
    pub fn sees_alert(&self, alert: &Alert, state: &State) -> bool {
        let sees = |place| self.may(Action::Look, place, state);
        let sees_pool = || {
            let Some(mut values) = alert.values.as_deref().cloned() else { return self.sees_source(alert, state) };
            let mut seen = Vec::new();
            values.visit(&mut |field| {
                if let Field::VirtualAccount(va) = field {
                    seen.push(sees(Place::VirtualAccount(va.id)));
                }
            });
            !seen.is_empty() && !seen.contains(&false)
        };
        (sees(alert.account.map_or(Place::Server, Place::Account)) || sees_pool())
            && self.limit.as_ref().is_none_or(|limit| limit.sees_alert(alert, state))
    }

    /// Whether the source of an alert is in one of the caller's virtual accounts: `account/virtual account/license`. An
    /// older alert belongs to a deleted virtual account with the same name.
    fn sees_source(&self, Alert { key: AlertKey { source, .. }, raised, .. }: &Alert, state: &State) -> bool {
        let Scope::Places(_, own) = &self.scope else { return false };
        let own = own.iter().filter_map(|id| state.virtual_account(*id)).filter(|va| va.created <= *raised);
        own.filter_map(|va| Some(format!("{}/{}", state.account(va.account)?.name, va.name)))
            .any(|place| source.strip_prefix(&place).is_some_and(|rest| rest.is_empty() || rest.starts_with('/')))
    }

    /// Whether the caller may see a license: it sees the account, or a virtual account that has or had this license.
    #[must_use]
    pub fn sees_license(&self, license: &License, state: &State) -> bool {
        let own = if let Scope::Places(_, own) = &self.scope { own.as_slice() } else { &[] };
        self.may(Action::Look, Place::Account(license.account), state)
            || own.iter().any(|va| state.has_had(*va, license.id))
    }

    /// Whether the caller may see an event. It must concern nothing else, except the other side of a transfer.
    /// Show it with [`Self::event_text`].
    #[must_use]
    pub fn sees_event(&self, event: &Event, state: &State) -> bool {
        let sees = |place| self.may(Action::Look, place, state);
        // Most callers see the whole server. Then the event need not be read.
        if sees(Place::Server) {
            return true;
        }
        let mut seen = event.virtual_accounts().map(|id| sees(Place::VirtualAccount(id)));
        if event.account.is_some_and(|id| sees(Place::Account(id))) {
            true
        } else if event.is_transfer() {
            seen.any(|seen| seen)
        } else {
            seen.next() == Some(true) && seen.all(|seen| seen)
        }
    }

    /// The message of an event that the caller sees. It names only virtual accounts that the caller sees.
    #[must_use]
    pub fn event_text<'a>(&self, event: &'a Event, state: &State) -> Cow<'a, str> {
        match self.event_values(event, state) {
            Some(Cow::Owned(values)) => values.message().into(),
            None if event.is_transfer() && !self.sees_whole(event, state) => {
                let may_see = |id| self.may(Action::Look, Place::VirtualAccount(id), state);
                let own = |id| if may_see(id) { state.virtual_account(id) } else { None };
                sentence_erasure::transfer_for_reader(event, own)
            }
            _ => Cow::Borrowed(&event.message),
        }
    }

    /// The same for its values. `None` for an event that was stored as a sentence.
    #[must_use]
    pub fn event_values<'a>(&self, event: &'a Event, state: &State) -> Option<Cow<'a, EventValues>> {
        let values = event.values.as_deref()?;
        if self.sees_whole(event, state) {
            return Some(Cow::Borrowed(values));
        }
        let mut values = values.clone();
        values.visit(&mut |field| {
            if let Field::VirtualAccount(va) = field
                && !self.may(Action::Look, Place::VirtualAccount(va.id), state)
            {
                va.name = None;
            }
        });
        Some(Cow::Owned(values))
    }

    /// Whether the caller sees the whole account of an event.
    fn sees_whole(&self, event: &Event, state: &State) -> bool {
        let sees = |place| self.may(Action::Look, place, state);
        sees(Place::Server) || event.account.is_some_and(|id| sees(Place::Account(id)))
    }
}

impl Role {
    pub const ALL: [Self; 6] = [
        Self::SystemAdministrator,
        Self::SystemOperator,
        Self::LocalAccountAdministrator,
        Self::VirtualAccountAdministrator,
        Self::ReadOnly,
        Self::AccountReadOnly,
    ];

    /// The actions of the role in its places.
    #[must_use]
    pub const fn actions(self) -> &'static [Action] {
        use Action::*;
        match self {
            Self::SystemAdministrator => &[
                Look,
                ManageTokens,
                ManageInstances,
                ManageLicenses,
                ManageVirtualAccounts,
                Synchronize,
                AcknowledgeAlerts,
                ManageApiClients,
                ManageAccounts,
                ManageUsers,
                ManageSettings,
                ReadAudit,
                ManageCluster,
            ],
            Self::SystemOperator => &[
                Look,
                ManageTokens,
                ManageInstances,
                ManageLicenses,
                ManageVirtualAccounts,
                Synchronize,
                AcknowledgeAlerts,
                ManageAccounts,
            ],
            Self::LocalAccountAdministrator => &[
                Look,
                ManageTokens,
                ManageInstances,
                ManageLicenses,
                ManageVirtualAccounts,
                Synchronize,
                AcknowledgeAlerts,
                ManageApiClients,
            ],
            Self::VirtualAccountAdministrator => &[Look, ManageTokens, ManageInstances],
            Self::ReadOnly | Self::AccountReadOnly => &[Look],
        }
    }

    /// Whether the role allows this action in some place.
    #[must_use]
    pub fn may(self, action: Action) -> bool {
        self.actions().contains(&action)
    }

    /// Whether the role is for the whole server, not for the places in the record of a user.
    #[must_use]
    pub const fn is_for_server(self) -> bool {
        matches!(self, Self::SystemAdministrator | Self::SystemOperator | Self::ReadOnly)
    }

    /// Whether a user with this role can have so many places.
    #[must_use]
    pub const fn fits(self, accounts: usize, virtual_accounts: usize) -> bool {
        match self {
            Self::LocalAccountAdministrator => accounts > 0 && virtual_accounts == 0,
            Self::VirtualAccountAdministrator => accounts == 0 && virtual_accounts > 0,
            Self::AccountReadOnly => accounts + virtual_accounts > 0,
            _ => accounts + virtual_accounts == 0,
        }
    }

    /// The rule of [`Self::fits`] in words.
    #[must_use]
    pub const fn needs(self) -> &'static str {
        match self {
            Self::LocalAccountAdministrator => "needs one or more accounts, and no virtual accounts",
            Self::VirtualAccountAdministrator => "needs one or more virtual accounts, and no whole accounts",
            Self::AccountReadOnly => "needs one or more accounts or virtual accounts",
            Self::ReadOnly => "sees the whole server; use account-read-only to limit it to accounts",
            _ => "is for the whole server, and cannot be limited to accounts",
        }
    }

    /// Finds a role by its stable name.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == name)
    }
}

impl User {
    /// A user for the whole server. The dates are set when the user is created.
    #[must_use]
    pub const fn new(name: String, role: Role, password_hash: Sealed, must_change: bool) -> Self {
        Self {
            name,
            role,
            accounts: Vec::new(),
            virtual_accounts: Vec::new(),
            password_hash,
            must_change,
            disabled: false,
            created: Millis(0),
            password_changed: Millis(0),
            totp: None,
            preferences: Preferences::INITIAL,
            sessions_ended: Millis(0),
            directory: None,
            #[cfg(feature = "next")]
            note: String::new(),
        }
    }

    /// The permissions of this user, and their places.
    #[must_use]
    pub fn rights(&self) -> Rights {
        let scope = match self.role {
            _ if self.disabled => Scope::Places(Vec::new(), Vec::new()),
            Role::LocalAccountAdministrator => Scope::Places(self.accounts.clone(), Vec::new()),
            Role::VirtualAccountAdministrator => Scope::Places(Vec::new(), self.virtual_accounts.clone()),
            Role::AccountReadOnly => Scope::Places(self.accounts.clone(), self.virtual_accounts.clone()),
            Role::SystemAdministrator | Role::SystemOperator | Role::ReadOnly => Scope::Server,
        };
        Rights { role: self.role, scope, user: Some(self.name.clone()), limit: None }
    }

    /// Whether both have the same role in the same places.
    #[must_use]
    pub fn has_role_of(&self, other: &Self) -> bool {
        (self.role, &self.accounts, &self.virtual_accounts) == (other.role, &other.accounts, &other.virtual_accounts)
    }

    /// The second factor that the sign-in requires after the password.
    #[must_use]
    pub fn second_factor(&self) -> Option<&Totp> {
        self.totp.as_ref().filter(|totp| totp.confirmed)
    }

    /// Whether this user may do `action` in `place`.
    #[must_use]
    pub fn may(&self, action: Action, place: Place, state: &State) -> bool {
        self.rights().may(action, place, state)
    }
}

impl AdminIdentity {
    /// Whether it is still valid at `now`.
    #[must_use]
    pub fn live(&self, now: Millis) -> bool {
        now < self.expires
    }
}

impl ApiClient {
    /// The permissions of this API client, and their places.
    #[must_use]
    pub fn rights(&self) -> Rights {
        let scope = self.account.map_or(Scope::Server, |own| Scope::Places(vec![own], Vec::new()));
        Rights { role: self.role, scope, user: None, limit: None }
    }
}

impl Session {
    /// When the session ends if it is not used.
    #[must_use]
    pub fn ends(&self) -> Millis {
        self.begun.plus(SESSION_LIFE).min(self.used.plus(SESSION_IDLE))
    }

    /// Whether it is still valid at `now`.
    #[must_use]
    pub fn live(&self, now: Millis) -> bool {
        now < self.ends()
    }
}

names!(Role {
    Self::SystemAdministrator => "system-administrator",
    Self::SystemOperator => "system-operator",
    Self::LocalAccountAdministrator => "local-account-administrator",
    Self::VirtualAccountAdministrator => "virtual-account-administrator",
    Self::ReadOnly => "read-only",
    Self::AccountReadOnly => "account-read-only",
});
