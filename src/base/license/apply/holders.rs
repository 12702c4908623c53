//! Changes of users, labels, reservations and caps (see `../holders.rs`).

use super::*;

impl Apply<'_> {
    pub fn set_seat_rule(
        &mut self,
        (va, license): (VirtualAccountId, LicenseId),
        rule: SeatRule,
        name: &str,
        count: Option<u64>,
    ) -> Done {
        inputs::text("user or label", name, MAX_NAME).map_err(at("name"))?;
        if name.is_empty() || count > Some(MAX_COUNT) {
            return Err(
                refuse(Reason::Invalid, format!("Name a user or a label, and a count up to {MAX_COUNT}.")).at("name")
            );
        }
        let account = self.va(va)?.account;
        let known = self.state.license(license).filter(|known| known.account == account);
        let known = known.ok_or_else(|| refuse(Reason::NotFound, format!("There is no license {license}.")))?;
        let counts = self.state.seat_rules.get(&(va, license)).map(|rules| rules.counts.clone()).unwrap_or_default();
        let (mut rules, key) = (SeatRules { va, license, counts }, (rule, name.to_owned()));
        let before = match count {
            Some(count) => rules.counts.insert(key, count),
            None => rules.counts.remove(&key),
        };
        if before.or(count).is_none() {
            return Err(refuse(Reason::NotFound, format!("\"{}\" has no such rule for {name}.", known.name)));
        }
        if rules.counts.len() > MAX_SEAT_RULES {
            return Err(refuse(
                Reason::Limit,
                format!("A license has at most {MAX_SEAT_RULES} reservations and caps."),
            ));
        }
        if rule == SeatRule::Reservation && count > before {
            if known.policy.over_use == OverUse::Allow {
                return Err(refuse(
                    Reason::State,
                    format!("\"{}\" needs no reservation: every product receives it.", known.name),
                )
                .at("license"));
            }
            let purchased = self.state.pool(va, license).map_or(0, |pool| pool.purchased);
            let reserved: u64 = rules.reservations().map(|(_, count)| count).sum();
            if reserved > purchased {
                return Err(refuse(
                    Reason::Limit,
                    format!("{reserved} would be reserved, but only {purchased} are purchased; reserve fewer."),
                )
                .at("count"));
            }
        }
        match rules.counts.is_empty() {
            true => self.state.seat_rules.remove(&(va, license)),
            false => self.state.seat_rules.insert((va, license), Arc::new(rules)),
        };
        self.changes.insert(RecordKey::SeatRules(va, license));
        Ok(Outcome::Done)
    }

    /// An instance gives back a license that it has over-used. If another one shares it, the over-use is now its own.
    pub fn pass_on_over_use(&mut self, instance: &Instance, license: LicenseId) {
        let Some(mut heir) = self.state.sharer(instance, license).and_then(|(_, id)| self.state.instance(id)).cloned()
        else {
            return;
        };
        let Some(pool) = self.state.pools.get_mut(&(instance.va, license)) else { return };
        let (held, more) = (heir.over_used(pool), instance.over_used(pool).min(pool.shortage()));
        if more > 0 {
            Arc::make_mut(pool).over_used += more;
            let others = heir.over_used.iter().filter(|over| over.license != license).cloned();
            heir.over_used =
                others.chain([OverUsed { license, count: held + more, shortage: pool.shortages }]).collect();
            self.put_instance(heir);
        }
    }

    /// Sets the user and the label of an instance that asks for `wanted`, and counts it by the present policies. It
    /// gives back the licenses that it has received for another user or label.
    pub fn set_holder(&mut self, instance: &mut Instance, (user, label): (&str, &str), wanted: &[(LicenseId, u64)]) {
        let by = |license: LicenseId| self.state.license(license).map_or(CountedBy::Instance, |l| l.policy.counted_by);
        let shared =
            wanted.iter().map(|(license, _)| (*license, by(*license))).filter(|(_, by)| *by != CountedBy::Instance);
        let mut holder = Holder { user: user.to_owned(), label: label.to_owned(), shared: shared.collect() };
        // What it gives back stays shared until then.
        let leaves = |(id, _): &&(LicenseId, CountedBy)| {
            instance.count(*id) > 0 && wanted.iter().all(|(license, _)| license != id)
        };
        holder.shared.extend(instance.holder.iter().flat_map(|old| &old.shared).filter(leaves));
        let holder = Some(holder).filter(|holder| *holder != Holder::default());
        if instance.holder.as_deref() == holder.as_ref() {
            return;
        }
        let changed = |rule| instance.name_for(rule) != if rule == SeatRule::Cap { user } else { label };
        let stays = |(license, _): &(LicenseId, u64)| {
            let rules =
                self.state.seat_rules.get(&(instance.va, *license)).into_iter().flat_map(|rules| rules.counts.keys());
            !rules.map(|(rule, _)| *rule).chain((by(*license) == CountedBy::User).then_some(SeatRule::Cap)).any(changed)
        };
        let before = self.state.counted(instance);
        instance.usage = instance.usage.iter().copied().filter(stays).collect();
        self.recount(instance, &before);
        let before = self.state.counted(instance);
        instance.seats = instance.seats.iter().copied().filter(|seat| instance.count(seat.license) > 0).collect();
        instance.holder = holder.map(Arc::new);
        self.recount(instance, &before);
    }
}
