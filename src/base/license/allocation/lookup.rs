//! Finds the rules of a pool: its own, and those for all licenses.

use super::{AllocationRule, MemberKind, Occasion, Reserved, RuleKind, RuleTarget, listed};
use crate::basics::{LicenseId, PoolKey, VirtualAccountId};
use crate::products::Instance;
use crate::state::{Index, State};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The index of the rules that are stored for one license, or for [`LicenseId::ALL`], in one virtual account.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PoolRules {
    by_kind: BTreeMap<RuleKind, BTreeMap<RuleTarget, Arc<AllocationRule>>>,
    /// The restrictions that a product bypasses without a part of its identity. Those for single users come first.
    by_need: BTreeMap<(Occasion, MemberKind), Vec<Arc<AllocationRule>>>,
    pub reserved_total: u64,
    /// Whether a rule depends on the user, and on the label.
    pub names_users: bool,
    pub names_labels: bool,
}

impl PoolRules {
    /// `None` if the pool has no rules.
    pub fn read(state: &State, (va, license): PoolKey) -> Option<Self> {
        let stored = state.allocation_rules.range((va, license, RuleKind::Reserve, RuleTarget::FIRST)..);
        let stored = stored.map(|(_, rule)| rule.clone()).take_while(|rule| (rule.va, rule.license) == (va, license));
        let mut rules = Self {
            by_kind: BTreeMap::new(),
            by_need: BTreeMap::new(),
            reserved_total: 0,
            names_users: false,
            names_labels: false,
        };
        stored.for_each(|rule| rules.add(state, rule));
        rules.by_need.values_mut().for_each(|all| all.sort_by_key(|rule| !matches!(rule.target, RuleTarget::User(_))));
        rules.reserved_total = rules.of(RuleKind::Reserve).map(|rule| rule.count).sum();
        (!rules.by_kind.is_empty()).then_some(rules)
    }

    fn add(&mut self, state: &State, rule: Arc<AllocationRule>) {
        self.names_users |= matches!(rule.target, RuleTarget::User(_) | RuleTarget::Group(_));
        self.names_labels |= matches!(rule.target, RuleTarget::Label(_));
        if rule.kind.restricts_target() {
            let needs = match rule.target {
                RuleTarget::User(_) => vec![MemberKind::User],
                RuleTarget::Group(id) => state.member_kinds(id),
                RuleTarget::Label(_) | RuleTarget::Everyone => Vec::new(),
            };
            for need in needs {
                self.by_need.entry((rule.kind.occasion(), need)).or_default().push(rule.clone());
            }
        }
        self.by_kind.entry(rule.kind).or_default().insert(rule.target.clone(), rule);
    }

    pub fn len(&self) -> usize {
        self.by_kind.values().map(BTreeMap::len).sum()
    }

    pub fn all(&self) -> impl Iterator<Item = &AllocationRule> {
        self.by_kind.values().flat_map(BTreeMap::values).map(|rule| &**rule)
    }

    fn of(&self, kind: RuleKind) -> impl Iterator<Item = &AllocationRule> {
        self.by_kind.get(&kind).into_iter().flat_map(BTreeMap::values).map(|rule| &**rule)
    }

    pub fn get(&self, kind: RuleKind, target: &RuleTarget) -> Option<&AllocationRule> {
        self.by_kind.get(&kind)?.get(target).map(|rule| &**rule)
    }

    pub fn reserved(&self) -> Reserved {
        Arc::new(self.of(RuleKind::Reserve).map(|rule| (rule.target.clone(), rule.count)).collect())
    }
}

/// The rules in force for a pool. Its own rule replaces one for all licenses with the same kind and target.
#[derive(Clone, Copy)]
pub(crate) struct Rules<'a> {
    own: Option<&'a PoolRules>,
    general: Option<&'a PoolRules>,
    has_required_names: bool,
}

