//! `licraft central`: the vendor's authority.

mod account;
mod audit;
mod backup;
mod booking;
mod catalog;
mod entitle;
mod hosting;
mod import;
mod invite;
mod issuing;
mod license_file;
mod old_license;
mod operate;
mod order;
mod overview;
mod print;
mod registration;
mod release_date;
mod restore;
mod root_key;
mod server;
mod service;
mod start;
mod subscription;
mod test_licenses;
mod token;
mod user;
mod webhook;

use super::Context;
use super::error::CliError;
use super::output::{Format, Row, cell, print_one, put};
use central::admin::{Caller, CustomerDetails, Reply, Request};
use central::serve::ServeError;
use central::{CentralError, Keys, Service, StoreError, serve};
use clap::Subcommand;
use machine::wall_clock;
use print::done;
use std::io::{ErrorKind, Write};
use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// The directory of the service in the packages.
const DEFAULT_DIR: &str = "/var/lib/licraft-central";
/// How long a command waits for another process to release the store.
const STORE_PATIENCE: Duration = Duration::from_secs(60);

/// Run and manage central, the vendor's server: customers, licenses and sales.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central start --name \"Example Vendor\" --host central.example.com
  licraft central catalog set BASE --name Base
  licraft central subscription set SUB-1 --customer Example \\
      --item BASE=100 --paid-until 2030-12-31")]
pub struct Args {
    #[command(subcommand)]
    command: Command,
    /// Data directory of central.
    #[arg(
        long,
        global = true,
        value_name = "DIR",
        env = "LICRAFT_CENTRAL_DIR",
        default_value = DEFAULT_DIR
    )]
    dir: PathBuf,
}

#[derive(Subcommand, Debug)]
enum Command {
    Start(start::Args),
    Init(InitArgs),
    Serve(ServeArgs),
    #[command(name = "customer")]
    Account(account::Args),
    Catalog(catalog::Args),
    Renewals(overview::RenewalsArgs),
    Invite(invite::Args),
    Hosting(hosting::Args),
    Entitle(Box<entitle::Args>),
    Order(order::Args),
    Subscription(subscription::Args),
    LicenseFile(license_file::Args),
    TestLicenses(test_licenses::Args),
    /// List the usage totals that products have reported.
    #[command(after_help = "Examples:\n  licraft central usage -o json")]
    Usage,
    #[command(name = "legacy-license")]
    OldLicense(old_license::Args),
    Import(import::Args),
    Webhook(webhook::Args),
    #[command(name = "invitation")]
    Registration(registration::Args),
    Server(server::Args),
    #[command(name = "respond")]
    Answer(AnswerArgs),
    User(user::Args),
    Token(token::Args),
    Audit(audit::Args),
    IssuingCa(issuing::Args),
    RootKey(root_key::Args),
    Backup(backup::Args),
    Restore(restore::Args),
    Settings(operate::SettingsArgs),
}

/// Create the vendor root, the issuing CA and an empty database, without starting central.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central init --dir /var/lib/central --name \"Example Vendor\"
  licraft central init --dir /var/lib/central --root-key /media/safe/root-key.pem")]
struct InitArgs {
    /// The vendor's name, for the certificates.
    #[arg(long, default_value = "Vendor")]
    name: String,
    /// New file for the private key of the vendor root. Default: DIR-root-key.pem, beside central's directory.
    #[arg(long, value_name = "FILE")]
    root_key: Option<PathBuf>,
}

/// Run an existing central in the foreground, as its service does.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central serve --dir /var/lib/central --listen 0.0.0.0:9444 --host central.example.com")]
struct ServeArgs {
    /// Address and port to listen on.
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:9444")]
    listen: SocketAddr,
    /// Host name or address that on-prem servers use; may be repeated. Default: the listen address.
    #[arg(long = "host", value_name = "HOST")]
    hosts: Vec<String>,
    /// Also serve /metrics at this address and port, without TLS and without a token.
    #[arg(long, value_name = "ADDR")]
    metrics: Option<SocketAddr>,
    /// Print the URL for customers instead of the listen address.
    #[arg(skip)]
    shows_public_url: bool,
}

/// Create the response file for a request file.
#[derive(clap::Args, Debug)]
#[command(after_help = "Examples:
  licraft central respond request.json response.json")]
struct AnswerArgs {
    /// Request file from the on-prem server.
    request: PathBuf,
    /// New file for the response.
    response: PathBuf,
}

