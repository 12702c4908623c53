//! The listener: limits, timeouts, replaced certificates, an orderly end.

use super::client::{Client, http_client, register};
use super::server::{Node, Site};
use net::Limits;
use pki::jws::{Algorithm, SigningKey};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio_rustls::client::TlsStream;

const SOON: Duration = Duration::from_secs(10);

async fn connect(node: &Node) -> TcpStream {
    TcpStream::connect(("127.0.0.1", node.port)).await.unwrap()
}

/// Whether the server closes the connection within a generous time.
async fn closes(stream: &mut (impl AsyncReadExt + Unpin)) -> bool {
    let mut rest = Vec::new();
    tokio::time::timeout(SOON, stream.read_to_end(&mut rest)).await.is_ok()
}

/// A TLS connection for bytes that no correct client would send.
async fn tls(node: &Node) -> TlsStream<TcpStream> {
    let roots = pki::ca::certificates_from_pem(node.ca_pem.as_bytes()).unwrap();
    let config = pki::tls::client_config(roots.iter().map(Vec::as_slice)).unwrap();
    let connector = tokio_rustls::TlsConnector::from(std::sync::Arc::new(config));
    connector.connect("127.0.0.1".try_into().unwrap(), connect(node).await).await.unwrap()
}

async fn healthy(node: &Node) -> reqwest::Result<reqwest::Response> {
    http_client(&node.ca_pem).get(format!("https://127.0.0.1:{}/healthz", node.port)).send().await
}

#[tokio::test]
async fn silent_and_slow_connections_are_closed() {
    let site = Site::new();
    let short = Duration::from_millis(200);
    let node = site.serve_with(Limits { handshake: short, idle: short, ..Limits::default() }).await;
    // No bytes at all, half a TLS record, and a plain request without an end.
    for begin in [&b""[..], &[22, 3, 1, 0], b"GET / HT"] {
        let mut stream = connect(&node).await;
        stream.write_all(begin).await.unwrap();
        assert!(closes(&mut stream).await, "{begin:?}");
    }
    // A header that never ends, inside TLS.
    let mut stream = tls(&node).await;
    stream.write_all(b"POST /SmartTransport HTTP/1.1\r\nhost: x\r\n").await.unwrap();
    assert!(closes(&mut stream).await);
    assert_eq!(healthy(&node).await.unwrap().status(), 200);
    node.stop().await;
}

/// Reads until what has arrived ends with `end`.
async fn read_until(stream: &mut TlsStream<TcpStream>, end: &str) {
    let mut bytes = Vec::new();
    while !bytes.ends_with(end.as_bytes()) {
        bytes.push(tokio::time::timeout(SOON, stream.read_u8()).await.unwrap().unwrap());
    }
}

#[tokio::test]
async fn a_kept_connection_loses_no_byte_between_its_requests() {
    const REQUEST: &str = "GET /healthz HTTP/1.1\r\nhost: x\r\n\r\n";
    let node = Site::new().serve_with(Limits::default()).await;
    let mut stream = tls(&node).await;
    for ahead in 0..=REQUEST.len() {
        for part in [&[REQUEST, &REQUEST[..ahead]].concat(), &REQUEST[ahead..]] {
            stream.write_all(part.as_bytes()).await.unwrap();
            read_until(&mut stream, "alive\n").await;
        }
    }
    stream.write_all(REQUEST.repeat(500).as_bytes()).await.unwrap();
    for _ in 0..500 {
        read_until(&mut stream, "alive\n").await;
    }
    let head = "POST /SmartTransport HTTP/1.1\r\nhost: x\r\nexpect: 100-continue\r\ncontent-length: 1\r\n\r\n";
    for (sent, received) in [(head, "100 Continue"), ("x", "malformed-request"), (REQUEST, "alive\n")] {
        stream.write_all(sent.as_bytes()).await.unwrap();
        read_until(&mut stream, received).await;
    }
    node.stop().await;
    assert!(closes(&mut stream).await);
}

#[tokio::test]
async fn neither_an_unread_body_nor_what_follows_a_close_is_taken_for_a_request() {
    const HEAD: &str = "GET /healthz HTTP/1.1\r\nhost: x\r\n";
    let node = Site::new().serve_with(Limits::default()).await;
    for header in [&format!("content-length: {}", HEAD.len() + 2), "transfer-encoding: chunked", "connection: close"] {
        // hyper yields to other tasks after some pipelined requests.
        for earlier in 0..35 {
            let mut stream = tls(&node).await;
            let requests = format!("{HEAD}\r\n").repeat(earlier) + &format!("{HEAD}{header}\r\n\r\n");
            stream.write_all(requests.as_bytes()).await.unwrap();
            for _ in 0..=earlier {
                read_until(&mut stream, "alive\n").await;
            }
            // The server may have closed already.
            _ = stream.write_all(format!("{HEAD}\r\nGET /last HTTP/1.1\r\nconnection: close\r\n\r\n").as_bytes()).await;
            let mut rest = Vec::new();
            _ = tokio::time::timeout(SOON, stream.read_to_end(&mut rest)).await.unwrap();
            assert!(!String::from_utf8_lossy(&rest).contains("alive"), "{header} after {earlier}");
        }
    }
    node.stop().await;
}

