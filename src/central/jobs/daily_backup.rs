//! Starts the daily backup.

use crate::backups::back_up_daily;
use crate::shared::Shared;
use backup::Daily;
use std::time::Instant;

pub async fn run_daily_backups(shared: Shared) {
    let mut last: Option<(Instant, _)> = None;
    while let Some(settings) = shared.next_turn().await {
        // The backup reads this too, and reports a failure.
        let issuing = shared.read(|snapshot| Ok(snapshot.meta()?.issuing)).await.ok();
        let inputs = (settings.clone(), issuing);
        if last.as_ref().is_some_and(|(at, then)| at.elapsed() < Daily::AGAIN && *then == inputs) {
            continue;
        }
        last = Some((Instant::now(), inputs));
        if let Err(problem) = shared.run(move |service| back_up_daily(service, &settings)).await {
            tracing::error!(error = problem.detail, "the result of the daily backup was not recorded");
        }
    }
}
