//! Starts the daily backup.

use crate::backups::back_up_daily;
use crate::shared::Shared;
use backup::Daily;
use license::Settings;
use std::time::Instant;

pub async fn run_daily_backups(shared: Shared) {
    let mut last: Option<(Instant, Settings)> = None;
    while let Some(settings) = shared.next_turn().await {
        if last.as_ref().is_some_and(|(at, then)| at.elapsed() < Daily::AGAIN && *then == settings) {
            continue;
        }
        last = Some((Instant::now(), settings.clone()));
        if let Err(problem) = shared.run(move |service| back_up_daily(service, &settings)).await {
            tracing::error!(error = problem.detail, "the result of the daily backup was not recorded");
        }
    }
}
