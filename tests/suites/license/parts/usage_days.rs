//! The packed history of a pool.

use license::internals::{pack, unpack};
use license::{LicenseId, MAX_USAGE_DAYS, UsageDay, UsageHistory, VirtualAccountId};

fn history() -> UsageHistory {
    UsageHistory::new(VirtualAccountId(1), LicenseId(2))
}

fn usual(day: u64) -> UsageDay {
    UsageDay { day, purchased: 100, in_use: 90 + day % 7, substitution: 0, peak: 97, lowest: 3 }
}

#[test]
fn numbers_of_all_sizes_can_be_packed_and_unpacked() {
    for number in [0, 1, -1, 63, 64, -64, -65, 1 << 40, -(1 << 60), i64::MAX, i64::MIN] {
        let mut packed = Vec::new();
        pack(number, &mut packed);
        assert_eq!(unpack(&mut packed.iter().copied()), Some(number));
        assert_eq!(unpack(&mut packed[..packed.len() - 1].iter().copied()), None, "{number}");
    }
    let mut small = Vec::new();
    [5, -64, 63].into_iter().for_each(|number| pack(number, &mut small));
    assert_eq!(small.len(), 3);
}

#[test]
fn days_of_all_kinds_are_stored_without_changes() {
    let most = 1 << 60;
    let days = [
        UsageDay { day: 20_000, purchased: 10, in_use: 3, substitution: 0, peak: 5, lowest: 5 },
        UsageDay { day: 20_001, purchased: 10, in_use: 12, substitution: 2, peak: 12, lowest: -2 },
        UsageDay { day: 20_400, purchased: 0, in_use: 0, substitution: -7, peak: 12, lowest: -12 },
        UsageDay { day: 20_401, purchased: most, in_use: most, substitution: 1, peak: most, lowest: -1 },
        UsageDay { day: 20_402, ..UsageDay::default() },
    ];
    let mut history = history();
    days.iter().for_each(|day| history.add(*day));
    assert_eq!(history.days().collect::<Vec<_>>(), days);
}

#[test]
fn new_days_replace_the_oldest_and_a_usual_day_needs_three_bytes() {
    let mut history = history();
    let last = 20_000 + MAX_USAGE_DAYS as u64;
    (20_000..=last).for_each(|day| history.add(usual(day)));
    let kept: Vec<_> = history.days().collect();
    assert_eq!(kept, (20_001..=last).map(usual).collect::<Vec<_>>());
    let bytes = serde_json::to_value(&history).unwrap()["packed"].as_array().unwrap().len();
    assert!(bytes <= 3 * MAX_USAGE_DAYS + 8, "{bytes} bytes");
}

#[test]
fn new_values_for_the_same_day_do_not_add_a_day() {
    let mut history = history();
    history.add(UsageDay { day: 5, purchased: 10, in_use: 4, substitution: 0, peak: 8, lowest: 2 });
    history.add(UsageDay { day: 5, purchased: 3, in_use: 1, substitution: 0, peak: 1, lowest: 2 });
    let day = UsageDay { day: 5, purchased: 3, in_use: 1, substitution: 0, peak: 8, lowest: 2 };
    assert_eq!(history.days().collect::<Vec<_>>(), [day]);
}
