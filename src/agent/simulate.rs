//! The load generator: many product instances in memory, which share a few open connections.

use super::AgentError;
use super::exchange::{Retry, into_result, sign};
use super::trust::{RootPin, Trust};
use super::wire::{Connection, Reply, Target};
use crate::message::{
    Answer, AnswerBody, LicenseCount, PROTOCOL, REQUEST_TYP, RefusedAnswer, RequestPayload, RequestType, UdiMember,
};
use crate::renewal::SeatKey;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD as B64};
use license::Millis;
use machine::{Clock, wall_clock};
use pki::ca::{certificate_key, certificates_from_pem, csr};
use pki::jws::{Header, Jws, PublicKey, SigningKey};
use pki::tls::client_config;
use pki::{PkiError, random, sha256};
use serde::Serialize;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::Barrier;
use url::Url;

#[derive(Clone, Debug)]
pub struct Load {
    pub url: Url,
    pub tls_ca_pem: String,
    pub root: Option<RootPin>,
    pub token: String,
    pub instances: usize,
    pub connections: usize,
    pub licenses: Vec<LicenseCount>,
    /// Authorizations stop after this time, or after this number of them, whichever comes first.
    pub duration: Option<Duration>,
    pub requests: Option<u64>,
    /// The share of answers whose signature is verified, from 0 to 1.
    pub verify: f64,
    /// A request that has no answer after this time is repeated on a new connection.
    pub timeout: Duration,
    /// The serial numbers start with this, and the keys are derived from them. Another run with the same prefix
    /// simulates the same products.
    pub prefix: String,
    pub work: Work,
    /// Each request has a new connection.
    pub reconnect: bool,
}

/// What the instances do after they have registered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    /// Request the same licenses again and again.
    Authorize,
    /// Request the licenses, and give them back when they are granted.
    TakeTurns,
    /// Take seats once, then renew them at this interval.
    Renew(Duration),
    /// Report the counts as usage, with one new record each time.
    Report,
}

/// The results. Latency is the time from the first attempt of a request to its complete answer, including retries.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    pub instances: usize,
    pub connections: usize,
    pub registration_seconds: f64,
    pub registrations_per_second: f64,
    pub seconds: f64,
    /// Requests that were granted.
    pub requests: u64,
    pub requests_per_second: f64,
    pub p50_ms: f64,
    pub p99_ms: f64,
    pub p999_ms: f64,
    pub max_ms: f64,
    /// The longest time in which no request was granted. In a failover, this is the gap.
    pub longest_gap_ms: f64,
    /// Answers whose signature was verified, and whose request matched.
    pub verified: u64,
    /// Failed attempts and refusals, counted by cause.
    pub errors: BTreeMap<String, u64>,
    /// How the requests were signed.
    pub signing: String,
}

/// Registers the instances, then sends authorizations. Returns when the load is complete.
///
/// # Errors
/// When the load is not possible, or the instances cannot be registered.
pub async fn run(load: Load) -> Result<Report, AgentError> {
    let invalid = |what: &str, why: String| AgentError::Invalid { what: what.to_owned(), why };
    if load.instances == 0 || load.connections == 0 {
        return Err(invalid("the load", "at least one instance and one connection are needed".into()));
    }
    let roots = certificates_from_pem(load.tls_ca_pem.as_bytes())?;
    let tls = Arc::new(client_config(roots.iter().map(Vec::as_slice))?);
    let target = Target::resolve(&load.url, tls).await.map_err(|why| invalid("the URL", why))?;
    let connections = load.connections.min(load.instances);
    let shared = Arc::new(Shared {
        licenses: serde_json::to_string(&load.licenses).map_err(|e| invalid("the licenses", e.to_string()))?,
        left: AtomicI64::new(load.requests.map_or(i64::MAX, |n| i64::try_from(n).unwrap_or(i64::MAX))),
        registered: Barrier::new(connections),
        clock: wall_clock(),
        target,
        load,
    });
    let began = Instant::now();
    let mut tasks = tokio::task::JoinSet::new();
    for index in 0..connections {
        let worker = Worker::new(Arc::clone(&shared), began);
        tasks.spawn(worker.run(index, connections));
    }
    let mut workers = Vec::with_capacity(connections);
    while let Some(done) = tasks.join_next().await {
        workers.push(done.map_err(|e| invalid("a worker", e.to_string()))??);
    }
    Ok(report(&shared.load, connections, &workers))
}

