//! The commands of `licraft seat` for allocation rules.

use super::Context;
use super::error::CliError;
use super::output::{Format, Row, print_one};
use super::place::Place;
use proto::admin::allocation_client::AllocationClient;
use proto::admin::seat_rules_client::SeatRulesClient;
use proto::admin::{
    ExplainRequest, ListSeatRulesRequest, RuleTarget, SeatRuleKind, SetAllocationRuleRequest, SetSeatRuleRequest,
    VirtualAccountRef,
};

#[derive(clap::Subcommand, Debug)]
pub enum Verb {
    /// Allow a user, group or label to use a license. Once a license has an allow rule, requests that match no allow
    /// rule are denied.
    #[command(
        after_help = "Examples:\n  licraft seat allow SOLVER --group design\n  licraft seat allow SOLVER ann --remove"
    )]
    Allow(Rule),
    /// Deny a license to a user, group or label, even if an allow rule matches.
    #[command(after_help = "Examples:\n  licraft seat deny SOLVER --group interns")]
    Deny(Rule),
    /// Reserve seats for a label, user or group. For a virtual account, use `licraft license transfer`.
    #[command(
        after_help = "Examples:\n  licraft seat reserve 'Operator Console' support 5\n  licraft seat reserve SOLVER --group design 4"
    )]
    Reserve(CountedRule),
    /// Limit the total that a user, group or label can hold. The user * stands for each user who has no other cap.
    #[command(after_help = "Examples:
  licraft seat cap 'Operator Console' ann 2
  licraft seat cap 'Operator Console' ann --remove
  licraft seat cap SOLVER --group interns 3")]
    Cap(CountedRule),
    /// List the allocation rules.
    #[command(after_help = "Examples:\n  licraft seat rules")]
    Rules(Place),
    /// Show whether a user on a host would get a license now, and which rule decides. Nothing is changed.
    #[command(after_help = "Examples:\n  licraft seat explain SOLVER --user ann --host lab-7 --address 192.0.2.7")]
    Explain(Inquiry),
}

#[derive(clap::Args, Debug)]
pub struct Rule {
    /// Name, entitlement tag or id:ID.
    license: String,
    /// The user, group or label. Without an option, it is a label for `reserve`, and otherwise a user.
    name: String,
    /// NAME is a user.
    #[arg(long, group = "target")]
    user: bool,
    /// NAME is a group.
    #[arg(long, group = "target")]
    group: bool,
    /// NAME is a label that products send.
    #[arg(long, group = "target")]
    label: bool,
    /// Remove the rule.
    #[arg(long)]
    remove: bool,
    #[command(flatten)]
    place: Place,
}

#[derive(clap::Args, Debug)]
pub struct CountedRule {
    #[command(flatten)]
    rule: Rule,
    /// Number of seats.
    #[arg(required_unless_present = "remove", conflicts_with = "remove")]
    count: Option<u64>,
}

#[derive(clap::Args, Debug)]
pub struct Inquiry {
    /// Name, entitlement tag or id:ID.
    license: String,
    /// The user who requests the license.
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// The host name that the product sends.
    #[arg(long, value_name = "NAME")]
    host: Option<String>,
    /// The IP address from which the request arrives, for groups with subnets.
    #[arg(long, value_name = "IP")]
    address: Option<String>,
    /// The label that the product sends.
    #[arg(long)]
    label: Option<String>,
    /// Number of licenses.
    #[arg(long, value_name = "N", default_value_t = 1)]
    count: u64,
    /// ID of the product's token, if the token sets the user or the group.
    #[arg(long, value_name = "ID")]
    token_id: Option<u64>,
    #[command(flatten)]
    place: Place,
}

pub async fn run(verb: Verb, context: &Context) -> Result<(), CliError> {
    match verb {
        Verb::Allow(rule) => set(SeatRuleKind::Allow, rule, None, context).await,
        Verb::Deny(rule) => set(SeatRuleKind::Deny, rule, None, context).await,
        Verb::Reserve(CountedRule { rule, count }) => set(SeatRuleKind::Reservation, rule, count, context).await,
        Verb::Cap(CountedRule { rule, count }) => set(SeatRuleKind::Cap, rule, count, context).await,
        Verb::Rules(place) => list(place, context).await,
        Verb::Explain(inquiry) => explain(inquiry, context).await,
    }
}

