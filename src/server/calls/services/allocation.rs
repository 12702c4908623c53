//! Allocation rules, the overage limit, and what they mean for a request.

use super::gone;
use super::long_lists::{Take, each};
use super::rule_request::{RuleRequest, names, seat_rule_kind};
use crate::caller::Permit;
use crate::service::{Call, Service};
use crate::view::{View, account_name, vendor_name};
use license::{AllocationRule, Command, Inquiry, OverUse, RuleTarget as Target, State};
use net::{AdminError, Kind};
use proto::admin::*;
use std::mem::take;
use std::net::IpAddr;
use tonic::Request;

impl proto::calls::SeatRules for Service {
    async fn list(&self, request: Request<ListSeatRulesRequest>) -> Result<ListSeatRulesReply, AdminError> {
        let (call, mut request) = Call::split(request)?;
        let place = VirtualAccountRef {
            account: take(&mut request.account),
            virtual_account: take(&mut request.virtual_account),
        };
        let limit = request.limit;
        let find = move |view: View<'_>, take: Take<'_, SeatRule>| {
            let vas = view.virtual_accounts(Some(&place))?;
            let rules = vas.iter().flat_map(|(_, va)| view.state.allocation_rules(va.id));
            // Only a rule without a virtual account has no message.
            each(rules, |rule| message(view.state, rule).unwrap_or_default(), &request, take)
        };
        self.long_list(&call, self.state(), limit, find, |rules, total| ListSeatRulesReply { rules, total }).await
    }

    async fn set(&self, request: Request<SetSeatRuleRequest>) -> Result<(), AdminError> {
        let (call, request) = Call::split(request)?;
        if !matches!(request.kind(), SeatRuleKind::Reservation | SeatRuleKind::Cap) {
            return Err(
                invalid("kind", "a rule is a reservation or a cap").hint("set allow and deny rules at allocation-rule")
            );
        }
        let SetSeatRuleRequest { account, virtual_account, license, kind, name, count } = request;
        let target = RuleTarget::Unspecified.into();
        let request = SetAllocationRuleRequest {
            account,
            virtual_account,
            license,
            kind,
            target,
            name,
            count,
            remove: count.is_none(),
        };
        self.change(&call, |view| rule_command(view, &request)).await.map(drop)
    }
}

impl proto::calls::Allocation for Service {
    async fn set_rule(&self, request: Request<SetAllocationRuleRequest>) -> Result<(), AdminError> {
        let (call, request) = Call::split(request)?;
        self.change(&call, |view| rule_command(view, &request)).await.map(drop)
    }

    async fn limit_overage(&self, request: Request<LimitOverageRequest>) -> Result<(), AdminError> {
        let (call, request) = Call::split(request)?;
        let command = |view: View<'_>| {
            let (_, license, permit) = view.managed_license(&request.account, &request.license)?;
            let limit = match input::name::look(&request.limit).as_str() {
                "vendor" => OverUse::Allow,
                "0" => OverUse::Refuse,
                "allow" if license.policy.over_use != OverUse::Allow => {
                    return Err(invalid("limit", "the overage limit cannot be looser than the vendor's")
                        .hint("`vendor` removes your own limit"));
                }
                text => text.parse().map_err(|_| {
                    invalid("limit", format!("`{text}` is not an overage limit"))
                        .hint("write refuse, a percentage such as 10%, or vendor")
                })?,
            };
            Ok((permit, Command::LimitOverage { license: license.id, limit }))
        };
        self.change(&call, command).await.map(drop)
    }

    async fn explain(&self, request: Request<ExplainRequest>) -> Result<Explanation, AdminError> {
        let (call, request) = Call::split(request)?;
        let state = self.state();
        let view = call.view(&state);
        let account = view.account_with(&request.account, &request.license)?;
        let token = request
            .token_id
            .map(|id| view.token(&TokenRef { id, account: format!("id:{}", account.id) }))
            .transpose()?;
        let license = view.license(account, &request.license)?;
        let has_license = |va| state.has_license(va, license.id);
        let va = match token.filter(|_| request.virtual_account.is_empty()) {
            Some(token) => token.va,
            None => view.inferred_place(account, &request.virtual_account, "the license", has_license)?.id,
        };
        if token.is_some_and(|token| token.va != va) {
            return Err(invalid("token_id", "the token is for another virtual account").hint("choose that one"));
        }
        let mut inquiry = Inquiry {
            count: request.count.unwrap_or(1),
            user: request.user.trim().to_owned(),
            label: request.label.trim().to_owned(),
            host: request.host.trim().to_owned(),
            address: request.address.trim().to_owned(),
            token: token.map(|token| token.id),
            borrow_days: request.borrow_days,
            ..Inquiry::default()
        };
        if !request.group.is_empty() {
            inquiry.group = Some(view.group(va, &request.group)?.id);
            if inquiry.user.is_empty() {
                inquiry.user = "any-member".into();
            }
        }
        if inquiry.borrow_days == Some(0) {
            return Err(invalid("borrow_days", "the borrowing period is 0 days").hint("ask for at least 1"));
        }
        if inquiry.count == 0 {
            return Err(invalid("count", "the count is 0").hint("ask for at least 1"));
        }
        if inquiry.address.is_empty() && inquiry.host.parse::<IpAddr>().is_ok() {
            inquiry.address = take(&mut inquiry.host);
        }
        if !inquiry.address.is_empty() && inquiry.address.parse::<IpAddr>().is_err() {
            return Err(invalid("address", format!("`{:.60}` is not an IP address", inquiry.address))
                .hint("write it like 192.0.2.7"));
        }
        let result = state.explain(va, license, &inquiry, state.time(self.now()))?;
        let mut explanation = explanation(&state, va, result);
        if inquiry.address.is_empty() && state.has_subnets(va) {
            explanation.detail += " No IP address was given, so no subnet has matched.";
        }
        Ok(explanation)
    }
}

