//! Logins inside URLs, as in `https://NAME:PASSWORD@HOST`. URLs are shown and logged, so no setting accepts a login. Those
//! that release 0.7 has stored move to secret settings.

use crate::settings::unseal;
use license::Settings;
use percent_encoding::percent_decode_str;
use pki::PkiError;
use pki::seal::Sealer;
use std::ops::Range;
use zeroize::Zeroizing;

/// The setting with the login for a reverse proxy in front of central.
pub const CENTRAL: &str = "central-login";

/// The settings that are URLs, and what to do with a login instead.
pub(crate) const URL_SETTINGS: [(&str, &str); 5] = [
    ("proxy", "set it in `proxy-login`"),
    ("central-url", "set it in `central-login`, or with `licraft vendor set VENDOR --login-file FILE`"),
    ("oidc-issuer", "set it in `oidc-client-id` and `oidc-client-secret`"),
    ("ldap-url", "set it in `ldap-bind-dn` and `ldap-bind-password`"),
    ("pages-url", "remove it, because each notification has this link"),
];

/// The first login in a URL or a list of URLs, with its `@`. A URL parser would miss the login of an invalid URL.
fn find(urls: &str) -> Option<Range<usize>> {
    urls.match_indices("://").find_map(|(scheme_end, _)| {
        // Parsers skip any number of slashes.
        let rest = urls[scheme_end + 1..].trim_start_matches(['/', '\\']);
        let start = urls.len() - rest.len();
        let authority = rest.split(['/', '?', '#']).next()?;
        Some(start..start + authority.rfind('@')? + 1)
    })
}

/// Whether a URL, or one in a list, has a login.
#[must_use]
pub fn is_in(urls: &str) -> bool {
    find(urls).is_some()
}

/// A URL or a list of URLs without logins.
#[must_use]
pub fn removed(urls: &str) -> String {
    let mut urls = urls.to_owned();
    while let Some(login) = find(&urls) {
        urls.replace_range(login, "");
    }
    urls
}

/// The first login as `NAME:PASSWORD`.
fn of(urls: &str) -> Option<Zeroizing<String>> {
    let login = urls[find(urls)?].strip_suffix('@')?;
    let separator = if login.contains(':') { "" } else { ":" };
    Some(format!("{}{separator}", percent_decode_str(login).decode_utf8_lossy()).into())
}

/// The name in [`Settings::secrets`] of the login for the central at `url`. With the URL in its name, a login is never
/// sent to another server.
#[must_use]
pub fn central_key(url: &str) -> String {
    format!("{CENTRAL} {}", removed(url).trim_end_matches('/'))
}

/// Whether a name in [`Settings::secrets`] is a [`central_key`].
#[must_use]
pub fn is_central_key(key: &str) -> bool {
    key.starts_with(CENTRAL)
}

#[must_use]
pub fn has_central(settings: &Settings, url: &str) -> bool {
    is_in(url) || settings.secrets.contains_key(&central_key(url))
}

/// `NAME:PASSWORD` for the central at `url`.
///
/// # Errors
/// When it was sealed with another key.
pub fn for_central(settings: &Settings, sealer: &Sealer, url: &str) -> Result<Option<Zeroizing<String>>, PkiError> {
    match settings.secrets.get(&central_key(url)) {
        Some(sealed) => unseal(sealer, Settings::SECRET_CONTEXT, Some(sealed)).map(Some),
        None => Ok(of(url)),
    }
}

/// Stores the login in a central's `url` as its secret, unless there is one.
pub fn keep_central(settings: &mut Settings, sealer: &Sealer, url: &str) {
    if let Some(login) = of(url) {
        let seal = || sealer.seal(Settings::SECRET_CONTEXT, login.as_bytes());
        settings.secrets.entry(central_key(url)).or_insert_with(seal);
    }
}

/// Takes the logins out of the URLs in [`Settings::named`]. Each fills the settings that are meant for it, if they are
/// empty. No client has read these logins from the URL.
pub fn move_named(settings: &mut Settings, sealer: &Sealer) {
    for (url_key, name_key, password_key) in
        [("ldap-url", "ldap-bind-dn", "ldap-bind-password"), ("oidc-issuer", "oidc-client-id", "oidc-client-secret")]
    {
        let Some(login) = settings.named.get(url_key).and_then(|url| of(url)) else { continue };
        let (name, password) = login.split_once(':').unwrap_or_default();
        // With a name that LDAP cannot take, an anonymous search that works would begin to fail.
        let is_usable = settings.named.contains_key(name_key)
            || if url_key == "ldap-url" { name.contains(['=', '@', '\\']) } else { !name.is_empty() };
        if is_usable && !password.is_empty() && !settings.secrets.contains_key(password_key) {
            settings.named.entry(name_key.to_owned()).or_insert_with(|| name.to_owned());
            settings
                .secrets
                .insert(password_key.to_owned(), sealer.seal(Settings::SECRET_CONTEXT, password.as_bytes()));
        }
    }
    for (key, _) in URL_SETTINGS {
        if let Some(url) = settings.named.get_mut(key) {
            *url = removed(url);
        }
    }
}
