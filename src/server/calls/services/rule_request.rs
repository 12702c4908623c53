//! Completes the request for one rule. What it leaves open is inferred if that is unambiguous, and asked otherwise.

use super::allocation::invalid;
use crate::caller::Permit;
use crate::view::View;
use license::{
    Account, Action, AllocationRule, Command, LicenseId, Place, RuleKind, RuleTarget as Target, RuleValue, SeatRule,
    State, VirtualAccount, VirtualAccountId,
};
use net::AdminError;
use proto::admin::{RuleTarget, SeatRuleKind, SetAllocationRuleRequest};

/// The kind of a message as the state knows it.
#[must_use]
pub const fn rule_kind(kind: SeatRuleKind) -> Option<RuleKind> {
    Some(match kind {
        SeatRuleKind::Unspecified => return None,
        SeatRuleKind::Reservation => RuleKind::Reserve,
        SeatRuleKind::Cap => RuleKind::Cap,
        SeatRuleKind::Allow => RuleKind::Allow,
        SeatRuleKind::Deny => RuleKind::Deny,
        SeatRuleKind::DenyUnidentified => RuleKind::DenyUnidentified,
        SeatRuleKind::AllowBorrow => RuleKind::AllowBorrow,
        SeatRuleKind::DenyBorrow => RuleKind::DenyBorrow,
        SeatRuleKind::MaxBorrow => RuleKind::MaxBorrow,
        SeatRuleKind::Keep => RuleKind::Keep,
        SeatRuleKind::IdleTimeout => RuleKind::IdleTimeout,
    })
}

/// The reverse of [`rule_kind`].
#[must_use]
pub fn seat_rule_kind(kind: RuleKind) -> SeatRuleKind {
    let mut all = (1..).map_while(|number| SeatRuleKind::try_from(number).ok());
    all.find(|known| rule_kind(*known) == Some(kind)).unwrap_or_default()
}

impl<'a> View<'a> {
    /// As [`Self::license`], but `*` is all licenses.
    pub(super) fn rule_license(&self, account: &Account, name: &str) -> Result<LicenseId, AdminError> {
        if name == "*" { Ok(LicenseId::ALL) } else { Ok(self.license(account, name)?.id) }
    }

    /// The virtual accounts that the caller sees, and that fit.
    pub(super) fn places(&self, account: &Account, fits: impl Fn(VirtualAccountId) -> bool) -> Vec<&'a VirtualAccount> {
        self.state
            .virtual_accounts(account.id)
            .filter(|va| self.sees(Place::VirtualAccount(va.id)) && fits(va.id))
            .collect()
    }

    /// The named virtual account. Without a name, the default one, unless only another one has `what` is needed.
    pub(super) fn inferred_place(
        &self,
        account: &Account,
        name: &str,
        what: &str,
        has_it: impl Fn(VirtualAccountId) -> bool,
    ) -> Result<&'a VirtualAccount, AdminError> {
        let places = if name.is_empty() { self.places(account, has_it) } else { Vec::new() };
        match places[..] {
            [only] => Ok(only),
            [_, _, ..] if places.iter().all(|va| va.id != account.default_va) => {
                Err(invalid("virtual_account", format!("several virtual accounts have {what}: {}", names(&places)))
                    .hint("choose one of them as the virtual account"))
            }
            _ => self.virtual_account_of(account, name),
        }
    }
}

pub(super) fn names(places: &[&VirtualAccount]) -> String {
    const SHOWN: usize = 5;
    let names = places.iter().take(SHOWN).map(|va| va.name.as_str());
    Vec::from_iter(names.chain((places.len() > SHOWN).then_some("and others"))).join(", ")
}

/// A complete request. Without a count, it removes the rule.
pub(super) struct RuleRequest {
    pub va: VirtualAccountId,
    pub license: LicenseId,
    kind: RuleKind,
    target: Target,
    count: Option<u64>,
}

