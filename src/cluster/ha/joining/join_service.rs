//! Accepts new nodes: checks the code, assigns a new node id with a command, and issues the certificate.

use super::discovery::Discovery;
use super::join;
use super::pairing::{ADMIT, JOIN, PairingCodes, PairingError, is_proved, prove};
use crate::addresses::moved::taken;
use crate::identity::NodeIdentity;
use crate::identity::certificate::{node_certificate, node_hosts, node_life};
use config::{Config, is_host, is_label, split_port};
use ledger::Ledger;
use license::{Command, Member, Millis, Outcome, State};
use machine::Clock;
use net::{Aside, Listener, Place};
use parking_lot::Mutex;
use pki::ca;
use prost::Message;
use proto::pairing::{JoinRequest, JoinResponse, Proved};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::{Accept, StartHandshake, TlsAcceptor};
use tonic::Status;

/// Each peer needs one connection at a time.
const MAX_GREETINGS: usize = 64;

/// Accepts new nodes on a data node that leads.
#[derive(Clone)]
pub struct JoinService {
    codes: Arc<Mutex<PairingCodes>>,
    identity: Arc<NodeIdentity>,
    ledger: Arc<dyn Ledger>,
    clock: Clock,
    /// Node ids are assigned one at a time.
    turn: Arc<tokio::sync::Mutex<()>>,
    discovery: Option<Arc<Discovery>>,
}

impl JoinService {
    #[must_use]
    pub fn new(
        codes: Arc<Mutex<PairingCodes>>,
        identity: Arc<NodeIdentity>,
        ledger: Arc<dyn Ledger>,
        clock: Clock,
    ) -> Self {
        Self { codes, identity, ledger, clock, turn: Arc::default(), discovery: None }
    }

    /// Also answers greetings, and accepts the codes that they hand out.
    #[must_use]
    pub fn with(self, discovery: Option<Arc<Discovery>>) -> Self {
        Self { discovery, ..self }
    }
}

impl Aside for JoinService {
    fn alpn(&self) -> &'static [u8] {
        super::pairing::ALPN
    }

    fn take(&self, hello: StartHandshake<TcpStream>, place: Arc<Place>) {
        if self.discovery.is_none() && !self.codes.lock().allows_repeats(&self.ledger.state()) {
            tracing::info!("a pairing connection was refused: no code is open");
            return;
        }
        let config = match join::server_config(&self.identity.tls.load(), &self.identity.ca.load().certificate) {
            Ok(config) => config,
            Err(error) => return tracing::error!(%error, "pairing cannot be served"),
        };
        let admission: Arc<dyn join::Admission> = Arc::new(self.clone());
        tokio::spawn(serve(hello.into_stream(config), place, Some(admission), self.discovery.clone()));
    }
}

/// The admin port of a node without data: it only answers greetings, with a certificate that nobody checks.
///
/// # Errors
/// When the port cannot be opened.
pub async fn serve_greetings(config: &Config, discovery: Arc<Discovery>, now: Millis) -> anyhow::Result<()> {
    let identity = crate::identity::fresh::fresh_identity(config, now)?;
    let acceptor = TlsAcceptor::from(join::server_config(&identity.tls.load(), &identity.ca.load().certificate)?);
    let listener = Listener::new(TcpListener::bind(config.admin.listen).await?, MAX_GREETINGS);
    loop {
        let (stream, _, place) = listener.next().await;
        tokio::spawn(serve(acceptor.accept(stream), Arc::new(place), None, Some(discovery.clone())));
    }
}

async fn serve(
    handshake: Accept<TcpStream>,
    place: Arc<Place>,
    admission: Option<Arc<dyn join::Admission>>,
    discovery: Option<Arc<Discovery>>,
) {
    let served = async {
        match handshake.await {
            Ok(stream) => join::serve(stream, admission, discovery).await,
            // Members call the node that was here before.
            Err(error) if admission.is_none() => tracing::debug!(%error, "a connection was no greeting"),
            Err(error) => tracing::info!(%error, "a pairing connection failed"),
        }
    };
    tokio::select! {
        () = served => {}
        () = place.over(join::JOIN_TIMEOUT) => tracing::info!("a new node took too long, or there were too many"),
    }
}

