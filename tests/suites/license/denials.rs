//! The records of denials and waits, and what users and administrators are told about rules.

use fixtures::workloads::{JobPool, TAG};
use license::*;

pub fn hold(pool: &mut JobPool, user: &str, count: u64) -> InstanceId {
    let job = pool.start("desk", "");
    assert_eq!(pool.request(job, user, (TAG, count), false), None);
    job
}

/// A job is denied, and ends. Returns whether its response is delayed.
pub fn attempt(pool: &mut JobPool, user: &str, name: &str, count: u64) -> bool {
    let job = pool.start("desk", name);
    pool.request(job, user, (TAG, count), false).unwrap();
    let is_delayed = pool.state.awaits_parallel_jobs(job);
    pool.end(job);
    is_delayed
}

fn unmet(pool: &JobPool) -> u64 {
    pool.state.pool(pool.va, pool.license).unwrap().unmet
}

#[test]
fn retries_are_one_record_and_one_event_until_the_job_gets_its_seat() {
    let mut pool = JobPool::new(2);
    let holder = hold(&mut pool, "bob", 2);
    for n in 0..20 {
        assert_eq!(attempt(&mut pool, "ann", "", 1), n == 0);
        pool.pass(Millis::MINUTE);
    }
    assert_eq!((unmet(&pool), pool.state.events(0).filter(|event| event.kind == "license-refused").count()), (1, 1));
    pool.end(holder);
    hold(&mut pool, "Ann", 1);
    let [record] = Vec::from_iter(pool.state.denials())[..] else { panic!() };
    let Requester { user, host, address, product, .. } = &record.requester;
    assert_eq!([user, host, address, product, &record.tag], ["ann", "desk", "192.0.2.7", "PI", TAG]);
    assert_eq!((record.denials, record.outcome, record.waited / Millis::MINUTE), (20, DenialOutcome::Granted, 20));
    assert_eq!(unmet(&pool), 0);
}

#[test]
fn the_steps_of_a_loop_need_one_seat_and_parallel_jobs_one_each() {
    let mut pool = JobPool::new(2);
    hold(&mut pool, "bob", 2);
    for step in 0..30 {
        attempt(&mut pool, "ann", &format!("model-{step}"), 1);
    }
    assert_eq!((pool.state.denials().count(), unmet(&pool), pool.need()), (30, 1, 3));
    for _ in 0..2 {
        for job in [(); 10].map(|()| pool.start("desk", "")) {
            pool.request(job, "eve", (TAG, 1), false).unwrap();
            pool.end(job);
        }
        assert_eq!((pool.state.denials().count(), unmet(&pool), pool.need()), (40, 11, 13));
    }
}

#[test]
fn a_wait_that_times_out_and_is_repeated_is_one_request() {
    let mut pool = JobPool::new(1);
    hold(&mut pool, "bob", 1);
    for _ in 0..3 {
        let job = pool.start("desk", "");
        pool.request(job, "ann", (TAG, 1), true).unwrap();
        assert_eq!(pool.state.denials().next().unwrap().outcome, DenialOutcome::Waiting);
        pool.pass(20 * Millis::MINUTE);
        pool.request(job, "ann", (TAG, 1), false).unwrap();
        pool.end(job);
    }
    let [record] = Vec::from_iter(pool.state.denials())[..] else { panic!() };
    assert_eq!((record.outcome, record.waited / Millis::MINUTE), (DenialOutcome::GaveUp, 60));
    assert_eq!(pool.need(), 1, "waits never count");
}

#[test]
fn a_flood_pushes_out_only_the_records_of_its_own_license_and_all_expire() {
    let mut pool = JobPool::new(0);
    let job = pool.start("desk", "");
    pool.request(job, "ann", ("TYPO", 1), false).unwrap();
    for n in 0..MAX_DENIALS_PER_POOL + 5 {
        pool.request(job, &n.to_string(), (TAG, 1), false).unwrap();
    }
    assert_eq!(pool.state.denials().count(), MAX_DENIALS_PER_POOL + 1);
    assert!(pool.state.missing_until(Place::VirtualAccount(pool.va), Topic::Refusals).is_some());
    assert_eq!(pool.state.denials().next().unwrap().tag, "TYPO");
    pool.pass((HISTORY_DAYS + 1) * Millis::DAY);
    pool.pass(2 * Millis::DAY);
    assert_ne!(pool.state.denials().next().unwrap().tag, "TYPO");
}

#[test]
fn a_user_learns_which_rule_denies_or_delays_a_job() {
    let mut pool = JobPool::new(4);
    pool.rule(RuleKind::Cap, "*", Some(2));
    pool.rule(RuleKind::Reserve, "chief", Some(2));
    hold(&mut pool, "ann", 2);
    for waits in [false, true] {
        for (user, ending) in [
            ("ann", "Rule: cap each user at 2. In use under this cap: 2 of 2."),
            ("bob", "Rule: reserve 2 for user chief."),
        ] {
            let job = pool.start("desk", "");
            let denied = pool.request(job, user, (TAG, 1), waits).unwrap();
            let text = pool.state.denial_text(pool.state.instance(job).unwrap(), &denied);
            assert!(text.ends_with(ending), "{text}");
        }
    }
    pool.rule(RuleKind::Reserve, "chief", None);
    assert_eq!(pool.state.hindering_rule(pool.va, pool.license), Some((2, "cap each user at 2")));
}

