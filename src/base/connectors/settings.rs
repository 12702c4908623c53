//! What a setting is, and the settings that a server and central both have.

use crate::login;
use Input::{Certificates, Number, Secret, Text};
use license::{MAX_PASSWORD_BYTES, Sealed, Settings};
use net::{AdminError, Kind};
use pki::PkiError;
use pki::seal::Sealer;
use zeroize::Zeroizing;

/// The kind of value that a setting has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Input {
    Text,
    Lines,
    /// With its unit, its lowest and its highest value.
    Number(&'static str, u64, u64),
    /// Stored encrypted and never shown. It is deleted when the named setting changes, so that nobody can have it sent
    /// to another server.
    Secret(&'static str),
    /// PEM, shown as fingerprints.
    Certificates,
    /// Changed on another page, which explains the consequences.
    Elsewhere(&'static str),
    OneOf(&'static [&'static str]),
}

#[derive(Clone, Copy, Debug)]
pub struct Setting {
    pub key: &'static str,
    pub title: &'static str,
    pub input: Input,
    pub description: &'static str,
    pub default: &'static str,
}

#[must_use]
pub const fn setting(
    key: &'static str,
    title: &'static str,
    input: Input,
    default: &'static str,
    description: &'static str,
) -> Setting {
    Setting { key, title, input, description, default }
}

/// A title with its settings.
pub type Group = (&'static str, &'static [Setting]);

#[rustfmt::skip]
pub const OUTGOING: Group = ("Outgoing connections", &[
    setting("proxy", "Proxy", Text, "",
        "HTTP proxy for all outgoing connections, as in http://proxy.example.com:3128"),
    setting("proxy-exceptions", "Proxy exceptions", Text, "",
        "domains with all their hosts, addresses and subnets, as in corp.example, 10.0.0.0/8"),
    setting("proxy-login", "Proxy login", Secret("proxy"), "",
        "NAME:PASSWORD; stored encrypted and never shown; set it again when the proxy changes"),
]);

#[rustfmt::skip]
pub const OPENID: Group = ("OpenID Connect", &[
    setting("oidc-issuer", "Issuer", Text, "",
        "URL of the provider; register https://THIS-SERVER:PORT/sign-in/back there as the redirect URI"),
    setting("oidc-client-id", "Client ID", Text, "", "the name of this server at the provider"),
    setting("oidc-client-secret", "Client secret", Secret("oidc-issuer"), "",
        "stored encrypted and never shown; set it again when the issuer changes"),
    setting("oidc-scopes", "Scopes", Text, "openid profile offline_access",
        "separated by spaces; some providers also need `groups`"),
    setting("oidc-name-claim", "Name claim", Text, "preferred_username", "the claim with the user name"),
    setting("oidc-groups-claim", "Groups claim", Text, "groups", "the claim with the list of groups"),
]);

#[rustfmt::skip]
pub const LDAP: Group = ("LDAP", &[
    setting("ldap-url", "LDAP servers", Text, "",
        "as in ldaps://HOST, or ldap://HOST for StartTLS; separate several by spaces"),
    setting("ldap-bind-dn", "Service account", Text, "",
        "the DN with which this server searches; in Active Directory also NAME@DOMAIN"),
    setting("ldap-bind-password", "Service account password", Secret("ldap-url"), "",
        "stored encrypted and never shown; set it again when the server changes"),
    setting("ldap-base", "Search base", Text, "",
        "contains users and groups, as in dc=example,dc=com; empty in Active Directory: the whole domain"),
    setting("ldap-attribute", "User name attribute", Text, "uid",
        "in Active Directory, uid means sAMAccountName; write UID for the attribute of that name"),
    setting("ldap-filter", "User filter", Text, "(objectClass=*)", "only users who match it have access"),
]);

#[rustfmt::skip]
pub const TRUST: Group = ("Trusted CAs", &[
    setting("trusted-ca", "CA certificates", Certificates, "",
        "a PEM file; trusted for all outgoing connections, in addition to those of the system"),
]);

pub const BACKUP_PASSPHRASE: Setting = setting(
    "backup-passphrase",
    "Backup passphrase",
    Secret(""),
    "",
    "stored encrypted and never shown; keep a copy in another place",
);

pub const BACKUP_KEEP: Setting =
    setting("backup-keep", "Keep", Number("backups", 1, 365), "14", "older automatic backups are deleted");

pub const DIRECTORY_CHECK: Setting = setting(
    "directory-check-seconds",
    "Check signed-in users every",
    Number("seconds", 1, 3_600),
    "300",
    "a user who has left the directory or a group loses access at the next check",
);

pub(crate) fn of_directories() -> impl Iterator<Item = &'static Setting> {
    OPENID.1.iter().chain(LDAP.1)
}

