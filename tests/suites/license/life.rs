//! The whole life of a product, with the timers of the rules and the time of the stamped commands.

use fixtures::rig::*;
use license::*;
use std::assert_matches;

fn days(n: u64) -> u64 {
    n * Millis::DAY
}

/// A rig with one account that has `quantity` of each license, its default virtual account, and a registration token.
fn scene(quantity: u64) -> (Rig, AccountId, VirtualAccountId, Digest32) {
    let mut rig = Rig::initialized();
    let account = rig.active_account("one", catalog(quantity));
    let va = rig.state.account(account).unwrap().default_va;
    let token = rig.token(va, 0, false);
    (rig, account, va, token)
}

fn in_use(rig: &Rig, va: VirtualAccountId) -> u64 {
    rig.state.pools(va).map(|p| p.in_use).sum()
}

fn pass(rig: &mut Rig, ms: u64) {
    rig.now += ms;
    rig.run(Command::DigestMark { nonce: 0 });
}

fn lapsed(rig: &Rig) -> usize {
    rig.state.events(0).filter(|e| e.kind == "instance-lapsed").count()
}

#[test]
fn the_next_contact_depends_on_compliance_and_an_authorization_lapses_after_its_grace() {
    let (mut rig, _, va, token) = scene(2);
    let instance = rig.registered(token, 1, 1).instance;
    let covered = rig.authorize(instance, 1, &[("BASE", 2)]);
    let at = Millis(rig.now);
    assert_eq!((covered.next_contact, covered.expires), (at.plus(days(30)), at.plus(days(90))));
    let short = rig.authorize(instance, 2, &[("BASE", 3)]);
    assert_eq!(short.next_contact, at.plus(12 * Millis::HOUR));

    // It renews one day before its grace ends. Both periods start again.
    pass(&mut rig, days(179));
    rig.numbered(instance, 3, InstanceAction::RenewAuthorization);
    pass(&mut rig, days(180));
    assert_eq!((rig.state.instance_count(), in_use(&rig, va)), (1, 3), "90 days and 90 days of grace");
    pass(&mut rig, days(1));
    assert_eq!((rig.state.instance_count(), in_use(&rig, va), lapsed(&rig)), (0, 0, 1));
    let gone = rig.numbered(instance, 4, InstanceAction::RenewAuthorization);
    assert_matches!(gone, Outcome::Refused(r) if r.reason == Reason::InstanceUnknown);
    // The server has deleted the instance, so the product registers as a new one.
    let token = rig.token(va, 0, false);
    let again = rig.registered(token, 1, 1);
    assert!(again.instance != instance && !again.repeated);
    assert_eq!(rig.state.instance_count(), 1);
}

#[test]
fn a_certificate_expires_unless_renewed_but_not_during_a_server_outage() {
    let (mut rig, _, _, token) = scene(2);
    let life = |rig: &Rig, key: u64, serial: u8| IdCertificate {
        serial: [serial; 16],
        key_hash: Rig::digest(key),
        not_before: Millis(rig.now - CERTIFICATE_BACKDATE),
        not_after: Millis(rig.now - CERTIFICATE_BACKDATE + CERTIFICATE_LIFE),
    };
    let come = |rig: &mut Rig, device: u64| {
        let certificate = life(rig, device, device as u8);
        let (at, command) = (rig.now, register(token, device, certificate));
        match rig.apply(Request { id: None, actor: "product".into(), command }, at).unwrap() {
            Outcome::Registered(registered) => registered.instance,
            other => panic!("{other:?}"),
        }
    };
    let (keen, late) = (come(&mut rig, 1), come(&mut rig, 2));
    let renew = |rig: &mut Rig, instance, number| rig.numbered(instance, number, InstanceAction::RenewAuthorization);
    for number in 1..=6 {
        pass(&mut rig, days(30));
        renew(&mut rig, keen, number);
        renew(&mut rig, late, number);
    }
    // The certificate can be renewed from day 180.
    let certificate = life(&rig, 1, 3);
    rig.numbered(keen, 7, InstanceAction::RenewCertificate { certificate });
    for number in 8..=13 {
        pass(&mut rig, days(30));
        renew(&mut rig, keen, number);
        renew(&mut rig, late, number);
    }
    // Day 360. The server is off until day 370.
    rig.now += days(10);
    rig.run(Command::Resume { node_id: 1, term: 2, cause: "power returned".into(), planned: true, gap_ms: 0 });
    assert_matches!(renew(&mut rig, keen, 14), Outcome::Authorized(_));
    assert_matches!(renew(&mut rig, late, 14), Outcome::Authorized(_), "one day to renew after the outage");
    pass(&mut rig, days(1));
    assert_matches!(renew(&mut rig, late, 15), Outcome::Refused(r) if r.reason == Reason::CertificateExpired);
    assert_matches!(renew(&mut rig, keen, 15), Outcome::Authorized(_));
}

