//! The operations of the cluster. The node that receives the call answers it.

use super::{Replies, backup, stream_work, users};
use crate::caller::{Caller, Peer};
use crate::service::{Call, Service};
use license::{Action, Command, Place};
use net::{AdminError, Kind};
use operations::{ClusterControl, Deploy, Initialize, Preflight, Progress, Told, a_stop_of};
use proto::admin::*;
use std::net::IpAddr;
use std::sync::Arc;
use tonic::{Request, Streaming};

/// How many addresses another node may ask this one to check.
const MAX_REACH: usize = 4;

impl proto::calls::Cluster for Service {
    async fn status(&self, request: Request<StatusRequest>) -> Result<ClusterStatus, AdminError> {
        let permit = Caller::behind(&request)?.permit(Action::Look, Place::Server, &self.state())?;
        Ok(self.cluster(&permit).status().await.into())
    }

    async fn initialize(&self, request: Request<InitializeRequest>) -> Result<InitializeReply, AdminError> {
        let (cluster, _) = self.verbs(&request)?;
        let InitializeRequest { administrator: name, password, must_change, node_name } = request.into_inner();
        users::check_name(&name)?;
        let password_hash = self.hash(&name, password).await?;
        let initialize = Initialize { administrator: name, password_hash, must_change, node_name: given(node_name) };
        cluster.initialize(initialize).await
    }

    async fn generate_keys(
        &self,
        request: Request<GenerateKeysRequest>,
    ) -> Result<Replies<GenerateKeysReply>, AdminError> {
        use generate_keys_reply::Reply;
        let (cluster, actor) = self.verbs(&request)?;
        let nodes = Some(request.into_inner().nodes).filter(|nodes| *nodes > 0);
        Ok(stream_work(
            move |progress| async move { cluster.generate_keys(nodes, &actor, progress).await },
            |told| GenerateKeysReply { reply: Some(Reply::Step(step(told))) },
            |code| Some(GenerateKeysReply { reply: Some(Reply::Code(code)) }),
        ))
    }

    async fn provision(&self, request: Request<ProvisionRequest>) -> Result<Replies<Step>, AdminError> {
        let (cluster, _) = self.verbs(&request)?;
        let request = request.into_inner();
        Ok(stream_work(|progress| async move { cluster.provision(request, progress).await }, step, |()| None))
    }

    async fn deploy(&self, request: Request<DeployRequest>) -> Result<Replies<DeployReply>, AdminError> {
        use deploy_reply::Reply;
        let (cluster, _) = self.verbs(&request)?;
        let deploy = deploy(request.into_inner())?;
        Ok(stream_work(
            move |progress| async move { cluster.deploy(deploy, progress).await },
            |told| {
                let reply = match told {
                    Told::Step(text) => Reply::Step(Step { text }),
                    Told::Check(check) => Reply::Check(check),
                };
                DeployReply { reply: Some(reply) }
            },
            |()| None,
        ))
    }

    async fn switchover(&self, request: Request<SwitchoverRequest>) -> Result<Replies<SwitchoverReply>, AdminError> {
        use switchover_reply::Reply;
        let (cluster, actor) = self.verbs(&request)?;
        let request = request.into_inner();
        Ok(stream_work(
            |progress| async move { cluster.switchover(request, progress.by(actor)).await },
            |told| {
                let reply = match told {
                    Told::Step(text) => Reply::Step(Step { text }),
                    Told::Check(check) => Reply::Check(check),
                };
                SwitchoverReply { reply: Some(reply) }
            },
            |report| Some(SwitchoverReply { reply: Some(Reply::Report(report?)) }),
        ))
    }

    async fn stop(&self, request: Request<StopRequest>) -> Result<Replies<Step>, AdminError> {
        let (cluster, actor) = self.verbs(&request)?;
        let StopRequest { force, all, as_voter } = request.into_inner();
        let work = move |progress: Progress| async move {
            match progress.by(actor) {
                progress if all => cluster.stop_all(force, progress).await,
                progress if as_voter => cluster.stop_as_voter(progress).await,
                progress => cluster.stop(force, progress).await,
            }
        };
        Ok(stream_work(work, step, |()| None))
    }

    async fn restart(&self, request: Request<RestartRequest>) -> Result<Replies<Step>, AdminError> {
        let (cluster, actor) = self.verbs(&request)?;
        let request = request.into_inner();
        Ok(stream_work(|progress| async move { cluster.restart(request, progress.by(actor)).await }, step, |()| None))
    }

