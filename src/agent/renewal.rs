//! The messages that renew seats. They have a MAC instead of a signature, because there are thousands each second.

use crate::Directory;
use crate::message::PROTOCOL;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as B64;
use crypto::jws::Jws;
use crypto::{equal_secrets, hmac_sha256, random, sha256};
use serde::{Deserialize, Serialize};

/// `typ` of the protected headers.
pub const RENEWAL_TYP: &str = "licraft-renewal+jws";
const RENEWED_TYP: &str = "licraft-renewed+jws";
/// RFC 7518, section 3.2.
pub const RENEWAL_ALG: &str = "HS256";

/// The key that comes with an answer that has seats.
#[derive(Clone)]
pub struct SeatKey(pub [u8; 32]);

/// The payload of a renewal. Other members are ignored.
#[derive(Debug, Deserialize)]
pub struct Renewal {
    pub protocol: u32,
    /// Increases with each attempt that has this key.
    pub counter: u64,
    /// The product has a place in the queue.
    #[serde(default)]
    pub wait: bool,
}

/// What a product learns whose turn has not come.
#[derive(Clone, Copy, Debug, Deserialize)]
pub struct Waiting {
    pub place: u64,
    pub pause_ms: u64,
}

/// Seats of one license that a checkout holds but does not use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct IdleSeats {
    pub tag: String,
    pub count: u64,
    /// How long the checkout has been idle.
    pub seconds: u64,
}

/// The seats that the payload of a renewal reports as idle.
///
/// # Errors
/// The payload has a malformed `idle` field.
pub fn idle_seats(payload: &[u8]) -> Result<Vec<IdleSeats>, serde_json::Error> {
    #[derive(Deserialize)]
    struct Payload {
        idle: Option<Vec<IdleSeats>>,
    }
    Ok(serde_json::from_slice::<Payload>(payload)?.idle.unwrap_or_default())
}

/// Whether the payload of a renewal asks for the addresses of the server.
#[doc(hidden)]
#[must_use]
pub fn wants_addresses(payload: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Payload {
        addresses: bool,
    }
    serde_json::from_slice(payload).is_ok_and(|payload: Payload| payload.addresses)
}

