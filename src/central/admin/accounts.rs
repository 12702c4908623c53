//! Smart accounts and their virtual accounts.

use super::freed::FreedEarly;
use super::{AccountRow, AdminReply, Caller};
use crate::change::Change;
use crate::orders::{Book, OrderRecord};
use crate::records::*;
use crate::refusal::{CentralError, Result, check_distinct, check_name, refused};
use crate::service::Service;
use documents::RefusalReason;
use license::Millis;

impl Service {
    pub(super) fn create_account(
        &self,
        smart_account: &str,
        virtual_accounts: &[String],
        change: &mut Change,
    ) -> Result<AdminReply> {
        check_name("smart account", smart_account)?;
        let mut made = Vec::new();
        if self.store.get::<SmartAccount>(&SmartAccount::key(smart_account))?.is_none() {
            check_distinct("smart account", smart_account, self.look_alikes(smart_account)?)?;
            change.add_customer(smart_account);
            let message = format!("Created smart account {smart_account}.");
            change.announce(CentralEvent { message, ..CentralEvent::about("customer-created", smart_account, None) });
            made.push(format!("smart account {smart_account}"));
        }
        for (n, name) in virtual_accounts.iter().enumerate() {
            let key = VirtualAccount::key(smart_account, name);
            if self.store.get::<VirtualAccount>(&key)?.is_none() {
                check_distinct("virtual account", name, &virtual_accounts[..n])?;
                let account = self.new_virtual_account(change, smart_account, name)?;
                change.batch.put(&key, &account);
                made.push(format!("virtual account {smart_account}/{name}"));
            }
        }
        if made.is_empty() {
            return Err(refused(
                RefusalReason::Exists,
                format!("smart account {smart_account} exists; nothing to create"),
            ));
        }
        Ok(AdminReply::Done(format!("Created {}.", made.join(", "))))
    }

    fn look_alikes(&self, name: &str) -> Result<Vec<String>> {
        Ok(self.store.names(&[SmartAccount::LOOKS, &input::name::look(name)])?)
    }

    /// For a store from before that index.
    pub(crate) fn index_looks(&self) -> Result<()> {
        let mut change = self.begin("")?;
        if self.store.keys(&[SmartAccount::LOOKS])?.is_empty() {
            for name in self.store.names(&["smart-account"])? {
                change.batch.put(&SmartAccount::look_key(&name), &());
            }
        }
        if change.batch.is_empty() { Ok(()) } else { self.finish(change) }
    }

    /// Renames the account and moves everything in it. On-prem servers know the names, so none may use the account.
    pub(super) fn rename_account(&self, old: &str, name: &str, change: &mut Change) -> Result<AdminReply> {
        let account = self.smart_account(old)?;
        check_name("smart account", name)?;
        check_distinct("smart account", name, self.look_alikes(name)?.iter().filter(|known| *known != old))?;
        if self.store.get::<SmartAccount>(&SmartAccount::key(name))?.is_some() {
            return Err(refused(RefusalReason::Exists, format!("there already is a smart account {name}")));
        }
        let parts = self.store.scan::<VirtualAccount>(&["virtual-account", old])?;
        parts.iter().try_for_each(refuse_bound)?;
        for part in parts {
            self.move_virtual_account(part, name, None, change)?;
        }
        let orders = self.store.scan::<OrderRecord>(&[OrderRecord::TABLE])?;
        for order in orders.into_iter().filter(|order| order.smart_account_id == account.id) {
            change.batch.put(&order.key(), &OrderRecord { smart_account: name.to_owned(), ..order });
        }
        for user in self.users_of(old)? {
            let smart_account = Some(name.to_owned());
            change.batch.put(&UserRecord::key(&user.name), &UserRecord { smart_account, ..user });
        }
        for token in self.tokens_of(old)? {
            let smart_account = Some(name.to_owned());
            change.batch.put(&TokenRecord::key(&token.id), &TokenRecord { smart_account, ..token });
        }
        let void = self.withdraw_registrations(change, |known| known.smart_account == old)?;
        change.batch.put(&account.renamed_key(), &change.now);
        change.batch.remove(&SmartAccount::look_key(old));
        change.batch.put(&SmartAccount::look_key(name), &());
        change.batch.remove(&SmartAccount::key(old));
        change.batch.put(&SmartAccount::key(name), &SmartAccount { name: name.to_owned(), ..account });
        Ok(AdminReply::Done(format!("Smart account {old} is renamed to {name}{void}.")))
    }

