//! Records the hosts that products have been told, or have used.

use crate::basics::{InstanceId, MAX_TEXT, Reason, inputs, refuse};
use crate::server::{HostPeriod, MAX_HOST_PERIODS, MAX_USED_HOSTS, UsedHosts};
use crate::state::{Apply, Done, Outcome};

impl Apply<'_> {
    /// Call it after a change of the members or the settings.
    pub fn note_product_hosts(&mut self) {
        if !self.state.has_product_addresses() {
            return;
        }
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

    fn add_used_host(&mut self, instance: InstanceId, host: &str) {
        let known = self.state.used_hosts(instance);
        let others = known.iter().map(String::as_str).filter(|known| *known != host);
        let hosts = std::iter::once(host).chain(others).take(MAX_USED_HOSTS).map(str::to_owned).collect();
        self.state.used_hosts.put(UsedHosts { instance, hosts }, self.changes);
    }
}
