//! `licraft user`.

use super::Context;
use super::error::CliError;
use super::output::{Format, Row, cell, print_list, print_one, put};
use super::password::{Password, PasswordFile};
use super::place::Search;
use super::terminal::Yes;
use super::totp;
use clap::Subcommand;
use license::Role;
use proto::admin::{
    CreateUserRequest, ListUsersRequest, SetDisabledRequest, SetPasswordRequest, SetRoleRequest, User, UserRef,
    UsersClient, VirtualAccountRef,
};
use std::process::ExitCode;

/// Manage the users of the web UI and their roles.
#[derive(clap::Args, Debug)]
#[command(after_help = "Roles:
  system-administrator           everything
  system-operator                accounts, licensing and synchronization, but no users, settings or nodes
  local-account-administrator    licensing of the accounts named with --account
  virtual-account-administrator  tokens and instances of the virtual accounts named with --virtual-account
  read-only                      sees everything but secrets, changes nothing

Examples:
  licraft user list
  licraft user create ann --role system-operator
  licraft user passwd admin")]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Subcommand, Debug)]
enum Verb {
    /// List users with their roles.
    #[command(after_help = "Examples:\n  licraft user list -o json")]
    List(Search),
    /// Create a user. A generated password must be changed at the first sign-in.
    #[command(after_help = "Examples:
  licraft user create ann --role system-operator
  licraft user create bob --role local-account-administrator --account TEST
  licraft user create eve --role virtual-account-administrator --virtual-account TEST/Lab \\
      --password-file eve.password")]
    Create {
        /// Name of the user.
        name: String,
        /// Role of the user; see `licraft user --help`.
        #[arg(long, default_value = "read-only", value_parser = role_named)]
        role: Role,
        #[command(flatten)]
        places: Places,
        #[command(flatten)]
        password: PasswordFile,
    },
    /// Change the password of a user. The user is signed out everywhere. On a node itself, this always works.
    #[command(
        after_help = "Examples:\n  licraft user passwd admin\n  licraft user passwd ann --password-file ann.password"
    )]
    Passwd {
        /// Name of the user.
        name: String,
        #[command(flatten)]
        password: PasswordFile,
    },
    /// Change the role of a user.
    #[command(after_help = "Examples:\n  licraft user role ann read-only")]
    Role {
        /// Name of the user.
        name: String,
        /// The new role; see `licraft user --help`.
        #[arg(value_parser = role_named)]
        role: Role,
        #[command(flatten)]
        places: Places,
    },
    /// Disable a user. The user is signed out everywhere immediately.
    #[command(after_help = "Examples:\n  licraft user disable ann --yes")]
    Disable(Change),
    /// Enable a disabled user.
    #[command(after_help = "Examples:\n  licraft user enable ann")]
    Enable(Named),
    /// Manage a user's two-factor authentication.
    Totp(totp::Args),
    /// End all sessions of a user.
    #[command(after_help = "Examples:\n  licraft user sign-out ann")]
    SignOut(Named),
    /// Delete a user.
    #[command(after_help = "Examples:\n  licraft user delete ann --yes")]
    Delete(Change),
}

#[derive(clap::Args, Debug)]
struct Change {
    /// Name of the user.
    name: String,
    #[command(flatten)]
    yes: Yes,
}

#[derive(clap::Args, Debug)]
struct Named {
    /// Name of the user.
    name: String,
}

#[derive(clap::Args, Debug)]
struct Places {
    /// Account of a local account administrator; may be repeated.
    #[arg(long = "account", value_name = "ACCOUNT")]
    accounts: Vec<String>,
    /// Virtual account of a virtual account administrator; may be repeated.
    #[arg(long = "virtual-account", value_name = "ACCOUNT/VIRTUAL-ACCOUNT", value_parser = place)]
    virtual_accounts: Vec<VirtualAccountRef>,
}

