//! Announces the ends of terms even if no request arrives.

use crate::api::current_snapshot;
use crate::shared::Shared;

pub async fn run_timer(shared: Shared) {
    while shared.next_turn().await.is_some() {
        if let Err(problem) = shared.run(current_snapshot).await {
            tracing::error!(error = problem.detail, "the scheduled work failed");
        }
    }
}
