//! Chooses the way to each URL of the server, directly or through a proxy, and keeps a connection between requests.

use crate::authority::Verifier;
use crate::fallback::Fallback;
use crate::https::Connection;
use crate::opening::{Opening, Target, Way};
use crate::patience::Experience;
use crate::proxy::Proxy;
use agent::message::PATHS;
use agent::{AgentError, Core, Failure, Request};
use rustls::CertificateError::{ExpiredContext, NotValidForName, NotValidForNameContext, NotValidYetContext};
use std::io::{self, ErrorKind};
use std::time::{Duration, Instant};

/// How long a login is not sent again to a proxy that has refused it. Repeated failures lock an account.
const SPARE_LOGIN: Duration = Duration::from_secs(15 * 60);

#[derive(Default)]
pub(super) struct Transport {
    /// The CA and the proxy as they were given.
    settings: (String, Option<String>),
    verifier: Option<Verifier>,
    proxy: Option<Proxy>,
    kept: Option<Kept>,
    /// All URLs of the server.
    pub urls: Vec<String>,
    pub experience: Experience,
    /// A URL that the direct way does not reach, and the company's proxy that has led there.
    fallback: Option<(String, Address)>,
    /// When and why the company's proxy has turned down a request with a login.
    refusal: Option<(Instant, String)>,
    has_reached_server: bool,
    is_job: bool,
    /// See [`crate::socket::resolve`].
    pub may_start_threads: bool,
}

/// Why an attempt has got no response.
pub(super) struct Setback {
    pub failure: Failure,
    pub why: String,
}

impl From<io::Error> for Setback {
    fn from(error: io::Error) -> Self {
        let (failure, why) = match error.kind() {
            ErrorKind::Unsupported => (Failure::Mismatch, error.to_string()),
            ErrorKind::WouldBlock | ErrorKind::TimedOut => (Failure::Network, "no answer in time".into()),
            ErrorKind::UnexpectedEof => (Failure::Network, "the connection was closed".into()),
            _ => (Failure::Network, error.to_string()),
        };
        Self { failure, why }
    }
}

impl Setback {
    pub fn through(self, proxy: &Address) -> Self {
        Self { why: format!("through the proxy {}: {}", proxy.host_and_port, self.why), ..self }
    }
}

/// A connection between two requests.
struct Kept {
    url: String,
    connection: Connection,
    /// Its certificates need another check: it has only asked for the time, or the trusted CAs have changed.
    is_provisional: bool,
}

#[derive(Clone)]
pub(super) struct Address {
    pub host: String,
    pub host_and_port: String,
    pub path: String,
    pub login: Option<Vec<u8>>,
}

impl Address {
    pub(super) fn parse(text: &str, scheme: &str, port: u16) -> Option<Self> {
        let rest = text.split_once("://").filter(|(given, _)| given.eq_ignore_ascii_case(scheme))?.1;
        // As in curl, a login can have characters that a URI must not, such as the backslash of `CORP\ann`.
        let authority_end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
        let login = rest[..authority_end].rsplit_once('@').map(|(login, _)| login);
        let without_login = &rest[login.map_or(0, |login| login.len() + 1)..];
        let uri = format!("{scheme}://{without_login}").parse::<http::Uri>().ok()?;
        let (host, authority) = (uri.host().filter(|host| !host.is_empty())?, uri.authority()?.as_str());
        let port = if authority.ends_with(host) { port } else { uri.port_u16()? };
        Some(Self {
            host: host.trim_matches(['[', ']']).into(),
            host_and_port: format!("{host}:{port}"),
            path: if uri.path() == "/" { PATHS[0].into() } else { uri.path_and_query()?.to_string() },
            login: login.map(|login| percent_encoding::percent_decode_str(login).collect()),
        })
    }

    pub(super) fn of_server(url: &str) -> Result<Self, AgentError> {
        Self::parse(url, "https", 443)
            .ok_or_else(|| AgentError::invalid(format!("the URL {url}"), "expected https://HOST:PORT/SmartTransport"))
    }
}

impl Transport {
    pub(super) fn new(core: &Core) -> Result<Self, AgentError> {
        let (urls, ca, proxy) = core.transport();
        urls.iter().try_for_each(|url| Address::of_server(url).map(drop))?;
        let settings = (ca.into(), proxy.map(Into::into));
        let proxy = Proxy::choose(proxy)?;
        Ok(Self {
            settings,
            verifier: Verifier::new(ca)?,
            proxy,
            urls: core.urls(),
            is_job: core.is_batch_job(),
            ..Self::default()
        })
    }

    /// Takes settings that another process has stored, and the CAs and URLs that the agent has learned.
    pub(super) fn update(&mut self, core: &Core) -> Result<(), AgentError> {
        let (_, ca, proxy) = core.transport();
        if proxy != self.settings.1.as_deref() {
            *self = Self { may_start_threads: self.may_start_threads, ..Self::new(core)? };
        } else if ca != self.settings.0 {
            // A job learns a new CA with the time, and should not need a second handshake for that.
            self.verifier = Verifier::new(ca)?;
            self.settings.0 = ca.into();
            self.kept.iter_mut().for_each(|kept| kept.is_provisional = true);
        }
        self.urls = core.urls();
        self.has_reached_server = core.has_reached_server();
        Ok(())
    }

    pub fn keep(&mut self, target: &Target<'_>, connection: Connection) {
        self.kept = Some(Kept { url: target.url.clone(), connection, is_provisional: target.request.or_later });
    }

