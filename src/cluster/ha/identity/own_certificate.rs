//! The certificate that this node sends to other nodes. It is renewed in time, and when the node's addresses or the
//! cluster CA have changed. Its key stays the same. A data node renews it with the key of the cluster CA.

use super::certificate::{node_certificate, node_hosts, node_life};
use super::{ClusterCa, NODE_CERTIFICATE_DAYS, NodeIdentity};
use anyhow::{Result, anyhow};
use config::Config;
use license::{Digest32, Millis, ServerCertificate, State};
use machine::Clock;
use parking_lot::Mutex;
use pki::ca::{Authority, Leaf, MAX_BRIDGES};
use pki::jws::{Algorithm, SigningKey};
use pki::seal::Sealer;
use pki::tls::{Identity as TlsIdentity, NodeTls, keys_of_node, with_former_key};
use pki::{PkiError, ca, chain};
use std::sync::Arc;

/// How long before its end the certificate is renewed. This is a third of its life, and a node may
/// be offline for this time.
const RENEWAL: u64 = NODE_CERTIFICATE_DAYS / 3 * Millis::DAY;

pub struct OwnCertificate {
    pub(crate) config: Arc<Config>,
    pub(crate) clock: Clock,
    pub(crate) identity: Arc<NodeIdentity>,
    /// Held while the key or the certificate is replaced.
    turn: Mutex<()>,
}

impl OwnCertificate {
    pub(crate) fn new(config: Arc<Config>, clock: Clock, identity: Arc<NodeIdentity>) -> Self {
        Self { config, clock, identity, turn: Mutex::default() }
    }

    /// Renews the certificate of a data node if it is due. This runs before the node starts, because the certificate may
    /// have expired while the node was off.
    ///
    /// # Errors
    /// When it cannot be read, issued or written.
    pub fn renew(&self) -> Result<()> {
        let _turn = self.turn.lock();
        if self.identity.authority().is_none() || !self.is_due()? {
            return Ok(());
        }
        let tls = self.identity.tls.load();
        self.certify(&key(&tls)?, ca::uris(leaf(&tls)?)?)
    }

    /// Replaces this node's own key with a new one. After the records contain the new key, a copy of this node's disk can
    /// no longer act as this node. Returns the hash of the new key. Each attempt creates another key, because the last
    /// one may also be on a copy.
    pub(crate) fn replace_key(&self, node_tls: &NodeTls, state: &State) -> Result<Digest32> {
        let _turn = self.turn.lock();
        let tls = self.identity.tls.load();
        let (keys, me) = (keys_of_node(leaf(&tls)?)?, state.member(self.identity.file.node_id));
        // The others know this node by one of these keys, and must still be able to recognise it.
        let tries = me.and_then(|me| keys.iter().position(|key| *key == me.key_hash));
        if tries.is_none_or(|tries| tries >= MAX_BRIDGES) {
            return Ok(self.identity.key_hash()?);
        }
        let (old, new) = (key(&tls)?, SigningKey::generate(Algorithm::Es256)?);
        let names = with_former_key(ca::uris(leaf(&tls)?)?, &old, &new.public_key())?;
        self.certify(&new, names)?;
        node_tls.renew(&self.identity.ca.load().certificate, &self.identity.shown())?;
        Ok(new.public_key().hash())
    }

    /// A data node certifies itself, with the names from its present certificate.
    fn certify(&self, key: &SigningKey, uris: Vec<String>) -> Result<()> {
        let file = &self.identity.file;
        let authority = self.identity.authority().ok_or_else(|| anyhow!("a witness cannot issue certificates"))?;
        let hosts = node_hosts(self.config.public_address(), self.config.cluster_host(), &file.name);
        let life = node_life(ca::not_before(leaf(&self.identity.tls.load())?)?, (self.clock)());
        let names = Leaf { uris, ..node_certificate(file.node_id, &file.cluster_id, &file.name, hosts, life) };
        let cert = authority.issue_leaf(&ca::csr(key, &file.name)?, &names)?;
        let tls = TlsIdentity { chain: vec![cert], key_pkcs8: key.to_pkcs8_der()? };
        Ok(self.identity.replace_tls(&self.config.data_dir, tls)?)
    }

    /// Uses the cluster CA from the records. They contain its encrypted key.
    pub(crate) fn follow_ca(&self, state: &State) -> Result<()> {
        let Some(ca) = newer_ca(&self.identity, state) else { return Ok(()) };
        let open = |sealer: &Sealer| {
            let key = sealer.open(ServerCertificate::CA_KEY_CONTEXT, &ca.key)?;
            Authority::from_parts(ca.certificate.clone(), key).map(Arc::new)
        };
        let authority = self.identity.sealer.as_ref().map(open).transpose()?;
        let ca = ClusterCa { certificate: ca.certificate.clone(), bridges: ca.bridges.clone(), authority };
        Ok(self.identity.replace_ca(&self.config.data_dir, ca)?)
    }

