//! The certificate that this node sends to other nodes. It is renewed in time, and when the node's addresses or the
//! cluster CA have changed. Its key stays the same. A data node renews it with the key of the cluster CA. A witness
//! does not have this key, so it asks a data node. Each request also reports the addresses of the node. So a node sends
//! one at every start, after it has moved, and when it lacks the present sealing key.

use super::control::{Control, internal};
use super::facts::is_here;
use super::identity::{ClusterCa, NODE_CERTIFICATE_DAYS, NodeIdentity, replace_sealing_key};
use super::moved::{self, has_moved, record_addresses};
use super::pairing::{node_certificate, node_hosts, node_life};
use super::running::member_channel;
use super::shared::Shared;
use anyhow::{Result, anyhow};
use calls::on_behalf;
use config::Config;
use license::{Digest32, Member, Millis, ServerCertificate, State};
use net::{AdminError, Kind};
use pki::ca;
use pki::ca::{Authority, Leaf, MAX_BRIDGES};
use pki::jws::{Algorithm, SigningKey};
use pki::seal::Sealer;
use pki::tls::{Identity as TlsIdentity, NodeTls, keys_of_node, with_former_key};
use pki::{PkiError, chain};
use proto::admin::cluster_client::ClusterClient;
use proto::admin::{CertifyNodeReply, CertifyNodeRequest};
use raft::Replica;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;
use tonic::Code;

/// How long before its end the certificate is renewed. This is a third of its life, and a node may
/// be offline for this time.
const RENEWAL: u64 = NODE_CERTIFICATE_DAYS / 3 * Millis::DAY;
/// How often the end date is checked, and how soon a failed renewal is tried again.
const LOOK: Duration = Duration::from_secs(60);
/// How often a node checks the records for another reason: it has moved, or keys were replaced.
const LOOK_AT_RECORDS: Duration = Duration::from_millis(500);
/// The timeout for the answer of one node.
const ANSWER: Duration = Duration::from_secs(2);

/// Renews the certificate of a data node if it is due. This runs before the node starts, because the certificate may
/// have expired while the node was off.
///
/// # Errors
/// When it cannot be read, issued or written.
pub(super) fn renew_own(shared: &Shared, identity: &NodeIdentity) -> Result<()> {
    let _turn = shared.own_key.lock();
    if identity.authority().is_none() || !due(identity, &shared.config, (shared.clock)())? {
        return Ok(());
    }
    let tls = identity.tls.load();
    certify_own(shared, identity, &key(&tls)?, ca::uris(leaf(&tls)?)?)
}

/// Replaces this node's own key with a new one. After the records contain the new key, a copy of this node's disk can
/// no longer act as this node. Returns the hash of the new key. Each attempt creates another key, because the last
/// one may also be on a copy.
pub(super) fn replace_key(
    shared: &Shared,
    identity: &NodeIdentity,
    node_tls: &NodeTls,
    state: &State,
) -> Result<Digest32> {
    let _turn = shared.own_key.lock();
    let tls = identity.tls.load();
    let (keys, me) = (keys_of_node(leaf(&tls)?)?, state.member(identity.file.node_id));
    // The others know this node by one of these keys, and must still be able to recognise it.
    let tries = me.and_then(|me| keys.iter().position(|key| *key == me.key_hash));
    if tries.is_none_or(|tries| tries >= MAX_BRIDGES) {
        return Ok(identity.key_hash()?);
    }
    let (old, new) = (key(&tls)?, SigningKey::generate(Algorithm::Es256)?);
    let names = with_former_key(ca::uris(leaf(&tls)?)?, &old, &new.public_key())?;
    certify_own(shared, identity, &new, names)?;
    node_tls.renew(&identity.ca.load().certificate, &identity.shown())?;
    Ok(new.public_key().hash())
}

/// A data node certifies itself, with the names from its present certificate.
fn certify_own(shared: &Shared, identity: &NodeIdentity, key: &SigningKey, uris: Vec<String>) -> Result<()> {
    let (config, file) = (&shared.config, &identity.file);
    let authority = identity.authority().ok_or_else(|| anyhow!("a witness cannot issue certificates"))?;
    let hosts = node_hosts(config.address, config.raft.listen.ip(), &file.name);
    let life = node_life(ca::not_before(leaf(&identity.tls.load())?)?, (shared.clock)());
    let names = Leaf { uris, ..node_certificate(file.node_id, &file.cluster_id, &file.name, hosts, life) };
    let cert = authority.issue_leaf(&ca::csr(key, &file.name)?, &names)?;
    let tls = TlsIdentity { chain: vec![cert], key_pkcs8: key.to_pkcs8_der()? };
    Ok(identity.replace_tls(&config.data_dir, tls)?)
}

