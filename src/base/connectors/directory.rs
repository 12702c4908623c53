//! The company's directory, as the settings describe it.

use crate::ldap::{Dn, Ldap};
use crate::oidc::{Client, Kept, Provider, Standing};
use crate::outgoing::explain;
use crate::settings::{of_directories, unseal};
use crate::{Outgoing, Person};
use anyhow::Result;
use license::{Directory, DirectoryEntry, Settings};
use pki::seal::Sealer;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::{Duration, Instant};
use zeroize::Zeroizing;

/// How many users are checked at the same time.
pub const CHECKED_AT_ONCE: usize = 8;

/// How long the description of the provider is used, or its error. Anybody can begin a sign-in.
const DISCOVER_AGAIN: Duration = Duration::from_secs(5);

/// The last answer of the provider about itself, with the settings of that time.
struct Discovered(Instant, Settings, Result<Arc<Provider>, String>);

/// What one question leaves for the next one.
#[derive(Default)]
pub struct Cache {
    discovered: tokio::sync::Mutex<Option<Discovered>>,
    /// The position of the LDAP server that has answered last.
    ldap_server: AtomicUsize,
}

/// What a sign-in by LDAP would give a person.
pub struct Tested {
    pub name: String,
    pub groups: Vec<String>,
    /// The first matching line of `directory-roles`.
    pub rule: Option<String>,
    /// The role, or why there is no access.
    pub role: Result<&'static str, &'static str>,
    /// The groups in rules that can never match, because they are not distinguished names.
    pub unusable: Vec<String>,
}

const QUOTES: [char; 5] = ['"', '\'', '“', '”', '„'];

/// A line of the setting `directory-roles`.
pub struct Rule<'a> {
    pub line: &'a str,
    pub group: &'a str,
    pub gives: &'a str,
}

pub fn rules(text: &str) -> impl Iterator<Item = Result<Rule<'_>, String>> {
    // Release 0.1 stored the byte order mark of a file.
    text.trim_start_matches('\u{feff}').lines().filter(|line| !line.trim().is_empty()).map(|line| {
        let parts = line.split_once("=>").filter(|(group, _)| !group.trim().is_empty());
        let (group, gives) = parts.ok_or(format!("`{line}` is not `GROUP => ROLE`"))?;
        let group = input::typed::trim(group);
        let quoted = group.strip_circumfix(QUOTES, QUOTES);
        Ok(Rule { line, group: quoted.unwrap_or(group), gives: gives.trim() })
    })
}

/// A rule that can never match would let a later, wider one win.
pub(crate) fn check_groups(text: &str) -> Result<(), String> {
    let is_broken = |group: &&str| group.contains('=') && group.contains(',') && Dn::parse(group).is_none();
    let broken = rules(text).flatten().map(|rule| rule.group).find(is_broken);
    broken.map_or(Ok(()), |group| Err(format!(r"`{group}` is no distinguished name; write a comma in a value as \,")))
}

fn stored(settings: &Settings) -> impl Iterator<Item = Rule<'_>> {
    rules(settings.named.get("directory-roles").map_or("", String::as_str)).flatten()
}

/// The rules for these groups, in their order.
#[must_use]
pub fn matching<'a>(groups: &[String], directory: Directory, settings: &'a Settings) -> Vec<Rule<'a>> {
    let names: Vec<_> = groups.iter().filter_map(|group| Dn::parse(group)).collect();
    let matches = |rule: &Rule<'_>| match (directory, Dn::parse(rule.group)) {
        // A pasted rule may have invisible characters, or another encoding of its accents.
        (Directory::Ldap, Some(name)) => {
            names.contains(&name) || Dn::parse(&input::name::look(rule.group)).is_some_and(|name| names.contains(&name))
        }
        (Directory::Ldap, None) => groups.iter().any(|group| group.eq_ignore_ascii_case(rule.group)),
        (Directory::OpenId, _) => groups.iter().any(|group| group == rule.group),
    };
    stored(settings).filter(matches).collect()
}

/// The text to store until the next check, without the groups that no rule has.
#[must_use]
pub fn to_store(mut kept: Kept, settings: &Settings) -> Zeroizing<String> {
    if let Some(last) = &mut kept.last {
        last.groups.retain(|group| stored(settings).any(|rule| rule.group == group.as_str()));
    }
    kept.text()
}

#[must_use]
pub fn is_set_up(directory: Directory, settings: &Settings) -> bool {
    settings.named.contains_key(if directory == Directory::Ldap { "ldap-url" } else { "oidc-issuer" })
}

/// The client for both kinds of directory.
pub struct Directories<'a> {
    pub settings: Settings,
    pub sealer: Sealer,
    pub cache: &'a Cache,
}

