//! The JSON of stored records.

use central::internals::*;
use documents::{FormerKey, TagUsage};
use fixtures::json_files::readable;
use license::AuditEntry;
use serde::Serialize;

const LIFE: &str = r#"{"incarnation":1,"since":5}"#;
const KEY: &str = r#"{"kty":"OKP","crv":"Ed25519","x":"AQ"}"#;
const LICENSE: &str = r#"{"tag":"BASE","name":"Base","export_controlled":false,
    "terms":[{"quantity":10,"start":0,"end":null,"billing":"prepaid"}],"covered_by":["PLUS"]}"#;

/// Checks a record in which these words stand for longer texts.
fn check<T: Serialize + serde::de::DeserializeOwned>(first: &str) {
    let hash = format!("\"{}\"", "ab".repeat(32));
    let first = first.replace("HASH", &hash).replace("LIFE", LIFE).replace("KEY", KEY).replace("LICENSE", LICENSE);
    readable::<T>(&first);
}

#[test]
fn records_of_the_first_version_can_be_read() {
    check::<Meta>(
        r#"{"format":1,"name":"Test","last_id":1,"last_event":2,"last_order":3,"last_audit":4,"audit_head":HASH,
        "issuing":1,"copy":false}"#,
    );
    check::<SmartAccount>(r#"{"id":1,"name":"Example","created":5}"#);
    check::<VirtualAccount>(
        r#"{"id":2,"smart_account":"Example","name":"Lab","created":5,"bound":{"server":"00ff","account":"TEST"}}"#,
    );
    check::<Registration>(
        r#"{"id":"1234-5678","smart_account":"Example","virtual_account":"Lab","key":HASH,"by":"ann","created":5,
        "ends":6,"account":{"key":HASH,"server":"00ff","account":"TEST"}}"#,
    );
    check::<EntitlementRecord>(r#"{"smart_account":"Example","virtual_account":"Lab","license":LICENSE}"#);
    check::<Order>(
        r#"{"seq":1,"at":5,"actor":"ann","smart_account":"Example","virtual_account":"Lab","tag":"BASE","before":null,
        "after":LICENSE}"#,
    );
    check::<license::Totp>(r#"{"id":1,"seed":[2],"confirmed":true,"last_step":3}"#);
    check::<license::DirectoryEntry>(r#"{"directory":"OpenId","subject":"s","token":[2]}"#);
    check::<UserRecord>(
        r#"{"name":"ann","smart_account":null,"password_hash":"h","must_change":false,"created":5,
        "password_changed":6}"#,
    );
    check::<TokenRecord>(
        r#"{"id":"1","description":"CI","smart_account":"Example","hash":HASH,"created":5,"created_by":"ann"}"#,
    );
    check::<CentralEvent>(r#"{"at":5,"kind":"fork-refused","server":"00ff","account":"TEST","message":"why"}"#);
    check::<AuditEntry>(
        r#"{"seq":1,"at":5,"actor":"ann","action":"init","detail":"Test",
        "hash":[1,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0]}"#,
    );
}

#[test]
fn records_of_servers_of_the_first_version_can_be_read() {
    check::<ServerRecord>(
        r#"{"uid":"00ff","key":KEY,"life":LIFE,"chosen":false,"retired":[LIFE],"revoked":false,"registered":5,
        "last_contact":6,"refused":[{"at":7,"life":LIFE,"account":"TEST","request":HASH,"why":"why"}],
        "readopted":null,"silence_noted":false}"#,
    );
    check::<TlsIssuer>(r#"{"certificate":"AQ==","key":"Ag=="}"#);
    check::<AccountRecord>(
        r#"{"id":1,"server":"00ff","name":"TEST","smart_account":"Example","virtual_account":"Lab","registered":5,
        "registration":HASH,"ca_cert":"AQ==","signer_key":KEY,"former_signers":[KEY],
        "line":{"life":LIFE,"seq":1,"request":HASH,"response":HASH,"previous":HASH,"reopened":null},
        "instances":1,"synchronized":6,"closed":null}"#,
    );
    check::<Vec<TagUsage>>(r#"[{"tag":"BASE","in_use":3,"substitution":-1}]"#);
    check::<FormerKey>(r#"{"key":KEY,"signature":"AQ"}"#);
}
