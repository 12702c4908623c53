//! Opens a TLS connection by one way, in steps that do not wait for a silent host.

use crate::authority::{Verifier, provider};
use crate::fallback;
use crate::https::Connection;
use crate::patience::SILENCE;
use crate::proxy::{confirm_tunnel, request_tunnel};
use crate::socket::{Dial, Socket, resolve};
use crate::transport::{Address, Setback, Transport, mismatch};
use agent::Request;
use rustix::event::PollFd;
use rustls::{ClientConfig, ClientConnection, StreamOwned};
use std::io::{self, BufReader, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

/// The timeout for the response to CONNECT, before which the proxy looks up the server and connects to it.
const TUNNEL_SILENCE: Duration = Duration::from_secs(4);
/// How often to look for the result of a name lookup in another thread.
const LOOK_FOR_NAME: Duration = Duration::from_millis(1);

/// One URL, and the request for it.
pub(super) struct Target<'a> {
    pub url: String,
    pub server: Address,
    pub request: &'a Request,
    pub deadline: Instant,
}

impl Target<'_> {
    /// Where only the company's proxy can look up public names, the name server may not answer at all.
    fn time_for_proxy(&self) -> Duration {
        Duration::from_millis(self.request.timeout_ms) * 2 / 5
    }
}

pub(super) enum Way {
    Direct,
    /// Through the proxy in the settings.
    Configured(Address),
    /// Through the company's proxy, which has led there before.
    AsBefore(Address),
    /// Through the company's proxy, after this failure of the direct way.
    Instead(Address, Setback),
}

impl Way {
    const fn proxy(&self) -> Option<&Address> {
        match self {
            Self::Direct => None,
            Self::Configured(proxy) | Self::AsBefore(proxy) | Self::Instead(proxy, _) => Some(proxy),
        }
    }
}

pub(super) struct Opening {
    pub way: Way,
    /// Whether the server is on the internet. Known for the direct way, once its name has been looked up.
    pub is_public: bool,
    step: Step,
    /// When the step began, and when it fails.
    begun: Instant,
    ends: Instant,
}

enum Step {
    Start,
    Lookup(Receiver<io::Result<Vec<SocketAddr>>>),
    Dial(Dial),
    Tunnel(Socket),
    Handshake(Socket, Box<ClientConnection>, Arc<Verifier>),
}

impl Opening {
    pub fn new(way: Way) -> Self {
        let now = Instant::now();
        Self { way, is_public: false, step: Step::Start, begun: now, ends: now }
    }

    /// What [`Self::advance`] waits for, and when it must be called at the latest.
    pub fn interests(&self) -> (Vec<PollFd<'_>>, Instant) {
        match &self.step {
            Step::Start => (Vec::new(), self.begun),
            Step::Lookup(_) => (Vec::new(), Instant::now() + LOOK_FOR_NAME),
            Step::Dial(dial) => (dial.interests(), self.ends.min(dial.due)),
            Step::Tunnel(socket) | Step::Handshake(socket, ..) => (vec![socket.interest()], self.ends),
        }
    }

    /// Takes the next step if the other side has responded. It blocks only for the rest of a message that has begun to
    /// arrive, and for a name lookup without a thread.
    pub fn advance(
        &mut self,
        transport: &mut Transport,
        target: &mut Target<'_>,
    ) -> Result<Option<Connection>, Setback> {
        let is_late = Instant::now() >= self.ends;
        self.step = match std::mem::replace(&mut self.step, Step::Start) {
            Step::Start => self.look_up(transport, target)?,
            Step::Lookup(result) => match result.try_recv() {
                Ok(addresses) => self.dial(addresses, transport, target)?,
                Err(_) if is_late => self.dial(Err(io::Error::other("no name server answers")), transport, target)?,
                Err(_) => Step::Lookup(result),
            },
            Step::Dial(mut dial) => match dial.advance(target.deadline) {
                Ok(Some(socket)) => self.connected(socket, transport, target)?,
                Ok(None) if !is_late => Step::Dial(dial),
                failed => {
                    return Err(self.unreached(failed.err().unwrap_or(ErrorKind::TimedOut.into()), transport, target));
                }
            },
            Step::Tunnel(mut socket) if socket.is_readable()? => {
                self.way.proxy().map_or(Ok(()), |proxy| confirm_tunnel(&mut socket, proxy, &target.server))?;
                socket.round_trip += self.begun.elapsed();
                self.greet(socket, transport, target)?
            }
            Step::Handshake(mut socket, mut tls, verifier) if socket.is_readable()? => {
                tls.complete_io(&mut socket).map_err(|error| transport.explain(error, &verifier, &target.server))?;
                // Each of the two steps takes at least one round trip. The faster one counts, so that a lost packet does
                // not delay the next failover.
                socket.round_trip = socket.round_trip.min(self.begun.elapsed());
                // The server holds a waiter's renewal for a second, and the round trip comes on top.
                socket.silence = SILENCE + socket.round_trip.min(SILENCE);
                let stream = BufReader::new(StreamOwned::new(*tls, socket));
                return Ok(Some(Connection { stream, proxy: self.way.proxy().cloned() }));
            }
            Step::Tunnel(_) | Step::Handshake(..) if is_late => return Err(io::Error::from(ErrorKind::TimedOut).into()),
            waiting => waiting,
        };
        Ok(None)
    }