#[test]
fn a_product_may_enforce_90_days_after_its_first_shortage_and_compliance_clears_the_date() {
    let (mut rig, account, _, token) = scene(1);
    let instance = rig.registered(token, 1, 1).instance;
    rig.authorize(instance, 1, &[("BASE", 2)]);
    let enforce = Some(Millis(rig.now + days(90)));
    let renewed = |rig: &mut Rig, number| match rig.numbered(instance, number, InstanceAction::RenewAuthorization) {
        Outcome::Authorized(a) => (a.in_compliance(), a.enforce_from),
        other => panic!("{other:?}"),
    };
    for number in 2..8 {
        pass(&mut rig, days(12));
        assert_eq!(renewed(&mut rig, number), (false, enforce), "the date stays");
    }
    pass(&mut rig, days(30));
    assert_eq!(renewed(&mut rig, 8), (false, enforce), "also after it has passed");
    // A second license is purchased, which covers the usage at once. Its term ends later, and this sets a new date.
    rig.run(Command::BeginSync { account });
    let end = Some(Millis(rig.now + days(20)));
    let mut more = catalog(1);
    more[0].terms.push(Term { quantity: 1, start: Millis(0), end, billing: Billing::Prepaid, series: 0 });
    rig.run(complete(account, 1, more));
    assert_eq!(rig.state.authorization(instance).unwrap().enforce_from, None);
    assert_eq!(renewed(&mut rig, 9), (true, None));
    pass(&mut rig, days(25));
    assert_eq!(renewed(&mut rig, 10), (false, end.map(|end| end.plus(days(90)))), "from the end of the term");
}

#[test]
fn a_long_server_outage_costs_no_product_its_license() {
    let (mut rig, _, va, token) = scene(5);
    let instances: Vec<_> = (1..=3).map(|device| rig.registered(token, device, device).instance).collect();
    for instance in &instances {
        rig.authorize(*instance, 1, &[("BASE", 1)]);
    }
    // All nodes are off for 200 days.
    rig.now += days(200);
    rig.run(Command::Resume { node_id: 1, term: 9, cause: "start".into(), planned: true, gap_ms: 0 });
    for (hour, instance) in (1..).zip(&instances[..2]) {
        pass(&mut rig, hour * Millis::HOUR);
        assert_matches!(rig.numbered(*instance, 2, InstanceAction::RenewAuthorization), Outcome::Authorized(_));
    }
    // Another change of the active node starts the day again.
    pass(&mut rig, 20 * Millis::HOUR);
    rig.run(Command::Resume { node_id: 2, term: 10, cause: "took over".into(), planned: true, gap_ms: 0 });
    pass(&mut rig, 23 * Millis::HOUR);
    assert_eq!((rig.state.instance_count(), in_use(&rig, va), lapsed(&rig)), (3, 3, 0));
    pass(&mut rig, Millis::HOUR);
    assert_eq!((rig.state.instance_count(), in_use(&rig, va), lapsed(&rig)), (2, 2, 1), "the one that never connected");
}

