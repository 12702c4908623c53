//! Sign-in by the company's directory. A person gets a user record whose role follows the groups.

use super::roles::role_of;
use super::service::Service;
use connectors::Person;
use connectors::directory::{CHECKED_AT_ONCE, Directories, Tested, is_set_up, to_store};
use connectors::oidc::{Attempt, Kept, Standing};
use futures::StreamExt;
use license::{Command, Directory, DirectoryEntry, Place, User};
use net::{AdminError, Kind};
use std::net::IpAddr;
use web::directory::{NO_ROLE, unavailable, without_domain};
use web::sign_in::{Failure, sentence};
use zeroize::Zeroizing;

/// How the audit log begins the names of callers that are not users.
const OTHER_ACTORS: [&str; 5] = ["admin ", "api client ", "instance ", "node ", "uid "];

/// Unlike a local name, a name from the directory may have spaces, unless it then reads as another actor.
pub fn check_directory_name(name: &str) -> Result<(), AdminError> {
    let look = input::name::look(name);
    if OTHER_ACTORS.iter().any(|start| look.starts_with(start)) || look.contains(" via ") {
        let message =
            format!("the audit log reserves names like \"{name}\"; ask an administrator for another login name");
        return Err(AdminError::new(Kind::Invalid, message));
    }
    crate::services::check_name(&name.replace(' ', "_"))
}

