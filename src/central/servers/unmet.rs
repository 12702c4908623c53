//! What customers needed and did not get. With a hard limit, that never shows as overage.

use crate::refusal::Result;
use crate::sales::StoredBook;
use crate::store::{Change, Snapshot, key};
use documents::SyncRequest;
use license::{MAX_MESSAGE, Shortfall, VendorAdvice};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The figures of the last synchronization, by tag.
pub type Shortfalls = BTreeMap<String, ReportedShortfall>;

/// What a server has said about one license.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedShortfall {
    #[serde(flatten)]
    pub figures: Shortfall,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<VendorAdvice>,
}

/// A license that products of a customer were denied, or had to wait for.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Unmet {
    pub smart_account: String,
    pub virtual_account: String,
    pub tag: String,
    pub name: String,
    pub purchased: u64,
    pub in_use: u64,
    /// How many denied products needed at the last synchronization.
    pub unmet: u64,
    /// In the 30 days before it.
    pub denials: u64,
    pub waits: u64,
    /// What the customer's server advises, minus what was sold since. Missing for a server before release 0.4.
    #[serde(default)]
    pub to_buy: Option<u64>,
    /// The server's sentence.
    #[serde(default)]
    pub reason: Option<String>,
}

pub fn shortfalls_key(virtual_account: u64) -> String {
    key(&["shortfalls", &virtual_account.to_string()])
}

/// Replaces the last report, so the figures disappear when a customer stops sharing its demand.
pub fn note_shortfalls(
    snapshot: &Snapshot,
    book: &StoredBook,
    request: &SyncRequest,
    change: &mut Change,
) -> Result<()> {
    // The customer controls this text, and terminals print it.
    let is_printable =
        |advice: &&VendorAdvice| advice.reason.len() <= MAX_MESSAGE && !advice.reason.contains(char::is_control);
    let mut reported = Shortfalls::new();
    // Only the vendor's tags count, so a server cannot fill the disk.
    for (tag, &figures) in request.shortfalls.iter().filter(|(tag, _)| book.held.contains_key(*tag)) {
        let advice = request.advice.get(tag).filter(is_printable).cloned();
        reported.insert(tag.clone(), ReportedShortfall { figures, advice });
    }
    if reported != load_shortfalls(snapshot, book)? {
        change.batch.put(&shortfalls_key(book.account.id), &reported);
    }
    Ok(())
}

pub fn load_shortfalls(snapshot: &Snapshot, book: &StoredBook) -> Result<Shortfalls> {
    Ok(snapshot.get(&shortfalls_key(book.account.id))?.unwrap_or_default())
}
