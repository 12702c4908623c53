//! Registration tokens.

use super::*;

#[test]
fn they_are_created_listed_shown_and_revoked() {
    let api = Api::new();
    let (own, reader) = (api.token(&["--account", "TEST"]), api.token(&["--account", "TEST", "--role", "read-only"]));
    let all = "/api/v1/accounts/TEST/registration-tokens";
    let new = json!({ "description": "branch", "expiresDays": 7 });
    api.post(all, &reader, &new).problem(403);
    api.post(all, &own, &json!({ "expiresDays": 0 })).problem(400);
    let answer = api.post(all, &own, &new);
    let (status, one) = (answer.status, answer.header("location").to_owned());
    let made = answer.ok();
    assert_eq!((status, &one), (StatusCode::CREATED, &format!("{all}/{}", made["id"])));
    let text = made["token"].as_str().unwrap();
    assert!(made["register"].as_str().unwrap().contains(text), "{made}");
    api.node.register(text, "SN1", None, 1);

    let shown = api.get(&one, &reader).ok();
    assert_eq!((&shown["status"], &shown["uses"], &shown["token"]), (&json!("active"), &json!(1), &Value::Null));
    assert_eq!(shown["maxUses"], TOKEN_USES, "as on pages and on the command line");
    assert_eq!(api.get(&format!("{all}?search=BRANCH&virtualAccount=Default"), &reader).ok(), json!([shown]));
    assert_eq!(api.get(&format!("{all}?status=revoked"), &reader).ok(), json!([]));
    assert_eq!(api.get(&format!("{all}?reveal=true"), &own).ok()[0]["token"], text);
    api.get(&format!("{all}?reveal=true"), &reader).problem(403);
    assert!(api.get(&format!("{all}/first"), &own).problem(400).contains("id must be a whole number"));

    let (server, elsewhere) = (api.token(&["--server", "--role", "system-operator"]), one.replace("TEST", "OTHER"));
    assert!(api.get(&elsewhere, &server).problem(404).contains("there is no token"));
    api.post(&format!("{elsewhere}/revoke"), &server, &Value::Null).problem(404);
    api.post(&format!("{one}/revoke"), &reader, &Value::Null).problem(403);
    assert_eq!(api.post(&format!("{one}/revoke"), &own, &Value::Null).ok()["status"], "revoked");
    assert_eq!(api.get(&one, &reader).ok()["status"], "revoked");
}