/// Sends `head`, then `piece` repeatedly until the server is finished. Returns the whole answer.
async fn send_without_end(stream: TlsStream<TcpStream>, head: &str, piece: &[u8], pause: Duration) -> String {
    let (mut reader, mut writer) = tokio::io::split(stream);
    let sending = async {
        let mut sent = writer.write_all(head.as_bytes()).await;
        while sent.is_ok() {
            tokio::time::sleep(pause).await;
            sent = writer.write_all(piece).await;
        }
        // The connection no longer accepts data, but the answer can still be read.
        std::future::pending::<()>().await;
    };
    let mut answer = Vec::new();
    let receiving = async {
        // A reset connection also counts as an end.
        let _ = reader.read_to_end(&mut answer).await;
    };
    let ended = async {
        tokio::select! { () = sending => {} () = receiving => {} }
    };
    tokio::time::timeout(4 * SOON, ended).await.expect("a body without an end must be cut off");
    String::from_utf8(answer).unwrap()
}

#[tokio::test]
async fn slow_and_endless_bodies_are_cut_off_while_others_are_served() {
    let site = Site::new();
    let node = site.serve_with(Limits { connections: 4, ..Limits::default() }).await;
    let head = "POST /SmartTransport HTTP/1.1\r\nhost: x\r\n";
    let (sized, chunked) =
        (format!("{head}content-length: 60000\r\n\r\n"), format!("{head}transfer-encoding: chunked\r\n\r\n"));
    let drop_by_drop = Duration::from_millis(50);
    let chunk = format!("1000\r\n{}\r\n", "x".repeat(0x1000));
    let mut attackers = Box::pin(async {
        tokio::join!(
            send_without_end(tls(&node).await, &sized, b"x", drop_by_drop),
            send_without_end(tls(&node).await, &chunked, b"1\r\nx\r\n", drop_by_drop),
            send_without_end(tls(&node).await, &chunked, chunk.as_bytes(), Duration::ZERO),
        )
    });
    let mut served = 0;
    let (slow, slow_chunks, endless) = loop {
        let product = async {
            let client = Client::new(&node);
            let key = SigningKey::generate(Algorithm::EdDsa).unwrap();
            client.request(&key, None, &register(&key, &format!("SN{served}"))).await.status
        };
        tokio::select! {
            answers = attackers.as_mut() => break answers,
            status = product, if served < 5 => {
                assert_eq!(status, 200);
                served += 1;
            }
        }
    };
    assert!(served > 0, "no product was served in the meantime");
    for answer in [slow, slow_chunks] {
        assert!(answer.starts_with("HTTP/1.1 408 ") && answer.contains("body-timeout"), "{answer}");
    }
    drop(attackers);
    assert!(endless.starts_with("HTTP/1.1 413 ") && endless.contains("body-too-large"), "{endless}");
    node.stop().await;
}

/// Idle connections keep no place that others need, even if their timeout is far away.
#[tokio::test]
async fn a_flood_of_idle_connections_blocks_no_product() {
    let site = Site::new();
    let node =
        site.serve_with(Limits { connections: 8, handshake: 6 * SOON, idle: 6 * SOON, ..Limits::default() }).await;
    let mut flood = Vec::new();
    for _ in 0..40 {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
        flood.push(socket.connect(([127, 0, 0, 1], node.port).into()).await.unwrap());
    }
    let key = SigningKey::generate(Algorithm::EdDsa).unwrap();
    let (product, asked) = (Client::from_source(&node, "127.0.0.3".parse().unwrap()), register(&key, "SN1"));
    let answer = tokio::time::timeout(SOON, product.request(&key, None, &asked)).await.expect("a place for a product");
    assert_eq!(answer.status, 200);
    // This host checks its own port, and the result decides whether the node may stay active.
    assert_eq!(tokio::time::timeout(SOON, healthy(&node)).await.expect("a place for this host").unwrap().status(), 200);
    drop(flood);
    node.stop().await;
}

/// Unknown clients with a certificate instead of a token: the limit counts before the certificate is checked.
#[tokio::test]
async fn certificates_of_unknown_clients_are_limited_before_they_are_checked() {
    let site = Site::new();
    let node = site.serve().await;
    let key = SigningKey::generate(Algorithm::EdDsa).unwrap();
    let mut payload = register(&key, "SN1");
    payload.as_object_mut().unwrap().remove("token");
    payload["certificate"] = "MAA=".into();
    let client = Client::new(&node);
    let mut limited = None;
    for _ in 0..1_000 {
        let answer = client.unchecked(&key, None, &payload).await;
        if answer.status == 429 {
            limited = Some(answer);
            break;
        }
        assert_eq!(answer.code(), "instance-unknown", "{answer:?}");
    }
    let limited = limited.expect("a flood is not limited");
    assert!(limited.headers.contains_key("retry-after") && !limited.detail().contains("the last one"), "{limited:?}");
    let other = Client::from_source(&node, "127.0.0.2".parse().unwrap());
    assert_eq!(other.unchecked(&key, None, &payload).await.code(), "instance-unknown");
    node.stop().await;
}

