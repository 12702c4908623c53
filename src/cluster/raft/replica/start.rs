//! Assembles a replica, and starts its tasks.

use super::{Replica, until_learnt};
use crate::alone::StandIn;
use crate::changes;
use crate::clock::{Stamper, Watch};
use crate::config::openraft_config;
use crate::core::{Core, Engine};
use crate::grpc::GrpcConnect;
use crate::inbound::{Inbound, InboundParts};
use crate::lease::LeaseGuard;
use crate::membership::Membership;
use crate::network::Network;
use crate::options::{ReplicaError, ReplicaOptions, Transport};
use crate::parts::StoreParts;
use crate::peer::Connect;
use crate::peers::Peers;
use crate::proposer::{Proposer, ProposerParts};
use crate::report::{brancher, reporter};
use crate::role::{RoleState, watch_role};
use crate::source::SnapshotSource;
use crate::thread::RaftThread;
use crate::timing::Timing;
use crate::{election, server, witness};
use futures::{FutureExt, future};
use openraft::Raft;
use openraft::storage::{RaftLogStorage, RaftStateMachine};
use pki::tls::NodeTls;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use store::TypeConfig;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// [`Replica::start_apart`] with the real store. This is not generic, so that openraft is compiled in this crate.
/// A replica that `is_held` neither starts an election nor serves before [`LeaseGuard::release`].
pub fn start_with_store(
    options: ReplicaOptions,
    store: StoreParts<store::LogStore, store::Machine>,
    transport: Transport,
    is_held: bool,
) -> future::BoxFuture<'static, Result<Arc<Replica>, ReplicaError>> {
    Box::pin(Replica::start_on_own_thread(options, store, transport, is_held))
}

impl Replica {
    /// As [`Self::start`], but on its own thread, which ends with the replica.
    ///
    /// # Errors
    /// See [`ReplicaError`].
    pub async fn start_apart<L, M>(
        options: ReplicaOptions,
        store: StoreParts<L, M>,
        transport: Transport,
    ) -> Result<Arc<Self>, ReplicaError>
    where
        L: RaftLogStorage<TypeConfig>,
        M: RaftStateMachine<TypeConfig>,
    {
        Self::start_on_own_thread(options, store, transport, false).await
    }

    async fn start_on_own_thread<L, M>(
        options: ReplicaOptions,
        store: StoreParts<L, M>,
        transport: Transport,
        is_held: bool,
    ) -> Result<Arc<Self>, ReplicaError>
    where
        L: RaftLogStorage<TypeConfig>,
        M: RaftStateMachine<TypeConfig>,
    {
        let failed = |error: &dyn std::fmt::Display| ReplicaError::Start(error.to_string());
        let thread = RaftThread::start().map_err(|e| failed(&e))?;
        let handle = thread.handle().clone();
        let starting = handle.spawn(Self::start_on(options, store, transport, Some(thread), is_held));
        starting.await.map_err(|e| failed(&e))?
    }

    /// Starts Raft with `store`. The replica joins the cluster in its log. A new node waits until
    /// [`Membership::initialize`] is called, or until a leader adds it.
    ///
    /// # Errors
    /// See [`ReplicaError`].
    pub async fn start<L, M>(
        options: ReplicaOptions,
        store: StoreParts<L, M>,
        transport: Transport,
    ) -> Result<Arc<Self>, ReplicaError>
    where
        L: RaftLogStorage<TypeConfig>,
        M: RaftStateMachine<TypeConfig>,
    {
        Self::start_on(options, store, transport, None, false).await
    }