/// A secret as text. Empty if there is none.
///
/// # Errors
/// When it was sealed with another key.
pub fn unseal(sealer: &Sealer, context: &str, sealed: Option<&Sealed>) -> Result<Zeroizing<String>, PkiError> {
    let plain = sealed.map(|sealed| sealer.open(context, sealed)).transpose()?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&plain).into_owned().into())
}

/// # Errors
/// When a setting lacks another one.
pub fn check_together(settings: &Settings) -> Result<(), AdminError> {
    let key = BACKUP_PASSPHRASE.key;
    if settings.named.contains_key("backup-folder") && !settings.secrets.contains_key(key) {
        return Err(AdminError::new(Kind::Invalid, format!("automatic backups need a value for `{key}`")).at(key));
    }
    Ok(())
}

/// Certificates and keys in PEM have a BEGIN line.
fn is_file_name(text: &str) -> bool {
    let is_short_line = text.len() <= license::MAX_TEXT && !text.contains('\n');
    is_short_line && !text.contains("--BEGIN") && (text.contains('.') || text.starts_with(['/', '~']))
}

impl Setting {
    /// The value as users see it.
    #[must_use]
    pub fn shown(&self, settings: &Settings) -> String {
        let text = settings
            .texts()
            .into_iter()
            .find(|(key, _)| *key == self.key)
            .map_or(self.default.to_owned(), |(_, text)| text);
        match self.input {
            _ if self.key == login::CENTRAL && login::has_central(settings, &settings.central_url) => "set".to_owned(),
            _ if self.instead_of_login().is_some() => login::removed(&text),
            Input::Secret(_) if !text.is_empty() => "set".to_owned(),
            Input::Certificates => {
                let all = pki::ca::certificates_from_pem(text.as_bytes()).unwrap_or_default();
                all.iter().map(|der| pki::ca::fingerprint(der)).collect::<Vec<_>>().join(", ")
            }
            _ => text,
        }
    }

