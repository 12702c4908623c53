//! The required quantity against real runs of the same workloads. `LICRAFT_WORKLOAD_SEEDS` sets the number of seeds.

use super::denials::{attempt, hold};
use fixtures::workloads::{JobPool, Jobs, Shape, TAG};
use license::*;

#[test]
fn the_requirement_is_within_a_seat_of_the_pool_that_a_real_run_needs() {
    let seeds = std::env::var("LICRAFT_WORKLOAD_SEEDS").map_or(3, |seeds| seeds.parse().unwrap());
    let mut wrong = Vec::new();
    for (shape, seed) in Shape::ALL.into_iter().flat_map(|shape| (1..=seeds).map(move |seed| (shape, seed))) {
        let jobs = Jobs::new(shape, seed);
        let mut recorded = jobs.run(shape.purchased());
        let Requirement { quantity, is_lower_bound, .. } = recorded.pool.requirement();
        let JobPool { state, va, license, .. } = &recorded.pool;
        assert!(state.check().is_empty(), "{shape:?} {seed}");
        assert!(State::from_records(state.records()) == *state);
        assert_eq!(state.hindering_rule(*va, *license).is_some(), shape.rule().is_some(), "{shape:?} {seed}");
        if shape != Shape::SharedLogin {
            assert_eq!(state.denials().count(), recorded.delayed_jobs, "one record for each job: {shape:?} {seed}");
        }
        if shape.waits() {
            assert!(quantity <= shape.purchased() && !is_lower_bound, "{shape:?} {seed}: {quantity}");
            continue;
        }
        let margin = (quantity / 10).max(1);
        let is_too_high = jobs.run(quantity - margin - 1).was_enough();
        let is_too_low = !is_lower_bound && !jobs.run(quantity + margin).was_enough();
        if is_too_high || is_too_low || is_lower_bound != (shape == Shape::SharedLogin) {
            let needed = (1..100).find(|seats| jobs.run(*seats).was_enough());
            wrong
                .push(format!("{shape:?}, seed {seed}: {quantity} (at least: {is_lower_bound}) instead of {needed:?}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn a_user_who_comes_back_later_needs_one_seat_and_waiters_need_none() {
    let mut pool = JobPool::new(2);
    pool.next_morning();
    hold(&mut pool, "bob", 2);
    for _ in 0..5 {
        attempt(&mut pool, "ann", "", 1);
        pool.pass(Millis::HOUR);
    }
    assert_eq!(pool.need(), 3);
    for _ in 0..6 {
        let job = pool.start("farm", "");
        pool.request(job, "eve", (TAG, 1), true).unwrap();
        pool.pass(Millis::MINUTE);
    }
    pool.pass(5 * Millis::HOUR);
    assert_eq!(pool.need(), 3);
}

#[test]
fn a_denial_while_jobs_wait_counts_only_beside_others_that_do_not_queue() {
    let mut pool = JobPool::new(3);
    pool.next_morning();
    for _ in 0..9 {
        let job = pool.start("farm", "");
        pool.request(job, "pat", (TAG, 1), true);
    }
    for (user, need) in [("a", 3), ("b", 3), ("c", 3), ("d", 4)] {
        attempt(&mut pool, user, "", 1);
        assert_eq!(pool.need(), need, "{user}");
    }
}

#[test]
fn the_retries_after_a_wait_has_timed_out_are_no_need() {
    let mut pool = JobPool::new(1);
    pool.next_morning();
    hold(&mut pool, "bob", 1);
    let job = pool.start("desk", "");
    pool.request(job, "ann", (TAG, 1), true).unwrap();
    for _ in 0..30 * 12 {
        pool.pass(5 * Millis::MINUTE);
        pool.request(job, "ann", (TAG, 1), false).unwrap();
    }
    assert_eq!(pool.requirement().daily[1..], [1, 1]);
}

#[test]
fn a_cap_limits_the_demand_of_its_user_even_if_the_pool_is_full() {
    for (waits, need) in [(false, 5), (true, 2)] {
        let mut pool = JobPool::new(2);
        hold(&mut pool, "bob", 2);
        pool.rule(RuleKind::Cap, "ann", Some(3));
        for _ in 0..30 {
            let job = pool.start("farm", "");
            pool.request(job, "ann", (TAG, 1), waits).unwrap();
        }
        pool.pass(Millis::HOUR);
        assert_eq!(pool.need(), need);
    }
}

#[test]
fn a_large_request_counts_from_its_third_day_on_even_if_others_hold_their_seats_for_weeks() {
    let mut pool = JobPool::new(10);
    hold(&mut pool, "bob", 1);
    for required in [1, 1, 11] {
        (0..5).for_each(|_| pool.next_morning());
        attempt(&mut pool, "ann", "", 10);
        (0..3).for_each(|_| pool.next_morning());
        assert_eq!(pool.requirement().quantity, required);
    }
}

#[test]
fn a_product_that_keeps_asking_needs_its_seat_each_day() {
    let mut pool = JobPool::new(1);
    hold(&mut pool, "bob", 1);
    let job = pool.start("desk", "");
    for _ in 0..6 * 24 * 60 {
        pool.request(job, "ann", (TAG, 1), false).unwrap();
        pool.pass(Millis::MINUTE);
        if pool.now % Millis::HOUR < Millis::MINUTE {
            pool.summarize();
        }
    }
    assert_eq!(pool.requirement().daily, [2; 7]);
}

#[test]
fn a_license_and_its_substitute_that_peak_at_different_times_share_their_seats() {
    let mut pool = JobPool::new(4);
    pool.sell(vec![JobPool::seats(TAG, 4), Entitlement { covered_by: vec![TAG.into()], ..JobPool::seats("LITE", 0) }]);
    for (tag, seats) in [(TAG, 4), ("LITE", 4), ("LITE", 5)].repeat(3) {
        pool.next_morning();
        let jobs = Vec::from_iter((0..seats).map(|_| pool.start("desk", "")));
        jobs.iter().for_each(|job| _ = pool.request(*job, "ann", (tag, 1), false));
        pool.pass(Millis::MINUTE);
        jobs.into_iter().for_each(|job| pool.end(job));
        pool.summarize();
    }
    let account = pool.state.virtual_account(pool.va).unwrap().account;
    let lite = pool.state.requirement(pool.va, pool.state.license_by_tag(account, "LITE").unwrap());
    assert_eq!([pool.requirement().quantity, lite.quantity], [4, 1]);
}

#[test]
fn licenses_without_a_lease_that_are_returned_each_evening_are_still_required() {
    for over_use in [OverUse::Allow, OverUse::Refuse] {
        let mut server = super::policy::Server::with(Policy { over_use, ..Policy::default() });
        // A single peak counts only on its own day.
        for (is_busy, expected) in [(true, 12), (false, 0), (true, 12), (false, 12)] {
            server.now += Millis::DAY;
            if is_busy {
                for (product, count) in [(0, 8), (1, 4), (0, 0), (1, 0)] {
                    server.ask(product, count);
                }
            }
            server.now += Millis::HOUR;
            server.run(Command::PassTime);
            let required = server.state.requirement(server.vas[0], server.state.license(server.base()).unwrap());
            assert_eq!(required.quantity, expected, "{over_use}");
        }
    }
}

#[test]
fn what_a_cap_has_denied_is_demand_once_the_cap_is_raised() {
    for waits in [false, true] {
        let mut pool = JobPool::new(2);
        pool.rule(RuleKind::Cap, "*", Some(2));
        for _ in 0..6 {
            let job = pool.start("farm", "");
            pool.request(job, "ann", (TAG, 1), waits);
        }
        pool.pass(Millis::HOUR);
        for (cap, required) in [(Some(2), 2), (Some(4), 4), (None, 6)] {
            pool.rule(RuleKind::Cap, "*", cap);
            assert_eq!(pool.need(), if waits { 2 } else { required }, "{cap:?}");
        }
    }
}

#[test]
fn a_job_that_lacks_one_license_also_needs_its_others() {
    let mut pool = JobPool::new(2);
    pool.sell(vec![JobPool::seats(TAG, 2), JobPool::seats("MESH", 0)]);
    for user in ["a", "b", "c", "d", "e", "f"].repeat(3) {
        let job = pool.start("desk", "");
        pool.request_all(job, user, &[(TAG, 1), ("MESH", 1)], false).unwrap();
        pool.end(job);
        pool.pass(5_000);
    }
    assert_eq!(pool.need(), 6);
}
