//! Clients that claim another identity or another type of content.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use client::message::{JOSE_JSON, REQUEST_TYP};
use http::StatusCode;
use http::header::CONTENT_TYPE;
use serde_json::json;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use testkit::caller::Caller;
use testkit::demo::{ACCOUNT, Lab, PASSWORD, PRIMARY};

#[test]
fn false_identities_have_no_effect() {
    let lab = Lab::start();
    a_signature_that_anybody_can_make(&lab);
    a_name_that_looks_like_an_id(&lab);
    names_of_the_server_s_own_work(&lab);
    an_old_session(&lab);
    let mut open = Vec::new();
    open_to_others(&lab.folder().join(PRIMARY).join("data"), &mut open);
    assert_eq!(open, Vec::<String>::new(), "files of a node that other users may read");
}

fn a_signature_that_anybody_can_make(lab: &Lab) {
    let caller = Caller::new(lab, 1);
    let mut neutral = [0; 32];
    neutral[0] = 1;
    // The neutral point, and zero times the base point. As a signature of the neutral point, it
    // is valid for every message.
    let signature = B64.encode([neutral, [0; 32]].concat());
    let answer = |members: &str| {
        let header =
            format!(r#"{{"alg":"EdDSA","typ":"{REQUEST_TYP}","jwk":{{"kty":"OKP","crv":"Ed25519",{members}}}}}"#);
        let body = json!({"protected": B64.encode(header), "payload": B64.encode("{}"), "signature": signature});
        let request = caller.http.post(lab.product_port("/SmartTransport")).header(CONTENT_TYPE, JOSE_JSON);
        caller.send(request.body(body.to_string())).text
    };
    let weak = answer(&format!(r#""x":"{}""#, B64.encode(neutral)));
    assert!(weak.contains("anybody can sign"), "{weak}");
    let private = answer(&format!(r#""x":"{}","d":"AA""#, B64.encode([7; 32])));
    assert!(private.contains("make another key"), "{private}");
}

/// A user gives an object a name that looks like the id of another one, which an administrator means.
fn a_name_that_looks_like_an_id(lab: &Lab) {
    let list = || lab.json(PRIMARY, &["virtual-account", "list", "--account", ACCOUNT]);
    let default = list()[0]["id"].clone();
    let trap = format!("id:{default}");
    lab.run(PRIMARY, &["virtual-account", "create", "--account", ACCOUNT, &trap]);
    lab.run(PRIMARY, &["virtual-account", "rename", "--account", ACCOUNT, &trap, "Headquarters"]);
    let now = list();
    let renamed = now.as_array().unwrap().iter().find(|va| va["id"] == default).unwrap();
    assert_eq!(renamed["name"], "Headquarters", "{now}");
}

fn names_of_the_server_s_own_work(lab: &Lab) {
    for name in ["cluster", "central"] {
        let output = lab.command(PRIMARY, &["user", "create", name, "--role", "system-operator"]).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(!output.status.success() && said.contains("choose another name"), "{name}: {said}");
    }
}

/// A browser that signs in again has one session, not two.
fn an_old_session(lab: &Lab) {
    lab.user("ann", &["--role", "system-operator"]);
    let caller = Caller::new(lab, 2);
    let first = caller.sign_in("ann", PASSWORD);
    let old = first.cookie();
    assert_eq!(caller.get("/accounts", old).status, StatusCode::OK);
    let second = caller.post("/sign-in", old, &[("name", "ann"), ("password", PASSWORD)]);
    assert_eq!(caller.get("/accounts", second.cookie()).status, StatusCode::OK);
    assert_eq!(caller.get("/accounts", old).status, StatusCode::SEE_OTHER, "the old session is still valid");
}

fn open_to_others(folder: &Path, open: &mut Vec<String>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        // A deleted file is not readable.
        let Ok(found) = path.symlink_metadata() else { continue };
        let mode = found.permissions().mode() & 0o777;
        if mode & 0o077 != 0 && !found.is_symlink() {
            open.push(format!("{} {mode:o}", path.display()));
        }
        if found.is_dir() {
            open_to_others(&path, open);
        }
    }
}
