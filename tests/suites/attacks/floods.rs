//! One client without credentials that opens all connections and causes all the work that it can.

use pki::tls::client_config;
use socket2::{Domain, Socket, Type};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use testkit::demo::{ACCOUNT, Lab, PRIMARY, port};
use tokio::net::TcpSocket;
use tokio_rustls::TlsConnector;

/// More than a port has places.
const MANY: usize = 9_000;
/// The number of parallel handshakes. An active node that handles them all has no thread left for other work.
const HANDSHAKES: usize = 3_000;
/// An active node that cannot reach its own port for this time hands over.
const PROBED: Duration = Duration::from_secs(12);

/// Opens connections that send nothing, from a source that no other client uses.
fn flood(port: &str) -> Vec<Socket> {
    let (to, from): (SocketAddr, SocketAddr) = (port.parse().unwrap(), "127.0.9.99:0".parse().unwrap());
    let connect = |_| {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None).unwrap();
        socket.bind(&from.into()).unwrap();
        socket.connect(&to.into()).unwrap();
        socket
    };
    (0..MANY).map(connect).collect()
}

/// Makes the server sign its certificate again and again, and never accepts it.
async fn shake_hands(port: SocketAddr) {
    let tls = TlsConnector::from(Arc::new(client_config([]).unwrap()));
    loop {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.9.99:0".parse().unwrap()).unwrap();
        if let Ok(stream) = socket.connect(port).await {
            let _ = tls.connect("license-server".try_into().unwrap(), stream).await.map(drop);
        }
    }
}

#[test]
fn a_flood_of_handshakes_changes_no_role() {
    let lab = Lab::start();
    let holder = || lab.json(PRIMARY, &["ha", "status"])["vip"]["holder"].clone();
    let before = holder();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let port: SocketAddr = format!("127.0.0.12:{}", port(1)).parse().unwrap();
    for _ in 0..HANDSHAKES {
        runtime.spawn(shake_hands(port));
    }
    let began = Instant::now();
    while began.elapsed() < PROBED {
        assert_eq!(holder(), before);
    }
    runtime.shutdown_background();
    lab.product("router-after-a-flood");
}

#[test]
#[ignore = "long: 9,000 connections"]
fn a_flood_of_idle_connections_changes_no_role_and_blocks_no_other_client() {
    let lab = Lab::start();
    let holder = || lab.json(PRIMARY, &["ha", "status"])["vip"]["holder"].clone();
    let before = holder();
    let products = flood(&format!("127.0.0.12:{}", port(1)));
    let began = Instant::now();
    lab.product("router-behind-a-flood");
    while began.elapsed() < PROBED {
        assert_eq!(holder(), before);
    }
    drop(products);
    let _central = flood(&format!("127.0.0.20:{}", port(5)));
    lab.run(PRIMARY, &["sync", "now", "--account", ACCOUNT]);
}