async fn set(kind: SeatRuleKind, rule: Rule, count: Option<u64>, context: &Context) -> Result<(), CliError> {
    let Rule { license, name, user, group, label, remove, place } = rule;
    let VirtualAccountRef { account, virtual_account } = place.into();
    let targets = [(user, RuleTarget::User), (group, RuleTarget::Group), (label, RuleTarget::Label)];
    let target = targets.into_iter().find_map(|(is_chosen, target)| is_chosen.then_some(target));
    let done = &confirmation(kind, target, &name, remove);
    // Older servers know only this call.
    if target.is_none() && matches!(kind, SeatRuleKind::Reservation | SeatRuleKind::Cap) {
        let request = SetSeatRuleRequest { account, virtual_account, license, kind: kind.into(), name, count };
        return context.change(done, request, |c, r| async move { SeatRulesClient::new(c).set(r).await }).await;
    }
    let target = target.unwrap_or_default().into();
    let request =
        SetAllocationRuleRequest { account, virtual_account, license, kind: kind.into(), target, name, count, remove };
    context.change(done, request, |c, r| async move { AllocationClient::new(c).set_rule(r).await }).await
}

/// Names the rule's target, because a group's name without `--group` makes a rule for a user.
fn confirmation(kind: SeatRuleKind, target: Option<RuleTarget>, name: &str, is_removed: bool) -> String {
    let target = match (target, kind) {
        (Some(RuleTarget::Group), _) => format!("group {name}"),
        (Some(RuleTarget::Label), _) | (None, SeatRuleKind::Reservation) => format!("label {name}"),
        _ if name == "*" => "each user".to_owned(),
        _ => format!("user {name}"),
    };
    let result = match (kind, is_removed) {
        (SeatRuleKind::Allow, true) => "removed. A license without allow rules is available to everyone",
        (SeatRuleKind::Allow, false) => {
            "saved. Only requests that match an allow rule get this license. Products keep what they already have"
        }
        (_, true) => "removed",
        (_, false) => "saved. Products keep what they already have",
    };
    format!("The rule for {target} was {result}.")
}

async fn list(place: Place, context: &Context) -> Result<(), CliError> {
    let VirtualAccountRef { account, virtual_account } = place.into();
    let request = ListSeatRulesRequest { account, virtual_account, ..Default::default() };
    let reply = context.call(request, |c, r| async move {
        SeatRulesClient::new(c).max_decoding_message_size(usize::MAX).list(r).await
    });
    let columns = ["account", "virtualAccount", "license", "kind", "name", "count", "inUse", "target"];
    context.list("allocation rules", &reply.await?.rules, &columns);
    Ok(())
}

async fn explain(inquiry: Inquiry, context: &Context) -> Result<(), CliError> {
    let Inquiry { license, user, host, address, label, count, token_id, place } = inquiry;
    let VirtualAccountRef { account, virtual_account } = place.into();
    let [user, host, address, label] = [user, host, address, label].map(Option::unwrap_or_default);
    let request =
        ExplainRequest { account, virtual_account, license, user, host, address, label, count: Some(count), token_id };
    let result = context.call(request, |c, r| async move { AllocationClient::new(c).explain(r).await }).await?;
    if context.format != Format::Table {
        print_one(context.format, &Row::of(&result, &["granted", "reason", "rule"]));
        return Ok(());
    }
    let groups = if result.groups.is_empty() { "none".into() } else { result.groups.join(", ") };
    context.say(&format!("{}\nGroups: {groups}", result.detail));
    for rule in &result.rules {
        let in_use = if rule.name == "*" { String::new() } else { format!(" ({} in use)", rule.in_use) };
        context.say(&format!("Matches: {}{in_use}", rule.rule));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_confirmation_names_the_target_of_the_rule() {
        for (kind, target, name, expected) in [
            (SeatRuleKind::Cap, None, "design", "user design"),
            (SeatRuleKind::Cap, Some(RuleTarget::Group), "design", "group design"),
            (SeatRuleKind::Cap, None, "*", "each user"),
            (SeatRuleKind::Reservation, None, "support", "label support"),
        ] {
            assert_eq!(confirmation(kind, target, name, true), format!("The rule for {expected} was removed."));
        }
    }
}
