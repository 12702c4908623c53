//! How nodes with `[cluster]` in their node files greet each other. Both sides prove the join secret for their TLS
//! connection, as in [`super::pairing`]. The active node answers a peer without data with a pairing code for it alone.

use super::join::{self, MAX_MESSAGE};
use super::pairing::{ALPN, CODE_LIFE, is_proved, prove};
use crate::commands::commit;
use crate::keys::sealing::settle_keys;
use crate::member::LocalMember;
use crate::membership::leave::remove_member;
use crate::observation::facts::is_here;
use anyhow::{Context, Result, anyhow, bail, ensure};
use config::{Cluster, Config, NodeRole};
use license::{AlertValues, DATA_VERSION, NewAlert, Severity, Text};
use operations::Progress;
use parking_lot::Mutex;
use pki::pairing::PairingCode;
use pki::{ca, random, tls};
use prost::Message;
use proto::pairing::discovery_client::DiscoveryClient;
use proto::pairing::{Greeting, JoinRequest, Proved, discovery_server};
use rustls_pki_types::ServerName;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tonic::{Request, Response, Status};

/// Whoever poses as a peer gets a proof, and can then try secrets offline.
const MIN_SECRET_BYTES: usize = 16;
/// For a peer to accept a connection, and to complete the handshake.
const CONNECT: Duration = Duration::from_secs(5);
/// The purposes of the proofs.
const GREET: &str = "greet";
const GREETED: &str = "greeted";
pub const ACTOR: &str = "unattended set-up";
/// Precedes the name of a replaced node in the source of its alert.
pub(crate) const REPLACED: &str = "replaced/";

/// What a node has at this moment.
pub enum Standing {
    Empty,
    Member(Arc<LocalMember>),
    /// It is being set up, or has data that it does not use.
    Unavailable,
}

struct Invitation {
    code: PairingCode,
    witness: bool,
    until: Instant,
}

pub struct Discovery {
    config: Arc<Config>,
    pub cluster: Cluster,
    process: [u8; 16],
    standing: Box<dyn Fn() -> Standing + Send + Sync>,
    /// By public address.
    invitations: Mutex<BTreeMap<String, Invitation>>,
}

impl Discovery {
    /// `None` without `[cluster]`.
    pub fn new(config: Arc<Config>, standing: impl Fn() -> Standing + Send + Sync + 'static) -> Option<Arc<Self>> {
        let (cluster, standing) = (config.cluster.clone()?, Box::new(standing));
        Some(Arc::new(Self { config, cluster, process: random::bytes(), standing, invitations: Mutex::default() }))
    }

    /// What the node file says about this node.
    #[must_use]
    pub fn own(&self) -> Greeting {
        let Cluster { peers, names, vip, .. } = &self.cluster;
        Greeting {
            process: self.process.to_vec().into(),
            public_address: self.config.public_address(),
            name: self.config.said_name().unwrap_or_default().into(),
            witness: self.config.role == NodeRole::Witness,
            peers: peers.clone(),
            addresses: names.iter().cloned().chain(vip.iter().map(ToString::to_string)).collect(),
            data_version: DATA_VERSION,
            ..Greeting::default()
        }
    }

    /// # Errors
    /// A sentence that names the peer and the cause.
    pub async fn greet(&self, peer: &str, wants_code: bool) -> Result<Greeting> {
        let (secret, port) = (join_secret(&self.cluster)?, self.config.admin.listen.port());
        resolve(peer, port).await?;
        // The proof in the answer authenticates the peer, not its certificate.
        let mut client = tls::probe_client()?;
        client.alpn_protocols = vec![ALPN.to_vec()];
        let silent = || format!("{peer} does not answer on port {port}");
        let tcp = net::dial_within(CONNECT, &config::with_port(peer, port), TcpStream::connect).await;
        let tcp = tcp.map_err(|error| anyhow!("{} ({})", silent(), error.kind()))?;
        let connecting = async {
            let stream = TlsConnector::from(Arc::new(client)).connect(ServerName::try_from(join::NO_NAME)?, tcp).await;
            stream.map_err(|error| anyhow!("{peer} is not a node with `[cluster]` in its configuration file ({error})"))
        };
        let stream = timeout(CONNECT, connecting).await.map_err(|_| anyhow!(silent()))??;
        let (channel, exporter) = join::channel(stream).await.with_context(silent)?;
        let request = prove(&secret, GREET, &Greeting { wants_code, ..self.own() }, &exporter);
        let answer = DiscoveryClient::new(channel).max_decoding_message_size(MAX_MESSAGE).greet(request).await;
        let answer = answer.map_err(|status| anyhow!("{peer}: {}", status.message().escape_debug()))?.into_inner();
        ensure!(is_proved(&secret, GREETED, &answer, &exporter), "{peer} does not know the join secret");
        let answer = Greeting::decode(answer.message)?;
        ensure!(answer.public_address == peer, "{peer} leads to the node {}; correct the name", answer.public_address);
        Ok(answer)
    }

