//! `licraft central host`. Central and the cluster cannot commit together, so each step first looks at what is there.

use super::super::Context;
use super::super::error::CliError;
use super::super::token;
use super::{ask, overview};
use central::admin::{AccountRow, AdminRequest, Customer};
use documents::Digest;
use input::shell::word;
use pki::registration::RegistrationCode;
use proto::admin::{
    Account, AccountRef, AccountStatus, AccountsClient, CreateTokenRequest, ListAccountsRequest, ListVendorsRequest,
    RequestAccountRequest, ScheduleRequest, SyncClient, SyncEvery, VendorsClient,
};
use std::path::Path;

/// Only the cluster gets the code. It lasts, so that an interrupted run can be repeated much later.
const CODE_DAYS: u64 = 365;
const MINUTES_OF_A_DAY: u64 = 24 * 60;
/// It has no factor in common with a day, so the accounts synchronize at different minutes.
const MINUTES_APART: u64 = 7;

/// Host a customer's licenses on your own cluster, and print the command that registers a product.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central host --smart-account Example
  licraft central host --smart-account Example --virtual-account Lab \\
      --endpoint https://licenses.example.com --identity admin.pem --cluster-ca cluster-ca.pem

It creates an account on the cluster, registers it with central, lets it synchronize daily, and creates a token.
Running it again resumes an interrupted setup, delivers new orders at once, and prints a new connection string.")]
pub struct Args {
    /// The customer.
    #[arg(long, value_name = "NAME")]
    smart_account: String,
    /// Virtual account; required if the customer has several.
    #[arg(long, value_name = "NAME")]
    virtual_account: Option<String>,
    /// Name for a new account on the cluster. Default: the customer's name.
    #[arg(long, value_name = "NAME")]
    account: Option<String>,
    /// Number of days the registration token is valid.
    #[arg(long, value_name = "DAYS", default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=365))]
    expires_days: u64,
    /// Maximum number of products that can register with the token; 0: no limit.
    #[arg(long, value_name = "N", default_value_t = license::TOKEN_USES)]
    max_uses: u64,
    /// Allow export-controlled functionality on these products.
    #[arg(long)]
    export_controlled: bool,
}

pub async fn run(dir: &Path, args: Args, context: &Context) -> Result<(), CliError> {
    let customer = overview::customer(dir, &args.smart_account).await?;
    let place = choose(&customer, args.virtual_account.as_deref())?;
    let (smart, va) = (&customer.name, place.virtual_account.clone().unwrap_or_default());
    let asked = ListAccountsRequest { search: smart.clone(), ..Default::default() };
    let known = context.call(asked, AccountsClient::list).await?.accounts;
    let vendor = own_vendor(dir, context).await?;
    let own = |account: &Account| {
        account.vendor == vendor
            && account.smart_account == *smart
            && account.virtual_account == va
            && account.status() != AccountStatus::Rejected
    };
    let account = match (known.into_iter().find(own), &place.server) {
        (Some(account), _) => account,
        (None, Some(server)) => {
            return Err(CliError::failed(format!("{smart}/{va} already has a server"))
                .because(format!("server {server} uses it"))
                .hint("host another virtual account, or free this one with `licraft central server release`"));
        }
        (None, None) => {
            let name = if customer.accounts.len() > 1 { format!("{smart} - {va}") } else { smart.clone() };
            request(dir, args.account.unwrap_or(name), (smart, &va), vendor.unwrap_or_default(), context).await?
        }
    };
    connect(&account, context).await?;
    context.say(&format!("Account {} serves {smart}/{va}. This line registers a product:", account.name));
    let asked = CreateTokenRequest {
        account: format!("id:{}", account.id),
        description: "Hosted customer".into(),
        expires_days: Some(args.expires_days),
        max_uses: Some(args.max_uses),
        export_controlled: args.export_controlled,
        ..Default::default()
    };
    token::issue(asked, context).await
}

