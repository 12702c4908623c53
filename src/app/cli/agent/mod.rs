//! `licraft agent`: the client of a product, for products without their own agent and for tests of a server.

mod directory;
mod job;
mod load;
mod pools;
mod program;
mod register;
mod server;
mod status;

use super::error::CliError;
use super::files;
use super::output::{Format, put};
use super::terminal::secret;
use crate::cli::console::{errln, is_closed};
use agent::ConnectionString;
use agent::message::{LicenseCount, UdiMember};
use anyhow::Context;
use client::identity::Privacy;
use client::root_change::RootChange;
use client::{Agent, AgentError, Client, DeviceMember, Product, RootPin, SHA256, Settings, Setup, Status};
use register::register;
use serde_json::json;
use status::{all_granted, print_status, warn_of_denials};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use url::Url;

const FOLDER: &str = "/var/lib/licraft-agent";
/// How long a product that stops tries to give its seats back. This is enough for a failover.
const RETURN_PATIENCE: Duration = Duration::from_secs(3);

/// Act as a product: register, request licenses, and renew them.
#[derive(clap::Args, Debug)]
#[command(
    after_help = "Examples:\n  LICRAFT_CONNECTION=licraft://TOKEN@10.0.0.12/sha256:HEX licraft agent register\n  \
                        licraft agent request --license PRIME_BASE=1\n  \
                        licraft agent status --dir /var/lib/product"
)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand, Debug)]
enum Command {
    /// Register this product with a token.
    #[command(after_help = "Examples:
  LICRAFT_CONNECTION=licraft://TOKEN@10.0.0.12/sha256:HEX licraft agent register
  licraft agent register --token TOKEN --root vendor-root.pem --to-file request.json")]
    Register(Box<RegisterArgs>),
    /// Request licenses. Licenses that are not in the list are released.
    #[command(after_help = "Examples:
  licraft agent request --license BASE=1 --license SOLVER=2
  licraft agent request --license BASE=1 --borrow 30")]
    Request(RequestArgs),
    /// Show the last known status without contacting the server.
    #[command(after_help = "Examples:\n  licraft agent status --dir /var/lib/product")]
    Status(Connection),
    /// Show the free seats, their holders and the queue of this virtual account.
    Seats(Box<pools::Args>),
    /// Renew the authorization, or the ID certificate.
    #[command(after_help = "Examples:
  licraft agent renew
  licraft agent renew --id --new-key")]
    Renew(RenewArgs),
    /// Release some or all licenses.
    #[command(after_help = "Examples:
  licraft agent release
  licraft agent release SOLVER")]
    Release(ReleaseArgs),
    /// Deregister this product and release its licenses.
    #[command(after_help = "Examples:\n  licraft agent deregister --dir /var/lib/product")]
    Deregister(Connection),
    /// Keep renewing the authorization, seats and certificate until interrupted, then release the seats.
    ///
    /// With a COMMAND: hold licenses while it runs, forward signals to it, and return its exit code. The exit code
    /// is 75 if no seat was granted or the seat was lost.
    Run(Box<job::Args>),
    /// Record metered usage locally. This needs no registration and no server.
    #[command(after_help = "Examples:\n  licraft agent measure TRAFFIC=40")]
    Measure(Box<MeasureArgs>),
    /// Send the recorded usage, and delete the records that central has acknowledged.
    #[command(after_help = "Examples:
  licraft agent report
  licraft agent report --to-file usage.json")]
    Report {
        #[command(flatten)]
        connection: Connection,
        /// Registration token for the first report, if the product is not registered; `-` reads it from standard input.
        #[arg(long, env = "LICRAFT_TOKEN", hide_env_values = true)]
        token: Option<String>,
    },
    /// Import the response to a request that was written with --to-file.
    #[command(after_help = "Examples:\n  licraft agent import response.json")]
    Import {
        #[command(flatten)]
        connection: Connection,
        /// The response file.
        #[arg(conflicts_with = "to_file")]
        file: PathBuf,
    },
    /// Simulate many products to load-test a server.
    #[command(after_help = "Examples:
  licraft agent simulate --url https://10.0.0.12/SmartTransport --ca ca.pem --token TOKEN --license BASE=1")]
    Simulate(load::Args),
    /// Check an agent in any language against the rules of the protocol.
    Conformance(super::conformance::Args),
}

