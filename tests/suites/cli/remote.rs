//! Remote administration: mutual TLS, roles, and calls that are passed on to the active node.

use super::fake::{Node, authority_of, now};
use super::{licraft, stderr, stdout};
use calls::{Peer, Route};
use grpc::{channel, serve, tls};
use license::{Command, Member, Millis, Outcome};
use pki::ca::{Authority, Leaf, Purpose, certificates_pem, csr};
use pki::jws::{Algorithm, SigningKey};
use pki::{random, tls as pki_tls};
use proto::admin::FollowEventsRequest;
use proto::admin::events_client::EventsClient;
use raft::Ledger;
use rustls_pki_types::ServerName;
use std::net::SocketAddr;
use std::sync::Arc;

struct Site {
    node_tls: pki_tls::NodeTls,
}

impl Site {
    /// The cluster of `node`.
    fn of(node: &Node) -> Self {
        let ca = authority_of(&node.authority);
        let uris = [pki_tls::NODE_URI, pki_tls::CLUSTER_URI].map(|prefix| format!("{prefix}1"));
        let identity = issue(&ca, "primary-node", Purpose::Node, uris.into());
        let member = Member {
            node_id: 1,
            name: "primary-node".into(),
            public_address: "127.0.0.1".into(),
            cluster_address: "127.0.0.1:7441".into(),
            witness: false,
            key_hash: [1; 32],
            joined: now(),
            retired: None,
        };
        let known = node.runtime.block_on(node.ledger.propose(0, "test", Command::PutMember { member }));
        assert_eq!(known.unwrap(), Outcome::Done);
        Self { node_tls: pki_tls::NodeTls::new(ca.cert_der(), &identity).unwrap() }
    }

    /// Opens the TLS port of `node`. It accepts admin identities and, by the names in their certificates, members.
    fn open(&self, node: &Node, route: Route) -> SocketAddr {
        let config = self.node_tls.server();
        let (listener, address) = node.runtime.block_on(async {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap();
            (listener, address)
        });
        let _inside = node.runtime.enter();
        let ledger = node.ledger.clone();
        let identify = move |der: &[u8]| match Peer::remote(der) {
            Some(peer) => peer.is_known(&ledger.state()).then_some(peer),
            None => members(&common_name(der)),
        };
        let incoming = tls(listener, Arc::new(move || config.clone()), Arc::new(identify), None);
        node.runtime.spawn(serve(calls::Service::new(node.parts(route)), incoming, std::future::pending()));
        address
    }
}

fn issue(ca: &Authority, name: &str, purpose: Purpose, uris: Vec<String>) -> pki_tls::Identity {
    let key = SigningKey::generate(Algorithm::Es256).unwrap();
    let leaf = Leaf {
        common_name: name.into(),
        purpose,
        hosts: vec!["127.0.0.1".into()],
        uris,
        crl: None,
        serial: random::bytes(),
        not_before: Millis(now().0 - Millis::HOUR),
        not_after: now().plus(Millis::DAY),
    };
    let cert = ca.issue_leaf(&csr(&key, name).unwrap(), &leaf).unwrap();
    pki_tls::Identity { chain: vec![cert], key_pkcs8: key.to_pkcs8_der().unwrap() }
}

fn common_name(der: &[u8]) -> String {
    let (_, cert) = x509_parser::parse_x509_certificate(der).unwrap();
    cert.subject().iter_common_name().next().unwrap().as_str().unwrap().to_owned()
}

/// Runs a command as on another machine, with the identity files of `name` in the folder of `node`.
fn from_elsewhere(node: &Node, address: SocketAddr, name: &str, args: &[&str]) -> snapbox::cmd::OutputAssert {
    let (identity, ca) = (node.dir.path().join(format!("{name}.pem")), node.dir.path().join("ca.pem"));
    let endpoint = format!("https://{address}");
    licraft()
        .args(["--endpoint", &endpoint, "--identity"])
        .arg(identity)
        .arg("--cluster-ca")
        .arg(ca)
        .args(args)
        .assert()
}

/// Creates the identity `name`, with its files in the folder of `node`.
fn create(node: &Node, name: &str, more: &[&str]) -> snapbox::cmd::OutputAssert {
    let (identity, ca) = (node.dir.path().join(format!("{name}.pem")), node.dir.path().join("ca.pem"));
    let files = ["--out", identity.to_str().unwrap(), "--ca-out", ca.to_str().unwrap()];
    node.run(&[&["admin-identity", "create", name][..], &files, more].concat())
}

