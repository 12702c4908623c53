//! Reports, and the products that send them.

use crate::basics::{
    AccountId, Digest32, MAX_COUNT, MAX_LICENSES_PER_INSTANCE, MAX_TAG, Millis, Refusal, TokenId, VirtualAccountId,
    inputs, invalid,
};
use crate::products::{Udi, check_udi, instance_name};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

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

/// Records of one product that central has acknowledged together. The product no longer has them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptUsage {
    pub account: AccountId,
    /// Rises within the account.
    pub number: u64,
    pub udi: Udi,
    /// At most [`crate::MAX_USAGE_RECORDS`].
    pub records: Vec<UsageRecord>,
    /// The synchronization that has last acknowledged them, and its time.
    pub seq: u64,
    pub acknowledged: Millis,
    pub stage: Stage,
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

    /// Stores central's sum for a tag, if there is room for it.
    pub(super) fn set_total(&mut self, tag: &str, total: u64) {
        if self.totals.len() < MAX_LICENSES_PER_INSTANCE || self.totals.contains_key(tag) {
            self.totals.insert(tag.to_owned(), total);
        }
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

impl UsageRecord {
    /// Its highest size in a request to central. The document is JSON in JSON, where a character can take four bytes.
    pub(super) fn request_bytes(&self, device: &Udi) -> usize {
        200 + 4 * (self.tag.len() + device.pid.len() + device.sn.len())
    }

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
