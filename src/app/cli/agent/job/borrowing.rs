//! With `LICRAFT_BORROW`, a registered product borrows the licenses of its command.

use super::super::program::say;
use super::Args;
use super::seats::NoSeats;
use client::borrowing::{days_from_environment, notices, obstacle};
use client::{Agent, LicenseCount, Status};
use std::time::Duration;

impl Args {
    /// Takes the seats, and then borrows them if the user has asked for that. After a denial, the lease goes on.
    pub(super) async fn take_and_borrow(&self, agent: &Agent, limit: Option<Duration>) -> Result<(), NoSeats> {
        let days = days_from_environment()?;
        if days == Some(0) {
            agent.end_borrowing(self.wanted(agent.status())).await?.into_iter().for_each(say);
            return self.take_at_start(agent, limit).await;
        }
        // Borrowed licenses must work offline.
        if self.has_borrowed(&agent.status()) {
            return Ok(());
        }
        self.take_at_start(agent, limit).await?;
        let Some(days) = days else { return Ok(()) };
        let uses_job_seats = self.token.is_some() || agent.client().not_inherited(&self.licenses) != self.licenses;
        if let Some(obstacle) = obstacle(&agent.status(), uses_job_seats) {
            say(obstacle);
            return Ok(());
        }
        let result = match agent.client().prepare_to_borrow() {
            Ok(()) => Agent::borrow(&mut agent.clone(), self.wanted(agent.status()), days).await,
            Err(error) => Err(error),
        };
        // The date of a borrowed license is a notice at every start.
        let lasting = agent.client().notices(&self.licenses);
        let news = notices(result, &agent.status(), &self.licenses);
        news.iter().filter(|notice| !lasting.contains(notice)).for_each(say);
        Ok(())
    }

    fn has_borrowed(&self, status: &Status) -> bool {
        let is_borrowed = |wanted: &LicenseCount| {
            status.licenses.iter().any(|held| held.tag == wanted.tag && held.borrowed_until.is_some())
        };
        !self.licenses.is_empty() && self.granted(status) && self.licenses.iter().all(is_borrowed)
    }
}