    /// If it is a URL, what to do with a login.
    fn instead_of_login(&self) -> Option<&'static str> {
        login::URL_SETTINGS.into_iter().find(|(key, _)| *key == self.key).map(|(_, instead)| instead)
    }

    /// Its value in [`Settings::named`], or its default.
    #[must_use]
    pub fn value<'a>(&self, settings: &'a Settings) -> &'a str {
        settings.named.get(self.key).map_or(self.default, String::as_str)
    }

    /// Stores the result of [`Self::checked`], and deletes the secrets for the old value.
    pub fn put(&self, settings: &mut Settings, text: String) {
        if self.key == "proxy" {
            settings.proxy_login.take_if(|_| !settings.proxy.is_empty() && settings.proxy != text);
            settings.proxy = text;
            return;
        }
        let old = match text.is_empty() || text == self.default {
            true => settings.named.remove(self.key),
            false => settings.named.insert(self.key.to_owned(), text.clone()),
        };
        if old.is_some_and(|old| old != text) {
            for secret in of_directories().filter(|secret| secret.input == Secret(self.key)) {
                settings.secrets.remove(secret.key);
            }
        }
    }

    /// The purpose for which this secret is sealed.
    #[must_use]
    pub fn context(&self) -> &'static str {
        if self.key == "proxy-login" { Settings::PROXY_LOGIN_CONTEXT } else { Settings::SECRET_CONTEXT }
    }

    pub fn put_secret(&self, settings: &mut Settings, sealed: Option<Sealed>) {
        match (self.key, sealed) {
            ("proxy-login", sealed) => settings.proxy_login = sealed,
            (key, Some(sealed)) => drop(settings.secrets.insert(key.to_owned(), sealed)),
            (key, None) => drop(settings.secrets.remove(key)),
        }
    }

    /// Without the value, which may be a password.
    pub fn invalid(&self, why: impl ToString) -> AdminError {
        let message = format!("this is not a valid value for `{}`", self.key);
        AdminError::new(Kind::Invalid, message).because(why.to_string()).at(self.key)
    }

    /// The text to store.
    ///
    /// # Errors
    /// Why the value is not possible.
    pub fn checked(&self, text: &str) -> Result<String, String> {
        let must = |holds: bool, rule: &str| if holds { Ok(()) } else { Err(format!("it must be {rule}")) };
        if let Input::Number(unit, least, most) = self.input {
            must(
                text.parse().is_ok_and(|n| (least..=most).contains(&n)),
                &format!("a number from {least} to {most} ({unit})"),
            )?;
        }
        if let Input::OneOf(names) = self.input {
            must(text.is_empty() || names.contains(&text), &format!("one of {}", names.join(", ")))?;
        }
        if let Some(instead) = self.instead_of_login()
            && (login::is_in(text) || self.key == "proxy" && text.contains('@'))
        {
            return Err(format!("it must not contain a login, because it is shown and logged; {instead}"));
        }
        let url = url::Url::parse(text).ok().filter(url::Url::has_host);
        let is = |scheme: &str| url.is_some() && text.starts_with(scheme);
        match self.key {
            _ if text.is_empty() => {}
            // RFC 7617, section 2.
            "proxy-login" | login::CENTRAL if text.split_once(':').is_none_or(|(name, _)| name.is_empty()) => {
                must(false, "NAME:PASSWORD")?
            }
            key if matches!(self.input, Secret(_)) && key != BACKUP_PASSPHRASE.key => must(
                text.len() as u64 <= MAX_PASSWORD_BYTES && !text.contains(char::is_control),
                &format!("one line of at most {MAX_PASSWORD_BYTES} bytes"),
            )?,
            _ if self.input == Certificates && is_file_name(text) => {
                let argument = input::shell::word(format!("@{text}"));
                must(false, &format!("the content of a file; put @ before its name: {argument}"))?
            }
            "trusted-ca" => {
                // Only the certificates: the file may also contain a key.
                let all = pki::bundle::certificates(text.as_bytes()).map_err(|error| error.to_string())?;
                must(
                    !all.is_empty() && pki::tls::client_config(all.iter().map(Vec::as_slice)).is_ok(),
                    "a PEM file with certificates",
                )?;
                return Ok(pki::ca::certificates_pem(all.iter().map(Vec::as_slice)));
            }
            "proxy" => must(
                is("http://") && url.iter().all(|url| url.path() == "/" && url.query().is_none()),
                "an http URL of a host and its port, as in http://proxy.example.com:3128",
            )?,
            "central-url" => must(is("https://"), "an https URL, as in https://central.example.com:9444")?,
            "oidc-issuer" => must(is("https://"), "an https URL, as in https://login.example.com")?,
            "oidc-scopes" => must(text.split(' ').any(|scope| scope == "openid"), "a list that contains openid")?,
            "proxy-exceptions" => crate::outgoing::Exceptions::parse(text).map(drop)?,
            "pages-url" => must(is("https://"), "an https URL, as in https://licenses.example.com")?,
            "ldap-url" => must(crate::ldap::servers(text).is_some(), "a URL, as in ldaps://ldap.example.com")?,
            "ldap-attribute" => {
                must(text.chars().all(|c| c.is_ascii_alphanumeric() || c == '-'), "one word, as in uid")?
            }
            "ldap-filter" => must(crate::ldap::is_filter(text), "an LDAP filter, as in (objectClass=person)")?,
            "directory-roles" => crate::directory::check_groups(text)?,
            "backup-folder" => must(text.starts_with('/'), "a full path, as in /var/backups/licraft")?,
            _ => {}
        }
        Ok(text.replace("\r\n", "\n"))
    }
}