/// The name that the cluster has for this central's vendor. `None` unless it has several vendors.
async fn own_vendor(dir: &Path, context: &Context) -> Result<Option<String>, CliError> {
    let list = async |vendors: &mut VendorsClient<_>, request| {
        match vendors.list(request).await {
            // An older cluster has only one vendor.
            Err(status) if status.code() == tonic::Code::Unimplemented => Ok(tonic::Response::new(Default::default())),
            listed => listed,
        }
    };
    let vendors = context.call(ListVendorsRequest::default(), list).await?.vendors;
    if vendors.len() <= 1 {
        return Ok(None);
    }
    let fingerprint = pki::ca::fingerprint(&super::vendor_string::root(dir)?);
    let own = vendors.into_iter().find(|vendor| vendor.fingerprint == fingerprint);
    let unknown = || CliError::failed("the cluster does not know this central").hint("run `licraft vendor add STRING`");
    Ok(Some(own.ok_or_else(unknown)?.name))
}

fn choose<'a>(customer: &'a Customer, wanted: Option<&str>) -> Result<&'a AccountRow, CliError> {
    let mut found = customer.accounts.iter().filter(|row| wanted.is_none() || row.virtual_account.as_deref() == wanted);
    let (smart, va) = (&customer.name, wanted.unwrap_or("Default"));
    match (found.next(), found.next()) {
        (Some(only), None) => Ok(only),
        (Some(_), Some(_)) => {
            Err(CliError::usage(format!("{smart} has several virtual accounts")).hint("add --virtual-account NAME"))
        }
        (None, _) => Err(CliError::failed(format!("there is no virtual account {smart}/{va}")).hint(format!(
            "run `licraft central account create {} --virtual-account {}`",
            word(smart),
            word(va)
        ))),
    }
}

/// Creates a code at central, and with it the account on the cluster.
async fn request(
    dir: &Path,
    name: String,
    (smart, va): (&str, &str),
    vendor: String,
    context: &Context,
) -> Result<Account, CliError> {
    let code = RegistrationCode::generate();
    let (smart_account, virtual_account, key) = (smart.to_owned(), va.to_owned(), Digest(code.key().0));
    ask(
        dir,
        AdminRequest::CreateRegistration { smart_account, virtual_account, id: code.name(), key, days: CODE_DAYS },
    )
    .await?;
    let (smart_account, virtual_account) = (smart.to_owned(), va.to_owned());
    let asked = RequestAccountRequest {
        name,
        smart_account,
        virtual_account,
        vendor,
        code: code.to_string(),
        ..Default::default()
    };
    // After an error the code stays: the cluster may have taken the request, and nobody else knows the code.
    let made = context.call(asked, AccountsClient::request).await;
    made.map_err(|error| match error.hint.is_empty() {
        true => error.hint("--account gives the account another name"),
        false => error,
    })
}

/// Registers the account with central if it is not yet, and gets its licenses.
async fn connect(account: &Account, context: &Context) -> Result<(), CliError> {
    let named = || AccountRef { account: format!("id:{}", account.id) };
    if matches!(account.status(), AccountStatus::Requested | AccountStatus::Approved) {
        let now = context.call(named(), AccountsClient::approve).await?;
        if now.status() != AccountStatus::Active {
            return Err(CliError::failed(format!("the cluster could not register account {} with central", now.name))
                .because(now.synchronization_failure)
                .hint("check `licraft settings show` and `licraft doctor`, then repeat this command"));
        }
    }
    if account.last_synchronization.is_none() {
        let (every, minute) = (SyncEvery::Daily.into(), account.id * MINUTES_APART % MINUTES_OF_A_DAY);
        let asked = ScheduleRequest { account: named().account, every, minute, ..Default::default() };
        context.call(asked, SyncClient::schedule).await?;
    }
    context.call(named(), SyncClient::now).await.map(drop)
}
