//! Recognizes a server whose data must be converted, because it is older than the last release's.

use crate::cli::error::CliError;
use calls::ClusterStatus;
use license::OLDEST_DATA_VERSION;

/// The major and minor number of the first release with [`OLDEST_DATA_VERSION`].
const OLDEST_RELEASE: [u64; 2] = [0, 7];

const STEPS: &str = "stop licraft on all nodes, the active node last, and start them with the new binary. Run `licraft \
                     ha promote` on the node that was active. Then run `licraft ha invite` there, and `licraft ha join \
                     ADDRESS --replace` (with `--witness` for the witness) on each other node";

fn is_too_old(version: &str) -> bool {
    let numbers: Result<Vec<u64>, _> = version.split('.').take(2).map(str::parse).collect();
    numbers.is_ok_and(|numbers| *numbers < OLDEST_RELEASE[..])
}

pub fn needs_conversion(status: &ClusterStatus) -> bool {
    status.nodes.iter().any(|node| is_too_old(&node.version))
        || status.upgrade.as_ref().is_some_and(|upgrade| upgrade.data_version < OLDEST_DATA_VERSION)
}

/// Refuses to restart the nodes of such a cluster one by one, because each would then wait for a conversion.
pub fn refuse_cluster(status: &ClusterStatus) -> Result<(), CliError> {
    if status.nodes.len() < 2 || !needs_conversion(status) {
        return Ok(());
    }
    let error = CliError::cluster("this cluster is too old for a rolling upgrade, so no node was restarted");
    Err(match status.nodes.iter().find(|node| is_too_old(&node.version)) {
        Some(node) => error.because(format!("{} runs {}", node.name, node.release())).hint(STEPS),
        None => error
            .because("its last upgrade is not finished")
            .hint("run `licraft ha upgrade --finish`, and then repeat this command"),
    })
}
