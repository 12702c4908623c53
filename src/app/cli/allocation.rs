//! The commands of `licraft rules` for single allocation rules.

use super::Context;
use super::console::errln;
use super::error::CliError;
use super::output::{Format, Row, print_list, print_one};
use super::place::Place;
use proto::admin::{
    AllocationClient, ExplainRequest, ListSeatRulesRequest, RuleTarget, RulesClient, SeatRule, SeatRuleKind,
    SeatRulesClient, SetAllocationRuleRequest, VirtualAccountRef,
};
use tonic::{Code, Response};

#[derive(clap::Subcommand, Debug)]
pub enum Verb {
    /// Allow a user, group or label to use a license. Once a license has an allow rule, requests that match no allow
    /// rule are denied.
    #[command(
        after_help = "Examples:\n  licraft rules allow SOLVER --group design\n  licraft rules allow SOLVER ann --remove"
    )]
    Allow(Rule),
    /// Deny a license to a user, group or label, even if an allow rule matches. A product that hides a user or host
    /// name which the rule needs is denied too.
    #[command(after_help = "Examples:\n  licraft rules deny SOLVER --group interns")]
    Deny(Rule),
    /// Reserve seats for a label, user or group. For a virtual account, use `licraft license transfer`.
    #[command(
        after_help = "Examples:\n  licraft rules reserve 'Operator Console' support 5\n  licraft rules reserve SOLVER --group design 4"
    )]
    Reserve(CountedRule),
    /// Limit the total that a user, group or label can hold. The user * stands for each user who has no other cap.
    #[command(after_help = "Examples:
  licraft rules cap 'Operator Console' ann 2
  licraft rules cap 'Operator Console' ann --remove
  licraft rules cap SOLVER --group interns 3")]
    Cap(CountedRule),
    /// Deny products without a user, host name or IP address that would bypass an idle, max-borrow or subnet rule.
    #[command(after_help = "Examples:\n  licraft rules deny-unidentified '*'")]
    DenyUnidentified(Pool),
    /// Allow a user, group or label to borrow a license. Once a license has such a rule, nobody else can borrow it.
    #[command(after_help = "Examples:\n  licraft rules allow-borrow SOLVER --group field")]
    AllowBorrow(Rule),
    /// Deny borrowing to everyone, or to a user, group or label.
    #[command(
        after_help = "Examples:\n  licraft rules deny-borrow SOLVER\n  licraft rules deny-borrow '*' --group interns"
    )]
    DenyBorrow {
        #[command(flatten)]
        pool: Pool,
        #[command(flatten)]
        target: OptionalTarget,
    },
    /// Limit for how long a license can be borrowed.
    #[command(
        after_help = "Examples:\n  licraft rules max-borrow SOLVER 3d\n  licraft rules max-borrow SOLVER 14d --group field"
    )]
    MaxBorrow(TimedRule),
    /// Keep a number of seats from being borrowed.
    #[command(after_help = "Examples:\n  licraft rules keep SOLVER 6")]
    Keep {
        #[command(flatten)]
        pool: Pool,
        /// Number of seats.
        #[arg(required_unless_present = "remove", conflicts_with = "remove")]
        count: Option<u64>,
    },
    /// Give a seat to a waiting product once its holder has reported being idle for this long.
    #[command(after_help = "Examples:\n  licraft rules idle SOLVER 30m")]
    Idle(TimedRule),
    /// Show whether a user on a host would get a license now, and which rule decides. Nothing is changed.
    #[command(after_help = "Examples:\n  licraft rules explain SOLVER --user ann --host lab-7 --address 192.0.2.7")]
    Explain(Inquiry),
}

#[derive(clap::Args, Debug)]
pub struct Pool {
    /// Name, entitlement tag or id:ID, or '*' for all licenses, including later ones.
    license: String,
    /// Remove the rule.
    #[arg(long)]
    remove: bool,
    #[command(flatten)]
    place: Place,
}

#[derive(clap::Args, Debug)]
pub struct Rule {
    #[command(flatten)]
    pool: Pool,
    /// The user, group or label. Without an option, it is the group of that name, or else a user (for `reserve`, a label).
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
}

