//! The catalog of old licenses, and their conversion. Each one is converted once, for one customer.

use super::{StoredBook, announce_sales, check_tag, load_catalog, save_catalog};
use crate::refusal::{Result, check_text, refused, with_warnings};
use crate::store::{CentralEvent, Change, Snapshot, key};
use documents::{BillingKind, Digest, LicenseTerms, OldQuestion, RefusalReason, TermTerms};
use license::{ConversionStatus, Millis, Verdict};
use orders::moment;
use orders::{Catalog, Counting, PolicyChange, check_perpetual, check_purchase};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct OldLicense {
    #[schemars(with = "String")]
    pub sha256: Digest,
    pub description: String,
    /// The id of the only smart account that can convert it.
    pub owner: Option<u64>,
    /// The policy applies only if the virtual account does not have the license yet.
    pub becomes: Vec<LicenseTerms>,
    pub changed: Millis,
    pub converted: Option<Converted>,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Converted {
    pub smart_account: String,
    pub virtual_account: String,
}

/// Sets one of the licenses that an old license becomes.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SetOldLicense {
    /// The digest of the license file, or of a serial number or text without surrounding white space.
    #[schemars(with = "String")]
    pub sha256: Digest,
    pub description: String,
    /// Only this customer can convert it. `None`: no change.
    pub smart_account: Option<String>,
    pub tag: String,
    pub name: String,
    /// 0 removes the license.
    pub quantity: u64,
    /// The first moment after the term.
    #[serde(default, deserialize_with = "moment::term_end")]
    pub term_end: Option<Millis>,
    /// The new license never expires. Without an end, this is required.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub perpetual: bool,
    #[serde(default)]
    #[schemars(with = "Option<bool>")]
    pub export_controlled: bool,
    #[serde(default)]
    pub policy: PolicyChange,
}

impl OldLicense {
    pub(crate) const TABLE: &str = "old-license";

    pub(crate) fn key(old: Digest) -> String {
        key(&[Self::TABLE, &old.to_string()])
    }

    /// What it becomes.
    #[must_use]
    pub fn in_words(&self) -> String {
        let licenses: Vec<_> =
            self.becomes.iter().map(|license| format!("{} ({})", license.name, license.terms_in_words())).collect();
        if licenses.is_empty() { "nothing".into() } else { licenses.join(", ") }
    }

    #[must_use]
    pub fn status(&self) -> String {
        self.converted
            .as_ref()
            .map_or_else(|| "open".into(), |by| format!("converted for {}/{}", by.smart_account, by.virtual_account))
    }

    /// `book` with an order for what this becomes.
    fn added_to(
        &self,
        book: &StoredBook,
        catalog: &Catalog,
        change: &mut Change,
    ) -> std::result::Result<StoredBook, &'static str> {
        let now = change.now;
        if self.becomes.iter().flat_map(|license| &license.terms).any(|term| term.has_ended(now)) {
            return Err("Its term has ended. Ask the vendor.");
        }
        let mut new = book.clone();
        new.convert(&self.description, &self.becomes, catalog, &mut change.context());
        new.check_limits(book, now)
            .map_err(|_| "The account has no room for more licenses or terms. Ask the vendor.")?;
        Ok(new)
    }
}

