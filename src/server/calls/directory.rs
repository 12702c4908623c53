//! Sign-in by the company's directory. A person gets a user record whose role follows the groups.

use super::service::Service;
use super::settings::{trust, value};
use connectors::Person;
use connectors::ldap::Ldap;
use connectors::oidc::{Attempt, Client, Provider};
use futures::StreamExt;
use license::{AccountId, Command, Directory, DirectoryEntry, Place, Role, Settings, State, User, VirtualAccountId};
use net::AdminError;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use web::sign_in::{Failure, sentence};

/// How many users are checked at the same time.
const CHECKED_AT_ONCE: usize = 8;

/// How long the description of the provider is used, or its error. Anybody can begin a sign-in.
const DISCOVER_AGAIN: Duration = Duration::from_secs(5);

/// The last answer of the provider about itself, with the settings of that time.
pub(crate) struct Discovered(Instant, Settings, Result<Arc<Provider>, String>);

/// A line of the setting `directory-roles`.
struct Rule<'a> {
    group: &'a str,
    role: Role,
    places: Vec<&'a str>,
}

fn rules(text: &str) -> impl Iterator<Item = Result<Rule<'_>, String>> {
    text.lines().filter(|line| !line.trim().is_empty()).map(|line| {
        let (group, rest) = line
            .split_once("=>")
            .filter(|(group, _)| !group.trim().is_empty())
            .ok_or(format!("`{line}` is not `GROUP => ROLE`"))?;
        let (role, places) = rest.split_once(':').unwrap_or((rest, ""));
        let role = Role::named(role.trim()).ok_or_else(|| {
            format!("the role in `{line}` is not one of {}", Role::ALL.map(|role| role.as_str()).join(", "))
        })?;
        Ok(Rule {
            group: group.trim(),
            role,
            places: places.split(',').map(str::trim).filter(|place| !place.is_empty()).collect(),
        })
    })
}

/// The name and the id in `NAME (id:N)`.
fn name_and_id(place: &str) -> (&str, Option<u64>) {
    let both = || place.strip_suffix(')')?.rsplit_once(" (id:");
    both().map_or((place, None), |(name, id)| (name, id.parse().ok()))
}

/// The rules as they are stored: each place has its id, so that a new name gives nobody access to another place.
pub(crate) fn checked_rules(text: &str, state: &State) -> Result<String, String> {
    let line = |rule: Result<Rule<'_>, String>| {
        let Rule { group, role, places } = rule?;
        let (mut accounts, mut stored) = (0, Vec::new());
        for (name, known) in places.into_iter().map(name_and_id) {
            let id = match state.place_by_name(name) {
                Some(Place::Account(id)) => {
                    accounts += 1;
                    id.0
                }
                Some(Place::VirtualAccount(id)) => id.0,
                _ => return Err(format!("there is no account or virtual account `{name}`")),
            };
            if known.is_some_and(|known| known != id) {
                return Err(format!("`{name}` has another id now; check the name, and remove the id after it"));
            }
            stored.push(format!("{name} (id:{id})"));
        }
        if !role.fits(accounts, stored.len() - accounts) {
            return Err(format!("the role {role} {}", role.needs()));
        }
        Ok(format!("{group} => {role}{}{}", if stored.is_empty() { "" } else { ": " }, stored.join(", ")))
    };
    Ok(rules(text).map(line).collect::<Result<Vec<_>, _>>()?.join("\n"))
}

/// The role of the first matching rule, with the places of all matching rules for that role.
fn role_of(person: &Person, directory: Directory, state: &State) -> Option<(Role, Vec<Place>)> {
    let same = |a: &str, b: &str| if directory == Directory::Ldap { a.eq_ignore_ascii_case(b) } else { a == b };
    let own = rules(value(state.settings(), "directory-roles"))
        .flatten()
        .filter(|rule| person.groups.iter().any(|group| same(group, rule.group)));
    let own: Vec<_> = own.collect();
    let role = own.first()?.role;
    let places = own.iter().filter(|rule| rule.role == role).flat_map(|rule| &rule.places);
    let ids: std::collections::BTreeSet<_> = places.filter_map(|place| name_and_id(place).1).collect();
    let place = |id| {
        let account = state.account(AccountId(id)).map(|account| Place::Account(account.id));
        account.or_else(|| state.virtual_account(VirtualAccountId(id)).map(|va| Place::VirtualAccount(va.id)))
    };
    let places: Vec<_> = ids.into_iter().filter_map(place).collect();
    (role.is_for_server() || !places.is_empty()).then_some((role, places))
}

fn unavailable(error: impl Into<anyhow::Error>) -> Failure {
    tracing::warn!(error = format!("{:#}", error.into()), "the directory cannot be used");
    Failure::Unavailable(
        "The directory cannot be used now. A local administrator can sign in, and test it in Settings.".into(),
    )
}

impl Service {
    async fn in_ldap(&self, name: &str, password: Option<&str>) -> anyhow::Result<Option<Person>> {
        let state = self.state();
        let settings = state.settings();
        let [url, bind_dn, base, attribute, filter] =
            ["ldap-url", "ldap-bind-dn", "ldap-base", "ldap-attribute", "ldap-filter"].map(|key| value(settings, key));
        let bind_password = &self.secret(settings, "ldap-bind-password")?;
        Ldap { url, bind_dn, bind_password, base, attribute, filter, trust: trust(settings) }
            .person(name, password)
            .await
    }

