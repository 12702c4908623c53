//! Sets the total or the policy of one of a customer's licenses.

use super::{announce_sales, load_book, load_catalog, save_catalog, sharing_warnings};
use crate::refusal::{Result, refused, with_warnings};
use crate::store::{Change, Snapshot};
use documents::RefusalReason;
use orders::{SetLicense, SetPolicy};

pub fn entitle(snapshot: &Snapshot, request: SetLicense, change: &mut Change) -> Result<String> {
    let tag = request.tag.clone();
    let quantity = request.quantity;
    let mut warnings = request.policy.warnings();
    let before = load_book(snapshot, &request.smart_account, &request.virtual_account)?;
    let mut book = before.clone();
    let mut catalog = load_catalog(snapshot)?;
    book.entitle(request, &mut catalog, &mut change.context())?;
    save_catalog(&catalog, change);
    book.save(&before, change)?;
    let what = quantity.map_or_else(|| tag.clone(), |quantity| format!("{quantity} of {tag}"));
    change.audit("entitle", &format!("{}: {what}", book.customer()));
    let mut holdings = book.holdings(&[&tag], change.now);
    book.spell_out_rules(&mut holdings, |_| change.now);
    let confirmation = book.confirmation(&book.news(&before).join("\n"), &holdings);
    announce_sales(&before, &book, None, change);
    warnings = book.quote(&before, &[], warnings, change.now).warnings;
    warnings.extend(sharing_warnings(snapshot, &before, &book)?);
    let lines = [vec![confirmation], book.new_exceptions(&before), book.reduced_conversions(&before)].concat();
    Ok(with_warnings(lines.join("\n"), &warnings))
}

pub fn set_policy(snapshot: &Snapshot, asked: SetPolicy, change: &mut Change) -> Result<String> {
    let SetPolicy { smart_account: smart, virtual_account: va, tag, policy } = asked;
    let before = load_book(snapshot, &smart, &va)?;
    if !before.held.contains_key(&tag) {
        let message = format!("{smart}/{va} has no license {tag}; entitle it first");
        return Err(refused(RefusalReason::NotFound, message));
    }
    let mut book = before.clone();
    let mut warnings = policy.warnings();
    book.set_policy(&load_catalog(snapshot)?, &tag, policy, &change.context())?;
    book.save(&before, change)?;
    warnings.extend(sharing_warnings(snapshot, &before, &book)?);
    let done = format!("The policy of {tag} is saved. {smart}/{va} receives it with the next synchronization.");
    Ok(with_warnings(done, &warnings))
}
