//! What a request would get now. It is carried out on a copy of the state, so the result cannot differ from a real one.

use crate::allocation::{AllocationRule, MemberKind, Occasion, RuleKind, SeatRule};
use crate::basics::{Denial, GroupId, InstanceId, Millis, Refusal, RefusedLicense, TokenId, VirtualAccountId};
use crate::command::Stamp;
use crate::products::{Instance, Sender};
use crate::requests::check_borrower;
use crate::state::{Apply, Changes, State, UPKEEP};
use crate::terms::License;

/// Who asks for how many licenses. Texts can be empty.
#[derive(Clone, Debug, Default)]
pub struct Inquiry {
    pub count: u64,
    pub user: String,
    pub label: String,
    pub host: String,
    pub address: String,
    /// The token with which the product has registered.
    pub token: Option<TokenId>,
    /// It borrows the licenses for this many days.
    pub borrow_days: Option<u64>,
    /// The user counts as a member of this group.
    pub group: Option<GroupId>,
}

/// The result of an [`Inquiry`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// With the text that the product would get. `None`: the request is granted.
    pub denial: Option<(Denial, String)>,
    /// Whether the product would be out of compliance.
    pub is_overage: bool,
    /// Where the same request would be in the queue if it waited.
    pub queue_position: Option<u64>,
    /// The rule that denies the request, allows it, or has reserved its licenses.
    pub deciding_rule: Option<String>,
    pub matching_rules: Vec<AllocationRule>,
    pub user: String,
    pub groups: Vec<GroupId>,
    /// A rule that might apply if the request had this part of an identity.
    pub bypassed: Option<(MemberKind, AllocationRule)>,
    pub borrowed_until: Option<Millis>,
}

impl State {
    /// Explains the request of a new product whose version the vendor allows.
    ///
    /// # Errors
    /// If the request as a whole would be refused.
    pub fn explain(
        &self,
        va: VirtualAccountId,
        license: &License,
        inquiry: &Inquiry,
        now: Millis,
    ) -> Result<Explanation, Refusal> {
        let (instance, denied) = self.try_request(va, license, inquiry, now, false)?;
        let queue_position = match self.try_request(va, license, inquiry, now, true)?.1 {
            Some(RefusedLicense { reason: Denial::Queued { place }, .. }) => Some(place),
            _ => None,
        };
        let matching = |kind| {
            Vec::from_iter(self.rules(va, license.id).into_iter().flat_map(|rules| rules.matching(kind, &instance)))
        };
        let mut rules = [RuleKind::Deny, RuleKind::Allow, RuleKind::Reserve].map(matching).concat();
        let deciding_rule = match &denied {
            Some(denied) => self.deciding_rule(&instance, denied),
            None => rules
                .iter()
                .find(|rule| rule.kind == RuleKind::Allow || self.held_under(rule) < rule.count)
                .map(ToString::to_string),
        };
        rules.extend(self.caps(&instance, license.id).map(|(_, rule)| rule));
        let all = self.rules(va, license.id);
        let borrowing = inquiry.borrow_days.map(|_| Occasion::Borrowing);
        for occasion in borrowing.into_iter().chain([Occasion::Idleness]) {
            all.inspect(|all| all.each_applying(occasion, &instance, |rule| rules.push(rule)));
        }
        let bypassed =
            [Occasion::Request].into_iter().chain(borrowing).find_map(|occasion| all?.bypassed(occasion, &instance));
        Ok(Explanation {
            bypassed: bypassed.map(|(missing, rule)| (missing, rule.clone())),
            borrowed_until: instance.borrowed().max(),
            denial: denied.map(|denied| (denied.reason, self.denial_text(&instance, &denied))),
            is_overage: instance.over_used_in(license.id).is_some(),
            queue_position,
            deciding_rule,
            matching_rules: rules.into_iter().cloned().collect(),
            user: instance.name_for(SeatRule::Cap).to_owned(),
            groups: instance.holder.as_ref().map(|holder| holder.groups.clone()).unwrap_or_default(),
        })
    }

    fn try_request(
        &self,
        va: VirtualAccountId,
        license: &License,
        inquiry: &Inquiry,
        now: Millis,
        waits: bool,
    ) -> Result<(Instance, Option<RefusedLicense>), Refusal> {
        let mut copy = self.clone();
        let mut changes = Changes::new();
        let mut apply = Apply::new(&mut copy, &mut changes, UPKEEP, now.max(self.now()));
        apply.take_time(Stamp { at: apply.now, wall: apply.now.plus(self.meta.clock_ahead) });
        apply.active_account(license.account)?;
        apply.change_license(license.id, |license| license.policy.versions = None);
        apply.source = Some(inquiry.address.clone());
        // As a checkout and `licraft agent run` do.
        apply.enforces = true;
        if let Some(group) = inquiry.group {
            let name = apply.group_in(va, group)?.name.clone();
            apply.change_group(va, &name, &[(MemberKind::User, inquiry.user.clone())], &[], false)?;
        }
        let mut instance = Instance { id: InstanceId(apply.next_id()), ..apply.state.imagined(va, inquiry) };
        apply.put_instance(instance.clone());
        let sender = Sender {
            user: inquiry.user.clone(),
            label: inquiry.label.clone(),
            seats: Some(Vec::new()),
            waits,
            borrow_days: inquiry.borrow_days,
            ..Sender::default()
        };
        check_borrower(&instance, &sender)?;
        let usage = [(license.tag.clone(), inquiry.count)];
        let mut refused = apply.use_licenses(&mut instance, license.account, &usage, &sender, false)?;
        refused.extend(apply.take_back(&mut instance, &sender));
        apply.lease_seats(&mut instance, &sender);
        Ok((instance, refused.pop()))
    }
}