struct Shared {
    load: Load,
    target: Target,
    licenses: String,
    left: AtomicI64,
    registered: Barrier,
    clock: Clock,
}

struct Simulated {
    key: SigningKey,
    id: String,
    protected: String,
    number: u64,
    /// The next request gives the licenses back.
    gives_back: bool,
    serial: usize,
    seat_key: Option<SeatKey>,
    link: Option<String>,
}

/// One connection and its instances.
struct Worker {
    shared: Arc<Shared>,
    began: Instant,
    connection: Option<Connection>,
    instances: Vec<Simulated>,
    trust: Trust,
    signer: Option<(String, PublicKey)>,
    registered_at: Duration,
    started_at: Duration,
    finished_at: Duration,
    /// For every granted request: when it was granted, as the time since `began`, and how long it took.
    samples: Vec<(Duration, Duration)>,
    verified: u64,
    owed: f64,
    errors: BTreeMap<String, u64>,
}

impl Worker {
    fn new(shared: Arc<Shared>, began: Instant) -> Self {
        Self {
            shared,
            began,
            connection: None,
            instances: Vec::new(),
            trust: Trust::default(),
            signer: None,
            registered_at: Duration::ZERO,
            started_at: Duration::ZERO,
            finished_at: Duration::ZERO,
            samples: Vec::new(),
            verified: 0,
            owed: 0.0,
            errors: BTreeMap::new(),
        }
    }

    async fn run(mut self, index: usize, connections: usize) -> Result<Self, AgentError> {
        if let Some(pin) = self.shared.load.root.clone() {
            self.trust.pin(pin)?;
        }
        for serial in (index..self.shared.load.instances).step_by(connections) {
            let instance = self.register(serial).await?;
            self.instances.push(instance);
        }
        self.registered_at = self.began.elapsed();
        if self.shared.load.requests == Some(0) {
            // A product with no more requests closes its connection, because others may wait for the slot.
            self.connection = None;
        }
        let shared = Arc::clone(&self.shared);
        shared.registered.wait().await;
        if let Work::Renew(_) = shared.load.work {
            for next in 0..self.instances.len() {
                self.authorize(next, None).await?;
            }
            shared.registered.wait().await;
            self.samples.clear();
        }
        self.started_at = self.began.elapsed();
        let start = Instant::now();
        let end = shared.load.duration.map(|d| start + d);
        let (mut next, mut turn) = (0, index);
        while end.is_none_or(|end| Instant::now() < end) && shared.left.fetch_sub(1, Ordering::Relaxed) > 0 {
            if let Work::Renew(every) = shared.load.work {
                tokio::time::sleep_until((start + every.mul_f64(turn as f64 / shared.load.instances as f64)).into())
                    .await;
                turn += connections;
                self.renew(next, turn as u64).await;
            } else {
                self.authorize(next, end).await?;
            }
            if shared.load.reconnect {
                self.connection = None;
            }
            next = (next + 1) % self.instances.len();
        }
        self.finished_at = self.began.elapsed();
        Ok(self)
    }

    async fn register(&mut self, serial: usize) -> Result<Simulated, AgentError> {
        let load = &self.shared.load;
        let sn = format!("{}{serial}", load.prefix);
        let key = key_of(&sn)?;
        let mut payload = RequestPayload::new(RequestType::Register, String::new(), 0);
        payload.token = Some(load.token.clone());
        payload.csr = Some(STANDARD.encode(csr(&key, "simulated")?));
        payload.udi = Some(UdiMember { pid: "SIMULATED".into(), sn });
        payload.product_type = Some("Simulated product".into());
        payload.software_version = Some(env!("CARGO_PKG_VERSION").into());
        let mut retry = Retry::new(Duration::from_millis(20), Duration::from_secs(5));
        let start = Instant::now();
        loop {
            let now = (self.shared.clock)();
            payload.nonce = hex::encode(random::bytes::<12>());
            payload.time = now.0;
            let bytes = serde_json::to_vec(&payload).expect("a struct of strings and numbers always serialises");
            match self.post(sign(&key, None, &bytes)?).await {
                Ok(reply) if reply.signed => return self.registered((key, serial), &reply, &bytes, now),
                Ok(reply) => {
                    let wait = self.repeatable(&reply)?;
                    tokio::time::sleep(retry.next_wait(wait)).await;
                }
                Err(why) => {
                    self.note(why);
                    tokio::time::sleep(retry.next_wait(None)).await;
                }
            }
            if start.elapsed() > REGISTRATION_PATIENCE {
                let last = format!("errors so far: {:?}", self.errors);
                return Err(AgentError::Unreachable { seconds: REGISTRATION_PATIENCE.as_secs(), attempts: 0, last });
            }
        }
    }

