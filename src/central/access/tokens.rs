//! The tokens of programs that use the REST API.

use crate::refusal::{Result, check_name, refused};
use crate::store::{Change, Index, Snapshot, TokenRecord};
use documents::{Digest, RefusalReason};
use license::{MAX_TEXT, Millis};
use serde::{Deserialize, Serialize};

/// A token for the REST API.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TokenRow {
    pub id: String,
    pub description: String,
    /// `None`: it may do the same as an operator.
    pub smart_account: Option<String>,
    pub created: Millis,
    pub created_by: String,
    /// It manages customers and orders, but not servers or keys.
    #[serde(default)]
    pub billing: bool,
}

/// The token with this secret.
pub fn find_token(snapshot: &Snapshot, secret: &str) -> Result<Option<TokenRecord>> {
    // The time of the lookup can only reveal a part of a hash, which does not lead to a secret.
    Ok(snapshot.lookup(Index::TokensByHash, &Digest::of(secret.as_bytes()).to_string())?.pop())
}

pub fn create_token(
    snapshot: &Snapshot,
    id: &str,
    description: String,
    smart_account: Option<String>,
    hash: Digest,
    billing: bool,
    change: &mut Change,
) -> Result<String> {
    check_name("token", id)?;
    if description.len() > MAX_TEXT || description.chars().any(char::is_control) {
        let message = format!("the description must have at most {MAX_TEXT} bytes and no control characters");
        return Err(refused(RefusalReason::Invalid, message));
    }
    if let Some(smart_account) = &smart_account {
        snapshot.smart_account(smart_account)?;
    }
    if snapshot.bytes(&TokenRecord::key(id))?.is_some() {
        return Err(refused(RefusalReason::Exists, format!("there already is a token {id:?}")));
    }
    if snapshot.count(Index::TokensByHash)? >= TokenRecord::MAX {
        let message = format!("there are already {} tokens, the maximum", TokenRecord::MAX);
        return Err(refused(RefusalReason::Invalid, message));
    }
    let (created, created_by) = (change.now, change.actor.clone());
    let token = TokenRecord { id: id.to_owned(), description, smart_account, hash, created, created_by, billing };
    change.batch.put(&TokenRecord::key(id), &token);
    Ok(format!("Token {id} is created."))
}

pub fn list_tokens(snapshot: &Snapshot) -> Result<Vec<TokenRow>> {
    let tokens = snapshot.scan::<TokenRecord>(&["token"])?;
    let row = |token: TokenRecord| {
        let TokenRecord { id, description, smart_account, created, created_by, billing, .. } = token;
        TokenRow { id, description, smart_account, created, created_by, billing }
    };
    Ok(tokens.into_iter().map(row).collect())
}

pub fn revoke_token(snapshot: &Snapshot, id: &str, change: &mut Change) -> Result<String> {
    let key = TokenRecord::key(id);
    if snapshot.bytes(&key)?.is_none() {
        let message = format!("there is no token {id:?}; see `licraft central token list`");
        return Err(refused(RefusalReason::NotFound, message));
    }
    change.batch.remove(&key);
    Ok(format!("Token {id} is revoked. It no longer works."))
}

pub fn tokens_of(snapshot: &Snapshot, smart_account: &str) -> Result<Vec<TokenRecord>> {
    let mut tokens = snapshot.scan::<TokenRecord>(&["token"])?;
    tokens.retain(|token| token.smart_account.as_deref() == Some(smart_account));
    Ok(tokens)
}