#[tokio::test]
async fn a_replaced_certificate_is_used_for_new_connections() {
    let site = Site::new();
    let node = site.serve().await;
    let kept = Client::new(&node);
    assert_eq!(kept.send(http::Method::GET, "/healthz", Vec::new()).await.status, 200);
    node.tls.renew(&site.identity("vip.example"), &[b"http/1.1"]).unwrap();
    // The open connection continues. A new one receives the certificate for the other name.
    assert_eq!(kept.send(http::Method::GET, "/healthz", Vec::new()).await.status, 200);
    healthy(&node).await.unwrap_err();
    node.tls.renew(&site.identity("127.0.0.1"), &[b"http/1.1"]).unwrap();
    assert_eq!(healthy(&node).await.unwrap().status(), 200);
    node.stop().await;
}

#[tokio::test]
async fn http_2_is_spoken_where_it_is_offered() {
    let site = Site::new();
    let node = site.serve().await;
    node.tls.renew(&site.identity("127.0.0.1"), &[b"h2", b"http/1.1"]).unwrap();
    let roots = pki::ca::certificates_from_pem(node.ca_pem.as_bytes()).unwrap();
    let mut config = pki::tls::client_config(roots.iter().map(Vec::as_slice)).unwrap();
    config.alpn_protocols = vec![b"h2".to_vec()];
    let client = reqwest::Client::builder().tls_backend_preconfigured(config).no_proxy().build().unwrap();
    let answer = client.get(format!("https://127.0.0.1:{}/healthz", node.port)).send().await.unwrap();
    assert_eq!((answer.version(), answer.status().as_u16()), (http::Version::HTTP_2, 200));
    node.stop().await;
}

#[tokio::test]
async fn a_shutdown_does_not_wait_for_idle_or_stuck_connections_longer_than_allowed() {
    let site = Site::new();
    let limits = Limits { drain: Duration::from_millis(200), handshake: Duration::from_secs(60), ..Limits::default() };
    let node = site.serve_with(limits).await;
    let client = Client::new(&node);
    assert_eq!(client.send(http::Method::GET, "/healthz", Vec::new()).await.status, 200);
    let mut stuck = connect(&node).await;
    stuck.write_all(&[22]).await.unwrap();
    let port = node.port;
    node.stop().await;
    assert!(closes(&mut stuck).await);
    TcpStream::connect(("127.0.0.1", port)).await.unwrap_err();
}

/// The groups of each client are in its order of preference.
#[tokio::test]
async fn each_client_gets_its_first_key_exchange_group_without_a_second_hello() {
    use rustls::crypto::aws_lc_rs::kx_group::{SECP256R1, SECP384R1, X25519, X25519MLKEM768};
    let site = Site::new();
    let node = site.serve().await;
    let mut roots = rustls::RootCertStore::empty();
    for root in pki::ca::certificates_from_pem(node.ca_pem.as_bytes()).unwrap() {
        roots.add(root.into()).unwrap();
    }
    for (client, kx_groups) in [
        ("a released agent", vec![X25519, SECP256R1, SECP384R1, X25519MLKEM768]),
        ("OpenSSL 3.0 or Java", vec![X25519, SECP256R1, SECP384R1]),
        ("FIPS mode", vec![SECP256R1, SECP384R1]),
        ("only P-384", vec![SECP384R1]),
        ("a browser", vec![X25519MLKEM768, X25519, SECP256R1, SECP384R1]),
    ] {
        let first = kx_groups[0].name();
        let provider = rustls::crypto::CryptoProvider { kx_groups, ..rustls::crypto::aws_lc_rs::default_provider() };
        let config = rustls::ClientConfig::builder_with_provider(provider.into()).with_safe_default_protocol_versions();
        let config = config.unwrap().with_root_certificates(roots.clone()).with_no_client_auth();
        let connector = tokio_rustls::TlsConnector::from(std::sync::Arc::new(config));
        let stream = connector.connect("127.0.0.1".try_into().unwrap(), connect(&node).await).await.unwrap();
        let (_, tls) = stream.get_ref();
        assert_eq!(tls.negotiated_key_exchange_group().unwrap().name(), first, "{client}");
        assert_eq!(tls.handshake_kind(), Some(rustls::HandshakeKind::Full), "{client}");
    }
    node.stop().await;
}

#[test]
fn a_tls_hello_fits_into_the_smallest_packet() {
    let config = pki::tls::probe_client().unwrap();
    let mut client = rustls::ClientConnection::new(config.into(), "licenses.example".try_into().unwrap()).unwrap();
    let size = client.write_tls(&mut Vec::new()).unwrap();
    assert!((1..1_200).contains(&size), "{size} bytes");
}
