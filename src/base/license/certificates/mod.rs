//! The TLS certificates of the server. All nodes present the same ones, so they are part of the state. Products trust
//! the cluster CA. Before data version 10 they trusted central's issuer, so a server of that time keeps a certificate from
//! central, too. Central may sign weeks after the request if files are exchanged, so the state has a wanted certificate
//! beside the current one.

mod apply;
mod limits;
mod lineage;
mod records;

pub use limits::{
    FORMER_CA_TRUST, MAX_BROWSER_HOSTS, MAX_FORMER_CAS, MAX_SERVER_HOSTS, MAX_SERVER_KEYS_BEFORE,
    SERVER_CERTIFICATE_EXPIRING, SERVER_CERTIFICATE_RENEWAL,
};
pub use lineage::{CaGeneration, CaLineage};
pub use records::{
    BrowserCertificate, ClusterCa, CurrentCertificate, ServerCertificate, ServerKey, ServerNames, ServerRequest,
    SignedCertificate, WantedCertificate,
};

use crate::state::State;

impl State {
    #[must_use]
    pub fn server_certificate(&self) -> &ServerCertificate {
        &self.server_certificate
    }

    /// Whether the server gets certificates from central. A server that has had none by data version 10 never does.
    #[must_use]
    pub fn uses_central_certificate(&self) -> bool {
        let certificate = &self.server_certificate;
        certificate.current.is_some() || certificate.wanted.is_some()
    }

    /// Central's issuer, if a new connection string must name it beside the cluster CA.
    #[must_use]
    pub fn issuer_for_new_products(&self) -> Option<&[u8]> {
        let current = self.server_certificate.current.as_ref()?;
        if current.delegation().is_some() {
            return None;
        }
        self.server_certificate.issuer()
    }

    /// Names that the certificate for products has now, but not after a change to this common name. Products with such
    /// a name in their URL then cannot connect.
    #[must_use]
    pub fn names_lost(&self, common_name: &str) -> Vec<String> {
        let Some(now) = self.server_names() else { return Vec::new() };
        let kept = self.server_names_with(common_name).unwrap_or(now.clone());
        now.hosts.into_iter().filter(|host| !kept.hosts.contains(host)).collect()
    }

    /// The current names of this server: its common name, its shared hosts, and the data nodes. `None` if nothing
    /// is known yet.
    #[must_use]
    pub fn server_names(&self) -> Option<ServerNames> {
        self.server_names_with(&self.settings.host_common_name)
    }

    fn server_names_with(&self, common_name: &str) -> Option<ServerNames> {
        let nodes = self.members().filter(|m| !m.witness && !m.is_retired());
        let mut hosts = self.settings.shared_hosts();
        hosts.extend(nodes.flat_map(|node| [node.public_address.clone(), node.name.clone()]));
        let common_name = match common_name {
            "" => hosts.first()?.clone(),
            name => name.to_owned(),
        };
        hosts.push(common_name.clone());
        hosts.sort_unstable();
        hosts.dedup();
        Some(ServerNames { common_name, hosts })
    }

    #[must_use]
    pub fn browser_certificate(&self) -> Option<&BrowserCertificate> {
        self.browser_certificate.as_deref()
    }
}
