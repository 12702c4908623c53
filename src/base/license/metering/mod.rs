//! Products that measure their use first and report it later.
//!
//! A product repeats each record until central has acknowledged it, and central counts equal records once. So the
//! server can forget a record at any time, and send it any number of times. It keeps acknowledged records for a while,
//! because only the server can give them to a central that was restored from a backup.

mod apply;
mod limits;
mod records;

pub use limits::{MAX_USAGE_RECORDS, REPORT_DAYS, SYNC_RECORD_BYTES};
pub use records::{Delivery, KeptUsage, Report, Reporter, Stage, UsageRecord};

use crate::basics::{AccountId, Millis, Reason, Refusal, VirtualAccountId, refuse};
use crate::products::Udi;
use crate::state::State;
use crate::terms::{License, Meter};
use crate::tokens::Token;

impl State {
    /// The products of an account that report, sorted by device.
    pub fn reporters(&self, account: AccountId) -> impl Iterator<Item = &Reporter> {
        let first = |account| (AccountId(account), Udi::default());
        self.reporters.range(first(account.0)..first(account.0.saturating_add(1))).map(|(_, reporter)| &**reporter)
    }

    /// The kept records of an account, oldest first.
    pub fn kept_usage(&self, account: AccountId) -> impl DoubleEndedIterator<Item = &KeptUsage> {
        self.kept_usage.range((account, 0)..=(account, u64::MAX)).map(|(_, kept)| &**kept)
    }

    /// The kept records in the outstanding synchronization. There, they follow those of [`Reporter::sent`].
    pub fn resent_usage(&self, account: AccountId) -> impl Iterator<Item = &KeptUsage> {
        self.kept_usage(account).filter(|kept| kept.stage == Stage::Sent)
    }

    /// The kept records that central has lost, and not acknowledged again.
    pub(crate) fn lost_usage(&self, account: AccountId) -> impl Iterator<Item = &KeptUsage> {
        self.kept_usage(account).filter(|kept| kept.stage != Stage::Acknowledged)
    }

    /// The products with records that wait for central.
    pub(crate) fn waiting_reporters(&self, account: AccountId) -> impl Iterator<Item = &Reporter> {
        self.reporters(account).filter(|reporter| reporter.waiting().next().is_some())
    }

    #[must_use]
    pub fn reporter(&self, account: AccountId, udi: &Udi) -> Option<&Reporter> {
        self.reporters.row(&(account, udi.clone()))
    }

    /// The virtual account in which this device has last registered or reported with this key. A device can move, so if
    /// it names an account, `only` that one counts.
    fn home(&self, Report { udi, key_hash, .. }: &Report, only: Option<AccountId>) -> Option<VirtualAccountId> {
        let homes =
            self.accounts.keys().filter(|account| only.is_none_or(|only| only == **account)).filter_map(|account| {
                let registered =
                    self.instance_by_udi(*account, udi).filter(|known| known.certificate.key_hash == *key_hash);
                let reported = self.reporter(*account, udi).filter(|known| known.key_hash == *key_hash);
                let at = registered.map(|known| known.registered).max(reported.map(|known| known.last_report));
                at.zip(registered.map(|known| known.va).or(reported.map(|known| known.va)))
            });
        homes.max().map(|(_, va)| va)
    }

    /// The virtual account for a report, and the token that it uses.
    ///
    /// # Errors
    /// When nothing says whose product it is.
    pub fn place_of(&self, report: &Report) -> Result<(VirtualAccountId, Option<&Token>), Refusal> {
        let token = report.token_hash.and_then(|hash| self.token_by_hash(&hash));
        let named = report.va.or(token.map(|token| token.va)).and_then(|va| Some(self.virtual_account(va)?.account));
        let place =
            self.home(report, named).or(report.va).map(|va| (va, None)).or(token.map(|token| (token.va, Some(token))));
        let message = "This product is not known here, and nothing was counted. Send its report with a valid \
                       registration token, or upload it as a file and name the account.";
        place.ok_or_else(|| refuse(Reason::TokenUnknown, message))
    }

    /// The meters that a product has reported. Before its first record, those of its account.
    #[must_use]
    pub fn meters_of(&self, reporter: &Reporter) -> Vec<(&License, &Meter)> {
        let tags = reporter.tags();
        let all = self.licenses(reporter.account).take_while(|_| tags.is_empty());
        let licenses = tags.iter().filter_map(|tag| self.license_by_tag(reporter.account, tag)).chain(all);
        licenses.filter_map(|license| Some((license, license.policy.meter.as_ref()?))).collect()
    }

    /// When the next report of a product is due.
    #[must_use]
    pub fn report_due(&self, reporter: &Reporter) -> Millis {
        let first = reporter.records.is_empty() && reporter.totals.is_empty();
        let days = self
            .meters_of(reporter)
            .into_iter()
            .map(|(_, meter)| if first { meter.first_report_days } else { meter.report_days });
        let since = if first { reporter.first_report } else { reporter.last_report };
        since.plus(days.min().unwrap_or(REPORT_DAYS) * Millis::DAY)
    }
}
