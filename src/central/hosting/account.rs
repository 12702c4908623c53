//! Sets up accounts on the cluster. Central and the cluster cannot commit together, so each step first looks at what is
//! there.

use super::Cluster;
use super::cluster::call;
use crate::store::Binding;
use documents::VendorString;
use net::{AdminError, Kind};
use pki::registration::RegistrationCode;
use proto::admin::{
    Account, AccountRef, AccountStatus, AccountsClient, AddVendorRequest, CorrectAccountRequest, CreateTokenReply,
    CreateTokenRequest, DeleteAccountRequest, ListAccountsRequest, ListTokensRequest, ListVendorsRequest,
    RequestAccountRequest, ScheduleRequest, SyncClient, SyncEvery, Token, TokenStatus, TokensClient, Vendor,
    VendorsClient,
};

type Result<T> = std::result::Result<T, AdminError>;

/// Only the cluster gets the code. It lasts, so that an interrupted setup can be repeated much later.
pub const CODE_DAYS: u64 = 365;
const TOKEN_DESCRIPTION: &str = "Hosted customer";
const MINUTES_OF_A_DAY: u64 = 24 * 60;
/// It has no factor in common with a day, so the accounts synchronize at different minutes.
const MINUTES_APART: u64 = 7;

/// A virtual account that is to be hosted.
pub struct Tenant {
    pub smart_account: String,
    pub virtual_account: String,
    /// Whether the customer has other virtual accounts.
    pub has_siblings: bool,
    /// The account that uses it now.
    pub bound: Option<Binding>,
    pub external_id: Option<String>,
    /// Central was restored, and refuses the accounts that know later sales until the vendor resumes them.
    pub is_held: bool,
}

impl Tenant {
    fn has_names_of(&self, account: &Account) -> bool {
        account.smart_account == self.smart_account && account.virtual_account == self.virtual_account
    }

    /// The cluster has the names of its last synchronization, which may belong to another customer by now, and a replay
    /// may have changed them. So the external ID decides where both sides have one.
    fn resembles(&self, account: &Account) -> bool {
        match (&account.external_id, &self.external_id) {
            (Some(theirs), Some(ours)) => theirs == ours && account.virtual_account == self.virtual_account,
            _ => self.has_names_of(account),
        }
    }

    fn owns(&self, account: &Account) -> bool {
        let is_bound = self.bound.as_ref().is_some_and(|bound| bound.account == account.name);
        let fits = self.has_names_of(account) || self.resembles(account);
        fits && account.status() != AccountStatus::Rejected && (is_bound || is_unregistered(account))
    }
}

fn is_unregistered(account: &Account) -> bool {
    matches!(account.status(), AccountStatus::Requested | AccountStatus::Approved)
}

impl Cluster {
    /// Creates the tenant's account if necessary, and gets its licenses. `new_code` is awaited only for a new account.
    ///
    /// # Errors
    /// When the cluster refuses a step, or another server has the virtual account. A repeat resumes the setup.
    pub async fn host(
        &self,
        root: &[u8],
        tenant: &Tenant,
        new_code: impl Future<Output = Result<RegistrationCode>>,
    ) -> Result<Account> {
        let Tenant { smart_account, virtual_account, .. } = tenant;
        let vendor = self.own_vendor(root).await?;
        let mut known = self.accounts(smart_account, vendor.as_ref()).await?;
        if let Some(external_id) = &tenant.external_id {
            known.extend(self.accounts(external_id, vendor.as_ref()).await?);
        }
        let account = match (known.iter().find(|account| tenant.owns(account)).cloned(), &tenant.bound) {
            (Some(account), _) => account,
            (None, Some(bound)) => {
                let message = format!("{smart_account}/{virtual_account} already has a server");
                return Err(AdminError::new(Kind::Exists, message)
                    .because(format!("server {} uses it", bound.server))
                    .hint("host another virtual account, or free this one")
                    .with("central server release"));
            }
            (None, None) => {
                let code = new_code.await?;
                let is_lost =
                    |account: &&Account| account.status() == AccountStatus::Active && tenant.resembles(account);
                if let Some(lost) = known.iter().find(is_lost)
                    && let Some(account) = self.reconnect(lost, tenant, &code).await?
                {
                    return Ok(account);
                }
                self.request_account(tenant, vendor.unwrap_or_default(), code).await?
            }
        };
        self.register(&account).await?;
        // Central delivers the changes as soon as the vendor has resumed the servers.
        if !tenant.is_held {
            self.synchronize(&account.name).await?;
        }
        Ok(account)
    }

