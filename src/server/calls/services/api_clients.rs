//! API clients: programs with an id and a secret, for one account or the whole server.

use super::page;
use crate::caller::{REQUEST_ID_KEY, request_id};
use crate::service::{Call, Service};
use crate::view::{View, account_name, missing};
use license::{AccountId, Action, Command, Place, State};
use net::{AdminError, Kind};
use pki::{equal_secrets, random, sha256};
use proto::admin::*;
use proto::time;
use std::cmp::Reverse;
use tonic::Request;

impl proto::calls::ApiClients for Service {
    async fn list(&self, request: Request<ListApiClientsRequest>) -> Result<ListApiClientsReply, AdminError> {
        let (call, mut asked) = Call::split(request)?;
        let state = self.state();
        let view = call.view(&state);
        let account = view.account_or_server(&std::mem::take(&mut asked.account))?.map(|account| account.id);
        let mut owners: Vec<Option<AccountId>> = match account {
            None => std::iter::once(None).chain(state.accounts().map(|account| Some(account.id))).collect(),
            of_account => vec![of_account],
        };
        owners.retain(|owner| call.caller.rights.may(Action::ManageApiClients, place(*owner), &state));
        if owners.is_empty() {
            view.permit(Action::ManageApiClients, place(account))?;
        }
        let clients = owners.into_iter().flat_map(|owner| state.api_clients(owner));
        let (api_clients, total) = page(clients.map(|client| api_client_message(&state, client)), &asked)?;
        Ok(ListApiClientsReply { api_clients, total })
    }

    async fn show(&self, request: Request<ApiClientRef>) -> Result<ApiClient, AdminError> {
        let (call, ApiClientRef { id }) = Call::split(request)?;
        let state = self.state();
        let client = state.api_client(&id);
        call.view(&state).permit(Action::ManageApiClients, place(client.and_then(|client| client.account)))?;
        let client = client.ok_or_else(|| missing("API client", &id, "api-client list"))?;
        Ok(api_client_message(&state, client))
    }

    async fn create(&self, request: Request<CreateApiClientRequest>) -> Result<CreateApiClientReply, AdminError> {
        let given = request.metadata().get(REQUEST_ID_KEY).map(|given| given.as_bytes().to_vec());
        let repeatable = request_id(&request)?.zip(given);
        let (call, asked) = Call::split(request)?;
        // The secret is not stored. So that a repeated call gets it on any node, it is derived from the request id.
        let secret_of = |client: &str| match &repeatable {
            Some((id, given)) => self.derive_secret(&[given, &id.digest, client.as_bytes()]).map(hex::encode),
            None => Ok(random::token()),
        };
        let id = format!("{:032x}", random::u128());
        let secret = secret_of(&id)?;
        let secret_hash = sha256(secret.as_bytes());
        let command = |view: View<'_>| {
            let account = view.account_or_server(&asked.account)?.map(|account| account.id);
            let usual = account.map_or(license::Role::ReadOnly, |_| license::Role::LocalAccountAdministrator);
            let role = asked.role().known().unwrap_or(usual);
            let description = asked.description.clone();
            let permit = view.permit(Action::ManageApiClients, place(account))?;
            Ok((permit, Command::CreateApiClient { id: id.clone(), account, role, description, secret_hash }))
        };
        self.change(&call, command).await?;
        if repeatable.is_none() {
            return Ok(CreateApiClientReply { id, secret });
        }
        // An earlier call may have created the client, with another id.
        let state = self.state();
        let account = call.view(&state).account_or_server(&asked.account)?.map(|account| account.id);
        let mut clients: Vec<_> = state.api_clients(account).collect();
        clients.sort_by_key(|client| Reverse(client.created));
        for client in clients {
            let secret = secret_of(&client.id)?;
            if equal_secrets(&client.secret_hash, &sha256(secret.as_bytes())) {
                return Ok(CreateApiClientReply { id: client.id.clone(), secret });
            }
        }
        Err(AdminError::new(Kind::State, "the API client was created, but its secret is no longer available")
            .because("the client was revoked, or the keys were rotated")
            .hint("create another one, and look for the first one in ")
            .command("api-client list"))
    }

    async fn revoke(&self, request: Request<ApiClientRef>) -> Result<(), AdminError> {
        let (call, ApiClientRef { id }) = Call::split(request)?;
        let command = |view: View<'_>| {
            let account = view.state.api_client(&id).and_then(|client| client.account);
            Ok((view.permit(Action::ManageApiClients, place(account))?, Command::RevokeApiClient { id }))
        };
        self.change(&call, command).await?;
        Ok(())
    }
}

fn place(account: Option<AccountId>) -> Place {
    account.map_or(Place::Server, Place::Account)
}

#[must_use]
pub fn api_client_message(state: &State, client: &license::ApiClient) -> ApiClient {
    ApiClient {
        id: client.id.clone(),
        account: client.account.map(|id| account_name(state, Some(id))),
        role: Role::from(client.role).into(),
        description: client.description.clone(),
        created: time(client.created),
        created_by: client.created_by.clone(),
    }
}