impl Directories<'_> {
    fn value(&self, key: &str) -> &str {
        of_directories().find(|setting| setting.key == key).map_or("", |setting| setting.value(&self.settings))
    }

    fn secret(&self, key: &str) -> Result<Zeroizing<String>> {
        Ok(unseal(&self.sealer, Settings::SECRET_CONTEXT, self.settings.secrets.get(key))?)
    }

    /// # Errors
    /// When the directory cannot be asked.
    pub async fn in_ldap(&self, name: &str, password: Option<&str>) -> Result<Option<Person>> {
        let [urls, bind_dn, base, filter] =
            ["ldap-url", "ldap-bind-dn", "ldap-base", "ldap-filter"].map(|key| self.value(key));
        // Without its default, which depends on the kind of directory.
        let attribute = self.settings.named.get("ldap-attribute").map_or("", String::as_str);
        let bind_password = &self.secret("ldap-bind-password")?;
        let (preferred, outgoing) = (&self.cache.ldap_server, &Outgoing::new(&self.settings, &self.sealer)?);
        Ldap { urls, preferred, bind_dn, bind_password, base, attribute, filter, outgoing }.person(name, password).await
    }

    /// # Errors
    /// When the provider does not answer.
    pub async fn provider(&self) -> Result<Arc<Provider>> {
        let mut last = self.cache.discovered.lock().await;
        let known = match last.take().filter(|known| known.0.elapsed() < DISCOVER_AGAIN && known.1 == self.settings) {
            Some(known) => known,
            None => {
                let found = self.discover().await.map(Arc::new).map_err(|error| net::causes(&*error));
                Discovered(Instant::now(), self.settings.clone(), found)
            }
        };
        last.insert(known).2.clone().map_err(anyhow::Error::msg)
    }

    async fn discover(&self) -> Result<Provider> {
        let [issuer, id, scopes, name_claim, groups_claim] =
            ["oidc-issuer", "oidc-client-id", "oidc-scopes", "oidc-name-claim", "oidc-groups-claim"]
                .map(|key| self.value(key).to_owned());
        let client =
            Client { issuer, id, secret: self.secret("oidc-client-secret")?, scopes, name_claim, groups_claim };
        Provider::discover(client, &Outgoing::new(&self.settings, &self.sealer)?).await
    }

    /// # Errors
    /// Why the directory cannot be reached.
    pub async fn test(&self, directory: Directory) -> Result<(), String> {
        match directory {
            Directory::Ldap => self.in_ldap("nobody", None).await.map(drop),
            Directory::OpenId => self.discover().await.map(drop),
        }
        .map_err(|error| explain(&error))
    }

    /// Looks a person up in LDAP, without a password.
    ///
    /// # Errors
    /// As [`Self::test`], or when the person is not found.
    pub async fn test_person(
        &self,
        name: &str,
        role: impl FnOnce(&Person) -> Result<&'static str, &'static str>,
    ) -> Result<Tested, String> {
        let found = self.in_ldap(&name.to_lowercase(), None).await.map_err(|error| explain(&error))?;
        let person = found.ok_or_else(|| {
            format!(
                "the directory finds nobody, or several, for `{name}`; check the base, the attribute and the filter"
            )
        })?;
        let role = person.barred.map_or_else(|| role(&person), Err);
        let rule = matching(&person.groups, Directory::Ldap, &self.settings).first().map(|rule| rule.line.to_owned());
        let unusable = stored(&self.settings)
            .filter(|rule| Dn::parse(rule.group).is_none() && !is_set_up(Directory::OpenId, &self.settings))
            .map(|rule| rule.group.to_owned())
            .collect();
        Ok(Tested { name: person.name, groups: person.groups, rule, role, unusable })
    }

    /// Asks again about the user `name`. `kept` may change, also with an error.
    ///
    /// # Errors
    /// When the directory does not answer.
    pub async fn check(&self, name: &str, entry: &DirectoryEntry, kept: &mut Kept) -> Result<Standing> {
        let (subject, issuer) = (&entry.subject, self.value("oidc-issuer").trim_end_matches('/'));
        let standing = match entry.directory {
            directory if !is_set_up(directory, &self.settings) => Standing::Left,
            Directory::Ldap => self.in_ldap(name, None).await?.map_or(Standing::Left, Standing::Confirmed),
            // A token must not be sent to another provider.
            Directory::OpenId if subject.split(' ').next().is_none_or(|own| own.trim_end_matches('/') != issuer) => {
                Standing::Left
            }
            Directory::OpenId => self.provider().await?.check(kept).await?,
        };
        Ok(match (standing, kept.last.as_ref().map(|last| last.groups.clone())) {
            (Standing::Confirmed(person), _) if person.subject != *subject => Standing::Left,
            // The rules may have changed.
            (Standing::Unchanged, Some(groups)) => {
                Standing::Confirmed(Person { name: name.to_owned(), subject: subject.clone(), groups, barred: None })
            }
            (standing, _) => standing,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pasted_rule_matches_or_is_refused() {
        for group in ["\"cn=Büro,o=c\"", "“cn=Büro,o=c”", "cn=Bü\u{200b}ro,o=c\u{200b}", "cn=Bu\u{308}ro,o=c"] {
            let rule = format!("{group} => read-only");
            assert_eq!(check_groups(&rule), Ok(()));
            let settings = Settings { named: [("directory-roles".into(), rule)].into(), ..Settings::default() };
            let matches = |own: &str| matching(&[own.to_owned()], Directory::Ldap, &settings).len();
            assert_eq!((matches("CN=Büro,O=c"), matches("cn=Buro,o=c")), (1, 0), "{group}");
        }
        assert!(check_groups("cn=Sales, East,o=c => read-only").is_err());
    }
}
