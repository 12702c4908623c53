//! The charts of the web UI.

use license::{Millis, RoleChange};
use machine::date;
use pages::internals::{HEIGHT, Timeline, UsageChart, height, round_up, short_number, span};
use proto::admin::UsageDay;

#[test]
fn spans_follow_each_other_and_an_outage_has_its_own_row() {
    let at =
        |ms, gap_ms| RoleChange { at: Millis(ms), term: 1, node_id: 1, cause: "start".into(), planned: true, gap_ms };
    assert!(Timeline::of(&[], Millis(5)).is_none());
    let changes = [at(10_000, 0), at(20_000, 0), at(40_000, 10_000)];
    let changes: Vec<_> = changes.iter().zip(["a", "b", "a"].map(String::from)).collect();
    let line = Timeline::of(&changes, Millis(50_000)).unwrap();
    assert_eq!((line.rows[2].0.as_str(), line.from.as_str()), ("no service", "1970-01-01 00:00 UTC"));
    let places: Vec<_> = line.spans.iter().map(|s| (s.x, s.width, s.y, s.outage)).collect();
    assert_eq!(places, [(160, 155, 0, false), (315, 155, 28, false), (625, 155, 0, false), (470, 155, 56, true)]);
}

const TODAY: Millis = Millis(20_000 * Millis::DAY + 5);

fn day(day: u64, purchased: u64, peak: u64) -> UsageDay {
    let lowest_balance = purchased as i64 - peak as i64;
    let out_of_compliance = u64::from(lowest_balance < 0);
    UsageDay {
        date: date(Millis(day * Millis::DAY)),
        purchased,
        peak_in_use: peak,
        lowest_balance,
        out_of_compliance,
        ..UsageDay::default()
    }
}

#[test]
fn the_first_day_is_one_bar_at_the_end() {
    assert!(UsageChart::of(&[], 30, TODAY).is_none());
    let chart = UsageChart::of(&[day(20_000, 10, 4)], 30, TODAY).unwrap();
    let places: Vec<_> = chart.bars.iter().map(|bar| (bar.x, bar.y, bar.height)).collect();
    assert_eq!((places, chart.width), (vec![(291, 120, 80)], 300));
    assert_eq!((chart.purchased.as_str(), chart.scale), ("M290 0H300", ["10", "5", "0"].map(String::from)));
    assert_eq!(chart.known_since.as_deref(), Some("2024-10-04"));
    assert_eq!(chart.dates, ["2024-09-05", "2024-09-20", "2024-10-04"]);
    assert!(
        chart.summary.contains("Since 2024-10-04 at most 4 in use; 10 purchased now; out of compliance in 0 days.")
    );
}

#[test]
fn a_purchase_is_a_step_and_a_shortage_is_mentioned() {
    let days = [day(19_998, 4, 6), day(19_999, 4, 4), day(20_000, 8, 7)];
    let chart = UsageChart::of(&days, 90, TODAY).unwrap();
    assert_eq!(chart.purchased, "M870 100H890V0H900");
    assert_eq!(chart.bars.iter().map(|bar| bar.short).collect::<Vec<_>>(), [true, false, false]);
    assert_eq!(chart.rows().next().unwrap().from, "2024-10-04");
    assert!(chart.any_short() && chart.summary.ends_with("in 1 day."), "{}", chart.summary);
}

#[test]
fn a_year_is_shown_in_weeks_that_end_today() {
    let days: Vec<_> = (19_636..=20_000).map(|n| day(n, 10, n % 10)).collect();
    let chart = UsageChart::of(&days, 365, TODAY).unwrap();
    assert_eq!((chart.unit, chart.bars.len(), chart.width), ("week", 53, 530));
    assert_eq!(chart.known_since, None);
    // The first bar has only the oldest day.
    assert_eq!((chart.bars[0].peak, chart.bars[1].peak, chart.bars[52].peak), (6, 9, 9));
    assert_eq!((chart.bars[1].from.as_str(), chart.bars[52].from.as_str()), ("2023-10-07", "2024-09-28"));
    assert_eq!(span(&"/licenses/7?days=365".parse().unwrap()), 365);
    assert_eq!(span(&"/licenses/7?days=31".parse().unwrap()), 30);
}

#[test]
fn scales_end_at_numbers_that_are_easy_to_read() {
    for (number, top) in [(0, 2), (1, 2), (3, 4), (9, 10), (10, 10), (11, 20), (41, 60), (99, 100), (101, 200)] {
        assert_eq!(round_up(number), top, "{number}");
    }
    assert!(round_up(u64::MAX) > 0 && height(u64::MAX, round_up(u64::MAX)) <= HEIGHT);
    assert_eq!((height(1, 1_000_000), height(0, 10), height(10, 10)), (1, 0, HEIGHT));
    let texts = [0, 5, 9_999, 20_000, 15_000_000, 400_000_000_000].map(short_number);
    assert_eq!(texts, ["0", "5", "9999", "20k", "15M", "400G"].map(String::from));
}
