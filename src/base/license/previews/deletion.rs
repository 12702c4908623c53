//! What prevents the deletion of an account.

use crate::accounts::AccountStatus;
use crate::basics::AccountId;
use crate::state::State;

/// A fact that an administrator should know before an account is deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub kind: Hindrance,
    /// Whether an administrator must solve it first. Otherwise, the deletion solves it.
    pub in_the_way: bool,
    /// A part of a sentence for people.
    pub what: String,
    /// The command to run, or what the deletion does about it.
    pub next: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hindrance {
    /// The account is waiting for central.
    Approved,
    Instances,
    Active,
    /// Products could still register with these.
    Tokens,
    /// Purchased licenses are in other virtual accounts than the default one.
    LicensesMoved,
    /// Central has not answered a request.
    Outstanding,
    /// Central does not know that the account is closed.
    NotClosed,
}

impl State {
    /// Everything to solve before the account can be deleted, in the right order.
    #[must_use]
    pub fn before_deletion(&self, id: AccountId) -> Vec<Finding> {
        let Some(account) = self.account(id) else { return Vec::new() };
        let (name, sync) = (&input::shell::word(&account.name), &account.sync);
        let by_network = !self.central_url(id).is_empty();
        let mut found = Vec::new();
        let mut add = |kind, in_the_way, what, next| found.push(Finding { kind, in_the_way, what, next });
        if account.status == AccountStatus::Approved {
            let what = "the account is waiting for its registration with central".into();
            add(Hindrance::Approved, false, what, "its request is withdrawn".into());
        }
        if account.instances > 0 {
            let what = format!("the account has {}", counted(account.instances, "registered product instance"));
            let next = format!("licraft account delete {name} --with-instances removes them");
            add(Hindrance::Instances, true, what, next);
        }
        if self.unreturned().any(|kept| self.virtual_account(kept.va).is_some_and(|va| va.account == id)) {
            add(
                Hindrance::Instances,
                true,
                "removed product instances have licenses that are borrowed or held back".into(),
                "wait for the date of borrowed ones (licraft seat list); --with-instances frees the others".into(),
            );
        }
        if account.status == AccountStatus::Active {
            add(Hindrance::Active, false, "the account is active".into(), "it is deactivated".into());
        }
        let tokens = self.virtual_accounts(id).flat_map(|va| self.tokens(va.id));
        let tokens = tokens.filter(|token| token.refusal(self.now()).is_none()).count();
        if tokens > 0 {
            let what = format!("{} can still be used", counted(tokens as u64, "registration token"));
            add(Hindrance::Tokens, false, what, "all tokens of the account are deleted".into());
        }
        let others = self.virtual_accounts(id).filter(|va| va.id != account.default_va);
        let moved: u64 = others.flat_map(|va| self.pools(va.id)).map(|pool| pool.purchased).sum();
        if moved > 0 {
            let what = format!("other virtual accounts hold {}", counted(moved, "purchased license"));
            add(Hindrance::LicensesMoved, false, what, "all licenses are returned to central".into());
        }
        if self.waiting_reporters(id).next().is_some() {
            let next = if by_network { format!("licraft sync now --account {name}") } else { by_files(name) };
            add(Hindrance::Outstanding, true, "usage records wait for central".into(), next);
        }
        if let Some(outstanding) = sync.outstanding.as_ref().filter(|o| !o.closing) {
            let what = format!("central has not answered synchronization {}", outstanding.seq);
            let next = match by_network {
                true => "this synchronization is finished".into(),
                false => by_files(name),
            };
            add(Hindrance::Outstanding, !by_network, what, next);
        }
        if matches!(account.status, AccountStatus::Active | AccountStatus::Inactive) && !sync.closed {
            let next = match by_network {
                true => "a last synchronization informs central, and frees the virtual account there".into(),
                false => format!("a last request file is needed: {}", by_files(name)),
            };
            add(Hindrance::NotClosed, false, "central does not know yet that the account is closed".into(), next);
        }
        found
    }
}

fn by_files(account: &str) -> String {
    format!("licraft sync export-request FILE --account {account}, then licraft sync import-response with the response")
}

fn counted(n: u64, one: &str) -> String {
    format!("{n} {one}{}", if n == 1 { "" } else { "s" })
}
