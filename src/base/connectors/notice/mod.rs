//! Sends one notice by mail, to a webhook or a chat, or to syslog.

pub mod address;
mod mail;
mod retry;
mod syslog;
mod webhook;

pub use retry::{Backoff, Pause, PauseScope};
pub use syslog::client_certificate;
pub use webhook::{new_secret, post_signed};

use crate::Outgoing;
use anyhow::Result;
use license::Receiver;
use serde::Serialize;
use url::Url;

/// The content of a notice. As JSON, it is the body of a webhook.
#[derive(Debug, Default, Serialize)]
pub struct Message {
    /// The same in each attempt, and on each node.
    pub id: String,
    /// `alert.raised`, `alert.cleared`, `report` or `test`.
    pub r#type: &'static str,
    pub timestamp: String,
    pub server: String,
    pub severity: &'static str,
    /// The kind of the alert, or the name of the report.
    pub kind: String,
    pub source: String,
    pub subject: String,
    pub text: String,
    /// The page with more about it.
    pub link: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub csv: Option<String>,
    /// Identifies the server, also when its name changes.
    #[serde(skip)]
    pub server_uid: String,
    /// The name or address of the node that sends.
    #[serde(skip)]
    pub node: String,
    /// The alerts that the message is about, which have one cause. The first one has its `kind` and `source`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub alerts: Vec<MessageAlert>,
}

/// An alert in a [`Message`].
#[derive(Debug, Serialize)]
pub struct MessageAlert {
    pub kind: String,
    pub source: String,
    pub severity: &'static str,
    pub message: String,
    pub values: Option<serde_json::Value>,
}

/// A receiver whose values are complete and valid.
pub struct Target<'a>(Way<'a>);

enum Way<'a> {
    Mail(Box<mail::Mail<'a>>),
    Webhook(webhook::Webhook<'a>),
    Syslog(syslog::Syslog),
}

/// A value of a receiver that is missing or wrong.
#[derive(Debug, thiserror::Error)]
#[error("{why}")]
pub struct WrongValue {
    pub field: &'static str,
    pub why: String,
}

fn wrong(field: &'static str, why: impl Into<String>) -> WrongValue {
    WrongValue { field, why: why.into() }
}

impl<'a> Target<'a> {
    /// # Errors
    /// For the first value that is missing or wrong.
    pub fn new(receiver: &'a Receiver, secret: &'a str) -> Result<Self, WrongValue> {
        const SCHEMES: &str = "the address must begin with smtp://, smtps://, smtp+plain://, https://, slack://, \
                               teams://, pagerduty://, syslog://, syslog+tcp:// or syslog+udp://, and name a host";
        let url = Url::parse(&receiver.url).ok().filter(Url::has_host).ok_or_else(|| wrong("url", SCHEMES))?;
        if !url.username().is_empty() || url.password().is_some() {
            let instead = match url.scheme() {
                "smtp" | "smtps" | "smtp+plain" => "give it with --user and --secret-file",
                _ => "a channel is authenticated by its secret, which you give with --secret-file",
            };
            return Err(wrong("url", format!("the address must not contain a login, because it is shown; {instead}")));
        }
        if !receiver.report.is_empty() && !address::takes_reports(url.as_str()) {
            return Err(wrong("report", "a report cannot be sent to syslog or PagerDuty"));
        }
        Ok(Self(match url.scheme() {
            "smtp" | "smtps" | "smtp+plain" => Way::Mail(Box::new(mail::Mail::new(url, receiver, secret)?)),
            "https" | "slack" | "teams" | "pagerduty" => Way::Webhook(webhook::Webhook::new(url, secret)?),
            "syslog" | "syslog+tcp" | "syslog+udp" => Way::Syslog(syslog::Syslog::new(url, secret)?),
            _ => return Err(wrong("url", SCHEMES)),
        }))
    }

    /// Returns the recipients that a mail server has refused permanently, although it has accepted others.
    ///
    /// # Errors
    /// When it is not certain that the message has arrived. The error can be a [`Pause`].
    pub async fn send(&self, message: &Message, outgoing: &Outgoing) -> Result<Vec<String>> {
        match &self.0 {
            Way::Mail(mail) => mail.send(message, outgoing).await,
            Way::Webhook(webhook) => webhook.send(message, outgoing).await.map(|()| Vec::new()),
            Way::Syslog(syslog) => syslog.send(message, outgoing).await.map(|()| Vec::new()),
        }
    }
}
