//! A response of central that everyone can write.

use documents::{Digest, SyncResponse, VERSION, sign, text};
use pki::jws::{Algorithm, Header, SigningKey};

/// A response for the account with this name. No server trusts the key of its signature.
pub fn forged_response(account: &str) -> String {
    let body = SyncResponse {
        proofs: Default::default(),
        delegate: None,
        receipts: Default::default(),
        version: VERSION,
        request: Digest::default(),
        server: "00ff".into(),
        account: account.into(),
        seq: 1,
        entitlements: Vec::new(),
        certificate: Vec::new(),
        ca_chain: Vec::new(),
        time: 0,
        owner: None,
        term_ends: Default::default(),
        lost_after: None,
        attestation: None,
        location: None,
    };
    let key = SigningKey::generate(Algorithm::EdDsa).unwrap();
    String::from_utf8(sign::<SyncResponse>(&text(&body), &key, Header::default()).unwrap()).unwrap()
}
