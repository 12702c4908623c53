//! An attacker has the key of the cluster CA: from a removed data node, a stolen disk, or an old backup.

use calls::on_behalf;
use grpc::channel;
use ha::identity::NodeIdentity;
use pki::ca::{Leaf, Purpose, csr, not_after, not_before};
use pki::jws::{Algorithm, SigningKey};
use pki::tls::{CLUSTER_URI, Identity, NODE_URI, NodeTls, admin_client};
use proto::admin::UserRef;
use proto::admin::users_client::UsersClient;
use rustls_pki_types::ServerName;
use std::sync::Arc;
use testkit::caller::Caller;
use testkit::demo::{Lab, PRIMARY, SECONDARY, port};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::transport::Channel;

/// The identity of a node with another key. The names and the signature of the CA are right.
fn forged(member: &NodeIdentity, node: u64) -> Identity {
    let (tls, key) = (member.tls.load(), SigningKey::generate(Algorithm::Es256).unwrap());
    let genuine = &tls.chain[0];
    let leaf = Leaf {
        common_name: member.file.name.clone(),
        purpose: Purpose::Node,
        hosts: vec!["127.0.0.10".into()],
        uris: [format!("{NODE_URI}{node}"), format!("{CLUSTER_URI}{}", member.file.cluster_id)].into(),
        crl: None,
        serial: [1; 16],
        not_before: not_before(genuine).unwrap(),
        not_after: not_after(genuine).unwrap(),
    };
    let cert = member.authority().unwrap().issue_leaf(&csr(&key, "x").unwrap(), &leaf).unwrap();
    Identity { chain: vec![cert], key_pkcs8: key.to_pkcs8_der().unwrap() }
}

#[test]
fn the_key_of_the_cluster_ca_is_not_enough_to_become_a_member_or_an_administrator() {
    let lab = Lab::start();
    let caller = Caller::new(&lab, 1);
    let member = NodeIdentity::load(&lab.folder().join(SECONDARY).join("data")).unwrap();
    let connect = |identity: &Identity| {
        let tls = admin_client(vec![member.ca.load().certificate.clone()], identity).unwrap();
        let host = ServerName::try_from("127.0.0.5").unwrap();
        let _runtime = caller.runtime.enter();
        channel(format!("127.0.0.5:{}", port(3)), host, Arc::new(tls))
    };
    // A call as a member sends it when it passes on the request of an administrator.
    let delete_user = |name: &str, channel: Channel| {
        lab.user(name, &[]);
        let asked = caller.runtime.block_on(async {
            UsersClient::new(channel).delete(on_behalf(UserRef { name: name.into() }, "admin")).await
        });
        let users = lab.json(PRIMARY, &["user", "list"]);
        let is_there = users.as_array().unwrap().iter().any(|user| user["name"] == name);
        assert_eq!(asked.is_err(), is_there, "{asked:?}");
        !is_there
    };
    let copy = connect(&member.tls.load());
    assert!(delete_user("ann", copy.clone()), "a real member must be accepted, otherwise this test proves nothing");
    let forgeries = [member.file.node_id, 999].map(|node| forged(&member, node));
    assert!(!delete_user("bob", connect(&forgeries[0])), "a forged member is an administrator");
    assert!(!delete_user("eve", connect(&forgeries[1])), "a node that never joined is an administrator");

    // A client that may use the Raft port could become leader and write anything.
    let heard = |identity: &Identity| {
        let tls = NodeTls::new(&member.ca.load().certificate, identity).unwrap().client();
        caller.runtime.block_on(async {
            let stream = TcpStream::connect(("127.0.0.5", port(2))).await.unwrap();
            let connector = TlsConnector::from(tls);
            let mut stream = connector.connect(ServerName::try_from("127.0.0.5").unwrap(), stream).await.unwrap();
            // The server sends its settings first (RFC 9113, section 3.4), unless it closes the connection.
            stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").await.is_ok()
                && stream.read(&mut [0; 16]).await.is_ok_and(|read| read > 0)
        })
    };
    assert!(heard(&member.tls.load()), "a real member must be accepted, otherwise this test proves nothing");
    for forgery in &forgeries {
        assert!(!heard(forgery), "a forged node is accepted on the Raft port");
    }

    // A copy of a member's disk can act as this member until the keys are replaced.
    lab.run(PRIMARY, &["cert", "rotate-keys", "--yes"]);
    assert!(!delete_user("joe", copy), "an old connection still has the rights of an administrator");
    assert!(!delete_user("kim", connect(&member.tls.load())), "a copy still has the rights of an administrator");
    assert!(!heard(&member.tls.load()), "a copy is accepted on the Raft port");
    let genuine = NodeIdentity::load(&lab.folder().join(SECONDARY).join("data")).unwrap();
    assert!(delete_user("sue", connect(&genuine.tls.load())) && heard(&genuine.tls.load()));
}
