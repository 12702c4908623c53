//! Keeps the seats of a product: counts their leases, and renews them.

use super::record::{Record, Wanted};
use super::{Agent, AgentError};
use crate::message::{LicenseAnswer, LicenseCount};
use crate::renewal::SeatKey;
use machine::since_boot;
use serde::{Deserialize, Serialize};
use std::sync::LazyLock;
use std::time::Duration;

/// Seats are renewed this often in each lease, so that there is time for a failover.
const RENEWALS_PER_LEASE: u32 = 3;

/// Differs after each start of the machine. Without it, leases end with this process.
static BOOT: LazyLock<String> = LazyLock::new(|| {
    std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_else(|_| pki::random::token())
});

/// When a request was sent. Leases count from here, so they end earlier than on the server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Sent {
    boot: String,
    ms: u64,
}

impl Sent {
    pub(super) fn now() -> Self {
        Self { boot: BOOT.clone(), ms: since_boot() }
    }

    fn elapsed(&self) -> Duration {
        since_boot().checked_sub(self.ms).filter(|_| self.boot == *BOOT).map_or(Duration::MAX, Duration::from_millis)
    }
}

/// What renewals need. It is not stored: after a restart, the agent sends a signed request.
pub(super) struct Renewals {
    pub key: SeatKey,
    pub counter: u64,
}

impl Record {
    /// How long a seat is still valid. `None` for other licenses.
    pub(super) fn lease_left(&self, license: &LicenseAnswer<'_>) -> Option<Duration> {
        Some(Duration::from_secs(license.lease_seconds?).saturating_sub(self.leased.elapsed()))
    }

    /// The seats whose lease has not ended.
    pub(super) fn seats(&self) -> Vec<LicenseCount> {
        let valid = |license: &&LicenseAnswer<'_>| self.lease_left(license).is_some_and(|left| !left.is_zero());
        self.licenses().iter().filter(valid).map(LicenseAnswer::counted).collect()
    }

    /// The time between two renewals. `None` without seats.
    pub(super) fn renew_every(&self) -> Option<Duration> {
        let shortest = self.licenses().iter().filter_map(|license| license.lease_seconds).min()?;
        Some(Duration::from_secs(shortest) / RENEWALS_PER_LEASE)
    }

    pub(super) fn until_renewal(&self) -> Option<Duration> {
        Some(self.renew_every()?.saturating_sub(self.leased.elapsed()))
    }

    /// The time until the next lease ends.
    pub(super) fn until_lease_ends(&self) -> Duration {
        let left = self.licenses().iter().filter_map(|license| self.lease_left(license));
        left.filter(|left| !left.is_zero()).min().unwrap_or(Duration::MAX)
    }

    /// Stops using the seats and borrowed licenses that a request gives back. Another product can have them before the
    /// answer arrives.
    pub(super) fn keep_seats(&mut self, kept: &[LicenseCount]) {
        let Some(authorization) = &mut self.authorization else { return };
        for seat in authorization
            .licenses
            .iter_mut()
            .filter(|license| license.lease_seconds.or(license.borrowed_until).is_some())
        {
            seat.count = kept.iter().find(|kept| kept.tag == seat.tag).map_or(0, |kept| kept.count.min(seat.count));
        }
        authorization.licenses.retain(|license| license.count > 0);
    }
}

impl Agent {
    /// Renews all seats. If the server asks for it, this takes them again with a signed request. [`Agent::run`] calls
    /// this in time.
    ///
    /// # Errors
    /// When no server answers. The seats then end with their lease.
    pub async fn renew_seats(&mut self) -> Result<(), AgentError> {
        let (instance, now) = (self.registration()?.instance.clone(), self.now());
        let Some(Renewals { key, counter }) = &mut self.renewals else { return self.renew().await };
        *counter += 1;
        let (sent, (body, request)) = (Sent::now(), key.request(&instance, *counter));
        match self.transport.post(body, now).await {
            Ok(answer) if key.confirms(&answer.body, &request) => {
                self.record.leased = sent;
                Ok(())
            }
            Ok(answer) if answer.status < 500 => self.renew().await,
            Ok(answer) => Err(AgentError::NotRenewed(format!("the server answered with status {}", answer.status))),
            Err(_) if self.transport.had_wrong_dates() => self.renew().await,
            Err(why) => Err(AgentError::NotRenewed(why)),
        }
    }

    /// Gives back all seats, because the product stops. [`Agent::run`] requests them again.
    ///
    /// # Errors
    /// As [`Agent::request`]. The seats are then free after their lease.
    pub async fn return_seats(&mut self) -> Result<(), AgentError> {
        if self.record.renew_every().is_none() {
            return Ok(());
        }
        self.record.wanted = Some(self.record.wanted());
        let others = self.record.licenses().iter().filter(|license| license.lease_seconds.is_none());
        self.numbered(Wanted::authorize(others.map(LicenseAnswer::counted).collect())).await
    }
}