    pub(super) fn delete_account(&self, name: &str, change: &mut Change) -> Result<AdminReply> {
        change.batch.remove(&self.smart_account(name)?.renamed_key());
        let parts = self.store.scan::<VirtualAccount>(&["virtual-account", name])?;
        if let Some(part) = parts.first() {
            let message = format!(
                "smart account {name} still has {} virtual accounts, {} among them; delete them first",
                parts.len(),
                part.name
            );
            return Err(refused(RefusalReason::InUse, message));
        }
        let users = self.users_of(name)?.into_iter().map(|user| format!("user {}", user.name));
        let viewers: Vec<String> =
            users.chain(self.tokens_of(name)?.into_iter().map(|token| format!("token {}", token.id))).collect();
        if !viewers.is_empty() {
            let message = format!("smart account {name} is still used by {}; delete them first", viewers.join(", "));
            return Err(refused(RefusalReason::InUse, message));
        }
        self.withdraw_registrations(change, |known| known.smart_account == name)?;
        change.batch.remove(&SmartAccount::look_key(name));
        change.batch.remove(&SmartAccount::key(name));
        Ok(AdminReply::Done(format!("Smart account {name} is deleted.")))
    }

    pub(super) fn rename_virtual_account(
        &self,
        (smart, old): (&str, &str),
        name: &str,
        change: &mut Change,
    ) -> Result<AdminReply> {
        let account = self.virtual_account(smart, old)?;
        check_name("virtual account", name)?;
        let known = self.store.names(&["virtual-account", smart])?;
        check_distinct("virtual account", name, known.iter().filter(|known| *known != old))?;
        if self.store.get::<VirtualAccount>(&VirtualAccount::key(smart, name))?.is_some() {
            return Err(refused(RefusalReason::Exists, format!("there already is a virtual account {smart}/{name}")));
        }
        refuse_bound(&account)?;
        let void =
            self.withdraw_registrations(change, |known| known.smart_account == smart && known.virtual_account == old)?;
        for order in self.book_of(account.clone())?.orders {
            change.batch.put(&order.key(), &OrderRecord { virtual_account: name.to_owned(), ..order });
        }
        self.move_virtual_account(account, smart, Some(name), change)?;
        Ok(AdminReply::Done(format!("Virtual account {smart}/{old} is renamed to {smart}/{name}{void}.")))
    }

    /// Its orders and its sums of usage stay.
    pub(super) fn delete_virtual_account(&self, smart: &str, name: &str, change: &mut Change) -> Result<AdminReply> {
        let account = self.virtual_account(smart, name)?;
        refuse_bound(&account)?;
        let records = self.store.scan::<EntitlementRecord>(&["entitlement", smart, name])?;
        change.batch.remove(&FreedEarly::key(account.id));
        change.batch.remove(&crate::sales::shortfalls_key(account.id));
        let licenses = self.book_of(account)?.open_licenses(change.now);
        if let Some(purchased) = licenses.iter().find(|license| !license.terms.is_empty()) {
            let tag = &purchased.tag;
            let message =
                format!("{smart}/{name} still has purchased licenses, {tag} among them; cancel their orders first");
            return Err(refused(RefusalReason::InUse, message));
        }
        for record in records {
            change.batch.remove(&EntitlementRecord::key(smart, name, &record.license.tag));
            change.order(Some(&record), None);
        }
        self.withdraw_registrations(change, |known| known.smart_account == smart && known.virtual_account == name)?;
        change.batch.remove(&VirtualAccount::key(smart, name));
        Ok(AdminReply::Done(format!("Virtual account {smart}/{name} is deleted.")))
    }

