//! Keeps the addresses from `ha set-address` on disk, until the membership has them.

use super::moved;
use crate::commands::internal;
use crate::identity::{read_whole, write_in_background};
use net::AdminError;
use operations::Progress;
use raft::{Lane, Pace, Replica};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use store::NodeInfo;

const FILE: &str = "redirects.json";

/// A member that is called at another address than the membership has.
#[derive(Clone, Serialize, Deserialize)]
struct Redirect {
    node_id: u64,
    from: String,
    to: String,
}

impl Redirect {
    fn set(&self, replica: &Replica, to: Option<&str>) {
        let info = NodeInfo { cluster_address: self.from.clone(), ..NodeInfo::default() };
        replica.connect().redirect(self.node_id, &info, to);
    }
}

/// The content of the file.
pub struct Redirects {
    data_dir: PathBuf,
    saved: tokio::sync::Mutex<Vec<Redirect>>,
}

impl Redirects {
    pub(crate) fn load(data_dir: &Path, replica: &Replica) -> Self {
        let saved = read_whole(&data_dir.join(FILE));
        let saved = saved
            .inspect_err(|error| tracing::error!(%error, "run `licraft ha set-address` again if a node is missing"));
        let saved: Vec<Redirect> = saved.ok().flatten().unwrap_or_default();
        saved.iter().for_each(|redirect| redirect.set(replica, Some(&redirect.to)));
        Self { data_dir: data_dir.to_owned(), saved: saved.into() }
    }

    /// `ha set-address`.
    ///
    /// # Errors
    /// See [`moved::set_address`]. Also when the address cannot be saved.
    pub async fn set_address(
        &self,
        replica: &Replica,
        name: &str,
        address: &str,
        progress: &Progress,
    ) -> Result<(), AdminError> {
        let mut saved = self.saved.lock().await;
        let members = replica.membership().members();
        moved::set_address(replica, name, address, progress).await?;
        for (node_id, info) in members {
            saved.retain(|redirect| redirect.node_id != node_id || redirect.from != info.cluster_address);
            let to = replica.connect().redirected(node_id, &info);
            saved.extend(to.map(|to| Redirect { node_id, from: info.cluster_address, to }));
        }
        write_in_background(&self.data_dir, FILE, saved.clone()).await.map_err(internal)
    }

    /// Ends each redirect when the membership has a new address. It would apply again if the node moved back.
    pub async fn keep(&self, replica: &Replica) {
        let mut changes = replica.changes(Pace::Slow);
        loop {
            changes.next().await;
            let mut saved = self.saved.lock().await;
            let count = saved.len();
            saved.retain(|redirect| {
                let current = replica.membership().members().remove(&redirect.node_id);
                let Some(current) = current.filter(|info| info.cluster_address != redirect.from) else { return true };
                redirect.set(replica, None);
                // This makes the current address the one to call.
                replica.connect().peer(redirect.node_id, &current, Lane::Main);
                false
            });
            if saved.len() < count
                && let Err(error) = write_in_background(&self.data_dir, FILE, saved.clone()).await
            {
                tracing::warn!(%error, "an outdated address stays on disk until the next start");
            }
        }
    }
}