/// The folder of the state, and the options that replace stored values.
#[derive(clap::Args, Debug)]
struct Connection {
    /// Directory for the product's licensing data. If you cannot create the default directory,
    /// ~/.local/state/licraft-agent is used instead.
    #[arg(long, value_name = "DIR", default_value = FOLDER)]
    dir: PathBuf,
    /// Connection string of `licraft token create`, instead of --url, --ca and --token; `-` reads it from standard input.
    /// Default without --url: the environment variable LICRAFT_CONNECTION, or the vendor's LICRAFT_CONNECTION_NAME.
    #[arg(long = "connection", value_name = "STRING")]
    connection_string: Option<String>,
    /// The connection string that the command has chosen. Without one, the agent searches the environment itself.
    #[arg(skip)]
    chosen: Option<ConnectionString>,
    /// URL of the license server; may be repeated. Saved for later calls.
    #[arg(long, value_name = "URL")]
    url: Vec<Url>,
    /// CA that signed the TLS certificate of the server: a PEM file, or `sha256:` and its fingerprint. Saved for later
    /// calls.
    #[arg(long, value_name = "FILE|sha256:HEX")]
    ca: Option<String>,
    #[command(flatten)]
    root: RootArgs,
    /// Accept a license only with the vendor's proof. This option is not saved: pass it on every call, together with
    /// the vendor root.
    #[arg(long, requires = "RootArgs")]
    require_proof: bool,
    #[arg(skip)]
    enforces: bool,
    /// `agent run` sends the names that are not hidden.
    #[arg(skip)]
    privacy: Option<Privacy>,
    /// The product has the name of this machine because it was given no other.
    #[arg(skip)]
    host_is_default: bool,
    /// Version of the product's software, after an update. Saved for later calls.
    #[arg(long, value_name = "VERSION")]
    software_version: Option<String>,
    /// Day on which this version was released, for licenses with a maintenance date. Saved for later calls.
    #[arg(long, value_name = "YYYY-MM-DD")]
    release_date: Option<String>,
    /// HTTP proxy, e.g. http://proxy.example:3128. Saved for later calls. Default: the environment variable
    /// LICRAFT_PROXY, except for the hosts, domains and subnets in LICRAFT_NO_PROXY.
    #[arg(long, value_name = "URL")]
    proxy: Option<Url>,
    /// Send neither the host name nor the login name. Saved for later calls; `--private=false` reverts it.
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true", value_name = "BOOL")]
    private: Option<bool>,
    /// For a clustered product: the device that runs this command, if another device registered. Saved for later calls.
    #[arg(long, value_name = "PID:SN")]
    as_device: Option<DeviceMember>,
    /// User of the product: a name or a pseudonym. Saved for later calls. Default for `agent run`: the login name.
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Group of products for which an administrator can reserve seats. Saved for later calls. Default: the environment
    /// variable LICRAFT_LABEL.
    #[arg(long)]
    label: Option<String>,
    /// The command requests new licenses. Other commands go on with the label of the directory.
    #[arg(skip)]
    reads_label_variable: bool,
    /// Write the request to this new file, for an offline product.
    #[arg(long, value_name = "FILE")]
    to_file: Option<PathBuf>,
    /// How long to retry, in seconds.
    #[arg(long, default_value_t = 30, value_name = "SECONDS")]
    timeout: u64,
}

/// The root at which the chain of each answer must end. Without one of these, the root of the first answer is
/// pinned (trust on first use).
#[derive(clap::Args, Debug)]
struct RootArgs {
    /// PEM file of the vendor root, to verify responses.
    #[arg(long, value_name = "FILE", conflicts_with = "root_fingerprint")]
    root: Option<PathBuf>,
    /// SHA-256 fingerprint of the vendor root, to verify responses.
    #[arg(long, value_name = "HEX")]
    root_fingerprint: Option<String>,
}

#[derive(clap::Args, Debug)]
#[command(mut_arg("software_version", |arg| arg.default_value("1.0").help("Version of the product's software")))]
struct RegisterArgs {
    #[command(flatten)]
    connection: Connection,
    /// Registration token; `-` reads it from standard input, so that other users cannot see it.
    #[arg(long, env = "LICRAFT_TOKEN", hide_env_values = true)]
    token: Option<String>,
    #[command(flatten)]
    identity: Identity,
    /// Another device of this product, if the product itself is a cluster; may be repeated.
    #[arg(long = "device", value_name = "PID:SN[=HOST]")]
    devices: Vec<DeviceMember>,
    /// Register again with a new key, as a new instance that replaces the old one.
    #[arg(long)]
    force: bool,
}

