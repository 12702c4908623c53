//! The model's steps for groups and rules. Never: a seat is borrowed against a rule, a half-done change ends a wait, or
//! a seat is reclaimed that nobody gets. Eventually: idle seats go to the first waiter if they suffice, and without a
//! queue to a denied user.

use super::super::oracle::{ALL, GROUPS, Kind, LICENSES, NAMES, Site, Target, Wish};
use super::{Checked, How, PRODUCTS, Run, never};
use license::*;
use std::array::from_fn;

const fn real_kind(kind: Kind) -> RuleKind {
    match kind {
        Kind::Reserve => RuleKind::Reserve,
        Kind::Cap => RuleKind::Cap,
        Kind::Allow => RuleKind::Allow,
        Kind::Deny => RuleKind::Deny,
        Kind::AllowBorrow => RuleKind::AllowBorrow,
        Kind::DenyBorrow => RuleKind::DenyBorrow,
        Kind::MaxBorrow => RuleKind::MaxBorrow,
        Kind::Keep => RuleKind::Keep,
        Kind::Idle => RuleKind::IdleTimeout,
    }
}

impl Run {
    pub(super) fn with_groups(mut self) -> Self {
        self.farm.set_domains("corp.example");
        self.groups = (0..GROUPS).map(|group| self.set_members(group)).collect();
        (0..3 + self.below(10)).for_each(|_| self.change_allocation().unwrap());
        self
    }

    pub(super) fn spelled(&mut self, user: usize) -> String {
        let name = NAMES[user];
        [name.into(), name.to_uppercase(), format!("CORP\\{name}"), format!("{name}@corp.example")][self.below(4)]
            .clone()
    }

    /// The first group lists the hosts of its users, with a domain that products do not send.
    fn members(&self, group: usize) -> Members {
        let products =
            self.site.products.iter().enumerate().filter(|(_, product)| self.site.groups[group][product.user]);
        let member = |n: usize, user: usize| match group {
            0 => (MemberKind::Host, format!("host-{}.corp.example", 100 + n)),
            1 => (MemberKind::User, format!("corp\\{}", NAMES[user])),
            _ => (MemberKind::User, NAMES[user].into()),
        };
        products.map(|(n, product)| member(n, product.user)).collect()
    }

    fn set_members(&mut self, group: usize) -> RuleTarget {
        self.site.groups[group] = from_fn(|_| self.below(3) > 0);
        self.log.push(format!("groups {:?}", self.site.groups));
        let members = self.members(group);
        self.farm.group(&group.to_string(), &Vec::from_iter(members.iter().map(|(kind, name)| (*kind, name.as_str()))))
    }

    /// Adds a random rule to the oracle, or removes it if it is there.
    fn toggle_rule(&mut self) -> ((usize, Kind, Target), Option<u64>) {
        let license = self.below(2 * LICENSES + 1) / 2;
        let count = 1 + self.below(3) as u64;
        let (license, kind, count) = match self.below(18) {
            0 => (license, Kind::Allow, 0),
            1 => (license, Kind::Deny, 0),
            2 => (license, Kind::AllowBorrow, 0),
            3 => (license, Kind::DenyBorrow, 0),
            4 => (license, Kind::MaxBorrow, count * 86_400),
            5 => (license, Kind::Keep, count),
            6 => (license, Kind::Idle, count),
            7 | 8 => (ALL, Kind::Idle, count),
            9..=14 if license < 2 && !self.site.second_covers_first => (license, Kind::Reserve, count.div_ceil(2)),
            _ => (license, Kind::Cap, count + 1),
        };
        let n = self.below(GROUPS);
        let target = match self.below(5) {
            _ if kind == Kind::Keep => Target::Everyone,
            0 => Target::User(n),
            1 => Target::Label(n),
            2 | 3 if real_kind(kind).accepts(true) => Target::Everyone,
            _ => Target::Group(n),
        };
        let rule = (license, kind, target);
        let count = self.site.rules.remove(&rule).is_none().then_some(count);
        self.site.rules.extend(count.map(|count| (rule, count)));
        self.log.push(format!("{rule:?} {count:?}"));
        (rule, count)
    }

    /// Sets or removes a rule of any kind, changes a group, limits overage, or applies a file.
    pub(super) fn change_allocation(&mut self) -> Checked {
        match self.below(16) {
            n @ 0..GROUPS => drop(self.set_members(n)),
            3 => {
                self.log.push("no overage".into());
                self.refuses_overage = true;
                let limit = Command::LimitOverage { license: self.farm.license(2).id, limit: OverUse::Refuse };
                assert_eq!(self.farm.run(limit), Outcome::Done);
            }
            4..7 => return self.apply_file(),
            _ => self.set_one_rule(),
        }
        self.finish_change()
    }