impl Service {
    fn directories(&self) -> Result<Directories<'_>, AdminError> {
        let settings = self.state().settings().clone();
        Ok(Directories { settings, sealer: self.need_sealer()?, cache: &self.directory_cache })
    }

    /// Whether this directory is set up.
    #[must_use]
    pub fn uses(&self, directory: Directory) -> bool {
        is_set_up(directory, self.state().settings()) && self.sealer().is_some()
    }

    /// # Errors
    /// Why the directory cannot be reached with the saved settings.
    pub async fn test_directory(&self, _: &crate::Permit, directory: Directory) -> Result<(), String> {
        self.directories().map_err(|error| error.message)?.test(directory).await
    }

    /// Looks a person up in LDAP, without a password.
    ///
    /// # Errors
    /// As [`Self::test_directory`], or when the person is not found.
    pub async fn test_person(&self, _: &crate::Permit, name: &str) -> Result<Tested, String> {
        let state = self.state();
        let is_own = |user: &User| user.directory.as_ref().is_some_and(|own| own.directory == Directory::Ldap);
        let role = |person: &Person| match state.users().find(|user| user.name.eq_ignore_ascii_case(&person.name)) {
            Some(user) if !is_own(user) => Err("Another user of this server has this name."),
            Some(user) if user.disabled => Err("This user is disabled on this server."),
            _ => role_of(&person.groups, Directory::Ldap, &state)
                .map(|(role, _)| role.as_str())
                .ok_or("No group has a role."),
        };
        self.directories().map_err(|error| error.message)?.test_person(name, role).await
    }

    /// # Errors
    /// As [`Self::check_password`].
    pub async fn sign_in_by_ldap(
        &self,
        source: IpAddr,
        name: &str,
        password: &str,
        wrong: &'static str,
    ) -> Result<User, Failure> {
        let (name, directories) = (name.to_lowercase(), self.directories().map_err(unavailable)?);
        let Some(person) = self.sign_in_guard.ask_ldap(&directories, source, &name, password).await? else {
            let (state, bare) = (self.state(), without_domain(&name));
            self.sign_in_failed(state.user(&name).or_else(|| state.user(bare)).map(|user| &*user.name), source);
            return Err(Failure::Wrong(wrong));
        };
        self.admit(&person, Directory::Ldap, "").await
    }

    /// The page of the provider.
    ///
    /// # Errors
    /// When the provider does not answer.
    pub async fn begin_openid(&self, attempt: &Attempt<'_>) -> Result<String, Failure> {
        Ok(self.directories().map_err(unavailable)?.provider().await.map_err(unavailable)?.sign_in_page(attempt))
    }

    /// # Errors
    /// When the code is not valid, or the person has no role.
    pub async fn finish_openid(&self, source: IpAddr, attempt: &Attempt<'_>, code: &str) -> Result<User, Failure> {
        let directories = self.directories().map_err(unavailable)?;
        let (person, kept) = self.sign_in_guard.ask_provider(&directories, source, attempt, code).await?;
        self.admit(&person, Directory::OpenId, &self.to_store(kept)).await
    }

    fn to_store(&self, kept: Kept) -> Zeroizing<String> {
        to_store(kept, self.state().settings())
    }

    /// Creates or updates the user of this person.
    async fn admit(&self, person: &Person, directory: Directory, token: &str) -> Result<User, Failure> {
        if let Some(why) = person.barred {
            return Err(Failure::Wrong(why));
        }
        let refused = |error: AdminError| Failure::Invalid(sentence(&error.message));
        let state = self.state();
        let (role, places) = role_of(&person.groups, directory, &state).ok_or_else(|| {
            tracing::info!(user = person.name, groups = ?person.groups, "no group has a role");
            Failure::Wrong(NO_ROLE)
        })?;
        // A person keeps the first name, so that a new one at the provider does not help a disabled user.
        let known = state.users().find(|user| {
            user.directory.as_ref().is_some_and(|own| own.directory == directory && own.subject == person.subject)
        });
        let name = known.map_or(&person.name, |user| &user.name);
        check_directory_name(name).map_err(refused)?;
        let mut user = User::new(
            name.clone(),
            role,
            pki::passwords::seal(&self.need_sealer().map_err(unavailable)?, "none"),
            false,
        );
        let token = self.seal(DirectoryEntry::CONTEXT, token).map_err(refused)?;
        user.directory = Some(DirectoryEntry { directory, subject: person.subject.clone(), token });
        for place in places {
            match place {
                Place::Account(id) => user.accounts.push(id),
                Place::VirtualAccount(id) => user.virtual_accounts.push(id),
                Place::Server => {}
            }
        }
        if known.is_none_or(|known| !known.has_role_of(&user) || known.directory != user.directory) {
            self.upkeep(Command::AdmitUser { user }).await.map_err(refused)?;
        }
        self.state()
            .user(name)
            .filter(|user| !user.disabled)
            .cloned()
            .ok_or(Failure::Wrong("This user is disabled. Ask an administrator."))
    }

    /// Asks the directory about each user who is signed in. If it does not answer, the sessions continue.
    pub(crate) async fn check_directory_users(&self) {
        let users: Vec<User> = {
            let state = self.state();
            let now = state.time(self.now());
            state
                .users()
                .filter(|user| user.directory.is_some() && state.sessions_of(&user.name, now).next().is_some())
                .cloned()
                .collect()
        };
        let check = |user: User| async move {
            if let Err(error) = self.check_user(&user).await {
                tracing::warn!(
                    user = user.name,
                    error = format!("{error:#}"),
                    "a user could not be checked in the directory"
                );
            }
        };
        futures::stream::iter(users).for_each_concurrent(CHECKED_AT_ONCE, check).await;
    }

    async fn check_user(&self, user: &User) -> anyhow::Result<()> {
        let Some(entry) = &user.directory else { return Ok(()) };
        let old = self.unseal(DirectoryEntry::CONTEXT, entry.token.as_ref())?;
        let mut kept = Kept::parse(&old);
        let standing = self.directories()?.check(&user.name, entry, &mut kept).await;
        // The person has signed in again meanwhile, so the answer is about a token that no longer counts.
        let stored = self.state().user(&user.name).and_then(|now| now.directory.clone()?.token);
        if self.unseal(DirectoryEntry::CONTEXT, stored.as_ref())? != old {
            return Ok(());
        }
        match standing {
            Ok(Standing::Left) => {}
            Ok(Standing::Confirmed(person)) => {
                if self.admit(&person, entry.directory, &self.to_store(kept)).await.is_ok() {
                    return Ok(());
                }
            }
            unsure => {
                if kept.text() != old {
                    let token = self.seal(DirectoryEntry::CONTEXT, &kept.text())?;
                    let user = User { directory: Some(DirectoryEntry { token, ..entry.clone() }), ..user.clone() };
                    self.upkeep(Command::AdmitUser { user }).await?;
                }
                return unsure.map(drop);
            }
        }
        Ok(self.upkeep(Command::EndSessions { name: user.name.clone() }).await?)
    }
}
