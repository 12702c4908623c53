//! `licraft api-client`.

use super::Context;
use super::error::CliError;
use super::output::{Format, Row, print_one, put};
use super::terminal::Yes;
use super::user::role_named;
use clap::Subcommand;
use license::Role;
use proto::admin::{
    AccountRef, AccountsClient, ApiClientRef, ApiClientsClient, CreateApiClientRequest, ListApiClientsRequest,
};
use std::process::ExitCode;

/// Manage REST API clients, for one account or for the whole server.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft api-client create --account TEST --description monitoring
  licraft api-client list
  licraft api-client revoke 4f0c8a52e7d94c0d8a1b3a6f5d2e9b17")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// List API clients.
    #[command(after_help = "Examples:\n  licraft api-client list --account TEST -o json")]
    List(Of),
    /// Create an API client. Its secret is shown only once.
    #[command(after_help = "Examples:
  licraft api-client create --account TEST --description monitoring
  licraft api-client create --server --role system-operator
  Then get an access token, which is valid for one hour:
  curl --cacert ca.pem -d grant_type=client_credentials -d client_id=ID -d client_secret=SECRET \\
       https://10.0.0.12:8443/oauth/token")]
    Create {
        #[command(flatten)]
        of: Of,
        /// Access to the whole server instead of one account.
        #[arg(long, conflicts_with = "account")]
        server: bool,
        /// Role. For an account: local-account-administrator (default) or read-only. For the whole server:
        /// system-administrator, system-operator or read-only (default).
        #[arg(long, value_parser = role_named)]
        role: Option<Role>,
        /// Description of the client.
        #[arg(long, default_value = "")]
        description: String,
    },
    /// Revoke an API client and its access tokens.
    #[command(after_help = "Examples:\n  licraft api-client revoke ID --yes")]
    Revoke {
        /// ID of the API client.
        id: String,
        #[command(flatten)]
        yes: Yes,
    },
}

#[derive(clap::Args, Debug)]
struct Of {
    /// Name of the account. Default: all accounts; for `create`, the only one.
    #[arg(long, value_name = "ACCOUNT")]
    account: Option<String>,
}

const COLUMNS: &[&str] = &["id", "account", "role", "description", "created", "createdBy"];

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    match args.verb {
        Verb::List(of) => {
            let asked = ListApiClientsRequest { account: of.account.unwrap_or_default(), ..Default::default() };
            let reply = context.call(asked, ApiClientsClient::list).await?;
            context.list("API clients", &reply.api_clients, COLUMNS);
        }
        Verb::Create { of, server, role, description } => {
            let client = context.client().await?;
            let account = match server {
                true => String::new(),
                false => {
                    let asked = AccountRef { account: of.account.unwrap_or_default() };
                    let found = client.call(asked, AccountsClient::show).await?;
                    format!("id:{}", found.id)
                }
            };
            let role = role.map(proto::admin::Role::from).unwrap_or_default().into();
            let asked = CreateApiClientRequest { account, description, role };
            let made = client.direct(asked, ApiClientsClient::create).await?;
            match context.format {
                Format::Table => {
                    put(&format!("Client ID:     {}\nClient secret: {} (shown once)\n", made.id, made.secret));
                }
                format => print_one(format, &Row::of(&made, &["id", "secret"])),
            }
        }
        Verb::Revoke { id, yes } => {
            yes.confirm(&format!("Revoke API client {id}?"))?;
            let done = format!("API client {id} was revoked.");
            context.change(&done, ApiClientRef { id }, ApiClientsClient::revoke).await?;
        }
    }
    Ok(ExitCode::SUCCESS)
}
