//! `licraft central start`.

use super::super::console::errln;
use super::super::error::CliError;
use super::super::files;
use super::super::output::put;
use super::service::{has_service, start_service};
use super::{DEFAULT_DIR, ServeArgs, ask, failed, nobody_serves, open, serve, unexpected};
use central::admin::{PUBLIC_HOST, Reply, Request, Role};
use central::{CentralError, DEFAULT_PORT, Keys, PublicHost, StoreError};
use std::net::{Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

const ADD_NAME: &str = "add --name \"NAME\". If you have lost a central, run `licraft central restore` instead";

/// Set up central if it is new, and start it.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central start --name \"Example Vendor\" --host central.example.com

It enables and starts the service of the package. Without that service, or with --dir or --listen,
central runs in the foreground. You can repeat the command, for example with a new --host.")]
pub struct Args {
    /// Your company's name, which customers see. Required the first time; it cannot be changed later.
    #[arg(long)]
    name: Option<String>,
    /// The host name or address at which customers reach central, with :PORT if a firewall maps another port to it.
    #[arg(long, value_name = "HOST")]
    host: PublicHost,
    /// New file for the private key of the vendor root, such as on a removable drive. Default: DIR-root-key.pem,
    /// beside central's directory.
    #[arg(long, value_name = "FILE")]
    root_key: Option<PathBuf>,
    /// Address and port to listen on. Default: [::]:9444, which is all IPv4 and IPv6 addresses.
    #[arg(long, value_name = "ADDR", help_heading = "Advanced")]
    listen: Option<SocketAddr>,
}

pub async fn run(dir: &Path, args: Args) -> Result<(), CliError> {
    match open(dir).await {
        Err(CentralError::Store(StoreError::Missing(_))) => create(dir, &args)?,
        Ok(_) | Err(CentralError::Store(StoreError::Locked(_))) => {
            if args.name.is_some() || args.root_key.is_some() {
                errln!("Central already exists in {}, and keeps its name and its root key.", dir.display());
            }
        }
        Err(error) => return Err(failed(&error)),
    }
    let public_host = vec![(PUBLIC_HOST.key.to_owned(), args.host.to_string())];
    ask(dir, Request::SetSettings(public_host)).await?;
    if dir == Path::new(DEFAULT_DIR) && args.listen.is_none() && has_service() {
        start_service(dir).await?;
    } else if nobody_serves(dir) {
        let listen = args.listen.unwrap_or((Ipv6Addr::UNSPECIFIED, DEFAULT_PORT).into());
        return serve(dir, ServeArgs { listen, hosts: Vec::new(), metrics: None, shows_public_url: true }).await;
    }
    let file = Keys::root_file(dir);
    let root = files::certificates(&file)?.pop().ok_or_else(|| files::unusable(&file, "it has no certificate"))?;
    put(&banner(&public_url(dir).await?, &pki::ca::fingerprint(&root)));
    put(&next_steps(dir).await?);
    Ok(())
}

fn create(dir: &Path, args: &Args) -> Result<(), CliError> {
    let nameless = || CliError::usage("a new central needs your company's name").hint(ADD_NAME);
    let name = args.name.as_ref().ok_or_else(nameless)?;
    let (_, root_key) = super::root_key::create_central(dir, name, args.root_key.as_deref())?;
    put(&format!("Created central in {}, and its root key in {}.\n", dir.display(), root_key.display()));
    Ok(())
}

pub async fn public_url(dir: &Path) -> Result<String, CliError> {
    let Reply::Done(url) = ask(dir, Request::PublicUrl).await? else { return Err(unexpected()) };
    Ok(url)
}

/// The lines after the banner.
pub async fn next_steps(dir: &Path) -> Result<String, CliError> {
    let warnings = match ask(dir, Request::Warnings).await {
        Ok(Reply::Warnings(warnings)) => warnings,
        Ok(_) => return Err(unexpected()),
        // Central runs, so the command has succeeded.
        Err(error) => vec![format!("Central's warnings cannot be read. Restart it after an upgrade ({}).", error.what)],
    };
    let warnings: String = warnings.iter().map(|warning| format!("Warning: {warning}\n")).collect();
    Ok(first_login(dir).await? + &warnings)
}

/// How to get the first login, if the web UI has no operator yet. Otherwise it is empty.
async fn first_login(dir: &Path) -> Result<String, CliError> {
    let Reply::Users(users) = ask(dir, Request::ListUsers).await? else { return Err(unexpected()) };
    if users.iter().any(|user| user.smart_account.is_none() && user.role == Role::Operator) {
        return Ok(String::new());
    }
    let mut command = "licraft central user create NAME".to_owned();
    if dir != Path::new(DEFAULT_DIR) {
        command += &format!(" --dir {}", input::shell::word(dir.to_string_lossy()));
    }
    Ok(format!("The web UI has no user yet. To create your login, run: {command}\n"))
}

pub fn banner(url: &str, fingerprint: &str) -> String {
    format!("Serving {url}\nVendor root fingerprint: {fingerprint}\n")
}