    async fn restart_here(&self, request: Request<RestartRequest>) -> Result<Replies<Step>, AdminError> {
        member(&request)?;
        let (cluster, actor) = self.verbs(&request)?;
        let dry_run = request.get_ref().dry_run;
        let work = move |progress: Progress| async move { cluster.restart_here(dry_run, progress.by(actor)).await };
        Ok(stream_work(work, step, |()| None))
    }

    async fn finish_upgrade(&self, request: Request<FinishUpgradeRequest>) -> Result<(), AdminError> {
        let (cluster, actor) = self.verbs(&request)?;
        cluster.finish_upgrade(request.into_inner().dry_run, &actor).await
    }

    async fn note_stop(&self, request: Request<StopRequest>) -> Result<(), AdminError> {
        let (name, _) = member(&request)?;
        let (call, asked) = Call::split(request)?;
        let permit = call.permit(Action::Look, &self.state())?;
        let event = operations::operation_event(&call.caller.actor, &a_stop_of(&name, asked.all));
        self.step(&call, &permit, event).await.map(drop)
    }

    async fn note_gap(&self, request: Request<NoteGapRequest>) -> Result<(), AdminError> {
        member(&request)?;
        let (call, NoteGapRequest { term, gap_ms }) = Call::split(request)?;
        let permit = call.permit(Action::ManageCluster, &self.state())?;
        self.step(&call, &permit, Command::NoteGap { term, gap_ms }).await.map(drop)
    }

    async fn set_address(&self, request: Request<SetAddressRequest>) -> Result<Replies<Step>, AdminError> {
        let (cluster, _) = self.verbs(&request)?;
        let SetAddressRequest { node, address } = request.into_inner();
        Ok(stream_work(|progress| async move { cluster.set_address(node, address, progress).await }, step, |()| None))
    }

    async fn start(&self, request: Request<StartRequest>) -> Result<Replies<Step>, AdminError> {
        let (cluster, _) = self.verbs(&request)?;
        Ok(stream_work(|progress| async move { cluster.start(progress).await }, step, |()| None))
    }

    async fn remove(&self, request: Request<RemoveRequest>) -> Result<Replies<Step>, AdminError> {
        let (cluster, actor) = self.verbs(&request)?;
        let node = request.into_inner().node;
        Ok(stream_work(|progress| async move { cluster.remove(node, &actor, progress).await }, step, |()| None))
    }

    async fn leave(&self, request: Request<LeaveRequest>) -> Result<LeaveReply, AdminError> {
        let (progress, _) = Progress::channel();
        let ((name, _), (cluster, actor)) = (member(&request)?, self.member_verbs(&request)?);
        cluster.remove(name, &actor, progress).await?;
        Ok(LeaveReply {})
    }

    async fn teardown(&self, request: Request<TeardownRequest>) -> Result<Replies<Step>, AdminError> {
        let (cluster, actor) = self.verbs(&request)?;
        Ok(stream_work(|progress| async move { cluster.teardown(&actor, progress).await }, step, |()| None))
    }

    async fn drill(&self, request: Request<DrillRequest>) -> Result<Replies<DrillReply>, AdminError> {
        use drill_reply::Reply;
        let (cluster, actor) = self.verbs(&request)?;
        let fence = request.into_inner().fence;
        let work = move |progress: Progress| async move {
            let progress = progress.by(actor);
            Ok(match fence {
                false => Reply::Report(cluster.drill(progress).await?),
                true => Reply::Fenced(cluster.drill_fence(progress).await?),
            })
        };
        let told = |told| DrillReply { reply: Some(Reply::Step(step(told))) };
        Ok(stream_work(work, told, |reply| Some(DrillReply { reply: Some(reply) })))
    }

    async fn promote(&self, request: Request<PromoteRequest>) -> Result<Replies<PromoteReply>, AdminError> {
        use promote_reply::Reply;
        let (cluster, actor) = self.verbs(&request)?;
        let request = request.into_inner();
        Ok(stream_work(
            |progress| async move { cluster.promote(request, progress.by(actor)).await },
            |told| PromoteReply { reply: Some(Reply::Step(step(told))) },
            |stakes| Some(PromoteReply { reply: Some(Reply::Stakes(stakes)) }),
        ))
    }