#[derive(clap::Args, Debug)]
#[group(multiple = false)]
pub struct OptionalTarget {
    /// Only for this user.
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Only for this group.
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
    /// Only for products that send this label.
    #[arg(long, value_name = "NAME")]
    label: Option<String>,
}

#[derive(clap::Args, Debug)]
pub struct TimedRule {
    #[command(flatten)]
    pool: Pool,
    /// A number with a unit, such as 30m, 12h or 7d.
    #[arg(required_unless_present = "remove", conflicts_with = "remove", value_parser = input::duration::seconds)]
    duration: Option<u64>,
    #[command(flatten)]
    target: OptionalTarget,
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
    /// Treat the user as a member of this group.
    #[arg(long, value_name = "NAME")]
    group: Option<String>,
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
    #[arg(long, value_name = "ID", help_heading = "Advanced")]
    token_id: Option<u64>,
    /// The product borrows the licenses for this many days.
    #[arg(long, value_name = "DAYS")]
    borrow: Option<u64>,
    #[command(flatten)]
    place: Place,
}

impl Pool {
    /// The rule for everyone.
    fn request(self, kind: SeatRuleKind, count: Option<u64>) -> SetAllocationRuleRequest {
        let Self { license, remove, place } = self;
        let VirtualAccountRef { account, virtual_account } = place.into();
        let target = RuleTarget::Everyone.into();
        SetAllocationRuleRequest {
            account,
            virtual_account,
            license,
            kind: kind.into(),
            target,
            name: String::new(),
            count,
            remove,
        }
    }
}

impl Rule {
    fn request(self, kind: SeatRuleKind, count: Option<u64>) -> SetAllocationRuleRequest {
        let targets = [(self.user, RuleTarget::User), (self.group, RuleTarget::Group), (self.label, RuleTarget::Label)];
        let target = targets.into_iter().find_map(|(is_chosen, target)| is_chosen.then_some(target));
        SetAllocationRuleRequest {
            target: target.unwrap_or_default().into(),
            name: self.name,
            ..self.pool.request(kind, count)
        }
    }
}

impl OptionalTarget {
    fn narrow(self, request: SetAllocationRuleRequest) -> SetAllocationRuleRequest {
        let targets = [(self.user, RuleTarget::User), (self.group, RuleTarget::Group), (self.label, RuleTarget::Label)];
        match targets.into_iter().find_map(|(name, target)| Some((name?, target))) {
            Some((name, target)) => SetAllocationRuleRequest { name, target: target.into(), ..request },
            None => request,
        }
    }
}

pub async fn run(verb: Verb, context: &Context) -> Result<(), CliError> {
    let timed = |kind, TimedRule { pool, duration, target }| target.narrow(pool.request(kind, duration));
    let request = match verb {
        Verb::Allow(rule) => rule.request(SeatRuleKind::Allow, None),
        Verb::Deny(rule) => rule.request(SeatRuleKind::Deny, None),
        Verb::Reserve(CountedRule { rule, count }) => rule.request(SeatRuleKind::Reservation, count),
        Verb::Cap(CountedRule { rule, count }) => rule.request(SeatRuleKind::Cap, count),
        Verb::DenyUnidentified(pool) => pool.request(SeatRuleKind::DenyUnidentified, None),
        Verb::AllowBorrow(rule) => rule.request(SeatRuleKind::AllowBorrow, None),
        Verb::DenyBorrow { pool, target } => target.narrow(pool.request(SeatRuleKind::DenyBorrow, None)),
        Verb::MaxBorrow(rule) => timed(SeatRuleKind::MaxBorrow, rule),
        Verb::Keep { pool, count } => pool.request(SeatRuleKind::Keep, count),
        Verb::Idle(rule) => timed(SeatRuleKind::IdleTimeout, rule),
        Verb::Explain(inquiry) => return explain(inquiry, context).await,
    };
    set(request, context).await
}

