//! Licenses: the quantity and usage of each virtual account.

use super::long_lists::{Take, each_as};
use super::{gone, time_value};
use crate::service::{Call, Service};
use crate::view::{View, account_name, vendor_name};
use license::{Command, LicenseId, MAX_USAGE_DAYS, Millis, State, UsageTotal, VirtualAccountId};
use machine::date;
use net::{AdminError, Kind};
use proto::admin::*;
use proto::{Row, Value, time};
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use tonic::Request;

/// The default number of days of usage.
const USAGE_DAYS: u64 = 30;
/// The policy of most licenses.
static DEFAULT_POLICY: LazyLock<Policy> = LazyLock::new(|| policy(&license::Policy::default()));

/// Passes the requested licenses to `take`, but only those whose pools are `wanted`. Returns the number on all pages.
/// It blocks while it reads all pools.
///
/// # Errors
/// When the request names an unknown account, virtual account or field.
pub fn each_license(
    view: View<'_>,
    mut asked: ListLicensesRequest,
    wanted: impl Fn(&license::Pool, &State) -> bool,
    take: Take<'_, License>,
) -> Result<u64, AdminError> {
    let state = view.state;
    let account = std::mem::take(&mut asked.account);
    let place = VirtualAccountRef { account, virtual_account: std::mem::take(&mut asked.virtual_account) };
    let vas = view.virtual_accounts(Some(&place))?;
    let pools = vas.iter().flat_map(|place| state.pools(place.1.id).map(move |pool| (pool, place)));
    let pools = pools.filter(|(pool, _)| wanted(pool, state));
    let mut pools = Vec::from_iter(pools.filter_map(|(pool, place)| Some((state.license(pool.license)?, pool, place))));
    // Rows that are equal in the requested order stay sorted by name. Many pools share each name.
    let (mut licenses, mut places) = (BTreeMap::new(), BTreeMap::new());
    for (license, _, (account, va)) in &pools {
        licenses.entry(license.id).or_insert_with(|| [&license.name, &license.tag].map(|name| proto::natural(name)));
        places.entry(va.id).or_insert_with(|| [&account.name, &va.name].map(|name| proto::natural(name)));
    }
    pools.sort_by_cached_key(|(license, _, (_, va))| (&licenses[&license.id], &places[&va.id]));
    each_as(
        pools,
        |(license, pool, &(account, va))| {
            let (terms, policy) = Default::default();
            let overage_limit = overage_limit(license);
            LicenseRow { state, license, pool, account, va, now: state.now(), terms, policy, overage_limit }
        },
        |row| message(state, row.license, row.va, row.pool),
        &asked,
        take,
    )
}

impl Service {
    /// As [`proto::calls::Licenses::list`], but only the licenses whose pools are `wanted`.
    ///
    /// # Errors
    /// As [`each_license`].
    pub async fn licenses_where(
        &self,
        request: Request<ListLicensesRequest>,
        wanted: fn(&license::Pool, &State) -> bool,
    ) -> Result<ListLicensesReply, AdminError> {
        let (call, asked) = Call::split(request)?;
        let limit = asked.limit;
        let find = move |view: View<'_>, take: Take<'_, License>| each_license(view, asked.clone(), wanted, take);
        self.long_list(&call, self.state(), limit, find, |licenses, total| ListLicensesReply { licenses, total }).await
    }
}

impl proto::calls::Licenses for Service {
    async fn list(&self, request: Request<ListLicensesRequest>) -> Result<ListLicensesReply, AdminError> {
        self.licenses_where(request, |_, _| true).await
    }

    async fn show(&self, request: Request<LicenseRef>) -> Result<LicenseDetail, AdminError> {
        let (call, asked) = Call::split(request)?;
        let state = self.state();
        detail(call.view(&state), &asked)
    }

