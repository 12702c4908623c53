//! Replaces the keys of the data nodes. This happens when an administrator requests it, and when a data node is
//! removed. The request is in the records, and the active node carries it out. First it sends the new sealing key to
//! every data node, and each node replaces its own key. Then one command activates all new keys, with a new cluster CA
//! and a new key of the server, and all secrets are encrypted again. Finally, the nodes delete the old key. The next
//! synchronizations replace the keys that central certifies.

use crate::commands::{commit, internal};
use crate::identity::own_certificate::{OwnCertificate, is_outdated};
use crate::identity::{CLUSTER_CA_DAYS, NodeIdentity, replace_sealing_key};
use crate::member::{LocalMember, member_channel};
use crate::observation::facts::{has_entry, is_here};
use anyhow::{Context, Result, anyhow};
use config::Config;
use documents::next_server_key;
use futures::future::BoxFuture;
use ledger::Ledger;
use license::{
    CaLink, ClusterCa, Command, Digest32, Member, Millis, RESEALED_PER_COMMAND, Resealed, SealedPlace, Sealing,
    SealingKeyId, ServerCertificate, State, UPKEEP,
};
use net::{AdminError, Kind};
use operations::{Progress, on_behalf};
use pki::ca;
use pki::ca::MAX_BRIDGES;
use pki::seal;
use pki::seal::Sealer;
use pki::tls::NodeTls;
use proto::admin::TakeSealingKeyRequest;
use proto::admin::cluster_client::ClusterClient;
use raft::{Pace, Replica};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use store::StoreHandle;
use zeroize::Zeroizing;

/// The wait after a change that could not continue. Each attempt creates another key.
const AGAIN: Duration = Duration::from_secs(5);
/// How long the command waits until all secrets are encrypted again. The change continues after that.
const RESEAL: Duration = Duration::from_secs(120);
/// How long other commands wait for a change, because a pairing code contains the cluster CA.
const SETTLE: Duration = Duration::from_secs(10);
/// How long clients that know only the former cluster CA still trust the new one. This is for browsers
/// and remote command lines.
const BRIDGE_DAYS: u64 = 90;

/// A sealing key for another data node.
type Key = Zeroizing<[u8; seal::KEY_LEN]>;

/// Sends a key to the data node with this name, which also replaces its own key. Returns the hash of that key.
type Give<'a> = Box<dyn Fn(String, Key) -> BoxFuture<'static, Result<Digest32>> + Send + Sync + 'a>;
/// Returns which member prevents a change of the keys, and why.
type Obstacle<'a> = Box<dyn Fn(&State) -> Option<String> + Send + Sync + 'a>;

/// Follows the keys in the records, on a data node.
pub async fn keep(own: &OwnCertificate, node_tls: &NodeTls, replica: &Replica, store: &StoreHandle) {
    let keeper = Keeper {
        own,
        ledger: replica.ledger(),
        node_tls: node_tls.clone(),
        obstacle: Box::new(|state| obstacle_to(replica, state)),
        give: give(&own.config, replica, node_tls),
        store: Some(store),
    };
    let mut complained = String::new();
    let mut settled = None;
    let mut changes = replica.changes(Pace::Normal);
    loop {
        let Err(error) = keeper.follow(&mut settled, replica.serves() && !removed_node_votes(replica)).await else {
            changes.next().await;
            continue;
        };
        let error = format!("{error:#}");
        if complained != error {
            tracing::warn!(error, "the keys are not replaced yet; trying again");
            complained = error;
        }
        tokio::time::sleep(AGAIN).await;
    }
}

/// The keys wait for its vote to end. Without the new key, it could win an election, and then neither serve nor
/// hand over.
fn removed_node_votes(replica: &Replica) -> bool {
    let state = replica.ledger().state();
    let is_removed = |id: &u64| state.member(*id).is_some_and(Member::is_retired);
    state.meta().new_keys && replica.membership().voter_sets().iter().flatten().any(is_removed)
}

struct Keeper<'a> {
    own: &'a OwnCertificate,
    ledger: Arc<dyn Ledger>,
    node_tls: NodeTls,
    obstacle: Obstacle<'a>,
    give: Give<'a>,
    store: Option<&'a StoreHandle>,
}

