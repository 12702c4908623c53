//! The commands of administrators for this node's part in the cluster.

use super::super::facts::whole_ms;
use super::super::join::{self, Joiner};
use super::super::pairing::{CODE_LIFE, MAX_NODES, lacking};
use super::super::ports::own_address;
use super::super::set_aside::{self, set_aside};
use super::super::status::{self, Mode};
use super::super::{deploy, preflight, switchover};
use super::{Control, commit, internal, not_active, not_let_in, set_up, sync_folder};
use async_trait::async_trait;
use backup::Backup;
use calls::{
    ClusterControl, ClusterStatus, Deploy, Imported, Initialize, NodeDigest, Preflight, Progress, SyncControl,
};
use config::{ADMIN_PORT, FIRST_NAME, NodeRole};
use license::{Access, AccountId, Command, Digest32};
use net::{AdminError, Kind};
use pki::ca;
use pki::pairing;
use proto::admin::{
    CertifyNodeRequest, Check, DrillReport, FenceDrillReport, InitializeReply, PairingCode, PromoteRequest,
    PromotionStakes, ProvisionRequest, SetAside, SwitchoverReport, SwitchoverRequest,
};
use raft::Leaving;
use std::net::{IpAddr, SocketAddr};
use upstream::Asked;

#[async_trait]
impl ClusterControl for Control {
    async fn status(&self) -> ClusterStatus {
        let running = self.current();
        status::derive(&self.facts(running.as_deref()))
    }

    async fn initialize(&self, request: Initialize) -> Result<InitializeReply, AdminError> {
        let _verb = self.verb.lock().await;
        self.uninitialised()?;
        let config = &self.shared.config;
        let name = request.node_name.as_deref().or(config.said_name()).unwrap_or(FIRST_NAME);
        let set_up = set_up(config, name, NodeRole::Data)?;
        drop(self.open_ports(&set_up)?);
        config.follow(set_up);
        let identity = self.fresh_identity().map_err(internal)?;
        std::fs::create_dir_all(self.data_dir()).map_err(internal)?;
        identity.create(self.data_dir()).map_err(internal)?;
        self.start_running().await.map_err(internal)?;
        let server_uid = self.first_commands(request).await?;
        let pages = SocketAddr::new(own_address(config.https.gui.ip(), config.address), config.https.gui.port());
        Ok(InitializeReply { server_uid, pages: format!("https://{pages}") })
    }

    async fn generate_keys(
        &self,
        nodes: Option<u32>,
        actor: &str,
        progress: Progress,
    ) -> Result<PairingCode, AdminError> {
        self.settle_keys().await;
        let running = self.need_running()?;
        let Some(ca) = running.identity.authority() else {
            return Err(AdminError::new(Kind::State, "a witness cannot create a pairing code")
                .hint("run this command on the active node"));
        };
        if running.replica.guard().serving_until().is_none() {
            return Err(not_active(&running));
        }
        let members = running.ledger().state().members().filter(|member| !member.is_retired()).count();
        let nodes = nodes.unwrap_or_else(|| lacking(members)).clamp(1, MAX_NODES);
        progress.step("Opening pairing...");
        let hash = ca::certificate_key(ca.cert_der()).map_err(internal)?.hash();
        commit(&*running.ledger(), actor, Command::NoteAccess { access: Access::PairingOpened { nodes } }).await?;
        let code = self.shared.codes.lock().open(&hash, nodes, &running.ledger().state());
        let life = whole_ms(CODE_LIFE);
        Ok(PairingCode {
            code: code.to_string(),
            expires_ms: (self.shared.clock)().plus(life).0,
            join_address: self.shared.config.admin.listen.to_string(),
            nodes,
        })
    }

