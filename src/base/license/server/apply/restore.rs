//! The first state of a restored server.

use crate::alerts::{AlertKey, AlertKind};
use crate::basics::{Millis, Reason, refuse};
use crate::history::Severity;
use crate::messages::{EventValues, Text};
use crate::server::{
    LIVES, MAX_RESTORES_KEPT, Member, RESTORE_MARK_SHIFT, RESTORED_IDS, RESTORED_LISTS, RESTORED_TERMS, Settings,
};
use crate::state::{Apply, Changes, Done, Outcome, State};

impl State {
    /// Turns this state into the state of another server: a new incarnation, only the restoring node as a member, no
    /// virtual address, no sessions. Its ids, batch numbers and terms are higher than any of the original since the
    /// backup.
    ///
    /// `mark` is a random number from 1 to [`crate::MAX_RESTORE_MARK`]. It distinguishes two servers that were restored
    /// from the same backup. `member` is the restoring node.
    #[must_use]
    pub fn restored(mut self, at: Millis, mark: u64, member: Member) -> Self {
        let now = self.meta.now.max(at);
        Apply::new(&mut self, &mut Changes::new(), "restore", now).restore(mark, member);
        self
    }
}

impl Apply<'_> {
    fn restore(&mut self, mark: u64, member: Member) {
        self.skip(RESTORED_IDS);
        if self.state.is_upgraded() {
            self.state.meta.skip_to(self.now);
        }
        let meta = &mut self.state.meta;
        (meta.now, meta.expiry, meta.clock_ahead) = (self.now, self.now, 0);
        meta.last_batch = (meta.last_batch.0 + RESTORED_TERMS, 0, 0);
        meta.incarnation = mark << RESTORE_MARK_SHIFT | meta.incarnation & LIVES;
        let about_nodes = |key: &&AlertKey| {
            use AlertKind::{ClockSkew, ClusterDegraded, Conflict, DiskSpace, WitnessLost};
            matches!(key.kind, ClusterDegraded | WitnessLost | DiskSpace | ClockSkew | Conflict)
        };
        for key in Vec::from_iter(self.state.alerts.keys().filter(about_nodes).cloned()) {
            self.take_alert(&key);
        }
        while self.state.role_changes.remove_first(self.changes).is_some() {}
        let mut addresses = std::mem::take(&mut self.edit_settings().vip);
        while let Some(former) = self.state.members.remove_first(self.changes) {
            addresses.push(former.public_address.clone());
        }
        if addresses.contains(&self.state.settings.host_common_name) {
            self.edit_settings().host_common_name.clone_from(&member.public_address);
        }
        let node = Text::new(&member.name);
        self.state.members.put(Member { joined: self.now, ..member }, self.changes);
        self.edit_settings().named.remove(Settings::DIRECT);
        self.state.advertised.retain(self.changes, |_| false);
        self.note_product_hosts();
        self.end_sessions();
        self.forget_seats();
        self.audit(
            "restore",
            &format!("This server was restored from a backup, on {node}; later changes are missing."),
        );
        self.event(Severity::Major, None, EventValues::Restored { node });
        self.begin_life();
        self.date_shortages();
    }

    pub fn skip_ids(&mut self, ids: u64) -> Done {
        if ids == 0 || ids > 2 * RESTORED_IDS {
            return Err(refuse(Reason::Invalid, format!("1 to {} ids can be skipped.", 2 * RESTORED_IDS)));
        }
        self.skip(ids);
        self.forget_seats();
        Ok(Outcome::Done)
    }

    /// Skips ids that another server, or another part of this one, may have used.
    fn skip(&mut self, ids: u64) {
        let meta = &mut self.state.meta;
        meta.lost_ids.push((meta.last_id, meta.last_id + ids));
        meta.last_id += ids;
        if meta.lost_ids.len() > MAX_RESTORES_KEPT {
            meta.lost_ids.remove(0);
        }
        self.state.revocation_list.edit(self.changes).number += RESTORED_LISTS;
    }
}
