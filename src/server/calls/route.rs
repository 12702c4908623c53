//! Which node answers a call.

use net::AdminError;
use tonic::transport::Channel;

/// Knows the active node and how to reach it.
pub trait Forwarder: Send + Sync + 'static {
    /// The node that answers calls about licensing now.
    fn route(&self) -> Route;
}

/// The destination of a call.
#[derive(Clone, Debug)]
pub enum Route {
    /// This node is active.
    Here,
    /// To the active node, with mutual TLS.
    To(Channel),
    /// There is no active node. Has the reason and the next step.
    Nowhere(AdminError),
}