#[test]
fn remote_administrators_do_what_their_role_allows() {
    use std::os::unix::fs::PermissionsExt;
    let node = Node::with_account();
    let address = Site::of(&node).open(&node, Route::Here);
    let made = stdout(&create(&node, "ops", &["--role", "system-operator"]).success());
    assert!(made.starts_with("Admin identity ops has the role system-operator. Certificate and key: "), "{made}");
    create(&node, "viewer", &["--days", "3"]).success();
    let mode = std::fs::metadata(node.dir.path().join("ops.pem")).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
    let run = |name: &str, args: &[&str]| from_elsewhere(&node, address, name, args);
    assert!(stdout(&run("viewer", &["account", "list"]).success()).contains("TEST"));
    assert!(stdout(&run("viewer", &["check"]).success()).starts_with("LICRAFT OK - "), "this is enough for monitoring");
    let denied = run("viewer", &["token", "create"]).code(1);
    let expected = "Error: admin viewer does not have permission to do this\nWhy: it needs the role \
                    system-administrator or system-operator, and the caller has read-only\n";
    assert!(stderr(&denied).starts_with(expected), "{}", stderr(&denied));
    run("viewer", &["token", "list", "--reveal"]).code(1);
    run("ops", &["token", "create"]).success();
    run("ops", &["ha", "stop"]).code(1);
    run("ops", &["admin-identity", "create", "eve", "--out", node.dir.path().join("eve.pem").to_str().unwrap()])
        .code(1);
    let tokens = stdout(&node.run(&["token", "list", "-o", "json"]).success());
    assert!(tokens.contains("\"createdBy\": \"admin ops\""), "{tokens}");

    let list = stdout(&node.run(&["admin-identity", "list", "-o", "plain"]).success());
    assert!(list.contains("ops\tsystem-operator\tno\t") && list.contains("viewer\tread-only\tno\t"), "{list}");
    let audit = stdout(&node.run(&["audit", "export"]).success());
    assert!(audit.contains("admin-identity-create") && audit.contains("ops, system-operator"), "{audit}");
}

#[test]
fn a_revoked_identity_ends_at_once_also_on_an_open_connection() {
    let node = Node::with_account();
    let address = Site::of(&node).open(&node, Route::Here);
    create(&node, "ops", &[]).success();
    // It follows events on one connection. After the identity is revoked, this connection must accept no more calls.
    let (identity, key) = identity_file(&node, "ops");
    let identity = pki_tls::Identity { chain: identity, key_pkcs8: key };
    let tls = pki_tls::admin_client(vec![authority_of(&node.authority).cert_der().to_vec()], &identity).unwrap();
    let open = {
        let _inside = node.runtime.enter();
        channel(address.to_string(), ServerName::try_from("127.0.0.1").unwrap(), Arc::new(tls))
    };
    let ask = || {
        let mut accounts = proto::admin::accounts_client::AccountsClient::new(open.clone());
        node.runtime.block_on(accounts.list(proto::admin::ListAccountsRequest::default()))
    };
    ask().unwrap();
    let follow = FollowEventsRequest::default();
    let mut events = node.runtime.block_on(EventsClient::new(open.clone()).follow(follow)).unwrap().into_inner();
    let revoked = node.run(&["admin-identity", "revoke", "ops", "--yes"]).success();
    assert_eq!(stdout(&revoked), "Admin identity ops was revoked.\n");
    let refused = ask().unwrap_err();
    assert!(refused.message().contains("the admin identity \"ops\" is not valid"), "{refused}");
    let ended = node.runtime.block_on(async {
        loop {
            if let Err(error) = events.message().await.transpose().expect("the error must have a reason") {
                return error;
            }
        }
    });
    assert!(ended.message().contains("is not valid"), "{ended}");
    let closed = stderr(&from_elsewhere(&node, address, "ops", &["account", "list"]).code(1));
    assert!(closed.contains("the identity may have been revoked or have expired"), "{closed}");

    // A new identity with the same name has another key, and the old files stay useless.
    let (old, new) = (node.dir.path().join("ops.pem"), node.dir.path().join("old.pem"));
    assert!(stderr(&create(&node, "ops", &[]).code(1)).contains("exists"));
    std::fs::rename(&old, &new).unwrap();
    create(&node, "ops", &[]).success();
    from_elsewhere(&node, address, "ops", &["account", "list"]).success();
    from_elsewhere(&node, address, "old", &["account", "list"]).failure();
    assert!(stderr(&node.run(&["admin-identity", "revoke", "eve", "--yes"]).code(1)).contains("no admin identity"));
}

