//! The names of things, with the paths of their pages.

use super::Scope;
use license::{AccountId, Action, License, Place, Subject, VirtualAccount};
use web::cell::{Cell, link};
use web::list::segment;

/// A name and a path.
pub type Named = (String, String);

#[must_use]
pub fn license_name(license: &License) -> &str {
    if license.name.is_empty() { &license.tag } else { &license.name }
}

#[must_use]
pub fn license(license: &License) -> Cell {
    link(license_name(license), format!("/licenses/{}", license.id))
}

impl Scope<'_> {
    /// `ACCOUNT / VIRTUAL ACCOUNT`.
    #[must_use]
    pub fn va_link(&self, va: &VirtualAccount) -> Cell {
        let account = self.state.account(va.account).map_or("", |account| &account.name);
        link(format!("{account} / {}", va.name), format!("/inventory/{}", va.id)).and(self.vendor(va.account))
    }

    /// What follows the name of an account if there are several vendors.
    #[must_use]
    pub fn vendor(&self, account: AccountId) -> Cell {
        Cell::from(self.state.shown_vendor(account).map(|name| format!("({name})"))).class("mute")
    }

    /// The same by the names in a message.
    #[must_use]
    pub fn place_link(&self, account: &str, va: &str) -> Cell {
        self.state
            .account_by_name(account)
            .and_then(|of| self.state.virtual_account_by_name(of.id, va))
            .map(|va| self.va_link(va))
            .into()
    }

    #[must_use]
    pub fn account_link(&self, id: Option<AccountId>) -> Cell {
        if let Some(deleted) = id.and_then(|id| self.state.deleted(id.0)) {
            return format!("{} (deleted)", deleted.name).into();
        }
        id.and_then(|id| self.account(id).map(|(name, href)| link(name, href).and(self.vendor(id)))).into()
    }

    pub(crate) fn account(&self, id: AccountId) -> Option<Named> {
        let administers = self.may(Action::Look, Place::Server) || self.may(Action::Synchronize, Place::Account(id));
        Some((
            self.state.account(id)?.name.clone(),
            if administers { format!("/accounts/{id}") } else { format!("/inventory?va={id}") },
        ))
    }

    pub(crate) fn user(&self, name: &str) -> Option<Named> {
        (self.may(Action::ManageUsers, Place::Server) && self.state.user(name).is_some())
            .then(|| (name.to_owned(), format!("/users/{}", segment(name))))
    }

    pub(crate) fn subject(&self, subject: Subject) -> Option<Named> {
        Some(match subject {
            Subject::VirtualAccount(id) if !self.may(Action::Look, Place::VirtualAccount(id)) => return None,
            Subject::VirtualAccount(id) => (self.state.virtual_account(id)?.name.clone(), format!("/inventory/{id}")),
            Subject::License(id) => (self.state.license(id)?.name.clone(), format!("/licenses/{id}")),
            // It may have been transferred to a place that the user does not see.
            Subject::Instance(id) => {
                let seen = self.state.instance(id).filter(|one| self.may(Action::Look, Place::VirtualAccount(one.va)));
                (seen?.name(), format!("/product-instances/{id}"))
            }
            Subject::Token(_) => return None,
        })
    }

    pub(crate) fn nodes(&self) -> impl Iterator<Item = Named> {
        self.state
            .members()
            .filter(|member| !member.is_retired())
            .map(|member| (member.name.clone(), "/administration".to_owned()))
    }

    /// The things in the source of an alert: `ACCOUNT/VIRTUAL ACCOUNT/TAG`, a part of it, or a node.
    #[must_use]
    pub fn source(&self, source: &str) -> Vec<Named> {
        let source = source.strip_suffix(license::State::MAINTENANCE_SUFFIX).unwrap_or(source);
        let mut parts = source.splitn(3, '/');
        let Some(account) = parts.next().and_then(|name| self.state.account_by_name(name)) else {
            return self.nodes().collect();
        };
        let va = parts.next().and_then(|name| self.state.virtual_account_by_name(account.id, name));
        let license = parts.next().and_then(|tag| self.state.license_by_tag(account.id, tag));
        let license = license.into_iter().flat_map(|license| {
            [&license.name, &license.tag].map(|name| (name.clone(), format!("/licenses/{}", license.id)))
        });
        self.account(account.id)
            .into_iter()
            .chain(va.and_then(|va| self.subject(Subject::VirtualAccount(va.id))))
            .chain(license)
            .collect()
    }
}
