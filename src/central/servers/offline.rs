//! Air-gapped sites: how long they may go without central, and whether a response file is still current.

use crate::caller::Caller;
use crate::refusal::{Result, invalid};
use crate::sales::{list_changes, load_book};
use crate::store::{AccountRecord, Change, ServerRecord, Snapshot, VirtualAccount};
use documents::{Body, RegistrationResponse, SyncResponse, Unverified};
use license::Millis;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// From the default to ten years, the life of an account's certificate.
pub const OFFLINE_DAYS: std::ops::RangeInclusive<u64> = ServerRecord::SILENCE / Millis::DAY..=3_650;

/// What a virtual account may do without central. Omitted fields keep their values.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OfflineTerms {
    /// How long its server may go without a synchronization. Proofs last correspondingly longer. Until it is set,
    /// a response file lasts for the paid term and its grace period.
    pub days: Option<u64>,
    /// Whether the proofs of its perpetual licenses are permanent.
    pub permanent_proof: Option<bool>,
}

pub fn set_offline_terms(
    snapshot: &Snapshot,
    (smart, va): (&str, &str),
    terms: &OfflineTerms,
    change: &mut Change,
) -> Result<String> {
    let mut account = snapshot.virtual_account(smart, va)?;
    if terms.days.is_some_and(|days| !OFFLINE_DAYS.contains(&days)) {
        return Err(invalid(
            "days",
            format!("the offline period is {} to {} days", OFFLINE_DAYS.start(), OFFLINE_DAYS.end()),
        ));
    }
    account.offline_days = terms.days.or(account.offline_days);
    account.permanent_proof = terms.permanent_proof.unwrap_or(account.permanent_proof);
    let proofs = if account.permanent_proof { ", and gets permanent proofs" } else { "" };
    let by_file =
        if account.offline_days.is_none() { ", or after its next response file for the paid term" } else { "" };
    let summary =
        format!("{smart}/{va} may stay offline for {} days{by_file}{proofs}", account.silence() / Millis::DAY);
    if terms.days.is_none() && terms.permanent_proof.is_none() {
        return Ok(format!("{summary}."));
    }
    if let Some(bound) = &account.bound {
        let mut offline_days = account.offline_days;
        let accounts = snapshot.scan::<AccountRecord>(&["account", &bound.server])?;
        for other in accounts.iter().filter(|other| other.closed.is_none() && other.name != bound.account) {
            offline_days =
                offline_days.max(snapshot.virtual_account(&other.smart_account, &other.virtual_account)?.offline_days);
        }
        change
            .batch
            .put(&ServerRecord::key(&bound.server), &ServerRecord { offline_days, ..snapshot.server(&bound.server)? });
    }
    change.batch.put(&VirtualAccount::key(smart, va), &account);
    change.redeliver(&account);
    change.audit("offline-terms", &summary);
    Ok(format!("{summary}. Its server gets the new proofs with the next synchronization."))
}

/// A repeated request gets the first response again. Returns a warning if the licenses have changed since then.
pub fn outdated_warning(snapshot: &Snapshot, caller: &Caller, response: &[u8]) -> Result<Option<String>> {
    let document = Unverified::parse(response)?;
    let (server, name) = match document.typ() {
        SyncResponse::TYP => document.claims().map(|body: SyncResponse| (body.server, body.account))?,
        _ => document.claims().map(|body: RegistrationResponse| (body.server, body.account))?,
    };
    let current = |account: &AccountRecord| account.closed.is_none() && caller.sees(&account.smart_account);
    let Some(account) = snapshot.account(&server, &name)?.filter(current) else { return Ok(None) };
    let answered = account.synchronized.unwrap_or(account.registered);
    let newest =
        list_changes(snapshot, caller, (Some(&account.smart_account), Some(&account.virtual_account), None), 1)?;
    let of_files = load_book(snapshot, &account.smart_account, &account.virtual_account)?.last_file_change();
    Ok(newest.iter().map(|entry| entry.at).chain(of_files).any(|at| at > answered).then(|| {
        format!(
            "This request was already answered on {}, and its response lacks newer orders. Import the response, then \
         export a new request to get them.",
            answered.day()
        )
    }))
}
