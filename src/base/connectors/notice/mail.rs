//! A notice by SMTP, with a password, with OAuth 2, or without a login.

use super::{Message, Pause, PauseScope, WrongValue, address, wrong};
use crate::{Outgoing, host, within};
use anyhow::{Context as _, Result, bail, ensure};
use lettre::message::{Attachment, Mailbox, Mailboxes, MultiPart, SinglePart};
use lettre::transport::smtp::authentication::{Credentials, Mechanism};
use lettre::transport::smtp::client::{AsyncSmtpConnection, AsyncTokioStream, Certificate, TlsParameters};
use lettre::transport::smtp::extension::{ClientId, MailBodyParameter, MailParameter};
use lettre::transport::smtp::{Error as SmtpError, commands};
use license::Receiver;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use url::Url;

/// What can follow the address, as in `?ehlo=licenses.example.com`.
pub const OPTIONS: [&str; 5] = ["ehlo", "tenant", "client-id", "token-url", "scope"];
const MICROSOFT_SCOPE: &str = "https://outlook.office365.com/.default";

/// RFC 5321, 4.5.3.2: the time for a command, and for the content with its confirmation.
const COMMAND: Duration = Duration::from_secs(5 * 60);
const CONTENT: Duration = Duration::from_secs((3 + 10) * 60);
/// RFC 5321, 4.5.4.1. A server that has not confirmed a mail may still deliver it.
const AFTER_SILENCE: (Duration, PauseScope) = (Duration::from_secs(30 * 60), PauseScope::Message);
/// Longer than the half hour in which directories usually count wrong passwords.
const AFTER_REFUSAL: (Duration, PauseScope) = (Duration::from_secs(60 * 60), PauseScope::Channel);
/// After a login that the server could not check, or that was one too many.
const AFTER_DEFERRAL: (Duration, PauseScope) = (Duration::from_secs(10 * 60), PauseScope::Backlog);
const FAREWELL: Duration = Duration::from_secs(2);

pub struct Mail<'a> {
    url: Url,
    from: Mailbox,
    to: Mailboxes,
    user: &'a str,
    /// The password, or the secret of the application.
    secret: &'a str,
    ehlo: Option<String>,
    application: Option<Application>,
}

/// Gets its token with client credentials (RFC 6749, 4.4).
struct Application {
    token_url: Url,
    id: String,
    scope: String,
}

/// A full name in DNS, in ASCII.
fn domain(name: &str) -> Option<String> {
    match url::Host::parse(name) {
        Ok(url::Host::Domain(name)) if name.contains('.') && !name.starts_with("localhost.") => Some(name),
        _ => None,
    }
}

/// Outlook separates recipients by `;`, also after the last one.
fn with_commas(recipients: &str) -> String {
    let mut quoted = false;
    let separates = |c: char| {
        quoted ^= c == '"';
        !quoted && matches!(c, ',' | ';')
    };
    recipients.split(separates).map(str::trim).filter(|one| !one.is_empty()).collect::<Vec<_>>().join(", ")
}

fn pause((time, scope): (Duration, PauseScope), what: &str, cause: &str) -> anyhow::Error {
    let minutes = time.as_secs() / 60;
    Pause { time, scope, why: format!("{what} (next attempt in {minutes} minutes, or after a change): {cause}") }.into()
}