pub fn run(args: Args, context: &Context) -> Result<ExitCode, CliError> {
    let runtime = tokio::runtime::Runtime::new()
        .map_err(|e| CliError::failed("the runtime could not be started").because(e.to_string()))?;
    let result = runtime.block_on(dispatch(args, context));
    drop(runtime);
    telemetry::flush_logs();
    result.map(|()| ExitCode::SUCCESS)
}

async fn dispatch(args: Args, context: &Context) -> Result<(), CliError> {
    let (dir, format) = (&args.dir, context.format);
    match args.command {
        Command::Start(args) => start::run(dir, args).await,
        Command::Invite(args) => invite::run(dir, args, format).await,
        Command::Hosting(args) => hosting::run(dir, args, format).await,
        Command::Init(init) => self::init(dir, &init, format),
        Command::Serve(serve) => self::serve(dir, serve).await,
        Command::Account(args) => account::run(dir, args, format).await,
        Command::Catalog(args) => catalog::run(dir, args, format).await,
        Command::Renewals(args) => overview::renewals(dir, args, format).await,
        Command::Entitle(args) => entitle::run(dir, *args, format).await,
        Command::Usage => print::list(format, ask(dir, Request::Metered).await?),
        Command::OldLicense(args) => old_license::run(dir, args, format).await,
        Command::Order(args) => order::run(dir, args, format).await,
        Command::Subscription(args) => subscription::run(dir, args, format).await,
        Command::LicenseFile(args) => license_file::run(dir, args, format).await,
        Command::TestLicenses(args) => test_licenses::run(args, format),
        Command::Import(args) => import::run(dir, args, format).await,
        Command::Webhook(args) => webhook::run(dir, args, format).await,
        Command::Registration(args) => registration::run(dir, args, format).await,
        Command::Server(args) => server::run(dir, args, format).await,
        Command::User(args) => user::run(dir, args, format).await,
        Command::Token(args) => token::run(dir, args, format).await,
        Command::Audit(args) => audit::run(dir, args, format).await,
        Command::IssuingCa(args) => issuing::run(dir, args, format).await,
        Command::RootKey(args) => root_key::run(dir, args, format).await,
        Command::Backup(args) => backup::run(dir, &args, format).await,
        Command::Restore(args) => restore::run(dir, &args, format),
        Command::Settings(args) => operate::settings(dir, args, format).await,
        Command::Answer(args) => answer(dir, &args, format).await,
    }
}

fn init(dir: &Path, args: &InitArgs, format: Format) -> Result<(), CliError> {
    let (service, key) = root_key::create_central(dir, &args.name, args.root_key.as_deref())?;
    let fingerprint = service.keys().fingerprint();
    let root = Keys::root_file(dir);
    if format != Format::Table {
        let path = |p: &Path| cell(p.display().to_string());
        let row = Row::new().with("fingerprint", cell(fingerprint)).with("vendorRoot", path(&root));
        print_one(format, &row.with("vendorRootKey", path(&key)));
        return Ok(());
    }
    put(&format!(
        "Vendor root:  {}\nFingerprint:  {fingerprint}\nRoot key:     {}\n\n\
         Give the vendor root's file to on-prem servers and products, and publish its fingerprint.\n\
         Copy the root key to a safe place off this host, then run `licraft central root-key confirm COPY`. You need it \
         for `licraft central issuing-ca rollover`, and for `licraft central restore` without a backup.\n",
        root.display(),
        key.display(),
    ));
    Ok(())
}

async fn serve(dir: &Path, args: ServeArgs) -> Result<(), CliError> {
    telemetry::init_queued_logs(telemetry::LogFormat::Text)
        .map_err(|e| CliError::failed("the log could not be started").because(e.to_string()))?;
    if let Some(warning) = machine::development_warning() {
        tracing::warn!("{warning}");
    }
    net::raise_file_limit();
    let clock = wall_clock();
    let service = open(dir).await.map_err(|e| failed(&e))?;
    let fingerprint = service.keys().fingerprint();
    let hosts = if args.hosts.is_empty() { vec![args.listen.ip().to_string()] } else { args.hosts };
    // Before the port opens, so that a stop is orderly from the first request on.
    let interrupted = interruption()
        .map_err(|e| CliError::failed("the signal handlers could not be installed").because(e.to_string()))?;
    let mut running = serve::start(service, dir, args.listen, &hosts, clock).await.map_err(serve_failed)?;
    if let Some(listen) = args.metrics {
        running.serve_metrics_when_free(listen);
    }
    let url =
        if args.shows_public_url { start::public_url(dir).await? } else { format!("https://{}", running.address) };
    let mut banner = start::banner(&url, &fingerprint);
    if args.shows_public_url {
        banner += &start::next_steps(dir).await?;
    }
    // Standard output may be a full pipe. This thread is not joined, so it cannot prevent an orderly stop.
    std::thread::Builder::new()
        .spawn(move || {
            if let Err(error) = super::console::try_put(&banner) {
                tracing::warn!(%error, "the address could not be written to standard output");
            }
        })
        .map_err(|e| CliError::failed("a thread could not be started").because(e.to_string()))?;
    let stop = running.stopper();
    let signals = tokio::spawn(async move {
        interrupted.await;
        stop.cancel();
    });
    let ended = running.wait().await.map_err(serve_failed);
    signals.abort();
    ended
}