    async fn transfer(&self, request: Request<TransferLicenseRequest>) -> Result<LicenseDetail, AdminError> {
        let repeated = self.has_answered(&request);
        let (call, TransferLicenseRequest { account, license, from, to, quantity, term_start, dry_run }) =
            Call::split(request)?;
        let (named, start, before) = (LicenseRef { account, license }, machine::parse_date(&term_start), self.state());
        if start.is_none() && !term_start.is_empty() {
            let error = AdminError::new(Kind::Invalid, format!("`{term_start}` is not a day"));
            return Err(error.hint("write the start of the term like 2030-01-01"));
        }
        let find = |view: View<'_>| {
            let (account, license, permit) = view.managed_license(&named.account, &named.license)?;
            let vas = [view.virtual_account_of(account, &from)?.id, view.virtual_account_of(account, &to)?.id];
            Ok::<_, AdminError>((permit, license.id, vas))
        };
        let command = |view: View<'_>| {
            find(view).map(|(permit, license, vas)| (permit, Command::transfer(license, vas, quantity, start)))
        };
        let after = if dry_run {
            let (after, refusals) = before.rehearse([command(call.view(&before))?.1]);
            refusals.into_iter().flatten().next().map_or(Ok(after), Err)?
        } else {
            self.change(&call, command).await?;
            State::clone(&self.state())
        };
        let mut detail = detail(call.view(&after), &named).map_err(|_| gone("license"))?;
        // The names of a repeated request may be gone.
        if let Ok((_, license, vas)) = find(call.view(&after)) {
            let split = before.split_terms((vas[0], license), quantity, start).into_iter().filter(|_| !repeated);
            let moved = split.flat_map(|[moved, _]| moved);
            detail.moved = moved.filter_map(|moved| Some(term(after.license(license)?, &moved, after.now()))).collect();
            let outlook = |va: &license::VirtualAccount| {
                let (lowest_balance, at) = after.lowest_balance(va.id, license);
                Outlook { virtual_account: va.name.clone(), lowest_balance, day: date(at) }
            };
            detail.outlook = vas.iter().filter_map(|va| after.virtual_account(*va)).map(outlook).collect();
            if let [Some(from), Some(to)] = vas.map(|va| after.virtual_account(va)) {
                detail.warnings = after.transfer_warnings(license, [from, to]);
            }
        }
        Ok(detail)
    }

    async fn label(&self, request: Request<LabelLicenseRequest>) -> Result<LicenseDetail, AdminError> {
        let (call, LabelLicenseRequest { account, license, add, remove }) = Call::split(request)?;
        let named = LicenseRef { account, license };
        let command = |view: View<'_>| {
            let (_, license, permit) = view.managed_license(&named.account, &named.license)?;
            Ok((permit, Command::LabelLicense { license: license.id, add, remove }))
        };
        self.change(&call, command).await?;
        self.license(&call, &named)
    }

    async fn usage(&self, request: Request<UsageRequest>) -> Result<UsageReply, AdminError> {
        let (call, asked) = Call::split(request)?;
        let (state, days) = (self.state(), asked.days.unwrap_or(USAGE_DAYS));
        if !(1..=MAX_USAGE_DAYS as u64).contains(&days) {
            let message = format!("usage over time can be shown for 1 to {MAX_USAGE_DAYS} days");
            return Err(AdminError::new(Kind::Invalid, message).because("older days are not kept"));
        }
        let pools = pools_with_usage(call.view(&state), asked)?;
        let today = state.now().0 / Millis::DAY;
        let from = (today + 1).saturating_sub(days);
        // This takes some time for all licenses of a large account.
        let totals = tokio::task::spawn_blocking(move || state.usage(pools, from..=today)).await;
        let totals = totals.map_err(|error| AdminError::new(Kind::Internal, error.to_string()))?;
        Ok(UsageReply { days: totals.iter().map(usage_day).collect() })
    }
}

impl Service {
    /// The answer to a change: the current license.
    fn license(&self, call: &Call, named: &LicenseRef) -> Result<LicenseDetail, AdminError> {
        let state = self.state();
        detail(call.view(&state), named).map_err(|_| gone("license"))
    }
}

/// The license in the virtual accounts that the caller sees.
fn detail(view: View<'_>, named: &LicenseRef) -> Result<LicenseDetail, AdminError> {
    let state = view.state;
    let license = view.license(view.account_with(&named.account, &named.license)?, &named.license)?;
    let place = VirtualAccountRef { account: format!("id:{}", license.account), ..Default::default() };
    let vas = view.virtual_accounts(Some(&place))?;
    let licenses =
        vas.iter().filter_map(|(_, va)| Some(message(state, license, va, state.pool(va.id, license.id)?))).collect();
    let name = |id| state.license(id).map(|l| l.name.clone()).unwrap_or_default();
    let seen = |id: &LicenseId| state.license(*id).is_some_and(|license| view.sees_license(license));
    let loan = |va: &license::VirtualAccount, loan: license::Loan| Loan {
        virtual_account: va.name.clone(),
        from: name(loan.from),
        to: name(loan.to),
        count: loan.count,
        lacked: loan.lacked,
        spare: loan.spare,
        rules: state.rules_between(loan.to, loan.from).into_iter().filter(seen).map(name).collect(),
    };
    let loans = vas
        .into_iter()
        .flat_map(|(_, va)| state.loans(va.id, license.id).into_iter().map(move |l| loan(va, l)))
        .collect();
    let proof_expires = time(upstream::Deadlines::of_license(license).proof_expires);
    Ok(LicenseDetail { licenses, loans, proof_expires, ..Default::default() })
}

