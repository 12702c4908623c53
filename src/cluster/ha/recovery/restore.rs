//! Backups on this node: creates the content of a backup, and prepares its restore.

use crate::commands::internal;
use crate::identity::set_aside;
use crate::identity::{NodeIdentity, fresh};
use crate::joining::founder;
use crate::member::LocalMember;
use crate::observation::facts::whole_ms;
use anyhow::Context;
use backup::{Backup, Lag, Manifest};
use config::Config;
use license::{MAX_RESTORE_MARK, Member, Millis, State};
use net::{AdminError, Kind};
use pki::random;
use pki::seal::Sealer;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

/// The newest applied state and the keys that it needs.
pub fn make_backup(local: &LocalMember) -> Result<Backup, AdminError> {
    let identity = &local.identity;
    let (Some(ca), Some(sealer)) = (identity.authority(), identity.sealer.clone()) else {
        return Err(
            AdminError::new(Kind::State, "a witness has no data to back up").hint("run this command on a data node")
        );
    };
    // Copy the keys now, because this state still needs keys that may be deleted in the meantime.
    let sealer = Sealer::from_bytes(&sealer.to_bytes()).map_err(internal)?;
    // Read this before the state. Otherwise entries that are in the state could be reported as missing.
    let lag = lag(local);
    let (state, applied) = local.store.state_at();
    let applied = applied.ok_or_else(|| AdminError::new(Kind::State, "this node has not received any data yet"))?;
    if state.sealing().is_some_and(|sealing| !sealer.put_in_force(sealing.key)) {
        return Err(AdminError::new(Kind::State, "the keys are being replaced").hint("repeat the command"));
    }
    let lag = lag.map(|(newest, silence_ms)| Lag { entries: newest.saturating_sub(applied.index), silence_ms });
    let manifest = Manifest::of(&state, applied, identity.file.name.clone(), (local.clock)(), lag);
    Ok(Backup { manifest, sealer, ca, state: (*state).clone() })
}

/// What to do so that the products in the backup `original` find this node. `None` if all of them do.
#[must_use]
pub fn warn_of_new_address(config: &Config, original: &State) -> Option<String> {
    let hosts = original.product_hosts();
    let usual = hosts.first()?;
    let own = config.public_address();
    if original.instance_count() == 0 || *usual == own || *usual == config.address.to_string() {
        return None;
    }
    let way = match usual.parse::<IpAddr>() {
        Err(_) => format!("point {usual} at this host"),
        Ok(_) if original.settings().vip.contains(usual) => {
            format!("let a standby join, and run `licraft ha deploy --vip {usual}`")
        }
        Ok(_) => format!("give this host the address {usual} and restart licraft"),
    };
    let who = if hosts.contains(&own) { "Products with an SDK before 0.7.0" } else { "Products" };
    Some(format!(
        "{who} will not find this server at {own}, because they look for it at {usual}. To change no product, {way}. \
         Otherwise give each product the connection string from `licraft token list --reveal`."
    ))
}

/// Prepares the data directory of a separate server. Keys and state come from the backup; name, addresses and cluster
/// id are its own.
pub async fn stage_backup(config: &Config, now: Millis, backup: Backup) -> anyhow::Result<()> {
    let identity = fresh::identity(config, now, 1, backup.ca, backup.sealer)?;
    let member = founder::first_member(config, &identity, now)?;
    let mark = random::u128() % u128::from(MAX_RESTORE_MARK) + 1;
    let mut state = backup.state.clone();
    license::former::convert(&mut state);
    let state = state.restored(now, u64::try_from(mark)?, member.clone());
    let staged = stage(&config.data_dir, set_aside::BACKUP, &identity, &member, state, backup.manifest.index).await?;
    Ok(crate::twins::remember_origin(&staged, config, &backup.state)?)
}

/// Prepares a new data directory with this `name` next to the present one. Its log starts after `index`.
pub(crate) async fn stage(
    data_dir: &Path,
    name: &str,
    identity: &NodeIdentity,
    member: &Member,
    state: State,
    index: u64,
) -> anyhow::Result<PathBuf> {
    let staged = set_aside::stage(data_dir, name).with_context(|| format!("making room for the {name}"))?;
    founder::fill(&staged, identity, member, state, index).await?;
    Ok(staged)
}

/// The newest entry that this node knows, and the time since it has heard from the active node.
/// `None` if this node is active.
fn lag(local: &LocalMember) -> Option<(u64, Option<u64>)> {
    if local.replica.serves() {
        return None;
    }
    let leader = local.replica.roles().borrow().leader;
    let status = local.replica.status();
    let peer = status.peers.iter().find(|peer| Some(peer.node_id) == leader);
    let newest = peer.and_then(|peer| peer.last_log).map(|log| log.index).max(status.last_log);
    Some((newest.unwrap_or_default(), peer.and_then(|peer| peer.last_contact).map(whole_ms)))
}
