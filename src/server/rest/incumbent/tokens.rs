//! Registration tokens of a virtual account, in the formats of the incumbent.

use super::lists::time;
use super::read::{Loose, flag, number};
use crate::extract::{Client, Path, Query};
use crate::idempotency::Changing;
use crate::{Answer, Api, App, MAX_PAGE};
use axum::response::Response;
use license::{Action, TokenId};
use net::Problem;
use pki::sha256;
use proto::admin::{CreateTokenRequest, ListTokensRequest, Token, TokenRef, TokenStatus};
use proto::calls::Tokens;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use tonic::Request;

/// A registration token.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TokenInfo {
    id: u64,
    token: String,
    description: String,
    /// RFC 3339.
    expiration_date: String,
    /// `ACTIVE`, `EXPIRED`, `EXHAUSTED` or `REVOKED`.
    status: String,
    uses: u64,
    /// 0: no limit.
    max_uses: u64,
    export_controlled: bool,
    /// `Allowed` or `Not Allowed`.
    export_control: &'static str,
    created_by: String,
}

impl From<Token> for TokenInfo {
    fn from(token: Token) -> Self {
        let status = token.status().as_str_name().trim_start_matches("TOKEN_STATUS_").to_owned();
        Self {
            id: token.id,
            token: token.token.unwrap_or_default(),
            description: token.description,
            expiration_date: time(&token.expires).unwrap_or_default(),
            status,
            uses: token.uses,
            max_uses: token.max_uses,
            export_controlled: token.export_controlled,
            export_control: if token.export_controlled { "Allowed" } else { "Not Allowed" },
            created_by: token.created_by,
        }
    }
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TokenList {
    /// `COMPLETE`.
    status: &'static str,
    status_message: String,
    tokens: Vec<TokenInfo>,
    /// The number on all pages.
    total_records: u64,
}

/// The requested tokens.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Search {
    /// Only tokens with this text in one of their values, in any case.
    search: String,
    /// `ACTIVE` (default), `EXPIRED`, `EXHAUSTED` or `REVOKED`.
    status: String,
    /// The default is `-expirationDate`.
    sort: String,
    offset: u64,
    /// The highest number of rows. By default all, because a virtual account has only a limited number.
    limit: u64,
}

impl Default for Search {
    fn default() -> Self {
        // Scripts use the first token without a check, so it must be valid, and for a long time.
        let (status, sort) = ("ACTIVE".into(), "-expirationDate".into());
        Self { search: String::new(), status, sort, offset: 0, limit: MAX_PAGE as u64 }
    }
}

