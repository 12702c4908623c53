//! The operations of the cluster. Those that change the mode of this node are in this crate, the others in `ha`.

use super::lifecycle::Node;
use super::{boot, promote, restart, retired, set_up};
use async_trait::async_trait;
use backup::Backup;
use calls::{
    ClusterControl, ClusterStatus, Deploy, Imported, Initialize, NodeDigest, Preflight, Progress, SyncControl,
};
use ha::commands::internal;
use ha::failover::{drill, switchover};
use ha::identity::set_aside;
use ha::joining::invite;
use ha::keys::{certify, sealing};
use ha::membership::tiebreaker;
use ha::membership::{deploy, leave, preflight};
use ha::probing::outside;
use ha::recovery::{digests, restore};
use ha::status::Mode;
use ha::status::overview;
use ha::{status, upgrade};
use license::{AccountId, Digest32};
use net::AdminError;
use proto::admin::{
    CertifyNodeRequest, Check, DrillReport, FenceDrillReport, InitializeReply, PairingCode, PromoteRequest,
    PromotionStakes, ProvisionRequest, RestartRequest, SetAside, SwitchoverReport, SwitchoverRequest,
};
use std::net::IpAddr;
use std::time::Instant;
use upstream::Asked;

#[async_trait]
impl ClusterControl for Node {
    async fn status(&self) -> ClusterStatus {
        let facts = match self.member() {
            Some(member) => overview::of_member(&member, self.process.host.load().resources),
            None => {
                let halted = self.halted().or_else(|| retired::why(self));
                let older = self.waiting().map(|waiting| waiting.in_words());
                let mode = if self.is_starting() { Mode::Starting } else { self.idle_mode() };
                overview::of_idle(mode, &self.config(), &self.state(), halted, older)
            }
        };
        let mut status = status::derive(&facts);
        for node in status.nodes.iter_mut().filter(|node| node.last_contact_ms.is_none()) {
            let age = self.earlier_contacts.lock().get(&node.name).map(Instant::elapsed);
            node.last_contact_ms = age.and_then(|age| u64::try_from(age.as_millis()).ok());
        }
        if let Some(member) = self.member() {
            upgrade::describe(&member.replica, &mut status);
            status.pair = status::pair::describe(&member);
            status.is_endpoint_failing = member.failed.has(crate::kubernetes::WATCHER);
        }
        if let Some(waits) = self.set_up_waits.lock().clone() {
            let first = if self.uninitialised().is_ok() { "This node has no data yet." } else { &status.verdict };
            status.verdict = format!("{first} {waits}");
        }
        status
    }

    async fn initialize(&self, request: Initialize) -> Result<InitializeReply, AdminError> {
        set_up::initialize(self, request).await
    }

    async fn generate_keys(
        &self,
        nodes: Option<u32>,
        actor: &str,
        progress: Progress,
    ) -> Result<PairingCode, AdminError> {
        let member = self.need_member()?;
        member.unless_ended(invite::open_pairing(&member, &self.process.codes, nodes, actor, &progress)).await
    }

    async fn provision(&self, request: ProvisionRequest, progress: Progress) -> Result<(), AdminError> {
        set_up::provision(self, request, &progress).await
    }

    async fn deploy(&self, request: Deploy, progress: Progress) -> Result<(), AdminError> {
        let member = self.need_member()?;
        member.unless_ended(deploy::deploy(&member, request, &progress)).await
    }

    async fn check_tiebreaker(&self, address: IpAddr) -> Result<(), AdminError> {
        let member = self.need_member()?;
        member.unless_ended(tiebreaker::need_usable(&member, address)).await
    }

    async fn find_tiebreaker(&self, address: IpAddr) -> Result<String, AdminError> {
        tiebreaker::find(&self.config(), address).await
    }

    async fn switchover(
        &self,
        request: SwitchoverRequest,
        progress: Progress,
    ) -> Result<Option<SwitchoverReport>, AdminError> {
        let member = self.need_member()?;
        member.unless_ended(switchover::switchover(&member, &request, &progress)).await
    }

    async fn stop(&self, force: bool, progress: Progress) -> Result<(), AdminError> {
        boot::stop(self, force, &progress).await
    }

    async fn stop_all(&self, force: bool, progress: Progress) -> Result<(), AdminError> {
        boot::stop_all(self, force, &progress).await
    }

    async fn stop_as_voter(&self, progress: Progress) -> Result<(), AdminError> {
        self.need_member()?;
        boot::stop_as_voter(self, &progress).await
    }

    async fn set_address(&self, node: String, address: String, progress: Progress) -> Result<(), AdminError> {
        let member = self.need_member()?;
        member.unless_ended(member.redirects.set_address(&member.replica, &node, &address, &progress)).await
    }

    async fn start(&self, progress: Progress) -> Result<(), AdminError> {
        boot::start(self, &progress).await
    }

    async fn restart(&self, request: RestartRequest, progress: Progress) -> Result<(), AdminError> {
        restart::of_member(self, &request, &progress).await
    }

