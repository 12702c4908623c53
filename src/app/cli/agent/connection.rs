//! The options that all agent commands share, and the agent that they open.

use super::{CliError, FOLDER, directory, files, secret};
use agent::message::UdiMember;
use agent::{ConnectionString, token_mark};
use client::environment::vendor_mark;
use client::identity::Privacy;
use client::root_change::RootChange;
use client::{Agent, AgentError, Client, DeviceMember, Product, RootPin, RunSetup, SHA256, Settings, Setup};
use std::path::{Path, PathBuf};
use url::Url;

/// The state directory, and the options that replace stored values.
#[derive(clap::Args, Debug)]
pub(super) struct Connection {
    /// Directory for the product's licensing data. If you cannot create the default directory,
    /// ~/.local/state/licraft-agent is used instead.
    #[arg(long, value_name = "DIR", default_value = FOLDER)]
    pub dir: PathBuf,
    /// Connection string from `licraft connect` or `licraft token create`; `-` reads it from standard input. Default
    /// without --url: the environment variable LICRAFT_CONNECTION, or the vendor's LICRAFT_CONNECTION_NAME.
    #[arg(long = "connection", value_name = "STRING")]
    pub connection_string: Option<String>,
    /// The connection string that the command has chosen. Without one, the agent searches the environment itself.
    #[arg(skip)]
    pub chosen: Option<ConnectionString>,
    /// URL of the license server; may be repeated. Saved for later calls.
    #[arg(long, value_name = "URL", help_heading = "Advanced")]
    pub url: Vec<Url>,
    /// CA that signed the TLS certificate of the server: a PEM file, or `sha256:` and its fingerprint. Saved for later
    /// calls.
    #[arg(long, value_name = "FILE|sha256:HEX", help_heading = "Advanced")]
    pub ca: Option<String>,
    #[command(flatten)]
    pub root: RootArgs,
    /// Accept a license only until the vendor's proof expires. This option is not saved: pass it on every call,
    /// together with the vendor root.
    #[arg(long, requires = "RootArgs", help_heading = "Advanced")]
    pub require_proof: bool,
    #[arg(skip)]
    pub enforces: bool,
    /// `agent run` sends the names that are not hidden.
    #[arg(skip)]
    pub privacy: Option<Privacy>,
    /// What `agent run` knows about its command.
    #[arg(skip)]
    pub run: RunSetup,
    /// The product has the name of this machine because it was given no other.
    #[arg(skip)]
    pub host_is_default: bool,
    /// The same for its serial number.
    #[arg(skip)]
    pub sn_is_default: bool,
    /// Version of the product's software, after an update. Saved for later calls.
    #[arg(long, value_name = "VERSION", help_heading = "Advanced")]
    pub software_version: Option<String>,
    /// Day on which this version was released, for licenses with a maintenance date. Saved for later calls.
    #[arg(long, value_name = "YYYY-MM-DD", help_heading = "Advanced")]
    pub release_date: Option<String>,
    /// HTTP proxy, e.g. http://proxy.example:3128. Saved for later calls. Default: the environment variable
    /// LICRAFT_PROXY, except for the hosts, domains and subnets in LICRAFT_NO_PROXY.
    #[arg(long, value_name = "URL", value_parser = proxy_url, help_heading = "Advanced")]
    pub proxy: Option<Url>,
    /// Send neither the host name nor the login name. Saved for later calls; `--private=false` reverts it.
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true", value_name = "BOOL", help_heading = "Advanced")]
    pub private: Option<bool>,
    /// For a clustered product: the device that runs this command, if another device registered. Saved for later calls.
    #[arg(long, value_name = "PID:SN", help_heading = "Advanced")]
    pub as_device: Option<DeviceMember>,
    /// User of the product: a name or a pseudonym. Saved for later calls. Default for `agent run`: the login name.
    #[arg(long, value_name = "NAME")]
    pub user: Option<String>,
    /// Group of products for which an administrator can reserve seats. Saved for later calls. Default: the environment
    /// variable LICRAFT_LABEL.
    #[arg(long)]
    pub label: Option<String>,
    /// The command requests new licenses. Other commands go on with the label of the directory.
    #[arg(skip)]
    pub reads_label_variable: bool,
    /// Write the request to this new file, for an offline product.
    #[arg(long, value_name = "FILE")]
    pub to_file: Option<PathBuf>,
    /// How long to retry, in seconds.
    #[arg(long, default_value_t = 30, value_name = "SECONDS", help_heading = "Advanced")]
    pub timeout: u64,
}

