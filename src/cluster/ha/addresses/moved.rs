//! Nodes with new addresses. Such a node reports its new addresses when it renews its certificate
//! (`keys/renewal.rs`). The active node then tells Raft to use them. The sender may also be a copy of the
//! node, so an administrator must confirm each move before that node receives new keys.

use crate::observation::facts::{has_shared_address, is_here};
use config::{is_host, split_port, with_port};
use license::{AlertValues, Command, EventValues, Member, NewAlert, Outcome, Settings, Severity, State, Text};
use net::{AdminError, Kind};
use operations::Progress;
use pki::random;
use raft::{Failure, Pace, PeerError, Refusal, Replica};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use store::NodeInfo;

/// A connection attempt at the old address may have to time out first.
const FOUND: Duration = Duration::from_secs(8);

/// Whether the others still use an old address of this node.
pub(crate) fn has_moved(replica: &Replica) -> bool {
    let options = replica.options();
    replica.membership().members().get(&options.node_id).is_some_and(|known| *known != options.info)
}

/// The host in a cluster address, if that is valid.
pub(crate) fn cluster_host(address: &str) -> Option<String> {
    let named = || split_port(address).map(|(host, _)| host.to_owned()).filter(|host| is_host(host));
    address.parse().ok().map(|address: SocketAddr| address.ip().to_string()).or_else(named)
}

fn is_name(host: &str) -> bool {
    host.parse::<IpAddr>().is_err()
}

/// Why a member cannot have these addresses. It receives a certificate for them, so no other member may use them.
/// `name` is the name of the member.
#[must_use]
pub(crate) fn taken(state: &State, name: &str, public: &str, cluster: &str) -> Option<String> {
    taken_unless(state, name, public, cluster, |_| false)
}

/// As [`taken`]. The recorded addresses of a member that `has_left` them are free, so that nodes can swap addresses.
fn taken_unless(
    state: &State,
    name: &str,
    public: &str,
    cluster: &str,
    has_left: impl Fn(&Member) -> bool,
) -> Option<String> {
    let Some(private) = cluster_host(cluster).filter(|_| is_host(public)) else {
        return Some("these addresses are not valid".to_owned());
    };
    let own = |taken: &str| taken == public || taken == private;
    let change = format!(
        "set another `{}` in the configuration file of this node",
        if is_name(public) { "host" } else { "address" }
    );
    let others = || state.members().filter(|m| !m.is_retired() && m.name != name);
    if let Some(other) =
        others().filter(|m| !has_left(m)).find(|m| own(&m.public_address) || m.cluster_address == cluster)
    {
        return Some(format!(
            "{} already uses {}; {change}, or first remove the other node",
            other.name, other.public_address
        ));
    }
    let settings = state.settings();
    // The name of a stand-alone server may be the address of its node.
    if !has_shared_address(settings) || settings.vip.is_empty() && others().next().is_none() {
        return None;
    }
    let shared =
        settings.shared_hosts().into_iter().chain([settings.host_common_name.clone()]).find(|host| own(host))?;
    let what = if settings.vip.is_empty() { "the name of the cluster" } else { "the virtual IP" };
    Some(format!("{shared} is {what}; {change}"))
}

/// Why one of the addresses leads nowhere. A typing mistake must not cut off a node that still answers at its old one.
pub(crate) async fn unresolved(public: &str, cluster: &str) -> Option<String> {
    let private = cluster_host(cluster)?;
    tokio::try_join!(net::resolve(public), net::resolve(&private)).err().map(|error| error.to_string())
}

/// The last report of a member about itself.
pub(super) fn reported(replica: &Replica, member: &Member) -> Option<raft::Probing> {
    match member.node_id == replica.options().node_id {
        true => (replica.options().probing)(),
        false => replica.peer_reports().into_iter().find(|report| report.node_id == member.node_id)?.probing,
    }
}

/// The public and the cluster address that a member reports, if they are not the recorded ones.
fn new_addresses(replica: &Replica, member: &Member) -> Option<(String, String)> {
    let probing = reported(replica, member)?;
    let reported = probing.public_address.zip(probing.cluster_address);
    reported.filter(|(public, cluster)| *public != member.public_address || *cluster != member.cluster_address)
}