/// Renews the certificate and keeps the addresses of the other nodes up to date, until `stop`.
pub(super) async fn keep(
    shared: Arc<Shared>,
    identity: Arc<NodeIdentity>,
    node_tls: NodeTls,
    replica: Arc<Replica>,
    stop: CancellationToken,
) {
    let others = moved::follow(replica.clone(), stop.clone());
    tokio::join!(keep_renewed(shared, identity, node_tls, replica, stop), others);
}

async fn keep_renewed(
    shared: Arc<Shared>,
    identity: Arc<NodeIdentity>,
    node_tls: NodeTls,
    replica: Arc<Replica>,
    stop: CancellationToken,
) {
    // False until the first report after the start. A copy of this node may have taken its place while it was off.
    let mut told = false;
    let mut complained = String::new();
    while !stop.is_cancelled() {
        let before = (identity.tls.load_full(), identity.ca.load_full());
        let renewed = renew(&shared, &identity, &node_tls, &replica, told).await.map_err(|error| format!("{error:#}"));
        if renewed.is_ok() {
            told = true;
            *shared.displaced.lock() = None;
        }
        if let Err(error) = &renewed
            && *error != complained
        {
            tracing::warn!(error, "the other nodes did not accept this node's certificate or addresses; trying again");
        }
        complained = renewed.err().unwrap_or_default();
        let after = (identity.tls.load_full(), identity.ca.load_full());
        if !Arc::ptr_eq(&before.0, &after.0) || !Arc::ptr_eq(&before.1, &after.1) {
            match node_tls.renew(&after.1.certificate, &identity.shown()) {
                Ok(()) => tracing::info!("this node's certificate was renewed"),
                Err(error) => tracing::error!(%error, "the renewed certificate cannot be used; the old one stays"),
            }
        }
        let asked = async {
            while told && !has_moved(&replica) && !is_outdated(&identity, &replica.ledger().state()) {
                tokio::time::sleep(LOOK_AT_RECORDS).await;
            }
            tokio::time::sleep(LOOK_AT_RECORDS).await;
        };
        tokio::select! {
            _ = tokio::time::timeout(LOOK, asked) => {}
            () = stop.cancelled() => {}
        }
    }
}

/// Whether the records name a cluster CA or a sealing key that this node does not have.
pub(super) fn is_outdated(identity: &NodeIdentity, state: &State) -> bool {
    newer_ca(identity, state).is_some() || lacks_key(identity, state)
}

/// The cluster CA in the records, if this node has another one or lacks some of its bridges.
fn newer_ca<'a>(identity: &NodeIdentity, state: &'a State) -> Option<&'a license::ClusterCa> {
    let own = identity.ca.load();
    let named = state.server_certificate().cluster_ca.as_ref();
    named.filter(|ca| (&ca.certificate, &ca.bridges) != (&own.certificate, &own.bridges))
}

fn lacks_key(identity: &NodeIdentity, state: &State) -> bool {
    state.sealing().zip(identity.sealer.as_ref()).is_some_and(|(sealing, sealer)| !sealer.knows(sealing.key))
}

/// Uses the cluster CA from the records. They contain its encrypted key.
fn follow_ca(shared: &Shared, identity: &NodeIdentity, state: &State) -> Result<()> {
    let Some(ca) = newer_ca(identity, state) else { return Ok(()) };
    let open = |sealer: &Sealer| {
        let key = sealer.open(ServerCertificate::CA_KEY_CONTEXT, &ca.key)?;
        Authority::from_parts(ca.certificate.clone(), key).map(Arc::new)
    };
    let authority = identity.sealer.as_ref().map(open).transpose()?;
    let ca = ClusterCa { certificate: ca.certificate.clone(), bridges: ca.bridges.clone(), authority };
    Ok(identity.replace_ca(&shared.config.data_dir, ca)?)
}