    /// Gives the tenant's code to an account that central has lost or released. `None` if central knows the account as
    /// another customer's: it then ignores the code, and its response corrects the names.
    async fn reconnect(&self, lost: &Account, tenant: &Tenant, code: &RegistrationCode) -> Result<Option<Account>> {
        let request = CorrectAccountRequest {
            account: format!("id:{}", lost.id),
            smart_account: Some(tenant.smart_account.clone()),
            virtual_account: Some(tenant.virtual_account.clone()),
            code: Some(code.to_string()),
        };
        let account = call!(self, AccountsClient::correct, request).await?;
        Ok(tenant.has_names_of(&account).then_some(account))
    }

    /// Deletes an account with its products, which also closes it at central. It may be gone already.
    pub(crate) async fn delete(&self, account: &str) -> Result<()> {
        let delete = || {
            let reason = "hosting has stopped".to_owned();
            let request = DeleteAccountRequest {
                account: account.to_owned(),
                reason,
                with_instances: true,
                without_central: false,
            };
            call!(self, AccountsClient::delete, request)
        };
        match delete().await {
            Err(error) if error.kind == Kind::NotFound => Ok(()),
            // An unfinished synchronization may be in the way.
            Err(error) if error.kind == Kind::NotEmpty => {
                self.synchronize(account).await?;
                delete().await.map(drop)
            }
            deleted => deleted.map(drop),
        }
    }

    async fn vendors(&self) -> Result<Vec<Vendor>> {
        Ok(call!(self, VendorsClient::list, ListVendorsRequest::default()).await?.vendors)
    }

    /// The name that the cluster has for the vendor with this root. `None` unless it has several vendors.
    pub(crate) async fn own_vendor(&self, root: &[u8]) -> Result<Option<String>> {
        let vendors = match self.vendors().await {
            // An older cluster has only one vendor.
            Err(error) if error.kind == Kind::NotBuilt => Vec::new(),
            listed => listed?,
        };
        if vendors.len() <= 1 {
            return Ok(None);
        }
        let fingerprint = pki::ca::fingerprint(root);
        let own = vendors.into_iter().find(|vendor| vendor.fingerprint == fingerprint);
        let unknown = || AdminError::new(Kind::State, "the cluster does not know this central");
        Ok(Some(own.ok_or_else(|| unknown().run("central hosting set"))?.name))
    }

    /// The vendor's accounts that have `search` in one of their values.
    pub(crate) async fn accounts(&self, search: &str, vendor: Option<&String>) -> Result<Vec<Account>> {
        let request = ListAccountsRequest { search: search.to_owned(), ..Default::default() };
        let mut accounts = call!(self, AccountsClient::list, request).await?.accounts;
        accounts.retain(|account| account.vendor.as_ref() == vendor);
        Ok(accounts)
    }

    /// After an error the code stays valid: the cluster may have taken the request, and nobody else knows the code.
    async fn request_account(&self, tenant: &Tenant, vendor: String, code: RegistrationCode) -> Result<Account> {
        let Tenant { smart_account, virtual_account, .. } = tenant;
        let request = |name: String| RequestAccountRequest {
            name,
            smart_account: smart_account.clone(),
            virtual_account: virtual_account.clone(),
            vendor: vendor.clone(),
            code: code.to_string(),
            ..Default::default()
        };
        let name =
            if tenant.has_siblings { format!("{smart_account} - {virtual_account}") } else { smart_account.clone() };
        match call!(self, AccountsClient::request, request(name)).await {
            // Customers choose their names on a website, and the cluster does not allow each name for an account.
            Err(error) if matches!(error.kind, Kind::Exists | Kind::Invalid) => {
                call!(self, AccountsClient::request, request(format!("Customer {}", code.name()))).await
            }
            Err(error) if error.kind == Kind::Limit => {
                Err(error.hint("to make room, ").run("central hosting stop --ended"))
            }
            requested => requested,
        }
    }