    async fn restart_here(&self, dry_run: bool, progress: Progress) -> Result<(), AdminError> {
        restart::here(self, dry_run, &progress).await
    }

    async fn finish_upgrade(&self, dry_run: bool, actor: &str) -> Result<(), AdminError> {
        let member = self.need_member()?;
        member.unless_ended(upgrade::finish(&member, dry_run, actor)).await
    }

    async fn remove(&self, node: String, actor: &str, progress: Progress) -> Result<(), AdminError> {
        let member = self.need_member()?;
        member.unless_ended(leave::remove_member(&member, &node, actor, &progress)).await
    }

    async fn teardown(&self, actor: &str, progress: Progress) -> Result<(), AdminError> {
        let member = self.need_member()?;
        if member.replica.serves() {
            return member.unless_ended(leave::end_cluster(&member, actor, &progress)).await;
        }
        let active = member.active_node().ok_or_else(|| {
            member
                .not_active()
                .hint("start the other nodes first; if they are lost, ")
                .run("ha promote")
                .then(" and then ")
                .command("ha teardown")
        })?;
        drop(member);
        leave::request_removal(active, actor, &progress).await?;
        progress.step("Removing the keys of the cluster...");
        retired::until_retired(self).await
    }

    async fn drill(&self, progress: Progress) -> Result<DrillReport, AdminError> {
        let member = self.need_member()?;
        member.unless_ended(drill::switch_and_return(&member, &progress)).await
    }

    async fn drill_fence(&self, progress: Progress) -> Result<FenceDrillReport, AdminError> {
        let member = self.need_member()?;
        member.unless_ended(drill::fence_and_wait(&member, &progress)).await
    }

    async fn preflight(&self, request: Preflight) -> Result<Vec<Check>, AdminError> {
        let member = self.need_member()?;
        // An older verdict must not contradict these checks.
        outside::check_place(&member.replica, &member.health, &member.config).await;
        drop(member);
        Ok(preflight::at_this_end(&self.config(), request).await)
    }

    async fn rotate_keys(&self, actor: &str, progress: Progress) -> Result<(), AdminError> {
        let member = self.need_member()?;
        member.unless_ended(sealing::rotate(&member, actor, &progress)).await
    }

    async fn take_sealing_key(&self, key: &[u8]) -> Result<Digest32, AdminError> {
        sealing::take_key(&*self.need_member()?, key)
    }

    async fn certify_node(&self, name: &str, asked: &CertifyNodeRequest) -> Result<Vec<u8>, AdminError> {
        let member = self.need_member()?;
        member.unless_ended(certify::certify_member(&member, name, asked)).await
    }

    async fn promote(&self, request: PromoteRequest, progress: Progress) -> Result<PromotionStakes, AdminError> {
        promote::promote(self, &request, &progress).await
    }

    async fn resolve(&self, keep: String, progress: Progress) -> Result<(), AdminError> {
        promote::resolve(self, &keep, &progress).await
    }

    async fn list_set_aside(&self) -> Result<Vec<SetAside>, AdminError> {
        set_aside::list(self.data_dir()).map_err(internal)
    }

    async fn restore_set_aside(&self, name: String, progress: Progress) -> Result<(), AdminError> {
        set_up::restore_set_aside(self, &name, &progress).await
    }

    async fn delete_set_aside(&self, name: String) -> Result<(), AdminError> {
        set_up::delete_set_aside(self, &name).await
    }

    async fn backup(&self) -> Result<Backup, AdminError> {
        restore::make_backup(&*self.need_member()?)
    }

    async fn restore(&self, backup: Backup, replace: bool, progress: Progress) -> Result<(), AdminError> {
        set_up::restore_backup(self, backup, replace, &progress).await
    }

    async fn check_names(&self) -> Vec<Check> {
        let Some(member) = self.member() else { return Vec::new() };
        ha::membership::name_checks::check_present(&member).await
    }

    async fn digests(&self) -> Result<Vec<NodeDigest>, AdminError> {
        let member = self.need_member()?;
        member.need_active()?;
        member.unless_ended(digests::collect(&member.replica, &member.store)).await
    }
}

#[async_trait]
impl SyncControl for Node {
    async fn close(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        self.upstream()?.close(account, actor).await
    }

    async fn sync_now(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        self.upstream()?.synchronize(account, actor).await
    }

    async fn approve(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        self.upstream()?.approve(account, actor).await
    }

    async fn approve_locally(&self, account: AccountId, actor: &str) -> Result<(), AdminError> {
        self.upstream()?.approve_locally(account, actor).await
    }

    async fn export_request(&self, account: AccountId, actor: &str) -> Result<Asked, AdminError> {
        self.upstream()?.export(account, actor).await
    }

    async fn import_response(&self, document: &[u8], dry_run: bool, actor: &str) -> Result<Imported, AdminError> {
        self.upstream()?.import(document, dry_run, actor).await
    }

    fn later_changes(&self, document: &[u8]) -> Result<Vec<upstream::LaterChange>, AdminError> {
        self.upstream()?.later_changes(document)
    }
}