impl RuleRequest {
    pub fn read(view: View<'_>, request: &SetAllocationRuleRequest) -> Result<(Permit, Self), AdminError> {
        let state = view.state;
        let account = view.account_with(&request.account, &request.license)?;
        // Its error comes after that of a missing permission.
        let license = view.rule_license(account, &request.license);
        let kind = rule_kind(request.kind());
        let name = input::typed::trim(&request.name);
        let has_it = |va| match &license {
            Ok(license) if request.remove => state.allocation_rules(va).any(|rule| {
                (rule.license, Some(rule.kind)) == (*license, kind)
                    && state.user_key(&rule.name) == state.user_key(name)
            }),
            Ok(license) => state.has_license(va, *license),
            Err(_) => false,
        };
        let what = if request.remove { "this rule" } else { "the license" };
        let va = view.inferred_place(account, &request.virtual_account, what, has_it)?;
        let permit = view.permit(Action::ManageInstances, Place::VirtualAccount(va.id))?;
        let license = license?;
        let kind = kind.ok_or_else(|| invalid("kind", "the kind of rule is missing or unknown"))?;
        let count = match (request.remove, request.count, kind.value()) {
            (true, ..) => None,
            (false, count, RuleValue::None) => Some(count.unwrap_or(0)),
            (false, None, RuleValue::Seconds) => return Err(invalid("count", "this rule needs a duration")),
            (false, None, _) => return Err(invalid("count", "this rule needs a count")),
            (false, count, _) => count,
        };
        let mut rule = Self { va: va.id, license, kind, target: Target::Everyone, count };
        rule.target = match request.target() {
            RuleTarget::User => Target::User(name.into()),
            RuleTarget::Label => Target::Label(name.into()),
            RuleTarget::Everyone | RuleTarget::Unspecified if name.is_empty() => Target::Everyone,
            RuleTarget::Everyone => return Err(invalid("name", "a rule for everyone has no name")),
            RuleTarget::Group => {
                check_place_of_group(view, account, va, name)?;
                Target::Group(view.group(va.id, name).map_err(|error| error.at("name"))?.id)
            }
            RuleTarget::Unspecified => rule.inferred_target(view, account, va, name)?,
        };
        Ok((permit, rule))
    }

    fn inferred_target(
        &self,
        view: View<'_>,
        account: &Account,
        va: &VirtualAccount,
        name: &str,
    ) -> Result<Target, AdminError> {
        let state = view.state;
        let (plain, sum) = match self.kind {
            RuleKind::Reserve => (Target::Label(name.into()), SeatRule::Reservation),
            _ => (Target::User(name.into()), SeatRule::Cap),
        };
        let exists = |target: &Target| state.allocation_rule((va.id, self.license), self.kind, target).is_some();
        // A script keeps changing the rule that it has made.
        if exists(&plain) {
            return Ok(plain);
        }
        check_place_of_group(view, account, va, name)?;
        let Some(group) = state.allocation_group_by_name(va.id, name) else { return Ok(plain) };
        let is_listed = sum == SeatRule::Cap && !state.groups_listing(va.id, &state.user_key(name)).is_empty();
        let is_sent = state.pools(va.id).any(|pool| state.held(va.id, pool.license, sum, name) > 0);
        if (is_listed || is_sent) && !exists(&Target::Group(group.id)) {
            return Err(invalid("target", format!("`{name}` is the name of a group and of a {plain}"))
                .hint(format!("say whether the rule is for the group or for the {plain}")));
        }
        Ok(Target::Group(group.id))
    }

    pub fn command(&self) -> Command {
        let &Self { va, license, kind, count, .. } = self;
        // It also works while an upgrade is not finished.
        let released = |rule, name: &str| Command::SetSeatRule { va, license, rule, name: name.to_owned(), count };
        match (kind, &self.target) {
            (RuleKind::Reserve, Target::Label(name)) => released(SeatRule::Reservation, name),
            (RuleKind::Cap, Target::User(name)) => released(SeatRule::Cap, name),
            (_, target) => Command::SetAllocationRule { va, license, kind, target: target.clone(), count },
        }
    }

    pub fn stored<'a>(&self, state: &'a State) -> Option<&'a AllocationRule> {
        state.allocation_rule((self.va, self.license), self.kind, &self.target)
    }
}

/// Fails if a group with this name exists, but only in other virtual accounts.
fn check_place_of_group(view: View<'_>, account: &Account, va: &VirtualAccount, name: &str) -> Result<(), AdminError> {
    let places = view.places(account, |va| view.state.allocation_group_by_name(va, name).is_some());
    if places.is_empty() || places.iter().any(|place| place.id == va.id) {
        return Ok(());
    }
    let [group, place] = [name, &va.name].map(input::shell::word);
    Err(invalid("name", format!("virtual account {} has no group `{name}`", va.name))
        .with_kind(net::Kind::NotFound)
        .because(format!("the group belongs to {}", names(&places)))
        .hint("create it there")
        .with(format!("group add {group} --virtual-account {place}")))
}
