//! The licenses that a product takes and gives back. Each license has its own answer.

use super::*;
use std::fmt::Write;

/// How many changed counts an event names. It only mentions that there are more.
const NAMED_CHANGES: usize = 8;
/// Most messages about usage are shorter than this, in bytes.
const USAGE_MESSAGE: usize = 128;

/// Counts, sorted by license.
type Counts = Vec<(LicenseId, u64)>;

impl Apply<'_> {
    /// Sets the usage of an instance. Licenses that are not named are released. Of a refused license, the instance
    /// keeps what it has.
    pub fn use_licenses(
        &mut self,
        instance: &mut Instance,
        account: AccountId,
        asked: &[(String, u64)],
        sender: &Sender,
    ) -> Result<Vec<RefusedLicense>, Refusal> {
        let (mut wanted, mut refused) = self.wanted_usage(instance, account, asked)?;
        if *instance.usage != *wanted {
            self.take(instance, &mut wanted, &mut refused, sender);
        }
        if *instance.usage != *wanted {
            let mut concerns = instance.subjects();
            concerns.extend(differences(&instance.usage, &wanted).map(|(license, ..)| Subject::License(license)));
            self.settle_pools();
            let message = self.usage_message(instance, &wanted);
            self.inform_about(account, "usage-changed", message, concerns);
            let before = instance.counted();
            instance.usage = wanted.into();
            self.note_over_use(instance, &before);
        }
        self.note_refused(instance, account, &refused);
        Ok(refused)
    }

    /// The requested counts, without zeros, and the licenses that the instance can never have.
    fn wanted_usage(
        &self,
        instance: &Instance,
        account: AccountId,
        asked: &[(String, u64)],
    ) -> Result<(Counts, Vec<RefusedLicense>), Refusal> {
        if asked.len() > MAX_LICENSES_PER_INSTANCE {
            let message = format!("{} licenses; an instance uses at most {MAX_LICENSES_PER_INSTANCE}.", asked.len());
            return Err(refuse(Reason::Limit, message));
        }
        let (mut wanted, mut refused) = (Vec::with_capacity(asked.len()), Vec::new());
        for (tag, count) in asked {
            let (reason, for_all) = match self.state.license_by_tag(account, tag) {
                None => (Denial::Unknown, Reason::LicenseUnknown),
                Some(_) if *count > MAX_COUNT => {
                    return Err(refuse(Reason::Invalid, format!("\"{tag}\": {count} is more than {MAX_COUNT}.")));
                }
                Some(license) if license.export_controlled && *count > 0 && !instance.export_controlled => {
                    wanted.push((license.id, instance.count(license.id).min(*count)));
                    (Denial::ExportControlled, Reason::ExportControlled)
                }
                Some(license) => {
                    wanted.push((license.id, *count));
                    continue;
                }
            };
            let one = RefusedLicense { tag: inputs::cut(tag, MAX_TAG).to_owned(), count: *count, reason };
            if !self.state.has_policies() {
                return Err(refuse(for_all, one.to_string()));
            }
            refused.push(one);
        }
        wanted.sort_unstable();
        if wanted.windows(2).any(|w| w[0].0 == w[1].0) {
            return Err(refuse(Reason::Invalid, "A license is named twice; give each one count."));
        }
        wanted.retain(|(_, count)| *count > 0);
        Ok((wanted, refused))
    }

    /// Changes the pools. A count that the policy does not allow stays as it is, and is added to `refused`.
    fn take(&mut self, instance: &Instance, wanted: &mut Counts, refused: &mut Vec<RefusedLicense>, sender: &Sender) {
        let mut changes: Vec<_> = differences(&instance.usage, wanted).collect();
        // What is released can cover the others.
        changes.sort_by_key(|(_, before, after)| after > before);
        for (id, before, asked) in changes {
            let (copies, mut after) = (instance.copies(id), asked);
            if let Some(license) = self.state.license(id).filter(|_| asked > before) {
                let mut denial = None;
                if let Some((limit, reason)) = self.seat_limit(license, sender).filter(|(limit, _)| *limit < asked) {
                    (after, denial) = (limit.max(before), Some(reason));
                }
                let free = self.state.free(instance.va, id).map(|free| free / copies);
                if let Some(free) = free.filter(|free| *free < after - before) {
                    (after, denial) = (before, Some(Denial::NotEnough { free }));
                }
                refused.extend(denial.map(|reason| RefusedLicense { tag: license.tag.clone(), count: asked, reason }));
                wanted.iter_mut().filter(|(license, _)| *license == id).for_each(|(_, count)| *count = after);
            }
            if after != before {
                self.change_use(instance.va, id, before * copies, after * copies);
            }
        }
        wanted.retain(|(_, count)| *count > 0);
    }

    /// Records refused licenses as an event. If the product asks for the same ones again, there is no new event.
    fn note_refused(&mut self, instance: &Instance, account: AccountId, refused: &[RefusedLicense]) {
        let Some(first) = refused.first() else { return };
        if let Some(LastRequest { answer: LastAnswer::Authorized { refused: before, .. }, .. }) = &instance.last_request
            && before
                .iter()
                .map(|r| (&r.tag, r.reason.as_str()))
                .eq(refused.iter().map(|r| (&r.tag, r.reason.as_str())))
        {
            return;
        }
        let others = if refused.len() > 1 { " Other licenses were refused, too." } else { "" };
        let message = format!("{} did not receive a license. {first}{others}", instance.name());
        // An unknown tag can be any text.
        let message = message.replace(char::is_control, "?");
        let mut concerns = instance.subjects();
        concerns.extend(
            refused.iter().filter_map(|r| Some(Subject::License(self.state.license_by_tag(account, &r.tag)?.id))),
        );
        self.event_about(Severity::Minor, Some(account), "license-refused", message, concerns);
    }

    /// Changes the pools after a change that the product did not ask for. They have counted `before`.
    pub fn recount(&mut self, instance: &mut Instance, before: &[(LicenseId, u64)]) {
        for (license, before, after) in differences(before, &instance.counted()) {
            self.change_use(instance.va, license, before, after);
        }
        self.note_over_use(instance, before);
    }

    /// Gives back all licenses of an instance, which leaves its virtual account.
    pub fn give_back(&mut self, instance: &Instance) {
        self.recount(&mut Instance { usage: Arc::default(), ..instance.clone() }, &instance.counted());
    }

    /// Records which licenses an instance took although there were too few.
    fn note_over_use(&mut self, instance: &mut Instance, before: &[(LicenseId, u64)]) {
        if !self.state.has_policies() {
            return;
        }
        self.settle_pools();
        for (license, before, after) in differences(before, &instance.counted()) {
            let mut now = None;
            if let Some(pool) = self.state.pools.get_mut(&(instance.va, license)).filter(|pool| pool.shortage() > 0) {
                let (held, taken) = (instance.over_used(pool), after.saturating_sub(before).min(pool.shortage()));
                let count = (held + taken).saturating_sub(before.saturating_sub(after));
                Arc::make_mut(pool).over_used = pool.over_used - held + count;
                now = (count > 0).then_some(OverUsed { license, count, shortage: pool.shortages });
            }
            let others = instance.over_used.iter().filter(|over| over.license != license);
            instance.over_used = others.cloned().chain(now).collect();
        }
    }

    /// "NAME uses 2 of A, 0 of B, and 3 more changed."
    fn usage_message(&self, instance: &Instance, wanted: &[(LicenseId, u64)]) -> String {
        let mut message = String::with_capacity(USAGE_MESSAGE);
        // Writing to a `String` cannot fail.
        let _ = write!(message, "{} now uses", instance.name());
        let mut separator = " ";
        for (n, (license, _, after)) in differences(&instance.usage, wanted).enumerate() {
            if n == NAMED_CHANGES {
                message.push_str(", and other counts changed");
                break;
            }
            let name = self.state.license(license).map_or("", |l| &l.name);
            let _ = write!(message, "{separator}{after} of \"{name}\"");
            separator = ", ";
        }
        message.push('.');
        message
    }
}

