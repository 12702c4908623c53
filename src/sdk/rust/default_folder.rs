//! The state directory of a product that names none.

use crate::environment::vendor_mark;
use crate::{Client, system};
use agent::{AgentError, Setup, root_mark};
use std::path::{Path, PathBuf};

/// A name is cut to this many characters, so that two fit into one file name.
const MAX_NAME: usize = 64;

/// A directory for this product, user and host. A home directory can be shared by many hosts, and they cannot share seats.
pub(super) fn default_folder(setup: &Setup) -> Result<PathBuf, AgentError> {
    let missing = |why: &str| AgentError::invalid("the default state directory", why);
    let product = setup.product.as_ref().ok_or_else(|| missing("it needs the product ID"))?;
    let home = system::state_home().ok_or_else(|| missing("this user has no home directory; name a directory"))?;
    let folder = |suffix: &str| for_this_host(&home.join("licraft"), &(file_name(&product.pid) + suffix));
    let Some(mark) = setup.settings.root.as_ref().and_then(root_mark) else { return Ok(folder("")) };
    // Another vendor may have chosen the same product ID.
    let marked = folder(&format!("-{mark}"));
    let is_taken = vendor_mark(None, Some(&folder("")))?.is_some_and(|other| other != mark);
    Ok(if is_taken || Client::exists(&marked) { marked } else { folder("") })
}

fn for_this_host(parent: &Path, product: &str) -> PathBuf {
    // A Mac changes its name with the network, and would lose its borrowed seats on the way.
    let host = if cfg!(target_os = "macos") { None } else { system::host_name() };
    let host = host.map(|host| format!("@{}", file_name(&host.to_ascii_lowercase()))).unwrap_or_default();
    let named = parent.join(format!("{product}{host}"));
    #[cfg(target_os = "linux")]
    if let Some(machine) = crate::assigned_name::substitute() {
        return crate::assigned_name::take_over(parent.join(format!("{product}@{machine}")), &named);
    }
    named
}

/// A name that every file system takes. If that changes it, a hash keeps different names apart.
fn file_name(name: &str) -> String {
    let safe = |letter: char| if letter.is_ascii_alphanumeric() || "-._".contains(letter) { letter } else { '_' };
    let safe: String = name.chars().map(safe).take(MAX_NAME).collect();
    if safe == name && !name.starts_with('.') {
        return safe;
    }
    let [a, b, c, d, ..] = crypto::sha256(name.as_bytes());
    format!("{safe}-{:08x}", u32::from_be_bytes([a, b, c, d]))
}
