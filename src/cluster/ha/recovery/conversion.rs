//! Converts a data directory that is older than the last release's. A server with one data node does so when it starts.
//! In a cluster, each data node has a copy and only one may go on, so an operator chooses it with `ha promote`.

use super::restore;
use crate::commands::internal;
use crate::identity::set_aside::{self, STORE, UPGRADE};
use crate::identity::{ClusterCa, NodeIdentity, STOPPED, fresh};
use crate::joining::founder;
use anyhow::{Context, Result};
use config::Config;
use legacy::folder::{Data, Found};
use license::{BatchAuth, Millis, OLDEST_DATA_VERSION, former};
use machine::rfc3339;
use net::{AdminError, Kind};
use operations::Progress;
use proto::admin::{PromoteRequest, PromotionStakes};
use std::path::Path;
use std::sync::Arc;
use store::{OlderState, Store, StoreOptions};

/// The folder for a copy of the old image, beside the set-aside data.
const SCRATCH: &str = "image.copying";

const PAIR_AGAIN: &str = "run `licraft ha invite` on the converted node, then `licraft ha join ADDRESS --replace` \
                          (with `--witness` for the witness) on each other node";

const JOINED_OLDER: &str = "it has joined a cluster that is too old for this version. Run `licraft ha remove` for this node \
                            there, and then `licraft ha upgrade`, which prints the steps";

/// The content of a data directory that must be converted.
struct Older {
    /// The program that has written it, for messages.
    writer: String,
    found: Found,
    /// See [`ClusterCa::bridges`].
    bridges: Vec<Vec<u8>>,
}

/// Why a node with older data waits, and what to do.
#[derive(Clone, Debug)]
pub struct Waiting {
    writer: String,
    why: String,
    hint: String,
}

impl Waiting {
    pub fn error(&self) -> AdminError {
        let what = format!("this node has the data of {}", self.writer);
        AdminError::new(Kind::State, what).because(&self.why).hint(&self.hint)
    }

    pub fn in_words(&self) -> String {
        format!("This node has the data of {}, and waits: {}. Next: {}.", self.writer, self.why, self.hint)
    }
}

/// Converts older data, unless this needs an operator. Then it returns why the node waits.
pub async fn at_start(config: &Config, now: Millis) -> Result<Option<Waiting>> {
    let Some(Older { writer, found, bridges }) = read_older(&config.data_dir).await? else { return Ok(None) };
    let waiting = match found {
        Found::Data(data) if data.others().is_empty() => {
            let stopped = config.data_dir.join(STOPPED).exists();
            return convert(config, now, *data, bridges, stopped).await.map(|()| None);
        }
        // The cluster is new enough, but this node had to rebuild its data from the log.
        Found::Data(data) if !former::is_older(&data.server.state) => Waiting {
            writer,
            why: "it must rebuild its data from log entries that are older than the previous release".into(),
            hint: "if another data node works, run `licraft ha invite` there and `licraft ha join ADDRESS --replace` \
                   here; otherwise run `licraft ha promote` here"
                .into(),
        },
        Found::Data(data) => Waiting {
            writer,
            why: format!(
                "only one data node of a cluster can be converted. {}",
                match data.was_active() {
                    true => format!("This one was active until {}", rfc3339(data.server.state.now())),
                    false => format!("This one was a standby, with data until {}", rfc3339(data.server.state.now())),
                }
            ),
            hint: format!(
                "stop the older version on all nodes, and run `licraft ha promote` on the one that was active last; {PAIR_AGAIN}"
            ),
        },
        Found::Nothing(why) => Waiting { writer, why: why.into(), hint: format!("convert a data node; {PAIR_AGAIN}") },
    };
    tracing::error!("{}", waiting.in_words());
    Ok(Some(waiting))
}

