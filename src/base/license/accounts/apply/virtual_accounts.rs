//! Local virtual accounts: created, renamed and deleted.

use crate::accounts::{MAX_VIRTUAL_ACCOUNTS, VirtualAccount};
use crate::alerts::{AlertKey, AlertKind};
use crate::basics::{AccountId, Reason, Refusal, VirtualAccountId, at, inputs, refuse};
use crate::history::{DeletedKind, Subject};
use crate::messages::EventValues;
use crate::state::{Apply, Done, Outcome};
use smallvec::SmallVec;

impl Apply<'_> {
    pub fn create_virtual_account(&mut self, account: AccountId, name: &str) -> Done {
        self.active_account(account)?;
        self.check_free_name(account, name)?;
        if self.state.virtual_accounts(account).count() >= MAX_VIRTUAL_ACCOUNTS {
            let message = format!("The account already has {MAX_VIRTUAL_ACCOUNTS} virtual accounts, the maximum.");
            return Err(refuse(Reason::Limit, message));
        }
        let va = VirtualAccountId(self.next_id());
        self.add_virtual_account(va, account, name);
        let values = EventValues::VirtualAccountCreated { virtual_account: self.va(va)?.into() };
        self.inform_about(account, values, SmallVec::from([Subject::VirtualAccount(va)]));
        Ok(Outcome::Created(va.0))
    }

    pub fn rename_virtual_account(&mut self, id: VirtualAccountId, name: &str) -> Done {
        let va = self.va(id)?.clone();
        if va.name == name {
            return Ok(Outcome::Done);
        }
        self.check_free_name(va.account, name)?;
        // The keys of alerts contain the name of the virtual account.
        let before = self.alert_keys(id);
        self.state.index.remove_virtual_account(&va);
        self.change_va(id, |va| va.name = name.to_owned());
        self.state.index.add_virtual_account(&VirtualAccount { name: name.to_owned(), ..va.clone() });
        for (from, to) in before.iter().zip(self.alert_keys(id)) {
            self.move_alert(from, to);
        }
        for pool in self.state.pools(id).cloned().collect::<Vec<_>>() {
            self.alert_shortage(&pool);
            self.alert_terms(&pool, self.announced_stop(&pool));
        }
        self.alert_instances(id, self.state.failure_counts(id));
        let values = EventValues::VirtualAccountRenamed { before: (&va).into(), after: self.va(id)?.into() };
        self.inform_about(va.account, values, SmallVec::from([Subject::VirtualAccount(id)]));
        Ok(Outcome::Done)
    }

    /// The keys of all possible alerts about a virtual account, always in the same order.
    fn alert_keys(&self, id: VirtualAccountId) -> Vec<AlertKey> {
        let pools =
            self.state.pools(id).flat_map(|p| AlertKind::OF_POOLS.map(|kind| self.state.pool_alert_key(kind, p)));
        let maintenance = self.state.pools(id).map(|pool| self.state.maintenance_alert_key(pool));
        let instances = [AlertKind::FailedToConnect, AlertKind::FailedToRenew];
        let instances = instances.map(|kind| self.state.instances_alert_key(kind, id));
        pools.chain(maintenance).chain(instances).flatten().collect()
    }

    pub fn delete_virtual_account(&mut self, id: VirtualAccountId) -> Done {
        let va = self.va(id)?.clone();
        if self.account(va.account)?.default_va == id {
            return Err(refuse(Reason::State, "The default virtual account of an account cannot be deleted."));
        }
        if va.instances > 0 {
            let message =
                format!("\"{}\" still has {} product instances; transfer or remove them.", va.name, va.instances);
            return Err(refuse(Reason::NotEmpty, message));
        }
        self.require_returned(&va)?;
        if self.state.reporters(va.account).any(|reporter| reporter.va == id) {
            return Err(refuse(
                Reason::NotEmpty,
                format!("\"{}\" still has products that report usage; remove them.", va.name),
            ));
        }
        if self.state.pools(id).any(|pool| pool.outlasts(self.state.meta.expiry)) {
            let message = format!("\"{}\" still has purchased licenses; transfer them first.", va.name);
            return Err(refuse(Reason::NotEmpty, message));
        }
        self.require_names_free(&va)?;
        self.drop_virtual_account(id);
        let values = EventValues::VirtualAccountDeleted { virtual_account: (&va).into() };
        self.inform_about(va.account, values, SmallVec::from([Subject::VirtualAccount(id)]));
        Ok(Outcome::Done)
    }

    fn check_free_name(&self, account: AccountId, name: &str) -> Result<(), Refusal> {
        inputs::name("virtual account name", name).map_err(at("name"))?;
        match self.state.virtual_account_by_name(account, name) {
            None => Ok(()),
            Some(_) => {
                Err(refuse(Reason::Exists, format!("There already is a virtual account \"{name}\".")).at("name"))
            }
        }
    }

    pub fn add_virtual_account(&mut self, id: VirtualAccountId, account: AccountId, name: &str) {
        let va = VirtualAccount { id, account, name: name.to_owned(), created: self.now, instances: 0 };
        self.state.index.add_virtual_account(&va);
        self.state.virtual_accounts.put(va, self.changes);
    }

    /// Removes a virtual account without instances, with its tokens, pools and named users.
    pub fn drop_virtual_account(&mut self, id: VirtualAccountId) {
        self.drop_names(id);
        self.drop_demand(id);
        let pools: Vec<_> = self.state.pools(id).map(|p| p.license).collect();
        for license in pools {
            self.set_terms(id, license, Vec::new());
        }
        self.settle_pools();
        let tokens: Vec<_> = self.state.tokens(id).map(|t| t.id).collect();
        for token in tokens {
            self.drop_token(token);
        }
        self.drop_rules(id);
        for group in Vec::from_iter(self.state.allocation_groups(id).cloned()) {
            self.drop_group(&group);
        }
        self.drop_scope(&[], &[id]);
        if let Some(va) = self.state.virtual_accounts.remove(&id, self.changes) {
            self.state.index.remove_virtual_account(&va);
            self.keep_deleted(id.0, &va.name, DeletedKind::VirtualAccount { account: va.account });
        }
    }

    pub fn va(&self, id: VirtualAccountId) -> Result<&VirtualAccount, Refusal> {
        let missing = || refuse(Reason::NotFound, format!("There is no virtual account {id}."));
        self.state.virtual_account(id).ok_or_else(missing)
    }

    pub fn change_va(&mut self, id: VirtualAccountId, change: impl FnOnce(&mut VirtualAccount)) {
        self.state.virtual_accounts.edit(&id, self.changes).map(change);
    }
}