/// Installs the handlers at once. The future completes at the first signal.
fn interruption() -> std::io::Result<impl Future<Output = ()>> {
    let mut signals = machine::StopSignals::install()?;
    Ok(async move { signals.received().await })
}

async fn answer(dir: &Path, args: &AnswerArgs, format: Format) -> Result<(), CliError> {
    let io = |what: &str, path: &Path| {
        let what = format!("{what} {}", path.display());
        move |e: std::io::Error| CliError::failed(what).because(e.to_string())
    };
    let document = super::files::signed(&args.request)?;
    let Reply::Document(response) = ask(dir, Request::Answer { document }).await? else {
        return Err(unexpected());
    };
    let file = std::fs::OpenOptions::new().write(true).create_new(true).open(&args.response);
    let written = file.and_then(|mut file| file.write_all(response.as_bytes()).and_then(|()| file.sync_all()));
    written
        .map_err(io("cannot write", &args.response))
        .map_err(|e| e.hint("use a new file name and run the same command again: the response will be the same"))?;
    let next = match ask(dir, Request::CheckResponse { document: response }).await? {
        Reply::Done(warning) if !warning.is_empty() => warning,
        _ => "Import it on the on-prem server.".to_owned(),
    };
    let sentence = format!("Wrote the response to {}. {next}", args.response.display());
    done(format, Reply::Done(sentence))
}

/// Carries out `request` on the store, or sends it to the central that is using the store.
async fn ask(dir: &Path, request: Request) -> Result<Reply, CliError> {
    match open(dir).await {
        Ok(service) => {
            // A central that only answers files has no job that would do this.
            service.keep_local_copy().and_then(|()| service.request(&caller(), request)).map_err(|e| failed(&e))
        }
        Err(CentralError::Store(StoreError::Locked(_))) if !nobody_serves(dir) => {
            serve::request(dir, &request).await.map_err(serve_failed)
        }
        Err(error) => Err(failed(&error)),
    }
}

/// The details of these customers, in the same order.
async fn details(dir: &Path, ids: impl Iterator<Item = Option<u64>>) -> Result<Vec<CustomerDetails>, CliError> {
    let request = Request::CustomerDetails { ids: ids.map(Option::unwrap_or_default).collect() };
    let Reply::Details(all) = ask(dir, request).await? else {
        return Err(unexpected());
    };
    Ok(all)
}

/// Opens the store, and waits while another command uses it, or a central that is starting or stopping.
async fn open(dir: &Path) -> Result<Service, CentralError> {
    let deadline = Instant::now() + STORE_PATIENCE;
    loop {
        match Service::open(dir, wall_clock()) {
            Err(CentralError::Store(StoreError::Locked(_))) if Instant::now() < deadline && nobody_serves(dir) => {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            opened => {
                let service = opened?;
                service.upgraded().inspect(|note| telemetry::write_stderr(&format!("{note}\n")));
                return Ok(service);
            }
        }
    }
}

fn nobody_serves(dir: &Path) -> bool {
    UnixStream::connect(serve::socket_path(dir))
        .is_err_and(|error| matches!(error.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused))
}

/// The user who runs this command.
fn caller() -> Caller {
    Caller::operator(machine::own_actor())
}

fn failed(error: &CentralError) -> CliError {
    CliError::failed(error.to_string())
}

fn serve_failed(error: ServeError) -> CliError {
    CliError::failed(error.to_string())
}

fn unexpected() -> CliError {
    CliError::failed("unexpected response from the running central").hint("use the same version for both")
}
