//! Request ids that are used again for another request, or by another caller.

use calls::REQUEST_ID_KEY;
use grpc::channel;
use http::{Method, StatusCode};
use pki::ca::{certificates_from_pem, key_from_pem};
use pki::tls::{Identity, admin_client};
use proto::admin::tokens_client::TokensClient;
use proto::admin::users_client::UsersClient;
use proto::admin::{CreateTokenReply, CreateTokenRequest, UserRef};
use rustix::process::Signal;
use rustls_pki_types::ServerName;
use serde_json::{Value, json};
use std::sync::Arc;
use testkit::caller::{Answer, Caller};
use testkit::demo::{ACCOUNT, Lab, PASSWORD, PRIMARY, SECONDARY, port, until};
use tonic::transport::Channel;
use tonic::{Request, Status};

const OTHER: &str = "OTHER";
const ID: &str = "0123456789abcdef0123456789abcdef";

/// A REST call with the access token `token` and an `Idempotency-Key`.
fn ask(caller: &Caller<'_>, token: &str, key: &str, (method, path): (Method, &str), body: &Value) -> Answer {
    caller.send(caller.call(method, path, token, body).header("Idempotency-Key", key))
}

fn vas(of: &str) -> String {
    format!("/api/v1/accounts/{of}/virtual-accounts")
}

fn refused(answer: &Answer, status: StatusCode, code: &str) {
    assert_eq!(answer.status, status, "{}", answer.text);
    assert_eq!(answer.json()["code"], code);
}

/// A second account in addition to that of the demo.
fn other_account(lab: &Lab) {
    lab.central(&["customer", "create", "Other Corp", "--virtual-account", "Site"]);
    let bound = ["--smart-account", "Other Corp", "--virtual-account", "Site"];
    let made = lab.central(&["invite", "Other Corp", "-o", "json"]);
    let made: Value = serde_json::from_str(&made).unwrap();
    let request = ["account", "request", OTHER, "--code", made["code"].as_str().unwrap()];
    lab.run(PRIMARY, &[&request[..], &bound].concat());
    lab.run(PRIMARY, &["account", "approve", OTHER]);
    until("an active account", || {
        let accounts = lab.json(PRIMARY, &["account", "list"]);
        accounts.as_array().unwrap().iter().all(|account| account["status"] == "active")
    });
}

