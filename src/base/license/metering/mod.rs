//! Products that measure their use first and report it later.
//!
//! A product repeats each record until central has acknowledged it, and central counts equal records once. So the
//! server can forget a record at any time: it only carries them.

mod apply;

use crate::basics::{AccountId, Digest32, Millis, TokenId, VirtualAccountId};
use crate::products::Udi;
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
}