#[derive(clap::Args, Debug)]
struct Identity {
    /// Product id of the device.
    #[arg(long, default_value = "licraft-agent")]
    pid: String,
    /// Serial number of the device. Default: made from the ID of this machine, or random if it has none.
    #[arg(long)]
    sn: Option<String>,
    /// Product type that the server shows and groups its reports by.
    #[arg(long, default_value = "Product")]
    product_type: String,
    /// Host name to send. Default: the name of this machine.
    #[arg(long)]
    host_name: Option<String>,
}

impl Identity {
    fn product(self, connection: &mut Connection, devices: Vec<DeviceMember>) -> Product {
        let Self { pid, sn, product_type, host_name } = self;
        connection.host_is_default = host_name.is_none();
        Product {
            pid,
            sn: sn.or_else(this_machine).unwrap_or_default(),
            product_type,
            software_version: connection.software_version.clone().unwrap_or_default(),
            host_name: host_name.or_else(this_host),
            devices,
        }
    }
}

#[derive(clap::Args, Debug)]
#[command(mut_arg("software_version", |arg| arg.default_value("1.0").help("Version of the software, for a new directory")))]
struct MeasureArgs {
    /// Entitlement tag and amount.
    #[arg(value_name = "TAG=AMOUNT", conflicts_with = "to_file")]
    used: LicenseCount,
    /// Length of the usage period, which ends now.
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    during: u64,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten, next_help_heading = "For a new directory")]
    identity: Identity,
}

#[derive(clap::Args, Debug)]
struct RequestArgs {
    /// Borrow the licenses for offline use for this many days. Default: the environment variable LICRAFT_BORROW, and
    /// then, with --to-file, the vendor's maximum.
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u64).range(1..=license::MAX_BORROW_DAYS))]
    borrow: Option<u64>,
    #[command(flatten)]
    connection: Connection,
    /// License and count; may be repeated.
    #[arg(long = "license", value_name = "TAG=COUNT", required = true)]
    licenses: Vec<LicenseCount>,
}

#[derive(clap::Args, Debug)]
struct RenewArgs {
    #[command(flatten)]
    connection: Connection,
    /// Renew the ID certificate instead of the authorization.
    #[arg(long)]
    id: bool,
    /// Use a new key.
    #[arg(long, requires = "id", conflicts_with = "to_file")]
    new_key: bool,
}

#[derive(clap::Args, Debug)]
struct ReleaseArgs {
    #[command(flatten)]
    connection: Connection,
    /// Entitlement tags to release. Default: all.
    tags: Vec<String>,
}

const _: () = assert!(client::borrowing::MAX_DAYS == license::MAX_BORROW_DAYS, "--borrow and its variable must agree");

pub fn run(mut args: Args, format: Format) -> Result<ExitCode, CliError> {
    server::warn_of_malformed_variables();
    if let Command::Run(run) = &mut args.command {
        run.connection.privacy = Some(run.privacy()?);
        run.connection.reads_label_variable = !run.command.is_empty();
    }
    match args.command {
        Command::Run(args) if !args.command.is_empty() && args.connection.to_file.is_none() => job::run(*args),
        command => runtime()?.block_on(dispatch(command, format)),
    }
}

/// Has one thread: an agent waits most of the time, and a load generator should not take a second core from the server.
fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().context("starting the runtime")
}