pub fn set_old_license(snapshot: &Snapshot, asked: SetOldLicense, change: &mut Change) -> Result<String> {
    let SetOldLicense { sha256, description, smart_account, tag, name, quantity, term_end, policy, .. } = asked;
    check_text("description", &description)?;
    check_purchase((&tag, &name), quantity, change.now, term_end)?;
    if quantity > 0 {
        check_perpetual(&tag, term_end, asked.perpetual)?;
    }
    let key = OldLicense::key(sha256);
    let mut old = OldLicense { sha256, description, changed: change.now, ..snapshot.get(&key)?.unwrap_or_default() };
    if old.converted.is_some() {
        return Err(refused(
            RefusalReason::InUse,
            format!("this legacy license is already {}; change the entitlement there", old.status()),
        ));
    }
    if let Some(name) = smart_account {
        old.owner = Some(snapshot.smart_account(&name)?.id);
    }
    check_tag(snapshot, &tag, old.becomes.iter().map(|license| &license.tag))?;
    let before = old.becomes.extract_if(.., |license| license.tag == tag).next();
    let mut warnings = policy.warnings();
    let listed = load_catalog(snapshot)?.get(&tag).map(|listed| listed.policy.clone()).unwrap_or_default();
    // The catalog fills each rule that has its initial value.
    if policy.counted_by == Some(Counting::Instance) && listed.counting() != Counting::Instance.as_str() {
        warnings.push(format!(
            "{tag} will be counted by {}, as in the catalog. To count it by instance, make an exception with `licraft \
             central entitle`.",
            listed.counting()
        ));
    }
    let policy = if before.is_some() { policy } else { policy.for_new_license(&listed) };
    let policy = policy.applied_to(before.map(|license| license.policy).unwrap_or_default())?;
    let terms = vec![TermTerms {
        quantity,
        start: change.now.0,
        end: term_end.map(|end| end.0),
        billing: BillingKind::Prepaid,
        series: 0,
    }];
    old.becomes.extend((quantity > 0).then_some(LicenseTerms {
        tag,
        name,
        export_controlled: asked.export_controlled,
        terms,
        covered_by: Vec::new(),
        policy,
    }));
    if old.becomes.is_empty() {
        change.batch.remove(&key)
    } else {
        change.batch.put(&key, &old)
    }
    Ok(with_warnings(format!("{} becomes {}.", old.description, old.in_words()), &warnings))
}

/// Answers the questions of a synchronization, and adds the converted licenses to `book`.
pub fn convert_old_licenses(
    snapshot: &Snapshot,
    book: &mut StoredBook,
    asked: &[OldQuestion],
    change: &mut Change,
) -> Result<Vec<Verdict>> {
    let mut catalog = if asked.is_empty() { Catalog::default() } else { load_catalog(snapshot)? };
    let actor = std::mem::replace(&mut change.actor, "conversion".into());
    let verdicts = asked.iter().map(|asked| convert_one(snapshot, book, &mut catalog, asked, change)).collect();
    save_catalog(&catalog, change);
    change.actor = actor;
    verdicts
}

fn convert_one(
    snapshot: &Snapshot,
    book: &mut StoredBook,
    catalog: &mut Catalog,
    asked: &OldQuestion,
    change: &mut Change,
) -> Result<Verdict> {
    let verdict = |status, detail: &str| Ok(Verdict { status, detail: detail.to_owned() });
    let (smart, va, key) = (&book.account.smart_account, &book.account.name, OldLicense::key(asked.old));
    let customer = snapshot.smart_account(smart)?.id;
    let Some(old) = snapshot.get::<OldLicense>(&key)?.filter(|old| old.owner.is_none_or(|owner| owner == customer))
    else {
        return verdict(
            ConversionStatus::Refused,
            "The vendor does not know it. Check the spelling, or ask the vendor.",
        );
    };
    if let Some(by) = &old.converted {
        let whom = if by.smart_account == *smart {
            format!("{smart}/{}", by.virtual_account)
        } else {
            "another customer".into()
        };
        return verdict(
            ConversionStatus::AlreadyConverted,
            &format!("It was converted on {} for {whom}.", machine::date(old.changed)),
        );
    }
    let number = change.meta.last_order_number;
    let new = match old.added_to(book, catalog, change) {
        Ok(new) if asked.convert => new,
        tried => {
            change.meta.last_order_number = number;
            return match tried {
                Ok(_) => verdict(ConversionStatus::Ready, &old.in_words()),
                Err(why) => verdict(ConversionStatus::Refused, why),
            };
        }
    };
    new.save(book, change)?;
    announce_sales(book, &new, None, change);
    old.becomes.iter().for_each(|license| catalog.learn(license));
    change.audit("convert", &format!("{} for {smart}/{va}", old.description));
    change.announce(CentralEvent {
        message: format!("{} is converted to {}.", old.description, old.in_words()),
        order: new.orders().last().map(|order| order.id()),
        ..CentralEvent::about("old-license-converted", smart, Some(va))
    });
    let converted = Some(Converted { smart_account: smart.clone(), virtual_account: va.clone() });
    change.batch.put(&key, &OldLicense { converted, changed: change.now, ..old.clone() });
    *book = new;
    verdict(ConversionStatus::Converted, &old.in_words())
}
