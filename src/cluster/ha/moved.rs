//! Nodes with new addresses. Such a node reports its new addresses when it renews its certificate
//! ([`super::renewal`]). The active node then tells Raft to use them. The sender may also be a copy of the
//! node, so an administrator must confirm each move before that node receives new keys.

use super::alerts::moved_alert;
use super::facts::is_here;
use ledger::Ledger;
use license::{Command, MAX_MESSAGE, Member, NewEvent, Outcome, Settings, Severity, State};
use net::{AdminError, Kind};
use operations::Progress;
use pki::random;
use raft::Pace;
use raft::Replica;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use store::NodeInfo;

/// A connection attempt at the old address may have to time out first.
const FOUND: Duration = Duration::from_secs(8);

/// Whether the others still use an old address of this node.
pub(super) fn has_moved(replica: &Replica) -> bool {
    let options = replica.options();
    replica.membership().members().get(&options.node_id).is_some_and(|known| *known != options.info)
}

/// Why a member cannot have these addresses. It receives a certificate for them, so no other member may use them.
/// `name` is the name of the member.
#[must_use]
pub(super) fn taken(state: &State, name: &str, public: IpAddr, cluster: SocketAddr) -> Option<String> {
    let settings = state.settings();
    let own = |taken: &str| taken == public.to_string() || taken == cluster.ip().to_string();
    let mut others = state.members().filter(|m| !m.is_retired() && m.name != name);
    if let Some(other) = others.find(|m| own(&m.public_address) || m.cluster_address == cluster.to_string()) {
        return Some(format!(
            "{} already uses {}; set another `address` in the node file of this node, or first remove the other node",
            other.name, other.public_address
        ));
    }
    // Without a virtual address, the name of the server may be the address of its node.
    let shared = settings.vip.iter().chain(Some(&settings.host_common_name).filter(|_| !settings.vip.is_empty()));
    let shared = shared.into_iter().find(|name| own(name))?;
    Some(format!("{shared} is the virtual address; set another `address` in the node file of this node"))
}

/// Records the addresses of the member with this name, which has proved its identity with its key. Does nothing if they
/// are already known. Otherwise only the active node can do it.
///
/// # Errors
/// When the addresses are not valid, or cannot be recorded.
pub(super) async fn record_addresses(
    ledger: &dyn Ledger,
    name: &str,
    public: &str,
    cluster: &str,
) -> Result<(), AdminError> {
    let state = ledger.state();
    let known = state.members().find(|member| !member.is_retired() && member.name == name);
    let Some(known) =
        known.filter(|known| (known.public_address.as_str(), known.cluster_address.as_str()) != (public, cluster))
    else {
        return Ok(());
    };
    let why = match (public.parse(), cluster.parse()) {
        (Ok(public), Ok(cluster)) => taken(&state, name, public, cluster),
        _ => Some("these addresses are not valid".to_owned()),
    };
    if let Some(why) = why {
        return Err(AdminError::new(Kind::Invalid, format!("{name} cannot be at `{public}` and `{cluster}`"))
            .because(why)
            .hint("correct `address` and `raft.listen` in its node file"));
    }
    let message =
        format!("{name} has moved from {} to {public}. Its cluster address is now {cluster}.", known.public_address);
    let mut commands = Vec::new();
    if state.members().filter(|member| !member.is_retired()).count() > 1 {
        // Even if the node has come back to an old address, the alert must show where its key was used in the meantime.
        let before = state.unconfirmed_move(name).map(|alert| &*alert.message);
        let all = before.map_or_else(|| message.clone(), |before| format!("{before} {message}"));
        let told = if all.len() <= MAX_MESSAGE { all } else { before.unwrap_or_default().to_owned() };
        commands.push(Command::RaiseAlert { alert: moved_alert(name, told) });
    }
    // Before there is a virtual address, products use the address of the node.
    if state.settings().vip.is_empty() && state.settings().host_common_name == known.public_address {
        let settings = Settings { host_common_name: public.to_owned(), ..state.settings().clone() };
        commands.push(Command::SetSettings { settings });
    }
    let (public_address, cluster_address) = (public.to_owned(), cluster.to_owned());
    commands.push(Command::PutMember { member: Member { public_address, cluster_address, ..known.clone() } });
    let event = NewEvent { severity: Severity::Informational, account: None, kind: "member-moved".into(), message };
    commands.push(Command::NoteEvent { event });
    let actor = format!("node {name}");
    for command in commands {
        if let Outcome::Refused(refusal) = ledger.propose(random::u128(), &actor, command).await? {
            return Err(refusal.into());
        }
    }
    Ok(())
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
    let same_port =
        || Some(SocketAddr::new(address.parse().ok()?, info.cluster_address.parse::<SocketAddr>().ok()?.port()));
    let address =
        address.parse().ok().or_else(same_port).map(|address: SocketAddr| address.to_string()).ok_or_else(|| {
            AdminError::new(Kind::Invalid, format!("`{address}` is not an IP address"))
                .hint(format!("use `raft.listen` from the node file of {name}, or else its `address`"))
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
            why = error.to_string();
            changes.next().await;
        }
    };
    if tokio::time::timeout(FOUND, found).await.is_err() {
        replica.connect().redirect(id, &info, before.as_deref());
        return Err(AdminError::new(Kind::Unreachable, format!("{name} is not at {address}, so nothing was changed"))
            .because(why)
            .hint(format!("start {name}, and check the addresses in its node file")));
    }
    progress
        .step(format!("{name} has proved its identity. The cluster records its new addresses when a node is active."));
    Ok(())
}

/// Whether an operator has said that the member with this name is at `address`.
pub(super) fn is_expected_at(replica: &Replica, name: &str, address: &str) -> bool {
    let mut named = replica.membership().members().into_iter().filter(|(_, info)| info.name == name);
    named.any(|(id, info)| replica.connect().redirected(id, &info).is_some_and(|to| to == address))
}

/// Copies the recorded addresses into the membership while this node is active.
pub async fn follow(replica: &Replica) {
    let mut changes = replica.changes(Pace::Slow);
    loop {
        if replica.serves() {
            update(replica).await;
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