pub(super) fn invalid(field: &'static str, message: impl Into<String>) -> AdminError {
    AdminError::new(Kind::Invalid, message.into()).at(field)
}

fn rule_command(view: View<'_>, request: &SetAllocationRuleRequest) -> Result<(Permit, Command), AdminError> {
    let (permit, rule) = RuleRequest::read(view, request)?;
    Ok((permit, rule.command()))
}

/// The rule that a request would save or remove.
pub(super) fn check(view: View<'_>, request: &SetAllocationRuleRequest) -> Result<SeatRule, AdminError> {
    let (_, rule) = RuleRequest::read(view, request)?;
    let (after, refusals) = view.state.rehearse([rule.command()]);
    if let Some(refusal) = refusals.into_iter().flatten().next() {
        return Err(match view.state.license(rule.license) {
            Some(license) if refusal.needs_overage_limit() => {
                AdminError::from(refusal).run(overage_command(view, license))
            }
            _ => refusal.into(),
        });
    }
    let state = if request.remove { view.state } else { &after };
    let mut checked = rule.stored(state).and_then(|rule| message(state, rule)).ok_or_else(|| gone("rule"))?;
    let account = view.account_with(&request.account, &request.license)?;
    let others = view.places(account, |va| va != rule.va && state.has_license(va, rule.license));
    if request.remove {
        checked.warning = None;
    } else if request.virtual_account.is_empty() && !others.is_empty() {
        let gap = format!("It does not cover the products in other virtual accounts: {}.", names(&others));
        checked.warning = Some(Vec::from_iter(checked.warning.into_iter().chain([gap])).join(" "));
    }
    let excluded = rule.stored(&after).and_then(|rule| view.state.excluded_by_first_allow(&after, rule));
    checked.exclusion = excluded.map(exclusion);
    Ok(checked)
}

/// The command that makes a reservation of this license possible.
pub(super) fn overage_command(view: View<'_>, license: &license::License) -> String {
    let command = format!("rules overage {} refuse", input::shell::word(&license.tag));
    if view.account_with("", &license.tag).is_ok() {
        return command;
    }
    format!("{command} --account {}", input::shell::word(account_name(view.state, Some(license.account))))
}

fn exclusion(excluded: std::collections::BTreeSet<String>) -> String {
    const NAMED: usize = 10;
    let others = excluded.len().saturating_sub(NAMED);
    let mut names = Vec::from_iter(excluded.into_iter().take(NAMED));
    names.extend((others > 0).then(|| format!("and {others} more")));
    let mut text = "This is the first allow rule, so it excludes everybody who does not match it.".to_owned();
    text.extend(
        (!names.is_empty()).then(|| format!(" That includes these current or recent users: {}.", names.join(", "))),
    );
    text
}

pub(super) fn message(state: &State, rule: &AllocationRule) -> Option<SeatRule> {
    let va = state.virtual_account(rule.va)?;
    let target = match rule.target {
        Target::User(_) => RuleTarget::User,
        Target::Group(_) => RuleTarget::Group,
        Target::Label(_) => RuleTarget::Label,
        Target::Everyone => RuleTarget::Everyone,
    };
    Some(SeatRule {
        account: account_name(state, Some(va.account)),
        vendor: vendor_name(state, va.account),
        virtual_account: va.name.clone(),
        license: state.license(rule.license).map_or("*", |license| &license.name).to_owned(),
        license_id: rule.license.0,
        kind: seat_rule_kind(rule.kind).into(),
        name: rule.name.clone(),
        count: rule.count,
        in_use: state.held_under(rule),
        target: target.into(),
        rule: rule.to_string(),
        last_matched: proto::time(state.last_match(rule)),
        warning: state.rule_warning(rule).or_else(|| state.name_warning(rule)),
        exclusion: None,
    })
}

fn explanation(state: &State, va: license::VirtualAccountId, result: license::Explanation) -> Explanation {
    let mut detail = match &result.denial {
        Some((_, text)) => format!("The request would be denied. {text}"),
        None if result.is_overage => {
            "The request would be granted as overage: the product would be Out of Compliance.".into()
        }
        None => "The request would be granted.".into(),
    };
    detail
        .extend(result.deciding_rule.iter().filter(|_| result.denial.is_none()).map(|rule| format!(" Rule: {rule}.")));
    detail.extend(
        result.queue_position.map(|position| format!(" If it waited, it would get queue position {position}.")),
    );
    if result.denial.is_none() {
        detail.extend(
            result.borrowed_until.map(|until| format!(" It would be borrowed until {}.", web::view::minute(until))),
        );
        detail.extend(
            result.bypassed.map(|(missing, rule)| {
                format!(" It has no {}, so it bypasses the rule \"{rule}\".", missing.attribute())
            }),
        );
    }
    Explanation {
        virtual_account: state.virtual_account(va).map(|va| va.name.clone()).unwrap_or_default(),
        granted: result.denial.is_none(),
        detail,
        reason: result.denial.map(|(reason, _)| reason.to_string()).unwrap_or_default(),
        rule: result.deciding_rule.unwrap_or_default(),
        overage: result.is_overage,
        queue_position: result.queue_position,
        user: result.user,
        groups: result.groups.iter().filter_map(|id| Some(state.allocation_group(*id)?.name.clone())).collect(),
        rules: result.matching_rules.iter().filter_map(|rule| message(state, rule)).collect(),
    }
}
