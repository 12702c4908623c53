//! Why a member does not answer this node, and what to do about it.

use crate::judge::{Facts, Member};
use operations::{Advice, Remedy};
use proto::admin::{PeerCause, PeerError};
use raft::{Failure, Replica};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

/// After this time, all nodes have noticed a crash, and the first connection attempt has ended.
const SETTLED: Duration = Duration::from_secs(4);

/// The last failed call to a member.
#[derive(Clone, Debug)]
pub(crate) struct FailedCall {
    pub address: String,
    /// Empty unless the address is a name.
    pub resolved: BTreeSet<IpAddr>,
    pub failure: Failure,
    /// Whether the calls have failed for [`SETTLED`].
    pub settled: bool,
    /// Whether it has joined an earlier epoch and received nothing there. It then knows nobody to follow.
    pub stranded: bool,
}

/// The cause of a member's absence, with the next step as data and in words.
#[derive(Clone, Debug)]
pub(crate) struct Diagnosis {
    pub error: PeerError,
    pub advice: Advice,
    /// `None` if the member only needs to be started.
    pub instruction: Option<String>,
    /// Whether the member is known to run, so that nothing may declare it lost.
    pub runs: bool,
}

impl Diagnosis {
    pub fn is_rejection(&self) -> bool {
        matches!(self.error.cause(), PeerCause::Rejected | PeerCause::KeyRejected)
    }
}

/// By node id.
pub(crate) fn of(replica: &Replica, facts: &Facts) -> BTreeMap<u64, Diagnosis> {
    let infos = replica.membership().members();
    let failed_call = |member: &Member| {
        let info = infos.get(&member.id)?;
        let address = replica.connect().redirected(member.id, info).unwrap_or_else(|| info.cluster_address.clone());
        let (failure, age) = replica.failure(member.id)?;
        let stranded = replica.other_branches().iter().any(|(_, branch)| branch.node == member.id && branch.last == 0);
        let name = config::split_port(&address).filter(|_| !is_numeric(&address));
        let resolved = name.into_iter().flat_map(|(name, _)| net::last_known(name)).collect();
        Some((member.id, FailedCall { address, resolved, failure, settled: age >= SETTLED, stranded }))
    };
    diagnose_all(facts, &facts.others().filter(|member| !member.here).filter_map(failed_call).collect())
}

pub(crate) fn diagnose_all(facts: &Facts, calls: &BTreeMap<u64, FailedCall>) -> BTreeMap<u64, Diagnosis> {
    let diagnosis = |(id, call): (&u64, &FailedCall)| {
        let found_at = calls.values().find(|call| call.failure == Failure::OtherNode(*id));
        Some((*id, diagnose(facts, &facts.this()?.name, facts.member(*id)?, call, found_at)))
    };
    calls.iter().filter_map(diagnosis).collect()
}