    /// The kept connection, if it can take this request. Otherwise it is closed.
    pub fn take_kept(&mut self, target: &Target<'_>) -> io::Result<Option<Connection>> {
        let Some(Kept { url, connection, is_provisional }) = self.kept.take() else { return Ok(None) };
        let stream = connection.stream.get_ref();
        // The server may have closed it in the meantime.
        if url != target.url || target.request.or_later || stream.sock.is_readable()? {
            return Ok(None);
        }
        if is_provisional {
            // The check of a new connection. If it fails, the new connection reports why.
            let Some([certificate, chain @ ..]) = stream.conn.peer_certificates() else { return Ok(None) };
            let name = target.server.host.as_str().try_into().map_err(mismatch)?;
            if self.verifier_for(target.request)?.verify_chain(certificate, chain, &name, &[]).is_err() {
                return Ok(None);
            }
        }
        Ok(Some(connection))
    }

    pub fn verifier_for(&self, request: &Request) -> io::Result<Verifier> {
        let verifier =
            self.verifier.clone().ok_or_else(|| mismatch("the authority of its TLS certificate (`ca`) is missing"))?;
        Ok(Verifier { now: request.time, or_later: request.or_later, ..verifier })
    }

    /// The configured proxy, the company's proxy if it has led there before, or else the direct way.
    pub fn first_way(&mut self, target: &Target<'_>) -> Way {
        if let Some(proxy) = self.proxy.as_ref().and_then(|proxy| proxy.for_host(&target.server.host)) {
            return Way::Configured(proxy.clone());
        }
        self.fallback.take_if(|(url, _)| *url == target.url).map_or(Way::Direct, |(_, proxy)| Way::AsBefore(proxy))
    }

    /// The way to try after `opening` has failed, or the failure of the URL.
    pub fn next_way(&mut self, target: &Target<'_>, opening: &Opening, setback: Setback) -> Result<Way, Setback> {
        match &opening.way {
            Way::Configured(proxy) => Err(setback.through(proxy)),
            // The laptop may have left the office, so the direct way comes first again.
            Way::AsBefore(_) => Ok(Way::Direct),
            Way::Direct => self.instead_of_direct_way(target, opening.is_public, setback),
            Way::Instead(proxy, direct) => {
                self.experience.note_proxy(false);
                let Setback { failure, why } = setback.through(proxy);
                // The server may only be restarting. Nobody has chosen this proxy, so it must not end a wait for that.
                let waits = failure == Failure::Mismatch && (self.has_reached_server || self.is_job);
                if waits && proxy.login.is_some() {
                    self.refusal = Some((Instant::now(), why.clone()));
                }
                let failure = if waits || failure == Failure::Network { direct.failure } else { failure };
                Err(Setback { failure, why: format!("{}, and {why}", direct.why) })
            }
        }
    }

    fn instead_of_direct_way(&self, target: &Target<'_>, is_public: bool, direct: Setback) -> Result<Way, Setback> {
        // An operator who has set `LICRAFT_PROXY` has exempted this host on purpose.
        let is_exempt = self.proxy.is_some();
        if direct.failure == Failure::Dates || is_exempt || self.experience.expects_direct_way(&target.url, &self.urls)
        {
            return Err(direct);
        }
        if let Some((_, why)) = self.refusal.as_ref().filter(|(at, _)| at.elapsed() < SPARE_LOGIN) {
            return Err(Setback { why: format!("{}, and {why}", direct.why), ..direct });
        }
        match Fallback::find(&target.server.host, &target.url, is_public) {
            Fallback::None => Err(direct),
            Fallback::Unusable(why) => Err(Setback { why: format!("{}; {why}", direct.why), ..direct }),
            Fallback::Proxy(proxy) => Ok(Way::Instead(proxy, direct)),
        }
    }

    /// Notes the way that has led to a connection.
    pub fn note_way(&mut self, target: &Target<'_>, way: &Way) {
        if let Way::AsBefore(proxy) | Way::Instead(proxy, _) = way {
            self.experience.note_proxy(true);
            self.fallback = Some((target.url.clone(), proxy.clone()));
        }
    }

    /// Words the failure of a handshake.
    pub fn explain(&self, error: io::Error, verifier: &Verifier, server: &Address) -> Setback {
        let Some(rustls::Error::InvalidCertificate(problem)) = error.get_ref().and_then(|inner| inner.downcast_ref())
        else {
            return error.into();
        };
        let (failure, why) = match problem {
            ExpiredContext { time, not_after: limit } | NotValidYetContext { time, not_before: limit } => {
                (Failure::Dates, crypto::chain::outside_validity(*time, *limit))
            }
            NotValidForName | NotValidForNameContext { .. } => {
                (Failure::Mismatch, format!("{error}; use the server's current connection string"))
            }
            _ => {
                let why = format!(
                    "its certificate was issued by \"{}\", and not by the CA in the connection string. Log in if this \
                     network has a portal. If it inspects TLS, ask the network team to exempt {}. If the server was \
                     replaced, ask for its connection string",
                    verifier.seen_issuer.get().map_or("", String::as_str),
                    server.host
                );
                // The settings have worked before, so a hotel's portal is more likely, and that passes.
                (if self.has_reached_server { Failure::Network } else { Failure::Mismatch }, why)
            }
        };
        Setback { failure, why }
    }
}

/// An error for which waiting does not help.
pub(super) fn mismatch(why: impl ToString) -> io::Error {
    io::Error::new(ErrorKind::Unsupported, why.to_string())
}
