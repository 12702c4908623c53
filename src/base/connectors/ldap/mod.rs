//! Finds a person in an LDAP directory, and checks the password there.

mod active;
mod dn;

pub use dn::Dn;

use crate::{Outgoing, Person, TIMEOUT, within};
use anyhow::{Context, Result, anyhow, bail, ensure};
use ldap3::{LdapConnAsync, LdapConnSettings, Scope, SearchEntry, StdStream, ldap_escape};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use url::Url;

// Results of RFC 4511.
const NO_SUCH_OBJECT: u32 = 32;
const INVALID_CREDENTIALS: u32 = 49;
const INSUFFICIENT_ACCESS: u32 = 50;

const DISABLED: &str = "This account is disabled in the directory.";
/// In `pwdAccountLockedTime` of OpenLDAP: locked by an administrator.
const LOCKED_FOR_GOOD: &str = "000001010000Z";

pub struct Ldap<'a> {
    /// See [`servers`].
    pub urls: &'a str,
    /// The position of the server that has answered last. It is asked first.
    pub preferred: &'a AtomicUsize,
    pub bind_dn: &'a str,
    pub bind_password: &'a str,
    /// Empty: the whole domain.
    pub base: &'a str,
    /// The attribute with the user name. Empty: the usual one.
    pub attribute: &'a str,
    /// Only entries that match it can sign in.
    pub filter: &'a str,
    pub outgoing: &'a Outgoing,
}

#[must_use]
pub fn is_filter(text: &str) -> bool {
    text.starts_with('(') && ldap3::parse_filter(text).is_ok()
}

/// Reads a list of `ldaps://`, or `ldap://` for StartTLS.
#[must_use]
pub fn servers(list: &str) -> Option<Vec<Url>> {
    let mut all: Vec<Url> = Vec::new();
    for word in list.split([',', ';']).flat_map(str::split_whitespace) {
        match Url::parse(word) {
            Ok(url) if url.has_host() && matches!(url.scheme(), "ldap" | "ldaps") => all.push(url),
            // The path of such a URL can be a DN, with commas.
            Err(_) if all.last().is_some_and(|url| url.path().contains('=')) => {}
            _ => return None,
        }
    }
    (!all.is_empty()).then_some(all)
}

/// The other servers are not asked after this, because each attempt counts towards a lockout.
#[derive(Debug, thiserror::Error)]
#[error("the service account was refused. {0}")]
struct Refused(&'static str);

struct Entry(SearchEntry);

impl Entry {
    fn values(&self, attribute: &str) -> &[String] {
        let found = self.0.attrs.iter().find(|(name, _)| name.eq_ignore_ascii_case(attribute));
        found.map(|(_, values)| values.as_slice()).unwrap_or_default()
    }

    fn first(&self, attribute: &str) -> &str {
        self.values(attribute).first().map_or("", String::as_str)
    }

    /// A directory also finds other spellings and aliases. They must not be further users, or further guesses.
    fn name(&self, attribute: &str) -> String {
        self.values(attribute).iter().map(|own| own.to_lowercase()).min().unwrap_or_default()
    }

    fn barred(&self) -> Option<&'static str> {
        let locked = self.first("nsAccountLock").eq_ignore_ascii_case("true")
            || self.first("pwdAccountLockedTime") == LOCKED_FOR_GOOD;
        if locked { Some(DISABLED) } else { active::barred(self) }
    }
}

async fn search(ldap: &mut ldap3::Ldap, base: &str, scope: Scope, filter: &str, wanted: &[&str]) -> Result<Vec<Entry>> {
    let wanted: Vec<String> = wanted.iter().map(ToString::to_string).collect();
    let answer = ldap.search(base, scope, filter, wanted).await?;
    // A server may hide its root entry.
    if base.is_empty() && matches!(scope, Scope::Base) && matches!(answer.1.rc, NO_SUCH_OBJECT | INSUFFICIENT_ACCESS) {
        return Ok(Vec::new());
    }
    ensure!(answer.1.rc != NO_SUCH_OBJECT, "the directory has no entry `{base}`; check `ldap-base`");
    Ok(answer.success()?.0.into_iter().map(SearchEntry::construct).map(Entry).collect())
}

/// The entry, if a search has found exactly one person. FreeIPA's mirror of an entry is no second person, and the
/// original has the groups and the lock.
fn only_person(mut found: Vec<Entry>) -> Option<Entry> {
    if found.len() > 1 {
        found.retain(|entry| !Dn::parse(&entry.0.dn).is_some_and(|dn| dn.is_in_compat_tree()));
    }
    found.pop().filter(|_| found.is_empty())
}

