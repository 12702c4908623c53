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
fn one_wild_day_changes_nothing() {
    assert_eq!(advice(&year(5, |day| if day == 355 { 80 } else { 4 })), (4, 4));
}

/// Jobs of four minutes start in four rounds within the time that counts as served.
#[test]
fn a_farm_needs_the_seats_that_start_its_arrays_in_time() {
    for (purchased, jobs, run_time, days, needed) in
        [(20, 24, 4 * Millis::MINUTE, 364, 6), (4, 40, 4 * Millis::MINUTE, 20, 10), (4, 40, 1_000, 20, 1)]
    {
        let mut pool = JobPool::new(purchased);
        let mut held = 0;
        for day in 0..days {
            pool.next_morning();
            held += pool.run_array(jobs, run_time);
            pool.summarize();
            if day % 50 == 7 {
                pool.fail_over();
            }
        }
        assert_eq!(advice(&pool.requirement()), (needed, needed), "{jobs} jobs on {purchased} seats");
        assert_eq!(pool.state.seat_use(0).map(|sum| sum.held).sum::<u64>(), held);
        let holds = pool.state.finished_holds(pool.va, pool.license);
        assert_eq!(holds.filter(|hold| hold.waited > 0).count() as u64, days * (jobs - purchased));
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