    async fn resolve(&self, request: Request<ResolveRequest>) -> Result<Replies<Step>, AdminError> {
        let (cluster, _) = self.verbs(&request)?;
        let keep = request.into_inner().keep;
        Ok(stream_work(|progress| async move { cluster.resolve(keep, progress).await }, step, |()| None))
    }

    async fn list_set_aside(&self, request: Request<ListSetAsideRequest>) -> Result<ListSetAsideReply, AdminError> {
        let permit = Caller::behind(&request)?.permit(Action::Look, Place::Server, &self.state())?;
        Ok(ListSetAsideReply { kept: self.cluster(&permit).list_set_aside().await? })
    }

    async fn restore_set_aside(&self, request: Request<SetAsideRef>) -> Result<Replies<Step>, AdminError> {
        let (cluster, _) = self.verbs(&request)?;
        let name = request.into_inner().name;
        Ok(stream_work(|progress| async move { cluster.restore_set_aside(name, progress).await }, step, |()| None))
    }

    async fn delete_set_aside(&self, request: Request<SetAsideRef>) -> Result<DeleteSetAsideReply, AdminError> {
        let (cluster, _) = self.verbs(&request)?;
        cluster.delete_set_aside(request.into_inner().name).await?;
        Ok(DeleteSetAsideReply {})
    }

    async fn save_backup(&self, request: Request<SaveBackupRequest>) -> Result<Replies<SaveBackupReply>, AdminError> {
        let (call, asked) = Call::split(request)?;
        backup::save(self, &call, asked.passphrase).await
    }

    async fn restore_backup(
        &self,
        request: Request<Streaming<RestoreBackupRequest>>,
    ) -> Result<Replies<RestoreBackupReply>, AdminError> {
        let (cluster, _) = self.verbs(&request)?;
        backup::restore(cluster, request.into_inner()).await
    }

    async fn preflight(&self, request: Request<PreflightRequest>) -> Result<PreflightReply, AdminError> {
        // The checks change nothing, so a data node may ask for them before its move is acknowledged.
        let is_data_node = matches!(member(&request), Ok((_, false)));
        let (cluster, _) = if is_data_node { self.member_verbs(&request)? } else { self.verbs(&request)? };
        let tiebreaker_hardware = match tiebreaker(&request.get_ref().tiebreaker)? {
            Some(address) => cluster.find_tiebreaker(address).await?,
            None => String::new(),
        };
        let checks = cluster.preflight(preflight(request.into_inner())?).await?;
        Ok(PreflightReply { checks, tiebreaker_hardware })
    }

    async fn take_sealing_key(
        &self,
        request: Request<TakeSealingKeyRequest>,
    ) -> Result<TakeSealingKeyReply, AdminError> {
        let from = request.extensions().get::<Peer>();
        if !matches!(from, Some(Peer::Node { witness: false, .. })) {
            let error = AdminError::new(Kind::Denied, "only a data node of the cluster can send a sealing key");
            return Err(error.run("cert rotate-keys").then(" on the active node"));
        }
        let (cluster, _) = self.verbs(&request)?;
        let key_hash = cluster.take_sealing_key(&request.get_ref().key).await?;
        Ok(TakeSealingKeyReply { key_hash: key_hash.to_vec().into() })
    }

    async fn certify_node(&self, request: Request<CertifyNodeRequest>) -> Result<CertifyNodeReply, AdminError> {
        let (name, witness) = member(&request)?;
        let sealing_key = self.sealer().filter(|_| !witness).map(|sealer| sealer.known_to_all().to_vec());
        let (cluster, _) = self.member_verbs(&request)?;
        let certificate = cluster.certify_node(&name, request.get_ref()).await?;
        // A caller with a key that was replaced in the meantime must not receive the new keys.
        if let Some(peer) = request.extensions().get::<Peer>() {
            Caller::of(peer, request.metadata(), &self.state())?;
        }
        let (certificate, sealing_key) = (certificate.into(), sealing_key.unwrap_or_default().into());
        Ok(CertifyNodeReply { certificate, sealing_key })
    }

