//! Who may do what. Users, API clients and admin identities have a [`Role`], for the whole server or for some accounts.
//! Every front end asks the same [`Rights`], so that none shows another account. Sessions are replicated, and so
//! outlast a failover.

mod apply;
mod limits;
mod records;
mod rights;

pub use limits::{
    ADMIN_IDENTITY_DAYS, DEFAULT_LIST_ROWS, LIST_ROWS, MAX_ADMIN_IDENTITIES, MAX_ADMIN_IDENTITY_DAYS, MAX_API_CLIENTS,
    MAX_SESSIONS, MAX_SESSIONS_PER_USER, MAX_TIME_ZONE, MAX_USER_SCOPE, MAX_USERS, SESSION_IDLE, SESSION_LIFE,
    SESSION_TOUCH, SESSIONS_PER_APPLY,
};
pub use records::{
    AdminIdentity, ApiClient, Directory, DirectoryEntry, Preferences, Session, StartPage, Totp, User, UserChange,
};
pub use rights::{Action, Rights, Role};

use crate::basics::{AccountId, Digest32, Millis};
use crate::state::{Index, State};

impl State {
    pub fn users(&self) -> impl Iterator<Item = &User> + Send + '_ {
        self.users.rows()
    }

    pub fn user(&self, name: &str) -> Option<&User> {
        self.users.row(name)
    }

    /// The session with this id, if it has not ended by `now`.
    pub fn session(&self, id: &Digest32, now: Millis) -> Option<&Session> {
        self.sessions.row(id).filter(|s| s.live(now))
    }

    /// The sessions of a user that have not ended by `now`.
    pub fn sessions_of(&self, user: &str, now: Millis) -> impl Iterator<Item = &Session> + Send + '_ {
        let first = (user.to_owned(), [0; 32]);
        let last = (user.to_owned(), [u8::MAX; 32]);
        self.index.sessions_of.range(first..=last).filter_map(move |(_, id)| self.session(id, now))
    }

    pub fn api_client(&self, id: &str) -> Option<&ApiClient> {
        self.api_clients.row(id)
    }

    /// The API clients of an account. `None`: those of the whole server.
    pub fn api_clients(&self, account: Option<AccountId>) -> impl Iterator<Item = &ApiClient> + Send + '_ {
        self.api_clients.rows().filter(move |c| c.account == account)
    }

    pub fn admin_identity(&self, name: &str) -> Option<&AdminIdentity> {
        self.admin_identities.row(name)
    }

    pub fn admin_identities(&self) -> impl Iterator<Item = &AdminIdentity> + Send + '_ {
        self.admin_identities.rows()
    }
}

impl Index {
    pub fn add_session(&mut self, session: &Session) {
        self.sessions_of.insert((session.user.clone(), session.id));
        self.session_ends.insert((session.ends(), session.id));
    }

    pub fn remove_session(&mut self, session: &Session) {
        self.sessions_of.remove(&(session.user.clone(), session.id));
        self.session_ends.remove(&(session.ends(), session.id));
    }
}
