//! Registration tokens. They are stored as a hash to find them, and encrypted to show them.

use super::gone;
use super::long_lists::{Take, each};
use crate::service::{Call, Service};
use crate::view::{View, account_name, vendor_name};
use agent::ConnectionString;
use agent::message::{PATHS, pins};
use license::{
    Access, Account, Action, Command, Place, Reason, State, TOKEN_DAYS, TOKEN_USES, TokenId, VirtualAccount,
    VirtualAccountId,
};
use net::{AdminError, Kind};
use pki::seal::Sealer;
use pki::{random, sha256};
use proto::admin::*;
use proto::time;
use tonic::Request;

impl proto::calls::Tokens for Service {
    async fn create(&self, request: Request<CreateTokenRequest>) -> Result<CreateTokenReply, AdminError> {
        let (call, asked) = Call::split(request)?;
        let sealer = self.needed_sealer()?;
        let command = |view: View<'_>| {
            let place = VirtualAccountRef { account: asked.account, virtual_account: asked.virtual_account };
            let VirtualAccount { id: va, account, .. } = *view.virtual_account(&place)?;
            let text = match view.state.account(account).and_then(Account::root) {
                Some(root) => agent::marked_token(root, &random::token()),
                None => random::token(),
            };
            let permit = view.permit(Action::ManageTokens, Place::VirtualAccount(va))?;
            may_replace(view, va, &asked.replaces)?;
            check_one_expiry(asked.expires_days, asked.no_expiry)?;
            let command = Command::CreateToken {
                va,
                hash: sha256(text.as_bytes()),
                sealed: sealer.seal(license::Token::CONTEXT, text.as_bytes()),
                description: asked.description,
                expires_days: asked.expires_days.unwrap_or(TOKEN_DAYS),
                max_uses: asked.max_uses.unwrap_or(TOKEN_USES),
                export_controlled: asked.export_controlled,
                replaces: Some(asked.replaces).filter(|sn| !sn.is_empty()),
                is_for_jobs: asked.ephemeral,
                never_expires: asked.no_expiry,
                user: asked.user,
                group: if asked.group.is_empty() { None } else { Some(view.group(va, &asked.group)?.id) },
            };
            Ok((permit, command))
        };
        let id = self.change(&call, command).await?;
        // From the record, so that a repeated call has the first token.
        self.token_reply(&sealer, TokenId(id))
    }

    async fn list(&self, request: Request<ListTokensRequest>) -> Result<ListTokensReply, AdminError> {
        let (call, mut asked) = Call::split(request)?;
        let sealer = if asked.reveal { Some(self.needed_sealer()?) } else { None };
        let state = self.state();
        let view = call.view(&state);
        let account = std::mem::take(&mut asked.account);
        let place = VirtualAccountRef { account, virtual_account: std::mem::take(&mut asked.virtual_account) };
        let places = view.virtual_accounts(Some(&place))?;
        if asked.reveal {
            let permits = places.iter().map(|(_, va)| view.permit(Action::ManageTokens, Place::VirtualAccount(va.id)));
            let permits = permits.collect::<Result<Vec<_>, _>>();
            let permits = permits.map_err(|denied| denied.hint("list the tokens without --reveal"))?;
            if let Some(permit) = permits.first() {
                self.note(&call, permit, Access::TokensShown { of: named(&places) }).await?;
            }
        }
        let revealing = sealer.map(|sealer| (sealer, self.connection(&state)));
        let limit = asked.limit;
        let find = move |view: View<'_>, take: Take<'_, Token>| {
            let state = view.state;
            let tokens = view.virtual_accounts(Some(&place))?.into_iter().flat_map(|(_, va)| state.tokens(va.id));
            let mut revealed = Ok(());
            let total = each(
                tokens,
                |token| message(state, token),
                &asked,
                |mut row| {
                    // After the search, because it must not find the text of tokens.
                    if let Some((sealer, connection)) = &revealing {
                        revealed = add_secret(&mut row, state, sealer, connection.clone());
                    }
                    revealed.is_ok() && take(row)
                },
            )?;
            revealed.map(|()| total)
        };
        self.long_list(&call, state.clone(), limit, find, |tokens, total| ListTokensReply { tokens, total }).await
    }

    async fn show(&self, request: Request<TokenRef>) -> Result<Token, AdminError> {
        let (call, asked) = Call::split(request)?;
        let state = self.state();
        Ok(message(&state, call.view(&state).token(&asked)?))
    }

    async fn revoke(&self, request: Request<TokenRef>) -> Result<Token, AdminError> {
        let (call, asked) = Call::split(request)?;
        let command = |view: View<'_>| {
            let token = view.token(&asked)?;
            let permit = view.permit(Action::ManageTokens, Place::VirtualAccount(token.va))?;
            Ok((permit, Command::RevokeToken { token: token.id }))
        };
        self.change(&call, command).await?;
        let state = self.state();
        let revoked = state.token(TokenId(asked.id)).ok_or_else(|| gone("token"))?;
        Ok(message(&state, revoked))
    }
}

