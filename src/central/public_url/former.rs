//! The names that central had before a rename. They keep working until the vendor removes them, and responses tell the
//! servers that still use one where central is now.

use super::{DEFAULT_PORT, PublicHost, public_host};
use crate::refusal::Result;
use crate::settings::{FORMER_HOSTS, load_settings};
use crate::store::{Change, ServerRecord, Snapshot, key};
use documents::Location;
use license::Settings;

/// The table with the host at which each server has last reached central.
const USED_HOSTS: &str = "server-host";
/// A request names no port if it uses this one.
const HTTPS_PORT: u16 = 443;
/// How many servers a message names.
const NAMED: usize = 3;

/// Reads the value of the setting.
pub fn parse_hosts(text: &str) -> std::result::Result<Vec<PublicHost>, &'static str> {
    let hosts = text
        .split(|c: char| c == ',' || c.is_whitespace())
        .filter(|word| !word.is_empty())
        .map(str::parse::<PublicHost>);
    hosts.map(|host| host.map(|host| PublicHost { port: host.port.or(Some(DEFAULT_PORT)), ..host })).collect()
}

pub fn lines_of(hosts: &[PublicHost]) -> String {
    hosts.iter().map(PublicHost::to_string).collect::<Vec<_>>().join("\n")
}

pub(super) fn former_hosts(settings: &Settings) -> Vec<PublicHost> {
    // The value was checked when it was set.
    parse_hosts(FORMER_HOSTS.value(settings)).unwrap_or_default()
}

/// Updates the former hosts for a change of the public host from `old` to `new`.
pub fn keep_former_host(settings: &mut Settings, old: Option<PublicHost>, new: Option<&PublicHost>) {
    let mut former = former_hosts(settings);
    // `serve --host` is not checked as strictly as the setting.
    let old = old.and_then(|old| old.to_string().parse().ok());
    if let Some(old) = old
        && !former.contains(&old)
    {
        former.push(old);
    }
    former.retain(|host| Some(host) != new);
    FORMER_HOSTS.put(settings, lines_of(&former));
}

/// What a response says about central's URL. `None` unless central has a former one.
pub fn location(snapshot: &Snapshot) -> Result<Option<Location>> {
    let settings = load_settings(snapshot)?;
    let former = former_hosts(&settings);
    if former.is_empty() {
        return Ok(None);
    }
    let former_urls = former.iter().map(PublicHost::url).collect();
    Ok(public_host(snapshot, &settings)?.map(|public| Location { url: public.url(), former_urls }))
}

/// Records the host in the HTTP request of a server. Released servers report their URL in no other way.
pub fn note_host(snapshot: &Snapshot, server: &str, authority: &str, change: &mut Change) -> Result<()> {
    let Ok(used) = authority.parse::<PublicHost>() else { return Ok(()) };
    let used = PublicHost { port: used.port.or(Some(HTTPS_PORT)), ..used };
    let key = key(&[USED_HOSTS, server]);
    if snapshot.get(&key)?.as_ref() != Some(&used) {
        change.batch.put(&key, &used);
    }
    Ok(())
}

/// Counts and names the servers that may depend on one of `hosts`. `None` if there are none.
fn dependent_servers(snapshot: &Snapshot, hosts: &[PublicHost]) -> Result<Option<String>> {
    if hosts.is_empty() {
        return Ok(None);
    }
    let mut uids = Vec::new();
    for server in snapshot.scan::<ServerRecord>(&["server"])? {
        let depends = match snapshot.get(&key(&[USED_HOSTS, &server.uid]))? {
            Some(used) => hosts.contains(&used),
            // It has not called since central records this, or it only exchanges files.
            None => server.file_days.is_empty(),
        };
        if depends && !server.revoked && !server.silent(snapshot.now) {
            uids.push(server.uid);
        }
    }
    if uids.is_empty() {
        return Ok(None);
    }
    let more = if uids.len() > NAMED { " and more" } else { "" };
    let count = web::view::counted(uids.len(), "server", "servers");
    Ok(Some(format!("{count} ({}{more})", uids[..uids.len().min(NAMED)].join(", "))))
}

fn in_words(hosts: &[PublicHost]) -> String {
    lines_of(hosts).replace('\n', ", ")
}

/// Tells the vendor that a former name is still needed.
pub fn former_hosts_warning(snapshot: &Snapshot) -> Result<Option<String>> {
    let former = former_hosts(&load_settings(snapshot)?);
    Ok(dependent_servers(snapshot, &former)?.map(|servers| {
        format!(
            "Keep {} pointing at central, because it is still the address of {servers}. A server learns the new name \
             with its next synchronization, unless it runs release 0.6.0 or older.",
            in_words(&former)
        )
    }))
}

/// A sentence about the servers that a change of the settings cuts off, after a space. Empty if there are none.
pub fn note_removed_hosts(snapshot: &Snapshot, before: &Settings, after: &Settings) -> Result<String> {
    let mut kept = former_hosts(after);
    kept.extend(public_host(snapshot, after)?);
    let mut removed = former_hosts(before);
    removed.retain(|host| !kept.contains(host));
    let note = |servers| {
        let hosts = in_words(&removed);
        format!(" Warning: {servers} can no longer synchronize at {hosts}. To undo this, add it to former-hosts again.")
    };
    Ok(dependent_servers(snapshot, &removed)?.map(note).unwrap_or_default())
}