    /// Registers the account with central if it is not yet, and lets it synchronize daily.
    async fn register(&self, account: &Account) -> Result<()> {
        let reference = format!("id:{}", account.id);
        if is_unregistered(account) {
            let failed = |why: String| {
                let message = format!("the cluster could not register account {} with central", account.name);
                let error = AdminError::new(Kind::State, message).because(why);
                error.hint("on the cluster, ").run("doctor").then(", then repeat this command")
            };
            let approved = call!(self, AccountsClient::approve, AccountRef { account: reference.clone() }).await;
            match approved {
                Ok(approved) if approved.status() == AccountStatus::Active => {}
                Ok(approved) if approved.status_reason.is_empty() => {
                    return Err(failed("it has no URL of central".into()));
                }
                Ok(approved) => return Err(failed(approved.status_reason)),
                Err(error) if error.kind.exit_code() != 1 || error.kind == Kind::Denied => return Err(error),
                Err(error) => return Err(failed(net::Problem::from(error).detail)),
            }
        }
        if account.last_synchronization.is_none() {
            let minute = account.id * MINUTES_APART % MINUTES_OF_A_DAY;
            let daily =
                ScheduleRequest { account: reference, every: SyncEvery::Daily.into(), minute, ..Default::default() };
            call!(self, SyncClient::schedule, daily).await?;
        }
        Ok(())
    }

    /// The cluster calls central before it answers.
    pub(crate) async fn synchronize(&self, account: &str) -> Result<()> {
        call!(self, SyncClient::now, AccountRef { account: account.to_owned() }).await.map(drop)
    }

    /// Checks that the identity may manage accounts, and adds the vendor if the cluster does not know it.
    pub(crate) async fn prepare(&self, vendor: &VendorString) -> Result<()> {
        // The cluster checks the role before the values, so a request without any shows the right and changes nothing.
        match call!(self, AccountsClient::request, RequestAccountRequest::default()).await {
            Err(error) if error.kind == Kind::Denied => {
                return Err(error.at("identity").hint("create an admin identity with --role system-administrator"));
            }
            Err(error) if error.kind != Kind::Invalid && error.kind != Kind::NotFound => return Err(error),
            _ => {}
        }
        let fingerprint = pki::ca::fingerprint(&vendor.root);
        let Some(known) = self.vendors().await?.into_iter().find(|known| known.fingerprint == fingerprint) else {
            let request = AddVendorRequest { vendor_string: vendor.to_string(), ..Default::default() };
            return call!(self, VendorsClient::add, request).await.map(drop).map_err(|error| match error.kind {
                Kind::Denied => error.hint("on the cluster, ").run(format!("vendor add {vendor}")),
                _ => error,
            });
        };
        if known.url.is_empty() {
            let set_url = format!("vendor set {} --url {}", input::shell::word(&known.name), vendor.url);
            let error = AdminError::new(Kind::State, "the cluster only exchanges files with central");
            return Err(error.hint("on the cluster, ").run(set_url));
        }
        Ok(())
    }

    /// The token with its present connection string, if products can still register with it.
    pub(crate) async fn active_token(&self, account: &Account, id: u64) -> Result<Option<Token>> {
        let request =
            ListTokensRequest { account: format!("id:{}", account.id), id, reveal: true, ..Default::default() };
        let tokens = call!(self, TokensClient::list, request).await?.tokens;
        Ok(tokens.into_iter().find(|token| token.id == id && token.status() == TokenStatus::Active))
    }

    /// The newest token that central has created for the account, if the cluster can show its connection string again.
    pub(crate) async fn hosting_token(&self, account: &Account) -> Result<Option<Token>> {
        let request = ListTokensRequest { account: format!("id:{}", account.id), reveal: true, ..Default::default() };
        let mut tokens = call!(self, TokensClient::list, request).await?.tokens;
        tokens.retain(|token| token.description == TOKEN_DESCRIPTION && token.expires.is_none());
        tokens.retain(|token| token.status() == TokenStatus::Active && token.connection.is_some());
        Ok(tokens.into_iter().max_by_key(|token| token.id))
    }

    pub(crate) async fn create_token(&self, account: &Account) -> Result<CreateTokenReply> {
        let request = CreateTokenRequest {
            account: format!("id:{}", account.id),
            description: TOKEN_DESCRIPTION.into(),
            no_expiry: true,
            ..Default::default()
        };
        call!(self, TokensClient::create, request).await
    }
}
