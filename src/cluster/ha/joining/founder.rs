//! The first node of a new cluster.

use crate::commands::{commit, internal};
use crate::identity::NodeIdentity;
use crate::identity::set_aside::{self, set_some_aside};
use crate::member::LocalMember;
use crate::observation::facts::node_info;
use anyhow::Context;
use config::Config;
use license::{Command, Member, Millis, Role, Settings, State, User};
use net::AdminError;
use operations::Initialize;
use pki::{passwords, random};
use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use store::{LeaderId, LogId, Store, StoreOptions};

/// This file in the data directory exists from the start of `init` until it has succeeded.
const UNFINISHED: &str = "init-unfinished";

pub fn begin(data_dir: &Path) -> io::Result<()> {
    std::fs::create_dir_all(data_dir)?;
    File::create(data_dir.join(UNFINISHED))?;
    File::open(data_dir)?.sync_all()
}

pub fn finish(data_dir: &Path) -> io::Result<()> {
    std::fs::remove_file(data_dir.join(UNFINISHED))?;
    File::open(data_dir)?.sync_all()
}

/// Sets aside what an unfinished `init` has left, so that it can be repeated. Nothing may run.
///
/// # Errors
/// When something cannot be moved. The next call moves the rest.
pub fn undo(data_dir: &Path, now: Millis) -> io::Result<()> {
    if !data_dir.join(UNFINISHED).exists() {
        return Ok(());
    }
    tracing::warn!("`licraft init` did not finish; run it again");
    set_some_aside(data_dir, now, "init did not finish", set_aside::Kind::Other, |path| !path.ends_with(UNFINISHED))?;
    finish(data_dir)
}

/// The record of this node as the first member of a cluster.
pub(crate) fn first_member(config: &Config, identity: &NodeIdentity, now: Millis) -> anyhow::Result<Member> {
    Ok(Member {
        node_id: identity.file.node_id,
        name: config.name.clone(),
        public_address: config.public_address(),
        cluster_address: config.cluster_address(),
        witness: false,
        key_hash: identity.key_hash()?,
        joined: now,
        retired: None,
    })
}

/// Forms a cluster of one node, and commits the first commands. Returns the id of the server.
pub async fn found(local: &LocalMember, request: Initialize) -> Result<String, AdminError> {
    let sealer = local.identity.sealer.as_ref().ok_or_else(|| internal("a data node has no sealing key"))?;
    let password_hash = passwords::seal(sealer, &request.password_hash);
    let administrator = User::new(request.administrator, Role::SystemAdministrator, password_hash, request.must_change);
    local.replica.membership().initialize(local.replica.options().info.clone()).await.map_err(internal)?;
    local.until_active().await?;
    let (server_uid, commands) =
        first_commands(&local.config, &local.identity, administrator, (local.clock)()).map_err(internal)?;
    for command in commands {
        commit(&*local.ledger(), "init", command).await?;
    }
    Ok(server_uid)
}

/// The id of a new server, and the commands with which its state begins.
pub fn first_commands(
    config: &Config,
    identity: &NodeIdentity,
    administrator: User,
    now: Millis,
) -> anyhow::Result<(String, Vec<Command>)> {
    let server_uid = hex::encode(random::bytes::<16>());
    let settings = Settings { host_common_name: config.public_address(), ..Settings::of_new_server() };
    let commands = vec![
        Command::Initialize { server_uid: server_uid.clone(), administrator, data_version: license::DATA_VERSION },
        Command::PutMember { member: first_member(config, identity, now)? },
        Command::SetSettings { settings },
    ];
    Ok((server_uid, commands))
}

/// For the demo: creates the data directory of a cluster of one node, whose `state` began with [`first_commands`].
///
/// # Errors
/// When the directory exists, or cannot be written.
pub async fn found_on(config: &Config, identity: &NodeIdentity, state: State) -> anyhow::Result<()> {
    let (dir, member) = (&config.data_dir, first_member(config, identity, state.now())?);
    DirBuilder::new().mode(0o700).create(dir).with_context(|| format!("making {}", dir.display()))?;
    fill(dir, identity, &member, state, 1).await
}

/// Writes the store and the identity of a cluster of one node into the empty folder `dir`.
pub(crate) async fn fill(
    dir: &Path,
    identity: &NodeIdentity,
    member: &Member,
    state: State,
    index: u64,
) -> anyhow::Result<()> {
    // Batches contain the term, and batches with a term up to this one are refused.
    let leader_id = LeaderId { term: state.meta().last_batch.0.max(1), node_id: member.node_id };
    let (first, info) = (LogId { leader_id, index }, node_info(member));
    let store = dir.join(set_aside::STORE);
    Store::begin_with(&store, StoreOptions::default(), state, first, info).await.context("making the store")?;
    Ok(identity.create(dir)?)
}
