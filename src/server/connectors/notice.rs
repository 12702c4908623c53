//! Sends one notice by mail, as a signed webhook, or to syslog.

use super::{Trust, in_time};
use anyhow::{Result, bail, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use lettre::address::Envelope;
use lettre::message::{Attachment, Mailbox, Mailboxes, MultiPart, SinglePart};
use lettre::transport::smtp::client::{Certificate, Tls, TlsParameters};
use lettre::{AsyncSmtpTransport, AsyncTransport, Tokio1Executor};
use license::Receiver;
use serde::Serialize;
use std::sync::Arc;
use syslog_fmt::v5424::{Config, Timestamp};
use syslog_fmt::{Facility, Severity};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use url::Url;

/// The shortest key for webhooks, in bytes, as Standard Webhooks recommends.
const MIN_KEY: usize = 24;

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
    #[serde(skip_serializing_if = "Option::is_none")]
    pub csv: Option<String>,
}

/// A receiver whose values are complete and valid.
pub struct Target<'a> {
    url: Url,
    way: Way<'a>,
}

enum Way<'a> {
    Mail { from: Mailbox, to: Mailboxes, user: &'a str, password: &'a str },
    Webhook { key: Vec<u8> },
    Syslog,
}

/// A value of a receiver that is missing or wrong.
#[derive(Debug, thiserror::Error)]
#[error("{why}")]
pub struct WrongValue {
    pub field: &'static str,
    pub why: String,
}

impl<'a> Target<'a> {
    /// # Errors
    /// For the first value that is missing or wrong.
    pub fn new(receiver: &'a Receiver, secret: &'a str) -> Result<Self, WrongValue> {
        const SCHEMES: &str = "the address must begin with smtp://, smtps://, https:// or syslog://, and name a host";
        let wrong = |field, why: &str| WrongValue { field, why: why.to_owned() };
        let url = Url::parse(&receiver.url).ok().filter(Url::has_host).ok_or_else(|| wrong("url", SCHEMES))?;
        if !url.username().is_empty() || url.password().is_some() {
            return Err(wrong("url", "the address must not contain a login, because it is shown"));
        }
        let way = match url.scheme() {
            "smtp" | "smtps" => {
                let from = receiver.from.parse();
                let from = from.map_err(|_| wrong("sender", "the sender must look like licraft@example.com"))?;
                let to = receiver.to.parse().ok().filter(|to: &Mailboxes| to.iter().next().is_some());
                let like = "the recipients must look like ann@example.com, bob@example.com";
                let to = to.ok_or_else(|| wrong("recipients", like))?;
                if !receiver.user.is_empty() && secret.is_empty() {
                    return Err(wrong("secret", "enter the password for this mail server"));
                }
                Way::Mail { from, to, user: &receiver.user, password: secret }
            }
            "https" => {
                let key = secret.strip_prefix("whsec_").map_or(Ok(secret.into()), |key| STANDARD.decode(key));
                let short = || wrong("secret", &format!("a webhook needs a signing key of at least {MIN_KEY} bytes"));
                Way::Webhook { key: key.ok().filter(|key| key.len() >= MIN_KEY).ok_or_else(short)? }
            }
            "syslog" if receiver.report.is_empty() => Way::Syslog,
            "syslog" => return Err(wrong("report", "a report cannot be sent to syslog")),
            _ => return Err(wrong("url", SCHEMES)),
        };
        Ok(Self { url, way })
    }

    /// Returns the recipients that a mail server has refused permanently, although it has accepted others.
    ///
    /// # Errors
    /// When it is not certain that the message has arrived.
    pub async fn send(&self, message: &Message, trust: Trust<'_>) -> Result<Vec<String>> {
        match &self.way {
            Way::Mail { from, to, user, password } => {
                self.mail(letter(message, from, to)?, (user, password), trust).await
            }
            Way::Webhook { key } => self.webhook(message, key, trust).await.map(|()| Vec::new()),
            Way::Syslog => in_time(self.syslog(message, trust)).await.map(|()| Vec::new()),
        }
    }

    fn host(&self) -> &str {
        self.url.host_str().unwrap_or_default().trim_matches(['[', ']'])
    }

