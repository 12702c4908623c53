//! Finds a person in an LDAP directory, and checks the password there.

use super::{Person, Trust, in_time};
use anyhow::{Context, Result};
use ldap3::{LdapConnAsync, LdapConnSettings, Scope, SearchEntry, ldap_escape};
use std::sync::Arc;

/// The result of a bind with a wrong password (RFC 4511).
const INVALID_CREDENTIALS: u32 = 49;

pub struct Ldap<'a> {
    /// `ldaps://`, or `ldap://` with StartTLS.
    pub url: &'a str,
    pub bind_dn: &'a str,
    pub bind_password: &'a str,
    pub base: &'a str,
    /// The attribute with the user name.
    pub attribute: &'a str,
    /// Only entries that match it can sign in.
    pub filter: &'a str,
    pub trust: Trust<'a>,
}

#[must_use]
pub fn is_filter(text: &str) -> bool {
    text.starts_with('(') && ldap3::parse_filter(text).is_ok()
}

impl Ldap<'_> {
    /// `None` if not exactly one person has this name, or if `password` is given and wrong.
    ///
    /// # Errors
    /// When the directory cannot tell.
    pub async fn person(&self, name: &str, password: Option<&str>) -> Result<Option<Person>> {
        // A bind without a password is anonymous, and succeeds on many servers.
        if password == Some("") {
            return Ok(None);
        }
        in_time(async {
            let settings = LdapConnSettings::new()
                .set_config(Arc::new(self.trust.tls()?))
                .set_starttls(!self.url.starts_with("ldaps:"));
            let (connection, mut ldap) = LdapConnAsync::with_settings(settings, self.url).await?;
            tokio::select! {
                biased;
                found = self.find(&mut ldap, name, password) => found,
                ended = connection.drive() => ended.map(|()| None)?.context("the directory closed the connection"),
            }
        })
        .await
    }

    async fn find(&self, ldap: &mut ldap3::Ldap, name: &str, password: Option<&str>) -> Result<Option<Person>> {
        ldap.simple_bind(self.bind_dn, self.bind_password)
            .await?
            .success()
            .context("the service account was refused")?;
        let filter = format!("(&({}={}){})", self.attribute, ldap_escape(name), self.filter);
        let (found, _) =
            ldap.search(self.base, Scope::Subtree, &filter, [self.attribute, "memberOf"]).await?.success()?;
        let Ok([entry]) = <[_; 1]>::try_from(found) else { return Ok(None) };
        let SearchEntry { dn, attrs, .. } = SearchEntry::construct(entry);
        let values = |wanted: &str| {
            attrs
                .iter()
                .find(|(name, _)| name.eq_ignore_ascii_case(wanted))
                .map(|(_, values)| values.clone())
                .unwrap_or_default()
        };
        // A directory also finds other spellings and aliases. They must not be further users, or further guesses.
        if values(self.attribute).iter().map(|own| own.to_lowercase()).min().as_deref() != Some(name) {
            return Ok(None);
        }
        let filter = format!("(|(member={0})(uniqueMember={0})(memberUid={1}))", ldap_escape(&dn), ldap_escape(name));
        let (found, _) = ldap.search(self.base, Scope::Subtree, &filter, ["1.1"]).await?.success()?;
        let groups =
            found.into_iter().map(|group| SearchEntry::construct(group).dn).chain(values("memberOf")).collect();
        if let Some(password) = password {
            match ldap.simple_bind(&dn, password).await? {
                result if result.rc == INVALID_CREDENTIALS => return Ok(None),
                result => result.success()?,
            };
        }
        // Not the DN, which changes when a person moves to another department.
        Ok(Some(Person { name: name.to_owned(), subject: name.to_owned(), groups }))
    }
}