    fn set_one_rule(&mut self) {
        let (rule @ (license, kind, target), count) = self.toggle_rule();
        let target = match target {
            Target::User(n) => RuleTarget::User(self.spelled(n).into()),
            Target::Label(n) => RuleTarget::Label(NAMES[n].into()),
            Target::Group(n) => self.groups[n].clone(),
            Target::Everyone => RuleTarget::Everyone,
        };
        if self.farm.allocate(license, real_kind(kind), &target, count) != Outcome::Done {
            self.log.push("refused".into());
            assert!(self.site.rules.remove(&rule).is_some());
        }
    }

    /// The licenses that a product waits for, although the rules exclude it.
    fn excluded(&self, n: usize) -> Vec<usize> {
        (0..LICENSES)
            .filter(|l| self.site.wishes(n).any(|wish| wish.counts[*l] > 0) && self.site.is_excluded(n, *l))
            .collect()
    }

    /// Waiters that only lack an allow rule stay, until the administrator has had the time to add it.
    fn finish_change(&mut self) -> Checked {
        let excluded = Vec::from_iter((0..PRODUCTS).filter(|n| !self.excluded(*n).is_empty()));
        let revision = self.farm.server.state.record(&RecordKey::RuleRevision(self.farm.server.account));
        let is_fresh = matches!(revision, Some(Record::RuleRevision(last)) if last.settles.0 > self.farm.server.now);
        for &n in excluded.iter().filter(|n| is_fresh && !self.site.products[**n].separately) {
            if self.excluded(n).into_iter().all(|license| self.site.matching(n, license, Kind::Deny).count() == 0) {
                self.log.push(format!("half done for {n}"));
                never(self.farm.position(n).is_none(), "a half-done change ends a wait")?;
            }
        }
        self.farm.server.now += if excluded.is_empty() { 0 } else { Millis::MINUTE };
        Ok(())
    }

    /// What the server must change in order to have the oracle's groups and rules.
    fn changes(&self) -> RuleChanges {
        let groups = (0..GROUPS).map(|group| (group.to_string(), self.members(group))).collect();
        let rules = self.site.rules.iter().map(|(&(license, kind, target), count)| {
            let target = match target {
                Target::User(n) => NamedTarget::User(NAMES[n].into()),
                Target::Label(n) => NamedTarget::Label(NAMES[n].into()),
                Target::Group(n) => NamedTarget::Group(n.to_string()),
                Target::Everyone => NamedTarget::Everyone,
            };
            ((self.farm.license_id(license), real_kind(kind), target), *count)
        });
        let mut changes = RuleChanges::new(&self.farm.server.state, self.farm.server.account);
        changes.replace(&self.farm.server.state, self.farm.server.vas[0], &groups, &Default::default(), rules).unwrap();
        changes
    }

    fn apply_file(&mut self) -> Checked {
        self.settle()?;
        let before = self.site.clone();
        (0..3).for_each(|_| _ = self.toggle_rule());
        self.site.groups.rotate_left(1);
        let preview = self.farm.server.state.preview_rules(&self.changes());
        let outcome = self.farm.run(Command::ApplyRules { changes: self.changes().into() });
        self.log.push(format!("applied with {:?}: {outcome:?}", self.site.groups));
        never(preview.is_ok() != (outcome == Outcome::Done), "the preview has another outcome")?;
        match preview {
            Ok(preview) => self.check_preview(&before, &preview.affected)?,
            Err(_) => self.site = before,
        }
        never(self.changes().differences(&self.farm.server.state).count() > 0, "a file is applied in part")
    }

    fn check_preview(&self, before: &Site, affected: &[AffectedProduct]) -> Checked {
        for (n, id) in self.farm.products.iter().enumerate() {
            let is_named =
                |words| affected.iter().any(|product| product.instance == *id && product.effect.contains(words));
            let is_barred = |site: &Site, license| site.binding(license).any(|bound| site.is_excluded(n, bound));
            let loses = |license: usize| {
                before.products[n].held[license] > 0 && is_barred(&self.site, license) && !is_barred(before, license)
            };
            never(is_named("cannot get it again") != (0..LICENSES).any(loses), "the preview is wrong about a holder")?;
            let is_denied = self.site.wishes(n).any(|wish| !self.site.is_possible(wish));
            never(is_denied && !is_named("leaves the queue"), "the preview lacks a waiter")?;
        }
        Ok(())
    }

