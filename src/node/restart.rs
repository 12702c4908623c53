//! Restarts a node with its installed program. The first process of the node replaces itself and keeps its id, so this
//! works with any service manager and with none.

use super::installed::{Installation, PATH_VARIABLE, RUNNING};
use super::lifecycle::Node;
use super::service_manager;
use calls::Progress;
use ha::upgrade::restart::{make_way, pass_on};
use net::{AdminError, Kind};
use proto::admin::RestartRequest;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

/// The exit code with which a node that has stopped in order asks for its restart (`EX_TEMPFAIL`).
pub const AGAIN: u8 = 75;

/// On the active node: restarts any node.
pub async fn of_member(node: &Node, request: &RestartRequest, progress: &Progress) -> Result<(), AdminError> {
    let member = node.need_member()?;
    match member.unless_ended(pass_on(&member, request, progress)).await? {
        true => here(node, request.dry_run, progress).await,
        false => Ok(()),
    }
}

/// Does nothing if the installed program runs, so the call is safe to repeat.
pub async fn here(node: &Node, dry_run: bool, progress: &Progress) -> Result<(), AdminError> {
    let (member, process) = (node.need_member()?, &node.process);
    let installed = member.unless_ended(async { Ok(process.installation.report(&process.host).await) }).await?;
    if !installed.needs_restart {
        return Ok(());
    }
    let name = &member.config.name;
    let unusable = AdminError::new(Kind::State, format!("{name} cannot run its installed binary"));
    if let Some(problem) = installed.problem {
        return Err(unusable.because(problem).hint(format!("fix this on {name}, or reinstall the running version")));
    }
    let data_version = member.state().data_version();
    if installed.data_version < data_version {
        return Err(unusable
            .because(format!("{} is too old for data format version {data_version}", installed.release()))
            .hint(format!(
                "reinstall the running version on {name}; a finished upgrade can be rolled back only from a backup"
            )));
    }
    if !dry_run {
        member.unless_ended(make_way(&member, progress)).await?;
        tracing::info!(by = progress.actor(), release = installed.release(), "restarting with the installed binary");
        process.restart.cancel();
    }
    Ok(())
}

/// Replaces this process. Returns only if no program can be started.
pub fn exec(installation: &Installation) -> anyhow::Error {
    service_manager::restarting();
    let start = |program: &Path| {
        let mut command = Command::new(program);
        command.arg0(&installation.program).args(["node", "--config"]).arg(&installation.node_file);
        telemetry::flush_logs();
        command.env(PATH_VARIABLE, &installation.program).exec()
    };
    let error = start(&installation.program);
    tracing::error!(%error, "the installed binary does not start; this node continues with the previous one");
    anyhow::Error::from(start(RUNNING.as_ref())).context("starting the node again")
}