const _: () = assert!(MAX_PAGE >= license::MAX_TOKENS_PER_VIRTUAL_ACCOUNT);

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct NewToken {
    description: String,
    /// Days, 1 to 365.
    #[serde(deserialize_with = "number", alias = "expires_after_days")]
    expires_after_days: Option<i64>,
    /// 0: no limit.
    #[serde(deserialize_with = "number", alias = "max_uses")]
    max_uses: Option<i64>,
    #[serde(deserialize_with = "flag", alias = "export_controlled")]
    export_controlled: bool,
    /// The serial number of a device that may register again once with another key. Empty: none.
    replaces: String,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TokenMade {
    status: &'static str,
    status_message: String,
    token_info: TokenInfo,
}

/// The tokens to revoke: their texts or their ids.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct TokensToRevoke {
    tokens: Vec<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TokensRevoked {
    tokens_revoke_status: Vec<TokenRevoked>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TokenRevoked {
    /// `COMPLETE` or `ERROR`.
    status: &'static str,
    status_message: String,
    token: String,
}

/// The tokens of a virtual account.
pub async fn list(
    app: Api,
    client: Client,
    Path((account, va)): Path<(String, String)>,
    Query(asked): Query<Search>,
) -> Answer<TokenList> {
    let status = TokenStatus::from_str_name(&format!("TOKEN_STATUS_{}", asked.status));
    let status = status.ok_or_else(|| Problem::invalid("status is ACTIVE, EXPIRED, EXHAUSTED or REVOKED"))?;
    client.virtual_account(Action::ManageTokens, &app.state(), (&account, &va))?;
    let wanted = ListTokensRequest {
        account,
        virtual_account: va,
        search: asked.search,
        status: vec![status.into()],
        sort: asked.sort.replace("expirationDate", "expires"),
        offset: asked.offset,
        limit: asked.limit,
        reveal: true,
        ..Default::default()
    };
    let found = Tokens::list(&app.context.service, app.request(&client, wanted)).await?;
    let tokens = found.tokens.into_iter().map(TokenInfo::from).collect();
    Ok(axum::Json(TokenList { status: "COMPLETE", status_message: String::new(), tokens, total_records: found.total }))
}

/// Creates a token.
pub async fn create(
    app: Api,
    client: Changing,
    Path((account, va)): Path<(String, String)>,
    Loose(new): Loose<NewToken>,
) -> Result<Response, Problem> {
    if new.expires_after_days.is_some_and(|days| days < 1) {
        return Err(Problem::invalid("expiresAfterDays is 1 to 365"));
    }
    if new.max_uses.is_some_and(|uses| uses < 0) {
        return Err(Problem::invalid("maxUses is a number of uses, or 0 for any"));
    }
    let asked = CreateTokenRequest {
        account,
        virtual_account: va,
        description: new.description,
        expires_days: new.expires_after_days.map(i64::unsigned_abs),
        max_uses: new.max_uses.map(i64::unsigned_abs),
        export_controlled: new.export_controlled,
        replaces: new.replaces,
        ..Default::default()
    };
    client.once(app.0, asked, create_token).await
}

async fn create_token(app: Arc<App>, client: Client, request: Request<CreateTokenRequest>) -> Answer<TokenMade> {
    let CreateTokenRequest { account, virtual_account: va, .. } = request.get_ref().clone();
    client.virtual_account(Action::ManageTokens, &app.state(), (&account, &va))?;
    let made = Tokens::create(&app.context.service, request).await?;
    let asked = ListTokensRequest { account, virtual_account: va, id: made.id, ..Default::default() };
    let token = Tokens::list(&app.context.service, app.request(&client, asked)).await?.tokens.pop();
    let token = token.ok_or_else(|| Problem::not_found("the token was removed in the meantime"))?;
    let token_info = Token { token: Some(made.token), ..token }.into();
    Ok(axum::Json(TokenMade { status: "SUCCESS", status_message: String::new(), token_info }))
}

/// Revokes tokens. Products that registered with them are not affected.
pub async fn revoke(
    app: Api,
    client: Changing,
    Path((account, va)): Path<(String, String)>,
    Loose(TokensToRevoke { tokens }): Loose<TokensToRevoke>,
) -> Result<Response, Problem> {
    let message = serde_json::json!(tokens).to_string();
    client.once(app.0, message, |app, client, _| revoke_tokens(app, client, account, va, tokens)).await
}

async fn revoke_tokens(
    app: Arc<App>,
    client: Client,
    account: String,
    va: String,
    tokens: Vec<String>,
) -> Answer<TokensRevoked> {
    let state = app.state();
    let va = client.virtual_account(Action::ManageTokens, &state, (&account, &va))?.id;
    let mut outcomes = Vec::with_capacity(tokens.len());
    for (number, token) in tokens.into_iter().enumerate() {
        let id = token.parse().ok().and_then(|id| state.token(TokenId(id)));
        let known = id.or_else(|| state.token_by_hash(&sha256(token.as_bytes()))).filter(|known| known.va == va);
        let (status, status_message) = match known {
            None => ("ERROR", "there is no such token in this virtual account".to_owned()),
            Some(known) => {
                let revoke = app.step(&client, number, TokenRef { id: known.id.0, ..Default::default() });
                Tokens::revoke(&app.context.service, revoke).await?;
                ("COMPLETE", String::new())
            }
        };
        outcomes.push(TokenRevoked { status, status_message, token });
    }
    Ok(axum::Json(TokensRevoked { tokens_revoke_status: outcomes }))
}