#[test]
fn registering_with_the_token_of_another_virtual_account_moves_the_product_there() {
    let (mut rig, account, va, token) = scene(5);
    let lab = VirtualAccountId(rig.created(Command::CreateVirtualAccount { account, name: "Lab".into() }));
    let other = rig.token(lab, 0, false);
    let first = rig.registered(token, 1, 1).instance;
    rig.authorize(first, 1, &[("BASE", 2)]);
    let moved = rig.registered(other, 1, 1);
    assert!(moved.instance != first && moved.va == lab);
    assert_eq!((rig.state.instance_count(), in_use(&rig, va), in_use(&rig, lab)), (1, 0, 0));
    rig.authorize(moved.instance, 1, &[("BASE", 2)]);
    assert_eq!((in_use(&rig, va), in_use(&rig, lab)), (0, 2));
    assert!(rig.state.events(0).any(|e| e.kind == "instance-replaced"));
    // And back. There is still only one instance of the device.
    let back = rig.registered(token, 1, 1);
    assert_eq!((rig.state.instance_count(), back.va, in_use(&rig, lab)), (1, va, 0));
    let old = rig.numbered(moved.instance, 2, InstanceAction::RenewAuthorization);
    assert_matches!(old, Outcome::Refused(r) if r.reason == Reason::InstanceUnknown);
}

// ---- products that are clusters themselves ----

/// Registers `device` with `key` for itself and `others`.
fn for_all(rig: &mut Rig, token: Digest32, device: u64, key: u64, others: &[u64]) -> Outcome {
    let certificate = rig.certificate(key);
    let mut command = register(token, device, certificate);
    let Command::Register { devices, .. } = &mut command else { unreachable!() };
    devices.extend(others.iter().map(|n| fixtures::rig::device(*n)));
    let at = rig.now;
    rig.apply(Request { id: None, actor: "product".into(), command }, at).unwrap()
}

fn new(outcome: Outcome) -> InstanceId {
    match outcome {
        Outcome::Registered(registered) if !registered.repeated => registered.instance,
        other => panic!("{other:?}"),
    }
}

fn serials(rig: &Rig, instance: InstanceId) -> Vec<String> {
    rig.state.instance(instance).unwrap().udis().map(|udi| udi.sn.to_string()).collect()
}

#[test]
fn a_device_keeps_its_location_when_it_registers_again() {
    let (mut rig, account, va, token) = scene(1);
    let location = |rig: &Rig, id| rig.state.instance(id).unwrap().location.as_deref().unwrap_or("none").to_owned();
    let first = rig.registered(token, 1, 1).instance;
    assert_eq!(location(&rig, first), "none");
    rig.run(Command::SetLocation { instance: first, location: "Berlin, rack 7".into() });
    let entry = rig.state.audit(0).last().unwrap();
    assert_eq!(entry.action, "instance-location");
    assert!(entry.detail.contains("of one/Default") && entry.detail.contains("Berlin, rack 7"), "{}", entry.detail);

    let other = rig.token(va, 0, false);
    let second = rig.registered(other, 1, 1).instance;
    rig.authorize(second, 1, &[("BASE", 1)]);
    assert_eq!((second != first, location(&rig, second)), (true, "Berlin, rack 7".into()));
    let neighbour = rig.registered(other, 2, 2).instance;
    assert_eq!(location(&rig, neighbour), "none");
    // In another virtual account, the device keeps it only with the same key.
    let lab = VirtualAccountId(rig.created(Command::CreateVirtualAccount { account, name: "Lab".into() }));
    let there = rig.token(lab, 0, false);
    let moved = rig.registered(there, 1, 1).instance;
    assert_eq!(location(&rig, moved), "Berlin, rack 7");
    let mut made_for = create_token(va, [77; 32], 30, 0, false);
    let Command::CreateToken { replaces, .. } = &mut made_for else { unreachable!() };
    *replaces = Some("SN1".into());
    rig.run(made_for);
    let second = rig.registered([77; 32], 1, 9).instance;
    assert_eq!(location(&rig, second), "none");
    rig.run(Command::SetLocation { instance: second, location: "Bern".into() });
    rig.run(Command::RemoveInstance { instance: second });
    let third = rig.registered(other, 1, 1).instance;
    assert_eq!(location(&rig, third), "none", "the location of a removed instance is not kept");
}