    fn registered(
        &mut self,
        (key, serial): (SigningKey, usize),
        reply: &Reply,
        payload: &[u8],
        now: Millis,
    ) -> Result<Simulated, AgentError> {
        let answer = into_result(self.check(&reply.body, payload, now)?)?;
        let AnswerBody::Registered(registered) = answer.body else { return Err(AgentError::unexpected("register")) };
        let id = registered.instance.into_owned();
        let kid = (self.shared.load.work != Work::Report).then(|| id.clone());
        let mut header = Header { kid, ..Header::typ(REQUEST_TYP).with_key(&key.public_key()) };
        header.alg = "EdDSA".into();
        let header = serde_json::to_vec(&header).expect("a struct of strings always serialises");
        Ok(Simulated {
            key,
            id,
            protected: B64.encode(header),
            number: registered.number.unwrap_or_default(),
            gives_back: false,
            serial,
            seat_key: None,
            link: None,
        })
    }

    /// One authorization, repeated under its number until it is answered or the time is up.
    async fn authorize(&mut self, index: usize, end: Option<Instant>) -> Result<(), AgentError> {
        self.instances[index].number += 1;
        let mut start = None;
        let mut retry = Retry::new(Duration::from_millis(2), Duration::from_millis(20));
        loop {
            let now = (self.shared.clock)();
            let payload = self.payload(index, now);
            let body = self.sign(index, &payload)?;
            let start = *start.get_or_insert_with(Instant::now);
            let wait = match self.post(body).await {
                Ok(reply) if reply.signed => {
                    if reply.status == 200 {
                        self.samples.push((self.began.elapsed(), start.elapsed()));
                    }
                    return self.inspect(index, &reply, payload.as_bytes(), now);
                }
                Ok(reply) => self.repeatable(&reply)?,
                Err(why) => {
                    self.note(why);
                    None
                }
            };
            if end.is_some_and(|end| Instant::now() >= end) {
                self.note("unanswered at the end".into());
                return Ok(());
            }
            tokio::time::sleep(retry.next_wait(wait)).await;
        }
    }

    /// One attempt to renew the seats of an instance.
    async fn renew(&mut self, index: usize, counter: u64) {
        let Some(key) = self.instances[index].seat_key.clone() else { return self.note("no seat".into()) };
        let (start, (body, request)) = (Instant::now(), key.request(&self.instances[index].id, counter));
        match self.post(body).await {
            Ok(reply) if key.confirms(&reply.body, &request) => {
                self.samples.push((self.began.elapsed(), start.elapsed()))
            }
            Ok(reply) => self.note(format!("HTTP {}", reply.status)),
            Err(why) => self.note(why),
        }
    }

    /// Verifies the requested share of answers, and every refusal.
    fn inspect(&mut self, index: usize, reply: &Reply, payload: &[u8], now: Millis) -> Result<(), AgentError> {
        self.owed += self.shared.load.verify;
        if reply.status == 200 && self.owed < 1.0 && self.shared.load.work == Work::Authorize {
            return Ok(());
        }
        self.owed = (self.owed - 1.0).max(0.0);
        let answer = self.check(&reply.body, payload, now)?;
        self.verified += 1;
        match answer.body {
            AnswerBody::Authorized(authorized) if authorized.instance == self.instances[index].id => {
                let instance = &mut self.instances[index];
                instance.gives_back = self.shared.load.work == Work::TakeTurns && !authorized.licenses.is_empty();
                instance.seat_key = authorized.seat_key.as_deref().and_then(SeatKey::read);
                instance.link = authorized.link;
                if let Some(refused) = authorized.refused.first() {
                    self.samples.pop();
                    self.note(format!("refused: {}", refused.code));
                }
                Ok(())
            }
            AnswerBody::Reported(_) => Ok(()),
            AnswerBody::Refused(refused) => {
                self.note(format!("refused: {}", refused.code));
                Ok(())
            }
            _ => Err(AgentError::unexpected("authorize")),
        }
    }