    async fn provider(&self) -> anyhow::Result<Arc<Provider>> {
        let (mut last, settings) = (self.discovered.lock().await, self.state().settings().clone());
        let known = match last.take().filter(|known| known.0.elapsed() < DISCOVER_AGAIN && known.1 == settings) {
            Some(known) => known,
            None => {
                let found = self.discover().await.map(Arc::new).map_err(|error| net::causes(&*error));
                Discovered(Instant::now(), settings, found)
            }
        };
        last.insert(known).2.clone().map_err(anyhow::Error::msg)
    }

    async fn discover(&self) -> anyhow::Result<Provider> {
        let state = self.state();
        let settings = state.settings();
        let [issuer, id, scopes, name_claim, groups_claim] =
            ["oidc-issuer", "oidc-client-id", "oidc-scopes", "oidc-name-claim", "oidc-groups-claim"]
                .map(|key| value(settings, key).to_owned());
        let secret = self.secret(settings, "oidc-client-secret")?;
        Provider::discover(Client { issuer, id, secret, scopes, name_claim, groups_claim }, trust(settings)).await
    }

    /// Whether this directory is set up.
    #[must_use]
    pub fn uses(&self, directory: Directory) -> bool {
        let key = if directory == Directory::Ldap { "ldap-url" } else { "oidc-issuer" };
        !value(self.state().settings(), key).is_empty() && self.sealer().is_some()
    }

    /// # Errors
    /// Why the directory cannot be reached with the saved settings.
    pub async fn test_directory(&self, _: &crate::Permit, directory: Directory) -> Result<(), String> {
        match directory {
            Directory::Ldap => self.in_ldap("nobody", None).await.map(drop),
            Directory::OpenId => self.discover().await.map(drop),
        }
        .map_err(|error| net::causes(&*error))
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
        let name = name.to_lowercase();
        let asked = async { self.in_ldap(&name, Some(password)).await.map_err(unavailable) };
        let Some(person) = self.sign_in_guard.ask(source, &name, asked).await? else {
            self.sign_in_failed(self.state().user(&name).map(|user| &*user.name), source);
            return Err(Failure::Wrong(wrong));
        };
        self.admit(&person, Directory::Ldap, "").await
    }

    /// The page of the provider.
    ///
    /// # Errors
    /// When the provider does not answer.
    pub async fn begin_openid(&self, attempt: &Attempt<'_>) -> Result<String, Failure> {
        Ok(self.provider().await.map_err(unavailable)?.sign_in_page(attempt))
    }

    /// # Errors
    /// When the code is not valid, or the person has no role.
    pub async fn finish_openid(&self, source: IpAddr, attempt: &Attempt<'_>, code: &str) -> Result<User, Failure> {
        let asked =
            async { self.provider().await.map_err(unavailable)?.finish(attempt, code).await.map_err(unavailable) };
        let (person, token) = self.sign_in_guard.ask(source, &attempt.state(), asked).await?.ok_or(Failure::Late)?;
        self.admit(&person, Directory::OpenId, &token).await
    }

    /// Creates or updates the user of this person.
    async fn admit(&self, person: &Person, directory: Directory, token: &str) -> Result<User, Failure> {
        let refused = |error: AdminError| Failure::Invalid(sentence(&error.message));
        let state = self.state();
        let (role, places) = role_of(person, directory, &state).ok_or_else(|| {
            tracing::info!(user = person.name, groups = ?person.groups, "no group has a role");
            Failure::Wrong("None of your groups has a role on this server. Ask an administrator.")
        })?;
        // A person keeps the first name, so that a new one at the provider does not help a disabled user.
        let known = state.users().find(|user| {
            user.directory.as_ref().is_some_and(|own| own.directory == directory && own.subject == person.subject)
        });
        let name = known.map_or(&person.name, |user| &user.name);
        crate::services::check_name(name).map_err(refused)?;
        let mut user = User::new(
            name.clone(),
            role,
            pki::passwords::seal(&self.need_sealer().map_err(unavailable)?, "none"),
            false,
        );
        let token = self.seal(DirectoryEntry::CONTEXT, token).map_err(unavailable)?;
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
        let Some(DirectoryEntry { directory, subject, token }) = &user.directory else { return Ok(()) };
        let issuer = value(self.state().settings(), "oidc-issuer").trim_end_matches('/').to_owned();
        let found = match directory {
            _ if !self.uses(*directory) => None,
            Directory::Ldap => self.in_ldap(&user.name, None).await?.map(|person| (person, Default::default())),
            // A token must not be sent to another provider.
            Directory::OpenId if subject.split(' ').next().is_none_or(|own| own.trim_end_matches('/') != issuer) => {
                None
            }
            Directory::OpenId => {
                self.provider().await?.check(&self.unseal(DirectoryEntry::CONTEXT, token.as_ref())?).await?
            }
        };
        if let Some((person, token)) = found
            && person.subject == *subject
            && self.admit(&person, *directory, &token).await.is_ok()
        {
            return Ok(());
        }
        Ok(self.upkeep(Command::EndSessions { name: user.name.clone() }).await?)
    }
}
