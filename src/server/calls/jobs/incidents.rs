//! The incidents that a channel has open. A message about several alerts triggers one incident, which has the key of
//! its first alert. Only that incident may be resolved.

use license::{AlertKey, MAX_INCIDENTS, Notice, Receiver, State};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Incidents(BTreeSet<u64>);

fn id(key: &AlertKey) -> u64 {
    let hash = pki::sha256(format!("{} {}", key.kind, key.source).as_bytes());
    u64::from_be_bytes(std::array::from_fn(|position| hash[position]))
}

impl Incidents {
    /// Without those whose end can no longer come. `waiting` are the channel's notices, oldest first.
    pub fn of(state: &State, receiver: &Receiver, waiting: &[&Notice]) -> Self {
        let oldest = BTreeMap::from_iter(waiting.iter().rev().map(|notice| (&notice.alert.key, *notice)));
        let alerts = state.alerts().chain(oldest.values().map(|notice| &notice.alert));
        Self(if let Some(known) = &receiver.progress.incidents {
            alerts.map(|alert| id(&alert.key)).filter(|id| known.contains(id)).collect()
        } else {
            // A needless resolve is ignored, but a missing one leaves an incident open.
            let is_unsent =
                |key: &AlertKey| oldest.get(key).is_some_and(|first| !first.cleared && first.at == first.alert.raised);
            alerts.filter(|alert| receiver.wants(alert) && !is_unsent(&alert.key)).map(|alert| id(&alert.key)).collect()
        })
    }

    pub fn has(&self, key: &AlertKey) -> bool {
        self.0.contains(&id(key))
    }

    pub fn trigger(&mut self, key: &AlertKey) {
        self.0.insert(id(key));
    }

    pub fn resolve(&mut self, key: &AlertKey) {
        self.0.remove(&id(key));
    }

    /// See [`license::ChannelProgress::incidents`].
    pub fn stored(self) -> Option<BTreeSet<u64>> {
        (self.0.len() <= MAX_INCIDENTS).then_some(self.0)
    }
}