impl Ldap<'_> {
    /// `None` if not exactly one person has this name (in lower case), or if `password` is given and wrong.
    ///
    /// # Errors
    /// When no server can tell.
    pub async fn person(&self, name: &str, password: Option<&str>) -> Result<Option<Person>> {
        // A bind without a password is anonymous, and succeeds on many servers.
        if name.is_empty() || password == Some("") {
            return Ok(None);
        }
        let servers = servers(self.urls).context("`ldap-url` names no server")?;
        let (first, mut failures) = (self.preferred.load(Ordering::Relaxed), Vec::new());
        for step in 0..servers.len() {
            let at = (first + step) % servers.len();
            match self.ask(&servers[at], name, password).await {
                Ok(found) => {
                    self.preferred.store(at, Ordering::Relaxed);
                    return Ok(found);
                }
                Err(error) if error.is::<Refused>() => return Err(error),
                Err(error) => {
                    let failure = format!("{}: {}", servers[at], net::causes(&*error));
                    tracing::warn!(failure, "a server of the directory has failed");
                    failures.push(failure);
                }
            }
        }
        Err(anyhow!(failures.join("; ")))
    }

    async fn ask(&self, url: &Url, name: &str, password: Option<&str>) -> Result<Option<Person>> {
        let starttls = url.scheme() == "ldap";
        let stream = self.outgoing.connect(url, if starttls { 389 } else { 636 }).await?;
        let settings = LdapConnSettings::new()
            .set_config(Arc::new(self.outgoing.tls()?.with_no_client_auth()))
            .set_std_stream(StdStream::Tcp(stream.into_std()?))
            .set_starttls(starttls);
        let (connection, mut ldap) = within(TIMEOUT, LdapConnAsync::with_settings(settings, url.as_str())).await?;
        tokio::select! {
            biased;
            found = within(TIMEOUT, self.find(&mut ldap, name, password)) => found,
            ended = connection.drive() => ended.map(|()| None)?.context("the directory closed the connection"),
        }
    }

    /// Signs in as the service account. Returns the root entry if the server is a domain controller.
    async fn begin(&self, ldap: &mut ldap3::Ldap) -> Result<Option<Entry>> {
        let bound = ldap.simple_bind(self.bind_dn, self.bind_password).await?;
        if bound.rc == INVALID_CREDENTIALS {
            bail!(Refused(active::reason(&bound.text).unwrap_or("Check its name and its password.")));
        }
        bound.success().context("the service account was refused")?;
        let wanted = ["supportedCapabilities", "defaultNamingContext", "configurationNamingContext"];
        let root = search(ldap, "", Scope::Base, "(objectClass=*)", &wanted).await?.pop();
        Ok(root.filter(|root| root.values("supportedCapabilities").iter().any(|oid| oid == active::CAPABILITY)))
    }

    async fn entry(
        &self,
        ldap: &mut ldap3::Ldap,
        root: Option<&Entry>,
        typed: &str,
    ) -> Result<Option<(String, Entry)>> {
        let (domain, usual, people) = match root {
            Some(root) => (root.first("defaultNamingContext"), active::ACCOUNT_NAME, active::PEOPLE),
            None => ("", "uid", ""),
        };
        let base = if self.base.is_empty() { domain } else { self.base };
        let attribute = if self.attribute.is_empty() { usual } else { self.attribute };
        let wanted =
            [attribute, "memberOf", "userAccountControl", "accountExpires", "nsAccountLock", "pwdAccountLockedTime"];
        let filter = |name: &str| format!("(&({attribute}={}){people}{})", ldap_escape(name), self.filter);
        let mut name = typed.to_owned();
        let mut found = search(ldap, base, Scope::Subtree, &filter(&name), &wanted).await?;
        if found.is_empty()
            && let Some(root) = root
            && let Some(meant) = active::by_logon_name(ldap, root, base, attribute, typed).await?
            && !meant.name(attribute).is_empty()
        {
            // Later checks know only the user name, so it must lead to this person alone.
            name = meant.name(attribute);
            found = search(ldap, base, Scope::Subtree, &filter(&name), &wanted).await?;
            if found.iter().any(|entry| entry.0.dn != meant.0.dn) {
                return Ok(None);
            }
        }
        let Some(entry) = only_person(found) else { return Ok(None) };
        Ok((entry.name(attribute) == name).then_some((name, entry)))
    }

    async fn find(&self, ldap: &mut ldap3::Ldap, typed: &str, password: Option<&str>) -> Result<Option<Person>> {
        let root = self.begin(ldap).await?;
        let Some((name, entry)) = self.entry(ldap, root.as_ref(), typed).await? else { return Ok(None) };
        let dn = entry.0.dn.as_str();
        let found = if root.is_some() {
            active::groups(ldap, dn).await?
        } else {
            // With its class, because `uniqueMember` seldom has an index.
            let (dn, name) = (ldap_escape(dn), ldap_escape(name.as_str()));
            let filter =
                format!("(|(member={dn})(memberUid={name})(&(objectClass=groupOfUniqueNames)(uniqueMember={dn})))");
            search(ldap, self.base, Scope::Subtree, &filter, &["1.1"]).await?
        };
        let mut groups: Vec<String> = found.into_iter().map(|group| group.0.dn).collect();
        groups.extend_from_slice(entry.values("memberOf"));
        groups.sort();
        groups.dedup();
        let mut barred = entry.barred();
        if let Some(password) = password {
            let bound = ldap.simple_bind(dn, password).await?;
            if bound.rc == INVALID_CREDENTIALS {
                let Some(reason) = active::reason(&bound.text) else { return Ok(None) };
                barred = Some(reason);
            } else {
                bound.success()?;
            }
        }
        // Not the DN, which changes when a person moves to another department.
        Ok(Some(Person { subject: name.clone(), name, groups, barred }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(names: &[&str]) -> Option<String> {
        let entries = names.iter().map(|dn| {
            Entry(SearchEntry { dn: (*dn).to_owned(), attrs: Default::default(), bin_attrs: Default::default() })
        });
        only_person(entries.collect()).map(|entry| entry.0.dn)
    }

    #[test]
    fn the_compat_entry_of_freeipa_is_no_second_person() {
        let original = "uid=ann,cn=users,cn=accounts,dc=example";
        let mirror = "uid=ann,cn=users,cn=compat,dc=example";
        assert_eq!(chosen(&[original, mirror]).as_deref(), Some(original));
        assert_eq!(chosen(&[mirror]).as_deref(), Some(mirror));
        assert_eq!(chosen(&[mirror, original, "uid=ann,ou=guests,dc=example"]), None);
    }
}
