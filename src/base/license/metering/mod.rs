//! Products that measure their use first and report it later.
//!
//! A product repeats each record until central has acknowledged it, and central counts equal records once. So the
//! server can forget a record at any time: it only carries them.

mod apply;
mod limits;

pub use limits::{MAX_USAGE_RECORDS, REPORT_DAYS, SYNC_RECORD_BYTES};

use crate::basics::{
    AccountId, Digest32, MAX_COUNT, MAX_TAG, Millis, Reason, Refusal, TokenId, VirtualAccountId, inputs, invalid,
    refuse,
};
use crate::products::{Udi, check_udi, instance_name};
use crate::state::State;
use crate::terms::{License, Meter};
use crate::tokens::Token;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A product that reports. It needs no registration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reporter {
    pub account: AccountId,
    pub udi: Udi,
    pub id: u64,
    pub va: VirtualAccountId,
    pub key_hash: Digest32,
    /// The token of its first report. 0: none.
    pub token: TokenId,
    pub host_name: Option<String>,
    pub product_type: String,
    pub first_report: Millis,
    pub last_report: Millis,
    pub last_acknowledgement: Option<Millis>,
    /// SHA-256 of the payload of the last report.
    pub request: Digest32,
    pub by_file: bool,
    /// At most [`crate::MAX_USAGE_RECORDS`].
    pub records: BTreeMap<UsageRecord, Delivery>,
    /// The sums of central for this device, by entitlement tag.
    pub totals: BTreeMap<String, u64>,
}

/// An amount that a product has measured. Products and central use these names in JSON.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct UsageRecord {
    pub sequence: u64,
    pub tag: String,
    pub amount: u64,
    pub from: Millis,
    pub to: Millis,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Delivery {
    pub stage: Stage,
    /// The last report had the record.
    pub repeated: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Stage {
    #[default]
    Waiting,
    /// It is part of the outstanding synchronization.
    Sent,
    Acknowledged,
}

impl Reporter {
    /// The records that central has not acknowledged.
    pub fn waiting(&self) -> impl Iterator<Item = &UsageRecord> {
        self.records.iter().filter(|(_, delivery)| delivery.stage != Stage::Acknowledged).map(|(record, _)| record)
    }

    /// The records of the last report that central has acknowledged.
    pub fn acknowledged(&self) -> impl Iterator<Item = &UsageRecord> {
        let done = Delivery { stage: Stage::Acknowledged, repeated: true };
        self.records.iter().filter(move |(_, delivery)| **delivery == done).map(|(record, _)| record)
    }

    pub fn sent(&self) -> impl Iterator<Item = &UsageRecord> {
        self.records.iter().filter(|(_, delivery)| delivery.stage == Stage::Sent).map(|(record, _)| record)
    }

    /// The entitlement tags that it has reported.
    #[must_use]
    pub fn tags(&self) -> std::collections::BTreeSet<&str> {
        self.totals.keys().chain(self.records.keys().map(|record| &record.tag)).map(String::as_str).collect()
    }

    /// The name for people.
    #[must_use]
    pub fn name(&self) -> String {
        instance_name(self.host_name.as_deref(), &self.udi)
    }

    /// Sorts it by the day of its last report. `None` while records wait for central, because then it must stay.
    pub(crate) fn idle_key(&self) -> Option<(u64, AccountId, Udi)> {
        self.waiting().next().is_none().then(|| (self.last_report.0 / Millis::DAY, self.account, self.udi.clone()))
    }
}

/// All usage records that a product still has, or the oldest ones. See [`Reporter`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub udi: Udi,
    pub key_hash: Digest32,
    pub host_name: Option<String>,
    pub product_type: String,
    pub records: Vec<UsageRecord>,
    pub request: Digest32,
    pub by_file: bool,
    /// For the first report: a token, or the virtual account that an administrator has named.
    pub token_hash: Option<Digest32>,
    pub va: Option<VirtualAccountId>,
}

impl State {
    /// The products of an account that report, sorted by device.
    pub fn reporters(&self, account: AccountId) -> impl Iterator<Item = &Reporter> {
        let first = |account| (AccountId(account), Udi::default());
        self.reporters.range(first(account.0)..first(account.0.saturating_add(1))).map(|(_, reporter)| &**reporter)
    }

    /// Those with records that wait for central.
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

impl UsageRecord {
    /// Checks a record of this device.
    ///
    /// # Errors
    /// When a value is out of range.
    pub fn check(&self, device: &Udi) -> Result<(), Refusal> {
        /// The start of the year 3000.
        const LATEST: Millis = Millis(32_503_680_000_000);
        check_udi(device)?;
        inputs::text("entitlement tag", &self.tag, MAX_TAG)?;
        if self.tag.is_empty() || self.amount > MAX_COUNT || self.from > self.to || self.to > LATEST {
            return Err(invalid(format!(
                "A usage record needs a tag, an amount up to {MAX_COUNT}, and a start that is not after its end."
            )));
        }
        Ok(())
    }
}