async fn renew(
    shared: &Shared,
    identity: &NodeIdentity,
    node_tls: &NodeTls,
    replica: &Replica,
    told: bool,
) -> Result<()> {
    let state = replica.ledger().state();
    let lacks_key = lacks_key(identity, &state);
    if !lacks_key {
        follow_ca(shared, identity, &state)?;
        renew_own(shared, identity)?;
    }
    if told && !lacks_key && !has_moved(replica) && !due(identity, &shared.config, (shared.clock)())? {
        return Ok(());
    }
    if replica.guard().serving_until().is_some() {
        let info = &replica.options().info;
        record_addresses(&*replica.ledger(), &info.name, &info.public_address, &info.cluster_address).await?;
        return Ok(());
    }
    ask(shared, identity, node_tls, replica).await
}

/// Asks a data node to certify this one again. A node that has moved does not know which node is active,
/// because no node can call it.
async fn ask(shared: &Shared, identity: &NodeIdentity, node_tls: &NodeTls, replica: &Replica) -> Result<()> {
    let info = replica.options().info.clone();
    let request = CertifyNodeRequest {
        csr: ca::csr(&key(&identity.tls.load())?, &info.name)?.into(),
        public_address: info.public_address,
        cluster_address: info.cluster_address,
    };
    // If this node knows no other node, it has already recorded its own addresses.
    let mut asked = Ok(());
    let mut nodes: Vec<_> = replica.membership().members().into_values().filter(|node| !node.witness).collect();
    // Ask the old address of this node last: a machine that answers there has the same key.
    nodes.sort_by_key(|node| node.name == info.name);
    for other in nodes.into_iter().filter(|node| node.name != info.name || has_moved(replica)) {
        let Some(channel) = member_channel(&shared.config, replica, node_tls, &other.name) else { continue };
        let mut client = ClusterClient::new(channel);
        let reply = client.certify_node(on_behalf(request.clone(), "renewal"));
        asked = match tokio::time::timeout(ANSWER, reply).await {
            Ok(Ok(reply)) => {
                let CertifyNodeReply { certificate, sealing_key } = reply.into_inner();
                if let Some(sealer) =
                    identity.sealer.as_ref().filter(|_| lacks_key(identity, &replica.ledger().state()))
                {
                    sealer.learn(&Sealer::from_bytes(&sealing_key)?);
                    replace_sealing_key(&shared.config.data_dir, sealer)?;
                }
                return take(shared, identity, certificate.to_vec());
            }
            Ok(Err(status)) => {
                let why = format!("{} says: {}", other.name, status.message());
                if status.code() == Code::PermissionDenied {
                    *shared.displaced.lock() = Some(why.clone());
                }
                Err(anyhow!(why))
            }
            Err(_) => Err(anyhow!("{} does not answer", other.name)),
        };
    }
    asked
}

/// Whether the certificate ends soon, does not contain the node's present addresses, or comes from a replaced CA.
fn due(identity: &NodeIdentity, config: &Config, now: Millis) -> Result<bool, PkiError> {
    let tls = identity.tls.load();
    let leaf = leaf(&tls)?;
    let hosts = [config.address, config.raft.listen.ip()];
    let (from, until) = (ca::not_before(leaf)?, ca::not_after(leaf)?);
    let ca = [identity.ca.load().certificate.clone()];
    let issued = || chain::verify(leaf, &[], &ca, now.clamp(from, until), chain::Use::Client).is_ok();
    Ok(now.plus(RENEWAL) >= until || !hosts.iter().all(|host| ca::is_for(leaf, *host)) || !issued())
}

fn leaf(tls: &TlsIdentity) -> Result<&[u8], PkiError> {
    tls.chain.first().map(Vec::as_slice).ok_or(PkiError::Key("the node has no certificate"))
}

fn key(tls: &TlsIdentity) -> Result<SigningKey, PkiError> {
    SigningKey::from_pkcs8_der(&tls.key_pkcs8)
}

/// Uses the certificate from a data node. If this node is a data node, it ignores it and certifies itself, because its
/// own records name its keys.
fn take(shared: &Shared, identity: &NodeIdentity, cert: Vec<u8>) -> Result<()> {
    if identity.authority().is_some() {
        return Ok(());
    }
    let tls = identity.tls.load();
    if ca::certificate_key(&cert)? != key(&tls)?.public_key() {
        anyhow::bail!("the new certificate is for another key");
    }
    let tls = TlsIdentity { chain: vec![cert], key_pkcs8: tls.key_pkcs8.clone() };
    Ok(identity.replace_tls(&shared.config.data_dir, tls)?)
}

