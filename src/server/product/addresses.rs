//! Tells products where the server is, and notes the hosts that products use if they cannot learn any.

use super::context::Endpoint;
use super::service::Service;
use agent::Directory;
use license::{InstanceId, RESTORE_MARK_SHIFT, Settings, State};
use std::net::IpAddr;

/// The address of the listener at which a request has arrived. It is an extension of each request.
#[derive(Clone, Copy, Debug)]
pub struct Listener(IpAddr);

impl From<IpAddr> for Listener {
    fn from(address: IpAddr) -> Self {
        Self(address)
    }
}

/// The way by which a request has come.
#[derive(Clone, Copy, Default)]
pub(super) struct Arrival<'a> {
    /// The `Host` header.
    pub authority: &'a str,
    pub listener: Option<Listener>,
}

impl Arrival<'_> {
    /// Which of the server's hosts the product depends on. A DNS name counts as the address that it leads to.
    fn host(&self, state: &State, endpoint: &Endpoint) -> String {
        let settings = state.settings();
        let requested = Settings::host_of(self.authority);
        let listener = self.listener.map(|Listener(address)| address.to_string());
        if let Some(shared) = settings.shared_hosts().into_iter().find(|host| host.eq_ignore_ascii_case(requested)) {
            return shared;
        }
        if let Some(vip) = listener.clone().filter(|address| settings.vip.contains(address)) {
            return vip;
        }
        let names_this_node = requested == endpoint.host || listener.as_deref() == Some(requested);
        match settings.names().first() {
            // A load balancer connects to the node's address, whichever name has led to it.
            Some(name) if !names_this_node => Settings::host_of(name).to_owned(),
            _ => endpoint.host.clone(),
        }
    }
}

impl Service {
    /// The fields for a response of the active node.
    pub(super) fn directory(&self, state: &State) -> Directory {
        let mut directory = Directory::default();
        let Some(endpoint) = self.endpoint.as_ref() else { return directory };
        directory.addresses = state.product_addresses(endpoint.port);
        // A product turns to this list when this node has failed, so the others come first.
        let own = Settings::address_of(&endpoint.host, endpoint.port);
        directory.addresses.sort_by_key(|address| *address == own);
        // Until the upgrade is finished, a node may become active that sends none.
        directory.generation = state.has_product_addresses().then(|| state.generation().0);
        directory.cluster = Some(format!("{:x}", state.meta().incarnation >> RESTORE_MARK_SHIFT));
        directory
    }

    /// The addresses for a product that has reached a node that does not serve. The active node comes first.
    pub(super) fn hints(&self) -> Vec<String> {
        let Some(endpoint) = self.endpoint.as_ref() else { return Vec::new() };
        if let Some(addresses) = self.context.serving.replaced_by() {
            return addresses;
        }
        let state = self.context.ledger.state();
        let active = state.role_changes().last().and_then(|change| state.member(change.node_id));
        let active = active.map(|member| Settings::address_of(&member.public_address, endpoint.port));
        let mut addresses = state.product_addresses(endpoint.port);
        addresses.sort_by_key(|address| Some(address) != active.as_ref());
        addresses
    }

    /// Notes a request of a known instance. `learns` says whether its agent takes addresses from responses.
    pub(super) fn note_arrival(&self, id: InstanceId, learns: bool, arrival: Arrival<'_>) {
        let Some(endpoint) = self.endpoint.as_ref() else { return };
        let state = self.context.ledger.state();
        let known = state.used_hosts(id);
        if learns {
            if !known.is_empty() {
                self.leases.sightings.note(id, None);
            }
            return;
        }
        let host = arrival.host(&state, endpoint);
        // A standalone server records it too: the first failover can come before the product's next contact.
        if !known.contains(&host) && state.has_product_addresses() {
            self.leases.sightings.note(id, Some(host));
        }
    }
}