impl proto::calls::TokenLimits for Service {
    async fn extend(&self, request: Request<ExtendTokenRequest>) -> Result<Token, AdminError> {
        let (call, ExtendTokenRequest { id, account, expires_days, no_expiry, max_uses }) = Call::split(request)?;
        let command = |view: View<'_>| {
            let token = view.token(&TokenRef { id, account })?;
            let permit = view.permit(Action::ManageTokens, Place::VirtualAccount(token.va))?;
            may_replace(view, token.va, token.replaces.as_deref().unwrap_or_default())?;
            check_one_expiry(expires_days, no_expiry)?;
            let days = if no_expiry { Some(0) } else { expires_days };
            if expires_days == Some(0) || (days, max_uses) == (None, None) {
                let what = format!("give 1 to {} days, no expiry, or the maximum uses", license::MAX_TOKEN_DAYS);
                return Err(AdminError::new(Kind::Invalid, what).at("expires_days"));
            }
            Ok((permit, Command::ExtendToken { token: token.id, days, max_uses }))
        };
        self.change(&call, command).await?;
        let state = self.state();
        Ok(message(&state, state.token(TokenId(id)).ok_or_else(|| gone("token"))?))
    }
}

fn check_one_expiry(days: Option<u64>, no_expiry: bool) -> Result<(), AdminError> {
    if no_expiry && days.is_some() {
        return Err(AdminError::new(Kind::Invalid, "choose a number of days or no expiry, not both").at("expires_days"));
    }
    Ok(())
}

/// The environment variable for a token's connection string. Products accept any suffix.
fn variable(state: &State, token: &license::Token) -> String {
    let plain = ConnectionString::VARIABLE;
    let account = state.virtual_account(token.va).and_then(|va| state.account(va.account));
    let Some((id, name)) = account.and_then(|account| Some((account.vendor, state.shown_vendor(account.id)?))) else {
        return plain.to_owned();
    };
    let suffix = |name: &str| -> String {
        let words = name.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
        words.map(|word| format!("_{}", word.to_ascii_uppercase())).collect()
    };
    let own = suffix(name);
    let is_distinct = !own.is_empty() && state.vendors().all(|other| other.id == id || suffix(other.name) != own);
    if is_distinct { format!("{plain}{own}") } else { format!("{plain}{own}_{id}") }
}

/// The instance to replace may be in another virtual account, now or when the token is used.
fn may_replace(view: View<'_>, va: VirtualAccountId, serial_number: &str) -> Result<(), AdminError> {
    let account = view.state.virtual_account(va).map(|va| va.account);
    match account.filter(|_| !serial_number.is_empty()) {
        Some(account) => view.permit(Action::ManageInstances, Place::Account(account)).map(drop),
        None => Ok(()),
    }
}

impl Service {
    /// The token with all that a product needs to register.
    pub(super) fn token_reply(&self, sealer: &Sealer, id: TokenId) -> Result<CreateTokenReply, AdminError> {
        let state = self.state();
        let made = state.token(id).ok_or_else(|| gone("token"))?;
        let (token, expires) = (reveal(sealer, made)?, time(made.expiry()));
        let mut connection = self.connection(&state);
        connection.token.clone_from(&token);
        connection.ephemeral = made.ephemeral;
        let ca = connection.ca.clone();
        let (verb, rest) =
            if made.ephemeral { ("run", " --license TAG=1 --wait -- COMMAND") } else { ("register", "") };
        let urls: String = connection.urls.iter().map(|url| format!(" --url {}", input::shell::word(url))).collect();
        let register = format!("LICRAFT_TOKEN={token} licraft agent {verb}{urls} --ca {ca}{rest}");
        let fixes_holder = !made.user.is_empty() || made.group.is_some();
        Ok(CreateTokenReply {
            id: id.0,
            connection: connection.to_string(),
            token,
            expires,
            url: self.product_url(&state),
            ca,
            register,
            ephemeral: made.ephemeral,
            fixes_holder,
            variable: variable(&state, made),
            limits: made.limits(),
        })
    }