impl<'a> Mail<'a> {
    pub fn new(url: Url, receiver: &'a Receiver, secret: &'a str) -> Result<Self, WrongValue> {
        let from =
            receiver.from.parse().map_err(|_| wrong("sender", "the sender must look like licraft@example.com"))?;
        let to = with_commas(&receiver.to).parse().ok().filter(|to: &Mailboxes| to.iter().next().is_some());
        let like = "the recipients must look like ann@example.com, bob@example.com";
        let to = to.ok_or_else(|| wrong("recipients", like))?;
        let mut options = address::options(&receiver.url).1;
        let [ehlo, tenant, id, token_url, scope] = OPTIONS.map(|name| options.remove(name));
        let ehlo = ehlo.map(|name| domain(&name).ok_or_else(|| wrong("url", "`ehlo` must be a full host name")));
        let of_tenant = tenant.map(|tenant| format!("https://login.microsoftonline.com/{tenant}/oauth2/v2.0/token"));
        let application = match (token_url.or(of_tenant).map(|url| Url::parse(&url)), id) {
            (None, None) => None,
            (Some(Ok(token_url)), Some(id)) if token_url.scheme() == "https" => {
                Some(Application { token_url, id, scope: scope.unwrap_or_else(|| MICROSOFT_SCOPE.to_owned()) })
            }
            _ => return Err(wrong("url", "OAuth needs `client-id`, and `tenant` or a `token-url` with https://")),
        };
        let user = receiver.user.as_str();
        let login = !user.is_empty() || application.is_some();
        if url.scheme() == "smtp+plain" && (login || !secret.is_empty()) {
            return Err(wrong("url", "smtp+plain:// is not encrypted, so it takes no login; use smtp:// for one"));
        }
        if login && secret.is_empty() {
            return Err(wrong("secret", "enter the password for this mail server, or the client secret for OAuth"));
        }
        Ok(Self { url, from, to, user, secret, ehlo: ehlo.transpose()?, application })
    }

    pub async fn send(&self, message: &Message, outgoing: &Outgoing) -> Result<Vec<String>> {
        let letter = letter(message, &self.from, &self.to)?;
        let mut server = self.connect(&self.own_name(message), outgoing).await?;
        let sent = match self.log_in(&mut server, outgoing).await {
            Ok(()) => hand_over(&mut server, &letter).await,
            Err(error) => Err(error),
        };
        if let Err(error) = within(FAREWELL, server.quit()).await {
            tracing::debug!(%error, "the mail server did not answer QUIT");
        }
        sent
    }

    /// Relays refuse an address or a short name in EHLO.
    fn own_name(&self, message: &Message) -> ClientId {
        let machine = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let sender = self.from.email.domain();
        let found =
            [message.node.as_str(), message.server.as_str(), machine.trim(), sender].into_iter().find_map(domain);
        ClientId::Domain(self.ehlo.clone().or(found).unwrap_or_else(|| sender.to_owned()))
    }

    async fn connect(&self, name: &ClientId, outgoing: &Outgoing) -> Result<AsyncSmtpConnection> {
        let stream: Box<dyn AsyncTokioStream> = match self.url.scheme() {
            "smtps" => {
                Box::new(Tls(outgoing.connect_tls(&self.url, 465, outgoing.tls()?.with_no_client_auth()).await?))
            }
            "smtp" => Box::new(outgoing.connect(&self.url, 587).await?),
            _ => Box::new(outgoing.connect(&self.url, 25).await?),
        };
        let mut server = within(COMMAND, AsyncSmtpConnection::connect_with_transport(stream, name)).await?;
        if self.url.scheme() == "smtp" {
            ensure!(server.can_starttls(), "the server offers no STARTTLS; for a relay without TLS, use smtp+plain://");
            let mut tls = TlsParameters::builder(host(&self.url).to_owned());
            for der in &outgoing.authorities {
                tls = tls.add_root_certificate(Certificate::from_der(der.clone())?);
            }
            within(COMMAND, server.starttls(tls.build_rustls()?, name)).await?;
        }
        Ok(server)
    }

    async fn log_in(&self, server: &mut AsyncSmtpConnection, outgoing: &Outgoing) -> Result<()> {
        let (mechanisms, secret) = match &self.application {
            Some(application) => (vec![Mechanism::Xoauth2], application.token(self.secret, outgoing).await?),
            None if self.user.is_empty() => return Ok(()),
            None => (vec![Mechanism::Plain, Mechanism::Login], self.secret.to_owned()),
        };
        let offered = server.server_info().get_auth_mechanism(&mechanisms).is_some();
        ensure!(offered, "the mail server does not offer this kind of login");
        let user = if self.user.is_empty() { self.from.email.to_string() } else { self.user.to_owned() };
        let login = Credentials::new(user, secret);
        let Err(error) = within(COMMAND, server.auth(&mechanisms, &login)).await else { return Ok(()) };
        // A token is refused with a further challenge, which the library reports as an error of its own.
        let refused = error.downcast_ref::<SmtpError>().is_some_and(|error| error.is_permanent() || error.is_client());
        Err(match refused {
            true => pause(AFTER_REFUSAL, "the mail server refused the login", &net::causes(&*error)),
            false => pause(AFTER_DEFERRAL, "the login at the mail server failed", &net::causes(&*error)),
        })
    }
}