/// `ha promote` on a node that waits: its data is the one that goes on. It is converted, unless the request only looks.
pub async fn promote(
    config: &Config,
    now: Millis,
    waiting: &Waiting,
    request: &PromoteRequest,
    progress: &Progress,
) -> Result<PromotionStakes, AdminError> {
    let older = read_older(&config.data_dir).await.map_err(internal)?;
    let Some(Older { writer, found: Found::Data(data), bridges }) = older else { return Err(waiting.error()) };
    let newest = rfc3339(data.server.state.now());
    let lacks = format!("licenses granted after {newest} may be unknown here: this node was a standby");
    let next = format!("The data of {writer} is converted. To get a cluster again, {PAIR_AGAIN}.");
    let stakes =
        PromotionStakes { others: data.others(), lacks: if data.was_active() { String::new() } else { lacks }, next };
    if request.only_look {
        return Ok(stakes);
    }
    if !stakes.lacks.is_empty() && !request.accept_data_loss {
        return Err(AdminError::new(Kind::ClusterState, "this node may not have all licenses that were granted")
            .because(stakes.lacks)
            .hint("promote the node that was active last; if it is lost, repeat the command with --accept-data-loss"));
    }
    progress.step("Converting the data, and setting the old data aside...");
    convert(config, now, *data, bridges, false).await.map_err(internal)?;
    Ok(stakes)
}

/// `None` if the node can run with its data as it is.
async fn read_older(data_dir: &Path) -> Result<Option<Older>> {
    if !legacy::folder::is_unversioned(data_dir) {
        return read_versioned(data_dir).await;
    }
    let dir = data_dir.to_owned();
    let read = tokio::task::spawn_blocking(move || {
        let scratch = dir.join(set_aside::FOLDER).join(SCRATCH);
        if scratch.exists() {
            std::fs::remove_dir_all(&scratch)?;
        }
        legacy::folder::read(&dir, &scratch)
    });
    let found = read.await?.with_context(|| {
        format!(
            "{} has the data of {}, which cannot be converted and is left as it is. To continue without it, \
             move that directory away, then restore a backup or provision this node again. The reason",
            data_dir.display(),
            legacy::VERSION
        )
    })?;
    Ok(Some(Older { writer: legacy::VERSION.into(), found, bridges: Vec::new() }))
}

async fn read_versioned(data_dir: &Path) -> Result<Option<Older>> {
    let store = data_dir.join(STORE);
    // A retired node has no keys, and never runs with its data again.
    let can_run = crate::identity::has_keys(data_dir) && Store::exists(&store);
    if !can_run {
        return Ok(None);
    }
    match Store::base_version(&store)? {
        None => {}
        Some(OLDEST_DATA_VERSION..) => return Ok(None),
        Some(_) => {
            let found = Found::Nothing(JOINED_OLDER);
            return Ok(Some(Older { writer: "an older version of licraft".into(), found, bridges: Vec::new() }));
        }
    }
    let identity = NodeIdentity::load(data_dir)?;
    let auth = identity.sealer.clone().map(|sealer| Arc::new(sealer) as Arc<dyn BatchAuth>);
    let older = Store::read_older(&store, StoreOptions { auth, ..StoreOptions::default() }).await;
    let Some(OlderState { state, index }) = older.context("opening the store")? else { return Ok(None) };
    let node_id = identity.file.node_id;
    let writer = format!("an older version of licraft (data format {})", state.data_version());
    let keys = identity.sealer.clone().zip(identity.authority());
    let server = keys.map(|(sealer, ca)| legacy::Server { state, sealer, ca });
    let found = legacy::folder::versioned(data_dir, server, node_id, index);
    Ok(Some(Older { writer, found, bridges: identity.ca.load().bridges.clone() }))
}

/// Prepares the new folder beside the old one, and exchanges them. One rename decides it: before it, a crash leaves
/// the old data in use, and after it, the next start completes the exchange.
async fn convert(config: &Config, now: Millis, mut data: Data, bridges: Vec<Vec<u8>>, stopped: bool) -> Result<()> {
    let ca = data.server.ca.clone();
    let identity = fresh::identity(config, now, data.node_id, ca.clone(), data.server.sealer.clone())?;
    identity.ca.store(Arc::new(ClusterCa { certificate: ca.cert_der().to_vec(), bridges, authority: Some(ca) }));
    let member = founder::first_member(config, &identity, now)?;
    data.go_on_alone(&member).context("converting the data of an older version")?;
    let staged =
        restore::stage(&config.data_dir, UPGRADE, &identity, &member, data.server.state.clone(), data.index).await?;
    if stopped {
        std::fs::write(staged.join(STOPPED), b"")?;
    }
    set_aside::begin_restore_of_staged(&config.data_dir, UPGRADE)?;
    set_aside::finish_restore(&config.data_dir, now)?;
    tracing::warn!("the data of an older version was converted; `licraft ha set-aside list` shows the old data");
    Ok(())
}