#[test]
fn only_certificates_of_the_cluster_for_known_identities_are_accepted() {
    let node = Node::with_account();
    let address = Site::of(&node).open(&node, Route::Here);
    create(&node, "ops", &[]).success();
    for (name, ca, uri) in [
        // From another CA, for an unknown name, and without a name.
        ("foreign", Authority::self_signed("cluster", 30, now()).unwrap(), "licraft:admin:ops"),
        ("stranger", authority_of(&node.authority), "licraft:admin:eve"),
        ("nobody", authority_of(&node.authority), "licraft:instance:1"),
        // The cluster has issued this certificate for the right name, but the record has another key.
        ("impostor", authority_of(&node.authority), "licraft:admin:ops"),
    ] {
        let identity = issue(&ca, name, Purpose::Client, vec![uri.into()]);
        let key = base64::Engine::encode(&base64::engine::general_purpose::STANDARD, &*identity.key_pkcs8);
        let pem = certificates_pem(identity.chain.iter().map(Vec::as_slice));
        let pem = format!("{pem}-----BEGIN PRIVATE KEY-----\n{key}\n-----END PRIVATE KEY-----\n");
        std::fs::write(node.dir.path().join(format!("{name}.pem")), pem).unwrap();
        from_elsewhere(&node, address, name, &["account", "list"]).failure();
    }
    from_elsewhere(&node, address, "ops", &["account", "list"]).success();
    // An expired record is not valid, even if the certificate is.
    let expires = Millis(now().0 + 200);
    let command = Command::CreateAdminIdentity {
        name: "short".into(),
        role: license::Role::ReadOnly,
        key_hash: [1; 32],
        expires,
    };
    node.runtime.block_on(node.ledger.propose(0, "test", command)).unwrap();
    while now() <= expires {
        std::thread::yield_now();
    }
    let list = stdout(&node.run(&["admin-identity", "list", "-o", "plain"]).success());
    assert!(list.contains("short\tread-only\tyes\t"), "{list}");
}

/// The chain and the key from an identity file.
fn identity_file(node: &Node, name: &str) -> (Vec<Vec<u8>>, zeroize::Zeroizing<Vec<u8>>) {
    use rustls_pki_types::pem::PemObject;
    let pem = std::fs::read(node.dir.path().join(format!("{name}.pem"))).unwrap();
    let key = rustls_pki_types::PrivatePkcs8KeyDer::from_pem_slice(&pem).unwrap();
    (pki::ca::certificates_from_pem(&pem).unwrap(), key.secret_pkcs8_der().to_vec().into())
}

fn members(name: &str) -> Option<Peer> {
    (name == "primary-node").then(|| Peer::Node { node: 1, name: name.into(), witness: false, keys: vec![[1; 32]] })
}

#[test]
fn any_node_passes_calls_on_to_the_active_one() {
    let active = Node::with_account();
    let site = Site::of(&active);
    let address = site.open(&active, Route::Here);
    let name = ServerName::try_from("127.0.0.1").unwrap();
    let standby = {
        let _inside = active.runtime.enter();
        Node::routing(Route::To(channel(address.to_string(), name, site.node_tls.client())))
    };
    assert!(stdout(&standby.run(&["account", "list"]).success()).contains("TEST"));
    standby.run(&["token", "create", "--description", "by way of the standby"]).success();
    let tokens = stdout(&active.run(&["token", "list", "-o", "json"]).success());
    assert!(tokens.contains("by way of the standby"), "{tokens}");
    assert!(tokens.contains(" via primary-node\""), "the actor must name the node that passed it on: {tokens}");
    let events = stdout(&standby.run(&["event", "list"]).success());
    assert_eq!(events, stdout(&active.run(&["event", "list"]).success()));
}

