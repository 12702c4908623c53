//! Registration tokens, and what administrators are told about them.

use super::MAX_TOKEN_REJECTIONS;
use crate::basics::{
    DENIAL_MEMORY, Digest32, GroupId, LOCKOUT_MEMORY, MAX_NAME, Millis, Reason, TokenId, VirtualAccountId,
};
use crate::messages::Note;
use crate::secrets::Sealed;
use serde::{Deserialize, Serialize};

/// A registration token. It is stored encrypted, so that it can be shown, and as a hash, so that it can be found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    pub id: TokenId,
    pub va: VirtualAccountId,
    pub hash: Digest32,
    pub sealed: Sealed,
    pub description: String,
    pub created: Millis,
    pub expires: Millis,
    /// 0: no limit.
    pub max_uses: u64,
    pub uses: u64,
    pub export_controlled: bool,
    pub revoked: bool,
    pub created_by: String,
    /// The serial number of a device whose instance may be replaced with this token.
    pub replaces: Option<String>,
    /// It registers jobs, and `uses` counts those that exist.
    pub ephemeral: bool,
    /// The user and the group of its products, whatever they claim. The user can be empty.
    pub user: String,
    pub group: Option<GroupId>,
    /// The last registration with it. `None` before data version 7.
    pub last_used: Option<Millis>,
    /// The products that it has rejected last, oldest first.
    pub rejections: Vec<TokenRejection>,
}

/// The user and the group that a token has fixed for a product. Its ID certificate has them, because a backup may lack
/// the instance, the token and the group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenBinding {
    /// Can be empty.
    pub user: String,
    pub group: Option<GroupId>,
    /// The virtual account and the name of the group. `None` if it was deleted.
    pub group_name: Option<(VirtualAccountId, String)>,
}

/// A machine on which a product has had runs with a token. A registered product outlasts the expiry and the uses of its
/// token, and so do the runs on this machine, which leave no registration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunHost {
    pub token: TokenId,
    /// A hash of the product ID and the name of the machine. 0 stands for an unknown machine, and is never stored.
    pub host: u64,
}

/// A product that could not register, because its token had expired, was used up or was revoked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenRejection {
    pub at: Millis,
    /// The product and its address.
    pub requester: String,
    pub reason: Reason,
}

impl Token {
    /// The value of [`Self::expires`] for a token without an expiry.
    pub const NEVER: Millis = Millis(u64::MAX);
    /// The purpose for which a token is encrypted (the context of `pki::seal`).
    pub const CONTEXT: &str = "registration token";

    /// The reason why the token never registers a product again. One for jobs has room when a job ends.
    #[must_use]
    pub fn end(&self, now: Millis) -> Option<Reason> {
        self.refusal(now).filter(|why| !self.ephemeral || *why != Reason::TokenExhausted)
    }

    /// The reason why the token cannot register a product at `now`. `None` if it can.
    #[must_use]
    pub fn refusal(&self, now: Millis) -> Option<Reason> {
        if self.revoked {
            Some(Reason::TokenRevoked)
        } else if now >= self.expires {
            Some(Reason::TokenExpired)
        } else if self.max_uses > 0 && self.uses >= self.max_uses {
            Some(Reason::TokenExhausted)
        } else {
            None
        }
    }

    /// Whether runs can register with it. They spend no use, so a token for one product would work for any number.
    #[must_use]
    pub const fn admits_runs(&self) -> bool {
        !self.ephemeral && self.max_uses != 1
    }

    /// As in `Token 12 "build farm"`.
    #[must_use]
    pub fn name(&self) -> String {
        match self.short_description().get() {
            None => format!("Token {}", self.id),
            Some(description) => format!("Token {} \"{description}\"", self.id),
        }
    }

    /// The part of its description that messages show.
    #[must_use]
    pub fn short_description(&self) -> Note {
        Note::new(&self.description[..self.description.floor_char_boundary(MAX_NAME)])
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
