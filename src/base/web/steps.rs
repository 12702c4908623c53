//! The next steps in hints and alerts. A message names a step by its command; a page shows it as a link.

/// Where a user of the pages does the step.
enum Step {
    Page(&'static str, &'static str),
    /// Only on the machine itself: the node serves no pages then, or the step ends them.
    Terminal,
}

use Step::{Page, Terminal};

/// By the first words of the command. The first matching line counts.
const STEPS: &[(&[&str], Step)] = &[
    (&["account request"], Page("Account Requests", "/accounts/requests")),
    (&["account", "central account"], Page("Accounts", "/accounts")),
    (&["admin-identity"], Page("Admin identities", "/security/identities")),
    (&["alert"], Page("Alerts", "/alerts")),
    (&["api-client"], Page("API Toolkit", "/api-toolkit")),
    (&["cert import-browser"], Page("Certificate for browsers", "/security/browser-certificate")),
    (&["cert"], Page("Security", "/security")),
    (&["clock"], Page("Accept the clock", "/settings/clock")),
    (&["doctor"], Page("Support Center", "/support")),
    (&["event"], Page("Event Log", "/event-log")),
    (&["ha generate-keys", "ha deploy"], Page("Add a standby", "/setup/standby")),
    (&["ha status", "ha history", "ha switchover", "ha drill"], Page("High Availability", "/high-availability")),
    (&["instance"], Page("Product Instances", "/product-instances")),
    (&["license"], Page("Licenses", "/licenses")),
    (&["notice"], Page("Notices", "/notices")),
    (&["report"], Page("SL Using Policy", "/usage-reports")),
    (&["seat"], Page("Seats", "/seats")),
    (&["settings"], Page("Settings", "/settings")),
    (&["sync"], Page("Synchronization", "/synchronization")),
    (&["token", "virtual-account"], Page("Inventory", "/inventory")),
    (&["user totp"], Page("Two-factor authentication", "/two-factor")),
    (&["user"], Page("Users", "/users")),
    (&["init", "node", "ha", "backup", "audit", "agent", "central", "--"], Terminal),
];

fn step(command: &str) -> Option<&'static Step> {
    let words = command.strip_prefix("licraft ")?;
    STEPS.iter().find(|(commands, _)| commands.iter().any(|first| words.starts_with(first))).map(|(_, step)| step)
}

/// The title and the path of the page for a command.
pub fn page_for(command: &str) -> Option<(&'static str, &'static str)> {
    match step(command)? {
        Page(title, href) => Some((title, href)),
        Terminal => None,
    }
}

/// A command is run, and a page is opened.
pub(crate) fn before_link(text: &str) -> String {
    let words = [("run ", "open "), ("Run ", "Open "), (" with ", " in ")];
    words
        .iter()
        .find_map(|(old, new)| Some(format!("{}{new}", text.strip_suffix(old)?)))
        .unwrap_or_else(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    use std::path::{Path, PathBuf};

    #[test]
    fn every_command_in_a_message_of_the_server_is_a_known_step() {
        let src = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let mut paths: Vec<PathBuf> =
            ["base/license", "server/calls", "server/upstream", "server/pages", "central", "cluster/ha", "node"]
                .map(|name| src.join(name))
                .into();
        let mut found = 0;
        while let Some(path) = paths.pop() {
            let Ok(text) = std::fs::read_to_string(&path) else {
                paths.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
                continue;
            };
            let text = text
                .split_whitespace()
                .filter(|word| !["\\", "///", "//!"].contains(word))
                .collect::<Vec<_>>()
                .join(" ");
            for (at, _) in text.match_indices("`licraft ") {
                assert!(super::step(&text[at + 1..]).is_some(), "{}: {:.40}", path.display(), &text[at..]);
                found += 1;
            }
        }
        assert!(found > 60);
    }
}