    pub(super) fn check_borrowing(&self, before: &Site, n: usize) -> Checked {
        let is_new =
            |license: &usize| self.site.products[n].borrowed[*license] && !before.products[n].borrowed[*license];
        for license in (0..LICENSES).filter(|license| is_new(license) && !self.groups.is_empty()) {
            never(!self.site.may_have_borrowed(n, license), "a seat is borrowed against a rule")?;
            let limit =
                self.site.binding(license).filter_map(|bound| self.site.period(n, bound, Kind::MaxBorrow)).min();
            let end = Millis(self.farm.server.now).plus(limit.map_or(30 * Millis::DAY, |seconds| seconds * 1_000));
            let seat =
                self.farm.server.state.instance(self.farm.products[n]).unwrap().seat(self.farm.license(license).id);
            never(seat.unwrap().until != Some(end), "the borrowing period differs from its rule")?;
        }
        Ok(())
    }

    /// What products were denied and still lack, each with whether it is a shortage and the product still asks.
    fn denied_wishes(&self) -> Vec<(Wish, bool)> {
        let mut wishes = Vec::new();
        for demand in self.farm.server.state.all_unmet_demands() {
            let product = self.farm.products.iter().position(|id| *id == demand.instance).unwrap();
            let license = (0..LICENSES).find(|license| Some(self.farm.license_id(*license)) == demand.license).unwrap();
            let is_current = demand.expires.is_some_and(|expires| self.farm.server.now < expires.0);
            if demand.requested > self.site.products[product].held[license] {
                let counts = from_fn(|n| if n == license { demand.requested } else { 0 });
                let is_retried = demand.is_standing && is_current && demand.reason.is_shortage();
                wishes.push((Wish { arrival: 0, product, counts }, is_retried));
            }
        }
        wishes
    }

    /// Some holders report that they are idle, and release what the server chooses.
    pub(super) fn reclaim_idle_seats(&mut self) -> Checked {
        self.settle()?;
        let denied = self.denied_wishes();
        let had_queue = !self.site.queue.is_empty();
        let mut reports = Vec::new();
        let mut without_overdue = self.site.clone();
        for (n, license) in (0..PRODUCTS).flat_map(|n| (0..LICENSES).map(move |license| (n, license))) {
            let seconds = self.below(8) as u64;
            let product = &self.site.products[n];
            if product.held[license] > 0 && !self.site.waits(n) {
                let timeout = self.site.binding(license).find_map(|bound| self.site.period(n, bound, Kind::Idle));
                if !product.borrowed[license] && timeout.is_some_and(|timeout| timeout <= seconds) {
                    without_overdue.products[n].held[license] = 0;
                }
                reports.push((
                    n,
                    license,
                    IdleSeat {
                        instance: self.farm.products[n],
                        license: self.farm.license(license).id,
                        count: product.held[license],
                        seconds,
                    },
                ));
            }
        }
        let chosen = self
            .farm
            .server
            .state
            .seats_to_reclaim(reports.iter().map(|report| report.2).collect(), Millis(self.farm.server.now));
        let called = |run: &Self| {
            Vec::from_iter((0..PRODUCTS).filter(|n| run.site.waits(*n) && run.farm.position(*n).is_none()))
        };
        for (n, license, _) in reports.into_iter().filter(|report| chosen.contains(&report.2)) {
            self.log.push(format!("reclaimed {license} of {n}"));
            never(without_overdue.products[n].held[license] > 0, "a seat is reclaimed before its timeout")?;
            let mut wanted = self.site.products[n].held;
            wanted[license] = 0;
            self.request(n, wanted, How::Once)?;
        }
        // The oracle knows no overage, which a retry may get.
        let allows_overage = |wish: &Wish| wish.counts[2] > 0 && self.over_use[2] != OverUse::Refuse;
        let serves_denied = denied.iter().any(|(wish, _)| allows_overage(wish) || self.site.fits(wish));
        let serves_nobody = called(self).is_empty() && !serves_denied;
        never(!chosen.is_empty() && serves_nobody, "a seat is reclaimed that nobody gets")?;
        let could_start = |(wish, is_retried): &(Wish, bool)| {
            let has_borrowed = self.site.products[wish.product].borrowed.contains(&true);
            *is_retried && !has_borrowed && wish.counts[2] == 0 && without_overdue.fits(wish)
        };
        let is_plain = !had_queue && !self.site.second_covers_first;
        never(is_plain && !serves_denied && denied.iter().any(could_start), "idle seats stay from a denied user")?;
        let first = self.site.queue.first().filter(|first| without_overdue.fits(first));
        never(first.is_some_and(|first| !called(self).contains(&first.product)), "idle seats stay from a waiter")
    }
}