    fn allow(&mut self, time: Duration, target: &Target<'_>) {
        self.begun = Instant::now();
        self.ends = target.deadline.min(self.begun + time);
    }

    fn look_up(&mut self, transport: &mut Transport, target: &mut Target<'_>) -> Result<Step, Setback> {
        let proxy = self.way.proxy();
        self.ends = if proxy.is_some() { target.deadline } else { target.deadline - target.time_for_proxy() };
        let result = resolve(&proxy.unwrap_or(&target.server).host_and_port, transport.may_start_threads)?;
        match result.try_recv() {
            Ok(addresses) => self.dial(addresses, transport, target),
            Err(_) => Ok(Step::Lookup(result)),
        }
    }

    fn dial(
        &mut self,
        addresses: io::Result<Vec<SocketAddr>>,
        transport: &mut Transport,
        target: &mut Target<'_>,
    ) -> Result<Step, Setback> {
        if self.way.proxy().is_some() {
            self.allow(SILENCE, target);
            return Ok(Step::Dial(Dial::new(addresses?, None)));
        }
        self.is_public = fallback::is_public(&target.server.host, addresses.as_deref().unwrap_or_default());
        let addresses = addresses.map_err(|error| {
            // Without a thread, the lookup cannot be cut short.
            target.deadline = target.deadline.max(Instant::now() + target.time_for_proxy());
            self.unreached(error, transport, target)
        })?;
        let experience = &transport.experience;
        self.allow(if self.is_public { experience.before_proxy(&target.url) } else { SILENCE }, target);
        Ok(Step::Dial(Dial::new(addresses, Some(experience.reconnect_every(&target.url)))))
    }

    fn unreached(&self, error: io::Error, transport: &mut Transport, target: &Target<'_>) -> Setback {
        if self.way.proxy().is_none() {
            transport.experience.note_silence(&target.url);
        }
        error.into()
    }

    fn connected(
        &mut self,
        mut socket: Socket,
        transport: &mut Transport,
        target: &Target<'_>,
    ) -> Result<Step, Setback> {
        let Some(proxy) = self.way.proxy() else {
            transport.experience.note_connection(&target.url, socket.round_trip);
            return self.greet(socket, transport, target);
        };
        request_tunnel(&mut socket, proxy, &target.server)?;
        self.allow(TUNNEL_SILENCE, target);
        Ok(Step::Tunnel(socket))
    }

    /// Sends the first message of TLS.
    fn greet(&mut self, mut socket: Socket, transport: &Transport, target: &Target<'_>) -> Result<Step, Setback> {
        let verifier = Arc::new(transport.verifier_for(target.request)?);
        // A new configuration resumes no session, so each connection is checked at its own time.
        let config = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(mismatch)?
            .dangerous()
            .with_custom_certificate_verifier(verifier.clone())
            .with_no_client_auth();
        let name = target.server.host.clone().try_into().map_err(mismatch)?;
        let mut tls = ClientConnection::new(config.into(), name).map_err(mismatch)?;
        self.allow(SILENCE, target);
        while tls.wants_write() {
            tls.write_tls(&mut socket)?;
        }
        Ok(Step::Handshake(socket, Box::new(tls), verifier))
    }
}
