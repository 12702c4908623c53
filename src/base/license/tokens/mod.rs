//! What administrators are told about a registration token: its name, its limits and its rejections.

mod apply;

use crate::basics::{DENIAL_MEMORY, LOCKOUT_MEMORY, MAX_NAME, MAX_TOKEN_REJECTIONS, Millis, Reason};
use crate::products::{Token, TokenRejection};
use crate::state::State;

impl State {
    /// The tokens of all virtual accounts, oldest first.
    pub fn all_tokens(&self) -> impl Iterator<Item = &Token> {
        self.tokens.values().map(|token| &**token)
    }
}

impl Token {
    /// As in `Token 12 "build farm"`.
    #[must_use]
    pub fn name(&self) -> String {
        match &self.description[..self.description.floor_char_boundary(MAX_NAME)] {
            "" => format!("Token {}", self.id),
            description => format!("Token {} \"{description}\"", self.id),
        }
    }

    /// `None` if it never expires.
    #[must_use]
    pub fn expiry(&self) -> Option<Millis> {
        (self.expires != Self::NEVER).then_some(self.expires)
    }

    /// Whether a product has ever registered with it, so that it may be deployed somewhere.
    #[must_use]
    pub const fn is_in_use(&self) -> bool {
        !self.revoked && (self.uses > 0 || self.last_used.is_some())
    }

    /// As in "expires on 2030-01-31 and allows 1000 registrations".
    #[must_use]
    pub fn limits(&self) -> String {
        let time = self.expiry().map_or_else(|| "never expires".to_owned(), |at| format!("expires on {}", at.day()));
        let count = if self.max_uses == 0 { "any number of".to_owned() } else { self.max_uses.to_string() };
        let plural = if self.max_uses == 1 { "" } else { "s" };
        match self.ephemeral {
            true => format!("{time} and allows {count} job{plural} at once"),
            false => format!("{time} and allows {count} registration{plural}"),
        }
    }

    /// The sentence for a [`TokenRejection`].
    #[must_use]
    pub fn rejection_text(&self, reason: Reason) -> String {
        let name = self.name();
        match reason {
            Reason::TokenRevoked => format!("{name} was revoked."),
            Reason::TokenExpired => format!("{name} expired on {}.", self.expires.day()),
            _ if self.ephemeral => format!("{name} has reached its limit of jobs at once ({}).", self.max_uses),
            _ => format!("{name} has reached its maximum uses ({}).", self.max_uses),
        }
    }

    /// Whether a rejection is worth a record: it is no retry, and no part of a flood.
    #[must_use]
    pub fn is_new_rejection(&self, requester: &str, now: Millis) -> bool {
        let recent = || self.rejections.iter().filter(|earlier| now < earlier.at.plus(DENIAL_MEMORY));
        recent().count() < MAX_TOKEN_REJECTIONS && recent().all(|earlier| earlier.requester != requester)
    }

    /// The rejections that still count as denials, oldest first.
    pub fn standing_rejections(&self, now: Millis) -> impl Iterator<Item = &TokenRejection> {
        self.rejections.iter().filter(move |rejection| {
            // A job gets its turn when another one ends. Its retries are recorded once in each `DENIAL_MEMORY`.
            let is_passing = self.ephemeral && rejection.reason == Reason::TokenExhausted;
            now < rejection.at.plus(if is_passing { 2 * DENIAL_MEMORY } else { LOCKOUT_MEMORY })
        })
    }
}