#[test]
fn a_reader_is_denied_before_a_large_request_is_decoded() {
    let node = Node::with_account();
    let address = Site::of(&node).open(&node, Route::Here);
    let methods = "Groups/Set Groups/SetExternal Groups/Add Groups/Remove Rules/Diff Rules/Apply Instances/Answer \
                   Sync/ImportResponse Conversions/Add Conversions/Start Settings/SetSeveral Notices/Set Users/Create \
                   Users/SetRole";
    for (role, code) in [("read-only", tonic::Code::PermissionDenied), ("system-administrator", tonic::Code::Internal)]
    {
        create(&node, role, &["--role", role]).success();
        let (chain, key_pkcs8) = identity_file(&node, role);
        let identity = pki_tls::Identity { chain, key_pkcs8 };
        let tls = pki_tls::admin_client(vec![authority_of(&node.authority).cert_der().to_vec()], &identity).unwrap();
        node.runtime.block_on(async {
            let name = ServerName::try_from("127.0.0.1").unwrap();
            let mut grpc = tonic::client::Grpc::new(channel(address.to_string(), name, Arc::new(tls)));
            for method in methods.split(' ') {
                // Decoding this message shows that its first field is neither a text nor a message.
                let request = tonic::Request::new(vec![0xff_u8]);
                let path = format!("/licraft.admin.{method}").parse().unwrap();
                grpc.ready().await.unwrap();
                let response = grpc.unary(request, path, tonic_prost::ProstCodec::<Vec<u8>, ()>::default()).await;
                assert_eq!(response.unwrap_err().code(), code, "{role} {method}");
            }
        });
    }
}

#[test]
fn a_call_is_passed_on_only_once() {
    let node = Node::with_account();
    let site = Site::of(&node);
    let nowhere = {
        let _inside = node.runtime.enter();
        channel("127.0.0.1:1".into(), ServerName::try_from("127.0.0.1").unwrap(), site.node_tls.client())
    };
    // Each of two nodes believes that the other one is active.
    let address = site.open(&node, Route::To(nowhere));
    let other = {
        let _inside = node.runtime.enter();
        let name = ServerName::try_from("127.0.0.1").unwrap();
        Node::routing(Route::To(channel(address.to_string(), name, site.node_tls.client())))
    };
    let run = other.run(&["account", "list"]).code(3);
    assert!(stderr(&run).contains("Error: the active node is just changing"), "{}", stderr(&run));
}

#[test]
fn a_node_that_is_not_known_here_yet_may_only_request_the_checks() {
    let node = Node::with_account();
    let site = Site::of(&node);
    node.runtime.block_on(async {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let config = site.node_tls.server();
        let identify = |_: &[u8]| Some(Peer::Founder { node: 1 });
        let incoming = tls(listener, Arc::new(move || config.clone()), Arc::new(identify), None);
        tokio::spawn(serve(calls::Service::new(node.parts(Route::Here)), incoming, std::future::pending()));
        let name = ServerName::try_from("127.0.0.1").unwrap();
        let mut grpc = tonic::client::Grpc::new(channel(address, name, site.node_tls.client()));
        for method in ["Cluster/Preflight", "Cluster/Status", "Cluster/Initialize", "Tokens/Preflight"] {
            let path = format!("/licraft.admin.{method}").parse().unwrap();
            grpc.ready().await.unwrap();
            let response =
                grpc.unary(tonic::Request::new(()), path, tonic_prost::ProstCodec::<(), ()>::default()).await;
            let is_denied = response.is_err_and(|error| error.message().contains("has received no data yet"));
            assert_eq!(is_denied, method != "Cluster/Preflight", "{method}");
        }
    });
}

/// Uses the same protocols as load balancers and `grpcurl`.
#[test]
fn programs_can_ask_whether_a_node_serves_and_which_calls_it_has() {
    use tonic_health::pb::health_check_response::ServingStatus;
    use tonic_health::pb::{HealthCheckRequest, health_client::HealthClient};
    use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
    use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
    use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;
    let node = Node::with_account();
    node.runtime.block_on(async {
        let socket = grpc::socket_channel(node.socket());
        let health = HealthClient::new(socket.clone()).check(HealthCheckRequest::default()).await.unwrap();
        assert_eq!(health.into_inner().status(), ServingStatus::Serving);
        let asked = tonic_reflection::pb::v1::ServerReflectionRequest {
            message_request: Some(MessageRequest::ListServices(String::new())),
            ..Default::default()
        };
        let answers = ServerReflectionClient::new(socket).server_reflection_info(tokio_stream::once(asked)).await;
        let answer = answers.unwrap().into_inner().message().await.unwrap().unwrap().message_response;
        let Some(MessageResponse::ListServicesResponse(services)) = answer else { panic!("{answer:?}") };
        let names: Vec<&str> = services.service.iter().map(|service| service.name.as_str()).collect();
        assert!(names.contains(&"licraft.admin.Accounts") && names.contains(&"licraft.admin.Cluster"), "{names:?}");
    });
}