fn has_left(replica: &Replica, member: &Member) -> bool {
    new_addresses(replica, member).is_some()
        || matches!(replica.failure(member.node_id), Some((Failure::OtherNode(_), _)))
}

/// Records the moves that an operator has announced. Such a node may not know where to report its move.
async fn record_expected(replica: &Replica) {
    let state = replica.ledger().state();
    for member in state.members().filter(|member| !member.is_retired()) {
        if let Some((public, cluster)) = new_addresses(replica, member)
            && is_expected_at(replica, &member.name, &cluster)
            && let Err(error) = record_addresses(replica, &member.name, &public, &cluster).await
        {
            tracing::debug!(%error, why = error.why, "a move is not recorded; the moved node logs the reason");
        }
    }
}

/// Records the addresses of the member with this name, which has proved its identity with its key. Does nothing if they
/// are already known. Otherwise only the active node can do it.
///
/// # Errors
/// When the addresses are not valid, or cannot be recorded.
pub(crate) async fn record_addresses(
    replica: &Replica,
    name: &str,
    public: &str,
    cluster: &str,
) -> Result<(), AdminError> {
    let ledger = replica.ledger();
    let elsewhere = |state: &State| {
        let known = state.members().find(|member| !member.is_retired() && member.name == name);
        known.filter(|known| known.public_address != public || known.cluster_address != cluster).cloned()
    };
    if elsewhere(&ledger.state()).is_none() {
        return Ok(());
    }
    let unresolved = unresolved(public, cluster).await;
    // After the lookups, which may take long.
    let state = ledger.state();
    let Some(known) = elsewhere(&state) else { return Ok(()) };
    let why = taken_unless(&state, name, public, cluster, |member| has_left(replica, member)).or(unresolved);
    if let Some(why) = why {
        return Err(AdminError::new(Kind::Invalid, format!("{name} cannot be at `{public}` and `{cluster}`"))
            .because(why)
            .hint("correct `host`, `address` and `raft.listen` in its configuration file"));
    }
    let moved = EventValues::NodeMoved {
        node: Text::new(name),
        from: Text::new(&known.public_address),
        to: Text::new(public),
        cluster_address: Text::new(cluster),
    };
    let mut commands = Vec::new();
    if state.members().filter(|member| !member.is_retired()).count() > 1 {
        commands.push(moved_alert(&state, &known, public, cluster).command());
    }
    // Without a shared address, products use the address of the node. If it only gets a name, they still do.
    let gets_name = is_name(public) && !is_name(&known.public_address);
    if !has_shared_address(state.settings()) && !gets_name && state.settings().host_common_name == known.public_address
    {
        let settings = Settings { host_common_name: public.to_owned(), ..state.settings().clone() };
        commands.push(Command::SetSettings { settings });
    }
    let (public_address, cluster_address) = (public.to_owned(), cluster.to_owned());
    commands.push(Command::PutMember { member: Member { public_address, cluster_address, ..known } });
    commands.push(moved.command(Severity::Informational));
    let actor = format!("node {name}");
    for command in commands {
        if let Outcome::Refused(refusal) = ledger.propose(random::u128(), &actor, command).await? {
            return Err(refusal.into());
        }
    }
    Ok(())
}

/// The alert for a node that has proved with its key that it has a new address.
fn moved_alert(state: &State, known: &Member, public: &str, cluster: &str) -> NewAlert {
    /// The earlier addresses that the alert keeps. The event log has all.
    const EARLIER: usize = 3;
    // Even if the node has come back to an old address, the alert must show where its key was used in the meantime.
    let mut addresses = match state.unconfirmed_move(&known.name).and_then(|open| open.values.as_deref()) {
        Some(AlertValues::NodeMoved { addresses, .. }) => addresses.clone(),
        _ => vec![Text::new(&known.public_address)],
    };
    addresses.truncate(EARLIER);
    addresses.push(Text::new(public));
    let values =
        AlertValues::NodeMoved { node: Text::new(&known.name), addresses, cluster_address: Text::new(cluster) };
    NewAlert::new(&known.name, Severity::Minor, values)
}

