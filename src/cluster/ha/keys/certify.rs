//! A data node certifies another member, which has asked for it.

use crate::addresses::moved::{cluster_host, is_expected_at, record_addresses};
use crate::commands::internal;
use crate::identity::NodeIdentity;
use crate::identity::certificate::{node_certificate, node_hosts, node_life};
use crate::member::LocalMember;
use crate::observation::facts::{is_here, node_info};
use crate::observation::sightings::CopiedNode;
use futures::TryFutureExt;
use license::{Member, Millis, State};
use net::{AdminError, Kind};
use proto::admin::CertifyNodeRequest;
use std::time::{Duration, Instant};

/// The timeout for a question to the old address. It is shorter than the wait of the node that has asked.
const OLD_ADDRESS: Duration = Duration::from_secs(1);

/// Records the addresses of the member that asks, and certifies it.
pub async fn certify_member(
    local: &LocalMember,
    name: &str,
    asked: &CertifyNodeRequest,
) -> Result<Vec<u8>, AdminError> {
    let state = local.state();
    let known = state.members().find(|member| !member.is_retired() && member.name == name);
    if let Some(known) = known.filter(|known| known.cluster_address != asked.cluster_address)
        && (name == local.identity.file.name || is_here(&local.replica, name))
        && !is_expected_at(&local.replica, name, &asked.cluster_address)
        && !is_renamed(local, known, &asked.cluster_address).await
    {
        let [place, other] = [&known.cluster_address, &asked.cluster_address];
        let copy = CopiedNode { name: name.to_owned(), places: [place.clone(), other.clone()], at: Instant::now() };
        let before = local.sightings.copy.lock().replace(copy);
        if before.is_none_or(|before| before.places[1] != *other) {
            tracing::warn!(node = name, %place, %other, "two machines have the key of this node");
        }
        let why = format!("{name} answers at {place}, so it cannot be at {other}: one of the two is a copy");
        return Err(AdminError::new(Kind::Denied, why).hint(
            "stop the copy. A node that has moved is accepted when nothing answers at its old address any more",
        ));
    }
    record_addresses(&local.replica, name, &asked.public_address, &asked.cluster_address).await?;
    certify(&local.identity, &local.state(), name, &asked.csr, (local.clock)())
}

/// Whether the machine at the known address of `member` says itself that its address is `new`. A node that gets or
/// loses its `host` still answers at the old address, and is no copy.
async fn is_renamed(local: &LocalMember, member: &Member, new: &str) -> bool {
    if member.node_id == local.identity.file.node_id {
        return local.config.cluster_address() == new;
    }
    let info = node_info(member);
    let ask = || local.replica.ask(member.node_id, &info);
    // The first question may find the connection from before its restart.
    let answer = tokio::time::timeout(OLD_ADDRESS, ask().or_else(|_| ask())).await;
    let Ok(Ok((report, _))) = answer else { return false };
    report.probing.is_some_and(|own| own.cluster_address.as_deref() == Some(new))
}

/// Certifies the member with this name, which has proved its identity, for the key in its request.
///
/// # Errors
/// When it is not a member, or this node has no CA.
fn certify(identity: &NodeIdentity, state: &State, name: &str, csr: &[u8], now: Millis) -> Result<Vec<u8>, AdminError> {
    let Some(authority) = identity.authority() else {
        return Err(AdminError::new(Kind::State, "a witness cannot issue certificates").hint("use a data node"));
    };
    let member = state.members().find(|member| !member.is_retired() && member.name == name).ok_or_else(|| {
        AdminError::new(Kind::Denied, format!("{name} is not a member of the cluster"))
            .hint("provision that node again")
    })?;
    let cluster = cluster_host(&member.cluster_address).ok_or_else(|| internal("a member has no cluster address"))?;
    let hosts = node_hosts(&member.public_address, cluster, name);
    let cluster_id = &identity.file.cluster_id;
    let life = node_life(member.joined, now);
    authority.issue_leaf(csr, &node_certificate(member.node_id, cluster_id, name, hosts, life)).map_err(internal)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::own_certificate::tests::{START, created, member, records};
    use license::Command;
    use pki::ca;
    use pki::jws::{Algorithm, SigningKey};
    use pki::seal::Sealer;

    #[test]
    fn only_members_are_certified_and_with_their_own_name_and_id() {
        let dir = tempfile::tempdir().unwrap();
        let identity = created(dir.path(), Sealer::generate(), START).identity;
        let (witness, gone) = (member(3, "witness", [1; 32]), member(4, "gone", [1; 32]));
        let state = records([witness, gone, Command::RetireMember { node_id: 4 }]);
        let key = SigningKey::generate(Algorithm::Es256).unwrap();
        let request = ca::csr(&key, "whoever").unwrap();
        let cert = certify(&identity, &state, "witness", &request, START).unwrap();
        let (id, cluster) = pki::tls::node_of_certificate(&cert).unwrap();
        assert_eq!((id, &cluster), (3, &identity.file.cluster_id));
        for name in ["gone", "stranger"] {
            assert_eq!(certify(&identity, &state, name, &request, START).unwrap_err().kind, Kind::Denied, "{name}");
        }
    }
}