    async fn provision(&self, request: ProvisionRequest, progress: Progress) -> Result<(), AdminError> {
        let _verb = self.verb.lock().await;
        if !request.replace {
            self.uninitialised()?;
        }
        let config = &self.shared.config;
        let given = Some(request.name).filter(|name| !name.is_empty());
        let name = given.or_else(|| config.said_name().map(Into::into));
        let role = if request.witness { NodeRole::Witness } else { NodeRole::Data };
        let planned = set_up(config, name.as_ref().unwrap_or(&config.name), role)?;
        let code = pairing::PairingCode::parse(&request.code).ok_or_else(|| {
            AdminError::new(Kind::Invalid, "this is not a valid pairing code")
                .hint("enter the code from `licraft ha generate-keys`: eight groups of four characters")
        })?;
        let ports = self.open_ports(&planned)?;
        let joiner = Joiner {
            name,
            public_address: config.address.to_string(),
            cluster_address: config.raft.listen.to_string(),
            witness: request.witness,
            version: env!("CARGO_PKG_VERSION").into(),
        };
        let at = match request.join.parse::<IpAddr>() {
            Ok(address) => SocketAddr::new(address, ADMIN_PORT).to_string(),
            Err(_) => request.join,
        };
        progress.step(format!("Joining the cluster at {at}..."));
        let (identity, peer) = join::join(&at, &code, joiner).await.map_err(not_let_in)?;
        std::fs::create_dir_all(self.data_dir()).map_err(internal)?;
        if request.replace {
            self.stop_running("this node is being provisioned again").await;
            if let Some(kept) =
                set_aside(self.data_dir(), (self.shared.clock)(), "provisioned again").map_err(internal)?
            {
                progress.step(format!("The old data of this node is now in {}.", kept.display()));
            }
        }
        progress.step("Writing the keys...");
        identity.create(self.data_dir()).map_err(internal)?;
        config.follow(set_up(config, &identity.file.name, role)?);
        drop(ports);
        self.start_running().await.map_err(internal)?;
        progress.step(format!("{peer} added this node as {}.", config.name));
        Ok(())
    }

    async fn deploy(&self, request: Deploy, progress: Progress) -> Result<(), AdminError> {
        let running = self.need_running()?;
        self.interruptible(async move { deploy::deploy(&self.shared, &running, request, &progress).await }).await
    }

    async fn switchover(
        &self,
        request: SwitchoverRequest,
        progress: Progress,
    ) -> Result<Option<SwitchoverReport>, AdminError> {
        let running = self.need_running()?;
        self.interruptible(async move { switchover::switchover(&self.shared, &running, &request, &progress).await })
            .await
    }

    async fn stop(&self, force: bool, progress: Progress) -> Result<(), AdminError> {
        match self.step_aside(Leaving::Stops, &progress).await {
            Ok(()) => {}
            Err(error) if force && self.current().is_some() => {
                tracing::warn!(%error, why = error.why, "stopping by force, although no node takes over");
            }
            Err(error) => return Err(error),
        }
        let _verb = self.verb.lock().await;
        progress.step("Stopping Cluster (vip)...");
        std::fs::write(self.stopped_file(), b"").map_err(internal)?;
        sync_folder(self.data_dir()).map_err(internal)?;
        progress.step("Stopping Cluster (raft)...");
        self.stop_running("the cluster is stopped on this node; run `licraft ha start`").await;
        Ok(())
    }

    async fn remove(&self, node: String, actor: &str, progress: Progress) -> Result<(), AdminError> {
        self.remove_member(&node, actor, &progress).await
    }

    async fn teardown(&self, actor: &str, progress: Progress) -> Result<(), AdminError> {
        self.tear_down(actor, &progress).await
    }

    async fn start(&self, progress: Progress) -> Result<(), AdminError> {
        let _verb = self.verb.lock().await;
        if self.current().is_some() {
            return Ok(());
        }
        if self.mode_without_running() != Mode::Stopped || self.halted().is_some() || self.waiting().is_some() {
            return self.need_running().map(drop);
        }
        progress.step("Starting Cluster (raft)...");
        self.start_running().await.map_err(internal)?;
        progress.step("Starting Cluster (vip)...");
        match std::fs::remove_file(self.stopped_file()) {
            Err(e) if e.kind() != std::io::ErrorKind::NotFound => Err(internal(e)),
            _ => sync_folder(self.data_dir()).map_err(internal),
        }
    }

    async fn drill(&self, progress: Progress) -> Result<DrillReport, AdminError> {
        let running = self.need_running()?;
        self.interruptible(async move { self.rehearse(&running, &progress).await }).await
    }