/// The root at which the chain of each answer must end. Without one of these, the root of the first answer is
/// pinned (trust on first use).
#[derive(clap::Args, Debug)]
pub(super) struct RootArgs {
    /// PEM file of the vendor root, to verify responses. A license then needs this vendor's proof.
    #[arg(long, value_name = "FILE", conflicts_with = "root_fingerprint", help_heading = "Advanced")]
    pub root: Option<PathBuf>,
    /// SHA-256 fingerprint of the vendor root, to verify responses. A license then needs this vendor's proof.
    #[arg(long, value_name = "HEX", help_heading = "Advanced")]
    pub root_fingerprint: Option<String>,
}

pub(super) fn open(connection: &Connection, product: Option<Product>) -> Result<Agent, CliError> {
    open_setup(connection, setup(connection, product)?)
}

/// Opens the agent, unless `setup` has another vendor root than its registration.
pub(super) fn open_setup(connection: &Connection, setup: Setup) -> Result<Agent, CliError> {
    if root_change(connection, &setup)?.is_some_and(|change| change.ends_registration) {
        return Err(registered_with_another_root());
    }
    open_with(connection, setup)
}

pub(super) fn root_change(connection: &Connection, setup: &Setup) -> Result<Option<RootChange>, AgentError> {
    let Some(root) = &setup.settings.root else { return Ok(None) };
    RootChange::find(&directory::resolve(&connection.dir), root)
}

pub(super) fn registered_with_another_root() -> CliError {
    CliError::from(AgentError::Mismatch("the product is registered with another vendor root".into()))
        .hint("give each vendor's product its own --dir; to replace this product, run `licraft agent register --force`")
}

pub(super) fn no_state(dir: &Path) -> CliError {
    CliError::failed(format!("{} contains no licensing data", dir.display()))
        .hint("register first: `licraft agent register --dir …`")
}

pub(super) fn open_with(connection: &Connection, setup: Setup) -> Result<Agent, CliError> {
    let dir = directory::resolve(&connection.dir);
    let exists = if connection.run.licenses.is_empty() { Client::exists(&dir) } else { client::has_state(&dir) };
    if setup.product.is_none() && !exists {
        return Err(no_state(&dir));
    }
    // Opening would store the string's server, and the licenses would still be those of the product's own vendor.
    if let Some(offered) = setup.connection.as_ref().and_then(|string| token_mark(&string.token))
        && vendor_mark(setup.settings.root.as_ref(), Some(&dir))?.is_some_and(|own| own != offered)
    {
        let why = format!("the connection string and the product in {} belong to different vendors", dir.display());
        return Err(CliError::from(AgentError::Mismatch(why)).hint("give each vendor's product its own --dir"));
    }
    let mut agent = Agent::open_with(&dir, setup)?;
    if let Some(file) = &connection.to_file {
        agent.by_file(file.clone())?;
    }
    Ok(agent)
}

pub(super) fn setup(connection: &Connection, product: Option<Product>) -> Result<Setup, CliError> {
    let settings = Settings {
        urls: connection.url.iter().map(Url::to_string).collect(),
        tls_ca_pem: connection.ca.as_deref().map(authority).transpose()?,
        root: Some(root_pin(&connection.root)?.unwrap_or(RootPin::Any)),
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
    setup.local.is_checkout = connection.privacy.is_some();
    setup.local.run = connection.run.clone();
    setup.local.keeps_label = !connection.reads_label_variable;
    setup.local.host_is_default = connection.host_is_default;
    setup.local.sn_is_default = connection.sn_is_default;
    setup.software_version.clone_from(&connection.software_version);
    setup.release_date.clone_from(&connection.release_date);
    Ok(setup)
}

pub(super) fn root_pin(args: &RootArgs) -> Result<Option<RootPin>, CliError> {
    if let Some(text) = &args.root_fingerprint {
        return Ok(Some(RootPin::from_fingerprint(text)?));
    }
    let Some(file) = &args.root else { return Ok(None) };
    Ok(Some(RootPin::Certificate(files::read(file, input::pem::MAX_FILE, pki::bundle::root)?)))
}

/// As in curl, the backslash of `CORP\ann` belongs to the login. [`Url`] would take it for a slash.
fn proxy_url(text: &str) -> Result<Url, url::ParseError> {
    text.replace('\\', "%5C").parse()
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

pub(super) fn read_pem(file: impl AsRef<Path>) -> Result<String, CliError> {
    Ok(pki::ca::certificates_pem(files::certificates(file.as_ref())?.iter().map(Vec::as_slice)))
}