    /// Verifies an answer: completely for a new signer, and only with its key for the known one.
    fn check(&mut self, body: &[u8], payload: &[u8], now: Millis) -> Result<Answer<'static>, AgentError> {
        let untrusted = |why: String| AgentError::Untrusted(why);
        let jws: Jws = serde_json::from_slice(body).map_err(|e| untrusted(e.to_string()))?;
        let header = jws.header()?;
        let Some((_, key)) = self.signer.as_ref().filter(|(kid, _)| header.kid.as_ref() == Some(kid)) else {
            let answer = self.trust.verify(body, &sha256(payload), true, now)?;
            let leaf = header.chain()?.into_iter().next();
            let leaf = leaf.ok_or_else(|| untrusted("the first answer shows no certificates".into()))?;
            self.signer = Some((header.kid.unwrap_or_default(), certificate_key(&leaf)?));
            return Ok(answer);
        };
        let bytes = jws.verify(key)?;
        let answer: Answer<'static> = serde_json::from_slice(&bytes).map_err(|e| untrusted(e.to_string()))?;
        if answer.request != B64.encode(sha256(payload)) {
            return Err(untrusted("it answers another request".into()));
        }
        Ok(answer)
    }

    fn payload(&self, index: usize, now: Millis) -> String {
        let instance = &self.instances[index];
        let signer = self.signer.as_ref().map_or("", |(kid, _)| kid);
        let (nonce, time, number) = (hex::encode(random::bytes::<12>()), now.0, instance.number);
        if let Load { work: Work::Report, licenses, prefix, .. } = &self.shared.load {
            let record = |LicenseCount { tag, count }: &_| json!([{"sequence": number, "tag": tag, "amount": count, "from": 0, "to": 0}]);
            let (records, sn) =
                (licenses.first().map(record).unwrap_or_default(), json!(format!("{prefix}{}", instance.serial)));
            return format!(
                r#"{{"type":"report","protocol":{PROTOCOL},"nonce":"{nonce}","time":{time},"signer":"{signer}","udi":{{"pid":"SIMULATED","sn":{sn}}},"product_type":"Simulated product","records":{records}}}"#
            );
        }
        let link = instance.link.as_deref().unwrap_or_default();
        let licenses = if instance.gives_back { "[]" } else { &self.shared.licenses };
        // A chain needs every answer to be read.
        let can = if self.shared.load.verify < 1.0 { r#"["seats"]"# } else { r#"["chain","seats"]"# };
        format!(
            r#"{{"type":"authorize","protocol":{PROTOCOL},"nonce":"{nonce}","time":{time},"number":{number},"signer":"{signer}","can":{can},"link":"{link}","licenses":{licenses}}}"#
        )
    }

    fn sign(&self, index: usize, payload: &str) -> Result<Vec<u8>, AgentError> {
        let instance = &self.instances[index];
        let mut signed = format!("{}.", instance.protected);
        B64.encode_string(payload, &mut signed);
        let signature = B64.encode(instance.key.sign(signed.as_bytes())?);
        let encoded = &signed[instance.protected.len() + 1..];
        let body =
            format!(r#"{{"protected":"{}","payload":"{encoded}","signature":"{signature}"}}"#, instance.protected);
        Ok(body.into_bytes())
    }

    async fn post(&mut self, body: Vec<u8>) -> Result<Reply, String> {
        let shared = Arc::clone(&self.shared);
        let mut connection = self.connection.take();
        let attempt = async {
            let mut open = match connection.take() {
                Some(open) => open,
                None => Connection::open(&shared.target).await?,
            };
            let reply = open.post(&shared.target, body).await?;
            Ok::<_, String>((open, reply))
        };
        // A connection is not used again after a failed request.
        let done = tokio::time::timeout(shared.load.timeout, attempt).await;
        let (open, reply) = done.map_err(|_| "no answer in time".to_owned())??;
        self.connection = Some(open).filter(|_| !reply.last);
        Ok(reply)
    }

    /// Records an unsigned error. Returns how long to wait, or an error when a retry cannot help.
    fn repeatable(&mut self, reply: &Reply) -> Result<Option<Duration>, AgentError> {
        let Ok(problem) = serde_json::from_slice::<RefusedAnswer<'static>>(&reply.body) else {
            self.note(format!("HTTP {}", reply.status));
            return Ok(None);
        };
        self.note(problem.code.clone().into_owned());
        if problem.status == 503 || problem.status == 429 {
            // Ask the standby again soon: this measures the gap of a failover.
            let wait = problem.retry_after_ms.filter(|_| problem.status == 429);
            return Ok(wait.map(Duration::from_millis));
        }
        Err(AgentError::Unsigned(problem))
    }

    fn note(&mut self, what: String) {
        *self.errors.entry(what).or_default() += 1;
    }
}

