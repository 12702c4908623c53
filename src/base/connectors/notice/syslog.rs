//! A notice as RFC 5424: over TLS (RFC 5425), TCP (RFC 6587) or UDP (RFC 5426).

use super::{Message, WrongValue, wrong};
use crate::{Outgoing, TIMEOUT, host, within};
use anyhow::{Result, anyhow, bail};
use pki::tls::Identity;
use rustls::pki_types::PrivatePkcs8KeyDer;
use std::net::SocketAddr;
use std::time::Duration;
use syslog_fmt::v5424::{Config, Timestamp};
use syslog_fmt::{Facility, Severity};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::UdpSocket;
use url::Url;

const PLAIN_PORT: u16 = 514;
const TLS_PORT: u16 = 6514;
/// The size that each receiver should take (RFC 5426, 3.2).
const MAX_DATAGRAM: usize = 2_048;
/// How long a host has to say that nothing listens at its UDP port.
const REFUSAL: Duration = Duration::from_millis(50);

pub struct Syslog {
    url: Url,
    identity: Option<Identity>,
}

/// The secret of a receiver that has a client certificate, from files of any form.
///
/// # Errors
/// When they are not a certificate and its key.
pub fn client_certificate(file: &[u8], key: Option<&[u8]>, password: &str) -> Result<String, WrongValue> {
    let own = pki::bundle::identity(file, key, password).map_err(|error| wrong("secret", error.to_string()))?;
    Ok(pki::ca::certificates_pem(own.chain.iter().map(Vec::as_slice)) + pki::ca::key_pem(&own.key_pkcs8).as_str())
}

impl Syslog {
    /// `secret` can be a client certificate with its key, as PEM.
    pub fn new(url: Url, secret: &str) -> Result<Self, WrongValue> {
        // Release 0.1 stored any text here, and did not use it.
        let is_pem = secret.contains("-----BEGIN");
        let identity = is_pem.then(|| pki::bundle::identity(input::pem::stored(secret).as_bytes(), None, ""));
        Ok(Self { url, identity: identity.transpose().map_err(|error| wrong("secret", error.to_string()))? })
    }

    pub async fn send(&self, message: &Message, outgoing: &Outgoing) -> Result<()> {
        let line = line(message)?;
        match self.url.scheme() {
            "syslog+udp" => within(TIMEOUT, self.by_udp(&line[..line.floor_char_boundary(MAX_DATAGRAM)])).await,
            // More servers understand a line end than a length.
            "syslog+tcp" => {
                within(TIMEOUT, hand_over(outgoing.connect(&self.url, PLAIN_PORT).await?, line + "\n")).await
            }
            _ => {
                let tls = match &self.identity {
                    Some(Identity { chain, key_pkcs8 }) => outgoing.tls()?.with_client_auth_cert(
                        chain.iter().map(|der| der.clone().into()).collect(),
                        PrivatePkcs8KeyDer::from(key_pkcs8.to_vec()).into(),
                    )?,
                    None => outgoing.tls()?.with_no_client_auth(),
                };
                let stream = outgoing.connect_tls(&self.url, TLS_PORT, tls).await?;
                within(TIMEOUT, hand_over(stream, format!("{} {line}", line.len()))).await
            }
        }
    }

    async fn by_udp(&self, line: &str) -> Result<()> {
        let mut failure = anyhow!("{} has no address", host(&self.url));
        for address in net::resolve_current(host(&self.url)).await? {
            match datagram(SocketAddr::new(address, self.url.port().unwrap_or(PLAIN_PORT)), line).await {
                Ok(()) => return Ok(()),
                Err(error) => failure = error.into(),
            }
        }
        Err(failure)
    }
}

async fn datagram(to: SocketAddr, line: &str) -> std::io::Result<()> {
    let socket = UdpSocket::bind(if to.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" }).await?;
    socket.connect(to).await?;
    socket.send(line.as_bytes()).await?;
    tokio::time::sleep(REFUSAL).await;
    socket.take_error()?.map_or(Ok(()), Err)
}

/// Syslog has no acknowledgement, so this waits until the server closes the connection.
async fn hand_over(mut stream: impl AsyncRead + AsyncWrite + Unpin, frame: String) -> Result<()> {
    stream.write_all(frame.as_bytes()).await?;
    stream.shutdown().await?;
    match stream.read(&mut [0]).await {
        Ok(0) => Ok(()),
        Ok(_) => bail!("this is not a syslog server, or it expects TLS"),
        Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => Ok(()),
        Err(error) => Err(error.into()),
    }
}

fn line(message: &Message) -> Result<String> {
    let severity = match (message.r#type, message.severity) {
        ("alert.raised", "major") => Severity::Err,
        ("alert.raised", "minor") => Severity::Warning,
        _ => Severity::Notice,
    };
    let hostname = Some(message.server.as_str());
    let format = Config { facility: Facility::Daemon, hostname, app_name: Some("licraft"), proc_id: None };
    let text = format!("id={} {}: {}", message.id, message.subject, message.text).replace(char::is_control, " ");
    let (mut line, time) = (Vec::new(), Timestamp::PreformattedStr(&message.timestamp));
    format.into_formatter().write_without_data(&mut line, severity, time, text.as_str(), Some(message.r#type))?;
    Ok(String::from_utf8(line)?)
}