impl Application {
    async fn token(&self, secret: &str, outgoing: &Outgoing) -> Result<String> {
        let http = outgoing.http()?;
        let grant = [
            ("grant_type", "client_credentials"),
            ("client_id", self.id.as_str()),
            ("client_secret", secret),
            ("scope", self.scope.as_str()),
        ];
        let (status, answer) = http.json(http.form(&self.token_url, &grant)).await?;
        if matches!(status.as_u16(), 400 | 401) {
            let why = answer["error_description"].as_str().or(answer["error"].as_str()).unwrap_or(status.as_str());
            return Err(pause(AFTER_REFUSAL, "the application got no token for the mail server", why));
        }
        let token = answer["access_token"].as_str().map(str::to_owned);
        token.with_context(|| format!("{} answered {status}, without a token", host(&self.token_url)))
    }
}

/// Returns the refused recipients: one mailbox that no longer exists must not keep the mail from the others.
async fn hand_over(server: &mut AsyncSmtpConnection, letter: &lettre::Message) -> Result<Vec<String>> {
    let (envelope, bytes) = (letter.envelope(), letter.formatted());
    let (mut options, mut refused) = (Vec::new(), Vec::new());
    if envelope.to().iter().chain(envelope.from()).any(|address| !address.to_string().is_ascii()) {
        options.push(MailParameter::SmtpUtfEight);
    }
    if !bytes.is_ascii() {
        options.push(MailParameter::Body(MailBodyParameter::EightBitMime));
    }
    within(COMMAND, server.command(commands::Mail::new(envelope.from().cloned(), options))).await?;
    for to in envelope.to() {
        if let Err(error) = within(COMMAND, server.command(commands::Rcpt::new(to.clone(), Vec::new()))).await {
            refused.push(to.to_string());
            let permanent = error.downcast_ref::<SmtpError>().is_some_and(SmtpError::is_permanent);
            if !permanent || refused.len() == envelope.to().len() {
                bail!("{to}: {}", net::causes(&*error));
            }
        }
    }
    within(COMMAND, server.command(commands::Data)).await?;
    match within(CONTENT, server.message(&bytes)).await {
        Ok(_) => Ok(refused),
        Err(error) if error.downcast_ref::<SmtpError>().is_some_and(|error| error.status().is_some()) => Err(error),
        Err(error) => Err(pause(AFTER_SILENCE, "the mail was sent, but not confirmed", &net::causes(&*error))),
    }
}

fn letter(message: &Message, from: &Mailbox, to: &Mailboxes) -> Result<lettre::Message> {
    let Message { id, server, subject, text, timestamp, kind, link, .. } = message;
    let head = lettre::Message::builder()
        .from(from.clone())
        .subject(format!("[{server}] {subject}"))
        .message_id(Some(format!("<{id}@{}>", from.email.domain())));
    let head = to.iter().fold(head, |head, to| head.to(to.clone()));
    let text = SinglePart::plain(format!("{text}\n\n{link}\n\nServer: {server}\nTime: {timestamp}\nID: {id}\n"));
    // Excel reads UTF-8 only after a byte order mark.
    let Some(csv) = message.csv.as_ref().map(|csv| format!("\u{feff}{csv}")) else { return Ok(head.singlepart(text)?) };
    let file = Attachment::new(format!("{kind}.csv")).body(csv, "text/csv; charset=utf-8".parse()?);
    Ok(head.multipart(MultiPart::mixed().singlepart(text).singlepart(file))?)
}

/// The library takes a connection that it has not opened only as a type with its trait.
#[derive(Debug)]
struct Tls(tokio_rustls::client::TlsStream<tokio::net::TcpStream>);

impl AsyncTokioStream for Tls {
    fn peer_addr(&self) -> io::Result<std::net::SocketAddr> {
        self.0.get_ref().0.peer_addr()
    }
}

impl AsyncRead for Tls {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Tls {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