    /// Uses the certificate from a data node. If this node is a data node, it ignores it and certifies itself, because its
    /// own records name its keys.
    pub(crate) fn take(&self, cert: Vec<u8>) -> Result<()> {
        if self.identity.authority().is_some() {
            return Ok(());
        }
        let tls = self.identity.tls.load();
        if ca::certificate_key(&cert)? != key(&tls)?.public_key() {
            anyhow::bail!("the new certificate is for another key");
        }
        let tls = TlsIdentity { chain: vec![cert], key_pkcs8: tls.key_pkcs8.clone() };
        Ok(self.identity.replace_tls(&self.config.data_dir, tls)?)
    }

    /// A request for a certificate with the present key.
    pub(crate) fn request(&self) -> Result<Vec<u8>, PkiError> {
        ca::csr(&key(&self.identity.tls.load())?, &self.identity.file.name)
    }

    /// Whether the certificate ends soon, does not contain the node's present addresses, or comes from a replaced CA.
    pub(crate) fn is_due(&self) -> Result<bool, PkiError> {
        let now = (self.clock)();
        let tls = self.identity.tls.load();
        let leaf = leaf(&tls)?;
        let hosts = [self.config.public_address(), self.config.cluster_host()];
        let (from, until) = (ca::not_before(leaf)?, ca::not_after(leaf)?);
        let ca = [self.identity.ca.load().certificate.clone()];
        let issued = || chain::verify(leaf, &[], &ca, now.clamp(from, until), chain::Use::Client).is_ok();
        Ok(now.plus(RENEWAL) >= until || !hosts.iter().all(|host| pki::import::covers(leaf, host)) || !issued())
    }
}

/// Whether the records name a cluster CA or a sealing key that this node does not have.
pub(crate) fn is_outdated(identity: &NodeIdentity, state: &State) -> bool {
    newer_ca(identity, state).is_some() || lacks_key(identity, state)
}

/// The cluster CA in the records, if this node has another one or lacks some of its bridges.
fn newer_ca<'a>(identity: &NodeIdentity, state: &'a State) -> Option<&'a license::ClusterCa> {
    let own = identity.ca.load();
    let named = state.server_certificate().cluster_ca.as_ref();
    named.filter(|ca| (&ca.certificate, &ca.bridges) != (&own.certificate, &own.bridges))
}

pub(crate) fn lacks_key(identity: &NodeIdentity, state: &State) -> bool {
    state.sealing().zip(identity.sealer.as_ref()).is_some_and(|(sealing, sealer)| !sealer.knows(sealing.key))
}

fn leaf(tls: &TlsIdentity) -> Result<&[u8], PkiError> {
    tls.chain.first().map(Vec::as_slice).ok_or(PkiError::Key("the node has no certificate"))
}

fn key(tls: &TlsIdentity) -> Result<SigningKey, PkiError> {
    SigningKey::from_pkcs8_der(&tls.key_pkcs8)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use license::{Changes, Command, Member, Request, Stamp, User};
    use std::path::Path;

    pub const START: Millis = Millis(1_760_000_000_000);

    /// Creates the first node of a cluster with its data directory.
    pub fn created(dir: &Path, sealer: Sealer, now: Millis) -> OwnCertificate {
        let text = format!(
            "name = \"primary-node\"\ndata_dir = \"{}\"\nrole = \"data\"\naddress = \"10.0.0.5\"\n",
            dir.display()
        );
        let config = Config::parse(&text).unwrap();
        let ca = Authority::self_signed("cluster CA", 7_300, now).unwrap();
        let identity = crate::identity::fresh::identity(&config, now, 1, Arc::new(ca), sealer).unwrap();
        identity.create(dir).unwrap();
        OwnCertificate::new(Arc::new(config), Arc::new(move || now), Arc::new(identity))
    }

    #[test]
    fn a_data_node_renews_its_certificate_in_its_last_third_and_after_its_end() {
        let dir = tempfile::tempdir().unwrap();
        let OwnCertificate { config, identity, .. } = created(dir.path(), Sealer::generate(), START);
        let renew = |now| OwnCertificate::new(config.clone(), Arc::new(move || now), identity.clone()).renew().unwrap();
        let first = identity.tls.load_full();
        renew(START.plus(59 * Millis::DAY));
        assert!(Arc::ptr_eq(&first, &identity.tls.load_full()), "not yet");
        for (days, before) in [(60, &first.chain), (400, &first.chain)] {
            let now = START.plus(days * Millis::DAY);
            renew(now);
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
        let first = Command::Initialize { server_uid: "00".into(), administrator, data_version: license::DATA_VERSION };
        for command in std::iter::once(first).chain(commands) {
            let request = Request { id: None, actor: "test".into(), command };
            state.apply(Stamp::at(START), &request, &mut Changes::new());
        }
        state
    }

    #[test]
    fn a_node_is_also_known_by_its_last_former_keys() {
        let dir = tempfile::tempdir().unwrap();
        let own = created(dir.path(), Sealer::generate(), START);
        let identity = &own.identity;
        let node_tls = NodeTls::new(&identity.ca.load().certificate, &identity.shown()).unwrap();
        let replace = |state: &State| {
            let key = own.replace_key(&node_tls, state).unwrap();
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
        own.certify(&stranger, ca::uris(&tls.chain[0]).unwrap()).unwrap();
        assert_eq!(keys_of_node(&identity.tls.load().chain[0]).unwrap(), [stranger.public_key().hash()]);
    }
}
