//! The future changes in a response from central.

use license::{Millis, Term};
use upstream::internals::Comparison;

fn term(quantity: u64, start: u64, end: u64) -> Term {
    Term { quantity, start: Millis(start), end: Some(Millis(end)), billing: license::Billing::Prepaid, series: 0 }
}

/// The changes at time 10 to five licenses that expire at 100.
fn changes(after: &[Term]) -> Vec<[u64; 4]> {
    let changes = Comparison { name: "Base", before: vec![term(5, 0, 100)], after }.changes("BASE", Millis(10));
    changes.iter().map(|one| [one.start.0, one.end.unwrap().0, one.purchased, one.purchased_after]).collect()
}

#[test]
fn renewals_and_cancellations_are_listed() {
    assert_eq!(changes(&[term(5, 0, 100), term(7, 100, 200)]), [[100, 200, 0, 7]]);
    assert_eq!(changes(&[term(5, 0, 50)]), [[50, 100, 5, 0]]);
}

#[test]
fn split_terms_and_current_changes_are_not_listed() {
    assert!(changes(&[term(5, 0, 50), term(5, 50, 100)]).is_empty());
    assert!(changes(&[term(9, 0, 50), term(9, 50, 100)]).is_empty());
}
