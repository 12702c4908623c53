//! Registration tokens. A token lets a new product join a virtual account, and may fix its user and group. Tokens end
//! up in installers and job scripts, where nobody sees them expire. So a token records its use and whom it has
//! rejected.

mod apply;
mod limits;
mod records;

pub(crate) use limits::MAX_TOKEN_REJECTIONS;
pub use limits::{
    MAX_RUN_HOSTS, MAX_TOKEN_DAYS, MAX_TOKEN_USES, MAX_TOKENS_PER_VIRTUAL_ACCOUNT, MIN_TOKEN_DAYS, TOKEN_DAYS,
    TOKEN_USES,
};
pub use records::{RunHost, Token, TokenBinding, TokenRejection};

use crate::basics::{Digest32, TokenId, VirtualAccountId};
use crate::state::{Index, State};

impl State {
    /// The tokens of all virtual accounts, oldest first.
    pub fn all_tokens(&self) -> impl Iterator<Item = &Token> {
        self.tokens.rows()
    }

    /// The tokens of a virtual account, oldest first.
    pub fn tokens(&self, va: VirtualAccountId) -> impl Iterator<Item = &Token> + Send + '_ {
        let ids = self.index.tokens_of.range((va, TokenId(0))..=(va, TokenId(u64::MAX)));
        ids.filter_map(|(_, id)| self.token(*id))
    }

    pub fn token(&self, id: TokenId) -> Option<&Token> {
        self.tokens.row(&id)
    }

    pub fn token_by_hash(&self, hash: &Digest32) -> Option<&Token> {
        self.token(*self.index.tokens.get(hash)?)
    }
}

impl Index {
    pub fn add_token(&mut self, token: &Token) {
        self.tokens.insert(token.hash, token.id);
        self.tokens_of.insert((token.va, token.id));
    }

    pub fn remove_token(&mut self, token: &Token) {
        self.tokens.remove(&token.hash);
        self.tokens_of.remove(&(token.va, token.id));
    }
}
