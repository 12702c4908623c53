//! Connects the server to a vendor with an invitation. Each step first looks at what is there, and then makes the call
//! that an administrator would make, with its permit and audit entry. So a repeated call continues after any failure.

pub(crate) mod account;
mod introduction;
mod vendor;

use super::{gone, tokens};
use crate::service::{Call, Service};
use documents::Invitation;
use license::{Access, AccountId, AccountStatus, Action, MAX_TOKENS_PER_VIRTUAL_ACCOUNT, Place, Token, VendorId};
use net::{AdminError, Kind};
use proto::admin::{
    AcceptInvitationReply, AcceptInvitationRequest, AccountRef, CreateTokenReply, CreateTokenRequest,
    DeleteAccountRequest, ListLicensesRequest, VendorRef,
};
use proto::calls::{Accounts, Licenses, Sync, Tokens, Vendors};
use tonic::Request;

/// Tells this token from those that an administrator has created for a purpose, and may revoke when it ends.
const TOKEN_DESCRIPTION: &str = "Created by connect";

impl proto::calls::Invitations for Service {
    async fn accept(&self, request: Request<AcceptInvitationRequest>) -> Result<AcceptInvitationReply, AdminError> {
        let (call, request) = Call::split(request)?;
        call.permit(Action::ManageAccounts, &self.state())?;
        let invitation = request.invitation.parse::<Invitation>().map_err(|why| {
            AdminError::new(Kind::Invalid, "this is not an invitation").because(why.to_string()).at("invitation")
        })?;
        let vendor = self.invited_vendor(&call, &invitation, request.offline).await?;
        let name = input::typed::trim(&request.account);
        let account = match self.invited_account(&call, &invitation, vendor.id, name).await {
            Ok(account) => account,
            Err(error) if error.field.is_empty() => return Err(error),
            Err(refusal) => {
                self.withdraw(&call, None, vendor.is_new.then_some(vendor.id)).await;
                return Err(refusal);
            }
        };
        if !request.offline
            && let Err(error) = self.register_and_synchronize(&call, &invitation, account.id).await
        {
            // An older request may have reached central without its response arriving. Then only its keys are accepted.
            if account.is_new && error.is_refused_by_central() {
                self.withdraw(&call, Some(account.id), vendor.is_new.then_some(vendor.id)).await;
            }
            return Err(with_next_step(error, &vendor));
        }
        let reply = self.invitation_reply(&call, vendor.id, account.id).await?;
        Ok(AcceptInvitationReply { former_url: vendor.former_url, ..reply })
    }
}

impl Service {
    /// Removes what a refused invitation has just added. The caller reports the refusal, which matters more than a
    /// failure here.
    async fn withdraw(&self, call: &Call, account: Option<AccountId>, vendor: Option<VendorId>) {
        let withdrawn = async {
            let is_registered = |id| self.state().account(id).is_some_and(|account| account.root().is_some());
            if let Some(account) = account {
                if is_registered(account) {
                    return Ok(());
                }
                let reason = "central has refused the invitation".to_owned();
                let request = DeleteAccountRequest { account: by_id(account).account, reason, ..Default::default() };
                Accounts::delete(self, call.nested(request)).await?;
            }
            match vendor {
                Some(vendor) => Vendors::remove(self, call.nested(VendorRef { vendor: format!("id:{vendor}") })).await,
                None => Ok(()),
            }
        };
        if let Err(error) = withdrawn.await {
            tracing::warn!(%error, "the account or vendor of a refused invitation could not be removed");
        }
    }