/// The text that appends `seats` to a JSON object. An empty list is omitted.
fn seats_field(name: &str, seats: &[IdleSeats]) -> String {
    if seats.is_empty() {
        return String::new();
    }
    format!(r#","{name}":{}"#, serde_json::json!(seats))
}

impl SeatKey {
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        B64.decode(text).ok()?.try_into().ok().map(Self)
    }

    /// The body of a renewal, and the SHA-256 of its payload.
    #[must_use]
    pub fn request(&self, instance: &str, counter: u64) -> (Vec<u8>, [u8; 32]) {
        self.request_with_fields(instance, counter, "")
    }

    pub(super) fn request_with(
        &self,
        instance: &str,
        counter: u64,
        waits: bool,
        idle: &[IdleSeats],
    ) -> (Vec<u8>, [u8; 32]) {
        let wait = if waits { r#","wait":true"# } else { "" };
        let idle = seats_field("idle", idle);
        self.request_with_fields(instance, counter, &format!(r#","addresses":true{wait}{idle}"#))
    }

    fn request_with_fields(&self, instance: &str, counter: u64, fields: &str) -> (Vec<u8>, [u8; 32]) {
        let nonce = hex::encode(random::bytes::<12>());
        let payload =
            format!(r#"{{"type":"renew-seats","protocol":{PROTOCOL},"nonce":"{nonce}","counter":{counter}{fields}}}"#);
        (self.seal(RENEWAL_TYP, instance, &payload), sha256(payload.as_bytes()))
    }

    /// The body of the answer to the renewal with this `payload`.
    #[must_use]
    pub fn answer(&self, instance: &str, payload: &[u8]) -> Vec<u8> {
        self.answer_with(instance, payload, None)
    }

    /// The same for a product that may be in the queue.
    #[must_use]
    pub fn answer_with(&self, instance: &str, payload: &[u8], waiting: Option<Waiting>) -> Vec<u8> {
        self.answer_reclaiming(instance, payload, waiting, &[])
    }

    /// The same, and asks the product to release the idle seats in `reclaim`.
    #[must_use]
    pub fn answer_reclaiming(
        &self,
        instance: &str,
        payload: &[u8],
        waiting: Option<Waiting>,
        reclaim: &[IdleSeats],
    ) -> Vec<u8> {
        self.respond(instance, payload, waiting, reclaim, &Directory::default())
    }

    /// The same, and tells the product where the server is.
    #[doc(hidden)]
    #[must_use]
    pub fn respond(
        &self,
        instance: &str,
        payload: &[u8],
        waiting: Option<Waiting>,
        reclaim: &[IdleSeats],
        directory: &Directory,
    ) -> Vec<u8> {
        let more = |Waiting { place, pause_ms }| format!(r#","place":{place},"pause_ms":{pause_ms}"#);
        let mut more = waiting.map(more).unwrap_or_default() + &seats_field("reclaim", reclaim);
        if !directory.addresses.is_empty() {
            more += &format!(r#","addresses":{}"#, serde_json::json!(directory.addresses));
        }
        if let Some(generation) = directory.generation {
            more += &format!(r#","generation":{generation}"#);
        }
        if let Some(cluster) = &directory.cluster {
            more += &format!(r#","cluster":{}"#, serde_json::json!(cluster));
        }
        let request = B64.encode(sha256(payload));
        let answer = format!(r#"{{"type":"seats-renewed","protocol":{PROTOCOL},"request":"{request}"{more}}}"#);
        self.seal(RENEWED_TYP, instance, &answer)
    }

    /// Whether `body` is the server's answer to `request`.
    #[must_use]
    pub fn confirms(&self, body: &[u8], request: &[u8; 32]) -> bool {
        let read = || {
            let jws: Jws = serde_json::from_slice(body).ok()?;
            let answer: serde_json::Value = serde_json::from_slice(&self.open(&jws)?).ok()?;
            Some(
                jws.header().ok()?.typ? == RENEWED_TYP
                    && answer["type"] == "seats-renewed"
                    && answer["request"] == B64.encode(request),
            )
        };
        read() == Some(true)
    }

    /// The place in an answer that [`Self::confirms`] has checked.
    pub(super) fn waiting(&self, body: &[u8]) -> Option<Waiting> {
        serde_json::from_slice(&self.open(&serde_json::from_slice(body).ok()?)?).ok()
    }

    /// The addresses in such an answer.
    pub(super) fn directory(&self, body: &[u8]) -> Directory {
        let payload = serde_json::from_slice(body).ok().and_then(|jws| self.open(&jws));
        Directory::read(&payload.unwrap_or_default())
    }

    /// The seats that such an answer reclaims.
    pub(super) fn reclaimed(&self, body: &[u8]) -> Result<Vec<IdleSeats>, serde_json::Error> {
        #[derive(Deserialize)]
        struct Payload {
            reclaim: Option<Vec<IdleSeats>>,
        }
        let payload = self.open(&serde_json::from_slice(body)?).unwrap_or_default();
        Ok(serde_json::from_slice::<Payload>(&payload)?.reclaim.unwrap_or_default())
    }

    /// The payload, if the MAC is right.
    #[must_use]
    pub fn open(&self, jws: &Jws) -> Option<Vec<u8>> {
        let right = equal_secrets(self.mac(&jws.protected, &jws.payload).as_bytes(), jws.signature.as_bytes());
        right.then(|| jws.payload_unverified().ok())?
    }

    fn seal(&self, typ: &str, instance: &str, payload: &str) -> Vec<u8> {
        let protected = B64.encode(format!(r#"{{"alg":"{RENEWAL_ALG}","typ":"{typ}","kid":"{instance}"}}"#));
        let payload = B64.encode(payload);
        let signature = self.mac(&protected, &payload);
        serde_json::to_vec(&Jws { protected, payload, signature }).expect("a struct of strings always serialises")
    }

    fn mac(&self, protected: &str, payload: &str) -> String {
        B64.encode(hmac_sha256(&self.0, format!("{protected}.{payload}").as_bytes()))
    }
}
