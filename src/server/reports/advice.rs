//! What to buy, and why. Every page, report, alert and notification, and the vendor, show this one result.

use super::buying::{Position, Stock, boundaries, buy, covers};
use super::{Scope, Trend};
use license::{Alert, AlertKind, DenialOutcome, License, Place, Requirement, VendorAdvice};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use web::view::counted;

/// The advice for one license.
pub struct Advice<'a> {
    pub license: &'a License,
    /// The virtual accounts of the chosen place that have or require it, the worst off first.
    pub here: Vec<Position<'a>>,
    /// What is spare in the same account, the best first. Licenses that cover this one follow if they are needed.
    pub spare: Vec<Position<'a>>,
    pub to_buy: u64,
    /// How many of these come with terms that begin within [`Trend::DAYS`].
    pub ordered: u64,
    /// How many more will be missing in that time, because terms end.
    pub to_renew: u64,
    /// See [`license::State::hindering_rule`].
    pub rule: Option<(u64, &'a str)>,
    /// Reserved, and not in use.
    reserved: u64,
}

impl<'a> Advice<'a> {
    /// The licenses that need attention, the most urgent first.
    #[must_use]
    pub fn all(scope: &Scope<'a>) -> Vec<Self> {
        let state = scope.state;
        let strained = scope.vas.iter().flat_map(|(_, va)| state.strained_licenses(va.id));
        let changing = scope.holdings().filter(|one| boundaries(state, one.pool, Trend::DAYS).next().is_some());
        let licenses = strained.filter_map(|id| state.license(id)).chain(changing.map(|one| one.license));
        let groups: BTreeSet<_> = licenses.map(|license| (license.account, state.group(&license.id))).collect();
        let stocks = groups.into_iter().map(|(account, group)| Stock::of(scope, account, group, scope.place));
        let mut all = Vec::from_iter(stocks.flat_map(|stock| Self::of_group(&stock)).filter(Self::needs_attention));
        all.sort_by_cached_key(|one| (Reverse((one.missing(), one.to_renew)), proto::natural(&one.license.name)));
        all
    }

    #[must_use]
    pub fn of(scope: &Scope<'a>, license: &'a License) -> Self {
        let stock = Stock::of(scope, license.account, scope.state.group(&license.id), scope.place);
        let found = Self::of_group(&stock).into_iter().find(|advice| advice.license.id == license.id);
        found.unwrap_or_else(|| Self::for_today(&stock, license, 0))
    }

    pub(crate) fn of_group(stock: &Stock<'a>) -> Vec<Self> {
        let later = Vec::from_iter(stock.boundaries(Trend::DAYS).into_iter().map(|at| stock.at(at)));
        let today = stock.to_buy();
        let with_renewals = buy(stock.state, later.iter().collect(), today.clone());
        let lasting = later.last().map(|last| stock.still_needed(last, with_renewals.clone()));
        let advice = |(id, to_buy): (_, u64)| {
            Some(Self {
                ordered: lasting.as_ref().map_or(0, |lasting| to_buy.saturating_sub(lasting[&id])),
                to_renew: with_renewals[&id] - to_buy,
                ..Self::for_today(stock, stock.state.license(id)?, to_buy)
            })
        };
        today.into_iter().filter_map(advice).collect()
    }

    fn for_today(stock: &Stock<'a>, license: &'a License, to_buy: u64) -> Self {
        let is_own = |one: &Position<'_>| one.holding.license.id == license.id;
        let mut here = Vec::from_iter(stock.here.iter().filter(|one| is_own(one)).cloned());
        here.sort_by_key(|one| one.balance);
        let rule = here.iter().filter_map(|one| stock.state.hindering_rule(one.holding.va.id, license.id)).max();
        let reserved = here.iter().map(|one| stock.state.reserved_unused(one.holding.va.id, license.id)).sum();
        let mut advice = Self { license, here, spare: Vec::new(), to_buy, ordered: 0, to_renew: 0, rule, reserved };
        let spare = || stock.positions().filter(|one| one.spare() > 0).cloned();
        advice.spare.extend(spare().filter(is_own));
        if advice.spare.iter().map(Position::spare).sum::<u64>() < advice.movable() {
            advice
                .spare
                .extend(spare().filter(|one| !is_own(one) && covers(stock.state, one.holding.license.id, license.id)));
        }
        advice.spare.sort_by_key(|one| (!is_own(one), Reverse(one.spare())));
        advice
    }

    #[must_use]
    pub fn needs_attention(&self) -> bool {
        self.missing() + self.to_renew > 0 || self.rule.is_some() || self.is_lower_bound()
    }