/// A machine that has the key of a member, while the member answers at another address. One of them is a copy.
pub(super) struct CopiedNode {
    pub name: String,
    /// The address where the member answers, and the address that the other machine has reported.
    pub places: [String; 2],
    /// The time of its last request.
    pub at: Instant,
}

impl Control {
    /// Records the addresses of the member that asks, and certifies it.
    pub(super) async fn certify_member(&self, name: &str, asked: &CertifyNodeRequest) -> Result<Vec<u8>, AdminError> {
        let running = self.need_running()?;
        let state = running.ledger().state();
        let known = state.members().find(|member| !member.is_retired() && member.name == name);
        if let Some(known) = known.filter(|known| known.cluster_address != asked.cluster_address)
            && (name == running.identity.file.name || is_here(&running.replica, name))
        {
            let [place, other] = [&known.cluster_address, &asked.cluster_address];
            let copy = CopiedNode { name: name.to_owned(), places: [place.clone(), other.clone()], at: Instant::now() };
            let before = self.shared.copy.lock().replace(copy);
            if before.is_none_or(|before| before.places[1] != *other) {
                tracing::warn!(node = name, %place, %other, "two machines have the key of this node");
            }
            let why = format!("{name} answers at {place}, so it cannot be at {other}: one of the two is a copy");
            return Err(AdminError::new(Kind::Denied, why).hint(
                "stop the copy. A node that has moved is accepted when nothing answers at its old address any more",
            ));
        }
        record_addresses(&*running.ledger(), name, &asked.public_address, &asked.cluster_address).await?;
        certify(&running.identity, &running.ledger().state(), name, &asked.csr, (self.shared.clock)())
    }
}

/// Certifies the member with this name, which has proved its identity, for the key in its request.
///
/// # Errors
/// When it is not a member, or this node has no CA.
pub(super) fn certify(
    identity: &NodeIdentity,
    state: &State,
    name: &str,
    csr: &[u8],
    now: Millis,
) -> Result<Vec<u8>, AdminError> {
    let Some(authority) = identity.authority() else {
        return Err(AdminError::new(Kind::State, "a witness cannot issue certificates").hint("use a data node"));
    };
    let member = state.members().find(|member| !member.is_retired() && member.name == name).ok_or_else(|| {
        AdminError::new(Kind::Denied, format!("{name} is not a member of the cluster"))
            .hint("provision that node again")
    })?;
    let (public, cluster) = addresses(member)?;
    let hosts = node_hosts(public, cluster, name);
    let cluster_id = &identity.file.cluster_id;
    let life = node_life(member.joined, now);
    authority.issue_leaf(csr, &node_certificate(member.node_id, cluster_id, name, hosts, life)).map_err(internal)
}

fn addresses(member: &Member) -> Result<(IpAddr, IpAddr), AdminError> {
    let cluster: SocketAddr = member.cluster_address.parse().map_err(internal)?;
    Ok((member.public_address.parse().map_err(internal)?, cluster.ip()))
}

