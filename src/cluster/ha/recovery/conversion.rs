//! Converts the data folder of licraft `37524fa`. A server with one data node does so when it starts. In a cluster,
//! each data node has a copy and only one may go on, so an operator chooses it with `ha promote`.

use super::restore;
use crate::commands::internal;
use crate::identity::set_aside::{self, UPGRADE};
use crate::identity::{STOPPED, fresh};
use crate::joining::founder;
use anyhow::{Context, Result};
use config::Config;
use legacy::VERSION;
use legacy::folder::{Data, Found};
use license::Millis;
use machine::rfc3339;
use net::{AdminError, Kind};
use operations::Progress;
use proto::admin::{PromoteRequest, PromotionStakes};
use std::path::Path;
use std::sync::Arc;

/// The folder for a copy of the old image, beside the set-aside data.
const SCRATCH: &str = "image.copying";

const PAIR_AGAIN: &str = "run `licraft ha invite` on the converted node, then `licraft ha join ADDRESS --replace` \
                          (with `--witness` for the witness) on each other node";

/// Why a node with older data waits, and what to do.
#[derive(Clone, Debug)]
pub struct Waiting {
    why: String,
    hint: String,
}

impl Waiting {
    pub fn error(&self) -> AdminError {
        AdminError::new(Kind::State, format!("this node has the data of {VERSION}")).because(&self.why).hint(&self.hint)
    }

    pub fn in_words(&self) -> String {
        format!("This node has the data of {VERSION}, and waits: {}. Next: {}.", self.why, self.hint)
    }
}

/// Converts the older data, unless this needs an operator. Then it returns why the node waits.
pub async fn at_start(config: &Config, now: Millis) -> Result<Option<Waiting>> {
    let waiting = match read_older(&config.data_dir).await? {
        Found::Data(data) if data.others().is_empty() => {
            let stopped = config.data_dir.join(STOPPED).exists();
            return convert(config, now, *data, stopped).await.map(|()| None);
        }
        Found::Data(data) => Waiting {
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
        Found::Nothing(why) => Waiting { why: why.into(), hint: format!("convert a data node; {PAIR_AGAIN}") },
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
    let Found::Data(data) = read_older(&config.data_dir).await.map_err(internal)? else { return Err(waiting.error()) };
    let newest = rfc3339(data.server.state.now());
    let lacks = format!("licenses granted after {newest} may be unknown here: this node was a standby");
    let next = format!("The data of {VERSION} is converted. To get a cluster again, {PAIR_AGAIN}.");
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
    convert(config, now, *data, false).await.map_err(internal)?;
    Ok(stakes)
}

async fn read_older(data_dir: &Path) -> Result<Found> {
    let dir = data_dir.to_owned();
    let read = tokio::task::spawn_blocking(move || {
        let scratch = dir.join(set_aside::FOLDER).join(SCRATCH);
        if scratch.exists() {
            std::fs::remove_dir_all(&scratch)?;
        }
        legacy::folder::read(&dir, &scratch)
    });
    read.await?.with_context(|| {
        format!(
            "{} has the data of {VERSION}, which cannot be converted and is left as it is. To continue without it, \
             move that directory away, then restore a backup or provision this node again. The reason",
            data_dir.display()
        )
    })
}

/// Prepares the new folder beside the old one, and exchanges them. One rename decides it: before it, a crash leaves
/// the old data in use, and after it, the next start completes the exchange.
async fn convert(config: &Config, now: Millis, mut data: Data, stopped: bool) -> Result<()> {
    let ca = &data.server.ca;
    let ca = pki::ca::Authority::from_parts(ca.cert_der().to_vec(), ca.key_pkcs8().to_vec().into())?;
    let identity = fresh::identity(config, now, data.node_id, Arc::new(ca), data.server.sealer.clone())?;
    let member = founder::first_member(config, &identity, now)?;
    data.go_on_alone(&member).with_context(|| format!("converting the data of {VERSION}"))?;
    let staged =
        restore::stage(&config.data_dir, UPGRADE, &identity, &member, data.server.state.clone(), data.index).await?;
    if stopped {
        std::fs::write(staged.join(STOPPED), b"")?;
    }
    set_aside::begin_restore_of_staged(&config.data_dir, UPGRADE)?;
    set_aside::finish_restore(&config.data_dir, now)?;
    tracing::warn!(
        "the data of {VERSION} was converted; `licraft ha set-aside list` shows the old data. Upgrade central too, \
             and synchronize each account: new products can register after that. Pair standbys and witnesses again"
    );
    Ok(())
}
