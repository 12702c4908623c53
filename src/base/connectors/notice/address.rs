//! The address of a receiver as it is entered, stored and shown. The address of a chat lets anybody write there, so it
//! is the secret of its receiver, whose own address is `slack://HOST` or `teams://HOST`.

use super::{WrongValue, mail, wrong};
use crate::login;
use std::collections::BTreeMap;
use url::{Position, Url, form_urlencoded};

/// The domains of the services, with their schemes.
const SERVICES: [(&str, &str); 7] = [
    (".hooks.slack.com", "slack"),
    (".hooks.slack-gov.com", "slack"),
    (".webhook.office.com", "teams"),
    (".logic.azure.com", "teams"),
    (".api.powerplatform.com", "teams"),
    (".events.pagerduty.com", "pagerduty"),
    (".events.eu.pagerduty.com", "pagerduty"),
];

fn service(url: &Url) -> Option<&'static str> {
    let host = format!(".{}", crate::host(url));
    SERVICES.iter().find(|(domain, _)| url.scheme() == "https" && host.ends_with(domain)).map(|(_, scheme)| *scheme)
}

#[must_use]
pub fn takes_reports(address: &str) -> bool {
    !address.starts_with("syslog") && !address.starts_with("pagerduty")
}

/// Hides the path of a signed webhook that leads to one of the services, and a login that an older release has stored.
#[must_use]
pub fn shown(address: &str) -> String {
    let (server, mut options) = options(address);
    if let Some(url) = options.get_mut("token-url").filter(|url| login::is_in(url)) {
        *url = login::removed(url).replacen("://", "://…@", 1);
        return with_options(server, &options);
    }
    match Url::parse(address) {
        Ok(url) if service(&url).is_some() => format!("{}/…", &url[..Position::BeforePath]),
        _ => address.to_owned(),
    }
}

/// Whether somebody who enters `typed` means the `stored` address.
#[must_use]
pub fn means(typed: &str, stored: &str) -> bool {
    let is_same_chat = matches!(typed, "slack://" | "teams://") && stored.starts_with(typed);
    is_same_chat
        || typed == stored
        || typed == shown(stored)
        || stored.starts_with("smtp") && options(typed) == options(stored)
}

/// The address of a mail server, and the options after it.
#[must_use]
pub fn options(address: &str) -> (&str, BTreeMap<String, String>) {
    let (server, query) = address.split_once('?').unwrap_or((address, ""));
    (server, form_urlencoded::parse(query.as_bytes()).into_owned().collect())
}

/// The reverse of [`options`].
#[must_use]
pub fn with_options(server: &str, options: &BTreeMap<String, String>) -> String {
    let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(options).finish();
    if query.is_empty() { server.to_owned() } else { format!("{server}?{query}") }
}

/// The address and the secret to store.
///
/// # Errors
/// When a part of them would have no effect.
pub fn entered(address: &str, secret: &str) -> Result<(String, String), WrongValue> {
    let unchanged = Ok((address.to_owned(), secret.to_owned()));
    let Ok(url) = Url::parse(address) else { return unchanged };
    // Microsoft's hosts also run other workflows, which may check a signature.
    let scheme = service(&url).filter(|scheme| *scheme != "teams" || secret.is_empty()).unwrap_or(url.scheme());
    match scheme {
        "slack" | "teams" => {
            let whole = match url.path() {
                "" | "/" => secret.trim().to_owned(),
                _ => format!("https://{}", &url[Position::BeforeUsername..]),
            };
            Ok((format!("{scheme}://{}", crate::host(&of_chat(&whole)?)), whole))
        }
        "pagerduty" => Ok((format!("pagerduty://{}", url.authority()), secret.trim().to_owned())),
        "smtp" | "smtps" | "smtp+plain" if options(address).1.get("token-url").is_some_and(|url| login::is_in(url)) => {
            let why = "`token-url` must not contain a login, because it is shown; use `client-id` and --secret-file";
            Err(wrong("url", why))
        }
        "smtp" | "smtps" | "smtp+plain" => {
            match options(address).1.keys().find(|name| !mail::OPTIONS.contains(&name.as_str())) {
                Some(name) => Err(wrong("url", format!("`{name}` is not one of {}", mail::OPTIONS.join(", ")))),
                None => unchanged,
            }
        }
        "syslog+tcp" | "syslog+udp" if !secret.is_empty() => {
            Err(wrong("url", "a client certificate needs TLS: use syslog://"))
        }
        _ => unchanged,
    }
}

pub(super) fn of_chat(secret: &str) -> Result<Url, WrongValue> {
    let url = Url::parse(secret).ok().filter(|url| url.scheme() == "https");
    url.ok_or_else(|| wrong("secret", "the secret of a chat channel must be its webhook URL, beginning with https://"))
}

/// Who reads a channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// They want to hear of a cause once.
    People,
    /// People too, behind a service that keeps an incident open from a raised alert to its end.
    Incidents,
    /// It must learn of each alert, but takes several in one message.
    Program,
    /// It has a line for each alert.
    Log,
}

#[must_use]
pub fn audience(url: &str) -> Audience {
    match Url::parse(url).as_ref().map(Url::scheme) {
        Ok("syslog" | "syslog+tcp" | "syslog+udp") => Audience::Log,
        Ok("http" | "https") => Audience::Program,
        Ok("pagerduty") => Audience::Incidents,
        _ => Audience::People,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pasted_address_of_a_service_gives_its_format_and_becomes_a_secret() -> Result<(), WrongValue> {
        let (slack, flow) = ("https://hooks.slack.com/services/T/B/x", "https://p.logic.azure.com/workflows/1?sig=x");
        for (typed, secret, stored) in [
            (slack, "", ("slack://hooks.slack.com", slack)),
            ("slack://", slack, ("slack://hooks.slack.com", slack)),
            ("slack://chat.example:8065/x", "", ("slack://chat.example", "https://chat.example:8065/x")),
            (flow, "", ("teams://p.logic.azure.com", flow)),
            (flow, "key", (flow, "key")),
            ("https://events.pagerduty.com/v2/enqueue", "key", ("pagerduty://events.pagerduty.com", "key")),
        ] {
            assert_eq!(entered(typed, secret)?, (stored.0.to_owned(), stored.1.to_owned()));
        }
        assert!(means("slack://", "slack://chat.example") && !means("teams://", "slack://chat.example"));
        assert_eq!(shown(flow), "https://p.logic.azure.com/…");
        assert!(entered("teams://", "").is_err() && entered("smtp://a.example?helo=b", "").is_err());
        Ok(())
    }
}
