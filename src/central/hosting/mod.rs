//! Hosts customers on the vendor's own cluster, through the admin API of that cluster.

mod account;
mod cluster;
mod records;
mod stop;

pub use account::{CODE_DAYS, Tenant};
pub use cluster::Cluster;
pub use records::{
    ClusterAccess, Hosted, Hosting, Undelivered, cluster_access, hosted_connection, hosting_cluster,
    pending_deliveries, recipient, record_delivery, remove_cluster, replace_cluster_ca, save_cluster, save_connection,
    show_hosting,
};
pub use stop::{EndedTenant, StopHosting, ended_tenants, forget_tenant, has_licenses, stoppable_account};
