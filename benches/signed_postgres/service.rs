//! Registers and authorizes products. Unlike licraft, it has no license rules, replay protection, limits or metrics.

use crate::database::Database;
use crate::keys::{Keys, now};
use agent::message::{
    Answer, AnswerBody, AuthorizationStatus, AuthorizedAnswer, ComplianceStatus, LicenseAnswer, PARTS,
    RegisteredAnswer, RequestPayload, RequestType,
};
use anyhow::{Context, Result, bail};
use license::Millis;
use parking_lot::RwLock;
use pki::jws::{Jws, PublicKey};
use std::collections::{BTreeMap, HashMap};
use std::num::NonZeroU16;

const ACCOUNT: &str = "Example";
const VIRTUAL_ACCOUNT: &str = "Default";

/// The state that all connections share.
pub struct Service {
    keys: Keys,
    database: Database,
    pools: NonZeroU16,
    /// The instance for the hash of each registered key. It is in memory, so that a request needs no second statement.
    instances: RwLock<HashMap<[u8; 32], usize>>,
}

impl Service {
    pub fn new(keys: Keys, database: Database, pools: NonZeroU16) -> Self {
        Self { keys, database, pools, instances: RwLock::default() }
    }

    pub async fn respond(&self, body: &[u8]) -> Result<String> {
        let jws: Jws = serde_json::from_slice(body)?;
        let header = jws.header()?;
        let key = PublicKey::from_jwk(header.jwk.as_ref().context("the request has no key")?)?;
        jws.check(&header, &key)?;
        let payload = jws.payload_unverified()?;
        let digest = pki::sha256(&payload);
        let request: RequestPayload = serde_json::from_slice(&payload)?;
        let now = now()?;
        let body = match request.kind {
            RequestType::Register => self.register(&key)?,
            RequestType::Authorize => {
                let instance = *self.instances.read().get(&key.hash()).context("the key is not registered")?;
                // The request has a nonce, so this is a random pool.
                let pool = u16::from_le_bytes([digest[0], digest[1]]) % self.pools;
                self.database.check_out(pool.into(), instance).await?;
                authorized(instance, &request, now)?
            }
            other => bail!("requests of the type {other:?} are not supported"),
        };
        let response = Answer { can: PARTS.map(Into::into).into(), ..Answer::new(&digest, now.0, body) };
        self.keys.sign(&response, request.signer.as_deref())
    }

    /// Accepts any token, because registrations are not measured.
    fn register(&self, key: &PublicKey) -> Result<AnswerBody<'static>> {
        let certificate = self.keys.id_certificate(key)?.into();
        let mut instances = self.instances.write();
        let next = instances.len();
        Ok(AnswerBody::Registered(RegisteredAnswer {
            instance: instances.entry(key.hash()).or_insert(next).to_string().into(),
            repeated: false,
            number: None,
            account: ACCOUNT.into(),
            virtual_account: VIRTUAL_ACCOUNT.into(),
            export_controlled: false,
            certificate,
        }))
    }
}

fn authorized(instance: usize, request: &RequestPayload, now: Millis) -> Result<AnswerBody<'_>> {
    let licenses = request.licenses.iter().flatten().map(|license| LicenseAnswer {
        tag: license.tag.as_str().into(),
        name: license.tag.as_str().into(),
        count: license.count,
        status: ComplianceStatus::InCompliance,
        lease_seconds: None,
        attributes: BTreeMap::new(),
        borrowed_until: None,
        paid_until: None,
        valid_until: None,
    });
    Ok(AnswerBody::Authorized(AuthorizedAnswer {
        by_run: Vec::new(),
        instance: instance.to_string().into(),
        number: request.number.context("the request has no number")?,
        account: ACCOUNT.into(),
        virtual_account: VIRTUAL_ACCOUNT.into(),
        status: AuthorizationStatus::Authorized,
        licenses: licenses.collect(),
        authorized: now.0,
        next_contact: now.plus(30 * Millis::DAY).0,
        expires: now.plus(90 * Millis::DAY).0,
        enforce_from: None,
        export_controlled: false,
        refused: Vec::new(),
        link: None,
        seat_key: None,
        place: None,
    }))
}