/// The requested licenses as current or former pools.
fn pools_with_usage(view: View<'_>, asked: UsageRequest) -> Result<Vec<(VirtualAccountId, LicenseId)>, AdminError> {
    let UsageRequest { account, virtual_account, license, .. } = asked;
    let state = view.state;
    let of = view.account_with(&account, &license)?;
    let account = format!("id:{}", of.id);
    let whole = virtual_account.is_empty() && view.sees(license::Place::Account(of.id));
    let deleted = state.deleted_virtual_accounts().filter(|(account, ..)| whole && *account == of.id);
    let vas = view.virtual_accounts(Some(&VirtualAccountRef { account, virtual_account }))?;
    let vas = vas.into_iter().map(|(_, va)| va.id).chain(deleted.map(|(_, va, _)| va));
    if license.is_empty() {
        let licenses = |va| state.licenses_with_usage(va).into_iter().map(move |license| (va, license));
        return Ok(vas.flat_map(licenses).collect());
    }
    let license = view.license(of, &license)?.id;
    Ok(vas.map(|va| (va, license)).collect())
}

fn usage_day(total: &UsageTotal) -> UsageDay {
    UsageDay {
        date: date(Millis(total.day * Millis::DAY)),
        purchased: total.purchased,
        in_use: total.in_use,
        peak_in_use: total.peak,
        substitution: total.substitution,
        lowest_balance: total.lowest,
        status: status(total.short > 0).into(),
        out_of_compliance: total.short,
    }
}

/// The values of [`message`], without copies of the texts. The terms and the policy are made only if they are needed.
struct LicenseRow<'a> {
    state: &'a State,
    license: &'a license::License,
    pool: &'a license::Pool,
    account: &'a license::Account,
    va: &'a license::VirtualAccount,
    now: Millis,
    terms: OnceCell<Vec<Term>>,
    policy: OnceCell<Box<Policy>>,
    overage_limit: String,
}

impl Row for LicenseRow<'_> {
    const FIELDS: &'static [&'static str] = License::FIELDS;

    fn value(&self, field: usize) -> Value<'_> {
        let Self { license, pool, account, va, now, .. } = *self;
        match Self::FIELDS[field] {
            "id" => Value::Number(license.id.0.into()),
            "license" => Value::Text(&license.name),
            "tag" => Value::Text(&license.tag),
            "account" => Value::Text(&account.name),
            "virtualAccount" => Value::Text(&va.name),
            "virtualAccountId" => Value::Number(va.id.0.into()),
            "billing" => {
                let billing = current_billing(pool, now);
                Value::Word(billing.into(), billing.as_str_name())
            }
            "purchased" => Value::Number(pool.purchased.into()),
            "inUse" => Value::Number(pool.in_use.into()),
            "substitution" => Value::Number(pool.substitution.into()),
            "balance" => Value::Number(pool.balance().into()),
            "status" => {
                let status = status(pool.balance() < 0);
                Value::Word(status.into(), status.as_str_name())
            }
            "labels" => (&license.labels).into(),
            "alerts" => Value::List(alerts(self.state, pool).map(Value::Text).collect()),
            "outOfComplianceSince" => time_value(pool.out_of_compliance_since),
            "exportControlled" => Value::Flag(license.export_controlled),
            "terms" => self.terms.get_or_init(|| pool.terms.iter().map(|t| term(license, t, now)).collect()).into(),
            "policy" if license.policy == license::Policy::default() => (&*DEFAULT_POLICY).into(),
            "policy" => (&**self.policy.get_or_init(|| Box::new(policy(&license.policy)))).into(),
            "unmet" => Value::Number(pool.unmet.into()),
            "reserved" => Value::Number(self.state.reserved_unused(va.id, license.id).into()),
            "waiting" => Value::Number(waiting(self.state, pool).into()),
            "vendor" => self.state.shown_vendor(account.id).map_or(Value::None, Value::Text),
            "overageLimit" => Value::Text(&self.overage_limit),
            _ => Value::None,
        }
    }
}

