//! The purchased licenses of virtual accounts, and their history.

use super::{AdminReply, Caller, Entitle, SetPolicy};
use crate::change::Change;
use crate::records::*;
use crate::refusal::{Result, check_text, refused};
use crate::service::Service;
use documents::RefusalReason;
use documents::{LicenseTerms, TermTerms};
use license::{MAX_COUNT, MAX_COVERS, MAX_LICENSES_PER_ACCOUNT, MAX_TERMS, Millis};

impl Service {
    /// Sets the term with this billing and end. With a quantity of 0, only the catalog entry is left.
    pub(super) fn entitle(&self, entitle: Entitle, change: &mut Change) -> Result<AdminReply> {
        let now = change.now;
        check_purchase(
            (&entitle.tag, &entitle.name),
            entitle.quantity,
            entitle.term_start.unwrap_or(now),
            entitle.term_end,
        )?;
        let (smart, va, tag) = (&entitle.smart_account, &entitle.virtual_account, &entitle.tag);
        self.virtual_account(smart, va)?;
        let key = EntitlementRecord::key(smart, va, tag);
        let known = self.store.get::<EntitlementRecord>(&key)?;
        if known.is_none() && self.entitlements(smart, va)?.len() >= MAX_LICENSES_PER_ACCOUNT {
            let message = format!("{smart}/{va} already has {MAX_LICENSES_PER_ACCOUNT} licenses, the maximum");
            return Err(refused(RefusalReason::Invalid, message));
        }
        let before = known.clone().map(|k| (k.license.terms, k.license.covered_by, k.license.policy));
        let (terms, covered_before, policy) = before.unwrap_or_default();
        let terms = new_terms(&entitle, terms, now)?;
        let covered_by = match &entitle.covered_by {
            None => covered_before,
            Some(tags) => self.check_covers(smart, va, tag, tags)?,
        };
        let done = format!("{smart}/{va} has {} of {tag} ({}).", entitle.quantity, entitle.name);
        let license = LicenseTerms {
            tag: entitle.tag,
            name: entitle.name,
            export_controlled: entitle.export_controlled,
            terms,
            covered_by,
            policy: entitle.policy.applied_to(policy)?,
        };
        let record = EntitlementRecord {
            smart_account: entitle.smart_account,
            virtual_account: entitle.virtual_account,
            license,
        };
        if known.as_ref().is_none_or(|known| known.license != record.license) {
            change.order(known.as_ref(), Some(&record));
        }
        change.batch.put(&key, &record);
        Ok(AdminReply::Done(done))
    }

    pub(super) fn set_policy(&self, asked: SetPolicy, change: &mut Change) -> Result<AdminReply> {
        let SetPolicy { smart_account: smart, virtual_account: va, tag, policy } = asked;
        let key = EntitlementRecord::key(&smart, &va, &tag);
        let missing =
            || refused(RefusalReason::NotFound, format!("{smart}/{va} has no license {tag}; entitle it first"));
        let known = self.store.get::<EntitlementRecord>(&key)?.ok_or_else(missing)?;
        let mut record = known.clone();
        record.license.policy = policy.applied_to(record.license.policy)?;
        if known.license != record.license {
            change.order(Some(&known), Some(&record));
        }
        change.batch.put(&key, &record);
        Ok(AdminReply::Done(format!(
            "The policy of {tag} is saved. {smart}/{va} receives it with the next synchronization."
        )))
    }

    /// Checks the rule that `tags` cover `tag`. They must be other licenses of the virtual account, and
    /// `tag` must not cover them.
    fn check_covers(&self, smart: &str, va: &str, tag: &str, tags: &[String]) -> Result<Vec<String>> {
        let invalid = |message: String| Err(refused(RefusalReason::Invalid, message));
        if tags.len() > MAX_COVERS {
            return invalid(format!("a license can be covered by at most {MAX_COVERS} others"));
        }
        let licenses = self.entitlements(smart, va)?;
        let mut seen: Vec<&str> = Vec::new();
        for cover in tags {
            if seen.contains(&cover.as_str()) {
                return invalid(format!("{cover} is named twice; name each license once"));
            }
            seen.push(cover);
            if !licenses.iter().any(|l| l.tag == *cover) {
                let message = format!("{smart}/{va} has no license {cover} that could cover {tag}; entitle it first");
                return Err(refused(RefusalReason::NotFound, message));
            }
        }
        let mut next = 0;
        while let Some(cover) = seen.get(next).copied() {
            if cover == tag {
                return invalid(format!("{tag} would cover itself; remove one of the rules"));
            }
            let above = licenses.iter().filter(|l| l.tag == cover).flat_map(|l| &l.covered_by);
            let above: Vec<&str> = above.map(String::as_str).filter(|tag| !seen.contains(tag)).collect();
            seen.extend(above);
            next += 1;
        }
        Ok(tags.to_vec())
    }

    /// The orders of the given smart account, virtual account and license, newest first.
    pub(super) fn list_orders(
        &self,
        caller: &Caller,
        wanted: (Option<&str>, Option<&str>, Option<&str>),
        limit: u64,
    ) -> Result<AdminReply> {
        let last = self.meta()?.last_order;
        let is = |wanted: Option<&str>, found: &str| wanted.is_none_or(|wanted| wanted == found);
        let mut orders = Vec::new();
        for seq in (last.saturating_sub(Order::RING) + 1..=last).rev() {
            let Some(order) = self.store.get::<Order>(&Order::key(seq))? else { break };
            let (smart, va, tag) = wanted;
            let named = is(smart, &order.smart_account) && is(va, &order.virtual_account) && is(tag, &order.tag);
            if named && caller.sees(&order.smart_account) {
                orders.push(order);
            }
            if orders.len() as u64 >= limit {
                break;
            }
        }
        Ok(AdminReply::Orders(orders))
    }
}

/// Replaces the term with this billing and end. A quantity of 0 removes all terms.
fn new_terms(entitle: &Entitle, mut terms: Vec<TermTerms>, now: Millis) -> Result<Vec<TermTerms>> {
    if entitle.quantity == 0 {
        return Ok(Vec::new());
    }
    let end = entitle.term_end.map(|e| e.0);
    // Keep the start if none is given, because transfers on on-prem servers identify a term by its start.
    let same = |t: &TermTerms| (t.billing, t.end) == (entitle.billing, end);
    let known_start = terms.iter().find(|t| same(t)).map(|t| Millis(t.start));
    terms.retain(|t| !same(t));
    let start = entitle.term_start.or(known_start).unwrap_or(now).0;
    terms.push(TermTerms { quantity: entitle.quantity, start, end, billing: entitle.billing });
    if terms.len() > MAX_TERMS {
        return Err(refused(RefusalReason::Invalid, format!("a license has at most {MAX_TERMS} terms")));
    }
    Ok(terms)
}

pub(super) fn check_purchase(
    (tag, name): (&str, &str),
    quantity: u64,
    start: Millis,
    end: Option<Millis>,
) -> Result<()> {
    check_text("license tag", tag)?;
    check_text("license name", name)?;
    if tag.len() > license::MAX_TAG {
        return Err(crate::refusal::invalid("license tag", format!("a tag has at most {} bytes", license::MAX_TAG)));
    }
    if quantity > MAX_COUNT {
        return Err(refused(RefusalReason::Invalid, format!("the quantity is at most {MAX_COUNT}")));
    }
    if end.is_some_and(|end| end <= start) {
        return Err(refused(RefusalReason::Invalid, "the term must end after it starts"));
    }
    Ok(())
}
