//! Starts the daily backup and the local copy.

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
        let saved = shared.run(move |service| {
            service.keep_local_copy()?;
            back_up_daily(service, &settings)
        });
        if let Err(problem) = saved.await {
            tracing::error!(error = problem.detail, "the result of the daily backup was not recorded");
        }
    }
}
