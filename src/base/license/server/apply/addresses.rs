//! Records the hosts that products have been told, or have used.

use crate::basics::{InstanceId, MAX_TEXT, Reason, inputs, refuse};
use crate::server::{
    AddressNote, Advertised, HostPeriod, JobHosts, JobOrigin, MAX_HOST_PERIODS, MAX_JOB_HOSTS, MAX_JOB_ORIGINS,
    MAX_USED_HOSTS, NOTES_PER_COMMAND, StoredAddressNote, UsedHosts,
};
use crate::state::{Apply, Done, Outcome};

impl Apply<'_> {
    /// Call it after a change of the members or the settings.
    pub fn note_product_hosts(&mut self) {
        let hosts = self.state.product_hosts();
        if hosts.is_empty() || self.state.host_periods.rows().next_back().is_some_and(|last| last.hosts == hosts) {
            return;
        }
        self.state.host_periods.put(HostPeriod { since: self.now, hosts }, self.changes);
        if self.state.host_periods.len() > MAX_HOST_PERIODS {
            self.state.host_periods.remove_first(self.changes);
        }
    }

    /// See [`crate::Command::NoteUsedHosts`].
    pub fn note_used_hosts(&mut self, sightings: &[(InstanceId, Option<String>)]) -> Done {
        for host in sightings.iter().filter_map(|(_, host)| host.as_ref()) {
            inputs::text("host", host, MAX_TEXT)?;
            if host.is_empty() {
                return Err(refuse(Reason::Invalid, "A host cannot be empty."));
            }
        }
        for (instance, host) in sightings {
            match host {
                Some(host) if self.state.instance(*instance).is_some() => self.add_used_host(*instance, host),
                _ => drop(self.state.used_hosts.remove(instance, self.changes)),
            }
        }
        Ok(Outcome::Done)
    }

    /// See [`crate::Command::NoteAddresses`].
    pub fn note_addresses(&mut self, notes: &[(InstanceId, Option<AddressNote>)]) -> Done {
        for (instance, note) in notes {
            let note = match note.clone() {
                Some(AddressNote::Jobs(mut jobs)) => {
                    jobs.hosts.truncate(MAX_JOB_HOSTS);
                    Some(AddressNote::Jobs(JobHosts { seen: self.now, ..jobs }))
                }
                note => note,
            };
            self.set_address_note(*instance, note);
        }
        if self.state.address_notes.len() > MAX_JOB_ORIGINS {
            let mut origins = Vec::from_iter(self.state.job_hosts().map(|(id, jobs)| (jobs.seen, id)));
            origins.sort_unstable();
            origins.into_iter().rev().skip(MAX_JOB_ORIGINS).for_each(|(_, id)| self.set_address_note(id, None));
        }
        Ok(Outcome::Done)
    }

    /// See [`crate::Command::DismissStranded`].
    pub fn dismiss_stranded(&mut self, instances: &[InstanceId]) -> Done {
        if !(1..=NOTES_PER_COMMAND).contains(&instances.len()) {
            return Err(refuse(Reason::Limit, format!("Name 1 to {NOTES_PER_COMMAND} products at once.")).at("ids"));
        }
        let note = |id: &InstanceId| match (self.state.address_note(*id), self.state.instance(*id)) {
            (Some(AddressNote::Jobs(_)), _) => Ok((*id, None)),
            (_, Some(instance)) => Ok((*id, Some(AddressNote::Dismissed { last_contact: instance.last_contact }))),
            (_, None) => Err(refuse(Reason::NotFound, format!("There is no stranded product with the ID {id}."))),
        };
        for (instance, note) in instances.iter().map(note).collect::<Result<Vec<_>, _>>()? {
            self.set_address_note(instance, note);
        }
        Ok(Outcome::Done)
    }

    /// Drops the notes about these jobs.
    pub fn forget_job_origins(&mut self, is_meant: impl Fn(&JobOrigin) -> bool) {
        let meant = self.state.job_hosts().filter(|(_, jobs)| is_meant(&jobs.origin));
        Vec::from_iter(meant.map(|(id, _)| id)).into_iter().for_each(|id| self.set_address_note(id, None));
    }

    fn set_address_note(&mut self, instance: InstanceId, note: Option<AddressNote>) {
        match note {
            Some(note) => drop(self.state.address_notes.put(StoredAddressNote { instance, note }, self.changes)),
            None => drop(self.state.address_notes.remove(&instance, self.changes)),
        }
    }

    /// See [`crate::Command::Advertise`].
    pub fn advertise(&mut self, node_id: u64, address: Option<&str>) -> Done {
        match address {
            Some(address) => {
                inputs::text("address", address, MAX_TEXT)?;
                self.state.advertised.put(Advertised { node_id, address: address.to_owned() }, self.changes);
            }
            None => drop(self.state.advertised.remove(&node_id, self.changes)),
        }
        self.note_product_hosts();
        Ok(Outcome::Done)
    }

    fn add_used_host(&mut self, instance: InstanceId, host: &str) {
        let known = self.state.used_hosts(instance);
        let others = known.iter().map(String::as_str).filter(|known| *known != host);
        let hosts = std::iter::once(host).chain(others).take(MAX_USED_HOSTS).map(str::to_owned).collect();
        self.state.used_hosts.put(UsedHosts { instance, hosts }, self.changes);
    }
}
