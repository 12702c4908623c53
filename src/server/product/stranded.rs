//! Records the hosts that products use, and keeps the alerts about products that know too few of them.

use super::context::{ProductContext, Serving};
use license::{Affected, Alert, AlertKey, AlertKind, Command, InstanceId, Millis, Severity, State, Stranded, UPKEEP};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The time between two counts.
const LOOK: Duration = Duration::from_secs(1);
/// A count reads every instance. It takes at most one part in so many of the time.
const COUNT_SHARE: u32 = 200;
const SIGHTINGS_PER_COMMAND: usize = 1_000;
/// Jobs come and go, but the next one has the same connection string. So their alert stays for this long.
const AFTER_LAST_JOB: Duration = Duration::from_hours(1);
/// An alert names at most so many hosts.
const NAMED_HOSTS: usize = 3;

/// What requests have shown, until it is recorded. See [`Command::NoteUsedHosts`].
#[derive(Default)]
pub(super) struct Sightings(Mutex<BTreeMap<InstanceId, Option<String>>>);

impl Sightings {
    pub fn note(&self, instance: InstanceId, host: Option<String>) {
        self.0.lock().insert(instance, host);
    }

    /// Never returns.
    pub async fn watch(&self, context: &ProductContext) {
        let mut pause = LOOK;
        let mut last_job: Option<Instant> = None;
        loop {
            sleep(pause).await;
            if context.serving.serving() != Serving::Active || !context.ledger.state().has_product_addresses() {
                continue;
            }
            self.record(context).await;
            let began = Instant::now();
            let state = context.ledger.state();
            let stranded = state.stranded();
            pause = LOOK.max(began.elapsed() * COUNT_SHARE);
            if stranded.after_failover.has_jobs {
                last_job = Some(began);
            }
            let awaits_jobs =
                last_job.is_some_and(|at| at.elapsed() < AFTER_LAST_JOB) && state.product_hosts().len() > 1;
            if stranded.after_failover.count > 0 || !awaits_jobs {
                keep(context, &state, Stranded::NODE_ADDRESS, at_one_node(&stranded)).await;
            }
            keep(context, &state, Stranded::FORMER_ADDRESS, at_no_node(&stranded.now)).await;
        }
    }

    async fn record(&self, context: &ProductContext) {
        let state = context.ledger.state();
        let mut sightings = std::mem::take(&mut *self.0.lock());
        let removed = state.instances_with_used_hosts().filter(|id| state.instance(*id).is_none());
        sightings.extend(removed.map(|id| (id, None)));
        for part in Vec::from_iter(sightings).chunks(SIGHTINGS_PER_COMMAND) {
            let command = Command::NoteUsedHosts { sightings: part.to_vec() };
            if let Err(error) = context.ledger.propose(0, UPKEEP, command).await {
                tracing::info!(%error, "the addresses that products use could not be recorded; it is tried again");
                let mut pending = self.0.lock();
                part.iter().cloned().for_each(|(id, host)| _ = pending.entry(id).or_insert(host));
            }
        }
    }
}

/// Raises, updates or clears one alert. `words` are its message and its action.
async fn keep(context: &ProductContext, state: &State, source: &str, words: Option<(String, String)>) {
    let key = AlertKey { kind: AlertKind::ProductsStranded, source: source.to_owned() };
    let command = match (words, state.alert(&key)) {
        (None, None) => return,
        (Some((message, action)), Some(open)) if open.message == message && open.action == action => return,
        (None, Some(_)) => Command::ClearAlert { key },
        (Some((message, action)), _) => {
            let severity = if source == Stranded::FORMER_ADDRESS { Severity::Major } else { Severity::Minor };
            let raised = Millis(0);
            let alert = Alert { key, severity, account: None, raised, due: None, message, action, acknowledged: None };
            Command::RaiseAlert { alert }
        }
    };
    if let Err(error) = context.ledger.propose(0, UPKEEP, command).await {
        tracing::info!(%error, "an alert could not be recorded; it is tried again");
    }
}

fn at_one_node(stranded: &Stranded) -> Option<(String, String)> {
    let affected = &stranded.after_failover;
    let host = affected.hosts.first()?;
    let subject = products(affected, "reaches", "reach");
    let message = format!(
        "{subject} the cluster only at a node's own address ({}), and would not survive a failover or a switchover.",
        hosts(affected)
    );
    // Halfway through that advice, the old address is already free.
    let remedy = match stranded.now.hosts.first() {
        Some(former) => format!("run `licraft ha deploy --vip {former}`"),
        None => format!("give the host at {host} a new address, and run `licraft ha deploy --vip {host}`"),
    };
    let action = format!(
        "Products with a current SDK learn all addresses at their next contact. For older ones, {remedy}. {}",
        examples(affected)
    );
    Some((message, action))
}

fn at_no_node(affected: &Affected) -> Option<(String, String)> {
    affected.hosts.first()?;
    let subject = products(affected, "knows", "know");
    let message = format!("{subject} only addresses that this server no longer has ({}).", hosts(affected));
    let action = format!(
        "Give the server such an address again, or give these products the connection string from `licraft token list \
         --reveal`. They stay registered. {}",
        examples(affected)
    );
    Some((message, action))
}

fn products(affected: &Affected, singular: &str, plural: &str) -> String {
    match affected.count {
        1 => format!("1 product {singular}"),
        count => format!("{count} products {plural}"),
    }
}

fn hosts(affected: &Affected) -> String {
    Vec::from_iter(affected.hosts.iter().take(NAMED_HOSTS).map(String::as_str)).join(", ")
}

fn examples(affected: &Affected) -> String {
    let ids = Vec::from_iter(affected.examples.iter().map(ToString::to_string));
    let more = if affected.count > ids.len() as u64 { " and others" } else { "" };
    format!("Instance IDs: {}{more}.", ids.join(", "))
}
