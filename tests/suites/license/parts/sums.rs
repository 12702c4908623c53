//! Counts and terms, compared and added up.

use license::internals::{differences, normal};
use license::{Billing, LicenseId, Millis, Term};

#[test]
fn differences_name_each_changed_license_once() {
    let list = |counts: &[(u64, u64)]| counts.iter().map(|(l, c)| (LicenseId(*l), *c)).collect::<Vec<_>>();
    let (old, new) = (list(&[(1, 5), (2, 1), (4, 9)]), list(&[(2, 1), (3, 7), (4, 8)]));
    let found: Vec<_> = differences(&old, &new).map(|(l, before, after)| (l.0, before, after)).collect();
    assert_eq!(found, [(1, 5, 0), (3, 0, 7), (4, 9, 8)]);
    assert_eq!(differences(&old, &old).count(), 0);
}

#[test]
fn equal_terms_are_added_up_and_empty_ones_dropped() {
    let term =
        |quantity, start| Term { quantity, start: Millis(start), end: None, billing: Billing::Prepaid, series: 0 };
    let usage = Term { billing: Billing::Usage, ..term(1, 1) };
    let terms = vec![term(2, 5), usage.clone(), term(0, 1), term(3, 1), term(4, 5)];
    assert_eq!(normal(terms), [term(3, 1), usage, term(6, 5)]);
}
