//! `licraft agent run` without a command: renews the licenses until it is interrupted.

use super::{CliError, Format, put};
use crate::cli::console::is_closed;
use client::{Agent, AgentError, Status};
use serde_json::json;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How long a product that stops tries to give its seats back. This is enough for a failover.
const RETURN_PATIENCE: Duration = Duration::from_secs(3);

/// Runs until it is interrupted. Prints the status after every attempt.
pub(super) async fn keep_fresh(mut agent: Agent, format: Format) -> Result<Agent, CliError> {
    let shutdown = CancellationToken::new();
    let interrupted = shutdown.clone();
    tokio::spawn(async move {
        let mut terminate = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate()).ok();
        let terminated = async {
            match &mut terminate {
                Some(signal) => signal.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = tokio::signal::ctrl_c() => {}
            _ = terminated => {}
        }
        interrupted.cancel();
    });
    let mut last = String::new();
    let report = |status: &Status, error: Option<&AgentError>| {
        let line = match (format, error) {
            (Format::Json, _) => json!({"status": status, "error": error.map(ToString::to_string)}).to_string(),
            (_, Some(error)) => {
                let outage = status.outage.as_ref().map(|line| format!("{line}. ")).unwrap_or_default();
                format!("{}; {outage}{error}", status.authorization)
            }
            (_, None) => {
                status.refused.iter().fold(status.authorization.clone(), |line, one| line + "; " + &one.detail)
            }
        };
        // Programs need each renewal of a seat. People need only news.
        if format == Format::Json || line != last {
            put(&format!("{line}\n"));
        }
        if is_closed() {
            shutdown.cancel();
        }
        last = line;
    };
    agent.run(&shutdown, report).await;
    let mut agent = agent.with_patience(RETURN_PATIENCE);
    agent.return_seats().await.map_err(|error| {
        CliError::failed("the seats could not be released")
            .because(error.to_string())
            .hint("they become free when their lease expires")
    })?;
    Ok(agent)
}