    async fn invitation_reply(
        &self,
        call: &Call,
        vendor: VendorId,
        id: AccountId,
    ) -> Result<AcceptInvitationReply, AdminError> {
        let mut reply = AcceptInvitationReply {
            vendor: Some(self.vendor(vendor.0)?),
            account: Some(self.account(Some(id))?),
            ..Default::default()
        };
        if self.state().account(id).is_some_and(|account| account.status == AccountStatus::Approved) {
            reply.request = Some(Sync::export_request(self, call.nested(by_id(id))).await?.document);
            return Ok(reply);
        }
        if let Some(token) = self.lasting_token(call, id).await? {
            reply.connection = Some(token.connection);
            reply.variable = Some(token.variable);
            reply.token_id = Some(token.id);
        }
        let licenses = ListLicensesRequest { account: by_id(id).account, ..Default::default() };
        reply.licenses = Licenses::list(self, call.nested(licenses)).await?.licenses;
        if !self.state().central_url(id).is_empty() {
            reply.next_synchronization = Sync::show(self, call.nested(by_id(id))).await?.next;
        }
        Ok(reply)
    }

    /// The token that the first call creates. `None` if it was revoked, because a script that repeats the call must not
    /// undo that decision.
    async fn lasting_token(&self, call: &Call, id: AccountId) -> Result<Option<CreateTokenReply>, AdminError> {
        let _lock = self.accepting_invitation.lock().await;
        let state = self.state();
        let account = state.account(id).ok_or_else(|| gone("account"))?;
        let va = call.view(&state).virtual_account_of(account, "")?;
        let permit = call.view(&state).permit(Action::ManageTokens, Place::VirtualAccount(va.id))?;
        if let Some(token) = state.tokens(va.id).find(|token| is_lasting(token) && !token.revoked) {
            self.note(call, &permit, Access::TokensShown { of: tokens::named(&[(account, va)]) }).await?;
            return self.token_reply(&self.needed_sealer()?, token.id).map(Some);
        }
        // In a full virtual account, a newer token may have displaced the revoked one.
        if state.tokens(va.id).any(is_lasting) || state.tokens(va.id).count() >= MAX_TOKENS_PER_VIRTUAL_ACCOUNT {
            return Ok(None);
        }
        let request = CreateTokenRequest {
            account: by_id(id).account,
            description: TOKEN_DESCRIPTION.to_owned(),
            no_expiry: true,
            max_uses: Some(0),
            ..Default::default()
        };
        Tokens::create(self, call.nested(request)).await.map(Some)
    }
}

fn is_lasting(token: &Token) -> bool {
    let is_unlimited = token.expiry().is_none() && token.max_uses == 0;
    let is_for_any_product = !token.ephemeral && token.user.is_empty() && token.group.is_none();
    token.description == TOKEN_DESCRIPTION && is_unlimited && is_for_any_product
}

fn by_id(account: AccountId) -> AccountRef {
    AccountRef { account: format!("id:{account}") }
}

/// Replaces the advice for an account that was requested by hand.
fn with_next_step(error: AdminError, vendor: &vendor::Invited) -> AdminError {
    match (error.kind, error.field, &vendor.ignored_url) {
        (_, "name", _) if error.is_refused_by_central() => {
            error.hint("connect again, with another name in --account").at("account")
        }
        // Central tells only the holder of a valid invitation that another server has the licenses.
        _ if error.is_refused_by_central() => error
            .hint(
                "if this server was reinstalled or replaces another one, restore its backup, or ask the vendor to \
                 release the old server. Each invitation connects one server, so ask the vendor for a new invitation if \
                 this one was used",
            )
            .at("invitation"),
        (Kind::Unreachable | Kind::State, _, Some(ignored)) => {
            let why = format!("{}. {}", error.why, ignored.why);
            let error = error.because(why).hint("if central has moved there, set its URL");
            error.with(format!("vendor set id:{} --url {}", vendor.id, input::shell::word(&ignored.url)))
        }
        (Kind::Unreachable, _, None) => with_network_step(error),
        _ => error,
    }
}

fn with_network_step(error: AdminError) -> AdminError {
    let step = "check that central runs, and this server's `proxy` setting, then connect again. On an air-gapped server, \
                exchange files";
    error.hint(step).with("connect --offline")
}