/// The key of the simulated product with this serial number. It is not secret, so such products
/// must hold nothing of value.
fn key_of(sn: &str) -> Result<SigningKey, PkiError> {
    // RFC 8410: a PKCS#8 Ed25519 key is these bytes and the 32 bytes of the key.
    let mut der = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20".to_vec();
    der.extend(sha256(sn.as_bytes()));
    SigningKey::from_pkcs8_der(&der)
}

/// How long one instance may take to register. When hundreds of thousands register, the server makes them wait.
const REGISTRATION_PATIENCE: Duration = Duration::from_secs(120);

fn report(load: &Load, connections: usize, workers: &[Worker]) -> Report {
    let registered = workers.iter().map(|w| w.registered_at).max().unwrap_or_default().as_secs_f64();
    let finished = workers.iter().map(|w| w.finished_at).max().unwrap_or_default().as_secs_f64();
    let seconds = finished - workers.iter().map(|w| w.started_at).min().unwrap_or_default().as_secs_f64();
    let mut latencies: Vec<Duration> = workers.iter().flat_map(|w| w.samples.iter().map(|s| s.1)).collect();
    latencies.sort_unstable();
    let mut granted: Vec<Duration> = workers.iter().flat_map(|w| w.samples.iter().map(|s| s.0)).collect();
    granted.sort_unstable();
    let gap = granted.windows(2).map(|w| w[1] - w[0]).max().unwrap_or_default();
    let mut errors = BTreeMap::new();
    for (what, count) in workers.iter().flat_map(|w| &w.errors) {
        *errors.entry(what.clone()).or_default() += count;
    }
    let requests = latencies.len() as u64;
    Report {
        instances: load.instances,
        connections,
        registration_seconds: registered,
        registrations_per_second: load.instances as f64 / registered.max(f64::EPSILON),
        seconds,
        requests,
        requests_per_second: requests as f64 / seconds.max(f64::EPSILON),
        p50_ms: quantile(&latencies, 0.5),
        p99_ms: quantile(&latencies, 0.99),
        p999_ms: quantile(&latencies, 0.999),
        max_ms: quantile(&latencies, 1.0),
        longest_gap_ms: gap.as_secs_f64() * 1e3,
        verified: workers.iter().map(|w| w.verified).sum(),
        errors,
        signing: "each request is signed just before it is sent, outside the measured latency".into(),
    }
}

/// The smallest value that is not exceeded by at least `share` of the sorted values, in
/// milliseconds; 0 if there are none.
fn quantile(sorted: &[Duration], share: f64) -> f64 {
    let rank = (share * sorted.len() as f64).ceil() as usize;
    sorted.get(rank.saturating_sub(1)).map_or(0.0, |d| d.as_secs_f64() * 1e3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantiles_are_nearest_rank() {
        let sorted: Vec<Duration> = (1..=100).map(Duration::from_millis).collect();
        assert!((quantile(&sorted, 0.5) - 50.0).abs() < 1e-9);
        assert!((quantile(&sorted, 0.99) - 99.0).abs() < 1e-9);
        assert!((quantile(&sorted, 1.0) - 100.0).abs() < 1e-9);
        assert!(quantile(&[], 0.5).abs() < 1e-9);
    }
}
