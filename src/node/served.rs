//! Whether clients are served: the lease of the replica, as the address, the products and the pages ask for it.

use connectors::kubernetes::Service;
use ha::member::LocalMember;
use ha::observation::facts::{active_name, is_failing_over, look};
use ha::probing::ingress::{CLUSTER_HEADER, Ingress, PAIR_HEADER, PROBE_AGENT, cluster_tag, pair_intent};
use ha::twins::Twins;
use http::header::{HOST, USER_AGENT};
use http::{HeaderMap, HeaderName, HeaderValue, Uri};
use license::Settings;
use product::{Endpoint, Serving, ServingGuard};
use raft::{LeaseGuard, Replica};
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use vip::Guard;

/// How often a request that waits for a failover looks for what changes no role, such as a leader that is heard again.
const LOOK: Duration = Duration::from_millis(50);

#[derive(Clone)]
pub struct Served {
    guard: LeaseGuard,
    replica: Arc<Replica>,
    ingress: Arc<Ingress>,
    twins: Arc<Twins>,
    endpoint: Endpoint,
    /// False until a new life of this server has started; see [`ha::epoch::conclude`].
    pub ready: Arc<AtomicBool>,
}

impl Served {
    pub fn new(member: &LocalMember) -> Self {
        Self {
            guard: member.replica.guard(),
            replica: member.replica.clone(),
            ingress: member.ingress.clone(),
            twins: member.twins.clone(),
            endpoint: Endpoint { host: member.config.public_address(), port: member.config.https.product.port() },
            ready: Arc::default(),
        }
    }

    /// A load balancer addresses its checks to a node. Monitoring that comes through it names the cluster.
    fn is_health_check(&self, uri: &Uri, headers: &HeaderMap) -> bool {
        if headers.get(USER_AGENT).is_some_and(|agent| agent == PROBE_AGENT) || Service::of_this_pod().is_some() {
            return false;
        }
        let Some(host) = uri.host().or_else(|| headers.get(HOST)?.to_str().ok()).map(Settings::host_of) else {
            return true;
        };
        let is_shared = self.replica.ledger().state().settings().shared_hosts().iter().any(|shared| shared == host);
        !is_shared && (host.parse::<IpAddr>().is_ok() || host == self.replica.options().info.public_address)
    }

    fn may_serve(&self) -> bool {
        self.ready.load(Ordering::Acquire) && !self.twins.yields()
    }

    pub fn now(&self) -> bool {
        self.serving_until().is_some()
    }
}

impl Guard for Served {
    fn serving_until(&self) -> Option<Instant> {
        self.guard.serving_until().filter(|_| self.may_serve())
    }

    fn next_change(&self) -> Option<Pin<Box<dyn Future<Output = ()>>>> {
        let mut roles = self.replica.roles();
        roles.mark_unchanged();
        // Nothing signals that a leader may serve again.
        if roles.has_changed().is_err() || (self.replica.serves() && !self.may_serve()) {
            return None;
        }
        Some(Box::pin(async move { roles.changed().await.unwrap_or_default() }))
    }
}

impl ServingGuard for Served {
    fn readiness_checked(&self, uri: &Uri, headers: &HeaderMap) -> HeaderMap {
        if self.is_health_check(uri, headers) {
            self.ingress.note_health_check();
        }
        let tag = HeaderValue::try_from(cluster_tag(&self.replica.options().cluster_id));
        let mut response: HeaderMap =
            tag.into_iter().map(|tag| (HeaderName::from_static(CLUSTER_HEADER), tag)).collect();
        if headers.get(USER_AGENT).is_some_and(|agent| agent == PROBE_AGENT)
            && let Some(intent) = pair_intent(&self.replica)
        {
            response.insert(PAIR_HEADER, HeaderValue::from_static(intent));
        }
        response
    }

    fn endpoint(&self) -> Option<Endpoint> {
        Some(self.endpoint.clone())
    }

    fn replaced_by(&self) -> Option<Vec<String>> {
        let has_names = !self.replica.ledger().state().settings().names().is_empty();
        if has_names { None } else { self.twins.preferred_places() }
    }

    fn failover(&self) -> Option<Pin<Box<dyn Future<Output = ()> + Send + '_>>> {
        let is_under_way = || !self.now() && !self.twins.yields() && is_failing_over(&self.replica);
        if !is_under_way() {
            return None;
        }
        let mut roles = self.replica.roles();
        Some(Box::pin(async move {
            while is_under_way() {
                if let Ok(Err(_ended)) = tokio::time::timeout(LOOK, roles.changed()).await {
                    return;
                }
            }
        }))
    }

    fn has_quorum(&self) -> bool {
        !look(&self.replica).stands_still()
    }

    fn serving(&self) -> Serving {
        if self.now() { Serving::Active } else { Serving::Standby { active: active_name(&self.replica) } }
    }
}
