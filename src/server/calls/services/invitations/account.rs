//! The account of an invitation: the one that is bound to its virtual account at central.

use super::by_id;
use crate::service::{Call, Service};
use crate::services::{gone, unused_name, vendors};
use documents::Invitation;
use input::shell::word;
use license::{Account, AccountId, AccountStatus, Action, Command, DEFAULT_VIRTUAL_ACCOUNT, MAX_NAME, State, VendorId};
use net::{AdminError, Kind};
use proto::admin::{CorrectAccountRequest, RequestAccountRequest};
use proto::calls::{Accounts, Sync};

/// Leaves room for the number that makes a name unique.
pub const LONGEST_NAME: usize = MAX_NAME - " 1000".len();

pub struct Invited {
    pub id: AccountId,
    pub is_new: bool,
}

impl Service {
    /// Finds or creates the account, and brings it to the point where central can register it.
    pub(super) async fn invited_account(
        &self,
        call: &Call,
        invitation: &Invitation,
        vendor: VendorId,
        name: &str,
    ) -> Result<Invited, AdminError> {
        let _lock = self.accepting_invitation.lock().await;
        let state = self.state();
        let permit = call.permit(Action::ManageAccounts, &state)?;
        let invited = match state.accounts_of(vendor).find(|account| is_invited(account, invitation)) {
            Some(known) => {
                check_usable(known, name)?;
                // A correction changes the request, so the response to an exported one would no longer fit.
                if known.status != AccountStatus::Active && !self.has_code(known, invitation)? {
                    let command = Command::CorrectAccount {
                        account: known.id,
                        smart_account: known.smart_account.clone(),
                        virtual_account: known.virtual_account.clone(),
                        code: Some(self.sealed_code(&invitation.code.to_string())?),
                    };
                    self.step(call, &permit, command).await?;
                }
                Invited { id: known.id, is_new: false }
            }
            None => {
                let request = RequestAccountRequest {
                    name: if name.is_empty() { default_name(&state, invitation, vendor) } else { name.to_owned() },
                    smart_account: invitation.smart_account.clone(),
                    virtual_account: invitation.virtual_account.clone(),
                    code: invitation.code.to_string(),
                    vendor: format!("id:{vendor}"),
                    ..Default::default()
                };
                Invited { id: AccountId(Accounts::request(self, call.nested(request)).await?.id), is_new: true }
            }
        };
        if self.status_of(invited.id)? == AccountStatus::Requested {
            self.sync(&permit).approve_locally(invited.id, &call.caller.actor).await?;
        }
        Ok(invited)
    }

    pub(super) async fn register_and_synchronize(
        &self,
        call: &Call,
        invitation: &Invitation,
        id: AccountId,
    ) -> Result<(), AdminError> {
        let exchange = || Sync::now(self, call.nested(by_id(id)));
        if self.status_of(id)? == AccountStatus::Approved {
            self.register_invited(call, id).await?;
        }
        match exchange().await {
            // Only now is the code saved, because a bad one would make each synchronization fail.
            Err(error) if error.is_refused_by_central() && error.field == "code" => {
                let request = CorrectAccountRequest {
                    account: by_id(id).account,
                    code: Some(invitation.code.to_string()),
                    ..Default::default()
                };
                Accounts::correct(self, call.nested(request)).await.map(drop)
            }
            other => other.map(drop),
        }
    }

    /// After a promotion or a restore, central admits a new account only when a known one has synchronized.
    async fn register_invited(&self, call: &Call, id: AccountId) -> Result<(), AdminError> {
        let refusal = match Sync::now(self, call.nested(by_id(id))).await {
            Err(error) if error.kind == Kind::State && !error.is_refused_by_central() => error,
            other => return other.map(drop),
        };
        let state = self.state();
        let vendor = state.account(id).ok_or_else(|| gone("account"))?.vendor;
        let known = state.accounts_of(vendor).find(|other| other.status == AccountStatus::Active).map(|other| other.id);
        let Some(known) = known else { return Err(refusal.hint("show this error to the vendor, then connect again")) };
        // An outstanding request may be from before the promotion, and then proves nothing.
        if state.account(known).is_some_and(|account| account.sync.outstanding.is_some()) {
            Sync::now(self, call.nested(by_id(known))).await?;
        }
        Sync::now(self, call.nested(by_id(known))).await?;
        Sync::now(self, call.nested(by_id(id))).await.map(drop)
    }

    fn status_of(&self, id: AccountId) -> Result<AccountStatus, AdminError> {
        self.state().account(id).map(|account| account.status).ok_or_else(|| gone("account"))
    }

    fn has_code(&self, account: &Account, invitation: &Invitation) -> Result<bool, AdminError> {
        let Some(sealed) = &account.code else { return Ok(false) };
        let saved = self.need_sealer()?.open(Account::CODE_CONTEXT, sealed);
        // A code that cannot be read is replaced like any other.
        Ok(saved.is_ok_and(|saved| saved.as_slice() == invitation.code.to_string().as_bytes()))
    }
}

pub(super) fn is_invited(account: &Account, invitation: &Invitation) -> bool {
    account.status != AccountStatus::Rejected
        && account.smart_account == invitation.smart_account
        && account.virtual_account == invitation.virtual_account
}

fn check_usable(account: &Account, wanted_name: &str) -> Result<(), AdminError> {
    let name = &account.name;
    if !wanted_name.is_empty() && wanted_name != name {
        return Err(AdminError::new(Kind::Exists, format!("this invitation is for the existing account {name:?}"))
            .at("account")
            .hint("connect again without a name"));
    }
    if account.status != AccountStatus::Inactive {
        return Ok(());
    }
    let verb = if account.sync.ends() { "delete" } else { "activate" };
    Err(AdminError::new(Kind::State, format!("this invitation is for account {name:?}, which is inactive"))
        .because(&account.status_reason)
        .hint(format!("first {verb} it"))
        .with(format!("account {verb} {}", word(name))))
}

/// The customer's name at central. A further site adds its virtual account, and a further vendor its own name.
fn default_name(state: &State, invitation: &Invitation, vendor: VendorId) -> String {
    let mut parts = vec![invitation.smart_account.clone()];
    if invitation.virtual_account != DEFAULT_VIRTUAL_ACCOUNT {
        parts.push(invitation.virtual_account.clone());
    }
    let plain = local_name(&parts);
    if state.accounts().any(|other| other.vendor != vendor && input::name::same(&other.name, &plain)) {
        parts.extend(state.vendor(vendor).map(vendors::name_of));
    }
    unused_name(&local_name(&parts), state.accounts().map(|account| &account.name))
}

/// Names at central may be longer, and need not fit into a URL.
pub fn local_name(parts: &[String]) -> String {
    let joined = parts.join(" - ").replace(|c: char| c == '/' || c.is_control(), " ");
    let name = joined[..joined.floor_char_boundary(LONGEST_NAME)].trim();
    let is_usable = !matches!(name, "" | "." | "..") && crate::view::id(name).is_none();
    if is_usable { name.to_owned() } else { "Account".to_owned() }
}