/// Creates the first node of a cluster with its data directory.
#[cfg(test)]
pub(super) fn created(dir: &std::path::Path, sealer: Sealer, now: Millis) -> (Arc<Shared>, NodeIdentity) {
    let ca = Authority::self_signed("cluster CA", 7_300, now).unwrap();
    let shared = tests::node(dir, now);
    let identity = super::control::Control::new(shared.clone()).founder(1, Arc::new(ca), sealer).unwrap();
    identity.create(dir).unwrap();
    (shared, identity)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use license::{Changes, Command, Request, Stamp, User};
    use std::path::Path;

    pub const START: Millis = Millis(1_760_000_000_000);

    /// Creates a data node at the time `now`.
    pub(super) fn node(dir: &Path, now: Millis) -> Arc<Shared> {
        let text = format!(
            "name = \"primary-node\"\ndata_dir = \"{}\"\nrole = \"data\"\naddress = \"10.0.0.5\"\n",
            dir.display()
        );
        Shared::new(
            Config::parse(&text).unwrap(),
            Arc::new(move || now),
            None,
            tokio::sync::mpsc::unbounded_channel().0,
        )
    }

    fn created(dir: &Path) -> NodeIdentity {
        super::created(dir, Sealer::generate(), START).1
    }

    #[test]
    fn a_data_node_renews_its_certificate_in_its_last_third_and_after_its_end() {
        let dir = tempfile::tempdir().unwrap();
        let identity = created(dir.path());
        let first = identity.tls.load_full();
        renew_own(&node(dir.path(), START.plus(59 * Millis::DAY)), &identity).unwrap();
        assert!(Arc::ptr_eq(&first, &identity.tls.load_full()), "not yet");
        for (days, before) in [(60, &first.chain), (400, &first.chain)] {
            let now = START.plus(days * Millis::DAY);
            renew_own(&node(dir.path(), now), &identity).unwrap();
            let tls = identity.tls.load_full();
            assert_ne!(&tls.chain, before);
            assert_eq!(tls.key_pkcs8, first.key_pkcs8);
            assert_eq!(ca::not_after(&tls.chain[0]).unwrap(), Millis(now.plus(90 * Millis::DAY).0 / 1000 * 1000));
            assert!(ca::not_before(&tls.chain[0]).unwrap() <= START, "it starts early enough for all nodes");
            NodeTls::new(&identity.ca.load().certificate, &tls).unwrap();
            let kept = NodeIdentity::load(dir.path()).unwrap();
            assert_eq!(kept.tls.load().chain, tls.chain, "it outlives a restart");
        }
    }

    pub fn member(node_id: u64, name: &str, key_hash: Digest32) -> Command {
        let member = Member {
            node_id,
            name: name.into(),
            public_address: "10.0.0.15".into(),
            cluster_address: "192.168.1.15:7441".into(),
            witness: true,
            key_hash,
            joined: START,
            retired: None,
        };
        Command::PutMember { member }
    }

    pub fn records(commands: impl IntoIterator<Item = Command>) -> State {
        let mut state = State::default();
        let password = license::Sealed(vec![1]);
        let administrator = User::new("a".into(), license::Role::SystemAdministrator, password, false);
        let first = Command::Initialize { server_uid: "00".into(), administrator };
        for command in std::iter::once(first).chain(commands) {
            let request = Request { id: None, actor: "test".into(), command };
            state.apply(Stamp::at(START), &request, &mut Changes::new());
        }
        state
    }

    #[test]
    fn a_node_is_also_known_by_its_last_former_keys() {
        let dir = tempfile::tempdir().unwrap();
        let (shared, identity) = super::created(dir.path(), Sealer::generate(), START);
        let node_tls = NodeTls::new(&identity.ca.load().certificate, &identity.shown()).unwrap();
        let replace = |state: &State| {
            let key = replace_key(&shared, &identity, &node_tls, state).unwrap();
            assert_eq!(NodeIdentity::load(dir.path()).unwrap().key_hash().unwrap(), key, "it outlives a restart");
            (key, keys_of_node(&identity.tls.load().chain[0]).unwrap())
        };
        let first = identity.key_hash().unwrap();
        let (state, mut last) = (records([member(1, "a", first)]), first);
        for tries in 1..=MAX_BRIDGES {
            let (key, keys) = replace(&state);
            assert!(key != last && keys[0] == key && keys[1] == last && keys.contains(&first), "{tries}");
            last = key;
        }
        // With one more key, a node that knows only the first one could no longer recognise this node.
        assert_eq!(replace(&state).0, last);
        let (key, keys) = replace(&records([member(1, "a", last)]));
        assert!(key != last && keys.contains(&last) && !keys.contains(&first));
        // A stranger without the former key cannot claim to be its successor.
        let (tls, stranger) = (identity.tls.load(), SigningKey::generate(Algorithm::Es256).unwrap());
        certify_own(&shared, &identity, &stranger, ca::uris(&tls.chain[0]).unwrap()).unwrap();
        assert_eq!(keys_of_node(&identity.tls.load().chain[0]).unwrap(), [stranger.public_key().hash()]);
    }

    #[test]
    fn only_members_are_certified_and_with_their_own_name_and_id() {
        let dir = tempfile::tempdir().unwrap();
        let identity = created(dir.path());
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