impl Keeper<'_> {
    /// Takes the next step. `settled` is the key with which all data of this node is encrypted.
    async fn follow(&self, settled: &mut Option<SealingKeyId>, active: bool) -> Result<()> {
        let state = self.ledger.state();
        let sealer = self.own.identity.sealer.as_ref().context("a witness has no keys to keep")?;
        if let Some(sealing) = state.sealing() {
            use_key(sealer, sealing)?;
            if sealing.previous.is_none() && *settled != Some(sealing.key) {
                if sealer.forget_older() {
                    replace_sealing_key(&self.own.config.data_dir, sealer)?;
                }
                if let Some(store) = &self.store {
                    store.reseal_snapshot().await.context("resealing the newest snapshot")?;
                }
                *settled = Some(sealing.key);
            }
        }
        if !active {
            return Ok(());
        }
        match state.sealing().filter(|sealing| sealing.previous.is_some()) {
            Some(sealing) => {
                while let Some(secrets) = resealed(&self.ledger.state(), sealer)? {
                    commit(&*self.ledger, UPKEEP, Command::Reseal { secrets }).await?;
                }
                Ok(commit(&*self.ledger, UPKEEP, Command::EndResealing { key: sealing.key }).await?)
            }
            None if state.meta().new_keys => self.begin(&state, sealer).await,
            None => Ok(()),
        }
    }

    async fn begin(&self, state: &State, sealer: &Sealer) -> Result<()> {
        // Witnesses must also take part. If one still trusted a node's old key, a copy of that node could take over.
        if let Some(why) = (self.obstacle)(state) {
            return Err(anyhow!(why));
        }
        // The next CA must be certified by the current one, which this node may not have stored yet.
        self.own.follow_ca(state)?;
        let (key, me) = (seal::fresh_key(), self.own.identity.file.node_id);
        let mut node_keys = BTreeMap::new();
        for Member { node_id, name, .. } in others(state, me).filter(|member| !member.witness) {
            let given = (self.give)(name.clone(), key.clone()).await;
            let own = given.with_context(|| format!("{name} must get the new sealing key first"))?;
            node_keys.insert(*node_id, own);
        }
        let key = sealer.add(key);
        replace_sealing_key(&self.own.config.data_dir, sealer)?;
        node_keys.insert(me, self.own.replace_key(&self.node_tls, state)?);
        let now = state.time((self.own.clock)());
        let begin = begin_rotation(&self.own.identity, state, key, node_keys, now)?;
        Ok(commit(&*self.ledger, UPKEEP, begin).await?)
    }
}

/// The command that puts the sealing key `key` in force, with a new cluster CA that the present one certifies.
pub fn begin_rotation(
    identity: &NodeIdentity,
    state: &State,
    key: SealingKeyId,
    node_keys: BTreeMap<u64, Digest32>,
    now: Millis,
) -> Result<Command> {
    let sealer = identity.sealer.as_ref().context("a witness has no keys to rotate")?;
    let former = identity.authority().context("this node has no cluster CA")?;
    let name = format!("{} cluster CA {}", identity.file.name, hex::encode(&key[..4]));
    let (ca, bridge) = former.successor(&name, CLUSTER_CA_DAYS, BRIDGE_DAYS, now)?;
    let before = state.server_certificate().cluster_ca.iter().flat_map(|ca| ca.bridges.clone());
    let in_force = before.filter(|bridge| ca::not_after(bridge).is_ok_and(|end| now < end));
    let cluster_ca = ClusterCa {
        certificate: ca.cert_der().to_vec(),
        bridges: std::iter::once(bridge).chain(in_force).take(MAX_BRIDGES).collect(),
        key: sealer.seal_with(key, ServerCertificate::CA_KEY_CONTEXT, ca.key_pkcs8())?,
    };
    let own = state.server_certificate().own_key.as_ref();
    let server_key = own.map(|own| next_server_key(own, sealer, key)).transpose()?;
    let previous = sealer.in_force();
    let link = former.cross_sign(&ca, now, CLUSTER_CA_DAYS, license::MAX_FORMER_CAS as u8)?;
    let ca_link = Some(CaLink { former: former.cert_der().to_vec(), link });
    Ok(Command::BeginResealing { key, previous, cluster_ca, server_key, node_keys, ca_link })
}

fn others(state: &State, me: u64) -> impl Iterator<Item = &Member> {
    state.members().filter(move |member| !member.is_retired() && member.node_id != me)
}

