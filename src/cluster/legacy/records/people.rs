//! Users, sessions, API clients and admin identities.

use super::*;

#[derive(Deserialize, Serialize)]
pub struct User {
    name: String,
    role: Variant,
    accounts: Vec<Id>,
    virtual_accounts: Vec<Id>,
    password_hash: String,
    must_change: bool,
    disabled: bool,
    created: Millis,
    password_changed: Millis,
    totp: Option<Totp>,
    preferences: Preferences,
}

#[derive(Deserialize, Serialize)]
pub struct Preferences {
    rows: u64,
    start: Variant,
    time_zone: String,
    live: bool,
}

#[derive(Deserialize, Serialize)]
pub struct Totp {
    id: u64,
    seed: Bytes,
    confirmed: bool,
    last_step: u64,
}

#[derive(Deserialize, Serialize)]
pub struct AdminIdentity {
    name: String,
    role: Variant,
    key_hash: Digest,
    created: Millis,
    created_by: String,
    expires: Millis,
}

#[derive(Deserialize, Serialize)]
pub struct Session {
    id: Digest,
    user: String,
    source: String,
    begun: Millis,
    used: Millis,
}

#[derive(Deserialize, Serialize)]
pub struct ApiClient {
    id: String,
    account: Option<Id>,
    role: Variant,
    description: String,
    secret_hash: Digest,
    created: Millis,
    created_by: String,
}