async fn dispatch(command: Command, format: Format) -> Result<ExitCode, CliError> {
    let claims = matches!(command, Command::Request(_) | Command::Release(_));
    let requests = matches!(command, Command::Request(_));
    let to_file = match &command {
        Command::Register(args) => args.connection.to_file.clone(),
        Command::Request(RequestArgs { connection, .. })
        | Command::Renew(RenewArgs { connection, .. })
        | Command::Release(ReleaseArgs { connection, .. })
        | Command::Status(connection)
        | Command::Deregister(connection)
        | Command::Report { connection, .. } => connection.to_file.clone(),
        Command::Run(args) => args.connection.to_file.clone(),
        _ => None,
    };
    if to_file.is_some() && matches!(command, Command::Run(_) | Command::Status(_)) {
        return Err(CliError::usage("this command writes no request; leave out --to-file"));
    }
    let agent = match command {
        Command::Register(args) => register(*args).await?,
        Command::Request(mut args) => {
            let borrow_days = match args.borrow {
                Some(days) => Some(days),
                None => client::borrowing::days_from_environment()?,
            };
            args.connection.reads_label_variable = true;
            let mut agent = open(&args.connection, None)?;
            match borrow_days {
                Some(days) => agent.borrow(args.licenses, days).await?,
                None => agent.request(args.licenses).await?,
            }
            agent
        }
        Command::Status(connection) => open(&connection, None)?,
        Command::Renew(args) => {
            let mut agent = open(&args.connection, None)?;
            let before = agent.status();
            if args.id {
                agent.renew_id(args.new_key).await?
            } else {
                agent.renew().await?
            }
            if to_file.is_none() {
                warn_of_denials(&before, &agent.status());
            }
            agent
        }
        Command::Release(args) => {
            let mut agent = open(&args.connection, None)?;
            agent.release(&args.tags).await?;
            agent
        }
        Command::Deregister(connection) => {
            let mut agent = open(&connection, None)?;
            agent.deregister().await?;
            agent
        }
        Command::Run(args) => keep_fresh(open(&args.connection, None)?, format).await?,
        Command::Measure(args) => {
            let MeasureArgs { used, during, mut connection, identity } = *args;
            // Central knows a record by its device, so that must not change.
            let new = (!Client::exists(&directory::resolve(&connection.dir)))
                .then(|| identity.product(&mut connection, Vec::new()));
            // The default must not replace a stored version.
            connection.software_version = None;
            let mut agent = open(&connection, new)?;
            agent.measure(&used.tag, used.count, during).await?;
            agent
        }
        Command::Report { connection, token } => report(connection, token).await?,
        Command::Import { connection, file } => {
            let mut agent = open(&connection, None)?;
            agent.import(&files::bytes(&file, documents::MAX_DOCUMENT_BYTES)?).await?;
            agent
        }
        Command::Seats(args) => {
            return tokio::task::spawn_blocking(move || pools::run(*args, format)).await.context("the query")?;
        }
        Command::Simulate(args) => return load::run(args, format).await,
        Command::Conformance(args) => {
            return tokio::task::spawn_blocking(move || args.run(format)).await.context("the run")?;
        }
    };
    if let Some(file) =
        to_file.as_ref().filter(|_| format == Format::Table).map(|file| input::shell::word(file.display()))
    {
        put(&format!(
            "The request is in {file}.\nNext: run `licraft instance answer {file}` on the server, then `licraft agent \
             import RESPONSE` here.\n"
        ));
        return Ok(ExitCode::SUCCESS);
    }
    let status = agent.status();
    print_status(&status, format);
    if claims && agent.client().is_shared() {
        errln!("Other processes use this directory. While they run, the product holds the licenses that they need.");
    }
    if requests && to_file.is_none() {
        all_granted(&status)?;
    }
    Ok(ExitCode::SUCCESS)
}

fn open(connection: &Connection, product: Option<Product>) -> Result<Agent, CliError> {
    let setup = setup(connection, product)?;
    if root_change(connection, &setup)?.is_some_and(|change| change.ends_registration) {
        return Err(registered_with_another_root());
    }
    open_with(connection, setup)
}

fn root_change(connection: &Connection, setup: &Setup) -> Result<Option<RootChange>, AgentError> {
    let Some(root) = &setup.settings.root else { return Ok(None) };
    RootChange::find(&directory::resolve(&connection.dir), root)
}

fn registered_with_another_root() -> CliError {
    CliError::from(AgentError::Mismatch("the product is registered with another vendor root".into()))
        .hint("give each vendor's product its own --dir; to replace this product, run `licraft agent register --force`")
}

fn open_with(connection: &Connection, setup: Setup) -> Result<Agent, CliError> {
    let dir = directory::resolve(&connection.dir);
    if setup.product.is_none() && !Client::exists(&dir) {
        let what = format!("{} contains no licensing data", dir.display());
        return Err(CliError::failed(what).hint("register first: `licraft agent register --dir …`"));
    }
    let mut agent = Agent::open_with(&dir, setup)?;
    if let Some(file) = &connection.to_file {
        agent.by_file(file.clone())?;
    }
    Ok(agent)
}