fn alerts<'a>(state: &'a State, pool: &'a license::Pool) -> impl Iterator<Item = &'a str> {
    state.pool_alerts(pool.va, pool.license).into_iter().map(|alert| -> &'a str { alert.key.kind.title() })
}

fn message(state: &State, license: &license::License, va: &license::VirtualAccount, pool: &license::Pool) -> License {
    License {
        id: license.id.0,
        license: license.name.clone(),
        tag: license.tag.clone(),
        account: account_name(state, Some(va.account)),
        vendor: vendor_name(state, va.account),
        virtual_account: va.name.clone(),
        virtual_account_id: va.id.0,
        billing: current_billing(pool, state.now()).into(),
        purchased: pool.purchased,
        in_use: pool.in_use,
        substitution: pool.substitution,
        balance: pool.balance(),
        status: status(pool.balance() < 0).into(),
        labels: license.labels.clone(),
        alerts: alerts(state, pool).map(str::to_owned).collect(),
        out_of_compliance_since: time(pool.out_of_compliance_since),
        export_controlled: license.export_controlled,
        terms: pool.terms.iter().map(|t| term(license, t, state.now())).collect(),
        policy: Some(policy(&license.policy)),
        unmet: pool.unmet,
        waiting: waiting(state, pool),
        reserved: state.reserved_unused(va.id, license.id),
        overage_limit: overage_limit(license),
    }
}

fn waiting(state: &State, pool: &license::Pool) -> u64 {
    state.queue(pool.va, pool.license).count() as u64
}

fn overage_limit(license: &license::License) -> String {
    if license.overage_limit == license::OverUse::Allow { String::new() } else { license.overage_limit.to_string() }
}

/// A policy as all interfaces show it.
#[must_use]
pub fn policy(policy: &license::Policy) -> Policy {
    Policy {
        over_use: policy.over_use.to_string(),
        lease_seconds: policy.lease_seconds,
        copies: policy.copies.to_string(),
        borrow_days: policy.longest_borrow(),
        counted_by: policy.counting().to_owned(),
        meter: policy.meter.as_ref().map(ToString::to_string).unwrap_or_default(),
        first_report_days: policy.meter.as_ref().map_or(0, |meter| meter.first_report_days),
        report_days: policy.meter.as_ref().map_or(0, |meter| meter.report_days),
        attributes: policy.attributes.iter().map(|(name, value)| format!("{name}={value}")).collect(),
        grace_days: policy.grace() / Millis::DAY,
        versions: policy.versions.as_ref().map(ToString::to_string).unwrap_or_default(),
        maintenance_until: policy.maintenance_until.clone().unwrap_or_default(),
        hold_days: policy.hold_days,
    }
}

const fn status(short: bool) -> LicenseStatus {
    if short { LicenseStatus::OutOfCompliance } else { LicenseStatus::InCompliance }
}

fn current_billing(pool: &license::Pool, now: Millis) -> Billing {
    let valid = pool.terms.iter().filter(|term| term.in_force(now));
    billing(valid.map(|term| term.billing).max().unwrap_or(license::Billing::Prepaid))
}

const fn billing(billing: license::Billing) -> Billing {
    match billing {
        license::Billing::Prepaid => Billing::Prepaid,
        license::Billing::Usage => Billing::Usage,
    }
}

fn term(license: &license::License, term: &license::Term, now: Millis) -> Term {
    let status = match term.end {
        _ if now < term.start => TermStatus::NotStarted,
        Some(end) if end <= now && license.is_suspended(term) => TermStatus::Suspended,
        Some(end) if end <= now => TermStatus::Expired,
        _ => TermStatus::Active,
    };
    Term {
        quantity: term.quantity,
        start: time(term.start),
        end: time(term.end),
        billing: billing(term.billing).into(),
        status: status.into(),
        first_day: term.start.day(),
        last_day: term.end.map(Millis::last_day).unwrap_or_default(),
        last_usable_day: license.stop(term).map(Millis::last_day).unwrap_or_default(),
        final_end: license.is_final(term),
    }
}