/// `ha set-address`. A node can report a move only to an active node at a known address, so after a move of all nodes
/// there is none. This only says where to call. The key proves which node answers, and it then reports its move itself.
///
/// # Errors
/// When the node does not answer there. Then nothing has changed.
pub async fn set_address(replica: &Replica, name: &str, address: &str, progress: &Progress) -> Result<(), AdminError> {
    let mut others = replica.membership().members().into_iter().filter(|(id, _)| *id != replica.options().node_id);
    let (id, info) = others.find(|(_, info)| info.name == name).ok_or_else(|| {
        AdminError::new(Kind::NotFound, format!("there is no other node called {name}"))
            .command("ha status")
            .then(" shows the nodes")
    })?;
    let by_host = || {
        let (host, port) = split_port(address).or(split_port(&info.cluster_address).map(|(_, port)| (address, port)))?;
        Some(with_port(config::host(host)?, port))
    };
    let address =
        address.parse().ok().map(|address: SocketAddr| address.to_string()).or_else(by_host).ok_or_else(|| {
            AdminError::new(Kind::Invalid, format!("`{address}` is not an IP address or a host name")).hint(format!(
                "use the first of `raft.host`, `raft.listen`, `host` and `address` in the configuration file of {name}"
            ))
        })?;
    let before = replica.connect().redirected(id, &info);
    if is_here(replica, name) {
        let place = before.unwrap_or(info.cluster_address);
        return match place == address {
            true => {
                progress.step(format!("{name} already answers at {address}."));
                Ok(())
            }
            false => Err(AdminError::new(Kind::State, format!("{name} answers at {place}, so it has not moved"))
                .hint("if that machine is a copy, stop it first")),
        };
    }
    progress.step(format!("Calling {name} at {address}..."));
    replica.connect().redirect(id, &info, Some(&address));
    let mut why = "no answer in time".to_owned();
    let found = async {
        let mut changes = replica.changes(Pace::Normal);
        while let Err(error) = replica.ask(id, &info).await {
            // It has proved its identity, and the epochs can now meet.
            if matches!(error, PeerError::Refused(Refusal::Epoch(_))) {
                break;
            }
            why = error.to_string();
            changes.next().await;
        }
    };
    if tokio::time::timeout(FOUND, found).await.is_err() {
        replica.connect().redirect(id, &info, before.as_deref());
        return Err(AdminError::new(Kind::Unreachable, format!("{name} is not at {address}, so nothing was changed"))
            .because(why)
            .hint(format!("start {name}, and check the addresses in its configuration file")));
    }
    progress
        .step(format!("{name} has proved its identity. The cluster records its new addresses when a node is active."));
    Ok(())
}

/// Whether an operator has said that the member with this name is at `address`.
pub(crate) fn is_expected_at(replica: &Replica, name: &str, address: &str) -> bool {
    let mut named = replica.membership().members().into_iter().filter(|(_, info)| info.name == name);
    named.any(|(id, info)| replica.connect().redirected(id, &info).is_some_and(|to| to == address))
}

/// Copies the recorded addresses into the membership while this node is active.
pub async fn follow(replica: &Replica) {
    let mut changes = replica.changes(Pace::Slow);
    loop {
        if replica.serves() {
            record_expected(replica).await;
            update(replica).await;
            super::advertised::record(replica).await;
        }
        changes.next().await;
    }
}

async fn update(replica: &Replica) {
    let state = replica.ledger().state();
    for (id, info) in replica.membership().members() {
        let Some(member) = state.member(id).filter(|member| !member.is_retired()) else { continue };
        let (public_address, cluster_address) = (member.public_address.clone(), member.cluster_address.clone());
        let newest = NodeInfo { public_address, cluster_address, ..info.clone() };
        if newest == info {
            continue;
        }
        match replica.membership().update(id, newest).await {
            Ok(()) => {
                tracing::info!(node = info.name, address = member.cluster_address, "uses its new address now")
            }
            Err(error) => tracing::warn!(node = info.name, %error, "cannot use its new address yet"),
        }
    }
}