/// `found_at` is a call to another node that has reached this member instead.
fn diagnose(facts: &Facts, this: &str, member: &Member, call: &FailedCall, found_at: Option<&FailedCall>) -> Diagnosis {
    let name = &member.name;
    let (cause, mut detail) = describe(facts, call);
    if cause != PeerCause::NameUnresolved && !call.resolved.is_empty() {
        detail += &format!(" (DNS gives {})", Vec::from_iter(call.resolved.iter().map(ToString::to_string)).join(", "));
    }
    let error = PeerError { node: name.clone(), cause: cause.into(), detail };
    let observer = facts.others().find(|other| call.settled && other.reaches(member.id));
    let rejects = call.settled && matches!(cause, PeerCause::Rejected | PeerCause::KeyRejected);
    let runs = found_at.is_some() || observer.is_some() || rejects && !member.witness;
    let is_outdated = call.settled && cause == PeerCause::UnknownKey || rejects && (member.witness || call.stranded);
    let on_member = |action| Advice::new(action, name);
    let here = |action| Advice::new(action, this);
    let (advice, instruction) = match (cause, found_at, observer) {
        (_, Some(FailedCall { address, .. }), _) if is_numeric(address) => (
            here(Remedy::SetAddress).run(&format!("ha set-address {name} {address}")),
            format!("{name} answers at another address: run `licraft ha set-address {name} {address}`."),
        ),
        (PeerCause::OtherNode, ..) if is_numeric(&call.address) => {
            (here(Remedy::SetAddress), format!("Run `licraft ha set-address {name} ADDRESS` with its new address."))
        }
        (PeerCause::NameUnresolved | PeerCause::OtherNode, ..) | (_, Some(_), _) => {
            (on_member(Remedy::CheckDns), format!("Check the DNS record of {name}, and the resolver of {this}."))
        }
        (PeerCause::OtherCluster, ..) if facts.active.is_some() => (
            on_member(Remedy::Repair),
            format!("Correct the address of {name}, or run `licraft ha remove {name}` and provision it again."),
        ),
        (PeerCause::OtherCluster, ..) => (
            here(Remedy::Provision).if_lost(facts.others().filter(|m| !m.witness).map(|m| m.name.clone()).collect()),
            format!("If a backup was restored there, provision {this} again with --replace."),
        ),
        (PeerCause::Replaced, ..) => (
            here(Remedy::Repair),
            format!(
                "The members have changed without {this}. If it does not catch up, provision it again with --replace."
            ),
        ),
        _ if is_outdated && facts.active == Some(facts.me) => (
            here(Remedy::Remove).run(&format!("ha remove {name}")),
            format!("Run `licraft ha remove {name}`, and provision it again with --replace."),
        ),
        _ if rejects && member.witness => (
            on_member(Remedy::Repair),
            format!("Provision {this} again only if another data node serves: it may have the last copy of the data."),
        ),
        (PeerCause::KeyRejected, ..) if runs && facts.active.is_none() => (
            here(Remedy::Provision),
            format!(
                "If the other nodes serve, run `licraft ha remove {this}` there, and provision {this} again with \
                 --replace."
            ),
        ),
        (PeerCause::Rejected | PeerCause::KeyRejected | PeerCause::UnknownKey | PeerCause::ConnectionBroken, ..)
            if call.settled =>
        {
            (on_member(Remedy::Repair), format!("Check the status and the log on {name}."))
        }
        (.., Some(observer)) => (
            on_member(Remedy::CheckNetwork),
            format!("{name} answers {}: check the network and the firewall between {this} and {name}.", observer.name),
        ),
        _ => return Diagnosis { error, advice: on_member(Remedy::StartNode), instruction: None, runs },
    };
    Diagnosis { error, advice, instruction: Some(instruction), runs }
}

fn is_numeric(address: &str) -> bool {
    address.parse::<std::net::SocketAddr>().is_ok()
}

fn describe(facts: &Facts, FailedCall { address, failure, .. }: &FailedCall) -> (PeerCause, String) {
    match failure {
        Failure::Unresolved(why) => (PeerCause::NameUnresolved, why.clone()),
        Failure::ConnectionRefused => (PeerCause::ConnectionRefused, format!("{address} refuses connections")),
        Failure::Unreachable => {
            (PeerCause::Unreachable, format!("there is no route to {address}, or a firewall rejects it"))
        }
        Failure::OtherCluster => (PeerCause::OtherCluster, format!("{address} belongs to another cluster")),
        Failure::OtherNode(id) => match facts.member(*id) {
            Some(other) => (PeerCause::OtherNode, format!("{address} leads to {}", other.name)),
            None => {
                (PeerCause::Replaced, format!("it was replaced: {address} leads to node {id}, which is not known here"))
            }
        },
        Failure::UnknownKey => (PeerCause::UnknownKey, format!("{address} shows an outdated or unknown key")),
        Failure::KeyRejected => (PeerCause::KeyRejected, "it does not accept the key of this node".into()),
        Failure::Rejected(why) => (PeerCause::Rejected, format!("it rejects this node: {why}")),
        Failure::Broken(why) => (PeerCause::ConnectionBroken, format!("the connection to {address} breaks: {why}")),
        Failure::TimedOut => (PeerCause::TimedOut, format!("the connection to {address} timed out")),
    }
}