/// A member that has moved may be a copy, and a copy must not receive the new keys.
fn obstacle_to(replica: &Replica, state: &State) -> Option<String> {
    let moved = state.unconfirmed_moves().next();
    let moved =
        moved.map(|alert| format!("{} has moved, and the alert about it is not acknowledged", alert.key.source));
    let away = || others(state, replica.options().node_id).find(|member| !is_here(replica, &member.name));
    moved.or_else(|| Some(format!("{} does not answer, and every node needs the new keys", away()?.name)))
}

/// Sends keys to the other data nodes.
fn give<'a>(config: &'a Config, replica: &'a Replica, tls: &'a NodeTls) -> Give<'a> {
    Box::new(move |name, key| {
        let channel = member_channel(config, replica, tls, &name);
        Box::pin(async move {
            let request = TakeSealingKeyRequest { key: key.to_vec().into() };
            let channel = channel.context("it is not known")?;
            let taken = ClusterClient::new(channel).take_sealing_key(on_behalf(request, "rotation")).await;
            let taken = taken.map_err(|status| anyhow!("{}", status.message()))?.into_inner();
            Digest32::try_from(&*taken.key_hash).context("it does not say which key it has now")
        })
    })
}

/// Encrypts with the present key of the records from now on.
fn use_key(sealer: &Sealer, sealing: Sealing) -> Result<()> {
    let known = sealer.put_in_force(sealing.key);
    known
        .then_some(())
        .context("this node does not have the current sealing key; it must get the key from another data node")
}

/// Whether no change of the keys is in progress, and this node has the present keys.
fn is_settled(identity: &NodeIdentity, state: &State) -> bool {
    let changes = state.meta().new_keys || state.sealing().is_some_and(|sealing| sealing.previous.is_some());
    !changes && !is_outdated(identity, state)
}

/// Encrypts some of the secrets again that still have an old key. `None` if there are no more.
fn resealed(state: &State, sealer: &Sealer) -> Result<Option<Vec<Resealed>>> {
    let some = state.sealed_before().take(RESEALED_PER_COMMAND);
    let reseal = |(place, old): (SealedPlace, &license::Sealed)| {
        let new = sealer.seal(place.context(), &sealer.open(place.context(), old)?);
        Ok(Resealed { place, old: old.clone(), new })
    };
    let secrets = some.map(reseal).collect::<Result<Vec<_>>>()?;
    Ok((!secrets.is_empty()).then_some(secrets))
}

/// Replaces all keys of the data nodes, and waits for it.
pub async fn rotate(local: &LocalMember, actor: &str, progress: &Progress) -> Result<(), AdminError> {
    local.need_active()?;
    progress.step("Replacing the keys on every node...");
    if is_settled(&local.identity, &local.state()) {
        commit(&*local.ledger(), actor, Command::WantNewKeys).await?;
    }
    // The obstacle that the change waits for, if it stays.
    let ended = || {
        let state = local.state();
        let obstacle = obstacle_to(&local.replica, &state).filter(|_| state.meta().new_keys);
        (obstacle.is_some() || is_settled(&local.identity, &state)).then_some(obstacle)
    };
    let late = |why| {
        let hint = "when this is solved, the replacement continues automatically; `licraft event list` shows when \
                        it is complete";
        AdminError::new(Kind::Unreachable, "the keys are not replaced on every node yet").because(why).hint(hint)
    };
    match local.wait_for(RESEAL, ended).await {
        Some(None) => {}
        Some(Some(why)) => return Err(late(why)),
        None if local.ended.is_cancelled() => return Err(late("this node was stopped meanwhile".into())),
        None => return Err(late("this takes longer than usual".into())),
    }
    let newest = local.store.applied().borrow().map(|id| id.index);
    let lagging = || local.replica.status().peers.into_iter().find(|peer| !has_entry(peer, newest));
    local.wait_for(SETTLE, || lagging().is_none().then_some(())).await;
    lagging().map_or(Ok(()), |peer| Err(late(format!("{} has not confirmed the new keys yet", peer.info.name))))
}

/// Waits until no change of the keys is in progress. A data node that is offline can delay this; the caller then
/// continues after a timeout.
pub(crate) async fn settle_keys(local: &LocalMember) {
    let settled = || is_settled(&local.identity, &local.state()).then_some(());
    if local.wait_for(SETTLE, settled).await.is_none() {
        tracing::warn!("the keys of the data nodes are not replaced yet");
    }
}

