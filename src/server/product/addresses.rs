//! Tells products where the server is, and notes the hosts that products use if they cannot learn any.

use super::context::Endpoint;
use super::service::Service;
use agent::Directory;
use agent::message::RequestPayload;
use license::{AddressNote, InstanceId, JobOrigin, MAX_JOB_HOSTS, MAX_TEXT, RESTORE_MARK_SHIFT, Settings, State};
use serde::Deserialize;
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
        let recorded = state.host_in_records(self.authority);
        if state.advertised_addresses().any(|address| *address == recorded) {
            return recorded;
        }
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

/// The addresses in the settings of a job that registers. Empty if its agent does not say.
pub(super) fn known_addresses(registration: &mut RequestPayload, bytes: &[u8]) -> Vec<String> {
    #[derive(Deserialize)]
    struct Members {
        known_addresses: Vec<String>,
    }
    const FIELD: &str = "known_addresses";
    let members = registration.ignored.iter().any(|name| name == FIELD).then(|| serde_json::from_slice(bytes));
    // The response lists a malformed field as ignored.
    let Some(Ok(Members { mut known_addresses })) = members else { return Vec::new() };
    registration.ignored.retain(|name| name != FIELD);
    known_addresses.retain(|address| address.len() <= MAX_TEXT && address.bytes().all(|byte| byte.is_ascii_graphic()));
    known_addresses.truncate(MAX_JOB_HOSTS - 1);
    known_addresses
}

/// Whether `address` is one of those of the node at `host`.
fn is_of_node(state: &State, host: &str, port: u16, address: &String) -> bool {
    let node = state.data_nodes().find(|node| node.public_address == host);
    *address == Settings::address_of(host, port)
        || node.and_then(|node| state.advertised(node.node_id)) == Some(address)
}

impl Service {
    /// The fields for a response of the active node.
    pub(super) fn directory(&self, state: &State) -> Directory {
        let mut directory = Directory::default();
        let Some(endpoint) = self.endpoint.as_ref() else { return directory };
        directory.addresses = state.product_addresses(endpoint.port);
        // A product turns to this list when this node has failed, so the others come first.
        directory.addresses.sort_by_key(|address| is_of_node(state, &endpoint.host, endpoint.port, address));
        directory.generation = Some(state.generation().0);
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
        let active = active.map_or("", |member| &member.public_address);
        let mut addresses = state.product_addresses(endpoint.port);
        addresses.sort_by_key(|address| !is_of_node(&state, active, endpoint.port, address));
        addresses
    }

    /// Notes a request of a known instance. `learns` says whether its agent takes addresses from responses.
    pub(super) fn note_arrival(&self, id: InstanceId, learns: bool, arrival: Arrival<'_>) {
        let Some(endpoint) = self.endpoint.as_ref() else { return };
        let state = self.context.ledger.state();
        if state.is_upgraded() && state.instance(id).is_some_and(|instance| instance.ephemeral) {
            return;
        }
        let known = state.used_hosts(id);
        if learns {
            if !known.is_empty() {
                self.leases.sightings.note(id, None);
            }
            return;
        }
        let host = arrival.host(&state, endpoint);
        // A standalone server records it too: the first failover can come before the product's next contact.
        if !known.contains(&host) {
            self.leases.sightings.note(id, Some(host));
        }
    }

    /// Notes a request to borrow. A product that sends it as a file needs no address.
    pub(super) fn note_borrower(&self, id: InstanceId) {
        let state = self.context.ledger.state();
        let is_online = self.endpoint.is_some() && self.upload.is_none();
        if is_online && state.is_upgraded() && state.address_note(id) != Some(&AddressNote::BorrowsOnline) {
            self.leases.sightings.note_borrower(id);
        }
    }

    /// Notes which hosts the next job of the same origin will know. See [`known_addresses`].
    pub(super) fn note_job(&self, id: InstanceId, known: &[String], arrival: Arrival<'_>) {
        let state = self.context.ledger.state();
        let job = state.instance(id).filter(|instance| instance.ephemeral && state.is_upgraded());
        let Some((job, endpoint)) = job.zip(self.endpoint.as_ref()) else { return };
        let mut hosts = Vec::from_iter(known.iter().map(|address| state.host_in_records(address)));
        // Otherwise, a standby has led the job here.
        let mut knows_this_host = hosts.contains(&state.host_in_records(arrival.authority));
        if known.is_empty() {
            // An older agent has most likely the connection string of its token's first day.
            hosts = state.token(job.token).map_or(&[][..], |token| state.hosts_told_at(token.created)).to_vec();
            knows_this_host = !state.product_hosts().iter().any(|host| hosts.contains(host));
        }
        hosts.extend(knows_this_host.then(|| arrival.host(&state, endpoint)));
        hosts.sort();
        hosts.dedup();
        hosts.truncate(MAX_JOB_HOSTS);
        let host = job.host().unwrap_or_default().to_owned();
        self.leases.sightings.note_job(JobOrigin { token: job.token, host, user: job.user().to_owned() }, id, hosts);
    }
}