/// The licenses with different counts, and both counts. Both lists are sorted by license.
fn differences<'a>(
    old: &'a [(LicenseId, u64)],
    new: &'a [(LicenseId, u64)],
) -> impl Iterator<Item = (LicenseId, u64, u64)> + 'a {
    let (mut old, mut new) = (old.iter().peekable(), new.iter().peekable());
    std::iter::from_fn(move || {
        loop {
            let license = match (old.peek(), new.peek()) {
                (None, None) => return None,
                (Some(o), None) => o.0,
                (None, Some(n)) => n.0,
                (Some(o), Some(n)) => o.0.min(n.0),
            };
            let before = old.next_if(|o| o.0 == license).map_or(0, |o| o.1);
            let after = new.next_if(|n| n.0 == license).map_or(0, |n| n.1);
            if before != after {
                return Some((license, before, after));
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_name_each_changed_license_once() {
        let list = |counts: &[(u64, u64)]| counts.iter().map(|(l, c)| (LicenseId(*l), *c)).collect::<Vec<_>>();
        let (old, new) = (list(&[(1, 5), (2, 1), (4, 9)]), list(&[(2, 1), (3, 7), (4, 8)]));
        let found: Vec<_> = differences(&old, &new).map(|(l, before, after)| (l.0, before, after)).collect();
        assert_eq!(found, [(1, 5, 0), (3, 0, 7), (4, 9, 8)]);
        assert_eq!(differences(&old, &old).count(), 0);
    }
}
