//! The checks before the first restart, and after each.

use crate::cli::Context;
use crate::cli::error::CliError;
use crate::cli::terminal::Spinner;
use calls::{ClusterState, ClusterStatus};
use machine::Installed;
use proto::admin::{CheckResult, ClusterClient, DoctorClient, StatusRequest};
use std::time::{Duration, Instant};

const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Longer than a report counts, so a node that ends right after its start does not pass. By then each node has also
/// reported a program that was installed just before the command.
const STEADY: Duration = Duration::from_secs(2);
/// A node that takes longer for a check hangs.
const ANSWER: Duration = Duration::from_secs(30);

/// Connects anew, because the node may have restarted.
pub async fn status(context: &Context) -> Result<ClusterStatus, CliError> {
    Ok(context.direct(StatusRequest {}, ClusterClient::status).await?.into())
}

/// Waits until the cluster stays normal with equal data, and the node in `runs` has that program. The error says what is
/// still wrong.
pub async fn until_well(
    context: &Context,
    patience: Duration,
    runs: Option<(&str, &Installed)>,
) -> Result<ClusterStatus, String> {
    let _spinner = Spinner::new("checking the nodes");
    let deadline = Instant::now() + patience;
    loop {
        let checked = tokio::time::timeout(ANSWER, check(context, runs)).await;
        match checked.unwrap_or_else(|_| Err("the node does not answer".into())) {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(LOOK_EVERY).await,
            result => return result,
        }
    }
}

async fn check(context: &Context, runs: Option<(&str, &Installed)>) -> Result<ClusterStatus, String> {
    let began = Instant::now();
    while began.elapsed() < STEADY {
        normal(context, runs).await?;
        tokio::time::sleep(LOOK_EVERY).await;
    }
    let doctor = context.call((), DoctorClient::check).await;
    let checks = doctor.map_err(|error| in_words(&error))?.checks;
    match checks.into_iter().find(|check| check.name == "replicas" && check.result() != CheckResult::Passed) {
        Some(replicas) => Err(replicas.detail),
        None => normal(context, runs).await,
    }
}

async fn normal(context: &Context, runs: Option<(&str, &Installed)>) -> Result<ClusterStatus, String> {
    let status = status(context).await.map_err(|error| in_words(&error))?;
    if !matches!(status.cluster, ClusterState::Normal | ClusterState::Standalone) {
        return Err(status.verdict);
    }
    let Some((name, next)) = runs else { return Ok(status) };
    let node =
        status.nodes.iter().find(|node| node.name == name).ok_or_else(|| format!("{name} is not a cluster member"))?;
    if node.version != next.version || node.installed.as_ref().is_some_and(|installed| installed.needs_restart) {
        return Err(format!("{name} has not started its installed binary"));
    }
    Ok(status)
}

pub fn in_words(error: &CliError) -> String {
    if error.why.is_empty() { error.what.clone() } else { format!("{}: {}", error.what, error.why) }
}
