//! The gRPC services for the command line, REST and the pages. They check the permissions of the caller, and turn each
//! call into commands for the ledger or operations of the cluster.

mod build_info;
mod caller;
mod cluster;
mod condition;
mod directory;
mod jobs;
mod route;
mod service;
mod services;
pub mod settings;
mod sign_in;
mod status;
mod view;
mod wire;

pub use build_info::Build;
pub use caller::{ACTOR_KEY, Called, Caller, Peer, Permit, REQUEST_ID_KEY, ROLE_KEY, on_behalf};
pub use cluster::{ClusterControl, Deploy, Imported, Initialize, NodeDigest, Preflight, Progress, SyncControl, Told};
pub use condition::Expected;
pub use jobs::notices::REPORT_PERIODS;
pub use route::{Forwarder, Route};
pub use service::{Parts, Service};
pub use services::licenses::policy;
pub use services::{
    api_client_message, backup_data, backup_name, event_message, manifest_message, user_message,
    virtual_account_message,
};
pub use status::{
    ClusterState, ClusterStatus, Daemon, FailedAction, Heartbeat, NodeRole, NodeState, NodeStatus, Replication,
    VipStatus,
};
pub use view::View;
