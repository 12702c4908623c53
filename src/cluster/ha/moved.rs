//! Nodes with new addresses. Such a node reports its new addresses when it renews its certificate
//! ([`super::renewal`]). The active node then tells Raft to use them. The sender may also be a copy of the
//! node, so an administrator must confirm each move before that node receives new keys.

use super::alerts::moved_alert;
use ledger::Ledger;
use license::{Command, MAX_MESSAGE, Member, NewEvent, Outcome, Settings, Severity, State};
use net::{AdminError, Kind};
use pki::random;
use raft::Pace;
use raft::Replica;
use std::net::{IpAddr, SocketAddr};
use store::NodeInfo;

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