async fn set(request: SetAllocationRuleRequest, context: &Context) -> Result<(), CliError> {
    let rule = context.call(request.clone(), async |rules: &mut RulesClient<_>, request| {
        match rules.check(request).await {
            // A repeated removal finds no rule. The change itself decides.
            Err(status) if status.code() == Code::NotFound => Ok(Response::new(None)),
            response => Ok(response?.map(Some)),
        }
    });
    let rule = rule.await?;
    let done = &confirmation(&request, rule.as_ref());
    context.change(done, request, AllocationClient::set_rule).await?;
    if let Some(warning) = rule.as_ref().and_then(warning) {
        errln!("{warning}");
    }
    if let Some(exclusion) = rule.and_then(|rule| rule.exclusion) {
        errln!("Warning: {exclusion}");
    }
    Ok(())
}

/// Names the target and the virtual account, because the server may have chosen them.
fn confirmation(request: &SetAllocationRuleRequest, rule: Option<&SeatRule>) -> String {
    let result = if request.remove { "removed" } else { "saved" };
    let Some(rule) = rule else { return format!("The rule was {result}.") };
    let consequence = match (rule.kind(), request.remove) {
        (SeatRuleKind::Allow, true) => " A license without allow rules is available to everyone.",
        (_, true) => "",
        (SeatRuleKind::Allow, false) => {
            " Only requests that match an allow rule get this license. Products keep what they already have."
        }
        (SeatRuleKind::AllowBorrow, false) => " Only requests that match such a rule can borrow this license.",
        (SeatRuleKind::IdleTimeout, false) => {
            " It applies to products that report being idle, while another one waits or was denied."
        }
        _ if rule.target() == RuleTarget::Label => " It applies to products that send this label.",
        _ => " Products keep what they already have.",
    };
    format!("The rule \"{}\" was {result} in virtual account {}.{consequence}", rule.rule, rule.virtual_account)
}

pub(super) fn warning(rule: &SeatRule) -> Option<String> {
    Some(format!(
        "Warning: \"{}\" for {} in {}: {}",
        rule.rule,
        rule.license,
        rule.virtual_account,
        rule.warning.as_ref()?
    ))
}

pub async fn list(place: Place, context: &Context) -> Result<(), CliError> {
    let VirtualAccountRef { account, virtual_account } = place.into();
    let request = ListSeatRulesRequest { account, virtual_account, ..Default::default() };
    let columns = ["account", "virtualAccount", "license", "kind", "name", "count", "inUse", "target"];
    let rules = context.call(request, SeatRulesClient::list).await?.rules;
    if context.format != Format::Table {
        context.list("allocation rules", &rules, &columns);
        return Ok(());
    }
    print_rules(&rules, context);
    Ok(())
}

/// The table for people, with the warnings.
pub(super) fn print_rules(rules: &[SeatRule], context: &Context) {
    let row = |rule: &SeatRule| {
        let row = Row::of(rule, &["account", "virtualAccount", "license", "rule", "lastMatched"]);
        row.without(&["inUse"]).with("inUse", rule.counted_use().into())
    };
    print_list(context.format, "allocation rules", &Vec::from_iter(rules.iter().map(row)));
    rules.iter().filter_map(warning).for_each(|warning| context.say(&warning));
}

async fn explain(inquiry: Inquiry, context: &Context) -> Result<(), CliError> {
    let Inquiry { license, user, group, host, address, label, count, token_id, borrow, place } = inquiry;
    let VirtualAccountRef { account, virtual_account } = place.into();
    let [user, host, address, label] = [user, host, address, label].map(Option::unwrap_or_default);
    let request = ExplainRequest {
        account,
        virtual_account,
        license,
        user,
        host,
        address,
        label,
        count: Some(count),
        token_id,
        borrow_days: borrow,
        group: group.unwrap_or_default(),
    };
    let result = context.call(request, AllocationClient::explain).await?;
    if context.format != Format::Table {
        print_one(context.format, &Row::of(&result, &["granted", "reason", "rule"]));
        return Ok(());
    }
    let groups = if result.groups.is_empty() { "none".into() } else { result.groups.join(", ") };
    context.say(&format!("{}\nVirtual account: {}\nGroups: {groups}", result.detail, result.virtual_account));
    for rule in &result.rules {
        let in_use = rule.counted_use().map(|count| format!(" ({count} in use)")).unwrap_or_default();
        context.say(&format!("Matches: {}{in_use}", rule.rule));
    }
    Ok(())
}