fn setup(connection: &Connection, product: Option<Product>) -> Result<Setup, CliError> {
    let settings = Settings {
        urls: connection.url.iter().map(Url::to_string).collect(),
        tls_ca_pem: connection.ca.as_deref().map(authority).transpose()?,
        root: root_pin(&connection.root)?,
        proxy: connection.proxy.as_ref().map(Url::to_string),
        timeout_ms: Some(connection.timeout.saturating_mul(1_000)),
        private: connection.private,
        keeps_seats: true,
        user: connection.user.clone(),
        label: connection.label.clone(),
        device: connection.as_device.clone().map(|DeviceMember { pid, sn, .. }| UdiMember { pid, sn }),
    };
    let mut setup = Setup::new(settings, product);
    setup.connection = match &connection.connection_string {
        Some(text) => Some(secret(text.clone())?.parse()?),
        None => connection.chosen.clone(),
    };
    setup.require_proof = connection.require_proof;
    setup.enforce = Some(connection.enforces);
    setup.send_login_name = connection.privacy.map(|privacy| !privacy.hides_user);
    setup.send_host_name = connection.privacy.map(|privacy| !privacy.hides_host);
    setup.local.keeps_label = !connection.reads_label_variable;
    setup.local.host_is_default = connection.host_is_default;
    setup.software_version.clone_from(&connection.software_version);
    setup.release_date.clone_from(&connection.release_date);
    Ok(setup)
}

async fn report(mut connection: Connection, token: Option<String>) -> Result<Agent, CliError> {
    let token = token.map(secret).transpose()?;
    let dir = directory::resolve(&connection.dir);
    // A product that a server has accepted keeps that server.
    if !client::environment::is_registered(&dir)? {
        connection.chosen = connection.choose(token.as_deref(), Some(&dir))?.connection;
    }
    let mut agent = open(&connection, None)?;
    agent.report(token.as_deref()).await?;
    Ok(agent)
}

/// Runs until it is interrupted. Prints the status after every attempt.
async fn keep_fresh(mut agent: Agent, format: Format) -> Result<Agent, CliError> {
    let shutdown = CancellationToken::new();
    let interrupted = shutdown.clone();
    tokio::spawn(async move {
        let mut terminate = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate()).ok();
        let terminated = async {
            match &mut terminate {
                Some(signal) => signal.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = tokio::signal::ctrl_c() => {}
            _ = terminated => {}
        }
        interrupted.cancel();
    });
    let mut last = String::new();
    let report = |status: &Status, error: Option<&AgentError>| {
        let line = match (format, error) {
            (Format::Json, _) => json!({"status": status, "error": error.map(ToString::to_string)}).to_string(),
            (_, Some(error)) => {
                let outage = status.outage.as_ref().map(|line| format!("{line}. ")).unwrap_or_default();
                format!("{}; {outage}{error}", status.authorization)
            }
            (_, None) => {
                status.refused.iter().fold(status.authorization.clone(), |line, one| line + "; " + &one.detail)
            }
        };
        // Programs need each renewal of a seat. People need only news.
        if format == Format::Json || line != last {
            put(&format!("{line}\n"));
        }
        if is_closed() {
            shutdown.cancel();
        }
        last = line;
    };
    agent.run(&shutdown, report).await;
    let mut agent = agent.with_patience(RETURN_PATIENCE);
    agent.return_seats().await.map_err(|error| {
        CliError::failed("the seats could not be released")
            .because(error.to_string())
            .hint("they become free when their lease expires")
    })?;
    Ok(agent)
}

fn root_pin(args: &RootArgs) -> Result<Option<RootPin>, CliError> {
    if let Some(text) = &args.root_fingerprint {
        return Ok(Some(RootPin::from_fingerprint(text)?));
    }
    let Some(file) = &args.root else { return Ok(None) };
    Ok(Some(RootPin::Certificate(files::read(file, input::pem::MAX_FILE, pki::bundle::root)?)))
}

/// Fingerprints, or the name of a file. The result is in the form that every agent reads.
fn authority(given: &str) -> Result<String, CliError> {
    match input::typed::fingerprints(given) {
        Some(all) => Ok(all.iter().map(|one| format!("{SHA256}{}", hex::encode(one))).collect::<Vec<_>>().join(",")),
        // The agent says what is wrong with it.
        None if given.to_ascii_lowercase().starts_with(SHA256) => Ok(given.to_owned()),
        None => read_pem(given),
    }
}

fn read_pem(file: impl AsRef<std::path::Path>) -> Result<String, CliError> {
    Ok(pki::ca::certificates_pem(files::certificates(file.as_ref())?.iter().map(Vec::as_slice)))
}

