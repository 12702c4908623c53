//! Users, their sessions, and API clients.

mod admin_identities;
mod totp;

use super::{
    ApiClient, LIST_ROWS, MAX_API_CLIENTS, MAX_SESSIONS, MAX_SESSIONS_PER_USER, MAX_TIME_ZONE, MAX_USER_SCOPE,
    MAX_USERS, Preferences, Role, SESSIONS_PER_APPLY, Session, User, UserChange,
};
use crate::basics::{
    AccountId, Digest32, MAX_MESSAGE, MAX_NAME, MAX_TEXT, Millis, Reason, Refusal, VirtualAccountId, at, inputs,
    invalid, refuse,
};
use crate::command::Command;
use crate::messages::{EventValues, Text};
use crate::state::{Apply, Done, Outcome};

impl Apply<'_> {
    pub fn create_user(&mut self, user: &User) -> Done {
        self.check_user(user)?;
        self.check_scope(user.role, &user.accounts, &user.virtual_accounts)?;
        if let Some(known) = self.namesake(&user.name) {
            return Err(refuse(Reason::Exists, format!("There already is a user \"{}\".", known.name)).at("name"));
        }
        if self.state.users.len() >= MAX_USERS {
            return Err(refuse(Reason::Limit, format!("There are already {MAX_USERS} users, the maximum.")));
        }
        let user = User { created: self.now, password_changed: self.now, totp: None, ..user.clone() };
        self.store_user(User { preferences: Preferences::INITIAL, ..user.clone() });
        self.inform(None, EventValues::AdministratorCreated { name: Text::new(&user.name), role: user.role });
        Ok(Outcome::Done)
    }

    /// Never takes over a local user, or the user of another person. A new role ends the sessions.
    pub fn admit_user(&mut self, user: &User) -> Done {
        let Some(entry) = &user.directory else { return Err(refuse(Reason::Invalid, "This is a local user.")) };
        inputs::text("subject", &entry.subject, MAX_MESSAGE)?;
        entry.token.iter().try_for_each(|token| self.check_long_sealed("token of the provider", token))?;
        let Some(known) = self.namesake(&user.name).cloned() else { return self.create_user(user) };
        if known.directory.as_ref().is_none_or(|own| (own.directory, &own.subject) != (entry.directory, &entry.subject))
        {
            return Err(refuse(
                Reason::Exists,
                format!("Another user already has the name \"{}\". Ask an administrator.", user.name),
            ));
        }
        self.check_scope(user.role, &user.accounts, &user.virtual_accounts)?;
        let (same, User { role, accounts, virtual_accounts, directory, .. }) = (known.has_role_of(user), user.clone());
        let name = known.name.clone();
        self.store_user(User { role, accounts, virtual_accounts, directory, ..known });
        if !same {
            self.end_sessions_of(&name);
        }
        Ok(Outcome::Done)
    }

    pub fn check_user(&self, user: &User) -> Result<(), Refusal> {
        inputs::person("user name", &user.name).map_err(at("name"))?;
        self.check_sealed("password hash", &user.password_hash)
    }

    pub fn change_user(&mut self, name: &str, change: &UserChange) -> Done {
        let mut user = self.known_user(name)?.clone();
        if user.directory.is_some() && !matches!(change, UserChange::Disabled(_)) {
            return Err(refuse(
                Reason::State,
                format!("The password and the role of \"{name}\" come from the directory; change them there."),
            ));
        }
        match change {
            UserChange::Password { hash, must_change } => {
                user.password_hash.clone_from(hash);
                user.must_change = *must_change;
                user.password_changed = self.now;
            }
            UserChange::Role { role, accounts, virtual_accounts } => {
                self.check_scope(*role, accounts, virtual_accounts)?;
                user.role = *role;
                user.accounts.clone_from(accounts);
                user.virtual_accounts.clone_from(virtual_accounts);
            }
            UserChange::Disabled(disabled) => user.disabled = *disabled,
        }
        self.check_user(&user)?;
        if !is_administrator(&user) {
            self.keep_an_administrator(name)?;
        }
        let values = match change {
            UserChange::Password { .. } => EventValues::PasswordChanged { name: Text::new(name) },
            UserChange::Role { role, .. } => EventValues::RoleChanged { name: Text::new(name), role: *role },
            UserChange::Disabled(is_disabled) => {
                EventValues::LoginChanged { name: Text::new(name), is_disabled: *is_disabled }
            }
        };
        self.store_user(user);
        self.end_sessions_of(name);
        self.inform(None, values);
        Ok(Outcome::Done)
    }

    /// Unlike other changes of a user, this ends no session and creates no event.
    pub fn set_preferences(&mut self, name: &str, preferences: &Preferences) -> Done {
        let user = self.known_user(name)?.clone();
        check_preferences(preferences)?;
        if user.preferences != *preferences {
            self.store_user(User { preferences: preferences.clone(), ..user });
        }
        Ok(Outcome::Done)
    }

    #[cfg(feature = "next")]
    pub fn note_user(&mut self, name: &str, note: &str) -> Done {
        let user = self.known_user(name)?.clone();
        self.store_user(User { note: note.to_owned(), ..user });
        Ok(Outcome::Done)
    }

    pub fn delete_user(&mut self, name: &str) -> Done {
        self.known_user(name)?;
        self.keep_an_administrator(name)?;
        self.end_sessions_of(name);
        self.state.users.remove(&name.to_owned(), self.changes);
        self.inform(None, EventValues::AdministratorDeleted { name: Text::new(name) });
        Ok(Outcome::Done)
    }

    pub fn store_user(&mut self, user: User) {
        self.state.users.put(user, self.changes);
    }

    /// Removes ended sessions. A new session may also replace the user's longest unused one, or the one that ends
    /// first.
    pub fn begin_session(&mut self, id: &Digest32, user: &str, source: &str) -> Done {
        inputs::text("source", source, MAX_NAME)?;
        if self.known_user(user)?.disabled {
            return Err(refuse(Reason::State, format!("User \"{user}\" is disabled.")));
        }
        for _ in 0..SESSIONS_PER_APPLY {
            let Some(&(ends, ended)) = self.state.index.session_ends.get_min() else { break };
            if ends > self.now && self.state.sessions.len() < MAX_SESSIONS {
                break;
            }
            self.drop_session(&ended);
        }
        let mine: Vec<(Millis, Digest32)> = self.state.sessions_of(user, self.now).map(|s| (s.used, s.id)).collect();
        if mine.len() >= MAX_SESSIONS_PER_USER
            && let Some((_, stalest)) = mine.iter().min()
        {
            self.drop_session(stalest);
        }
        self.drop_session(id);
        let (user, source) = (user.to_owned(), source.to_owned());
        self.put_session(Session { id: *id, user, source, begun: self.now, used: self.now });
        Ok(Outcome::Done)
    }

    /// A session that has ended cannot be continued.
    pub fn touch_session(&mut self, id: &Digest32) -> Done {
        let Some(session) = self.state.session(id, self.now).cloned() else {
            return Err(refuse(Reason::NotFound, "This session has ended."));
        };
        self.drop_session(id);
        self.put_session(Session { used: self.now, ..session });
        Ok(Outcome::Done)
    }

    pub fn end_session(&mut self, id: &Digest32) -> Done {
        self.drop_session(id);
        Ok(Outcome::Done)
    }

    pub fn end_sessions_by_hand(&mut self, name: &str) -> Done {
        self.known_user(name)?;
        self.end_sessions_of(name);
        self.inform(None, EventValues::SessionsEnded { name: Text::new(name) });
        Ok(Outcome::Done)
    }

    pub fn create_api_client(&mut self, command: &Command) -> Done {
        let Command::CreateApiClient { id, account, role, description, secret_hash } = command else {
            unreachable!("dispatched by carry_out")
        };
        inputs::name("client id", id)?;
        inputs::text("description", description, MAX_TEXT).map_err(at("description"))?;
        account.map_or(Ok(()), |account| self.account(account).map(drop))?;
        let fits = match account {
            Some(_) => matches!(role, Role::LocalAccountAdministrator | Role::ReadOnly),
            None => role.is_for_server(),
        };
        if !fits {
            let message = "An API client of an account has the role local-account-administrator or read-only. An API \
                           client of the server has a role for the whole server.";
            return Err(refuse(Reason::Invalid, message).at("role"));
        }
        if self.state.api_client(id).is_some() {
            return Err(refuse(Reason::Exists, format!("There already is an API client \"{id}\".")));
        }
        if self.state.api_clients(*account).count() >= MAX_API_CLIENTS {
            let message = format!("There are already {MAX_API_CLIENTS} API clients, the maximum; revoke one first.");
            return Err(refuse(Reason::Limit, message));
        }
        let client = ApiClient {
            id: id.clone(),
            account: *account,
            role: *role,
            description: description.clone(),
            secret_hash: *secret_hash,
            created: self.now,
            created_by: inputs::cut(self.actor, MAX_NAME).to_owned(),
        };
        self.state.api_clients.put(client, self.changes);
        self.inform(*account, EventValues::ApiClientCreated { client: Text::new(id) });
        Ok(Outcome::Done)
    }

    pub fn revoke_api_client(&mut self, id: &str) -> Done {
        let Some(client) = self.state.api_clients.remove(&id.to_owned(), self.changes) else {
            return Err(refuse(Reason::NotFound, format!("There is no API client \"{id}\".")));
        };
        self.inform(client.account, EventValues::ApiClientRevoked { client: Text::new(id) });
        Ok(Outcome::Done)
    }

    /// Removes the API clients and permissions for a deleted account.
    pub fn drop_access(&mut self, account: AccountId) {
        let clients: Vec<String> = self.state.api_clients(Some(account)).map(|c| c.id.clone()).collect();
        for id in clients {
            self.state.api_clients.remove(&id, self.changes);
        }
        self.drop_scope(&[account], &[]);
    }

    /// Removes accounts and virtual accounts from the lists of their administrators.
    pub fn drop_scope(&mut self, accounts: &[AccountId], virtual_accounts: &[VirtualAccountId]) {
        let had = |u: &&User| {
            u.accounts.iter().any(|a| accounts.contains(a))
                || u.virtual_accounts.iter().any(|v| virtual_accounts.contains(v))
        };
        let users: Vec<User> = self.state.users().filter(had).cloned().collect();
        for mut user in users {
            user.accounts.retain(|a| !accounts.contains(a));
            user.virtual_accounts.retain(|v| !virtual_accounts.contains(v));
            self.store_user(user);
        }
    }

    pub fn known_user(&self, name: &str) -> Result<&User, Refusal> {
        self.state.user(name).ok_or_else(|| refuse(Reason::NotFound, format!("There is no user \"{name}\".")))
    }

    /// There must be another user than `name` who may do everything.
    fn keep_an_administrator(&self, name: &str) -> Result<(), Refusal> {
        if self.state.users().any(|u| u.name != name && is_administrator(u)) {
            return Ok(());
        }
        let message =
            format!("\"{name}\" is the only system administrator and must remain one; first create another one.");
        Err(refuse(Reason::State, message))
    }

    /// Only a role for places has a list of places, and it must have one.
    fn check_scope(
        &self,
        role: Role,
        accounts: &[AccountId],
        virtual_accounts: &[VirtualAccountId],
    ) -> Result<(), Refusal> {
        let fits = role.fits(accounts.len(), virtual_accounts.len());
        if !fits {
            return Err(refuse(Reason::Invalid, format!("The role {role} {}.", role.needs())).at("accounts"));
        }
        if accounts.len() > MAX_USER_SCOPE || virtual_accounts.len() > MAX_USER_SCOPE {
            let message = format!(
                "A local account administrator needs 1 to {MAX_USER_SCOPE} accounts, a virtual account administrator \
                 as many virtual accounts. Other roles need none."
            );
            return Err(refuse(Reason::Invalid, message).at("accounts"));
        }
        accounts.iter().try_for_each(|id| self.account(*id).map(drop))?;
        virtual_accounts.iter().try_for_each(|id| self.va(*id).map(drop))
    }

    fn put_session(&mut self, session: Session) {
        self.state.index.add_session(&session);
        self.state.sessions.put(session, self.changes);
    }

    fn drop_session(&mut self, id: &Digest32) {
        if let Some(session) = self.state.sessions.remove(id, self.changes) {
            self.state.index.remove_session(&session);
        }
    }

    /// Ends all sessions and access tokens of all users.
    pub fn end_sessions(&mut self) {
        let names: Vec<String> = self.state.users().map(|user| user.name.clone()).collect();
        names.iter().for_each(|name| self.end_sessions_of(name));
    }

    /// Ends all sessions and access tokens of a user.
    pub fn end_sessions_of(&mut self, name: &str) {
        // At time 0, no session has ended, so this finds all.
        let ids: Vec<Digest32> = self.state.sessions_of(name, Millis(0)).map(|s| s.id).collect();
        ids.iter().for_each(|id| self.drop_session(id));
        if let Some(user) = self.state.user(name).cloned() {
            let sessions_ended = self.now.max(user.sessions_ended.plus(1));
            self.store_user(User { sessions_ended, ..user });
        }
    }

    /// The user with this name in any case, because people cannot tell "Ann" from "ann" in the audit log.
    fn namesake(&self, name: &str) -> Option<&User> {
        self.state.user(name).or_else(|| self.state.users().find(|known| known.name.eq_ignore_ascii_case(name)))
    }
}

/// Only a local user counts, who can sign in while the directory is down.
fn is_administrator(user: &User) -> bool {
    user.role == Role::SystemAdministrator && !user.disabled && user.directory.is_none()
}

fn check_preferences(preferences: &Preferences) -> Result<(), Refusal> {
    if !LIST_ROWS.contains(&preferences.rows) {
        let choices = LIST_ROWS.map(|rows| rows.to_string()).join(", ");
        return Err(invalid(format!("A page of a list can have {choices} rows, not {}.", preferences.rows)).at("rows"));
    }
    inputs::text("time zone", &preferences.time_zone, MAX_TIME_ZONE)
}