impl<'a> Rules<'a> {
    pub fn layers(self) -> impl Iterator<Item = &'a PoolRules> {
        self.own.into_iter().chain(self.general)
    }

    pub fn has(self, kind: RuleKind) -> bool {
        self.layers().any(|layer| layer.by_kind.contains_key(&kind))
    }

    pub fn of(self, kind: RuleKind) -> impl Iterator<Item = &'a AllocationRule> {
        let all = self.layers().flat_map(move |layer| layer.of(kind));
        all.filter(move |rule| {
            rule.license != LicenseId::ALL || self.own.is_none_or(|own| own.get(kind, &rule.target).is_none())
        })
    }

    pub fn get(self, kind: RuleKind, target: &RuleTarget) -> Option<&'a AllocationRule> {
        self.layers().find_map(|layer| layer.get(kind, target))
    }

    /// The rule for everyone comes last.
    pub fn matching(self, kind: RuleKind, instance: &Instance) -> impl Iterator<Item = &'a AllocationRule> {
        let everyone = kind.accepts(true).then_some(RuleTarget::Everyone);
        instance.targets().chain(everyone).filter_map(move |target| self.get(kind, &target))
    }

    /// The shortest period for the instance's user, groups and label, or else that for everyone.
    pub fn period(self, kind: RuleKind, instance: &Instance) -> Option<&'a AllocationRule> {
        self.matching(kind, instance).min_by_key(|rule| (rule.target == RuleTarget::Everyone, rule.count))
    }

    /// The cap that counts the products of a target.
    pub fn cap(self, target: &RuleTarget) -> Option<&'a AllocationRule> {
        match (self.get(RuleKind::Cap, target), target) {
            (None, RuleTarget::User(_)) => self.get(RuleKind::Cap, &RuleTarget::EACH_USER),
            (cap, _) => cap,
        }
    }

    /// A restriction that might apply to an instance if the server knew this part of its identity.
    pub fn bypassed(self, occasion: Occasion, instance: &Instance) -> Option<(MemberKind, &'a AllocationRule)> {
        self.first_bypassed(occasion, instance, |_, _| true)
    }

    /// A deny rule or a cap that an instance would escape because it has no user, or no host.
    pub fn requiring(self, name: MemberKind, occasion: Occasion, instance: &Instance) -> Option<&'a AllocationRule> {
        let counts = |need, kind: RuleKind| need == name && kind.requires_names();
        self.first_bypassed(occasion, instance, counts).map(|(_, rule)| rule)
    }

    fn first_bypassed(
        self,
        occasion: Occasion,
        instance: &Instance,
        counts: impl Fn(MemberKind, RuleKind) -> bool,
    ) -> Option<(MemberKind, &'a AllocationRule)> {
        let has_fixed_group = instance.holder.as_ref().is_some_and(|holder| holder.fixed_group.is_some());
        let needs = self.layers().flat_map(|layer| &layer.by_need);
        let mut unmet = needs.filter(|((own, need), _)| *own == occasion && instance.lacks(*need));
        unmet.find_map(|(&(_, need), rules)| {
            let mut rules = rules.iter().filter(|rule| counts(need, rule.kind));
            let rule = rules.find(|rule| instance.targets().all(|own| own != rule.target))?;
            // Such a product could not join another group by its names anyway.
            let is_moot = has_fixed_group && need != MemberKind::Subnet && matches!(rule.target, RuleTarget::Group(_));
            (!is_moot).then_some((need, &**rule))
        })
    }

    /// Why the deny and allow rules for an occasion exclude an instance.
    pub fn exclusion(self, occasion: Occasion, instance: &Instance) -> Option<Exclusion<'a>> {
        let (deny, allow) = match occasion {
            Occasion::Request => (RuleKind::Deny, RuleKind::Allow),
            Occasion::Borrowing => (RuleKind::DenyBorrow, RuleKind::AllowBorrow),
            Occasion::Idleness => return None,
        };
        if self.has(deny) && self.matching(deny, instance).next().is_some() {
            return Some(Exclusion::Denied(deny));
        }
        if self.has(RuleKind::DenyUnidentified)
            && let Some((missing, rule)) = self.bypassed(occasion, instance)
        {
            return Some(Exclusion::Unidentified(missing, rule));
        }
        if self.has(allow) && self.matching(allow, instance).next().is_none() {
            return Some(Exclusion::NotAllowed(allow));
        }
        let names: &[MemberKind] = match occasion {
            _ if !self.has_required_names => &[],
            // A request without a user has a denial of its own; see `State::rule_needing_user`.
            Occasion::Request => &[MemberKind::Host],
            Occasion::Borrowing | Occasion::Idleness => &[MemberKind::User, MemberKind::Host],
        };
        names.iter().find_map(|&name| Some(Exclusion::Unidentified(name, self.requiring(name, occasion, instance)?)))
    }

    /// The same as the text of the deciding rules.
    pub fn excluding(self, occasion: Occasion, instance: &Instance) -> Option<String> {
        match self.exclusion(occasion, instance)? {
            Exclusion::Denied(kind) => listed(self.matching(kind, instance)),
            Exclusion::NotAllowed(kind) => Some(format!("only {}", listed(self.of(kind))?)),
            Exclusion::Unidentified(missing, rule) => {
                Some(format!("deny products with no {}, to which \"{rule}\" might apply", missing.attribute()))
            }
        }
    }

    /// Calls `visit` with each rule of an occasion that applies to an instance.
    pub fn each_applying(self, occasion: Occasion, instance: &Instance, mut visit: impl FnMut(&'a AllocationRule)) {
        for kind in RuleKind::all().filter(|kind| kind.occasion() == occasion && self.has(*kind)) {
            match kind {
                RuleKind::Cap => instance.targets().filter_map(|target| self.cap(&target)).for_each(&mut visit),
                RuleKind::MaxBorrow | RuleKind::IdleTimeout => {
                    self.period(kind, instance).into_iter().for_each(&mut visit)
                }
                RuleKind::DenyUnidentified if self.bypassed(occasion, instance).is_none() => {}
                RuleKind::DenyUnidentified
                | RuleKind::Reserve
                | RuleKind::Allow
                | RuleKind::Deny
                | RuleKind::AllowBorrow
                | RuleKind::DenyBorrow
                | RuleKind::Keep => self.matching(kind, instance).for_each(&mut visit),
            }
        }
    }
}