    async fn answer(&self, request: Proved, exporter: &[u8]) -> Result<Proved> {
        let secret = join_secret(&self.cluster)
            .map_err(|_| anyhow!("its `cluster.secret_file` is not usable; run `licraft node --check` there"))?;
        let proved = is_proved(&secret, GREET, &request, exporter);
        ensure!(proved, "the join secrets differ; give all nodes the same `cluster.secret_file`");
        let (peer, mut answer) = (Greeting::decode(request.message)?, self.own());
        match (self.standing)() {
            Standing::Empty => {}
            Standing::Unavailable => bail!("it is starting, stopped or retired; run `licraft ha status` there"),
            Standing::Member(local) => {
                answer.cluster_id.clone_from(&local.identity.file.cluster_id);
                answer.active = local.replica.serves();
                if peer.wants_code {
                    let invited = local.ended.run_until_cancelled(self.invite(&local, &peer)).await;
                    answer.code = invited.context("it is stopping")??.to_string();
                }
            }
        }
        Ok(prove(&secret, GREETED, &answer, exporter))
    }

    /// Retires the member that the peer was before it lost its data, because that one has promised votes and entries.
    async fn invite(&self, local: &LocalMember, peer: &Greeting) -> Result<PairingCode> {
        local.need_active()?;
        let address = &peer.public_address;
        ensure!(self.cluster.peers.contains(address), "its `cluster.peers` lacks {address}; add it, and restart it");
        // The witness knows the secret too, so the secret alone must not give the keys of a data node.
        let there = self.greet(address, false).await?;
        ensure!(there.process == peer.process && there.cluster_id.is_empty(), "another machine answers at {address}");
        let state = local.state();
        let same = || state.members().filter(|member| member.public_address == *address);
        ensure!(
            same().max_by_key(|member| member.node_id).is_none_or(|last| last.witness == there.witness),
            "{address} had another role; correct `role`, or provision this node with a pairing code"
        );
        ensure!(there.data_version >= state.data_version(), "the binary of {address} is too old for this cluster");
        ensure!(
            !state.members().any(|m| !m.is_retired() && m.name == there.name && m.public_address != *address),
            "another node is called {0}; change `name`, or run `licraft ha remove {0}`",
            there.name
        );
        if let Some(old) = same().find(|member| !member.is_retired()) {
            ensure!(!is_here(&local.replica, &old.name), "{}, which this node would replace, still answers", old.name);
            let alert = replaced_alert(old).command();
            commit(&*local.ledger(), ACTOR, alert).await?;
            remove_member(local, &old.name, ACTOR, &Progress::channel().0).await?;
        }
        settle_keys(local).await;
        let code = PairingCode::generate(&ca::certificate_key(&local.identity.ca.load().certificate)?.hash());
        let invitation = Invitation { code: code.clone(), witness: there.witness, until: Instant::now() + CODE_LIFE };
        self.invitations.lock().insert(address.clone(), invitation);
        Ok(code)
    }

    /// Uses up the code of this node, if it has one and `proves` it.
    pub(crate) fn redeem(&self, request: &JoinRequest, proves: impl Fn(&PairingCode) -> bool) -> Option<PairingCode> {
        let mut invitations = self.invitations.lock();
        let fits = |i: &&Invitation| i.witness == request.witness && Instant::now() < i.until && proves(&i.code);
        invitations.get(&request.public_address).filter(fits)?;
        invitations.remove(&request.public_address).map(|invitation| invitation.code)
    }
}

#[tonic::async_trait]
impl discovery_server::Discovery for Discovery {
    async fn greet(&self, request: Request<Proved>) -> Result<Response<Proved>, Status> {
        let exporter = join::exporter(&request)?;
        let answer = self.answer(request.into_inner(), &exporter).await;
        answer.map(Response::new).map_err(|error| Status::failed_precondition(format!("{error:#}")))
    }
}

/// # Errors
/// When the name has no address.
pub async fn resolve(peer: &str, port: u16) -> Result<Vec<SocketAddr>> {
    match net::resolve(peer).await {
        Ok(addresses) => Ok(addresses.into_iter().map(|address| SocketAddr::new(address, port)).collect()),
        Err(_) => bail!("the name {peer} does not resolve; correct `cluster.peers`, or add it to DNS"),
    }
}

/// It is read for each greeting, so a new secret needs no restart.
///
/// # Errors
/// When the file is missing, or the secret is too short.
pub fn join_secret(cluster: &Cluster) -> Result<PairingCode> {
    let file = cluster.secret_file.as_deref().context("`cluster.secret_file` is missing in the configuration file")?;
    let secret = input::file::secret(file)
        .with_context(|| format!("`cluster.secret_file` {} cannot be read", file.display()))?;
    ensure!(
        secret.len() >= MIN_SECRET_BYTES,
        "`cluster.secret_file` has fewer than {MIN_SECRET_BYTES} characters; fill it from `openssl rand -hex 32`"
    );
    Ok(PairingCode::from_secret(&secret))
}

/// The alert for a member that an unattended set-up replaces. It stays until it is acknowledged.
fn replaced_alert(member: &license::Member) -> NewAlert {
    let license::Member { name, public_address, witness, .. } = member;
    let values = AlertValues::NodeReplaced {
        node: Text::new(name),
        node_address: Text::new(public_address),
        is_witness: *witness,
    };
    NewAlert::new(format!("{REPLACED}{name}"), Severity::Minor, values)
}
