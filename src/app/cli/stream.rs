//! Reads a stream of replies while a spinner turns.

use super::error::CliError;
use super::terminal::Spinner;
use tonic::Streaming;

/// Passes each reply to `take` until the stream ends.
pub async fn each<T>(
    mut replies: Streaming<T>,
    doing: &str,
    mut take: impl FnMut(T, &Spinner),
) -> Result<(), CliError> {
    let spinner = Spinner::new(doing);
    while let Some(reply) = replies.message().await? {
        take(reply, &spinner);
    }
    Ok(())
}
