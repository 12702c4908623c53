//! Workloads of a whole year whose daily need and seat-hours are known.

use fixtures::workloads::{JobPool, TAG};
use license::*;

/// Lets `users(day)` people work on each day of a year, with a failover every 50 days. The active node records the
/// needs only now and then.
fn year(purchased: u64, users: impl Fn(u64) -> u64) -> Requirement {
    let mut pool = JobPool::new(purchased);
    for day in 0..364 {
        pool.next_morning();
        pool.work(users(day));
        if day % 50 == 0 {
            pool.fail_over();
        }
        if day % 3 == 0 {
            pool.summarize();
        }
    }
    let requirement = pool.requirement();
    assert_eq!(requirement.daily[1..], Vec::from_iter((0..364).map(&users)));
    let denials: u64 = pool.state.pool_days(pool.va, pool.license, 0..=u64::MAX).map(|summary| summary.denials).sum();
    assert_eq!(denials, (0..364).map(|day| users(day).saturating_sub(purchased)).sum::<u64>());
    let hours: u64 = pool.state.seat_use(0).map(|sum| sum.held).sum::<u64>() / Millis::HOUR;
    assert_eq!(hours, (0..364).map(|day| users(day).min(purchased)).sum::<u64>());
    requirement
}

fn advice(requirement: &Requirement) -> (u64, u64) {
    (requirement.quantity, requirement.renewal)
}

#[test]
fn a_semester_sets_the_renewal_long_after_its_end() {
    assert_eq!(advice(&year(10, |day| if (60..150).contains(&day) && day % 7 < 5 { 9 } else { day % 2 })), (1, 9));
}

#[test]
fn two_days_at_the_end_of_each_month_set_the_renewal_and_no_purchase() {
    assert_eq!(advice(&year(6, |day| if day % 30 >= 28 { 9 } else { 3 })), (3, 9));
}

#[test]
fn growth_is_bought_as_it_comes() {
    assert_eq!(advice(&year(6, |day| 1 + day / 40)), (10, 10));
}

#[test]
fn one_wild_day_keeps_the_purchased_seats_and_adds_none() {
    assert_eq!(advice(&year(5, |day| if day == 355 { 80 } else { 4 })), (4, 5));
}

/// The truth of each day is the real use: no number of seats follows from how long the jobs have waited.
#[test]
fn a_weekly_array_leaves_its_waits_as_facts() {
    const RUN_TIME: u64 = 30 * Millis::MINUTE;
    let mut pool = JobPool::new(10);
    let mut held = 0;
    // The last 30 days have four arrays.
    let is_friday = |day: u64| day % 7 == 3;
    for day in 0..364 {
        pool.next_morning();
        pool.work(3);
        if is_friday(day) {
            held += pool.run_array(if day < 330 { 20 } else { 120 }, RUN_TIME);
        }
        pool.summarize();
        if day % 100 == 7 {
            pool.fail_over();
        }
    }
    let requirement = pool.requirement();
    assert_eq!(requirement.daily[1..], Vec::from_iter((0..364).map(|day| if is_friday(day) { 10 } else { 3 })));
    assert_eq!(advice(&requirement), (10, 10));
    let Pressure { days_with_waits, longest_wait, full, observed, full_days, .. } = requirement.pressure;
    assert_eq!((days_with_waits, longest_wait / RUN_TIME, full_days), (4, 11, 0));
    assert_eq!(((full + Millis::MINUTE) / RUN_TIME, observed / Millis::DAY), (4 * 12, 29));
    let of_pat = pool.state.seat_use(0).filter(|sum| sum.names.0 == "pat");
    assert_eq!(of_pat.map(|sum| sum.held).sum::<u64>(), held);
}

/// The scheduler starts a job only when a seat is free, so the server sees neither a wait nor a denial.
#[test]
fn a_pool_that_a_scheduler_keeps_full_is_known_as_full_until_it_grows() {
    for run_time in [3 * Millis::HOUR, 72 * Millis::HOUR] {
        let mut pool = JobPool::new(2);
        for _ in 0..60 {
            pool.next_morning();
            pool.work(1);
        }
        pool.pass(Millis::DAY - pool.now % Millis::DAY);
        for _ in 0..6 * Millis::DAY / run_time {
            let jobs = [(); 2].map(|()| pool.start("node", ""));
            jobs.iter().for_each(|job| assert_eq!(pool.request(*job, "pat", (TAG, 1), true), None));
            pool.pass(run_time - Millis::MINUTE);
            jobs.into_iter().for_each(|job| pool.end(job));
            pool.pass(Millis::MINUTE);
        }
        let requirement = pool.requirement();
        assert_eq!((requirement.quantity, requirement.pressure.full_days), (2, 6));
        assert!(pool.state.strained_licenses(pool.va).contains(&pool.license));
        pool.sell(vec![JobPool::seats(TAG, 3)]);
        assert_eq!(pool.requirement().pressure.full_days, 0);
    }
}

#[test]
fn only_a_record_of_most_of_the_term_lowers_the_renewal() {
    // The days of the term before the site moved to this server, and those since.
    for (before, recorded, renewal) in [(300, 5, 30), (150, 182, 30), (150, 183, 1), (0, 364, 1)] {
        let mut pool = JobPool::new(0);
        pool.subscribe(30, before, 365);
        for _ in 0..recorded {
            pool.next_morning();
            pool.work(1);
        }
        let requirement = pool.requirement();
        let term = requirement.term.unwrap();
        assert_eq!((requirement.renewal, term.recorded_days, term.days), (renewal, recorded, 365));
    }
}

#[test]
fn a_nightly_request_for_more_than_the_pool_is_a_fact_and_no_need() {
    for waits in [false, true] {
        let mut pool = JobPool::new(10);
        for _ in 0..60 {
            pool.next_morning();
            pool.work(4);
            let script = pool.start("build-1", "nightly");
            pool.request(script, "cron", (TAG, 64), waits).unwrap();
            pool.end(script);
            pool.summarize();
        }
        let requirement = pool.requirement();
        assert_eq!((advice(&requirement), requirement.pressure.oversized), ((4, 4), 30));
        assert_eq!(requirement.pressure.last_oversized.unwrap().requester.user, "cron");
    }
}

#[test]
fn the_summaries_stay_right_when_a_hundred_thousand_jobs_a_day_have_pushed_out_the_rows() {
    const JOBS: u64 = 100_000;
    let mut pool = JobPool::new(4);
    pool.next_morning();
    let first = pool.state.today();
    pool.work(564);
    let mut held: u64 = pool.state.seat_use(0).map(|sum| sum.held).sum();
    for _ in 0..3 {
        for _ in 0..JOBS {
            let job = pool.start("farm", "");
            assert_eq!(pool.request(job, "pat", (TAG, 1), false), None);
            pool.now += 99;
            pool.end(job);
            held += 100;
        }
        pool.summarize();
        pool.next_morning();
    }
    let requirement = pool.requirement();
    let JobPool { state, va, license, .. } = &pool;
    assert!(state.holds_missing_until(*va, *license) > Some(Millis(first * Millis::DAY)));
    assert!((2 * JOBS..3 * JOBS).contains(&(state.finished_holds(*va, *license).count() as u64)));
    assert_eq!((requirement.need_on(first), requirement.need_on(first + 1), requirement.denials), (564, 1, 560));
    assert_eq!(state.seat_use(0).map(|sum| sum.held).sum::<u64>(), held);
    assert_eq!(state.pool_days(*va, *license, first..=u64::MAX).map(|day| day.grants).sum::<u64>(), 3 * JOBS + 4);
}