#[test]
fn one_device_of_a_product_cluster_registers_for_all() {
    let (mut rig, account, va, token) = scene(9);
    let alone = rig.registered(token, 2, 2).instance;
    rig.authorize(alone, 1, &[("BASE", 4)]);
    let claimed = |outcome| matches!(outcome, Outcome::Refused(r) if r.reason == Reason::DeviceRegistered);
    assert!(claimed(for_all(&mut rig, token, 1, 1, &[2, 3])), "one of them has its own registration");
    assert_eq!(rig.numbered(alone, 2, InstanceAction::Deregister), Outcome::Deregistered);
    let cluster = new(for_all(&mut rig, token, 1, 1, &[2, 3]));
    assert_eq!((rig.state.instance_count(), in_use(&rig, va)), (1, 0));
    assert_eq!(serials(&rig, cluster), ["SN1", "SN2", "SN3"]);
    rig.authorize(cluster, 1, &[("BASE", 5)]);
    let found = rig.state.instance_by_udi(account, &Udi { pid: "PI-SOFTWARE".into(), sn: "SN3".into() });
    assert_eq!(found.map(|i| i.id), Some(cluster));

    // The same registration again is a repeat. With other devices it is the same instance, which now has these.
    let repeated = |outcome| matches!(outcome, Outcome::Registered(r) if r.repeated && r.instance == cluster);
    assert!(repeated(for_all(&mut rig, token, 1, 1, &[2, 3])));
    assert!(repeated(for_all(&mut rig, token, 1, 1, &[3, 4])));
    assert_eq!(serials(&rig, cluster), ["SN1", "SN3", "SN4"]);

    // With a revoked token, a repeat is accepted, but other devices are refused.
    let id = rig.state.token_by_hash(&token).unwrap().id;
    rig.run(Command::RevokeToken { token: id });
    assert!(repeated(for_all(&mut rig, token, 1, 1, &[3, 4])));
    let other = for_all(&mut rig, token, 1, 1, &[3]);
    assert_matches!(other, Outcome::Refused(r) if r.reason == Reason::TokenRevoked);
    assert_eq!(serials(&rig, cluster), ["SN1", "SN3", "SN4"]);
    let token = rig.token(va, 0, false);

    // One device leaves and becomes a separate instance. The others continue.
    let left = new(for_all(&mut rig, token, 3, 3, &[]));
    rig.authorize(left, 1, &[("BASE", 1)]);
    assert_eq!((serials(&rig, cluster), in_use(&rig, va)), (vec!["SN1".to_owned(), "SN4".into()], 6));

    // Another device can register for all only after the earlier instances have ended, so nothing counts twice.
    assert!(claimed(for_all(&mut rig, token, 4, 4, &[1, 3])));
    rig.run(Command::RemoveInstance { instance: left });
    assert_eq!(rig.numbered(cluster, 2, InstanceAction::Deregister), Outcome::Deregistered);
    let led = new(for_all(&mut rig, token, 4, 4, &[1, 3]));
    assert_eq!((rig.state.instance_count(), in_use(&rig, va)), (1, 0));
    assert_eq!(serials(&rig, led), ["SN4", "SN1", "SN3"]);
    rig.run(Command::RemoveInstance { instance: led });
    assert_eq!(rig.state.instance_count(), 0);
    new(for_all(&mut rig, token, 1, 1, &[]));
}

#[test]
fn a_registration_names_each_device_once_and_not_too_many() {
    let (mut rig, _, _, token) = scene(1);
    let refused = |outcome: Outcome| match outcome {
        Outcome::Refused(refusal) => refusal.reason,
        other => panic!("{other:?}"),
    };
    assert_eq!(refused(for_all(&mut rig, token, 1, 1, &[1])), Reason::Invalid);
    assert_eq!(refused(for_all(&mut rig, token, 1, 1, &[2, 3, 2])), Reason::Invalid);
    let many: Vec<u64> = (2..=34).collect();
    let (certificate, mut state) = (rig.certificate(1), rig.state.clone());
    let mut command = register(token, 1, certificate);
    let Command::Register { devices, .. } = &mut command else { unreachable!() };
    devices.extend(many.iter().map(|n| fixtures::rig::device(*n)));
    let request = Request { id: None, actor: "product".into(), command };
    let outcome = state.apply(Stamp::at(Millis(rig.now)), &request, &mut Changes::new());
    assert_eq!(refused(outcome), Reason::Limit);
    assert_eq!((state.instance_count(), rig.state.instance_count()), (0, 0));
    new(for_all(&mut rig, token, 1, 1, &many[..MAX_DEVICES]));
}