    async fn mail(&self, letter: lettre::Message, login: (&str, &str), trust: Trust<'_>) -> Result<Vec<String>> {
        let mut tls = TlsParameters::builder(self.host().to_owned());
        for der in trust.own()? {
            tls = tls.add_root_certificate(Certificate::from_der(der)?);
        }
        let tls = tls.build_rustls()?;
        let (tls, port) =
            if self.url.scheme() == "smtps" { (Tls::Wrapper(tls), 465) } else { (Tls::Required(tls), 587) };
        let mut server = AsyncSmtpTransport::<Tokio1Executor>::builder_dangerous(self.host())
            .port(self.url.port().unwrap_or(port))
            .tls(tls);
        if !login.0.is_empty() {
            server = server.credentials(login.into());
        }
        let (server, all, bytes) = (server.build::<Tokio1Executor>(), letter.envelope(), letter.formatted());
        let refusal =
            async |envelope: Envelope| match in_time(async { Ok(server.send_raw(&envelope, &bytes).await) }).await? {
                Err(error) if !error.is_permanent() => Err(anyhow::Error::from(error)),
                sent => Ok(sent.err()),
            };
        let Some(error) = refusal(all.clone()).await? else { return Ok(Vec::new()) };
        // One mailbox that no longer exists must not keep the mail from the others.
        let mut refused = Vec::new();
        for to in all.to() {
            let own = Envelope::new(all.from().cloned(), vec![to.clone()])?;
            if all.to().len() == 1 || refusal(own).await?.is_some() {
                refused.push(to.to_string());
            }
        }
        if refused.len() == all.to().len() { Err(error.into()) } else { Ok(refused) }
    }

    /// Signed as in the Standard Webhooks specification.
    async fn webhook(&self, message: &Message, key: &[u8], trust: Trust<'_>) -> Result<()> {
        let (body, now) = (serde_json::to_string(message)?, machine::now().0 / 1_000);
        let signature = STANDARD.encode(pki::hmac_sha256(key, format!("{}.{now}.{body}", message.id).as_bytes()));
        let request = trust
            .http()?
            .post(self.url.clone())
            .header("content-type", "application/json")
            .header("webhook-id", &message.id)
            .header("webhook-timestamp", now)
            .header("webhook-signature", format!("v1,{signature}"));
        // The path of a webhook is often a secret.
        let status = request.body(body).send().await.map_err(reqwest::Error::without_url)?.status();
        ensure!(status.is_success(), "the receiver answered {status}");
        Ok(())
    }

    /// RFC 5424 over TLS (RFC 5425). It has no acknowledgement, so this waits until the server closes the connection.
    async fn syslog(&self, message: &Message, trust: Trust<'_>) -> Result<()> {
        let severity = match (message.r#type, message.severity) {
            ("alert.raised", "major") => Severity::Err,
            ("alert.raised", "minor") => Severity::Warning,
            _ => Severity::Notice,
        };
        let format = Config {
            facility: Facility::Daemon,
            hostname: Some(&message.server),
            app_name: Some("licraft"),
            proc_id: None,
        }
        .into_formatter();
        let text = format!("id={} {}: {}", message.id, message.subject, message.text).replace(char::is_control, " ");
        let mut line = Vec::new();
        format.write_without_data(
            &mut line,
            severity,
            Timestamp::PreformattedStr(&message.timestamp),
            text.as_str(),
            Some(message.r#type),
        )?;
        let tcp = tokio::net::TcpStream::connect((self.host(), self.url.port().unwrap_or(6514))).await?;
        let mut stream = tokio_rustls::TlsConnector::from(Arc::new(trust.tls()?))
            .connect(self.host().to_owned().try_into()?, tcp)
            .await?;
        stream.write_all(&[format!("{} ", line.len()).as_bytes(), &line].concat()).await?;
        stream.shutdown().await?;
        match stream.read(&mut [0]).await {
            Ok(0) => Ok(()),
            Ok(_) => bail!("this is not a syslog server"),
            Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}

fn letter(message: &Message, from: &Mailbox, to: &Mailboxes) -> Result<lettre::Message> {
    let Message { id, server, subject, text, timestamp, kind, .. } = message;
    let head = lettre::Message::builder()
        .from(from.clone())
        .subject(format!("[{server}] {subject}"))
        .message_id(Some(format!("<{id}@{}>", from.email.domain())));
    let head = to.iter().fold(head, |head, to| head.to(to.clone()));
    let text = SinglePart::plain(format!("{text}\n\nServer: {server}\nTime: {timestamp}\nID: {id}\n"));
    let Some(csv) = message.csv.clone() else { return Ok(head.singlepart(text)?) };
    let file = Attachment::new(format!("{kind}.csv")).body(csv, "text/csv; charset=utf-8".parse()?);
    Ok(head.multipart(MultiPart::mixed().singlepart(text).singlepart(file))?)
}
