//! Backups on this node: creates the content of a backup, and restores one.

use super::control::{Control, internal, wait_serving};
use super::deploy::node_info;
use super::facts::{look, whole_ms};
use super::identity::NodeIdentity;
use super::running::Running;
use super::set_aside;
use super::status::Mode;
use anyhow::Context;
use backup::{Backup, Lag, Manifest};
use calls::Progress;
use config::{Config, NodeRole};
use license::{MAX_RESTORE_MARK, Member, Millis, State};
use net::{AdminError, Kind};
use pki::random;
use pki::seal::Sealer;
use std::path::PathBuf;
use store::{LeaderId, LogId, Store, StoreOptions};

impl Control {
    /// The newest applied state and the keys that it needs.
    pub(super) fn make_backup(&self) -> Result<Backup, AdminError> {
        let running = self.need_running()?;
        let identity = &running.identity;
        let (Some(ca), Some(sealer)) = (identity.authority(), identity.sealer.clone()) else {
            return Err(AdminError::new(Kind::State, "a witness has no data to back up")
                .hint("run this command on a data node"));
        };
        // Copy the keys now, because this state still needs keys that may be deleted in the meantime.
        let sealer = Sealer::from_bytes(&sealer.to_bytes()).map_err(internal)?;
        // Read this before the state. Otherwise entries that are in the state could be reported as missing.
        let lag = lag(&running);
        let (state, applied) = running.store.state_at();
        let applied = applied.ok_or_else(|| AdminError::new(Kind::State, "this node has not received any data yet"))?;
        if state.sealing().is_some_and(|sealing| !sealer.put_in_force(sealing.key)) {
            return Err(AdminError::new(Kind::State, "the keys are being replaced").hint("repeat the command"));
        }
        let lag = lag.map(|(newest, silence_ms)| Lag { entries: newest.saturating_sub(applied.index), silence_ms });
        let manifest = Manifest::of(&state, applied, identity.file.name.clone(), (self.shared.clock)(), lag);
        Ok(Backup { manifest, sealer, ca, state: (*state).clone() })
    }

    /// Makes this node a separate server. Keys and state come from the backup; name, addresses
    /// and cluster id are its own.
    pub(super) async fn restore_backup(
        &self,
        backup: Backup,
        replace: bool,
        progress: &Progress,
    ) -> Result<(), AdminError> {
        if self.shared.config.role == NodeRole::Witness {
            return Err(AdminError::new(Kind::State, "a backup cannot be restored on a witness")
                .hint("run this command on a data node"));
        }
        if !replace {
            self.uninitialised()?;
        }
        match self.current() {
            Some(running) => look(&running.replica).may_begin_anew()?,
            None if self.mode_without_running() == Mode::Stopped
                && self.halted().is_none()
                && self.waiting().is_none() =>
            {
                return Err(AdminError::new(Kind::State, "the cluster is stopped on this node")
                    .because("it cannot check whether the other nodes still serve licenses")
                    .hint("run `licraft ha start`, then repeat the command"));
            }
            None => {}
        }
        progress.step("Preparing the data...");
        self.stage_backup(backup).await.map_err(internal)?;
        if self.current().is_some() {
            progress.step("Stopping this node...");
        }
        self.stop_running("a backup is restored").await;
        set_aside::begin_restore_of_staged(self.data_dir(), set_aside::BACKUP).map_err(internal)?;
        progress.step("Starting with the backup...");
        self.resume().await.map_err(internal)?;
        wait_serving(self.need_running()?).await
    }

    async fn stage_backup(&self, backup: Backup) -> anyhow::Result<()> {
        let now = (self.shared.clock)();
        let identity = self.founder(1, backup.ca, backup.sealer)?;
        let member = first_member(&self.shared.config, &identity, now)?;
        let mark = random::u128() % u128::from(MAX_RESTORE_MARK) + 1;
        let state = backup.state.restored(now, u64::try_from(mark)?, member.clone());
        self.stage(set_aside::BACKUP, &identity, &member, state, backup.manifest.index).await.map(drop)
    }

    /// Prepares a new data directory with this `name` next to the present one. Its log starts after `index`.
    pub(super) async fn stage(
        &self,
        name: &str,
        identity: &NodeIdentity,
        member: &Member,
        state: State,
        index: u64,
    ) -> anyhow::Result<PathBuf> {
        // Batches contain the term, and batches with a term up to this one are refused.
        let leader_id = LeaderId { term: state.meta().last_batch.0, node_id: member.node_id };
        let (first, info) = (LogId { leader_id, index }, node_info(member));
        let staged = set_aside::stage(self.data_dir(), name).with_context(|| format!("making room for the {name}"))?;
        let store = staged.join(set_aside::STORE);
        Store::begin_with(&store, StoreOptions::default(), state, first, info).await.context("making the store")?;
        identity.create(&staged)?;
        Ok(staged)
    }
}

/// The record of this node as the first member of a cluster.
pub(super) fn first_member(config: &Config, identity: &NodeIdentity, now: Millis) -> anyhow::Result<Member> {
    Ok(Member {
        node_id: identity.file.node_id,
        name: config.name.clone(),
        public_address: config.address.to_string(),
        cluster_address: config.raft.listen.to_string(),
        witness: false,
        key_hash: identity.key_hash()?,
        joined: now,
        retired: None,
    })
}

/// The newest entry that this node knows, and the time since it has heard from the active node.
/// `None` if this node is active.
fn lag(running: &Running) -> Option<(u64, Option<u64>)> {
    if running.replica.guard().serving_until().is_some() {
        return None;
    }
    let leader = running.replica.roles().borrow().leader;
    let status = running.replica.status();
    let peer = status.peers.iter().find(|peer| Some(peer.node_id) == leader);
    let newest = peer.and_then(|peer| peer.last_log).map(|log| log.index).max(status.last_log);
    Some((newest.unwrap_or_default(), peer.and_then(|peer| peer.last_contact).map(whole_ms)))
}