/// Why a product is excluded.
#[derive(Clone, Copy)]
pub(crate) enum Exclusion<'a> {
    /// A rule of this kind matches.
    Denied(RuleKind),
    /// There are rules of this kind, and none matches.
    NotAllowed(RuleKind),
    /// It would bypass this rule.
    Unidentified(MemberKind, &'a AllocationRule),
}

impl State {
    /// Only the rules that are stored under this key.
    pub(crate) fn stored_rules(&self, pool: PoolKey) -> Option<&PoolRules> {
        self.index.rules.get(&pool).map(|rules| &**rules)
    }

    pub(crate) fn rules(&self, va: VirtualAccountId, license: LicenseId) -> Option<Rules<'_>> {
        let rules = Rules {
            own: self.stored_rules((va, license)),
            general: self.stored_rules((va, LicenseId::ALL)),
            has_required_names: self.is_upgraded(),
        };
        (rules.own.is_some() || rules.general.is_some()).then_some(rules)
    }
}

impl Index {
    pub fn set_rules(&mut self, pool: PoolKey, rules: Option<PoolRules>) {
        let reserved = rules.as_ref().map(PoolRules::reserved).unwrap_or_default();
        self.holders.reserve(pool, &reserved);
        self.holdings.reserve(pool, &reserved);
        match rules {
            Some(rules) => self.rules.insert(pool, Arc::new(rules)),
            None => self.rules.remove(&pool),
        };
    }
}
