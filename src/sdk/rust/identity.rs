//! Finds the default label. Also finds the login name and the name of the machine, unless they are turned off.

use crate::system;
use agent::message::MAX_TEXT;
use agent::{AgentError, Setup};

/// Lists the names that are not sent by default: `user`, `host`, or both.
pub const PRIVATE_VARIABLE: &str = "LICRAFT_PRIVATE";
/// The label of a product that sets none.
pub const LABEL_VARIABLE: &str = "LICRAFT_LABEL";

/// The default names that the operator has turned off.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct Privacy {
    pub hides_user: bool,
    pub hides_host: bool,
}

impl Privacy {
    /// A misspelt value is an error, because it would disclose a name.
    pub fn from_environment() -> Result<Self, AgentError> {
        let mut privacy = Self::default();
        for word in std::env::var_os(PRIVATE_VARIABLE).unwrap_or_default().to_string_lossy().split(',') {
            match word.trim().to_ascii_lowercase().as_str() {
                "user" => privacy.hides_user = true,
                "host" => privacy.hides_host = true,
                "" => {}
                _ => {
                    let why = format!("{word:?} is unknown; set it to user, host or user,host");
                    return Err(AgentError::invalid(PRIVATE_VARIABLE, why));
                }
            }
        }
        Ok(privacy)
    }
}

/// Empty if the variable is not set.
fn default_label() -> Result<String, AgentError> {
    let value = std::env::var_os(LABEL_VARIABLE).unwrap_or_default();
    match value.to_str().map(str::trim) {
        Some(label) if label.len() <= MAX_TEXT && !label.contains(char::is_control) => Ok(label.into()),
        _ => {
            let why = format!("a label is one line of text with at most {MAX_TEXT} bytes; correct it, or unset it");
            Err(AgentError::invalid(LABEL_VARIABLE, why))
        }
    }
}

/// Describes the machine by its ID and its name. Clones of a disk image have the same ID, but different names.
fn add_machine(setup: &mut Setup, hides_host: bool) {
    let id = system::machine_id();
    let with_name = |name: &str| format!("{}\n{name}", id.as_deref().unwrap_or_default());
    #[cfg(target_os = "linux")]
    if crate::assigned_name::substitute().is_some() {
        let taken_over = crate::default_folder::default_folder(setup).ok();
        let former_name = taken_over.and_then(|folder| crate::assigned_name::former_name(&folder));
        let mut names = Vec::from_iter(system::host_name().into_iter().chain(former_name));
        names.dedup_by(|one, other| one.eq_ignore_ascii_case(other));
        setup.local.former_machines = names.iter().map(|name| with_name(name)).collect();
        setup.local.machine = Some(with_name(""));
        return;
    }
    setup.local.machine = match id {
        // A Mac's ID belongs to its hardware, and its name changes with the network.
        Some(_) if cfg!(target_os = "macos") => Some(with_name("")),
        // Without a secret ID, the name could be guessed from the hash.
        None if hides_host || cfg!(target_os = "macos") => None,
        _ => system::host_name().map(|name| with_name(&name)),
    };
}

pub(super) fn add_default_names(setup: &mut Setup) -> Result<(), AgentError> {
    let privacy = Privacy::from_environment()?;
    let name = |is_sent: Option<bool>, is_hidden: bool, find: fn() -> Option<String>| match is_sent {
        _ if is_hidden => Some(String::new()),
        Some(false) => Some(String::new()),
        Some(true) => find(),
        None => None,
    };
    let sends_login_name = setup.send_login_name.or(setup.ephemeral.then_some(true));
    setup.local.login = name(sends_login_name, privacy.hides_user, system::login_name);
    setup.local.host = name(setup.send_host_name, privacy.hides_host, system::host_name);
    add_machine(setup, privacy.hides_host || setup.send_host_name == Some(false));
    let has_label = setup.settings.label.as_ref().is_some_and(|label| !label.is_empty());
    let keeps_label = setup.local.keeps_label && !setup.ephemeral;
    if !has_label && !keeps_label {
        setup.local.label = Some(default_label()?);
    }
    Ok(())
}