    /// Moves the virtual account and its entitlements to another smart account or another name.
    fn move_virtual_account(
        &self,
        account: VirtualAccount,
        smart: &str,
        name: Option<&str>,
        change: &mut Change,
    ) -> Result<()> {
        let (old_smart, old) = (account.smart_account.clone(), account.name.clone());
        let name = name.unwrap_or(&old).to_owned();
        for record in self.store.scan::<EntitlementRecord>(&["entitlement", &old_smart, &old])? {
            change.batch.remove(&EntitlementRecord::key(&old_smart, &old, &record.license.tag));
            let key = EntitlementRecord::key(smart, &name, &record.license.tag);
            let (smart_account, virtual_account) = (smart.to_owned(), name.clone());
            change.batch.put(&key, &EntitlementRecord { smart_account, virtual_account, ..record });
        }
        change.batch.remove(&VirtualAccount::key(&old_smart, &old));
        let key = VirtualAccount::key(smart, &name);
        change.batch.put(&key, &VirtualAccount { smart_account: smart.to_owned(), name, ..account });
        Ok(())
    }

    pub(super) fn list_accounts(&self, caller: &Caller) -> Result<AdminReply> {
        let (mut rows, now) = (Vec::new(), (self.clock)());
        for smart in self.store.scan::<SmartAccount>(&["smart-account"])? {
            if !caller.sees(&smart.name) {
                continue;
            }
            let accounts = self.store.scan::<VirtualAccount>(&["virtual-account", &smart.name])?;
            if accounts.is_empty() {
                rows.push(AccountRow { smart_account: smart.name, ..AccountRow::default() });
                continue;
            }
            for account in accounts {
                rows.push(self.account_row(&self.book_of(account)?, now)?);
            }
        }
        Ok(AdminReply::Accounts(rows))
    }

    pub(crate) fn account_row(&self, book: &Book, now: Millis) -> Result<AccountRow> {
        let (account, licenses) = (book.account.clone(), book.open_licenses(now));
        let freed: FreedEarly = self.store.get(&FreedEarly::key(account.id))?.unwrap_or_default();
        let usage = match &account.bound {
            Some(bound) => self.store.get(&AccountRecord::usage_blob(&bound.server, &bound.account))?,
            None => None,
        };
        let (server, bound) = account.bound.map(|b| (b.server, b.account)).unzip();
        Ok(AccountRow {
            smart_account: account.smart_account,
            virtual_account: Some(account.name),
            server,
            account: bound,
            purchased: licenses.iter().map(|license| (license.tag.clone(), license.purchased_at(now))).collect(),
            freed_early: freed.totals,
            licenses,
            usage: usage.unwrap_or_default(),
        })
    }

    pub(crate) fn smart_account(&self, name: &str) -> Result<SmartAccount> {
        self.smart_account_for(&Caller::on_prem(), name)
    }

    /// A caller does not learn whether another customer exists.
    pub(crate) fn smart_account_for(&self, caller: &Caller, name: &str) -> Result<SmartAccount> {
        let unknown = || {
            let message = format!("there is no smart account {name:?}; see `licraft central account list`");
            crate::refusal::Refusal { reason: RefusalReason::NotFound, message, field: "smart account" }.into()
        };
        self.store.get(&SmartAccount::key(name))?.filter(|_| caller.sees(name)).ok_or_else(unknown)
    }

    pub(crate) fn virtual_account(&self, smart: &str, name: &str) -> Result<VirtualAccount> {
        let unknown = || {
            let message =
                format!("there is no virtual account {smart}/{name}; create it with `licraft central account create`");
            refused(RefusalReason::NotFound, message)
        };
        self.store.get(&VirtualAccount::key(smart, name))?.ok_or_else(unknown)
    }
}

fn refuse_bound(account: &VirtualAccount) -> std::result::Result<(), CentralError> {
    match &account.bound {
        None => Ok(()),
        Some(bound) => Err(refused(
            RefusalReason::InUse,
            format!(
                "account {:?} of server {} uses virtual account {}/{}; first delete it on that server, or release it \
                 here",
                bound.account, bound.server, account.smart_account, account.name
            ),
        )),
    }
}