    async fn history(&self, request: Request<HistoryRequest>) -> Result<HistoryReply, AdminError> {
        let state = self.state();
        Caller::behind(&request)?.permit(Action::Look, Place::Server, &state)?;
        let changes = state.role_changes().map(|change| RoleChange {
            at_ms: change.at.0,
            term: change.term,
            node: state.member(change.node_id).map_or_else(|| format!("node {}", change.node_id), |m| m.name.clone()),
            cause: change.cause.clone(),
            gap_ms: change.gap_ms,
        });
        Ok(HistoryReply { changes: changes.collect() })
    }
}

impl Service {
    /// The operations of the cluster for a caller who may use them, and the caller's name for events and records.
    fn verbs<T>(&self, request: &Request<T>) -> Result<(Arc<dyn ClusterControl>, String), AdminError> {
        self.verbs_for(request, Action::ManageCluster)
    }

    /// The same for a member that calls for itself.
    fn member_verbs<T>(&self, request: &Request<T>) -> Result<(Arc<dyn ClusterControl>, String), AdminError> {
        self.verbs_for(request, Action::Look)
    }

    fn verbs_for<T>(
        &self,
        request: &Request<T>,
        action: Action,
    ) -> Result<(Arc<dyn ClusterControl>, String), AdminError> {
        let caller = Caller::behind(request)?;
        let permit = caller.permit(action, Place::Server, &self.state())?;
        Ok((self.cluster(&permit), caller.actor))
    }
}

/// The member that calls for itself, and whether it is a witness.
fn member<T>(request: &Request<T>) -> Result<(String, bool), AdminError> {
    match request.extensions().get::<Peer>() {
        Some(Peer::Node { name, witness, .. }) => Ok((name.clone(), *witness)),
        _ => Err(AdminError::new(Kind::Denied, "only a node of the cluster may ask for this")
            .hint("nodes do it automatically; see ")
            .command("ha --help")),
    }
}

/// For operations that only report steps, a check is also a step.
pub(super) fn step(told: Told) -> Step {
    match told {
        Told::Step(text) => Step { text },
        Told::Check(check) => Step { text: format!("{}: {}", check.name, check.detail) },
    }
}

fn given(text: String) -> Option<String> {
    Some(text).filter(|text| !text.is_empty())
}

fn deploy(request: DeployRequest) -> Result<Deploy, AdminError> {
    let (vip, interface) = (virtual_addresses(&request.vip)?, given(request.interface));
    Ok(Deploy {
        vip,
        names: request.names,
        interface,
        tiebreaker: tiebreaker(&request.tiebreaker)?,
        dry_run: request.dry_run,
    })
}

fn tiebreaker(text: &str) -> Result<Option<IpAddr>, AdminError> {
    if text.is_empty() {
        return Ok(None);
    }
    text.parse().map(Some).map_err(|_| {
        AdminError::new(Kind::Invalid, format!("`{text}` is not an IP address"))
            .at("tiebreaker")
            .hint("give the address of a router in the nodes' subnet, as in 10.0.0.1")
    })
}

fn preflight(request: PreflightRequest) -> Result<Preflight, AdminError> {
    if request.reach.len() > MAX_REACH || request.reach.iter().any(|place| config::split_port(place).is_none()) {
        return Err(AdminError::new(Kind::Invalid, format!("`reach` must be up to {MAX_REACH} addresses with ports")));
    }
    // The checks keep the order of the request.
    let reach: Vec<_> = request.reach.iter().map_while(|place| place.parse().ok()).collect();
    let reach_hosts = request.reach[reach.len()..].to_vec();
    let (vip, ours) = (virtual_addresses(&request.vip)?, virtual_addresses(&request.ours)?);
    Ok(Preflight { reach, reach_hosts, vip, ours, interface: given(request.interface) })
}

/// At most one IPv4 and one IPv6 address.
fn virtual_addresses(texts: &[String]) -> Result<Vec<IpAddr>, AdminError> {
    let mut vip: Vec<IpAddr> = Vec::new();
    for text in texts {
        let address: IpAddr = text.parse().map_err(|_| {
            AdminError::new(Kind::Invalid, format!("`{text}` is not an IP address"))
                .at("vip")
                .hint("give the virtual IP without a prefix length, as in 10.0.0.12")
        })?;
        if vip.iter().any(|other| other.is_ipv4() == address.is_ipv4()) {
            return Err(AdminError::new(Kind::Invalid, "there are two virtual IPs of one family")
                .at("vip")
                .hint("give at most one IPv4 and one IPv6 address"));
        }
        vip.push(address);
    }
    Ok(vip)
}