/// Sends an empty request to every call. A new one that answers it without a check of its caller fails here.
#[test]
fn read_only_is_refused_by_every_call_that_does_not_only_read() {
    let node = Node::with_account();
    let address = Site::of(&node).open(&node, Route::Here);
    create(&node, "viewer", &[]).success();
    let (chain, key_pkcs8) = identity_file(&node, "viewer");
    let authority = vec![authority_of(&node.authority).cert_der().to_vec()];
    let tls = Arc::new(pki_tls::admin_client(authority, &pki_tls::Identity { chain, key_pkcs8 }).unwrap());
    let (before, mut allowed) = (node.ledger.state(), Vec::new());
    node.runtime.block_on(async {
        let mut grpc = tonic::client::Grpc::new(channel(address.to_string(), "127.0.0.1".try_into().unwrap(), tls));
        let services = proto::POOL.services().filter(|service| service.package_name() == "licraft.admin");
        for method in services.flat_map(|service| service.methods().collect::<Vec<_>>()) {
            let name = format!("{}/{}", method.parent_service().name(), method.name());
            let (path, codec) = (format!("/licraft.admin.{name}"), tonic_prost::ProstCodec::<(), ()>::default());
            grpc.ready().await.unwrap();
            if grpc.server_streaming(tonic::Request::new(()), path.parse().unwrap(), codec).await.is_ok() {
                allowed.push(name);
            }
        }
    });
    assert!(node.ledger.state() == before);
    let reads = "Cluster/Status Cluster/History Cluster/ListSetAside Accounts/List Accounts/Show Accounts/Check \
                 VirtualAccounts/List VirtualAccounts/Show Tokens/List Licenses/List Licenses/Usage Seats/List \
                 Seats/Queue Seats/ListNamedUsers SeatRules/List Rules/Export Groups/List Analytics/UnmetDemand \
                 Reports/List Conversions/List Instances/List Instances/ListStranded \
                 Sync/List Sync/Show Events/List Events/Follow Alerts/List Alerts/History Clock/Show \
                 Certificates/Show Settings/List AdminIdentities/List Doctor/Check Vendors/List";
    assert_eq!(allowed.join(" "), reads);
}

#[test]
fn a_switchover_skips_dead_endpoints_and_standbys() {
    let standby = Node::active();
    standby.cluster.status.lock().this_node = "secondary-node".into();
    let active = Node::with_account();
    let address = Site::of(&active).open(&active, Route::Here);
    create(&active, "ops", &["--role", "system-administrator"]).success();
    // Like a frozen node: the kernel accepts connections, and nobody responds.
    let frozen = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let frozen_endpoint = format!("https://{}", frozen.local_addr().unwrap());
    let others = format!("unix:{}/none,unix:{}", standby.dir.path().display(), standby.socket().display());
    let run = |endpoints: &str, args: &[&str]| {
        let command = licraft().current_dir(active.dir.path()).args(["--endpoint", endpoints]);
        command.args(["--identity", "ops.pem", "--cluster-ca", "ca.pem"]).args(args).assert()
    };

    run(&format!("{frozen_endpoint},{others},https://{address}"), &["ha", "switchover"]).success();
    assert_eq!(*active.cluster.calls.lock(), ["switchover"]);
    assert!(standby.cluster.calls.lock().is_empty());

    // Other commands use the first node that answers, and so does a switchover without an active node.
    let status = stdout(&run(&format!("{others},https://{address}"), &["ha", "status", "-o", "json"]).success());
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    assert_eq!(status["this_node"], "secondary-node");
    run(&format!("{others},unix:{}/none", active.dir.path().display()), &["ha", "switchover"]).success();
    assert_eq!(*standby.cluster.calls.lock(), ["switchover"]);
}
