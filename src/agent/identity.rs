//! Chooses the user, the host and the label that a product sends: the configured names, or those of its environment.

use crate::record::{DEFAULT_SN_BYTES, Record, Wanted};
use crate::{Core, Now, Product};

/// What a process knows about itself beyond its settings. It is never stored.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct LocalIdentity {
    /// The default names. Empty: turned off. `None`: the process goes on with the names of its directory.
    pub login: Option<String>,
    pub host: Option<String>,
    pub label: Option<String>,
    /// The process only looks after the licenses of its directory, so it takes no label from its environment.
    pub keeps_label: bool,
    /// [`Product::host_name`] is the name of the machine, and not somebody's choice.
    pub host_is_default: bool,
    /// [`Product::sn`] is derived from the machine, and not somebody's choice.
    pub sn_is_default: bool,
    /// The ID of the machine and its name, on two lines. Only a hash of them is sent.
    pub machine: Option<String>,
    /// The same with the names that the network has assigned, as older agents have sent it.
    pub former_machines: Vec<String>,
    /// From a connection string in the environment that names another CA. It may be for another product, or for the same
    /// cluster after a rotation of its keys. They are tried last, and TLS tells which it is.
    pub spare_urls: Vec<String>,
    /// The token of a job, if it does not come from the connection string.
    pub token: Option<String>,
    /// The process is a checkout, or `licraft agent run`.
    pub is_checkout: bool,
    pub run: crate::RunSetup,
    /// The user is empty only because the list of settings had none.
    pub(crate) user_is_omitted: bool,
}

fn non_empty(name: Option<&String>) -> Option<&String> {
    name.filter(|name| !name.is_empty())
}

impl Record {
    /// The user of a process with this setting, and whether it is a login name.
    pub(super) fn choose_user(&self, setting: Option<String>) -> (String, bool) {
        let login = non_empty(self.local.login.as_ref());
        let keeps_stored = self.local.user_is_omitted && login.is_some();
        match (setting, login) {
            (Some(user), _) if !user.is_empty() => {
                // The other processes have no setting, and would drop a configured user.
                let is_shared_login = self.user_is_login && user == self.user && !self.claims.others.is_empty();
                (user, is_shared_login)
            }
            (_, Some(login)) if self.user_is_login && !self.may_have_borrowed() => (login.clone(), true),
            (Some(_), _) if !self.user_is_login && !keeps_stored => (String::new(), false),
            _ => (self.user.clone(), self.user_is_login),
        }
    }

    pub(super) fn configured_user(&self) -> &str {
        if self.user_is_login { "" } else { &self.user }
    }

    /// The label of a process with this setting, and whether it is a default.
    pub(super) fn choose_label(&self, setting: Option<String>) -> (String, bool) {
        let is_configured = !self.configured_label().is_empty();
        let stored = (self.label.clone(), self.label_is_default);
        match (setting, &self.local.label) {
            (Some(label), _) if !label.is_empty() => (label, false),
            (None, None) => stored,
            (None, Some(_)) if is_configured => stored,
            // Another label would end the borrowed licenses, and a traveller could not get them again.
            _ if !is_configured && self.may_have_borrowed() => stored,
            (_, Some(default)) => (default.clone(), !default.is_empty()),
            (Some(_), None) => (String::new(), false),
        }
    }

    pub(super) fn configured_label(&self) -> &str {
        if self.label_is_default { "" } else { &self.label }
    }

    /// Whether a request to borrow is open.
    pub(super) fn is_borrowing(&self) -> bool {
        let open = self.pending.as_ref().map(|pending| &pending.wanted);
        matches!(open, Some(Wanted::Authorize { borrow_days: Some(_), .. }))
    }

    fn may_have_borrowed(&self) -> bool {
        !self.borrowed().is_empty() || self.is_borrowing() || self.written.iter().any(|file| !file.is_report())
    }

    /// The name of the machine never replaces a host name that was configured for the directory.
    pub(super) fn replace_product(&mut self, mut product: Product) {
        if product.host_name.is_none() && non_empty(self.local.host.as_ref()).is_some() {
            product.host_name = self.product.take().and_then(|stored| stored.host_name);
        } else {
            self.host_is_default = self.local.host_is_default;
        }
        self.product = Some(product);
    }

    /// The `host_name` of a registration.
    pub(super) fn host_name(&self) -> Option<String> {
        if self.private {
            return None;
        }
        let stored = self.product.as_ref()?.host_name.as_ref();
        let machine = self.local.host.as_ref();
        non_empty(if self.host_is_default { machine.or(stored) } else { stored.or(machine) }).cloned()
    }

    /// The `machine` of a request for licenses. It differs for each vendor, so it cannot link their products.
    pub(super) fn machine(&self) -> Option<String> {
        self.machine_hash(self.local.machine.as_ref()?)
    }

    pub(super) fn former_machines(&self) -> Vec<String> {
        self.local.former_machines.iter().filter_map(|machine| self.machine_hash(machine)).collect()
    }

    fn machine_hash(&self, machine: &str) -> Option<String> {
        let sn = &self.product.as_ref()?.sn;
        let looks_generated = hex::decode(sn).is_ok_and(|bytes| bytes.len() == DEFAULT_SN_BYTES);
        if self.job.is_none() && (self.has_own_sn || !looks_generated) {
            return None;
        }
        let vendor = self.trust.root_hash()?;
        let text = format!("licraft machine\n{vendor}\n{machine}");
        Some(hex::encode(&crypto::sha256(text.to_ascii_lowercase().as_bytes())[..16]))
    }

    /// The `host` of a request for licenses. An empty one makes the server forget the names that it has.
    pub(super) fn current_host(&self) -> Option<String> {
        // A job cannot move, and its `host_name` may be the name of the job.
        if self.job.is_some() {
            return None;
        }
        let has_opted_out = self.private || self.local.host.as_deref() == Some("");
        match self.host_name() {
            Some(name) if self.local.host.is_some() => Some(name),
            None if has_opted_out && !self.never_had_host => Some(String::new()),
            _ => None,
        }
    }
}

impl Core {
    /// Starts or stops sending the login name. No other process may be using the state.
    #[doc(hidden)]
    pub fn adopt_login_name(&mut self, now: Now) {
        let record = &mut self.record;
        let login = if record.private { Some(String::new()) } else { record.local.login.clone() };
        let Some(login) = login else { return };
        // The server would release what it has granted to the previous user.
        let is_in_use = record.may_have_borrowed() || !record.seats(now).is_empty();
        if login == record.user || !record.configured_user().is_empty() || is_in_use {
            return;
        }
        record.forget_holder();
        record.user_is_login = !login.is_empty();
        record.user = login;
    }
}