#[tonic::async_trait]
impl join::Admission for JoinService {
    async fn admit(&self, proved: Proved, exporter: [u8; 32]) -> Result<Proved, Status> {
        let request = JoinRequest::decode(&*proved.message).map_err(|e| Status::invalid_argument(e.to_string()))?;
        let cluster = cluster_host(&request).map_err(Status::invalid_argument)?;
        let invited =
            self.discovery.as_ref().and_then(|d| d.redeem(&request, |code| is_proved(code, JOIN, &proved, &exporter)));
        let check = || match invited.clone() {
            Some(code) => Ok(code),
            None => self.codes.lock().check_repeat(&proved, &exporter, &self.ledger.state()),
        };
        let denied = |error: PairingError| Status::permission_denied(error.to_string());
        // Check the code first. A node without the right code must not delay others, and learns nothing.
        check().map_err(denied)?;
        let _turn = self.turn.lock().await;
        let code = check().map_err(denied)?;
        let now = (self.clock)();
        let key = ca::csr_public_key(&request.csr).map_err(|error| Status::invalid_argument(error.to_string()))?;
        if let Some(known) = repeated(&self.ledger.state(), &request, key.hash())? {
            let response = self.answer(&request, known.node_id, known.name, &cluster, now)?;
            return Ok(prove(&code, ADMIT, &response, &exporter));
        }
        if invited.is_none() {
            self.codes.lock().check(&proved, &exporter, &self.ledger.state()).map_err(denied)?;
        }
        let name = self.name(&request)?;
        if let Some(why) = taken(&self.ledger.state(), &name, &request.public_address, &request.cluster_address) {
            return Err(Status::already_exists(why));
        }
        let node_id = self.fresh_id();
        let member = Member {
            node_id,
            name: name.clone(),
            public_address: request.public_address.clone(),
            cluster_address: request.cluster_address.clone(),
            witness: request.witness,
            key_hash: key.hash(),
            joined: now,
            retired: None,
        };
        let actor = format!("node {}", self.identity.file.name);
        match self.ledger.propose(pki::random::u128(), &actor, Command::PutMember { member }).await {
            Ok(Outcome::Refused(refusal)) => return Err(Status::failed_precondition(refusal.message)),
            Ok(_) => {}
            Err(error) => return Err(Status::unavailable(error.to_string())),
        }
        tracing::info!(node = name, node_id, witness = request.witness, "a node joined");
        self.codes.lock().used(&code);
        let response = self.answer(&request, node_id, name, &cluster, now)?;
        Ok(prove(&code, ADMIT, &response, &exporter))
    }
}

impl JoinService {
    /// The name of the new node: the requested one, or the next usual name.
    fn name(&self, request: &JoinRequest) -> Result<String, Status> {
        let state = self.ledger.state();
        let name = match request.name.as_str() {
            "" => free_name(&state, request.witness),
            name => name.to_owned(),
        };
        if is_taken(&state, &name) {
            return Err(Status::already_exists(format!(
                "the cluster already has a node called {name}; give this one another name, or remove the old one first"
            )));
        }
        if request.data_version < state.data_version() {
            return Err(Status::failed_precondition(format!(
                "the new node runs licraft {}, which is too old for this cluster; install {} on it",
                request.version,
                env!("CARGO_PKG_VERSION")
            )));
        }
        Ok(name)
    }

    /// Ids are never used again, because retired members keep their record.
    fn fresh_id(&self) -> u64 {
        let highest = self.ledger.state().members().map(|m| m.node_id).max().unwrap_or(0);
        highest.max(self.identity.file.node_id) + 1
    }

    fn answer(
        &self,
        request: &JoinRequest,
        node_id: u64,
        name: String,
        cluster: &str,
        now: Millis,
    ) -> Result<JoinResponse, Status> {
        let internal = |e: pki::PkiError| Status::internal(e.to_string());
        let file = &self.identity.file;
        let (Some(ca), Some(sealer)) = (self.identity.authority(), &self.identity.sealer) else {
            return Err(Status::failed_precondition("a witness cannot add nodes; use the active node"));
        };
        let hosts = node_hosts(&request.public_address, cluster, &name);
        let cert = node_certificate(node_id, &file.cluster_id, &name, hosts, node_life(now, now));
        let cert = ca.issue_leaf(&request.csr, &cert);
        let (sealing_key, ca_key) = match request.witness {
            true => (Vec::new(), Vec::new()),
            false => (sealer.to_bytes().to_vec(), ca.key_pkcs8().to_vec()),
        };
        let epoch_id = hex::decode(&file.epoch_id).map_err(|e| Status::internal(e.to_string()))?;
        Ok(JoinResponse {
            node_id,
            cluster_id: file.cluster_id.clone(),
            epoch_counter: file.epoch_counter,
            epoch_id: epoch_id.into(),
            ca_certificate: ca.cert_der().to_vec().into(),
            node_certificate: cert.map_err(internal)?.into(),
            sealing_key: sealing_key.into(),
            ca_key: ca_key.into(),
            heartbeat_ms: file.heartbeat_ms,
            election_min_ms: file.election_min_ms,
            election_max_ms: file.election_max_ms,
            peer_name: file.name.clone(),
            name,
        })
    }
}

