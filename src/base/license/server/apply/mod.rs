//! Commands about the server itself: identity, settings, members, roles.

mod addresses;
mod clock;
mod restore;
mod rewind;

use super::settings::check_settings;
use super::{LIVES, MAX_MEMBERS, MAX_NAMED_SETTINGS, MAX_ROLE_CHANGES, Member, Retirement, RoleChange, Settings};
use crate::access::{Role, User};
use crate::basics::{MAX_NAME, MAX_TEXT, Reason, Refusal, VendorId, inputs, refuse};
use crate::frozen::version_11;
use crate::history::Severity;
use crate::messages::{EventValues, Text};
use crate::state::{Apply, Done, Outcome};
use crate::version::{DATA_VERSION, OLDEST_DATA_VERSION};
use std::sync::Arc;

impl Apply<'_> {
    pub fn initialize(&mut self, server_uid: &str, administrator: &User, data_version: u64) -> Done {
        if !(OLDEST_DATA_VERSION..=DATA_VERSION).contains(&data_version) {
            return Err(refuse(Reason::Invalid, format!("A server cannot begin with data version {data_version}.")));
        }
        self.take_identity(server_uid, administrator)?;
        self.state.meta.data_version = data_version;
        self.inform(
            None,
            EventValues::Initialized { server: Text::new(server_uid), administrator: Text::new(&administrator.name) },
        );
        Ok(Outcome::Done)
    }

    /// Stores the identity of a new server, and its first administrator.
    pub fn take_identity(&mut self, server_uid: &str, administrator: &User) -> Result<(), Refusal> {
        if self.state.is_initialized() {
            return Err(refuse(Reason::State, "This server is already initialised."));
        }
        inputs::name("server identity", server_uid)?;
        self.check_user(administrator)?;
        if administrator.role != Role::SystemAdministrator {
            return Err(refuse(Reason::Invalid, "The first user must be a system administrator."));
        }
        self.state.meta.server_uid = server_uid.to_owned();
        self.state.meta.incarnation = 1;
        self.state.meta.incarnation_since = self.now;
        self.store_user(User { created: self.now, password_changed: self.now, totp: None, ..administrator.clone() });
        // So that images and snapshots have every record from the beginning.
        self.edit_settings();
        Ok(())
    }

    /// Finishes an upgrade.
    pub fn use_data_version(&mut self, version: u64) -> Done {
        if version <= self.state.data_version() {
            return Ok(Outcome::Done);
        }
        let was_upgraded = self.state.is_upgraded();
        self.state.meta.data_version = version;
        if !was_upgraded && self.state.is_upgraded() {
            version_11::convert(self);
        }
        // A server without members has no data yet that an older version could have read.
        if !self.state.members.is_empty() {
            self.inform(None, EventValues::UpgradeFinished { data_version: version });
        }
        Ok(Outcome::Done)
    }

    pub fn set_settings(&mut self, settings: &Settings) -> Done {
        check_settings(settings)?;
        self.check_own_central(Some(VendorId::FIRST), &settings.vendor_root, &settings.central_url)?;
        settings.secrets.values().try_for_each(|secret| self.check_sealed("secret", secret))?;
        let named = || settings.named.values();
        if named().map(String::len).sum::<usize>() > MAX_NAMED_SETTINGS
            || named().any(|text| text.contains(|c: char| c.is_control() && c != '\n'))
        {
            let message =
                format!("The settings can have {MAX_NAMED_SETTINGS} bytes together, and no control characters.");
            return Err(refuse(Reason::Invalid, message));
        }
        if let Some(login) = &settings.proxy_login {
            self.check_sealed("login of the proxy", login)?;
        }
        if self.state.settings() != settings {
            let lead = self.state.settings.licenses_expiring_days;
            self.note_first_root(&settings.vendor_root);
            self.edit_settings().clone_from(settings);
            self.follow_domains();
            self.note_product_hosts();
            if lead != settings.licenses_expiring_days {
                self.watch_terms_anew();
            }
            self.inform(None, EventValues::SettingsChanged {});
        }
        Ok(Outcome::Done)
    }

    pub fn resume(&mut self, node_id: u64, term: u64, cause: &str, planned: bool, gap_ms: u64) -> Done {
        inputs::text("cause", cause, MAX_TEXT)?;
        if !std::mem::take(&mut self.state.meta.resuming) {
            self.state.meta.note_absence(self.before);
        }
        self.state.meta.resumed_at = self.now;
        self.add_to_history(RoleChange { at: self.now, term, node_id, cause: cause.to_owned(), planned, gap_ms });
        let name = self.state.member(node_id).map_or_else(|| format!("Node {node_id}"), |m| m.name.clone());
        self.inform(None, EventValues::NodeActivated { node: Text::new(name), cause: Text::new(cause) });
        Ok(Outcome::Done)
    }

    /// Unlike [`Self::resume`], this postpones no expiry: a pause for a nightly backup would do that for ever.
    pub fn note_interruption(&mut self, node_id: u64, term: u64, cause: &str, gap_ms: u64) -> Done {
        inputs::text("cause", cause, MAX_TEXT)?;
        self.add_to_history(RoleChange {
            at: self.now,
            term,
            node_id,
            cause: cause.to_owned(),
            planned: false,
            gap_ms,
        });
        Ok(Outcome::Done)
    }

    fn add_to_history(&mut self, change: RoleChange) {
        self.state.role_changes.put(change, self.changes);
        if self.state.role_changes.len() > MAX_ROLE_CHANGES {
            self.state.role_changes.remove_first(self.changes);
        }
    }

    pub fn note_gap(&mut self, term: u64, gap_ms: u64) -> Done {
        let Some(change) = self.state.role_changes.rows().rfind(|change| change.term == term).cloned() else {
            return Err(refuse(Reason::NotFound, format!("No node became active in term {term}.")));
        };
        self.state.role_changes.put(RoleChange { gap_ms, ..change }, self.changes);
        Ok(Outcome::Done)
    }

    pub fn raise_incarnation(&mut self) -> Done {
        self.begin_life();
        Ok(Outcome::Done)
    }

    /// Drops requests of the previous incarnation, because central refuses it after it has seen the new one.
    pub fn begin_life(&mut self) {
        self.state.meta.incarnation += 1;
        self.state.meta.incarnation_since = self.now;
        let begun = self.state.accounts().filter(|a| a.sync.outstanding.is_some());
        for id in begun.map(|a| a.id).collect::<Vec<_>>() {
            self.change_account(id, |account| account.sync.outstanding = None);
        }
        let incarnation = self.state.meta.incarnation & LIVES;
        self.event(Severity::Minor, None, EventValues::IncarnationRaised { incarnation });
    }

    pub fn put_member(&mut self, member: &Member) -> Done {
        inputs::name("node name", &member.name)?;
        inputs::text("public address", &member.public_address, MAX_TEXT)?;
        inputs::text("cluster address", &member.cluster_address, MAX_TEXT)?;
        let id = member.node_id;
        let known = self.state.member(id);
        if known.is_some_and(Member::is_retired) {
            let message = format!("Node {id} was retired; node IDs are never used again.");
            return Err(refuse(Reason::State, message));
        }
        if member.is_retired() {
            return Err(refuse(Reason::Invalid, "A member joins unretired; retire it by its own command."));
        }
        if known.is_none() && self.state.members.len() >= MAX_MEMBERS {
            let message = format!("This cluster has had {MAX_MEMBERS} members, the maximum.");
            return Err(refuse(Reason::Limit, message));
        }
        // A known member keeps a key that was replaced in the meantime.
        let (joined, key_hash) = known.map_or((self.now, member.key_hash), |m| (m.joined, m.key_hash));
        if known.is_none() {
            self.inform(None, EventValues::NodeJoined { node: Text::new(&member.name), node_id: id });
        }
        self.state.members.put(Member { joined, key_hash, ..member.clone() }, self.changes);
        self.note_product_hosts();
        Ok(Outcome::Done)
    }

    pub fn retire_member(&mut self, node_id: u64) -> Done {
        let Some(member) = self.state.members.edit(&node_id, self.changes) else {
            return Err(refuse(Reason::NotFound, format!("There is no node {node_id}.")));
        };
        if !member.is_retired() {
            member.retired = Some(Retirement { at: self.now, by: inputs::cut(self.actor, MAX_NAME).to_owned() });
            let node = Text::new(&member.name);
            let had_keys = !member.witness;
            self.event(Severity::Minor, None, EventValues::NodeRetired { node, node_id });
            self.note_product_hosts();
            if had_keys {
                self.want_new_keys()?;
            }
        }
        Ok(Outcome::Done)
    }

    pub fn end_cluster(&mut self, node_id: u64) -> Done {
        if self.state.member(node_id).is_none_or(Member::is_retired) {
            return Err(refuse(Reason::NotFound, format!("There is no member {node_id} that could continue alone.")));
        }
        let others = self.state.members().filter(|m| m.node_id != node_id && !m.is_retired()).map(|m| m.node_id);
        for other in others.collect::<Vec<_>>() {
            self.retire_member(other)?;
        }
        if !self.state.settings.vip.is_empty() {
            self.edit_settings().vip.clear();
        }
        if self.state.settings.named.contains_key(Settings::DIRECT) {
            self.edit_settings().named.remove(Settings::DIRECT);
        }
        self.note_product_hosts();
        self.begin_life();
        Ok(Outcome::Done)
    }

    pub fn edit_settings(&mut self) -> &mut Settings {
        Arc::make_mut(self.state.settings.edit(self.changes))
    }
}