    pub fn sum(&self, value: impl Fn(&Position<'a>) -> u64) -> u64 {
        self.here.iter().map(value).sum()
    }

    #[must_use]
    pub fn purchased(&self) -> u64 {
        self.sum(|one| one.holding.pool.purchased)
    }

    #[must_use]
    pub fn required(&self) -> u64 {
        self.sum(|one| one.required.quantity)
    }

    /// In the virtual accounts that have too few.
    #[must_use]
    pub fn missing(&self) -> u64 {
        self.sum(Position::missing)
    }

    /// The part of [`Self::missing`] that denied products lack now.
    #[must_use]
    pub fn unmet(&self) -> u64 {
        self.sum(|one| {
            one.missing().saturating_sub(one.holding.pool.shortage()).min(one.holding.pool.unmet_by_shortage)
        })
    }

    /// How many of the missing licenses a transfer can cover.
    #[must_use]
    pub fn movable(&self) -> u64 {
        self.missing().saturating_sub(self.to_buy)
    }

    #[must_use]
    pub fn is_lower_bound(&self) -> bool {
        self.here.iter().any(|one| one.required.is_lower_bound)
    }

    /// As in "Buy 2: products need 5, with 3 purchased."
    #[must_use]
    pub fn sentence(&self) -> String {
        let mut reason = self.reason();
        if let (1.., Some(short), Some(source)) = (self.movable(), self.here.first(), self.spare.first()) {
            reason += &format!("; {} lacks {}", short.holding.va.name, short.missing());
            reason += &format!(
                ", and {} can spare {} of {}",
                source.holding.va.name,
                source.spare(),
                source.holding.license.tag
            );
        }
        if let Some((requests, rule)) = self.rule {
            let requests = counted(requests, "request", "requests");
            reason += &format!("; the rule \"{rule}\" has denied or delayed {requests} in the last week");
        }
        format!("{}: {reason}.", self.action())
    }

    /// A rule can name users, so the vendor learns only that there is one.
    #[must_use]
    pub fn for_vendor(&self) -> VendorAdvice {
        let rules = if self.rule.is_some() { "; the customer's own rules have denied or delayed requests" } else { "" };
        let mut advice = VendorAdvice::default();
        advice.to_buy = self.to_buy;
        advice.purchased = self.purchased();
        advice.reason = format!("{}: {}{rules}.", self.action(), self.reason());
        advice
    }

    fn action(&self) -> String {
        let buy = if self.is_lower_bound() { "buy at least" } else { "buy" };
        let steps = [(buy, self.to_buy), ("transfer", self.movable()), ("renew", self.to_renew)].into_iter();
        let steps =
            Vec::from_iter(steps.filter(|(_, count)| *count > 0).map(|(verb, count)| format!("{verb} {count}")));
        match steps.join(" and ").split_at_checked(1) {
            Some((first, rest)) => first.to_uppercase() + rest,
            None if self.rule.is_some() => "Buy nothing, and check the rules".into(),
            None if self.is_lower_bound() => "Cannot tell".into(),
            None => "Buy nothing".into(),
        }
    }

    fn reason(&self) -> String {
        let required = self.required();
        let requests = self.sum(|one| one.required.requests);
        let now = self.sum(|one| one.holding.pool.in_use + one.holding.pool.unmet_by_shortage);
        let mut reason = if requests > 0 {
            let seats = counted(required, "seat", "seats");
            let requests = counted(requests, "request", "requests");
            format!("{seats} would have served {} % of the last {requests} at once", Requirement::PERCENT)
        } else if required > now {
            format!("products needed {required} on several days of the last week")
        } else {
            format!("products need {required}")
        };
        reason += &format!(", with {} purchased", self.purchased());
        let outlier = self.here.iter().filter_map(|one| one.required.outlier).max();
        let has_substitutes =
            self.here.iter().any(|one| one.holding.pool.purchased + one.missing() < one.required.quantity);
        let remarks = [
            has_substitutes.then(|| "substitutes cover some".to_owned()),
            (self.reserved > 0).then(|| format!("idle reservations, now {}, come on top", self.reserved)),
            (self.ordered > 0).then(|| format!("an order that starts later has {} of them", self.ordered)),
            (self.to_renew > 0).then(|| format!("a term expires within {} days", Trend::DAYS)),
            self.is_lower_bound()
                .then(|| "the records cannot tell how many denied jobs would have overlapped".to_owned()),
            outlier.map(|count| format!("a single request for {count} is not counted")),
        ];
        reason.extend(remarks.into_iter().flatten().map(|remark| format!("; {remark}")));
        reason
    }
}

impl Scope<'_> {
    /// What to do about an open alert. The advice is not stored with it, because it changes with each request, and
    /// depends on what the reader may see.
    #[must_use]
    pub fn alert_action(&self, alert: &Alert) -> String {
        use AlertKind::{InsufficientLicenses, LicensesDenied, LicensesRunningOut};
        debug_assert!(self.place == Place::Server, "an alert has the same advice on each page");
        let tag = alert.key.source.splitn(3, '/').nth(2);
        match alert.account.zip(tag).and_then(|(account, tag)| self.state.license_by_tag(account, tag)) {
            Some(license) if matches!(alert.key.kind, InsufficientLicenses | LicensesDenied | LicensesRunningOut) => {
                let mut sentences = self.sentences.lock();
                let advice = sentences.entry(license.id).or_insert_with(|| Advice::of(self, license).sentence());
                let mut action = format!("{advice} {}", alert.action);
                action.extend(
                    self.latest_requester(alert, license).map(|who| format!(" The latest request is from {who}.")),
                );
                action
            }
            _ => alert.action.clone(),
        }
    }

    fn latest_requester(&self, alert: &Alert, license: &License) -> Option<String> {
        if alert.key.kind != AlertKind::LicensesDenied {
            return None;
        }
        let va = self.state.virtual_account_by_name(license.account, alert.key.source.split('/').nth(1)?)?;
        let unserved = self.state.pool_denials(va.id, license.id).filter(|one| one.outcome != DenialOutcome::Granted);
        unserved.max_by_key(|record| (record.denials > 0, record.last_attempt)).map(super::denials::who)
    }
}
