//! The list of servers and their accounts.

use crate::caller::Caller;
use crate::refusal::Result;
use crate::sales::{StillShared, still_shared_of};
use crate::store::{
    AccountRecord, Index, Page, SEPARATOR, ServerRecord, ServerStatus, Snapshot, VirtualAccount, Window,
};
use license::{Millis, SYNC_DUE};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// An account of an on-prem server, or a server without accounts.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Server")]
pub struct ServerRow {
    pub server: String,
    /// `active`, `revoked`, `silent`, or `contested` after a copy of it was refused.
    pub status: String,
    pub incarnation: u64,
    pub account: Option<String>,
    pub smart_account: Option<String>,
    pub virtual_account: Option<String>,
    pub seq: u64,
    pub instances: u64,
    pub synchronized: Option<Millis>,
    pub last_contact: Millis,
    /// Only if it is contested: what a re-adoption means.
    pub contested: Option<String>,
    /// When the account ended.
    pub closed: Option<Millis>,
    /// How long it may go without a synchronization, if the vendor has chosen a longer period.
    pub offline_days: Option<u64>,
    /// The licenses that this account does not count as they were sold.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub still_shared: Vec<StillShared>,
    /// Central refuses it until an operator resumes the servers after a restore. Only the web UI tells operators.
    #[serde(skip)]
    pub awaits_resume: bool,
}

impl ServerRow {
    fn new(caller: &Caller, server: &ServerRecord, now: Millis) -> Self {
        // One server can host several customers, and the details name their accounts.
        let told = |details| match caller.smart_account {
            None => details,
            Some(_) => "Central has refused a copy of this server. Ask the vendor.".to_owned(),
        };
        let contested = server.contested(now).map(told);
        let shows_copies = contested.is_some() && caller.smart_account.is_none();
        Self {
            server: server.uid.clone(),
            status: server.status(now).name().into(),
            incarnation: server.life.incarnation,
            account: None,
            smart_account: None,
            virtual_account: None,
            seq: 0,
            instances: 0,
            synchronized: None,
            last_contact: server.last_contact,
            contested,
            closed: None,
            offline_days: server.offline_period(),
            still_shared: Vec::new(),
            awaits_resume: shows_copies && server.refused.iter().any(|twin| twin.is_ahead),
        }
    }

    fn with(self, account: AccountRecord) -> Self {
        Self {
            account: Some(account.name),
            smart_account: Some(account.smart_account),
            virtual_account: Some(account.virtual_account),
            seq: account.line.seq,
            instances: account.instances,
            synchronized: account.synchronized,
            closed: account.closed,
            ..self
        }
    }

    /// The same with [`Self::still_shared`], which also depends on the customer's orders.
    fn with_sharing(self, snapshot: &Snapshot, account: AccountRecord) -> Result<Self> {
        let still_shared = still_shared_of(snapshot, &account)?;
        Ok(Self { still_shared, ..self.with(account) })
    }

    /// The customers that have these rows, in words. `None` if the rows have no accounts.
    fn customers(rows: &[Self]) -> Option<String> {
        /// A hosting cluster can have hundreds of customers.
        const NAMED: usize = 10;
        let customers: BTreeSet<_> = rows.iter().filter_map(|row| row.smart_account.as_deref()).collect();
        let names = Vec::from_iter(customers.iter().copied().take(NAMED)).join(", ");
        match customers.len() {
            0 => None,
            1 => Some(names),
            count @ 2..=NAMED => Some(format!("{count} customers: {names}")),
            count => Some(format!("{count} customers, including {names}")),
        }
    }

    /// Says whose server has these rows, and what a re-adoption means if the server is contested.
    #[must_use]
    pub fn readoption_note(rows: &[Self]) -> String {
        let owner = Self::customers(rows).map(|customers| format!("The server belongs to {customers}."));
        let stakes = rows.iter().find_map(|row| row.contested.clone());
        Vec::from_iter(owner.into_iter().chain(stakes)).join(" ")
    }

