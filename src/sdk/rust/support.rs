//! The support file, in which a product records what it has tried. It never contains a token, a password or a key.

use crate::environment::{Connections, is_connection_variable};
use crate::race::Finish;
use crate::system::{Existing, open_private};
use crate::{now, proxy};
use agent::{ConnectionString, Event, Setup, Status, root_mark, token_mark};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io::{self, Seek, SeekFrom, Write};
use std::path::Path;

/// Names the file.
pub const SUPPORT_VARIABLE: &str = "LICRAFT_SUPPORT_FILE";
/// A variable that somebody has forgotten must not fill the disk. In bytes.
const MAX_SIZE: u64 = 10 << 20;
/// The variables whose values are no secret.
const PLAIN_VARIABLES: [&str; 7] = [
    "LICRAFT_BORROW",
    "LICRAFT_LABEL",
    "LICRAFT_LICENSE",
    "LICRAFT_NO_PROXY",
    "LICRAFT_PRIVATE",
    "NO_PROXY",
    "no_proxy",
];
const PROXY_VARIABLES: [&str; 3] = ["LICRAFT_PROXY", "HTTPS_PROXY", "https_proxy"];

/// The last text of each topic. Renewals and retries would repeat it.
static WRITTEN: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

/// Appends a line if the variable is set, and if the topic has changed.
pub(super) fn note(topic: &str, text: impl FnOnce() -> String) {
    let Some(path) = std::env::var_os(SUPPORT_VARIABLE).filter(|path| !path.is_empty()) else { return };
    let text = text();
    let mut written = WRITTEN.lock();
    if written.get(topic) == Some(&text) {
        return;
    }
    let line = format!("{} [{}] {topic}: {text}\n", agent::date(now().wall), std::process::id());
    written.insert(topic.into(), text);
    if let Err(error) = append(Path::new(&path), &line)
        && written.insert(SUPPORT_VARIABLE.into(), String::new()).is_none()
    {
        crate::tell(&format!("{SUPPORT_VARIABLE}: {} cannot be written ({error}); name another file", path.display()));
    }
}

fn append(path: &Path, line: &str) -> io::Result<()> {
    let mut file = open_private(path, Existing::Keep)?;
    // Several processes can have the variable.
    file.lock()?;
    if file.seek(SeekFrom::End(0))? >= MAX_SIZE {
        return Err(io::Error::other("it has 10 MiB"));
    }
    file.write_all(line.as_bytes())
}

pub(super) fn note_state(status: impl FnOnce() -> Status) {
    note("state", || serde_json::json!(status()).to_string());
}

/// Records the result of each address.
pub(super) fn note_attempt(finish: &Finish) {
    for (url, _, why) in &finish.others {
        note(url, || why.clone());
    }
    note(&finish.url, || match &finish.event {
        Event::Answer { status, .. } => format!("HTTP status {status}"),
        Event::Failed(_, why) => why.clone(),
        _ => "no response".into(),
    });
}

/// Records the settings of the product and of its environment.
pub(super) fn note_settings(setup: &Setup) {
    note("settings", || {
        let settings = &setup.settings;
        let root = settings.root.as_ref().map(|root| root_mark(root).unwrap_or_else(|| "any".into()));
        let values = serde_json::json!({
            "sdk": concat!("Rust core ", env!("CARGO_PKG_VERSION")),
            "system": std::env::consts::OS,
            "machine_code": crate::machine_code().ok(),
            "product": setup.product,
            "release_date": setup.release_date,
            "root": root,
            "connection": setup.connection.as_ref().map(without_token),
            "url": settings.urls,
            "proxy": settings.proxy.as_deref().filter(|proxy| !proxy.is_empty()).map(without_login),
            "user": settings.user,
            "label": settings.label,
            "timeout_ms": settings.timeout_ms,
            "server_wait_ms": setup.server_wait_ms,
            "require_proof": setup.require_proof,
        });
        values.to_string()
    });
    note("variables", || serde_json::json!(variables()).to_string());
}

fn variables() -> BTreeMap<String, String> {
    let connections = Connections::read(None);
    let mut shown = BTreeMap::new();
    for (name, value) in std::env::vars_os() {
        let name = name.to_string_lossy();
        let value = value.to_string_lossy();
        let text = if is_connection_variable(&name) {
            let parsed = connections.valid().find(|(known, _)| *known == name);
            parsed.map_or_else(|| "malformed".into(), |(_, connection)| without_token(connection))
        } else if PROXY_VARIABLES.contains(&&*name) {
            without_login(&value)
        } else if PLAIN_VARIABLES.contains(&&*name) {
            value.into()
        } else {
            continue;
        };
        shown.insert(name.into(), text);
    }
    shown
}

fn without_token(connection: &ConnectionString) -> String {
    let kind = if connection.ephemeral { "a token for jobs" } else { "a token" };
    let vendor = token_mark(&connection.token).map(|mark| format!(" of the vendor {mark}")).unwrap_or_default();
    format!("{} with the CA {} and {kind}{vendor}", connection.urls.join(", "), connection.ca)
}

fn without_login(proxy: &str) -> String {
    let url = if proxy.contains("://") { proxy.trim().into() } else { format!("http://{}", proxy.trim()) };
    match proxy::parse(&url) {
        Some(address) if address.login.is_some() => format!("{} with a login", address.host_and_port),
        Some(address) => address.host_and_port,
        None => "malformed".into(),
    }
}
