//! The load generator: many product instances in memory, which share a few open connections.

mod wire;

use agent::message::RefusedAnswer;
use agent::{Action, AgentError, Call, Core, Event, Failure, LicenseCount, Product, Retry, RootPin, Settings};
use client::now;
use pki::ca::certificates_from_pem;
use pki::tls::client_config;
use rustls::client::Resumption;
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::Barrier;
use url::Url;
use wire::{Connection, Reply, Target};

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
    run_with(load, Options::default()).await
}

/// Settings of a load that only the command line offers.
#[derive(Clone, Copy, Default)]
pub(crate) struct Options {
    /// Instance N sends the user `userN` and the host name `hostN`.
    pub has_names: bool,
    /// No connection resumes the TLS session of an earlier one.
    pub full_handshake: bool,
}

/// Like [`run`], with further options.
pub(crate) async fn run_with(load: Load, options: Options) -> Result<Report, AgentError> {
    let invalid = |what: &str, why: String| AgentError::Invalid { what: what.to_owned(), why };
    if load.instances == 0 || load.connections == 0 {
        return Err(invalid("the load", "at least one instance and one connection are needed".into()));
    }
    let roots = certificates_from_pem(load.tls_ca_pem.as_bytes())?;
    let tls = Arc::new(client_config(roots.iter().map(Vec::as_slice))?);
    let target = Target::resolve(&load.url, tls).await.map_err(|why| invalid("the URL", why))?;
    let connections = load.connections.min(load.instances);
    let shared = Arc::new(Shared {
        left: AtomicI64::new(load.requests.map_or(i64::MAX, |n| i64::try_from(n).unwrap_or(i64::MAX))),
        registered: Barrier::new(connections),
        load,
        has_names: options.has_names,
    });
    let began = Instant::now();
    let mut tasks = tokio::task::JoinSet::new();
    for index in 0..connections {
        let target = if options.full_handshake {
            target.with_resumption(Resumption::disabled())
        } else if shared.load.reconnect {
            // A shared cache holds too few tickets for all workers to resume their sessions.
            target.with_resumption(Resumption::default())
        } else {
            target.clone()
        };
        let worker = Worker::new(Arc::clone(&shared), target, began);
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
    has_names: bool,
    left: AtomicI64,
    registered: Barrier,
}

/// One connection and its instances.
struct Worker {
    shared: Arc<Shared>,
    began: Instant,
    target: Target,
    connection: Option<Connection>,
    instances: Vec<Core>,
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
    fn new(shared: Arc<Shared>, target: Target, began: Instant) -> Self {
        Self {
            shared,
            began,
            target,
            connection: None,
            instances: Vec::new(),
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
        for serial in (index..self.shared.load.instances).step_by(connections) {
            self.register(serial).await?;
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
                self.turn(next, Work::Authorize, None).await?;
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
            }
            self.turn(next, shared.load.work, end).await?;
            if shared.load.reconnect {
                self.connection = None;
            }
            next = (next + 1) % self.instances.len();
        }
        self.finished_at = self.began.elapsed();
        Ok(self)
    }

    async fn register(&mut self, serial: usize) -> Result<(), AgentError> {
        let load = &self.shared.load;
        let product = Product {
            pid: "SIMULATED".into(),
            sn: format!("{}{serial}", load.prefix),
            product_type: "Simulated product".into(),
            software_version: env!("CARGO_PKG_VERSION").into(),
            host_name: self.shared.has_names.then(|| format!("host{serial}")),
            ..Product::default()
        };
        let settings = Settings {
            urls: vec![load.url.to_string()],
            root: Some(load.root.clone().unwrap_or(RootPin::Any)),
            timeout_ms: Some(PATIENCE_MS),
            user: self.shared.has_names.then(|| format!("user{serial}")),
            ..Settings::default()
        };
        self.instances.push(Core::simulated(settings, product, self.instances.first(), now())?);
        let call = Call::Register { token: load.token.clone(), new_key: false };
        self.call(self.instances.len() - 1, call, None).await.map(drop)
    }

    /// One request of an instance, with its result in the figures.
    async fn turn(&mut self, index: usize, work: Work, end: Option<Instant>) -> Result<(), AgentError> {
        self.owed += self.shared.load.verify;
        let verify = self.owed >= 1.0;
        self.owed -= f64::from(verify);
        self.instances[index].next_turn(verify);
        let licenses = self.shared.load.licenses.clone();
        let call = match work {
            Work::TakeTurns if self.instances[index].holds().0 => Call::Request(Vec::new()),
            Work::TakeTurns | Work::Authorize => Call::Request(licenses),
            Work::Renew(_) => Call::RenewSeats,
            Work::Report => {
                for LicenseCount { tag, count } in licenses.into_iter().take(1) {
                    self.call(index, Call::Measure { tag, amount: count, seconds: 0 }, None).await?;
                }
                Call::Report { token: None }
            }
        };
        match (self.call(index, call, end).await, self.instances[index].holds().1) {
            (Ok(None), _) => self.note("unanswered at the end".into()),
            (Ok(Some(latency)), None) => {
                self.samples.push((self.began.elapsed(), latency));
                self.verified += u64::from(verify);
            }
            (Ok(_), Some(refused)) => self.note(format!("refused: {}", refused.code)),
            (Err(AgentError::Refused { code, .. }), _) => self.note(format!("refused: {code}")),
            (Err(error), _) => return Err(error),
        }
        Ok(())
    }

    /// Drives a core through a call, and saves nothing. Returns the latency, or `None` without an answer until `end`.
    async fn call(&mut self, index: usize, call: Call, end: Option<Instant>) -> Result<Option<Duration>, AgentError> {
        // After the registration, it asks again sooner than a product: this measures the gap of a failover.
        let mut retry = if matches!(call, Call::Register { .. }) { Retry::new(20, 5_000) } else { Retry::new(2, 20) };
        let (mut event, mut start, mut latency, mut asked) = (Event::Call(call), None, None, None);
        loop {
            event = match self.instances[index].step(event, now()) {
                Action::Save => Event::Saved,
                Action::Send(request) => {
                    let start = *start.get_or_insert_with(Instant::now);
                    match self.post(request.body).await {
                        Ok(reply) => {
                            latency = Some(start.elapsed());
                            asked = if reply.signed { None } else { self.note_problem(&reply) };
                            Event::Answer { status: reply.status, body: reply.body.into() }
                        }
                        Err(why) => {
                            self.note(why.clone());
                            Event::Failed(Failure::Network, why)
                        }
                    }
                }
                Action::Wait(_) if end.is_some_and(|end| Instant::now() >= end) => return Ok(None),
                Action::Wait(_) => {
                    tokio::time::sleep(Duration::from_millis(retry.next(asked.take().unwrap_or_default()))).await;
                    Event::Waited
                }
                Action::Write(_) => return Ok(None),
                Action::Done(result) => return result.map(|()| latency),
            };
        }
    }

    async fn post(&mut self, body: Vec<u8>) -> Result<Reply, String> {
        let shared = Arc::clone(&self.shared);
        let mut connection = self.connection.take();
        let attempt = async {
            let mut open = match connection.take() {
                Some(open) => open,
                None => Connection::open(&self.target).await?,
            };
            let reply = open.post(&self.target, body).await?;
            Ok::<_, String>((open, reply))
        };
        // A connection is not used again after a failed request.
        let done = tokio::time::timeout(shared.load.timeout, attempt).await;
        let (open, reply) = done.map_err(|_| "no answer in time".to_owned())??;
        self.connection = (!reply.last).then_some(open);
        Ok(reply)
    }

    /// Counts an unsigned error. Returns how long a busy server has asked to wait.
    fn note_problem(&mut self, reply: &Reply) -> Option<u64> {
        let problem = serde_json::from_slice::<RefusedAnswer<'static>>(&reply.body).ok();
        self.note(
            problem.as_ref().map_or_else(|| format!("HTTP {}", reply.status), |problem| problem.code.to_string()),
        );
        problem?.retry_after_ms.filter(|_| reply.status == 429)
    }

    fn note(&mut self, what: String) {
        *self.errors.entry(what).or_default() += 1;
    }
}

/// How long one call may take. When hundreds of thousands register, the server makes them wait.
const PATIENCE_MS: u64 = 120_000;

fn report(load: &Load, connections: usize, workers: &[Worker]) -> Report {
    let registered = workers.iter().map(|w| w.registered_at).max().unwrap_or_default().as_secs_f64();
    let finished = workers.iter().map(|w| w.finished_at).max().unwrap_or_default().as_secs_f64();
    let seconds = finished - workers.iter().map(|w| w.started_at).min().unwrap_or_default().as_secs_f64();
    let mut latencies: Vec<Duration> = workers.iter().flat_map(|w| w.samples.iter().map(|s| s.1)).collect();
    latencies.sort_unstable();
    let mut granted: Vec<Duration> = workers.iter().flat_map(|w| w.samples.iter().map(|s| s.0)).collect();
    granted.sort_unstable();
    let gap = granted.array_windows().map(|[a, b]| *b - *a).max().unwrap_or_default();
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