    /// A connection string without a token, with all present addresses.
    fn connection(&self, state: &State) -> ConnectionString {
        let mut connection =
            ConnectionString::new(&self.product_url(state), &pins(&self.trust_anchors(state)), "", false);
        for address in state.product_addresses(self.product_port()) {
            let url = format!("https://{address}{}", PATHS[0]);
            if !connection.urls.contains(&url) {
                connection.urls.push(url);
            }
        }
        connection
    }

    /// The URL for products, with the name in their certificate.
    fn product_url(&self, state: &State) -> String {
        let settings = state.settings();
        // A name has the port of the load balancer, which need not be that of the node.
        let is_common =
            |name: &String| ["", license::Settings::host_of(name)].contains(&settings.host_common_name.as_str());
        if let Some(name) = settings.names().into_iter().chain(state.advertised_addresses().cloned()).find(is_common) {
            return format!("https://{name}{}", PATHS[0]);
        }
        let host = std::iter::once(&settings.host_common_name).chain(&settings.vip).find(|host| !host.is_empty());
        let address = license::Settings::address_of(host.map_or("ADDRESS", String::as_str), self.product_port());
        format!("https://{address}{}", PATHS[0])
    }

    /// The root certificates at which the product port's chain ends.
    pub(super) fn authorities(&self, state: &State) -> Vec<Vec<u8>> {
        let (own, central) = (self.own_authority(), state.server_certificate().issuer());
        own.map(|ca| ca.cert_der().to_vec()).into_iter().chain(central.map(<[u8]>::to_vec)).collect()
    }

    pub(super) fn needed_sealer(&self) -> Result<Sealer, AdminError> {
        self.sealer().ok_or_else(|| {
            AdminError::new(Kind::State, "this node has no sealing key").hint("use a data node of the cluster")
        })
    }
}

/// A short text for all these virtual accounts.
pub(super) fn named(places: &[(&Account, &VirtualAccount)]) -> String {
    match places {
        [] => "no account".to_owned(),
        [(account, va)] => format!("{}/{}", account.name, va.name),
        [(first, _), rest @ ..] if rest.iter().all(|(account, _)| account.id == first.id) => first.name.clone(),
        _ => "all accounts".to_owned(),
    }
}

fn add_secret(
    row: &mut Token,
    state: &State,
    sealer: &Sealer,
    mut connection: ConnectionString,
) -> Result<(), AdminError> {
    let Some(token) = state.token(TokenId(row.id)) else { return Ok(()) };
    connection.token = reveal(sealer, token)?;
    connection.ephemeral = token.ephemeral;
    row.token = Some(connection.token.clone());
    row.connection = Some(connection.to_string());
    row.variable = Some(variable(state, token));
    Ok(())
}

fn reveal(sealer: &Sealer, token: &license::Token) -> Result<String, AdminError> {
    let damaged = |why: String| {
        AdminError::new(Kind::Internal, format!("token {} cannot be decrypted", token.id))
            .because(why)
            .hint("revoke it and create another")
    };
    let text = sealer.open(license::Token::CONTEXT, &token.sealed).map_err(|e| damaged(e.to_string()))?;
    String::from_utf8(text.to_vec()).map_err(|e| damaged(e.to_string()))
}

fn message(state: &State, token: &license::Token) -> Token {
    let va = state.virtual_account(token.va);
    let status = match token.end(state.now()) {
        None => TokenStatus::Active,
        Some(Reason::TokenRevoked) => TokenStatus::Revoked,
        Some(Reason::TokenExhausted) => TokenStatus::Exhausted,
        Some(_) => TokenStatus::Expired,
    };
    Token {
        id: token.id.0,
        account: account_name(state, va.map(|va| va.account)),
        vendor: vendor_name(state, va.map(|va| va.account)),
        virtual_account: va.map(|va| va.name.clone()).unwrap_or_default(),
        status: status.into(),
        expires: time(token.expiry()),
        last_used: time(token.last_used),
        uses: token.uses,
        max_uses: token.max_uses,
        export_controlled: token.export_controlled,
        description: token.description.clone(),
        created: time(token.created),
        created_by: token.created_by.clone(),
        token: None,
        connection: None,
        variable: None,
        ephemeral: token.ephemeral,
        user: token.user.clone(),
        group: token.group.and_then(|id| Some(state.allocation_group(id)?.name.clone())).unwrap_or_default(),
    }
}