    async fn drill_fence(&self, progress: Progress) -> Result<FenceDrillReport, AdminError> {
        self.interruptible(self.rehearse_fencing(&progress)).await
    }

    async fn preflight(&self, request: Preflight) -> Result<Vec<Check>, AdminError> {
        self.need_running()?;
        Ok(preflight::at_this_end(&self.shared.config, request).await)
    }

    async fn rotate_keys(&self, actor: &str, progress: Progress) -> Result<(), AdminError> {
        let running = self.need_running()?;
        self.interruptible(async move { self.rotate(&running, actor, &progress).await }).await
    }

    async fn take_sealing_key(&self, key: &[u8]) -> Result<Digest32, AdminError> {
        self.take_key(&*self.need_running()?, key)
    }

    async fn certify_node(&self, name: &str, asked: &CertifyNodeRequest) -> Result<Vec<u8>, AdminError> {
        self.certify_member(name, asked).await
    }

    async fn promote(&self, request: PromoteRequest, progress: Progress) -> Result<PromotionStakes, AdminError> {
        let _verb = self.verb.lock().await;
        if let Some(waiting) = self.waiting() {
            return self.promote_older(&waiting, &request, &progress).await;
        }
        let running = self.need_running()?;
        if request.only_look {
            return Self::stakes(&running);
        }
        let why = format!("{} was promoted without a quorum", running.identity.file.name);
        self.promote_here(running, request.accept_data_loss, why, &progress).await
    }

    async fn resolve(&self, keep: String, progress: Progress) -> Result<(), AdminError> {
        let _verb = self.verb.lock().await;
        let running = self.need_running()?;
        self.resolve_for(running, &keep, &progress).await
    }

    async fn list_set_aside(&self) -> Result<Vec<SetAside>, AdminError> {
        set_aside::list(self.data_dir()).map_err(internal)
    }

    async fn restore_set_aside(&self, name: String, progress: Progress) -> Result<(), AdminError> {
        let _verb = self.verb.lock().await;
        self.need_kept(&name)?;
        if !set_aside::has_keys(self.data_dir(), &name) {
            return Err(AdminError::new(Kind::State, format!("the data {name} cannot be used"))
                .because("it belongs to a removed node, which has lost the keys of the cluster")
                .hint("to use this node, provision it again: `licraft ha provision-standby --replace`"));
        }
        let kept = set_aside::node(self.data_dir(), &name).map_err(internal)?;
        set_up(&self.shared.config, &kept.name, kept.role())?;
        progress.step("Stopping this node...");
        self.stop_running("other data is restored").await;
        set_aside::begin_restore(self.data_dir(), &name).map_err(internal)?;
        progress.step(format!("Restoring {name}..."));
        self.resume().await.map_err(internal)
    }

    async fn delete_set_aside(&self, name: String) -> Result<(), AdminError> {
        let _verb = self.verb.lock().await;
        self.need_kept(&name)?;
        set_aside::delete(self.data_dir(), &name).map_err(internal)
    }

    async fn backup(&self) -> Result<Backup, AdminError> {
        self.make_backup()
    }

    async fn restore(&self, backup: Backup, replace: bool, progress: Progress) -> Result<(), AdminError> {
        let _verb = self.verb.lock().await;
        self.restore_backup(backup, replace, &progress).await
    }

    async fn digests(&self) -> Result<Vec<NodeDigest>, AdminError> {
        self.collect_all_digests().await
    }
}

#[async_trait]
impl SyncControl for Control {
    async fn close(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        self.upstream()?.close(account, actor).await
    }

    async fn sync_now(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        self.upstream()?.synchronize(account, actor).await
    }

    async fn approve(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        self.upstream()?.approve(account, actor).await
    }

    async fn export_request(&self, account: AccountId, actor: &str) -> Result<Asked, AdminError> {
        self.upstream()?.export(account, actor).await
    }

    async fn import_response(&self, document: &[u8], dry_run: bool, actor: &str) -> Result<Imported, AdminError> {
        self.upstream()?.import(document, dry_run, actor).await
    }
}