    async fn start_on<L, M>(
        options: ReplicaOptions,
        store: StoreParts<L, M>,
        transport: Transport,
        thread: Option<RaftThread>,
        is_held: bool,
    ) -> Result<Arc<Self>, ReplicaError>
    where
        L: RaftLogStorage<TypeConfig>,
        M: RaftStateMachine<TypeConfig>,
    {
        let me = options.node_id;
        let is_witness = options.info.witness;
        let StoreParts { log, machine, view, snapshots } = store;
        let identity = options.header();
        let (connect, listen): (Arc<dyn Connect>, _) = match transport {
            Transport::Grpc { listener, tls, local } => {
                (Arc::new(GrpcConnect::new(tls.clone(), local, identity.clone())), Some((listener, tls)))
            }
            Transport::InProcess { connect } => (connect, None),
        };
        let config = openraft_config(&options.cluster_id, options.timings)?;
        let timing = Timing::new(options.timings, options.stretch);
        let stand_in = Arc::<StandIn>::default();
        let network = Network {
            me,
            connect: connect.clone(),
            snapshots: snapshots.clone(),
            standby: Arc::default(),
            stand_in: stand_in.clone(),
        };

        let raft = timing.stretch.scope(Raft::new(me, config, network, log, machine)).await;
        let raft = raft.map_err(|e| ReplicaError::Start(e.to_string()))?;
        let core: Arc<dyn Core> = Arc::new(Engine { raft, snapshots, stretch: timing.stretch.clone() });
        let guard = LeaseGuard::new(core.metrics(), view.clone(), timing.clone(), stand_in, me, is_witness);
        if is_held {
            guard.hold();
        }
        let stop = CancellationToken::new();
        if is_witness {
            let (metrics, connect, stop) = (core.metrics(), connect.clone(), stop.clone());
            view.take_snapshots_from(SnapshotSource { metrics, connect, stop });
        }
        let changes = watch::channel(()).0;
        let peers = Peers::new(changes.clone(), timing.clone());
        let watch = Watch::new(options.clock.clone());
        let proposer = Proposer::new(ProposerParts {
            core: core.clone(),
            guard: guard.clone(),
            stamper: Stamper::new(watch.clone(), peers.clone()),
            auth: options.auth.clone().filter(|_| !is_witness),
            epoch: options.epoch,
            me,
            state: view.clone(),
            active_name: active_name(&core, me),
        });
        let hold_until = Instant::now() + timing.lease();
        let (shorter_tx, shorter_log) = mpsc::channel(1);
        let branch = brancher(&options, &core, &view);
        let report = reporter(&options, &core, &guard, &view, &peers, watch);
        let inbound = Arc::new(Inbound::new(InboundParts {
            core: core.clone(),
            state: view.clone(),
            identity,
            hold_until,
            timing: timing.clone(),
            shorter_log: shorter_tx,
            auth: options.auth.clone(),
            branch: branch.clone(),
            report,
        }));
        let (roles_tx, roles) = watch::channel(RoleState::initial());
        let replica = Arc::new(Self {
            membership: Membership::new(core.clone(), me),
            learning: AtomicBool::new(options.rejoining),
            handing_over: tokio::sync::Mutex::default(),
            options,
            core,
            proposer,
            guard,
            roles,
            changes,
            branch,
            view,
            peers,
            connect: connect.clone(),
            inbound,
            stop,
            tasks: tokio_util::task::TaskTracker::new(),
            _thread: thread,
        });
        tracing::debug!("Raft has started");
        replica.spawn(connect, listen, roles_tx, hold_until, shorter_log);
        Ok(replica)
    }

    fn spawn(
        &self,
        connect: Arc<dyn Connect>,
        listen: Option<(TcpListener, NodeTls)>,
        roles: watch::Sender<RoleState>,
        hold_until: Instant,
        shorter_log: mpsc::Receiver<()>,
    ) {
        let (me, is_witness) = (self.options.node_id, self.options.info.witness);
        if let Some((listener, tls)) = listen {
            let (inbound, stop) = (self.inbound.clone(), self.stop.clone());
            self.tasks.spawn(async move {
                if let Err(error) = server::serve(listener, tls, inbound, stop).await {
                    tracing::error!(%error, "the Raft listener ended");
                }
            });
        }
        let role = watch_role(self.core.metrics(), self.guard.clone(), roles, self.changes.clone(), is_witness, me);
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(role));
        let news = changes::announce(self.core.metrics(), self.peers.clone(), self.view.clone(), self.changes.clone());
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(news));
        let metrics = self.core.metrics();
        let others = move || {
            let metrics = metrics.borrow();
            let nodes = metrics.membership_config.nodes().filter(|(id, _)| **id != me);
            nodes.map(|(id, info)| (*id, info.clone())).collect()
        };
        let clock = self.options.clock.clone();
        let core = self.core.clone();
        let own = move || (me, core.last_log());
        let asking = self.peers.clone().ask(connect, clock, others, own, self.stop.clone());
        self.tasks.spawn(asking);
        let (core, timing, stop) = (self.core.clone(), self.guard.timing.clone(), self.stop.clone());
        let (peers, inbound) = (self.peers.clone(), self.inbound.clone());
        let guard = self.guard.clone();
        let learnt = until_learnt(self.core.clone()).map(|_| ());
        let learnt = if self.options.rejoining { learnt.boxed() } else { future::ready(()).boxed() };
        self.tasks.spawn(async move {
            tokio::select! {
                _ = future::join(learnt, guard.until_released()) => {}
                () = stop.cancelled() => return,
            }
            if is_witness {
                witness::play(core, me, &timing, hold_until, shorter_log, stop).await;
            } else {
                hold_elections(core.clone(), me, hold_until, stop.clone()).await;
                stop.run_until_cancelled(election::stand_in_turn(&*core, &timing, &peers, &inbound)).await;
            }
        });
    }
}

/// Allows elections after the first lease since the start. A sole voter may start one at once, because no other node
/// can have a lease. See [`Inbound`].
async fn hold_elections(core: Arc<dyn Core>, me: u64, hold_until: Instant, stop: CancellationToken) {
    let mut metrics = core.metrics();
    let sole = metrics.wait_for(|m| {
        let configs = m.membership_config.membership().get_joint_config();
        !configs.is_empty() && configs.iter().all(|voters| voters.len() == 1 && voters.contains(&me))
    });
    tokio::select! {
        _ = sole => {}
        () = tokio::time::sleep_until(hold_until) => {}
        () = stop.cancelled() => return,
    }
    core.enable_elections(true);
}

fn active_name(core: &Arc<dyn Core>, me: u64) -> Arc<dyn Fn() -> Option<String> + Send + Sync> {
    let metrics = core.metrics();
    Arc::new(move || {
        let metrics = metrics.borrow();
        let leader = metrics.current_leader.filter(|leader| *leader != me)?;
        metrics.membership_config.get_node(&leader).filter(|info| !info.witness).map(|info| info.name.clone())
    })
}