    /// A sentence that says who is affected if the server with these rows is revoked. `None` if it has no accounts.
    #[must_use]
    pub fn revocation_warning(rows: &[Self]) -> Option<String> {
        let affected = Self::customers(rows)?;
        Some(match rows.len() {
            1 => format!("This ends the synchronization of its account, which belongs to {affected}."),
            count => format!("This ends the synchronization of all its {count} accounts, which belong to {affected}."),
        })
    }

    /// The last sign of this account. Other accounts of its server may have been heard later.
    #[must_use]
    pub fn heard(&self) -> Millis {
        self.synchronized.unwrap_or(self.last_contact)
    }

    pub(crate) fn current_status(&self) -> ServerStatus {
        ServerStatus::ALL.into_iter().find(|status| status.name() == self.status).unwrap_or(ServerStatus::Revoked)
    }

    /// Whether it has missed a synchronization.
    #[must_use]
    pub fn is_overdue(&self, now: Millis) -> bool {
        self.current_status() != ServerStatus::Revoked && self.overdue_from() <= now
    }

    pub(crate) fn overdue_from(&self) -> Millis {
        let extension = self.offline_days.map_or(0, |days| (days * Millis::DAY).saturating_sub(ServerRecord::SILENCE));
        self.heard().plus(SYNC_DUE + extension + 1)
    }

    /// Whether central refuses the server, or will do so if it stays silent.
    pub(crate) fn needs_attention(&self, now: Millis) -> bool {
        matches!(self.current_status(), ServerStatus::Silent | ServerStatus::Contested) || self.is_overdue(now)
    }
}

/// The open accounts of one server that the caller may see, or the server alone if it has none.
pub fn server_rows(snapshot: &Snapshot, caller: &Caller, server: &ServerRecord) -> Result<Vec<ServerRow>> {
    let row = ServerRow::new(caller, server, snapshot.now);
    let mut accounts = snapshot.scan::<AccountRecord>(&["account", &server.uid])?;
    accounts.retain(|account| account.closed.is_none() && caller.sees(&account.smart_account));
    if accounts.is_empty() && caller.smart_account.is_none() {
        return Ok(vec![row]);
    }
    Ok(accounts.into_iter().map(|account| row.clone().with(account)).collect())
}

/// The server that uses a virtual account.
pub fn server_of(snapshot: &Snapshot, caller: &Caller, of: &VirtualAccount, now: Millis) -> Result<Option<ServerRow>> {
    let Some(bound) = &of.bound else { return Ok(None) };
    let row = ServerRow::new(caller, &snapshot.server(&bound.server)?, now);
    snapshot.account(&bound.server, &bound.account)?.map(|account| row.with_sharing(snapshot, account)).transpose()
}

/// With `closed`, also the accounts that have ended.
pub fn list_servers(snapshot: &Snapshot, caller: &Caller, closed: bool, window: Window) -> Result<Page<ServerRow>> {
    let bare_row = |uid: &str| -> Result<_> { Ok(ServerRow::new(caller, &snapshot.server(uid)?, snapshot.now)) };
    let row = |account: AccountRecord| -> Result<_> { bare_row(&account.server)?.with_sharing(snapshot, account) };
    if let Some(customer) = &caller.smart_account {
        let since = snapshot.named_since(caller)?;
        let mut accounts = snapshot.lookup::<AccountRecord>(Index::AccountsByCustomer, customer)?;
        accounts.retain(|account| account.closed.is_none_or(|at| closed && at >= since));
        return Page::of(accounts, window).try_map(row);
    }
    if !closed {
        return snapshot.entries(Index::ServerRows, &[], window)?.try_map(|(entry, key)| {
            match entry.strip_suffix(SEPARATOR) {
                Some(uid) => bare_row(uid),
                None => row(snapshot.require(&key)?),
            }
        });
    }
    let mut rows = Vec::new();
    for uid in snapshot.names(&["server"])? {
        let server = bare_row(&uid)?;
        let accounts =
            [snapshot.scan::<AccountRecord>(&["account", &uid])?, snapshot.scan(&["closed", &uid])?].concat();
        rows.extend(accounts.is_empty().then(|| server.clone()));
        for account in accounts {
            rows.push(server.clone().with_sharing(snapshot, account)?);
        }
    }
    Ok(Page::of(rows, window))
}