#[test]
fn a_reused_key_never_acknowledges_another_change() {
    let lab = Lab::start();
    let caller = Caller::new(&lab, 1);
    let (mine, whole) =
        (caller.token(&["--account", ACCOUNT]), caller.token(&["--server", "--role", "system-operator"]));
    let (all, lab_va) = (vas(ACCOUNT), format!("{}/Lab", vas(ACCOUNT)));
    let names = || {
        let list = caller.send(caller.call(Method::GET, &all, &mine, &Value::Null)).json();
        list.as_array().unwrap().iter().map(|va| va["name"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    let create = |key: &str, name: &str| ask(&caller, &mine, key, (Method::POST, &all), &json!({ "name": name }));
    let delete = |token: &str, key: &str| ask(&caller, token, key, (Method::DELETE, &lab_va), &Value::Null);

    assert_eq!(create("order 1", "Lab").status, StatusCode::CREATED);
    refused(&delete(&mine, "order 1"), StatusCode::UNPROCESSABLE_ENTITY, "idempotency-key-reused");
    refused(&create("order 1", "Attic"), StatusCode::UNPROCESSABLE_ENTITY, "idempotency-key-reused");
    assert_eq!(names(), ["Default", "Lab"], "nothing was deleted or created");

    // Each client has its own keys. A real repetition receives its answer, although there is nothing left to delete.
    for _ in 0..2 {
        assert_eq!(delete(&whole, "order 1").status, StatusCode::NO_CONTENT);
    }
    assert_eq!(names(), ["Default"]);
    refused(&delete(&whole, "order 2"), StatusCode::NOT_FOUND, "not-found");
}

#[test]
fn no_client_sees_the_registration_token_of_another_account() {
    let lab = Lab::start();
    other_account(&lab);
    let caller = Caller::new(&lab, 1);
    let shown = |name: &str, account: &str| {
        lab.user(name, &["--role", "local-account-administrator", "--account", account]);
        let session = caller.sign_in(name, PASSWORD);
        let found = lab.json(PRIMARY, &["virtual-account", "list", "--account", account]);
        let path = format!("/inventory/{}/tokens", found[0]["id"]);
        let page = caller.post(&path, session.cookie(), &[("once", ID), ("description", "branch")]);
        let (_, rest) = page.text.split_once(r#"id="token">"#).unwrap_or_else(|| panic!("no token: {}", page.text));
        rest.split('<').next().unwrap().to_owned()
    };
    let (first, second) = (shown("ann", ACCOUNT), shown("eve", OTHER));
    assert_ne!(first, second, "eve was shown ann's token");
    let tokens = lab.json(PRIMARY, &["token", "list", "--reveal", "--account", OTHER]);
    assert_eq!((tokens.as_array().unwrap().len(), &tokens[0]["token"]), (1, &json!(second)));
}

/// A remote administrator with an admin identity.
struct Administrator<'a> {
    caller: &'a Caller<'a>,
    identity: Identity,
}

impl<'a> Administrator<'a> {
    fn new(caller: &'a Caller<'a>, name: &str) -> Self {
        let (file, ca) = (caller.lab.path(name), caller.lab.path("cluster-ca.pem"));
        let out = ["--out", file.to_str().unwrap(), "--ca-out", ca.to_str().unwrap()];
        let what = ["admin-identity", "create", name, "--role", "system-administrator"];
        caller.lab.run(PRIMARY, &[&what[..], &out].concat());
        let pem = std::fs::read(file).unwrap();
        let identity = Identity { chain: certificates_from_pem(&pem).unwrap(), key_pkcs8: key_from_pem(&pem).unwrap() };
        Self { caller, identity }
    }

    /// Calls the node at `host` with the same request id that all calls here use.
    fn ask<Q, T, F>(&self, host: &str, message: Q, call: impl FnOnce(Channel, Request<Q>) -> F) -> Result<T, Status>
    where
        F: Future<Output = Result<tonic::Response<T>, Status>>,
    {
        let ca = certificates_from_pem(&std::fs::read(self.caller.lab.ca()).unwrap()).unwrap();
        let tls = admin_client(ca, &self.identity).unwrap();
        let name = ServerName::try_from(host.to_owned()).unwrap();
        let mut request = Request::new(message);
        request.metadata_mut().insert(REQUEST_ID_KEY, ID.parse().unwrap());
        self.caller.runtime.block_on(async {
            let channel = channel(format!("{host}:{}", port(3)), name, Arc::new(tls));
            Ok(call(channel, request).await?.into_inner())
        })
    }

    fn make_token(&self, host: &str, account: &str) -> Result<CreateTokenReply, Status> {
        let asked = CreateTokenRequest { account: account.into(), ..CreateTokenRequest::default() };
        self.ask(host, asked, |c, r| async move { TokensClient::new(c).create(r).await })
    }

    fn delete_user(&self, host: &str, name: &str) -> Result<(), Status> {
        let asked = UserRef { name: name.into() };
        self.ask(host, asked, |c, r| async move { UsersClient::new(c).delete(r).await }).map(drop)
    }
}

#[test]
fn an_id_belongs_to_one_caller_and_call_on_every_node_and_after_a_failover() {
    let lab = Lab::start();
    let caller = Caller::new(&lab, 1);
    lab.user("bob", &[]);
    let (ops, eve) = (Administrator::new(&caller, "ops"), Administrator::new(&caller, "eve"));
    let (active, standby) = ("127.0.0.5", "127.0.0.10");
    let first = ops.make_token(active, ACCOUNT).unwrap();
    assert_ne!(eve.make_token(active, ACCOUNT).unwrap().token, first.token, "eve was shown the token of ops");
    assert_eq!(ops.make_token(standby, ACCOUNT).unwrap().token, first.token, "the same request through another node");
    let reused = |answer: Result<(), Status>| {
        let status = answer.expect_err("the deletion of a user who is still there was acknowledged");
        assert!(status.message().contains("used for another request"), "{status}");
    };
    reused(ops.delete_user(active, "bob"));

    lab.signal(PRIMARY, Signal::KILL);
    until("another active node", || ops.make_token(standby, ACCOUNT).is_ok_and(|again| again.token == first.token));
    reused(ops.delete_user(standby, "bob"));
    let users = lab.json(SECONDARY, &["user", "list"]);
    assert!(users.as_array().unwrap().iter().any(|user| user["name"] == "bob"), "{users}");
}
