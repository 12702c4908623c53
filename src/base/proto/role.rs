//! Converts roles of the state to roles in messages.

use crate::admin::Role;

impl From<license::Role> for Role {
    fn from(role: license::Role) -> Self {
        match role {
            license::Role::SystemAdministrator => Self::SystemAdministrator,
            license::Role::SystemOperator => Self::SystemOperator,
            license::Role::LocalAccountAdministrator => Self::LocalAccountAdministrator,
            license::Role::VirtualAccountAdministrator => Self::VirtualAccountAdministrator,
            license::Role::ReadOnly => Self::ReadOnly,
            license::Role::AccountReadOnly => Self::AccountReadOnly,
        }
    }
}

impl Role {
    /// `None` if no role is given.
    #[must_use]
    pub fn known(self) -> Option<license::Role> {
        license::Role::ALL.into_iter().find(|known| Self::from(*known) == self)
    }

    /// For example `system-operator`. Empty if no role is given.
    #[must_use]
    pub fn word(self) -> &'static str {
        self.known().map_or("", |known| known.as_str())
    }

    /// The role with this word. Unspecified if there is none.
    #[must_use]
    pub fn named(word: &str) -> Self {
        license::Role::named(word).map(Self::from).unwrap_or_default()
    }
}
