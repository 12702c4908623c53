//! The HTTPS ports of a data node. They are open on its own address while it runs, and on the virtual
//! address while it holds it. Without a virtual IP, a wildcard opens them on all addresses.

use super::capacity::product_connections;
use super::site::Site;
use axum::{Extension, Router};
use config::{Config, Network};
use ha::probing::ingress::Ingress;
use net::{Limits, Port, serve_plain, serve_tls};
use pki::PkiError;
use pki::tls::{Identity as TlsIdentity, ServerTls};
use socket2::{Domain, Protocol, Socket, Type};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use store::StoreHandle;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use vip::Stage;

/// HTTP/1.1 and HTTP/2, as browsers support them.
const ALPN: &[&[u8]] = &[b"h2", b"http/1.1"];
/// How many connections may wait to be accepted, for the case that many products come back at the same time.
const BACKLOG: i32 = 4096;

/// The limits of the port for revocation lists. A client fetches a list once a day, and a list may have some megabytes.
const LISTS: Limits = Limits {
    connections: 256,
    handshake: Duration::from_secs(10),
    idle: Duration::from_secs(10),
    drain: Duration::from_secs(1),
};

/// The services and their ports.
pub struct Ports {
    pub product: u16,
    pub gui: u16,
    /// The port for revocation lists over plain HTTP.
    pub crl: Option<u16>,
    pub crl_router: Router,
    pub product_router: Router,
    pub(super) site: Site,
    pub product_tls: ServerTls,
    pub gui_tls: ServerTls,
    pub(super) config: Arc<Config>,
    pub(super) ingress: Arc<Ingress>,
    pub(super) store: StoreHandle,
}

impl Ports {
    /// # Errors
    /// When the certificate cannot be used.
    pub fn tls(identity: &TlsIdentity) -> Result<ServerTls, PkiError> {
        ServerTls::new(identity, ALPN)
    }

    /// # Errors
    /// When a certificate cannot be used. Then the old one stays.
    pub fn renew(&self, products: &TlsIdentity, pages: &TlsIdentity) -> Result<(), PkiError> {
        self.renew_products(products)?;
        self.renew_browsers(None, pages)
    }

    /// Gives browsers the imported certificate, or `fallback` if they do not support its key.
    pub(super) fn renew_browsers(
        &self,
        imported: Option<&TlsIdentity>,
        fallback: &TlsIdentity,
    ) -> Result<(), PkiError> {
        match imported {
            Some(imported) => self.gui_tls.renew_with_fallback(imported, fallback, ALPN),
            None => self.gui_tls.renew(fallback, ALPN),
        }
    }

    pub(super) fn renew_products(&self, products: &TlsIdentity) -> Result<(), PkiError> {
        self.product_tls.renew(products, ALPN)
    }

    /// Opens the wildcard ports on all other addresses of both families. A passthrough load balancer keeps its own
    /// address as the destination.
    pub(super) fn open_wildcards(&self, until: &CancellationToken) {
        for &port in self.config.wildcard_ports() {
            let dual_stack = listen(&self.config, (Ipv6Addr::UNSPECIFIED, port).into());
            match dual_stack.or_else(|_| listen(&self.config, (Ipv4Addr::UNSPECIFIED, port).into())) {
                Ok(listener) => self.serve(port, listener, until.clone()),
                Err(error) => tracing::warn!(%error, "port {port} is open only on this node's own address"),
            }
        }
    }

    fn serve(&self, port: u16, listener: TcpListener, until: CancellationToken) {
        let ingress = self.ingress.clone();
        let address = listener.local_addr().map_or(self.config.address, |address| address.ip());
        let listener = behind(self.config.proxy_from(), listener)
            .on_unlisted_proxy(move |source| ingress.note_unlisted_proxy(source));
        if port == self.product {
            let router = super::landing::with_redirect(self.product_router.clone(), self.gui, self.store.clone());
            let router = router.layer(Extension(product::Listener::from(address)));
            let store = self.store.clone();
            let listener = listener.with_connection_limit(move || product_connections(store.state().instance_count()));
            tokio::spawn(serve_tls(listener, self.product_tls.clone(), router, Limits::default(), until));
        } else if port == self.gui {
            self.site.serve(listener, self.gui_tls.clone(), until);
        } else {
            tokio::spawn(serve_plain(listener, self.crl_router.clone(), LISTS, until));
        }
    }
}

impl Stage for Ports {
    fn open(&self, addresses: &[IpAddr], until: CancellationToken) -> io::Result<()> {
        // All ports open, or none.
        let mut listeners = Vec::new();
        for port in [self.product, self.gui].into_iter().chain(self.crl) {
            for address in addresses {
                listeners.push((port, listen(&self.config, SocketAddr::new(*address, port))?));
            }
        }
        for (port, listener) in listeners {
            self.serve(port, listener, until.clone());
        }
        Ok(())
    }
}

/// A port on which these sources may use the PROXY protocol.
pub(super) fn behind(proxies: &[Network], listener: TcpListener) -> Port {
    let proxies = proxies.to_vec();
    Port::behind(listener, move |source| proxies.iter().any(|network| network.contains(source)))
}

/// The address on which a port is always open. The virtual IP and wildcards have listeners of their own.
pub(super) fn own_address(listen: IpAddr, address: IpAddr) -> IpAddr {
    if listen.is_unspecified() { address } else { listen }
}

pub(super) fn listen(config: &Config, address: SocketAddr) -> io::Result<TcpListener> {
    let with_address = |e: io::Error| io::Error::new(e.kind(), format!("listening on {address}: {e}"));
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP)).map_err(with_address)?;
    // So a new holder can listen while old connections still exist.
    socket.set_reuse_address(true)?;
    if config.wildcard_ports().contains(&address.port()) {
        // So the wildcard can open and close beside the specific addresses.
        socket.set_reuse_port(true)?;
    }
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&address.into()).map_err(with_address)?;
    socket.listen(BACKLOG).map_err(with_address)?;
    TcpListener::from_std(socket.into())
}
