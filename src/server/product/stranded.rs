//! Keeps the alerts about products that know too few of this server's addresses.

use super::context::{ProductContext, Serving};
use super::sightings::Sightings;
use license::{
    Affected, AlertKey, AlertKind, AlertValues, Command, NameTarget, NewAlert, Settings, Severity, State, Stranded,
    Text, UPKEEP,
};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The time between two counts.
const LOOK: Duration = Duration::from_secs(1);
/// A count reads every instance. It takes at most one part in so many of the time.
const COUNT_SHARE: u32 = 200;
/// An alert names at most so many hosts.
const NAMED_HOSTS: usize = 3;

/// Never returns.
pub(super) async fn watch(context: &ProductContext, sightings: &Sightings) {
    let mut pause = LOOK;
    loop {
        sleep(pause).await;
        if context.serving.serving() != Serving::Active {
            continue;
        }
        sightings.record(context).await;
        let state = context.ledger.state();
        let name = name_target(&state).await;
        let began = Instant::now();
        let stranded = state.stranded(&name);
        pause = LOOK.max(began.elapsed() * COUNT_SHARE);
        keep(context, &state, Stranded::NODE_ADDRESS, at_one_node(&state, &stranded)).await;
        keep(context, &state, Stranded::FORMER_ADDRESS, at_no_node(&stranded.now)).await;
        let nodes = Vec::from_iter(state.unadvertised_nodes(&name).into_iter().map(Text::new));
        let is_due = state.is_upgraded() && !nodes.is_empty();
        keep(context, &state, Stranded::OUTSIDE_ADDRESS, is_due.then_some(AlertValues::NodesUnadvertised { nodes }))
            .await;
    }
}

/// Where the host common name leads, as this node sees it.
pub async fn name_target(state: &State) -> NameTarget {
    let settings = state.settings();
    let name = &settings.host_common_name;
    // Each host of the server, with its spelling in the records.
    let inside = settings.shared_hosts().into_iter().chain(state.data_nodes().map(|node| node.public_address.clone()));
    let outside = state.advertised_addresses().map(|address| (Settings::host_of(address).to_owned(), address.clone()));
    let hosts = Vec::from_iter(inside.map(|host| (host.clone(), host)).chain(outside));
    if let Some((_, target)) = hosts.iter().find(|(host, _)| host == name) {
        return NameTarget::Host(target.clone());
    }
    if name.is_empty() {
        return NameTarget::Unknown;
    }
    let Ok(addresses) = net::resolve(name).await else { return NameTarget::Unknown };
    for (host, target) in hosts {
        if net::resolve(&host).await.is_ok_and(|own| own.iter().any(|address| addresses.contains(address))) {
            return NameTarget::Host(target);
        }
    }
    // `/etc/hosts` often leads a host's own name to the loopback interface, which says nothing about products.
    if addresses.iter().all(std::net::IpAddr::is_loopback) { NameTarget::Unknown } else { NameTarget::Elsewhere }
}

/// Raises, updates or clears one alert.
async fn keep(context: &ProductContext, state: &State, source: &str, values: Option<AlertValues>) {
    let key = AlertKey { kind: AlertKind::ProductsStranded, source: source.to_owned() };
    let severity = if source == Stranded::FORMER_ADDRESS { Severity::Major } else { Severity::Minor };
    let command = match values.map(|values| NewAlert::new(source, severity, values)) {
        Some(alert) if !alert.is_open(state) => alert.command(),
        None if state.alert(&key).is_some() => Command::ClearAlert { key },
        _ => return,
    };
    if let Err(error) = context.ledger.propose(0, UPKEEP, command).await {
        tracing::info!(%error, "an alert could not be recorded; it is tried again");
    }
}

fn at_one_node(state: &State, stranded: &Stranded) -> Option<AlertValues> {
    let affected = &stranded.after_failover;
    // Halfway through the advice for agents that cannot learn, their address is already free.
    let is_used = |host: &&String| state.instances_with_used_hosts().any(|id| state.used_hosts(id).contains(host));
    let free_host = stranded.now.hosts.iter().find(is_used).map(Text::new);
    Some(AlertValues::ProductsAtOneNode {
        count: affected.count,
        hosts: hosts(affected)?,
        free_host,
        instances: affected.examples.clone(),
    })
}

fn at_no_node(affected: &Affected) -> Option<AlertValues> {
    Some(AlertValues::ProductsAtFormerAddress {
        count: affected.count,
        hosts: hosts(affected)?,
        instances: affected.examples.clone(),
    })
}

/// `None` if no product is affected.
fn hosts(affected: &Affected) -> Option<Vec<Text>> {
    (!affected.hosts.is_empty()).then(|| affected.hosts.iter().take(NAMED_HOSTS).map(Text::new).collect())
}
