//! Rules of the admin services and their jobs.

use calls::internals::{LONGEST_NAME, local_name, period, wanted};
use calls::{REPORT_PERIODS, rule_kind, seat_rule_kind};
use fixtures::workloads::{JobPool, TAG};
use license::{Millis, RuleKind};

#[test]
fn a_cap_raises_the_alert_and_a_deny_rule_does_not() {
    for (kind, alerts) in [(RuleKind::Deny, 0), (RuleKind::Cap, 1)] {
        let mut pool = JobPool::new(2);
        pool.rule(kind, "eve", Some(0));
        let job = pool.start("lab-7", "");
        assert!(pool.request(job, "eve", (TAG, 1), false).is_some());
        assert_eq!(wanted(&pool.state, Millis(pool.now)).len(), alerts, "{kind:?}");
    }
}

#[test]
fn periods_begin_at_midnight_on_monday_and_on_the_first() {
    let friday = Millis(20_000 * Millis::DAY + 5);
    assert_eq!(REPORT_PERIODS.map(|every| period(every, friday)), ["2024-10-04", "2024-09-30", "2024-10-01"]);
}

#[test]
fn any_name_at_central_gives_a_valid_account_name() {
    let name = |parts: &[&str]| local_name(&Vec::from_iter(parts.iter().map(|part| (*part).to_owned())));
    assert_eq!(name(&["Møller A/S", "Lab"]), "Møller A S - Lab");
    assert_eq!(name(&[&"ü".repeat(200)]), "ü".repeat(LONGEST_NAME / 2));
    for unusable in ["/", "..", "id:7"] {
        assert_eq!(name(&[unusable]), "Account");
    }
}

#[test]
fn the_api_has_every_kind_of_rule() {
    assert!(RuleKind::all().all(|kind| rule_kind(seat_rule_kind(kind)) == Some(kind)));
}