/// The member that an earlier request with this key has made; see [`crate::identity::join_key`].
fn repeated(state: &State, request: &JoinRequest, key_hash: [u8; 32]) -> Result<Option<Member>, Status> {
    let Some(known) = state.members().find(|m| !m.is_retired() && m.key_hash == key_hash) else { return Ok(None) };
    let same = known.witness == request.witness
        && (request.name.is_empty() || request.name == known.name)
        && (&known.public_address, &known.cluster_address) == (&request.public_address, &request.cluster_address);
    if same {
        return Ok(Some(known.clone()));
    }
    Err(Status::already_exists(format!(
        "this node has begun to join as {0}, with another name, role or address; repeat that command, or first run \
         `licraft ha remove {0}` on the active node",
        known.name
    )))
}

fn is_taken(state: &State, name: &str) -> bool {
    state.members().any(|m| !m.is_retired() && m.name == name)
}

/// A node that replaces a removed one gets its name. Any other node gets the next usual name.
fn free_name(state: &State, witness: bool) -> String {
    let left = state.members().filter(|m| m.is_retired() && m.witness == witness && !is_taken(state, &m.name));
    if let Some(before) = left.max_by_key(|m| m.node_id) {
        return before.name.clone();
    }
    // `licraft init` has named the first data node.
    let mut nth = if witness { 1 } else { 2 };
    while is_taken(state, &usual_name(witness, nth)) {
        nth += 1;
    }
    usual_name(witness, nth)
}

fn usual_name(witness: bool, nth: u32) -> String {
    match (witness, nth) {
        (true, 1) => "witness".into(),
        (true, nth) => format!("witness-{nth}"),
        (false, 2) => "secondary-node".into(),
        (false, 3) => "third-node".into(),
        (false, nth) => format!("node-{nth}"),
    }
}

/// Checks the name and the addresses, and returns the host of the cluster address.
fn cluster_host(request: &JoinRequest) -> Result<String, String> {
    let JoinRequest { name, public_address, cluster_address, .. } = request;
    if !name.is_empty() && !is_label(name) {
        return Err(format!("{name:?} is not a valid node name: use lower-case letters, digits and hyphens"));
    }
    if !is_host(public_address) {
        return Err(format!("{public_address:?} is not an IP address or a host name"));
    }
    let ip = cluster_address.parse().ok().map(|address: SocketAddr| address.ip().to_string());
    let host = ip.or_else(|| Some(split_port(cluster_address)?.0.to_owned())).filter(|host| is_host(host));
    host.ok_or_else(|| format!("{cluster_address:?} is not an address with a port"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use license::{Changes, Request, Role, Stamp, User};

    #[test]
    fn nodes_get_the_next_usual_name_or_the_name_of_the_node_that_they_replace() {
        let mut state = State::default();
        let mut apply = |command| {
            let request = Request { id: None, actor: "test".into(), command };
            state.apply(Stamp::at(Millis(1)), &request, &mut Changes::new());
            state.clone()
        };
        let administrator = User::new("a".into(), Role::SystemAdministrator, license::Sealed(vec![1]), false);
        apply(Command::Initialize { server_uid: "00".into(), administrator, data_version: license::DATA_VERSION });
        let mut join = |node_id, name: &str, witness| {
            let member = Member {
                node_id,
                name: name.into(),
                public_address: "10.0.0.5".into(),
                cluster_address: "10.0.0.5:7441".into(),
                witness,
                key_hash: [1; 32],
                joined: Millis(1),
                retired: None,
            };
            apply(Command::PutMember { member })
        };
        join(1, "alpha", false);
        for (node_id, witness, name) in [
            (2, false, "secondary-node"),
            (3, true, "witness"),
            (4, false, "third-node"),
            (5, false, "node-4"),
            (6, true, "witness-2"),
        ] {
            let before = join(1, "alpha", false);
            assert_eq!(free_name(&before, witness), name);
            join(node_id, name, witness);
        }
        let retired = apply(Command::RetireMember { node_id: 1 });
        assert_eq!((free_name(&retired, false), free_name(&retired, true)), ("alpha".into(), "witness-3".into()));
    }
}