fn this_host() -> Option<String> {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").ok()?.trim().to_owned();
    Some(name).filter(|n| !n.is_empty())
}

/// A serial number that only this machine has. It is derived from the machine's id, which must
/// stay secret (machine-id(5)).
fn this_machine() -> Option<String> {
    // A container has none, or an empty one.
    let id = std::fs::read_to_string("/etc/machine-id").ok().filter(|id| !id.trim().is_empty())?;
    let hash = pki::sha256(format!("licraft agent {}", id.trim()).as_bytes());
    Some(hex::encode(&hash[..8]))
}

impl From<AgentError> for CliError {
    fn from(error: AgentError) -> Self {
        let hint = match &error {
            AgentError::Unreachable { .. } => {
                "the last authorization stays valid; check the server, then repeat the command"
            }
            AgentError::Untrusted(_) => "check --root or --root-fingerprint",
            AgentError::Mismatch(_) => {
                "check --url, --ca, --root and --proxy or LICRAFT_PROXY; `licraft token create` prints the first two, \
                 and a new connection string"
            }
            AgentError::Incomplete { .. } => "`licraft token create` prints the values for --url and --ca",
            AgentError::NotRegistered => "`licraft agent register`",
            AgentError::Refused { code, .. }
            | AgentError::Unsigned(agent::message::RefusedAnswer { code: std::borrow::Cow::Owned(code), .. })
                if code == "instance-unknown" || code == "wrong-key" || code == "certificate-expired" =>
            {
                "register again with a token: `licraft agent register`"
            }
            _ => "",
        };
        let failure = Self::failed("the license request failed").because(error.to_string()).hint(hint);
        Self { code: error.code().to_owned(), ..failure }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Parser)]
    struct Cli {
        #[command(flatten)]
        args: Args,
    }

    #[test]
    fn licenses_are_tag_and_count() {
        assert_eq!(str::parse::<LicenseCount>("a=b=3").unwrap(), LicenseCount { tag: "a=b".into(), count: 3 });
        str::parse::<LicenseCount>("a").unwrap_err();
        str::parse::<LicenseCount>("a=-1").unwrap_err();
    }

    #[test]
    fn devices_have_an_identity_and_an_optional_host_name() {
        let device = |text| str::parse::<DeviceMember>(text).map(|d| (d.pid, d.sn, d.host_name));
        assert_eq!(device("A:B").unwrap(), ("A".into(), "B".into(), None));
        assert_eq!(device("A:B:C=h").unwrap(), ("A:B".into(), "C".into(), Some("h".into())));
        device("A").unwrap_err();
    }

    #[test]
    fn a_number_of_requests_ends_a_load_without_a_duration() {
        let parse = |more: &[&str]| {
            let common = ["x", "simulate", "--url", "https://h/", "--ca", "f", "--token", "t"];
            let cli = Cli::try_parse_from(common.iter().chain(more)).unwrap();
            let Command::Simulate(args) = cli.args.command else { panic!("simulate") };
            (args.duration, args.requests)
        };
        assert_eq!(parse(&[]), (Some(10.0), None));
        assert_eq!(parse(&["--requests", "5"]), (None, Some(5)));
        assert_eq!(parse(&["--requests", "5", "--duration", "2"]), (Some(2.0), Some(5)));
    }

    #[test]
    fn a_proof_needs_a_root_and_only_a_new_product_has_a_default_version() {
        let parse = |line: &str| Cli::try_parse_from(line.split(' ')).map(|cli| cli.args.command);
        assert!(parse("x status --require-proof").unwrap_err().to_string().contains("--root"));
        let Ok(Command::Status(old)) = parse("x status --require-proof --root-fingerprint ab") else {
            panic!("status")
        };
        let Ok(Command::Register(new)) = parse("x register --token t") else { panic!("register") };
        assert_eq!((old.software_version, new.connection.software_version), (None, Some("1.0".into())));
    }

    #[test]
    fn private_can_be_set_and_reverted() {
        let parse = |more: &[&str]| {
            let cli = Cli::try_parse_from(["x", "status", "--dir", "d"].iter().chain(more)).unwrap();
            let Command::Status(connection) = cli.args.command else { panic!("status") };
            connection.private
        };
        assert_eq!((parse(&[]), parse(&["--private"]), parse(&["--private=false"])), (None, Some(true), Some(false)));
    }
}