/// Stores a sealing key that the active node will activate, and replaces this node's own key.
pub fn take_key(local: &LocalMember, key: &[u8]) -> Result<Digest32, AdminError> {
    let key = <[u8; seal::KEY_LEN]>::try_from(key).map(Zeroizing::new);
    let key = key.map_err(|_| AdminError::new(Kind::Invalid, "a sealing key has 32 bytes"))?;
    let sealer = local.identity.sealer.as_ref().ok_or_else(|| internal("a witness has no sealing key"))?;
    let _id = sealer.add(key);
    replace_sealing_key(&local.config.data_dir, sealer).map_err(internal)?;
    local.certificate.replace_key(&local.node_tls, &local.state()).map_err(internal)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::identity::own_certificate::tests::created;
    use ledger::{Fault, MemoryLedger, Observer, ProposeError};
    use license::BatchAuth;
    use license::{
        AccountId, AccountKeys, AccountRequest, Outcome, Request, Role, Sealed, Token, User, VirtualAccountId,
    };
    use pki::jws::{Algorithm, SigningKey};
    use std::assert_matches;

    /// Checks each new state.
    struct Checker;

    impl Observer for Checker {
        fn applied(&self, _: &Request, _: &Outcome, state: &State) {
            assert_eq!(state.check(), Vec::<String>::new());
        }
    }

    type Memory = MemoryLedger<Checker>;

    /// A server with an account, and with more tokens than one command can encrypt again.
    fn server(sealer: &Sealer) -> Arc<Memory> {
        let ledger = Memory::new(Arc::new(|| Millis(1)), Checker);
        let seal = |context| sealer.seal(context, b"secret");
        let password = seal(User::PASSWORD_CONTEXT);
        let administrator = User::new("admin".into(), Role::SystemAdministrator, password, false);
        ledger.must(Command::Initialize {
            server_uid: "00".into(),
            administrator,
            data_version: license::DATA_VERSION,
        });
        let request = AccountRequest {
            name: "TEST".into(),
            smart_account: "S".into(),
            virtual_account: "V".into(),
            ..AccountRequest::default()
        };
        ledger.must(Command::RequestAccount(request));
        let account = AccountId(1);
        let keys = AccountKeys {
            ca_csr: vec![1],
            ca_key: seal(AccountKeys::CA_KEY_CONTEXT),
            signer_key: seal(AccountKeys::SIGNER_KEY_CONTEXT),
            ca_chain: vec![],
            signer_cert: vec![],
        };
        ledger.must(Command::ApproveAccount { account, keys });
        let (ca_chain, signer_cert) = (vec![vec![1]], vec![1]);
        let active = Command::ActivateAccount {
            account,
            ca_chain,
            signer_cert,
            entitlements: vec![],
            response: [0; 32],
            signed: None,
            proofs: Default::default(),
            term_ends: Default::default(),
        };
        ledger.must(active);
        for n in 0..=RESEALED_PER_COMMAND as u64 {
            let mut hash = [0; 32];
            hash[..8].copy_from_slice(&n.to_be_bytes());
            ledger.must(token(hash, seal(Token::CONTEXT)));
        }
        ledger
    }

    fn opens(ledger: &Memory, sealer: &Sealer) {
        for (place, sealed) in ledger.state().sealed() {
            sealer.open(place.context(), sealed).unwrap();
        }
    }

    fn token(hash: [u8; 32], sealed: Sealed) -> Command {
        Command::CreateToken {
            va: VirtualAccountId(2),
            hash,
            sealed,
            description: String::new(),
            expires_days: 1,
            max_uses: 0,
            export_controlled: false,
            replaces: None,
            is_for_jobs: false,
            never_expires: false,
            user: String::new(),
            group: None,
        }
    }

    /// The new key of the other data node.
    const NEW_KEY: Digest32 = [2; 32];

    /// A data node with its key file. `other` is the other data node, if there is one.
    fn node(ledger: &Arc<Memory>, sealer: Sealer, other: Option<Sealer>) -> (tempfile::TempDir, Keeper<'static>) {
        let dir = tempfile::tempdir().unwrap();
        let own: &OwnCertificate = Box::leak(Box::new(created(dir.path(), sealer, Millis(1))));
        let identity = &own.identity;
        let node_tls = NodeTls::new(&identity.ca.load().certificate, &identity.shown()).unwrap();
        let give: Give = Box::new(move |name, key| {
            let taken = other.as_ref().map(|other| {
                let _id = other.add(key);
                NEW_KEY
            });
            let taken = taken.with_context(|| format!("{name} is away"));
            Box::pin(async { taken })
        });
        let obstacle = Box::new(|_: &State| None);
        (dir, Keeper { own, ledger: ledger.clone(), node_tls, obstacle, give, store: None })
    }

    fn kept(dir: &tempfile::TempDir) -> Sealer {
        Sealer::load(&dir.path().join("sealing.key")).unwrap()
    }

    /// Adds a key of the server and another data node.
    fn second_node(ledger: &Memory, sealer: &Sealer) {
        let key = SigningKey::generate(Algorithm::EdDsa).unwrap().to_pkcs8_der().unwrap();
        let key = sealer.seal(ServerCertificate::OWN_KEY_CONTEXT, &key);
        ledger.must(Command::KeepServerKey { key });
        let member = Member {
            node_id: 2,
            name: "secondary-node".into(),
            public_address: "10.0.0.10".into(),
            cluster_address: "10.0.0.10:7441".into(),
            witness: false,
            key_hash: [1; 32],
            joined: Millis(1),
            retired: None,
        };
        ledger.must(Command::PutMember { member });
    }

    #[tokio::test]
    async fn the_keys_are_replaced_also_when_the_active_node_dies_in_the_middle() {
        let old = Sealer::generate();
        let ledger = server(&old);
        second_node(&ledger, &old);
        let sealing = || ledger.state().sealing();
        let copy = || Sealer::from_bytes(&old.to_bytes()).unwrap();
        let (backup, removed) = ((copy(), ledger.state()), copy());
        let other = copy();
        // The change does not start while a data node is offline, because that node could not decrypt the new secrets
        // when the others are gone.
        let (_dir, alone) = node(&ledger, copy(), None);
        ledger.must(Command::WantNewKeys);
        let error = alone.follow(&mut None, true).await.unwrap_err();
        assert!(format!("{error:#}").contains("secondary-node must get the new sealing key first"), "{error:#}");
        assert_eq!(sealing(), None);

        let (first_dir, first) = node(&ledger, copy(), Some(other.clone()));
        let (second_dir, second) = node(&ledger, other, None);
        first.follow(&mut None, true).await.unwrap();
        let key = sealing().unwrap().key;
        assert!(!ledger.state().meta().new_keys && !removed.knows(key));
        let ca = ledger.state().server_certificate().cluster_ca.clone().unwrap();
        assert_ne!(ca.certificate, first.own.identity.ca.load().certificate);
        assert_eq!(ledger.state().member(2).unwrap().key_hash, NEW_KEY);
        // It dies after the first part.
        ledger.fail_after(1, Fault::Before(ProposeError::Stopped { why: "it was killed".into() }));
        first.follow(&mut None, true).await.unwrap_err();
        let left = ledger.state().sealed_before().count();
        assert!(left > 0 && left < ledger.state().sealed().count(), "{left}");
        opens(&ledger, first.own.identity.sealer.as_ref().unwrap());
        // The standby encrypts nothing until it is active.
        second.follow(&mut None, false).await.unwrap();
        assert_eq!(ledger.state().sealed_before().count(), left);
        second.follow(&mut None, true).await.unwrap();
        assert_eq!((ledger.state().sealed_before().count(), sealing().unwrap().previous), (0, None));
        opens(&ledger, second.own.identity.sealer.as_ref().unwrap());
        // Secrets that were encrypted with the old key in the meantime are refused, because no node could decrypt them.
        let late = ledger.propose(0, "test", token([9; 32], old.seal(Token::CONTEXT, b"secret"))).await.unwrap();
        assert_matches!(late, Outcome::Refused(refusal) if refusal.message.contains("an old key"));
        // Each node deletes the old key, also in its file.
        for (keeper, dir) in [(&first, &first_dir), (&second, &second_dir)] {
            keeper.follow(&mut None, true).await.unwrap();
            let kept = kept(dir);
            assert!(kept.in_force() == key && kept.is_replaced(old.in_force()) && !kept.knows(old.in_force()));
            opens(&ledger, &kept);
        }
        // An older backup contains its own key.
        let sealed: Vec<_> = backup.1.sealed().collect();
        assert!(sealed.iter().all(|(place, sealed)| backup.0.open(place.context(), sealed).is_ok()));
    }
}
