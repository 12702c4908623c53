//! Records which virtual addresses a node may have left on this host. If its process and its supervisor have both died,
//! the service manager can then remove them.

use super::address::driver;
use anyhow::{Context, Result, ensure};
use config::Config;
use std::net::IpAddr;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};

fn file(data_dir: &Path) -> PathBuf {
    data_dir.join("addresses.json")
}

/// Records the addresses that may be on this host from now on. This file need not survive a power cut,
/// because the addresses do not.
///
/// # Errors
/// When the file cannot be written.
pub(super) fn note(data_dir: &Path, addresses: &[IpAddr]) -> Result<()> {
    let (file, new) = (file(data_dir), data_dir.join("addresses.json.new"));
    std::fs::write(&new, serde_json::to_vec(addresses)?).with_context(|| format!("writing {}", new.display()))?;
    std::fs::rename(&new, &file).with_context(|| format!("writing {}", file.display()))
}

/// Removes the addresses that the node of this configuration has left. Returns the recorded addresses.
///
/// # Errors
/// When the node still runs, or an address may still be on this host.
pub fn clear(config: &Config) -> Result<Vec<IpAddr>> {
    let socket = &config.admin.socket;
    ensure!(UnixStream::connect(socket).is_err(), "the node is running: it answers on {}", socket.display());
    let file = file(&config.data_dir);
    let addresses: Vec<IpAddr> = match std::fs::read(&file) {
        Ok(noted) => serde_json::from_slice(&noted).with_context(|| format!("reading {}", file.display()))?,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(error).with_context(|| format!("reading {}", file.display())),
    };
    if !addresses.is_empty() {
        driver(config)?.lower(&addresses).context("removing the virtual IP")?;
    }
    Ok(addresses)
}