#[test]
fn each_real_change_of_a_rule_or_group_is_an_event_in_words() {
    let mut pool = JobPool::new(4);
    let before = pool.state.meta().last_event;
    for count in [Some(2), Some(2), Some(3), None] {
        pool.rule(RuleKind::Cap, "ann", count);
    }
    for users in [["ann", "bob"], ["ann", "bob"], ["ann", "eve"]] {
        let add = users.map(|user| (MemberKind::User, user.into())).into();
        pool.run(Command::ChangeGroup { va: pool.va, name: "lab".into(), add, remove: Vec::new(), replace: true });
    }
    assert_eq!(
        Vec::from_iter(pool.state.events(before).map(|event| event.message.replace('"', "'"))),
        [
            "The rule 'cap user ann at 2' for License SOLVER in Default was added.",
            "The rule 'cap user ann at 2' for License SOLVER in Default was changed to 'cap user ann at 3'.",
            "The rule 'cap user ann at 3' for License SOLVER in Default was removed.",
            "Group 'lab' in Default was created. Added: user ann and user bob.",
            "Group 'lab' in Default was changed. Added: user eve. Removed: user bob.",
        ]
    );
}

fn sell_maintenance(pool: &mut JobPool, last_day: &str) {
    let mut sold = JobPool::seats(TAG, 1);
    sold.policy.maintenance_until = Some(last_day.into());
    pool.sell(vec![sold]);
}

/// Ann's job requests a seat for the version of this year. Returns whether it has the seat.
fn request_version(pool: &mut JobPool, instance: InstanceId, year: u64) -> bool {
    let sender = Sender {
        user: "ann".into(),
        waits: true,
        seats: Some(Vec::new()),
        software_version: year.to_string(),
        release_date: format!("{year}-03-01"),
        ..Sender::default()
    };
    let number = pool.state.instance(instance).unwrap().number() + 1;
    let action = fixtures::rig::authorize(&[(TAG, 1)]);
    let command = Command::Numbered { instance, number, digest: [0; 32], action, sender };
    let Outcome::Authorized(response) = pool.run(command) else { panic!() };
    response.refused.is_empty()
}

/// One seat, and a job of version 2026 that was denied half a minute ago.
fn after_a_maintenance_denial() -> JobPool {
    let mut pool = JobPool::new(1);
    sell_maintenance(&mut pool, "2025-12-31");
    let job = pool.start("desk", "");
    assert!(!request_version(&mut pool, job, 2026));
    pool.end(job);
    pool.pass(Millis::MINUTE / 2);
    pool
}

#[test]
fn a_grant_to_an_older_version_does_not_settle_a_maintenance_denial() {
    for is_queued in [false, true] {
        let mut pool = after_a_maintenance_denial();
        let job = pool.start("desk", "");
        if is_queued {
            let holder = hold(&mut pool, "bob", 1);
            assert!(!request_version(&mut pool, job, 2025));
            pool.end(holder);
        }
        assert!(request_version(&mut pool, job, 2025));
        pool.end(job);
        pool.pass(Millis::HOUR);
        let record = pool.state.denials().next().unwrap();
        assert_eq!((record.outcome, record.waited, unmet(&pool)), (DenialOutcome::Denied, 0, 1));
        assert!(pool.state.finished_holds(pool.va, pool.license).all(|hold| hold.waited < 1_000));
    }
}

#[test]
fn a_maintenance_denial_is_retried_and_then_granted_after_a_renewal() {
    let mut pool = after_a_maintenance_denial();
    let retry = pool.start("desk", "");
    assert!(!request_version(&mut pool, retry, 2026));
    pool.end(retry);
    sell_maintenance(&mut pool, "2026-12-31");
    let job = pool.start("desk", "");
    assert!(request_version(&mut pool, job, 2026));
    let [record] = Vec::from_iter(pool.state.denials())[..] else { panic!() };
    assert_eq!((record.denials, record.outcome, unmet(&pool)), (2, DenialOutcome::Granted, 0));
}

#[test]
fn a_tag_that_has_arrived_since_its_denial_is_not_called_mistyped() {
    let mut pool = JobPool::new(1);
    let job = pool.start("desk", "");
    pool.request(job, "ann", ("TOKENS", 1), false).unwrap();
    pool.sell(vec![JobPool::seats("TOKENS", 1)]);
    let text = pool.state.record_text(pool.state.denials().next().unwrap(), |_| true);
    assert_eq!(text, "License \"TOKENS\" was not known to this server yet. A synchronization has added it since.");
}