fn place(text: &str) -> Result<VirtualAccountRef, String> {
    let (account, va) = text.split_once('/').ok_or("write it as ACCOUNT/VIRTUAL-ACCOUNT")?;
    Ok(VirtualAccountRef { account: account.to_owned(), virtual_account: va.to_owned() })
}

pub fn role_named(text: &str) -> Result<Role, String> {
    Role::named(text).ok_or_else(|| format!("use {}", Role::ALL.map(|role| role.as_str()).join(", ")))
}

const COLUMNS: &[&str] =
    &["name", "role", "accounts", "virtualAccounts", "disabled", "secondFactor", "sessions", "passwordChanged"];

pub async fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    match args.verb {
        Verb::List(Search { search }) => {
            let asked = ListUsersRequest { search, ..Default::default() };
            let reply = context.call(asked, UsersClient::list).await?;
            let rows: Vec<_> = reply.users.iter().map(|user| row(user, context.format)).collect();
            print_list(context.format, "users", &rows);
        }
        Verb::Create { name, role, places: Places { accounts, virtual_accounts }, password } => {
            let client = context.client().await?;
            let password = password.password(&name)?;
            let done = format!("User {name} was created with the role {role}.");
            let asked = CreateUserRequest {
                name,
                role: proto::admin::Role::from(role).into(),
                accounts,
                virtual_accounts,
                password: password.text.to_string(),
                must_change_password: Some(password.made),
            };
            let user = client.call(asked, UsersClient::create).await?;
            say(context, &done, &user, &password);
        }
        Verb::Passwd { name, password } => {
            let client = context.client().await?;
            let password = password.password(&name)?;
            let done = format!("The password of user {name} was changed. All sessions of the user have ended.");
            let must_change_password = Some(password.made);
            let asked = SetPasswordRequest { name, password: password.text.to_string(), must_change_password };
            let user = client.call(asked, UsersClient::set_password).await?;
            say(context, &done, &user, &password);
        }
        Verb::Role { name, role, places: Places { accounts, virtual_accounts } } => {
            let done = format!("User {name} now has the role {role}.");
            let role = proto::admin::Role::from(role).into();
            let asked = SetRoleRequest { name, role, accounts, virtual_accounts };
            context.change(&done, asked, UsersClient::set_role).await?;
        }
        Verb::Disable(Change { name, yes }) => {
            yes.confirm(&format!("Disable user {name}?"))?;
            set_disabled(name, true, context).await?;
        }
        Verb::Enable(Named { name }) => set_disabled(name, false, context).await?,
        Verb::Totp(args) => totp::run(args, context).await?,
        Verb::SignOut(Named { name }) => {
            let done = format!("User {name} is signed out everywhere.");
            context.change(&done, UserRef { name }, UsersClient::sign_out).await?;
        }
        Verb::Delete(Change { name, yes }) => {
            yes.confirm(&format!("Delete user {name}?"))?;
            let done = format!("User {name} was deleted.");
            context.change(&done, UserRef { name }, UsersClient::delete).await?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn row(user: &User, format: Format) -> Row {
    let row = Row::of(user, COLUMNS);
    match format {
        Format::Table => row.with("login", cell(if user.directory.is_empty() { "local" } else { "external" })),
        Format::Json | Format::Plain => row,
    }
}

fn say(context: &Context, sentence: &str, user: &User, password: &Password) {
    match context.format {
        Format::Table => put(&format!("{sentence}\n{}", password.line())),
        format => print_one(format, &Row::of(user, &["name"]).with("password", password.cell())),
    }
}

async fn set_disabled(name: String, disabled: bool, context: &Context) -> Result<(), CliError> {
    let done = format!("User {name} is {}.", if disabled { "disabled" } else { "enabled" });
    context.change(&done, SetDisabledRequest { name, disabled }, UsersClient::set_disabled).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_marks_external_users() {
        for (directory, login) in [("", "local"), ("ldap", "external")] {
            let user = User { directory: directory.into(), ..Default::default() };
            assert_eq!(serde_json::to_value(row(&user, Format::Table)).unwrap()["login"], login);
        }
    }
}
